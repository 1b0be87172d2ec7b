//! The failures of a case, with the one that explains the others first.

use std::time::Duration;

use crate::case_queries::{has_failed_subtask, was_running_at};
use crate::tolerated_failure::has_hit_known_bug;
use joinder_model::event::{ExpectationKey, Harm, Outcome, TaskRole, Verdict};
use joinder_model::state::{
    Case, ChangeKind, ExplainedVerdict, KubeadmCommand, TaskRecord, TaskState,
};
use joinder_system::clock::Stamp;

/// After a kubeadm has failed, kind deletes its cluster before it exits.
const MAX_TIME_TO_GIVE_UP: Duration = Duration::from_secs(30);

/// A step or a check that has failed.
#[derive(Clone, Copy)]
pub(crate) struct Failure<'a> {
    /// For an invariant, the last task in which its violation can have begun.
    pub(crate) task: Option<&'a TaskRecord>,
    /// The first such task, if that is another one.
    pub(super) first_task: Option<&'a TaskRecord>,
    /// `None` for the step of the task.
    pub(crate) check: Option<&'a ExplainedVerdict>,
    pub(super) time: Stamp,
}

impl<'a> Failure<'a> {
    pub(crate) fn of_step(case: &Case, task: &'a TaskRecord) -> Self {
        let failed_commands = find_failed_commands(case, task);
        let kubeadm_ends = failed_commands
            .iter()
            .filter_map(|command| command.failure());
        // Expectations are judged after the step, and before the task ends.
        let time = kubeadm_ends
            .map(|end| end.time)
            .chain(task.verdicts.iter().map(|check| check.time))
            .chain(task.run_time.and_then(|run_time| run_time.end))
            .min();
        Self {
            task: Some(task),
            first_task: None,
            check: None,
            time: time.unwrap_or(case.began),
        }
    }

    pub(crate) fn of_expectation(task: &'a TaskRecord, check: &'a ExplainedVerdict) -> Self {
        Self {
            task: Some(task),
            first_task: None,
            check: Some(check),
            time: check.time,
        }
    }

    /// Some verdicts are only published at the end of the case, so its evidence tells when it failed.
    pub(crate) fn of_invariant(case: &'a Case, check: &'a ExplainedVerdict) -> Self {
        let mut time = check.evidence_times().max().unwrap_or(check.time);
        if check.judgement.damage() == Some(Harm::LostWrites) {
            time = time.max(find_task_after_last_good_read(case, check.time).unwrap_or(time));
        }

        let finding = check.judgement.finding.as_deref();
        let mut suspects: Vec<&TaskRecord> = case.tasks.iter().collect();
        suspects.retain(|task| match finding {
            Some(finding) => finding.tasks.contains(&task.plan.index),
            None => task.run_time.is_some_and(|run_time| run_time.start <= time),
        });
        Self {
            task: suspects.pop(),
            first_task: finding.and(suspects.first().copied()),
            check: Some(check),
            time,
        }
    }

    pub(crate) fn is_same_as(&self, other: &Self) -> bool {
        self.check.map(std::ptr::from_ref) == other.check.map(std::ptr::from_ref)
            && self.task.map(std::ptr::from_ref) == other.task.map(std::ptr::from_ref)
    }

    pub(crate) fn damage(&self) -> Option<Harm> {
        self.check?.judgement.damage()
    }

    pub(super) fn task_start(&self) -> Stamp {
        let run_time = self.first_task.or(self.task).and_then(|task| task.run_time);
        run_time.map_or(self.time, |run_time| run_time.start)
    }

    /// Up to this time, events can have led to it. Damage to a member often begins with a join, and is certain once that has failed.
    pub(super) fn last_relevant_time(&self) -> Stamp {
        let task_end = self.task.and_then(|task| task.run_time?.end);
        match (self.check, task_end) {
            (Some(check), Some(end)) if self.damage().is_some() => {
                end.max(self.time).min(check.time)
            }
            _ => self.time,
        }
    }

    /// Whether the nodes were inspected in the state in which this has failed. A task or a fault in between may have changed that.
    pub(super) fn was_inspected(&self, case: &Case) -> bool {
        let Some(inspection_time) = case.inspection_time else {
            return false;
        };
        let failure_time = self.last_relevant_time();
        let (from, to) = (
            failure_time.min(inspection_time),
            failure_time.max(inspection_time),
        );

        let is_between = |time: Stamp| from < time && time < to;

        // The tasks of one group run at the same time.
        let own_group = self
            .task
            .map(|task| task.plan.group.unwrap_or(task.plan.index));
        let has_task_begun = case.tasks.iter().any(|task| {
            matches!(task.plan.role, TaskRole::Action | TaskRole::Installer)
                && task.plan.group.is_none_or(|group| Some(group) != own_group)
                && task
                    .run_time
                    .is_some_and(|run_time| is_between(run_time.start))
        });
        let has_fault_begun = case.history.changes.iter().any(|change| {
            matches!(change.kind, ChangeKind::FaultInjected { .. }) && is_between(change.time)
        });
        !has_task_begun && !has_fault_begun
    }

    /// Damage comes first: a second cluster, then a lost quorum, and then the data that they have cost.
    fn rank(&self) -> impl Ord + use<> {
        let damage = self.damage();
        (
            damage != Some(Harm::SecondCluster),
            !self
                .check
                .is_some_and(|check| check.judgement.has_lost_quorum()),
            damage.is_none(),
            damage,
            self.time,
        )
    }
}

