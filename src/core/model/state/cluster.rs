//! The state of one cluster as shown by its events: members, leaders, measurements, clients and kubeadm.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::coverage::Coverage;
use super::damage_evidence::DamageEvidence;
use super::join_tracker::JoinTracker;
use super::kubeadm_run::UnseenKubeadm;
use super::measurements::Measurements;
use super::split::{Split, SplitEvidence};
use super::watcher_positions::WatcherPositions;
use super::{
    ClientHistory, ClientStats, Denials, FaultLog, Intents, ListPeriod, MemberHistory, NodeState,
    Observation, OperationRecord, StableValue, WatchedClusterState,
};
use crate::event::upstream::etcd::DEFAULT_ELECTION_TIMEOUT;
use crate::event::{
    Collected, EtcdSample, Inspection, Member, MemberId, MemberMilestone, MemberStatus, Operation,
};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// The last answer of a member expires after this time: samples come at least once a second.
const MAX_SAMPLE_AGE: Duration = Duration::from_secs(5);

/// The leader as one member reported it, from some time on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderReport {
    /// When it was first observed.
    pub time: Stamp,
    /// Number of the event.
    pub seq: u64,
    pub reporter: MemberId,
    pub term: u64,
    /// `None` if the member knows no leader.
    pub leader: Option<MemberId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderTerm {
    /// When it was first observed.
    pub start: Stamp,
    /// The leader according to the members that answer; `None` while none of them knows one.
    pub leader: Option<MemberId>,
    pub term: u64,
}

/// An etcd member on a node that joinder has lost access to.
pub struct UnwatchedMember<'a> {
    pub node: &'a str,
    /// Why joinder has no access to the node.
    pub reason: &'a str,
}

/// What the voter on a node has recently answered.
#[derive(Clone, Copy, Debug)]
pub struct VoterReport<'a> {
    pub node: &'a str,
    pub list: &'a StableValue<Vec<Member>>,
    pub status: &'a StableValue<MemberStatus>,
}

/// Since when something holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObservedSince {
    /// When it was first observed.
    pub time: Stamp,
    /// Whether it was observed not to hold before; otherwise it may have begun earlier.
    pub is_start_observed: bool,
}

#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    /// The time that displayed times are relative to.
    pub(super) time_origin: Option<Stamp>,
    /// What all time limits of the case are multiplied with (`--patience`), to allow for a slow machine.
    pub timeout_factor: u32,
    /// When the last event came.
    pub now: Stamp,
    pub nodes: BTreeMap<String, NodeState>,
    /// Resource usage, and how reliable the measurements were.
    pub measurements: Measurements,
    pub(super) coverage: Coverage,
    /// Operations on the whole cluster.
    pub operations: Vec<OperationRecord>,

    /// All members that were ever observed.
    pub members: BTreeMap<MemberId, MemberHistory>,
    /// The largest number of voters in any member list.
    pub max_voters: usize,
    /// Whether the newest list has a voter that never started. It counts for the quorum.
    pub(super) has_unstarted_voter: bool,
    pub(super) member_damage: DamageEvidence,
    /// The first time that two members ran in different clusters.
    pub split: Option<Split>,
    pub(super) split_evidence: SplitEvidence,
    /// The last list that any member returned, for when none answers.
    pub(super) fallback_member_list: Vec<Member>,
    /// The peers that each member last reported to be connected to.
    pub(super) last_reported_peers: BTreeMap<MemberId, Vec<MemberId>>,
    /// Since when each member has been connected to each peer.
    pub(super) connections: BTreeMap<MemberId, BTreeMap<MemberId, ObservedSince>>,
    /// The leader as reported by each member; only changes are kept.
    pub leader_reports: Vec<LeaderReport>,
    /// Each new leader or term, in order.
    pub terms: Vec<LeaderTerm>,

    /// Whether any kubeadm has run. If not, this is etcd without Kubernetes, and the workflow starts members itself.
    pub has_kubeadm: bool,
    pub last_unseen_kubeadm: Option<UnseenKubeadm>,
    pub init_ended: Option<Stamp>,
    /// When the latest etcd cluster began, for example with a restore.
    pub cluster_began: Stamp,
    /// The first control plane at the end of `init`; `None` if it was not inspected.
    pub first_control_plane: Option<Arc<Collected<Box<Inspection>>>>,
    /// Number of joins that began; for etcd without Kubernetes, number of learners added, and number promoted.
    pub join_count: usize,
    pub(super) join_tracker: JoinTracker,

    /// Injected faults, and kubeadm's calls to etcd if a proxy recorded them.
    pub faults: FaultLog,
    pub intents: Intents,
    /// `None` unless commands have created the cluster.
    pub watched: Option<WatchedClusterState>,
    /// When a member last began or ceased to respond, was reset, or was slowed down or released on purpose.
    pub(super) last_change_of_members: Option<Stamp>,
    /// By id.
    pub(super) active_faults: BTreeSet<String>,

    /// The results of joinder's own clients.
    pub client_history: ClientHistory,
    /// Each of joinder's own clients, by name.
    pub clients: BTreeMap<String, ClientStats>,
    /// By the node of the API server.
    pub list_periods: BTreeMap<String, Vec<ListPeriod>>,
    pub watchers: WatcherPositions,
    pub denials: Denials,
}

