//! Runs a batch: trials that share a cluster, until one of them has spoiled it.

use std::ops::ControlFlow;

use super::error::ExploreError;
use super::fault_trials::Trial;
use super::journal::{Attempt, Entry, SharedFailure};
use super::judge::{Judge, TrialResult};
use super::schedule::Batch;
use super::search::Search;
use super::series::has_failed_without_change;
use super::shared_judge::GroupOutcome;
use super::task_log::RunLog;
use super::trial_group::TrialGroup;
use super::workflows::{TrialTasks, TrialWorkflow};
use joinder_model::event::{Event, EventRecord};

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
        self.show_with_counter(&format!("creating a cluster for {run}"));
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

    /// Tries the batch's groups one after the other on one new cluster, and records the result of each trial in the
    /// search's journal. Returns how many groups were judged.
    async fn run_and_judge_trials(
        &mut self,
        batch: &Batch,
        run_folder: &str,
    ) -> Result<usize, ExploreError> {
        let TrialWorkflow {
            workflow,
            tasks_by_trial,
        } = batch.subject.batch_workflow(&batch.baseline, &batch.groups);
        let plan = self.prepare_run(&workflow, run_folder)?;
        let artifacts = self.folder.path().join(run_folder);
        let runner = &self.options.runner;

        let mut batch_judge = BatchJudge {
            search: self,
            batch,
            tasks_by_trial: &tasks_by_trial,
            run_folder,
            log: RunLog::new(&batch.subject, &plan),
            judged_count: 0,
            flow: ControlFlow::Continue(()),
            error: None,
        };
        runner
            .run(plan.file.as_ref(), &artifacts, &mut |entry| {
                batch_judge.on_event(entry)
            })
            .await?;
        let judged_count = batch_judge.finish()?;
        self.folder.finish_run(run_folder)?;
        Ok(judged_count)
    }
}

/// Judges each group of a running batch as soon as it has ended.
struct BatchJudge<'a, 's> {
    search: &'a mut Search<'s>,
    batch: &'a Batch,
    tasks_by_trial: &'a [TrialTasks],
    run_folder: &'a str,
    log: RunLog<'a>,
    judged_count: usize,
    /// `Break` once the remaining trials are given up.
    flow: ControlFlow<()>,
    error: Option<ExploreError>,
}

