//! `joinder exec -it`: connects standard input, or the whole terminal, to a command in a container.

use std::collections::BTreeMap;
use std::io::stdin;
use std::sync::Arc;

use anyhow::Context;
use console::Term;
use futures_util::StreamExt;
use nix::sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr};
use tokio::io::{AsyncWriteExt, copy};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;

use super::args::ExecArgs;
use super::{OutputError, stdout};
use crate::agent::Pipe;
use crate::engine::docker::DockerEngine;
use crate::engine::timeouts::{SHORT, limited};
use crate::engine::{Exec, Pieces, Runtime};
use crate::sys::stop::Stop;

/// A terminal that passes every key on, such as Ctrl-C, until this is dropped.
struct Raw(Termios);

impl Raw {
    fn set(before: Termios) -> nix::Result<Self> {
        let mut raw = before.clone();
        cfmakeraw(&mut raw);
        tcsetattr(stdin(), SetArg::TCSANOW, &raw)?;
        Ok(Self(before))
    }
}

impl Drop for Raw {
    fn drop(&mut self) {
        let _ = tcsetattr(stdin(), SetArg::TCSANOW, &self.0);
    }
}

/// Runs the command and returns its exit code.
pub(super) async fn connect(
    container: &str,
    args: &ExecArgs,
    env: BTreeMap<String, String>,
    stop: &Stop,
) -> anyhow::Result<u8> {
    let terminal = args
        .tty
        .then(|| tcgetattr(stdin()))
        .transpose()
        .context("-t needs a terminal; for a pipe or a file, use only -i")?;
    let engine = Arc::new(DockerEngine::connect().await?);
    let env = env
        .into_iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    let start = engine.start_exec(container, &args.command, env, args.tty);
    let Exec {
        id,
        mut input,
        output,
    } = limited(SHORT, "run a command in container", container, start).await?;
    let _raw = terminal.map(Raw::set).transpose()?;
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        // the command sees the end of a pipe or a file
        let _ = copy(&mut tokio::io::stdin(), &mut input).await;
        let _ = input.shutdown().await;
    });
    if args.tty {
        let (engine, id, mut resized) = (
            engine.clone(),
            id.clone(),
            signal(SignalKind::window_change())?,
        );
        tasks.spawn(async move {
            loop {
                // fails when the command has ended
                let _ = engine.resize(&id, Term::stdout().size()).await;
                resized.recv().await;
            }
        });
    }
    follow(engine.as_ref(), &id, output, container, stop).await
}

/// Passes on the output of a command that the engine runs, and returns its exit code.
pub(super) async fn follow(
    runtime: &dyn Runtime,
    id: &str,
    mut output: Pieces,
    name: &str,
    stop: &Stop,
) -> anyhow::Result<u8> {
    loop {
        let piece = tokio::select! {
            piece = output.next() => piece,
            () = stop.soft.cancelled() => anyhow::bail!("stopped, but the command in {name} continues"),
        };
        match piece.transpose()? {
            Some((pipe, bytes)) => {
                stdout::forward(pipe == Pipe::Err, &bytes).map_err(OutputError)?
            }
            None => break,
        }
    }
    Ok(runtime
        .exec_code(id)
        .await?
        .and_then(|code| u8::try_from(code).ok())
        .unwrap_or(1))
}
