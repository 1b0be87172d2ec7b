//! Judges an invariant by the recorded results of its probes.

use super::rule_result::list_flaws;
use super::{Rule, RuleContext, RuleResult, Symptom, Violation};
use joinder_model::event::{Event, EventRecord, ProbeFailure};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// The invariant that each of its probes succeeds. Each field has the last result of its kind.
#[derive(Default)]
pub(super) struct ProbeRule {
    inconclusive_reason: Option<String>,
    success: Option<RuleResult>,
    omission: Option<RuleResult>,
    pub(super) last_success: Option<Stamp>,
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

        let since = self.last_success.unwrap_or(context.state.cluster_began);
        let since_success = TimeRange::new(since, *began);
        match result {
            Ok(actual) => {
                self.success = Some(RuleResult::held(actual, [record.seq]));
                self.last_success = Some(record.time);
            }
            Err(ProbeFailure::NotApplicable(reason)) => {
                self.omission = Some(RuleResult::Unchecked(reason.clone()));
            }
            Err(ProbeFailure::Denied(denial)) => {
                // An earlier success says nothing about the time since.
                self.success = None;
                self.omission = Some(RuleResult::Denied(denial.clone()));
            }
            Err(ProbeFailure::NotCollected(reason)) => {
                self.inconclusive_reason = Some(reason.to_string());
            }
            Err(ProbeFailure::KnownBug { issue, problems }) => {
                let advice =
                    format!("this is the known bug {issue}; to accept it, list it in `knownBad`");
                return Err(Violation::new(
                    format!("{issue}: {}", list_flaws(problems)),
                    [record.seq],
                    since_success,
                )
                .with_issue(Some(issue))
                .with_advice(advice));
            }
            Err(ProbeFailure::Broken(problems)) => {
                let attempts = TimeRange::new(*began, record.time);
                let waited = human_duration(attempts.duration());
                let actual = format!("after {waited}, {}", list_flaws(&problems.sentences));
                return Err(Violation::new(actual, [record.seq], since_success)
                    .involving(nodes)
                    .with_symptom(Symptom::Silence(attempts))
                    .possibly_intended(context));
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
        } else if let Some(omission) = &self.omission {
            omission.clone()
        } else {
            RuleResult::NotApplicable("no probe was due in this case".into())
        }
    }
}
