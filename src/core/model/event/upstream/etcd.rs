//! etcd's rules for adding members, and its messages. Paths are in etcd's repository.

use std::time::Duration;

use semver::Version;
use serde::{Deserialize, Serialize};

/// How long a connection between members must have been up before it counts (`HealthInterval`, `server/etcdserver/server.go`).
pub const MIN_CONNECTION_AGE: Duration = Duration::from_secs(5);
/// How long etcd tries to change its members or to publish a member's name: 5 s and two election timeouts (`ReqTimeout`,
/// `server/config/config.go`).
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(7);
/// The part of [`REQUEST_TIMEOUT`] that no flag changes.
pub const MIN_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// 99 % of the fsyncs on a healthy disk take less (etcd's FAQ, on "failed to send out heartbeat on time").
pub const HEALTHY_FSYNC: Duration = Duration::from_millis(10);
/// etcd warns of each fsync that takes longer (`warnSyncDuration`, `server/storage/wal/wal.go`).
pub const STALLED_FSYNC: Duration = Duration::from_secs(1);
/// The default of `--max-learners`, and the fixed limit of older versions (`server/etcdserver/api/membership/cluster_opts.go`).
pub const DEFAULT_MAX_LEARNERS: usize = 1;
/// The default of `--election-timeout`.
pub const DEFAULT_ELECTION_TIMEOUT: Duration = Duration::from_secs(1);
/// What `--quota-backend-bytes=0` stands for (`DefaultQuotaBytes`, `server/storage/quota.go`).
pub const DEFAULT_QUOTA_BYTES: u64 = 2 << 30;

/// The names of the metrics that verdicts depend on.
pub mod metric {
    /// The connections to each peer. It only exists once the member has had a peer, as do the next two.
    pub const ACTIVE_PEERS: &str = "etcd_network_active_peers";
    /// Bytes sent to each peer.
    pub const PEER_SENT: &str = "etcd_network_peer_sent_bytes_total";
    /// Bytes received from each peer.
    pub const PEER_RECEIVED: &str = "etcd_network_peer_received_bytes_total";
    /// The size of the database.
    pub const DB_SIZE: &str = "etcd_mvcc_db_total_size_in_bytes";
    /// A histogram of the write-ahead log's fsync durations.
    pub const FSYNC: &str = "etcd_disk_wal_fsync_duration_seconds";
}

pub fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

/// Whether a learner has enough of the leader's log to be promoted: 90 % (`isLearnerReady`, `server/etcdserver/server.go`).
pub fn is_in_sync(learner_index: u64, leader_index: u64) -> bool {
    learner_index.saturating_mul(10) >= leader_index.saturating_mul(9)
}

/// A text that cannot be read as a version of etcd.
#[derive(Debug, thiserror::Error)]
#[error("{text:?} is not an etcd version such as 3.6.16: {cause}")]
pub struct InvalidEtcdVersion {
    text: String,
    cause: semver::Error,
}

/// The rules of one version of etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdRules {
    version: Version,
}

impl EtcdRules {
    /// The rules of a version, such as `3.6.16`.
    pub fn for_version(text: &str) -> Result<Self, InvalidEtcdVersion> {
        let number = text.trim().trim_start_matches('v');
        match Version::parse(number) {
            Ok(version) => Ok(Self { version }),
            Err(cause) => Err(InvalidEtcdVersion {
                text: text.to_owned(),
                cause,
            }),
        }
    }

    /// How many voters, itself included, a member must have been connected to for [`MIN_CONNECTION_AGE`] before it accepts a
    /// `MemberAdd` in a cluster of `voters`. With fewer, it answers "unhealthy cluster".
    ///
    /// Older versions need all voters. Since etcd-io/etcd#21667 (3.5.30, 3.6.11, 3.7.0), the quorum of the cluster with the new member
    /// is enough.
    pub fn connections_needed(&self, voters: usize) -> usize {
        // A single voter could never reach the quorum of two members.
        if self.adds_members_with_quorum() && voters > 1 {
            quorum(voters + 1)
        } else {
            voters
        }
    }

