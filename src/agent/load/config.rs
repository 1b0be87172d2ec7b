//! The settings of a client, and how one of its calls ended.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::agent::etcd::EtcdAccess;
use crate::event::CallEnd;

/// One client's calls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Load {
    /// Its name, which is reported with each call.
    pub name: String,
    /// The node that it calls; empty if it does not call a certain node.
    pub node: String,
    /// Interval between the starts of two calls.
    pub every: Duration,
    /// The number of its first call.
    pub from: u64,
    /// What it calls.
    pub client: Client,
}

/// What a client does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum Client {
    /// Puts numbered values.
    Writer {
        /// The etcd member.
        etcd: EtcdAccess,
        /// The prefix of all its keys.
        prefix: String,
        /// Its number among the writers.
        index: u64,
        /// Bytes of a value.
        value_size: usize,
    },
    /// Reads the registers in turn, with linearizable reads.
    Reader {
        /// The etcd member.
        etcd: EtcdAccess,
        /// The prefix of all keys.
        prefix: String,
    },
    /// Writes a number to a `ConfigMap`, and creates it if necessary.
    ApiWriter {
        /// The `ConfigMap`'s name, in `kube-system`.
        config_map: String,
    },
    /// Reads the number.
    ApiReader {
        /// The `ConfigMap`'s name.
        config_map: String,
    },
}

/// How a call ended, the value that it read, and the revision in its answer.
pub(super) struct Ended {
    pub(super) end: CallEnd,
    pub(super) value: Option<u64>,
    pub(super) revision: u64,
}

impl Ended {
    pub(super) fn ok(value: Option<u64>, revision: u64) -> Self {
        Self {
            end: CallEnd::Ok,
            value,
            revision,
        }
    }

    /// It certainly had no effect.
    pub(super) fn failed(why: String) -> Self {
        Self {
            end: CallEnd::Failed { why },
            value: None,
            revision: 0,
        }
    }

    /// It may have taken effect.
    pub(super) fn unknown(why: String) -> Self {
        Self {
            end: CallEnd::Unknown { why },
            value: None,
            revision: 0,
        }
    }
}