/// Time.
impl ClusterState {
    /// A time limit as it applied in this case: multiplied by the factor of `--patience`, which allows for a slow machine.
    pub fn extend_for_slow_machine(&self, limit: Duration) -> Duration {
        limit.saturating_mul(self.timeout_factor.max(1))
    }

    /// How much longer an election may take than with etcd's default timers. It begins after up to two timeouts, and a split vote
    /// doubles that.
    pub fn extra_election_time(&self) -> Duration {
        let configs = self.nodes.values().filter_map(|node| node.etcd_config);
        let timeout = configs.map(|config| config.election_timeout).max();
        timeout
            .unwrap_or_default()
            .saturating_sub(DEFAULT_ELECTION_TIMEOUT)
            .saturating_mul(4)
    }

    /// A time limit that includes an election, as it applies to this cluster on this machine.
    pub fn extend_for_election(&self, limit: Duration) -> Duration {
        self.extend_for_slow_machine(limit.saturating_add(self.extra_election_time()))
    }

    /// A time as displayed: `17.4s`.
    pub fn format_time(&self, time: Stamp) -> String {
        let origin = self.time_origin.unwrap_or_default();
        format!("{:.1}s", time.since(origin).as_secs_f64())
    }

    /// For how long the cluster was watched: from the end of `init` until its deletion began, or until now. `None` without `init`.
    pub fn watched_for(&self) -> Option<Duration> {
        let deletion = self
            .operations
            .iter()
            .find(|record| record.operation == Operation::Delete);
        let end = deletion.map_or(self.now, |deletion| deletion.began);
        Some(end.since(self.init_ended?))
    }

    /// Whether `init` has succeeded since the last `delete`.
    pub fn is_initialized(&self) -> bool {
        self.init_ended.is_some_and(|init_ended| {
            let mut operations = self.operations.iter();
            !operations
                .any(|record| record.operation == Operation::Delete && record.began > init_ended)
        })
    }

    /// From before the first event until now.
    pub fn whole_case(&self) -> TimeRange {
        TimeRange::new(Stamp::default(), self.now)
    }

    /// The value if it was reported recently.
    pub fn if_fresh<'a, T>(&self, value: Option<&'a StableValue<T>>) -> Option<&'a StableValue<T>> {
        value.filter(|value| self.now.since(value.last_reported) <= MAX_SAMPLE_AGE)
    }
}

/// Nodes.
impl ClusterState {
    /// The node with this name, which is added if it is new.
    pub(super) fn node_mut(&mut self, name: &str) -> &mut NodeState {
        self.nodes.entry(name.to_owned()).or_default()
    }

    /// All nodes, those whose names end in a number sorted by that number.
    pub fn sorted_nodes(&self) -> Vec<(&str, &NodeState)> {
        let mut nodes: Vec<(&str, &NodeState)> = self
            .nodes
            .iter()
            .map(|(name, node)| (name.as_str(), node))
            .collect();
        nodes.sort_by_cached_key(|(name, _)| natural_sort_key(name));
        nodes
    }

    /// The name of the node that a member runs on. It is found by the address in the member's peer URL, because a member can have
    /// any name, and has none before it has started.
    pub fn node_of(&self, member: &Member) -> Option<&str> {
        let nodes_at_address = self
            .nodes
            .iter()
            .filter(|(_name, node)| node.has_address_of(member));

        // A removed node may have had the same address. Prefer a node with the member's name, then one that exists.
        let (best_name, _node) = nodes_at_address.max_by_key(|(name, node)| {
            let is_named_like_member = **name == member.name;
            let still_exists = !node.is_removed;
            (is_named_like_member, still_exists)
        })?;
        Some(best_name)
    }

