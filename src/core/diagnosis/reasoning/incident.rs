//! One thing to explain: an attempt, or logs without one, with only those messages and facts that count for it.

use std::net::IpAddr;

use super::diagnosis::Basis;
use super::history::{History, Relevance};
use crate::facts::clues::Clues;
use crate::facts::fact::{Fact, FactKind};
use crate::facts::member_facts::{fact_about, facts_of_member_list, facts_of_statuses};
use crate::input::attempt::{Attempt, Command};
use crate::input::error_quote::ErrorQuote;
use crate::input::etcdctl::EtcdctlOutput;
use crate::input::line_origin::are_different_hosts;
use crate::input::section::{Message, Section, Source};
use crate::knowledge::catalog::{CATALOG, ForeignSetup};
use crate::knowledge::pattern::{NO_PATTERNS, Patterns};
use joinder_model::event::failure::Program;
use joinder_model::event::node_snapshot::NodeSnapshot;
use joinder_model::event::{Member, MemberId};

pub(crate) struct Incident<'a> {
    pub(crate) node: Option<String>,
    /// The node of the attempt, as far as the text names it.
    pub(crate) label: Option<&'a str>,
    /// Whether any join in the text has added a member, and has not succeeded.
    pub(crate) has_stranded_member: bool,
    /// Empty if the input has no open attempt.
    pub(crate) attempt: Attempt,
    pub(crate) facts: Vec<Fact>,
    clues: &'a Clues,
    sections: Vec<(&'a Section, Relevance)>,
}

impl<'a> Incident<'a> {
    /// Returns an incident for each open failure, or else a single one for the rest of the input.
    pub(crate) fn find_all(clues: &'a Clues) -> Vec<Self> {
        let history = History::new(&clues.sections);

        let failures = history.open_failures();
        if failures.is_empty() {
            return vec![Self::new(clues, &history, history.last_unfinished())];
        }
        failures
            .into_iter()
            .map(|index| Self::new(clues, &history, Some(index)))
            .collect()
    }

    fn new(clues: &'a Clues, history: &History<'a>, subject: Option<usize>) -> Self {
        let label = subject.and_then(|index| clues.sections[index].name_of_failed_node());
        let is_other_node = are_different_hosts(label, clues.failed_node.as_deref());
        let inspected = clues
            .failed_node
            .as_deref()
            .filter(|_| !is_other_node || clues.snapshot.is_none());
        let mut incident = Self {
            node: inspected.or(label).map(str::to_owned),
            label,
            has_stranded_member: history.has_stranded_member(),
            attempt: Attempt::default(),
            facts: clues.facts.clone(),
            clues,
            sections: Vec::new(),
        };
        if inspected.is_none() && is_other_node {
            incident
                .facts
                .retain(|fact| fact.kind != FactKind::OwnMember);
        }

        for (index, section) in clues.sections.iter().enumerate() {
            let Some(relevance) = history.relevance(index, subject) else {
                continue;
            };
            if relevance == Relevance::Everything {
                incident.attempt.merge(&section.attempt);
            }
            incident.sections.push((section, relevance));
        }

        if let Some(subject) = subject {
            incident.add_attempt_facts(history, subject);
        }
        incident.add_etcdctl_facts();
        incident
    }

    fn add_attempt_facts(&mut self, history: &History<'_>, subject: usize) {
        if self.attempt.is_join_of_worker() {
            self.attempt.facts.insert(FactKind::Worker);
        }
        if history.has_joined_before(subject) {
            let description = "an earlier join in the input has succeeded, and no reset follows it";
            self.facts
                .push(Fact::new(FactKind::JoinedBefore, description));
        }
    }

    fn add_etcdctl_facts(&mut self) {
        let etcdctl = &self.clues.etcdctl;
        let own_id = self.unstarted_member_id();
        let has_added_member = self.has_fact(FactKind::MemberAdded);
        // etcd has one learner at a time, so it is the one that this attempt has added unless the IDs differ.
        let is_own_learner = |member: &Member| {
            has_added_member && member.is_learner && own_id.is_none_or(|id| id == member.id)
        };

        let mut facts = facts_of_member_list(&etcdctl.members, is_own_learner);
        if etcdctl.has_cut_row {
            facts.retain(|fact| fact.kind != FactKind::NoAbandonedLearner);
        }
        for member in &etcdctl.members {
            if is_own_learner(member) && member.has_started() {
                facts.push(fact_about(FactKind::OwnLearnerStarted, member));
            }
        }

        if self.are_suspected_members_healthy() {
            facts.push(Fact::new(
                FactKind::MemberFoundHealthy,
                "`etcdctl endpoint health` finds the member healthy",
            ));
        }

        self.facts.extend(facts);
        self.facts.extend(facts_of_statuses(&etcdctl.statuses));
    }

