//! Lets signals stop a command, and decide its exit code.

use std::sync::{Arc, Mutex};

use tokio::sync::watch;
use tokio::task::JoinSet;

use super::connect::connect_engine;
use super::exit::{CommandResult, EnvironmentError, Exit, Failure};
use joinder_containers::engine::ContainerEngine;
use joinder_run::runner::ConnectedEngine;
use joinder_system::lock;
use joinder_system::signal::{CaughtSignal, SignalHandlers};
use joinder_system::stop::Stop;

pub struct Signals {
    /// The first signal cancels `soft`, which ends the work. The second cancels `hard`, which ends the clean-up too.
    pub stop: Stop,
    first_signal: watch::Sender<Option<CaughtSignal>>,
    /// Listens until this is dropped.
    listener: Mutex<JoinSet<()>>,
}

impl Signals {
    /// Starts handling SIGINT and SIGTERM in the background: the first one asks the command to stop and clean up, the second one
    /// ends the clean-up too.
    pub fn listen() -> Self {
        let signals = Self::without_listening();
        signals.start_listening();
        signals
    }

    /// Signals keep their usual effect until [`Self::start_listening`].
    pub fn without_listening() -> Self {
        Self {
            stop: Stop::new(),
            first_signal: watch::Sender::new(None),
            listener: Mutex::default(),
        }
    }

    pub fn start_listening(&self) {
        match SignalHandlers::install() {
            Ok(handlers) => {
                let listen = handlers.listen(self.stop.clone(), self.first_signal.clone());
                lock(&self.listener).spawn(listen);
            }
            // Ctrl-C would leave containers behind.
            Err(error) => (self.stop.abort)
                .request(&EnvironmentError(format!("cannot handle signals: {error}"))),
        }
    }

    /// Fails if the command was aborted, which means that the environment has turned out to be unusable.
    pub fn check_not_aborted(&self) -> Result<(), Failure> {
        if let Some(abort_reason) = self.stop.abort.reason() {
            let error = EnvironmentError(abort_reason.to_owned());
            return Err(self.override_failure_exit(error.into()));
        }
        Ok(())
    }

    /// Passes on the result of a command's work. After a signal, an error gets the signal's exit code. After an abort,
    /// this fails even if the work has succeeded.
    pub fn set_exit_code_on_error<T, E: Into<Failure>>(
        &self,
        result: Result<T, E>,
    ) -> Result<T, Failure> {
        self.check_not_aborted()?;
        result.map_err(|error| self.override_failure_exit(error.into()))
    }

    fn override_failure_exit(&self, failure: Failure) -> Failure {
        match self.exit_code_of_stop() {
            Some(exit) => Failure::new(exit, failure.message),
            None => failure,
        }
    }

    /// Returns `exit`, unless the command was interrupted: then the exit code of the signal, or that for an unusable environment.
    pub fn exit_code_or(&self, exit: Exit) -> Exit {
        self.exit_code_of_stop().unwrap_or(exit)
    }

    fn exit_code_of_stop(&self) -> Option<Exit> {
        let signal = *self.first_signal.borrow();
        let abort = self.stop.abort.reason().map(|_| Exit::BadEnvironment);
        signal.map(Exit::Signal).or(abort)
    }

    /// Turns the result of a command's work into the command's result. After a signal or an abort, the exit code tells
    /// of that, whether the work has succeeded or not.
    pub fn finish_command<E: Into<Failure>>(&self, result: Result<Exit, E>) -> CommandResult {
        let exit = self.set_exit_code_on_error(result)?;
        Ok(self.exit_code_or(exit))
    }
}

/// Connects to the container engine, unless a signal arrives first.
pub async fn connect_engine_unless_stopped(signals: &Signals) -> anyhow::Result<ConnectedEngine> {
    tokio::select! {
        biased;
        () = signals.stop.soft.cancelled() => anyhow::bail!("cannot reach the container engine: stopped"),
        engine = connect_engine() => Ok(engine?),
    }
}

/// Returns a connected client of the container engine. If a signal arrives first, fails with the signal's exit code.
pub async fn open_engine_client(signals: &Signals) -> Result<Arc<dyn ContainerEngine>, Failure> {
    let result = connect_engine_unless_stopped(signals).await;
    let engine = signals.set_exit_code_on_error(result)?;
    Ok(engine.runtime)
}
