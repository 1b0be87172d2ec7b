//! Whether the snapshot of a node proves that its join has not finished.

use std::time::Duration;

use joinder_model::event::failure::{Listener, Program};
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember, Setup};

/// On a node that the cluster has admitted, older files are not those of a failed join.
const MAX_AGE_OF_FAILED_JOIN: Duration = Duration::from_hours(7 * 24);

/// etcd promotes a learner that has this much of the leader's log.
const CAUGHT_UP_PERCENT: u64 = 90;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinState {
    /// There is no manifest, and the kubelet is not configured.
    NotBegun,
    Running,
    Unfinished,
    /// The cluster has admitted the node, and etcd its member if it needs one.
    Completed,
    Unknown,
}

impl JoinState {
    pub(crate) fn of(snapshot: &NodeSnapshot) -> Self {
        if snapshot.facts.runs_kubeadm {
            return Self::Running;
        }
        if let Some(learner) = find_own_learner(snapshot) {
            // An upgrade of etcd can turn the voter of a working node into a learner, and people replace members by hand.
            let is_working =
                snapshot.has_been_admitted() && has_caught_up(learner, snapshot) == Some(true);
            return if is_working {
                Self::Completed
            } else {
                Self::Unfinished
            };
        }
        let Some(installation) = &snapshot.installation else {
            return if snapshot.setup == Setup::Complete {
                Self::Completed
            } else {
                Self::Unknown
            };
        };

        let has_manifest = snapshot.has_api_server || snapshot.etcd.is_some();
        let is_untouched = snapshot.setup == Setup::NotConfigured
            && !has_manifest
            && !installation.has_been_admitted;
        if is_untouched && !snapshot.may_have_process(Program::Kubelet) {
            return Self::NotBegun;
        }

        if was_configured_recently(snapshot) && has_never_got_member(snapshot) {
            return Self::Unfinished;
        }
        if installation.has_been_admitted {
            return Self::Completed;
        }

        match snapshot.setup {
            Setup::Complete => Self::Completed,
            Setup::WithoutCredentials => Self::Unfinished,
            Setup::NotConfigured if is_idle_next_to_cluster(snapshot) => Self::Unfinished,
            Setup::NotConfigured => Self::Unknown,
        }
    }
}

pub(crate) fn was_configured_recently(snapshot: &NodeSnapshot) -> bool {
    let installation = snapshot.installation.as_ref();
    let configured_at = installation.and_then(|installation| installation.configured_at);
    configured_at.is_some_and(|time| {
        snapshot.facts.clock.duration_since(time).unsigned_abs() < MAX_AGE_OF_FAILED_JOIN
    })
}

pub(crate) fn find_own_learner(snapshot: &NodeSnapshot) -> Option<&ProbedMember> {
    let mut members = snapshot.members().iter();
    members
        .find(|probed| snapshot.is_own(&probed.member))
        .filter(|probed| probed.member.is_learner)
}

/// Whether etcd would promote the learner. `None` if it has started, and its log or the leader's is not known.
pub(crate) fn has_caught_up(learner: &ProbedMember, snapshot: &NodeSnapshot) -> Option<bool> {
    if !learner.member.has_started() {
        return Some(false);
    }
    let status = learner.status.as_ref().ok()?;
    let mut statuses = snapshot.members().iter().flat_map(|probed| &probed.status);
    let leader = statuses.find(|other| other.leader == Some(other.id))?;
    Some(
        status.raft_index.saturating_mul(100)
            >= leader.raft_index.saturating_mul(CAUGHT_UP_PERCENT),
    )
}

/// An older kubeadm lets the kubelet register before it adds the member.
fn has_never_got_member(snapshot: &NodeSnapshot) -> bool {
    let members = &snapshot.members_without_manifest;
    members.iter().any(ProbedMember::is_healthy)
        && !members
            .iter()
            .any(|probed| may_be_on_node(probed, snapshot))
        && !snapshot.may_have_process(Program::Etcd)
}

pub(crate) fn may_be_on_node(probed: &ProbedMember, snapshot: &NodeSnapshot) -> bool {
    let has_only_dns_name = probed.member.peer_addresses().next().is_none();
    snapshot.facts.has_member(&probed.member) || (has_only_dns_name && !probed.is_healthy())
}

/// Whether kubeadm has only written files, and something else serves the cluster.
fn is_idle_next_to_cluster(snapshot: &NodeSnapshot) -> bool {
    snapshot.etcd.is_none()
        && !snapshot.may_have_process(Program::ApiServer)
        && snapshot.facts.reaches(None, Listener::ApiServer)
}