    /// Whether pasted output of etcdctl clears each voter that kubeadm's error or the inspected node has found silent.
    fn are_suspected_members_healthy(&self) -> bool {
        let messages = self.find_kubeadm_messages(&CATALOG.silent_member);
        let named = messages.iter().filter_map(|message| {
            message
                .values()
                .get("address")?
                .trim_matches(['[', ']'])
                .parse()
                .ok()
        });
        let probes = self.snapshot().into_iter().flat_map(NodeSnapshot::members);
        let silent = probes.filter(|probed| !probed.member.is_learner && !probed.is_healthy());

        let suspects: Vec<IpAddr> = named
            .chain(silent.flat_map(|probed| probed.member.peer_addresses()))
            .collect();
        !suspects.is_empty()
            && suspects
                .iter()
                .all(|address| self.etcdctl().healthy_addresses.contains(address))
    }

    pub(crate) fn etcdctl(&self) -> &'a EtcdctlOutput {
        &self.clues.etcdctl
    }

    pub(crate) fn admitted_nodes(&self) -> &'a [String] {
        &self.clues.admitted_nodes
    }

    /// Whether the last pasted command that has ended, and that may be from this node, has succeeded.
    pub(crate) fn may_have_succeeded_last_on(&self, node: &str) -> bool {
        let last = self.clues.sections.iter().rfind(|section| {
            let host = section.name_of_failed_node().or(section.node.as_deref());
            matches!(section.source, Source::File(_))
                && section.attempt.outcome.is_some()
                && !are_different_hosts(host, Some(node))
        });
        last.is_some_and(|section| section.attempt.has_succeeded())
    }

    /// The learner that kubeadm has waited for in vain.
    fn unstarted_member_id(&self) -> Option<MemberId> {
        let message = self.find_kubeadm_message(&CATALOG.unstarted_member)?;
        if message.is_from_retry() {
            return None;
        }
        message.values().get("member")?.parse().ok()
    }

    pub(crate) fn snapshot(&self) -> Option<&'a NodeSnapshot> {
        self.clues.snapshot.as_ref()
    }

    pub(crate) fn other_snapshots(&self) -> &'a [NodeSnapshot] {
        &self.clues.other_snapshots
    }

    /// `None` if the attempt is only inferred from the state of a node.
    pub(crate) fn pasted_attempt(&self) -> Option<&Attempt> {
        (!self.clues.is_attempt_inferred).then_some(&self.attempt)
    }

    pub(crate) fn short_text(&self) -> Option<&'a str> {
        self.clues
            .short_text
            .as_deref()
            .filter(|_| self.clues.sections.len() <= 1)
    }

    /// Whether joinder has seen the failure on the node itself. A label in a text only shows where that was printed.
    pub(crate) fn is_node_proven(&self) -> bool {
        self.node.is_some() && self.node == self.clues.failed_node
    }

    pub(crate) fn was_stopped(&self) -> bool {
        self.clues.was_stopped
    }

    pub(crate) fn basis(&self) -> Basis {
        if self.snapshot().is_some() {
            Basis::Snapshot
        } else if let Some(setup) = self
            .find_foreign_setup()
            .filter(|_| self.attempt.is_empty())
        {
            Basis::ForeignLog(setup)
        } else if self.clues.failed_node.is_some() {
            Basis::Run
        } else if !self.clues.has_output() && !self.clues.facts.is_empty() {
            Basis::Configuration
        } else {
            Basis::Text
        }
    }

    pub(crate) fn find_foreign_setup(&self) -> Option<&'static ForeignSetup> {
        CATALOG
            .foreign_setups
            .iter()
            .find(|setup| self.has_message(&setup.messages))
    }

    /// Whether a message comes after all of kubeadm's successes in its file, and there is one.
    pub(crate) fn follows_success(&self, message: &Message<'_>) -> bool {
        let mut sections = self.clues.sections.iter();
        let last_success = sections
            .rfind(|section| section.attempt.has_succeeded() && message.has_source_of(section));
        last_success.is_some_and(|section| message.follows(section))
    }

    /// The member list; empty if it is unknown.
    pub(crate) fn members(&self) -> &'a [Member] {
        if self.clues.members.is_empty() {
            &self.clues.etcdctl.members
        } else {
            &self.clues.members
        }
    }

    /// Whether the command is unknown or one of `commands`. An empty list stands for all.
    pub(crate) fn may_be_one_of(&self, commands: &[Command]) -> bool {
        commands.is_empty()
            || self
                .attempt
                .command
                .is_none_or(|command| commands.contains(&command))
    }

    /// Whether kubeadm has succeeded, and no failure is open.
    pub(crate) fn has_kubeadm_succeeded(&self) -> bool {
        let mut attempts = self.clues.sections.iter().map(|section| &section.attempt);
        !self.attempt.has_failed()
            && attempts.any(|other| other.has_succeeded() && other.may_repeat(&self.attempt))
    }

    pub(crate) fn error_lines(&self) -> Vec<String> {
        self.sections
            .iter()
            .filter(|(_, relevance)| *relevance == Relevance::Everything)
            .flat_map(|(section, _)| section.error.masked_lines())
            .collect()
    }

    /// The fatal lines of the components that have not started afterwards.
    pub(crate) fn crash_lines(&self) -> Vec<String> {
        self.sections
            .iter()
            .filter(|(_, relevance)| *relevance != Relevance::EtcdLog)
            .flat_map(|(section, _)| section.crashes.values())
            .flat_map(ErrorQuote::masked_lines)
            .collect()
    }

    pub(crate) fn has_fact(&self, kind: FactKind) -> bool {
        self.attempt.facts.contains(&kind) || self.find_fact(kind).is_some()
    }

    pub(crate) fn has_message(&self, patterns: &'static Patterns) -> bool {
        self.find_message(patterns).is_some()
    }

    pub(crate) fn find_fact(&self, kind: FactKind) -> Option<&Fact> {
        self.facts.iter().find(|fact| fact.kind == kind)
    }

    /// Finds a message of any program that matches one of the patterns.
    pub(crate) fn find_message(&self, patterns: &'static Patterns) -> Option<Message<'_>> {
        self.find_unresolved_message(None, patterns, &NO_PATTERNS)
    }

    pub(crate) fn find_kubeadm_message(&self, patterns: &'static Patterns) -> Option<Message<'_>> {
        self.find_unresolved_message(Some(Program::Kubeadm), patterns, &NO_PATTERNS)
    }

    /// Those of kubeadm's final error come first.
    pub(crate) fn find_kubeadm_messages(&self, patterns: &'static Patterns) -> Vec<Message<'_>> {
        let mut messages = Vec::new();
        for (section, relevance) in &self.sections {
            let matches = patterns
                .expanded
                .iter()
                .flat_map(|pattern| section.messages(pattern));
            messages.extend(
                matches.filter(|message| counts_as(Some(Program::Kubeadm), message, *relevance)),
            );
        }
        messages.sort_by_key(Message::is_from_retry);
        messages
    }

    /// Finds a message of `program` (`None`: of any program) that matches one of `patterns`, and that is not followed
    /// by one of the `recovery_messages` in the same log.
    pub(crate) fn find_unresolved_message(
        &self,
        program: Option<Program>,
        patterns: &'static Patterns,
        recovery_messages: &'static Patterns,
    ) -> Option<Message<'_>> {
        let mut messages = Vec::new();
        for pattern in &patterns.expanded {
            for &(section, relevance) in &self.sections {
                let unresolved = section
                    .messages(pattern)
                    .filter(|message| counts_as(program, message, relevance))
                    .filter(|message| !self.is_followed_by(recovery_messages, message, section));
                messages.extend(unresolved);
            }
        }

        // An error that kubeadm has only logged while it retried is the weakest evidence.
        messages.into_iter().min_by_key(Message::is_from_retry)
    }

    /// Whether one of `patterns` follows a `message` of `section` in the same log of the same node.
    fn is_followed_by(
        &self,
        patterns: &'static Patterns,
        message: &Message<'_>,
        section: &Section,
    ) -> bool {
        self.clues.sections.iter().any(|other| {
            other.source == section.source
                && other.node == section.node
                && other.has_match_after(message, patterns)
        })
    }
}

/// Whether a message in a section of this `relevance` counts as one of `program` (`None`: of any program).
fn counts_as(program: Option<Program>, message: &Message<'_>, relevance: Relevance) -> bool {
    let is_relevant = match relevance {
        Relevance::Everything => true,
        Relevance::ComponentLogs => program != Some(Program::Kubeadm),
        Relevance::EtcdLog => program.is_none() || message.is_from_etcd(),
    };
    is_relevant && program.is_none_or(|program| message.may_be_from(program))
}
