//! Reads a record, which may be incomplete, damaged, malicious, or from another version.

use std::io::{self, BufRead};
use std::path::{Component, Path, PathBuf};

use serde::Deserialize;

use super::EVENTS_FILE;
use super::error::{DamagedLine, RecordError};
use super::frequent_events;
use super::json_lines::{Line, describe_error, read_line};
use super::warnings::ReadWarnings;
use crate::event::{EVENT_FORMAT, Event, EventRecord, OLDEST_EVENT_FORMAT};
use joinder_system::input;

const COMPRESSED_EVENTS_FILE: &str = "events.jsonl.gz";

/// The keys of a record's first event that all formats have.
#[derive(Deserialize)]
struct Header {
    format: u32,
    joinder: Option<String>,
}

/// Calls `on_event` with each event of the run in `dir`, in order and with secrets masked. Lines that cannot be read are skipped, and
/// counted in the result.
pub fn read_events(
    dir: &Path,
    mut on_event: impl FnMut(&EventRecord),
) -> Result<ReadWarnings, RecordError> {
    read_events_with_secrets(dir, |entry| on_event(&entry.mask_secrets()))
}

/// Returns the path of the record in a run's folder: `events.jsonl`, or `events.jsonl.gz` if only the compressed file
/// exists.
pub fn events_file(dir: &Path) -> PathBuf {
    let plain = dir.join(EVENTS_FILE);
    let compressed = dir.join(COMPRESSED_EVENTS_FILE);
    if !plain.exists() && compressed.exists() {
        compressed
    } else {
        plain
    }
}

/// The directory of the run, if `path` is that of one of its several cases. Those have their reports, but no record.
pub fn find_run_of_case(path: &Path) -> Option<PathBuf> {
    let run = path.canonicalize().ok()?.parent()?.to_owned();
    (path.join("junit_runner.xml").is_file() && events_file(&run).is_file()).then_some(run)
}

/// Calls `on_event` with each event of the run in `dir` as it is stored. Records of joinder 0.2.0 may contain secrets, so these events
/// must not be printed. Lines that cannot be read are skipped, and counted in the result.
pub fn read_events_with_secrets(
    dir: &Path,
    mut on_event: impl FnMut(EventRecord),
) -> Result<ReadWarnings, RecordError> {
    let mut reader = RecordReader::open(dir)?;
    while let Some(entry) = reader.next_with_secrets()? {
        on_event(entry);
    }
    Ok(reader.parser.warnings)
}

/// Reads the events of a run one by one, for a caller that must know how far they were undamaged.
pub struct RecordReader {
    file: Box<dyn BufRead>,
    parser: LineParser,
}

impl RecordReader {
    pub fn open(dir: &Path) -> Result<Self, RecordError> {
        let parser = LineParser {
            path: events_file(dir),
            ..LineParser::default()
        };
        let file = input::open(&parser.path).map_err(|cause| parser.read_error(cause))?;
        Ok(Self { file, parser })
    }

    /// The next event, with its secrets masked.
    pub fn next_event(&mut self) -> Result<Option<EventRecord>, RecordError> {
        Ok(self.next_with_secrets()?.map(EventRecord::mask_secrets))
    }

    /// What is wrong with the lines so far.
    pub fn warnings(&self) -> &ReadWarnings {
        &self.parser.warnings
    }

    fn next_with_secrets(&mut self) -> Result<Option<EventRecord>, RecordError> {
        let Self { file, parser } = self;
        while let Some(line) = read_line(file).map_err(|cause| parser.read_error(cause))? {
            if let Some(entry) = parser.parse(&line)? {
                return Ok(Some(entry));
            }
        }
        parser.require_event().map(|()| None)
    }
}

/// Turns the lines of one record into events, and counts what is wrong with them.
#[derive(Default)]
struct LineParser {
    path: PathBuf,
    line_number: usize,
    has_read_event: bool,
    highest_seq: u64,
    warnings: ReadWarnings,
}

