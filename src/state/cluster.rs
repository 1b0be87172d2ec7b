//! The state of one cluster as shown by its events: members, leaders, measurements, clients and kubeadm.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::joins::Timeline;
use super::{Client, Faults, Held, History, Measures, NodeState, Silence};
use crate::event::{
    Collected, EtcdSample, Inspection, Member, MemberId, MemberStatus, Moment, Work,
};
use crate::sys::clock::Stamp;

/// The last answer of a member expires after this time: samples come at least once a second.
const FRESH: Duration = Duration::from_secs(5);

/// When something was first seen, how much earlier it may have happened, and the event that shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sight {
    /// When.
    pub at: Stamp,
    /// How much earlier it may have happened: time since that member's previous list, which did not show it.
    pub unsure: Duration,
    /// Number of the event.
    pub seq: u64,
}

/// The life of one etcd member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Life {
    /// Its name, once it has one.
    pub name: String,
    /// The name of its node's container, once that is known.
    pub node: Option<String>,
    /// When each moment was first seen on any member.
    pub moments: BTreeMap<Moment, Sight>,
}

impl Life {
    /// When a moment was first seen, if it was.
    pub fn sight(&self, moment: Moment) -> Option<Sight> {
        self.moments.get(&moment).copied()
    }

    /// Whether it belongs to this node.
    pub fn is_on(&self, node: &str) -> bool {
        self.node.as_deref() == Some(node)
    }

    /// When it became a voter.
    pub fn vote(&self) -> Option<Sight> {
        self.sight(Moment::Founded).or(self.sight(Moment::Promoted))
    }
}

/// The leader as one member reported it, from some time on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Led {
    /// When it was first seen.
    pub at: Stamp,
    /// Number of the event.
    pub seq: u64,
    /// The reporting member.
    pub member: MemberId,
    /// Its term.
    pub term: u64,
    /// The reported leader; 0 for none.
    pub leader: MemberId,
}

/// A leader and when its term began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderTerm {
    /// When it was first seen.
    pub from: Stamp,
    /// The leader according to the members that answer; 0 while none of them knows one.
    pub leader: MemberId,
    /// Its term.
    pub term: u64,
}

/// A member that was down on purpose: it, or its node, was killed, stopped, restarted or disconnected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Down {
    /// The node.
    pub node: String,
    /// When it was stopped.
    pub from: Stamp,
    /// When it was started again or left to recover; `None` while it is kept down.
    pub told_back: Option<Stamp>,
    /// When it answered again.
    pub back: Option<Stamp>,
    /// The task and the id of the fault that caused it.
    pub(super) fault: Option<(usize, String)>,
}

