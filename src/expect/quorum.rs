//! When there should be a quorum: who is a voter, who was stopped on purpose, and when the second voter was promoted.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::event::upstream::etcd::quorum;
use crate::event::{MemberId, Moment};
use crate::state::{ClusterState, Life, Sight};
use crate::sys::clock::Stamp;

/// Margin around the promotion: both voters must be connected before they can serve.
const BEFORE: Duration = Duration::from_secs(1);
const BEHIND: Duration = Duration::from_secs(5);

/// Does this period overlap with a promotion?
pub(super) fn overlaps(promotion: &Sight, from: Stamp, to: Stamp) -> bool {
    from <= promotion.at.after(BEHIND) && promotion.at <= to.after(BEFORE + promotion.unsure)
}

/// The period in which a member was a voter.
fn vote(life: &Life) -> Option<(Stamp, Option<Stamp>)> {
    let from = life.vote()?.at;
    Some((from, life.sight(Moment::Removed).map(|sight| sight.at)))
}

/// The voters at this time.
fn voters(record: &ClusterState, at: Stamp) -> BTreeSet<MemberId> {
    let votes = |life: &Life| {
        vote(life).is_some_and(|(from, to)| from <= at && to.is_none_or(|to| at < to))
    };
    record
        .lives
        .iter()
        .filter(|(_, life)| votes(life))
        .map(|(id, _)| *id)
        .collect()
}

/// Promotions from one to two voters that overlap with this period.
pub(super) fn second_votes(record: &ClusterState, from: Stamp, to: Stamp) -> Vec<Sight> {
    let second = |(id, life): (&MemberId, &Life)| {
        let sight = life.vote()?;
        let others = voters(record, sight.at)
            .into_iter()
            .filter(|other| other != id)
            .count();
        (others == 1).then_some(sight)
    };
    record
        .lives
        .iter()
        .filter_map(second)
        .filter(|second| overlaps(second, from, to))
        .collect()
}

/// The periods in which there was no quorum because the workflow had stopped voters.
pub(super) fn downtimes(record: &ClusterState, from: Stamp, to: Stamp) -> Vec<(Stamp, Stamp)> {
    let mut edges: BTreeSet<Stamp> = [from, to].into();
    edges.extend(
        record
            .downs
            .iter()
            .flat_map(|down| [Some(down.from), down.back])
            .flatten(),
    );
    edges.extend(
        record
            .lives
            .values()
            .filter_map(vote)
            .flat_map(|(from, to)| [Some(from), to])
            .flatten(),
    );
    let edges: Vec<Stamp> = edges
        .into_iter()
        .filter(|edge| from <= *edge && *edge <= to)
        .collect();
    let mut times: Vec<(Stamp, Stamp)> = Vec::new();
    for two in edges.windows(2) {
        let (begin, end) = (two[0], two[1]);
        let voters = voters(record, begin);
        let is_down = |id: &&MemberId| {
            let name = record.lives.get(id).and_then(|life| life.node.as_deref());
            record.downs.iter().any(|down| {
                Some(down.node.as_str()) == name
                    && down.from <= begin
                    && down.back.is_none_or(|back| begin < back)
            })
        };
        let down = voters.iter().filter(is_down).count();
        if down == 0 || voters.len() - down >= quorum(voters.len()) {
            continue;
        }
        match times.last_mut() {
            Some(last) if last.1 == begin => last.1 = end,
            _ => times.push((begin, end)),
        }
    }
    times
}
