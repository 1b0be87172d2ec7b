//! What follows from the intents for the cluster as a whole: whether it is meant to be down, and whether its members may lag.

use std::time::Duration;

use super::{ClusterState, Intent, MemberHistory};
use crate::event::upstream::etcd::quorum;
use crate::event::{Harm, IntentSource, MemberMilestone, Role};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// Outages.
impl ClusterState {
    /// Whether the workflow currently keeps the node's member stopped or disconnected.
    pub fn is_kept_down(&self, node: &str) -> bool {
        self.intents.is_in_force(Harm::Outage, node)
    }

    /// Whether the workflow has reset the node, and nothing has set it up again.
    pub fn is_reset(&self, node: &str) -> bool {
        self.intents.iter().any(|intent| {
            intent.source == IntentSource::Reset && intent.node == node && intent.is_in_force()
        })
    }

    /// Whether the workflow keeps so many voters from serving that the others are no quorum.
    pub fn is_quorum_kept_down(&self) -> bool {
        self.lacks_quorum_without(self.now, |voter| self.is_voter_kept_down(voter))
    }

    /// The same in hindsight: a member counts as down until it has responded again.
    pub fn was_quorum_kept_down_at(&self, time: Stamp) -> bool {
        self.lacks_quorum_without(time, |voter| {
            self.intents.outages().any(|outage| {
                voter.is_on_node(&outage.node)
                    && outage.start <= time
                    && outage.recovered.is_none_or(|recovered| time < recovered)
            })
        })
    }

    fn lacks_quorum_without(&self, time: Stamp, is_down: impl Fn(&MemberHistory) -> bool) -> bool {
        let members = self.members.values();
        let voters: Vec<&MemberHistory> = members.filter(|m| m.was_voter_at(time)).collect();
        let down_count = voters.iter().filter(|voter| is_down(voter)).count();
        down_count > 0 && voters.len() - down_count < quorum(voters.len())
    }

    fn is_voter_kept_down(&self, voter: &MemberHistory) -> bool {
        let (Some(node), Some(added)) = (&voter.node, voter.voter_since()) else {
            return false;
        };
        let addition = TimeRange::new(added.time.before(added.uncertainty), added.time);
        let is_meant_not_to_start = !voter.has_reached(MemberMilestone::Started)
            && self.intents.covers(Harm::UnstartedVoter, node, addition);
        is_meant_not_to_start || self.is_kept_down(node)
    }

    /// Whether the workflow keeps each API server behind the cluster's endpoint from serving. `endpoint_node` is the only node to
    /// which the endpoint leads, if there is one.
    pub fn is_api_kept_down(&self, endpoint_node: Option<&str>) -> bool {
        let nodes = self.api_server_nodes(endpoint_node);
        let is_down = |node: &String| self.intents.is_in_force(Harm::ApiOutage, node);
        !nodes.is_empty() && nodes.iter().all(is_down)
    }

    /// The control-plane nodes behind the cluster's endpoint that are set up, or were reset.
    pub fn api_server_nodes(&self, endpoint_node: Option<&str>) -> Vec<String> {
        let voters = self.voter_nodes();
        let mut names = Vec::new();
        for (name, node) in &self.nodes {
            let is_behind_endpoint = node.role == Some(Role::ControlPlane)
                && !node.is_removed
                && endpoint_node.is_none_or(|endpoint| endpoint == name);
            let has_joined = voters.contains(name) || self.is_set_up(name) == Some(true);
            if is_behind_endpoint && (has_joined || self.is_reset(name)) {
                names.push(name.clone());
            }
        }
        names
    }

    /// Whether a member whose outage is over has yet to respond.
    pub fn awaits_return_of_member(&self) -> bool {
        self.intents.outages().any(|outage| {
            !outage.is_in_force() && outage.recovered.is_none() && self.is_still_member(outage)
        })
    }

