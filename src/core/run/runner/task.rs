//! One task: its timeout, its step, its judgements and its events; and the tasks of a group.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::conditions::check_task_condition;
use super::task_expectations::{
    FinishedStep, collect_evidence_after_step, collect_evidence_before_step,
};
use super::task_faults::{
    StepWithFaults, arm_faults, heal_lasting_fault, inject_lasting_fault, run_with_faults,
};
use joinder_checks::expect::{Assessment, RunningVersions, describe_residues};
use joinder_checks::judge::{LiveJudge, StepResult, TaskFailure};
use joinder_checks::plan::{Group, Step, Task};
use joinder_model::event::{Event, Evidence, Outcome};
use joinder_model::state::Bus;
use joinder_steps::fault::{ArmedFaults, FaultManager};
use joinder_steps::step;
use joinder_steps::step::{CaseContext, StepError, TaskContext};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;
use joinder_system::time_range::TimeRange;
use joinder_system::wait::extend_by_patience;

/// How long a step may take to end after its timeout or a stop, before it is abandoned. A process on this machine gets 10 s
/// to end by itself.
const STEP_GRACE_PERIOD: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(super) struct TaskResult {
    pub(crate) outcome: Outcome,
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

    /// Lets the judge decide a task whose step has ended so, and whose other verdicts are published.
    pub(crate) fn decide(task: &Task, outcome: &Outcome, judge: &LiveJudge) -> Self {
        let decision = judge.decide_task(task, outcome);
        Self {
            outcome: decision.outcome,
            fails_case: decision.failure == TaskFailure::FailsCase,
            has_known_failure: matches!(decision.failure, TaskFailure::Known { .. }),
        }
    }
}

/// Runs a top-level task of a workflow, and reports its result.
///
/// The task's faults are set up to wait for their triggers, its step runs within the timeout, and then its expectations
/// are judged.
pub(super) async fn run_task(
    task: &Task,
    context: &mut CaseContext,
    case_stop: &Stop,
    judge: &LiveJudge,
) -> TaskResult {
    let task_stop = stop_for_task(task, case_stop);
    let started = StartedTask::start(task, context, &task_stop, judge).await;
    let armed = match create_nodes_and_arm_faults(task, context, &task_stop, judge).await {
        Ok(armed) => armed,
        Err(error) => return started.finish_without_step(context, error).await,
    };

    // A separate handle, because the step borrows `context` mutably.
    let fault_manager = context.faults.clone();
    let mut group_has_known_failure = false;
    let mut ended_step =
        run_with_faults_and_timeout(task, armed, &fault_manager, &task_stop, async |step_stop| {
            match &task.step {
                Step::Group(group) => {
                    let results = run_group(group, context, step_stop, judge).await;
                    group_has_known_failure = results.iter().any(|result| result.has_known_failure);
                    check_group_results(group, &results)
                }
                Step::Fault(fault) => inject_lasting_fault(task, fault, context, step_stop).await,
                _ if task.watch_kubeadm => Box::pin(run_watched(task, context, step_stop)).await,
                step => {
                    step.run_alone(context, &task_context(task, step_stop))
                        .await
                }
            }
        })
        .await;
    // `heal` is done here, after its step, because it adds the verdicts on an earlier task's fault to this task's
    // result.
    if let Step::Heal(fault_id) = &task.step {
        heal_lasting_fault(fault_id, context, &mut ended_step).await;
    }

    let mut result = started.finish(context, ended_step).await;
    // A known bug in one of a group's tasks counts for the group too.
    result.has_known_failure |= group_has_known_failure;
    result
}

/// Runs an `exec` or a `cmd` that has `watchKubeadm`.
async fn run_watched(task: &Task, context: &mut CaseContext, stop: &Stop) -> Result<(), StepError> {
    let run_step = async |context: &CaseContext, _quorum_lost: &_| {
        task.step.run(context, &task_context(task, stop)).await
    };
    step::watch_command(context, stop, run_step).await?.result
}

