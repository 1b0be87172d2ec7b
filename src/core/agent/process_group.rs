//! Runs one process in its own group: forwards its lines, and ends everything that it has started.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::protocol::{CallResult, Responder};
use super::proxy::path_with_kubeadm_wrapper_if_proxied;
use joinder_system::clock::Stamp;
use joinder_system::process::{LineSplitter, Pipe};
use joinder_system::wait::{Attempt, WaitError, WaitOptions, timeout, wait, wait_for_all};

/// How long to read output after the process has exited: a child that it left behind may keep the pipe open forever.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
const GROUP_POLL_INTERVAL: Duration = Duration::from_millis(20);
const CHUNK_BYTES: usize = 16 * 1024;

#[derive(Debug, Error)]
pub(super) enum ProcessError {
    #[error("no program named")]
    NoProgram,
    #[error("cannot start {program}: {source}")]
    Start { program: String, source: io::Error },
    #[error("lost sight of {program}: {source}")]
    Wait { program: String, source: io::Error },
}

/// A command that runs in a new process group, without standard input.
pub(super) struct GroupCommand<'a> {
    pub(super) program: &'a str,
    command: Command,
}

impl<'a> GroupCommand<'a> {
    /// Prepares the command `argv`, with `env` in addition to the agent's environment. Fails if `argv` is empty.
    pub(super) fn new(
        argv: &'a [String],
        env: &BTreeMap<String, String>,
    ) -> Result<Self, ProcessError> {
        let (program, arguments) = argv.split_first().ok_or(ProcessError::NoProgram)?;

        let new_process_group = 0;
        let mut command = Command::new(program);
        command
            .args(arguments)
            .envs(env)
            .process_group(new_process_group)
            .stdin(Stdio::null());

        // While the proxy for the API servers runs, kubeadm must start through a wrapper, so that its connections can
        // be told from those of other processes.
        if let Some(usual_path) = search_path(env)
            && let Some(path) = path_with_kubeadm_wrapper_if_proxied(&usual_path)
        {
            command.env("PATH", path);
        }
        Ok(Self { program, command })
    }

    /// Starts the command with these output streams. Dropping the returned child does not end the process.
    pub(super) fn spawn(&mut self, stdout: Stdio, stderr: Stdio) -> Result<Child, ProcessError> {
        self.command.stdout(stdout).stderr(stderr);
        self.command.spawn().map_err(|source| ProcessError::Start {
            program: self.program.to_owned(),
            source,
        })
    }
}

/// The `PATH` of a command that gets `env` in addition to the agent's environment.
fn search_path(env: &BTreeMap<String, String>) -> Option<String> {
    env.get("PATH")
        .cloned()
        .or_else(|| joinder_system::env::var("PATH"))
}

/// Runs a command, and sends the host its PID and each line of its output. Returns the reply that says how it has exited. If `stop`
/// is cancelled, its process group gets SIGTERM, and SIGKILL after `grace`.
pub(super) async fn run_process(
    argv: &[String],
    env: &BTreeMap<String, String>,
    responder: &Responder,
    stop: &CancellationToken,
    grace: Duration,
) -> Result<CallResult, ProcessError> {
    let mut command = GroupCommand::new(argv, env)?;
    let mut child = command.spawn(Stdio::piped(), Stdio::piped())?;
    responder.send(CallResult::Started {
        pid: child.id().unwrap_or(0),
    });

    let mut readers = start_forwarding_output(&mut child, responder);
    let wait_result = tokio::select! {
        exited = child.wait() => exited,
        () = stop.cancelled() => end_group(&mut child, grace).await,
    };

    // The last lines must be sent before the exit. The wait is limited, as a leftover child may keep the pipes open.
    let _ = timeout(DRAIN_TIMEOUT, wait_for_all(&mut readers)).await;

    let status = wait_result.map_err(|source| ProcessError::Wait {
        program: command.program.to_owned(),
        source,
    })?;
    Ok(CallResult::Exited {
        code: status.code(),
        signal: status.signal(),
    })
}

/// Starts a task for each output stream of a process, which sends its lines to the host.
fn start_forwarding_output(child: &mut Child, responder: &Responder) -> JoinSet<()> {
    let mut readers = JoinSet::new();
    if let Some(stdout) = child.stdout.take() {
        readers.spawn(forward_lines(stdout, Pipe::Out, responder.clone()));
    }
    if let Some(stderr) = child.stderr.take() {
        readers.spawn(forward_lines(stderr, Pipe::Err, responder.clone()));
    }
    readers
}

/// Ends the process group of `leader`: with SIGTERM, and with SIGKILL if the leader or any other process is left after `grace`.
/// Returns the leader's exit status.
async fn end_group(leader: &mut Child, grace: Duration) -> io::Result<ExitStatus> {
    let Some(pid) = leader.id().and_then(|pid| i32::try_from(pid).ok()) else {
        // The leader has exited already.
        return leader.wait().await;
    };
    let group = Pid::from_raw(pid);

    let deadline = Instant::now() + grace;
    let _ = killpg(group, Signal::SIGTERM);

    // The group cannot become empty before its leader is reaped, so the leader is waited for first.
    let exit_within_grace = timeout_at(deadline, leader.wait()).await;
    let remaining_grace = deadline - Instant::now();
    if wait_until_empty(group, remaining_grace).await.is_err() {
        let _ = killpg(group, Signal::SIGKILL);
    }

    match exit_within_grace {
        Ok(status) => status,
        // The leader has outlived `grace`. So the group was not empty, and has got SIGKILL.
        Err(_elapsed) => leader.wait().await,
    }
}

/// Waits for at most `limit` until a process group has no process left.
async fn wait_until_empty(group: Pid, limit: Duration) -> Result<(), WaitError> {
    let options = WaitOptions::without_stop(limit, GROUP_POLL_INTERVAL);
    wait("end of the process group", &options, || async {
        if group_exists(group) {
            Attempt::NotYet(String::new())
        } else {
            Attempt::Done(())
        }
    })
    .await
}

fn group_exists(group: Pid) -> bool {
    // Without a signal, `killpg` only looks for the group.
    let no_signal = None;
    killpg(group, no_signal) != Err(Errno::ESRCH)
}

/// Reads one output stream of a process to its end, and sends each line to the host.
async fn forward_lines(mut stream: impl AsyncRead + Unpin, pipe: Pipe, responder: Responder) {
    let mut lines = LineSplitter::default();
    let mut buffer = vec![0; CHUNK_BYTES];

    while let Ok(length) = stream.read(&mut buffer).await
        && length > 0
    {
        let chunk = &buffer[..length];
        lines.feed(chunk, |text, continues| {
            send_line(&responder, pipe, text, continues);
        });
    }
    lines.flush(|text, continues| send_line(&responder, pipe, text, continues));
}

fn send_line(responder: &Responder, pipe: Pipe, text: String, continues: bool) {
    responder.send(CallResult::Line {
        pipe,
        time: Stamp::now(),
        text,
        continues,
    });
}
