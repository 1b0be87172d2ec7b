//! What is known of a cluster before a join.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::prediction::Prediction;
use super::predictor::predict;
use super::unpredictable::{UnknownLearnerLimit, Unpredictable};
use crate::kubeadm::version_rules::{HealthCheck, VersionRules};
use joinder_model::event::upstream::etcd::{self, Alarm};
use joinder_model::event::{
    ExistingMembership, JoinPreconditions, JoinTimeouts, Member, MemberId, MemberStatus,
};
use joinder_model::state::ObservedSince;
use joinder_system::clock::Stamp;

/// etcd promotes a learner that has 90 % of the leader's log. From this percentage on, new writes will not push it below that limit.
const CERTAINLY_IN_SYNC_PERCENT: u64 = 95;

/// What is known of a cluster at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Situation {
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
pub(crate) struct ControlPlaneProbe {
    pub name: String,
    /// `None` if its container does not run.
    pub address: Option<IpAddr>,
    pub reply: MemberReply,
    /// Its etcd's `--max-learners`, 1 by default.
    pub max_learners: Result<usize, UnknownLearnerLimit>,
    pub is_kubeadm_running: bool,
    /// The last answer of its member, however old.
    pub last_status: Option<MemberStatus>,
    /// Since when its member has been connected to each peer; `None` if its metrics were not read.
    pub connections: Option<BTreeMap<MemberId, ObservedSince>>,
    /// Does its member lack the metric that shows its connections?
    pub lacks_peer_metric: bool,
}

impl ControlPlaneProbe {
    /// The status that this node's etcd has answered, if it has the id of `member`.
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
pub(crate) enum MemberReply {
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
    /// How many learners this voter accepts. Versions of etcd without `--max-learners` always have the default limit.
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

    pub(super) fn learners(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.is_learner)
    }

    /// Whether any voter that answers knows a leader.
    pub(super) fn has_leader(&self) -> bool {
        self.answering_voters()
            .any(|voter| voter.status.knows_leader())
    }

    pub(super) fn was_no_member_asked(&self) -> bool {
        self.nodes
            .iter()
            .all(|node| matches!(node.reply, MemberReply::NotAsked(_)))
    }

    /// Returns the voters that have started at least once. kubeadm's etcd client only asks these.
    pub(super) fn started_voters(&self) -> impl Iterator<Item = &Member> {
        self.voters().filter(|voter| voter.has_started())
    }

    /// The voters that have answered with their own status, each with its node and that status.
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

    /// The node that a member runs on: the one whose etcd answers with the member's id, or else the one with its address, or else the one
    /// with its name.
    pub(super) fn node_of(&self, member: &Member) -> Option<&ControlPlaneProbe> {
        let by_id = self
            .nodes
            .iter()
            .find(|node| node.status_of(member).is_some());
        let by_address = self.nodes.iter().find(|node| node.has_address_of(member));
        let by_name = self.nodes.iter().find(|node| node.has_name_of(member));

        by_id.or(by_address).or(by_name)
    }

    /// Returns the reply of the etcd on this member's node. Returns `None` if the member has no node, or if the etcd
    /// there has answered with another member's id.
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

    /// How the joining kubeadm judges etcd's health; `None` if its version is not known.
    pub(super) fn health_check(&self) -> Option<HealthCheck> {
        let rules = VersionRules::for_version(&self.kubeadm).ok()?;
        Some(rules.etcd_health_check())
    }

    /// Returns the checks of etcd's health that the joining kubeadm may make: one if its version is known, otherwise both.
    pub(super) fn possible_health_checks(&self) -> Vec<HealthCheck> {
        match self.health_check() {
            Some(check) => vec![check],
            None => vec![HealthCheck::Each, HealthCheck::Majority],
        }
    }

    /// How many learners etcd accepts. Each voter judges by its own `--max-learners`, so this is the lowest limit of those that answer.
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

    /// Predicts how the joins of these nodes will end, if they run in parallel or one after the other.
    pub(crate) fn predict(
        &self,
        joining: Vec<String>,
        in_parallel: bool,
        timeouts: JoinTimeouts,
    ) -> Result<Prediction, Unpredictable> {
        let preconditions = self.preconditions(&joining, in_parallel, timeouts)?;
        predict(joining, preconditions)
    }

    /// Reduces the observations of the cluster to the facts that decide how the joins of the nodes in `joining` end.
    ///
    /// # Errors
    /// If one of these facts is not known, the observations contradict each other, or no rule covers the situation.
    pub(super) fn preconditions(
        &self,
        joining: &[String],
        in_parallel: bool,
        timeouts: JoinTimeouts,
    ) -> Result<JoinPreconditions, Unpredictable> {
        let voters = self.voters().count();
        let down_voters = self.count_voters_down()?;
        self.check_member_list_fits_quorum(voters, down_voters)?;

        let etcd_version = self.common_etcd_version()?;
        if let Some(alarm) = self.find_alarm(Alarm::Corrupt) {
            return Err(Unpredictable::CorruptAlarm(alarm.clone()));
        }

        // Failed joins may have left members behind: one of the joining node itself, and "stale" learners of other nodes.
        let Leftovers {
            membership: membership_of_joiner,
            stale_learners,
        } = self.find_leftovers(joining)?;

        // The real limit may be unknown, and only matters if stale learners count against it.
        let max_learners = if stale_learners > 0 {
            self.max_learners()?
        } else {
            etcd::DEFAULT_MAX_LEARNERS
        };

        Ok(JoinPreconditions {
            kubeadm_version: self.kubeadm.clone(),
            etcd_version,
            voters,
            down_voters,
            stale_learners,
            max_learners,
            membership: membership_of_joiner,
            has_nospace_alarm: self.find_alarm(Alarm::NoSpace).is_some(),
            joiners: joining.len(),
            in_parallel,
            timeouts,
        })
    }

