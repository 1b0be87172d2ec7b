//! The one planner of steps that destroy something, for the situations in `situation.rs`.
//!
//! A step may be pasted long after it was planned. So each machine gets one block, which checks the live node and cluster first, and keeps
//! the data and the keys. `workflows/repairs` execute the printed blocks.

use std::net::{IpAddr, SocketAddr};

use super::instruction::Instruction;
use super::shell_block::ShellBlock;
use super::situation::{Grounds, Refusal, Situation};
use crate::facts::join_state::may_be_on_node;
use crate::knowledge::catalog::Removal;
use joinder_model::event::Member;
use joinder_model::event::failure::{ConnectionResult, Listener};
use joinder_model::event::node_snapshot::{Installation, NodeSnapshot, ProbedMember, Setup};
use joinder_system::shell::quoted;

pub(crate) const DEFAULT_PKI_DIR: &str = "/etc/kubernetes/pki";
const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
const ETCD_CLIENT_PORT: u16 = 2379;
const WORKING_NODE: &str = "a working control-plane node";

/// Returns the steps after which the node can join, or be initialized, again.
pub(crate) fn plan_clean_up(grounds: Grounds<'_>) -> Result<Vec<Instruction>, Refusal> {
    let situation = grounds.find_situation()?;
    let snapshot = grounds.snapshot;
    if let Situation::OldDataBeforeJoin(data_dir) = situation {
        return Ok(vec![move_old_data(snapshot, data_dir)]);
    }

    let planner = Planner {
        snapshot,
        installation: snapshot.installation.as_ref().ok_or(Refusal::FactsUnread)?,
        others: grounds.others,
        removals: grounds.removals,
    };
    planner.check_etcd_is_kubeadms()?;
    if situation == Situation::FailedInit {
        return Ok(vec![planner.reset_after_init()]);
    }

    let mut steps = Vec::from_iter(planner.ask_for_second_opinion());
    steps.extend(planner.undo_join()?);
    if situation == Situation::StoppedByOwnName && !planner.is_name_shared() {
        steps.push(planner.delete_node_object_once_not_ready());
    }
    Ok(steps)
}

/// A block that only runs on the inspected node, and not while kubeadm does.
fn block_for_node(snapshot: &NodeSnapshot) -> ShellBlock {
    let host = quoted(&snapshot.node);
    let mut block = ShellBlock::new();
    block.add_line(format!(
        "[ \"$(uname -n)\" = {host} ] || give_up this is not {host}"
    ));
    block.add_parts(&["check-root", "check-no-kubeadm"]);
    block
}

fn move_old_data(snapshot: &NodeSnapshot, data_dir: &str) -> Instruction {
    let mut block = block_for_node(snapshot);
    block.set(&[("data", data_dir)]);
    block.add_parts(&[
        "check-no-etcd-manifest",
        "check-has-data",
        "check-etcd-stopped",
    ]);
    block.add_line(format!(
        "mv {data_dir}/member \"$(mktemp -d {data_dir}-old-XXXX)\""
    ));

    let text = format!(
        "no etcd on {} uses {data_dir}. If it has a directory `member`, move that to {data_dir}-old-…, which then holds secrets. As root:",
        snapshot.node
    );
    Instruction::new(text).with_command(block.to_string())
}

/// A block, and what it does in words.
struct Work {
    block: ShellBlock,
    actions: Vec<String>,
    /// What only the reader can know.
    conditions: Vec<String>,
}

impl Work {
    fn new(block: ShellBlock) -> Self {
        Self {
            block,
            actions: Vec::new(),
            conditions: Vec::new(),
        }
    }

    fn into_instruction(self, machine: &str) -> Instruction {
        let actions = self.actions.join("; ");
        let condition = match &self.conditions[..] {
            [] => String::new(),
            conditions => format!(", only if {}", conditions.join(", and ")),
        };
        Instruction::new(format!(
            "{actions}. Paste this as root on {machine}{condition}. If it stops, correct the reason, and ask joinder again:"
        ))
        .with_command(self.block.to_string())
    }
}

struct Planner<'a> {
    snapshot: &'a NodeSnapshot,
    installation: &'a Installation,
    others: &'a [NodeSnapshot],
    removals: &'a [Removal],
}

impl<'a> Planner<'a> {
    fn reset_after_init(&self) -> Instruction {
        let mut block = block_for_node(self.snapshot);
        block.add_parts(&["check-first-member", "ask-for-nodes", "check-not-started"]);
        let mut work = self.begin_work(block);
        self.add_reset(&mut work);
        work.into_instruction(&self.snapshot.node)
    }

