//! Runs one process in its own group: forwards its lines, and ends everything that it has started.

use std::collections::BTreeMap;
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::protocol::{Answers, CallResult};
use crate::sys::clock::Stamp;
use crate::sys::process::{Lines, Pipe};
use crate::sys::wait::{Attempt, Patience, timeout, wait};

/// How long to read output after the process has exited: a child that it left behind may keep the pipe open forever.
const DRAIN: Duration = Duration::from_secs(1);
/// Interval between two checks of a group that was asked to end.
const GLANCE: Duration = Duration::from_millis(20);

pub(super) async fn run(
    argv: &[String],
    env: &BTreeMap<String, String>,
    answers: &Answers,
    stop: &CancellationToken,
    grace: Duration,
) -> Result<CallResult, String> {
    let (program, args) = argv.split_first().ok_or("no program named")?;
    let mut command = Command::new(program);
    command
        .args(args)
        .envs(env)
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command
        .spawn()
        .map_err(|e| format!("cannot start {program}: {e}"))?;
    let pid = child.id().unwrap_or(0);
    answers.say(CallResult::Started { pid });
    let mut readers = JoinSet::new();
    if let Some(out) = child.stdout.take() {
        readers.spawn(forward(out, Pipe::Out, answers.clone()));
    }
    if let Some(err) = child.stderr.take() {
        readers.spawn(forward(err, Pipe::Err, answers.clone()));
    }
    let status = tokio::select! {
        status = child.wait() => status,
        () = stop.cancelled() => end_group(&mut child, pid, grace).await,
    };
    let _ = timeout(DRAIN, async {
        while readers.join_next().await.is_some() {}
    })
    .await;
    let status = status.map_err(|e| format!("lost sight of {program}: {e}"))?;
    Ok(CallResult::Exited {
        code: status.code(),
        signal: status.signal(),
    })
}

/// Sends SIGTERM to the whole group, and SIGKILL to what is left after `grace`, including children that outlive the process.
async fn end_group(
    child: &mut Child,
    pid: u32,
    grace: Duration,
) -> std::io::Result<std::process::ExitStatus> {
    let group = Pid::from_raw(i32::try_from(pid).unwrap_or(0));
    // group 0 would be the agent's own group
    if group.as_raw() > 0 {
        let end = Instant::now() + grace;
        let _ = killpg(group, Signal::SIGTERM);
        let ended = timeout_at(end, child.wait()).await;
        let patience = Patience {
            limit: end - Instant::now(),
            every: GLANCE,
            stop: CancellationToken::new(),
        };
        let empty = wait("end of the process group", &patience, || async {
            match killpg(group, None) {
                Err(Errno::ESRCH) => Attempt::Done(()),
                _ => Attempt::NotYet(String::new()),
            }
        });
        if empty.await.is_err() {
            let _ = killpg(group, Signal::SIGKILL);
        }
        if let Ok(status) = ended {
            return status;
        }
    }
    child.wait().await
}

async fn forward(mut from: impl AsyncRead + Unpin, pipe: Pipe, answers: Answers) {
    let mut lines = Lines::default();
    let mut piece = vec![0; 16 * 1024];
    let say = |text, more| {
        answers.say(CallResult::Line {
            pipe,
            seen: Stamp::now(),
            text,
            more,
        })
    };
    while let Ok(n) = from.read(&mut piece).await {
        if n == 0 {
            break;
        }
        lines.feed(&piece[..n], say);
    }
    lines.end(say);
}
