//! Works out what a run with the faults of several trials shows about each of them.
//!
//! A trial that this leaves without a result stays pending. Each judged run gives at least one trial a result or its
//! own run, or is a failure whose trials are halved, so a search always ends.

use std::ops::Bound;

use super::call_alignment::{Hit, Hits, find_hits};
use super::fault_trials::{Disturbance, Trial};
use super::judge::{Judge, TrialResult};
use super::task_log::{RunLog, TaskLog};
use super::workflows::TrialTasks;

/// What the run of a group of trials has shown.
#[derive(Default)]
pub(super) struct GroupOutcome {
    pub(super) results: Vec<(Trial, TrialResult)>,
    /// The trials that need their own run.
    pub(super) isolated: Vec<Trial>,
    /// If a shared run has not passed: the faults that may be the cause, and the result.
    pub(super) failure: Option<(Trial, TrialResult)>,
}

impl GroupOutcome {
    pub(super) fn of_own_run(trial: &Trial, result: TrialResult) -> Self {
        Self {
            results: vec![(trial.clone(), result)],
            ..Self::default()
        }
    }

    fn failed(combined: Trial, result: TrialResult) -> Self {
        Self {
            failure: Some((combined, result)),
            ..Self::default()
        }
    }

    /// Whether further trials can rely on the state of the cluster.
    pub(super) fn leaves_cluster_usable(&self) -> bool {
        self.failure.is_none() && self.results.iter().all(|(_, result)| result.has_passed())
    }
}

impl Judge<'_> {
    /// Judges a run with the faults of `combined`. Returns `None` if it has ended before kubeadm's tasks did.
    pub(super) fn judge_shared(
        &self,
        combined: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<GroupOutcome> {
        if combined.fault.kind.ends_kubeadm() {
            self.judge_chain_of_kills(combined, tasks, run)
        } else {
            self.judge_failed_calls(combined, tasks, run)
        }
    }

    fn judge_failed_calls(
        &self,
        combined: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<GroupOutcome> {
        let log = run.ended(tasks.with_fault.first()?)?;
        let result = self.judge(combined, tasks, run)?;
        let proven_faults = combined
            .faults_with_ids()
            .filter(|(_, id)| log.has_proof_of_fault(id))
            .map(|(fault, _)| fault);
        // In a series, the faults of earlier attempts are left out.
        let armed_faults = combined
            .faults_with_ids()
            .filter(|(_, id)| log.has_fault(id))
            .map(|(fault, _)| fault);
        let armed = combined
            .with_faults(armed_faults)
            .unwrap_or_else(|| combined.clone());
        let Some(proven) = combined.with_faults(proven_faults) else {
            return Some(judge_without_proof(&armed, armed.split(), result, run));
        };

        let hits = find_hits(&self.baseline.points, &log.calls);
        Some(match result {
            TrialResult::Passed { .. } => self.pass_retried_calls(&proven, &hits, log),
            TrialResult::Suspect { .. } => suspect_last_call(proven, &hits, log, result),
            TrialResult::Undecided { .. } => GroupOutcome::failed(armed, result),
        })
    }

    /// A call that kubeadm has not retried may have led it to a fallback, whose effect another fault can hide.
    fn pass_retried_calls(&self, proven: &Trial, hits: &Hits, log: &TaskLog) -> GroupOutcome {
        let mut outcome = GroupOutcome::default();
        for trial in proven.split() {
            match hits.get(&trial.fault.point) {
                Some(hit) if hit.is_retried => {
                    outcome.results.push((trial, self.pass_hit(hit, hits, log)));
                }
                Some(_) => outcome.isolated.push(trial),
                None => {}
            }
        }
        // If all faults have missed their points, they would do so again.
        if outcome.results.is_empty() && outcome.isolated.is_empty() {
            outcome.isolated = proven.split();
        }
        outcome
    }

    /// The unusual calls until the next fault are attributed to this one.
    fn pass_hit(&self, hit: &Hit, hits: &Hits, log: &TaskLog) -> TrialResult {
        let times = hits.values().map(|other| other.time);
        let next_hit = times.filter(|time| *time > hit.time).min();
        let period = (
            Bound::Included(hit.time),
            next_hit.map_or(Bound::Unbounded, Bound::Excluded),
        );
        TrialResult::Passed {
            unusual_calls: self.baseline.unusual_calls(self.subject, log, period),
        }
    }

    /// A chain ends with the first attempt that is not killed, which is judged as the recovery from the kills before it.
    fn judge_chain_of_kills(
        &self,
        combined: &Trial,
        tasks: &TrialTasks,
        run: &RunLog<'_>,
    ) -> Option<GroupOutcome> {
        let attempts = run.ended_among(&tasks.with_fault);
        let kill_count = attempts.iter().take_while(|log| log.was_killed()).count();
        let unreached = Vec::from_iter(combined.split().into_iter().nth(kill_count));
        let Some(proven) = combined.with_faults(combined.faults().take(kill_count)) else {
            let result = self.judge(combined, tasks, run)?;
            return Some(judge_without_proof(combined, unreached, result, run));
        };

        let result = self.judge(&proven, &tasks.ending_after_kills(kill_count), run)?;
        Some(match result {
            TrialResult::Passed { .. } => {
                let mut outcome = pass_recovered_kills(&proven, &attempts[..kill_count]);
                outcome.isolated.extend(unreached);
                outcome
            }
            TrialResult::Suspect { .. } => GroupOutcome {
                isolated: vec![proven.with_only(&proven.fault)],
                ..GroupOutcome::failed(proven, result)
            },
            TrialResult::Undecided { .. } => GroupOutcome::failed(combined.clone(), result),
        })
    }
}

/// Judges a run in which no fault has taken effect.
fn judge_without_proof(
    combined: &Trial,
    unreached: Vec<Trial>,
    result: TrialResult,
    run: &RunLog<'_>,
) -> GroupOutcome {
    if run.any_failure().is_some() {
        return GroupOutcome::failed(combined.clone(), result);
    }
    GroupOutcome {
        isolated: unreached,
        ..GroupOutcome::default()
    }
}

/// The failure is the result of the last fault if kubeadm has given up at that call, and has either retried all others or
/// made no call afterwards. Otherwise the last fault first gets its own run, so that it is not added to the finding of
/// another.
fn suspect_last_call(
    proven: Trial,
    hits: &Hits,
    log: &TaskLog,
    result: TrialResult,
) -> GroupOutcome {
    let last = last_fault_in_time(&proven, hits, log);
    let has_retried_others = proven
        .faults()
        .filter(|fault| *fault != last)
        .all(|fault| hits.get(&fault.point).is_some_and(|hit| hit.is_retried));
    let is_loss = matches!(&result, TrialResult::Suspect { symptom } if symptom.is_loss());
    let is_cause = hits.get(&last.point).is_some_and(|hit| {
        let has_failed_there =
            !log.has_step_passed() && log.calls.iter().all(|made| made.call.began <= hit.time);
        !hit.is_retried && (has_retried_others || (has_failed_there && !is_loss))
    });

    let last = proven.with_only(last);
    let mut outcome = GroupOutcome::failed(proven, result.clone());
    if is_cause {
        outcome.results.push((last, result));
    } else {
        outcome.isolated.push(last);
    }
    outcome
}

/// This is not always the fault of the last point: if a polling loop takes longer than in the good runs, it triggers the
/// fault of a later, equal call.
fn last_fault_in_time<'t>(proven: &'t Trial, hits: &Hits, log: &TaskLog) -> &'t Disturbance {
    let affected_calls = log
        .calls
        .iter()
        .filter(|made| made.call.disturbance.is_some());
    let last_time = affected_calls.map(|made| made.call.began).max();
    proven
        .faults()
        .find(|fault| {
            hits.get(&fault.point)
                .is_some_and(|hit| Some(hit.time) == last_time)
        })
        .unwrap_or(&proven.fault)
}

