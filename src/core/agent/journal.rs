//! New entries of systemd's journal.

use std::io;
use std::process::Stdio;

use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

/// A running `journalctl --follow`. Dropping it ends that.
pub(super) struct JournalReader {
    lines: Lines<BufReader<ChildStdout>>,
    _journalctl: Child,
}

impl JournalReader {
    /// `args` choose the entries and their format.
    pub(super) fn follow(args: &[&str]) -> io::Result<Self> {
        let mut journalctl = Command::new("journalctl")
            .args(["--follow", "--lines=0", "--quiet"])
            .args(args)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()?;
        let stdout = journalctl.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self {
            lines: BufReader::new(stdout).lines(),
            _journalctl: journalctl,
        })
    }

    /// `None` if `journalctl` has exited.
    pub(super) async fn next_line(&mut self) -> io::Result<Option<String>> {
        self.lines.next_line().await
    }
}
