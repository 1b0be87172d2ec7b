//! The first process of a container without systemd: it waits, and reaps processes whose parents have exited.

use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::sys::wait::{Patience, last_seen};

/// How long the other processes may take to exit; the engine kills them after 10 s.
const GRACE: Duration = Duration::from_secs(8);
const GLANCE: Duration = Duration::from_millis(20);

/// Waits for a signal to end, then asks all other processes to end too.
///
/// # Errors
/// If it cannot listen for signals.
pub async fn idle() -> std::io::Result<()> {
    let (mut child, mut end) = (
        signal(SignalKind::child())?,
        signal(SignalKind::terminate())?,
    );
    loop {
        tokio::select! {
            _ = child.recv() => drop(reap()),
            _ = end.recv() => break,
        }
    }
    if std::process::id() == 1 {
        // all processes that this one can see, except itself
        let _ = kill(Pid::from_raw(-1), Signal::SIGTERM);
    }
    let patience = Patience {
        limit: GRACE,
        every: GLANCE,
        stop: CancellationToken::new(),
    };
    last_seen(&patience, async || reap(), |others| !others).await;
    Ok(())
}

/// Reaps all children that have exited; are there others?
fn reap() -> bool {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::StillAlive) => return true,
            Err(Errno::ECHILD) => return false,
            _ => {}
        }
    }
}
