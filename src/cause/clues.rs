//! Everything in the input that a sign can refer to: the messages that match a pattern, and facts.

use std::collections::BTreeMap;
use std::io::{self, BufRead};
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, AhoCorasickKind};

use super::catalog::CATALOG;
use super::entries::{Entry, EntryJoiner, EntryKind, kind_of_entry_begun_by, read_lines};
use super::etcdctl::EtcdctlOutput;
use super::fact::{Fact, FactKind};
use super::member_facts::{facts_of_members, facts_of_statuses};
use super::pattern::{NO_PATTERNS, Pattern, Patterns, write_skeleton};
use super::template::Values;
use crate::event::failure::Program;
use crate::sys::fold::FoldedLine;
use crate::sys::secret;

const MAX_ERROR_CHARS: usize = 400;

static SEARCH: LazyLock<PatternSearch> = LazyLock::new(PatternSearch::new);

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

    fn candidates(&self, skeleton: &[u8]) -> Vec<&'static Pattern> {
        let found = self.keywords.find_overlapping_iter(skeleton);
        let mut indexes: Vec<usize> = found.map(|keyword| keyword.pattern().as_usize()).collect();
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
}

/// The messages of one source that match one pattern.
#[derive(Clone, Debug)]
struct Occurrences {
    /// Those of the first message, as is `line_number`.
    values: Values,
    line_number: usize,
    count: u64,
    /// The number of the last message among the entries of its source.
    last_position: usize,
}

/// By the text of the pattern, and the kind of the entries.
type OccurrencesByPattern = BTreeMap<(&'static str, EntryKind), Occurrences>;

#[derive(Debug)]
struct SearchedSource {
    source: Source,
    found: OccurrencesByPattern,
}

/// A message that was found in the input.
pub(super) struct Message<'a> {
    source: &'a Source,
    pattern: &'a Pattern,
    kind: EntryKind,
    occurrences: &'a Occurrences,
}

