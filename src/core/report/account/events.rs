//! Chooses the events that came before a failure. The same rules serve all checks, and claim no cause.

use std::cmp::Reverse;
use std::time::Duration;

use super::failures::{Failure, includes_node};
use super::sentence::{describe_failed_check, mention_phase, name_command};
use crate::case_queries::was_running_at;
use joinder_model::event::{MemberMilestone, TaskRole, Verdict};
use joinder_model::state::{Case, ChangeKind, ClusterChange, KubeadmCommand, TaskRecord};
use joinder_model::text::AccountEvent;
use joinder_model::text::style::count_of;
use joinder_system::clock::{Stamp, human_duration};

/// Other events only fill the list up to this length.
const MAX_EVENTS: usize = 5;
/// A restart, and the start of a new member, take less.
const MIN_OUTAGE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// A task or a fault has changed a node since the cluster was last healthy.
    Change,
    /// It can break a cluster, on whichever node: an earlier fault, the reset of a voter, a failed kubeadm.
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
    /// The names in a user's command must not be shortened.
    describes_task: bool,
    text: String,
}

/// How much the events say about the changes.
#[derive(Clone, Copy)]
pub(super) struct Detail {
    /// A longer script is only named by its place in the workflow.
    max_script_chars: usize,
    /// Earlier changes share one event.
    max_changes: usize,
}

impl Detail {
    pub(super) const FULL: Self = Self {
        max_script_chars: usize::MAX,
        max_changes: 6,
    };

    /// Those for which other rows may be given up, the most detailed first.
    pub(super) fn list_reduced() -> impl Iterator<Item = Self> {
        let with_short_scripts = Self {
            max_script_chars: 240,
            ..Self::FULL
        };
        let without_scripts = (0..=Self::FULL.max_changes).rev().map(|max_changes| Self {
            max_script_chars: 0,
            max_changes,
        });
        std::iter::once(with_short_scripts).chain(without_scripts)
    }
}

pub(super) struct Selection {
    /// The most important first. Of equal ones, the later is more important.
    pub(super) events: Vec<AccountEvent>,
    /// How many of the first ones are changes since the cluster was last healthy.
    pub(super) change_count: usize,
}

pub(super) struct EventSelector<'a> {
    case: &'a Case,
    failure: Failure<'a>,
    /// Those that the failure is about. If it names none, it is about all.
    nodes: &'a [String],
    /// The account's first line already says how these have ended.
    commands_in_headline: &'a [&'a KubeadmCommand],
    last_healthy: Stamp,
}

