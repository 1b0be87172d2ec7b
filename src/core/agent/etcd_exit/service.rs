//! The ends of `etcd.service`, from systemd's journal.

use std::io;
use std::num::ParseIntError;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde::Deserialize;
use tokio::process::Command;
use tokio::time::sleep;

use super::{Exit, LogTail, SIGNAL_BASE};
use crate::cgroup::CgroupFs;
use crate::journal::JournalReader;
use joinder_system::clock::Stamp;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// systemd has this link while the service runs.
const RUNNING_MARK: &str = "/run/systemd/units/invocation:etcd.service";
/// systemd's own messages about the unit: a process has ended with an error, or the unit has stopped without one.
const MESSAGES_OF_END: [&str; 3] = [
    "UNIT=etcd.service",
    "MESSAGE_ID=98e322203f7a4ed290d09fe03c09fe15",
    "MESSAGE_ID=7ad2d189f7e94e70a38c781354912448",
];

/// The journal has all values as strings. A stop without an error has neither field.
#[derive(Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
struct Entry {
    /// `exited`, `killed` or `dumped`.
    exit_code: Option<String>,
    /// The exit code or the signal.
    exit_status: Option<String>,
}

/// Never returns. Most nodes have no such service, and are spared the process that reads the journal.
pub(super) async fn follow(report: &impl Fn(Exit)) {
    loop {
        if Path::new(RUNNING_MARK).is_symlink() {
            let _ = follow_journal(report).await;
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn follow_journal(report: &impl Fn(Exit)) -> io::Result<()> {
    let mut journal = JournalReader::follow(&[&["--output=json"][..], &MESSAGES_OF_END].concat())?;
    let mut earlier_kills = CgroupFs::of_node().count_oom_kills();
    while let Some(line) = journal.next_line().await? {
        let (time, entry): (Stamp, Entry) = (Stamp::now(), serde_json::from_str(&line)?);
        let code = entry.to_shell_code().map_err(io::Error::other)?;

        // The count is that of the whole node, and the kernel kills with SIGKILL.
        let kills = CgroupFs::of_node().count_oom_kills();
        let has_new_kill = kills > std::mem::replace(&mut earlier_kills, kills);
        report(Exit {
            time,
            code,
            is_out_of_memory: has_new_kill && code == SIGNAL_BASE + Signal::SIGKILL as i32,
            log: read_log().await?,
        });
    }
    Ok(())
}

async fn read_log() -> io::Result<LogTail> {
    let output = Command::new("journalctl")
        .args(["--unit=etcd.service", "--lines=2000", "--output=cat"])
        .output()
        .await?;
    Ok(LogTail::from_text(&String::from_utf8_lossy(&output.stdout)))
}

impl Entry {
    fn to_shell_code(&self) -> Result<i32, ParseIntError> {
        let number: i32 = self.exit_status.as_deref().map_or(Ok(0), str::parse)?;
        Ok(match self.exit_code.as_deref() {
            Some("killed" | "dumped") => SIGNAL_BASE + number,
            _ => number,
        })
    }
}
