//! Searches one file or log for the catalog's messages, and splits it into a section for each node and attempt.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, AhoCorasickKind};

use super::attempt::{Attempt, AttemptOutcome};
use super::error_quote::ErrorQuote;
use super::log_entries::{Entry, EntryKind};
use super::section::{MatchKey, Occurrences, OccurrencesByPattern, Section, Source};
use crate::knowledge::catalog::{CATALOG, KnownPattern, Meaning};
use crate::knowledge::pattern::{Pattern, condense_into};
use joinder_model::event::failure::Program;

/// Of more attempts on one node, the oldest are forgotten.
const MAX_SECTIONS_PER_NODE: usize = 20;

static KNOWN_MESSAGES: LazyLock<PatternSearch> = LazyLock::new(PatternSearch::new);

/// Finds in one pass over an entry which of the catalog's patterns can match it.
struct PatternSearch {
    patterns: Vec<KnownPattern>,
    /// One for each pattern, in the same order.
    keywords: AhoCorasick,
}

impl PatternSearch {
    fn new() -> Self {
        let patterns = CATALOG.all_patterns();
        let keywords = AhoCorasick::builder()
            .kind(Some(AhoCorasickKind::DFA))
            .build(patterns.iter().map(|known| known.pattern.keyword()))
            .expect("some hundred short keywords are far below its limits");

        Self { patterns, keywords }
    }

    /// Returns the patterns whose keyword occurs in a message. No other pattern can match that message.
    fn candidates(&self, condensed_message: &[u8]) -> Vec<KnownPattern> {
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

/// A pattern that an entry matches.
struct Match {
    known: KnownPattern,
    /// Where the pattern's literal parts are in the condensed entry; empty if there are no values to read.
    part_ranges: Vec<Range<usize>>,
}

/// An entry with all that it matches.
struct MatchedEntry<'a> {
    entry: &'a Entry,
    /// The entry's kind, corrected by what it matches.
    kind: EntryKind,
    /// Its text without spaces and quotes.
    condensed: &'a [u8],
    /// Its position among the entries of its source.
    number: usize,
    /// How often it was repeated.
    count: u64,
    matches: Vec<Match>,
}

impl MatchedEntry<'_> {
    fn find(&self, meaning: Meaning) -> Option<&'static Pattern> {
        let found = self
            .matches
            .iter()
            .find(|found| found.known.meaning == meaning)?;
        Some(found.known.pattern)
    }

    fn has(&self, meaning: Meaning) -> bool {
        self.find(meaning).is_some()
    }

    fn find_error(&self) -> Option<&'static Pattern> {
        self.find(Meaning::Failure)
            .or_else(|| self.find(Meaning::FailedCheck))
    }

    /// What this entry alone shows of an attempt.
    fn attempt(&self) -> Attempt {
        let mut attempt = Attempt::default();
        for Match { known, part_ranges } in &self.matches {
            if let Meaning::Milestone(index) = known.meaning {
                let values =
                    known
                        .pattern
                        .read_values(&self.entry.text, self.condensed, part_ranges);
                attempt.merge(&Attempt::of_milestone(
                    &CATALOG.milestones[index],
                    values.get("host"),
                ));
            }
        }

        if self.find_error().is_some() || self.has(Meaning::AfterFailure) {
            attempt.outcome = Some(AttemptOutcome::Failed);
        }
        attempt
    }
}

/// The search through one source.
pub(crate) struct SourceSearch {
    source: Source,
    by_node: BTreeMap<Option<String>, NodeSearch>,
    /// The number of the current entry.
    entry_number: usize,
    /// The current entry without spaces and quotes.
    condensed_entry: Vec<u8>,
}

impl SourceSearch {
    pub(crate) fn new(source: Source) -> Self {
        Self {
            source,
            by_node: BTreeMap::new(),
            entry_number: 0,
            condensed_entry: Vec::new(),
        }
    }

    pub(crate) fn read_entry(&mut self, entry: &Entry) {
        self.read_repeated_entry(entry, 1);
    }

    /// Searches the next entry of a log, which has occurred `count` times, for all known messages.
    pub(crate) fn read_repeated_entry(&mut self, entry: &Entry, count: u64) {
        self.entry_number += 1;

        // Patterns ignore spaces and quotes.
        condense_into(&entry.text, &mut self.condensed_entry);
        let mut matches = Vec::new();
        for known in KNOWN_MESSAGES.candidates(&self.condensed_entry) {
            if known.pattern.is_only_keyword() {
                matches.push(Match {
                    known,
                    part_ranges: Vec::new(),
                });
            } else if let Some(part_ranges) = known.pattern.find(&self.condensed_entry) {
                matches.push(Match { known, part_ranges });
            }
        }

        // Installers quote kubeadm's error in log lines of their own.
        let is_quoted_error = matches!(self.source, Source::File(_))
            && matches
                .iter()
                .any(|found| found.known.meaning == Meaning::Failure);
        let kind = if is_quoted_error {
            EntryKind::Other
        } else {
            entry.kind
        };

        let search = self.by_node.entry(entry.node.clone()).or_insert_with(|| {
            NodeSearch::new(Section::new(self.source.clone(), entry.node.clone()))
        });
        search.read(&MatchedEntry {
            entry,
            kind,
            condensed: &self.condensed_entry,
            number: self.entry_number,
            count,
            matches,
        });
    }

    /// Returns the sections in the order of their attempts.
    pub(crate) fn finish(self) -> Vec<Section> {
        let mut sections = Vec::new();
        for mut search in self.by_node.into_values() {
            search.end_section();
            sections.extend(search.finished);
        }

        sections.sort_by_key(|section| section.position);
        sections
    }
}

