//! Calls of joinder's own clients: one writer per voter, one reader, and a writer and reader through the API server.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Server;
use super::upstream::denial::is_denial;
use super::write_ids::UniqueKey;
use joinder_system::clock::Stamp;

/// The client that reads everything back for `lostWrites` and `staleReads`.
pub const FINAL_READER_NAME: &str = "judge";

/// One call from start to end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientCall {
    /// The client, unique in a run: `writer joinder-control-plane-2`, `reader`, `api-writer`.
    pub client: String,
    /// The node that was called; empty for calls through the load balancer.
    pub node: String,
    #[serde(rename = "op")]
    pub kind: CallKind,
    /// The key, without the run's prefix.
    pub key: String,
    /// The value written or read; `None` if the key did not exist.
    pub value: Option<u64>,
    /// When it was sent.
    pub began: Stamp,
    /// When its result was known.
    pub ended: Stamp,
    #[serde(rename = "end")]
    pub outcome: CallOutcome,
    /// etcd's revision in the answer; 0 if there was none.
    pub revision: u64,
}

impl ClientCall {
    /// Whether it went through the load balancer to an API server, and not to an etcd member.
    pub fn is_through_api_server(&self) -> bool {
        self.node.is_empty()
    }

    pub fn server(&self) -> Server {
        if self.is_through_api_server() {
            Server::ApiServer
        } else {
            Server::Etcd
        }
    }

    /// The error, if the server works but does not permit the call.
    pub fn denial(&self) -> Option<&str> {
        match &self.outcome {
            CallOutcome::Ok => None,
            CallOutcome::Failed { reason } | CallOutcome::Unknown { reason } => {
                Some(reason.as_str()).filter(|reason| is_denial(self.server(), reason))
            }
        }
    }

    pub fn is_answered(&self) -> bool {
        self.outcome == CallOutcome::Ok || self.denial().is_some()
    }

    /// The value, if this is an acknowledged write to a register.
    pub fn value_written_to_register(&self) -> Option<u64> {
        let is_acknowledged = self.kind == CallKind::Write && self.outcome == CallOutcome::Ok;
        self.value
            .filter(|_| is_acknowledged && UniqueKey::parse(&self.key).is_none())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CallKind {
    Write,
    /// A linearizable read.
    Read,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum CallOutcome {
    Ok,
    /// It failed and had no effect.
    Failed {
        #[serde(rename = "why")]
        reason: String,
    },
    /// It may have taken effect, or may still do so.
    Unknown {
        #[serde(rename = "why")]
        reason: String,
    },
}

/// What etcd holds of everything the clients wrote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalRead {
    /// When the read began: all writes acknowledged before then must be included.
    pub began: Stamp,
    /// The numbers of the writes to unique keys that were found, as inclusive ranges, by key prefix. A range may span the numbers of
    /// writes to registers.
    #[serde(rename = "own")]
    pub unique_keys: BTreeMap<String, Vec<(u64, u64)>>,
    /// A read of each register.
    pub registers: Vec<ClientCall>,
}
