//! Runs each case in this process, so that the caller can follow its events and end it early.

use std::path::{Path, PathBuf};

use async_trait::async_trait;
use tokio::sync::mpsc::UnboundedReceiver;

use super::case_setup::ConnectedEngine;
use super::executor::{Executor, OnEvent};
use super::frontend::Frontend;
use super::load_workflows::base_plan_options;
use super::options::{FolderLayout, RoundOptions, RunOptions};
use super::run::Run;
use super::run_spec::RunSpec;
use super::schedule::ScheduledCase;
use joinder_checks::judge::{InconclusivePolicy, ResultCode};
use joinder_model::event::EventRecord;
use joinder_model::state::Bus;
use joinder_report::DisplayOptions;
use joinder_system::clock::Stamp;
use joinder_system::random;
use joinder_system::stop::Stop;

/// The same for all runs, so that two searches do the same.
const DEFAULT_SEED: u64 = 1;

pub struct LocalExecutor<'a> {
    pub engine: &'a ConnectedEngine,
    pub frontend: &'a dyn Frontend,
    pub ledger: PathBuf,
    pub stop: &'a Stop,
    /// The exit code that a run's record ends with.
    pub exit_code: fn(ResultCode) -> u8,
}

#[async_trait(?Send)]
impl Executor for LocalExecutor<'_> {
    async fn execute(
        &self,
        spec: &RunSpec,
        folder: &Path,
        on_event: OnEvent<'_>,
    ) -> anyhow::Result<()> {
        let events = Bus::new();
        // A child token lets `on_event` stop this run without stopping the command.
        let stop = self.stop.child();

        let forwarding = forward_events(events.subscribe(), on_event, &stop);
        let execution = async {
            let result = self.run_and_record(spec, folder, &events, &stop).await;
            // Closing the bus ends `forward_events`.
            events.close();
            result
        };
        let (result, ()) = tokio::join!(execution, forwarding);
        result
    }
}

/// Passes each event to `on_event` until the bus is closed, and requests a soft stop if `on_event` returns `Break`.
async fn forward_events(
    mut events: UnboundedReceiver<EventRecord>,
    on_event: OnEvent<'_>,
    stop: &Stop,
) {
    while let Some(entry) = events.recv().await {
        if on_event(&entry).is_break() {
            stop.soft.cancel();
        }
    }
}

impl LocalExecutor<'_> {
    /// Runs the case, and completes its record even if the run could not be set up.
    async fn run_and_record(
        &self,
        spec: &RunSpec,
        folder: &Path,
        events: &Bus,
        stop: &Stop,
    ) -> anyhow::Result<()> {
        let started = Stamp::now();
        let run = Run {
            id: &random::run_id()?,
            options: &self.run_options(spec, folder),
            engine: Some(self.engine),
            events,
            stop,
            frontend: self.frontend,
            repeat_command: &|_case| spec.command(),
        };
        let cases = vec![ScheduledCase::single(
            spec.plan()?,
            spec.seed.unwrap_or(DEFAULT_SEED),
        )];
        // The future of a whole run is large, so it is boxed.
        let ended = Box::pin(run.execute(cases)).await?;

        // Errors are returned only after the run's record has got its last event, with the exit code and the duration.
        let code = match ended.setup_error {
            Some(_) => ResultCode::Inconclusive,
            None => ended.summary.code(InconclusivePolicy::Report),
        };
        let exit_code = (self.exit_code)(code);
        let duration = Stamp::now().since(started);
        // `finish` returns the error of writing the run's files, if there was one.
        let artifacts_error = ended.recording.finish(exit_code, duration).await;

        if let Some(error) = ended.setup_error {
            return Err(error);
        }
        if let Some(error) = artifacts_error {
            return Err(error.into());
        }
        Ok(())
    }

    /// Returns the options for a run that prints nothing, writes its files to `folder`, and removes its cluster
    /// afterwards.
    fn run_options(&self, spec: &RunSpec, folder: &Path) -> RunOptions {
        RunOptions {
            plan_options: base_plan_options(&spec.vars),
            cluster: spec.cluster.clone(),
            rounds: RoundOptions {
                ledger: Some(self.ledger.clone()),
                ..RoundOptions::default()
            },
            inconclusive: InconclusivePolicy::Report,
            artifacts: Some(folder.to_owned()),
            layout: FolderLayout::Joinder,
            retain: false,
            pauses: false,
            display: DisplayOptions::default(),
            is_quiet: true,
        }
    }
}
