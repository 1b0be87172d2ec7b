//! Hands the rounds that a comparison lacks to an executor, and keeps the page up to date.

use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::Instant;

use super::candidate::{Candidate, Side};
use super::comparison::Comparison;
use super::error::QualifyError;
use super::folder::ComparisonFolder;
use super::images::ImagePair;
use super::kubeadm_diff::StepRecorder;
use super::next_round::{Round, next_round_during};
use joinder_model::event::EventRecord;
use joinder_pods::Outbox;
use joinder_run::runner::{ClusterOptions, Executor, RunSpec, log_path};
use joinder_system::clock::human_duration;
use joinder_system::random;
use joinder_system::stop::Stop;

/// What all rounds of a comparison need.
pub(crate) struct RoundRunner<'a> {
    /// Must append to the ledger of `folder`.
    pub(crate) executor: &'a dyn Executor,
    pub images: &'a ImagePair,
    pub folder: &'a ComparisonFolder,
    pub stop: &'a Stop,
    pub(crate) show_message: &'a dyn Fn(&str),
    /// One for each round that may run at the same time.
    pub cluster_names: Vec<String>,
    /// Those that the nodes can use.
    pub(crate) cpu_count: usize,
    /// Gets each round, if this process is a part of a Job.
    pub outbox: Option<&'a Outbox>,
    /// When the command began, which is before it got the images.
    pub started: Instant,
}

/// One test with one version.
struct PreparedRound {
    round: Round,
    cluster_name: String,
    /// How many rounds of that test and version the ledger had before.
    earlier_rounds: usize,
    artifacts: PathBuf,
    spec: RunSpec,
    steps: StepRecorder,
}

/// A round that has ended, or could not be started.
struct EndedRound {
    prepared: PreparedRound,
    error: Option<anyhow::Error>,
}

/// Keeps track of which rounds may start, and in which cluster.
struct RoundSlots {
    /// The last one is used first.
    free_cluster_names: Vec<String>,
    running: Vec<Round>,
    /// Rounds that have left no result. They are not tried again.
    without_result: Vec<Round>,
}

impl RoundSlots {
    fn new(cluster_names: &[String]) -> Self {
        Self {
            free_cluster_names: cluster_names.iter().rev().cloned().collect(),
            running: Vec::new(),
            without_result: Vec::new(),
        }
    }

    /// Marks the next missing round as running, and returns it with a cluster name. Returns `None` if no round can
    /// start now.
    fn claim_next(&mut self, comparison: &Comparison, cpu_count: usize) -> Option<(Round, String)> {
        let round = next_round_during(comparison, &self.running, &self.without_result, cpu_count)?;
        let cluster_name = self.free_cluster_names.pop()?;
        self.running.push(round);
        Some((round, cluster_name))
    }

    fn release(&mut self, ended: PreparedRound) {
        self.running.retain(|round| *round != ended.round);
        self.free_cluster_names.push(ended.cluster_name);
    }
}