    /// Whether this version has etcd-io/etcd#21667, which came with 3.5.30, 3.6.11 and 3.7.0.
    fn adds_members_with_quorum(&self) -> bool {
        match (self.version.major, self.version.minor) {
            (3, 5) => self.version.patch >= 30,
            (3, 6) => self.version.patch >= 11,
            minor_version => minor_version >= (3, 7),
        }
    }

    /// Whether listing members needs a quorum. Before 3.5, each member returns its own list.
    pub fn member_list_needs_quorum(&self) -> bool {
        (self.version.major, self.version.minor) >= (3, 5)
    }

    /// Whether `--max-learners` exists. It was added in 3.6.
    pub fn has_max_learners_flag(&self) -> bool {
        (self.version.major, self.version.minor) >= (3, 6)
    }
}

/// What a failed call means for the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CallFailure {
    /// It never reached etcd: nothing listens there, or the certificates are wrong.
    NotSent,
    /// No answer: a change may have been applied.
    NoAnswer,
    Refused {
        /// Its gRPC code.
        code: i32,
        /// The reason, if joinder distinguishes it.
        #[serde(rename = "why")]
        reason: Option<Refusal>,
    },
}

/// gRPC codes of calls that were rejected, and had no effect: `InvalidArgument`, `NotFound`, `PermissionDenied`,
/// `ResourceExhausted`, `FailedPrecondition`, `OutOfRange`, `Unauthenticated`.
const REJECTED_REQUEST_CODES: [i32; 7] = [3, 5, 7, 8, 9, 11, 16];

impl CallFailure {
    /// Classifies etcd's answer.
    pub fn from_refusal(code: i32, message: &str) -> Self {
        Self::Refused {
            code,
            reason: Refusal::find_in(message),
        }
    }

    /// Whether the call certainly had no effect, and will have none.
    pub fn had_no_effect(self) -> bool {
        match self {
            Self::NotSent => true,
            Self::NoAnswer => false,
            Self::Refused { code, reason } => {
                // After an error such as `Unavailable`, a call may still take effect. A learner's refusal has no
                // effect, but has that code in etcd 3.5, so it is recognised by its reason.
                reason == Some(Refusal::UnsupportedByLearner)
                    || REJECTED_REQUEST_CODES.contains(&code)
            }
        }
    }

    /// Whether the same call to the same member is worth repeating.
    pub fn is_temporary(self) -> bool {
        match self {
            // Nothing listens there, or the certificates are wrong.
            Self::NotSent => false,
            Self::NoAnswer => true,
            Self::Refused { code, reason } => match reason {
                Some(Refusal::UnsupportedByLearner) => false,
                // The other known reasons are states that pass, such as a learner that has not caught up.
                Some(_) => true,
                // A request that etcd has rejected for an unknown reason is taken to be wrong.
                None => !REJECTED_REQUEST_CODES.contains(&code),
            },
        }
    }

    /// Whether etcd has answered with gRPC's `NotFound`, as in `member not found`.
    pub fn is_not_found(self) -> bool {
        matches!(self, Self::Refused { code: 5, .. })
    }
}

/// Why etcd refused a call, where the gRPC code is not specific enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Refusal {
    /// The limit of `--max-learners` is reached.
    TooManyLearners,
    /// The member that was called has too few connections ([`EtcdRules::connections_needed`]).
    UnhealthyCluster,
    /// The learner cannot be promoted yet ([`is_in_sync`]).
    NotInSync,
    /// Too few voters have started.
    NotEnoughStarted,
    /// etcd is overloaded.
    TooManyRequests,
    /// Learners do not support this call.
    #[serde(rename = "learner")]
    UnsupportedByLearner,
}

/// Parts of its messages (`api/v3rpc/rpctypes/error.go`), the same in 3.5.16, 3.6.16 and 3.7.0.
const REFUSALS: [(&str, Refusal); 6] = [
    ("too many learner members", Refusal::TooManyLearners),
    ("unhealthy cluster", Refusal::UnhealthyCluster),
    ("in sync with leader", Refusal::NotInSync),
    ("not enough started members", Refusal::NotEnoughStarted),
    ("too many requests", Refusal::TooManyRequests),
    ("not supported for learner", Refusal::UnsupportedByLearner),
];

