//! Facts that joinder collects only to judge a task. Verdicts are based on these and on the other events.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::snapshot::Snapshot;
use super::{
    CheckId, ClusterFacts, Collected, FinalRead, JoinPreconditions, Member, Outcome, StepFailure,
};
use joinder_system::clock::Stamp;

/// A fact that a task is judged by.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    tag = "found",
    rename_all = "kebab-case",
    rename_all_fields = "snake_case"
)]
pub enum Evidence {
    /// `joins: oracle`: the state before the joins, from which their result is predicted.
    Prediction {
        /// The control planes that join.
        nodes: Vec<String>,
        /// The state before they join, or why nothing can be predicted.
        #[serde(rename = "before")]
        preconditions: Collected<JoinPreconditions>,
    },
    /// The step has ended.
    #[serde(rename = "step")]
    StepEnded {
        /// How it ended, before anything was judged.
        outcome: Outcome,
        /// How many nodes failed to join, if that is the only reason why the step failed.
        failed_joins: Option<usize>,
        /// The errors that the step's error consists of; empty in events of joinder 0.2.0 and older.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        failures: Vec<StepFailure>,
        /// Version of Kubernetes in the nodes, for `when` and `knownBad`; `None` without Kubernetes.
        kubernetes: Option<String>,
        /// Version of etcd in the nodes; `None` if it is not known, and in events of joinder 0.2.0 and older.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        etcd: Option<String>,
        /// What happens from this time on belongs to the task.
        began: Stamp,
        ended: Stamp,
    },
    /// What happens up to this time belongs to the task. Not published if the run was stopped, and then nothing is judged.
    Window {
        /// The only expectation that this applies to; `None` for all others.
        #[serde(rename = "only")]
        only_for: Option<CheckId>,
        #[serde(rename = "to")]
        end: Stamp,
    },
    /// `members`, and what failed joins left behind.
    Members {
        /// The list of the first voter that answered, or why none did.
        members: Collected<Vec<Member>>,
    },
    /// `members` with `on`.
    MembersOnNodes {
        /// The list of each selected node, or why it gave none; by the node's name.
        lists: BTreeMap<String, Collected<Vec<Member>>>,
    },
    /// `nodes`.
    Nodes {
        /// The Node objects, or why they could not be listed.
        nodes: Collected<NodeReadiness>,
        /// Time since the end of the step.
        #[serde(rename = "after")]
        elapsed: Duration,
    },
    /// `state`.
    State { facts: ClusterFacts },
    /// `changes`.
    BeforeStep { snapshot: Snapshot },
    /// `changes`.
    AfterStep { snapshot: Snapshot },
    /// `progress`: a new Deployment.
    Deployment {
        /// Whether it is available; the reason if not.
        available: Collected<()>,
        /// Time since it was created.
        #[serde(rename = "after")]
        elapsed: Duration,
    },
    /// `logs`: where a text was searched for.
    Log {
        /// `kubeadm`, `kubelet`, `etcd`, …
        component: String,
        text: String,
        /// Nodes whose log contains it.
        nodes: Vec<String>,
        /// Nodes whose log could not be read, each with the reason.
        #[serde(rename = "unread")]
        unreadable: Vec<String>,
        /// Whether the component has not run on any node, so that there was no log to search.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        never_ran: bool,
    },
    /// `lostWrites` and `staleReads`.
    #[serde(rename = "kept")]
    FinalRead {
        /// What etcd holds of everything joinder's clients wrote, or why it could not be read.
        #[serde(rename = "kept")]
        read: Collected<FinalRead>,
    },
}

/// The names of the Node objects that an API server lists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReadiness {
    pub ready: Vec<String>,
    #[serde(rename = "waiting")]
    pub not_ready: Vec<String>,
}
