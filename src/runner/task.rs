//! One task: its timeout, its step, its judgements and its events; and the tasks of a group.

use std::cell::RefCell;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::decision::{TaskFailure, decide_task};
use super::facts::{CaseFacts, OwnPrograms, StepEnd, TaskFacts};
use super::faults;
use super::judge::{judge, prepare};
use crate::event::{Event, Evidence, Judgement, Outcome};
use crate::expect::{Assessment, KnownBad, advice};
use crate::plan::{Group, Step, Task};
use crate::step::{self, StepError, TaskContext, World};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::wait::extended;

/// How long a step may take to end after its timeout or a stop, before it is abandoned. A process on this machine gets 10 s
/// to end by itself.
const LAST_WORDS: Duration = Duration::from_secs(15);

/// What the tasks of a case share.
pub(super) struct RunningCase<'a> {
    pub(super) known_bad: &'a [KnownBad],
    /// Each task adds its own.
    pub(super) facts: RefCell<CaseFacts>,
}

/// The result of a task.
#[derive(Debug)]
pub(super) struct Ended {
    pub(super) outcome: Outcome,
    /// Does it make the run fail?
    pub(super) counts: bool,
    /// Did it, or a task of its group, fail in a way that is known?
    pub(super) known: bool,
}

/// Runs a task and reports its result.
pub(super) async fn run(
    task: &Task,
    world: &mut World,
    stop: &Stop,
    case: &RunningCase<'_>,
) -> Ended {
    let stop = own_stop(task, stop);
    let started = StartedTask::begin(task, world, &stop, case).await;

    // faults need nodes: `init` creates them if no earlier task did
    let armed = async {
        if matches!(task.step, Step::Init(_)) && !task.faults.is_empty() {
            step::create(world, &stop).await?;
        }
        faults::arm(task, world, &stop).await
    };
    let armed = match armed.await {
        Ok(armed) => armed,
        Err(e) => return started.end(world, not_armed(e, &stop), Vec::new()).await,
    };

    let mut known_in_group = false;
    let all_faults = world.faults.clone();
    let work = async |part: &Stop| {
        limited(task, part, async |part| match &task.step {
            Step::Group(group) => {
                let ended = run_group(group, world, part, case).await;
                known_in_group = ended.iter().any(|ended| ended.known);
                group_result(group, &ended)
            }
            Step::Fault(fault) => faults::stand(task, fault, world, part).await,
            step => step.run_alone(world, &context(task, part)).await,
        })
        .await
    };
    let (mut step, mut of_faults) = faults::under(armed, &all_faults, &stop, work).await;
    of_faults.extend(faults::heal_named(task, world, &mut step).await);

    let ended = started.end(world, step, of_faults).await;
    Ended {
        known: ended.known || known_in_group,
        ..ended
    }
}

/// The same for a task of a group, whose step cannot change `world`.
async fn run_in_group(task: &Task, world: &World, stop: &Stop, case: &RunningCase<'_>) -> Ended {
    let stop = own_stop(task, stop);
    let started = StartedTask::begin(task, world, &stop, case).await;
    let armed = match faults::arm(task, world, &stop).await {
        Ok(armed) => armed,
        Err(e) => return started.end(world, not_armed(e, &stop), Vec::new()).await,
    };

    let work = async |part: &Stop| {
        limited(task, part, async |part| {
            task.step.run(world, &context(task, part)).await
        })
        .await
    };
    let (step, of_faults) = faults::under(armed, &world.faults, &stop, work).await;
    started.end(world, step, of_faults).await
}

/// Runs the tasks of a group at the same time. All are awaited; the first failure that counts stops the others.
async fn run_group(
    group: &Group,
    world: &World,
    stop: &Stop,
    case: &RunningCase<'_>,
) -> Vec<Ended> {
    let part = stop.part();
    let all = group.tasks.iter().map(async |task| {
        if let Some(reason) = unmet(task, world) {
            return skip(task, world, &reason);
        }
        let ended = run_in_group(task, world, &part, case).await;
        if ended.counts && !group.keep_going {
            part.soft.cancel();
        }
        ended
    });
    join_all(all).await
}

