//! Processes that outlive the agent. They become children of the container's first process, and are found by name.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::num::TryFromIntError;
use std::path::Path;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use super::etcd_exit;
use super::file_error::FileError;
use super::process_group::{GroupCommand, ProcessError};
use super::procfs_reader::{Component, ProcFs};
use joinder_system::wait::{Attempt, WaitError, WaitOptions, wait};

/// Before it exits, etcd transfers its leadership, which may take some seconds.
const EXIT_TIMEOUT: Duration = Duration::from_secs(20);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A new process has its name within microseconds, on a busy machine within milliseconds.
const NAME_TIMEOUT: Duration = Duration::from_secs(10);
const NAME_POLL_INTERVAL: Duration = Duration::from_millis(1);

#[derive(Debug, Error)]
pub(super) enum DaemonError {
    #[error(transparent)]
    Start(#[from] ProcessError),
    #[error(transparent)]
    Log(#[from] FileError),
    #[error("{program} does not run")]
    NotRunning { program: String },
    #[error(transparent)]
    InvalidPid(#[from] TryFromIntError),
    #[error("{program}: {source}")]
    Signal { program: String, source: Errno },
    #[error(transparent)]
    Wait(#[from] WaitError),
}

/// Starts a process that outlives the agent, and appends its output to the file `log`. Returns once [`find`] can find it by
/// the name of its program.
pub(super) async fn start(
    argv: &[String],
    env: &BTreeMap<String, String>,
    log: &str,
) -> Result<(), DaemonError> {
    let mut command = GroupCommand::new(argv, env)?;
    let stdout = open_log(Path::new(log)).map_err(|source| FileError::new(log, source))?;
    let stderr = stdout
        .try_clone()
        .map_err(|source| FileError::new(log, source))?;

    // A new process inherits the name of the thread that starts it, and only gets its program's name a moment later.
    let inherited_name = name_of_this_thread();
    let child = command.spawn(stdout.into(), stderr.into())?;
    let pid = child.id();
    etcd_exit::supervise(child, log.to_owned());

    let options = WaitOptions::without_stop(NAME_TIMEOUT, NAME_POLL_INTERVAL);
    wait(format!("name of {}", command.program), &options, || async {
        check_renamed(pid, inherited_name.as_deref())
    })
    .await?;
    Ok(())
}

/// Checks whether a new process has got its own name, in place of the `inherited_name` of its parent. `pid` is `None`
/// once the process has been reaped, and `inherited_name` if it could not be read.
fn check_renamed(pid: Option<u32>, inherited_name: Option<&str>) -> Attempt<()> {
    let Some(current_name) = pid.and_then(|pid| read_name(&pid.to_string())) else {
        // The process has exited, so there is nothing to wait for.
        return Attempt::Done(());
    };

    if inherited_name == Some(current_name.as_str()) {
        Attempt::NotYet("it has that of its parent".into())
    } else {
        Attempt::Done(())
    }
}

fn open_log(path: &Path) -> io::Result<File> {
    if let Some(dir) = path.parent() {
        fs::create_dir_all(dir)?;
    }
    OpenOptions::new().create(true).append(true).open(path)
}

fn name_of_this_thread() -> Option<String> {
    read_name("thread-self")
}

/// Reads the name that the kernel has for a process. `process` is its folder in `/proc`, such as a PID. Returns `None`
/// if the process does not exist.
fn read_name(process: &str) -> Option<String> {
    fs::read_to_string(format!("/proc/{process}/comm")).ok()
}

/// Finds the oldest running process with this program name.
pub(super) fn find(program: &str) -> Result<Component, DaemonError> {
    let oldest = ProcFs::of_node().find_oldest(&[program]).pop();
    oldest.ok_or_else(|| DaemonError::NotRunning {
        program: program.to_owned(),
    })
}

/// Sends a signal to the oldest process with this program name, and waits until it has exited.
pub(super) async fn end(
    program: &str,
    signal: Signal,
    stop: &CancellationToken,
) -> Result<(), DaemonError> {
    let process = find(program)?;
    let pid = Pid::from_raw(i32::try_from(process.pid)?);
    kill(pid, signal).map_err(|source| DaemonError::Signal {
        program: program.to_owned(),
        source,
    })?;

    let proc = ProcFs::of_node();
    let options = WaitOptions {
        limit: EXIT_TIMEOUT,
        interval: EXIT_POLL_INTERVAL,
        stop: stop.clone(),
    };
    wait(format!("end of {program}"), &options, || async {
        if proc.is_running(&process) {
            Attempt::NotYet("it still runs".into())
        } else {
            Attempt::Done(())
        }
    })
    .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_process_is_started_found_and_ended() {
        let dir = tempfile::tempdir().expect("a folder");
        // a name that no other process has
        let name = format!("jd{}", std::process::id());
        let program = dir.path().join(&name);
        std::os::unix::fs::symlink("/bin/sleep", &program).expect("linked");
        let argv = [program.display().to_string(), "100".into()];
        let log = dir.path().join("logs/x.log").display().to_string();

        let error = find(&name).expect_err("not started yet");
        assert_eq!(error.to_string(), format!("{name} does not run"));

        // many times: a process that is found too late is rare
        for round in 0..200 {
            start(&argv, &BTreeMap::new(), &log).await.expect("started");
            assert!(find(&name).is_ok(), "round {round}");
            end(&name, Signal::SIGKILL, &CancellationToken::new())
                .await
                .expect("ended");
            assert!(find(&name).is_err());
        }

        let error = start(&["/no/such/program".into()], &BTreeMap::new(), &log)
            .await
            .expect_err("it does not exist");
        assert!(
            error
                .to_string()
                .starts_with("cannot start /no/such/program"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn output_is_appended_to_the_log() {
        let dir = tempfile::tempdir().expect("a folder");
        let log = dir.path().join("x.log").display().to_string();
        fs::write(&log, "before\n").expect("written");

        let argv = ["sh", "-c", "echo $WORD; echo err >&2"].map(str::to_owned);
        let env = BTreeMap::from([("WORD".into(), "out".into())]);
        start(&argv, &env, &log).await.expect("started");

        let options = WaitOptions::without_stop(Duration::from_secs(20), Duration::from_millis(10));
        let text = wait("both lines", &options, || async {
            match fs::read_to_string(&log).expect("it exists") {
                text if text.ends_with("err\n") => Attempt::Done(text),
                text => Attempt::NotYet(text),
            }
        });
        assert_eq!(text.await.expect("in time"), "before\nout\nerr\n");
    }
}
