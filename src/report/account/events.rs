//! Chooses the events that came before a failure. The same rules serve all checks, and claim no cause.

use std::cmp::Reverse;
use std::time::Duration;

use super::failures::Failure;
use super::node_names::find_nodes;
use super::sentence::{describe_failed_check, mention_phase, name_command};
use crate::case_queries::was_running_at;
use joinder_model::event::{MemberMilestone, TaskRole, Verdict};
use joinder_model::state::{Case, ChangeKind, ClusterChange, KubeadmCommand, TaskRecord};
use joinder_model::text::AccountEvent;
use joinder_system::clock::{Stamp, human_duration};

const MAX_EVENTS: usize = 5;
/// A restart, and the start of a new member, take less.
const MIN_OUTAGE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// It can break a cluster, on whichever node: a fault, the reset of a voter, a failed kubeadm.
    Disruption,
    /// It happened on a node that the failure is about.
    OnNode,
    /// It happened during the task that has failed.
    Background,
}

struct Candidate {
    time: Stamp,
    seq: Option<u64>,
    weight: Weight,
    text: String,
}

pub(super) struct EventSelector<'a> {
    pub(super) case: &'a Case,
    pub(super) failure: Failure<'a>,
    /// Those that the failure is about. If it names none, it is about all.
    pub(super) nodes: &'a [String],
    /// The account's first line already says how these have ended.
    pub(super) commands_in_headline: &'a [&'a KubeadmCommand],
}