impl Refusal {
    /// The refusal that a text contains: etcd's own message, or an error or log line of kubeadm that repeats it.
    pub fn find_in(text: &str) -> Option<Self> {
        REFUSALS
            .iter()
            .find(|(part, _)| text.contains(part))
            .map(|(_, refusal)| *refusal)
    }

    /// The part of etcd's message by which it is recognized.
    pub fn message_part(self) -> &'static str {
        REFUSALS
            .iter()
            .find(|(_, refusal)| *refusal == self)
            .map_or("", |(part, _)| part)
    }
}

/// An alarm among the errors of a member's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// The database is full.
    NoSpace,
    /// Any other alarm; etcd only has CORRUPT.
    Corrupt,
}

impl Alarm {
    /// Reads an entry of the `errors` in a member's status, such as `memberID:1 alarm:NOSPACE ` (`AlarmMember.String`; 3.5.16, 3.6.16).
    /// Returns `None` for an error that is not an alarm.
    pub fn parse(error: &str) -> Option<Self> {
        let (_, name) = error.split_once("alarm:")?;
        match name.trim() {
            "NOSPACE" => Some(Self::NoSpace),
            _ => Some(Self::Corrupt),
        }
    }

    /// The ID of the member that has raised the alarm in this entry. All members report all alarms.
    pub fn find_member_id(error: &str) -> Option<u64> {
        let (_, rest) = error.split_once("memberID:")?;
        rest.split(' ').next()?.parse().ok()
    }
}

/// What a line of etcd's log reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EtcdLogMessage {
    /// The process starts.
    Starting,
    /// This member has applied the addition of another member.
    Added,
    /// This member has applied the promotion of a learner.
    Promoted,
    /// This member has applied the removal of another member.
    Removed,
    /// The others know its name.
    Published,
    /// Publishing its name took longer than [`REQUEST_TIMEOUT`], or the process is stopping.
    PublishFailed,
    /// It serves clients.
    Serving,
}

pub const START_MESSAGE: &str = "starting an etcd server";
/// Logged on SIGTERM and SIGINT (`pkg/osutil`).
pub const SHUTDOWN_MESSAGE: &str = "received signal; shutting down";
/// In the fatal error of an etcd whose port is used by another process.
pub const PORT_IN_USE: &str = "bind: address already in use";
/// How Go's runtime and its package `flag` begin their last words, which are not JSON.
pub const FATAL_LINE_PREFIXES: [&str; 7] = [
    "panic: ",
    "fatal error: ",
    "SIGABRT: ",
    "SIGQUIT: ",
    "SIGSEGV: ",
    "flag provided but not defined",
    "invalid value ",
];

/// How a line of etcd's JSON log is recognized.
#[derive(Clone, Copy, Debug)]
pub struct LogPattern {
    /// The value of the line's `msg`.
    pub text: &'static str,
    pub message: EtcdLogMessage,
    /// The key whose value is the id of the member that the line is about.
    pub member_key: Option<&'static str>,
}

