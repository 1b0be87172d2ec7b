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
use tokio::process::{Child, ChildStderr, Command};

use super::exit_codes::{EXIT_INCONCLUSIVE, EXIT_TERMINATED, EXIT_UNEXPECTED};
use super::pod_folder::{FOLDER_VARIABLE, PodFolder, read_json, write_json};
use super::protocol::{Assignment, CommandEnd};
use joinder_containers::image::lookup::published::LIST_VARIABLE;
use joinder_system::stop::Stop;
use joinder_system::wait::{Attempt, WaitOptions, wait};

/// How long a pod waits for the user's joinder. The limit frees the pod's machine if that joinder never returns.
const MAX_WAIT_FOR_USER: Duration = Duration::from_hours(24);
/// How long a pod that is being deleted waits for an open session to fetch its last results.
const MAX_WAIT_AFTER_STOP: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const KEPT_OUTPUT_LINES: usize = 20;

/// Runs as the main process of a pod: waits until the user's machine has sent a command (the assignment), runs it, and
/// stays until the results have been fetched.
///
/// Returns the exit code for the pod. `show` is called with each line of the command's output.
pub(crate) async fn supervise(folder: &Path, stop: &Stop, show: &dyn Fn(&str)) -> io::Result<u8> {
    let folder = PodFolder(folder.to_owned());
    show(
        "waiting for the joinder that has created this Job; if that has ended, its command attaches again",
    );
    wait_for_users_machine(
        || folder.assignment_file().exists(),
        MAX_WAIT_FOR_USER,
        stop,
    )
    .await;
    let Some(assignment) = read_json(&folder.assignment_file())? else {
        // Kubernetes replaces a pod that was terminated, but not one that has waited in vain and is inconclusive.
        if stop.soft.is_cancelled() {
            return Ok(EXIT_TERMINATED);
        }
        return Ok(EXIT_INCONCLUSIVE);
    };

    let end = run_command(&folder, &assignment, stop, show).await?;
    write_json(&folder.command_end_file(), &end)?;

    wait_until_results_are_fetched(&folder, stop).await;

    // If the pod is deleted before its results were fetched, `EXIT_TERMINATED` makes Kubernetes replace it.
    let has_lost_results = stop.soft.is_cancelled() && !folder.are_results_fetched();
    if has_lost_results {
        return Ok(EXIT_TERMINATED);
    }
    Ok(end.exit_code)
}

/// Keeps the pod alive until the user's machine has fetched its results, which would be lost when the pod exits.
async fn wait_until_results_are_fetched(folder: &PodFolder, stop: &Stop) {
    wait_for_users_machine(|| folder.are_results_fetched(), MAX_WAIT_FOR_USER, stop).await;

    // If the pod was asked to stop, a connection that is still open gets some time to fetch the last results. So this
    // wait ignores `stop`.
    let never_stopped = Stop::new();
    wait_for_users_machine(
        || !folder.has_session(),
        MAX_WAIT_AFTER_STOP,
        &never_stopped,
    )
    .await;
}

/// Waits until the joinder process on the user's machine has made `condition` true, `limit` has passed, or the pod is
/// asked to stop. The caller finds out which it was.
async fn wait_for_users_machine(condition: impl Fn() -> bool, limit: Duration, stop: &Stop) {
    let options = WaitOptions {
        limit,
        interval: POLL_INTERVAL,
        stop: stop.soft.clone(),
    };
    let _ = wait("the user's joinder", &options, async || {
        if condition() {
            Attempt::Done(())
        } else {
            Attempt::NotYet("not yet".into())
        }
    })
    .await;
}

/// Runs the user's command line in a child process of joinder, on the pod's copies of the user's files. Returns its
/// exit code and its last lines of output.
async fn run_command(
    folder: &PodFolder,
    assignment: &Assignment,
    stop: &Stop,
    show: &dyn Fn(&str),
) -> io::Result<CommandEnd> {
    let mut child = spawn_command(folder, assignment)?;
    // joinder prints its progress and its errors to standard error.
    let Some(stderr) = child.stderr.take() else {
        return Err(io::Error::other("the command has no pipe"));
    };
    let mut last_lines = tokio::select! {
        lines = follow_output(stderr, folder, show) => lines?,
        // This future never completes. It only runs for as long as the output is read.
        never = pass_on_stop(pid_of(&child), stop) => match never {},
    };

    let status = child.wait().await?;
    let exit_code = if let Some(code) = status.code() {
        u8::try_from(code).unwrap_or(EXIT_UNEXPECTED)
    } else {
        // A signal has killed the command, and the status names that signal.
        last_lines.push(status.to_string());
        EXIT_UNEXPECTED
    };
    Ok(CommandEnd {
        exit_code,
        last_output: last_lines.join("\n"),
    })
}

/// Starts this same joinder program with the user's arguments. Its working directory and the paths in its arguments are
/// changed to the pod's copies of the user's files.
fn spawn_command(folder: &PodFolder, assignment: &Assignment) -> io::Result<Child> {
    let current_dir = folder.copy_of(&assignment.current_dir);
    std::fs::create_dir_all(&current_dir)?;
    let arguments = assignment
        .arguments
        .iter()
        .map(|argument| point_argument_to_copy(argument, &assignment.sent_paths, folder));

    let mut command = Command::new(std::env::current_exe()?);
    if let Some(list) = &assignment.image_list {
        command.env(
            LIST_VARIABLE,
            folder.copy_of(&assignment.current_dir.join(list)),
        );
    }
    command
        .args(arguments)
        .current_dir(current_dir)
        .env(FOLDER_VARIABLE, folder.path())
        .stdin(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
}

fn pid_of(child: &Child) -> Option<Pid> {
    let id = i32::try_from(child.id()?).ok()?;
    Some(Pid::from_raw(id))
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
        let _ = write_json(&folder.activity_file(), &line);

        last_lines.push_back(line);
        if last_lines.len() > KEPT_OUTPUT_LINES {
            last_lines.pop_front();
        }
    }
    Ok(last_lines.into())
}

/// Rewrites an argument `/PATH` or `NAME=/PATH` so that it names the pod's copy of that path, if the pod has a copy.
pub(super) fn point_argument_to_copy(
    argument: &str,
    sent_paths: &[PathBuf],
    folder: &PodFolder,
) -> String {
    if argument.starts_with('/') {
        // The path can also be a folder with sent files in it, such as a folder of workflows.
        let path = Path::new(argument);
        if sent_paths.iter().any(|sent| sent.starts_with(path)) {
            return folder.copy_of(path).display().to_string();
        }
    } else if let Some((name, below_root)) = argument.split_once("=/") {
        // The split has consumed the path's leading slash.
        let path = PathBuf::from(format!("/{below_root}"));
        if sent_paths.contains(&path) {
            return format!("{name}={}", folder.copy_of(&path).display());
        }
    }
    argument.to_owned()
}
