//! Roles of nodes, and changes of nodes that no sample shows.

use serde::{Deserialize, Serialize};

use joinder_system::clock::Stamp;
use joinder_system::string_enum;

string_enum! {
    /// The role of a node, named as in kind's and kinder's role labels.
    #[derive(PartialOrd, Ord, Hash)]
    Role {
        /// Runs an API server and an etcd member.
        ControlPlane = "control-plane",
        /// Runs only pods.
        Worker = "worker",
        /// Runs only an etcd member.
        Etcd = "etcd",
        /// Runs a member of the cluster's external etcd as a service. It has the node image, but is not part of Kubernetes.
        EtcdHost = "etcd-host",
    }
}

impl Role {
    pub const ALL: [Self; 4] = [Self::ControlPlane, Self::Worker, Self::Etcd, Self::EtcdHost];

    /// Whether nodes of this role can run an etcd member.
    pub fn has_member(self) -> bool {
        self != Self::Worker
    }

    /// The role for a label's value or a part of a name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }
}

/// A change of a node that no sample shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "kebab-case")]
pub enum NodeChange {
    /// joinder lost its agent on the node: nothing is known of the node until its next sample.
    AgentLost {
        #[serde(rename = "why")]
        reason: String,
    },
    /// A step stops the node's etcd member. Only in old records, which have no intents.
    EtcdStopped {
        /// When stopping it began.
        began: Stamp,
    },
    /// A step starts it again. Only in old records.
    EtcdStarted,
    /// The node leaves the cluster, and its container is removed.
    Removed,
}
