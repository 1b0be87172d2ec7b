//! What follows the correction of a cause: another attempt, or first a clean-up.

use super::clean_up::{DEFAULT_PKI_DIR, plan_clean_up};
use super::instruction::Instruction;
use super::situation::{Grounds, PastedText, Refusal};
use crate::facts::fact::FactKind;
use crate::facts::join_state::JoinState;
use crate::input::attempt::{Command, Phase, Role};
use crate::input::line_origin::are_different_hosts;
use crate::knowledge::catalog::{Cause, Removal, Retry, Sign};
use crate::knowledge::manual::{CLEAN_UP_TOPIC, PROCEDURES, explain_command};
use crate::knowledge::template::PlaceholderValues;
use crate::reasoning::incident::Incident;
use joinder_model::event::failure::Listener;
use joinder_model::event::node_snapshot::NodeSnapshot;
use joinder_system::shell::quoted;

#[derive(Default)]
pub(crate) struct CleanUp {
    pub(crate) steps: Vec<Instruction>,
    /// Whether they are planned with the member list, and so remove the node's member if it has one.
    pub(crate) covers_member: bool,
}

pub(crate) struct RepairWriter<'a> {
    pub(crate) incident: &'a Incident<'a>,
    pub(crate) has_kubeadm_failed: bool,
    /// What the symptoms say about how far the attempt has got.
    pub(crate) to_undo: Option<Retry>,
}

