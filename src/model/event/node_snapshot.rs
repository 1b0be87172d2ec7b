//! What `joinder explain --live` finds on one node, and `--save` writes. `cause` draws the conclusions.

use serde::{Deserialize, Serialize};

use super::failure::{ConnectionResult, NodeFacts};
use super::{Collected, Member, MemberStatus};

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
}

/// How far kubeadm has set up the kubelet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setup {
    NotConfigured,
    /// Only a join configures the kubelet before it has credentials.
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
        self.etcd.as_ref().map_or(&[], |etcd| &etcd.members)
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
