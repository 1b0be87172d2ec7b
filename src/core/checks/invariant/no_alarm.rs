//! No member raises an alarm: no space, or corrupt data.
//!
//! Upstream: etcd-io/etcd#13766.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Violation,
};
use joinder_model::event::upstream::etcd::Alarm;
use joinder_model::event::{Event, EventRecord, FindingKind, Harm, MemberId};
use joinder_model::state::ClusterState;
use joinder_system::size::human_size;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "no member raises an alarm",
    evidence: "the errors in each member's status: `NOSPACE`, `CORRUPT`",
    inconclusive_if: "no member reported its status",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Unavailability,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: false,
};

/// etcd raises NOSPACE for a request that would exceed its quota, and accepts none that is larger than this by default.
const MAX_REQUEST_BYTES: u64 = 2 << 20;
/// joinder reads the flags of a new etcd process within this time after its first response.
const FLAGS_DELAY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct NoAlarm {
    status_count: u64,
    last_status_seq: u64,
    /// The alarms that members report, by their text.
    raised: BTreeMap<String, RaisedAlarm>,
}

struct RaisedAlarm {
    began: TimeRange,
    /// The first sample that has it.
    seq: u64,
}

impl Rule for NoAlarm {
    /// Returns a violation if the errors in a member's status contain an alarm, such as `NOSPACE`.
    /// Also counts the statuses, for the text of the verdict.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let Event::EtcdSampled { node, sample } = &record.event else {
            return Ok(());
        };
        let Some(status) = &sample.status else {
            return Ok(());
        };
        self.status_count += 1;
        self.last_status_seq = record.seq;

        let state = context.state;
        self.raised
            .retain(|alarm, _| is_still_reported(alarm, state));
        let last_outage = find_last_outage(node, state);
        let since_last_answer = last_outage
            .filter(|outage| outage.end == sample.observed_at)
            .or_else(|| sample.time_since_last_answer());
        for alarm in status.errors.iter().filter(|it| Alarm::parse(it).is_some()) {
            let began = since_last_answer.unwrap_or_else(|| context.recent_past());
            let seq = record.seq;
            (self.raised.entry(alarm.clone())).or_insert(RaisedAlarm { began, seq });
        }

        // The older ones have had their ruling.
        let reported = (self.raised.iter()).filter(|(it, _)| status.errors.contains(it));
        let Some((alarm, raised)) = reported.max_by_key(|(_, raised)| raised.began.end) else {
            return Ok(());
        };

        let owner = find_owner(alarm, state).unwrap_or(node);
        // A new member may raise it before its first status, and has the same database then.
        let size = state.last_status(owner).unwrap_or(status).db_size;
        let quota = (state.nodes.get(owner)).and_then(|node| node.etcd_config?.quota_bytes);
        let actual = format!("{owner}: {}", describe_alarm(alarm, size, quota));
        let violation = Violation::new(actual, [raised.seq], raised.began)
            .involving([owner])
            .showing(Harm::Alarm);

        // A restart may have changed the quota, which a later report then names.
        if last_outage.is_some_and(|outage| sample.observed_at.since(outage.end) < FLAGS_DELAY) {
            return Err(violation.kept_open());
        }
        Err(violation)
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        match self.status_count {
            0 => context.result_if_etcd_gave_no_evidence("no member reported its status"),
            count => RuleResult::held(format!("none in {count} statuses"), [self.last_status_seq]),
        }
    }
}

fn is_still_reported(alarm: &String, state: &ClusterState) -> bool {
    let mut statuses =
        (state.nodes.values()).filter_map(|node| state.if_fresh(node.status.as_ref()));
    statuses.any(|status| status.value.errors.contains(alarm))
}

/// The node of the member whose ID the alarm carries.
fn find_owner<'a>(alarm: &str, state: &'a ClusterState) -> Option<&'a String> {
    let member = state
        .members
        .get(&MemberId(Alarm::find_member_id(alarm)?))?;
    member.node.as_ref()
}

/// The last time in which the member on this node did not respond.
fn find_last_outage(node: &str, state: &ClusterState) -> Option<TimeRange> {
    let outage = state.nodes.get(node)?.outages.last()?;
    Some(TimeRange::new(outage.start, outage.end?))
}

/// An etcd can raise its alarm before joinder has read its flags. The quota of its predecessor then explains nothing.
fn describe_alarm(alarm: &str, size: u64, quota: Option<u64>) -> String {
    let alarm = alarm.trim_end();
    if Alarm::parse(alarm) != Some(Alarm::NoSpace) {
        return alarm.to_owned();
    }
    let quota = quota.filter(|quota| *quota <= size + MAX_REQUEST_BYTES);
    let quota = quota.map(|quota| format!(", and its quota is {}", human_size(quota)));
    format!(
        "its database has {}{}: {alarm}",
        human_size(size),
        quota.unwrap_or_default()
    )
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
            (
                Verdict::Fail,
                "cp-2: its database has 0B: memberID:2 alarm:NOSPACE"
            )
        );
        assert_eq!(
            EventFixture::new(1)
                .initialized()
                .verdict(Invariant::NoAlarm),
            Verdict::Inconclusive
        );
    }

    #[test]
    fn an_alarm_right_after_a_restart_counts_even_if_the_case_ends_at_once() {
        let restarted = EventFixture::three_voters()
            .does_not_answer(2)
            .repeat_samples(20)
            .with_error(2, "memberID:2 alarm:NOSPACE ")
            .lists_voters(2, &[1, 2, 3]);
        let disarmed = restarted.clone().with_error(2, "").repeat_samples(2);

        for events in [restarted.clone(), restarted.repeat_samples(2), disarmed] {
            assert_eq!(events.verdict(Invariant::NoAlarm), Verdict::Fail);
        }
    }

    #[test]
    fn a_quota_is_only_named_if_the_database_has_reached_it() {
        let describe =
            |quota| super::describe_alarm("memberID:2 alarm:NOSPACE ", 1 << 20, Some(quota));

        assert!(describe(64 << 10).contains("has 1MiB, and its quota is 64KiB"));
        assert!(!describe(2 << 30).contains("quota"));
    }
}
