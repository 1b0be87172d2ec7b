//! Writes the record: every event as one JSON object per line.

use std::fs::{self, File};
use std::io::{self, BufWriter, Seek, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::EVENTS_FILE;
use crate::event::EventRecord;
use joinder_system::file::check_replaceable;

#[derive(Debug, Error)]
pub enum FinishError {
    #[error(transparent)]
    Flush(#[from] io::Error),
    #[error("{path} was removed while it was being written")]
    Removed { path: PathBuf },
}

pub struct RecordWriter {
    path: PathBuf,
    file: BufWriter<File>,
}

impl RecordWriter {
    /// Creates an empty record in `dir`, replacing an existing one. Fails if its path is taken by something other
    /// than a regular file.
    pub fn create(dir: &Path) -> io::Result<Self> {
        let path = dir.join(EVENTS_FILE);
        check_replaceable(&path)?;
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(&path)?;
        // Only for `is_writing_in`, so a file system without locks is no error.
        let _ = file.try_lock();
        Ok(Self {
            path,
            file: BufWriter::new(file),
        })
    }

    /// Whether a run that has not ended writes its record in `dir`.
    pub fn is_writing_in(dir: &Path) -> bool {
        let path = dir.join(EVENTS_FILE);
        path.is_file()
            && File::open(path).is_ok_and(|file| {
                matches!(
                    file.try_lock_shared(),
                    Err(std::fs::TryLockError::WouldBlock)
                )
            })
    }

    /// Writes an event as one line of JSON. It is flushed at once, so that no event is lost if the run is killed.
    pub fn append(&mut self, entry: &EventRecord) -> io::Result<()> {
        serde_json::to_writer(&mut self.file, entry)?;
        self.file.write_all(b"\n")?;
        self.file.flush()
    }

    /// Writes the record again if its file was removed, since the open file still has all events. Its folder must exist.
    pub fn restore_if_removed(&mut self) -> io::Result<()> {
        if !self.path.exists() {
            let mut restored = File::create_new(&self.path)?;
            self.file.rewind()?;
            io::copy(self.file.get_mut(), &mut restored)?;
            self.file = BufWriter::new(restored);
        }
        Ok(())
    }

    /// Flushes the record. Fails if its file was removed or replaced during the run, since the events are then lost.
    pub fn finish(&mut self) -> Result<(), FinishError> {
        self.file.flush()?;
        if self.is_still_in_folder() {
            Ok(())
        } else {
            Err(FinishError::Removed {
                path: self.path.clone(),
            })
        }
    }

    /// Whether the record's path still leads to the file that is being written.
    fn is_still_in_folder(&self) -> bool {
        match (fs::metadata(&self.path), self.file.get_ref().metadata()) {
            (Ok(file_at_path), Ok(open_file)) => {
                file_at_path.dev() == open_file.dev() && file_at_path.ino() == open_file.ino()
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_in_use_until_its_writer_is_gone() {
        let dir = tempfile::tempdir().expect("a folder");
        assert!(!RecordWriter::is_writing_in(dir.path()));

        let writer = RecordWriter::create(dir.path()).expect("created");
        assert!(RecordWriter::is_writing_in(dir.path()));

        drop(writer);
        assert!(!RecordWriter::is_writing_in(dir.path()));
    }

    #[test]
    fn events_go_to_a_regular_file_only() {
        let dir = tempfile::tempdir().expect("a folder");
        // a device, because a FIFO would block a failing test
        std::os::unix::fs::symlink("/dev/null", dir.path().join(EVENTS_FILE)).expect("linked");

        let error = RecordWriter::create(dir.path())
            .err()
            .expect("a device")
            .to_string();

        assert!(
            error.ends_with("events.jsonl is no regular file"),
            "{error}"
        );
    }
}
