//! What is known of a cluster before a join.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::error::{UnknownLearnerLimit, Unpredictable};
use super::prediction::Prediction;
use super::predictor::predict_joins;
use crate::event::upstream::etcd::{self, Alarm};
use crate::event::{
    ExistingMembership, JoinPreconditions, JoinTimeouts, Member, MemberId, MemberStatus,
};
use crate::kubeadm::version_rules::{HealthCheck, VersionRules};
use crate::state::ObservedSince;
use crate::sys::clock::Stamp;

/// What is known of a cluster at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Situation {
    /// The version of the kubeadm that would join, `v1.36.3`.
    pub kubeadm: String,
    /// From a linearizable read; if that failed, the newest list that any member holds.
    pub members: Vec<Member>,
    /// Why the linearizable read failed.
    pub member_list_error: Option<String>,
    pub nodes: Vec<ControlPlaneProbe>,
    pub now: Stamp,
}

/// What is known of one control plane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlPlaneProbe {
    pub name: String,
    /// `None` if its container does not run.
    pub address: Option<Ipv4Addr>,
    pub reply: MemberReply,
    /// Its etcd's `--max-learners`, 1 by default.
    pub max_learners: Result<usize, UnknownLearnerLimit>,
    pub kubeadm_runs: bool,
    /// The last answer of its member, however old.
    pub last_status: Option<MemberStatus>,
    /// Since when its member has been connected to each peer; `None` if its metrics were not read.
    pub connections: Option<BTreeMap<MemberId, ObservedSince>>,
    /// Does its member lack the metric that shows its connections?
    pub lacks_peer_metric: bool,
}

impl ControlPlaneProbe {
    /// Its member's status, if that is this member.
    fn status_of(&self, member: &Member) -> Option<&MemberStatus> {
        match &self.reply {
            MemberReply::Status(status) if status.id == member.id => Some(status),
            _ => None,
        }
    }

    fn has_address_of(&self, member: &Member) -> bool {
        self.address
            .is_some_and(|address| member.has_address(address))
    }

    fn has_name_of(&self, member: &Member) -> bool {
        member.has_started() && self.name == member.name
    }
}

/// What a node's member answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberReply {
    Status(Box<MemberStatus>),
    /// It did not answer, for this reason.
    NoAnswer(String),
    /// It could not be asked, for this reason.
    NotAsked(String),
}

pub(super) struct AnsweringVoter<'a> {
    pub(super) member: &'a Member,
    pub(super) node: &'a ControlPlaneProbe,
    pub(super) status: &'a MemberStatus,
}

impl AnsweringVoter<'_> {
    fn max_learners(&self) -> Result<usize, UnknownLearnerLimit> {
        match etcd::EtcdRules::for_version(&self.status.version) {
            Ok(rules) if !rules.has_max_learners_flag() => Ok(etcd::DEFAULT_MAX_LEARNERS),
            _ => self.node.max_learners.clone(),
        }
    }
}

/// What earlier joins have left in the member list.
struct Leftovers {
    /// Of the joining node.
    membership: ExistingMembership,
    /// Learners of other nodes, which nobody will promote.
    stale_learners: usize,
}

