//! Everything that the result of a case depends on, as the judge has taken it from the events.

use super::cluster_verdict::ClusterVerdict;
use crate::expect::{Assessment, Build, Builds};
use crate::plan::{Plan, Task};
use joinder_model::event::{
    CasePlan, CheckId, ExpectationKey, Judgement, Outcome, StepFailure, Substitution, Verdict,
};
use joinder_model::state::OpenTimeRange;
use joinder_steps::step::CaseContext;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// What has happened in a case so far.
#[derive(Clone, Debug, Default)]
pub struct CaseFacts {
    /// The tasks that ran, in the order of their ends. Those of a group come before the group.
    pub tasks: Vec<TaskFacts>,
    /// The index and the time of each attempt of a task, in the order of their starts.
    pub(super) task_times: Vec<(usize, OpenTimeRange)>,
    pub(super) unhealed_faults: Vec<UnhealedFault>,
    /// The violations of invariants so far, in order.
    pub(super) violations: Vec<ClusterVerdict>,
    /// The invariant whose violation has ended the tasks.
    pub fatal_violation: Option<String>,
    pub(super) first_signal: Option<Stamp>,
    pub(super) pause: PauseState,
    /// What was replaced or skipped of what the user has named, each once.
    pub(super) substitutions: Vec<Substitution>,
    /// Whether the last clean-up has left something.
    pub(super) has_leftovers: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum PauseState {
    #[default]
    NeverPaused,
    Paused,
    Resumed,
}

impl CaseFacts {
    /// The top-level tasks that began by this time, each with the time in which it ran.
    fn list_tasks_until<'a>(&self, time: Stamp, plan: &'a Plan) -> Vec<(&'a Task, OpenTimeRange)> {
        let started = self.task_times.iter().filter(|(_, ran)| ran.start <= time);
        let tasks = started.filter_map(|(index, ran)| {
            let task = plan.tasks.iter().find(|task| task.index == *index)?;
            Some((task, *ran))
        });
        tasks.collect()
    }

    /// The top-level task that began last before this time.
    pub(super) fn find_task_at<'a>(&self, time: Stamp, plan: &'a Plan) -> Option<&'a Task> {
        Some(self.list_tasks_until(time, plan).pop()?.0)
    }

    /// The tasks in which something can have begun during `time`. One that only observes counts if there is no other.
    pub(super) fn list_suspects<'a>(
        &self,
        time: TimeRange,
        plan: &'a Plan,
    ) -> Vec<(&'a Task, OpenTimeRange)> {
        let mut tasks = self.list_tasks_until(time.end, plan);
        let last = tasks.last().copied();
        tasks.retain(|(task, ran)| {
            !task.only_observes() && ran.end.is_none_or(|end| time.start <= end)
        });
        if tasks.is_empty() {
            tasks.extend(last);
        }
        tasks
    }

    /// Whether it has failed in its last attempt.
    pub fn has_step_failed(&self, task_index: usize) -> bool {
        let last_attempt = self.tasks.iter().rfind(|task| task.index == task_index);
        last_attempt.is_some_and(|task| task.step.has_failed())
    }

    /// The invariants whose violations are certain to fail the case.
    pub fn list_violations(&self) -> Vec<String> {
        let published = self
            .violations
            .iter()
            .filter(|it| it.is_published && it.excuse.is_none());
        published
            .map(|violation| &violation.verdict.judgement)
            .filter(|judgement| judgement.verdict == Verdict::Fail)
            .map(|judgement| judgement.name.to_string())
            .collect()
    }

    pub fn has_met_expectation(&self, task_index: usize, key: ExpectationKey) -> bool {
        self.tasks
            .iter()
            .filter(|task| task.index == task_index)
            .flat_map(TaskFacts::judgements)
            .any(|judgement| {
                judgement.name.is_expectation(key) && judgement.verdict == Verdict::Pass
            })
    }

    pub fn has_proof_of_fault(&self, fault_id: &str) -> bool {
        self.tasks
            .iter()
            .flat_map(|task| &task.fault_verdicts)
            .filter(|judgement| judgement.verdict == Verdict::Pass)
            .any(|judgement| matches!(&judgement.name, CheckId::Fault { id } if id == fault_id))
    }
}

