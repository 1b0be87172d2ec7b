//! The only situations in which joinder prints a reset, a removal or a move of data. Each needs facts that prove it.
//!
//! What can change until a step is pasted, such as etcd's quorum, is checked by the step itself: see `clean_up.rs`.

use std::collections::BTreeSet;

use thiserror::Error;

use crate::facts::fact::FactKind;
use crate::facts::join_state::{
    JoinState, find_own_learner, has_caught_up, was_configured_recently,
};
use crate::input::attempt::{Attempt, Command, Phase};
use crate::input::etcdctl::EtcdctlOutput;
use crate::input::line_origin::are_different_hosts;
use crate::knowledge::catalog::Removal;
use joinder_model::event::MemberId;
use joinder_model::event::failure::{Listener, Program};
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember};

/// Everything that a destructive step may rest on.
#[derive(Clone, Copy)]
pub(crate) struct Grounds<'a> {
    pub(crate) snapshot: &'a NodeSnapshot,
    /// Each of them can veto, however old it is.
    pub(crate) others: &'a [NodeSnapshot],
    /// What the proven causes have found in the way.
    pub(crate) removals: &'a [Removal],
    pub(crate) text: PastedText<'a>,
}

/// What pasted text shows, apart from the output that is certainly another node's.
#[derive(Clone, Copy, Default)]
pub(crate) struct PastedText<'a> {
    pub(crate) attempt: Option<&'a Attempt>,
    /// Whether a prompt, a prefix or kubeadm itself names the inspected node as that of the attempt.
    pub(crate) names_node: bool,
    /// Whether the last command that has ended has succeeded.
    pub(crate) ends_with_success: bool,
    /// The directory that a preflight check has found not empty.
    pub(crate) data_dir: Option<&'a str>,
    /// The Ready Node at which a join has ended.
    pub(crate) taken_name: Option<&'a str>,
    pub(crate) etcdctl: Option<&'a EtcdctlOutput>,
    /// The nodes that are Ready, or whose kubelet has registered.
    pub(crate) admitted_nodes: &'a [String],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Situation<'a> {
    /// A join has begun, and the cluster has never admitted the node.
    NeverAdmitted,
    /// The output shows a join that failed after an older kubeadm had let the kubelet register. The node has no working member.
    AdmittedWithoutMember,
    /// A join has ended at a Ready Node with this machine's name, and no kubelet runs here.
    StoppedByOwnName,
    /// The preflight check of a join has found data in this directory, and no etcd is installed that could use it.
    OldDataBeforeJoin(&'a str),
    /// An init has failed on a machine that had nothing of kubeadm, and its cluster has never admitted a node.
    FailedInit,
}

/// What could not be ruled out.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub(crate) enum Refusal {
    #[error("it has joined the cluster")]
    HasJoined,
    #[error("kubeadm still runs on it")]
    KubeadmRuns,
    #[error("nothing on it shows an unfinished join")]
    NoUnfinishedJoin,
    #[error(
        "it has worked as a node, and somebody may be replacing or restarting its member. If its join has failed, add the whole output, with the prompt"
    )]
    MayHaveWorked,
    #[error(
        "what it has before an init may be a restored cluster, or the only copy of an earlier cluster"
    )]
    MayBeRestored,
    #[error("its facts are more than an hour old, and it may have joined since")]
    FactsOutdated,
    #[error("its cluster has started, and may be in use")]
    ClusterHasStarted,
    #[error("the facts of {0} show other members of etcd")]
    OtherNodeDisagrees(String),
    #[error("etcd still has its old member {0}")]
    OldMemberListed(MemberId),
    #[error(
        "the text shows a success, an upgrade, a healthy member or a Ready Node that its saved facts do not"
    )]
    TextDisagrees,
    #[error("not all of its facts could be read")]
    FactsUnread,
    #[error("it is not clear which member of etcd is its own")]
    OwnMemberUnclear,
    #[error("it reaches no other healthy voter of etcd")]
    NoHealthyPeer,
    #[error("an etcd that kubeadm does not manage may need its files or pods")]
    ForeignEtcd,
}