    /// A fault that is never healed has no effect once the nodes that it has harmed are replaced.
    pub fn has_fault_on_existing_node(&self) -> bool {
        self.active_faults.iter().any(|active| {
            let mut intents: Vec<&Intent> = self.intents.iter().collect();
            intents
                .retain(|it| matches!(&it.source, IntentSource::Fault { id, .. } if id == active));
            let is_node_gone = |intent: &&Intent| {
                intent.released.is_some()
                    || self
                        .nodes
                        .get(&intent.node)
                        .is_some_and(|node| node.is_removed)
            };
            intents.is_empty() || !intents.iter().all(is_node_gone)
        })
    }

    /// Whether a current voter has yet to recover from harm that the workflow has done on purpose.
    pub fn has_unhealed_voter(&self) -> bool {
        let mut intents = self.intents.iter();
        intents.any(|intent| intent.is_in_force() && self.is_still_member(intent))
            || self.awaits_return_of_member()
    }

    /// Whether the workflow has kept a control-plane node or a member from responding at any time from `since` until now.
    pub fn is_silence_intended_since(&self, since: Stamp) -> bool {
        self.intents.iter().any(|intent| {
            let end = match intent.harm {
                Harm::Outage if self.is_still_member(intent) => intent.recovered,
                Harm::Outage | Harm::Disruption => intent.released,
                // A node that was reset is not asked any more.
                Harm::ApiOutage if intent.source != IntentSource::Reset => intent.released,
                _ => return false,
            };
            self.may_have_member(&intent.node) && end.is_none_or(|end| since <= end)
        })
    }

    /// A new member that the node has got since the intent began does not count.
    fn is_still_member(&self, intent: &Intent) -> bool {
        self.members
            .values()
            .filter(|member| member.is_on_node(&intent.node) && member.existed_at(intent.start))
            .any(MemberHistory::is_listed)
    }

    pub(super) fn may_have_member(&self, node: &str) -> bool {
        let role = self.nodes.get(node).and_then(|node| node.role);
        role.is_none_or(Role::has_member)
    }
}

/// Lag.
impl ClusterState {
    /// Since when no member has had a reason to lag or to call an election: none has come or gone, and none is slowed down or cut off
    /// on purpose. `None` if that has always been so.
    pub fn steady_since(&self) -> Option<Stamp> {
        let is_lag_intended = self.intents.iter().any(|intent| {
            // A member that is cut off still responds, with an old state.
            let may_lag = matches!(intent.harm, Harm::Lag | Harm::Disruption)
                || (intent.harm == Harm::Outage && self.is_answering(&intent.node));
            may_lag && intent.is_in_force() && self.may_have_member(&intent.node)
        });
        if is_lag_intended {
            Some(self.now)
        } else {
            self.last_change_of_members
        }
    }

    pub fn is_steady_for(&self, duration: Duration) -> bool {
        self.steady_since()
            .is_none_or(|since| self.now > since.after(duration))
    }

    /// When a leader last had a reason to lose its quorum. A voter that has not started is one.
    pub fn last_risk_to_quorum(&self) -> Option<Stamp> {
        if self.has_unstarted_voter {
            Some(self.now)
        } else {
            self.steady_since()
        }
    }
}

/// Writes.
impl ClusterState {
    /// Whether the workflow has given up a write that `node` has acknowledged. Without a node, it went through the API to any member.
    pub fn is_write_discarded(&self, node: &str, acknowledged: Stamp) -> bool {
        if node.is_empty() {
            let mut intents = self.intents.iter();
            intents.any(|intent| intent.discards_write(acknowledged))
        } else {
            self.find_who_discards(node, acknowledged).next().is_some()
        }
    }

    /// Finds who has given up a write that the member on `node` has acknowledged. The writes of a former voter go with those of any
    /// other node.
    pub fn find_who_discards(
        &self,
        node: &str,
        acknowledged: Stamp,
    ) -> impl Iterator<Item = &IntentSource> {
        let was_voter_at = move |time: Stamp| {
            let mut members = self.members.values();
            members.any(|member| member.is_on_node(node) && member.was_voter_at(time))
        };
        let intents = self.intents.iter().filter(move |intent| {
            intent.discards_write(acknowledged)
                && (intent.node == node
                    || (acknowledged <= intent.start && !was_voter_at(intent.start)))
        });
        intents.map(|intent| &intent.source)
    }
}
