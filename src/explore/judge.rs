//! Judges a trial by comparing it with the good runs.

use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::point::CallPoint;
use super::subject::Subject;
use super::symptom::{Severity, Symptom, gist};
use super::task_log::{RunLog, TaskLog, describe_verdict};
use super::trial::Trial;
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
        if let Some(reason) = reason_without_effect(trial, disturbed) {
            return Some(TrialResult::Undecided { reason });
        }

        let mut logs = vec![disturbed];
        // The tasks after a failed task may never have run, so their logs are only required up to the first failure.
        for name in &tasks.recovery {
            let has_failed = logs
                .iter()
                .any(|log| log.fails_case || log.violates_invariant());
            if !has_failed {
                logs.push(run.ended(name)?);
            }
        }
        if let Some(failed) = logs
            .iter()
            .find(|log| log.fails_case || log.violates_invariant())
        {
            let symptom = self.describe_failure(failed, trial);
            return Some(TrialResult::Suspect { symptom });
        }

        let afterwards = tasks.afterwards.as_ref().and_then(|name| run.ended(name));
        if let Some(later) = afterwards.filter(|log| log.violates_invariant()) {
            let symptom = self.describe_late_violation(logs[logs.len() - 1], later, trial);
            return Some(TrialResult::Suspect { symptom });
        }
        if let Some(error) = afterwards
            .filter(|log| log.fails_case)
            .and_then(TaskLog::failure)
        {
            let reason = format!("it could not be undone: {error}");
            return Some(TrialResult::Undecided { reason });
        }

        let mut without_evidence = logs
            .iter()
            .flat_map(|log| log.with_verdict(Verdict::Inconclusive));
        let missing_evidence = without_evidence.next().map(describe_verdict);
        Some(
            match missing_evidence.or_else(|| run.unproven_invariant.clone()) {
                Some(reason) => TrialResult::Undecided { reason },
                None => TrialResult::Passed {
                    unusual_calls: self.baseline.unusual_calls(self.subject, disturbed),
                },
            },
        )
    }

    /// Builds the symptom of a task that has gone wrong, with the worst severity that applies.
    ///
    /// If kubeadm has failed, the cluster is compared with its state before the task, to find what kubeadm has left. If
    /// kubeadm has reported success, the cluster is compared with the result of the good runs.
    fn describe_failure(&self, log: &TaskLog, trial: &Trial) -> Symptom {
        let error = command_error(log);
        let reference = if error.is_some() {
            &self.baseline.before
        } else {
            &self.baseline.after
        };
        let facts = log.facts.clone().unwrap_or_default();
        let differences = reference.differences(&facts);

        let severity = if log.with_verdict(Verdict::Fail).any(shows_lost_data) {
            Severity::LostData
        } else if self.has_lost_quorum(&facts) {
            Severity::LostQuorum
        } else if error.is_none() {
            Severity::FalseSuccess
        } else if differences.is_empty() && !trial.fault.kind.ends_kubeadm() {
            Severity::CleanFailure
        } else {
            Severity::FailureWithRemains
        };

        let mut warnings = log.warnings.iter();
        let warning = warnings.find(|text| !self.baseline.usual_warnings.contains(&gist(text)));
        Symptom {
            severity,
            missing_writes: if error.is_some() {
                Vec::new()
            } else {
                missing_writes(log)
            },
            error,
            warning: warning.cloned(),
            shows_late: false,
            differences,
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

    fn has_lost_quorum(&self, facts: &ClusterFacts) -> bool {
        let of_good_runs = self.baseline.after.has.get(ETCD);
        of_good_runs.is_some_and(|facts| facts.contains(HAS_QUORUM)) && facts.lacks_quorum()
    }
}

/// Why the trial says nothing about its fault, if that is so.
fn reason_without_effect(trial: &Trial, disturbed: &TaskLog) -> Option<String> {
    let mut faults = disturbed
        .verdicts
        .iter()
        .filter(|verdict| is_about_fault(verdict))
        .peekable();
    if faults.peek().is_none() {
        return Some(
            disturbed
                .failure()
                .unwrap_or_else(|| "the fault has no verdict".to_owned()),
        );
    }
    if let Some(fault) = faults.find(|fault| fault.verdict != Verdict::Pass) {
        return Some(describe_verdict(fault));
    }

    let came_too_late = trial.fault.kind.ends_kubeadm() && disturbed.has_step_passed();
    came_too_late.then(|| "kubeadm had done its work before it was killed".to_owned())
}

fn is_about_fault(verdict: &Judgement) -> bool {
    matches!(verdict.name, CheckId::Fault { .. } | CheckId::Faults)
}

/// Returns the error of the task's first failed kubeadm command, or the step's own error if it has failed without any
/// recorded command.
///
/// Returns `None` if kubeadm has reported success. The step can fail even then, because it checks some of kubeadm's
/// work.
fn command_error(log: &TaskLog) -> Option<String> {
    let failed = log.commands.iter().find(|command| !command.has_succeeded);
    match failed {
        Some(command) => command.error.clone().or_else(|| log.failure()),
        None if log.commands.is_empty() && !log.has_step_passed() => log.failure(),
        None => None,
    }
}

fn shows_lost_data(failed: &Judgement) -> bool {
    let check = &failed.name;
    check.is_expectation(ExpectationKey::LostWrites)
        || check.is_invariant("data-equal")
        || check.is_invariant("one-cluster")
}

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
