//! What a node's agent reports in addition to etcd's answers: new files, started processes, lines of etcd's log.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{EndedContainer, EtcdLogMessage, MemberId, ProcessEnd};

/// Something that happened in a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "notice", rename_all = "kebab-case")]
pub enum Notice {
    /// A component's process started.
    ProcessStarted {
        /// `etcd`, `kube-apiserver`, `kubelet`.
        component: String,
        /// How often it has started since the agent has been watching.
        #[serde(rename = "times")]
        start_count: u32,
    },
    /// Follows each start of etcd. Records before joinder 0.9 lack it.
    EtcdConfigured {
        config: EtcdConfig,
    },
    /// The process of etcd has ended, and the node still runs.
    EtcdEnded {
        end: ProcessEnd,
    },
    /// A container of a static pod has ended, and the node still runs. For etcd, [`Self::EtcdEnded`] follows.
    ContainerEnded {
        container: EndedContainer,
    },
    /// The kubelet requested its certificate, or was refused.
    CertificateRequest {
        /// The kubelet's log message.
        #[serde(rename = "said")]
        message: String,
    },
    /// The kubelet has its client certificate.
    KubeletCertificate,
    /// The Node object exists.
    NodeRegistered,
    /// The node's `CSINode` object exists, without which the kubelet does not report Ready.
    CsiNodeCreated,
    NodeReady,
    /// The kubelet has waited in vain for the API server to delete etcd's mirror pod.
    MirrorPodTimeout,
    /// etcd's manifest was written.
    InitialCluster {
        /// Its `--initial-cluster`, each entry as `NAME=URL`.
        entries: Vec<String>,
        /// Its `--name`; `None` in events of joinder 0.2.0 and older.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        name: Option<String>,
        /// Its `--max-learners`, if it has that flag.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        max_learners: Option<usize>,
    },
    /// The hash of a member's data up to a revision (etcd's `HashKV`).
    DataHash {
        member: MemberId,
        /// The last revision that is included.
        revision: u64,
        /// The compacted revision: hashes can only be compared if this is the same.
        #[serde(rename = "compacted")]
        compact_revision: u64,
        hash: u32,
    },
    /// A voter that answers did not give the hash of its data.
    NoDataHash {
        #[serde(rename = "why")]
        reason: String,
    },
    /// A line of etcd's log, with etcd's own time.
    EtcdLog {
        #[serde(rename = "word")]
        message: EtcdLogMessage,
        /// The member it is about; the node's own if it names none.
        member: Option<MemberId>,
    },
}

/// The settings of an etcd process that verdicts depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdConfig {
    pub election_timeout: Duration,
    /// `None` if the quota is turned off.
    pub quota_bytes: Option<u64>,
}
