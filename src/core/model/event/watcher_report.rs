//! What joinder's watchers get from etcd and from the API servers.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Server;
use joinder_system::clock::Stamp;

/// A watcher runs in a node, and only asks that node's server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WatcherId {
    pub node: String,
    pub server: Server,
    /// Whether it is a second, short watcher, which comes to this member as a client does after a failover.
    #[serde(
        rename = "failover",
        default,
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub is_failover: bool,
}

/// What has happened to a watcher since its last report. It reports every 2 s, even if nothing has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatcherReport {
    #[serde(flatten)]
    pub watcher: WatcherId,
    pub time: Stamp,
    /// In the order of their arrival.
    pub steps: Vec<WatchStep>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WatchStep {
    /// It needs nothing up to this revision, because it has listed, or takes over from a client that has come this far.
    Started(u64),
    /// The server has accepted a watch from the watcher's position.
    Opened,
    /// An event with this revision.
    Event(u64, Change),
    /// A progress notification or a bookmark: all events up to this revision were sent.
    Progress(u64),
    /// The position is compacted, or too old for the API server (410). The watcher lists again.
    Expired,
    /// The watch has ended, or could not begin. The watcher resumes.
    Closed(String),
    /// The cluster's authorization does not allow it.
    Forbidden,
}

/// What a write has done to the watched keys or objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    /// A register has got this value, which only one write has.
    Value(u64),
    Created(u64),
    Deleted(u64),
    /// joinder's clients make no such change.
    Foreign,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(value) => write!(f, "the write of {value}"),
            Self::Created(number) => write!(f, "the creation of marker {number}"),
            Self::Deleted(number) => write!(f, "the deletion of marker {number}"),
            Self::Foreign => f.write_str("a change by someone else"),
        }
    }
}