    /// The name of the node that a member probably runs on, even if the addresses of the nodes are not known.
    pub(super) fn guess_node_of(&self, member: &Member) -> Option<&str> {
        if let Some(node_with_same_address) = self.node_of(member) {
            return Some(node_with_same_address);
        }
        if let Some(node_with_same_name) = self.nodes.keys().find(|name| **name == member.name) {
            return Some(node_with_same_name);
        }
        self.node_where_member_answered(member.id)
    }

    fn node_where_member_answered(&self, id: MemberId) -> Option<&str> {
        for (name, node) in &self.nodes {
            if node.member_id() == Some(id) {
                return Some(name);
            }
        }
        None
    }

    /// Whether an installer has configured an external etcd in its `kubeadm init`.
    pub fn has_installers_external_etcd(&self) -> bool {
        let Some(Ok(inspection)) = self.first_control_plane.as_deref() else {
            return false;
        };
        let documents = &inspection.kubeadm_inputs.callers_documents;
        documents
            .iter()
            .any(|document| document["etcd"]["external"].is_object())
    }

    /// Whether the last `kubeadm join` that has ended on this node failed.
    pub fn join_failed(&self, name: &str) -> bool {
        let Some(node) = self.nodes.get(name) else {
            return false;
        };
        let last_join = node
            .kubeadm_runs
            .iter()
            .rfind(|run| run.join_ended().is_some());
        last_join.is_some_and(|run| !run.passed())
    }

    /// Whether `kubeadm init` or `join` has succeeded on this node, and no reset has followed. `None` if none of them was recorded there.
    pub fn is_set_up(&self, name: &str) -> Option<bool> {
        let mut runs = self.nodes.get(name)?.kubeadm_runs.iter();
        let last_run =
            runs.rfind(|run| matches!(run.command.as_str(), "init" | "join" | "reset"))?;
        Some(last_run.command != "reset" && last_run.passed())
    }

    /// The last status of a node's member, however old.
    pub fn last_status(&self, node: &str) -> Option<&MemberStatus> {
        self.nodes.get(node)?.last_status()
    }

    pub fn last_sample(&self, node: &str) -> Option<&EtcdSample> {
        self.nodes.get(node)?.last_sample.as_ref()
    }

    /// Why joinder has no access to a node, if so.
    pub fn lost_reason(&self, node: &str) -> Option<&str> {
        self.nodes.get(node)?.lost_reason.as_deref()
    }

    /// Finds an etcd member that joinder can no longer watch, because it has unexpectedly lost access to the member's
    /// node.
    pub fn unwatched_member(&self) -> Option<UnwatchedMember<'_>> {
        for (name, node) in &self.nodes {
            let Some(reason) = &node.lost_reason else {
                continue;
            };
            let mut outages = self.intents.outages();
            let is_explained =
                outages.any(|outage| outage.node == *name && outage.recovered.is_none());
            if node.has_member && !is_explained {
                return Some(UnwatchedMember { node: name, reason });
            }
        }
        None
    }

    /// The id of a fault that was injected and is not healed yet.
    pub fn active_fault(&self) -> Option<&str> {
        self.active_faults.first().map(String::as_str)
    }
}

/// Members and leaders.
impl ClusterState {
    /// When the newest etcd member of a node was added, started, promoted and so on. A node that joins again gets a new member.
    pub fn milestones_on_node(
        &self,
        node: &str,
    ) -> Option<&BTreeMap<MemberMilestone, Observation>> {
        let latest = self
            .members
            .values()
            .filter(|member| member.is_on_node(node))
            .max_by_key(|member| member.first_observed())?;
        Some(&latest.milestones)
    }

    pub fn has_learner(&self) -> bool {
        self.members.values().any(MemberHistory::is_learner)
    }

    /// The nodes whose members are voters and have started.
    pub fn voter_nodes(&self) -> BTreeSet<String> {
        self.members
            .values()
            .filter(|member| member.is_voter() && member.has_reached(MemberMilestone::Started))
            .filter_map(|member| member.node.clone())
            .collect()
    }

    /// The nodes whose members are voters and answered the last sample.
    pub fn answering_voter_nodes(&self) -> BTreeSet<String> {
        let mut nodes = self.voter_nodes();
        nodes.retain(|node| self.is_answering(node));
        nodes
    }

    /// The nodes whose members are voters, answer, and have a leader.
    pub fn serving_voter_nodes(&self) -> BTreeSet<String> {
        let mut nodes = self.answering_voter_nodes();
        nodes.retain(|node| self.knows_leader(node));
        nodes
    }

