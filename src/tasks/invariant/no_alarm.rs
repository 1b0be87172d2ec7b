//! No member raises an alarm: no space, or corrupt data.
//!
//! Upstream: etcd-io/etcd#13766.

use super::{InvariantInfo, Rule, RuleContext, RuleResult, Violation};
use joinder_model::event::upstream::etcd::Alarm;
use joinder_model::event::{Event, EventRecord, Harm};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "no member raises an alarm",
    evidence: "the errors in each member's status: `NOSPACE`, `CORRUPT`",
    inconclusive_if: "no member reported its status",
    needs_all_samples: true,
    harm: Some(Harm::Alarm),
    ..InvariantInfo::DEFAULTS
};

#[derive(Default)]
pub(super) struct NoAlarm {
    status_count: u64,
    last_status_seq: u64,
}

impl Rule for NoAlarm {
    /// Returns a violation if the errors in a member's status contain an alarm, such as `NOSPACE`.
    /// Also counts the statuses, for the text of the verdict.
    fn check_event(&mut self, record: &EventRecord, _: &RuleContext) -> Result<(), Violation> {
        let Event::EtcdSampled { node, sample } = &record.event else {
            return Ok(());
        };
        let Some(status) = &sample.status else {
            return Ok(());
        };
        self.status_count += 1;
        self.last_status_seq = record.seq;

        for error in &status.errors {
            if Alarm::parse(error).is_some() {
                return Err(
                    Violation::new(format!("{node}: {error}"), [record.seq]).involving([node])
                );
            }
        }
        Ok(())
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        match self.status_count {
            0 => context.result_if_etcd_gave_no_evidence("no member reported its status"),
            count => RuleResult::held(format!("none in {count} statuses"), [self.last_status_seq]),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    fn judge_error(error: &str) -> (Verdict, String) {
        EventFixture::three_voters()
            .with_error(2, error)
            .lists_voters(2, &[1, 2, 3])
            .judge(Invariant::NoAlarm)
    }

    #[test]
    fn an_alarm_breaks_it_and_another_error_does_not() {
        assert_eq!(judge_error("etcdserver: no leader").0, Verdict::Pass);
        let (verdict, actual) = judge_error("memberID:2 alarm:NOSPACE ");
        assert_eq!(
            (verdict, actual.as_str()),
            (Verdict::Fail, "cp-2: memberID:2 alarm:NOSPACE ")
        );
        assert_eq!(
            EventFixture::new(1)
                .initialized()
                .verdict(Invariant::NoAlarm),
            Verdict::Inconclusive
        );
    }
}