impl<'a> BatchJudge<'a, '_> {
    fn on_event(&mut self, entry: &EventRecord) -> ControlFlow<()> {
        if let Event::TaskStarted { name, .. } = &entry.event {
            self.load_results_of_other_jobs();
            self.show_start_of_attempt(name);
        }
        let ended_task = self.log.apply(entry);
        if let Some(task) = ended_task
            && self.flow.is_continue()
        {
            self.flow = self.on_task_end(&task);
        }
        self.flow
    }

    /// Without them, the counter in this job's lines of progress would go backwards.
    fn load_results_of_other_jobs(&mut self) {
        if let Err(error) = self.search.folder.load_new_journal_lines() {
            self.error = Some(error);
            self.flow = ControlFlow::Break(());
        }
    }

    fn show_start_of_attempt(&self, task: &str) {
        if let Some((group, tasks)) = self.current_group_and_tasks()
            && let Some(index) = tasks.with_fault.iter().position(|name| name == task)
        {
            self.search.show_with_counter(&match index {
                0 => format!("trying {group}"),
                _ => format!("attempt {} in {group}", index + 1),
            });
        }
    }

    /// Called when a task of the workflow has ended. The workflow has several tasks for each group of trials, and a
    /// group is judged after its last task. Returns `Break` to give up the remaining groups.
    fn on_task_end(&mut self, task: &str) -> ControlFlow<()> {
        if self.is_attempt_with_successor(task) {
            self.log.count_ignored_failure(task);
            if self.can_continue_series(task) {
                return self.continue_series(task);
            }
        }
        // After a failure, later trials could not rely on the state of the cluster.
        if self.log.any_failure().is_some() || self.has_chain_failed() {
            return ControlFlow::Break(());
        }
        // The last group is judged after the run, because a `Break` here would skip the run's final checks.
        let uses_up_cluster = self.is_at_last_group() || !self.batch.subject.can_be_undone();
        if !self.completes_current_group(task) || uses_up_cluster {
            return ControlFlow::Continue(());
        }

        let is_cluster_usable = self.judge_current_group().unwrap_or_else(|error| {
            self.error = Some(error);
            false
        });
        if is_cluster_usable && self.search.may_start_more_work() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    fn is_attempt_with_successor(&self, task: &str) -> bool {
        let is_attempt = self
            .current_group_and_tasks()
            .is_some_and(|(_, tasks)| tasks.with_fault == [task]);
        is_attempt && !self.batch.subject.can_be_undone() && !self.is_at_last_group()
    }

    fn can_continue_series(&self, attempt: &str) -> bool {
        let has_faults_left = match &self.batch.groups[self.judged_count + 1] {
            TrialGroup::Own(_) => true,
            TrialGroup::Shared(next) => next
                .faults_with_ids()
                .any(|(_, id)| !self.log.has_proof_of_fault(&id)),
        };
        let is_unchanged = self
            .log
            .ended(attempt)
            .is_some_and(|log| has_failed_without_change(log, &self.batch.baseline));
        has_faults_left && is_unchanged && self.search.may_start_more_work()
    }

    fn continue_series(&mut self, failed_attempt: &str) -> ControlFlow<()> {
        if let Err(error) = self.judge_current_group() {
            self.error = Some(error);
            return ControlFlow::Break(());
        }
        self.log.settle_failure(failed_attempt);
        self.search
            .show_with_counter("nothing has changed: going on in the same cluster");
        ControlFlow::Continue(())
    }

    /// Whether an attempt in a shared chain has failed before its kill. The workflow ignores that error.
    fn has_chain_failed(&self) -> bool {
        let Some((TrialGroup::Shared(combined), tasks)) = self.current_group_and_tasks() else {
            return false;
        };
        let mut attempts = self.log.ended_among(&tasks.with_fault).into_iter();
        combined.fault.kind.ends_kubeadm()
            && attempts.any(|log| !log.has_step_passed() && !log.was_killed())
    }

    /// A group is complete after it was undone, when the invariants have had the time to notice what it has done.
    fn completes_current_group(&self, task: &str) -> bool {
        let Some((_group, tasks)) = self.current_group_and_tasks() else {
            return false;
        };
        tasks.afterwards.as_deref() == Some(task)
    }

    /// Returns the first group that was not judged yet, with the names of its tasks in the workflow.
    fn current_group_and_tasks(&self) -> Option<(&'a TrialGroup, &'a TrialTasks)> {
        let group = self.batch.groups.get(self.judged_count)?;
        Some((group, &self.tasks_by_trial[self.judged_count]))
    }

    fn is_at_last_group(&self) -> bool {
        self.judged_count + 1 == self.batch.groups.len()
    }

    /// Judges the group at which the run has ended, and returns how many were judged.
    fn finish(mut self) -> Result<usize, ExploreError> {
        if let Some(error) = self.error.take() {
            return Err(error);
        }
        self.withdraw_passes_if_inconclusive()?;
        self.judge_current_group()?;
        Ok(self.judged_count)
    }

    /// Takes back the passes of this run's trials if an invariant could not be checked. That only becomes known at the
    /// end of the run, when the trials have already been judged.
    fn withdraw_passes_if_inconclusive(&mut self) -> Result<(), ExploreError> {
        let Some(reason) = &self.log.inconclusive_invariant else {
            return Ok(());
        };

        let mut passes = self.search.folder.journal.attempts.clone();
        passes.retain(|(_, attempt)| attempt.run == self.run_folder && attempt.result.has_passed());
        for (_, attempt) in &mut passes {
            attempt.result = TrialResult::Undecided {
                reason: reason.clone(),
            };
        }
        self.record_attempts(&passes)
    }

    /// Decides how kubeadm has coped with the current group's faults, records that, and moves on to the next group.
    /// Returns whether that can use the same cluster, which it cannot if the run has ended before the group did.
    fn judge_current_group(&mut self) -> Result<bool, ExploreError> {
        let Some((group, tasks)) = self.current_group_and_tasks() else {
            return Ok(false);
        };
        let judge = Judge {
            subject: &self.batch.subject,
            baseline: &self.batch.baseline,
        };
        let outcome = match group {
            TrialGroup::Own(trial) => judge
                .judge(trial, tasks, &self.log)
                .map(|result| GroupOutcome::of_own_run(trial, result)),
            TrialGroup::Shared(combined) => judge.judge_shared(combined, tasks, &self.log),
        };
        let Some(outcome) = outcome else {
            return Ok(false);
        };

        self.judged_count += 1;
        self.search.folder.load_new_journal_lines()?;
        let is_cluster_usable = outcome.leaves_cluster_usable();
        self.record_outcome(outcome, group, tasks)?;
        self.search.progress().write_page()?;
        Ok(is_cluster_usable)
    }

    fn record_outcome(
        &mut self,
        outcome: GroupOutcome,
        group: &TrialGroup,
        tasks: &TrialTasks,
    ) -> Result<(), ExploreError> {
        if let Some((combined, result)) = outcome.failure {
            let judged = outcome.results.first().map(|(trial, _)| trial);
            let suspect = judged.or(outcome.isolated.first());
            self.search.show_with_counter(&match &result {
                TrialResult::Undecided { reason } => {
                    format!("the shared run is undecided: {reason}")
                }
                _ => format!(
                    "the shared run has failed after {}",
                    suspect.unwrap_or(&combined).fault
                ),
            });
            let attempt = self.describe_attempt(result, group, tasks);
            let failure = SharedFailure { combined, attempt };
            self.search
                .folder
                .append(&Entry::SharedRunFailed { failure })?;
        }

        let attempts: Vec<_> = outcome
            .results
            .into_iter()
            .map(|(trial, result)| (trial, self.describe_attempt(result, group, tasks)))
            .collect();
        self.record_attempts(&attempts)?;

        let counter = self.search.progress().format_counter();
        for trial in outcome.isolated {
            self.search
                .show(&format!("{counter} {trial}: needs its own run"));
            self.search.folder.append(&Entry::Isolated { trial })?;
        }
        Ok(())
    }

    fn describe_attempt(
        &self,
        result: TrialResult,
        group: &TrialGroup,
        tasks: &TrialTasks,
    ) -> Attempt {
        let task_logs = self.log.ended_among(tasks.all());
        Attempt {
            result,
            expectations_id: self.batch.subject.expected.id(),
            run: self.run_folder.to_owned(),
            duration: task_logs.iter().map(|log| log.duration).sum(),
            shared_task: tasks
                .with_fault
                .first()
                .filter(|_| group.is_shared())
                .cloned(),
        }
    }

    fn record_attempts(&mut self, attempts: &[(Trial, Attempt)]) -> Result<(), ExploreError> {
        for (trial, attempt) in attempts.iter().cloned() {
            self.search
                .folder
                .append(&Entry::Tried { trial, attempt })?;
        }

        let progress = self.search.progress();
        let counter = progress.format_counter();
        for (trial, _) in attempts {
            self.search
                .show(&format!("{counter} {}", progress.format_result(trial)));
        }
        Ok(())
    }
}
