//! The first process of a container without systemd: it waits, and reaps processes whose parents have exited.

use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use tokio::signal::unix::{SignalKind, signal};

use crate::sys::wait::{WaitOptions, sample_until};

/// How long the other processes may take to exit; the engine kills them after 10 s.
const EXIT_TIMEOUT: Duration = Duration::from_secs(8);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(PartialEq, Eq)]
enum Children {
    StillRunning,
    AllExited,
}

/// Waits for SIGTERM, then asks all other processes to end too.
///
/// # Errors
/// If it cannot listen for signals.
pub async fn run_init_process() -> std::io::Result<()> {
    let mut child_exits = signal(SignalKind::child())?;
    let mut terminations = signal(SignalKind::terminate())?;
    loop {
        tokio::select! {
            _ = child_exits.recv() => reap_children(),
            _ = terminations.recv() => break,
        };
    }

    if std::process::id() == 1 {
        // all processes that this one can see, except itself
        let _ = kill(Pid::from_raw(-1), Signal::SIGTERM);
    }

    let options = WaitOptions::without_stop(EXIT_TIMEOUT, EXIT_POLL_INTERVAL);
    sample_until(
        &options,
        async || reap_children(),
        |children| *children == Children::AllExited,
    )
    .await;
    Ok(())
}

/// Reaps all children that have exited.
fn reap_children() -> Children {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::StillAlive) => return Children::StillRunning,
            Err(Errno::ECHILD) => return Children::AllExited,
            _ => {}
        }
    }
}
