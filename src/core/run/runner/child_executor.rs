//! Runs each case in a process of its own, so that a crash costs one result and not a command of many hours.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use async_trait::async_trait;

use super::executor::{Executor, OnEvent};
use super::run_spec::RunSpec;
use joinder_model::event::Event;
use joinder_model::record::read_events;
use joinder_system::process::{self, ProcessExit, Program};
use joinder_system::stop::Stop;

/// Time for a run to remove its cluster after a signal.
const GRACE_PERIOD: Duration = Duration::from_mins(3);

/// The output of each process goes to [`log_path`]. Its events are passed on when it has ended.
pub struct ChildExecutor<'a> {
    pub ledger: PathBuf,
    pub stop: &'a Stop,
}

#[async_trait(?Send)]
impl Executor for ChildExecutor<'_> {
    async fn execute(
        &self,
        spec: &RunSpec,
        artifacts: &Path,
        on_event: OnEvent<'_>,
    ) -> anyhow::Result<()> {
        let program = self.program_for(spec, artifacts)?;
        let exit = self.run_with_log(&program, &log_path(artifacts)).await?;

        let mut has_finished = false;
        let record = read_events(artifacts, |entry| {
            has_finished |= matches!(entry.event, Event::CaseFinished { .. });
            // No task is left to end.
            let _ = on_event(entry);
        });
        ensure!(record.is_ok() && has_finished, "{exit}");
        Ok(())
    }
}

impl ChildExecutor<'_> {
    fn program_for(&self, spec: &RunSpec, artifacts: &Path) -> anyhow::Result<Program> {
        let joinder = std::env::current_exe().context("cannot find joinder's own binary")?;
        let mut args = spec.arguments();
        args.extend([
            "--artifacts".to_owned(),
            artifacts.display().to_string(),
            "--ledger".to_owned(),
            self.ledger.display().to_string(),
        ]);
        Ok(Program {
            program: joinder.display().to_string(),
            args,
            merge_streams: true,
            ..Program::default()
        })
    }

    async fn run_with_log(&self, program: &Program, path: &Path) -> anyhow::Result<ProcessExit> {
        // An earlier attempt that left no result has the same path.
        let log = File::options().create(true).append(true).open(path);
        let mut log = log.with_context(|| format!("cannot write {}", path.display()))?;

        let result = process::run(
            program,
            GRACE_PERIOD,
            self.stop,
            |_pipe, text, line_continues| {
                // A long line arrives in several pieces.
                let line_end = if line_continues { "" } else { "\n" };
                let _ = write!(log, "{text}{line_end}");
            },
        )
        .await;
        Ok(result.exit)
    }
}

pub fn log_path(artifacts: &Path) -> PathBuf {
    artifacts.with_added_extension("log")
}
