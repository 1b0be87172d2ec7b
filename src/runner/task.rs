//! One task: its timeout, its step, its judgements and its events; and the tasks of a group.

use std::cell::RefCell;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::decision::{TaskFailure, decide_task};
use super::expectations::{FinishedStep, collect_evidence_before_step, judge_expectations};
use super::facts::{CaseFacts, OwnPrograms, StepResult, TaskFacts};
use super::faults::{
    StepWithFaults, arm_faults, heal_standing_fault, inject_standing_fault, run_with_faults,
};
use crate::event::{Event, Evidence, Outcome};
use crate::expect::{Assessment, Builds, KnownBad, describe_residues};
use crate::fault::ArmedFaults;
use crate::plan::{Group, Step, Task};
use crate::state::Bus;
use crate::step::{self, CaseContext, StepError, TaskContext};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::time_range::TimeRange;
use crate::sys::wait::extend_by_patience;

/// How long a step may take to end after its timeout or a stop, before it is abandoned. A process on this machine gets 10 s
/// to end by itself.
const STEP_GRACE_PERIOD: Duration = Duration::from_secs(15);

/// What the tasks of a case share.
pub(super) struct RunningCase<'a> {
    pub(super) known_bad: &'a [KnownBad],
    /// Each task adds its own.
    pub(super) facts: RefCell<CaseFacts>,
}

#[derive(Debug)]
pub(super) struct TaskResult {
    pub(super) outcome: Outcome,
    pub(super) fails_case: bool,
    /// Did it, or a task of its group, fail in a way that is known?
    pub(super) has_known_failure: bool,
}

impl TaskResult {
    pub(super) fn skipped(reason: &str) -> Self {
        Self {
            outcome: Outcome::Skipped {
                reason: reason.to_owned(),
            },
            fails_case: false,
            has_known_failure: false,
        }
    }
}

/// Runs a task that is not part of a group, and reports its result.
pub(super) async fn run_task(
    task: &Task,
    context: &mut CaseContext,
    stop: &Stop,
    case: &RunningCase<'_>,
) -> TaskResult {
    let stop = stop_for_task(task, stop);
    let started = StartedTask::start(task, context, &stop, case).await;
    let armed = match create_nodes_and_arm_faults(task, context, &stop).await {
        Ok(armed) => armed,
        Err(error) => return started.finish_unarmed(context, error).await,
    };

    let mut group_has_known_failure = false;
    let faults = context.faults.clone();
    let run_step = async |stop: &Stop| match &task.step {
        Step::Group(group) => {
            let results = run_group(group, context, stop, case).await;
            group_has_known_failure = results.iter().any(|result| result.has_known_failure);
            check_group_results(group, &results)
        }
        Step::Fault(fault) => inject_standing_fault(task, fault, context, stop).await,
        step => step.run_alone(context, &task_context(task, stop)).await,
    };
    let mut step = run_with_faults(armed, &faults, &stop, async |stop| {
        run_with_timeout(task, stop, run_step).await
    })
    .await;
    if let Step::Heal(fault_id) = &task.step {
        heal_standing_fault(fault_id, context, &mut step).await;
    }

    let mut result = started.finish(context, step).await;
    result.has_known_failure |= group_has_known_failure;
    result
}

/// Faults need nodes: `init` creates them if no earlier task did.
async fn create_nodes_and_arm_faults(
    task: &Task,
    context: &mut CaseContext,
    stop: &Stop,
) -> Result<Option<ArmedFaults>, StepError> {
    if matches!(task.step, Step::Init(_)) && !task.faults.is_empty() {
        step::create_cluster(context, stop).await?;
    }
    arm_faults(task, context, stop).await
}

/// Like [`run_task`], but the step cannot change the context, which it shares with the other tasks of its group.
async fn run_task_in_group(
    task: &Task,
    context: &CaseContext,
    stop: &Stop,
    case: &RunningCase<'_>,
) -> TaskResult {
    let stop = stop_for_task(task, stop);
    let started = StartedTask::start(task, context, &stop, case).await;
    let armed = match arm_faults(task, context, &stop).await {
        Ok(armed) => armed,
        Err(error) => return started.finish_unarmed(context, error).await,
    };

    let run_step = async |stop: &Stop| task.step.run(context, &task_context(task, stop)).await;
    let step = run_with_faults(armed, &context.faults, &stop, async |stop| {
        run_with_timeout(task, stop, run_step).await
    })
    .await;
    started.finish(context, step).await
}

