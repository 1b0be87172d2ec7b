//! The order of a search: record, try, confirm, compare.

use std::ops::ControlFlow;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;
use tokio::time::Instant;

use super::baseline::{Baseline, GoodRuns};
use super::case_runner::CaseRunner;
use super::error::ExploreError;
use super::finding::RUNS_TO_CONFIRM;
use super::folder::{SearchFolder, WORKFLOW_FILE};
use super::journal::Entry;
use super::known_bugs::{KnownBug, load_known_bugs};
use super::options::SearchOptions;
use super::progress::{ListedPoint, Progress, SearchResult};
use super::subject::Subject;
use super::task_log::RunLog;
use super::workflows::{Recording, plan_yaml};
use super::yaml_text::to_yaml;
use crate::plan::Plan;
use crate::sys::clock::human_duration;

/// What these runs do not have in common is not compared.
const GOOD_RUNS: usize = 3;
/// For a task that needs a new cluster each time.
const GOOD_RUNS_WITHOUT_UNDO: usize = 2;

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

    /// Goes on from where the folder's search has stopped, until nothing is left to do, the budget is used up, or a stop is requested.
    ///
    /// # Errors
    /// If the task fails without a fault, or nothing can be run or written.
    pub async fn run(&mut self) -> Result<SearchResult, ExploreError> {
        self.run_with_jobs(&[]).await
    }

    /// Like [`Self::run`], but the trials are divided between this search and one more for each of `other_jobs`, which run at the same
    /// time. Their options differ in the names of the clusters, and in their parts.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub async fn run_with_jobs(
        &mut self,
        other_jobs: &'a [SearchOptions<'a>],
    ) -> Result<SearchResult, ExploreError> {
        self.record_subjects().await?;

        let mut others = Vec::new();
        for options in other_jobs {
            others.push(Self {
                started: self.started,
                ..Self::new(options, self.folder.share()?)
            });
        }
        let jobs = std::iter::once(&mut *self).chain(&mut others);
        let results = join_all(jobs.map(|job| Box::pin(job.work()))).await;
        results.into_iter().collect::<Result<(), _>>()?;

        self.conclude()
    }

    /// Writes the page and the findings for all that is in the folder.
    pub(crate) fn conclude(&mut self) -> Result<SearchResult, ExploreError> {
        self.folder.refresh()?;
        self.write_results()?;
        Ok(self.progress().result())
    }

    /// Confirms suspects, compares findings with the other version, and runs batches, until this job's part is done,
    /// the budget is used up, or a stop is requested.
    async fn work(&mut self) -> Result<(), ExploreError> {
        let mut fruitless_batches = 0;
        while self.may_go_on() {
            // Confirming comes first, so that a search that runs out of time has its findings.
            if let Some((trial, symptom)) = self.progress().next_suspect() {
                self.confirm(&trial, &symptom).await?;
            } else if let Some((trial, symptom)) = self.progress().next_comparison() {
                self.compare(&trial, &symptom).await?;
            } else if let Some(batch) = self.progress().next_batch() {
                self.run_batch(&batch, &mut fruitless_batches).await?;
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
        self.record_subjects().await?;
        Ok(self.progress().list_points())
    }

    pub(super) fn progress(&self) -> Progress<'_> {
        Progress::new(self.options, &self.folder, &self.known_bugs)
    }

    pub(super) fn may_go_on(&self) -> bool {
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

    pub(super) fn write_results(&self) -> Result<(), ExploreError> {
        let progress = self.progress();
        progress.write_findings()?;
        progress.write_page()
    }

    async fn record_subjects(&mut self) -> Result<(), ExploreError> {
        for subject in self.options.subjects {
            self.record(subject, &subject.name, self.options.runner)
                .await?;
        }
        if !self.is_stopped() {
            self.show(&self.progress().describe_remaining_work());
        }
        Ok(())
    }

    /// Makes sure that the journal has the subject's baseline under `key`, unless the search is stopped.
    pub(super) async fn record(
        &mut self,
        subject: &Subject,
        key: &str,
        runner: &dyn CaseRunner,
    ) -> Result<(), ExploreError> {
        if self.folder.journal.baselines.contains_key(key) || self.is_stopped() {
            return Ok(());
        }
        let Some(good_runs) = self.make_good_runs(subject, key, runner).await? else {
            return Ok(());
        };

        let baseline = Box::new(Baseline::new(subject, &good_runs));
        if baseline.calls.is_empty() {
            return Err(ExploreError::NoPoints {
                task: subject.task_name.clone(),
                report: self.folder.report_of(&good_runs.last_run),
            });
        }
        let subject = key.to_owned();
        self.folder.append(&Entry::Recorded { subject, baseline })
    }

    /// Runs the subject's task several times without faults, and returns the recorded runs, or `None` if the search is
    /// stopped.
    ///
    /// A cluster in which anything fails is replaced, because the machine may be the cause. Once `RUNS_TO_CONFIRM`
    /// clusters have failed, this returns an error.
    async fn make_good_runs(
        &self,
        subject: &Subject,
        key: &str,
        runner: &dyn CaseRunner,
    ) -> Result<Option<GoodRuns>, ExploreError> {
        let (cluster_count, runs_per_cluster) = match subject.undo {
            Some(_) => (1, GOOD_RUNS),
            None => (GOOD_RUNS_WITHOUT_UNDO, 1),
        };
        let run_count = cluster_count * runs_per_cluster;
        self.show(&format!("recording {run_count} good runs of {key}"));

        let recording = subject.recording_workflow(runs_per_cluster);
        let mut good_runs = GoodRuns::default();
        let mut good_cluster_count = 0;
        while good_cluster_count < cluster_count {
            let run = self.folder.next_run("good");
            let began = Instant::now();
            let log = self
                .run_to_end(subject, &recording.workflow, &run, runner)
                .await?;
            if self.is_stopped() {
                return Ok(None);
            }
            for warning in &log.warnings {
                self.show(&format!("warning: {warning}"));
            }

            let Some(reason) = log.any_failure() else {
                add_good_runs(&mut good_runs, &recording, &log, began.elapsed());
                good_runs.last_run = run;
                good_cluster_count += 1;
                continue;
            };
            if good_runs.failed_runs.len() + 1 == RUNS_TO_CONFIRM {
                let workflow = self.folder.path().join(&run).join(WORKFLOW_FILE);
                return Err(ExploreError::FailsWithoutFault {
                    task: subject.task_name.clone(),
                    cluster_count: RUNS_TO_CONFIRM,
                    reason,
                    report: self.folder.report_of(&run),
                    command: runner.command_for(&workflow),
                });
            }
            self.show(&format!("it fails without any fault: {reason}"));
            self.show("trying again on a new cluster");
            good_runs.failed_runs.push(run);
        }
        Ok(Some(good_runs))
    }

    /// Writes the workflow into the folder of its run, and plans that file.
    pub(super) fn prepare_run(&self, workflow: &Value, run: &str) -> Result<Plan, ExploreError> {
        let text = to_yaml(workflow);
        let path = self
            .folder
            .write(&format!("{run}/{WORKFLOW_FILE}"), text.as_bytes())?;
        plan_yaml(&path, &text)
    }

    pub(super) async fn run_to_end<'s>(
        &self,
        subject: &'s Subject,
        workflow: &Value,
        run: &str,
        runner: &dyn CaseRunner,
    ) -> Result<RunLog<'s>, ExploreError> {
        let plan = self.prepare_run(workflow, run)?;
        let mut log = RunLog::new(subject, &plan);
        let mut on_event = |entry: &_| {
            log.apply(entry);
            ControlFlow::Continue(())
        };
        runner
            .run(plan, &self.folder.path().join(run), &mut on_event)
            .await?;
        self.folder.finish_run(run)?;
        Ok(log)
    }
}

/// Adds what one cluster has recorded, whose whole run took `total`.
pub(super) fn add_good_runs(
    good_runs: &mut GoodRuns,
    recording: &Recording,
    log: &RunLog<'_>,
    total: Duration,
) {
    let runs: Vec<_> = recording
        .runs
        .iter()
        .filter_map(|name| log.ended(name))
        .collect();
    let preparations: Vec<_> = recording
        .preparations
        .iter()
        .filter_map(|name| log.ended(name))
        .collect();

    // A task that can be undone is ready for its next run after the undo. Any other task needs a new cluster, which
    // costs the time of the whole run without the task itself.
    good_runs.preparation = match preparations.as_slice() {
        [_before, .., last_undo] => last_undo.duration,
        _ => total.saturating_sub(runs.iter().map(|run| run.duration).sum()),
    };
    good_runs
        .facts_before
        .extend(preparations.iter().filter_map(|task| task.facts.clone()));
    good_runs.tasks.extend(runs.into_iter().cloned());
    good_runs.initial_kubernetes.clone_from(&log.kubernetes);
    if let Some(reason) = &log.api_calls_unwatched {
        good_runs.api_calls_unwatched = Some(reason.clone());
    }
}
