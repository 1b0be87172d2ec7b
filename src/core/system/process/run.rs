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
use crate::random;
use crate::stop::Stop;

const MARK_LENGTH: usize = 16;

#[derive(Debug, Error)]
enum SpawnError {
    #[error("there is no directory {}", .0.display())]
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
pub async fn run(
    program: &Program,
    grace: Duration,
    stop: &Stop,
    on_line: impl FnMut(Pipe, String, bool),
) -> ProcessResult {
    let no_background_tasks = None;
    run_with_background(program, grace, stop, on_line, no_background_tasks).await
}

/// Runs a program until it exits or is stopped. Each line of its output goes to `on_line(pipe, text, continues)`, where
/// `continues` says that more of a long line follows. Processes that have to be ended get SIGTERM, and SIGKILL after
/// `grace`.
///
/// Without `background`, processes that outlive the program are ended. With it, they keep running, and tasks in that
/// set discard their output; a stop then ends only the program's process group.
pub async fn run_with_background(
    program: &Program,
    grace: Duration,
    stop: &Stop,
    on_line: impl FnMut(Pipe, String, bool),
    background: Option<&mut JoinSet<()>>,
) -> ProcessResult {
    let must_end_all_descendants = background.is_none();
    let mark = if must_end_all_descendants {
        // They inherit this mark in their environment, so they are found even if they leave the process group.
        // If no random word can be had, the program runs without a mark.
        random::word(MARK_LENGTH).ok()
    } else {
        None
    };
    let mut running = match RunningProgram::start(program, mark, on_line) {
        Ok(running) => running,
        Err(error) => {
            return ProcessResult::without_leftovers(ProcessExit::NotStarted(error.to_string()));
        }
    };

    let exit = running.wait_for_exit_or_stop(stop).await;
    let mut result = ProcessResult::without_leftovers(exit);

    if result.exit == ProcessExit::Stopped {
        result.survivors = running.shut_down(grace, stop).await;
    } else {
        // The program has exited by itself, but processes that it has started may still run.
        result.leaked = running.find_leaked_after_exit().await;
        if !result.leaked.is_empty() {
            match background {
                Some(tasks) => running.output.discard_in_background(tasks),
                None => result.survivors = running.shut_down(grace, stop).await,
            }
        }
    }

    running.output.finish().await;
    // Without this, dropping the tree would kill what is left.
    running.tree.release();
    result
}

/// A program that was started. Its output is read during each wait. Dropping this kills the program and its
/// descendants.
struct RunningProgram<F> {
    output: OutputReader<F>,
    tree: ProcessTree,
    child: Child,
}

impl<F: FnMut(Pipe, String, bool)> RunningProgram<F> {
    /// Starts a program. `mark` is put into its environment, so that its descendants can be recognised by it.
    fn start(program: &Program, mark: Option<String>, on_line: F) -> Result<Self, SpawnError> {
        let mut child = spawn(program, mark.as_deref())?;
        let tree = ProcessTree::new(&child, mark);
        let output = OutputReader::new(child.stdout.take(), child.stderr.take(), on_line);
        Ok(Self {
            output,
            tree,
            child,
        })
    }

    /// Waits until the program exits or a stop is requested. After a stop, the program still runs.
    fn wait_for_exit_or_stop(&mut self, stop: &Stop) -> impl Future<Output = ProcessExit> {
        let exit_or_stop = async {
            tokio::select! {
                status = self.child.wait() => classify_exit(status),
                () = stop.soft.cancelled() => ProcessExit::Stopped,
            }
        };
        self.output.read_during(exit_or_stop)
    }

    /// Describes each process that the program has left running.
    fn find_leaked_after_exit(&mut self) -> impl Future<Output = Vec<String>> {
        self.tree.set_leader_reaped();
        self.output.read_during(self.tree.find_leaked())
    }

    /// Ends the program and its descendants, and describes each process that has survived even SIGKILL.
    fn shut_down(&mut self, grace: Duration, stop: &Stop) -> impl Future<Output = Vec<String>> {
        let shutdown = self.tree.shut_down(&mut self.child, grace, stop);
        self.output.read_during(shutdown)
    }
}

/// Starts a program with pipes for its output. `mark` is put into its environment, so that its descendants can be
/// recognised by it.
fn spawn(program: &Program, mark: Option<&str>) -> Result<Child, SpawnError> {
    let mut command = build_command(program, mark)?;
    if !program.merge_streams {
        return command.spawn().map_err(SpawnError::Spawn);
    }

    let merged = merge_output_streams(&mut command).map_err(SpawnError::Pipe)?;
    let mut child = command.spawn().map_err(SpawnError::Spawn)?;
    child.stdout = Some(merged);

    // `command` still holds write ends of the pipe, which would keep the reader from seeing the end of the output.
    drop(command);
    Ok(child)
}

/// Builds the command that starts a program in its own process group. `mark` is put into its environment, where all its
/// descendants inherit it and can be recognised by it.
fn build_command(program: &Program, mark: Option<&str>) -> Result<Command, SpawnError> {
    const NEW_PROCESS_GROUP: i32 = 0;

    let mut command = Command::new(&program.program);
    command
        .args(&program.args)
        .envs(program.env.iter().cloned())
        .process_group(NEW_PROCESS_GROUP)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    if let Some(mark) = mark {
        command.env(MARK_VARIABLE, mark);
    }

    if let Some(dir) = &program.dir {
        // The system's "No such file or directory" would read as if the program were missing.
        if !dir.is_dir() {
            return Err(SpawnError::NoFolder(dir.clone()));
        }
        command.current_dir(dir);
    }
    Ok(command)
}

/// Gives a program one pipe for both of its streams; returns the read end.
fn merge_output_streams(command: &mut Command) -> io::Result<ChildStdout> {
    let (reader, writer) = io::pipe()?;
    command.stdout(writer.try_clone()?).stderr(writer);
    ChildStdout::from_std(std::process::ChildStdout::from(OwnedFd::from(reader)))
}

/// Tells from the result of waiting for a process whether it has exited with a code or was killed by a signal.
pub(super) fn classify_exit(status: io::Result<ExitStatus>) -> ProcessExit {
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
