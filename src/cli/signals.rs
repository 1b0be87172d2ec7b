//! What every command needs: the engine, and a stop token that signals set.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{EnvironmentError, Exit, Failure, stderr};
use crate::engine::docker::DockerEngine;
use crate::engine::timeouts::{Deadline, SHORT, limited};
use crate::engine::{Engine, Runtime, RuntimeError};
use crate::sys::signal::{Caught, Handlers};
use crate::sys::stop::Stop;

/// Time limit for finding a cluster's nodes and connecting to their agents.
pub(super) const ATTACH: Duration = Duration::from_secs(10);

/// Connects to the engine. Every call has a time limit, also this one.
pub(super) async fn engine() -> Result<Arc<dyn Runtime>, RuntimeError> {
    let docker = limited(
        SHORT,
        "reach",
        "the container engine",
        DockerEngine::connect(),
    )
    .await?;
    Ok(Arc::new(Deadline::new(Arc::new(docker))))
}

/// The engine and its description.
pub(super) async fn reach() -> Result<(Arc<dyn Runtime>, Engine), RuntimeError> {
    let runtime = engine().await?;
    let about = runtime.engine().await?;
    Ok((runtime, about))
}

/// A stop token that the first and second signal set.
pub(super) struct Signals {
    pub(super) stop: Stop,
    caught: watch::Receiver<Option<Caught>>,
    /// Listens until this is dropped.
    _listener: JoinSet<()>,
}

impl Signals {
    pub(super) fn listen() -> Self {
        let stop = Stop::new();
        let (tx, caught) = watch::channel(None);
        let mut listener = JoinSet::new();
        match Handlers::install() {
            Ok(handlers) => drop(listener.spawn(handlers.listen(stop.clone(), tx))),
            Err(e) => stderr::say(&format!(
                "warning: cannot handle signals, so Ctrl-C will leave containers behind: {e}"
            )),
        }
        Self {
            stop,
            caught,
            _listener: listener,
        }
    }

    /// The engine and its description, unless a signal arrives first.
    pub(super) async fn engine(&self) -> anyhow::Result<(Arc<dyn Runtime>, Engine)> {
        tokio::select! {
            biased;
            () = self.stop.soft.cancelled() => anyhow::bail!("cannot reach the container engine: stopped"),
            reached = reach() => Ok(reached?),
        }
    }

    /// The engine alone.
    pub(super) async fn runtime(&self) -> Result<Arc<dyn Runtime>, Failure> {
        Ok(self.end(self.engine().await)?.0)
    }

    /// Sets the exit code of a failure to the signal's if one arrived. After an abort, its reason is the only result.
    pub(super) fn end<T, E: Into<Failure>>(&self, done: Result<T, E>) -> Result<T, Failure> {
        let done = match self.stop.abort.reason() {
            Some(reason) => Err(EnvironmentError(reason.to_owned()).into()),
            None => done.map_err(Into::into),
        };
        done.map_err(|Failure(exit, text)| Failure(self.or(exit), text))
    }

    /// Whether the command was stopped because its environment is unusable.
    pub(super) fn is_aborted(&self) -> bool {
        self.stop.abort.reason().is_some()
    }

    /// The signal's exit code if one arrived, else that of an abort, else `exit`.
    pub(super) fn or(&self, exit: Exit) -> Exit {
        match self.caught() {
            Some(signal) => Exit::Signal(signal),
            None if self.is_aborted() => Exit::BadEnvironment,
            None => exit,
        }
    }

    /// The first signal.
    pub(super) fn caught(&self) -> Option<Caught> {
        *self.caught.borrow()
    }
}
