//! The artifacts folder: the record of a run, and the files that are made from its events.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::account::{account_of, account_of_known_failure};
use super::case_files::{
    ReportFile, list_reports, render_case_files, render_index_file, render_junit_file,
    render_junit_file_without_case, render_page_file,
};
use super::ci::junit;
use super::task_logs::TaskLogs;
use joinder_model::event::{Event, EventRecord};
use joinder_model::ledger::file::{LedgerSchedule, LedgerWriter};
use joinder_model::record::{EVENTS_FILE, FinishError, RecordWriter};
use joinder_model::state::{Case, CaseStatus, RunState};

/// For a case with up to this many tasks, the JUnit file is rewritten at every change.
const MAX_TASKS_FOR_EVERY_WRITE: usize = 100;
/// After more cases, the index is only rewritten at each multiple of this, at the first failure, and at the end of the run.
const MAX_CASES_FOR_EVERY_INDEX: usize = 20;

/// Why a run's artifacts are incomplete.
#[derive(Debug, Error)]
pub enum ArtifactsError {
    #[error("{path}: {source}")]
    Write {
        /// The file that could not be written, or the folder of a task's log.
        path: PathBuf,
        source: io::Error,
    },
    #[error(transparent)]
    Record(#[from] FinishError),
}

/// Writes a run's artifacts. After an error, it still writes what it can; the first one is reported at the end.
pub struct ArtifactsWriter {
    dir: PathBuf,
    record: RecordWriter,
    record_path: PathBuf,
    logs: TaskLogs,
    ledger: Option<Ledger>,
    junit_changes: usize,
    /// Whether the pages are left to the run that merges this one.
    will_be_merged: bool,
    first_error: Option<ArtifactsError>,
}

struct Ledger {
    path: PathBuf,
    writer: LedgerWriter,
    /// The last round waits for the files of the whole run, because it does not pass without them.
    is_last_round_pending: bool,
}

impl ArtifactsWriter {
    /// Creates the folder if needed, and starts `events.jsonl` in it.
    pub fn create(dir: &Path) -> io::Result<Self> {
        Self::with_record_in(dir, dir)
    }

    /// For a case that is merged into the run in `dir` later. Until then, it has its own `events.jsonl` in `record_dir`.
    pub fn for_case_to_merge(dir: &Path, record_dir: &Path) -> io::Result<Self> {
        Ok(Self {
            will_be_merged: true,
            ..Self::with_record_in(dir, record_dir)?
        })
    }

    /// Starts `events.jsonl` in `record_dir`. All other files will be written to `dir`.
    fn with_record_in(dir: &Path, record_dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(record_dir).map_err(|error| with_path(&error, record_dir))?;
        let record =
            RecordWriter::create(record_dir).map_err(|error| with_path(&error, record_dir))?;
        Ok(Self {
            dir: dir.to_owned(),
            record,
            record_path: record_dir.join(EVENTS_FILE),
            logs: TaskLogs::new(dir),
            ledger: None,
            junit_changes: 0,
            will_be_merged: false,
            first_error: None,
        })
    }

    /// Creates the folder if needed, and writes nothing into it.
    pub fn check_folder(dir: &Path) -> io::Result<()> {
        fs::create_dir_all(dir).map_err(|error| with_path(&error, dir))
    }

    /// Fails as [`Self::open_ledger`] would.
    pub fn check_ledger(path: &Path) -> io::Result<()> {
        LedgerWriter::open(path)
            .map(drop)
            .map_err(|error| with_path(&error, path))
    }

    /// From now on, also appends each round to this ledger.
    pub fn open_ledger(&mut self, path: &Path, schedule: LedgerSchedule) -> io::Result<()> {
        let mut writer = LedgerWriter::open(path).map_err(|error| with_path(&error, path))?;
        writer.schedule = schedule;
        self.ledger = Some(Ledger {
            path: path.to_owned(),
            writer,
            is_last_round_pending: false,
        });
        Ok(())
    }

    /// The pages, the trace and the JUnit file that joinder has written into `dir` itself.
    pub fn list_reports(dir: &Path) -> Vec<PathBuf> {
        list_reports(dir)
    }

    pub(super) fn first_error(&self) -> Option<&ArtifactsError> {
        self.first_error.as_ref()
    }

    /// Appends an event to `events.jsonl`, and updates the files that depend on it. The event must
    /// already be applied to `run`.
    pub(super) fn write_event(&mut self, entry: &EventRecord, run: &RunState) {
        if let Err(error) = self.record.append(entry) {
            self.remember_error(self.record_path.clone(), error);
        }

        // One event can end a case and start the next. The ended case comes first, because both may
        // write into the same folder.
        if let Some(case) = run.just_ended() {
            self.write_ended_case(entry, run, case);
        }
        if let Some(case) = &run.current_case {
            self.update_running_case(entry, case);
        }

        // CI systems expect a JUnit file even from a run that ended before its first case.
        if let Event::RunFinished {
            exit_code,
            duration,
        } = &entry.event
            && run.finished_cases.is_empty()
        {
            self.write_file(render_junit_file_without_case(*exit_code, *duration));
        }
    }

