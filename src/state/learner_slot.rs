//! Which learners occupied the learner slot while another node waited for it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Life, Stretch};
use crate::event::{MemberId, Moment, SpanKind};
use crate::sys::clock::{Stamp, human};
use crate::sys::time_range::TimeRange;

/// kubeadm's pause before a retry: a refused node waits at least this long. A shorter wait is only a lost answer.
const KUBEADM_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// A learner that held the slot during a wait. Sorts by the time at which it was added.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SlotHolder {
    announced: Stamp,
    name: String,
    /// For how much of the wait it held the slot.
    duration: Duration,
}

/// One line for each wait of `node`: which learners held the slot, for how long, and the remaining time.
pub(super) fn describe_waits(
    members: &BTreeMap<MemberId, Life>,
    node: &str,
    spans: &[Stretch],
) -> Vec<String> {
    spans
        .iter()
        .filter(|span| span.kind == SpanKind::SlotWait && span.took >= KUBEADM_RETRY_INTERVAL)
        .map(|wait| describe_wait(members, node, wait))
        .collect()
}

fn describe_wait(members: &BTreeMap<MemberId, Life>, node: &str, wait: &Stretch) -> String {
    let holders = find_holders(
        members,
        node,
        TimeRange::new(wait.began, wait.began.after(wait.took)),
    );
    let occupied_time = holders.iter().map(|holder| holder.duration).sum();
    let free_time = wait.took.saturating_sub(occupied_time);

    let mut parts: Vec<String> = holders
        .iter()
        .map(|holder| format!("{} held it for {}", holder.name, human(holder.duration)))
        .collect();
    parts.push(format!(
        "{} without a learner: etcd's 5 s wait after a promotion, and kubeadm's retry",
        human(free_time)
    ));

    format!(
        "{node} waited {} for the learner slot: {}",
        human(wait.took),
        parts.join(", ")
    )
}

fn find_holders(
    members: &BTreeMap<MemberId, Life>,
    waiting_node: &str,
    wait: TimeRange,
) -> Vec<SlotHolder> {
    let mut holders = Vec::new();
    for (id, member) in members {
        if member.is_on(waiting_node) {
            continue;
        }
        let Some(announced) = member.sight(Moment::Announced) else {
            continue;
        };

        let released = member
            .sight(Moment::Promoted)
            .or(member.sight(Moment::Removed));
        let start = announced.at.max(wait.start);
        let end = released.map_or(wait.end, |released| released.at.min(wait.end));
        let duration = end.since(start);
        if !duration.is_zero() {
            holders.push(SlotHolder {
                announced: announced.at,
                name: id.label(&member.name),
                duration,
            });
        }
    }

    holders.sort();
    holders
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Sight;
    use crate::state::fixture::at_millis;

    fn observed_at(millis: u64) -> Sight {
        Sight {
            at: at_millis(millis),
            unsure: Duration::ZERO,
            seq: 1,
        }
    }

    fn learner(name: &str, announced: u64, promoted: Option<u64>) -> Life {
        let mut member = Life::default();
        member.set_name(name);
        member
            .moments
            .insert(Moment::Announced, observed_at(announced));
        if let Some(promoted) = promoted {
            member
                .moments
                .insert(Moment::Promoted, observed_at(promoted));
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
        let wait = Stretch {
            kind: SpanKind::SlotWait,
            began: at_millis(1_000),
            took: Duration::from_secs(8),
        };
        let other = Stretch {
            kind: SpanKind::Prepare,
            ..wait
        };
        let lines = describe_waits(&members.into(), "cp-3", &[other, wait]);
        assert_eq!(
            lines,
            [
                "cp-3 waited 8.0s for the learner slot: cp-2 held it for 2.0s, cp-4 held it for 1.0s, 5.0s without a learner: etcd's 5 s wait after a promotion, and kubeadm's retry"
            ]
        );
    }

    #[test]
    fn a_learner_that_never_ends_is_named_by_its_id() {
        let members = [(MemberId(0xab), learner("", 0, None))].into();
        let wait = Stretch {
            kind: SpanKind::SlotWait,
            began: at_millis(1_000),
            took: Duration::from_secs(2),
        };
        assert!(
            describe_waits(&members, "cp-3", &[wait])[0]
                .contains("ab held it for 2.0s, 0ms without a learner")
        );
    }
}
