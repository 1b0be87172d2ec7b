//! Injected faults, and kubeadm's calls as recorded by the proxies.

use serde::{Deserialize, Serialize};

use super::call_name::{CallName, Server};
use joinder_system::clock::Stamp;

/// How far a fault has come, from being armed to being healed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    tag = "is",
    rename_all = "kebab-case",
    rename_all_fields = "snake_case"
)]
pub enum FaultStatus {
    /// It waits for its trigger.
    Armed,
    /// It was triggered and injected.
    #[serde(rename = "done")]
    Triggered {
        #[serde(rename = "by")]
        trigger: String,
        /// When the injection began.
        began: Stamp,
        #[serde(flatten)]
        old_intent: OldFaultIntent,
        /// Whether it affects Cluster API's manager, and so is never active in the tested cluster.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        in_management_cluster: bool,
        /// Whether it leaves nothing to undo, like the kill of a process. It still counts as active until its step ends.
        #[serde(
            default,
            rename = "momentary",
            skip_serializing_if = "std::ops::Not::not"
        )]
        is_momentary: bool,
    },
    /// There is proof that it took effect.
    #[serde(rename = "bit")]
    Confirmed {
        /// A counter, a process that has ended, a delayed call.
        proof: String,
    },
    Healed,
    NeverTriggered,
    /// It could not be injected or healed.
    Failed {
        #[serde(rename = "why")]
        reason: String,
    },
    /// It does not apply here, which does not count as passed.
    NotApplicable {
        #[serde(rename = "why")]
        reason: String,
    },
}

/// What a record without intents says about the harm of a fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OldFaultIntent {
    /// Nodes whose members cannot serve because of it.
    #[serde(rename = "down", skip_serializing_if = "Vec::is_empty")]
    pub down_nodes: Vec<String>,
    /// If false, the members of those nodes recover by themselves.
    #[serde(rename = "lasts", skip_serializing_if = "Option::is_none")]
    pub lasts_until_healed: Option<bool>,
    /// Whether it stops processes or disturbs the network.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interrupts: Option<bool>,
}

/// A call from a node's kubeadm to an etcd member or an API server, as seen by the proxy between them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KubeadmCall {
    /// Its name, as a workflow writes it: `MemberAdd`, `get configmaps/kubeadm-config`.
    pub method: String,
    /// The server that it was sent to, `10.213.0.2:2379`.
    pub endpoint: String,
    /// When kubeadm sent it.
    pub began: Stamp,
    /// When the proxy had finished with it.
    pub ended: Stamp,
    /// etcd's gRPC status code, 0 for OK, or the API server's HTTP status; `None` if there was no answer.
    #[serde(rename = "answered")]
    pub status_code: Option<u32>,
    /// etcd's error message, the API server's status, or why there was no answer.
    #[serde(rename = "said")]
    pub message: String,
    /// How a fault changed the answer, and which fault; `None` if kubeadm got the answer unchanged.
    #[serde(rename = "disturbed")]
    pub disturbance: Option<String>,
}

impl KubeadmCall {
    pub fn name(&self) -> CallName {
        self.method.as_str().into()
    }

    pub fn has_succeeded(&self) -> bool {
        match self.name().server() {
            Server::Etcd => self.status_code == Some(0),
            Server::ApiServer => matches!(self.status_code, Some(200..300)),
        }
    }
}
