//! Explains the longest time without an acknowledged write although clients tried, by what happened then.

use std::time::Duration;

use super::scale::Scale;
use crate::event::MemberMilestone;
use crate::report::periods::{
    Period, has_leader, leader_terms, milestone_time, unanswered_periods,
};
use crate::state::{Case, ClusterState, MemberHistory};
use crate::sys::clock::{Stamp, human_duration};
use crate::sys::time_range::TimeRange;
use crate::text::style::surround_nonempty;

/// Events up to this long before a gap may be its cause.
const CAUSE_WINDOW: Duration = Duration::from_secs(1);
/// Voters that appear within this time of the first one have founded the cluster with it.
const FOUNDING_WINDOW: Duration = Duration::from_secs(1);
/// A gap without an end counts from this length on, because writers stop slightly later than their members.
const MIN_OPEN_GAP: Duration = Duration::from_secs(2);
const MIN_API_GAP: Duration = Duration::from_secs(2);
const MAX_NAMED_INCIDENTS: usize = 4;

#[derive(Clone, Copy)]
enum Gap {
    Ended(TimeRange),
    /// Until the last attempt to write.
    Open(TimeRange),
}

pub(super) fn describe_longest_gap(
    cluster: &ClusterState,
    case: &Case,
    scale: Scale,
) -> Option<String> {
    let gap = longest_gap(cluster)?;
    let (Gap::Ended(range) | Gap::Open(range)) = gap;

    let search = IncidentSearch {
        cluster,
        case,
        scale,
        gap: range,
    };
    let incidents = surround_nonempty("; ", &search.describe_first_incidents(), "");

    let duration = human_duration(range.duration());
    let start = scale.format_time(range.start);
    let end = scale.format_time(range.end);
    Some(match gap {
        Gap::Open(_) => format!(
            "No write was acknowledged after {start}; the last attempt was {duration} later{incidents}"
        ),
        Gap::Ended(_) => {
            format!("The longest write gap was {duration}, from {start} to {end}{incidents}")
        }
    })
}

pub(super) fn describe_api_gap(cluster: &ClusterState, scale: Scale) -> Option<String> {
    let (start, end) = cluster.api_write_gap.longest?;
    let duration = end.since(start);
    if duration < MIN_API_GAP {
        return None;
    }

    Some(format!(
        "Through the API server, no write succeeded for {}, from {} to {}",
        human_duration(duration),
        scale.format_time(start),
        scale.format_time(end)
    ))
}

fn longest_gap(cluster: &ClusterState) -> Option<Gap> {
    let ended = cluster
        .etcd_write_gap
        .longest
        .map(|(start, end)| TimeRange::new(start, end));
    let ended_duration = ended.map_or(Duration::ZERO, TimeRange::duration);

    if let Some((start, last_attempt)) = cluster.etcd_write_gap.ongoing() {
        let open = TimeRange::new(start, last_attempt);
        if open.duration() >= MIN_OPEN_GAP && open.duration() > ended_duration {
            return Some(Gap::Open(open));
        }
    }
    ended.map(Gap::Ended)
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
    fn describe_first_incidents(&self) -> String {
        let mut incidents = self.membership_changes();
        incidents.extend(self.faults());
        incidents.extend(self.unanswering_members());
        incidents.extend(self.times_without_leader());
        if let Some(loss) = find_quorum_loss(self.cluster, self.gap) {
            let text = format!(
                "from {} on {}",
                self.scale.format_time(loss.time),
                loss.describe()
            );
            incidents.push(Incident {
                time: loss.time,
                text,
            });
        }

        incidents.sort();
        let texts: Vec<String> = incidents
            .into_iter()
            .take(MAX_NAMED_INCIDENTS)
            .map(|incident| incident.text)
            .collect();
        texts.join(", ")
    }

    fn membership_changes(&self) -> Vec<Incident> {
        let mut incidents = Vec::new();
        for member in self.cluster.members.values() {
            let name = member
                .node
                .as_deref()
                .map_or("a member", |node| self.case.short_node_name(node));

            for (milestone, observation) in &member.milestones {
                let time = observation.time;
                if self.may_have_caused_gap(time)
                    && let Some(change) = self.describe_change(*milestone, time)
                {
                    let text = format!("{name} {change} at {}", self.scale.format_time(time));
                    incidents.push(Incident { time, text });
                }
            }
        }
        incidents
    }

    fn describe_change(&self, milestone: MemberMilestone, time: Stamp) -> Option<&'static str> {
        match milestone {
            MemberMilestone::Announced => Some("was added as a learner"),
            // nobody adds the founding members
            MemberMilestone::Founded if self.is_after_founding(time) => {
                Some("was added as a voter")
            }
            MemberMilestone::Promoted => Some("was promoted"),
            MemberMilestone::Removed => Some("was removed"),
            _ => None,
        }
    }

    fn is_after_founding(&self, time: Stamp) -> bool {
        let founding = self
            .cluster
            .members
            .values()
            .filter_map(|member| milestone_time(member, MemberMilestone::Founded))
            .min();
        founding.is_some_and(|founding| time.since(founding) > FOUNDING_WINDOW)
    }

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

    fn unanswering_members(&self) -> Vec<Incident> {
        let mut incidents = Vec::new();
        for (name, node) in &self.cluster.nodes {
            for period in unanswered_periods(node).filter(|period| period.overlaps(self.gap)) {
                let condition =
                    format!("etcd on {} gave no answer", self.case.short_node_name(name));
                incidents.push(self.lasting_incident(&condition, period));
            }
        }
        incidents
    }

    fn times_without_leader(&self) -> Vec<Incident> {
        leader_terms(self.cluster)
            .filter(|(term, period)| !has_leader(term) && period.overlaps(self.gap))
            .map(|(_, period)| self.lasting_incident("there was no leader", period))
            .collect()
    }

    fn lasting_incident(&self, condition: &str, period: Period) -> Incident {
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
            "{} of {} voters answered, which is no quorum",
            self.answering, self.total
        )
    }
}

/// The first time in the range at which too few voters answered.
pub(super) fn find_quorum_loss(cluster: &ClusterState, range: TimeRange) -> Option<VoterCount> {
    // it was lost already, or is lost when a member stops answering
    let mut times = vec![range.start];
    times.extend(
        cluster
            .nodes
            .values()
            .flat_map(unanswered_periods)
            .map(|period| period.start),
    );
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

/// A member without a known node counts as answering.
fn is_answering_at(cluster: &ClusterState, member: &MemberHistory, time: Stamp) -> bool {
    let Some(node) = member
        .node
        .as_ref()
        .and_then(|name| cluster.nodes.get(name))
    else {
        return true;
    };
    !unanswered_periods(node).any(|period| period.is_ongoing_at(time))
}
