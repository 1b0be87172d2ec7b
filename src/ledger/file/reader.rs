//! Reads the rounds of ledgers, and reports what it has to skip.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::round::{LEDGER_FORMAT, RowKey};
use super::{LedgerEntry, Reason};
use crate::ledger::skipped_lines::{SkipReason, SkippedLines};
use crate::ledger::statistics::RoundOutcome;
use crate::record::json_lines::{describe_error, read_line};
use crate::sys::{input, secret};

pub(super) const NAME_A_LEDGER_ADVICE: &str =
    "name a file rounds.jsonl, which `joinder qualify` and `joinder run --repeat` write";

/// What each round begins with.
const ROUND_START: &[u8] = br#"{"format":"#;
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

#[derive(Debug, Default)]
pub(crate) struct LedgerContents {
    pub(crate) entries: Vec<LedgerEntry>,
    /// What was left out, and why.
    pub(crate) warnings: Vec<String>,
    /// Something could not be read, and may have been a failure.
    pub(crate) is_incomplete: bool,
}

/// Reads the rounds of all ledger files, with secrets masked. Invalid lines and copies of other lines are skipped with
/// a warning. Only a file that cannot be read is an error.
pub(crate) fn read_ledgers(paths: &[PathBuf]) -> io::Result<LedgerContents> {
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
    has_round: bool,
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
                let parsed = parse_round(part, line.is_complete);
                self.add_or_skip(parsed, &mut scan);
            }
        }

        if scan.has_round {
            self.contents.warnings.extend(scan.skipped.warnings(path));
        } else {
            self.warn_of_file_without_rounds(path, &scan.skipped);
        }
        Ok(())
    }

    /// Adds a parsed round, or records in `scan` why its line is skipped: it is unreadable, or repeats an earlier
    /// round.
    fn add_or_skip(&mut self, parsed: Result<LedgerEntry, SkipReason>, scan: &mut FileScan) {
        match parsed {
            Ok(round) => {
                scan.has_round = true;
                if let Err(reason) = self.add_round(round) {
                    scan.skip_current_line(reason);
                }
            }
            Err(reason) => {
                // What cannot be read may have been a failure.
                self.contents.is_incomplete = true;
                scan.skip_current_line(reason);
            }
        }
    }

    /// Adds a round. If the same round has been read before, the two are merged instead, and the error says why this
    /// line is not counted.
    fn add_round(&mut self, round: LedgerEntry) -> Result<(), SkipReason> {
        let identity = RoundIdentity::from(&round);
        if let Some(&index) = self.entry_indexes.get(&identity) {
            return Err(merge_copy(&mut self.contents.entries[index], round));
        }

        self.entry_indexes
            .insert(identity, self.contents.entries.len());
        self.contents.entries.push(round);
        Ok(())
    }

    /// Adds the warning for a file without any round: it is empty, it is not a ledger, or its lines were skipped for
    /// another reason, such as a newer format.
    fn warn_of_file_without_rounds(&mut self, path: &Path, skipped: &SkippedLines) {
        let name = path.display();
        let warnings = &mut self.contents.warnings;
        if skipped.is_empty() {
            warnings.push(format!("{name} is empty"));
            self.contents.is_incomplete = true;
        } else if let Some(cause) = skipped.first_invalid_line() {
            warnings.push(format!(
                "{name} is not a ledger: none of its lines is a round ({cause}); \
                 {NAME_A_LEDGER_ADVICE}"
            ));
        } else {
            warnings.extend(skipped.warnings(path));
        }
    }
}

/// Handles a second ledger line (`copy`) for a round that is already `counted`. If the two disagree, the worse outcome
/// wins, so that the order of the ledgers cannot hide a failure. Returns why the copy is not counted as a further
/// round.
fn merge_copy(counted: &mut LedgerEntry, copy: LedgerEntry) -> SkipReason {
    let has_same_result = counted.outcome == copy.outcome
        && counted.reasons == copy.reasons
        && counted.known_failures == copy.known_failures;
    if has_same_result {
        return SkipReason::Repeated;
    }

    let is_copy_worse = copy.outcome > counted.outcome;
    let discarded = if is_copy_worse {
        std::mem::replace(counted, copy)
    } else {
        copy
    };

    // Reasons explain an outcome, so they only carry over to the same one.
    if discarded.outcome == counted.outcome {
        counted.reasons.extend(discarded.reasons);
    }
    counted.known_failures.extend(discarded.known_failures);
    SkipReason::Contradicted
}

/// Fails if `path` is a folder, with advice on which file to name instead.
fn refuse_folder(path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        return Ok(());
    }

    let ledger = path.join("rounds.jsonl");
    let advice = if ledger.is_file() {
        format!("name the ledger in it: {}", ledger.display())
    } else {
        NAME_A_LEDGER_ADVICE.to_owned()
    };
    Err(io::Error::new(
        io::ErrorKind::InvalidInput,
        format!("{} is a folder; {advice}", path.display()),
    ))
}

/// Masks the secrets in a line of a ledger, which old versions of joinder have stored in clear text.
fn mask_secrets(round: &mut LedgerEntry) {
    // `case` lists variables as `NAME=VALUE`. If a name sounds secret, its value has to be masked in all other fields
    // too.
    for variable in round.case.split(' ') {
        if let Some((name, value)) = variable.split_once('=') {
            secret::remember_variable(name, value);
        }
    }

    // There is no masked copy if the line has no secret.
    if let Some(masked_copy) = secret::mask_data(round) {
        *round = masked_copy;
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
        let (part, after) = rest.split_at(first_part_length(rest));
        parts.push(part);
        rest = after.trim_ascii_start();
    }
    parts
}

/// The length of the first part of a ledger's line. A part is either an intact JSON object with the key `format`, which
/// describes one round, or a piece of damaged text.
fn first_part_length(bytes: &[u8]) -> usize {
    let mut objects = serde_json::Deserializer::from_slice(bytes).into_iter::<FormatOnly>();
    let begins_with_intact_object = matches!(objects.next(), Some(Ok(_)));
    if begins_with_intact_object {
        return objects.byte_offset();
    }

    // The damage reaches up to the next round. Offset 0 is skipped, because the damaged text may begin like a round
    // too.
    let next_round = (1..bytes.len()).find(|&offset| bytes[offset..].starts_with(ROUND_START));
    next_round.unwrap_or(bytes.len())
}

/// Parses the JSON with which a ledger records one round of a case, or says why it has to be skipped.
/// `is_line_complete` is false if the file ends in the middle of the line.
fn parse_round(bytes: &[u8], is_line_complete: bool) -> Result<LedgerEntry, SkipReason> {
    if has_newer_format(bytes) {
        return Err(SkipReason::NewerFormat);
    }

    let mut round: LedgerEntry = serde_json::from_slice(bytes)
        .map_err(|error| explain_parse_error(bytes, &error, is_line_complete))?;

    // Failures are listed by their reasons, so each needs one.
    if round.outcome == RoundOutcome::Failed && round.reasons.is_empty() {
        round.reasons.push(Reason {
            check: "unknown".into(),
            actual: "the ledger has no reason".into(),
        });
    }
    Ok(round)
}

fn explain_parse_error(
    bytes: &[u8],
    error: &serde_json::Error,
    is_line_complete: bool,
) -> SkipReason {
    // A data error is about wrong keys or values. An interrupted write only breaks the syntax.
    let was_write_interrupted = !is_line_complete && !error.is_data();
    if was_write_interrupted {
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