/// Sets up the task's faults, and the recording of kubeadm's calls if the task asks for it. Returns `None` if it needs
/// neither.
async fn create_nodes_and_arm_faults(
    task: &Task,
    context: &mut CaseContext,
    stop: &Stop,
    judge: &LiveJudge,
) -> Result<Option<ArmedFaults>, StepError> {
    let needs_nodes = !task.faults.is_empty() || task.watches_calls();
    // Both need running nodes, which these steps would only create later. Nodes that already exist are kept.
    if matches!(task.step, Step::Init(_) | Step::Install(_)) && needs_nodes {
        step::create_cluster(context, stop).await?;
    }
    arm_faults(task, context, stop, judge).await
}

/// Runs one of the tasks that a group runs at the same time, and reports its result.
///
/// The task's faults are set up to wait for their triggers, its step runs within the timeout, and then its
/// expectations are judged. The step cannot change the context, which the group's tasks share.
async fn run_task_in_group(
    task: &Task,
    context: &CaseContext,
    group_stop: &Stop,
    judge: &LiveJudge,
) -> TaskResult {
    let task_stop = stop_for_task(task, group_stop);
    let started = StartedTask::start(task, context, &task_stop, judge).await;
    let armed = match arm_faults(task, context, &task_stop, judge).await {
        Ok(armed) => armed,
        Err(error) => return started.finish_without_step(context, error).await,
    };

    let ended_step = run_with_faults_and_timeout(
        task,
        armed,
        &context.faults,
        &task_stop,
        async |step_stop| task.step.run(context, &task_context(task, step_stop)).await,
    )
    .await;
    started.finish(context, ended_step).await
}

/// Calls `run_step` within the task's timeout. Meanwhile the task's faults wait for their triggers (they are `armed`),
/// and afterwards they are undone.
async fn run_with_faults_and_timeout(
    task: &Task,
    armed: Option<ArmedFaults>,
    fault_manager: &FaultManager,
    task_stop: &Stop,
    run_step: impl AsyncFnOnce(&Stop) -> Result<(), StepError>,
) -> StepWithFaults {
    run_with_faults(armed, fault_manager, task_stop, async move |stop| {
        run_with_timeout(task, stop, run_step).await
    })
    .await
}

/// Runs the tasks of a group at the same time, and returns their results in their order. The first
/// task that fails the case stops the others, unless the group has `keepGoing`.
async fn run_group(
    group: &Group,
    context: &CaseContext,
    stop: &Stop,
    judge: &LiveJudge,
) -> Vec<TaskResult> {
    let group_stop = stop.child();
    let running_tasks = group.tasks.iter().map(async |task| {
        if let Some(reason) = check_task_condition(task, context) {
            return skip_task(task, context, &reason);
        }

        let result = run_task_in_group(task, context, &group_stop, judge).await;
        if result.fails_case && !group.keep_going {
            group_stop.soft.cancel();
        }
        result
    });
    join_all(running_tasks).await
}

/// Fails if any task of the group has failed the case. The error names those tasks.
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

/// Reports a task as skipped. If it is a group, the tasks inside it are reported first.
pub(super) fn skip_task(task: &Task, context: &CaseContext, reason: &str) -> TaskResult {
    for inner_task in task.group_tasks() {
        skip_task(inner_task, context, reason);
    }

    let result = TaskResult::skipped(reason);
    publish_task_end(task, &result, Duration::ZERO, &context.events);
    result
}

/// A stop for work that must go on after the first Ctrl-C (`stop.soft`), such as cleanup. Only the
/// second one (`stop.hard`) requests it.
pub(super) fn stop_for_cleanup(stop: &Stop) -> Stop {
    Stop {
        soft: stop.hard.child_token(),
        ..stop.clone()
    }
}

/// The stop that a task obeys. A task with `force: true` goes on after the first Ctrl-C, like
/// cleanup.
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

