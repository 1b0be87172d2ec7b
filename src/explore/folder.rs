//! The folder of a search: its journal, its runs, its findings and its page.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use super::error::ExploreError;
use super::journal::{Entry, JOURNAL_FORMAT, Journal};
use crate::sys::file::write_atomic;

const JOURNAL_FILE: &str = "search.jsonl";
const RUNS_FOLDER: &str = "runs";
/// In the folder of each run.
pub(super) const WORKFLOW_FILE: &str = "workflow.yaml";

/// Only one process has it open.
pub struct SearchFolder {
    path: PathBuf,
    journal_file: File,
    pub(super) journal: Journal,
}

impl SearchFolder {
    /// Creates the folder, or reads the results that it has. `fingerprint` stands for all that they depend on.
    ///
    /// # Errors
    /// If another process uses it, or its results have another fingerprint.
    pub fn open(path: &Path, fingerprint: &str) -> Result<Self, ExploreError> {
        fs::create_dir_all(path).map_err(ExploreError::file(path))?;
        let journal_path = path.join(JOURNAL_FILE);
        let journal_file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .open(&journal_path)
            .map_err(ExploreError::file(&journal_path))?;
        // Other errors are ignored, so that a file system without locks can be used.
        if let Err(TryLockError::WouldBlock) = journal_file.try_lock() {
            return Err(ExploreError::FolderInUse(path.to_owned()));
        }

        let mut folder = Self {
            path: path.to_owned(),
            journal: read_journal(&journal_file, &journal_path)?,
            journal_file,
        };
        let has_results = !folder.journal.baselines.is_empty();
        if folder.journal.fingerprint.as_deref() != Some(fingerprint) {
            if has_results {
                return Err(ExploreError::OtherSearch(path.to_owned()));
            }
            folder.append(Entry::Started {
                format: JOURNAL_FORMAT,
                fingerprint: fingerprint.to_owned(),
            })?;
        }
        Ok(folder)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn append(&mut self, entry: Entry) -> Result<(), ExploreError> {
        serde_json::to_string(&entry)
            .map_err(std::io::Error::other)
            .and_then(|line| self.journal_file.write_all(format!("{line}\n").as_bytes()))
            .map_err(ExploreError::file(&self.path.join(JOURNAL_FILE)))?;
        self.journal.apply(entry);
        Ok(())
    }

    /// A name for the next run's folder, below that of the search: `runs/007-trials`.
    pub(super) fn next_run(&self, purpose: &str) -> String {
        let entries = fs::read_dir(self.path.join(RUNS_FOLDER))
            .into_iter()
            .flatten()
            .flatten();
        let numbers = entries.filter_map(|entry| {
            let name = entry.file_name();
            name.to_str()?.split('-').next()?.parse::<u64>().ok()
        });
        let number = numbers.max().unwrap_or(0).saturating_add(1);
        format!("{RUNS_FOLDER}/{number:03}-{purpose}")
    }

    pub(super) fn report_of(&self, run: &str) -> PathBuf {
        self.path.join(run).join("report.html")
    }

    /// Writes a file at this path below the folder, and returns its whole path.
    pub(super) fn write(&self, name: &str, content: &[u8]) -> Result<PathBuf, ExploreError> {
        let path = self.path.join(name);
        fs::create_dir_all(path.parent().unwrap_or(&self.path))
            .and_then(|()| write_atomic(&path, content, 0o644))
            .map_err(ExploreError::file(&path))?;
        Ok(path)
    }
}

/// Also removes a last line that a killed process has left incomplete.
fn read_journal(mut file: &File, path: &Path) -> Result<Journal, ExploreError> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)
        .map_err(ExploreError::file(path))?;
    let complete_length = bytes
        .iter()
        .rposition(|byte| *byte == b'\n')
        .map_or(0, |end| end + 1);

    let mut journal = Journal::default();
    for (index, line) in bytes[..complete_length]
        .split(|byte| *byte == b'\n')
        .enumerate()
    {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let entry =
            serde_json::from_slice(line).map_err(|source| ExploreError::DamagedJournal {
                path: path.to_owned(),
                line: index + 1,
                source,
            })?;
        journal.apply(entry);
    }

    file.set_len(complete_length as u64)
        .map_err(ExploreError::file(path))?;
    Ok(journal)
}
