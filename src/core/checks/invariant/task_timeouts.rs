//! Each task ends by itself within its limit, except tasks whose failure is ignored or known.
//!
//! Upstream: k3s-io/k3s#12794.

use super::{
    IfWatched, InvariantInfo, OnViolation, Policy, Rule, RuleContext, RuleResult, Symptom,
    Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, Outcome};
use joinder_system::clock::human_duration;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(11),
    requirement: "every task ends by itself within its `timeout`",
    evidence: "how the tasks ended, except those whose failure is ignored or known",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::FinishTasks,
    needs: &[],
    if_watched: IfWatched::Always,
    follows_failed_join: false,
};

#[derive(Default)]
pub(super) struct TaskTimeouts {
    ended_count: u64,
    last_ended_seq: u64,
}

impl Rule for TaskTimeouts {
    /// Returns a violation if a task had to be ended at its timeout, unless its failure is ignored
    /// or known. Counts all other tasks that ran.
    fn check_event(&mut self, record: &EventRecord, _: &RuleContext) -> Result<(), Violation> {
        let Event::TaskFinished {
            name,
            outcome,
            counts_as_failure,
            ..
        } = &record.event
        else {
            return Ok(());
        };

        match outcome {
            Outcome::TimedOut { timeout } if *counts_as_failure => {
                let actual = format!(
                    "task {name:?} was ended at its limit of {}",
                    human_duration(*timeout)
                );
                return Err(
                    Violation::new(actual, [record.seq], TimeRange::at(record.time))
                        .with_symptom(Symptom::Timeout),
                );
            }
            Outcome::Skipped { .. } => {}
            _ => {
                self.ended_count += 1;
                self.last_ended_seq = record.seq;
            }
        }
        Ok(())
    }

    /// The invariant has held if at least one task has ended. A timeout that counts as a failure would already have
    /// been reported as a violation.
    fn final_result(&self, _: &RuleContext) -> RuleResult {
        match self.ended_count {
            0 => RuleResult::NotApplicable("no task ended".into()),
            count => RuleResult::held(
                format!("{count} tasks ended, none that counts at its limit"),
                [self.last_ended_seq],
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{Outcome, Verdict};

    const TIMED_OUT: Outcome = Outcome::TimedOut {
        timeout: Duration::from_mins(5),
    };

    fn judge_task(outcome: Outcome, counts: bool) -> (Verdict, String) {
        EventFixture::new(1)
            .ends_task("join", outcome, counts)
            .judge(Invariant::Limits)
    }

    #[test]
    fn a_task_that_had_to_be_ended_breaks_it_unless_that_is_ignored() {
        assert_eq!(
            judge_task(TIMED_OUT, true),
            (
                Verdict::Fail,
                "task \"join\" was ended at its limit of 5m".into()
            )
        );
        assert_eq!(judge_task(TIMED_OUT, false).0, Verdict::Pass);
        assert_eq!(
            judge_task(Outcome::Failed { reason: "x".into() }, true).0,
            Verdict::Pass
        );
        assert_eq!(
            EventFixture::new(1).verdict(Invariant::Limits),
            Verdict::NotApplicable
        );
    }
}