/// The step of a group fails if the failure of one of its tasks counts.
fn group_result(group: &Group, ended: &[Ended]) -> Result<(), StepError> {
    let failed: Vec<&str> = group
        .tasks
        .iter()
        .zip(ended)
        .filter(|(_, ended)| ended.counts)
        .map(|(task, _)| task.name.as_str())
        .collect();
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
pub(super) fn skip(task: &Task, world: &World, reason: &str) -> Ended {
    for inner in task.tasks() {
        skip(inner, world, reason);
    }
    let outcome = Outcome::Skipped {
        reason: reason.to_owned(),
    };
    finished(task, world, &outcome, false, Duration::ZERO);
    Ended {
        outcome,
        counts: false,
        known: false,
    }
}

/// Why a task is skipped with these versions.
pub(super) fn unmet(task: &Task, world: &World) -> Option<String> {
    task.when
        .as_ref()?
        .unmet(world.kubernetes(), world.images.etcd.as_deref())
}

/// Cleanup goes on after a soft stop.
pub(crate) fn cleanup(stop: &Stop) -> Stop {
    Stop {
        soft: stop.hard.child_token(),
        ..stop.clone()
    }
}

fn own_stop(task: &Task, stop: &Stop) -> Stop {
    if task.force {
        cleanup(stop)
    } else {
        stop.clone()
    }
}

/// A task whose step is about to run.
struct StartedTask<'a> {
    task: &'a Task,
    stop: &'a Stop,
    case: &'a RunningCase<'a>,
    began: Stamp,
    /// The same moment by the clock that tests can pause.
    clock: Instant,
    /// The evidence that was collected before the step.
    prepared: Vec<Evidence>,
}

impl<'a> StartedTask<'a> {
    async fn begin(
        task: &'a Task,
        world: &World,
        stop: &'a Stop,
        case: &'a RunningCase<'a>,
    ) -> Self {
        world.events.publish(Event::TaskStarted {
            index: task.index,
            name: task.name.clone(),
        });
        let prepared = prepare(task, world).await;
        Self {
            task,
            stop,
            case,
            began: Stamp::now(),
            clock: Instant::now(),
            prepared,
        }
    }

    /// Judges the task and reports its result.
    async fn end(self, world: &World, step: StepEnd, of_faults: Vec<Judgement>) -> Ended {
        let task = self.task;
        let step_took = self.clock.elapsed();
        let assessment = self.assess(world, &step).await;
        if let (Some(assessment), Step::Join(_) | Step::Scale(_)) = (&assessment, &task.step) {
            advice(&assessment.residues).for_each(|text| world.events.note(text));
        }

        let builds = own_programs(world).builds(world.kubernetes(), world.images.etcd.as_deref());
        let facts = TaskFacts {
            index: task.index,
            step,
            builds,
            assessment,
            faults: of_faults,
        };
        let decision = decide_task(task, &facts, self.case.known_bad);
        for judgement in facts.judgements().chain(&decision.known_bugs) {
            world.events.publish(Event::Judged {
                index: task.index,
                task: task.name.clone(),
                judgement: judgement.clone(),
            });
        }
        self.case.facts.borrow_mut().tasks.push(facts);

        // the time to meet the expectations counts only after a step that passed
        let took = if decision.outcome.passed() {
            self.clock.elapsed()
        } else {
            step_took
        };
        self.compare_data(world).await;
        let counts = decision.failure == TaskFailure::Counts;
        finished(task, world, &decision.outcome, counts, took);
        Ended {
            outcome: decision.outcome,
            counts,
            known: matches!(decision.failure, TaskFailure::Known { .. }),
        }
    }

