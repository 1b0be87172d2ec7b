//! Runs one program until it and everything it started has ended.

use std::fmt;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{Child, ChildStderr, ChildStdout, Command};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::leftovers::{Kin, MARK, named};
use super::{Lines, leftovers};
use crate::sys::random;
use crate::sys::stop::Stop;
use crate::sys::wait::timeout;

/// Processes that still run this long after the program has ended count as left behind. Before that, they may be about to end:
/// bash does not wait for a `tee` in `>(…)`.
const LINGER: Duration = Duration::from_millis(500);
/// Pause between two checks for running processes.
const GLANCE: Duration = Duration::from_millis(20);
/// After all processes have ended, remaining output arrives immediately; but a process that was not found may hold the pipe open forever.
const DRAIN: Duration = Duration::from_secs(1);
/// Killed processes end immediately, unless they are waiting for a disk.
const KILLED: Duration = Duration::from_secs(1);

/// A program to run.
#[derive(Clone, Debug, Default)]
pub struct Program {
    /// A path, or a name that is searched in `PATH`.
    pub program: String,
    /// Its arguments.
    pub args: Vec<String>,
    /// Its working folder; default: that of this process.
    pub dir: Option<PathBuf>,
    /// Variables in addition to this process's own.
    pub env: Vec<(String, String)>,
    /// Sends both output streams through one pipe, which keeps their order: everything is reported as [`Pipe::Out`].
    pub joined: bool,
}

/// Which of its output streams a program wrote to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Pipe {
    /// Standard output.
    Out,
    /// Standard error.
    Err,
}

/// How a program ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// It exited with this code.
    Exited(i32),
    /// It was killed by a signal that joinder did not send.
    Signalled(i32),
    /// It could not be started; contains the system's error.
    NotStarted(String),
    /// It was stopped.
    Stopped,
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(code) => write!(f, "exit code {code}"),
            Self::Signalled(number) => match Signal::try_from(*number) {
                Ok(signal) => write!(f, "killed by {signal}"),
                Err(_) => write!(f, "killed by signal {number}"),
            },
            Self::NotStarted(why) => write!(f, "not started: {why}"),
            Self::Stopped => f.write_str("stopped"),
        }
    }
}

/// The result of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ran {
    /// How it ended.
    pub end: End,
    /// Processes that it left running, as `4711 (sleep 100)`. They were ended, except by [`follow`] with `others`.
    pub leaked: Vec<String>,
    /// Processes that could not be ended.
    pub left: Vec<String>,
}

/// Runs a program in its own process group, without standard input, and reports each line to `hear`. Long lines are reported in
/// pieces, with a flag that tells whether the line continues.
///
/// A soft stop sends TERM to everything it started, and KILL after `grace`; a hard stop sends KILL immediately. Processes that it leaves
/// running are ended in the same way. If the future is dropped, everything is killed.
pub async fn run(
    program: &Program,
    grace: Duration,
    stop: &Stop,
    hear: impl FnMut(Pipe, String, bool),
) -> Ran {
    follow(program, grace, stop, hear, None).await
}