impl<'a> EventSelector<'a> {
    pub(super) fn new(
        case: &'a Case,
        failure: Failure<'a>,
        nodes: &'a [String],
        commands_in_headline: &'a [&'a KubeadmCommand],
    ) -> Self {
        Self {
            case,
            failure,
            nodes,
            commands_in_headline,
            last_healthy: case.last_healthy_before(failure.task_start()),
        }
    }

    pub(super) fn select(&self, detail: Detail) -> Selection {
        let (mut changes, mut others): (Vec<_>, Vec<_>) = self
            .list_candidates(detail)
            .into_iter()
            .partition(|candidate| candidate.weight == Weight::Change);

        let mut events = self.take_events(&mut changes, detail.max_changes);
        if let Some(first) = changes.last() {
            events.push(AccountEvent {
                seconds: self.seconds_of(first.time),
                seq: None,
                text: format!(
                    "from here on, {} by tasks or faults",
                    count_of(changes.len(), "more change")
                ),
            });
        }

        let change_count = events.len();
        // One outcome, such as a new leader, is worth its line even after many changes.
        let room = MAX_EVENTS.saturating_sub(change_count).max(1);
        events.extend(self.take_events(&mut others, room));
        Selection {
            events,
            change_count,
        }
    }

    /// The most important first.
    fn list_candidates(&self, detail: Detail) -> Vec<Candidate> {
        let history = &self.case.history;
        let mut candidates = self.describe_actions(detail);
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
        candidates
    }

    /// Removes the first candidates and their repetitions, and returns them as at most `limit` events.
    fn take_events(&self, candidates: &mut Vec<Candidate>, limit: usize) -> Vec<AccountEvent> {
        let mut events = Vec::new();
        while let Some(next) = candidates.first().map(|candidate| candidate.text.clone())
            && events.len() < limit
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

        let text = if first.describes_task {
            first.text.clone()
        } else {
            self.case.strip_cluster_name(&first.text)
        };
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

    /// The weight of an ordinary event. One without a node is about all.
    fn weigh(&self, node: Option<&str>) -> Weight {
        if self.nodes.is_empty() || node.is_none_or(|node| includes_node(self.nodes, node)) {
            Weight::OnNode
        } else {
            Weight::Background
        }
    }

    /// `earlier_weight` is for a change after which the cluster was still healthy.
    fn weigh_change(&self, time: Stamp, earlier_weight: Weight) -> Weight {
        if time >= self.last_healthy {
            Weight::Change
        } else {
            earlier_weight
        }
    }

    /// The tasks that have acted on the cluster other than by running kubeadm themselves, such as scripts.
    fn describe_actions(&self, detail: Detail) -> Vec<Candidate> {
        let mut actions = Vec::new();
        for task in &self.case.tasks {
            if let Some(run_time) = task.run_time
                && self.is_before_failure(run_time.start)
                && self.is_unreported_action(task)
            {
                actions.push(Candidate {
                    time: run_time.start,
                    seq: None,
                    weight: self.weigh_change(run_time.start, Weight::OnNode),
                    describes_task: true,
                    text: describe_task(task, detail),
                });
            }
        }
        // Harm can stay hidden for a while.
        if let Some(last) = actions.last_mut() {
            last.weight = last.weight.min(Weight::Disruption);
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
            && commands.any(|command| command.pid.is_none() && was_running_at(task, command.began));
        task.plan.role == TaskRole::Action
            && !is_in_headline
            && !has_run_kubeadm
            && !self.is_setup_of_watched_cluster(task)
    }

    /// Whether the task has begun before the nodes existed, or has run an `init` or a `join`, which have their own events.
    fn is_setup_of_watched_cluster(&self, task: &TaskRecord) -> bool {
        let (Some(watch), Some(run_time)) = (&self.case.watch, task.run_time) else {
            return false;
        };
        let mut commands = self.case.history.commands.iter();
        watch
            .clusters
            .first()
            .is_some_and(|first| run_time.start < first.time)
            || commands.any(|command| {
                command.args().setup().is_some() && was_running_at(task, command.began)
            })
    }

    fn describe_command(&self, command: &KubeadmCommand) -> Option<Candidate> {
        let (name, node) = (name_command(command), &command.node);
        let at_start = |weight, text| Candidate {
            time: command.began,
            seq: Some(command.seq),
            weight,
            describes_task: false,
            text,
        };

        if let Some(effect) = self.describe_destruction(command) {
            let text = match self.find_caller(command) {
                Some(caller) => format!("{caller} ran {name} on {node}, {effect}"),
                None => format!("{name} ran on {node}, {effect}"),
            };
            return Some(at_start(
                self.weigh_change(command.began, Weight::Disruption),
                text,
            ));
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
                self.weigh(Some(node)),
                format!("{name} began on {node}"),
            ));
        };

        let phase = mention_phase(end.phase.as_deref());
        let (weight, text) = match end.exit_code {
            // Installers reset nodes that have nothing on them.
            Some(0) if command.pid.is_some() && command.args().is_reset() => return None,
            Some(0) if !command.args().changes_cluster() => return None,
            Some(0) => (
                self.weigh_success(command),
                format!("{name} succeeded on {node}"),
            ),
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
            describes_task: false,
            text,
        })
    }

    /// Every cluster is set up, so only the other commands stand out as changes.
    fn weigh_success(&self, command: &KubeadmCommand) -> Weight {
        let ordinary = self.weigh(Some(&command.node));
        match command.args().setup() {
            Some(_) => ordinary,
            None => self.weigh_change(command.began, ordinary),
        }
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

        let replacement = self.case.history.find_replacement_by(command);
        replacement.map(|_| "which began a new etcd cluster".to_owned())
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
        let ordinary = self.weigh(change.node.as_deref());
        let of_workflow = self.weigh_change(change.time, Weight::Disruption);

        let (weight, text) = match &change.kind {
            ChangeKind::FaultInjected { description, .. } => {
                (of_workflow, describe_fault(description, change))
            }
            ChangeKind::BackupRestored => {
                (of_workflow, "etcd was restored from a backup".to_owned())
            }
            ChangeKind::NodeRemoved => (of_workflow, format!("{node} was deleted")),
            ChangeKind::EtcdStoppedByStep => {
                (ordinary, format!("the workflow stopped etcd on {node}"))
            }
            ChangeKind::NodeStopped => (of_workflow, format!("the node {node} stopped")),
            ChangeKind::NodeRunsAgain => (of_workflow, format!("the node {node} ran again")),
            ChangeKind::ClusterDeleted => (ordinary, "the cluster was deleted".to_owned()),
            ChangeKind::EtcdEnded(end) => (ordinary, format!("etcd on {node} {end}")),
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
            describes_task: false,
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
                    describes_task: false,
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
            .case
            .history
            .member_changes()
            .next()
            .is_some_and(|first| first.time == change.time);
        let mut commands = self.case.history.commands.iter();
        is_in_first_list || commands.any(|command| change.is_during_init(command))
    }
}

/// A script that is too long to be shown is found by its place in the workflow.
fn describe_task(task: &TaskRecord, detail: Detail) -> String {
    let plan = &task.plan;
    let script_chars = plan
        .script
        .as_ref()
        .map_or(0, |script| script.chars().count());
    let hides_script = plan.has_long_script || script_chars > detail.max_script_chars;
    let action = match &plan.lines.step {
        Some(location) if hides_script => format!("{} ({location})", plan.summary),
        _ => plan.summary_with_script(),
    };
    format!("task {:?}: {action}", plan.name)
}

/// A description has the workflow's selector, such as `leader`, which need not name the node.
fn describe_fault(description: &str, change: &ClusterChange) -> String {
    match &change.node {
        Some(node) => format!("fault on {node}: {description}"),
        None => format!("fault: {description}"),
    }
}
