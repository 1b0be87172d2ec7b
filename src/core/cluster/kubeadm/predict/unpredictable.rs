//! Why joins cannot be predicted.

use thiserror::Error;

use crate::kubeadm::version_rules::VersionError;
use joinder_model::event::upstream::etcd::InvalidEtcdVersion;

/// Something is not known of the cluster, or no rule covers it.
#[derive(Debug, Error)]
pub enum Unpredictable {
    #[error(transparent)]
    InvalidKubeadmVersion(#[from] VersionError),
    #[error(transparent)]
    InvalidEtcdVersion(#[from] InvalidEtcdVersion),
    #[error("kubeadm {0} waits for its kubelet before etcd; predictions need 1.33 or newer")]
    KubeadmTooOld(String),
    #[error("member lists of etcd {0} need no quorum; predictions need 3.5 or newer")]
    EtcdTooOld(String),
    #[error("no voter reports its version of etcd")]
    NoEtcdVersion,
    #[error("voters run several versions of etcd: {}", .0.join(", "))]
    SeveralEtcdVersions(Vec<String>),

    #[error("{voter} could not be asked: {reason}")]
    VoterNotAsked { voter: String, reason: String },
    #[error("no member gives a member list")]
    NoVoters,
    #[error("most voters answer, but none gives a member list: {0}")]
    QuorumWithoutMemberList(String),
    #[error("etcd has a quorum, though most voters do not answer")]
    MemberListWithoutQuorum,
    #[error("no rule covers {0}")]
    CorruptAlarm(String),
    #[error(transparent)]
    LearnerLimit(#[from] UnknownLearnerLimit),

    #[error("no control-plane node joins")]
    NoJoiner,
    /// `member` is `None` if it is not known which one.
    #[error("several nodes are to join, but {} is a member of etcd already", .member.as_deref().unwrap_or("one"))]
    JoinerIsMember { member: Option<String> },
    #[error("{member} is a learner whose kubeadm is still running")]
    OtherJoinRunning { member: String },
    #[error("it is not known which leader the node's old member followed")]
    UnknownOldLeader,
    #[error("it is not known how far behind the node's old learner is")]
    UnknownOldProgress,
}

/// Why it is not known how many learners etcd accepts.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum UnknownLearnerLimit {
    #[error("no voter answers")]
    NoVoterAnswers,
    #[error("its container is {state}")]
    ContainerNotRunning { state: String },
    /// Has the agent's error.
    #[error("{0}")]
    QueryFailed(String),
    #[error("no etcd runs there")]
    NoEtcd,
    #[error("--max-learners is {0:?}")]
    InvalidFlag(String),
}
