//! Everything in the input that a sign can refer to: the messages that match a pattern, and facts.

use std::collections::BTreeMap;
use std::io::{self, BufRead};
use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, AhoCorasickKind};

use super::catalog::CATALOG;
use super::etcdctl::EtcdctlOutput;
use super::fact::{Fact, FactKind};
use super::log_entries::{Entry, EntryJoiner, EntryKind, kind_of_entry_begun_by, read_lines};
use super::member_facts::{facts_of_member_list, facts_of_statuses};
use super::pattern::{NO_PATTERNS, Pattern, Patterns, condense_into};
use super::template::PlaceholderValues;
use crate::event::failure::Program;
use crate::sys::repeated_lines::FoldedLine;
use crate::sys::secret;

const MAX_ERROR_CHARS: usize = 400;

/// Evidence from the logs of a run names the program and the node instead of a line.
const NO_LINE_NUMBER: usize = 0;

static KNOWN_MESSAGES: LazyLock<PatternSearch> = LazyLock::new(PatternSearch::new);

/// Finds in one pass over an entry which of the catalog's patterns can match it.
struct PatternSearch {
    patterns: Vec<&'static Pattern>,
    /// One for each pattern, in the same order.
    keywords: AhoCorasick,
}

impl PatternSearch {
    fn new() -> Self {
        let patterns = CATALOG.all_patterns();
        let keywords = AhoCorasick::builder()
            .kind(Some(AhoCorasickKind::DFA))
            .build(patterns.iter().map(|pattern| pattern.keyword()))
            .expect("some hundred short keywords are far below its limits");

        Self { patterns, keywords }
    }

    /// Returns the patterns whose keyword occurs in a message. No other pattern can match that message.
    fn candidates(&self, condensed_message: &[u8]) -> Vec<&'static Pattern> {
        // To `AhoCorasick`, the "patterns" are the keywords. They are in the same order as `self.patterns`.
        let hits = self.keywords.find_overlapping_iter(condensed_message);
        let mut indexes: Vec<usize> = hits.map(|hit| hit.pattern().as_usize()).collect();
        indexes.sort_unstable();
        indexes.dedup();

        indexes
            .into_iter()
            .map(|index| self.patterns[index])
            .collect()
    }
}

/// Where messages come from.
#[derive(Clone, Debug)]
pub(crate) enum Source {
    /// A file with any contents, by the name that the user knows it by.
    File(String),
    /// One program in a node of a run.
    Log { program: Program, node: String },
}

impl Source {
    pub(super) fn log(program: Program, node: &str) -> Self {
        Self::Log {
            program,
            node: node.to_owned(),
        }
    }

    fn is_log_of(&self, wanted: Program) -> bool {
        matches!(self, Self::Log { program, .. } if *program == wanted)
    }
}

/// The messages of one source that match one pattern.
#[derive(Clone, Debug)]
struct Occurrences {
    /// Those of the first message, as is `line_number`.
    values: PlaceholderValues,
    line_number: usize,
    count: u64,
    /// The number of the last message among the entries of its source.
    last_entry_number: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MatchKey {
    pattern_text: &'static str,
    entry_kind: EntryKind,
}

type OccurrencesByPattern = BTreeMap<MatchKey, Occurrences>;

/// How well an entry serves as kubeadm's error. The lowest is the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ErrorRank {
    /// The entry matches the pattern at this position of the catalog's `failure`.
    Stated(usize),
    /// Only the line that follows the entry shows that it is an error.
    InferredFromNextLine,
}

#[derive(Debug)]
struct SearchedSource {
    source: Source,
    matches: OccurrencesByPattern,
}

/// A message that was found in the input.
pub(super) struct Message<'a> {
    source: &'a Source,
    pattern: &'a Pattern,
    kind: EntryKind,
    occurrences: &'a Occurrences,
}

