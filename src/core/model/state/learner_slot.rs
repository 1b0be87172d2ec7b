//! Which learners occupied the learner slot while another node waited for it. By default, etcd allows only one learner at a time.
//!
//! etcd admits a new member only when the voters have been connected for 5 s, and reports this nowhere. joinder derives it from
//! the metrics that name active peers. Since 3.5.30 and 3.6.11 a quorum that counts the new member is enough, so the fifth
//! member does not wait for the fourth one's connections.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{JoinSpan, MemberHistory};
use crate::event::upstream::etcd::MIN_CONNECTION_AGE;
use crate::event::{MemberId, MemberMilestone, SpanKind};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// kubeadm's pause before a retry: a refused node waits at least this long. A shorter wait is only a lost answer.
const KUBEADM_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// How long one promotion can keep the slot empty. Beyond etcd's own wait, kubeadm's retry and the samples take their time.
const MAX_PAUSE_AFTER_PROMOTION: Duration =
    MIN_CONNECTION_AGE.saturating_add(Duration::from_secs(2));
/// If the slot was empty for less than this during a wait, that is not mentioned.
const MIN_FREE_TIME: Duration = Duration::from_millis(100);

/// A learner that held the slot during a wait. Sorts by the time at which it was added.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OtherLearner {
    added_at: Stamp,
    name: String,
    /// For how much of the wait it held the slot.
    duration: Duration,
}

/// One sentence for each time that the join of `node` had to wait because etcd allowed no further learner.
pub(super) fn describe_waits(
    members: &BTreeMap<MemberId, MemberHistory>,
    node: &str,
    spans: &[JoinSpan],
) -> Vec<String> {
    spans
        .iter()
        .filter(|span| span.kind == SpanKind::SlotWait)
        // after a refusal kubeadm pauses this long, so a shorter wait was not caused by one
        .filter(|wait| wait.duration >= KUBEADM_RETRY_INTERVAL)
        .map(|wait| describe_slot_wait(members, node, wait))
        .collect()
}

/// Explains one wait of `node` for the learner slot (etcd allows only one learner at a time by default): which other members were
/// learners in that time and for how long, and for how long there was no learner at all.
pub fn describe_slot_wait(
    members: &BTreeMap<MemberId, MemberHistory>,
    node: &str,
    wait: &JoinSpan,
) -> String {
    let waited = human_duration(wait.duration);
    if wait.duration < KUBEADM_RETRY_INTERVAL {
        return format!("{node} waited {waited} for the learner slot");
    }

    let wait_time = TimeRange::new(wait.began, wait.began.after(wait.duration));
    let learners = find_learners_during(members, node, wait_time);
    let occupied_time = learners.iter().map(|learner| learner.duration).sum();
    let free_time = wait.duration.saturating_sub(occupied_time);

    let is_after_promotions = free_time <= pause_after_promotions(members, wait_time);
    if learners.is_empty() && !is_after_promotions {
        return format!("{node} waited {waited} for etcd to add it, although etcd had no learner");
    }

    let mut parts = Vec::new();
    for learner in &learners {
        let duration = human_duration(learner.duration);
        parts.push(format!("{duration} while {} held it", learner.name));
    }
    if free_time >= MIN_FREE_TIME || parts.is_empty() {
        let reason = if is_after_promotions {
            ": etcd's 5 s wait after a promotion, and kubeadm's retry"
        } else {
            ""
        };
        let free_time = human_duration(free_time);
        parts.push(format!("{free_time} without a learner{reason}"));
    }
    let parts = parts.join(", ");
    format!("{node} waited {waited} for the learner slot: {parts}")
}