impl EventSelector<'_> {
    /// The most important first. Of equal ones, the later is more important.
    pub(super) fn select(&self) -> Vec<AccountEvent> {
        let history = &self.case.history;
        let mut candidates = self.describe_actions();
        candidates.extend(self.describe_earlier_violations());
        candidates.extend(
            history
                .commands
                .iter()
                .filter_map(|command| self.describe_command(command)),
        );
        candidates.extend(
            history
                .changes
                .iter()
                .filter_map(|change| self.describe_change(change)),
        );

        candidates.retain(|candidate| {
            let is_in_task = candidate.time >= self.failure.task_start();
            self.is_before_failure(candidate.time)
                && (is_in_task || candidate.weight != Weight::Background)
        });
        candidates.sort_by_key(|candidate| (candidate.weight, Reverse(candidate.time)));

        let mut events = Vec::new();
        while let Some(next) = candidates.first().map(|candidate| candidate.text.clone())
            && events.len() < MAX_EVENTS
        {
            let repetitions: Vec<Candidate> = candidates
                .extract_if(.., |candidate| candidate.text == next)
                .collect();
            events.extend(self.fold(&repetitions));
        }
        events
    }

    /// Makes one event of several with the same text.
    fn fold(&self, repetitions: &[Candidate]) -> Option<AccountEvent> {
        let first = repetitions.iter().min_by_key(|candidate| candidate.time)?;
        let last = repetitions.iter().max_by_key(|candidate| candidate.time)?;

        let text = self.case.strip_cluster_name(&first.text);
        let text = match repetitions.len() {
            1 => text,
            count => format!(
                "{count} times until {:.1}s: {text}",
                self.seconds_of(last.time)
            ),
        };
        Some(AccountEvent {
            seconds: self.seconds_of(first.time),
            seq: first.seq,
            text,
        })
    }

    fn seconds_of(&self, time: Stamp) -> f64 {
        time.since(self.case.time_origin).as_secs_f64()
    }

    fn is_before_failure(&self, time: Stamp) -> bool {
        time <= self.failure.last_relevant_time()
    }

    /// The weight of an ordinary event on the nodes that this text names.
    fn weigh(&self, place: &str) -> Weight {
        let nodes = find_nodes(place);
        if self.nodes.is_empty()
            || nodes.is_empty()
            || nodes.iter().any(|node| self.nodes.contains(node))
        {
            Weight::OnNode
        } else {
            Weight::Background
        }
    }

    /// The tasks that have acted on the cluster without kubeadm, such as scripts. The last one weighs most.
    fn describe_actions(&self) -> Vec<Candidate> {
        let mut actions = Vec::new();
        for task in &self.case.tasks {
            if let Some(run_time) = task.run_time
                && self.is_before_failure(run_time.start)
                && self.is_unreported_action(task)
            {
                actions.push(Candidate {
                    time: run_time.start,
                    seq: None,
                    weight: self.weigh(&task.plan.summary),
                    text: format!(
                        "task {:?}: {}",
                        task.plan.name,
                        task.plan.summary_with_script()
                    ),
                });
            }
        }
        if let Some(last) = actions.last_mut() {
            last.weight = Weight::Disruption;
        }
        actions
    }

    fn is_unreported_action(&self, task: &TaskRecord) -> bool {
        let is_in_headline = self.failure.check.is_none()
            && self
                .failure
                .task
                .is_some_and(|failed| failed.plan.index == task.plan.index);
        let mut commands = self.case.history.commands.iter();
        // In a group, a command may be that of another task.
        let has_run_kubeadm = task.plan.group.is_none()
            && commands.any(|command| was_running_at(task, command.began));
        task.plan.role == TaskRole::Action && !is_in_headline && !has_run_kubeadm
    }

    fn describe_command(&self, command: &KubeadmCommand) -> Option<Candidate> {
        let (name, node) = (name_command(command), &command.node);
        let at_start = |weight, text| Candidate {
            time: command.began,
            seq: Some(command.seq),
            weight,
            text,
        };

        if let Some(effect) = self.describe_destruction(command) {
            let text = match self.find_caller(command) {
                Some(caller) => format!("{caller} ran {name} on {node}, {effect}"),
                None => format!("{name} ran on {node}, {effect}"),
            };
            return Some(at_start(Weight::Disruption, text));
        }

        let is_in_headline = self
            .commands_in_headline
            .iter()
            .any(|other| other.seq == command.seq);
        let Some(end) = command
            .end
            .as_ref()
            .filter(|end| self.is_before_failure(end.time) && !is_in_headline)
        else {
            return Some(at_start(
                self.weigh(node),
                format!("{name} began on {node}"),
            ));
        };

        let phase = mention_phase(end.phase.as_deref());
        let (weight, text) = match end.exit_code {
            // Installers reset nodes that have nothing on them.
            Some(0) if command.pid.is_some() && command.args().is_reset() => return None,
            Some(0) => (self.weigh(node), format!("{name} succeeded on {node}")),
            Some(_) => (
                Weight::Disruption,
                format!("{name} failed on {node}{phase}"),
            ),
            None => (
                Weight::Disruption,
                format!("{name} on {node} was killed{phase}"),
            ),
        };
        Some(Candidate {
            time: end.time,
            seq: Some(end.seq),
            weight,
            text,
        })
    }

    /// Says what the command has meant for etcd, if it has wiped a voter or replaced the cluster.
    fn describe_destruction(&self, command: &KubeadmCommand) -> Option<String> {
        let args = command.args();
        if args.is_reset() || args.deletes_etcd_data() {
            return command.voter_count.map(|count| match count {
                1 => "the only voter".to_owned(),
                _ => format!("one of {count} voters"),
            });
        }

        // The members do not show a new cluster, because it can have the IDs of the old one.
        let history = &self.case.history;
        let had_members = self
            .member_changes()
            .any(|change| change.time < command.began);
        let was_empty = command.voter_count.is_none()
            || history.commands.iter().any(|earlier| {
                earlier.node == command.node
                    && earlier.seq < command.seq
                    && earlier.args().deletes_etcd_data()
            });
        let has_started_etcd = history.changes.iter().any(|change| {
            change.kind == ChangeKind::EtcdRespondsAgain && is_during_init(change, command)
        });
        (had_members && was_empty && has_started_etcd)
            .then(|| "which began a new etcd cluster".to_owned())
    }

    fn member_changes(&self) -> impl Iterator<Item = &ClusterChange> {
        let changes = self.case.history.changes.iter();
        changes.filter(|change| matches!(change.kind, ChangeKind::Member { .. }))
    }

    /// `None` if a step has run the command.
    fn find_caller(&self, command: &KubeadmCommand) -> Option<&'static str> {
        command.pid?;
        let mut tasks = self.case.tasks.iter();
        let is_by_installer = tasks.any(|task| {
            task.plan.role == TaskRole::Installer && was_running_at(task, command.began)
        });
        Some(if is_by_installer {
            "the installer"
        } else {
            "a script"
        })
    }

    fn describe_change(&self, change: &ClusterChange) -> Option<Candidate> {
        let node = change.node.as_deref().unwrap_or("a member without a node");
        let ordinary = self.weigh(node);

        let (weight, text) = match &change.kind {
            ChangeKind::FaultInjected { description, .. } => {
                (Weight::Disruption, describe_fault(description, change))
            }
            ChangeKind::BackupRestored => (
                Weight::Disruption,
                "etcd was restored from a backup".to_owned(),
            ),
            ChangeKind::NodeRemoved => (Weight::Disruption, format!("{node} was deleted")),
            ChangeKind::EtcdStoppedByStep => {
                (ordinary, format!("the workflow stopped etcd on {node}"))
            }
            ChangeKind::NewLeader => (ordinary, format!("{node} became etcd's leader")),
            ChangeKind::EtcdStoppedResponding => match self.length_of_outage(change) {
                None => (ordinary, format!("etcd on {node} stopped responding")),
                Some(length) if length < MIN_OUTAGE => return None,
                Some(length) => (
                    ordinary,
                    format!(
                        "etcd on {node} gave no response for {}",
                        human_duration(length)
                    ),
                ),
            },
            ChangeKind::Member { milestone, .. } => match milestone {
                MemberMilestone::Announced => {
                    (ordinary, format!("{node} was added to etcd as a learner"))
                }
                MemberMilestone::Founded if !self.is_founder(change) => {
                    (ordinary, format!("{node} appeared in etcd as a voter"))
                }
                MemberMilestone::Started if !self.is_founder(change) => {
                    (Weight::Background, format!("etcd started on {node}"))
                }
                MemberMilestone::Promoted => (ordinary, format!("{node} was promoted to a voter")),
                MemberMilestone::Removed => (
                    ordinary,
                    format!("etcd no longer listed the member of {node}"),
                ),
                _ => return None,
            },
            ChangeKind::FaultHealed { .. }
            | ChangeKind::EtcdStartedByStep
            | ChangeKind::EtcdRespondsAgain => return None,
        };
        Some(Candidate {
            time: change.time,
            seq: Some(change.seq),
            weight,
            text,
        })
    }

    /// `None` if it has lasted until the failure.
    fn length_of_outage(&self, stop: &ClusterChange) -> Option<Duration> {
        let end = self.case.history.changes.iter().find(|change| {
            change.kind == ChangeKind::EtcdRespondsAgain
                && change.node == stop.node
                && change.seq > stop.seq
        })?;
        self.is_before_failure(end.time)
            .then(|| end.time.since(stop.time))
    }

    /// Damage is named first even if another invariant was violated earlier, which may have stopped the task.
    fn describe_earlier_violations(&self) -> impl Iterator<Item = Candidate> {
        let violations = self
            .case
            .invariants_with(Verdict::Fail)
            .map(|check| Failure::of_invariant(self.case, check));
        violations
            .filter(|other| self.failure.damage().is_some() && other.damage().is_none())
            .filter_map(|other| {
                let judgement = &other.check?.judgement;
                Some(Candidate {
                    time: other.time,
                    seq: None,
                    weight: Weight::Disruption,
                    text: format!(
                        "a check failed: {}",
                        describe_failed_check(judgement).headline
                    ),
                })
            })
    }

    /// Whether the change is about a member with which a cluster has begun.
    fn is_founder(&self, change: &ClusterChange) -> bool {
        let is_in_first_list = self
            .member_changes()
            .next()
            .is_some_and(|first| first.time == change.time);
        let mut commands = self.case.history.commands.iter();
        is_in_first_list || commands.any(|command| is_during_init(change, command))
    }
}

fn is_during_init(change: &ClusterChange, command: &KubeadmCommand) -> bool {
    change.node.as_ref() == Some(&command.node)
        && change.time >= command.began
        && command
            .end
            .as_ref()
            .is_none_or(|end| change.time <= end.time)
        && command.args().founds_etcd_cluster()
}

/// A description has the workflow's selector, such as `leader`, which need not name the node.
fn describe_fault(description: &str, change: &ClusterChange) -> String {
    match &change.node {
        Some(node) if find_nodes(description) != find_nodes(node) => {
            format!("fault on {node}: {description}")
        }
        _ => format!("fault: {description}"),
    }
}
