//! The artifacts folder: `events.jsonl` with every event, one JSON object per line, and the files that are made from the events.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::case_files::{Drawn, of_case, of_run};
use super::ci::junit;
use super::task_logs::Logs;
use crate::event::{Entry, Event};
use crate::ledger::file::Ledger;
use crate::state::{Case, State};
use crate::sys::file::{replaceable, write_atomic};

/// Up to this many tasks, a killed run leaves a JUnit file with all that it had done.
const ALWAYS_CURRENT_TASKS: usize = 100;

/// Says what could not be written.
fn failed(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |e| {
        io::Error::new(
            e.kind(),
            format!("cannot write artifacts to {}: {e}", path.display()),
        )
    }
}

/// A run's artifacts.
pub struct Artifacts {
    dir: PathBuf,
    events: BufWriter<File>,
    logs: Logs,
    ledger: Option<Ledger>,
    junit_changes: usize,
    failed: Option<String>,
}

impl Artifacts {
    /// Creates the folder if needed, and starts `events.jsonl` in it.
    ///
    /// # Errors
    /// If the folder or file cannot be created, or the file's name is taken by something else.
    pub fn create(dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir).map_err(failed(dir))?;
        let events = dir.join("events.jsonl");
        replaceable(&events).map_err(failed(dir))?;
        let file = File::create(events).map_err(failed(dir))?;
        Ok(Self {
            dir: dir.to_owned(),
            events: BufWriter::new(file),
            logs: Logs::new(dir),
            ledger: None,
            junit_changes: 0,
            failed: None,
        })
    }

    /// Also appends each round to a ledger.
    ///
    /// # Errors
    /// If the file cannot be opened or created.
    pub fn append_rounds(&mut self, path: &Path) -> io::Result<()> {
        self.ledger = Some(Ledger::open(path).map_err(failed(path))?);
        Ok(())
    }

    /// Records an event and updates the other files; `run` already includes it.
    pub(super) fn keep(&mut self, entry: &Entry, run: &State) {
        let written = serde_json::to_writer(&mut self.events, entry)
            .map_err(io::Error::from)
            .and_then(|()| self.events.write_all(b"\n"))
            .and_then(|()| self.events.flush());
        self.note(written);
        // Before the next case's files, because both may use the same folder.
        if let Some(case) = run.just_ended() {
            if let Some(ledger) = &mut self.ledger {
                let written = ledger.append(run, case);
                self.note(written);
            }
            self.put(of_case(run, case, entry.at));
        }
        if let Some(case) = &run.case {
            if junit::changes(&entry.event) && self.is_junit_due(case) {
                self.put([(
                    Path::new(&case.folder).join(junit::FILE),
                    junit::xml(case, entry.at),
                )]);
            }
            let written = self.logs.apply(entry, case);
            self.note(written);
        }
        if let (Event::RunFinished { exit, took }, true) = (&entry.event, run.done.is_empty()) {
            self.put([(
                PathBuf::from(junit::FILE),
                junit::without_case(*exit, *took),
            )]);
        }
    }

    /// Counts a change of the JUnit file. Writing it takes longer the more tasks it has, so a long case writes it less often.
    fn is_junit_due(&mut self, case: &Case) -> bool {
        self.junit_changes += 1;
        let interval = if case.tasks.len() <= ALWAYS_CURRENT_TASKS {
            1
        } else {
            case.tasks.len() / 10
        };
        self.junit_changes.is_multiple_of(interval)
    }

    /// Writes each file completely, or leaves the old one unchanged.
    fn put(&mut self, files: impl IntoIterator<Item = Drawn>) {
        for (name, bytes) in files {
            let written = bytes.and_then(|bytes| write_atomic(&self.dir.join(name), &bytes, 0o644));
            self.note(written);
        }
    }

    /// Is the open file still the one in the folder?
    fn is_there(&self) -> Result<(), String> {
        let path = self.dir.join("events.jsonl");
        let same = |there: fs::Metadata| {
            self.events
                .get_ref()
                .metadata()
                .is_ok_and(|own| (own.dev(), own.ino()) == (there.dev(), there.ino()))
        };
        if fs::metadata(&path).is_ok_and(same) {
            Ok(())
        } else {
            Err(format!(
                "{} was removed while it was being written",
                path.display()
            ))
        }
    }

    /// Keeps the first reason why something is missing.
    fn note(&mut self, written: io::Result<()>) {
        if let Err(e) = written {
            self.failed.get_or_insert(e.to_string());
        }
    }

    /// Writes the files about the whole run; returns the path of the artifacts, or why something is missing.
    pub(super) fn finish(&mut self, run: &State) -> Result<PathBuf, String> {
        self.put(of_run(run));
        let flushed = self
            .events
            .flush()
            .map_err(|e| e.to_string())
            .and_then(|()| self.is_there());
        match self.failed.take() {
            Some(why) => Err(format!("{}: {why}", self.dir.display())),
            None => flushed.map(|()| self.dir.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_go_to_a_regular_file_only() {
        let dir = tempfile::tempdir().expect("a folder");
        // a device, because a FIFO would block a failing test
        std::os::unix::fs::symlink("/dev/null", dir.path().join("events.jsonl")).expect("linked");
        let refused = Artifacts::create(dir.path())
            .err()
            .expect("a device")
            .to_string();
        assert!(
            refused.ends_with("events.jsonl is no regular file"),
            "{refused}"
        );
    }
}
