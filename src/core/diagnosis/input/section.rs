//! The part of a file or log that belongs to one node and one attempt, and the known messages in it.

use std::collections::BTreeMap;

use super::attempt::{Attempt, are_different};
use super::error_quote::ErrorQuote;
use super::line_origin::are_different_hosts;
use super::log_entries::EntryKind;
use crate::knowledge::pattern::{Pattern, Patterns};
use crate::knowledge::template::PlaceholderValues;
use joinder_model::event::failure::Program;
use joinder_system::repeated_lines::FoldedLine;

/// Where messages come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// A file with any contents, by the name that the user knows it by.
    File(String),
    /// One program in a node that joinder has inspected.
    Log { program: Program, node: String },
    /// Any other program in such a node, such as kube-vip.
    OtherLog { component: String, node: String },
}

impl Source {
    pub(crate) fn log(program: Program, node: &str) -> Self {
        Self::Log {
            program,
            node: node.to_owned(),
        }
    }

    pub(crate) fn is_log_of(&self, wanted: Program) -> bool {
        matches!(self, Self::Log { program, .. } if *program == wanted)
    }
}

/// The messages of one section that match one pattern.
#[derive(Clone, Debug)]
pub(crate) struct Occurrences {
    /// Those of the first message, as is `line_number`.
    pub(crate) values: PlaceholderValues,
    pub(crate) line_number: usize,
    pub(crate) count: u64,
    /// The number of the last message among the entries of its source.
    pub(crate) last_entry_number: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MatchKey {
    pub(crate) pattern_text: &'static str,
    pub(crate) entry_kind: EntryKind,
}

pub(crate) type OccurrencesByPattern = BTreeMap<MatchKey, Occurrences>;

/// The output of one attempt, and the logs that follow it up to the next attempt on the same node.
#[derive(Clone, Debug)]
pub(crate) struct Section {
    pub(crate) source: Source,
    /// The node that a prefix or a prompt names.
    pub(crate) node: Option<String>,
    /// Whether a line of the attempt itself names the node. People paste one node's output below the prompt of another.
    pub(crate) is_node_certain: bool,
    /// Orders the sections of a source: the number of the last entry that shows anything of the attempt.
    pub(crate) position: usize,
    /// Empty if the section only has logs.
    pub(crate) attempt: Attempt,
    /// The error with which kubeadm has given up.
    pub(crate) error: ErrorQuote,
    /// The last fatal line of each component that has not started afterwards.
    pub(crate) crashes: BTreeMap<Program, ErrorQuote>,
    pub(crate) matches: OccurrencesByPattern,
}

impl Section {
    pub(crate) fn new(source: Source, node: Option<String>) -> Self {
        Self {
            source,
            node,
            is_node_certain: false,
            position: 0,
            attempt: Attempt::default(),
            error: ErrorQuote::default(),
            crashes: BTreeMap::new(),
            matches: OccurrencesByPattern::new(),
        }
    }

    /// kubeadm's own name for the node overrules a label, which may be that of a machine that has only run a script.
    pub(crate) fn name_of_failed_node(&self) -> Option<&str> {
        let label = self.node.as_deref().filter(|_| self.is_node_certain);
        self.attempt.host_name.as_deref().or(label)
    }

    pub(crate) fn is_of_other_node_than(&self, other: &Self) -> bool {
        are_different_hosts(self.node.as_deref(), other.node.as_deref())
            || are_different(
                self.attempt.host_name.as_ref(),
                other.attempt.host_name.as_ref(),
            )
    }

    /// Without names, the sections of one file count as one node's, and those of two files do not.
    pub(crate) fn is_of_same_node_as(&self, other: &Self) -> bool {
        let are_both_named = (self.node.is_some() && other.node.is_some())
            || (self.attempt.host_name.is_some() && other.attempt.host_name.is_some());
        (are_both_named || self.source == other.source) && !self.is_of_other_node_than(other)
    }

    /// Returns the messages in this section that match `pattern`. Those of the same `EntryKind` are counted
    /// together, as one `Message`.
    pub(crate) fn messages(&self, pattern: &'static Pattern) -> impl Iterator<Item = Message<'_>> {
        self.matches
            .iter()
            .filter(|(key, _)| key.pattern_text == pattern.text)
            .map(move |(key, occurrences)| Message {
                source: &self.source,
                pattern,
                kind: key.entry_kind,
                occurrences,
            })
    }

    pub(crate) fn has_match_after(
        &self,
        message: &Message<'_>,
        patterns: &'static Patterns,
    ) -> bool {
        patterns
            .expanded
            .iter()
            .flat_map(|pattern| self.messages(pattern))
            .any(|other| {
                other.occurrences.last_entry_number > message.occurrences.last_entry_number
            })
    }
}

/// A message that was found in the input.
pub(crate) struct Message<'a> {
    source: &'a Source,
    pattern: &'a Pattern,
    kind: EntryKind,
    occurrences: &'a Occurrences,
}

impl Message<'_> {
    pub(crate) fn values(&self) -> &PlaceholderValues {
        &self.occurrences.values
    }

    /// Whether kubeadm has only logged it while it retried, so that it need not be why kubeadm gave up.
    pub(crate) fn is_from_retry(&self) -> bool {
        self.kind == EntryKind::RetryLog
    }

    pub(crate) fn has_source_of(&self, section: &Section) -> bool {
        *self.source == section.source
    }

    pub(crate) fn follows(&self, section: &Section) -> bool {
        self.occurrences.last_entry_number > section.position
    }

    pub(crate) fn is_from_etcd(&self) -> bool {
        self.kind == EntryKind::EtcdLog
    }

    pub(crate) fn may_be_from(&self, wanted: Program) -> bool {
        match self.source {
            Source::Log { program, .. } => *program == wanted,
            Source::OtherLog { .. } => false,
            Source::File(_) => self.kind.may_be_from(wanted),
        }
    }

    /// Only the words of the pattern and its values are quoted, so nothing else of a line gets into the output.
    pub(crate) fn quote(&self) -> String {
        self.pattern.quote(self.values())
    }

    /// The quote, with where and how often it was found.
    pub(crate) fn describe(&self) -> String {
        let place = match self.source {
            Source::File(name) => format!("{name}:{}", self.occurrences.line_number),
            Source::Log { program, node } => format!("{} on {node}", program.as_str()),
            Source::OtherLog { component, node } => format!("{component} on {node}"),
        };
        let line = FoldedLine {
            text: format!("{place}: {}", self.quote()),
            count: self.occurrences.count,
        };

        line.to_string()
    }
}
