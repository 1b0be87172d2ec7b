//! Lets signals stop a command, and decide its exit code.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;

use super::connect::connect_engine;
use super::{EnvironmentError, Exit, Failure, stderr};
use crate::engine::ContainerEngine;
use crate::runner::ConnectedEngine;
use crate::sys::signal::{CaughtSignal, SignalHandlers};
use crate::sys::stop::Stop;

pub(super) struct Signals {
    /// The first and the second signal request its two levels.
    pub(super) stop: Stop,
    first_signal: watch::Receiver<Option<CaughtSignal>>,
    /// Listens until this is dropped.
    _listener: JoinSet<()>,
}

impl Signals {
    pub(super) fn listen() -> Self {
        let stop = Stop::new();
        let (sender, first_signal) = watch::channel(None);

        let mut listener = JoinSet::new();
        match SignalHandlers::install() {
            Ok(handlers) => {
                listener.spawn(handlers.listen(stop.clone(), sender));
            }
            Err(error) => stderr::warn(format!(
                "cannot handle signals, so Ctrl-C will leave containers behind: {error}"
            )),
        }
        Self {
            stop,
            first_signal,
            _listener: listener,
        }
    }

    /// Connects to the engine, unless a signal arrives first.
    pub(super) async fn connect_engine(&self) -> anyhow::Result<ConnectedEngine> {
        tokio::select! {
            biased;
            () = self.stop.soft.cancelled() => anyhow::bail!("cannot reach the container engine: stopped"),
            engine = connect_engine() => Ok(engine?),
        }
    }

    /// Like [`Self::connect_engine`], with [`Self::apply_to_result`] applied.
    pub(super) async fn connect_runtime(&self) -> Result<Arc<dyn ContainerEngine>, Failure> {
        let engine = self.apply_to_result(self.connect_engine().await)?;
        Ok(engine.runtime)
    }

    /// Sets the exit code of a failure to the signal's if one arrived. After an abort, its reason is the only result.
    pub(super) fn apply_to_result<T, E: Into<Failure>>(
        &self,
        result: Result<T, E>,
    ) -> Result<T, Failure> {
        let mut failure: Failure = match (self.stop.abort.reason(), result) {
            (Some(reason), _) => EnvironmentError(reason.to_owned()).into(),
            (None, Err(error)) => error.into(),
            (None, Ok(value)) => return Ok(value),
        };

        failure.exit = self.apply_to_exit(failure.exit);
        Err(failure)
    }

    /// The signal's exit code if one arrived, else that of an abort, else `exit`.
    pub(super) fn apply_to_exit(&self, exit: Exit) -> Exit {
        let signal = *self.first_signal.borrow();
        match signal {
            Some(signal) => Exit::Signal(signal),
            None if self.is_aborted() => Exit::BadEnvironment,
            None => exit,
        }
    }

    /// Whether the command was stopped because its environment is unusable.
    pub(super) fn is_aborted(&self) -> bool {
        self.stop.abort.reason().is_some()
    }
}