    /// Writes the files about the whole run, and returns the folder. Fails with the first error
    /// that has occurred since the writer was created.
    pub(super) fn finish(&mut self, run: &RunState) -> Result<PathBuf, ArtifactsError> {
        // If this run is merged into another one later, that one writes these files.
        if !self.will_be_merged {
            // The last case's page was written when it ended, but only now can it show the run's exit code.
            let last_page = run
                .cases()
                .last()
                .map(|case| render_page_file(&self.dir, run, case));
            for file in last_page
                .into_iter()
                .chain(render_index_file(&self.dir, run))
            {
                self.write_file(file);
            }
        }
        // Many jobs begin by emptying their `$ARTIFACTS`.
        if run.cases().any(Case::wraps_command)
            && let Err(error) = self.record.restore_if_removed()
        {
            self.remember_error(self.record_path.clone(), error);
        }
        // Finish the file of events even if an earlier write has failed, but report the earlier error first.
        if let Err(error) = self.record.finish() {
            self.first_error.get_or_insert(error.into());
        }

        let is_round_pending = self
            .ledger
            .as_ref()
            .is_some_and(|ledger| ledger.is_last_round_pending);
        if is_round_pending && let Some(case) = run.finished_cases.last() {
            self.append_round(run, case);
        }

        match self.first_error.take() {
            Some(error) => Err(error),
            None => Ok(self.dir.clone()),
        }
    }

    /// Writes the page, trace and JUnit file of a case. If the run has a ledger (a file that counts results over many
    /// runs), the case is then appended to that.
    fn write_ended_case(&mut self, entry: &EventRecord, run: &RunState, case: &Case) {
        // A case that runs in parallel with others is later merged into the whole run, which then writes its files.
        if !self.will_be_merged {
            for file in render_case_files(&self.dir, run, case, entry.time) {
                self.write_file(file);
            }
            // The page links to the index, even if the run is killed.
            let count = run.finished_cases.len();
            let first_failed =
                (run.finished_cases.iter()).position(|case| case.status() == CaseStatus::Failed);
            let is_due = count <= MAX_CASES_FOR_EVERY_INDEX
                || count.is_multiple_of(MAX_CASES_FOR_EVERY_INDEX)
                || first_failed == Some(count - 1);
            if is_due && let Some(index) = render_index_file(&self.dir, run) {
                self.write_file(index);
            }
        }

        let is_last = self.will_be_merged || case.index == case.case_count;
        if !is_last {
            self.append_round(run, case);
        } else if let Some(ledger) = &mut self.ledger {
            ledger.is_last_round_pending = true;
        }
    }

    fn append_round(&mut self, run: &RunState, case: &Case) {
        let Some(ledger) = &mut self.ledger else {
            return;
        };
        let account = account_of(case).or_else(|| account_of_known_failure(case));
        let earlier_error = self.first_error.as_ref().map(ToString::to_string);

        if let Err(error) = ledger
            .writer
            .append(run, case, account, earlier_error.as_deref())
        {
            let path = ledger.path.clone();
            self.remember_error(path, error);
        }
    }

    /// Adds an event to the task logs, and keeps the case's JUnit file current, so that even a
    /// killed run leaves one.
    fn update_running_case(&mut self, entry: &EventRecord, case: &Case) {
        if junit::is_changed_by(&entry.event) {
            self.junit_changes += 1;
            // A case with many tasks has a large file, which is not rewritten at every change.
            let is_write_due = self
                .junit_changes
                .is_multiple_of(changes_per_junit_write(case));
            if is_write_due {
                self.write_file(render_junit_file(case, entry.time));
            }
        }

        if let Err(error) = self.logs.apply(entry, case) {
            self.remember_error(self.dir.join(&case.folder), error);
        }
    }

    fn write_file(&mut self, file: ReportFile) {
        let path = self.dir.join(&file.path);
        if let Err(error) = file.write_into(&self.dir) {
            self.remember_error(path, error);
        }
    }

    fn remember_error(&mut self, path: PathBuf, source: io::Error) {
        self.first_error
            .get_or_insert(ArtifactsError::Write { path, source });
    }
}

/// After how many changes the JUnit file is rewritten. Writing it takes longer the more tasks it
/// has, so a long case writes it less often.
fn changes_per_junit_write(case: &Case) -> usize {
    if case.tasks.len() <= MAX_TASKS_FOR_EVERY_WRITE {
        1
    } else {
        case.tasks.len() / 10
    }
}

fn with_path(error: &io::Error, path: &Path) -> io::Error {
    let message = format!("cannot write artifacts to {}: {error}", path.display());
    io::Error::new(error.kind(), message)
}
