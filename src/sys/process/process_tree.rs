//! Ends a program and everything it started.

use std::time::Duration;

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tokio::process::Child;
use tokio::time::{Instant, sleep};

use super::leftovers::{Descendants, describe_process};
use crate::sys::stop::Stop;

/// Processes that still run this long after the program has ended count as leaked. Before that,
/// they may be about to end: bash does not wait for a `tee` in `>(…)`.
const LEAK_TIMEOUT: Duration = Duration::from_millis(500);
/// Killed processes end immediately, unless they are waiting for a disk.
const KILL_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A program and everything it started. Dropping it kills them all, unless it was released.
pub(super) struct ProcessTree {
    descendants: Descendants,
    /// Whether the program has ended and its exit status was read.
    is_leader_reaped: bool,
    kill_on_drop: bool,
}

impl ProcessTree {
    pub(super) fn new(leader: &Child, mark: Option<String>) -> Self {
        let leader = leader.id().and_then(|pid| i32::try_from(pid).ok());
        Self {
            descendants: Descendants { leader, mark },
            is_leader_reaped: false,
            kill_on_drop: true,
        }
    }

    pub(super) fn set_leader_reaped(&mut self) {
        self.is_leader_reaped = true;
    }

    /// Leaves the remaining processes alone.
    pub(super) fn release(mut self) {
        self.kill_on_drop = false;
    }

    /// Describes the processes that still run some time after the program has ended.
    pub(super) async fn find_leaked(&self) -> Vec<String> {
        let deadline = Instant::now() + LEAK_TIMEOUT;
        loop {
            let running = self.descendants.find();
            if running.is_empty() || Instant::now() >= deadline {
                return running.into_iter().map(describe_process).collect();
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Sends TERM and, after the grace period, KILL; also to the program itself if it still runs.
    /// Describes the processes that survived.
    pub(super) async fn shut_down(
        &mut self,
        leader: &mut Child,
        grace: Duration,
        stop: &Stop,
    ) -> Vec<String> {
        if self.terminate(leader, grace, stop).await || self.kill(leader).await {
            return Vec::new();
        }

        let survivors = self.descendants.find();
        survivors.into_iter().map(describe_process).collect()
    }

    /// Returns whether all processes ended within the grace period, and before a hard stop.
    async fn terminate(&mut self, leader: &mut Child, grace: Duration, stop: &Stop) -> bool {
        let deadline = Instant::now() + grace;
        self.send_signal(Signal::SIGTERM);

        while !self.has_ended(leader) {
            if stop.hard.is_cancelled() || Instant::now() >= deadline {
                return false;
            }
            tokio::select! {
                () = sleep(POLL_INTERVAL) => {}
                () = stop.hard.cancelled() => {}
            }
        }
        true
    }

    /// Returns whether all processes ended.
    async fn kill(&mut self, leader: &mut Child) -> bool {
        let deadline = Instant::now() + KILL_TIMEOUT;
        self.send_signal(Signal::SIGKILL);

        while !self.has_ended(leader) {
            if Instant::now() >= deadline {
                return false;
            }
            // processes may have been started since the last check
            self.send_signal(Signal::SIGKILL);
            sleep(POLL_INTERVAL).await;
        }
        true
    }

    fn has_ended(&mut self, leader: &mut Child) -> bool {
        if !self.is_leader_reaped {
            let is_running = matches!(leader.try_wait(), Ok(None));
            self.is_leader_reaped = !is_running;
        }
        self.is_leader_reaped && self.descendants.find().is_empty()
    }

    fn send_signal(&self, signal: Signal) {
        match self.descendants.leader {
            // Each process gets TERM once: a second one would end what a shell's trap has started at the first.
            Some(group) if !self.is_leader_reaped => {
                let outside_group = self.descendants.find_outside_group();
                let _ = killpg(Pid::from_raw(group), signal);
                signal_each(&outside_group, signal);
            }
            // The id of a group that has ended may have been reused.
            _ => signal_each(&self.descendants.find(), signal),
        }
    }
}

impl Drop for ProcessTree {
    fn drop(&mut self) {
        if self.kill_on_drop {
            self.send_signal(Signal::SIGKILL);
        }
    }
}

fn signal_each(pids: &[i32], signal: Signal) {
    for pid in pids {
        let _ = kill(Pid::from_raw(*pid), signal);
    }
}