/// How much of kubeadm's error has been read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ErrorProgress {
    NotBegun,
    /// Failed checks and other details may follow.
    Begun,
    Complete,
}

/// The search through the entries of one node.
struct NodeSearch {
    finished: Vec<Section>,
    current: Section,
    /// Matches in kubeadm's attempts at its current step. They only count if it never gets further.
    matches_in_retries: OccurrencesByPattern,
    error_progress: ErrorProgress,
}

impl NodeSearch {
    fn new(first: Section) -> Self {
        Self {
            finished: Vec::new(),
            current: first,
            matches_in_retries: OccurrencesByPattern::new(),
            error_progress: ErrorProgress::NotBegun,
        }
    }

    fn read(&mut self, matched: &MatchedEntry<'_>) {
        if matched.kind.may_be_from(Program::Kubeadm) {
            self.track_attempt(matched);
            self.track_error(matched);
        } else if self.current.attempt.has_succeeded() {
            self.end_section();
        }
        if self.current.attempt.is_empty() {
            self.current.position = matched.number;
        }

        if matched.entry.is_fatal_klog_line() && !matched.has(Meaning::Harmless) {
            let quote = ErrorQuote::of_first_line(&matched.entry.text);
            self.current.crashes.insert(Program::Kubelet, quote);
        }
        for found in &matched.matches {
            match found.known.meaning {
                Meaning::Clue => self.count_match(found, matched),
                Meaning::Crash(program) if !matched.has(Meaning::Harmless) => {
                    let quote = ErrorQuote::of_line_with(&matched.entry.text, found.known.pattern);
                    self.current.crashes.insert(program, quote);
                }
                Meaning::Start(program) => {
                    self.current.crashes.remove(&program);
                }
                _ => {}
            }
        }
    }

    /// Adds what an entry shows to the current attempt, or begins the next attempt with it.
    fn track_attempt(&mut self, matched: &MatchedEntry<'_>) {
        let shown = matched.attempt();
        let is_another_error = match self.error_progress {
            ErrorProgress::NotBegun => false,
            ErrorProgress::Begun => matched.has(Meaning::Failure),
            ErrorProgress::Complete => shown.has_failed(),
        };
        // A run records each command by itself.
        let is_pasted = matches!(self.current.source, Source::File(_));
        if is_pasted && (is_another_error || self.current.attempt.ends_before(&shown)) {
            self.end_section();
        }

        if shown.has_failed() {
            self.keep_retries_as_evidence();
        } else if matched.kind == EntryKind::Progress || matched.has(Meaning::Progress) {
            // kubeadm has finished a step, so the errors that it logged while it retried that step no longer matter.
            self.matches_in_retries.clear();
        }

        if !shown.is_empty() {
            self.current.attempt.merge(&shown);
            self.current.is_node_certain |= matched.entry.names_node;
            self.current.position = matched.number;
        }
    }

    /// Keeps the text of an entry if it is a part of kubeadm's error.
    fn track_error(&mut self, matched: &MatchedEntry<'_>) {
        let text = &matched.entry.text;
        let error = &mut self.current.error;

        if let Some(pattern) = matched.find_error() {
            error.add_from(text, pattern);
        } else if self.error_progress == ErrorProgress::Begun && matched.kind == EntryKind::Other {
            error.add_if_continued_by(text);
        } else if self.current.attempt.has_failed() && error.is_empty() {
            error.add(text);
        }

        if matched.has(Meaning::AfterFailure) {
            self.error_progress = ErrorProgress::Complete;
        } else if matched.has(Meaning::Failure) {
            self.error_progress = ErrorProgress::Begun;
        }
    }

    fn count_match(&mut self, found: &Match, matched: &MatchedEntry<'_>) {
        let (entry, pattern) = (matched.entry, found.known.pattern);

        // What kubeadm logs while it retries is kept apart, because it is discarded if kubeadm gets further.
        let by_pattern = match matched.kind {
            EntryKind::RetryLog => &mut self.matches_in_retries,
            _ => &mut self.current.matches,
        };
        let key = MatchKey {
            pattern_text: &pattern.text,
            entry_kind: matched.kind,
        };

        // The values and the line number are those of the first match.
        let occurrences = by_pattern.entry(key).or_insert_with(|| Occurrences {
            values: pattern.read_values(&entry.text, matched.condensed, &found.part_ranges),
            line_number: entry.line_number,
            count: 0,
            last_entry_number: 0,
        });
        occurrences.count = occurrences.count.saturating_add(matched.count);
        occurrences.last_entry_number = matched.number;
    }

    fn end_section(&mut self) {
        // Whatever kubeadm was still retrying has never succeeded.
        self.keep_retries_as_evidence();
        self.error_progress = ErrorProgress::NotBegun;

        let next = Section::new(self.current.source.clone(), self.current.node.clone());
        let ended = std::mem::replace(&mut self.current, next);

        if self.finished.len() >= MAX_SECTIONS_PER_NODE {
            // An installer's endless retries must not push out the attempt that they follow from.
            let repetition = self
                .finished
                .iter()
                .rposition(|old| old.attempt == ended.attempt);
            self.finished.remove(repetition.unwrap_or(0));
        }
        self.finished.push(ended);
    }

    fn keep_retries_as_evidence(&mut self) {
        for (key, occurrences) in std::mem::take(&mut self.matches_in_retries) {
            self.current.matches.entry(key).or_insert(occurrences);
        }
    }
}
