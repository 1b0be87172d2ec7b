//! The order of a search: record, try, confirm, compare.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;
use tokio::time::Instant;

use super::baseline::{Baseline, GoodRuns};
use super::case_runner::CaseRunner;
use super::error::ExploreError;
use super::explored_task::Subject;
use super::finding::RUNS_TO_CONFIRM;
use super::folder::{SearchFolder, WORKFLOW_FILE};
use super::journal::Entry;
use super::known_bugs::{KnownBug, load_known_bugs};
use super::options::{ConfirmationOrder, SearchOptions};
use super::progress::{ListedPoint, Progress, SearchResult};
use super::schedule::RecordingProgress;
use super::task_log::{RunLog, TaskLog};
use super::workflows::{Recording, plan_yaml};
use joinder_checks::plan::Plan;
use joinder_model::event::Event;
use joinder_model::workflow::expand::ClusterValues;
use joinder_model::workflow::to_yaml;
use joinder_system::clock::human_duration;

/// After a task has failed on so many clusters without any fault, the machine is no longer taken to be the cause.
const MAX_FAILED_CLUSTERS: usize = RUNS_TO_CONFIRM;

/// How many good runs are recorded. What these runs do not have in common is not compared.
struct GoodRunSchedule {
    clusters: usize,
    runs_per_cluster: usize,
}

impl GoodRunSchedule {
    /// Several runs are needed to see what varies between them. They are cheap for a task that can be undone, which is
    /// repeated on one cluster. Any other task needs a new cluster for each run, so it only gets the minimum of two.
    fn for_subject(subject: &Subject) -> Self {
        if subject.can_be_undone() {
            Self {
                clusters: 1,
                runs_per_cluster: 3,
            }
        } else {
            Self {
                clusters: 2,
                runs_per_cluster: 1,
            }
        }
    }
}

pub struct Search<'a> {
    pub(super) options: &'a SearchOptions<'a>,
    pub(super) folder: SearchFolder,
    known_bugs: Vec<KnownBug>,
    started: Instant,
}

impl<'a> Search<'a> {
    pub fn new(options: &'a SearchOptions<'a>, folder: SearchFolder) -> Self {
        Self {
            options,
            folder,
            known_bugs: load_known_bugs(),
            started: Instant::now(),
        }
    }

    /// Gives the trials that an earlier call has left undecided another chance, as the machine may be less busy now.
    ///
    /// # Errors
    /// If the journal cannot be written.
    pub fn reopen_undecided_trials(&mut self) -> Result<(), ExploreError> {
        for trial in self.progress().undecided_trials() {
            self.folder.append(&Entry::Reopened { trial })?;
        }
        Ok(())
    }

    /// Continues the folder's search until nothing is left to do, the budget is used up, or a stop is requested.
    ///
    /// # Errors
    /// If the task fails without a fault, or nothing can be run or written.
    pub async fn run(&mut self) -> Result<SearchResult, ExploreError> {
        self.run_with_jobs(&[]).await
    }

