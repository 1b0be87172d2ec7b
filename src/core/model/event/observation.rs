//! What a member or a node reported at one moment.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// An etcd member id; shown and written in hexadecimal as etcd does.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(into = "String", try_from = "String")]
pub struct MemberId(pub u64);

impl MemberId {
    /// An id in an answer of etcd; `None` for 0, which etcd reports where it has no id, such as for the leader during an election.
    pub fn from_raw(id: u64) -> Option<Self> {
        if id == 0 { None } else { Some(Self(id)) }
    }

    /// How a member is called in messages: by its name, or by this id while the name is empty.
    pub(crate) fn label(self, name: &str) -> String {
        if name.is_empty() {
            self.to_string()
        } else {
            name.to_owned()
        }
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

impl From<MemberId> for String {
    fn from(id: MemberId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for MemberId {
    type Error = std::num::ParseIntError;
    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl FromStr for MemberId {
    type Err = std::num::ParseIntError;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

/// Stores a missing id as etcd reports it: as 0.
mod zero_as_none {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::MemberId;

    #[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(super) fn serialize<S: Serializer>(
        id: &Option<MemberId>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        id.unwrap_or(MemberId(0)).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<MemberId>, D::Error> {
        let MemberId(raw) = MemberId::deserialize(deserializer)?;
        Ok(MemberId::from_raw(raw))
    }
}

/// An entry of etcd's member list.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    pub id: MemberId,
    /// Its name; empty until it has started and published itself.
    pub name: String,
    pub peer_urls: Vec<String>,
    #[serde(rename = "learner")]
    pub is_learner: bool,
}

impl Member {
    /// Whether it has started and published its name.
    pub fn has_started(&self) -> bool {
        !self.name.is_empty()
    }

    /// Whether one of its peer URLs leads to the node with this address, through either of the node's interfaces.
    pub fn has_address(&self, address: IpAddr) -> bool {
        self.peer_addresses()
            .any(|own| own == address || own == second_address(address))
    }

    /// The addresses in its peer URLs.
    pub fn peer_addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.peer_urls.iter().filter_map(|url| parse_address(url))
    }

    /// Finds the member that runs on a node. The peer address decides, because a member can have any name. If no member has that
    /// address, the one that is named like the node's container is taken.
    pub fn find_for_node<'a>(members: &'a [Self], node: &str, address: IpAddr) -> Option<&'a Self> {
        members
            .iter()
            .find(|member| member.has_address(address))
            .or_else(|| members.iter().find(|member| member.name == node))
    }

    /// Its name, or its id while it has none.
    pub fn label(&self) -> String {
        self.id.label(&self.name)
    }

    /// The member as text, such as `cp-2 (learner, not started)`.
    fn describe(&self) -> String {
        let kind = if self.is_learner { "learner" } else { "voter" };
        let state = if self.has_started() {
            ""
        } else {
            ", not started"
        };
        format!("{} ({kind}{state})", self.label())
    }
}

/// A member list as text: `cp-1 (voter), cp-2 (learner, not started)`.
pub fn describe_members(members: &[Member]) -> String {
    let descriptions: Vec<String> = members.iter().map(Member::describe).collect();
    descriptions.join(", ")
}

/// The address in a URL such as `https://10.213.0.2:2380`, or in an endpoint such as `[fd00::2]:2379`.
pub fn parse_address(url: &str) -> Option<IpAddr> {
    let without_scheme = match url.split_once("://") {
        Some((_scheme, rest)) => rest,
        None => url,
    };
    let host = match without_scheme.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next()?,
        None => without_scheme.split([':', '/']).next()?,
    };
    host.parse().ok()
}

/// Returns the address of a node's second network interface, given that of its first: `10.214.7.11` for `10.213.7.11`,
/// and `fd00:10:214:7::11` for `fd00:10:213:7::11`.
pub fn second_address(first: IpAddr) -> IpAddr {
    match first {
        IpAddr::V4(first) => IpAddr::V4(second_ipv4_address(first)),
        IpAddr::V6(first) => IpAddr::V6(second_ipv6_address(first)),
    }
}

/// Second interfaces are in `10.214.0.0/16`. If the first interface is there already, they are in `10.215.0.0/16`.
fn second_ipv4_address(first: Ipv4Addr) -> Ipv4Addr {
    let [_, first_range, subnet, host] = first.octets();
    let second_range = if first_range == 214 { 215 } else { 214 };
    Ipv4Addr::new(10, second_range, subnet, host)
}

/// A node's IPv6 address has the same digits as its IPv4 address, so this is [`second_ipv4_address`] in hexadecimal.
fn second_ipv6_address(first: Ipv6Addr) -> Ipv6Addr {
    let [prefix, _, first_range, subnet, a, b, c, host] = first.segments();
    let second_range = if first_range == 0x214 { 0x215 } else { 0x214 };
    Ipv6Addr::new(prefix, 0x10, second_range, subnet, a, b, c, host)
}

/// A member's own status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// The member that answered.
    pub id: MemberId,
    /// Its cluster's id, hexadecimal like member ids; `None` if the event lacks it.
    #[serde(rename = "cluster", default, with = "zero_as_none")]
    pub cluster_id: Option<MemberId>,
    /// The member that it considers the leader; `None` if it knows none, as during an election.
    #[serde(with = "zero_as_none")]
    pub leader: Option<MemberId>,
    /// Raft term.
    pub term: u64,
    #[serde(rename = "index")]
    pub raft_index: u64,
    /// Size of its database on disk in bytes.
    pub db_size: u64,
    /// Whether it considers itself a learner.
    #[serde(rename = "learner")]
    pub is_learner: bool,
    pub version: String,
    /// Alarms and other errors that it reports.
    pub errors: Vec<String>,
}