    /// Counts the voters that do not answer, or have no node.
    ///
    /// # Errors
    /// If a voter could not be asked, so that it is not known whether it is down.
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

    /// Checks that two observations agree: a linearizable member list can be read if, and only if, a quorum of the voters answers.
    fn check_member_list_fits_quorum(
        &self,
        voters: usize,
        down_voters: usize,
    ) -> Result<(), Unpredictable> {
        if voters == 0 {
            return Err(Unpredictable::NoVoters);
        }

        let has_quorum = voters - down_voters >= etcd::quorum(voters);
        if has_quorum && let Some(error) = &self.member_list_error {
            return Err(Unpredictable::QuorumWithoutMemberList(error.clone()));
        }

        let was_list_read = self.member_list_error.is_none();
        if was_list_read && !has_quorum {
            return Err(Unpredictable::MemberListWithoutQuorum);
        }
        Ok(())
    }

    /// The version of etcd that all answering voters run. It is an error if they differ, or no voter answers.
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

    /// Returns the error message with which a voter reports this alarm, or `None` if no voter reports it.
    fn find_alarm(&self, alarm: Alarm) -> Option<&String> {
        self.errors()
            .find(|error| Alarm::parse(error) == Some(alarm))
    }

    /// Finds what earlier joins have left in the member list: a member of a node in `joining`, and stale learners of
    /// other nodes. A learner is stale once its join has ended, because only that join would have promoted it to a
    /// voter.
    ///
    /// # Errors
    /// If one of several joining nodes is a member already, or another node's join is still running.
    fn find_leftovers(&self, joining: &[String]) -> Result<Leftovers, Unpredictable> {
        let mut leftovers = Leftovers {
            membership: ExistingMembership::Nothing,
            stale_learners: 0,
        };

        for member in &self.members {
            if let Some(node) = self.joining_node_of(member, joining) {
                // this fails if several nodes join, so `membership` always describes the only joining node
                check_joins_alone(member, joining)?;
                leftovers.membership = self.existing_membership(member, node);
            } else if member.is_learner {
                self.check_join_has_ended(member)?;
                leftovers.stale_learners += 1;
            }
        }
        Ok(leftovers)
    }

    /// The node of this member, if that node is among the `joining` ones.
    fn joining_node_of(&self, member: &Member, joining: &[String]) -> Option<&ControlPlaneProbe> {
        self.node_of(member)
            .filter(|node| joining.contains(&node.name))
    }

    /// Checks that no kubeadm runs on this learner's node, since that kubeadm could still promote the learner.
    fn check_join_has_ended(&self, learner: &Member) -> Result<(), Unpredictable> {
        if let Some(node) = self.node_of(learner)
            && node.is_kubeadm_running
        {
            return Err(Unpredictable::OtherJoinRunning {
                member: learner.label(),
            });
        }
        Ok(())
    }

    /// Describes the member that an earlier join of this node has left in etcd's list: a learner that never started, or
    /// a member whose data has been wiped since.
    fn existing_membership(&self, member: &Member, node: &ControlPlaneProbe) -> ExistingMembership {
        if member.is_learner && !member.has_started() {
            return ExistingMembership::Unstarted;
        }

        // A wiped member crashes if it has followed the current leader, and a learner is only promoted if it was in
        // sync. The last status before the wipe tells both.
        match &node.last_status {
            Some(status) if status.id == member.id => ExistingMembership::Wiped {
                is_learner: member.is_learner,
                followed_leader: self.has_followed_current_leader(status),
                in_sync: self.is_in_sync(status),
            },
            // no status of this member was ever observed, so both facts are unknown
            _ => ExistingMembership::Wiped {
                is_learner: member.is_learner,
                followed_leader: None,
                in_sync: None,
            },
        }
    }

    /// Returns whether a member was following the current leader when it reported this status, which is the case if the
    /// status has the current raft term. Returns `None` if no voter answers, so that the current term is not known.
    fn has_followed_current_leader(&self, status: &MemberStatus) -> Option<bool> {
        let current_term = self
            .answering_voters()
            .map(|voter| voter.status.term)
            .max()?;
        Some(status.term == current_term)
    }

    /// Whether etcd would promote a learner with this status: no below 90 % of the leader's log, and yes from 95 % on.
    /// Returns `None` in between, or if no voter answers.
    fn is_in_sync(&self, learner: &MemberStatus) -> Option<bool> {
        // no voter has a longer log than the leader
        let voter_log_lengths = self.answering_voters().map(|voter| voter.status.raft_index);
        let leader_log_length = voter_log_lengths.max()?;

        let reaches_90_percent = etcd::is_in_sync(learner.raft_index, leader_log_length);
        if !reaches_90_percent {
            return Some(false);
        }

        let has_safe_margin =
            learner.raft_index * 100 >= leader_log_length * CERTAINLY_IN_SYNC_PERCENT;
        if !has_safe_margin {
            // further writes may leave the learner behind before kubeadm asks for its promotion
            return None;
        }
        Some(true)
    }
}

/// The join of a node that is a `member` already can only be predicted if no other node joins with it.
fn check_joins_alone(member: &Member, joining: &[String]) -> Result<(), Unpredictable> {
    if joining.len() > 1 {
        return Err(Unpredictable::JoinerIsMember {
            member: Some(member.label()),
        });
    }
    Ok(())
}