/// The state of one cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    /// The time that displayed times are relative to.
    pub(super) zero: Option<Stamp>,
    /// What its time limits are multiplied with.
    pub patience: u32,
    /// All members that were ever seen.
    pub lives: BTreeMap<MemberId, Life>,
    /// Resource usage, and how reliable the measurements were.
    pub measures: Measures,
    /// The leader as reported by each member; only changes are kept.
    pub leaders: Vec<Led>,
    /// The results of joinder's own clients.
    pub history: History,
    /// Members that the workflow took down, and when they were back.
    pub downs: Vec<Down>,
    /// The last state of each node.
    pub nodes: BTreeMap<String, NodeState>,
    /// When the last event came.
    pub now: Stamp,
    /// Number of joins that began; for etcd without Kubernetes, number of learners added, and number promoted.
    pub joins: usize,
    /// Whether any kubeadm has run. If not, this is etcd without Kubernetes, and the workflow starts members itself.
    pub has_kubeadm: bool,
    /// The largest number of voters in any member list.
    pub most_voters: usize,
    /// Whether the newest list has a voter that never started. It counts for the quorum.
    pub(super) unstarted: bool,
    /// When the last event that may disturb etcd was seen.
    pub(super) disturbed: Option<Stamp>,
    /// The faults that are currently active.
    pub(super) at_work: BTreeSet<String>,
    /// The active faults that stop processes or disturb the network.
    pub(super) interruptions: BTreeSet<String>,
    /// When the last of those ended.
    pub(super) interrupted_until: Option<Stamp>,
    /// When `init` ended.
    pub initialized: Option<Stamp>,
    /// The first control plane as it was then; `None` if it was not inspected.
    pub first_control_plane: Option<Arc<Collected<Box<Inspection>>>>,
    /// Each new leader or term, in order.
    pub terms: Vec<LeaderTerm>,
    /// Work on the whole cluster.
    pub works: Vec<(Work, Stamp, Duration)>,
    /// Injected faults, and kubeadm's calls to etcd if a proxy recorded them.
    pub faults: Faults,
    /// Each of joinder's own clients.
    pub clients: BTreeMap<String, Client>,
    /// The longest time without an acknowledged write.
    pub silence: Silence,
    /// The same for writes through the API server.
    pub api_silence: Silence,
    /// The connections of each member.
    pub(super) peers: BTreeMap<MemberId, Vec<MemberId>>,
    /// The last list that any member returned, for when none answers.
    pub(super) known: Vec<Member>,
    /// Since when each member has had its connections.
    pub(super) held: BTreeMap<MemberId, BTreeMap<MemberId, Since>>,
    /// The joins that are under way.
    pub(super) under_way: Timeline,
}

/// Since when something holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Since {
    /// When it was first seen.
    pub at: Stamp,
    /// Whether it was seen not to hold before; otherwise it may have begun earlier.
    pub begin_seen: bool,
}

impl ClusterState {
    /// A time limit as it applied in this case, whose machine may have been slow (`--patience`).
    pub fn extended(&self, limit: Duration) -> Duration {
        limit.saturating_mul(self.patience.max(1))
    }

    /// The node whose member was the leader at that time, by the latest report before it.
    pub fn leader_at(&self, at: Stamp) -> Option<String> {
        let led = self
            .leaders
            .iter()
            .filter(|led| led.at <= at && led.leader != MemberId(0))
            .max_by_key(|led| (led.term, led.at))?;
        self.lives.get(&led.leader)?.node.clone()
    }

    /// The moments of a node's latest member.
    pub fn moments(&self, node: &str) -> Option<&BTreeMap<Moment, Sight>> {
        let own = self
            .lives
            .values()
            .filter(|life| life.is_on(node))
            .map(|life| &life.moments);
        own.max_by_key(|moments| moments.values().map(|sight| sight.at).min())
    }

    /// A time as displayed: `17.4s`.
    pub fn time(&self, at: Stamp) -> String {
        format!(
            "{:.1}s",
            at.since(self.zero.unwrap_or(Stamp { mono: 0, ..at }))
                .as_secs_f64()
        )
    }

    /// Whether there is a learner.
    pub fn learning(&self) -> bool {
        let has = |life: &Life, moment| life.moments.contains_key(&moment);
        self.lives.values().any(|life| {
            has(life, Moment::Announced)
                && !has(life, Moment::Promoted)
                && !has(life, Moment::Removed)
        })
    }

    /// The nodes whose members are voters and have started.
    pub fn voting(&self) -> BTreeSet<String> {
        let votes = |life: &&Life| {
            life.vote().is_some()
                && life.sight(Moment::Started).is_some()
                && life.sight(Moment::Removed).is_none()
        };
        self.lives
            .values()
            .filter(votes)
            .filter_map(|life| life.node.clone())
            .collect()
    }

    /// The nodes whose members are voters and answered the last sample.
    pub fn answering(&self) -> BTreeSet<String> {
        let answers = |node: &String| {
            self.lost(node).is_none()
                && self
                    .last(node)
                    .is_some_and(|sample| sample.status.is_some())
        };
        self.voting().into_iter().filter(answers).collect()
    }