impl Message<'_> {
    pub(super) fn values(&self) -> &PlaceholderValues {
        &self.occurrences.values
    }

    /// Whether kubeadm has only logged it while it retried, so that it need not be why kubeadm gave up.
    pub(super) fn is_from_retry(&self) -> bool {
        self.kind == EntryKind::RetryLog
    }

    fn may_be_from(&self, wanted: Program) -> bool {
        match self.source {
            Source::Log { program, .. } => *program == wanted,
            // A file can mix the output of several programs. Only etcd's entries are recognised by their format.
            Source::File(_) if self.kind == EntryKind::EtcdLog => wanted == Program::Etcd,
            Source::File(_) => true,
        }
    }

    /// Only the words of the pattern and its values are quoted, so nothing else of a line gets into the output.
    pub(super) fn quote(&self) -> String {
        self.pattern.quote(self.values())
    }

    /// The quote, with where and how often it was found.
    pub(super) fn describe(&self) -> String {
        let place = match self.source {
            Source::File(name) => format!("{name}:{}", self.occurrences.line_number),
            Source::Log { program, node } => format!("{} on {node}", program.as_str()),
        };
        let line = FoldedLine {
            text: format!("{place}: {}", self.quote()),
            count: self.occurrences.count,
        };

        line.to_string()
    }
}

/// The input of a diagnosis. Its size does not depend on the length of the logs.
#[derive(Debug, Default)]
pub(crate) struct Clues {
    sources: Vec<SearchedSource>,
    pub(super) facts: Vec<Fact>,
    /// The node on which kubeadm has failed, if that is known.
    pub(super) failed_node: Option<String>,
    /// The first entry with which kubeadm has given up.
    pub(super) kubeadm_error: Option<String>,
}

impl Clues {
    /// Returns the clues for a failure of which only kubeadm's `error` is known.
    pub(crate) fn from_error(node: &str, error: &str) -> Self {
        let mut clues = Self {
            failed_node: Some(node.to_owned()),
            kubeadm_error: Some(quote_first_line(error)),
            ..Self::default()
        };

        let line = FoldedLine {
            text: error.to_owned(),
            count: 1,
        };
        clues.read_log(Source::log(Program::Kubeadm, node), &[line]);
        clues
    }

    /// Searches a pasted text for known messages, and for the output of etcdctl. A log entry of several lines is
    /// searched as a whole.
    pub(crate) fn read_text(&mut self, source: Source, text: impl BufRead) -> io::Result<()> {
        let mut search = SourceSearch::default();
        let mut entry_joiner = EntryJoiner::default();
        let mut etcdctl = EtcdctlOutput::default();

        read_lines(text, |line, line_number| {
            etcdctl.read_line(line);
            entry_joiner.push(line, line_number, |entry| search.read_entry(entry));
        })?;
        // The end of the text completes the last entry.
        entry_joiner.flush(|entry| search.read_entry(entry));

        self.add_source(source, search);
        self.add_etcdctl_facts(&etcdctl);
        Ok(())
    }

    fn add_etcdctl_facts(&mut self, etcdctl: &EtcdctlOutput) {
        // The output of etcdctl does not show whether a member is still joining, so no member counts as joining.
        let member_facts = facts_of_member_list(&etcdctl.members, |_member| false);
        self.facts.extend(member_facts);
        self.facts.extend(facts_of_statuses(&etcdctl.statuses));
    }

    /// Searches one program's log for known messages. Each of the `lines` has a text, and how often it was repeated.
    pub(super) fn read_log(&mut self, source: Source, lines: &[FoldedLine]) {
        let mut search = SourceSearch::default();

        for line in lines {
            // Only kubeadm's lines are classified, as retries or as progress. Those of other programs may look the
            // same.
            let kind = if source.is_log_of(Program::Kubeadm) {
                kind_of_entry_begun_by(&line.text).unwrap_or(EntryKind::Other)
            } else {
                EntryKind::Other
            };
            let entry = Entry {
                text: line.text.clone(),
                kind,
                line_number: NO_LINE_NUMBER,
            };
            search.read_repeated_entry(&entry, line.count);
        }

        self.add_source(source, search);
    }