pub(super) fn publish_task_end(task: &Task, result: &TaskResult, duration: Duration, events: &Bus) {
    events.publish(Event::TaskFinished {
        index: task.index,
        name: task.name.clone(),
        outcome: result.outcome.clone(),
        counts_as_failure: result.fails_case,
        duration,
    });
}

/// A task whose step is about to run.
struct StartedTask<'a> {
    task: &'a Task,
    stop: &'a Stop,
    judge: &'a LiveJudge,
    start_time: Stamp,
    /// The same moment by the clock that tests can pause.
    start_instant: Instant,
    evidence_before_step: Vec<Evidence>,
}

impl<'a> StartedTask<'a> {
    /// Reports the start of a task, and collects the evidence that its expectations need from
    /// before the step. The task's time is counted from then on.
    async fn start(
        task: &'a Task,
        context: &CaseContext,
        stop: &'a Stop,
        judge: &'a LiveJudge,
    ) -> Self {
        publish_task_start(task, &context.events);
        let evidence_before_step = collect_evidence_before_step(task, context).await;

        Self {
            task,
            stop,
            judge,
            start_time: Stamp::now(),
            // Durations are measured by tokio's clock, which tests can pause.
            start_instant: Instant::now(),
            evidence_before_step,
        }
    }

    /// Finishes a task whose step has not run, because its faults could not be armed.
    async fn finish_without_step(self, context: &CaseContext, error: StepError) -> TaskResult {
        let step = if self.stop.soft.is_cancelled() {
            StepResult::from(Outcome::Stopped)
        } else {
            failed_step(&error)
        };
        self.finish(context, step.into()).await
    }

    /// Completes a task whose step has ended: judges its expectations, decides what it means for
    /// the case, and publishes its verdicts and its end.
    async fn finish(self, context: &CaseContext, ended_step: StepWithFaults) -> TaskResult {
        let task = self.task;
        let step_duration = self.start_instant.elapsed();

        self.collect_evidence(context, &ended_step.step).await;
        if let Some(assessment) = self.judge.assessment_of(task) {
            self.report_members_left_by_failed_joins(&assessment, &context.events);
            self.judge.publish_verdicts(task, &assessment.judgements);
            self.judge
                .publish_verdicts(task, &ended_step.fault_verdicts);
        }
        let result = TaskResult::decide(task, &ended_step.step.outcome, self.judge);

        // The wait for the expectations is part of the task's duration only if its step passed.
        let duration = if result.outcome.passed() {
            self.start_instant.elapsed()
        } else {
            step_duration
        };
        self.check_etcd_members_have_same_data(context).await;
        publish_task_end(task, &result, duration, &context.events);
        result
    }

    /// After a step that joins nodes, tells the user what failed joins have left behind in etcd's
    /// member list.
    fn report_members_left_by_failed_joins(&self, assessment: &Assessment, events: &Bus) {
        if matches!(self.task.step, Step::Join(_) | Step::Scale(_)) {
            for text in describe_residues(&assessment.residues) {
                events.note(text);
            }
        }
    }

    /// Publishes how the task's step has ended, and the evidence for its expectations, unless the task is asked to stop.
    async fn collect_evidence(&self, context: &CaseContext, step: &StepResult) {
        let time = TimeRange::new(self.start_time, Stamp::now());
        self.publish_step_end(context, step, time);
        if self.stop.soft.is_cancelled() {
            return;
        }

        let is_acceptable =
            step.outcome.passed() || self.task.allows_failed_joins(step.failed_joins);
        let finished = FinishedStep {
            time,
            failed_unexpectedly: !is_acceptable,
            evidence_before: self.evidence_before_step.clone(),
        };
        collect_evidence_after_step(self.task, context, finished, self.stop).await;
    }

