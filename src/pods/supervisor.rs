//! The main process of a pod: waits for its assignment, runs the command, and stays until the results are fetched.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{ChildStderr, Command};

use super::exit_codes::{EXIT_INCONCLUSIVE, EXIT_TERMINATED, EXIT_UNEXPECTED};
use super::pod_folder::{FOLDER_VARIABLE, PodFolder, read_json, write_json};
use super::protocol::{Assignment, CommandEnd};
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, WaitOptions, wait};

/// How long a pod waits for the user's joinder. The limit frees the pod's machine if that joinder never returns.
const MAX_WAIT_FOR_USER: Duration = Duration::from_hours(24);
/// How long a pod that is being deleted waits for an open session to fetch its last results.
const MAX_WAIT_AFTER_STOP: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const KEPT_OUTPUT_LINES: usize = 20;

/// Runs as the main process of a pod: waits for an assignment from the user's joinder, runs its command, and stays until
/// the results have been fetched.
///
/// Returns the exit code for the pod. `show` is called with each line of the command's output.
pub(crate) async fn supervise(folder: &Path, stop: &Stop, show: &dyn Fn(&str)) -> io::Result<u8> {
    let folder = PodFolder(folder.to_owned());
    show(
        "waiting for the joinder that has created this Job; if that has ended, its command attaches again",
    );
    wait_until(|| folder.assignment().exists(), MAX_WAIT_FOR_USER, stop).await;
    let Some(assignment) = read_json(&folder.assignment())? else {
        return Ok(if stop.soft.is_cancelled() {
            EXIT_TERMINATED
        } else {
            EXIT_INCONCLUSIVE
        });
    };

    let end = run_command(&folder, &assignment, stop, show).await?;
    write_json(&folder.command_end(), &end)?;

    // The user's joinder releases the pod when it has stored all results.
    wait_until(|| folder.release().exists(), MAX_WAIT_FOR_USER, stop).await;
    // An open session may fetch the last results even after a stop, so this wait ignores `stop`.
    wait_until(|| !folder.has_session(), MAX_WAIT_AFTER_STOP, &Stop::new()).await;

    // If the pod is deleted before its results were fetched, `EXIT_TERMINATED` makes Kubernetes replace it.
    let has_lost_results = stop.soft.is_cancelled() && !folder.release().exists();
    Ok(if has_lost_results {
        EXIT_TERMINATED
    } else {
        end.exit_code
    })
}

/// Waits until the condition holds, `limit` has passed, or a stop is requested. The caller finds out which it was.
async fn wait_until(condition: impl Fn() -> bool, limit: Duration, stop: &Stop) {
    let options = WaitOptions {
        limit,
        interval: POLL_INTERVAL,
        stop: stop.soft.clone(),
    };
    let check = async || {
        if condition() {
            Attempt::Done(())
        } else {
            Attempt::NotYet("not yet".into())
        }
    };
    let _ = wait("the user's joinder", &options, check).await;
}

/// Runs the user's command line in a child process of joinder, on the pod's copies of the user's files. Returns its exit
/// code and its last lines of output.
async fn run_command(
    folder: &PodFolder,
    assignment: &Assignment,
    stop: &Stop,
    show: &dyn Fn(&str),
) -> io::Result<CommandEnd> {
    let current_dir = folder.input(&assignment.current_dir);
    std::fs::create_dir_all(&current_dir)?;
    let arguments = assignment
        .arguments
        .iter()
        .map(|argument| relocate_argument(argument, &assignment.sent_paths, folder));
    let mut child = Command::new(std::env::current_exe()?)
        .args(arguments)
        .current_dir(current_dir)
        .env(FOLDER_VARIABLE, &folder.0)
        .stdin(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()?;

    let pid = child
        .id()
        .and_then(|id| i32::try_from(id).ok())
        .map(Pid::from_raw);
    let stderr = child
        .stderr
        .take()
        .ok_or_else(|| io::Error::other("the command has no pipe"))?;
    let mut last_lines = tokio::select! {
        lines = follow_output(stderr, folder, show) => lines?,
        never = pass_on_stop(pid, stop) => match never {},
    };

    let status = child.wait().await?;
    let was_killed_by_signal = status.code().is_none();
    if was_killed_by_signal {
        last_lines.push(status.to_string());
    }
    Ok(CommandEnd {
        exit_code: status
            .code()
            .and_then(|code| u8::try_from(code).ok())
            .unwrap_or(EXIT_UNEXPECTED),
        last_output: last_lines.join("\n"),
    })
}

/// Sends SIGTERM to the command when a stop is requested. Never returns, so that the caller keeps reading its output.
///
/// The command's own children do not get the signal: if one of them died first, that would count as a failed test.
async fn pass_on_stop(pid: Option<Pid>, stop: &Stop) -> Infallible {
    stop.soft.cancelled().await;
    if let Some(pid) = pid {
        // An error is ignored, because the command may have ended already.
        let _ = kill(pid, Signal::SIGTERM);
    }
    std::future::pending().await
}

/// Reads the command's output until it ends, and returns the last lines. Each line is shown, and is also written to the
/// pod's folder as the current activity, for the user's progress display.
async fn follow_output(
    output: ChildStderr,
    folder: &PodFolder,
    show: &dyn Fn(&str),
) -> io::Result<Vec<String>> {
    let mut lines = BufReader::new(output).split(b'\n');
    let mut last_lines = VecDeque::new();
    while let Some(bytes) = lines.next_segment().await? {
        let line = String::from_utf8_lossy(&bytes).into_owned();
        show(&line);
        // The activity is only displayed, so a failed write does not matter.
        let _ = write_json(&folder.activity(), &line);

        last_lines.push_back(line);
        if last_lines.len() > KEPT_OUTPUT_LINES {
            last_lines.pop_front();
        }
    }
    Ok(last_lines.into())
}

/// Rewrites an argument that names a file or folder of the user's machine, so that it names the pod's copy instead.
///
/// This applies to `/PATH` and `NAME=/PATH` if the path was sent to the pod. A plain `/PATH` may also be a folder that
/// contains a sent path, such as a folder of workflows. Any other argument is returned unchanged.
pub(super) fn relocate_argument(
    argument: &str,
    sent_paths: &[PathBuf],
    folder: &PodFolder,
) -> String {
    // `prefix` is `NAME=`, or empty.
    let (prefix, path) = match argument.find("=/") {
        Some(equals_sign) if !argument.starts_with('/') => argument.split_at(equals_sign + 1),
        _ => ("", argument),
    };
    let path = Path::new(path);

    let was_sent = sent_paths.iter().any(|sent| sent == path);
    let contains_sent_path = sent_paths.iter().any(|sent| sent.starts_with(path));
    let has_copy = was_sent || (prefix.is_empty() && contains_sent_path);
    if path.is_absolute() && has_copy {
        format!("{prefix}{}", folder.input(path).display())
    } else {
        argument.to_owned()
    }
}