/// If the attempt after a kill skips the interrupted call, it has taken another path, and its own kill hides where that
/// would have led. The attempt after the last kill has run to its end.
fn pass_recovered_kills(proven: &Trial, killed_attempts: &[&TaskLog]) -> GroupOutcome {
    let mut outcome = GroupOutcome::default();
    for (index, trial) in proven.split().into_iter().enumerate() {
        // A call at which kubeadm is killed may not be recorded, but the kill proves that it was sent.
        let next_kill = proven.faults().nth(index + 1);
        let is_killed_there_again = next_kill.is_some_and(|kill| kill.point == trial.fault.point);
        if let Some(point) = trial.fault.point.as_call()
            && !is_killed_there_again
            && let Some(next_attempt) = killed_attempts.get(index + 1)
            && !next_attempt
                .calls
                .iter()
                .any(|made| point.selects(&made.call))
        {
            outcome.isolated.push(trial);
        } else {
            let unusual_calls = Vec::new();
            outcome
                .results
                .push((trial, TrialResult::Passed { unusual_calls }));
        }
    }
    outcome
}

#[cfg(test)]
mod tests {
    use super::super::fault_trials::FaultKind;
    use super::super::fixture::{failure, log_of_calls, points_of_calls};
    use super::super::symptom::Severity;
    use super::*;

    /// Judges a failed run in which each call of the good run had a fault, and says what follows for which call.
    fn blame(good_run: &str, failed_run: &str, severity: Severity) -> String {
        let points = points_of_calls(good_run);
        let kind = FaultKind::Refused;
        let mut faults: Vec<_> = points
            .iter()
            .cloned()
            .map(|point| Disturbance { point, kind })
            .collect();
        let proven = Trial {
            subject: String::new(),
            fault: faults.pop().unwrap(),
            earlier_fault: None,
            combined_with: faults,
        };
        let log = log_of_calls(failed_run);
        let hits = find_hits(&points, &log.calls);
        let symptom = failure(severity, "an error");

        let outcome = suspect_last_call(proven, &hits, &log, TrialResult::Suspect { symptom });

        match outcome.results.first() {
            Some((trial, _)) => format!("{} has failed", trial.fault.point),
            None => format!("{} runs alone", outcome.isolated[0].fault.point),
        }
    }

    #[test]
    fn a_fault_that_a_poll_has_triggered_early_is_not_the_last_one() {
        let failed_run = "Range! Range Status! Status Status! Status MemberList!";

        let result = blame(
            "Range Status MemberList Status",
            failed_run,
            Severity::CleanFailure,
        );

        assert_eq!(result, "cp2: MemberList has failed");
    }

    #[test]
    fn after_a_fallback_only_an_immediate_error_without_a_loss_needs_no_own_run() {
        for (failed_run, severity, expected) in [
            ("Range! Status!", Severity::CleanFailure, "has failed"),
            (
                "Range! Status! MemberList",
                Severity::CleanFailure,
                "runs alone",
            ),
            ("Range! Status!", Severity::LostData, "runs alone"),
        ] {
            let result = blame("Range Status", failed_run, severity);

            assert_eq!(result, format!("cp2: Status {expected}"));
        }
    }
}
