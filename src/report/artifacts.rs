//! The artifacts folder: the record of a run, and the files that are made from its events.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::case_files::{ReportFile, render_case_files, render_junit_file, render_run_files};
use super::ci::junit;
use super::task_logs::TaskLogs;
use crate::event::{Event, EventRecord};
use crate::ledger::file::LedgerWriter;
use crate::record::{FinishError, RecordWriter};
use crate::state::{Case, RunState};

/// Up to this many tasks, a killed run leaves a JUnit file with all that it had done.
const ALWAYS_CURRENT_TASKS: usize = 100;

/// Why a run's artifacts are incomplete.
#[derive(Debug, Error)]
pub(super) enum ArtifactsError {
    #[error("{dir}: {source}")]
    Write { dir: PathBuf, source: io::Error },
    #[error(transparent)]
    Record(#[from] FinishError),
}

/// Writes a run's artifacts. An error does not end the run; the first one is reported at its end.
pub struct ArtifactsWriter {
    dir: PathBuf,
    record: RecordWriter,
    logs: TaskLogs,
    ledger: Option<LedgerWriter>,
    junit_changes: usize,
    first_error: Option<io::Error>,
}

impl ArtifactsWriter {
    /// Creates the folder if needed, and starts `events.jsonl` in it.
    pub fn create(dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir).map_err(|error| with_path(&error, dir))?;
        let record = RecordWriter::create(dir).map_err(|error| with_path(&error, dir))?;

        Ok(Self {
            dir: dir.to_owned(),
            record,
            logs: TaskLogs::new(dir),
            ledger: None,
            junit_changes: 0,
            first_error: None,
        })
    }

    /// From now on, also appends each round to this ledger.
    pub fn open_ledger(&mut self, path: &Path) -> io::Result<()> {
        let ledger = LedgerWriter::open(path).map_err(|error| with_path(&error, path))?;
        self.ledger = Some(ledger);
        Ok(())
    }

    /// Records an event and updates the other files; `run` already includes it.
    pub(super) fn write_event(&mut self, entry: &EventRecord, run: &RunState) {
        let result = self.record.append(entry);
        self.remember_error(result);

        // Before the next case's files, because both may use the same folder.
        if let Some(case) = run.just_ended() {
            self.write_ended_case(entry, run, case);
        }
        if let Some(case) = &run.current_case {
            self.update_running_case(entry, case);
        }

        if let Event::RunFinished {
            exit_code: exit,
            duration: took,
        } = &entry.event
            && run.finished_cases.is_empty()
        {
            self.write_file(ReportFile {
                path: junit::FILE_NAME.into(),
                content: junit::render_run_without_case(*exit, *took),
            });
        }
    }

    /// Writes the files about the whole run, and returns the folder.
    pub(super) fn finish(&mut self, run: &RunState) -> Result<PathBuf, ArtifactsError> {
        for file in render_run_files(run) {
            self.write_file(file);
        }
        let record_result = self.record.finish();

        if let Some(source) = self.first_error.take() {
            return Err(ArtifactsError::Write {
                dir: self.dir.clone(),
                source,
            });
        }
        record_result?;
        Ok(self.dir.clone())
    }

    fn write_ended_case(&mut self, entry: &EventRecord, run: &RunState, case: &Case) {
        if let Some(ledger) = &mut self.ledger {
            let result = ledger.append(run, case);
            self.remember_error(result);
        }
        for file in render_case_files(run, case, entry.time) {
            self.write_file(file);
        }
    }

    fn update_running_case(&mut self, entry: &EventRecord, case: &Case) {
        if junit::is_changed_by(&entry.event) {
            self.junit_changes += 1;
            if self
                .junit_changes
                .is_multiple_of(changes_per_junit_write(case))
            {
                self.write_file(render_junit_file(case, entry.time));
            }
        }

        let result = self.logs.apply(entry, case);
        self.remember_error(result);
    }

    fn write_file(&mut self, file: ReportFile) {
        let result = file.write_into(&self.dir);
        self.remember_error(result);
    }

    fn remember_error(&mut self, result: io::Result<()>) {
        if let Err(error) = result {
            self.first_error.get_or_insert(error);
        }
    }
}

/// Writing the JUnit file takes longer the more tasks it has, so a long case writes it less often.
fn changes_per_junit_write(case: &Case) -> usize {
    if case.tasks.len() <= ALWAYS_CURRENT_TASKS {
        1
    } else {
        case.tasks.len() / 10
    }
}

fn with_path(error: &io::Error, path: &Path) -> io::Error {
    let message = format!("cannot write artifacts to {}: {error}", path.display());
    io::Error::new(error.kind(), message)
}
