//! Judges a trial by comparing it with the good runs.

use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::fault_trials::Trial;
use super::point::CallPoint;
use super::symptom::{Severity, Symptom, gist};
use super::task_log::{RunLog, TaskLog, describe_verdict};
use super::workflows::TrialTasks;
use crate::event::cluster_facts::{ETCD, HAS_QUORUM};
use crate::event::{CheckId, ClusterFacts, ExpectationKey, Judgement, Verdict};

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

pub(super) struct Judge<'a> {
    pub(super) subject: &'a Subject,
    pub(super) baseline: &'a Baseline,
}

impl Judge<'_> {
    /// Decides from the log of a run whether a trial has passed, has gone wrong, or is undecided. Returns `None` if the
    /// run has ended before the trial did.
    pub(super) fn judge(
        &self,
        trial: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<TrialResult> {
        let disturbed = run.ended(&tasks.disturbed)?;
        if let Some(reason) = explain_ineffective_fault(trial, disturbed) {
            return Some(TrialResult::Undecided { reason });
        }

        // Check the task with the fault and, if the fault has killed kubeadm, the repair and the second attempt.
        let mut logs = Vec::new();
        for name in tasks.disturbed_and_recovery() {
            let log = run.ended(name)?;
            if log.has_gone_wrong() {
                let symptom = self.describe_failure(log, trial);
                return Some(TrialResult::Suspect { symptom });
            }
            logs.push(log);
        }

        // Some damage only shows in the task that follows the trial.
        let last_attempt = logs.last()?;
        if let Some(name) = &tasks.afterwards
            && let Some(afterwards) = run.ended(name)
            && let Some(result) = self.judge_task_afterwards(trial, last_attempt, afterwards)
        {
            return Some(result);
        }

        if let Some(reason) = find_missing_evidence(&logs, run) {
            return Some(TrialResult::Undecided { reason });
        }
        let unusual_calls = self.baseline.unusual_calls(self.subject, disturbed);
        Some(TrialResult::Passed { unusual_calls })
    }

    /// Judges the task that undoes a passed attempt, or that waits after it. Returns `None` if that task went well.
    fn judge_task_afterwards(
        &self,
        trial: &Trial,
        attempt: &TaskLog,
        afterwards: &TaskLog,
    ) -> Option<TrialResult> {
        if afterwards.violates_invariant() {
            let symptom = self.describe_late_violation(attempt, afterwards, trial);
            return Some(TrialResult::Suspect { symptom });
        }
        if afterwards.fails_case
            && let Some(error) = afterwards.failure()
        {
            let reason = format!("it could not be undone: {error}");
            return Some(TrialResult::Undecided { reason });
        }
        None
    }

    /// Builds the symptom of a task that has gone wrong, with the worst severity that applies.
    fn describe_failure(&self, log: &TaskLog, trial: &Trial) -> Symptom {
        let facts = log.facts.clone().unwrap_or_default();
        let mut symptom = match command_error(log) {
            Some(error) => self.describe_failed_command(log, &facts, error, trial),
            None => self.describe_false_success(log, &facts),
        };

        if log.with_verdict(Verdict::Fail).any(shows_lost_data) {
            symptom.severity = Severity::LostData;
        } else if self.has_lost_quorum(&facts) {
            symptom.severity = Severity::LostQuorum;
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
        let severity = if differences.is_empty() && !trial.fault.kind.ends_kubeadm() {
            Severity::CleanFailure
        } else {
            Severity::FailureWithRemains
        };

        Symptom {
            severity,
            error: Some(error),
            warning: self.first_unusual_warning(log).cloned(),
            differences,
            missing_writes: Vec::new(),
            shows_late: false,
            failure: log.failure().unwrap_or_default(),
        }
    }

    /// Builds the symptom of a task that has gone wrong although kubeadm has reported success. The cluster's `facts`
    /// are compared with the result of the good runs.
    fn describe_false_success(&self, log: &TaskLog, facts: &ClusterFacts) -> Symptom {
        Symptom {
            severity: Severity::FalseSuccess,
            error: None,
            warning: self.first_unusual_warning(log).cloned(),
            differences: self.baseline.after.differences(facts),
            missing_writes: missing_writes(log),
            shows_late: false,
            failure: log.failure().unwrap_or_default(),
        }
    }

    /// Builds the symptom of an `attempt` that has passed, but after which the task `later` has violated an invariant.
    /// Some invariants allow a wrong state for several seconds, so the violation is attributed to the attempt.
    fn describe_late_violation(
        &self,
        attempt: &TaskLog,
        later: &TaskLog,
        trial: &Trial,
    ) -> Symptom {
        let mut log = attempt.clone();
        log.verdicts.extend(later.violations().cloned());
        Symptom {
            shows_late: true,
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
}

/// Explains why the trial's fault has not taken effect. Returns `None` if it has.
fn explain_ineffective_fault(trial: &Trial, disturbed: &TaskLog) -> Option<String> {
    // A fault has a check of its own, which passes if the fault has taken effect.
    let fault_checks: Vec<&Judgement> = disturbed
        .verdicts
        .iter()
        .filter(|check| is_about_fault(check))
        .collect();
    if fault_checks.is_empty() {
        let failure = disturbed.failure();
        return Some(failure.unwrap_or_else(|| "the fault has no verdict".to_owned()));
    }
    for check in fault_checks {
        if check.verdict != Verdict::Pass {
            return Some(describe_verdict(check));
        }
    }
    if trial.fault.kind.ends_kubeadm() && disturbed.has_step_passed() {
        return Some("kubeadm had done its work before it was killed".to_owned());
    }
    None
}

/// Describes the first inconclusive check of these tasks, or else an inconclusive invariant of the whole run.
fn find_missing_evidence(logs: &[&TaskLog], run: &RunLog<'_>) -> Option<String> {
    for log in logs {
        if let Some(judgement) = log.with_verdict(Verdict::Inconclusive).next() {
            return Some(describe_verdict(judgement));
        }
    }
    run.unproven_invariant.clone()
}

fn is_about_fault(verdict: &Judgement) -> bool {
    matches!(verdict.name, CheckId::Fault { .. } | CheckId::Faults)
}

/// Returns the error of the task's first failed kubeadm command, or `None` if kubeadm has reported success.
fn command_error(log: &TaskLog) -> Option<String> {
    if let Some(failed) = log.commands.iter().find(|command| !command.has_succeeded) {
        return failed.error.clone().or_else(|| log.failure());
    }
    // If no command was recorded, the error of the task's step is the only hint that kubeadm has failed.
    if log.commands.is_empty() && !log.has_step_passed() {
        return log.failure();
    }
    None
}

fn shows_lost_data(failed: &Judgement) -> bool {
    let check = &failed.name;
    check.is_expectation(ExpectationKey::LostWrites)
        || check.is_invariant("data-equal")
        || check.is_invariant("one-cluster")
}

/// Returns the calls whose `calls` expectation has failed: the writes of a good run that this task has not made.
fn missing_writes(log: &TaskLog) -> Vec<String> {
    let mut writes = Vec::new();
    for failed in log.with_verdict(Verdict::Fail) {
        if let CheckId::Expectation {
            key: ExpectationKey::Calls,
            subject: Some(call),
        } = &failed.name
        {
            writes.push(call.clone());
        }
    }
    writes
}