impl LineParser {
    /// Parses the next line of the record as an event.
    ///
    /// If the line is not a readable event, it is counted in the warnings, and this returns `Ok(None)`. An error
    /// means that the whole record must not be used.
    fn parse(&mut self, line: &Line) -> Result<Option<EventRecord>, RecordError> {
        self.line_number += 1;
        if !self.has_read_event {
            self.check_format(line)?;
        }

        let parsed = match frequent_events::parse(&line.bytes) {
            Some(entry) => Ok(entry),
            None => serde_json::from_slice(&line.bytes),
        };
        match parsed {
            Ok(entry) => {
                self.has_read_event = true;
                self.track_sequence(entry.seq);
                self.check_case_folder(&entry.event)?;
                Ok(Some(entry))
            }
            Err(error) => {
                self.count_unreadable(line, &error);
                Ok(None)
            }
        }
    }

    /// Fails if this line, the first event of a record, names a format that this version of joinder cannot read.
    ///
    /// Only the keys `format` and `joinder` are parsed, because the others may differ between formats. A line without
    /// a format is accepted.
    fn check_format(&self, line: &Line) -> Result<(), RecordError> {
        let Ok(header) = serde_json::from_slice::<Header>(&line.bytes) else {
            return Ok(());
        };
        if (OLDEST_EVENT_FORMAT..=EVENT_FORMAT).contains(&header.format) {
            return Ok(());
        }

        Err(RecordError::UnsupportedFormat {
            path: self.path.clone(),
            format: header.format,
            written_by: header.joinder,
        })
    }

    /// Counts repeated, reordered and missing events by their sequence number `seq`, which should go 1, 2, 3 and so on.
    fn track_sequence(&mut self, seq: u64) {
        if seq <= self.highest_seq {
            self.warnings.out_of_order_events += 1;
            return;
        }

        let expected_seq = self.highest_seq + 1;
        let skipped = usize::try_from(seq - expected_seq).unwrap_or(usize::MAX);
        self.warnings.skipped_numbers = self.warnings.skipped_numbers.saturating_add(skipped);
        self.highest_seq = seq;
    }

    /// Fails if the event starts a case whose folder is absolute or contains `..`. Reports are written into that
    /// folder, so it must be inside the run's folder.
    fn check_case_folder(&self, event: &Event) -> Result<(), RecordError> {
        let Event::CaseStarted { folder, .. } = event else {
            return Ok(());
        };

        let is_inside_run = Path::new(folder)
            .components()
            .all(|part| matches!(part, Component::Normal(_)));
        if is_inside_run {
            Ok(())
        } else {
            Err(RecordError::FolderOutsideRun {
                path: self.path.clone(),
                folder: folder.clone(),
            })
        }
    }

    /// Counts a line that could not be parsed as an event, under the reason for that. Blank lines are ignored.
    fn count_unreadable(&mut self, line: &Line, error: &serde_json::Error) {
        if line.bytes.trim_ascii().is_empty() {
            return;
        }

        if self.is_cut_off_event(line, error) {
            self.warnings.is_last_line_incomplete = true;
        } else if is_unknown_variant(error) {
            self.warnings.unknown_events += 1;
        } else {
            self.count_damaged_line(line, error);
        }
    }

    /// Returns whether a line is an event that was only partly written, as when a run is killed.
    fn is_cut_off_event(&self, line: &Line, error: &serde_json::Error) -> bool {
        // A file that is no record at all may lack its last line feed too.
        let is_start_of_valid_json = error.is_eof();
        let looks_like_record = self.has_read_event || is_start_of_valid_json;
        !line.is_complete && looks_like_record
    }

    fn count_damaged_line(&mut self, line: &Line, error: &serde_json::Error) {
        self.warnings.damaged_lines += 1;
        if self.warnings.first_damaged_line.is_none() {
            self.warnings.first_damaged_line = Some(DamagedLine {
                number: self.line_number,
                problem: describe_error(&line.bytes, error),
            });
        }
    }

