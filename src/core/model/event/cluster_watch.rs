//! The watch of a cluster that a workflow's commands create: what is planned, and what joinder finds.

use std::net::Ipv6Addr;

use serde::{Deserialize, Serialize};

use super::FinalRead;
use joinder_system::clock::Stamp;

/// The flag that sets [`ClusterWatch::is_enforced`], for messages.
pub const ENFORCE_FLAG: &str = "--enforce-invariants";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterWatch {
    /// The name in the labels of its containers. Default: whichever cluster the job's processes create.
    pub cluster: Option<String>,
    /// Whether all invariants are judged, and missing evidence counts. Only then does joinder write to etcd, and wrap kubeadm.
    #[serde(rename = "enforced")]
    pub is_enforced: bool,
    /// `None` in records before joinder 0.8, in which a violation was only a warning unless it was enforced.
    #[serde(default)]
    pub job: Option<JobKind>,
    /// Whether a task has expectations or `breaks`.
    #[serde(default)]
    pub expects_cluster: bool,
}

/// Where the commands of a watched job come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobKind {
    /// `joinder run -- COMMAND`.
    WrappedCommand,
    Workflow,
    KinderWorkflow,
}

impl ClusterWatch {
    pub fn wraps_command(&self) -> bool {
        self.job == Some(JobKind::WrappedCommand)
    }

    /// Whether the case is inconclusive if joinder sees no cluster. A workflow may well run commands that create none.
    pub fn requires_cluster(&self) -> bool {
        let is_about_cluster = self.cluster.is_some() || self.expects_cluster;
        let is_workflow = self.job == Some(JobKind::Workflow);
        self.is_enforced || self.wraps_command() || (is_workflow && is_about_cluster)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "notice", rename_all = "kebab-case")]
pub enum WatchNotice {
    /// joinder has attached to the first node of a cluster.
    Attached {
        /// Empty in records before joinder 0.8, whose plan has the name.
        #[serde(default)]
        cluster: String,
        image: String,
        /// Empty if the node does not say.
        kubernetes: String,
        /// Whether the cluster is older than the job. It is not judged if the job replaces it.
        #[serde(default)]
        existed: bool,
    },
    /// This cluster is not watched, because it has no sign of being the job's.
    Skipped { cluster: String, existed: bool },
    /// The engine did not run when the job ended.
    NoEngine,
    /// The job has created this cluster while another one was watched.
    Overlapping { cluster: String },
    /// A node has this address too. Only etcd's member list shows which of the two the cluster uses.
    Ipv6Address { node: String, address: Ipv6Addr },
    /// The cluster has a container for its etcd, so its control-plane nodes have no members.
    ExternalEtcd,
    /// A kubeadm changes a node, and its output and its result are unknown.
    UnrecordedKubeadm {
        node: String,
        /// Empty if only its effects were seen.
        argv: Vec<String>,
        /// When its process was first seen. `None` if its end will not be reported.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        began: Option<Stamp>,
    },
    UnrecordedKubeadmEnded {
        node: String,
        argv: Vec<String>,
        /// `None` if it is older than the watch.
        began: Option<Stamp>,
    },
    /// For `logs`, which must not depend on nodes that a command may delete at any time.
    Log {
        node: String,
        component: String,
        change: LogChange,
    },
    /// The wrapped command has ended.
    CommandEnded {
        exit_code: u8,
        /// Whether SIGINT has killed it.
        #[serde(default)]
        was_interrupted: bool,
    },
    /// Only in old records, for [`super::Event::WritesReadBack`].
    WritesReadBack { read: FinalRead },
    /// Some or all of the cluster is not watched.
    Failed { reason: String },
}

/// What joinder has found while it follows the log of a component in one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogChange {
    Opened,
    /// Reported once in each task.
    Matched {
        text: String,
    },
    Failed {
        reason: String,
    },
}
