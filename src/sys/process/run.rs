//! Runs one program until it and everything it started has ended.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use thiserror::Error;
use tokio::process::{Child, ChildStdout, Command};
use tokio::task::JoinSet;

use super::descendants::MARK_VARIABLE;
use super::output_reader::OutputReader;
use super::process_tree::ProcessTree;
use super::program::{Pipe, ProcessExit, ProcessResult, Program};
use crate::sys::random;
use crate::sys::stop::Stop;

const MARK_LENGTH: usize = 16;

#[derive(Debug, Error)]
enum SpawnError {
    #[error("there is no folder {}", .0.display())]
    NoFolder(PathBuf),
    #[error("cannot create a pipe for its output: {0}")]
    Pipe(#[source] io::Error),
    #[error(transparent)]
    Spawn(io::Error),
}

/// Runs a program in its own process group, without standard input, and reports each line to `on_line`. Long lines are reported in
/// pieces, with a flag that tells whether the line continues.
///
/// A soft stop sends TERM to everything it started, and KILL after `grace`; a hard stop sends KILL immediately. Processes that it leaves
/// running are ended in the same way. If the future is dropped, everything is killed.
pub(crate) async fn run(
    program: &Program,
    grace: Duration,
    stop: &Stop,
    on_line: impl FnMut(Pipe, String, bool),
) -> ProcessResult {
    let no_background_tasks = None;
    run_with_background(program, grace, stop, on_line, no_background_tasks).await
}

/// Runs a program until it exits or is stopped, and reports each line of its output to `on_line`. Processes that have
/// to be ended get SIGTERM, and SIGKILL after `grace`.
///
/// `background` decides what happens to processes that the program leaves running. With `None`, they are ended. With
/// `Some`, they keep running, and tasks in that set discard their output; a stop then ends only the program's process
/// group.
pub(crate) async fn run_with_background(
    program: &Program,
    grace: Duration,
    stop: &Stop,
    on_line: impl FnMut(Pipe, String, bool),
    background: Option<&mut JoinSet<()>>,
) -> ProcessResult {
    // All descendants inherit this mark in their environment, so that they are found even if they leave the process group.
    let mark = if background.is_none() {
        random::word(MARK_LENGTH).ok()
    } else {
        None
    };
    let mut child = match spawn(program, mark.as_deref()) {
        Ok(child) => child,
        Err(error) => {
            return ProcessResult::without_leftovers(ProcessExit::NotStarted(error.to_string()));
        }
    };
    let mut tree = ProcessTree::new(&child, mark);
    let mut output = OutputReader::new(child.stdout.take(), child.stderr.take(), on_line);

    let exit = output
        .read_during(wait_for_exit_or_stop(&mut child, stop))
        .await;
    let was_stopped = exit == ProcessExit::Stopped;

    // If the program has exited by itself, look for processes that it has left running.
    let mut leaked = Vec::new();
    if !was_stopped {
        tree.set_leader_reaped();
        leaked = output.read_during(tree.find_leaked()).await;
    }
    let has_leaked = !leaked.is_empty();

    // End what still runs, unless it may stay in the background. Survivors are the processes that even SIGKILL does not end.
    let mut survivors = Vec::new();
    if has_leaked && let Some(tasks) = background {
        output.discard_in_background(tasks);
    } else if has_leaked || was_stopped {
        let shutdown = tree.shut_down(&mut child, grace, stop);
        survivors = output.read_during(shutdown).await;
    }

    output.finish().await;
    // Without this, dropping the tree would kill what is left.
    tree.release();
    ProcessResult {
        exit,
        leaked,
        survivors,
    }
}

/// Waits until the program exits or a stop is requested. After a stop, the program still runs.
async fn wait_for_exit_or_stop(child: &mut Child, stop: &Stop) -> ProcessExit {
    tokio::select! {
        status = child.wait() => classify_exit(status),
        () = stop.soft.cancelled() => ProcessExit::Stopped,
    }
}

/// Starts a program in its own process group, with pipes for its output. `mark` is put into its environment, where all its
/// descendants inherit it and can be recognised by it.
fn spawn(program: &Program, mark: Option<&str>) -> Result<Child, SpawnError> {
    let mut command = Command::new(&program.program);
    command
        .args(&program.args)
        .envs(program.env.iter().cloned())
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    if let Some(mark) = mark {
        command.env(MARK_VARIABLE, mark);
    }

    if let Some(dir) = &program.dir {
        // the system's "No such file or directory" would read as if the program were missing
        if !dir.is_dir() {
            return Err(SpawnError::NoFolder(dir.clone()));
        }
        command.current_dir(dir);
    }

    if !program.merge_streams {
        return command.spawn().map_err(SpawnError::Spawn);
    }

    // `command` holds write ends of the pipe. It is dropped on return; otherwise the reader would never see the end.
    let merged = merge_output_streams(&mut command).map_err(SpawnError::Pipe)?;
    let mut child = command.spawn().map_err(SpawnError::Spawn)?;
    child.stdout = Some(merged);
    Ok(child)
}

/// Gives a program one pipe for both of its streams; returns the read end.
fn merge_output_streams(command: &mut Command) -> io::Result<ChildStdout> {
    let (reader, writer) = io::pipe()?;
    command.stdout(writer.try_clone()?).stderr(writer);
    ChildStdout::from_std(std::process::ChildStdout::from(OwnedFd::from(reader)))
}

/// Tells from the result of waiting for a process whether it has exited with a code or was killed by a signal.
fn classify_exit(status: io::Result<ExitStatus>) -> ProcessExit {
    match status {
        Ok(status) => match status.code() {
            Some(code) => ProcessExit::Exited(code),
            None => ProcessExit::Signalled(status.signal().unwrap_or(0)),
        },
        // Something else has reaped the process. This rare case has no variant of its own, and counts as a failed start.
        Err(error) => {
            ProcessExit::NotStarted(format!("its exit status could not be read: {error}"))
        }
    }
}
