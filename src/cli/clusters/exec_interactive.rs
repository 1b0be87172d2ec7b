//! `joinder exec -it`: connects standard input, or the whole terminal, to a command in a container.

use std::collections::BTreeMap;
use std::io::stdin;
use std::sync::Arc;

use anyhow::Context;
use console::Term;
use futures_util::StreamExt;
use nix::sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr};
use tokio::io::{AsyncWrite, AsyncWriteExt, copy};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinSet;

use super::exec_args::ExecArgs;
use joinder_containers::engine::docker::{DockerEngine, TerminalSize};
use joinder_containers::engine::timeouts::{QUERY_TIMEOUT, call_with_timeout};
use joinder_containers::engine::{
    ContainerEngine, EngineError, Exec, ExecOutputStream, OutputChunk,
};
use joinder_frontend::{OutputError, stdout};
use joinder_system::stop::Stop;

/// Stands in for the exit code of a command if no valid one is reported.
pub(crate) const UNKNOWN_EXIT_CODE: u8 = 1;

/// Makes the terminal pass every key on, such as Ctrl-C, until this is dropped.
struct RawMode {
    original_settings: Termios,
}

impl RawMode {
    fn enable(original_settings: Termios) -> nix::Result<Self> {
        let mut raw_settings = original_settings.clone();
        cfmakeraw(&mut raw_settings);
        tcsetattr(stdin(), SetArg::TCSANOW, &raw_settings)?;
        Ok(Self { original_settings })
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        let _ = tcsetattr(stdin(), SetArg::TCSANOW, &self.original_settings);
    }
}

/// Runs the command in a container with joinder's standard input, as `docker exec -i` does, and returns its exit code. With
/// `--tty`, the local terminal is in raw mode meanwhile, and changes of its size are passed on.
pub(crate) async fn run_interactively(
    container: &str,
    args: &ExecArgs,
    env: BTreeMap<String, String>,
    stop: &Stop,
) -> anyhow::Result<u8> {
    let terminal_settings = if args.tty {
        Some(tcgetattr(stdin()).context("-t needs a terminal; for a pipe or a file, use only -i")?)
    } else {
        None
    };

    let engine = Arc::new(DockerEngine::connect().await?);
    let Exec { id, input, output } = start_command(&engine, container, args, env).await?;

    let _raw_mode = match terminal_settings {
        Some(settings) => Some(RawMode::enable(settings)?),
        None => None,
    };
    let mut background_tasks = JoinSet::new();
    background_tasks.spawn(forward_input(input));
    if args.tty {
        let resizes = signal(SignalKind::window_change())?;
        background_tasks.spawn(forward_terminal_size(engine.clone(), id.clone(), resizes));
    }
    forward_output(engine.as_ref(), &id, output, container, stop).await
}

async fn start_command(
    engine: &DockerEngine,
    container: &str,
    args: &ExecArgs,
    env: BTreeMap<String, String>,
) -> Result<Exec, EngineError> {
    let env_assignments = env
        .into_iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    let starting = engine.start_exec(container, &args.command, env_assignments, args.tty);
    call_with_timeout(
        QUERY_TIMEOUT,
        "run a command in container",
        container,
        starting,
    )
    .await
}

async fn forward_input(mut input: impl AsyncWrite + Unpin) {
    let _ = copy(&mut tokio::io::stdin(), &mut input).await;
    // Closing the input lets the command see the end of a pipe or a file.
    let _ = input.shutdown().await;
}

/// Gives the command's terminal the size of the local one, now and after each resize. Runs until its task is aborted.
async fn forward_terminal_size(engine: Arc<DockerEngine>, exec_id: String, mut resizes: Signal) {
    loop {
        let (rows, columns) = Term::stdout().size();
        // This fails once the command has ended, which does not matter.
        let _ = engine
            .resize_terminal(&exec_id, TerminalSize { rows, columns })
            .await;
        resizes.recv().await;
    }
}

/// Passes on the output of a command that the engine runs, and returns its exit code.
pub(crate) async fn forward_output(
    runtime: &dyn ContainerEngine,
    exec_id: &str,
    mut output: ExecOutputStream,
    container: &str,
    stop: &Stop,
) -> anyhow::Result<u8> {
    loop {
        let chunk = tokio::select! {
            chunk = output.next() => chunk,
            () = stop.soft.cancelled() => anyhow::bail!("stopped, but the command in {container} continues"),
        };
        let Some(chunk) = chunk else { break };
        let OutputChunk { pipe, bytes } = chunk?;
        stdout::forward(pipe, &bytes).map_err(OutputError)?;
    }

    match runtime.exec_exit_code(exec_id).await? {
        Some(code) => Ok(u8::try_from(code).unwrap_or(UNKNOWN_EXIT_CODE)),
        None => Ok(UNKNOWN_EXIT_CODE),
    }
}
