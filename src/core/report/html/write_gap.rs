//! Explains the longest time without an acknowledged write although clients tried, by what happened then.

use std::time::Duration;

use super::time_axis::Scale;
use crate::optional_text::prefix_unless_empty;
use crate::periods::{leader_terms, milestone_time};
use joinder_model::event::{MemberMilestone, Server};
use joinder_model::state::{Case, ClusterState, MemberHistory, OpenTimeRange};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// Events up to this long before a gap may be its cause.
const CAUSE_WINDOW: Duration = Duration::from_secs(1);
/// Voters that appear within this time of the first one have founded the cluster with it.
const FOUNDING_WINDOW: Duration = Duration::from_secs(1);
const MIN_API_GAP: Duration = Duration::from_secs(2);
const MAX_NAMED_INCIDENTS: usize = 4;

/// A sentence about the longest time in which etcd acknowledged no write, with the incidents that
/// may have caused it; `None` if no gap was measured.
pub(super) fn describe_longest_gap(
    cluster: &ClusterState,
    case: &Case,
    scale: Scale,
) -> Option<String> {
    let gaps = cluster.write_gaps(Server::Etcd)?;
    let gap = gaps.longest;

    let search = IncidentSearch {
        cluster,
        case,
        scale,
        gap,
    };
    let incidents = prefix_unless_empty("; ", &search.describe_first_incidents());

    let duration = human_duration(gap.duration());
    let start = scale.format_time(gap.start);
    let end = scale.format_time(gap.end);
    let sentence = if gaps.is_longest_endless() {
        format!("No write was acknowledged after {start}; the last attempt was {duration} later")
    } else {
        format!("The longest write gap was {duration}, from {start} to {end}")
    };
    Some(format!("{sentence}{incidents}"))
}

/// A sentence about the longest time in which no write through the API server succeeded; `None` if
/// that was too short to mention.
pub(super) fn describe_api_write_gap(cluster: &ClusterState, scale: Scale) -> Option<String> {
    let gaps = cluster.write_gaps(Server::ApiServer)?;
    let gap = gaps.longest;
    if gap.duration() < MIN_API_GAP {
        return None;
    }

    let end = if gaps.is_longest_endless() {
        "the end".to_owned()
    } else {
        scale.format_time(gap.end)
    };
    Some(format!(
        "Through the API server, no write succeeded for {}, from {} to {end}",
        human_duration(gap.duration()),
        scale.format_time(gap.start),
    ))
}

/// Something that may have caused a gap.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Incident {
    time: Stamp,
    text: String,
}

struct IncidentSearch<'a> {
    cluster: &'a ClusterState,
    case: &'a Case,
    scale: Scale,
    gap: TimeRange,
}

