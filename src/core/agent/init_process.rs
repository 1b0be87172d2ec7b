//! The first process of a container without systemd: it waits, and reaps processes whose parents have exited.

use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use tokio::signal::unix::{SignalKind, signal};

use joinder_system::wait::{WaitOptions, sample_until};

/// How long the other processes may take to exit; the engine kills them after 10 s.
const EXIT_TIMEOUT: Duration = Duration::from_secs(8);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// For `kill`: all processes that the caller can see, except itself.
const ALL_OTHER_PROCESSES: Pid = Pid::from_raw(-1);

#[derive(PartialEq, Eq)]
enum Children {
    StillRunning,
    AllExited,
}

/// Does the work of PID 1 in a container: reaps orphaned processes until SIGTERM comes. Then it sends SIGTERM to all other
/// processes, and waits a limited time for them to exit.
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

    // Only PID 1 may do this: elsewhere it would end processes that do not belong to the container.
    if std::process::id() == 1 {
        let _ = kill(ALL_OTHER_PROCESSES, Signal::SIGTERM);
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

/// Reaps all children that have exited, without blocking, and returns whether any are left.
fn reap_children() -> Children {
    loop {
        let any_child = None;
        match waitpid(any_child, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::StillAlive) => return Children::StillRunning,
            Err(Errno::ECHILD) => return Children::AllExited,
            // A child was reaped, or the call was interrupted.
            _ => {}
        }
    }
}