    /// Whether any member's last answer names a leader, and had not expired at that time.
    pub fn says_who_leads(&self, since: Stamp) -> bool {
        let last = self
            .nodes
            .values()
            .filter(|node| node.lost.is_none())
            .filter_map(|node| node.last.as_ref());
        let current = last.filter(|sample| sample.seen.after(self.extended(FRESH)) >= since);
        current
            .filter_map(|sample| sample.status.as_ref())
            .any(|status| status.leader != MemberId(0))
    }

    /// Since when a member has had its connections; `None` if it has not reported any since it last began to answer.
    pub fn held(&self, member: MemberId) -> Option<&BTreeMap<MemberId, Since>> {
        self.held.get(&member)
    }

    /// The list of the member with the highest Raft index. If members belong to different clusters, the cluster with most members counts.
    /// If no member has a list now, the last known one.
    pub fn newest_list(&self) -> Option<&Vec<Member>> {
        let cluster = |node: &NodeState| {
            node.last_status
                .as_ref()
                .map_or(MemberId(0), |own| own.cluster)
        };
        let index = |node: &NodeState| {
            node.last_status
                .as_ref()
                .map_or((0, 0), |own| (own.term, own.index))
        };
        let lists = || {
            self.nodes
                .values()
                .filter_map(|node| Some((node, node.last_list.as_ref()?)))
        };
        let fellows = |node: &NodeState| {
            lists()
                .filter(|(other, _)| cluster(other) == cluster(node))
                .count()
        };
        let newest = lists()
            .max_by_key(|(node, _)| (fellows(node), index(node)))
            .map(|(_, list)| list);
        newest.or_else(|| Some(&self.known).filter(|known| !known.is_empty()))
    }

    pub(super) fn node(&mut self, name: &str) -> &mut NodeState {
        self.nodes.entry(name.to_owned()).or_default()
    }

    /// When the last event that may disturb etcd was seen: a member stopped answering or started again, a voter has not started, a reset,
    /// or a fault.
    pub fn disturbed(&self) -> Option<Stamp> {
        if self.at_work.is_empty() {
            self.disturbed
        } else {
            Some(self.now)
        }
    }

    /// When the last event that may cost a leader its quorum was seen: as [`Self::disturbed`], or a voter that never started.
    pub fn last_unsettled(&self) -> Option<Stamp> {
        if self.unstarted {
            Some(self.now)
        } else {
            self.disturbed()
        }
    }

    /// Whether nothing has disturbed etcd for this long. A member that was disconnected reports old state until it has caught up.
    pub fn is_quiet(&self, settle: Duration) -> bool {
        self.disturbed()
            .is_none_or(|at| self.now > at.after(settle))
    }

    /// Has the workflow stopped a process or disturbed the network at this time or later, so that missing answers blame nobody?
    pub fn was_interrupted_since(&self, since: Stamp) -> bool {
        let has_member_down = self
            .downs
            .iter()
            .any(|down| down.back.is_none_or(|back| back >= since) && self.is_member(down));
        has_member_down
            || !self.interruptions.is_empty()
            || self.interrupted_until.is_some_and(|until| until >= since)
    }

    /// Does the node that was taken down still have a member?
    fn is_member(&self, down: &Down) -> bool {
        let is_its = |life: &&Life| {
            life.node.as_ref() == Some(&down.node)
                && life.moments.values().any(|sight| sight.at <= down.from)
        };
        self.lives
            .values()
            .filter(is_its)
            .any(|life| life.sight(Moment::Removed).is_none())
    }

    /// For how long the cluster was watched after `init`; `None` without `init`.
    pub fn watched_for(&self) -> Option<Duration> {
        let deleted = self
            .works
            .iter()
            .find(|(work, ..)| *work == Work::Delete)
            .map(|(_, began, _)| *began);
        Some(deleted.unwrap_or(self.now).since(self.initialized?))
    }

