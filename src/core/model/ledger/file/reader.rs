//! Reads the rounds of ledgers, and reports what it has to skip.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::planned_cases::StoppedRun;
use super::round::{LEDGER_FORMAT, RowKey};
use super::{LedgerEntry, Reason};
use crate::ledger::skipped_lines::{SkipReason, SkippedLines};
use crate::ledger::statistics::RoundOutcome;
use crate::record::json_lines::{describe_error, read_line};
use joinder_system::{input, secret};

pub(super) const NAME_A_LEDGER_ADVICE: &str =
    "name a file rounds.jsonl, which `joinder qualify` and `joinder run --repeat` write";

/// What the JSON object of each round begins with.
const OBJECT_START: &[u8] = br#"{"format":"#;
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

#[derive(Debug, Default)]
pub struct LedgerContents {
    pub entries: Vec<LedgerEntry>,
    /// What was left out, and why.
    pub warnings: Vec<String>,
    /// Something could not be read, and may have been a failure.
    pub is_incomplete: bool,
    pub(super) stopped_runs: Vec<StoppedRun>,
}

/// Reads the rounds of all ledger files, with secrets masked. Invalid lines and copies of other lines are skipped with
/// a warning. Only a file that cannot be read is an error.
pub fn read_ledgers(paths: &[PathBuf]) -> io::Result<LedgerContents> {
    let mut reader = LedgerReader::default();
    for path in paths {
        refuse_folder(path)?;
        reader.read_file(path).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("cannot read {}: {error}", path.display()),
            )
        })?;
    }

    let mut contents = reader.contents;
    for round in &mut contents.entries {
        mask_secrets(round);
    }
    Ok(contents)
}

/// Lines with the same identity are copies of one round.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RoundIdentity {
    run_id: String,
    row: RowKey,
    file: Option<String>,
    round: u32,
    case_index: Option<usize>,
}

impl From<&LedgerEntry> for RoundIdentity {
    fn from(entry: &LedgerEntry) -> Self {
        Self {
            run_id: entry.run_id.clone(),
            row: entry.row_key(),
            file: entry.file.clone(),
            round: entry.round,
            case_index: entry.index,
        }
    }
}

/// What is known about the file that is being read.
#[derive(Default)]
struct FileScan {
    line_number: usize,
    has_entry: bool,
    skipped: SkippedLines,
}

impl FileScan {
    fn skip_current_line(&mut self, reason: SkipReason) {
        self.skipped.add(self.line_number, reason);
    }
}

#[derive(Default)]
struct LedgerReader {
    contents: LedgerContents,
    entry_indexes: BTreeMap<RoundIdentity, usize>,
}

impl LedgerReader {
    /// Adds the rounds of one ledger file, and warnings about the lines that are skipped.
    fn read_file(&mut self, path: &Path) -> io::Result<()> {
        let mut file = input::open(path)?;
        let mut scan = FileScan::default();
        while let Some(line) = read_line(&mut file)? {
            scan.line_number += 1;
            // A line normally is one round, but in a damaged file it can hold several.
            for part in split_at_rounds(&line.bytes) {
                if let Ok(run) = serde_json::from_slice(part) {
                    self.contents.stopped_runs.push(run);
                } else {
                    self.add_or_skip(parse_entry(part, line.is_complete), &mut scan);
                }
            }
        }

        if scan.has_entry {
            self.contents.warnings.extend(scan.skipped.warnings(path));
        } else {
            self.warn_of_file_without_entries(path, &scan.skipped);
        }
        Ok(())
    }

    /// Adds a parsed entry of a ledger, or records in `scan` why its line is skipped: it is unreadable, or repeats an
    /// earlier entry.
    fn add_or_skip(&mut self, parsed: Result<LedgerEntry, SkipReason>, scan: &mut FileScan) {
        match parsed {
            Ok(entry) => {
                scan.has_entry = true;
                self.add_or_merge(entry, scan);
            }
            Err(reason) => {
                // The lost line may have recorded a failed test.
                self.contents.is_incomplete = true;
                scan.skip_current_line(reason);
            }
        }
    }

    /// Adds an entry. If an earlier entry describes the same execution of a test, only one of the two counts, and
    /// `scan` records the current line as skipped.
    fn add_or_merge(&mut self, entry: LedgerEntry, scan: &mut FileScan) {
        let identity = RoundIdentity::from(&entry);
        if let Some(&index) = self.entry_indexes.get(&identity) {
            let earlier = &mut self.contents.entries[index];
            if has_same_result(earlier, &entry) {
                scan.skip_current_line(SkipReason::Repeated);
            } else {
                keep_worse_result(earlier, entry);
                scan.skip_current_line(SkipReason::Contradicted);
            }
            return;
        }

        self.entry_indexes
            .insert(identity, self.contents.entries.len());
        self.contents.entries.push(entry);
    }

    /// Adds the warning for a file that has yielded no test result: it is empty, it is another kind of file, or its
    /// lines were skipped for another reason, such as a newer format.
    fn warn_of_file_without_entries(&mut self, path: &Path, skipped: &SkippedLines) {
        let name = path.display();
        let warnings = &mut self.contents.warnings;
        if skipped.is_empty() {
            warnings.push(format!("{name} is empty"));
            // In the other two cases, skipping the unreadable lines has already set this.
            self.contents.is_incomplete = true;
        } else if let Some(cause) = skipped.why_not_a_ledger() {
            warnings.push(format!(
                "{name} is not a results file: none of its lines is a round ({cause}); \
                 {NAME_A_LEDGER_ADVICE}"
            ));
        } else {
            warnings.extend(skipped.warnings(path));
        }
    }
}