impl MemberStatus {
    pub fn knows_leader(&self) -> bool {
        self.leader.is_some()
    }

    /// Whether both name the same member in the same role, with the same leader and term.
    pub(crate) fn has_same_raft_role(&self, other: &Self) -> bool {
        self.id == other.id
            && self.leader == other.leader
            && self.term == other.term
            && self.is_learner == other.is_learner
    }
}

/// A sample of a node's etcd member, taken inside the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdSample {
    /// When the answer arrived.
    #[serde(rename = "seen")]
    pub observed_at: Stamp,
    /// The member list as this member holds it; `None` if it gave none (learners refuse to).
    pub members: Option<Vec<Member>>,
    /// Its status; `None` if it gave none.
    pub status: Option<MemberStatus>,
    /// Why the list or the status is missing.
    pub error: Option<String>,
    /// Milliseconds since this member's previous list was requested, which is when new entries can have appeared. `None` for its first list.
    #[serde(rename = "gap_ms")]
    pub ms_since_last_list: Option<u64>,
    /// Number of samples since the last published one, including this one. Samples that repeat the last one are counted, not published.
    #[serde(rename = "looks")]
    pub samples_taken: u64,
    /// Number of samples since then that could not start in time because an answer was late.
    #[serde(rename = "missed")]
    pub samples_missed: u64,
}

impl EtcdSample {
    /// Whether this sample shows a change since the previous one: in the member list, in the member's role, version or alarms, or in
    /// whether it answers. The Raft index and the database size grow all the time, and do not count.
    pub fn differs_from(&self, previous: &Self) -> bool {
        !self.has_same_status_as(previous)
            || self.members != previous.members
            || self.error.is_some() != previous.error.is_some()
    }

    /// From the member's previous answer to this one, if that is known.
    pub fn time_since_last_answer(&self) -> Option<TimeRange> {
        let pause = Duration::from_millis(self.ms_since_last_list?);
        Some(TimeRange::new(
            self.observed_at.before(pause),
            self.observed_at,
        ))
    }

    /// Whether both samples show the same role, version and errors of the member, or both have no status.
    fn has_same_status_as(&self, other: &Self) -> bool {
        match (&self.status, &other.status) {
            (Some(own), Some(other)) => {
                own.has_same_raft_role(other)
                    && own.version == other.version
                    && own.errors == other.errors
            }
            (None, None) => true,
            _ => false,
        }
    }
}

