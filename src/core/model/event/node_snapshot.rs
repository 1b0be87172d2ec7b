//! What `joinder explain --live` finds on one node, and `--save` writes. `cause` draws the conclusions.

use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::failure::{ConnectionResult, NodeFacts, ProcessState, Program};
use super::{Collected, Member, MemberStatus};

/// After this time, the node may have joined.
const MAX_AGE: Duration = Duration::from_hours(1);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeSnapshot {
    /// Its host name.
    pub node: String,
    pub setup: Setup,
    /// `None` if it has no manifest of etcd.
    pub etcd: Option<StackedEtcd>,
    /// Whether it has a manifest of the API server.
    pub has_api_server: bool,
    pub facts: NodeFacts,
    /// What could not be read, each with the reason.
    pub unread: Vec<String>,
    /// `None` if it could not be read, and in files of joinder 0.4.
    #[serde(default)]
    pub installation: Option<Installation>,
    /// The members, if the node's join has ended before it wrote etcd's manifest.
    #[serde(default)]
    pub members_without_manifest: Vec<ProbedMember>,
    /// How old its file was when it was read; `None` if the node was inspected just now.
    #[serde(skip)]
    pub age: Option<Duration>,
}

/// What decides whether the node may be reset, and with which commands.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct Installation {
    /// The name of its Node.
    pub node_name: String,
    pub cri_socket: Option<String>,
    pub pki_dir: String,
    /// On the machine, not in the container. `None` without a manifest.
    pub etcd_data_dir: Option<String>,
    /// When kubeadm has last written the kubelet's flags, or else the API server's manifest.
    pub configured_at: Option<Timestamp>,
    /// Whether the kubelet has kept a client certificate or a pod that it got from an API server.
    pub has_been_admitted: bool,
    /// `HOST:PORT` in the kubelet's kubeconfig.
    pub kubelet_server: Option<String>,
    pub kubelet_certificate_expiry: Option<Timestamp>,
    /// Whether the API server uses any etcd but the one on its loopback address.
    pub uses_external_etcd: bool,
    pub has_etcd_service: bool,
    /// Whether an etcd without a manifest runs in a pod, or may use files in `/etc/kubernetes`.
    pub has_dependent_etcd: bool,
}

/// How far kubeadm has set up the kubelet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setup {
    NotConfigured,
    /// A join has not finished, or the credentials were deleted later.
    WithoutCredentials,
    Complete,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StackedEtcd {
    /// The name of the node's member in its manifest.
    pub name: String,
    pub quota_bytes: u64,
    /// Empty if no member has given its list.
    pub members: Vec<ProbedMember>,
}

/// A member, as the inspected node reaches it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProbedMember {
    pub member: Member,
    pub status: Collected<MemberStatus>,
    pub client_port: ConnectionResult,
    pub peer_port: ConnectionResult,
}

impl ProbedMember {
    /// Whether it answers, and knows a leader.
    pub fn is_healthy(&self) -> bool {
        self.status.as_ref().is_ok_and(MemberStatus::knows_leader)
    }
}

impl NodeSnapshot {
    pub fn members(&self) -> &[ProbedMember] {
        self.etcd
            .as_ref()
            .map_or(&self.members_without_manifest, |etcd| &etcd.members)
    }

    pub fn has_process(&self, program: Program) -> bool {
        let component = self.facts.components.get(&program);
        component.is_some_and(|component| {
            matches!(
                component.state,
                Ok(ProcessState::Running | ProcessState::Suspended)
            )
        })
    }

    /// Also true if the state of the process could not be read.
    pub fn may_have_process(&self, program: Program) -> bool {
        let component = self.facts.components.get(&program);
        self.has_process(program) || component.is_some_and(|component| component.state.is_err())
    }

    pub fn is_outdated(&self) -> bool {
        self.age.is_some_and(|age| age > MAX_AGE)
    }

    /// Whether both were taken at about the same time.
    pub fn is_contemporary_with(&self, other: &Self) -> bool {
        self.facts
            .clock
            .duration_since(other.facts.clock)
            .unsigned_abs()
            <= MAX_AGE
    }

    /// Whether the cluster has ever accepted the node's kubelet.
    pub fn has_been_admitted(&self) -> bool {
        let installation = self.installation.as_ref();
        self.setup == Setup::Complete
            || installation.is_some_and(|installation| installation.has_been_admitted)
    }

    /// Whether etcd was not asked at all. Stored files only have the error's text, which names the unreadable file.
    pub fn lacks_etcd_credentials(&self) -> bool {
        let error = self.facts.etcd_status.as_ref().err();
        self.members().is_empty()
            && error.is_some_and(|error| error.0.contains(".key") || error.0.contains(".crt"))
    }

    /// The address alone does not tell, because a node can advertise that of another.
    pub fn is_own(&self, member: &Member) -> bool {
        let has_own_name = self
            .etcd
            .as_ref()
            .is_some_and(|etcd| etcd.name == member.name);
        // A peer URL with a DNS name does not show whose it is.
        let has_own_id = self
            .facts
            .etcd_status
            .as_ref()
            .is_ok_and(|status| status.id == member.id);
        has_own_id || (self.facts.has_member(member) && (has_own_name || !member.has_started()))
    }

    pub fn own_member(&self) -> Option<&Member> {
        let mut members = self.members().iter().map(|probed| &probed.member);
        members.find(|member| self.is_own(member))
    }
}
