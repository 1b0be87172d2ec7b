//! Judges an invariant by the recorded results of its probes.

use super::rule_result::list_flaws;
use super::{Invariant, Rule, RuleContext, RuleResult, Violation};
use joinder_model::event::{Event, EventRecord, ProbeFailure};
use joinder_system::clock::human_duration;
use joinder_system::time_range::TimeRange;

/// The invariant that each of its probes succeeds. Each field has the last result of its kind.
#[derive(Default)]
pub(super) struct ProbeRule {
    inconclusive_reason: Option<String>,
    success: Option<RuleResult>,
    not_applicable_reason: Option<String>,
}

impl Rule for ProbeRule {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Event::Probed {
            invariant,
            began,
            result,
            nodes,
        } = &record.event
        else {
            return Ok(());
        };
        if *invariant != context.invariant.check_id() {
            return Ok(());
        }

        match result {
            Ok(actual) => self.success = Some(RuleResult::held(actual, [record.seq])),
            Err(ProbeFailure::NotApplicable(reason)) => {
                self.not_applicable_reason = Some(reason.clone());
            }
            Err(ProbeFailure::NotCollected(reason)) => {
                self.inconclusive_reason = Some(reason.to_string());
            }
            Err(ProbeFailure::KnownBug { issue, problems }) => {
                let actual = format!("{issue}: {}", list_flaws(problems));
                return Err(Violation::new(actual, [record.seq]));
            }
            Err(ProbeFailure::Broken(problems)) => {
                let attempts = TimeRange::new(*began, record.time);
                self.blame_cluster_or_busy_machine(
                    &problems.sentences,
                    attempts,
                    record.seq,
                    context,
                )
                .map_err(|violation| violation.involving(nodes))?;
            }
        }
        Ok(())
    }

    /// The worst result of any probe.
    fn final_result(&self, _: &RuleContext) -> RuleResult {
        if let Some(reason) = &self.inconclusive_reason {
            RuleResult::Inconclusive(reason.clone())
        } else if let Some(success) = &self.success {
            success.clone()
        } else {
            let reason = self.not_applicable_reason.as_deref();
            RuleResult::NotApplicable(reason.unwrap_or("no probe was due in this case").into())
        }
    }
}

/// The upstream issue of the bug that the probe of this `invariant` has recognised, if `event` has such a result.
pub(super) fn find_recognised_issue(event: &Event, invariant: Invariant) -> Option<&str> {
    match event {
        Event::Probed {
            invariant: probed,
            result: Err(ProbeFailure::KnownBug { issue, .. }),
            ..
        } if *probed == invariant.check_id() => Some(issue),
        _ => None,
    }
}

impl ProbeRule {
    fn blame_cluster_or_busy_machine(
        &mut self,
        problems: &[String],
        attempts: TimeRange,
        seq: u64,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let actual = format!(
            "after {}, {}",
            human_duration(attempts.duration()),
            list_flaws(problems)
        );
        if !context.invariant.info().only_fails_by_wrong_answer
            && !context.state.have_most_voters_ended()
            && let Some(busy_machine) = context.state.measurements.detect_busy_machine(attempts)
        {
            self.inconclusive_reason = Some(format!("{actual}; but {}", busy_machine.description));
            return Ok(());
        }

        Err(Violation::new(actual, [seq]).possibly_intended(context))
    }
}