/// The verdict on a fault that a `fault` step has injected and no `heal` step has removed.
#[derive(Clone, Debug)]
pub(super) struct UnhealedFault {
    /// The task that injected it.
    pub task_index: usize,
    pub judgement: Judgement,
}

/// What has happened in a task.
#[derive(Clone, Debug)]
pub struct TaskFacts {
    pub index: usize,
    pub began: Stamp,
    pub(super) began_after_signal: bool,
    pub step: StepResult,
    /// The builds of kubeadm and etcd that ran when the step ended.
    pub(super) running_versions: Builds,
    /// `None` if the task was stopped before its expectations were judged.
    pub assessment: Option<Assessment>,
    pub(super) fault_verdicts: Vec<Judgement>,
}

impl TaskFacts {
    pub(super) fn was_stopped_before_judging(&self) -> bool {
        self.assessment.is_none()
    }

    /// The verdicts on the task's expectations and faults. A task that was stopped before its
    /// expectations were judged has no verdicts at all.
    pub fn judgements(&self) -> impl Iterator<Item = &Judgement> {
        self.assessment
            .iter()
            .flat_map(|assessment| assessment.judgements.iter().chain(&self.fault_verdicts))
    }
}

#[derive(Clone, Debug)]
pub struct StepResult {
    pub outcome: Outcome,
    /// The single failures behind the outcome, such as one for each node that failed to join.
    pub failures: Vec<StepFailure>,
    /// How many nodes failed to join, if that is the only reason why the step failed.
    pub failed_joins: Option<usize>,
}

impl StepResult {
    /// Whether the step has failed, could not be started, or has timed out.
    pub(super) fn has_failed(&self) -> bool {
        self.outcome.reason().is_some()
    }
}

impl From<Outcome> for StepResult {
    fn from(outcome: Outcome) -> Self {
        let failures = match outcome.reason() {
            Some(reason) => vec![StepFailure {
                node: None,
                reason,
                is_timeout: matches!(outcome, Outcome::TimedOut { .. }),
                places: Vec::new(),
            }],
            None => Vec::new(),
        };
        Self {
            outcome,
            failures,
            failed_joins: None,
        }
    }
}

/// Which programs in the nodes are the user's own builds, and not those of a release.
#[derive(Clone, Copy, Debug, Default)]
pub struct CustomPrograms {
    kubeadm: bool,
    etcd: bool,
}

impl CustomPrograms {
    pub fn of_case(context: &CaseContext) -> Self {
        let is_custom_image = context.images.is_custom_build;
        Self {
            kubeadm: is_custom_image || context.overrides.kubeadm.is_some(),
            etcd: is_custom_image || context.overrides.etcd.is_some(),
        }
    }

    pub fn of_record(recorded: &CasePlan) -> Self {
        let is_custom = |program: &str| {
            recorded.has_custom_image || recorded.replaced_programs.contains(&program.to_owned())
        };
        Self {
            kubeadm: is_custom("kubeadm"),
            etcd: is_custom("etcd"),
        }
    }

    /// Identifies the builds of kubeadm and etcd in nodes that report these versions. Known bugs
    /// are matched against the result.
    pub(super) fn builds(self, kubernetes: Option<&str>, etcd: Option<&str>) -> Builds {
        // A cluster without Kubernetes has no kubeadm, even if its image is a custom one.
        let has_custom_kubeadm = self.kubeadm && kubernetes.is_some();
        Builds {
            kubeadm: identify_build(has_custom_kubeadm, kubernetes),
            etcd: identify_build(self.etcd, etcd),
        }
    }
}

fn identify_build(is_custom: bool, version: Option<&str>) -> Build {
    if is_custom {
        return Build::Custom;
    }
    match version {
        Some(version) => Build::Release(version.to_owned()),
        None => Build::Unknown,
    }
}