    /// The members go first: workflows/bugs/reset-takes-quorum.yaml shows why.
    fn undo_join(&self) -> Result<Vec<Instruction>, Refusal> {
        self.check_own_member_is_known()?;

        let mut steps = Vec::new();
        let mut on_node = self.begin_work_on_node();
        let can_run_kubectl =
            self.snapshot.has_api_server && self.snapshot.facts.reaches(None, Listener::ApiServer);
        if can_run_kubectl {
            self.add_changes_to_cluster(&mut on_node)?;
        } else {
            steps.extend(self.change_cluster_from_other_node()?);
            if self.deletes_node() {
                on_node.block.add_part("check-own-node-not-ready");
            }
        }

        let has_removed_own_member = can_run_kubectl && self.snapshot.own_member().is_some();
        if self.snapshot.etcd.is_some() && !has_removed_own_member {
            self.add_check_that_member_is_gone(&mut on_node.block)?;
        }
        self.add_reset(&mut on_node);
        steps.push(on_node.into_instruction(&self.snapshot.node));
        Ok(steps)
    }

    /// Begins with the checks that the node has got no further since it was inspected.
    fn begin_work_on_node(&self) -> Work {
        let mut block = block_for_node(self.snapshot);
        if !self.installation.has_been_admitted {
            block.add_part("check-not-admitted");
        }
        self.begin_work(block)
    }

    fn begin_work(&self, mut block: ShellBlock) -> Work {
        if self.snapshot.etcd.is_none() {
            block.add_part("check-no-etcd-manifest");
        }
        self.set_variables(&mut block);
        Work::new(block)
    }

    fn set_variables(&self, block: &mut ShellBlock) {
        block.set(&[
            ("node", &self.installation.node_name),
            ("pki", &self.installation.pki_dir),
        ]);
    }

    /// `None` if the cluster has nothing of the node.
    fn change_cluster_from_other_node(&self) -> Result<Option<Instruction>, Refusal> {
        let mut work = Work::new(ShellBlock::new());
        self.set_variables(&mut work.block);
        if self.has_own_voter() && !self.is_name_shared() {
            work.block.add_part("check-node-not-ready");
        }
        self.add_changes_to_cluster(&mut work)?;

        let has_changes = !work.actions.is_empty();
        Ok(has_changes.then(|| work.into_instruction(WORKING_NODE)))
    }

    /// Removes the members that are in the way, and the Node.
    fn add_changes_to_cluster(&self, work: &mut Work) -> Result<(), Refusal> {
        let mut removed: Vec<&ProbedMember> = self.snapshot.members().iter().collect();
        removed.retain(|probed| self.is_removed(probed));
        if removed.is_empty() && !self.deletes_node() {
            return Ok(());
        }

        // The etcdctl in the pod of a healthy member saves installing it.
        let pod = format!("etcd-{}", self.find_healthy_peer()?.name);
        work.block
            .add_line(format!("export KUBECONFIG={ADMIN_CONF}"));
        work.block.set(&[("pod", &pod)]);
        work.block.add_part("use-etcdctl-of-pod");

        let name = &self.installation.node_name;
        if self.deletes_node() {
            self.add_check_that_node_has_not_joined(&mut work.block)?;
            work.block.add_part("drain-node");
            work.actions.push(format!("drain the Node {name}"));
        }
        for probed in removed {
            self.add_removal(&probed.member, work);
        }
        if self.deletes_node() {
            work.block.add_part("delete-node");
            work.actions.push("delete the Node".to_owned());
        }
        Ok(())
    }

    fn deletes_node(&self) -> bool {
        self.installation.has_been_admitted && !self.is_name_shared()
    }

    /// For a node that the cluster has admitted, whose member is at most a learner.
    fn add_check_that_node_has_not_joined(&self, block: &mut ShellBlock) -> Result<(), Refusal> {
        if let Some(learner) = self.snapshot.own_member() {
            block.set(&[("id", &learner.id.to_string())]);
            block.add_parts(&["read-members", "check-learner"]);
        } else {
            block.set(&[("address", &self.find_own_host()?)]);
            block.add_parts(&["read-members", "check-address-unlisted"]);
        }
        Ok(())
    }

