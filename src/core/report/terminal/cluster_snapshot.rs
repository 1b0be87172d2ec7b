//! The state of a running cluster at one moment. Its JSON is the output of `joinder watch`, described in `docs/reference/watch.md`.

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;
use serde::{Serialize, Serializer};

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ClusterSnapshot {
    #[serde(rename = "at")]
    pub time: Timestamp,
    /// The cluster's name.
    pub cluster: String,
    /// Kubernetes version; empty until a node has reported it.
    pub kubernetes: String,
    /// Number of voters in the newest member list.
    pub voters: usize,
    /// Number of learners in it.
    pub learners: usize,
    /// The node whose member is the leader, according to the member with the highest term.
    pub leader: Option<String>,
    /// The highest term of all members; `None` if none answers.
    pub term: Option<u64>,
    #[serde(rename = "slot")]
    pub learner_slot: Option<SlotSnapshot>,
    /// Alarms and errors that members report.
    pub alarms: Vec<String>,
    /// More than one if the members belong to different clusters.
    #[serde(rename = "clusters")]
    pub cluster_ids: Vec<String>,
    /// Control planes first.
    pub nodes: Vec<NodeSnapshot>,
    #[serde(rename = "strangers")]
    pub members_without_node: Vec<MemberSnapshot>,
}

/// The member that holds the learner slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SlotSnapshot {
    /// Its name, or its ID if it has no name yet.
    pub holder: String,
    pub started: bool,
    /// How long it has been a learner, as far as observed.
    #[serde(rename = "seen_ms")]
    pub observed_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NodeSnapshot {
    #[serde(rename = "node")]
    pub name: String,
    /// `control-plane` or `worker`.
    pub role: String,
    pub state: NodeStatus,
    /// Why it does not answer, or why its member does not.
    #[serde(rename = "why")]
    pub error: Option<String>,
    pub member: Option<MemberSnapshot>,
    /// By the name of the component.
    #[serde(rename = "used")]
    pub usage: BTreeMap<String, ComponentUsage>,
}

/// Whether a node can be observed. Its JSON is its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeStatus {
    Running,
    /// Its container runs, but joinder's agent in it does not answer.
    NotAnswering,
    /// With the engine's word for the container's state, such as `exited`.
    ContainerNotRunning(String),
}

impl fmt::Display for NodeStatus {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Running => "running",
            Self::NotAnswering => "not responding",
            Self::ContainerNotRunning(state) => state,
        })
    }
}

impl Serialize for NodeStatus {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a fact that a reader asks for by name"
)]
pub struct MemberSnapshot {
    /// In hexadecimal.
    pub id: String,
    /// Empty until it has started.
    pub name: String,
    pub learner: bool,
    /// Whether it has published its name.
    pub started: bool,
    #[serde(rename = "leads")]
    pub is_leader: bool,
    #[serde(rename = "answers")]
    pub is_answering: bool,
    /// Its raft index.
    pub index: Option<u64>,
    /// Number of entries behind the leader.
    pub lag: Option<u64>,
    /// Its index as a percentage of the leader's.
    pub in_sync: Option<f64>,
    /// In bytes.
    pub db_size: Option<u64>,
    /// etcd's version.
    pub version: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct ComponentUsage {
    /// CPU time per second of wall time: 1 is one core.
    pub cores: Option<f64>,
    /// Bytes of resident anonymous memory; 0 if the kernel does not report it.
    pub rss: u64,
    /// Bytes of memory without idle page cache; 0 if the kernel does not report it.
    pub working_set: u64,
}

impl ClusterSnapshot {
    /// Whether two snapshots show the same status, so that the second is not worth printing. Values
    /// that change all the time are ignored: Raft indexes, sizes, times and resource use.
    pub(super) fn has_same_status(&self, other: &Self) -> bool {
        self.leader == other.leader
            && self.term == other.term
            && self.alarms == other.alarms
            && self.cluster_ids == other.cluster_ids
            && all_pairs_match(&self.nodes, &other.nodes, NodeSnapshot::has_same_status)
            && all_pairs_match(
                &self.members_without_node,
                &other.members_without_node,
                MemberSnapshot::has_same_status,
            )
    }

    pub(super) fn has_answering_member(&self) -> bool {
        self.term.is_some()
    }

    /// A node's name without the cluster's.
    pub(super) fn short_name<'a>(&self, node: &'a str) -> &'a str {
        node.strip_prefix(&format!("{}-", self.cluster))
            .unwrap_or(node)
    }
}

impl NodeSnapshot {
    pub(super) fn is_running(&self) -> bool {
        self.state == NodeStatus::Running
    }

    fn has_same_status(&self, other: &Self) -> bool {
        let has_same_member = match (&self.member, &other.member) {
            (Some(member), Some(other_member)) => member.has_same_status(other_member),
            (None, None) => true,
            _ => false,
        };
        self.name == other.name && self.state == other.state && has_same_member
    }
}

impl MemberSnapshot {
    pub(super) fn name_or_id(&self) -> &str {
        if self.name.is_empty() {
            &self.id
        } else {
            &self.name
        }
    }

    fn has_same_status(&self, other: &Self) -> bool {
        self.id == other.id
            && self.name == other.name
            && self.learner == other.learner
            && self.started == other.started
            && self.is_leader == other.is_leader
            && self.is_answering == other.is_answering
    }
}

fn all_pairs_match<T>(left: &[T], right: &[T], is_alike: fn(&T, &T) -> bool) -> bool {
    left.len() == right.len()
        && left
            .iter()
            .zip(right)
            .all(|(left, right)| is_alike(left, right))
}
