//! Runs a program as if the caller had started it in joinder's place: it gets joinder's input and signals, and joinder's streams get
//! its output.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::stat::fstat;
use nix::unistd::{Pid, getpgrp, tcgetpgrp};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::masking_relay::relay;
use super::program::{ProcessExit, Program};
use super::run::{classify_exit, merge_output_streams};
use crate::signal::{FORWARDED_SIGNALS, SIGNAL_EXIT_BASE, is_hangup_ignored};

/// A process that the program leaves running may keep its output open for ever.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

// The exit codes of a shell.
const NOT_EXECUTABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

pub struct WrappedExit {
    pub exit: ProcessExit,
    /// As a shell reports it.
    pub code: u8,
    /// Without secrets.
    pub last_lines: Vec<String>,
}

/// Returns when the program has exited. Nothing but a signal ends it, and the processes that it leaves keep running.
pub async fn run_wrapped(program: &Program) -> WrappedExit {
    match start_and_follow(program).await {
        Ok(exit) => exit,
        Err(error) => WrappedExit {
            code: match error.kind() {
                io::ErrorKind::NotFound => NOT_FOUND,
                _ => NOT_EXECUTABLE,
            },
            exit: ProcessExit::NotStarted(error.to_string()),
            last_lines: Vec::new(),
        },
    }
}

async fn start_and_follow(program: &Program) -> io::Result<WrappedExit> {
    let mut listeners = JoinSet::new();
    let signals = listen_for_signals(&mut listeners)?;
    let terminal = File::open("/dev/tty").ok();
    let mut child = spawn(program, terminal.is_some())?;

    let drained = CancellationToken::new();
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    let relays = async {
        let (output, errors) = tokio::join!(
            relay_if_piped(stdout, tokio::io::stdout(), &drained),
            relay_if_piped(stderr, tokio::io::stderr(), &drained),
        );
        [output, errors].concat()
    };
    let exit = forward_signals_until_exit(&mut child, signals, terminal.as_ref());
    tokio::pin!(relays, exit);

    let (status, last_lines) = tokio::select! {
        last_lines = &mut relays => (exit.await?, last_lines),
        status = &mut exit => tokio::select! {
            last_lines = &mut relays => (status?, last_lines),
            () = sleep(DRAIN_TIMEOUT) => {
                drained.cancel();
                (status?, relays.await)
            }
        },
    };
    Ok(WrappedExit {
        exit: classify_exit(Ok(status)),
        code: to_exit_code(status),
        last_lines,
    })
}

/// Only joinder's own process group can read from its terminal. Without a terminal, a group of its own keeps a signal for joinder's
/// group from arriving twice, which would end the `trap` of a shell.
fn spawn(program: &Program, has_terminal: bool) -> io::Result<Child> {
    let mut command = Command::new(&program.program);
    command.args(&program.args).envs(program.env.clone());
    if !has_terminal {
        command.process_group(0);
    }

    // Two pipes would mix up the order of the lines in one log.
    if is_same_file(io::stdout(), io::stderr()) {
        let merged = merge_output_streams(&mut command)?;
        let mut child = command.spawn()?;
        child.stdout = Some(merged);
        return Ok(child);
    }
    command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
}

fn is_same_file(first: impl AsFd, second: impl AsFd) -> bool {
    match (fstat(first), fstat(second)) {
        (Ok(first), Ok(second)) => (first.st_dev, first.st_ino) == (second.st_dev, second.st_ino),
        _ => false,
    }
}

async fn relay_if_piped(
    pipe: Option<impl AsyncRead + Unpin>,
    output: impl AsyncWrite + Unpin,
    end: &CancellationToken,
) -> Vec<String> {
    match pipe {
        Some(pipe) => relay(pipe, output, end).await,
        None => Vec::new(),
    }
}

fn listen_for_signals(listeners: &mut JoinSet<()>) -> io::Result<mpsc::UnboundedReceiver<Signal>> {
    let (sender, receiver) = mpsc::unbounded_channel();
    for forwarded in FORWARDED_SIGNALS {
        if forwarded == Signal::SIGHUP && is_hangup_ignored() {
            continue;
        }
        let mut arrivals = signal(SignalKind::from_raw(forwarded as i32))?;
        let sender = sender.clone();
        listeners.spawn(async move {
            while arrivals.recv().await.is_some() && sender.send(forwarded).is_ok() {}
        });
    }
    Ok(receiver)
}

async fn forward_signals_until_exit(
    child: &mut Child,
    mut signals: mpsc::UnboundedReceiver<Signal>,
    terminal: Option<&File>,
) -> io::Result<ExitStatus> {
    loop {
        tokio::select! {
            status = child.wait() => return status,
            Some(signal) = signals.recv() => {
                if let Some(pid) = child.id() {
                    forward_signal(signal, Pid::from_raw(pid.cast_signed()), terminal);
                }
            }
        }
    }
}

fn forward_signal(signal: Signal, program: Pid, terminal: Option<&File>) {
    let _ = match terminal {
        None => killpg(program, signal),
        Some(terminal) if is_from_keyboard(signal, terminal) => Ok(()),
        Some(_) => kill(program, signal),
    };
}

/// The terminal has sent such a signal to the program too.
fn is_from_keyboard(signal: Signal, terminal: &File) -> bool {
    matches!(signal, Signal::SIGINT | Signal::SIGQUIT) && tcgetpgrp(terminal) == Ok(getpgrp())
}

fn to_exit_code(status: ExitStatus) -> u8 {
    let code_of_signal = status.signal().map(|number| SIGNAL_EXIT_BASE + number);
    let code = status.code().or(code_of_signal);
    code.and_then(|code| code.try_into().ok())
        .unwrap_or(u8::MAX)
}
