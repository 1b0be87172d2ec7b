//! The milestones of one etcd member, and when each was first observed.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::event::{Event, MemberId, MemberMilestone};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// When something was first observed, and the event that shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Observation {
    pub time: Stamp,
    /// How much earlier it may have happened: time since that member's previous list, which did not show it.
    pub uncertainty: Duration,
    /// Number of the event.
    pub seq: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberHistory {
    /// Empty until it has started.
    pub name: String,
    /// The name of its node's container, once that is known.
    pub node: Option<String>,
    /// When each milestone was first observed on any member.
    pub milestones: BTreeMap<MemberMilestone, Observation>,
}

impl MemberHistory {
    pub fn observation_of(&self, milestone: MemberMilestone) -> Option<Observation> {
        self.milestones.get(&milestone).copied()
    }

    pub fn has_reached(&self, milestone: MemberMilestone) -> bool {
        self.milestones.contains_key(&milestone)
    }

    pub fn is_on_node(&self, node: &str) -> bool {
        self.node.as_deref() == Some(node)
    }

    pub fn voter_since(&self) -> Option<Observation> {
        self.observation_of(MemberMilestone::Founded)
            .or(self.observation_of(MemberMilestone::Promoted))
    }

    /// Whether it had been observed as a voter by this time, and was not yet removed.
    pub fn was_voter_at(&self, time: Stamp) -> bool {
        let is_promoted = self
            .voter_since()
            .is_some_and(|promoted| promoted.time <= time);
        let is_removed = self
            .observation_of(MemberMilestone::Removed)
            .is_some_and(|removed| removed.time <= time);
        is_promoted && !is_removed
    }

    /// Whether it has appeared in a member list, and was not removed.
    pub(super) fn is_listed(&self) -> bool {
        !self.milestones.is_empty() && !self.has_reached(MemberMilestone::Removed)
    }

    pub fn is_voter(&self) -> bool {
        self.is_listed() && self.voter_since().is_some()
    }

    pub fn is_learner(&self) -> bool {
        self.is_listed()
            && self.has_reached(MemberMilestone::Announced)
            && !self.has_reached(MemberMilestone::Promoted)
    }

    pub(super) fn first_observed(&self) -> Option<Stamp> {
        self.milestones
            .values()
            .map(|observation| observation.time)
            .min()
    }

    pub(super) fn existed_at(&self, time: Stamp) -> bool {
        self.first_observed().is_some_and(|first| first <= time)
    }

    /// The part of `range` in which the member was a learner, from being added until it was promoted or removed.
    pub(super) fn time_as_learner_in(&self, range: TimeRange) -> Duration {
        let Some(added) = self.observation_of(MemberMilestone::Announced) else {
            return Duration::ZERO;
        };
        let promoted = self.observation_of(MemberMilestone::Promoted);
        let removed = self.observation_of(MemberMilestone::Removed);

        let start = added.time.max(range.start);
        let end = match promoted.or(removed) {
            Some(end_as_learner) => end_as_learner.time.min(range.end),
            None => range.end,
        };
        // this is zero if the member was a learner only before or after `range`
        end.since(start)
    }

    /// Sets the member's name. While its node is unknown, the node is assumed to have the same name.
    pub(super) fn set_name(&mut self, name: &str) {
        name.clone_into(&mut self.name);
        self.node.get_or_insert_with(|| name.to_owned());
    }

    /// Records that this member, whose id is `id`, has reached a milestone (added, started, promoted, …). Returns the event that
    /// announces it, or `None` if the milestone was known already.
    pub(super) fn record_milestone(
        &mut self,
        id: MemberId,
        milestone: MemberMilestone,
        observation: Observation,
    ) -> Option<Event> {
        if self.has_reached(milestone) {
            return None;
        }

        self.milestones.insert(milestone, observation);
        Some(Event::MemberMilestone {
            id,
            name: self.name.clone(),
            milestone,
            observed_at: observation.time,
        })
    }
}
