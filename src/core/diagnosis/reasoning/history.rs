//! Relates the attempts in the input to each other: which failures are still open, and which sections bear on each.
//!
//! The input is split into a section for each node and attempt, and this file decides
//! which failures are still open, and which sections count for each.

use crate::facts::fact::FactKind;
use crate::input::attempt::{Attempt, Command};
use crate::input::section::Section;

/// Which messages of a section count for an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relevance {
    /// It is output of that attempt.
    Everything,
    /// Not those of kubeadm.
    ComponentLogs,
    /// It is from another node, whose member sees the failed node's as a peer.
    EtcdLog,
}

/// The sections of the input, in order. An attempt is identified by the index of its section.
pub(crate) struct History<'a> {
    sections: &'a [Section],
    /// One for each section. Every failure asks this of every section, so it is searched only once.
    overtaken_by: Vec<Option<usize>>,
}

impl<'a> History<'a> {
    pub(crate) fn new(sections: &'a [Section]) -> Self {
        let overtaken_by = (0..sections.len())
            .map(|index| find_overtaking_attempt(sections, index))
            .collect();
        Self {
            sections,
            overtaken_by,
        }
    }

    /// Returns the failed attempts that need an explanation: the last of each node and command, unless a later one has
    /// got further. A retry that only trips over what its predecessor left does not replace it.
    pub(crate) fn open_failures(&self) -> Vec<usize> {
        let mut open: Vec<usize> = Vec::new();

        for (index, section) in self.sections.iter().enumerate() {
            if !section.attempt.has_failed() {
                continue;
            }
            open.retain(|&earlier| !self.is_overtaken_before(earlier, index));
            match open
                .iter_mut()
                .find(|earlier| self.is_retry(index, **earlier))
            {
                Some(earlier) if self.is_excerpt(index, *earlier) => {}
                Some(earlier) if self.is_consequence(index, *earlier) => {}
                Some(earlier) => *earlier = index,
                None => open.push(index),
            }
        }

        open.retain(|&index| !self.is_settled(index));
        open
    }

    /// Returns the last attempt whose end the input does not show. One with known messages is preferred, and any
    /// other command to a reset.
    pub(crate) fn last_unfinished(&self) -> Option<usize> {
        (0..self.sections.len())
            .filter(|&index| !self.attempt(index).is_empty() && !self.is_settled(index))
            .max_by_key(|&index| {
                let section = &self.sections[index];
                (
                    !section.matches.is_empty(),
                    section.attempt.command != Some(Command::Reset),
                )
            })
    }

    /// Returns what of the section at `index` counts for the attempt `subject`, or without one for the logs alone.
    pub(crate) fn relevance(&self, index: usize, subject: Option<usize>) -> Option<Relevance> {
        if self.is_settled(index) {
            return None;
        }
        let Some(subject) = subject.filter(|&subject| subject != index) else {
            return Some(Relevance::Everything);
        };
        let (section, own) = (&self.sections[index], &self.sections[subject]);

        if section.is_of_other_node_than(own)
            && (own.is_node_certain || self.has_attempt_on_node_of(section))
        {
            return (!section.attempt.has_failed()).then_some(Relevance::EtcdLog);
        }
        if section.attempt.has_failed() {
            let is_current = index > subject || section.error == own.error;
            return (is_current && section.is_of_same_node_as(own))
                .then_some(Relevance::ComponentLogs);
        }

        // Ansible prints standard output after standard error, and people paste output in pieces.
        let is_other_piece = if section.attempt.is_empty() {
            !own.attempt.has_failed()
        } else {
            index > subject && self.is_retry(index, subject)
        };
        Some(if is_other_piece {
            Relevance::Everything
        } else {
            Relevance::ComponentLogs
        })
    }

    /// Whether a join has succeeded on the node before this attempt, with no reset in between.
    pub(crate) fn has_joined_before(&self, subject: usize) -> bool {
        (0..subject).any(|earlier| {
            let attempt = self.attempt(earlier);
            attempt.has_succeeded()
                && attempt.command == Some(Command::Join)
                && self.is_retry(subject, earlier)
                && !self.is_reset_between(earlier, subject)
        })
    }

    /// Whether a member was added, and no join on its node has succeeded since.
    pub(crate) fn has_stranded_member(&self) -> bool {
        self.sections.iter().enumerate().any(|(index, section)| {
            section.attempt.facts.contains(&FactKind::MemberAdded)
                && !section.attempt.has_succeeded()
                && !self
                    .later_attempts_on_node(index, self.sections.len())
                    .any(Attempt::has_succeeded)
        })
    }

    fn attempt(&self, index: usize) -> &'a Attempt {
        &self.sections[index].attempt
    }

    fn has_attempt_on_node_of(&self, section: &Section) -> bool {
        self.sections
            .iter()
            .any(|other| other.node == section.node && !other.attempt.is_empty())
    }

    /// Whether the later section only quotes the error of the earlier one again.
    fn is_excerpt(&self, later: usize, earlier: usize) -> bool {
        self.attempt(later).reached.is_none()
            && self.sections[earlier]
                .error
                .contains(&self.sections[later].error)
    }

    fn is_retry(&self, later: usize, earlier: usize) -> bool {
        self.sections[later].is_of_same_node_as(&self.sections[earlier])
            && self.attempt(later).may_repeat(self.attempt(earlier))
    }

    fn is_consequence(&self, later: usize, earlier: usize) -> bool {
        self.attempt(later).is_blocked_by(self.attempt(earlier))
            && !self.is_reset_between(earlier, later)
    }

    fn is_settled(&self, index: usize) -> bool {
        self.attempt(index).has_succeeded() || self.is_overtaken_before(index, self.sections.len())
    }

    fn is_overtaken_before(&self, index: usize, end: usize) -> bool {
        self.overtaken_by[index].is_some_and(|later| later < end)
    }

    fn is_reset_between(&self, earlier: usize, later: usize) -> bool {
        self.later_attempts_on_node(earlier, later)
            .any(|attempt| attempt.command == Some(Command::Reset))
    }

    fn later_attempts_on_node(
        &self,
        index: usize,
        end: usize,
    ) -> impl Iterator<Item = &'a Attempt> {
        let own = &self.sections[index];
        self.sections[index + 1..end]
            .iter()
            .filter(move |later| later.is_of_same_node_as(own))
            .map(|later| &later.attempt)
    }
}

/// Returns the first later attempt on the same node that has got past the one at `index`.
fn find_overtaking_attempt(sections: &[Section], index: usize) -> Option<usize> {
    let own = &sections[index];

    (index + 1..sections.len()).find(|&later_index| {
        let later = &sections[later_index];
        // What a reset has warned of does not matter once the node works again.
        let is_back = own.attempt.command == Some(Command::Reset) && later.attempt.has_succeeded();
        (is_back || later.attempt.overtakes(&own.attempt)) && later.is_of_same_node_as(own)
    })
}
