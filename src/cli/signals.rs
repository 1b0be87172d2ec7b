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
    /// The first signal cancels `soft`, which ends the work. The second cancels `hard`, which ends the clean-up too.
    pub(super) stop: Stop,
    first_signal: watch::Receiver<Option<CaughtSignal>>,
    /// Listens until this is dropped.
    _listener: JoinSet<()>,
}

impl Signals {
    /// Starts handling SIGINT and SIGTERM in the background: the first one asks the command to stop and clean up, the second one
    /// ends the clean-up too.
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

    /// Connects to the engine, and returns its client. If a signal arrives first, fails with the signal's exit code.
    pub(super) async fn connect_runtime(&self) -> Result<Arc<dyn ContainerEngine>, Failure> {
        let engine = self.override_error_if_stopped(self.connect_engine().await)?;
        Ok(engine.runtime)
    }

    /// Fails if the command was aborted, which means that the environment has turned out to be unusable.
    pub(super) fn check_not_aborted(&self) -> Result<(), Failure> {
        if let Some(abort_reason) = self.stop.abort.reason() {
            let error = EnvironmentError(abort_reason.to_owned());
            return Err(self.override_failure_exit(error.into()));
        }
        Ok(())
    }

    /// Passes on the result of a command's work. After a signal, an error gets the signal's exit code. After an abort,
    /// this fails even if the work has succeeded.
    pub(super) fn override_error_if_stopped<T, E: Into<Failure>>(
        &self,
        result: Result<T, E>,
    ) -> Result<T, Failure> {
        self.check_not_aborted()?;
        result.map_err(|error| self.override_failure_exit(error.into()))
    }

    fn override_failure_exit(&self, failure: Failure) -> Failure {
        Failure {
            exit: self.override_exit_if_stopped(failure.exit),
            message: failure.message,
        }
    }

    /// Returns `exit`, unless the command was interrupted: then the exit code of the signal, or that for an unusable environment.
    pub(super) fn override_exit_if_stopped(&self, exit: Exit) -> Exit {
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