/// Like [`run`]. With `others`, children may outlive the program: those in its group are reported and keep running, and tasks in `others`
/// read and discard their output. A stop ends only the group, not daemons that have left it.
pub async fn follow(
    program: &Program,
    grace: Duration,
    stop: &Stop,
    mut hear: impl FnMut(Pipe, String, bool),
    others: Option<&mut JoinSet<()>>,
) -> Ran {
    let ended = |end| Ran {
        end,
        leaked: Vec::new(),
        left: Vec::new(),
    };
    let mut command = Command::new(&program.program);
    command
        .args(&program.args)
        .envs(program.env.iter().map(|(name, value)| (name, value)));
    // each run of joinder has read random bytes before
    let mark = if others.is_none() {
        random::word(16).unwrap_or_default()
    } else {
        String::new()
    };
    if !mark.is_empty() {
        command.env(MARK, &mark);
    }
    command
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    if let Some(dir) = &program.dir {
        if !dir.is_dir() {
            // the system's "No such file or directory" would read as if the program were missing
            return ended(End::NotStarted(format!(
                "there is no folder {}",
                dir.display()
            )));
        }
        command.current_dir(dir);
    }
    let mut both = None;
    if program.joined {
        match one_pipe(&mut command) {
            Ok(out) => both = Some(out),
            Err(e) => {
                return ended(End::NotStarted(format!(
                    "cannot create a pipe for its output: {e}"
                )));
            }
        }
    }
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(e) => return ended(End::NotStarted(e.to_string())),
    };
    // it holds the write ends of the pipe, which would stay open
    drop(command);
    let leader = child
        .id()
        .and_then(|id| i32::try_from(id).ok())
        .unwrap_or(0);
    let mut family = Family {
        kin: Kin { leader, mark },
        reaped: false,
        over: false,
    };
    let mut output = Output {
        out: child.stdout.take().or(both),
        err: child.stderr.take(),
        lines: Default::default(),
    };

    let status = loop {
        tokio::select! {
            status = child.wait() => break Some(status),
            () = stop.soft.cancelled() => break None,
            () = output.more(&mut hear) => {}
        }
    };
    let (end, leaked, left) = match status {
        Some(status) => {
            family.reaped = true;
            let leaked = output.meanwhile(&mut hear, family.leaked()).await;
            let left = match (leaked.is_empty(), others) {
                (true, _) => Vec::new(),
                (false, Some(others)) => {
                    output.leave_to(others);
                    Vec::new()
                }
                (false, None) => {
                    output
                        .meanwhile(&mut hear, family.end(grace, stop, None))
                        .await
                }
            };
            (how(status), leaked, left)
        }
        None => (
            End::Stopped,
            Vec::new(),
            output
                .meanwhile(&mut hear, family.end(grace, stop, Some(&mut child)))
                .await,
        ),
    };
    let _ = timeout(DRAIN, async {
        while output.is_open() {
            output.more(&mut hear).await;
        }
    })
    .await;
    output.finish(&mut hear);
    family.over = true;
    Ran { end, leaked, left }
}

/// Gives a program one pipe for both of its streams; returns the read end.
fn one_pipe(command: &mut Command) -> std::io::Result<ChildStdout> {
    let (reader, writer) = std::io::pipe()?;
    command.stdout(writer.try_clone()?).stderr(writer);
    ChildStdout::from_std(std::process::ChildStdout::from(OwnedFd::from(reader)))
}

fn how(status: std::io::Result<ExitStatus>) -> End {
    match status {
        Ok(status) => status
            .code()
            .map_or_else(|| End::Signalled(status.signal().unwrap_or(0)), End::Exited),
        // the exit status is lost: something else has reaped the process
        Err(e) => End::NotStarted(format!("its exit status could not be read: {e}")),
    }
}

/// A program and everything it started.
struct Family {
    kin: Kin,
    /// Whether the program has ended and its exit status was read.
    reaped: bool,
    /// Whether there is nothing left to end.
    over: bool,
}

impl Family {
    /// The processes that still run some time after the program has ended.
    async fn leaked(&self) -> Vec<String> {
        let end = Instant::now() + LINGER;
        loop {
            let there = self.kin.others();
            if there.is_empty() || Instant::now() >= end {
                return there.into_iter().map(named).collect();
            }
            sleep(GLANCE).await;
        }
    }