/// The evidence of a lost write is the write itself, which a later `lostWrites` may still have found. Returns the next task's start.
fn find_task_after_last_good_read(case: &Case, before: Stamp) -> Option<Stamp> {
    let checks = case.tasks.iter().flat_map(|task| &task.verdicts);
    let good_reads = checks.filter(|check| {
        check
            .judgement
            .name
            .is_expectation(ExpectationKey::LostWrites)
            && check.judgement.verdict == Verdict::Pass
    });
    let last_read = good_reads
        .map(|check| check.time)
        .filter(|time| *time < before)
        .max()?;
    let mut starts = case
        .tasks
        .iter()
        .filter_map(|task| Some(task.run_time?.start));
    starts.find(|start| (last_read..before).contains(start))
}

/// All that makes the case fail.
pub(crate) fn list_failures(case: &Case) -> Vec<Failure<'_>> {
    let mut failures = Vec::new();
    for task in case.tasks.iter().filter(|task| !task.ignores_failures()) {
        failures.extend(failures_of_task(case, task));
    }
    // The expectation `lostWrites` and the invariant find the same loss.
    let is_loss = |damage| damage == Some(Harm::LostWrites);
    let has_loss = failures.iter().any(|failure| is_loss(failure.damage()));
    let violations = case
        .invariants_with(Verdict::Fail)
        .filter(|check| !(has_loss && is_loss(check.judgement.damage())));
    failures.extend(violations.map(|check| Failure::of_invariant(case, check)));
    // These fail no case, but may explain why it has failed.
    if !failures.is_empty() {
        let violations = case.unenforced_invariants_with(Verdict::Fail);
        failures.extend(violations.map(|check| Failure::of_invariant(case, check)));
    }

    failures.sort_by_key(Failure::rank);
    failures
}

/// The step in which the record of a killed run ends, if a kubeadm has failed in it.
pub(super) fn find_interrupted_failure(case: &Case) -> Option<Failure<'_>> {
    let mut tasks = case.tasks.iter();
    let task =
        tasks.rfind(|task| is_running(task) && !find_failed_commands(case, task).is_empty())?;
    Some(Failure::of_step(case, task))
}

pub(super) fn is_running(task: &TaskRecord) -> bool {
    matches!(task.state, TaskState::Running { .. })
}

/// The failures that known bugs excuse.
pub(super) fn list_known_failures(case: &Case) -> Vec<Failure<'_>> {
    let tasks = case.tasks.iter().filter(|task| has_hit_known_bug(task));
    let mut failures: Vec<_> = tasks
        .flat_map(|task| failures_of_task(case, task))
        .collect();
    failures.sort_by_key(Failure::rank);
    failures
}

fn failures_of_task<'a>(case: &Case, task: &'a TaskRecord) -> Vec<Failure<'a>> {
    let mut failures = Vec::new();
    // A group fails because of its tasks, which are listed themselves.
    if task.step_error().is_some() && !has_failed_subtask(case, task) {
        failures.push(Failure::of_step(case, task));
    }
    for check in &task.verdicts {
        if check.judgement.verdict == Verdict::Fail {
            failures.push(Failure::of_expectation(task, check));
        }
    }
    failures
}

pub(super) fn has_timed_out(task: &TaskRecord) -> bool {
    matches!(
        task.state,
        TaskState::Ended {
            outcome: Outcome::TimedOut { .. },
            ..
        }
    )
}

/// The kubeadm commands because of which the task's step has failed, the first to fail first.
pub(super) fn find_failed_commands<'a>(
    case: &'a Case,
    task: &TaskRecord,
) -> Vec<&'a KubeadmCommand> {
    let mut last_attempts: Vec<&KubeadmCommand> = Vec::new();
    for command in &case.history.commands {
        if was_running_at(task, command.began) {
            last_attempts.retain(|earlier| !is_repeated_by(earlier, command));
            last_attempts.push(command);
        }
    }

    // The step may have got over a failure, and in a group, a command may be that of another task.
    last_attempts.retain(|command| {
        if is_running(task) {
            return command.failure().is_some();
        }
        let is_cause_of_error = has_timed_out(task)
            || includes_node(&task.failed_nodes, &command.node)
            || (case.watch.is_some() && has_ended_shortly_before(command, task));
        !command.has_succeeded() && is_cause_of_error
    });
    last_attempts.sort_by_key(|command| {
        (
            command.end.is_none(),
            command.end.as_ref().map(|end| end.seq),
        )
    });
    last_attempts
}

/// A command that creates a cluster does not say on which node it has failed.
fn has_ended_shortly_before(command: &KubeadmCommand, task: &TaskRecord) -> bool {
    let task_end = task.run_time.and_then(|run_time| run_time.end);
    match (&command.end, task_end) {
        (Some(end), Some(task_end)) => task_end.since(end.time) <= MAX_TIME_TO_GIVE_UP,
        _ => false,
    }
}

/// `nodes` may lack the cluster's name.
pub(super) fn includes_node(nodes: &[String], node: &str) -> bool {
    nodes.iter().any(|name| {
        let cluster = node.strip_suffix(name);
        cluster.is_some_and(|cluster| cluster.is_empty() || cluster.ends_with('-'))
    })
}

fn is_repeated_by(earlier: &KubeadmCommand, later: &KubeadmCommand) -> bool {
    earlier.node == later.node && earlier.args().subcommand() == later.args().subcommand()
}