/// Runs the tasks of a group at the same time. All are awaited; the first failure that counts stops the others.
async fn run_group(
    group: &Group,
    context: &CaseContext,
    stop: &Stop,
    case: &RunningCase<'_>,
) -> Vec<TaskResult> {
    let group_stop = stop.child();
    let running_tasks = group.tasks.iter().map(async |task| {
        if let Some(reason) = unmet_condition(task, context) {
            return skip_task(task, context, &reason);
        }

        let result = run_task_in_group(task, context, &group_stop, case).await;
        if result.fails_case && !group.keep_going {
            group_stop.soft.cancel();
        }
        result
    });
    join_all(running_tasks).await
}

/// The step of a group fails if the failure of one of its tasks counts.
fn check_group_results(group: &Group, results: &[TaskResult]) -> Result<(), StepError> {
    let mut failed = Vec::new();
    for (task, result) in group.tasks.iter().zip(results) {
        if result.fails_case {
            failed.push(task.name.as_str());
        }
    }
    if failed.is_empty() {
        return Ok(());
    }

    Err(StepError::Failed(format!(
        "{} of {} tasks failed: {}",
        failed.len(),
        group.tasks.len(),
        failed.join(", ")
    )))
}

/// Reports a task, and those of its group, as skipped.
pub(super) fn skip_task(task: &Task, context: &CaseContext, reason: &str) -> TaskResult {
    for inner_task in task.group_tasks() {
        skip_task(inner_task, context, reason);
    }

    let result = TaskResult::skipped(reason);
    publish_task_end(task, &result, Duration::ZERO, &context.events);
    result
}

/// Why a task's `when` excludes the versions of the cluster.
pub(super) fn unmet_condition(task: &Task, context: &CaseContext) -> Option<String> {
    let condition = task.when.as_ref()?;
    condition.describe_mismatch(context.kubernetes_version(), context.images.etcd.as_deref())
}

/// Cleanup goes on after a soft stop.
pub(super) fn stop_for_cleanup(stop: &Stop) -> Stop {
    Stop {
        soft: stop.hard.child_token(),
        ..stop.clone()
    }
}

fn stop_for_task(task: &Task, stop: &Stop) -> Stop {
    if task.force {
        stop_for_cleanup(stop)
    } else {
        stop.clone()
    }
}

pub(super) fn publish_task_start(task: &Task, events: &Bus) {
    events.publish(Event::TaskStarted {
        index: task.index,
        name: task.name.clone(),
    });
}

pub(super) fn publish_task_end(task: &Task, result: &TaskResult, took: Duration, events: &Bus) {
    events.publish(Event::TaskFinished {
        index: task.index,
        name: task.name.clone(),
        outcome: result.outcome.clone(),
        counts_as_failure: result.fails_case,
        duration: took,
    });
}

/// A task whose step is about to run.
struct StartedTask<'a> {
    task: &'a Task,
    stop: &'a Stop,
    case: &'a RunningCase<'a>,
    start_time: Stamp,
    /// The same moment by the clock that tests can pause.
    start_instant: Instant,
    evidence_before_step: Vec<Evidence>,
}

impl<'a> StartedTask<'a> {
    async fn start(
        task: &'a Task,
        context: &CaseContext,
        stop: &'a Stop,
        case: &'a RunningCase<'a>,
    ) -> Self {
        publish_task_start(task, &context.events);
        let evidence_before_step = collect_evidence_before_step(task, context).await;

        Self {
            task,
            stop,
            case,
            start_time: Stamp::now(),
            start_instant: Instant::now(),
            evidence_before_step,
        }
    }

    /// Finishes a task whose step has not run, because its faults could not be armed.
    async fn finish_unarmed(self, context: &CaseContext, error: StepError) -> TaskResult {
        let step = if self.stop.soft.is_cancelled() {
            StepResult::from(Outcome::Stopped)
        } else {
            failed_step(&error)
        };
        self.finish(context, step.into()).await
    }

    /// Judges the task and reports its result.
    async fn finish(self, context: &CaseContext, ended: StepWithFaults) -> TaskResult {
        let task = self.task;
        let step_duration = self.start_instant.elapsed();

        let assessment = self.assess(context, &ended.step).await;
        if let Some(assessment) = &assessment
            && matches!(task.step, Step::Join(_) | Step::Scale(_))
        {
            for text in describe_residues(&assessment.residues) {
                context.events.note(text);
            }
        }

        let facts = TaskFacts {
            index: task.index,
            step: ended.step,
            builds: running_builds(context),
            assessment,
            fault_verdicts: ended.fault_verdicts,
        };
        let result = self.decide_and_record(facts, &context.events);

        // the time to meet the expectations counts only after a step that passed
        let took = if result.outcome.passed() {
            self.start_instant.elapsed()
        } else {
            step_duration
        };
        self.compare_data(context).await;
        publish_task_end(task, &result, took, &context.events);
        result
    }

