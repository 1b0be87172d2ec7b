//! The only situations in which joinder prints a reset, a removal or a move of data. Each needs facts that prove it.

use std::collections::BTreeSet;
use std::net::IpAddr;

use thiserror::Error;

use super::attempt::{Attempt, Command, Phase};
use super::catalog::Removal;
use super::fact::FactKind;
use super::join_state::{JoinState, find_own_learner, has_caught_up, was_configured_recently};
use joinder_model::event::failure::Program;
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember};

/// Everything that a destructive step may rest on.
#[derive(Clone, Copy)]
pub(super) struct Grounds<'a> {
    pub(super) snapshot: &'a NodeSnapshot,
    /// Each of them can veto, however old it is.
    pub(super) others: &'a [NodeSnapshot],
    /// What the proven causes have found in the way.
    pub(super) removals: &'a [Removal],
    pub(super) text: PastedText<'a>,
}

/// What pasted text shows, apart from the output that is certainly another node's.
#[derive(Clone, Copy, Default)]
pub(super) struct PastedText<'a> {
    pub(super) attempt: Option<&'a Attempt>,
    /// Whether a prompt, a prefix or kubeadm itself names the inspected node as that of the attempt.
    pub(super) names_node: bool,
    /// Whether the last command that has ended has succeeded.
    pub(super) ends_with_success: bool,
    /// The directory that a preflight check has found not empty.
    pub(super) data_dir: Option<&'a str>,
    /// The Ready Node at which a join has ended.
    pub(super) taken_name: Option<&'a str>,
    /// The addresses at which `etcdctl endpoint health` has found a working voter.
    pub(super) healthy_addresses: &'a [IpAddr],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Situation<'a> {
    /// A join has begun, and the cluster has never admitted the node.
    NeverAdmitted,
    /// The output shows a join that failed after an older kubeadm had let the kubelet register. The node has no working member.
    AdmittedWithoutMember,
    /// A join has ended at a Ready Node with this machine's name, and no kubelet runs here.
    StoppedByOwnName,
    /// The preflight check of a join has found data in this directory, and no etcd is installed that could use it.
    OldDataBeforeJoin(&'a str),
}

/// What could not be ruled out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub(super) enum Refusal {
    #[error("it has the only voter of etcd")]
    OnlyVoter,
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
    #[error("the facts of another node show other members of etcd")]
    OtherNodeDisagrees,
    #[error("the text shows a success, an upgrade or a healthy member that its facts do not")]
    TextDisagrees,
    #[error("its files are more than a week old, or of unknown age, so it may have worked since")]
    FilesOld,
    #[error("the output may be that of another of these nodes")]
    OutputOfUnknownNode,
    #[error("etcd's member list could not be read")]
    MembersUnread,
    #[error("not all of its facts could be read")]
    FactsUnread,
    #[error("it is not clear which member of etcd is its own")]
    OwnMemberUnclear,
    #[error("too few other members of etcd are healthy")]
    QuorumAtRisk,
    #[error("an etcd that kubeadm does not manage may need its files or pods")]
    ForeignEtcd,
}

impl<'a> Grounds<'a> {
    pub(super) fn find_situation(&self) -> Result<Situation<'a>, Refusal> {
        let situation = self.identify()?;
        if self
            .others
            .iter()
            .any(|other| self.is_contradicted_by(other))
        {
            return Err(Refusal::OtherNodeDisagrees);
        }
        if self.is_contradicted_by_text() {
            return Err(Refusal::TextDisagrees);
        }
        if self.snapshot.is_outdated() {
            return Err(Refusal::FactsOutdated);
        }
        Ok(situation)
    }

    fn identify(&self) -> Result<Situation<'a>, Refusal> {
        let snapshot = self.snapshot;
        let mut voters = snapshot
            .members()
            .iter()
            .filter(|probed| !probed.member.is_learner);
        if voters
            .next()
            .is_some_and(|voter| snapshot.is_own(&voter.member))
            && voters.next().is_none()
        {
            return Err(Refusal::OnlyVoter);
        }

        match JoinState::of(snapshot) {
            JoinState::Running => Err(Refusal::KubeadmRuns),
            JoinState::Completed => Err(Refusal::HasJoined),
            _ if self.is_command(Command::Init) => Err(Refusal::MayBeRestored),
            JoinState::Unknown => Err(Refusal::NoUnfinishedJoin),
            // The files of joinder 0.4 lack it too.
            _ if snapshot.installation.is_none() => Err(Refusal::FactsUnread),
            JoinState::NotBegun => self.identify_before_join(),
            JoinState::Unfinished if snapshot.has_been_admitted() => {
                self.identify_on_admitted_node()
            }
            JoinState::Unfinished if !was_configured_recently(snapshot) => Err(Refusal::FilesOld),
            JoinState::Unfinished if self.is_stopped_by_own_name() => {
                Ok(Situation::StoppedByOwnName)
            }
            JoinState::Unfinished => Ok(Situation::NeverAdmitted),
        }
    }

    fn identify_before_join(&self) -> Result<Situation<'a>, Refusal> {
        if self.is_stopped_by_own_name() {
            return Ok(Situation::StoppedByOwnName);
        }
        let data_dir = self.text.data_dir.ok_or(Refusal::NoUnfinishedJoin)?;
        if !self.is_command(Command::Join) {
            return Err(Refusal::MayBeRestored);
        }

        let is_joined = |other| JoinState::of(other) == JoinState::Completed;
        if !self.text.names_node && !self.others.iter().all(is_joined) {
            return Err(Refusal::OutputOfUnknownNode);
        }
        // A cluster with an unhealthy voter may have to be restored from this data.
        if self
            .others
            .iter()
            .flat_map(NodeSnapshot::members)
            .any(|probed| !probed.member.is_learner && !probed.is_healthy())
        {
            return Err(Refusal::QuorumAtRisk);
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

    /// The text may be newer than the facts.
    fn is_contradicted_by_text(&self) -> bool {
        let has_recovered = |probed: &ProbedMember| {
            let mut addresses = probed.member.peer_addresses();
            (probed.member.is_learner || !probed.is_healthy())
                && addresses.any(|address| self.text.healthy_addresses.contains(&address))
        };
        self.text.ends_with_success
            || self.is_command(Command::Upgrade)
            || self.snapshot.members().iter().any(has_recovered)
    }

    /// Whether the other node lists other members, or has one on this node, of which this node knows nothing.
    fn is_contradicted_by(&self, other: &NodeSnapshot) -> bool {
        let roles = |snapshot: &NodeSnapshot| {
            let members = snapshot.members().iter().map(|probed| &probed.member);
            members
                .map(|member| (member.id, member.is_learner))
                .collect::<BTreeSet<_>>()
        };
        match (self.snapshot.members(), other.members()) {
            (_, []) => false,
            ([], members) => members
                .iter()
                .any(|probed| self.snapshot.facts.has_member(&probed.member)),
            _ => roles(self.snapshot) != roles(other),
        }
    }
}
