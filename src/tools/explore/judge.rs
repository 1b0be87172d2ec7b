//! Judges a trial by comparing it with the good runs.
//!
//! Only writes to the API server must be seen to succeed. etcd's show in the member list, and a member that removes itself may
//! end before it answers.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::fault_trials::Trial;
use super::point::CallPoint;
use super::symptom::{Severity, Symptom, gist};
use super::task_log::{RunLog, TaskLog, describe_judgement};
use super::workflows::TrialTasks;
use joinder_checks::invariant::Invariant;
use joinder_model::event::cluster_facts::{ETCD, HAS_QUORUM};
use joinder_model::event::{CheckId, ClusterFacts, ExpectationKey, Judgement, Verdict};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub(super) enum TrialResult {
    Passed {
        /// Calls that kubeadm has only made because of the fault.
        unusual_calls: Vec<CallPoint>,
    },
    /// It has gone wrong once, which makes no finding yet.
    Suspect {
        symptom: Symptom,
    },
    Undecided {
        reason: String,
    },
}

impl TrialResult {
    pub(super) fn has_passed(&self) -> bool {
        matches!(self, Self::Passed { .. })
    }
}

pub(super) struct Judge<'a> {
    pub(super) subject: &'a Subject,
    pub(super) baseline: &'a Baseline,
}