    /// Whether the node's member has named a leader in a recent sample.
    pub fn knows_leader(&self, node: &str) -> bool {
        let status = self
            .nodes
            .get(node)
            .and_then(|node| self.if_fresh(node.status.as_ref()));
        self.lost_reason(node).is_none() && status.is_some_and(|status| status.value.knows_leader())
    }

    pub fn is_answering(&self, node: &str) -> bool {
        self.lost_reason(node).is_none()
            && self
                .last_sample(node)
                .is_some_and(|sample| sample.status.is_some())
    }

    /// The member list and status of each voter that has recently answered with both.
    pub fn voter_reports(&self) -> impl Iterator<Item = VoterReport<'_>> {
        self.nodes.iter().filter_map(move |(name, node)| {
            let list = self.if_fresh(node.member_list.as_ref())?;
            let status = self.if_fresh(node.status.as_ref())?;
            if status.value.is_learner {
                return None;
            }

            Some(VoterReport {
                node: name,
                list,
                status,
            })
        })
    }

    /// The member list that changed last. Members learn of a change at different times.
    pub fn last_changed_member_list(&self) -> Option<&StableValue<Vec<Member>>> {
        self.voter_reports()
            .map(|report| report.list)
            .max_by_key(|list| list.since)
    }

    /// The most up-to-date of the member lists that the nodes currently return. While no node returns one, this is the
    /// list that was saved last; `None` if there never was one.
    pub fn newest_member_list(&self) -> Option<&Vec<Member>> {
        if let Some(node) = self.most_up_to_date_node() {
            // only a node that has a list is chosen, so this is `Some`
            return node.last_list.as_ref();
        }

        if self.fallback_member_list.is_empty() {
            None
        } else {
            Some(&self.fallback_member_list)
        }
    }

    /// Of the nodes that return a member list, the one whose Raft log has come furthest. If the nodes have split into
    /// several etcd clusters, it is taken from the largest cluster.
    fn most_up_to_date_node(&self) -> Option<&NodeState> {
        self.nodes_with_member_list()
            .max_by_key(|node| (self.cluster_size(node.cluster_id()), node.raft_position()))
    }

    fn nodes_with_member_list(&self) -> impl Iterator<Item = &NodeState> {
        self.nodes.values().filter(|node| node.last_list.is_some())
    }

    /// How many of the members that return a list belong to this etcd cluster.
    fn cluster_size(&self, cluster_id: Option<MemberId>) -> usize {
        self.nodes_with_member_list()
            .filter(|node| node.cluster_id() == cluster_id)
            .count()
    }

    /// Since when a member has had its connections; `None` if it has not reported any since it last began to answer.
    pub fn connections_of(&self, member: MemberId) -> Option<&BTreeMap<MemberId, ObservedSince>> {
        self.connections.get(&member)
    }

    /// The node whose member was etcd's leader at that time. Of the leaders that members had reported by then, the one of the highest
    /// term counts.
    pub fn leader_at(&self, time: Stamp) -> Option<String> {
        let report = self
            .leader_reports
            .iter()
            .filter(|report| report.time <= time && report.leader.is_some())
            .max_by_key(|report| (report.term, report.time))?;
        self.members.get(&report.leader?)?.node.clone()
    }

    /// Whether any member that joinder can still reach has named a leader in its last sample. Samples that were too old
    /// at `time` do not count.
    pub fn has_leader_report_at(&self, time: Stamp) -> bool {
        let max_age = self.extend_for_slow_machine(MAX_SAMPLE_AGE);
        self.nodes
            .values()
            .filter(|node| node.lost_reason.is_none())
            .filter_map(|node| node.last_sample.as_ref())
            .filter(|sample| {
                let expiry = sample.observed_at.after(max_age);
                time <= expiry
            })
            .filter_map(|sample| sample.status.as_ref())
            .any(MemberStatus::knows_leader)
    }
}

/// Splits the number off the end of a name, so that `worker-10` sorts after `worker-9`: `("worker-", 10)`. A name
/// without a number stays whole: `("lb", 0)`.
fn natural_sort_key(name: &str) -> (String, u64) {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let digits = &name[stem.len()..];

    // `worker-01` stays whole too, since it would otherwise get the key of `worker-1`
    let has_leading_zero = digits.starts_with('0');
    match digits.parse() {
        Ok(number) if !has_leading_zero => (stem.to_owned(), number),
        _ => (name.to_owned(), 0),
    }
}