    fn read_error(&self, cause: io::Error) -> RecordError {
        RecordError::Read {
            path: self.path.clone(),
            cause,
        }
    }

    /// Fails if the record had no readable event at all.
    fn require_event(&mut self) -> Result<(), RecordError> {
        if self.has_read_event {
            return Ok(());
        }
        Err(RecordError::NoEvent {
            path: self.path.clone(),
            reason: std::mem::take(&mut self.warnings).into_no_event_reason(),
        })
    }
}

/// Whether the JSON names an enum variant that this version lacks. serde only says so in the error's text.
fn is_unknown_variant(error: &serde_json::Error) -> bool {
    error.to_string().starts_with("unknown variant")
}

#[cfg(test)]
mod tests {
    use nix::sys::stat::Mode;

    use super::*;
    use crate::record::EndEvent;
    use crate::record::fixture::{json_lines, record_text, run_folder};
    use crate::state::fixture::{self, RunFixture};
    use joinder_system::arbitrary::check_texts;

    fn warnings_for(lines: &[String]) -> Vec<String> {
        let dir = run_folder(&(lines.join("\n") + "\n"));
        read_events(dir.path(), |_| {})
            .expect("read")
            .messages(EndEvent::Present)
    }

    #[test]
    fn lines_that_are_lost_doubled_or_moved_are_noticed_by_their_numbers() {
        let lines = json_lines(&RunFixture::passing().entries);
        assert_eq!(warnings_for(&lines), [""; 0]);

        let with_blank_lines: Vec<String> = lines.iter().map(|line| format!("{line}\n")).collect();
        assert_eq!(warnings_for(&with_blank_lines), [""; 0], "blank lines");

        let lost = [&lines[..4], &lines[6..]].concat();
        assert_eq!(
            warnings_for(&lost),
            ["2 events are missing; the report is incomplete"]
        );

        let doubled = [&lines[..5], &lines[4..]].concat();
        assert_eq!(
            warnings_for(&doubled),
            ["1 event is repeated or out of order; the report may be wrong"]
        );
    }

    #[test]
    fn a_secret_is_masked_in_any_text_of_a_sample_or_a_call() {
        const TOKEN: &str = "sample.0123456789abcdef";
        let mut lines = Vec::new();
        for line in json_lines(&fixture::frequent_events()) {
            for (index, quote) in line.match_indices('"') {
                let (before, after) = line.split_at(index + quote.len());
                lines.push(format!("{before}{TOKEN} {after}"));
            }
        }
        let dir = run_folder(&lines.join("\n"));

        let mut entries = Vec::new();
        read_events(dir.path(), |entry| entries.push(entry.clone())).expect("read");

        let read = record_text(&entries);
        assert!(!read.contains(TOKEN), "{read}");
        assert_eq!(read.matches("[redacted]").count(), 10, "one for each text");
    }

    #[test]
    fn a_fifo_in_place_of_the_events_is_refused_and_not_waited_for() {
        let dir = tempfile::tempdir().expect("a folder");
        nix::unistd::mkfifo(&dir.path().join(EVENTS_FILE), Mode::S_IRWXU).expect("made");

        let error = read_events(dir.path(), |_| {})
            .expect_err("refused")
            .to_string();

        assert!(error.contains("events.jsonl is no regular file"), "{error}");
    }

    #[test]
    fn events_are_read_as_they_were_written_whatever_their_texts() {
        let record = record_text(&RunFixture::failing().entries);
        let task_name = r#""name":"join""#;
        assert!(record.contains(task_name));

        check_texts(50, |text| {
            let other_name = format!(r#""name":{}"#, serde_json::Value::from(text));
            let written = record.replace(task_name, &other_name);
            let dir = run_folder(&written);

            let mut entries = Vec::new();
            let warnings = read_events_with_secrets(dir.path(), |entry| entries.push(entry));

            assert_eq!(warnings.expect("read").messages(EndEvent::Present), [""; 0]);
            assert_eq!(record_text(&entries), written);
        });
    }
}