impl Message<'_> {
    pub(super) fn values(&self) -> &Values {
        &self.occurrences.values
    }

    /// Whether kubeadm has only logged it while it retried, so that it need not be why kubeadm gave up.
    pub(super) fn is_attempt(&self) -> bool {
        self.kind == EntryKind::Attempt
    }

    /// Returns whether the program `wanted` can have written this message; `None` accepts any program. A file can mix
    /// the output of several programs, and only the entries of etcd's log are told apart there.
    fn may_be_from(&self, wanted: Option<Program>) -> bool {
        match (self.source, wanted) {
            (_, None) => true,
            (Source::Log { program, .. }, Some(wanted)) => *program == wanted,
            (Source::File(_), Some(wanted)) => {
                self.kind != EntryKind::EtcdLog || wanted == Program::Etcd
            }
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
    /// Of a failure in a run of which only kubeadm's error is known.
    pub(crate) fn from_error(node: &str, error: &str) -> Self {
        let mut clues = Self {
            failed_node: Some(node.to_owned()),
            kubeadm_error: Some(quote_from(error, "")),
            ..Self::default()
        };

        let line = FoldedLine {
            text: error.to_owned(),
            count: 1,
        };
        clues.read_log(Source::log(Program::Kubeadm, node), &[line]);
        clues
    }

    /// Searches a text with anything in it: logs, kubeadm's output, etcdctl's.
    pub(crate) fn read_text(&mut self, source: Source, text: impl BufRead) -> io::Result<()> {
        let mut search = SourceSearch::default();
        let mut joiner = EntryJoiner::default();
        let mut etcdctl = EtcdctlOutput::default();

        read_lines(text, |line, line_number| {
            etcdctl.read_line(line);
            joiner.push(line, line_number, |entry| search.read_entry(entry, 1));
        })?;
        joiner.flush(|entry| search.read_entry(entry, 1));

        self.add_source(source, search);
        self.facts
            .extend(facts_of_members(&etcdctl.members, |_| false));
        self.facts.extend(facts_of_statuses(&etcdctl.statuses));
        Ok(())
    }

    /// Searches a log that a run has collected.
    pub(super) fn read_log(&mut self, source: Source, lines: &[FoldedLine]) {
        let is_kubeadm = matches!(
            source,
            Source::Log {
                program: Program::Kubeadm,
                ..
            }
        );
        let mut search = SourceSearch::default();

        for line in lines {
            let kind = kind_of_entry_begun_by(&line.text).filter(|_| is_kubeadm);
            let entry = Entry {
                text: line.text.clone(),
                kind: kind.unwrap_or_default(),
                line_number: 0,
            };
            search.read_entry(&entry, line.count);
        }

        self.add_source(source, search);
    }

    pub(crate) fn add_fact(&mut self, fact: Fact) {
        self.facts.push(fact);
    }

    fn add_source(&mut self, source: Source, mut search: SourceSearch) {
        search.keep_attempts();

        if self.kubeadm_error.is_none() {
            self.kubeadm_error = search.errors.into_values().next();
        }
        self.sources.push(SearchedSource {
            source,
            found: search.found,
        });
    }

    /// Whether there is output of a cluster: a message that the catalog knows, or a member list.
    pub(crate) fn has_output(&self) -> bool {
        let has_member_list = self.facts.iter().any(|fact| {
            matches!(
                fact.kind,
                FactKind::AbandonedLearner | FactKind::NoAbandonedLearner
            )
        });

        has_member_list
            || self
                .sources
                .iter()
                .any(|searched| !searched.found.is_empty())
    }

    pub(super) fn find_fact(&self, kind: FactKind) -> Option<&Fact> {
        self.facts.iter().find(|fact| fact.kind == kind)
    }

    /// A message of any program that matches one of the patterns.
    pub(super) fn find(&self, patterns: &'static Patterns) -> Option<Message<'_>> {
        self.find_all(None, patterns, &NO_PATTERNS)
            .into_iter()
            .next()
    }

    /// Returns the messages that match one of `patterns` and may be from `program`, in the order of the patterns, but
    /// with kubeadm's attempts last. A message is left out if a match of `until` follows it in the same source, because
    /// the program has then recovered.
    pub(super) fn find_all(
        &self,
        program: Option<Program>,
        patterns: &'static Patterns,
        until: &'static Patterns,
    ) -> Vec<Message<'_>> {
        let mut messages = Vec::new();

        for pattern in &patterns.expanded {
            for searched in &self.sources {
                messages.extend(searched.messages(pattern).filter(|message| {
                    message.may_be_from(program) && !searched.has_after(message, until)
                }));
            }
        }

        messages.sort_by_key(Message::is_attempt);
        messages
    }
}

impl SearchedSource {
    fn messages(&self, pattern: &'static Pattern) -> impl Iterator<Item = Message<'_>> {
        let found = self
            .found
            .iter()
            .filter(|((text, _), _)| *text == pattern.text);

        found.map(move |(&(_, kind), occurrences)| Message {
            source: &self.source,
            pattern,
            kind,
            occurrences,
        })
    }

    fn has_after(&self, message: &Message<'_>, patterns: &'static Patterns) -> bool {
        patterns
            .expanded
            .iter()
            .flat_map(|pattern| self.messages(pattern))
            .any(|other| other.occurrences.last_position > message.occurrences.last_position)
    }
}

/// The search through one source.
#[derive(Default)]
struct SourceSearch {
    found: OccurrencesByPattern,
    /// Matches in kubeadm's attempts at its current step. They only count if it never gets further.
    attempts: OccurrencesByPattern,
    /// The first error that each of the catalog's patterns for a failure has matched, by its position there.
    errors: BTreeMap<usize, String>,
    position: usize,
    /// That of the current entry.
    skeleton: Vec<u8>,
}

impl SourceSearch {
    /// Searches the next entry of the source for all patterns of the catalog. `count` is the number of repeated entries
    /// that were folded into this entry.
    fn read_entry(&mut self, entry: &Entry, count: u64) {
        self.position += 1;
        if entry.kind == EntryKind::Progress {
            self.attempts.clear();
        }

        write_skeleton(&entry.text, &mut self.skeleton);
        for pattern in SEARCH.candidates(&self.skeleton) {
            self.try_pattern(pattern, entry, count);
        }
    }

    /// Records a match of `pattern` in the current entry, if there is a match.
    ///
    /// A match also decides about kubeadm's pending attempts. If the pattern marks a failure, the attempts are kept and
    /// the error is quoted. If it marks progress, the attempts are dropped, because their step has succeeded.
    fn try_pattern(&mut self, pattern: &'static Pattern, entry: &Entry, count: u64) {
        let Some(ranges) = pattern.find(&self.skeleton) else {
            return;
        };

        let list = match entry.kind {
            EntryKind::Attempt => &mut self.attempts,
            _ => &mut self.found,
        };
        let occurrences = list
            .entry((&pattern.text, entry.kind))
            .or_insert_with(|| Occurrences {
                values: pattern.read_values(&entry.text, &self.skeleton, &ranges),
                line_number: entry.line_number,
                count: 0,
                last_position: 0,
            });
        occurrences.count = occurrences.count.saturating_add(count);
        occurrences.last_position = self.position;

        if let Some(rank) = CATALOG.failure.position(pattern) {
            self.keep_attempts();
            self.errors
                .entry(rank)
                .or_insert_with(|| quote_from(&entry.text, &pattern.text));
        } else if CATALOG.after_failure.position(pattern).is_some() {
            self.keep_attempts();
            self.errors
                // The error is only inferred from the line that follows it, so it ranks after all other errors.
                .entry(usize::MAX)
                .or_insert_with(|| quote_before(&entry.text, &pattern.text));
        } else if CATALOG.progress.position(pattern).is_some() {
            self.attempts.clear();
        }
    }

    fn keep_attempts(&mut self) {
        for (key, attempts) in std::mem::take(&mut self.attempts) {
            self.found.entry(key).or_insert(attempts);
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
    quote_from(lines_before.last().unwrap_or(entry), "")
}
