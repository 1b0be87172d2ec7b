//! The folder of a search: its journal, its runs, its findings and its page.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::error::ExploreError;
use super::explored_task::Subject;
use super::images::ResolvedImages;
use super::journal::{Entry, JOURNAL_FORMAT, Journal, other_baseline_name};
use joinder_pods::Outbox;
use joinder_run::runner::{IN_PROGRESS_FOLDER, check_file_names_are_free};
use joinder_system::append_log::{AppendLog, LogCursor};
use joinder_system::file::{open_regular, write_atomic};
use joinder_system::random;

pub const PAGE_FILE: &str = "explore.html";
const JOURNAL_FILE: &str = "search.jsonl";
/// How each line of a journal begins.
const ENTRY_START: &[u8] = br#"{"type":""#;
const RUNS_FOLDER: &str = "runs";
/// In the folder of each run.
pub(super) const WORKFLOW_FILE: &str = "workflow.yaml";

/// Only one process has it open. Each of its jobs has a clone.
pub struct SearchFolder {
    path: PathBuf,
    journal_file: Arc<AppendLog>,
    /// As far as the file was read.
    pub(super) journal: Journal,
    cursor: LogCursor,
    read_lines: usize,
    /// Gets each result and each run, if this process is a part of a Job.
    outbox: Option<Arc<Outbox>>,
    /// Ends the names of runs, so that those of several pods can be in one folder.
    run_suffix: String,
    /// The files of the findings, as any job has last written them.
    finding_files: Arc<Mutex<BTreeSet<String>>>,
}

impl SearchFolder {
    /// Opens the folder of a search, and loads the results that it already has. A missing folder is created.
    ///
    /// `fingerprint` identifies what is explored, so that the results of different searches are not mixed.
    ///
    /// # Errors
    /// If another process uses the folder, or its results have another fingerprint.
    pub fn open(path: &Path, fingerprint: &str) -> Result<Self, ExploreError> {
        fs::create_dir_all(path).map_err(ExploreError::file(path))?;
        check_for_foreign_files(path).map_err(ExploreError::file(path))?;
        let mut folder = Self {
            path: path.to_owned(),
            journal_file: Arc::new(open_and_lock_journal(path)?),
            journal: Journal::default(),
            cursor: LogCursor::default(),
            read_lines: 0,
            outbox: None,
            run_suffix: String::new(),
            finding_files: Arc::default(),
        };
        folder.load_new_journal_lines()?;
        folder.claim_for_search(fingerprint)?;
        Ok(folder)
    }

    /// Whether the folder at `path` has the journal of the search with this fingerprint. Nothing is created or locked.
    pub(crate) fn has_search(path: &Path, fingerprint: &str) -> bool {
        let journal = fs::read_to_string(path.join(JOURNAL_FILE)).unwrap_or_default();
        journal.lines().any(|line| {
            matches!(serde_json::from_str(line), Ok(Entry::Started { fingerprint: stored, .. }) if stored == fingerprint)
        })
    }

    /// Marks the journal as that of the search with this fingerprint. Fails if it has the results of another search.
    fn claim_for_search(&mut self, fingerprint: &str) -> Result<(), ExploreError> {
        if self.journal.fingerprint.as_deref() == Some(fingerprint) {
            return Ok(());
        }
        let has_results = !self.journal.baselines.is_empty();
        if has_results {
            return Err(ExploreError::OtherSearch(self.path.clone()));
        }
        self.append(&Entry::Started {
            format: JOURNAL_FORMAT,
            fingerprint: fingerprint.to_owned(),
        })
    }

    /// Whether the search has begun with online nodes, so that it has to go on with them.
    pub(crate) fn has_begun_online(&self) -> bool {
        self.journal.has_online_baseline
    }

    /// Whether the folder has results of `subject` that come from other images than these.
    pub fn has_other_images(&self, subject: &Subject, images: &ResolvedImages) -> bool {
        self.journal.has_other_images(&subject.name, images)
    }

