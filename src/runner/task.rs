//! One task: its timeout, its step, its judgements and its events; and the tasks of a group.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::judge::{judge, prepare};
use super::{Group, Step, Task, faults, policy};
use crate::event::{Event, Evidence, Judgement, Outcome, Verdict};
use crate::expect::{KnownBad, advice, judge_failure};
use crate::step::{self, StepError, TaskContext, World};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::wait::extended;

/// How long a step may take to end after its timeout or a stop, before it is abandoned. A process on this machine gets 10 s
/// to end by itself.
const LAST_WORDS: Duration = Duration::from_secs(15);

/// The result of a task.
#[derive(Debug)]
pub(super) struct Ended {
    /// The outcome before any policy is applied.
    pub(super) outcome: Outcome,
    /// Does it make the run fail?
    pub(super) counts: bool,
    /// Did it fail in a way that is known?
    pub(super) known: bool,
    /// Was something judged inconclusive, in it or in a task of its group?
    pub(super) inconclusive: bool,
}

/// What the tasks of a group have shown, in addition to the group's own outcome.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    /// Was something judged inconclusive?
    inconclusive: bool,
    /// Did one fail in a way that is known?
    known: bool,
}

/// Runs a task and reports its result.
pub(super) async fn run(task: &Task, world: &mut World, stop: &Stop, known: &[KnownBad]) -> Ended {
    let stop = own_stop(task, stop);
    let clock = begin(task, world).await;
    let (mut inner, mut failed_joins) = (Seen::default(), None);
    // faults need nodes: `init` creates them if no earlier task did
    let armed = async {
        if matches!(task.step, Step::Init(_)) && !task.faults.is_empty() {
            step::create(world, &stop).await?;
        }
        faults::arm(task, world, &stop).await
    };
    let armed = match armed.await {
        Ok(armed) => armed,
        Err(e) => return end(task, world, (not_armed(e, &stop), None, Vec::new()), clock, &stop, known).await,
    };
    let whole = world.faults.clone();
    let work = async |part: &Stop| {
        limited(task, part, &mut failed_joins, async |part| match &task.step {
            Step::Group(group) => {
                let (ended, seen) = run_group(group, world, part, known).await;
                inner = seen;
                ended
            }
            Step::Fault(fault) => faults::stand(task, fault, world, part).await,
            step => step.run_alone(world, &context(task, part)).await,
        })
        .await
    };
    let came = faults::under(armed, &whole, &stop, work).await;
    let (outcome, of_faults) = faults::healed(task, world, came).await;
    let ended = end(task, world, (outcome, failed_joins, of_faults), clock, &stop, known).await;
    Ended { inconclusive: ended.inconclusive | inner.inconclusive, known: ended.known | inner.known, ..ended }
}

/// The same for a task of a group, whose step cannot change `world`.
async fn run_in_group(task: &Task, world: &World, stop: &Stop, known: &[KnownBad]) -> Ended {
    let stop = own_stop(task, stop);
    let clock = begin(task, world).await;
    let armed = match faults::arm(task, world, &stop).await {
        Ok(armed) => armed,
        Err(e) => return end(task, world, (not_armed(e, &stop), None, Vec::new()), clock, &stop, known).await,
    };
    let mut failed_joins = None;
    let work =
        async |part: &Stop| limited(task, part, &mut failed_joins, async |part| task.step.run(world, &context(task, part)).await).await;
    let (outcome, of_faults) = faults::under(armed, &world.faults, &stop, work).await;
    end(task, world, (outcome, failed_joins, of_faults), clock, &stop, known).await
}

/// Runs the tasks of a group at the same time. All are awaited; the first failure that counts stops the others.
async fn run_group(Group { tasks, keep_going }: &Group, world: &World, stop: &Stop, known: &[KnownBad]) -> (Result<(), StepError>, Seen) {
    let part = stop.part();
    let ended = join_all(tasks.iter().map(async |inner| {
        if let Some(reason) = unmet(inner, world) {
            return skip(inner, world, &reason);
        }
        let ended = run_in_group(inner, world, &part, known).await;
        if ended.counts && !*keep_going {
            part.soft.cancel();
        }
        ended
    }));
    let ended = ended.await;
    let seen = Seen { inconclusive: ended.iter().any(|ended| ended.inconclusive), known: ended.iter().any(|ended| ended.known) };
    let failed: Vec<String> = tasks.iter().zip(&ended).filter(|(_, ended)| ended.counts).map(|(task, _)| task.name.clone()).collect();
    let why = || format!("{} of {} tasks failed: {}", failed.len(), tasks.len(), failed.join(", "));
    (if failed.is_empty() { Ok(()) } else { Err(StepError::Failed(why())) }, seen)
}

/// Reports a task, and those of its group, as skipped.
pub(super) fn skip(task: &Task, world: &World, reason: &str) -> Ended {
    for inner in task.tasks() {
        skip(inner, world, reason);
    }
    let outcome = Outcome::Skipped { reason: reason.to_owned() };
    finished(task, world, &outcome, false, Duration::ZERO);
    Ended { outcome, counts: false, known: false, inconclusive: false }
}

/// Why a task is skipped with these versions.
pub(super) fn unmet(task: &Task, world: &World) -> Option<String> {
    task.when.as_ref()?.unmet(world.kubernetes(), world.images.etcd.as_deref())
}

/// Cleanup goes on after a soft stop.
pub(crate) fn cleanup(stop: &Stop) -> Stop {
    Stop { soft: stop.hard.child_token(), ..stop.clone() }
}

