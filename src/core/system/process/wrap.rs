//! Runs a program as `time` does: with joinder's standard streams, in joinder's process group.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::ExitStatus;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpgid, getpgrp};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::group_witness::GroupWitness;
use super::program::{ProcessExit, Program};
use super::run::classify_exit;
use crate::signal::{FORWARDED_SIGNALS, SIGNAL_EXIT_BASE, is_ignored};

/// `timeout` signals its child and then the group, and a CI runner one process after the other. Within this time, that is one signal.
const SIGNAL_SETTLE_TIME: Duration = Duration::from_millis(100);

// The exit codes of a shell.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

pub struct WrappedExit {
    pub exit: ProcessExit,
    /// As a shell reports it.
    pub code: u8,
    /// Whether SIGINT has killed it.
    pub was_interrupted: bool,
}

/// Returns when the program has exited. Nothing but a signal ends it, and the processes that it leaves keep running.
pub async fn run_wrapped(program: &Program) -> WrappedExit {
    match start_and_wait(program).await {
        Ok(status) => WrappedExit {
            exit: classify_exit(Ok(status)),
            code: to_exit_code(status),
            was_interrupted: status.signal() == Some(Signal::SIGINT as i32),
        },
        Err(error) => WrappedExit {
            code: match error.kind() {
                io::ErrorKind::NotFound => NOT_FOUND,
                _ => NOT_EXECUTABLE,
            },
            exit: ProcessExit::NotStarted(error.to_string()),
            was_interrupted: false,
        },
    }
}

/// Ends joinder by SIGINT. A shell only abandons its script after Ctrl-C if its child has ended so. Only returns if that fails.
pub fn end_by_interrupt() {
    // A new program has no handler. The first process of a container cannot signal itself.
    let mut shell = Command::new("/bin/sh");
    let _ = shell
        .args(["-c", "kill -INT $$; exit 130"])
        .as_std_mut()
        .exec();
}

async fn start_and_wait(program: &Program) -> io::Result<ExitStatus> {
    let mut listeners = JoinSet::new();
    let signals = listen_for_signals(&mut listeners)?;
    let witness = GroupWitness::start()?;
    let mut child = spawn(program)?;
    let pid = Pid::from_raw(child.id().ok_or(Errno::ESRCH)?.cast_signed());

    tokio::select! {
        status = child.wait() => status,
        () = forward_signals(signals, witness, pid) => child.wait().await,
    }
}

fn spawn(program: &Program) -> io::Result<Child> {
    let start = |command: &mut Command| {
        command
            .args(&program.args)
            .envs(program.env.clone())
            .spawn()
    };

    match start(&mut Command::new(&program.program)) {
        // A shell runs a script without `#!` itself.
        Err(error) if error.raw_os_error() == Some(Errno::ENOEXEC as i32) => {
            start(Command::new("/bin/sh").args(["-c", r#"exec "$0" "$@""#, &program.program]))
        }
        result => result,
    }
}

fn listen_for_signals(listeners: &mut JoinSet<()>) -> io::Result<mpsc::UnboundedReceiver<Signal>> {
    let (sender, receiver) = mpsc::unbounded_channel();
    for forwarded in FORWARDED_SIGNALS.into_iter().filter(|it| !is_ignored(*it)) {
        let mut arrivals = signal(SignalKind::from_raw(forwarded as i32))?;
        let sender = sender.clone();
        listeners.spawn(async move {
            while arrivals.recv().await.is_some() && sender.send(forwarded).is_ok() {}
        });
    }
    Ok(receiver)
}

/// Passes on the signals that the program has not received itself. A second one would end the `trap` of a shell.
async fn forward_signals(
    mut signals: mpsc::UnboundedReceiver<Signal>,
    mut witness: GroupWitness,
    program: Pid,
) {
    while let Some(first) = signals.recv().await {
        sleep(SIGNAL_SETTLE_TIME).await;
        let mut arrived = BTreeSet::from([first]);
        arrived.extend(std::iter::from_fn(|| signals.try_recv().ok()));

        for signal in arrived {
            let was_for_group = witness.has_received(signal).await.unwrap_or(false);
            // Programs such as `timeout` leave the group.
            let is_in_group = getpgid(Some(program)) == Ok(getpgrp());
            if !(was_for_group && is_in_group) {
                let _ = kill(program, signal);
            }
        }
    }
}

fn to_exit_code(status: ExitStatus) -> u8 {
    let code_of_signal = status.signal().map(|number| SIGNAL_EXIT_BASE + number);
    let code = status.code().or(code_of_signal);
    code.and_then(|code| code.try_into().ok())
        .unwrap_or(u8::MAX)
}