    pub(crate) fn add_fact(&mut self, fact: Fact) {
        self.facts.push(fact);
    }

    /// Stores what the `search` through a whole log or file has found.
    fn add_source(&mut self, source: Source, mut search: SourceSearch) {
        // The log ends here, so whatever kubeadm was still retrying has never succeeded.
        search.keep_retries_as_evidence();

        if self.kubeadm_error.is_none() {
            self.kubeadm_error = search.best_error().cloned();
        }
        self.sources.push(SearchedSource {
            source,
            matches: search.matches,
        });
    }

    /// Whether there is output of a cluster: a message that the catalog knows, or a member list.
    pub(crate) fn has_output(&self) -> bool {
        // Every member list gives one of these two facts.
        let has_member_list = self.has_fact(FactKind::AbandonedLearner)
            || self.has_fact(FactKind::NoAbandonedLearner);
        let has_known_message = self.sources.iter().any(|source| !source.matches.is_empty());

        has_member_list || has_known_message
    }

    pub(super) fn has_fact(&self, kind: FactKind) -> bool {
        self.find_fact(kind).is_some()
    }

    pub(super) fn has_message(&self, patterns: &'static Patterns) -> bool {
        self.find_message(patterns).is_some()
    }

    pub(super) fn find_fact(&self, kind: FactKind) -> Option<&Fact> {
        self.facts.iter().find(|fact| fact.kind == kind)
    }