    /// A node whose member joinder could not sample until the end, although the workflow never took it down; and why.
    pub fn unwatched_member(&self) -> Option<(&str, &str)> {
        let was_never_down = |name: &str| self.downs.iter().all(|down| down.node != name);
        let mut sampled = self
            .nodes
            .iter()
            .filter(|(name, node)| node.has_member && was_never_down(name));
        sampled.find_map(|(name, node)| Some((name.as_str(), node.lost.as_deref()?)))
    }

    /// The value if it was reported recently.
    pub fn fresh<'a, T>(&self, held: Option<&'a Held<T>>) -> Option<&'a Held<T>> {
        held.filter(|held| self.now.since(held.last) <= FRESH)
    }

    /// Nodes whose members answer as voters, each with its list and status.
    pub fn voters(&self) -> impl Iterator<Item = (&str, &Held<Vec<Member>>, &Held<MemberStatus>)> {
        self.nodes.iter().filter_map(move |(name, node)| {
            let (list, status) = (
                self.fresh(node.list.as_ref())?,
                self.fresh(node.status.as_ref())?,
            );
            (!status.value.learner).then_some((name.as_str(), list, status))
        })
    }

    /// The member list that changed last. Members learn of a change at different times.
    pub fn latest(&self) -> Option<&Held<Vec<Member>>> {
        self.voters()
            .map(|(_, list, _)| list)
            .max_by_key(|list| list.since)
    }

    /// All nodes, those whose names end in a number sorted by that number.
    pub fn sorted(&self) -> Vec<(&str, &NodeState)> {
        let mut all: Vec<(&str, &NodeState)> = self
            .nodes
            .iter()
            .map(|(name, node)| (name.as_str(), node))
            .collect();
        all.sort_by_cached_key(|(name, _)| natural(name));
        all
    }

    /// The node of a member, by the address of its peer URL: a member can have any name, and has none before it has started.
    pub fn node_of(&self, member: &Member) -> Option<&str> {
        let at_address = self
            .nodes
            .iter()
            .filter(|(_, node)| node.address.is_some_and(|address| member.is_at(address)));
        // a removed node may have had the same address
        let best = at_address.max_by_key(|(name, node)| (**name == member.name, !node.gone));
        best.map(|(name, _)| name.as_str())
    }

    /// The node of a member whose address may be unknown: else the node with its name, or the one on which it has answered.
    pub(super) fn owner_of(&self, member: &Member) -> Option<&str> {
        let by_name = || self.nodes.get_key_value(&member.name);
        let by_answer = || {
            self.nodes.iter().find(|(_, node)| {
                node.last_status
                    .as_ref()
                    .is_some_and(|status| status.id == member.id)
            })
        };
        self.node_of(member)
            .or_else(|| by_name().or_else(by_answer).map(|(name, _)| name.as_str()))
    }

    /// Whether the last `kubeadm join` on this node failed.
    pub fn join_failed(&self, node: &str) -> bool {
        let last = self
            .nodes
            .get(node)
            .and_then(|node| node.kubeadm.iter().rfind(|run| run.join_ended().is_some()));
        last.is_some_and(|run| !run.passed())
    }

    /// The last status of a node's member, however old.
    pub fn last_status(&self, node: &str) -> Option<&MemberStatus> {
        self.nodes.get(node)?.last_status.as_ref()
    }

    /// The last sample of a node's member.
    pub fn last(&self, node: &str) -> Option<&EtcdSample> {
        self.nodes.get(node)?.last.as_ref()
    }

    /// Why joinder cannot look into a node, if so.
    pub fn lost(&self, node: &str) -> Option<&str> {
        self.nodes.get(node)?.lost.as_deref()
    }
}

/// `control-plane-10` comes after `control-plane-9`.
fn natural(name: &str) -> (String, u64) {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    // names that differ only in leading zeros must stay different
    match name[stem.len()..].parse() {
        Ok(n) if !name[stem.len()..].starts_with('0') => (stem.to_owned(), n),
        _ => (name.to_owned(), 0),
    }
}