fn own_stop(task: &Task, stop: &Stop) -> Stop {
    if task.force { cleanup(stop) } else { stop.clone() }
}

/// When a task began, by two clocks, and the evidence collected before its step.
type Begun = (Stamp, Instant, Vec<Evidence>);

async fn begin(task: &Task, world: &World) -> Begun {
    world.events.publish(Event::TaskStarted { index: task.index, name: task.name.clone() });
    let prepared = prepare(task, world).await;
    (Stamp::now(), Instant::now(), prepared)
}

/// Judges the task and reports its result.
async fn end(
    task: &Task,
    world: &World,
    (mut outcome, failed_joins, of_faults): (Outcome, Option<usize>, Vec<Judgement>),
    (began, clock, prepared): Begun,
    stop: &Stop,
    known: &[KnownBad],
) -> Ended {
    let took = clock.elapsed();
    // the expectation `joins` decides whether the right joins have failed
    let may_fail = failed_joins.filter(|failed| task.expect.joins.as_ref().is_some_and(|joins| joins.allow(*failed)));
    let mut judged = None;
    if !stop.soft.is_cancelled() {
        let (ended, kubernetes) = (Stamp::now(), world.kubernetes().map(str::to_owned));
        let evidence = Evidence::Step { outcome: outcome.clone(), failed_joins, kubernetes, began, ended };
        world.events.publish(Event::Evidence { index: task.index, evidence });
        let failed = !outcome.passed() && may_fail.is_none();
        judged = judge(task, world, prepared, (began, ended), failed, stop).await;
    }
    // a step that passed may still miss its expectations, and one that failed may be meant to fail
    let needs_verdicts = if outcome.reason().is_some() {
        may_fail.is_some() || policy::known(known, world).any(|entry| entry.fails.step == task.name)
    } else {
        !task.expect.is_empty() || !of_faults.is_empty()
    };
    if judged.is_none() && needs_verdicts {
        outcome = Outcome::Stopped;
    }
    let (mut judgements, residues) = judged.map(|(own, residues)| ([own, of_faults].concat(), residues)).unwrap_or_default();
    if matches!(task.step, Step::Join(_) | Step::Scale(_)) {
        for text in advice(&residues) {
            world.events.note(text);
        }
    }
    // the time to meet the expectations counts only after a step that passed
    let took = if outcome.passed() { clock.elapsed() } else { took };
    let as_expected = may_fail == Some(residues.len()) && judgements.iter().any(|j| j.name == "joins" && j.verdict == Verdict::Pass);
    let mut counts = policy::counts(if as_expected { &Outcome::Passed } else { &outcome }, &judgements, task.ignore_error);
    let mut is_known = false;
    if counts {
        let failed = judgements.iter().filter(|j| j.verdict == Verdict::Fail).map(|j| format!("{}: {}", j.name, j.saw));
        let why: Vec<String> = outcome.reason().into_iter().chain(failed).collect();
        let seen = judge_failure(policy::known(known, world), &task.name, &why, &residues);
        is_known = seen.iter().any(|judgement| judgement.verdict == Verdict::Known);
        counts = !is_known;
        judgements.extend(seen);
    }
    for judgement in &judgements {
        world.events.publish(Event::Judged { index: task.index, task: task.name.clone(), judgement: judgement.clone() });
    }
    // each task may change the data; not after `fault`: members that it has just cut off would delay the next task
    let changes = !matches!(task.step, Step::Delete(_) | Step::Fault(_));
    if let Some(observer) = world.observer.as_ref().filter(|_| changes && !stop.soft.is_cancelled()) {
        observer.compare_data().await;
    }
    finished(task, world, &outcome, counts, took);
    Ended { outcome, counts, known: is_known, inconclusive: policy::inconclusive(&judgements, task.ignore_error) }
}

fn finished(task: &Task, world: &World, outcome: &Outcome, counts: bool, took: Duration) {
    world.events.publish(Event::TaskFinished { index: task.index, name: task.name.clone(), outcome: outcome.clone(), counts, took });
}

/// Runs the step with the task's timeout. When that has passed, the step is asked to stop, and gets time to end its processes in the nodes.
/// `failed_joins` is set if the step failed only because joins failed.
async fn limited(
    task: &Task,
    stop: &Stop,
    failed_joins: &mut Option<usize>,
    work: impl AsyncFnOnce(&Stop) -> Result<(), StepError>,
) -> Outcome {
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
        return Outcome::TimedOut { limit: extended(task.timeout.0) };
    }
    match ended {
        // one of its tasks has failed before the stop
        Some(failed @ Err(_)) if matches!(task.step, Step::Group(_)) => outcome(failed),
        Some(ended) if !stop.soft.is_cancelled() || task.force => {
            if let Err(StepError::Joins { failures, .. }) = &ended {
                *failed_joins = Some(failures.len());
            }
            outcome(ended)
        }
        _ => Outcome::Stopped,
    }
}

/// The outcome of a task whose faults could not be armed.
fn not_armed(error: StepError, stop: &Stop) -> Outcome {
    if stop.soft.is_cancelled() { Outcome::Stopped } else { outcome(Err(error)) }
}

fn outcome(ended: Result<(), StepError>) -> Outcome {
    match ended {
        Ok(()) => Outcome::Passed,
        Err(e @ StepError::NotStarted { .. }) => Outcome::NotStarted { reason: e.to_string() },
        Err(e) => Outcome::Failed { reason: e.to_string() },
    }
}

fn context<'a>(task: &Task, stop: &'a Stop) -> TaskContext<'a> {
    TaskContext { index: task.index, timeout: task.timeout.0, stop }
}