    /// Publishes the end of the step, and judges the expectations; `None` if the task is stopped.
    async fn assess(&self, world: &World, step: &StepEnd) -> Option<Assessment> {
        if self.stop.soft.is_cancelled() {
            return None;
        }

        let ended = Stamp::now();
        let evidence = Evidence::Step {
            outcome: step.outcome.clone(),
            failed_joins: step.failed_joins,
            failures: step.failures.clone(),
            kubernetes: world.kubernetes().map(str::to_owned),
            etcd: world.images.etcd.clone(),
            began: self.began,
            ended,
        };
        world.events.publish(Event::Evidence {
            index: self.task.index,
            evidence,
        });

        let has_failed = !step.outcome.passed() && !self.task.may_fail(step.failed_joins);
        judge(
            self.task,
            world,
            self.prepared.clone(),
            (self.began, ended),
            has_failed,
            self.stop,
        )
        .await
    }

    /// Each task may change the data. Not after `fault`: members that it has just cut off would delay the next task.
    async fn compare_data(&self, world: &World) {
        if matches!(self.task.step, Step::Delete(_) | Step::Fault(_))
            || self.stop.soft.is_cancelled()
        {
            return;
        }
        if let Some(observer) = &world.observer {
            observer.compare_data().await;
        }
    }
}

fn own_programs(world: &World) -> OwnPrograms {
    let own_image = world.images.is_own;
    OwnPrograms {
        kubeadm: own_image || world.overrides.kubeadm.is_some(),
        etcd: own_image || world.overrides.etcd.is_some(),
    }
}

fn finished(task: &Task, world: &World, outcome: &Outcome, counts: bool, took: Duration) {
    world.events.publish(Event::TaskFinished {
        index: task.index,
        name: task.name.clone(),
        outcome: outcome.clone(),
        counts,
        took,
    });
}

/// Runs the step with the task's timeout. When that has passed, the step is asked to stop, and gets time to end its processes in the nodes.
async fn limited(
    task: &Task,
    stop: &Stop,
    work: impl AsyncFnOnce(&Stop) -> Result<(), StepError>,
) -> StepEnd {
    let part = stop.part();
    let late = CancellationToken::new();
    let deletes = matches!(task.step, Step::Delete(_));
    let limit = async {
        tokio::select! {
            () = stop.soft.cancelled(), if !deletes => {}
            () = sleep(extended(task.timeout.0)) => {
                late.cancel();
                part.soft.cancel();
            }
        }
        sleep(LAST_WORDS).await;
    };
    let ended = tokio::select! {
        biased;
        ended = work(&part) => Some(ended),
        () = limit => None,
        // `delete` stops by itself, and reports what is left
        () = stop.hard.cancelled(), if !deletes => None,
    };
    if late.is_cancelled() {
        return Outcome::TimedOut {
            limit: extended(task.timeout.0),
        }
        .into();
    }
    match ended {
        // one of its tasks has failed before the stop
        Some(failed @ Err(_)) if matches!(task.step, Step::Group(_)) => step_end(failed),
        Some(ended) if !stop.soft.is_cancelled() || task.force => step_end(ended),
        _ => Outcome::Stopped.into(),
    }
}

/// The end of a step whose faults could not be armed.
fn not_armed(error: StepError, stop: &Stop) -> StepEnd {
    if stop.soft.is_cancelled() {
        Outcome::Stopped.into()
    } else {
        step_end(Err(error))
    }
}

fn step_end(result: Result<(), StepError>) -> StepEnd {
    let Err(error) = result else {
        return Outcome::Passed.into();
    };
    let reason = error.to_string();
    let outcome = if let StepError::NotStarted { .. } = error {
        Outcome::NotStarted { reason }
    } else {
        Outcome::Failed { reason }
    };
    let failed_joins = if let StepError::Joins { failures, .. } = &error {
        Some(failures.len())
    } else {
        None
    };
    StepEnd {
        outcome,
        failures: error.failures(),
        failed_joins,
    }
}

fn context<'a>(task: &Task, stop: &'a Stop) -> TaskContext<'a> {
    TaskContext {
        index: task.index,
        timeout: task.timeout.0,
        stop,
    }
}
