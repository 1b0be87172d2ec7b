//! Runs a batch: trials that share a cluster, until one of them has spoiled it.

use std::ops::ControlFlow;

use super::error::ExploreError;
use super::fault_trials::Trial;
use super::journal::{Attempt, Entry};
use super::judge::{Judge, TrialResult};
use super::progress::Batch;
use super::search::Search;
use super::task_log::RunLog;
use super::workflows::TrialTasks;
use crate::event::EventRecord;

/// After so many batches without a result, the machine is taken to be unusable.
const MAX_BATCHES_WITHOUT_RESULT: usize = 3;

impl Search<'_> {
    /// Runs a batch of trials on one new cluster. `batches_without_result` counts the batches in a row that gave no
    /// result at all.
    ///
    /// # Errors
    /// If that count reaches its limit, because the search would otherwise repeat the same batch until its time is up.
    pub(super) async fn run_batch(
        &mut self,
        batch: &Batch,
        batches_without_result: &mut usize,
    ) -> Result<(), ExploreError> {
        let run = self.folder.next_run_folder("trials");
        let judged_count = self.run_and_judge_trials(batch, &run).await?;
        if judged_count > 0 {
            *batches_without_result = 0;
            return Ok(());
        }

        *batches_without_result += 1;
        if *batches_without_result >= MAX_BATCHES_WITHOUT_RESULT && !self.is_stopped() {
            return Err(ExploreError::RepeatedSetupFailure {
                count: MAX_BATCHES_WITHOUT_RESULT,
                report: self.folder.report_of(&run),
            });
        }
        Ok(())
    }

    /// Runs the trials on one new cluster, records their results in the journal, and returns how many have a result.
    async fn run_and_judge_trials(
        &mut self,
        batch: &Batch,
        run: &str,
    ) -> Result<usize, ExploreError> {
        let written = batch.subject.batch_workflow(&batch.baseline, &batch.trials);
        let plan = self.prepare_run(&written.workflow, run)?;
        let artifacts = self.folder.path().join(run);
        let runner = self.options.runner;

        let mut follower = BatchFollower {
            search: self,
            batch,
            tasks: &written.trials,
            run,
            log: RunLog::new(&batch.subject, &plan),
            judged_count: 0,
            flow: ControlFlow::Continue(()),
            error: None,
        };
        runner
            .run(plan, &artifacts, &mut |entry| follower.on_event(entry))
            .await?;
        let judged_count = follower.finish()?;
        self.folder.finish_run(run)?;
        Ok(judged_count)
    }
}

/// Judges each trial of a running batch as soon as it has ended.
struct BatchFollower<'a, 's> {
    search: &'a mut Search<'s>,
    batch: &'a Batch,
    tasks: &'a [TrialTasks],
    run: &'a str,
    log: RunLog<'a>,
    judged_count: usize,
    /// `Break` once the remaining trials are given up.
    flow: ControlFlow<()>,
    error: Option<ExploreError>,
}

impl BatchFollower<'_, '_> {
    fn on_event(&mut self, entry: &EventRecord) -> ControlFlow<()> {
        let ended_task = self.log.apply(entry);
        if let Some(task) = ended_task
            && self.flow.is_continue()
        {
            self.flow = self.on_task_end(&task);
        }
        self.flow
    }

    /// Called when a task of the batch has ended. If that completes a trial, the trial is judged. Returns `Break` to
    /// give up the batch's remaining trials.
    fn on_task_end(&mut self, task: &str) -> ControlFlow<()> {
        // After a failure, later trials could not rely on the state of the cluster.
        if self.log.any_failure().is_some() {
            return ControlFlow::Break(());
        }
        if !self.completes_current_trial(task) {
            return ControlFlow::Continue(());
        }
        // The last trial is judged after the run, because a `Break` here would skip the run's final checks.
        let is_last_trial = self.judged_count + 1 == self.tasks.len();
        if is_last_trial {
            return ControlFlow::Continue(());
        }

        let has_passed = match self.judge_current_trial() {
            Ok(Some(attempt)) => attempt.has_passed(),
            Ok(None) => false,
            Err(error) => {
                self.error = Some(error);
                false
            }
        };
        if has_passed && self.search.may_go_on() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    /// A trial is complete after it was undone, when the invariants have had the time to notice what it has done.
    fn completes_current_trial(&self, task: &str) -> bool {
        let Some(current) = self.tasks.get(self.judged_count) else {
            return false;
        };
        current.afterwards.as_deref() == Some(task)
    }

    /// Judges the trial at which the run has ended, and returns how many have a result.
    fn finish(mut self) -> Result<usize, ExploreError> {
        if let Some(error) = self.error.take() {
            return Err(error);
        }
        self.withdraw_unproven_passes()?;
        self.judge_current_trial()?;
        Ok(self.judged_count)
    }

    /// Records the passed trials of this batch as undecided if an invariant was inconclusive. Trials are judged while
    /// the run goes on, but only the end of the run shows whether the invariants had their evidence.
    fn withdraw_unproven_passes(&mut self) -> Result<(), ExploreError> {
        let Some(reason) = self.log.unproven_invariant.clone() else {
            return Ok(());
        };

        let judged_trials = &self.batch.trials[..self.judged_count];
        for trial in judged_trials {
            if let Some(attempt) = self.search.folder.journal.last_attempt_of(trial)
                && attempt.has_passed()
            {
                let withdrawn = Attempt {
                    result: TrialResult::Undecided {
                        reason: reason.clone(),
                    },
                    ..attempt.clone()
                };
                self.record_attempt(trial, withdrawn)?;
            }
        }
        Ok(())
    }

    /// Records the result of the current trial, and moves on to the next trial. Returns `None` if no trial is left, or
    /// if the run has ended before the trial did.
    fn judge_current_trial(&mut self) -> Result<Option<Attempt>, ExploreError> {
        let Some(trial) = self.batch.trials.get(self.judged_count) else {
            return Ok(None);
        };
        let tasks = &self.tasks[self.judged_count];
        let judge = Judge {
            subject: &self.batch.subject,
            baseline: &self.batch.baseline,
        };
        let Some(result) = judge.judge(trial, tasks, &self.log) else {
            return Ok(None);
        };

        let logs = self.log.ended_among(tasks.all());
        let attempt = Attempt {
            result,
            run: self.run.to_owned(),
            duration: logs.iter().map(|log| log.duration).sum(),
        };
        self.judged_count += 1;
        self.record_attempt(trial, attempt.clone())?;
        self.search.progress().write_page()?;
        Ok(Some(attempt))
    }

    fn record_attempt(&mut self, trial: &Trial, attempt: Attempt) -> Result<(), ExploreError> {
        self.search.folder.append(&Entry::Tried {
            trial: trial.clone(),
            attempt,
        })?;
        let line = self.search.progress().describe_attempt(trial);
        self.search.show(&line);
        Ok(())
    }
}
