//! What is known apart from messages: from a member list, a configuration, or the nodes of a run.

use serde::Deserialize;

use crate::knowledge::template::PlaceholderValues;
use joinder_model::event::failure::{Program, SharedFlag};

/// The names by which the files in `causes/` refer to facts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FactKind {
    // From kubeadm's output.
    ConfigurationRead,
    /// The node had files, processes or a Node before the attempt.
    UsedBefore,
    JoinedBefore,
    MemberAdded,
    KubeletWasHealthy,
    ApiServerWasHealthy,

    // From etcd's members.
    /// A learner of another node, on which no kubeadm is known to run.
    AbandonedLearner,
    /// No learner, or only one whose node is still joining.
    NoAbandonedLearner,
    /// The member of the node on which kubeadm failed.
    OwnMember,
    /// That member has started, and is still a learner.
    OwnLearnerStarted,
    /// A learner that has caught up, on a node that the cluster has admitted.
    LearnerOfWorkingNode,
    UnstartedVoter,
    /// A voter that does not answer, while others do.
    VoterDown,
    /// The members that answer know no leader.
    NoLeader,
    /// A member knows no leader, although another one is the leader.
    MemberCutOff,
    /// The voters that gave no response work, as a pasted `etcdctl endpoint health` shows.
    MemberFoundHealthy,
    /// More than one member says that it is the leader of the same term.
    SeveralLeaders,
    /// A peer URL that leads each node to itself.
    LoopbackPeerUrl,
    /// A peer URL with the address that VirtualBox gives to every machine.
    NatPeerUrl,

    // From connections.
    PeerPortBlocked,
    ClientPortBlocked,
    /// Other nodes reach the endpoint.
    EndpointBlocked,
    /// The node has the endpoint's address, but no API server.
    EndpointHeldByNode,
    /// The same, and it is the address that the node advertises.
    EndpointIsOwnAddress,
    /// An API server runs, but no node reaches the endpoint.
    EndpointLeadsNowhere,
    /// The join has failed at the server that `cluster-info` names, which is not the endpoint.
    ClusterInfoNamesOtherServer,
    NoApiServer,

    // From the nodes.
    /// The failed node cannot have an etcd member.
    Worker,
    ForeignAdvertisedAddress,
    /// The same on a node that has joined.
    LostAddress,
    CertificateNotYetValid,
    CertificateExpired,
    CaExpired,
    EtcdCaDiffers,
    /// etcd's data folder had a member's data before kubeadm began.
    OldEtcdData,
    /// The node had kubeconfigs or manifests before kubeadm began.
    OldKubeadmFiles,
    KubeletStopped,
    KubeletCertificateExpired,
    /// The kubelet has had credentials, and they are gone.
    KubeletCredentialsLost,
    UnfinishedJoin,
    /// etcd, the API server or the kubelet has exited. No cause follows from that alone.
    ComponentExited,
    /// kubeadm has configured the kubelet, but it does not run.
    KubeletDown,
    /// etcd has a manifest, but does not answer as a voter.
    EtcdDown,
    /// The API server has a manifest but does not listen, or the kubelet has no credentials.
    NodeNotServing,
    EndpointDown,

    // From watching a run.
    /// The node had joined and was reset, and its Node was not seen to be deleted.
    NodeOutlivedReset,
    ResetTookQuorum,
    FailedJoinIgnored,

    // From a configuration.
    NoEndpoint,
    InvalidEndpoint,
    /// A flag of all etcd members has the name or the address of one.
    EtcdFlagOfOneNode,
    ApiServerFlagOfOneNode,
    /// The same for the kubelet, the scheduler or the controller manager.
    SettingOfOneNode,
    RemovedApiServerFlag,
    AnonymousAuthOff,
    SeveralLearnersAllowed,
    EtcdTooOld,
    AdvertisesEndpoint,
}

#[derive(Clone, Debug)]
pub struct Fact {
    pub kind: FactKind,
    /// What was seen, to be shown as evidence.
    pub description: String,
    pub(crate) values: PlaceholderValues,
}

impl Fact {
    pub fn new(kind: FactKind, description: impl Into<String>) -> Self {
        Self {
            kind,
            description: description.into(),
            values: PlaceholderValues::default(),
        }
    }

    pub fn of_shared_flag(kind: FactKind, component: &str, name: &str, value: &str) -> Self {
        Self::new(kind, format!("every {component} gets `--{name}={value}`")).with("flag", name)
    }

    /// Adds a value for `{name}` in the sentences and commands of a cause.
    pub fn with(mut self, name: &str, value: &(impl ToString + ?Sized)) -> Self {
        self.values.add(name, &value.to_string());
        self
    }
}

/// For a flag with the name or the address of one node.
impl From<&SharedFlag> for Fact {
    fn from(flag: &SharedFlag) -> Self {
        let (kind, component) = match flag.program {
            Program::Etcd => (FactKind::EtcdFlagOfOneNode, "etcd"),
            _ => (FactKind::ApiServerFlagOfOneNode, "API server"),
        };
        Self::of_shared_flag(kind, component, &flag.name, &flag.value)
    }
}
