//! Runs the tests of a comparison, each as a `joinder run` of its own.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::Instant;

use super::candidate::Side;
use super::comparison::Comparison;
use super::error::QualifyError;
use super::folder::{ComparisonFolder, RoundPaths};
use super::images::ImagePair;
use super::schedule::{Round, next_round_during};
use super::test_definition::Test;
use crate::pods::Outbox;
use crate::sys::clock::human_duration;
use crate::sys::process::{self, ProcessExit, Program};
use crate::sys::random;
use crate::sys::stop::Stop;

/// Time for a run to remove its cluster after a signal.
const GRACE_PERIOD: Duration = Duration::from_mins(3);

/// What all rounds of a comparison need.
pub(crate) struct RoundRunner<'a> {
    pub(crate) images: &'a ImagePair,
    pub(crate) folder: &'a ComparisonFolder,
    pub(crate) stop: &'a Stop,
    pub(crate) show_message: &'a dyn Fn(&str),
    /// One for each round that may run at the same time.
    pub(crate) cluster_names: Vec<String>,
    /// Gets each round, if this process is a part of a Job.
    pub(crate) outbox: Option<&'a Outbox>,
    /// When the command began, which is before it got the images.
    pub(crate) started: Instant,
}

/// One test with one version, in a child process that appends its result to the ledger.
struct StartedRound {
    round: Round,
    cluster_name: String,
    /// How many rounds of that test and version the ledger had before.
    earlier_rounds: usize,
    paths: RoundPaths,
    program: Program,
}

impl RoundRunner<'_> {
    /// Runs the rounds that the comparison still lacks. It ends when none is missing, the time `budget` is used up, or a stop is requested.
    pub(crate) async fn run_missing_rounds(
        &self,
        comparison: &mut Comparison,
        budget: Duration,
    ) -> Result<(), QualifyError> {
        let mut free_names: Vec<String> = self.cluster_names.iter().rev().cloned().collect();
        let mut processes = FuturesUnordered::new();
        let mut running = Vec::new();
        // A round that has left no result is not tried again.
        let mut without_result = Vec::new();

        loop {
            while self.started.elapsed() < budget
                && !self.stop.soft.is_cancelled()
                && let Some(round) = next_round_during(comparison, &running, &without_result)
                && let Some(cluster_name) = free_names.pop()
            {
                let started = self.prepare_round(comparison, round, cluster_name)?;
                running.push(round);
                processes.push(async move {
                    (
                        self.run_with_log(&started.program, &started.paths.log)
                            .await,
                        started,
                    )
                });
            }

            let Some((exit, ended)) = processes.next().await else {
                break;
            };
            if !self.read_result(comparison, &ended, &exit?)? {
                without_result.push(ended.round);
            }
            running.retain(|round| *round != ended.round);
            free_names.push(ended.cluster_name);
        }

        // In a pod, missing results are an error, so that the part gets another pod, whose machine may work.
        if self.outbox.is_some() && !without_result.is_empty() {
            return Err(QualifyError::NoResults(without_result.len()));
        }
        Ok(())
    }

    /// Tells the user which test runs next, and prepares the command and the file paths for that round. The process is
    /// not started yet. The current number of recorded rounds is kept, to tell later whether this round added a result.
    fn prepare_round(
        &self,
        comparison: &Comparison,
        round: Round,
        cluster_name: String,
    ) -> Result<StartedRound, QualifyError> {
        let test = comparison.test(round.test_index);
        let candidate = comparison.candidate(round.side).label();
        (self.show_message)(&format!(
            "{:>7}  {candidate}  {}",
            human_duration(self.started.elapsed()),
            test.name()
        ));

        let earlier_rounds = comparison.round_count(test, round.side);
        let round_name = match self.outbox {
            // Two parts may run the same test with the old version.
            Some(outbox) => format!(
                "{} part {}",
                earlier_rounds + 1,
                outbox.assignment.part.number()
            ),
            None => (earlier_rounds + 1).to_string(),
        };
        let paths = self
            .folder
            .round_paths(test, self.images.get(round.side), &round_name);

        Ok(StartedRound {
            program: self.program_for(test, round.side, &paths.artifacts, &cluster_name)?,
            round,
            cluster_name,
            earlier_rounds,
            paths,
        })
    }

    /// Reads the ledger again after a round's process has ended, and updates the page. In a pod, also sends the round's
    /// files to the user's machine. Returns whether the round has added a result to the ledger.
    fn read_result(
        &self,
        comparison: &mut Comparison,
        ended: &StartedRound,
        exit: &ProcessExit,
    ) -> Result<bool, QualifyError> {
        self.folder.read_rounds(comparison)?;
        self.folder.write_page(comparison)?;

        let test = comparison.test(ended.round.test_index);
        let has_result = comparison.round_count(test, ended.round.side) > ended.earlier_rounds;
        if !has_result && !self.stop.soft.is_cancelled() {
            (self.show_message)(&format!(
                "warning: {} gave no result ({exit}): see {}",
                test.name(),
                ended.paths.log.display()
            ));
        }

        if let Some(outbox) = self.outbox {
            let artifacts = [ended.paths.artifacts.clone(), ended.paths.log.clone()];
            random::run_id()
                .and_then(|unit| outbox.send(&unit, Vec::new(), &artifacts))
                .map_err(QualifyError::Deliver)?;
        }
        Ok(has_result)
    }

    /// Builds the `joinder run` command that executes a test with one of the two compared versions (`side`), and
    /// appends the result to the comparison's ledger file.
    fn program_for(
        &self,
        test: &Test,
        side: Side,
        artifacts: &Path,
        cluster_name: &str,
    ) -> Result<Program, QualifyError> {
        let tested_image = self.images.get(side);
        // The upgrade test starts with the old version, and upgrades to the tested one.
        let initial_image = if test.is_upgrade {
            self.images.get(Side::Old)
        } else {
            tested_image
        };
        let version = &tested_image.kubernetes;
        let upgrade_image = Some(tested_image.name.as_str());

        let mut args = test.arguments(version, &initial_image.name, upgrade_image);
        args.extend([
            "--name".to_owned(),
            cluster_name.to_owned(),
            "--artifacts".to_owned(),
            artifacts.display().to_string(),
            "--ledger".to_owned(),
            self.folder.ledger_path().display().to_string(),
        ]);

        let joinder = std::env::current_exe().map_err(QualifyError::FindOwnProgram)?;
        Ok(Program {
            program: joinder.display().to_string(),
            args,
            merge_streams: true,
            ..Program::default()
        })
    }

    /// Runs a program to its end, with all its output going to the file at `log_path`.
    async fn run_with_log(
        &self,
        program: &Program,
        log_path: &Path,
    ) -> Result<ProcessExit, QualifyError> {
        let mut log = File::create(log_path).map_err(|source| QualifyError::WriteFile {
            path: log_path.to_owned(),
            source,
        })?;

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