/// From `server/etcdserver/api/membership/cluster.go`, `server/etcdserver/server.go` and `server/embed` (3.5.16, 3.6.16).
pub const LOG_PATTERNS: [LogPattern; 7] = [
    LogPattern {
        text: START_MESSAGE,
        message: EtcdLogMessage::Starting,
        member_key: None,
    },
    LogPattern {
        text: "added member",
        message: EtcdLogMessage::Added,
        member_key: Some("added-peer-id"),
    },
    LogPattern {
        text: "promote member",
        message: EtcdLogMessage::Promoted,
        member_key: Some("promoted-member-id"),
    },
    LogPattern {
        text: "removed member",
        message: EtcdLogMessage::Removed,
        member_key: Some("removed-remote-peer-id"),
    },
    LogPattern {
        text: "published local member to cluster through raft",
        message: EtcdLogMessage::Published,
        member_key: Some("local-member-id"),
    },
    LogPattern {
        text: "failed to publish local member to cluster through raft",
        message: EtcdLogMessage::PublishFailed,
        member_key: Some("local-member-id"),
    },
    LogPattern {
        text: "ready to serve client requests",
        message: EtcdLogMessage::Serving,
        member_key: None,
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_to_all_voters_or_to_the_next_quorum_are_needed() {
        // columns: 1 to 5 and 7 voters
        for (version, expected) in [
            ("3.4.23", [1, 2, 3, 4, 5, 7]),
            ("3.5.29", [1, 2, 3, 4, 5, 7]),
            ("3.5.30", [1, 2, 3, 3, 4, 5]),
            ("3.6.10", [1, 2, 3, 4, 5, 7]),
            ("3.6.11", [1, 2, 3, 3, 4, 5]),
            ("3.7.0", [1, 2, 3, 3, 4, 5]),
        ] {
            let rules = EtcdRules::for_version(version).expect("a version");
            assert_eq!(
                [1, 2, 3, 4, 5, 7].map(|voters| rules.connections_needed(voters)),
                expected,
                "{version}"
            );
        }
        assert!(EtcdRules::for_version("3.6.0").is_ok_and(|rules| rules.has_max_learners_flag()));
        assert!(
            EtcdRules::for_version("3.5.31").is_ok_and(
                |rules| !rules.has_max_learners_flag() && rules.member_list_needs_quorum()
            )
        );
        assert!(EtcdRules::for_version("").is_err());
    }

    #[test]
    fn a_learner_is_in_sync_from_90_percent_on() {
        assert!(is_in_sync(900, 1000) && !is_in_sync(899, 1000));
    }

    #[test]
    fn a_refusal_is_classified_as_temporary_and_as_without_effect() {
        for (code, message, reason, is_temporary, had_no_effect) in [
            (
                9,
                "too many learner members in cluster",
                Some(Refusal::TooManyLearners),
                true,
                true,
            ),
            (
                14,
                "unhealthy cluster",
                Some(Refusal::UnhealthyCluster),
                true,
                false,
            ),
            (
                9,
                "can only promote a learner member which is in sync with leader",
                Some(Refusal::NotInSync),
                true,
                true,
            ),
            (9, "can only promote a learner member", None, false, true),
            (
                9,
                "re-configuration failed due to not enough started members",
                Some(Refusal::NotEnoughStarted),
                true,
                true,
            ),
            (9, "Peer URLs already exists", None, false, true),
            (5, "member not found", None, false, true),
            (
                8,
                "too many requests",
                Some(Refusal::TooManyRequests),
                true,
                true,
            ),
            (8, "mvcc: database space exceeded", None, false, true),
            (
                14,
                "rpc not supported for learner",
                Some(Refusal::UnsupportedByLearner),
                false,
                true,
            ),
            (14, "leader changed", None, true, false),
            (4, "context deadline exceeded", None, true, false),
        ] {
            let failure = CallFailure::from_refusal(code, &format!("etcdserver: {message}"));
            assert_eq!(failure, CallFailure::Refused { code, reason }, "{message}");
            assert_eq!(failure.is_temporary(), is_temporary, "{message}");
            assert_eq!(failure.had_no_effect(), had_no_effect, "{message}");
        }
        assert_eq!(
            Refusal::find_in("Failed to add etcd member: etcdserver: unhealthy cluster"),
            Some(Refusal::UnhealthyCluster)
        );
    }

    #[test]
    fn only_errors_that_name_an_alarm_are_alarms() {
        for (error, alarm) in [
            ("memberID:1 alarm:NOSPACE ", Some(Alarm::NoSpace)),
            ("memberID:1 alarm:CORRUPT ", Some(Alarm::Corrupt)),
            ("etcdserver: no leader", None),
        ] {
            assert_eq!(Alarm::parse(error), alarm, "{error}");
        }
    }
}