    /// Like [`Self::run`], but divides the faults to try between this search and `other_jobs`, which run at the same
    /// time. All jobs write to the same folder, and each has its own clusters.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub async fn run_with_jobs(
        &mut self,
        other_jobs: &'a [SearchOptions<'a>],
    ) -> Result<SearchResult, ExploreError> {
        self.record_all_baselines().await?;
        // So that the files of earlier findings are removed if this search replaces those.
        self.progress().write_findings()?;

        let mut others = Vec::new();
        for options in other_jobs {
            others.push(Self {
                started: self.started,
                ..Self::new(options, self.folder.share()?)
            });
        }

        let all_jobs = std::iter::once(&mut *self).chain(&mut others);
        let results = join_all(all_jobs.map(|job| async move {
            let result = Box::pin(job.work()).await;
            // The error is only returned when the other jobs have ended, which can take hours.
            if !other_jobs.is_empty()
                && let Err(error) = &result
            {
                job.show(&format!("warning: one job has stopped: {error}"));
            }
            result
        }))
        .await;
        for result in results {
            result?;
        }

        self.conclude()
    }

    /// Writes the page and the findings for all that is in the folder.
    pub(crate) fn conclude(&mut self) -> Result<SearchResult, ExploreError> {
        self.folder.load_new_journal_lines()?;
        self.write_results()?;
        Ok(self.progress().result())
    }

    /// Tries faults and follows up on their failures, until this job has nothing left to do, the budget is used up, or
    /// a stop is requested.
    async fn work(&mut self) -> Result<(), ExploreError> {
        // `run_batch` counts here, and fails if too many batches in a row give no result.
        let mut batches_without_result = 0;
        let mut compared = BTreeSet::new();
        while self.may_start_more_work() {
            // By default, failures are confirmed before more faults are tried, so that a search that runs out of time
            // has bugs to report.
            if self.options.confirmation_order == ConfirmationOrder::Last
                && let Some(batch) = self.progress().next_batch()
            {
                self.run_batch(&batch, &mut batches_without_result).await?;
            } else if let Some((trial, symptom)) = self.progress().next_suspect_to_confirm() {
                self.confirm(&trial, &symptom).await?;
            } else if let Some((trial, symptom)) =
                self.progress().next_suspect_to_compare(&compared)
            {
                self.compare(&trial, &symptom).await?;
                compared.insert(trial);
            } else if let Some(batch) = self.progress().next_batch() {
                self.run_batch(&batch, &mut batches_without_result).await?;
            } else {
                break;
            }
            self.write_results()?;
        }
        Ok(())
    }

    /// Records good runs unless the folder has them, and returns their points.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub async fn list(&mut self) -> Result<Vec<ListedPoint>, ExploreError> {
        self.record_all_baselines().await?;
        Ok(self.progress().list_points())
    }

    pub(super) fn progress(&self) -> Progress<'_> {
        Progress::new(self.options, &self.folder, &self.known_bugs)
    }

    pub(super) fn may_start_more_work(&self) -> bool {
        self.started.elapsed() < self.options.budget && !self.is_stopped()
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.options.stop.soft.is_cancelled()
    }

    pub(super) fn show(&self, text: &str) {
        (self.options.show)(&format!(
            "{:>8}  {text}",
            human_duration(self.started.elapsed())
        ));
    }

    /// Shows `text` after the number of finished trials and the time that is left.
    pub(super) fn show_with_counter(&self, text: &str) {
        self.show(&format!("{} {text}", self.progress().format_counter()));
    }

    pub(super) fn write_results(&self) -> Result<(), ExploreError> {
        let progress = self.progress();
        progress.write_findings()?;
        progress.write_page()
    }

    /// Records how each explored task runs without faults, and then tells the user how much work is left.
    async fn record_all_baselines(&mut self) -> Result<(), ExploreError> {
        for subject in self.options.subjects {
            self.record_baseline(subject, &subject.name, &self.options.runner)
                .await?;
        }
        if !self.is_stopped() {
            self.show(&self.progress().describe_remaining_work());
        }
        Ok(())
    }

    /// Runs the explored task without faults, and stores what these runs have in common in the journal, under
    /// `baseline_name`. Does nothing if the journal already has that baseline, or the search is stopped.
    pub(super) async fn record_baseline(
        &mut self,
        subject: &Subject,
        baseline_name: &str,
        runner: &CaseRunner<'_>,
    ) -> Result<(), ExploreError> {
        if self.folder.journal.baselines.contains_key(baseline_name) || self.is_stopped() {
            return Ok(());
        }
        let Some(good_runs) = self.make_good_runs(subject, baseline_name, runner).await? else {
            return Ok(());
        };

        let baseline = Box::new(Baseline::new(subject, &good_runs));
        if baseline.calls.is_empty() {
            return Err(ExploreError::NoPoints {
                task: subject.task_name.clone(),
                report: self.folder.report_of(&good_runs.last_run_folder),
            });
        }
        self.folder.append(&Entry::Recorded {
            subject: baseline_name.to_owned(),
            baseline,
            is_offline: subject.is_offline(),
        })
    }

    /// Runs the explored task several times without faults (its "good runs"), on one or more new clusters, and returns
    /// what was recorded. Returns `None` if the search is stopped, or the machine is overloaded.
    async fn make_good_runs(
        &self,
        subject: &Subject,
        baseline_name: &str,
        runner: &CaseRunner<'_>,
    ) -> Result<Option<GoodRuns>, ExploreError> {
        let schedule = GoodRunSchedule::for_subject(subject);
        let run_count = schedule.clusters * schedule.runs_per_cluster;
        self.show(&format!(
            "recording {run_count} good runs of {baseline_name}"
        ));

        let recording = subject.recording_workflow(schedule.runs_per_cluster);
        let mut good_runs = GoodRuns::default();
        let mut good_cluster_count = 0;
        let mut progress = RecordingProgress::new(&recording, schedule.clusters);
        while good_cluster_count < schedule.clusters {
            let run_folder = self.folder.next_run_folder("good");
            let began = Instant::now();
            let mut show_task = |task: &str| self.show(&progress.start_task(task));
            let log = self
                .run_to_end(
                    subject,
                    &recording.workflow,
                    &run_folder,
                    runner,
                    &mut show_task,
                )
                .await?;
            if self.is_stopped() {
                return Ok(None);
            }
            for warning in &log.warnings {
                self.show(&format!("warning: {warning}"));
            }

            if log.starvation.is_some() {
                self.show("a good run has timed out because the machine is overloaded; repeat the command when it is less busy");
                return Ok(None);
            }
            if let Some(reason) = log.any_failure() {
                good_runs
                    .folders_of_failed_clusters
                    .push(run_folder.clone());
                if good_runs.folders_of_failed_clusters.len() == MAX_FAILED_CLUSTERS {
                    return Err(self.failure_without_fault(subject, runner, &run_folder, reason));
                }
                // The machine may be the cause, so another cluster may work.
                self.show(&format!("it fails without any fault: {reason}"));
                self.show("trying again on a new cluster");
                progress =
                    RecordingProgress::new(&recording, schedule.clusters - good_cluster_count);
            } else {
                add_good_runs(&mut good_runs, &recording, &log, began.elapsed());
                good_runs.last_run_folder = run_folder;
                good_cluster_count += 1;
            }
        }
        Ok(Some(good_runs))
    }

    /// Builds the error for a task that keeps failing although no fault is injected, with the report and the command of
    /// its last run.
    fn failure_without_fault(
        &self,
        subject: &Subject,
        runner: &CaseRunner<'_>,
        last_run_folder: &str,
        reason: String,
    ) -> ExploreError {
        let workflow = self.folder.path().join(last_run_folder).join(WORKFLOW_FILE);
        ExploreError::FailsWithoutFault {
            task: subject.task_name.clone(),
            cluster_count: MAX_FAILED_CLUSTERS,
            reason,
            report: self.folder.report_of(last_run_folder),
            command: runner.command_for(&workflow),
        }
    }

    /// Writes the workflow into the folder of its run, and plans that file.
    pub(super) fn prepare_run(&self, workflow: &Value, run: &str) -> Result<Plan, ExploreError> {
        let text = to_yaml(workflow, &ClusterValues::new());
        let path = self
            .folder
            .write(&format!("{run}/{WORKFLOW_FILE}"), text.as_bytes())?;
        plan_yaml(&path, &text)
    }

    /// Runs a whole workflow on a new cluster, with its artifacts in the folder `run`, and returns its log.
    pub(super) async fn run_to_end<'s>(
        &self,
        subject: &'s Subject,
        workflow: &Value,
        run: &str,
        runner: &CaseRunner<'_>,
        on_task_start: &mut dyn FnMut(&str),
    ) -> Result<RunLog<'s>, ExploreError> {
        let plan = self.prepare_run(workflow, run)?;
        let mut log = RunLog::new(subject, &plan);
        let artifacts = self.folder.path().join(run);
        runner
            .run(plan.file.as_ref(), &artifacts, &mut |entry| {
                if let Event::TaskStarted { index, name } = &entry.event
                    && plan.tasks.iter().any(|task| task.index == *index)
                {
                    on_task_start(name);
                }
                log.apply(entry);
                ControlFlow::Continue(())
            })
            .await?;
        self.folder.finish_run(run)?;
        Ok(log)
    }
}

