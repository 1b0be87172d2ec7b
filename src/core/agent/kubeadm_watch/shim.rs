//! Stands between kubeadm and its caller, who gets kubeadm's streams, signals and exit status. It never waits for the host.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, PipeReader, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::sync::Mutex;
use std::thread;

use nix::sys::signal::{SigSet, Signal, kill, raise};
use nix::unistd::Pid;

use super::added_flag::AddedFlag;
use super::config_input::ConfigInput;
use super::report::{KubeadmCommand, SOCKET, ShimReport, UNTOUCHED_MARKER, UNWATCHED_VARIABLE};
use super::verbose_lines::VerboseLineFilter;
use super::wrapped_files::{SHIM_SUBCOMMAND, is_any_kubeadm_wrapped};
use crate::PROGRAM_PATH;
use crate::proxy::enter_kubeadm_cgroup_if_proxied;
use joinder_system::clock::Stamp;
use joinder_system::process::{LineSplitter, Pipe};
use joinder_system::signal::{FORWARDED_SIGNALS, SIGNAL_EXIT_BASE};
use joinder_system::{env, lock};

/// Only the image for installers has this file.
pub const INSTALLER_IMAGE_MARKER: &str = "/kind/machine/boot";

const CHUNK_BYTES: usize = 16 << 10;

/// Lets a watch that has not wrapped kubeadm record a command that an agent is about to start.
pub(crate) fn through_shim_if_watched(argv: Vec<String>) -> Vec<String> {
    let is_kubeadm = argv.first().is_some_and(|program| program == "kubeadm");
    if !is_kubeadm || !Path::new(SOCKET).exists() || is_any_kubeadm_wrapped() {
        return argv;
    }
    let shim = [PROGRAM_PATH, SHIM_SUBCOMMAND].map(str::to_owned);
    shim.into_iter().chain(argv).collect()
}

/// Runs the `real` kubeadm, and returns its exit code. If the node is not being watched, this process becomes kubeadm.
pub fn run_shim(real: &OsStr, args: &[OsString]) -> io::Result<u8> {
    let Some(agent) = AgentConnection::open() else {
        return Err(Command::new(real).args(args).exec());
    };

    enter_kubeadm_cgroup_if_proxied();
    let status = run_and_report(real, args, &agent)?;
    Ok(end_like(status))
}

fn run_and_report(
    real: &OsStr,
    args: &[OsString],
    agent: &AgentConnection,
) -> io::Result<ExitStatus> {
    let original = describe_command(args);
    let config = ConfigInput::read(&original)?;
    let added_flags = if Path::new(UNTOUCHED_MARKER).exists() {
        Vec::new()
    } else {
        choose_flags(&original, &config)
    };
    let args = with_flags(args, added_flags.iter().map(|flag| flag.to_argument()));

    let has_added_verbosity = added_flags.contains(&AddedFlag::Verbosity);

    let time = Stamp::now();
    let mut command = Command::new(real);
    command.args(with_flags(&args, config.replay_flag()));
    let streams = intercept_output(&mut command)?;
    // `real` may be a link or a script that leads to another wrapped kubeadm.
    let mut kubeadm = command.env(UNWATCHED_VARIABLE, "1").spawn()?;
    // It holds the pipes' other ends.
    drop(command);

    let pid = kubeadm.id();
    forward_signals(Pid::from_raw(pid.cast_signed()))?;
    let _config_pipe = config.hand_to_kubeadm(pid);
    agent.send(&ShimReport::Started {
        pid,
        time,
        command: describe_command(&args),
        added_flags,
    });
    thread::scope(|scope| {
        for stream in streams {
            scope.spawn(|| stream.forward(agent, has_added_verbosity));
        }
    });

    let status = kubeadm.wait()?;
    agent.send(&ShimReport::Exited {
        code: status.code(),
    });
    Ok(status)
}

fn describe_command(args: &[OsString]) -> KubeadmCommand {
    let mut argv = vec!["kubeadm".to_owned()];
    argv.extend(args.iter().map(|arg| arg.to_string_lossy().into_owned()));
    // JSON cannot hold a path that is not UTF-8.
    let dir = std::env::current_dir()
        .unwrap_or_default()
        .display()
        .to_string();
    KubeadmCommand {
        argv,
        dir: dir.into(),
    }
}

fn choose_flags(command: &KubeadmCommand, config: &ConfigInput) -> Vec<AddedFlag> {
    let mut flags = vec![AddedFlag::Verbosity];
    if Path::new(INSTALLER_IMAGE_MARKER).exists() {
        flags.push(AddedFlag::IgnoredKernelChecks);
    }
    flags.retain(|flag| flag.is_needed(&command.args(), config.contents()));
    flags
}

