//! The one planner of steps that destroy something, for the situations in `situation.rs`.
//!
//! `workflows/repairs` execute the printed commands.

use super::catalog::Removal;
use super::instruction::Instruction;
use super::join_state::may_be_on_node;
use super::situation::{Grounds, Refusal, Situation};
use joinder_model::event::Member;
use joinder_model::event::failure::{ConnectionResult, Listener};
use joinder_model::event::node_snapshot::{Installation, NodeSnapshot, ProbedMember, Setup};
use joinder_model::event::upstream::etcd::quorum;
use joinder_system::shell::quoted;

pub(super) const DEFAULT_PKI_DIR: &str = "/etc/kubernetes/pki";
const KUBECTL: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf";

/// Returns the steps after which the node can join again.
pub(super) fn plan_clean_up(grounds: Grounds<'_>) -> Result<Vec<Instruction>, Refusal> {
    let situation = grounds.find_situation()?;
    let Grounds {
        snapshot,
        others,
        removals,
        ..
    } = grounds;
    if let Situation::OldDataBeforeJoin(data_dir) = situation {
        return Ok(vec![move_old_data(snapshot, data_dir)]);
    }

    let installation = snapshot.installation.as_ref().ok_or(Refusal::FactsUnread)?;
    let planner = Planner {
        snapshot,
        installation,
        others,
    };
    planner.check_etcd_is_spared()?;

    // The members go first: workflows/bugs/reset-takes-quorum.yaml shows why.
    let mut steps = Vec::new();
    for probed in snapshot.members() {
        if let Some(introduction) = planner.introduce_removal(probed, removals) {
            steps.push(planner.remove_member(probed, &introduction)?);
        }
    }
    steps.extend(planner.delete_node_object());
    steps.push(planner.reset(!steps.is_empty()));
    if situation == Situation::StoppedByOwnName && !planner.is_name_shared() {
        steps.push(planner.delete_node_object_once_not_ready());
    }
    Ok(steps)
}

fn move_old_data(snapshot: &NodeSnapshot, data_dir: &str) -> Instruction {
    let text = format!(
        "no etcd on {} uses {data_dir}. If it has a directory `member`, put that aside:",
        snapshot.node
    );
    Instruction::new(text).with_command(format!(
        "mv {data_dir}/member \"$(mktemp -d {data_dir}-old-XXXX)\""
    ))
}

struct Planner<'a> {
    snapshot: &'a NodeSnapshot,
    installation: &'a Installation,
    others: &'a [NodeSnapshot],
}