    fn publish_step_end(&self, context: &CaseContext, step: &StepResult, time: TimeRange) {
        let (kubernetes, etcd) = context.events.read_state(|state| {
            let versions = RunningVersions::find(context, &state.cluster);
            (
                versions.kubernetes.map(str::to_owned),
                versions.etcd.map(str::to_owned),
            )
        });
        let evidence = Evidence::StepEnded {
            outcome: step.outcome.clone(),
            failed_joins: step.failed_joins,
            failures: step.failures.clone(),
            kubernetes,
            etcd,
            began: time.start,
            ended: time.end,
        };
        context.events.publish(Event::Evidence {
            task_index: self.task.index,
            evidence,
        });
    }

    /// Checks that all etcd voters hold the same data, which any task may have changed.
    ///
    /// This is skipped after a stop, after `delete`, and after `fault`: waiting for members that
    /// the fault has just cut off would delay the next task.
    async fn check_etcd_members_have_same_data(&self, context: &CaseContext) {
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

/// Runs a task's step, and turns the way it ends into a result.
///
/// At the task's timeout, or when `task_stop` is requested, the step is asked to stop. It then has
/// a grace period to end its processes in the nodes, before it is abandoned. A hard stop (the
/// second Ctrl-C) abandons it at once.
async fn run_with_timeout(
    task: &Task,
    task_stop: &Stop,
    run_step: impl AsyncFnOnce(&Stop) -> Result<(), StepError>,
) -> StepResult {
    // It gets joinder's signals itself, and decides how long its clean-up takes.
    if task.is_wrapped_command() {
        return result_of_returned_step(task, run_step(task_stop).await, task_stop);
    }

    // `--patience` multiplies all timeouts, for slow machines.
    let timeout = extend_by_patience(task.timeout.duration());
    let timed_out = Cell::new(false);
    let step_stop = task_stop.child();
    // `delete` is not abandoned after a stop: it ends by itself, and reports what is left.
    let is_abandoned_on_stop = !matches!(task.step, Step::Delete(_));

    // Waits for a stop or the timeout, and then for the grace period. A stop also cancels the child `step_stop`.
    let end_of_grace_period = async {
        tokio::select! {
            () = task_stop.soft.cancelled(), if is_abandoned_on_stop => {}
            () = sleep(timeout) => {
                timed_out.set(true);
                step_stop.end_as_failed();
            }
        }
        sleep(STEP_GRACE_PERIOD).await;
    };
    // `biased` polls the step first, so that a step which has just returned does not count as abandoned.
    let step_end = tokio::select! {
        biased;
        result = run_step(&step_stop) => StepEnd::Returned(result),
        () = end_of_grace_period => StepEnd::Abandoned,
        () = task_stop.hard.cancelled(), if is_abandoned_on_stop => StepEnd::Abandoned,
    };

    // After the timeout it does not matter what the step has returned.
    if timed_out.get() {
        return Outcome::TimedOut { timeout }.into();
    }
    match step_end {
        StepEnd::Returned(result) => result_of_returned_step(task, result, task_stop),
        StepEnd::Abandoned => Outcome::Stopped.into(),
    }
}

enum StepEnd {
    Returned(Result<(), StepError>),
    /// The step was dropped while it still ran.
    Abandoned,
}

/// The result of a step that has returned before its timeout. If it was asked to stop meanwhile, it counts as stopped,
/// except for a group that has failed and a task with `force: true`.
fn result_of_returned_step(
    task: &Task,
    returned: Result<(), StepError>,
    stop: &Stop,
) -> StepResult {
    // A group's error counts in spite of a stop: it means that one of its tasks has failed before.
    if let Err(error) = &returned
        && matches!(task.step, Step::Group(_))
    {
        return failed_step(error);
    }

    // A task with `force: true` is meant to run in spite of a stop, so its own result counts.
    if stop.soft.is_cancelled() && !task.force {
        return Outcome::Stopped.into();
    }
    match returned {
        Ok(()) => Outcome::Passed.into(),
        Err(error) => failed_step(&error),
    }
}

/// The result of a step that has ended with `error`. If joins have failed, it also has their
/// number, because a workflow may expect that.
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
        timeout: task.timeout.duration(),
        stop,
    }
}
