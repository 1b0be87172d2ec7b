//! Why a cluster cannot be created as requested.

use thiserror::Error;

use super::pod_subnet::PodSubnetError;
use joinder_model::workflow::{KeyPath, SelectorTerm};

/// Why a cluster cannot be created as requested.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{problem}")]
pub struct TopologyError {
    /// The wrong value in a workflow.
    pub path: KeyPath,
    problem: TopologyProblem,
}

impl From<TopologyProblem> for TopologyError {
    fn from(problem: TopologyProblem) -> Self {
        Self {
            path: problem.path(),
            problem,
        }
    }
}

#[derive(Debug, Error, PartialEq, Eq)]
pub(crate) enum TopologyProblem {
    #[error("controlPlanes: a cluster needs at least 1 control-plane node")]
    NoControlPlane,
    #[error("etcd.members: etcd needs at least 1 member")]
    NoMember,
    #[error("etcd.nodes: {members} members need {members} nodes, but there are only {nodes}")]
    TooFewEtcdNodes { members: u8, nodes: u8 },
    #[error("{count} nodes do not fit into one cluster: at most {max}")]
    TooManyNodes {
        count: u16,
        max: u16,
        is_etcd_only: bool,
    },
    #[error(
        "the cluster name {name:?} {flaw}: it becomes part of host names, so use lower-case letters, digits and '-', with a letter or digit at both ends"
    )]
    InvalidName { name: String, flaw: NameFlaw },
    #[error(
        "the cluster name {name:?} has {} characters, at most {max_length} fit: node {node:?} would be longer than a host name may be ({max_host_name_length})",
        .name.len()
    )]
    NameTooLong {
        name: String,
        max_length: usize,
        node: String,
        max_host_name_length: usize,
    },
    #[error("subnet: {0:?} is not a private /24 such as 10.213.7.0/24")]
    InvalidSubnet(String),
    /// The entry of `versions` with this index is wrong.
    #[error("versions: {problem}")]
    NodeVersion {
        index: usize,
        problem: NodeVersionProblem,
    },
    #[error(transparent)]
    PodSubnet(PodSubnetError),
}

impl TopologyProblem {
    /// The key in the workflow that the error message points to.
    fn path(&self) -> KeyPath {
        let cluster = KeyPath::default().key("cluster");
        match self {
            Self::NoMember
            | Self::TooFewEtcdNodes { .. }
            | Self::TooManyNodes {
                is_etcd_only: true, ..
            } => cluster.key("etcd"),
            Self::NoControlPlane | Self::TooManyNodes { .. } => cluster.key("controlPlanes"),
            Self::InvalidName { .. } | Self::NameTooLong { .. } => cluster.key("name"),
            Self::InvalidSubnet(_) => cluster.key("subnet"),
            Self::NodeVersion { index, .. } => cluster.key("versions").index(*index),
            Self::PodSubnet(_) => cluster.key("kubeadm"),
        }
    }
}

#[derive(Debug, Error, PartialEq, Eq)]
pub(crate) enum NameFlaw {
    #[error("is empty")]
    Empty,
    #[error("holds {0:?}")]
    InvalidCharacter(char),
    #[error("begins or ends with '-'")]
    DashAtEnd,
}

#[derive(Debug, Error, PartialEq, Eq)]
pub(crate) enum NodeVersionProblem {
    #[error(
        "{0:?} is not a Kubernetes version; write it as in v1.35.4, or v1.35 for any patch version"
    )]
    InvalidVersion(String),
    #[error("{0} is known only when etcd runs; name the nodes instead")]
    DependsOnEtcd(SelectorTerm),
    #[error("{node} is etcd alone: there is no Kubernetes on it")]
    EtcdNode { node: String },
    #[error("{node} always has the cluster's version; set that with `kubernetes`")]
    FirstNode { node: String },
    #[error("{node} has two versions, {version} and {earlier}")]
    TwoVersions {
        node: String,
        version: String,
        earlier: String,
    },
    #[error("{selector} selects no node of this cluster")]
    NoNode { selector: String },
}
