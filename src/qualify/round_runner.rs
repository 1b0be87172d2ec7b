//! Runs the tests of a comparison, each as a `joinder run` of its own.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

use super::candidate::Side;
use super::comparison::Comparison;
use super::error::QualifyError;
use super::folder::ComparisonFolder;
use super::images::ImagePair;
use super::schedule::{Round, next_round};
use super::test_definition::Test;
use crate::sys::clock::human_duration;
use crate::sys::process::{self, ProcessExit, Program};
use crate::sys::stop::Stop;

/// Time for a run to remove its cluster after a signal.
const GRACE_PERIOD: Duration = Duration::from_mins(3);
/// The name of the cluster that each test creates.
const CLUSTER_NAME: &str = "qualify";

/// What all rounds of a comparison need.
pub(crate) struct RoundRunner<'a> {
    pub(crate) images: &'a ImagePair,
    pub(crate) folder: &'a ComparisonFolder,
    pub(crate) stop: &'a Stop,
    pub(crate) show_message: &'a dyn Fn(&str),
}

impl RoundRunner<'_> {
    /// Runs the rounds that the comparison still lacks, one after the other; a round is one test with one version. It
    /// ends when none is missing, the time `budget` is used up, or a stop is requested.
    pub(crate) async fn run_missing_rounds(
        &self,
        comparison: &mut Comparison,
        budget: Duration,
    ) -> Result<(), QualifyError> {
        let started = Instant::now();
        // A round that has left no result is not tried again.
        let mut without_result = Vec::new();

        while started.elapsed() < budget && !self.stop.soft.is_cancelled() {
            let Some(round) = next_round(comparison, &without_result) else {
                break;
            };
            let candidate = comparison.candidate(round.side).label();
            let test = comparison.test(round.test_index).name();
            (self.show_message)(&format!(
                "{:>7}  {candidate}  {test}",
                human_duration(started.elapsed())
            ));

            let has_result = self.run_round(comparison, round).await?;
            if !has_result {
                without_result.push(round);
            }
        }
        Ok(())
    }

    /// Runs one test once with one of the two compared versions (a round), in a child process that appends its result
    /// to the ledger file. Then reads the ledger again, and updates the comparison's page. Returns whether the child
    /// has recorded a result.
    async fn run_round(
        &self,
        comparison: &mut Comparison,
        round: Round,
    ) -> Result<bool, QualifyError> {
        let test = comparison.test(round.test_index).clone();
        let earlier_rounds = comparison.round_count(&test, round.side);
        let round_number = earlier_rounds + 1;
        let paths = self
            .folder
            .round_paths(&test, self.images.get(round.side), round_number);

        let program = self.program_for(&test, round.side, &paths.artifacts)?;
        let exit = self.run_with_log(&program, &paths.log).await?;

        self.folder.read_rounds(comparison)?;
        self.folder.write_page(comparison)?;

        let has_result = comparison.round_count(&test, round.side) > earlier_rounds;
        if !has_result && !self.stop.soft.is_cancelled() {
            (self.show_message)(&format!(
                "warning: this test gave no result ({exit}): see {}",
                paths.log.display()
            ));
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
            CLUSTER_NAME.to_owned(),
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