impl RoundRunner<'_> {
    /// Runs the rounds (one test with one version) that the comparison still lacks, as many at a time as there are
    /// cluster names. Ends when all have run, the `budget` is used up, or a stop is requested.
    pub(crate) async fn run_missing_rounds(
        &self,
        comparison: &mut Comparison,
        budget: Duration,
    ) -> Result<(), QualifyError> {
        let mut slots = RoundSlots::new(&self.cluster_names);
        let mut running = FuturesUnordered::new();
        loop {
            while self.may_start_round(budget)
                && let Some((round, cluster_name)) = slots.claim_next(comparison, self.cpu_count)
            {
                let prepared = self.prepare_round(comparison, round, cluster_name);
                running.push(self.run_round(prepared));
            }

            let Some(EndedRound { prepared, error }) = running.next().await else {
                break;
            };
            let has_result = self.finish_round(comparison, &prepared, error)?;
            if !has_result {
                slots.without_result.push(prepared.round);
                comparison
                    .record_attempt_without_result(prepared.round.test_index, prepared.round.side);
            }
            slots.release(prepared);
        }

        // An error makes Kubernetes retry the work in another pod, whose machine may work.
        if self.runs_in_pod() && !slots.without_result.is_empty() {
            return Err(QualifyError::NoResults(slots.without_result.len()));
        }
        Ok(())
    }

    fn runs_in_pod(&self) -> bool {
        self.outbox.is_some()
    }

    fn may_start_round(&self, budget: Duration) -> bool {
        self.started.elapsed() < budget && !self.stop.soft.is_cancelled()
    }

    async fn run_round(&self, mut prepared: PreparedRound) -> EndedRound {
        // The result is read from the ledger, like those of earlier calls and of other machines.
        let mut record_steps = |record: &EventRecord| {
            prepared.steps.apply(&record.event);
            ControlFlow::Continue(())
        };
        let execution = self
            .executor
            .execute(&prepared.spec, &prepared.artifacts, &mut record_steps)
            .await;
        EndedRound {
            prepared,
            error: execution.err(),
        }
    }

    /// Tells the user which test runs next and with which version, and prepares its run.
    fn prepare_round(
        &self,
        comparison: &Comparison,
        round: Round,
        cluster_name: String,
    ) -> PreparedRound {
        let test = comparison.test(round.test_index);
        let candidate = comparison.candidate(round.side);
        let version = candidate.label();
        (self.show_message)(&format!(
            "{:>7}  {version}  {}",
            human_duration(self.started.elapsed()),
            test.name()
        ));

        let earlier_rounds = comparison.round_count(test, round.side);
        let round_name = self.round_name(candidate, earlier_rounds + 1);
        let image = self.images.get(round.side);
        // The upgrade test starts with the old version, and upgrades to the tested one.
        let initial_image = if test.upgrades_old_to_new {
            self.images.get(Side::Old)
        } else {
            image
        };
        let cluster = ClusterOptions {
            name: Some(cluster_name.clone()),
            image: Some(initial_image.name.clone()),
            upgrade_image: Some(image.name.clone()),
            ..candidate.cluster.clone()
        };

        PreparedRound {
            spec: test.describe_run(&initial_image.kubernetes, cluster),
            artifacts: self.folder.round_artifacts(test, image, &round_name),
            steps: StepRecorder::new(test.name(), cluster_name.clone()),
            round,
            cluster_name,
            earlier_rounds,
        }
    }

    /// Tells the rounds of one test and image apart.
    fn round_name(&self, candidate: &Candidate, number: usize) -> String {
        let mut words = Vec::from_iter(candidate.ledger_key.inputs_id.clone());
        words.push(number.to_string());
        // Two parts may run the same test with the old version.
        if let Some(outbox) = self.outbox {
            words.push(format!("shard {}", outbox.assignment.part.number()));
        }
        words.join(" ")
    }

    /// Handles the end of a test: reloads the results from the file that it appends to, and updates the
    /// report. In a pod, also sends the test's files to the user's machine. Returns whether the test has left a result.
    fn finish_round(
        &self,
        comparison: &mut Comparison,
        prepared: &PreparedRound,
        error: Option<anyhow::Error>,
    ) -> Result<bool, QualifyError> {
        let steps_file = self.folder.write_steps(&prepared.steps)?;
        self.folder.read_rounds(comparison)?;
        self.folder.write_page(comparison)?;

        let test = comparison.test(prepared.round.test_index);
        let has_result =
            comparison.round_count(test, prepared.round.side) > prepared.earlier_rounds;
        if !has_result && !self.stop.soft.is_cancelled() {
            let reason = error.map_or("its round does not count".to_owned(), |error| {
                format!("{error:#}")
            });
            (self.show_message)(&format!(
                "warning: {} gave no result ({reason}): see {}",
                test.name(),
                log_path(&prepared.artifacts).display()
            ));
        }

        if let Some(outbox) = self.outbox {
            deliver_round(outbox, &prepared.artifacts, steps_file)
                .map_err(QualifyError::Deliver)?;
        }
        Ok(has_result)
    }
}

/// Sends a round's files and the new lines of the ledger from this pod to the user's machine.
fn deliver_round(outbox: &Outbox, artifacts: &Path, steps_file: Option<PathBuf>) -> io::Result<()> {
    let unit = random::run_id()?;
    let journal_lines = Vec::new();
    let mut files = vec![artifacts.to_owned(), log_path(artifacts)];
    files.extend(steps_file);
    outbox.send(&unit, journal_lines, &files)
}

#[cfg(test)]
mod tests;
