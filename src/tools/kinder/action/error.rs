//! Why an action did not succeed.

use thiserror::Error;

use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::NodeError;
use joinder_cluster::{AbsentNode, ApiError, EtcdQueryError, InventoryError, PodSubnetError};
use joinder_steps::step::StepError;
use joinder_system::wait::WaitError;

pub(super) type Result<T, E = ActionError> = std::result::Result<T, E>;

#[derive(Debug, Error)]
pub enum ActionError {
    /// There is no such cluster, or it cannot be reached.
    #[error(transparent)]
    Inventory(#[from] InventoryError),
    /// kubeadm failed, or another part of a step.
    #[error(transparent)]
    Step(#[from] StepError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error(transparent)]
    Wait(#[from] WaitError),
    #[error("--config-patch: {0}")]
    PodSubnet(#[from] PodSubnetError),
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    SmokeTest(#[from] SmokeFailure),
    #[error("a control-plane node has joined, but differs from the first one\n  {}\nhint: if that is intended, add --skip-inspection", .0.join("\n  "))]
    NodesDiffer(Vec<String>),
    #[error("stopped")]
    Stopped,
    #[error("no control-plane node's API server is ready: {reason}")]
    NoApiServer { reason: ApiError },
    #[error(
        "no control-plane node's API server is ready: {reason}\nhint: is it initialised? `joinder do kubeadm-init --name {cluster}`"
    )]
    NotInitialized { cluster: String, reason: ApiError },
    #[error("cannot read the member list: {reason}")]
    MemberList { reason: EtcdQueryError },
    #[error("{node}: {command}: {failure}")]
    Command {
        node: String,
        command: String,
        failure: CommandFailure,
    },
}

impl ActionError {
    /// Returns whether the request itself was wrong, so that the action was not even attempted.
    pub fn is_bad_request(&self) -> bool {
        matches!(
            self,
            Self::Inventory(_) | Self::PodSubnet(_) | Self::Refused(_)
        )
    }
}

/// The action cannot be done on this cluster, or with these options.
#[derive(Debug, Error)]
pub enum Refusal {
    #[error("cluster {cluster:?} is etcd alone, without kubeadm")]
    EtcdOnly { cluster: String },
    #[error("no node {name:?} in cluster {cluster:?}; its nodes are {}", .nodes.join(", "))]
    UnknownNode {
        name: String,
        cluster: String,
        nodes: Vec<String>,
    },
    #[error("{0}")]
    AbsentNode(AbsentNode),
    #[error("{node}, so it cannot get a range of {subnet}; start it first")]
    AbsentNodeNeedsPodRange { node: AbsentNode, subnet: String },
    #[error("{node} is created by `kubeadm init` and cannot join")]
    FirstNodeCannotJoin { node: String },
    #[error("{path} is not on {node}: kubeadm init has not run there")]
    MissingCertificate { path: String, node: String },
    #[error("--upgrade-version is needed; use the version in the nodes' directory /kinder/upgrade")]
    NoUpgradeVersion,
    #[error("--upgrade-version {text:?} is no version such as v1.37.2: {cause}")]
    InvalidUpgradeVersion { text: String, cause: semver::Error },
    #[error("{node}:{file} says {actual}, and not {expected}")]
    OtherUpgradeVersion {
        node: String,
        file: String,
        actual: String,
        expected: String,
    },
    #[error(
        "{node} has no {file}, so it cannot be upgraded to {version}; docs/reference/kinder.md lists the files that an upgrade needs"
    )]
    NoUpgradeFiles {
        node: String,
        file: String,
        version: String,
    },
}

#[derive(Debug, Error)]
pub enum CommandFailure {
    #[error("stopped")]
    Stopped,
    #[error("it was killed")]
    Killed,
    #[error("exit code {0}")]
    ExitCode(i32),
}

#[derive(Debug, Error)]
pub enum SmokeFailure {
    #[error("the pod has no address: {output}")]
    NoAddress { output: String },
    #[error("the pod does not resolve {name}: {answer}")]
    NotResolved { name: &'static str, answer: String },
    #[error("the pod's log does not mention {name}: {log}")]
    QueryNotLogged { name: &'static str, log: String },
    #[error("a command in the pod does not print its version: {output}")]
    NoVersion { output: String },
}