    /// Removes a member if it is still what the facts show, and the other voters have a quorum.
    fn add_removal(&self, member: &Member, work: &mut Work) {
        let is_own = self.snapshot.is_own(member);
        let (role, role_check) = if member.is_learner {
            ("learner", "check-learner")
        } else {
            ("voter", "check-voter")
        };

        let block = &mut work.block;
        block.set(&[("id", &member.id.to_string())]);
        block.add_parts(&["read-members", role_check, "check-quorum"]);
        // The node's own member starts as soon as the cause is corrected, which is no reason to keep it.
        if !is_own {
            let has_started = member.has_started();
            block.add_part(if has_started {
                "check-silent"
            } else {
                "check-unstarted"
            });
        }
        block.add_line(format!("ask_etcd member remove {}", member.id));

        if is_own {
            let node = &self.snapshot.node;
            work.actions
                .push(format!("remove the {role} of {node} from etcd"));
            return;
        }
        let url = member.peer_urls.join(", ");
        work.actions
            .push(format!("remove the {role} at {url} from etcd"));
        work.conditions.push(if member.is_learner {
            format!("no kubeadm runs on the machine of {url}")
        } else {
            format!("the machine or the data of {url} is gone for good")
        });
    }

    fn add_check_that_member_is_gone(&self, block: &mut ShellBlock) -> Result<(), Refusal> {
        let peer = self.find_healthy_peer()?;
        let peer_url = match peer.peer_addresses().next() {
            Some(address) => format!("https://{}", SocketAddr::new(address, ETCD_CLIENT_PORT)),
            None => format!("https://{}:{ETCD_CLIENT_PORT}", peer.name),
        };
        let own_host = self.find_own_host()?;

        block.set(&[("peer", &peer_url), ("address", &own_host)]);
        block.add_parts(&["read-members-of-peer", "check-address-unlisted"]);
        Ok(())
    }

    /// The host in the peer URL that the node's member has, or would get.
    fn find_own_host(&self) -> Result<String, Refusal> {
        let own_member = self.snapshot.own_member();
        let own_url = own_member.and_then(|member| member.peer_urls.first());
        let listed = own_url.and_then(|url| host_in_url(url)).map(str::to_owned);
        let advertised = self
            .snapshot
            .facts
            .advertised_address
            .map(|address| match address {
                IpAddr::V4(address) => address.to_string(),
                IpAddr::V6(address) => format!("[{address}]"),
            });
        listed.or(advertised).ok_or(Refusal::OwnMemberUnclear)
    }

    /// kubeadm's own phase for etcd is always skipped. It deletes the data without a copy, also that of an external etcd, and can remove
    /// the member of another node (workflows/bugs/reset-removes-replacement.yaml).
    fn add_reset(&self, work: &mut Work) {
        let Installation {
            cri_socket,
            pki_dir,
            etcd_data_dir,
            ..
        } = self.installation;
        let block = &mut work.block;
        let mut command = "kubeadm reset --force --skip-phases=remove-etcd-member".to_owned();
        let mut kept = "the keys";

        block.add_part("keep-keys");
        if pki_dir != DEFAULT_PKI_DIR {
            command.push_str(" --cert-dir \"$pki\"");
        }
        if let Some(data_dir) = etcd_data_dir {
            block.set(&[("data", data_dir)]);
            block.add_parts(&["stop-etcd", "check-etcd-stopped", "keep-data"]);
            kept = "the keys and etcd's data";
        }
        if let Some(socket) = cri_socket {
            command = format!("{command} --cri-socket {}", quoted(socket));
        }
        block.add_part("name-copy");
        block.add_line(command);

        work.actions.push(format!(
            "put {kept} aside in /root/before-reset-…, which then holds secrets; reset {}",
            self.snapshot.node
        ));
    }

    /// The Node of another machine with the same name stays Ready, so the first command tells whose it is.
    fn delete_node_object_once_not_ready(&self) -> Instruction {
        let kubectl = format!("kubectl --kubeconfig {ADMIN_CONF}");
        let node = quoted(&format!("node/{}", self.installation.node_name));
        Instruction::new(format!("delete the Node if it is this machine's old one, which stops being Ready within a minute. On {WORKING_NODE}:"))
            .with_command(format!("{kubectl} wait {node} --for=condition=Ready=Unknown --timeout=2m && {kubectl} delete {node}"))
    }