/// How much of `wait` the promotions during or just before it can explain.
fn pause_after_promotions(
    members: &BTreeMap<MemberId, MemberHistory>,
    wait: TimeRange,
) -> Duration {
    let relevant_time = TimeRange::new(wait.start.before(MAX_PAUSE_AFTER_PROMOTION), wait.end);
    members
        .values()
        .filter(|member| {
            let promotion = member.observation_of(MemberMilestone::Promoted);
            promotion.is_some_and(|promotion| relevant_time.contains(promotion.time))
        })
        .map(|_| MAX_PAUSE_AFTER_PROMOTION)
        .sum()
}

/// The members of other nodes that were learners during a part of `wait`, in the order in which they were added.
fn find_learners_during(
    members: &BTreeMap<MemberId, MemberHistory>,
    waiting_node: &str,
    wait: TimeRange,
) -> Vec<OtherLearner> {
    let mut learners = Vec::new();
    for (id, member) in members {
        if member.is_on_node(waiting_node) {
            continue;
        }
        let Some(added) = member.observation_of(MemberMilestone::Announced) else {
            continue;
        };

        let duration = member.time_as_learner_in(wait);
        if !duration.is_zero() {
            learners.push(OtherLearner {
                added_at: added.time,
                name: id.label(member.node.as_ref().unwrap_or(&member.name)),
                duration,
            });
        }
    }

    // the derived order compares `added_at` first
    learners.sort();
    learners
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Observation;
    use crate::state::fixture::at_millis;

    fn observed_at(millis: u64) -> Observation {
        Observation {
            time: at_millis(millis),
            uncertainty: Duration::ZERO,
            seq: 1,
        }
    }

    fn learner(name: &str, announced: u64, promoted: Option<u64>) -> MemberHistory {
        let mut member = MemberHistory::default();
        member.set_name(name);
        member
            .milestones
            .insert(MemberMilestone::Announced, observed_at(announced));
        if let Some(promoted) = promoted {
            member
                .milestones
                .insert(MemberMilestone::Promoted, observed_at(promoted));
        }
        member
    }

    #[test]
    fn the_wait_is_shared_out_among_those_who_held_the_slot() {
        let members = [
            (MemberId(1), learner("cp-2", 500, Some(3_000))),
            (MemberId(2), learner("cp-4", 6_000, Some(7_000))),
            (MemberId(3), learner("cp-3", 9_000, None)),
        ];
        let wait = JoinSpan {
            kind: SpanKind::SlotWait,
            began: at_millis(1_000),
            duration: Duration::from_secs(8),
        };
        let other = JoinSpan {
            kind: SpanKind::Prepare,
            ..wait
        };
        let lines = describe_waits(&members.into(), "cp-3", &[other, wait]);
        assert_eq!(
            lines,
            [
                "cp-3 waited 8.0s for the learner slot: 2.0s while cp-2 held it, 1.0s while cp-4 held it, 5.0s without a learner: etcd's 5 s wait after a promotion, and kubeadm's retry"
            ]
        );
    }

    #[test]
    fn a_promotion_explains_only_the_seconds_after_it() {
        let describe = |promoted: u64| {
            let members = [(MemberId(1), learner("cp-2", 0, Some(promoted)))].into();
            let wait = JoinSpan {
                kind: SpanKind::SlotWait,
                began: at_millis(30_000),
                duration: Duration::from_mins(2),
            };
            describe_slot_wait(&members, "cp-3", &wait)
        };

        assert_eq!(
            describe(1_000),
            "cp-3 waited 2m for etcd to add it, although etcd had no learner"
        );
        assert!(describe(32_000).ends_with("118.0s without a learner"));
    }

    #[test]
    fn a_learner_that_never_ends_is_named_by_its_id() {
        let members = [(MemberId(0xab), learner("", 0, None))].into();
        let wait = JoinSpan {
            kind: SpanKind::SlotWait,
            began: at_millis(1_000),
            duration: Duration::from_secs(2),
        };
        let lines = describe_waits(&members, "cp-3", &[wait]);
        assert!(lines[0].ends_with("2.0s while ab held it"), "{lines:?}");
    }
}