/// Adds the fault-free runs of a task on one cluster to `good_runs`. `total` is the time of the whole workflow,
/// including the setup of the cluster.
pub(super) fn add_good_runs(
    good_runs: &mut GoodRuns,
    recording: &Recording,
    log: &RunLog<'_>,
    total: Duration,
) {
    let runs = log.ended_among(&recording.run_names);
    // These tasks leave the cluster in the state from which a run starts.
    let preparations = log.ended_among(&recording.preparation_names);

    let facts_before = preparations.iter().filter_map(|task| task.facts.clone());
    good_runs.facts_before.extend(facts_before);
    good_runs.logs.extend(runs.iter().copied().cloned());

    // All clusters are set up alike, so the values of the last one stand for all.
    good_runs.time_between_runs = time_between_runs(&runs, &preparations, total);
    good_runs.initial_kubernetes.clone_from(&log.kubernetes);
    if let Some(reason) = &log.why_api_calls_unwatched {
        good_runs.why_api_calls_unwatched = Some(reason.clone());
    }
}

/// Estimates how long it takes until a task can run again. `preparations` are a first check of the cluster, followed by
/// an undo after each of the `runs` if the task can be undone.
fn time_between_runs(runs: &[&TaskLog], preparations: &[&TaskLog], total: Duration) -> Duration {
    if let [_first_check, .., last_undo] = preparations {
        return last_undo.duration;
    }

    // Without an undo, each run needs a new cluster.
    let time_in_task: Duration = runs.iter().map(|run| run.duration).sum();
    total.saturating_sub(time_in_task)
}
