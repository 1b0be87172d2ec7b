//! Runs a batch: trials that share a cluster, until one of them has spoiled it.

use std::ops::ControlFlow;

use super::error::ExploreError;
use super::journal::{Attempt, Entry};
use super::judge::{Judge, TrialResult};
use super::progress::Batch;
use super::search::Search;
use super::task_log::RunLog;
use super::workflows::TrialTasks;
use crate::event::EventRecord;

/// After so many batches without a result, the machine is taken to be unusable.
const MAX_FRUITLESS_BATCHES: usize = 3;

impl Search<'_> {
    /// Runs the trials of a batch on one new cluster, and records the result of each in the journal.
    ///
    /// `fruitless_batches` counts the batches in a row in which no trial got a result. If there are too many, this
    /// returns an error, because the search would otherwise repeat the same batch until its budget is used up.
    pub(super) async fn run_batch(
        &mut self,
        batch: &Batch,
        fruitless_batches: &mut usize,
    ) -> Result<(), ExploreError> {
        let run = self.folder.next_run("trials");
        let written = batch.subject.batch_workflow(&batch.baseline, &batch.trials);
        let plan = self.prepare_run(&written.workflow, &run)?;
        let artifacts = self.folder.path().join(&run);
        let runner = self.options.runner;

        let mut follower = BatchFollower {
            search: self,
            batch,
            tasks: &written.trials,
            run: &run,
            log: RunLog::new(&batch.subject, &plan),
            judged_count: 0,
            is_over: false,
            error: None,
        };
        runner
            .run(plan, &artifacts, &mut |entry| follower.apply(entry))
            .await?;
        let judged_count = follower.finish()?;
        self.folder.finish_run(&run)?;

        *fruitless_batches = if judged_count > 0 {
            0
        } else {
            *fruitless_batches + 1
        };
        if *fruitless_batches >= MAX_FRUITLESS_BATCHES && !self.is_stopped() {
            return Err(ExploreError::RepeatedSetupFailure {
                count: MAX_FRUITLESS_BATCHES,
                report: self.folder.report_of(&run),
            });
        }
        Ok(())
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
    /// Whether the remaining trials are given up.
    is_over: bool,
    error: Option<ExploreError>,
}

impl BatchFollower<'_, '_> {
    fn apply(&mut self, entry: &EventRecord) -> ControlFlow<()> {
        if let Some(task) = self.log.apply(entry)
            && !self.is_over
        {
            self.is_over = !self.on_task_end(&task);
        }
        if self.is_over {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }

    /// Judges the current trial if `task` has undone that trial, and returns whether the batch goes on. Any failure
    /// ends the batch, because later trials could not rely on the state of the cluster.
    fn on_task_end(&mut self, task: &str) -> bool {
        if self.log.any_failure().is_some() {
            return false;
        }
        // A trial is judged after it was undone, when the invariants have had the time to notice what it has done.
        let current = self.tasks.get(self.judged_count);
        if current.and_then(|tasks| tasks.afterwards.as_deref()) != Some(task) {
            return true;
        }
        // The last trial is judged by `finish`, so that a used-up budget does not cut off the checks at the end of the run.
        if self.judged_count + 1 == self.tasks.len() {
            return true;
        }

        match self.judge_next() {
            Ok(has_passed) => has_passed && self.search.may_go_on(),
            Err(error) => {
                self.error = Some(error);
                false
            }
        }
    }

    /// Judges the trial at which the run has ended, and returns how many have a result.
    fn finish(mut self) -> Result<usize, ExploreError> {
        if let Some(error) = self.error.take() {
            return Err(error);
        }
        self.withdraw_unproven_passes()?;
        self.judge_next()?;
        Ok(self.judged_count)
    }

    /// Records the passed trials of this batch as undecided if an invariant was inconclusive. Trials are judged while
    /// the run goes on, but only the end of the run shows whether the invariants had their evidence.
    fn withdraw_unproven_passes(&mut self) -> Result<(), ExploreError> {
        let Some(reason) = &self.log.unproven_invariant else {
            return Ok(());
        };

        for trial in &self.batch.trials[..self.judged_count] {
            let last_attempt = self.search.folder.journal.attempts_of(trial).pop().cloned();
            if let Some(attempt) = last_attempt.filter(Attempt::has_passed) {
                let result = TrialResult::Undecided {
                    reason: reason.clone(),
                };
                self.search.folder.append(&Entry::Tried {
                    trial: trial.clone(),
                    attempt: Attempt { result, ..attempt },
                })?;
                self.search
                    .show(&self.search.progress().describe_attempt(trial));
            }
        }
        Ok(())
    }

    /// Records the result of the next trial, if it has one. Returns whether it has passed.
    fn judge_next(&mut self) -> Result<bool, ExploreError> {
        let index = self.judged_count;
        let (Some(trial), Some(tasks)) = (self.batch.trials.get(index), self.tasks.get(index))
        else {
            return Ok(false);
        };
        let judge = Judge {
            subject: &self.batch.subject,
            baseline: &self.batch.baseline,
        };
        let Some(result) = judge.judge(trial, tasks, &self.log) else {
            return Ok(false);
        };

        let has_passed = matches!(result, TrialResult::Passed { .. });
        let attempt = Attempt {
            result,
            run: self.run.to_owned(),
            duration: tasks
                .all()
                .filter_map(|name| self.log.ended(name))
                .map(|log| log.duration)
                .sum(),
        };
        self.judged_count += 1;
        self.search.folder.append(&Entry::Tried {
            trial: trial.clone(),
            attempt,
        })?;

        self.search
            .show(&self.search.progress().describe_attempt(trial));
        self.search.progress().write_page()?;
        Ok(has_passed)
    }
}