    /// Finds a message of any program that matches one of the patterns.
    pub(super) fn find_message(&self, patterns: &'static Patterns) -> Option<Message<'_>> {
        self.find_unresolved_message(None, patterns, &NO_PATTERNS)
    }

    pub(super) fn find_kubeadm_message(&self, patterns: &'static Patterns) -> Option<Message<'_>> {
        self.find_unresolved_message(Some(Program::Kubeadm), patterns, &NO_PATTERNS)
    }

    /// Finds a message of `program` (`None`: of any program) that matches one of `patterns`, and that is not followed
    /// by one of the `recovery_messages` in the same log.
    pub(super) fn find_unresolved_message(
        &self,
        program: Option<Program>,
        patterns: &'static Patterns,
        recovery_messages: &'static Patterns,
    ) -> Option<Message<'_>> {
        let mut messages = Vec::new();
        for pattern in &patterns.expanded {
            for source in &self.sources {
                let unresolved = source
                    .messages(pattern)
                    .filter(|message| !source.has_match_after(message, recovery_messages));
                messages.extend(unresolved);
            }
        }

        if let Some(program) = program {
            messages.retain(|message| message.may_be_from(program));
        }
        // An error that kubeadm has only logged while it retried is the weakest evidence.
        messages.into_iter().min_by_key(Message::is_from_retry)
    }
}

impl SearchedSource {
    /// Returns the messages in this log or file that match `pattern`. Those of the same `EntryKind` are counted
    /// together, as one `Message`.
    fn messages(&self, pattern: &'static Pattern) -> impl Iterator<Item = Message<'_>> {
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

    fn has_match_after(&self, message: &Message<'_>, patterns: &'static Patterns) -> bool {
        patterns
            .expanded
            .iter()
            .flat_map(|pattern| self.messages(pattern))
            .any(|other| {
                other.occurrences.last_entry_number > message.occurrences.last_entry_number
            })
    }
}

/// The search through one source.
#[derive(Default)]
struct SourceSearch {
    matches: OccurrencesByPattern,
    /// Matches in kubeadm's attempts at its current step. They only count if it never gets further.
    matches_in_retries: OccurrencesByPattern,
    /// The first error of each rank.
    errors: BTreeMap<ErrorRank, String>,
    /// The number of the current entry.
    entry_number: usize,
    /// The current entry without spaces and quotes.
    condensed_entry: Vec<u8>,
}

impl SourceSearch {
    fn read_entry(&mut self, entry: &Entry) {
        self.read_repeated_entry(entry, 1);
    }

    /// Searches the next entry of a log, which has occurred `count` times, for all known messages.
    fn read_repeated_entry(&mut self, entry: &Entry, count: u64) {
        self.entry_number += 1;
        if entry.kind == EntryKind::Progress {
            // kubeadm has reached its next step, so its failed attempts at the previous step no longer matter.
            self.matches_in_retries.clear();
        }

        // Patterns ignore spaces and quotes.
        condense_into(&entry.text, &mut self.condensed_entry);
        for pattern in KNOWN_MESSAGES.candidates(&self.condensed_entry) {
            if let Some(ranges) = pattern.find(&self.condensed_entry) {
                self.count_match(pattern, &ranges, entry, count);
                self.track_kubeadm_outcome(pattern, entry);
            }
        }
    }

    /// Records that a log `entry`, which has occurred `count` times, matches `pattern`. `part_ranges` says where the
    /// pattern's literal parts were found.
    fn count_match(
        &mut self,
        pattern: &'static Pattern,
        part_ranges: &[Range<usize>],
        entry: &Entry,
        count: u64,
    ) {
        // What kubeadm logs while it retries is kept apart, because it is discarded if kubeadm gets further.
        let matches = match entry.kind {
            EntryKind::RetryLog => &mut self.matches_in_retries,
            _ => &mut self.matches,
        };
        let key = MatchKey {
            pattern_text: &pattern.text,
            entry_kind: entry.kind,
        };

        // The values and the line number are those of the first match.
        let occurrences = matches.entry(key).or_insert_with(|| Occurrences {
            values: pattern.read_values(&entry.text, &self.condensed_entry, part_ranges),
            line_number: entry.line_number,
            count: 0,
            last_entry_number: 0,
        });
        occurrences.count = occurrences.count.saturating_add(count);
        occurrences.last_entry_number = self.entry_number;
    }

    /// Notes whether an `entry` that matches `pattern` shows that kubeadm has given up, or has got further.
    fn track_kubeadm_outcome(&mut self, pattern: &Pattern, entry: &Entry) {
        if let Some(priority) = CATALOG.failure.position(pattern) {
            // The pattern begins kubeadm's final error. The catalog lists the most telling of these patterns first.
            self.keep_retries_as_evidence();
            self.errors
                .entry(ErrorRank::Stated(priority))
                .or_insert_with(|| quote_from(&entry.text, &pattern.text));
        } else if CATALOG.after_failure.contains(pattern) {
            // The pattern follows kubeadm's error, so that error is the line before it.
            self.keep_retries_as_evidence();
            self.errors
                .entry(ErrorRank::InferredFromNextLine)
                .or_insert_with(|| quote_before(&entry.text, &pattern.text));
        } else if CATALOG.progress.contains(pattern) {
            // kubeadm has finished a step, so the errors that it logged while it retried that step no longer matter.
            self.matches_in_retries.clear();
        }
    }

    fn best_error(&self) -> Option<&String> {
        self.errors.values().next()
    }

    fn keep_retries_as_evidence(&mut self) {
        for (key, occurrences) in std::mem::take(&mut self.matches_in_retries) {
            self.matches.entry(key).or_insert(occurrences);
        }
    }
}

/// Quotes an entry from `marker` to the end of that line, or the first line if the marker is not found. Secrets are
/// masked before the text is cut, because half a secret is not recognised.
fn quote_from(entry: &str, marker: &str) -> String {
    let masked = secret::mask(entry);
    let from_marker = &masked[masked.find(marker).unwrap_or(0)..];

    let line = from_marker.lines().next().unwrap_or_default();
    line.chars().take(MAX_ERROR_CHARS).collect()
}

/// Quotes the line before the first line that has `marker`. If the marker is in the entry's first line, quotes that
/// line, and if the marker is not found, the last line.
fn quote_before(entry: &str, marker: &str) -> String {
    let lines_before = entry.lines().take_while(|line| !line.contains(marker));
    quote_first_line(lines_before.last().unwrap_or(entry))
}

fn quote_first_line(entry: &str) -> String {
    quote_from(entry, "")
}
