//! The settings of a client.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::etcd::EtcdAccess;
use joinder_model::event::WatcherId;

/// One client's calls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadSpec {
    /// The client's name, which is reported with each call.
    pub name: String,
    /// The node that it calls; empty if it does not call a certain node.
    pub node: String,
    /// Between the starts of two calls.
    #[serde(rename = "every")]
    pub interval: Duration,
    /// The number of its first call.
    #[serde(rename = "from")]
    pub first_number: u64,
    pub client: LoadClient,
}

/// What a client does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum LoadClient {
    /// Puts numbered values to keys below `prefix`.
    Writer {
        etcd: EtcdAccess,
        prefix: String,
        /// Its number among the writers.
        index: u64,
        /// In bytes.
        value_size: usize,
    },
    /// Reads the registers below `prefix` in turn, with linearizable reads.
    Reader { etcd: EtcdAccess, prefix: String },
    /// Writes a number to a `ConfigMap` in `kube-system`, and creates it if necessary.
    ApiWriter {
        config_map: String,
        #[serde(default)]
        retries_connections: bool,
    },
    /// Reads that number.
    ApiReader {
        config_map: String,
        #[serde(default)]
        retries_connections: bool,
    },
}

/// One watcher: what it watches, and from where on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatcherSpec {
    pub id: WatcherId,
    pub keys: WatchedKeys,
    pub start: WatchStart,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WatchedKeys {
    /// The registers below `prefix`.
    Registers { etcd: EtcdAccess, prefix: String },
    /// The register with this name, and its markers.
    ConfigMaps { config_map: String },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WatchStart {
    List,
    /// After a revision that another client has reached.
    TakeOver(u64),
    /// After the revision that this watcher has reported last.
    Resume(u64),
}
