//! A file of lines that only grows, and that stays usable if its writer is killed.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

#[derive(Debug)]
pub struct AppendLog {
    file: File,
}

/// How far one reader has got. The default is the beginning of the log.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogCursor {
    offset: u64,
}

impl AppendLog {
    /// Opens the log, and creates it and its directory if they are missing.
    pub fn open(path: &Path) -> io::Result<Self> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .open(path)?;
        Ok(Self { file })
    }

    /// Opens the log as its only writer, and removes a last line that a killed writer has left incomplete. Returns `None` if it is
    /// already open in this way.
    pub fn open_exclusively(path: &Path) -> io::Result<Option<Self>> {
        let log = Self::open(path)?;
        // Other errors are ignored, so that a file system without locks can be used.
        if let Err(TryLockError::WouldBlock) = log.file.try_lock() {
            return Ok(None);
        }

        let mut cursor = LogCursor::default();
        log.read_new_lines(&mut cursor)?;
        log.file.set_len(cursor.offset)?;
        Ok(Some(log))
    }

    /// Appends a line. After an incomplete one, as a full disk or a crash can leave it, it begins a new line.
    pub fn append(&self, line: &str) -> io::Result<()> {
        let separator = if self.ends_with_incomplete_line()? {
            "\n"
        } else {
            ""
        };
        // With a single write, parallel writers do not mix their lines.
        (&self.file).write_all(format!("{separator}{line}\n").as_bytes())
    }

    /// Returns the complete lines after the cursor, without their line feeds, and moves the cursor past them.
    pub fn read_new_lines(&self, cursor: &mut LogCursor) -> io::Result<Vec<Vec<u8>>> {
        let unread = self.file.metadata()?.len().saturating_sub(cursor.offset);
        let mut bytes = vec![0; usize::try_from(unread).map_err(io::Error::other)?];
        self.file.read_exact_at(&mut bytes, cursor.offset)?;

        let mut lines = Vec::new();
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            if let Some(content) = line.strip_suffix(b"\n") {
                cursor.offset += line.len() as u64;
                lines.push(content.to_vec());
            }
        }
        Ok(lines)
    }

    fn ends_with_incomplete_line(&self) -> io::Result<bool> {
        let Some(last_offset) = self.file.metadata()?.len().checked_sub(1) else {
            return Ok(false);
        };
        let mut last_byte = [0];
        self.file.read_exact_at(&mut last_byte, last_offset)?;
        Ok(last_byte != *b"\n")
    }
}

#[cfg(test)]
mod tests {
    use tempfile::NamedTempFile;

    use super::*;

    fn torn_file() -> NamedTempFile {
        let file = NamedTempFile::new().unwrap();
        fs::write(&file, "one\ntw").unwrap();
        file
    }

    #[test]
    fn a_shared_log_keeps_a_torn_line_apart_and_gives_each_line_once() {
        let file = torn_file();
        let log = AppendLog::open(file.path()).unwrap();
        let mut cursor = LogCursor::default();
        assert_eq!(log.read_new_lines(&mut cursor).unwrap(), [b"one"]);

        log.append("33").unwrap();

        assert_eq!(log.read_new_lines(&mut cursor).unwrap(), [b"tw", b"33"]);
    }

    #[test]
    fn the_only_writer_removes_a_torn_line_and_keeps_others_out() {
        let file = torn_file();
        let log = AppendLog::open_exclusively(file.path()).unwrap().unwrap();

        log.append("two").unwrap();

        assert_eq!(fs::read_to_string(&file).unwrap(), "one\ntwo\n");
        assert!(AppendLog::open_exclusively(file.path()).unwrap().is_none());
    }
}