impl Judge<'_> {
    /// Decides from the log of a run how kubeadm has coped with one fault: it has passed, has gone wrong, or the run
    /// does not show which. Returns `None` if the run has ended before kubeadm's tasks did.
    pub(super) fn judge(
        &self,
        trial: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<TrialResult> {
        let result = self.judge_tasks_in_order(trial, tasks, run);

        // Neither missing evidence nor an earlier, lesser failure may hide a loss.
        let first_symptom = match &result {
            Some(TrialResult::Suspect { symptom }) => Some(symptom.clone()),
            _ => None,
        };
        let worst_symptom = first_symptom
            .into_iter()
            .chain(self.find_loss(trial, tasks, run))
            .min_by_key(|symptom| symptom.severity);
        let symptom = self.with_damage_of_run(worst_symptom, trial, tasks, run);

        match (symptom, run.starvation.clone()) {
            (Some(symptom), starvation) if symptom.has_damage() || starvation.is_none() => {
                Some(TrialResult::Suspect { symptom })
            }
            (_, Some(reason)) => result.and(Some(TrialResult::Undecided { reason })),
            (_, None) => result,
        }
    }

    /// The run reports some damage only at its end, when the trial's tasks may all have passed.
    fn with_damage_of_run(
        &self,
        symptom: Option<Symptom>,
        trial: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<Symptom> {
        let Some(first_verdict) = run.damage.first() else {
            return symptom;
        };

        let mut symptom = symptom.or_else(|| {
            let last_attempt = run.ended_among(&tasks.with_fault_and_recovery).pop()?;
            Some(Symptom {
                failed_check: describe_judgement(first_verdict),
                ..self.describe_failure(last_attempt, trial)
            })
        })?;
        for kind in run.damage.iter().filter_map(Judgement::damage) {
            symptom.add_damage(kind);
        }
        Some(symptom)
    }

    /// The worst loss of data or quorum in any of the trial's tasks.
    fn find_loss(&self, trial: &Trial, tasks: &TrialTasks, run: &RunLog<'_>) -> Option<Symptom> {
        run.ended(tasks.with_fault.first()?)?;
        // A fault that was not healed may itself have taken the quorum.
        let has_fault_worked = self.find_ineffective_fault(trial, tasks, run).is_none();

        run.ended_among(tasks.all())
            .into_iter()
            .filter(|log| log.has_gone_wrong())
            .map(|log| self.describe_failure(log, trial))
            .filter(|symptom| match symptom.severity {
                Severity::LostQuorum => has_fault_worked,
                _ => symptom.is_loss(),
            })
            .min_by_key(|symptom| symptom.severity)
    }

    /// Judges a trial by the first of its tasks that has gone wrong or lacks evidence.
    fn judge_tasks_in_order(
        &self,
        trial: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<TrialResult> {
        let task_with_fault = run.ended(tasks.with_fault.first()?)?;
        if let Some(reason) = self.find_ineffective_fault(trial, tasks, run) {
            return Some(TrialResult::Undecided { reason });
        }

        // Check the task with the fault and, if the fault has killed kubeadm, the repair and the second attempt.
        let mut logs = Vec::new();
        for name in &tasks.with_fault_and_recovery {
            let log = run.ended(name)?;
            // An attempt whose kill was not reached has `ignoreError`, but must succeed.
            let has_failed_recovery = !tasks.with_fault.contains(name) && !log.has_step_passed();
            if log.has_gone_wrong() || has_failed_recovery {
                let symptom = self.describe_failure(log, trial);
                return Some(TrialResult::Suspect { symptom });
            }
            logs.push(log);
        }

        // Some damage only shows in the next task. Not every workflow has one, and it need not have run.
        let last_kubeadm_task = logs.last()?;
        let next_task = tasks.afterwards.as_ref().and_then(|name| run.ended(name));
        if let Some(next_task) = next_task
            && let Some(result) = self.judge_task_afterwards(trial, last_kubeadm_task, next_task)
        {
            return Some(result);
        }

        if let Some(reason) = find_missing_evidence(&logs, run) {
            return Some(TrialResult::Undecided { reason });
        }
        let unusual_calls = self
            .baseline
            .unusual_calls(self.subject, task_with_fault, ..);
        Some(TrialResult::Passed { unusual_calls })
    }

    /// Judges the task that follows a passed kubeadm task, to undo it or only to wait. Returns `None` if that
    /// `next_task` went well.
    fn judge_task_afterwards(
        &self,
        trial: &Trial,
        kubeadm_task: &TaskLog,
        next_task: &TaskLog,
    ) -> Option<TrialResult> {
        if next_task.violates_invariant() {
            let symptom = self.describe_late_violation(kubeadm_task, next_task, trial);
            return Some(TrialResult::Suspect { symptom });
        }
        // A failed undo does not prove that kubeadm has mishandled the fault.
        if next_task.counts_as_failure
            && let Some(error) = next_task.failure()
        {
            let reason = format!("it could not be undone: {error}");
            return Some(TrialResult::Undecided { reason });
        }
        None
    }

    /// Builds the symptom of a task that has gone wrong, with the worst severity that applies.
    fn describe_failure(&self, log: &TaskLog, trial: &Trial) -> Symptom {
        let facts = log.facts.clone().unwrap_or_default();
        let error = if self.subject.is_installer {
            find_installer_error(log)
        } else {
            find_kubeadm_error(log)
        };
        let mut symptom = match error {
            Some(error) => self.describe_failed_command(log, &facts, error, trial),
            None => self.describe_false_success(log, &facts),
        };

        let has_long_gap = log
            .with_verdict(Verdict::Fail)
            .any(|failed| failed.name.is_expectation(ExpectationKey::WriteGap));
        let is_dead_at_end = log
            .with_verdict(Verdict::Fail)
            .any(|failed| failed.name == Invariant::AliveAtEnd.check_id());
        if self.has_lost_quorum(&facts)
            || is_dead_at_end
            || (self.subject.judges_quorum_by_write_gap() && has_long_gap)
        {
            symptom.severity = Severity::LostQuorum;
        }
        for failed in log.with_verdict(Verdict::Fail) {
            if let Some(kind) = failed.damage() {
                symptom.add_damage(kind);
            }
        }
        symptom
    }

    /// Builds the symptom of a task in which kubeadm has failed with `error`. The cluster's `facts` are compared with
    /// its state before the task, to find what kubeadm has left behind.
    fn describe_failed_command(
        &self,
        log: &TaskLog,
        facts: &ClusterFacts,
        error: String,
        trial: &Trial,
    ) -> Symptom {
        let differences = self.baseline.before.differences(facts);
        // A failure after a kill is blamed on what the killed kubeadm has left behind, even if the facts are unchanged.
        // `init` has no earlier state to compare with, but has written its files before its first call.
        let has_remains =
            !differences.is_empty() || trial.fault.kind.ends_kubeadm() || self.subject.is_init();
        let severity = if has_remains {
            Severity::FailureWithRemains
        } else {
            Severity::CleanFailure
        };

        Symptom {
            severity,
            error: Some(error),
            warning: self.first_unusual_warning(log).cloned(),
            differences,
            missing_writes: Vec::new(),
            lacks_retry: log.lacks_retry(),
            is_noticed_after_task: false,
            damage: BTreeSet::new(),
            failed_check: log.failure().unwrap_or_default(),
        }
    }

    /// Describes a task that has gone wrong although kubeadm has reported success. The cluster's `facts` are compared
    /// with its state after the fault-free runs of the `baseline`.
    fn describe_false_success(&self, log: &TaskLog, facts: &ClusterFacts) -> Symptom {
        Symptom {
            severity: Severity::FalseSuccess,
            error: None,
            warning: self.first_unusual_warning(log).cloned(),
            differences: self.baseline.after.differences(facts),
            missing_writes: missing_writes(log),
            lacks_retry: false,
            is_noticed_after_task: false,
            damage: BTreeSet::new(),
            failed_check: log.failure().unwrap_or_default(),
        }
    }

    /// Describes a kubeadm task that seemed to pass, but whose damage an invariant has reported during the next task.
    /// Some invariants allow a wrong state for several seconds, so the violation is blamed on the earlier task.
    fn describe_late_violation(
        &self,
        kubeadm_task: &TaskLog,
        next_task: &TaskLog,
        trial: &Trial,
    ) -> Symptom {
        let mut log = kubeadm_task.clone();
        log.judgements.extend(next_task.violations().cloned());
        Symptom {
            is_noticed_after_task: true,
            ..self.describe_failure(&log, trial)
        }
    }

    fn first_unusual_warning<'l>(&self, log: &'l TaskLog) -> Option<&'l String> {
        let usual = &self.baseline.usual_warnings;
        log.warnings
            .iter()
            .find(|text| !usual.contains(&gist(text)))
    }

    fn has_lost_quorum(&self, facts: &ClusterFacts) -> bool {
        let Some(etcd_after_good_runs) = self.baseline.after.has.get(ETCD) else {
            return false;
        };
        etcd_after_good_runs.contains(HAS_QUORUM) && facts.lacks_quorum()
    }

    fn find_ineffective_fault(
        &self,
        trial: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<String> {
        let must_fail = trial.fault.kind.needs_second_attempt(self.subject);
        let mut logs = run.ended_among(&tasks.with_fault).into_iter();
        logs.find_map(|log| explain_ineffective_fault(log, must_fail))
    }
}

/// Explains why the trial's fault has not taken effect. Returns `None` if it has.
fn explain_ineffective_fault(task_with_fault: &TaskLog, must_fail: bool) -> Option<String> {
    // The run judges each fault too. That judgement passes if the fault has taken effect.
    let judgements: Vec<&Judgement> = task_with_fault
        .judgements
        .iter()
        .filter(|judgement| is_about_fault(judgement))
        // A shared run need not reach all of its faults.
        .filter(|judgement| judgement.verdict != Verdict::NotApplicable)
        .collect();
    if judgements.is_empty() {
        let failure = task_with_fault.failure();
        return Some(failure.unwrap_or_else(|| "the fault was not checked".to_owned()));
    }
    for judgement in judgements {
        if judgement.verdict != Verdict::Pass {
            return Some(describe_judgement(judgement));
        }
    }
    if must_fail && task_with_fault.has_step_passed() {
        return Some("kubeadm had done its work before it was killed".to_owned());
    }
    None
}

/// Describes the first inconclusive check of these tasks, or else an inconclusive invariant of the whole run.
fn find_missing_evidence(logs: &[&TaskLog], run: &RunLog<'_>) -> Option<String> {
    for log in logs {
        if let Some(judgement) = log.with_verdict(Verdict::Inconclusive).next() {
            return Some(describe_judgement(judgement));
        }
    }
    run.inconclusive_invariant.clone()
}

fn is_about_fault(verdict: &Judgement) -> bool {
    matches!(verdict.name, CheckId::Fault { .. } | CheckId::Faults)
}

/// A failed kubeadm only counts if the installer has not recovered from it.
fn find_installer_error(log: &TaskLog) -> Option<String> {
    log.failure().filter(|_| !log.has_step_passed())
}

/// Returns the error with which kubeadm has failed in a task, or `None` if it has reported success. Where kubeadm's own
/// message is missing, the task's failure stands in for it.
fn find_kubeadm_error(log: &TaskLog) -> Option<String> {
    if let Some(failed) = log.commands.iter().find(|command| !command.has_succeeded) {
        return failed.error.clone().or_else(|| log.failure());
    }
    // Without any recorded kubeadm command, only a failed step shows that kubeadm has failed.
    if log.commands.is_empty() && !log.has_step_passed() {
        return log.failure();
    }
    None
}

/// Returns the writes to the API server that kubeadm makes without a fault, but has not made in this task. The workflow
/// has a `calls` expectation for each of them, so these are the ones that have failed.
fn missing_writes(log: &TaskLog) -> Vec<String> {
    let mut writes = Vec::new();
    for failed in log.with_verdict(Verdict::Fail) {
        if let CheckId::Expectation {
            key: ExpectationKey::Calls,
            subject: Some(write),
        } = &failed.name
        {
            writes.push(write.clone());
        }
    }
    writes
}
