//! The milestones of one etcd member, and when each was first observed.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::event::{Event, MemberId, Moment};
use crate::sys::clock::Stamp;

/// When something was first observed, and the event that shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// RENAME: Observation
pub struct Sight {
    // RENAME: time
    pub at: Stamp,
    /// How much earlier it may have happened: time since that member's previous list, which did not show it.
    // RENAME: uncertainty
    pub unsure: Duration,
    /// Number of the event.
    pub seq: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
// RENAME: MemberHistory
pub struct Life {
    /// Empty until it has started.
    pub name: String,
    /// The name of its node's container, once that is known.
    pub node: Option<String>,
    /// When each milestone was first observed on any member.
    // RENAME: milestones
    pub moments: BTreeMap<Moment, Sight>,
}

impl Life {
    // RENAME: observation_of
    pub fn sight(&self, milestone: Moment) -> Option<Sight> {
        self.moments.get(&milestone).copied()
    }

    pub fn has_reached(&self, milestone: Moment) -> bool {
        self.moments.contains_key(&milestone)
    }

    // RENAME: is_on_node
    pub fn is_on(&self, node: &str) -> bool {
        self.node.as_deref() == Some(node)
    }

    // RENAME: voter_since
    pub fn vote(&self) -> Option<Sight> {
        self.sight(Moment::Founded).or(self.sight(Moment::Promoted))
    }

    /// Whether it has appeared in a member list, and was not removed.
    pub(super) fn is_listed(&self) -> bool {
        !self.moments.is_empty() && !self.has_reached(Moment::Removed)
    }

    pub(super) fn is_voter(&self) -> bool {
        self.is_listed() && self.vote().is_some()
    }

    pub(super) fn is_learner(&self) -> bool {
        self.is_listed()
            && self.has_reached(Moment::Announced)
            && !self.has_reached(Moment::Promoted)
    }

    pub(super) fn first_observed(&self) -> Option<Stamp> {
        self.moments
            .values()
            .map(|observation| observation.at)
            .min()
    }

    /// While its node is unknown, that is assumed to have the same name.
    pub(super) fn set_name(&mut self, name: &str) {
        name.clone_into(&mut self.name);
        self.node.get_or_insert_with(|| name.to_owned());
    }

    /// Records a milestone of the member `id`; returns the event that reports it, if it is new.
    pub(super) fn record_milestone(
        &mut self,
        id: MemberId,
        milestone: Moment,
        observation: Sight,
    ) -> Option<Event> {
        if self.has_reached(milestone) {
            return None;
        }

        self.moments.insert(milestone, observation);
        Some(Event::Member {
            id,
            name: self.name.clone(),
            moment: milestone,
            seen: observation.at,
        })
    }
}