impl RepairWriter<'_> {
    /// The steps that are printed for a cause that this sign has proven. None of them destroys anything outside a test cluster.
    pub(crate) fn correction(
        &self,
        cause: &Cause,
        sign: &Sign,
        values: &PlaceholderValues,
    ) -> Vec<Instruction> {
        if sign.fact == Some(FactKind::NodeOutlivedReset) {
            return self.fill(&PROCEDURES.node_of_reset_machine, values);
        }

        let mut steps = cause
            .repair_for(sign, self.incident.snapshot().is_some())
            .to_vec();
        if !self.may_need_clean_up(cause) {
            steps.extend(self.next_attempt(cause));
        } else if self.incident.snapshot().is_none() {
            steps.push(self.refer_to_remaining_steps(cause));
        }
        self.fill(&steps, values)
    }

    /// Without the node's facts, they are too long to print here. With them, [`Self::clean_up`] gives them.
    fn refer_to_remaining_steps(&self, cause: &Cause) -> Instruction {
        let topic_has_clean_up = cause.then >= Retry::Reset;
        let mut step = Instruction::new(if self.needs_reset(cause) {
            "then clean up, and try again; this prints the steps:"
        } else {
            "then try again. If something has to be removed first, this prints the steps:"
        });
        if topic_has_clean_up || cause.removes.is_some() {
            step = step.with_command(explain_command(&cause.id));
        }
        if !topic_has_clean_up && (self.needs_reset(cause) || step.commands.is_empty()) {
            step = step.with_command(explain_command(CLEAN_UP_TOPIC));
        }
        step
    }

    /// The whole repair for a reader without the node's facts: each step that destroys something follows its check.
    pub(crate) fn general_procedure(
        &self,
        cause: &Cause,
        sign: &Sign,
        values: &PlaceholderValues,
    ) -> Vec<Instruction> {
        let mut steps = cause.repair_for(sign, true).to_vec();
        steps.extend_from_slice(PROCEDURES.for_removal(cause.removes));
        if self.needs_reset(cause) {
            steps.extend_from_slice(match self.incident.attempt.command {
                Some(Command::Init) => &PROCEDURES.failed_init,
                _ => &PROCEDURES.failed_join,
            });
        }
        steps.extend(self.next_attempt(cause));
        self.fill(&steps, values)
    }

    /// The steps for the inspected node, or the reason why it gets none. `values` are those in the messages that prove the causes.
    pub(crate) fn clean_up(&self, causes: &[&Cause], values: &PlaceholderValues) -> CleanUp {
        let Some(snapshot) = self.incident.snapshot() else {
            return CleanUp::default();
        };
        if causes.iter().any(|cause| cause.then == Retry::Nothing) {
            return CleanUp {
                steps: self.finish_join(snapshot),
                covers_member: false,
            };
        }

        let removals: Vec<Removal> = causes.iter().filter_map(|cause| cause.removes).collect();
        let mut text = PastedText {
            ends_with_success: self.incident.may_have_succeeded_last_on(&snapshot.node),
            etcdctl: Some(self.incident.etcdctl()),
            admitted_nodes: self.incident.admitted_nodes(),
            ..PastedText::default()
        };
        let label = self.incident.label;
        if !are_different_hosts(label, Some(&snapshot.node)) {
            text.attempt = self.incident.pasted_attempt();
            text.names_node = label.is_some();
            text.data_dir = values.get("data_dir");
            text.taken_name = values
                .get("name")
                .filter(|_| removals.contains(&Removal::OwnNode));
        }
        let plan = plan_clean_up(Grounds {
            snapshot,
            others: self.incident.other_snapshots(),
            removals: &removals,
            text,
        });

        let state = JoinState::of(snapshot);
        let is_expected = state == JoinState::Unfinished
            || causes.iter().any(|cause| self.may_need_clean_up(cause));
        let covers_member = plan.is_ok() && !snapshot.members().is_empty();
        let steps = match plan {
            Ok(mut steps) => {
                let is_init = text
                    .attempt
                    .is_some_and(|attempt| attempt.command == Some(Command::Init));
                let command = if is_init {
                    Command::Init
                } else {
                    Command::Join
                };
                steps.push(describe_next_attempt(Some(command)));
                steps
            }
            Err(refusal) if is_expected => self.refuse(snapshot, &refusal),
            Err(_) => Vec::new(),
        };
        CleanUp {
            steps,
            covers_member,
        }
    }

    fn refuse(&self, snapshot: &NodeSnapshot, refusal: &Refusal) -> Vec<Instruction> {
        let mut steps = vec![Instruction::new(format!(
            "do not reset {}: {refusal}",
            snapshot.node
        ))];

        let last_steps_of_join = self.finish_join(snapshot);
        if *refusal == Refusal::HasJoined && !last_steps_of_join.is_empty() {
            steps.extend(last_steps_of_join);
        } else {
            steps.extend(describe_way_out(refusal));
        }
        steps
    }

    /// What a control-plane node lacks if it works although its join has failed, because kubeadm marks the Node last.
    fn finish_join(&self, snapshot: &NodeSnapshot) -> Vec<Instruction> {
        let attempt = &self.incident.attempt;
        let has_failed_late = attempt.command == Some(Command::Join)
            && attempt.role == Some(Role::ControlPlane)
            && attempt.failed_in >= Some(Phase::EtcdJoin)
            && !are_different_hosts(self.incident.label, Some(&snapshot.node));
        let works = snapshot.has_api_server && JoinState::of(snapshot) == JoinState::Completed;

        if has_failed_late && works {
            self.fill(&PROCEDURES.late_failure, &values_of_snapshot(snapshot))
        } else {
            Vec::new()
        }
    }

    fn may_need_clean_up(&self, cause: &Cause) -> bool {
        let is_half_joined = self.incident.has_fact(FactKind::UnfinishedJoin);
        is_half_joined
            || self.needs_reset(cause)
            || (self.has_kubeadm_failed && cause.removes.is_some())
    }

    /// Whether the node has something that the next attempt would refuse.
    fn needs_reset(&self, cause: &Cause) -> bool {
        let attempt = &self.incident.attempt;
        if !self.has_kubeadm_failed
            || cause.then == Retry::Nothing
            || !self.incident.may_be_one_of(&[Command::Init, Command::Join])
        {
            return false;
        }
        if cause.removes == Some(Removal::OldKubeadmFiles) {
            return true;
        }
        match attempt.failed_in {
            Some(Phase::Preflight) => false,
            Some(Phase::Prepare) | None => self.to_undo.max(Some(cause.then)) >= Some(Retry::Reset),
            Some(_) => true,
        }
    }

    fn next_attempt(&self, cause: &Cause) -> Option<Instruction> {
        (self.has_kubeadm_failed && cause.then != Retry::Nothing)
            .then(|| describe_next_attempt(self.incident.attempt.command))
    }

    fn fill(&self, steps: &[Instruction], values: &PlaceholderValues) -> Vec<Instruction> {
        let mut values = values.clone();
        if !self.incident.is_node_proven() {
            values.remove("node");
        }
        steps
            .iter()
            .map(|step| step.rewrite(|text| values.fill(&self.with_paths_of_node(text))))
            .collect()
    }

    /// The catalog is written with kubeadm's default paths.
    fn with_paths_of_node(&self, text: &str) -> String {
        let Some(installation) = self
            .incident
            .snapshot()
            .and_then(|snapshot| snapshot.installation.as_ref())
        else {
            return text.to_owned();
        };
        let text = text.replace(DEFAULT_PKI_DIR, &quoted(&installation.pki_dir));
        match &installation.etcd_data_dir {
            Some(data_dir) => text.replace("/var/lib/etcd", &quoted(data_dir)),
            None => text,
        }
    }
}