/// Resource usage of a component. Counters start with the component; the other values are current.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceUsage {
    /// CPU time in microseconds.
    pub cpu_us: u64,
    /// Memory currently charged to it, including page cache, in bytes.
    pub memory: u64,
    /// The most memory ever charged to it, in bytes; 0 if the kernel does not report it.
    pub memory_peak: u64,
    /// Resident anonymous memory, in bytes; 0 if the kernel does not report it.
    #[serde(default)]
    pub rss: u64,
    /// Memory without inactive page cache (the kubelet's working set), in bytes; 0 if the kernel does not report it.
    #[serde(default)]
    pub working_set: u64,
    /// Bytes read from disks.
    #[serde(default)]
    pub io_read: u64,
    /// Bytes written to disks.
    #[serde(default)]
    pub io_write: u64,
    /// Bytes received by the node's network; 0 for a component.
    #[serde(default)]
    pub net_received: u64,
    /// Bytes sent by the node's network; 0 for a component.
    #[serde(default)]
    pub net_sent: u64,
    /// How long CPU quotas above the node have throttled it, in microseconds, summed over all CPUs. Absent for a component, and
    /// if the kernel does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttled_us: Option<u64>,
}

/// The CPU quota above the nodes that has throttled them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ThrottlingQuota {
    Visible {
        /// Its directory.
        cgroup: String,
        /// In thousandths of a CPU.
        millicpus: u64,
    },
    /// It is outside joinder's container, and only the nodes have noticed it.
    Hidden,
}

/// The part of etcd's metrics that is recorded.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EtcdMetrics {
    /// Ids of the peers it is connected to (`etcd_network_active_peers`).
    pub active_peers: Vec<MemberId>,
    /// Whether that metric is missing: the member has had no peer since it started, or the metric has another name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_active_peers: bool,
    /// Bytes sent to peers (`etcd_network_peer_sent_bytes_total`, summed).
    #[serde(rename = "peer_sent")]
    pub peer_sent_bytes: u64,
    /// Bytes received from peers (`etcd_network_peer_received_bytes_total`, summed).
    #[serde(rename = "peer_received")]
    pub peer_received_bytes: u64,
    /// 99th percentile of the WAL fsync durations in seconds, as the upper limit of the histogram's bucket
    /// (`etcd_disk_wal_fsync_duration_seconds`); `None` before the first fsync.
    pub fsync_p99: Option<f64>,
    /// WAL fsyncs so far.
    pub fsyncs: u64,
    /// Their total duration in seconds; `None` in records before joinder 0.9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fsync_seconds: Option<f64>,
    /// Requests so far that took too long by etcd's own measure (`etcd_server_slow_apply_total`).
    #[serde(default)]
    pub slow_requests: u64,
    /// Writes that wait to be committed (`etcd_server_proposals_pending`).
    #[serde(default)]
    pub pending_proposals: u64,
    /// Size of the database in bytes (`etcd_mvcc_db_total_size_in_bytes`).
    pub db_size: u64,
    /// Leader changes seen since it started.
    pub leader_changes: u64,
    /// Proposals that it has committed.
    pub proposals: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_ids_are_hexadecimal_both_ways() {
        let json = serde_json::to_string(&MemberId(0x1bcb_1605_85bc_8a70)).expect("json");
        assert_eq!(json, "\"1bcb160585bc8a70\"");
        assert_eq!(
            serde_json::from_str::<MemberId>(&json).expect("back"),
            MemberId(0x1bcb_1605_85bc_8a70)
        );
    }

    #[test]
    fn a_missing_leader_or_cluster_id_is_stored_as_zero() {
        let json = serde_json::to_value(MemberStatus::default()).expect("json");
        assert_eq!(json["leader"], "0");
        assert_eq!(json["cluster"], "0");

        let read_back: MemberStatus = serde_json::from_value(json).expect("a status");
        assert_eq!(read_back, MemberStatus::default());
    }

    fn sample(index: u64, learner: bool) -> EtcdSample {
        EtcdSample {
            observed_at: Stamp::now(),
            members: None,
            status: Some(MemberStatus {
                raft_index: index,
                is_learner: learner,
                ..Default::default()
            }),
            error: None,
            ms_since_last_list: None,
            samples_taken: 1,
            samples_missed: 0,
        }
    }

    #[test]
    fn a_growing_index_is_nothing_new_but_a_promotion_is() {
        assert!(!sample(2, true).differs_from(&sample(1, true)));
        assert!(sample(2, false).differs_from(&sample(2, true)));
    }
}
