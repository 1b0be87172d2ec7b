//! Everything in the input that a sign can refer to: the messages that match a pattern, and facts.

use std::io::{self, BufRead};

use super::fact::Fact;
use crate::input::attempt::{AttemptOutcome, Phase};
use crate::input::error_quote::ErrorQuote;
use crate::input::etcdctl::EtcdctlOutput;
use crate::input::line_origin::NodeTracker;
use crate::input::log_entries::{
    Entry, EntryJoiner, EntryKind, kind_of_entry_begun_by, read_lines,
};
use crate::input::node_rows::find_admitted_node;
use crate::input::search::SourceSearch;
use crate::input::section::{Section, Source};
use crate::knowledge::catalog::CATALOG;
use joinder_model::event::Member;
use joinder_model::event::failure::Program;
use joinder_model::event::node_snapshot::NodeSnapshot;
use joinder_system::repeated_lines::FoldedLine;

/// Evidence from the logs of a run names the program and the node instead of a line.
const NO_LINE_NUMBER: usize = 0;

const MAX_SHORT_TEXT_BYTES: usize = 200;
/// As many as Kubernetes supports.
const MAX_ADMITTED_NODES: usize = 5000;

/// The input of a diagnosis. Its size does not depend on the length of the logs.
#[derive(Clone, Debug, Default)]
pub struct Clues {
    /// In the order of the input.
    pub(crate) sections: Vec<Section>,
    pub(crate) facts: Vec<Fact>,
    /// The output of etcdctl in the pasted texts.
    pub(crate) etcdctl: EtcdctlOutput,
    /// The nodes that the pasted texts show as Ready or registered.
    pub(crate) admitted_nodes: Vec<String>,
    /// The member list, if joinder has read it itself.
    pub(crate) members: Vec<Member>,
    /// The node on which kubeadm has failed, if joinder has seen that itself.
    pub(crate) failed_node: Option<String>,
    /// Whether joinder has ended that kubeadm, which then has no error of its own.
    pub(crate) was_stopped: bool,
    /// The inspected node that the repair is for.
    pub(crate) snapshot: Option<NodeSnapshot>,
    pub(crate) other_snapshots: Vec<NodeSnapshot>,
    /// Whether the failed attempt is not in the input, but follows from the snapshot.
    pub(crate) is_attempt_inferred: bool,
    /// The last text that was read, if it is one short line.
    pub(crate) short_text: Option<String>,
}

impl Clues {
    /// For the logs that a run has kept of a node.
    pub(crate) fn of_node_in_run(node: &str) -> Self {
        Self {
            failed_node: Some(node.to_owned()),
            ..Self::default()
        }
    }

    /// Returns the clues for a failure of which only kubeadm's `error` is known.
    pub(crate) fn from_error(node: &str, error: &str) -> Self {
        let line = FoldedLine {
            text: error.to_owned(),
            count: 1,
        };
        Self::from_failed_command(node, &[line], Some(error))
    }

    /// Returns the clues in the `output` of one kubeadm command that is known to have failed.
    pub(crate) fn from_failed_command(
        node: &str,
        output: &[FoldedLine],
        error: Option<&str>,
    ) -> Self {
        let source = Source::log(Program::Kubeadm, node);
        let mut section = search_log(&source, output)
            .pop()
            .unwrap_or_else(|| Section::new(source, None));

        section.attempt.outcome = Some(AttemptOutcome::Failed);
        section.attempt.reached.get_or_insert(Phase::Preflight);
        if error.is_some() || section.error.is_empty() {
            section.error = ErrorQuote::default();
            section
                .error
                .add(error.unwrap_or("it has printed no error"));
        }

        Self {
            sections: vec![section],
            failed_node: Some(node.to_owned()),
            ..Self::default()
        }
    }

    /// Searches a pasted text for known messages, and for the output of etcdctl. A log entry of several lines is
    /// searched as a whole.
    pub fn read_text(&mut self, source: Source, text: impl BufRead) -> io::Result<()> {
        let mut search = SourceSearch::new(source);
        let mut entry_joiner = EntryJoiner::default();
        let mut nodes = NodeTracker::default();

        read_lines(text, |line, line_number| {
            if !line.trim().is_empty() {
                self.short_text = (line_number == 1 && line.len() <= MAX_SHORT_TEXT_BYTES)
                    .then(|| line.to_owned());
            }
            let line = nodes.attribute(line);
            self.etcdctl.read_line(line.text);
            if let Some(name) = find_admitted_node(line.text)
                && self.admitted_nodes.len() < MAX_ADMITTED_NODES
            {
                self.admitted_nodes.push(name.to_owned());
            }
            entry_joiner.push(&line, line_number, |entry| search.read_entry(entry));
        })?;
        // The end of the text completes the last entry.
        entry_joiner.flush(|entry| search.read_entry(entry));

        self.sections.extend(search.finish());
        Ok(())
    }

    pub(crate) fn read_log(&mut self, source: &Source, lines: &[FoldedLine]) {
        self.sections.extend(search_log(source, lines));
    }

    pub fn add_fact(&mut self, fact: Fact) {
        self.facts.push(fact);
    }

    /// Whether a component has logged a fatal line, and there is no output of kubeadm.
    pub fn has_crash_without_kubeadm(&self) -> bool {
        self.sections
            .iter()
            .any(|section| !section.crashes.is_empty())
            && self
                .sections
                .iter()
                .all(|section| section.attempt.is_empty())
    }

    /// Whether there is output of a cluster: a message that the catalog knows, a fatal line, or a member list.
    pub fn has_output(&self) -> bool {
        let has_known_message = self.sections.iter().any(|section| {
            section
                .matches
                .keys()
                .any(|key| !CATALOG.is_only_context(key.pattern_text))
                || !section.crashes.is_empty()
                || section.attempt.outcome.is_some()
        });

        has_known_message || !self.etcdctl.members.is_empty()
    }
}

/// Searches one program's log for known messages. Each of the `lines` has a text, and how often it was repeated.
fn search_log(source: &Source, lines: &[FoldedLine]) -> Vec<Section> {
    let mut search = SourceSearch::new(source.clone());

    for line in lines {
        // Only kubeadm's lines are classified, as retries or as progress. Those of other programs may look the same.
        let kind = if source.is_log_of(Program::Kubeadm) {
            kind_of_entry_begun_by(&line.text).unwrap_or(EntryKind::Other)
        } else {
            EntryKind::ComponentLog
        };
        let entry = Entry {
            text: line.text.clone(),
            kind,
            node: None,
            names_node: false,
            line_number: NO_LINE_NUMBER,
        };
        search.read_repeated_entry(&entry, line.count);
    }

    search.finish()
}
