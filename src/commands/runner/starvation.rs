//! Records when the machine is overloaded, and says which failures that can explain: timeouts, and what follows from them.

use super::case_facts::TaskFacts;
use joinder_model::event::{CheckId, Event, ExpectationKey, Judgement, Outcome, Verdict};
use joinder_model::state::{Bus, STARVATION_CHECK};
use joinder_system::run_queue::RunQueue;
use joinder_tasks::expect::{FailedPart, Failure};
use joinder_tasks::invariant::{Invariant, InvariantVerdict};
use joinder_tasks::plan::{Step, Task};

pub(super) async fn record_starvation_during<T>(events: &Bus, work: impl Future<Output = T>) -> T {
    let record = async {
        while let Some(queue) = RunQueue::measure().await {
            if queue.shows_starvation() {
                events.publish(Event::MachineStarved {
                    began: queue.began,
                    runnable: queue.runnable,
                    cpus: queue.cpus,
                });
            }
        }
    };

    tokio::pin!(work);
    tokio::select! {
        result = &mut work => result,
        () = record => work.await,
    }
}

/// Whether starvation explains all of a task's unexpected `failures`.
pub(super) fn explains_task(task: &Task, facts: &TaskFacts, failures: &[Failure]) -> bool {
    let Some(assessment) = &facts.assessment else {
        return false;
    };
    // A task that runs out of time does not report the errors of nodes that had already finished.
    let hides_an_error = matches!(facts.step.outcome, Outcome::TimedOut { .. })
        && !assessment
            .nodes_with_definite_error
            .is_subset(&assessment.failed_as_expected);
    if !assessment.was_starved || hides_an_error {
        return false;
    }

    // A group only repeats the failures of its tasks, which are judged by themselves.
    let is_failed_group = matches!(
        (&task.step, &facts.step.outcome),
        (Step::Group(_), Outcome::Failed { .. })
    );
    let timeouts = || {
        facts
            .step
            .failures
            .iter()
            .filter(|failure| failure.is_timeout)
    };
    let has_timed_out = is_failed_group || timeouts().next().is_some();

    let is_explained = |failure: &Failure| match failure.part {
        FailedPart::Step => {
            is_failed_group || timeouts().any(|timeout| timeout.reason == failure.text)
        }
        FailedPart::Expectation(ExpectationKey::Joins)
            if failure.node.is_some() && !is_failed_group =>
        {
            timeouts().any(|timeout| timeout.node.is_none() || timeout.node == failure.node)
        }
        // Readiness has a deadline, and so have the heartbeats of a leader.
        FailedPart::Expectation(ExpectationKey::Nodes | ExpectationKey::Leader) => true,
        FailedPart::Expectation(
            ExpectationKey::LostWrites
            | ExpectationKey::StaleReads
            | ExpectationKey::Resources
            | ExpectationKey::Logs,
        ) => false,
        // An unfinished step neither reaches its result nor triggers its faults.
        FailedPart::Expectation(_) | FailedPart::Fault => has_timed_out,
    };
    failures.iter().all(is_explained)
}

/// Probes are not listed, because they are inconclusive on any busy machine.
pub(super) fn explains_violation(violation: &InvariantVerdict, has_step_timed_out: bool) -> bool {
    use Invariant::{
        Cause, LearnerFlag, Limits, SameList, StableLeader, Started, Truthful, WriteGap,
    };

    match violation.invariant {
        SameList | LearnerFlag | WriteGap | StableLeader => violation.was_starved,
        Started | Limits | Truthful | Cause => has_step_timed_out,
        _ => false,
    }
}

pub(super) fn inconclusive_verdict() -> Judgement {
    Judgement {
        name: CheckId::invariant(None, STARVATION_CHECK),
        verdict: Verdict::Inconclusive,
        expected: "the machine has enough CPU time for the cluster".to_owned(),
        actual: "it was overloaded, and all failures are timeouts or follow from them".to_owned(),
        evidence: Vec::new(),
    }
}
