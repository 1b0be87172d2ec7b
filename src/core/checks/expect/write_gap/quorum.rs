//! When there should be a quorum: who is a voter, who was stopped on purpose, and when the second voter was promoted.

use std::collections::BTreeSet;
use std::time::Duration;

use joinder_model::event::{MemberId, MemberMilestone};
use joinder_model::state::{ClusterState, Observation, ranges_between};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// The margins around the promotion of the second voter: both voters must be connected before they can serve.
const MARGIN_BEFORE_PROMOTION: Duration = Duration::from_secs(1);
const MARGIN_AFTER_PROMOTION: Duration = Duration::from_secs(5);

/// Whether a time range overlaps with the time from shortly before a promotion until shortly after
/// it. The promotion may have happened up to its `uncertainty` before it was observed.
pub(super) fn is_near_promotion(range: TimeRange, promotion: &Observation) -> bool {
    let margin_before = MARGIN_BEFORE_PROMOTION + promotion.uncertainty;
    let starts_early_enough = range.start <= promotion.time.after(MARGIN_AFTER_PROMOTION);
    let ends_late_enough = promotion.time <= range.end.after(margin_before);
    starts_early_enough && ends_late_enough
}

/// Returns the moments in or near this time range at which the cluster grew from one voter to two.
pub(super) fn second_voter_promotions(state: &ClusterState, range: TimeRange) -> Vec<Observation> {
    let mut promotions = Vec::new();
    for (id, member) in &state.members {
        let Some(promotion) = member.voter_since() else {
            continue;
        };

        let is_second_voter = count_other_voters(state, *id, promotion.time) == 1;
        if is_second_voter && is_near_promotion(range, &promotion) {
            promotions.push(promotion);
        }
    }
    promotions
}

/// Counts the members, apart from `except`, that were voters at this time.
fn count_other_voters(state: &ClusterState, except: MemberId, time: Stamp) -> usize {
    state
        .members
        .iter()
        .filter(|(id, member)| **id != except && member.was_voter_at(time))
        .count()
}

/// Returns the parts of a time range in which there was no quorum because the workflow had taken voters down, sorted
/// by time.
pub(super) fn planned_outages(state: &ClusterState, range: TimeRange) -> Vec<TimeRange> {
    let change_times = quorum_change_times(state, range);
    let periods_without_quorum =
        ranges_between(&change_times).filter(|period| state.was_quorum_kept_down_at(period.start));
    merge_adjacent(periods_without_quorum)
}

/// Merges each of these sorted ranges with the one before it, if it starts where that one ends.
fn merge_adjacent(ranges: impl Iterator<Item = TimeRange>) -> Vec<TimeRange> {
    let mut merged: Vec<TimeRange> = Vec::new();
    for range in ranges {
        match merged.last_mut() {
            Some(previous) if previous.end == range.start => previous.end = range.end,
            _ => merged.push(range),
        }
    }
    merged
}

/// Returns, sorted, both ends of the range and each time within it at which the quorum may have
/// come or gone: a member was taken down or recovered, or a voter was added or removed.
fn quorum_change_times(state: &ClusterState, range: TimeRange) -> Vec<Stamp> {
    let mut times = BTreeSet::from([range.start, range.end]);

    for outage in state.intents.outages() {
        times.insert(outage.start);
        times.extend(outage.recovered);
    }

    for member in state.members.values() {
        let Some(promoted) = member.voter_since() else {
            continue;
        };
        times.insert(promoted.time);
        if let Some(removed) = member.observation_of(MemberMilestone::Removed) {
            times.insert(removed.time);
        }
    }

    times
        .into_iter()
        .filter(|time| range.contains(*time))
        .collect()
}