impl Situation {
    pub(super) fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| !member.is_learner)
    }

    /// kubeadm's client asks only these.
    pub(super) fn started_voters(&self) -> impl Iterator<Item = &Member> {
        self.voters().filter(|voter| voter.has_started())
    }

    pub(super) fn answering_voters(&self) -> impl Iterator<Item = AnsweringVoter<'_>> {
        self.voters().filter_map(|member| {
            let node = self.node_of(member)?;
            let status = node.status_of(member)?;
            Some(AnsweringVoter {
                member,
                node,
                status,
            })
        })
    }

    /// The node that a member runs on: by id, or else by address, or else by name.
    pub(super) fn node_of(&self, member: &Member) -> Option<&ControlPlaneProbe> {
        let by_id = self
            .nodes
            .iter()
            .find(|node| node.status_of(member).is_some());
        let by_address = self.nodes.iter().find(|node| node.has_address_of(member));
        let by_name = self.nodes.iter().find(|node| node.has_name_of(member));

        by_id.or(by_address).or(by_name)
    }

    /// What a member answers; `None` if it has no node, or its node has another member.
    pub(super) fn reply_of(&self, member: &Member) -> Option<&MemberReply> {
        match &self.node_of(member)?.reply {
            MemberReply::Status(status) if status.id != member.id => None,
            reply => Some(reply),
        }
    }

    /// The errors that voters report.
    pub(super) fn errors(&self) -> impl Iterator<Item = &String> {
        self.answering_voters()
            .flat_map(|voter| &voter.status.errors)
    }

    /// How kubeadm judges etcd's health; both ways if its version is not known.
    pub(super) fn possible_health_checks(&self) -> Vec<HealthCheck> {
        match VersionRules::for_version(&self.kubeadm) {
            Ok(policy) => vec![policy.etcd_health_check()],
            Err(_) => vec![HealthCheck::Each, HealthCheck::Majority],
        }
    }

    /// How many learners etcd takes. Each member judges by its own flag, so the lowest one decides.
    pub(super) fn max_learners(&self) -> Result<usize, UnknownLearnerLimit> {
        let mut limits = Vec::new();
        for voter in self.answering_voters() {
            limits.push(voter.max_learners()?);
        }
        limits
            .into_iter()
            .min()
            .ok_or(UnknownLearnerLimit::NoVoterAnswers)
    }

    /// How the joins of these nodes will end, in parallel or one after the other.
    pub fn predict(
        &self,
        joining: Vec<String>,
        in_parallel: bool,
        timeouts: JoinTimeouts,
    ) -> Result<Prediction, Unpredictable> {
        let preconditions = self.preconditions(&joining, in_parallel, timeouts)?;
        predict_joins(joining, preconditions)
    }

    /// The facts that decide how the joins of these nodes end.
    pub(super) fn preconditions(
        &self,
        joining: &[String],
        in_parallel: bool,
        timeouts: JoinTimeouts,
    ) -> Result<JoinPreconditions, Unpredictable> {
        let voters = self.voters().count();
        let down = self.count_voters_down()?;
        self.check_member_list_fits_quorum(voters, down)?;

        let etcd = self.common_etcd_version()?;
        if let Some(alarm) = self.find_alarm(Alarm::Corrupt) {
            return Err(Unpredictable::CorruptAlarm(alarm.clone()));
        }

        let leftovers = self.find_leftovers(joining)?;
        let learner_limit = match leftovers.stale_learners {
            0 => etcd::DEFAULT_MAX_LEARNERS,
            _ => self.max_learners()?,
        };

        Ok(JoinPreconditions {
            kubeadm_version: self.kubeadm.clone(),
            etcd_version: etcd,
            voters,
            down_voters: down,
            stale_learners: leftovers.stale_learners,
            max_learners: learner_limit,
            membership: leftovers.membership,
            has_nospace_alarm: self.find_alarm(Alarm::NoSpace).is_some(),
            joiners: joining.len(),
            in_parallel,
            timeouts,
        })
    }

    fn count_voters_down(&self) -> Result<usize, Unpredictable> {
        let mut down = 0;
        for voter in self.voters() {
            match self.reply_of(voter) {
                Some(MemberReply::Status(_)) => {}
                Some(MemberReply::NoAnswer(_)) | None => down += 1,
                Some(MemberReply::NotAsked(reason)) => {
                    return Err(Unpredictable::VoterNotAsked {
                        voter: voter.label(),
                        reason: reason.clone(),
                    });
                }
            }
        }
        Ok(down)
    }

    /// The member list must be readable exactly if most voters answer.
    fn check_member_list_fits_quorum(
        &self,
        voters: usize,
        down: usize,
    ) -> Result<(), Unpredictable> {
        if voters == 0 {
            return Err(Unpredictable::NoVoters);
        }

        let has_quorum = voters - down >= etcd::quorum(voters);
        match &self.member_list_error {
            Some(error) if has_quorum => Err(Unpredictable::QuorumWithoutMemberList(error.clone())),
            None if !has_quorum => Err(Unpredictable::MemberListWithoutQuorum),
            _ => Ok(()),
        }
    }

    fn common_etcd_version(&self) -> Result<String, Unpredictable> {
        let mut versions: BTreeSet<String> = self
            .answering_voters()
            .map(|voter| voter.status.version.clone())
            .collect();

        if versions.len() > 1 {
            return Err(Unpredictable::SeveralEtcdVersions(
                versions.into_iter().collect(),
            ));
        }
        versions.pop_first().ok_or(Unpredictable::NoEtcdVersion)
    }

    /// The error with which a voter reports this alarm.
    fn find_alarm(&self, alarm: Alarm) -> Option<&String> {
        self.errors()
            .find(|error| Alarm::parse(error) == Some(alarm))
    }

    fn find_leftovers(&self, joining: &[String]) -> Result<Leftovers, Unpredictable> {
        let mut leftovers = Leftovers {
            membership: ExistingMembership::Nothing,
            stale_learners: 0,
        };

        for member in &self.members {
            match self.node_of(member) {
                Some(node) if joining.contains(&node.name) => {
                    if joining.len() > 1 {
                        return Err(Unpredictable::JoinerIsMember {
                            member: Some(member.label()),
                        });
                    }
                    leftovers.membership = self.old_membership(member, node);
                }
                Some(node) if member.is_learner && node.kubeadm_runs => {
                    return Err(Unpredictable::OtherJoinRunning {
                        member: member.label(),
                    });
                }
                _ if member.is_learner => leftovers.stale_learners += 1,
                _ => {}
            }
        }
        Ok(leftovers)
    }

    /// What an earlier join of this node has left in the member list.
    fn old_membership(&self, member: &Member, node: &ControlPlaneProbe) -> ExistingMembership {
        if member.is_learner && !member.has_started() {
            return ExistingMembership::Unstarted;
        }

        let last_status = node
            .last_status
            .as_ref()
            .filter(|status| status.id == member.id);
        ExistingMembership::Wiped {
            is_learner: member.is_learner,
            followed_leader: last_status.and_then(|status| self.is_of_current_term(status)),
            in_sync: last_status.and_then(|status| self.is_in_sync(status)),
        }
    }

    /// `None` if no voter answers.
    fn is_of_current_term(&self, status: &MemberStatus) -> Option<bool> {
        let current_term = self
            .answering_voters()
            .map(|voter| voter.status.term)
            .max()?;
        Some(status.term == current_term)
    }

    /// Would etcd promote a learner with this status? `None` if that is not certain.
    fn is_in_sync(&self, status: &MemberStatus) -> Option<bool> {
        let leader_index = self
            .answering_voters()
            .map(|voter| voter.status.raft_index)
            .max()?;
        if !etcd::is_in_sync(status.raft_index, leader_index) {
            return Some(false);
        }

        // just above etcd's limit, it depends on what is written until kubeadm asks for the promotion
        let has_margin = status.raft_index * 100 >= leader_index * 95;
        has_margin.then_some(true)
    }
}