pub(crate) fn values_of_snapshot(snapshot: &NodeSnapshot) -> PlaceholderValues {
    let mut values = PlaceholderValues::default();
    if let Some(installation) = &snapshot.installation {
        values.add("node_name", &installation.node_name);
        values.add(
            "api_server",
            installation.kubelet_server.as_deref().unwrap_or_default(),
        );
    }
    values.add("node_name", &snapshot.node.to_lowercase());
    let mut members = snapshot.members().iter();
    if let Some(voter) = members.find(|probed| !probed.member.is_learner && probed.is_healthy()) {
        values.add("healthy_member", &voter.member.name);
    }
    if let Some(endpoint) = snapshot.facts.connection(None, Listener::ApiServer) {
        values.add("api_server", &endpoint.target.host_and_port());
    }
    values
}

/// What to do instead of the refused reset.
fn describe_way_out(refusal: &Refusal) -> Option<Instruction> {
    Some(match refusal {
        Refusal::KubeadmRuns => return None,
        Refusal::FactsOutdated | Refusal::TextDisagrees => {
            Instruction::new("inspect it again, with the same other input:")
                .with_command("sudo joinder explain --live")
        }
        Refusal::OtherNodeDisagrees(other) => Instruction::new(format!(
            "save the facts of both it and {other} again, and give joinder the new files:"
        ))
        .with_command("sudo joinder explain --live --save \"$(uname -n).json\""),
        Refusal::OldMemberListed(_) => Instruction::new(
            "if this machine was reset or reinstalled, remove that member first, as `joinder explain member-down` shows",
        ),
        Refusal::MayBeRestored => Instruction::new(
            "move no data either before you know whose it is. `joinder explain clean-up` has the manual procedure",
        ),
        Refusal::ClusterHasStarted => Instruction::new(
            "if nobody has used it, and you want to run `kubeadm init` again, follow `joinder explain clean-up`",
        ),
        Refusal::NoHealthyPeer => Instruction::new(
            "start the other members, open the way to their port 2379, or follow `joinder explain recovery`",
        ),
        _ => Instruction::new(
            "if kubeadm has failed on another node, ask that one. `joinder explain clean-up` has the manual procedure",
        ),
    })
}

fn describe_next_attempt(command: Option<Command>) -> Instruction {
    Instruction::new(match command {
        Some(Command::Join) => "join again",
        Some(Command::Init) => "run `kubeadm init` again",
        Some(Command::Upgrade) => "run the same upgrade command again; do not reset the node",
        Some(Command::Reset) | None => "run the same command again",
    })
}