fn with_flags(args: &[OsString], flags: impl IntoIterator<Item = String>) -> Vec<OsString> {
    let mut end_of_flags = args
        .iter()
        .position(|arg| arg == "--")
        .unwrap_or(args.len());
    // A last flag that lacks its value would take the added one for it.
    let last = args[..end_of_flags].last().and_then(|arg| arg.to_str());
    if last.is_some_and(|arg| arg.starts_with("--") && !arg.contains('=')) {
        end_of_flags -= 1;
    }

    let mut args = args.to_vec();
    args.splice(
        end_of_flags..end_of_flags,
        flags.into_iter().map(OsString::from),
    );
    args
}

/// Must be called after kubeadm has started, which would inherit the blocked signals, and before any other thread.
fn forward_signals(kubeadm: Pid) -> io::Result<()> {
    // SIGKILL cannot be forwarded; the agent makes up for that.
    let signals = SigSet::from_iter(FORWARDED_SIGNALS);
    signals.thread_block()?;
    thread::spawn(move || {
        while let Ok(signal) = signals.wait() {
            let _ = kill(kubeadm, signal);
        }
    });
    Ok(())
}

/// Ends this process by the signal that has ended kubeadm, or else returns the code to exit with.
fn end_like(status: ExitStatus) -> u8 {
    let signal_number = status.signal().unwrap_or(0);
    if let Ok(signal) = Signal::try_from(signal_number) {
        let _ = SigSet::from(signal).thread_unblock();
        let _ = raise(signal);
    }

    let code = status.code().unwrap_or(SIGNAL_EXIT_BASE + signal_number);
    u8::try_from(code).unwrap_or(u8::MAX)
}

struct AgentConnection(Mutex<UnixStream>);

impl AgentConnection {
    fn open() -> Option<Self> {
        if env::is_enabled(UNWATCHED_VARIABLE) {
            return None;
        }
        Some(Self(Mutex::new(UnixStream::connect(SOCKET).ok()?)))
    }

    /// kubeadm goes on if the agent has stopped listening.
    fn send(&self, report: &ShimReport) {
        if let Ok(line) = serde_json::to_string(report) {
            let _ = lock(&self.0).write_all((line + "\n").as_bytes());
        }
    }
}

struct OutputStream {
    pipe: Pipe,
    from_kubeadm: PipeReader,
    to_caller: File,
}

/// If the caller has one file for both streams, as with `2>&1`, kubeadm gets one pipe, so that its lines keep their order.
fn intercept_output(command: &mut Command) -> io::Result<Vec<OutputStream>> {
    let stdout = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let stderr = File::from(io::stderr().as_fd().try_clone_to_owned()?);
    let is_one_file = identify_file(&stdout)? == identify_file(&stderr)?;

    let (from_kubeadm, writer) = io::pipe()?;
    command.stdout(writer.try_clone()?).stderr(writer);
    let mut streams = vec![OutputStream {
        pipe: Pipe::Err,
        from_kubeadm,
        to_caller: stderr,
    }];

    if !is_one_file {
        let (from_kubeadm, writer) = io::pipe()?;
        command.stdout(writer);
        streams.push(OutputStream {
            pipe: Pipe::Out,
            from_kubeadm,
            to_caller: stdout,
        });
    }
    Ok(streams)
}

/// Its device and its inode.
fn identify_file(file: &File) -> io::Result<(u64, u64)> {
    let metadata = file.metadata()?;
    Ok((metadata.dev(), metadata.ino()))
}

impl OutputStream {
    /// Passes the bytes on at once, since a prompt has no newline. If the caller closes its end, kubeadm's pipe breaks too.
    fn forward(mut self, agent: &AgentConnection, has_added_verbosity: bool) {
        let pipe = self.pipe;
        let report_line = |text, continues| {
            agent.send(&ShimReport::Line {
                pipe,
                time: Stamp::now(),
                text,
                continues,
            });
        };
        let mut lines = LineSplitter::default();
        let mut filter =
            (has_added_verbosity && pipe == Pipe::Err).then(VerboseLineFilter::default);
        let mut buffer = vec![0; CHUNK_BYTES];

        while let Ok(length @ 1..) = self.from_kubeadm.read(&mut buffer) {
            let chunk = &buffer[..length];
            lines.feed(chunk, report_line);
            let filtered = filter.as_mut().map(|filter| filter.apply(chunk));
            if self
                .to_caller
                .write_all(filtered.as_deref().unwrap_or(chunk))
                .is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
            {
                break;
            }
        }
        lines.flush(report_line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_added_flag_does_not_become_a_missing_value() {
        let args = with_flags(&["init".into(), "--config".into()], ["--v=5".to_owned()]);
        assert_eq!(args, ["init", "--v=5", "--config"]);
    }
}
