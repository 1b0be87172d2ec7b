//! Records for tests.

use std::fs::File;
use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use tempfile::TempDir;

use super::EVENTS_FILE;
use crate::event::EventRecord;

pub fn json_lines(entries: &[EventRecord]) -> Vec<String> {
    entries
        .iter()
        .map(|entry| serde_json::to_string(entry).expect("JSON"))
        .collect()
}

/// The text that a run would record.
pub fn record_text(entries: &[EventRecord]) -> String {
    json_lines(entries).join("\n") + "\n"
}

/// The folder of a run whose record has this text.
pub fn run_folder(record: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a folder");
    std::fs::write(dir.path().join(EVENTS_FILE), record).expect("written");
    dir
}

/// The folder of a run that has this record only as `events.jsonl.gz`.
pub fn compressed_run_folder(record: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a folder");
    let file = File::create(dir.path().join("events.jsonl.gz")).expect("created");

    let mut encoder = GzEncoder::new(file, Compression::fast());
    encoder.write_all(record.as_bytes()).expect("written");
    encoder.finish().expect("written");
    dir
}