    /// Sends TERM and, after the grace period, KILL; also to the program itself if it still runs. Returns processes that survived.
    async fn end(
        &mut self,
        grace: Duration,
        stop: &Stop,
        mut leader: Option<&mut Child>,
    ) -> Vec<String> {
        for (signal, limit) in [(Signal::SIGTERM, grace), (Signal::SIGKILL, KILLED)] {
            let end = Instant::now() + limit;
            self.signal(signal);
            loop {
                if let Some(child) = leader.as_mut()
                    && !self.reaped
                {
                    self.reaped = !matches!(child.try_wait(), Ok(None));
                }
                if self.reaped && self.kin.others().is_empty() {
                    return Vec::new();
                }
                let hard = signal == Signal::SIGTERM && stop.hard.is_cancelled();
                if hard || Instant::now() >= end {
                    break;
                }
                if signal == Signal::SIGKILL {
                    // processes may have been started since the last check
                    self.signal(signal);
                }
                tokio::select! {
                    () = sleep(GLANCE) => {}
                    () = stop.hard.cancelled(), if signal == Signal::SIGTERM => {}
                }
            }
        }
        self.kin.others().into_iter().map(named).collect()
    }

    fn signal(&self, signal: Signal) {
        // Group 0 would be joinder's own; the id of a group that has ended may have been reused.
        if self.kin.leader <= 0 || self.reaped {
            return leftovers::signal(&self.kin.others(), signal);
        }
        // Each process gets TERM once: a second one would end what a shell's trap has started at the first.
        let outside = self.kin.outside();
        let _ = killpg(Pid::from_raw(self.kin.leader), signal);
        leftovers::signal(&outside, signal);
    }
}

/// Kills everything if the run is abandoned.
impl Drop for Family {
    fn drop(&mut self) {
        if !self.over {
            self.signal(Signal::SIGKILL);
        }
    }
}

/// The program's output streams.
struct Output {
    out: Option<ChildStdout>,
    err: Option<ChildStderr>,
    lines: [Lines; 2],
}

impl Output {
    fn is_open(&self) -> bool {
        self.out.is_some() || self.err.is_some()
    }

    /// Reads the next output from either stream; never returns after both have ended.
    async fn more(&mut self, hear: &mut impl FnMut(Pipe, String, bool)) {
        let (pipe, piece) = tokio::select! {
            piece = piece(&mut self.out) => (Pipe::Out, piece),
            piece = piece(&mut self.err) => (Pipe::Err, piece),
        };
        match (pipe, piece) {
            (_, Some(bytes)) => self.lines[usize::from(pipe == Pipe::Err)]
                .feed(&bytes, |line, more| hear(pipe, line, more)),
            (Pipe::Out, None) => self.out = None,
            (Pipe::Err, None) => self.err = None,
        }
    }

    /// Keeps reading while `work` runs: a full pipe would keep a process from ending.
    async fn meanwhile<T>(
        &mut self,
        hear: &mut impl FnMut(Pipe, String, bool),
        work: impl Future<Output = T>,
    ) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                () = self.more(hear) => {}
            }
        }
    }

    /// Keeps reading in the background, so that processes that still hold the pipe can write.
    fn leave_to(&mut self, others: &mut JoinSet<()>) {
        async fn swallow(mut from: impl AsyncRead + Unpin) {
            // ends when the last process closes the pipe
            let _ = tokio::io::copy(&mut from, &mut tokio::io::sink()).await;
        }
        if let Some(out) = self.out.take() {
            others.spawn(swallow(out));
        }
        if let Some(err) = self.err.take() {
            others.spawn(swallow(err));
        }
    }

    fn finish(&mut self, hear: &mut impl FnMut(Pipe, String, bool)) {
        let [out, err] = &mut self.lines;
        out.end(|line, more| hear(Pipe::Out, line, more));
        err.end(|line, more| hear(Pipe::Err, line, more));
    }
}

/// The next piece of a stream; `None` at its end. Never returns for a stream that was already closed.
async fn piece(from: &mut Option<impl AsyncRead + Unpin>) -> Option<Vec<u8>> {
    let Some(from) = from else {
        return std::future::pending().await;
    };
    let mut bytes = vec![0; 16 * 1024];
    match from.read(&mut bytes).await {
        Ok(0) | Err(_) => None,
        Ok(n) => {
            bytes.truncate(n);
            Some(bytes)
        }
    }
}
