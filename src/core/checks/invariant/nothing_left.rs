//! The clean-up leaves nothing behind. Only the last one of a case counts, because earlier ones may have failed.

use super::{
    IfWatched, InvariantInfo, OnViolation, Policy, Rule, RuleContext, RuleResult, Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind};
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(13),
    requirement: "the clean-up leaves nothing behind",
    evidence: "the last clean-up of the case",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::OnlyReport,
    needs: &[],
    if_watched: IfWatched::Always,
    follows_failed_join: false,
};

#[derive(Default)]
pub(super) struct NothingLeft {
    last_cleanup: Option<Cleanup>,
}

struct Cleanup {
    removed_count: usize,
    leftovers: Vec<String>,
    seq: u64,
}

impl Rule for NothingLeft {
    /// Remembers the latest clean-up. It is judged at the end, because a later one may still remove
    /// what this one has left.
    fn check_event(&mut self, record: &EventRecord, _: &RuleContext) -> Result<(), Violation> {
        if let Event::Cleaned { removed, leftovers } = &record.event {
            self.last_cleanup = Some(Cleanup {
                removed_count: removed.len(),
                leftovers: leftovers.clone(),
                seq: record.seq,
            });
        }
        Ok(())
    }

    /// The invariant has held if the last clean-up of the case left no container, network or other
    /// object behind.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let Some(cleanup) = &self.last_cleanup else {
            return RuleResult::NotApplicable("nothing was cleaned up".into());
        };

        if cleanup.leftovers.is_empty() {
            RuleResult::held(
                format!("{} objects removed", cleanup.removed_count),
                [cleanup.seq],
            )
        } else {
            let actual = cleanup.leftovers.join("; ");
            RuleResult::Violated(Violation::new(
                actual,
                [cleanup.seq],
                TimeRange::at(context.state.now),
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const INVARIANT: Invariant = Invariant::NothingLeft;

    #[test]
    fn the_last_cleanup_decides() {
        let left = EventFixture::new(1).cleans_up(&["network x: in use"]);
        assert_eq!(
            left.clone().judge(INVARIANT),
            (Verdict::Fail, "network x: in use".into())
        );
        assert_eq!(
            left.cleans_up(&[]).verdict(INVARIANT),
            Verdict::Pass,
            "it was removed after all"
        );
        assert_eq!(
            EventFixture::new(1).verdict(INVARIANT),
            Verdict::NotApplicable,
            "the cluster was not deleted"
        );
    }
}