fn has_same_result(left: &LedgerEntry, right: &LedgerEntry) -> bool {
    left.outcome == right.outcome
        && left.reasons == right.reasons
        && left.known_failures == right.known_failures
}

/// Merges two entries that disagree about the same execution of a test into `kept`. The worse outcome wins, so that the
/// order of the files cannot hide a failure. The known failures of both are kept.
fn keep_worse_result(kept: &mut LedgerEntry, mut other: LedgerEntry) {
    let is_other_worse = other.outcome > kept.outcome;
    if is_other_worse {
        std::mem::swap(kept, &mut other);
    } else if other.outcome == kept.outcome {
        kept.reasons.extend(other.reasons);
    }
    kept.known_failures.extend(other.known_failures);
}

/// Fails if `path` is a folder, with advice on which file to name instead.
fn refuse_folder(path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        return Ok(());
    }

    let ledger = path.join("rounds.jsonl");
    let advice = if ledger.is_file() {
        format!("name the results file in it: {}", ledger.display())
    } else {
        NAME_A_LEDGER_ADVICE.to_owned()
    };
    Err(io::Error::new(
        io::ErrorKind::InvalidInput,
        format!("{} is a directory; {advice}", path.display()),
    ))
}

/// Masks the secrets in an entry, which old versions of joinder have stored in clear text.
fn mask_secrets(entry: &mut LedgerEntry) {
    // `case` lists variables as `NAME=VALUE`. Values whose name sounds secret are registered for the whole process, so
    // that `mask_data` masks them in the other fields too.
    for variable in entry.case.split(' ') {
        if let Some((name, value)) = variable.split_once('=') {
            secret::remember_variable(name, value);
        }
    }

    // There is no masked copy if the entry has no secret.
    if let Some(masked_copy) = secret::mask_data(entry) {
        *entry = masked_copy;
    }
}

/// Splits a line of a ledger into JSON objects, which describe one round each, and the damaged pieces between them.
///
/// Normally the whole line is one object. It has several parts if `cat` has appended a ledger to the incomplete last
/// line of another, or if a crash has left NUL bytes in the file.
fn split_at_rounds(line: &[u8]) -> Vec<&[u8]> {
    let mut rest = line
        .strip_prefix(BYTE_ORDER_MARK)
        .unwrap_or(line)
        .trim_ascii();

    let mut parts = Vec::new();
    while !rest.is_empty() {
        let (part, after) = rest.split_at(length_of_first_object_or_damage(rest));
        parts.push(part);
        rest = after.trim_ascii_start();
    }
    parts
}

/// Returns the length of the intact JSON object with which `bytes` begins, or else that of the damaged text before the
/// next object.
///
/// In `{"format":1,"ru{"format":1,…}`, which an interrupted write can lead to, the damage ends before the second `{`.
fn length_of_first_object_or_damage(bytes: &[u8]) -> usize {
    let mut objects = serde_json::Deserializer::from_slice(bytes).into_iter::<FormatOnly>();
    let begins_with_intact_object = matches!(objects.next(), Some(Ok(_)));
    if begins_with_intact_object {
        return objects.byte_offset();
    }

    // Offset 0 is skipped, because the damaged text may begin like an object too.
    let next_object = (1..bytes.len()).find(|&offset| bytes[offset..].starts_with(OBJECT_START));
    next_object.unwrap_or(bytes.len())
}

/// Parses the JSON that records one execution of a test, or says why it has to be skipped. `is_line_complete` is false
/// if the file ends in the middle of the line.
fn parse_entry(bytes: &[u8], is_line_complete: bool) -> Result<LedgerEntry, SkipReason> {
    if has_newer_format(bytes) {
        return Err(SkipReason::NewerFormat);
    }

    let mut entry: LedgerEntry = serde_json::from_slice(bytes)
        .map_err(|error| explain_parse_error(bytes, &error, is_line_complete))?;

    // Failures are listed by their reasons, so each needs one.
    if entry.outcome == RoundOutcome::Failed && entry.reasons.is_empty() {
        entry.reasons.push(Reason {
            check: "unknown".into(),
            actual: "the results file has no reason".into(),
            has_bug_shown: None,
            damage: None,
        });
    }
    Ok(entry)
}

fn explain_parse_error(
    bytes: &[u8],
    error: &serde_json::Error,
    is_line_complete: bool,
) -> SkipReason {
    // An interrupted write leaves broken JSON at the end of the file.
    let is_broken_json = error.is_syntax() || error.is_eof();
    if is_broken_json && !is_line_complete {
        return SkipReason::Incomplete;
    }
    let cause = describe_error(bytes, error);
    SkipReason::Invalid { cause }
}

/// Whether this JSON is a round in a format that only a newer joinder can read.
fn has_newer_format(bytes: &[u8]) -> bool {
    let Ok(line) = serde_json::from_slice::<FormatOnly>(bytes) else {
        return false;
    };
    let is_event = line.seq.is_some();
    line.format > LEDGER_FORMAT && !is_event
}

/// The part of a round that every format has.
#[derive(Deserialize)]
struct FormatOnly {
    format: u32,
    /// Only the lines of `events.jsonl` have this. They have formats too, with other numbers.
    seq: Option<u64>,
}
