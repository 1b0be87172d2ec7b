//! Ends a program and everything it started.

use std::time::Duration;

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tokio::process::Child;
use tokio::time::{Instant, sleep};

use super::descendants::{Descendants, describe_process};
use crate::stop::Stop;

/// Processes that still run this long after the program has ended count as leaked. Before that,
/// they may be about to end: bash does not wait for a `tee` in `>(…)`.
const LEAK_TIMEOUT: Duration = Duration::from_millis(500);
/// Killed processes end immediately, unless they are waiting for a disk.
const KILL_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(PartialEq, Eq)]
enum SignalOutcome {
    AllEnded,
    SomeStillRun,
}

/// A program and everything it started. Dropping it kills them all, unless it was released.
pub(super) struct ProcessTree {
    descendants: Descendants,
    /// Whether the program has ended and its exit status was read.
    is_leader_reaped: bool,
    kill_on_drop: bool,
}

impl ProcessTree {
    /// Starts tracking the program `leader`, which leads its own process group. `mark` is a value in the program's
    /// environment. It identifies descendants even after they have left the group.
    pub(super) fn new(leader: &Child, mark: Option<String>) -> Self {
        let leader_pid = leader.id().and_then(|pid| i32::try_from(pid).ok());
        Self {
            descendants: Descendants { leader_pid, mark },
            is_leader_reaped: false,
            kill_on_drop: true,
        }
    }

    pub(super) fn set_leader_reaped(&mut self) {
        self.is_leader_reaped = true;
    }

    /// Stops tracking the processes, without killing those that still run.
    pub(super) fn release(mut self) {
        self.kill_on_drop = false;
    }

    /// Waits up to [`LEAK_TIMEOUT`] for the descendants of a program that has ended. Returns a description of each one
    /// that still runs.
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

    /// Ends the program `leader` and all its descendants: first with SIGTERM, and then with SIGKILL after `grace` or at
    /// a hard stop. Returns a description of each process that has survived even SIGKILL.
    pub(super) async fn shut_down(
        &mut self,
        leader: &mut Child,
        grace: Duration,
        stop: &Stop,
    ) -> Vec<String> {
        if self.terminate(leader, grace, stop).await == SignalOutcome::AllEnded {
            return Vec::new();
        }
        if self.kill(leader).await == SignalOutcome::AllEnded {
            return Vec::new();
        }

        let survivors = self.descendants.find();
        survivors.into_iter().map(describe_process).collect()
    }

    /// Sends SIGTERM to all processes, and waits until they have ended, `grace` is over, or a hard stop (the user's
    /// second Ctrl-C) comes.
    async fn terminate(
        &mut self,
        leader: &mut Child,
        grace: Duration,
        stop: &Stop,
    ) -> SignalOutcome {
        let deadline = Instant::now() + grace;
        self.send_signal(Signal::SIGTERM);

        while !self.poll_all_ended(leader) {
            if stop.hard.is_cancelled() || Instant::now() >= deadline {
                return SignalOutcome::SomeStillRun;
            }
            tokio::select! {
                () = sleep(POLL_INTERVAL) => {}
                () = stop.hard.cancelled() => {}
            }
        }
        SignalOutcome::AllEnded
    }

    /// Sends SIGKILL again and again, until all processes have ended or [`KILL_TIMEOUT`] is over.
    async fn kill(&mut self, leader: &mut Child) -> SignalOutcome {
        let deadline = Instant::now() + KILL_TIMEOUT;
        self.send_signal(Signal::SIGKILL);

        while !self.poll_all_ended(leader) {
            if Instant::now() >= deadline {
                return SignalOutcome::SomeStillRun;
            }
            // New processes may have been started since the last signal.
            self.send_signal(Signal::SIGKILL);
            sleep(POLL_INTERVAL).await;
        }
        SignalOutcome::AllEnded
    }

    /// Reaps the program if it has exited, and returns whether it and all its descendants have ended.
    fn poll_all_ended(&mut self, leader: &mut Child) -> bool {
        if !self.is_leader_reaped {
            let is_running = matches!(leader.try_wait(), Ok(None));
            self.is_leader_reaped = !is_running;
        }
        self.is_leader_reaped && self.descendants.find().is_empty()
    }

    /// Sends a signal to the program and to each process that it has started. Each gets it exactly once, because a second
    /// SIGTERM would end the clean-up that a shell's `trap` has begun at the first.
    fn send_signal(&self, signal: Signal) {
        let Some(group) = self.group_id_unless_reaped() else {
            // The program is gone, and its group's id may now belong to other processes.
            signal_each(&self.descendants.find(), signal);
            return;
        };

        // `killpg` signals the program's whole process group. Descendants that have left it are signalled one by one.
        let outside_group = self.descendants.find_outside_group();
        let _ = killpg(group, signal);
        signal_each(&outside_group, signal);
    }

    /// The id of the program's process group, which is the program's PID. `None` after the program was reaped, because
    /// the kernel may then give that id to another process.
    fn group_id_unless_reaped(&self) -> Option<Pid> {
        if self.is_leader_reaped {
            return None;
        }
        self.descendants.leader_pid.map(Pid::from_raw)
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