impl<'a> Grounds<'a> {
    pub(crate) fn find_situation(&self) -> Result<Situation<'a>, Refusal> {
        let situation = self.identify()?;
        if let Some(refusal) = self.others.iter().find_map(|other| self.find_veto(other)) {
            return Err(refusal);
        }
        // Text can only be newer than facts that were saved.
        if self.snapshot.age.is_some() && self.is_contradicted_by_text(situation) {
            return Err(Refusal::TextDisagrees);
        }
        if self.snapshot.is_outdated() {
            return Err(Refusal::FactsOutdated);
        }
        Ok(situation)
    }

    fn identify(&self) -> Result<Situation<'a>, Refusal> {
        let snapshot = self.snapshot;
        let state = JoinState::of(snapshot);

        match state {
            JoinState::Running => Err(Refusal::KubeadmRuns),
            _ if self.is_command(Command::Init) => self.identify_after_init(state),
            JoinState::Completed => Err(Refusal::HasJoined),
            JoinState::Unknown => Err(Refusal::NoUnfinishedJoin),
            JoinState::NotBegun => self.identify_before_join(),
            JoinState::Unfinished if snapshot.has_been_admitted() => {
                self.identify_on_admitted_node()
            }
            JoinState::Unfinished if self.is_stopped_by_own_name() => {
                Ok(Situation::StoppedByOwnName)
            }
            JoinState::Unfinished => Ok(Situation::NeverAdmitted),
        }
    }

    /// An init writes the kubelet's credentials itself, so they do not show a cluster that has worked.
    fn identify_after_init(&self, state: JoinState) -> Result<Situation<'a>, Refusal> {
        let snapshot = self.snapshot;
        let mut members = snapshot.members().iter();
        let has_peers = members.any(|probed| !snapshot.is_own(&probed.member));
        let has_failed_on_new_machine = self.text.attempt.is_some_and(|attempt| {
            attempt.has_failed()
                && !attempt.facts.contains(&FactKind::UsedBefore)
                && was_configured_recently(snapshot)
        });
        if has_peers || state != JoinState::Completed || !has_failed_on_new_machine {
            return Err(Refusal::MayBeRestored);
        }

        let installation = snapshot.installation.as_ref();
        let is_admitted = installation.is_some_and(|installation| installation.has_been_admitted);
        let runs_api_server = snapshot
            .facts
            .reaches(Some(&snapshot.node), Listener::ApiServer);
        if is_admitted || runs_api_server {
            return Err(Refusal::ClusterHasStarted);
        }
        Ok(Situation::FailedInit)
    }

    fn identify_before_join(&self) -> Result<Situation<'a>, Refusal> {
        if self.is_stopped_by_own_name() {
            return Ok(Situation::StoppedByOwnName);
        }
        let data_dir = self.text.data_dir.ok_or(Refusal::NoUnfinishedJoin)?;
        if !self.is_command(Command::Join) {
            return Err(Refusal::MayBeRestored);
        }

        let installation = self.snapshot.installation.as_ref();
        let has_service = installation.is_none_or(|installation| installation.has_etcd_service);
        if has_service || self.snapshot.may_have_process(Program::Etcd) {
            return Err(Refusal::ForeignEtcd);
        }
        Ok(Situation::OldDataBeforeJoin(data_dir))
    }

    /// The age of its files proves nothing by itself, because an upgrade writes them again.
    fn identify_on_admitted_node(&self) -> Result<Situation<'a>, Refusal> {
        let attempt = self
            .text
            .attempt
            .filter(|_| self.text.names_node && self.is_command(Command::Join));
        let attempt = attempt.ok_or(Refusal::MayHaveWorked)?;

        let has_failed_late =
            attempt.has_failed() && attempt.last_phase() >= Some(Phase::KubeletStart);
        let has_no_working_member = find_own_learner(self.snapshot).is_none_or(|learner| {
            attempt.facts.contains(&FactKind::MemberAdded)
                && has_caught_up(learner, self.snapshot) == Some(false)
        });
        if has_failed_late && has_no_working_member && was_configured_recently(self.snapshot) {
            Ok(Situation::AdmittedWithoutMember)
        } else {
            Err(Refusal::MayHaveWorked)
        }
    }

    fn is_command(&self, command: Command) -> bool {
        self.text
            .attempt
            .is_some_and(|attempt| attempt.command == Some(command))
    }

    fn is_stopped_by_own_name(&self) -> bool {
        let mut installation = self.snapshot.installation.iter();
        installation.any(|own| self.text.taken_name == Some(&own.node_name))
            && !self.snapshot.may_have_process(Program::Kubelet)
    }

    fn is_contradicted_by_text(&self, situation: Situation<'_>) -> bool {
        // In the other situations, a Node with this name is no news.
        let is_unknown_to_cluster =
            matches!(situation, Situation::NeverAdmitted | Situation::FailedInit);

        self.text.ends_with_success
            || self.is_command(Command::Upgrade)
            || (is_unknown_to_cluster && self.text_shows_own_node())
            || self
                .snapshot
                .members()
                .iter()
                .any(|probed| self.text_shows_progress_of(probed))
    }

    fn text_shows_own_node(&self) -> bool {
        let installation = self.snapshot.installation.as_ref();
        let name = installation.map_or(&self.snapshot.node, |own| &own.node_name);
        let mut admitted_nodes = self.text.admitted_nodes.iter();
        admitted_nodes.any(|admitted| !are_different_hosts(Some(admitted), Some(name)))
    }

    /// Whether pasted output of etcdctl shows that a learner is a voter, or that a silent member is healthy.
    fn text_shows_progress_of(&self, probed: &ProbedMember) -> bool {
        let Some(etcdctl) = self.text.etcdctl else {
            return false;
        };
        let member = &probed.member;
        let mut addresses = member.peer_addresses();
        let is_healthy_voter =
            addresses.any(|address| etcdctl.healthy_addresses.contains(&address));

        if member.is_learner {
            is_healthy_voter || etcdctl.has_voter(member.id)
        } else {
            is_healthy_voter && !probed.is_healthy()
        }
    }

    /// The other node vetoes if it lists other members, or one on this node, of which this node knows nothing.
    fn find_veto(&self, other: &NodeSnapshot) -> Option<Refusal> {
        let roles = |snapshot: &NodeSnapshot| {
            let members = snapshot.members().iter().map(|probed| &probed.member);
            members
                .map(|member| (member.id, member.is_learner))
                .collect::<BTreeSet<_>>()
        };
        match (self.snapshot.members(), other.members()) {
            (_, []) => None,
            ([], members) => members
                .iter()
                .find(|probed| self.snapshot.facts.has_member(&probed.member))
                .map(|probed| Refusal::OldMemberListed(probed.member.id)),
            _ => (roles(self.snapshot) != roles(other))
                .then(|| Refusal::OtherNodeDisagrees(other.node.clone())),
        }
    }
}
