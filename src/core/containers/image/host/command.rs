//! Runs programs on this machine. They end with joinder, and on a stop.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::platform::is_installed;
use crate::engine::api::last_lines;
use crate::image::error::ImageError;
use joinder_system::process::{self, Pipe, ProcessExit, Program};
use joinder_system::shell;
use joinder_system::stop::Stop;

/// Time between TERM and KILL.
const KILL_GRACE_PERIOD: Duration = Duration::from_secs(5);
/// Number of lines of a failed program's output in the error.
const ERROR_OUTPUT_LINES: usize = 20;
/// Longer arguments are shortened in errors.
const MAX_ARGUMENT_CHARS: usize = 60;

/// The wrapper that kills a program if joinder is killed.
const DIE_WITH_PARENT: [&str; 4] = ["setpriv", "--pdeathsig", "KILL", "--"];
const NEW_NAMESPACES: [&str; 6] = [
    "unshare",
    "--mount",
    "--pid",
    "--fork",
    "--kill-child",
    "--",
];

#[derive(Clone, Debug)]
pub(crate) struct HostCommand {
    /// Its purpose, as a verb phrase for errors.
    action: String,
    argv: Vec<String>,
    working_dir: Option<PathBuf>,
    env: Vec<(String, String)>,
    is_isolated: bool,
}

impl HostCommand {
    pub(crate) fn new(action: impl Into<String>, argv: &[&str]) -> Self {
        Self {
            action: action.into(),
            argv: argv.iter().copied().map(str::to_owned).collect(),
            working_dir: None,
            env: Vec::new(),
            is_isolated: false,
        }
    }

    pub(crate) fn args(mut self, args: &[&str]) -> Self {
        self.argv.extend(args.iter().copied().map(str::to_owned));
        self
    }

    pub(crate) fn working_dir(mut self, dir: &Path) -> Self {
        self.working_dir = Some(dir.to_owned());
        self
    }

    /// Sets an environment variable, in addition to the inherited ones. If a name is set twice, the last value is
    /// used.
    pub(crate) fn env(mut self, name: &str, value: &str) -> Self {
        self.env.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Makes the command run in its own mount and process namespaces, so that its mounts and child processes end with
    /// it, even if joinder is killed.
    pub(crate) fn isolated(mut self) -> Self {
        self.is_isolated = true;
        self
    }

    /// Runs the command to its end, and returns its standard output. If it fails, the error has the last lines of its
    /// output.
    pub(crate) async fn run(self, stop: &Stop) -> Result<String, ImageError> {
        let mut output = Output::default();
        let program = self.to_program();
        let result = process::run(
            &program,
            KILL_GRACE_PERIOD,
            stop,
            |pipe, text, line_continues| {
                output.push(pipe, &text, line_continues);
            },
        )
        .await;

        let status = match result.exit {
            ProcessExit::Exited(0) => return Ok(output.stdout),
            ProcessExit::Stopped => return Err(ImageError::stopped(self.action)),
            ProcessExit::Exited(code) => format!("exit status: {code}"),
            other => other.to_string(),
        };
        Err(ImageError::Command {
            command: self.display_command_line(),
            action: self.action,
            status,
            output: output.last_error_lines(),
        })
    }

    /// Converts the command into a program to run. It is wrapped in `setpriv`, if that is installed, so that it is
    /// killed when joinder is. An isolated command is also wrapped in `unshare`, so that its mounts and child processes
    /// end with it.
    fn to_program(&self) -> Program {
        let mut argv = Vec::new();
        if is_installed("setpriv") {
            argv.extend(DIE_WITH_PARENT.map(str::to_owned));
        }
        if self.is_isolated {
            argv.extend(NEW_NAMESPACES.map(str::to_owned));
        }
        argv.extend_from_slice(&self.argv);

        Program {
            program: argv.remove(0),
            args: argv,
            dir: self.working_dir.clone(),
            env: self.env.clone(),
            merge_streams: false,
        }
    }

    fn display_command_line(&self) -> String {
        let argv: Vec<String> = self.argv.iter().map(|arg| shorten_argument(arg)).collect();
        shell::command_line(&argv)
    }
}

/// Cuts a long argument of a command down to [`MAX_ARGUMENT_CHARS`], so that an error that shows the command stays
/// readable.
fn shorten_argument(argument: &str) -> String {
    const ELLIPSIS: &str = "...";
    if argument.chars().count() <= MAX_ARGUMENT_CHARS {
        return argument.to_owned();
    }

    let start: String = argument
        .chars()
        .take(MAX_ARGUMENT_CHARS - ELLIPSIS.len())
        .collect();
    start + ELLIPSIS
}

#[derive(Default)]
struct Output {
    stdout: String,
    stderr: String,
}

impl Output {
    /// Appends a line to the text of its stream. `line_continues` means that `text` is only a piece of a long line, so
    /// that no newline follows.
    fn push(&mut self, pipe: Pipe, text: &str, line_continues: bool) {
        let buffer = if pipe == Pipe::Out {
            &mut self.stdout
        } else {
            &mut self.stderr
        };
        buffer.push_str(text);
        if !line_continues {
            buffer.push('\n');
        }
    }

    /// Returns the last lines of standard error, or of standard output if standard error is empty. debootstrap and Go
    /// may write their errors to either stream.
    fn last_error_lines(&self) -> String {
        let text = if self.stderr.trim().is_empty() {
            &self.stdout
        } else {
            &self.stderr
        };
        last_lines(text.trim_end(), ERROR_OUTPUT_LINES)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tokio::time::sleep;

    use super::*;

    const POLL_INTERVAL: Duration = Duration::from_millis(10);

    #[tokio::test]
    async fn an_error_has_the_command_its_status_and_its_output() {
        let script = "echo out; echo no space left on device >&2; exit 3";
        let command = HostCommand::new("try a thing", &["sh", "-c", script]);

        let error = command.run(&Stop::new()).await.unwrap_err().to_string();

        for part in [
            "try a thing",
            "`sh -c",
            "exit status: 3",
            "no space left on device",
            "hint: the disk is full",
        ] {
            assert!(error.contains(part), "{error}");
        }
    }

    fn has_ended(pid: i32) -> bool {
        match fs::read_to_string(format!("/proc/{pid}/stat")) {
            Ok(stat) => stat.contains(") Z "),
            Err(_) => true,
        }
    }

    #[tokio::test]
    async fn a_stop_ends_the_process_group() {
        let stop = Stop::new();
        let dir = tempfile::tempdir().unwrap();
        let pid_file = dir.path().join("pid");
        let script = format!("sleep 300 & echo $! > {}; wait", pid_file.display());
        let command = HostCommand::new("sleep", &["sh", "-c", &script]);

        let stop_once_started = async {
            while fs::read_to_string(&pid_file).unwrap_or_default().is_empty() {
                sleep(POLL_INTERVAL).await;
            }
            stop.soft.cancel();
        };
        let (result, ()) = tokio::join!(command.run(&stop), stop_once_started);
        assert!(result.unwrap_err().is_stop());

        // on a busy machine, a signal may take effect later
        let pid = fs::read_to_string(&pid_file)
            .unwrap()
            .trim()
            .parse()
            .unwrap();
        for _ in 0..500 {
            if has_ended(pid) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
        panic!("process {pid} outlived its group");
    }
}
