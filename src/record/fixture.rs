//! Records for tests.

use tempfile::TempDir;

use super::EVENTS_FILE;
use crate::event::EventRecord;

pub(crate) fn json_lines(entries: &[EventRecord]) -> Vec<String> {
    entries
        .iter()
        .map(|entry| serde_json::to_string(entry).expect("JSON"))
        .collect()
}

/// The text that a run would record.
pub(crate) fn record_text(entries: &[EventRecord]) -> String {
    json_lines(entries).join("\n") + "\n"
}

/// The folder of a run whose record has this text.
pub(crate) fn run_folder(record: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a folder");
    std::fs::write(dir.path().join(EVENTS_FILE), record).expect("written");
    dir
}