    /// Whether the folder's comparisons with `version` were made when that stood for another release than `images`.
    pub(crate) fn has_outdated_comparisons(
        &self,
        subject: &Subject,
        version: &str,
        images: &ResolvedImages,
    ) -> bool {
        let baseline = self
            .journal
            .baselines
            .get(&other_baseline_name(&subject.name, version));
        baseline.is_some_and(|baseline| images.contradict(baseline))
    }

    /// Records which images the versions of `subject` stand for, unless the journal already implies that.
    ///
    /// # Errors
    /// If the journal cannot be written.
    pub fn record_images(
        &mut self,
        subject: &Subject,
        images: ResolvedImages,
    ) -> Result<(), ExploreError> {
        let is_implied = match &self.journal.current_images {
            Some(current) => *current == images,
            None => !self.journal.baselines.is_empty() && !self.has_other_images(subject, &images),
        };
        if is_implied {
            return Ok(());
        }
        self.append(&Entry::Resolved { images })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Continues with the results that the Job already has, and hands over all further ones.
    pub(crate) fn deliver_to(&mut self, outbox: Arc<Outbox>) -> Result<(), ExploreError> {
        self.import(&outbox.assignment.earlier_results)?;
        // A part's next pod counts its runs from 1 again.
        let pod = random::word(4).map_err(ExploreError::file(&self.path))?;
        self.run_suffix = format!("-part{}-{pod}", outbox.assignment.part.number());
        self.outbox = Some(outbox);
        Ok(())
    }

    /// The same folder, for another job of this process.
    pub fn share(&self) -> Result<Self, ExploreError> {
        let mut shared = Self {
            path: self.path.clone(),
            journal_file: self.journal_file.clone(),
            journal: Journal::default(),
            cursor: LogCursor::default(),
            read_lines: 0,
            outbox: self.outbox.clone(),
            run_suffix: self.run_suffix.clone(),
            finding_files: self.finding_files.clone(),
        };
        shared.load_new_journal_lines()?;
        Ok(shared)
    }

    pub(super) fn append(&mut self, entry: &Entry) -> Result<(), ExploreError> {
        let line = serde_json::to_string(entry)
            .map_err(|error| ExploreError::file(&self.journal_path())(error.into()))?;
        self.append_line(&line)?;
        self.deliver(vec![line], &[])?;
        self.load_new_journal_lines()
    }

    /// Adds the lines of another machine's journal that this one lacks, and returns their entries.
    pub(super) fn import(&mut self, lines: &[String]) -> Result<Vec<Entry>, ExploreError> {
        if lines.is_empty() {
            return Ok(Vec::new());
        }
        let known_lines = self
            .journal_lines_with_results()
            .map_err(ExploreError::file(&self.journal_path()))?;

        let mut entries = Vec::new();
        for line in lines.iter().filter(|line| !known_lines.contains(line)) {
            entries.push(self.parse(line.as_bytes())?);
            self.append_line(line)?;
        }
        self.load_new_journal_lines()?;
        Ok(entries)
    }

    /// Returns the lines of the journal, except those that say which search it belongs to.
    pub(super) fn journal_lines_with_results(&self) -> io::Result<Vec<String>> {
        let text = fs::read_to_string(self.journal_path())?;
        let results = text.lines().filter(|line| is_result_line(line));
        Ok(results.map(str::to_owned).collect())
    }

    /// Applies the lines that were added to the journal since the last call, also those of other jobs.
    pub(super) fn load_new_journal_lines(&mut self) -> Result<(), ExploreError> {
        let lines = self
            .journal_file
            .read_new_lines(&mut self.cursor)
            .map_err(ExploreError::file(&self.journal_path()))?;

        for line in lines {
            if !line.trim_ascii().is_empty() {
                let entry = self.parse(&line)?;
                self.journal.apply(entry);
            }
            self.read_lines += 1;
        }
        Ok(())
    }

    /// Parses the line that follows those that were read.
    fn parse(&self, line: &[u8]) -> Result<Entry, ExploreError> {
        serde_json::from_slice(line).map_err(|source| ExploreError::DamagedJournal {
            path: self.journal_path(),
            line: self.read_lines + 1,
            source,
        })
    }

    fn append_line(&self, line: &str) -> Result<(), ExploreError> {
        self.journal_file
            .append(line)
            .map_err(ExploreError::file(&self.journal_path()))
    }

    fn journal_path(&self) -> PathBuf {
        self.path.join(JOURNAL_FILE)
    }

    /// Sends the folder of a run to the user's machine if this process runs in a pod. Call this only after the run has
    /// written all its files.
    pub(super) fn finish_run(&self, run: &str) -> Result<(), ExploreError> {
        self.deliver(Vec::new(), &[self.path.join(run)])
    }

    /// Sends journal lines and artifacts to the user's machine if this process runs in a pod, and otherwise does
    /// nothing. Each delivery gets a random name, because the user's machine drops a delivery whose name it knows.
    fn deliver(&self, journal: Vec<String>, artifacts: &[PathBuf]) -> Result<(), ExploreError> {
        let Some(outbox) = &self.outbox else {
            return Ok(());
        };
        random::run_id()
            .and_then(|unit| outbox.send(&unit, journal, artifacts))
            .map_err(ExploreError::file(&self.path))
    }

    /// Returns a name for the next run's folder, relative to the search's folder, such as `runs/007-trials`.
    pub(super) fn next_run_folder(&self, purpose: &str) -> String {
        let number = self.highest_run_number().unwrap_or(0).saturating_add(1);
        format!("{RUNS_FOLDER}/{number:03}-{purpose}{}", self.run_suffix)
    }

    fn highest_run_number(&self) -> Option<u64> {
        let entries = fs::read_dir(self.path.join(RUNS_FOLDER)).ok()?;
        entries
            .filter_map(Result::ok)
            .filter_map(|entry| parse_run_number(&entry.file_name()))
            .max()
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

    /// Removes the files of the previous call that are not among the `current` ones. A finding changes its name if a better
    /// example is found. Only names that this process has used are removed, so the user's own files stay.
    pub(super) fn remove_outdated_finding_files(
        &self,
        current: BTreeSet<String>,
    ) -> Result<(), ExploreError> {
        let mut previous = self
            .finding_files
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        for name in previous.difference(&current) {
            let path = self.path.join(name);
            if let Err(error) = fs::remove_file(&path)
                && error.kind() != io::ErrorKind::NotFound
            {
                return Err(ExploreError::file(&path)(error));
            }
        }
        *previous = current;
        Ok(())
    }
}

/// Fails if a search in this folder would change a file that joinder has not written.
fn check_for_foreign_files(folder: &Path) -> io::Result<()> {
    let has_journal = open_regular(&folder.join(JOURNAL_FILE))
        .and_then(|file| BufReader::new(file).split(b'\n').collect())
        .is_ok_and(|lines: Vec<Vec<u8>>| {
            lines.is_empty() || lines.iter().any(|line| line.starts_with(ENTRY_START))
        });
    if has_journal {
        return Ok(());
    }
    check_file_names_are_free(folder, &[JOURNAL_FILE, PAGE_FILE, IN_PROGRESS_FOLDER])
}

fn open_and_lock_journal(folder: &Path) -> Result<AppendLog, ExploreError> {
    let path = folder.join(JOURNAL_FILE);
    AppendLog::open_exclusively(&path)
        .map_err(ExploreError::file(&path))?
        .ok_or_else(|| ExploreError::FolderInUse(folder.to_owned()))
}

fn is_result_line(line: &str) -> bool {
    match serde_json::from_str(line) {
        Ok(Entry::Started { .. }) | Err(_) => false,
        Ok(_) => true,
    }
}

/// Returns 7 for the folder `007-trials`.
fn parse_run_number(folder_name: &OsStr) -> Option<u64> {
    let number = folder_name.to_str()?.split('-').next()?;
    number.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_changes_no_foreign_file() {
        for name in [JOURNAL_FILE, PAGE_FILE] {
            let dir = tempfile::tempdir().expect("a folder");
            let path = dir.path().join(name);
            fs::write(&path, "mine").expect("written");

            assert!(SearchFolder::open(dir.path(), "id").is_err(), "{name}");
            assert_eq!(fs::read_to_string(path).expect("read"), "mine");
        }
    }
}