    /// For a voter that only this node has found silent, which a firewall explains just as well.
    fn ask_for_second_opinion(&self) -> Option<Instruction> {
        let suspect = self
            .other_voters()
            .find(|voter| self.is_in_the_way(voter) && !self.is_removed(voter))?;
        let text = format!(
            "only {} has found the member {} silent. If its machine is gone for good, do not go on, but run this on {WORKING_NODE}, and give joinder that file too:",
            self.snapshot.node, suspect.member.name
        );
        Some(Instruction::new(text).with_command("sudo joinder explain --live --save working.json"))
    }

    fn check_etcd_is_kubeadms(&self) -> Result<(), Refusal> {
        if self.installation.has_dependent_etcd || (self.has_own_voter() && !self.is_stacked()) {
            return Err(Refusal::ForeignEtcd);
        }
        Ok(())
    }

    fn has_own_voter(&self) -> bool {
        let own_member = self.snapshot.own_member();
        own_member.is_some_and(|member| !member.is_learner)
    }

    fn is_stacked(&self) -> bool {
        self.snapshot.has_api_server && !self.installation.uses_external_etcd
    }

    fn check_own_member_is_known(&self) -> Result<(), Refusal> {
        let snapshot = self.snapshot;
        // kubeadm configures the kubelet before it adds a member.
        let may_have_member = snapshot.etcd.is_some()
            || (self.is_stacked() && snapshot.setup != Setup::NotConfigured);
        if may_have_member && snapshot.members().is_empty() {
            return Err(Refusal::NoHealthyPeer);
        }

        let may_be_own = |voter| may_be_on_node(voter, snapshot);
        if snapshot.etcd.is_some() && self.other_voters().any(may_be_own) {
            return Err(Refusal::OwnMemberUnclear);
        }
        Ok(())
    }

    fn other_voters(&self) -> impl Iterator<Item = &'a ProbedMember> {
        let members = self.snapshot.members().iter();
        members.filter(|probed| !probed.member.is_learner && !self.snapshot.is_own(&probed.member))
    }

    /// The first by name, because etcd lists members by their random IDs.
    fn find_healthy_peer(&self) -> Result<&'a Member, Refusal> {
        let healthy = self.other_voters().filter(|voter| voter.is_healthy());
        let peer = healthy.min_by_key(|voter| &voter.member.name);
        Ok(&peer.ok_or(Refusal::NoHealthyPeer)?.member)
    }

    fn is_removed(&self, probed: &ProbedMember) -> bool {
        let member = &probed.member;
        let is_started_voter = !member.is_learner && member.has_started();
        let has_second_opinion = self
            .others
            .iter()
            .any(|other| !other.is_outdated() && has_healthy_member(other));

        self.snapshot.is_own(member)
            || (self.is_in_the_way(probed) && (!is_started_voter || has_second_opinion))
    }

    /// Whether a proven cause is about a member of this kind, and nothing listens for this one as far as any node knows.
    fn is_in_the_way(&self, probed: &ProbedMember) -> bool {
        let member = &probed.member;
        let removal = if member.is_learner {
            Removal::AbandonedLearner
        } else {
            Removal::DeadVoter
        };
        let mut other_probes = self
            .others
            .iter()
            .flat_map(NodeSnapshot::members)
            .filter(|other| other.member.id == member.id);

        self.removals.contains(&removal)
            && self.find_healthy_peer().is_ok()
            && is_silent(probed)
            && other_probes.all(is_silent)
            && !self.others.iter().any(|other| other.is_own(member))
    }

    /// Whether the Node with its name is that of another machine. A silent member with the name may be its own former one.
    fn is_name_shared(&self) -> bool {
        let name = &self.installation.node_name;
        let mut other_installations = self.others.iter().flat_map(|other| &other.installation);
        self.other_voters()
            .any(|voter| voter.member.name == *name && !is_silent(voter))
            || other_installations.any(|other| other.node_name == *name)
    }
}

fn is_silent(probed: &ProbedMember) -> bool {
    probed.status.is_err()
        && ![probed.client_port, probed.peer_port].contains(&ConnectionResult::Open)
}

fn host_in_url(url: &str) -> Option<&str> {
    let (_scheme, host_and_port) = url.split_once("//")?;
    let (host, _port) = host_and_port.rsplit_once(':')?;
    Some(host)
}

fn has_healthy_member(node: &NodeSnapshot) -> bool {
    let mut members = node.members().iter();
    members.any(|probed| node.is_own(&probed.member) && probed.is_healthy())
}