impl IncidentSearch<'_> {
    /// Lists the earliest few incidents that may have caused the write gap, separated by commas;
    /// empty if there were no incidents.
    fn describe_first_incidents(&self) -> String {
        let mut incidents = self.membership_changes();
        incidents.extend(self.faults());
        incidents.extend(self.outages_during_gap());
        incidents.extend(self.times_without_leader());
        incidents.extend(self.quorum_loss());

        incidents.sort();
        let texts: Vec<String> = incidents
            .into_iter()
            .take(MAX_NAMED_INCIDENTS)
            .map(|incident| incident.text)
            .collect();
        texts.join("; ")
    }

    /// The additions, promotions and removals of etcd members during the write gap or shortly
    /// before it.
    fn membership_changes(&self) -> Vec<Incident> {
        let mut incidents = Vec::new();
        for member in self.cluster.members.values() {
            for (&milestone, observation) in &member.milestones {
                if self.may_have_caused_gap(observation.time) {
                    incidents.extend(self.membership_change(member, milestone, observation.time));
                }
            }
        }
        incidents
    }

    /// The incident for a milestone that a member reached at `time`; `None` if the milestone did not
    /// change etcd's membership.
    fn membership_change(
        &self,
        member: &MemberHistory,
        milestone: MemberMilestone,
        time: Stamp,
    ) -> Option<Incident> {
        let change = match milestone {
            MemberMilestone::Announced => "was added as a learner",
            // `Founded` means first seen as a voter. For the cluster's initial members, that is no change.
            MemberMilestone::Founded if self.is_after_cluster_creation(time) => {
                "was added as a voter"
            }
            MemberMilestone::Promoted => "was promoted",
            MemberMilestone::Removed => "was removed",
            _ => return None,
        };
        let name = match &member.node {
            Some(node) => self.case.short_node_name(node),
            None => "a member",
        };

        let text = format!("{name} {change} at {}", self.scale.format_time(time));
        Some(Incident { time, text })
    }

    /// Whether `time` is clearly later than the moment at which the cluster got its first voter.
    fn is_after_cluster_creation(&self, time: Stamp) -> bool {
        let first_voter_time = self
            .cluster
            .members
            .values()
            .filter_map(|member| milestone_time(member, MemberMilestone::Founded))
            .min();
        match first_voter_time {
            // A cluster's initial members are not all seen at the same moment, so allow some time for the others.
            Some(creation) => time.since(creation) > FOUNDING_WINDOW,
            None => false,
        }
    }

    /// The faults that began during the write gap or shortly before it.
    fn faults(&self) -> Vec<Incident> {
        let mut incidents = Vec::new();
        for fault in &self.cluster.faults.histories {
            if let Some(time) = fault.began
                && self.may_have_caused_gap(time)
            {
                let text = format!(
                    "fault {} began at {}",
                    fault.id,
                    self.scale.format_time(time)
                );
                incidents.push(Incident { time, text });
            }
        }
        incidents
    }

    /// An incident for each time that a node's etcd gave no answer while no write succeeded.
    fn outages_during_gap(&self) -> Vec<Incident> {
        let mut incidents = Vec::new();
        for (name, node) in &self.cluster.nodes {
            let condition = format!(
                "etcd on {} gave no response",
                self.case.short_node_name(name)
            );
            for &outage in &node.outages {
                if self.overlaps_gap(outage) {
                    incidents.push(self.lasting_incident(&condition, outage));
                }
            }
        }
        incidents
    }

    fn times_without_leader(&self) -> Vec<Incident> {
        let mut incidents = Vec::new();
        for (term, period) in leader_terms(self.cluster) {
            if term.leader.is_none() && self.overlaps_gap(period) {
                incidents.push(self.lasting_incident("there was no leader", period));
            }
        }
        incidents
    }

    /// The first moment during the write gap at which too few voters answered for a quorum.
    fn quorum_loss(&self) -> Option<Incident> {
        let voters = find_quorum_loss(self.cluster, self.gap)?;
        let start = self.scale.format_time(voters.time);
        Some(Incident {
            time: voters.time,
            text: format!("from {start} on {}", voters.describe()),
        })
    }

    /// Describes a `condition` that lasted for a while, such as `etcd on node-2 gave no answer`,
    /// together with its start and, if it has ended, its end.
    fn lasting_incident(&self, condition: &str, period: OpenTimeRange) -> Incident {
        let start = self.scale.format_time(period.start);
        let text = match period.end {
            Some(end) => format!(
                "{condition} from {start} to {}",
                self.scale.format_time(end)
            ),
            None => format!("{condition} from {start} on"),
        };
        Incident {
            time: period.start,
            text,
        }
    }

    fn overlaps_gap(&self, period: OpenTimeRange) -> bool {
        period.start < self.gap.end && period.end.is_none_or(|end| self.gap.start < end)
    }

    /// Whether `time` is during the write gap, or shortly before it.
    fn may_have_caused_gap(&self, time: Stamp) -> bool {
        self.gap.start <= time.after(CAUSE_WINDOW) && time <= self.gap.end
    }
}

/// How many voters answered at some time.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct VoterCount {
    pub(super) time: Stamp,
    answering: usize,
    total: usize,
}

impl VoterCount {
    /// Counts the members that were voters at `time`, and those of them that answered.
    fn new(cluster: &ClusterState, time: Stamp) -> Self {
        let mut count = Self {
            time,
            answering: 0,
            total: 0,
        };
        for member in cluster.members.values() {
            if !is_voter_at(member, time) {
                continue;
            }
            count.total += 1;
            if is_answering_at(cluster, member, time) {
                count.answering += 1;
            }
        }
        count
    }

    fn lacks_quorum(&self) -> bool {
        self.total > 0 && self.answering * 2 <= self.total
    }

    pub(super) fn describe(&self) -> String {
        format!(
            "{} of {} voters responded, which is no quorum",
            self.answering, self.total
        )
    }
}

/// Finds the first moment in `range` at which no more than half of the voters answered; `None` if
/// there always was a quorum.
pub(super) fn find_quorum_loss(cluster: &ClusterState, range: TimeRange) -> Option<VoterCount> {
    // Only these moments are checked: the start of the range, and each one at which a member stops answering.
    let mut times = vec![range.start];
    for node in cluster.nodes.values() {
        times.extend(node.outages.iter().map(|outage| outage.start));
    }
    times.retain(|time| (range.start..range.end).contains(time));
    times.sort();

    times
        .into_iter()
        .map(|time| VoterCount::new(cluster, time))
        .find(VoterCount::lacks_quorum)
}

fn is_voter_at(member: &MemberHistory, time: Stamp) -> bool {
    let has_vote = member.voter_since().is_some_and(|vote| vote.time <= time);
    let is_removed =
        milestone_time(member, MemberMilestone::Removed).is_some_and(|removal| removal <= time);
    has_vote && !is_removed
}

/// Whether the member's node had no outage of etcd at `time`. A member whose node is unknown counts
/// as answering.
fn is_answering_at(cluster: &ClusterState, member: &MemberHistory, time: Stamp) -> bool {
    let Some(node_name) = &member.node else {
        return true;
    };
    let Some(node) = cluster.nodes.get(node_name) else {
        return true;
    };
    !node
        .outages
        .iter()
        .any(|outage| is_ongoing_at(*outage, time))
}

fn is_ongoing_at(period: OpenTimeRange, time: Stamp) -> bool {
    let has_ended = period.end.is_some_and(|end| end <= time);
    period.start <= time && !has_ended
}