    /// Publishes the end of the step, and judges the expectations; `None` if the task is stopped.
    async fn assess(&self, context: &CaseContext, step: &StepResult) -> Option<Assessment> {
        if self.stop.soft.is_cancelled() {
            return None;
        }

        let time = TimeRange::new(self.start_time, Stamp::now());
        let evidence = Evidence::StepEnded {
            outcome: step.outcome.clone(),
            failed_joins: step.failed_joins,
            failures: step.failures.clone(),
            kubernetes: context.kubernetes_version().map(str::to_owned),
            etcd: context.images.etcd.clone(),
            began: time.start,
            ended: time.end,
        };
        context.events.publish(Event::Evidence {
            task_index: self.task.index,
            evidence,
        });

        let finished = FinishedStep {
            time,
            failed_unexpectedly: !step.outcome.passed()
                && !self.task.allows_failed_joins(step.failed_joins),
            evidence_before: self.evidence_before_step.clone(),
        };
        judge_expectations(self.task, context, finished, self.stop).await
    }

    /// Decides the task, publishes its verdicts, and adds its facts to those of the case.
    fn decide_and_record(&self, facts: TaskFacts, events: &Bus) -> TaskResult {
        let decision = decide_task(self.task, &facts, self.case.known_bad);
        for judgement in facts.judgements().chain(&decision.known_bugs) {
            events.publish(Event::Judged {
                task_index: self.task.index,
                task_name: self.task.name.clone(),
                judgement: judgement.clone(),
            });
        }
        self.case.facts.borrow_mut().tasks.push(facts);

        TaskResult {
            outcome: decision.outcome,
            fails_case: decision.failure == TaskFailure::Counts,
            has_known_failure: matches!(decision.failure, TaskFailure::Known { .. }),
        }
    }

    /// Each task may change the data. Not after `fault`: members that it has just cut off would delay the next task.
    async fn compare_data(&self, context: &CaseContext) {
        if matches!(self.task.step, Step::Delete(_) | Step::Fault(_))
            || self.stop.soft.is_cancelled()
        {
            return;
        }
        if let Some(observer) = &context.observer {
            observer.compare_data().await;
        }
    }
}

fn running_builds(context: &CaseContext) -> Builds {
    let is_own_image = context.images.is_custom_build;
    let own_programs = OwnPrograms {
        kubeadm: is_own_image || context.overrides.kubeadm.is_some(),
        etcd: is_own_image || context.overrides.etcd.is_some(),
    };
    own_programs.builds(context.kubernetes_version(), context.images.etcd.as_deref())
}

/// Runs the step with the task's timeout. When that has passed, the step is asked to stop, and gets time to end its processes in the nodes.
async fn run_with_timeout(
    task: &Task,
    stop: &Stop,
    run_step: impl AsyncFnOnce(&Stop) -> Result<(), StepError>,
) -> StepResult {
    let step_stop = stop.child();
    let timed_out = CancellationToken::new();
    // `delete` stops by itself, and reports what is left
    let obeys_stop = !matches!(task.step, Step::Delete(_));

    let end_of_grace_period = async {
        tokio::select! {
            () = stop.soft.cancelled(), if obeys_stop => {}
            () = sleep(extend_by_patience(task.timeout.0)) => {
                timed_out.cancel();
                step_stop.soft.cancel();
            }
        }
        sleep(STEP_GRACE_PERIOD).await;
    };
    let result = tokio::select! {
        biased;
        result = run_step(&step_stop) => Some(result),
        () = end_of_grace_period => None,
        () = stop.hard.cancelled(), if obeys_stop => None,
    };

    if timed_out.is_cancelled() {
        let limit = extend_by_patience(task.timeout.0);
        return Outcome::TimedOut { timeout: limit }.into();
    }
    let was_stopped = stop.soft.is_cancelled() && !task.force;
    match result {
        // one of its tasks has failed before the stop
        Some(Err(error)) if matches!(task.step, Step::Group(_)) => failed_step(&error),
        Some(Err(error)) if !was_stopped => failed_step(&error),
        Some(Ok(())) if !was_stopped => Outcome::Passed.into(),
        _ => Outcome::Stopped.into(),
    }
}

fn failed_step(error: &StepError) -> StepResult {
    let reason = error.to_string();
    let outcome = match error {
        StepError::NotStarted { .. } => Outcome::NotStarted { reason },
        _ => Outcome::Failed { reason },
    };
    let failed_joins = match error {
        StepError::Joins { failures, .. } => Some(failures.len()),
        _ => None,
    };
    StepResult {
        outcome,
        failures: error.failures(),
        failed_joins,
    }
}

fn task_context<'a>(task: &Task, stop: &'a Stop) -> TaskContext<'a> {
    TaskContext {
        index: task.index,
        timeout: task.timeout.0,
        stop,
    }
}
