//! When there should be a quorum: who is a voter, who was stopped on purpose, and when the second voter was promoted.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::event::Moment;
use crate::event::upstream::etcd::quorum;
use crate::state::{ClusterState, Life, Sight};
use crate::sys::clock::Stamp;
use crate::sys::time_range::TimeRange;

/// The margins around the promotion of the second voter: both voters must be connected before they can serve.
const MARGIN_BEFORE_PROMOTION: Duration = Duration::from_secs(1);
const MARGIN_AFTER_PROMOTION: Duration = Duration::from_secs(5);

/// Whether a time range overlaps with a promotion and its margins.
pub(super) fn is_near_promotion(range: TimeRange, promotion: &Sight) -> bool {
    range.start <= promotion.at.after(MARGIN_AFTER_PROMOTION)
        && promotion.at <= range.end.after(MARGIN_BEFORE_PROMOTION + promotion.unsure)
}

/// The promotions from one voter to two that are near this time range.
pub(super) fn second_voter_promotions(state: &ClusterState, range: TimeRange) -> Vec<Sight> {
    let mut promotions = Vec::new();
    for (id, member) in &state.lives {
        let Some(promotion) = member.vote() else {
            continue;
        };

        let other_voters = state
            .lives
            .iter()
            .filter(|(other_id, other)| *other_id != id && is_voter_at(other, promotion.at));
        if other_voters.count() == 1 && is_near_promotion(range, &promotion) {
            promotions.push(promotion);
        }
    }
    promotions
}

/// The parts of a time range in which there was no quorum because the workflow had stopped voters.
pub(super) fn planned_outages(state: &ClusterState, range: TimeRange) -> Vec<TimeRange> {
    let mut outages: Vec<TimeRange> = Vec::new();

    for pair in quorum_change_times(state, range).windows(2) {
        let period = TimeRange::new(pair[0], pair[1]);
        if !is_quorum_taken_down(state, period.start) {
            continue;
        }

        match outages.last_mut() {
            Some(previous) if previous.end == period.start => previous.end = period.end,
            _ => outages.push(period),
        }
    }
    outages
}

/// The ends of the range, and the times in it at which the quorum may have come or gone, in order.
fn quorum_change_times(state: &ClusterState, range: TimeRange) -> Vec<Stamp> {
    let mut times = BTreeSet::from([range.start, range.end]);

    for down in &state.downs {
        times.insert(down.from);
        if let Some(back) = down.back {
            times.insert(back);
        }
    }

    for member in state.lives.values() {
        let Some(promoted) = member.vote() else {
            continue;
        };
        times.insert(promoted.at);
        if let Some(removed) = member.sight(Moment::Removed) {
            times.insert(removed.at);
        }
    }

    times
        .into_iter()
        .filter(|time| range.contains(*time))
        .collect()
}

fn is_quorum_taken_down(state: &ClusterState, time: Stamp) -> bool {
    let voters: Vec<&Life> = state
        .lives
        .values()
        .filter(|member| is_voter_at(member, time))
        .collect();
    let down = voters
        .iter()
        .filter(|voter| is_taken_down(state, voter, time))
        .count();

    down > 0 && voters.len() - down < quorum(voters.len())
}

fn is_voter_at(member: &Life, time: Stamp) -> bool {
    let is_promoted = member.vote().is_some_and(|promoted| promoted.at <= time);
    let is_removed = member
        .sight(Moment::Removed)
        .is_some_and(|removed| removed.at <= time);
    is_promoted && !is_removed
}

fn is_taken_down(state: &ClusterState, member: &Life, time: Stamp) -> bool {
    state.downs.iter().any(|down| {
        member.is_on(&down.node) && down.from <= time && down.back.is_none_or(|back| time < back)
    })
}