impl<'a> Planner<'a> {
    fn voters(&self) -> impl Iterator<Item = &'a ProbedMember> {
        self.snapshot
            .members()
            .iter()
            .filter(|probed| !probed.member.is_learner)
    }

    fn other_voters(&self) -> impl Iterator<Item = &'a ProbedMember> {
        self.voters()
            .filter(|voter| !self.snapshot.is_own(&voter.member))
    }

    fn has_voter(&self) -> bool {
        self.snapshot
            .own_member()
            .is_some_and(|member| !member.is_learner)
    }

    /// How the other nodes have found a member.
    fn other_probes_of(&self, member: &Member) -> impl Iterator<Item = &'a ProbedMember> {
        let id = member.id;
        let probes = self.others.iter().flat_map(NodeSnapshot::members);
        probes.filter(move |probed| probed.member.id == id)
    }

    fn is_healthy_for_all(&self, probed: &ProbedMember) -> bool {
        probed.is_healthy()
            && self
                .other_probes_of(&probed.member)
                .all(ProbedMember::is_healthy)
    }

    /// Whether nothing listens for the member as far as any node knows, and no inspected node has it.
    fn is_gone_for_all(&self, probed: &ProbedMember) -> bool {
        let is_silent = |probed: &ProbedMember| {
            probed.status.is_err()
                && ![probed.client_port, probed.peer_port].contains(&ConnectionResult::Open)
        };
        is_silent(probed)
            && self.other_probes_of(&probed.member).all(is_silent)
            && !self.others.iter().any(|other| other.is_own(&probed.member))
    }

    fn has_quorum(&self, voters: impl Iterator<Item = &'a ProbedMember>) -> bool {
        let voters: Vec<&ProbedMember> = voters.collect();
        voters
            .iter()
            .filter(|voter| self.is_healthy_for_all(voter))
            .count()
            >= quorum(voters.len())
    }

    fn check_etcd_is_spared(&self) -> Result<(), Refusal> {
        let Self {
            snapshot,
            installation,
            ..
        } = self;
        let is_stacked = snapshot.has_api_server && !installation.uses_external_etcd;
        if installation.has_dependent_etcd || (self.has_voter() && !is_stacked) {
            return Err(Refusal::ForeignEtcd);
        }

        // kubeadm configures the kubelet before it adds a member.
        let may_have_member =
            snapshot.etcd.is_some() || (is_stacked && snapshot.setup != Setup::NotConfigured);
        if !may_have_member {
            return Ok(());
        }
        if snapshot.members().is_empty() {
            return Err(Refusal::MembersUnread);
        }
        if snapshot.etcd.is_some()
            && self
                .other_voters()
                .any(|voter| may_be_on_node(voter, snapshot))
        {
            return Err(Refusal::OwnMemberUnclear);
        }
        if !self.has_quorum(self.voters()) || !self.has_quorum(self.other_voters()) {
            return Err(Refusal::QuorumAtRisk);
        }
        Ok(())
    }

    /// Returns `None` for a member that stays. Whether another machine comes back, only the reader knows.
    fn introduce_removal(&self, probed: &ProbedMember, removals: &[Removal]) -> Option<String> {
        let member = &probed.member;
        let url = member.peer_urls.join(", ");
        if self.snapshot.is_own(member) {
            let role = if member.is_learner {
                "learner"
            } else {
                "voter"
            };
            Some(format!(
                "remove the {role} of {} from etcd",
                self.snapshot.node
            ))
        } else if !self.is_gone_for_all(probed) {
            None
        } else if member.is_learner && removals.contains(&Removal::AbandonedLearner) {
            Some(format!(
                "unless kubeadm still runs on the machine of {url}, remove its learner"
            ))
        } else if !member.is_learner && removals.contains(&Removal::DeadVoter) {
            Some(format!(
                "only if the machine or the data of {url} is gone for good, remove its voter"
            ))
        } else {
            None
        }
    }

    /// Uses the etcdctl in the pod of a healthy member, so that neither it nor crictl must be installed.
    fn remove_member(
        &self,
        probed: &ProbedMember,
        introduction: &str,
    ) -> Result<Instruction, Refusal> {
        let helper = self
            .other_voters()
            .find(|voter| self.is_healthy_for_all(voter));
        let helper = &helper
            .filter(|_| self.has_quorum(self.voters()))
            .ok_or(Refusal::QuorumAtRisk)?
            .member
            .name;

        let pod = quoted(&format!("etcd-{helper}"));
        let pki = quoted(&format!("{}/etcd", self.installation.pki_dir));
        let command = format!(
            "{KUBECTL} -n kube-system exec {pod} -- etcdctl --cacert {pki}/ca.crt --cert {pki}/server.crt --key {pki}/server.key member remove {}",
            probed.member.id
        );
        Ok(
            Instruction::new(format!("{introduction}. On {}:", self.place_for_kubectl()))
                .with_command(command),
        )
    }

    fn place_for_kubectl(&self) -> &str {
        if self.snapshot.facts.reaches(None, Listener::ApiServer) {
            &self.snapshot.node
        } else {
            "a working control-plane node"
        }
    }

    /// A voter's kubelet registers as soon as the cause is corrected, and a Ready Node would stop the next join.
    fn delete_node_object(&self) -> Option<Instruction> {
        let name = &self.installation.node_name;
        let may_be_registered = self.installation.has_been_admitted || self.has_voter();

        (may_be_registered && !self.is_name_shared()).then(|| {
            Instruction::new(format!("delete its Node. On {}:", self.place_for_kubectl()))
                .with_command(format!(
                    "{KUBECTL} delete node --ignore-not-found -- {}",
                    quoted(name)
                ))
        })
    }

    fn is_name_shared(&self) -> bool {
        let name = &self.installation.node_name;
        let mut other_installations = self.others.iter().flat_map(|other| &other.installation);
        self.other_voters().any(|voter| voter.member.name == *name)
            || other_installations.any(|other| other.node_name == *name)
    }

    /// The Node of another machine with the same name stays Ready, so the first command tells whose it is.
    fn delete_node_object_once_not_ready(&self) -> Instruction {
        let node = quoted(&format!("node/{}", self.installation.node_name));
        Instruction::new("delete the Node if it is this machine's old one, which stops being Ready within a minute. On a working control-plane node:")
            .with_command(format!("{KUBECTL} wait {node} --for=condition=Ready=Unknown --timeout=2m && {KUBECTL} delete {node}"))
    }

    fn reset(&self, follows_other_steps: bool) -> Instruction {
        let Installation {
            cri_socket,
            pki_dir,
            etcd_data_dir,
            ..
        } = self.installation;
        let mut command = vec!["kubeadm reset".to_owned()];
        command.extend(
            cri_socket
                .iter()
                .map(|socket| format!("--cri-socket {}", quoted(socket))),
        );
        if pki_dir != DEFAULT_PKI_DIR {
            command.push(format!("--cert-dir {}", quoted(pki_dir)));
        }

        let mut emptied = vec!["/etc/kubernetes/manifests", "/var/lib/kubelet", pki_dir];
        if self.snapshot.etcd.is_some() {
            emptied.push(etcd_data_dir.as_deref().unwrap_or("etcd's data directory"));
        } else {
            // Without a manifest, this phase empties `/var/lib/etcd`, where an external etcd may have its data.
            command.push("--skip-phases=remove-etcd-member".to_owned());
        }

        let condition = if follows_other_steps {
            "only if no command above has failed, "
        } else {
            ""
        };
        let mut step = Instruction::new(format!(
            "{condition}reset {}. On it, this empties {}:",
            self.snapshot.node,
            emptied.join(", ")
        ));
        if self.snapshot.has_api_server {
            // With it, a reset can remove the member of another node (workflows/bugs/reset-removes-replacement.yaml).
            step = step.with_command("rm -f /etc/kubernetes/admin.conf");
        }
        step.with_command(command.join(" "))
    }
}
