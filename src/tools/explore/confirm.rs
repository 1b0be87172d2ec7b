//! Turns a suspect into a finding: repeats it alone, makes its workflow smaller, and tries it with the other version.

use serde_json::{Value, json};

use super::baseline::Baseline;
use super::case_runner::CaseRunner;
use super::error::ExploreError;
use super::explored_task::Subject;
use super::fault_trials::{Disturbance, Trial};
use super::finding::RUNS_TO_CONFIRM;
use super::journal::{Comparison, Entry, Verification, VerificationVerdict, other_baseline_name};
use super::judge::{Judge, TrialResult};
use super::options::OtherVersion;
use super::search::Search;
use super::symptom::{Severity, Symptom};
use super::workflows::{TrialWorkflow, plan_workflow};

/// All of them must go wrong. On a busy machine, some do so in another way.
const MAX_REPETITIONS: usize = 5;

/// One trial, ready to run alone.
#[derive(Clone, Copy)]
struct Repetition<'a> {
    subject: &'a Subject,
    baseline: &'a Baseline,
    trial: &'a Trial,
    /// The trial that a loss is recorded for; `trial` may have only some of its faults. `None` with the version that the
    /// user compares with, whose losses are no findings.
    suspect: Option<&'a Trial>,
    /// If given, the workflow only checks what has gone wrong in this symptom. Otherwise it checks everything.
    only_check: Option<&'a Symptom>,
    runner: &'a CaseRunner<'a>,
}

impl Repetition<'_> {
    fn has_valid_workflow(&self) -> bool {
        let written = self
            .subject
            .single_workflow(self.baseline, self.trial, self.only_check);
        plan_workflow(&written.workflow).is_ok()
    }
}

/// A run of one trial.
struct RepetitionResult {
    /// `None` if the run has not come as far.
    result: Option<TrialResult>,
    run_folder: String,
}

impl RepetitionResult {
    fn symptom(&self) -> Option<&Symptom> {
        match &self.result {
            Some(TrialResult::Suspect { symptom }) => Some(symptom),
            _ => None,
        }
    }

    fn has_passed(&self) -> bool {
        matches!(self.result, Some(TrialResult::Passed { .. }))
    }

    fn is_decided(&self) -> bool {
        self.has_passed() || self.symptom().is_some()
    }

    fn shows_bug(&self, bug: &Symptom) -> bool {
        let Some(symptom) = self.symptom() else {
            return false;
        };
        symptom.severity == bug.severity && symptom.signature() == bug.signature()
    }

    fn into_verification(self, verdict: VerificationVerdict) -> Verification {
        Verification {
            verdict,
            symptom: self.symptom().cloned(),
            run: self.run_folder,
            reduced_trial: None,
        }
    }
}

impl Search<'_> {
    /// Checks whether a fault that has gone wrong on a shared cluster does so on new clusters too, and records the
    /// verdict in the journal.
    pub(super) async fn confirm(
        &mut self,
        trial: &Trial,
        symptom_in_batch: &Symptom,
    ) -> Result<(), ExploreError> {
        // Each trial is made from a recorded baseline, so this lookup succeeds.
        let Some((subject, baseline)) = self.progress().task_and_baseline_of(trial) else {
            return Ok(());
        };
        self.show(&format!("confirming on new clusters: {trial}"));
        let repetition = Repetition {
            subject: &subject,
            baseline: &baseline,
            trial,
            only_check: Some(symptom_in_batch),
            runner: &self.options.runner,
            suspect: Some(trial),
        };

        let first = self.repeat(repetition).await?;
        let verification = match first.symptom().cloned() {
            Some(symptom_alone) => {
                self.shrink_and_reproduce(repetition, first, &symptom_alone)
                    .await?
            }
            None => self.dismiss_if_it_passes_twice(repetition, first).await?,
        };
        // An interrupted run proves nothing. Without a recorded verdict, the next search tries again.
        if self.is_stopped() {
            return Ok(());
        }

        let verdict = verification.verdict;
        self.folder.append(&Entry::Verified {
            trial: trial.clone(),
            verification,
        })?;
        self.show(match self.folder.journal.unconfirmed_loss_of(trial) {
            Some(_) => "not confirmed, but a loss is reported even if it was seen only once",
            None => describe_verdict(verdict),
        });
        Ok(())
    }

    /// Makes the workflow that shows `bug` as small as possible, and then checks that it fails reliably. `failed_run`
    /// is the run of `original` in which the bug has appeared.
    async fn shrink_and_reproduce(
        &mut self,
        original: Repetition<'_>,
        failed_run: RepetitionResult,
        bug: &Symptom,
    ) -> Result<Verification, ExploreError> {
        let smallest = self.shrink(original, failed_run, bug).await?;
        let repetition = Repetition {
            subject: &smallest.subject,
            trial: &smallest.trial,
            ..original
        };
        let verdict = self
            .repeat_until_confirmed(repetition, bug.severity)
            .await?;
        let is_reduced = smallest.trial != *original.trial;
        Ok(Verification {
            reduced_trial: is_reduced.then(|| Box::new(smallest.trial)),
            ..smallest.failed_run.into_verification(verdict)
        })
    }

    /// Repeats a failing workflow until `RUNS_TO_CONFIRM` runs have failed with this severity. The failure is
    /// intermittent if a run does not fail, or if `MAX_REPETITIONS` runs are not enough.
    async fn repeat_until_confirmed(
        &mut self,
        repetition: Repetition<'_>,
        severity: Severity,
    ) -> Result<VerificationVerdict, ExploreError> {
        // The caller has already made the first run.
        let mut runs_with_severity = 1;
        for _run_number in 2..=MAX_REPETITIONS {
            let result = self.repeat(repetition).await?;
            let Some(symptom) = result.symptom() else {
                return Ok(VerificationVerdict::Intermittent);
            };
            // On a busy machine, a run can fail in another way. That neither confirms the bug nor ends the loop.
            if symptom.severity == severity {
                runs_with_severity += 1;
            }
            if runs_with_severity == RUNS_TO_CONFIRM {
                return Ok(VerificationVerdict::Confirmed);
            }
        }
        Ok(VerificationVerdict::Intermittent)
    }

    /// Decides on a fault that led to a failure on a shared cluster, but not in the `first` run on a cluster of its
    /// own. The failure is dismissed if that run and a second one both pass.
    async fn dismiss_if_it_passes_twice(
        &mut self,
        original: Repetition<'_>,
        first: RepetitionResult,
    ) -> Result<Verification, ExploreError> {
        // A run can also end without any result, for example if its fault has not taken effect.
        if !first.has_passed() {
            return Ok(first.into_verification(VerificationVerdict::Intermittent));
        }

        // The first run has only checked what had gone wrong on the shared cluster.
        let with_all_checks = Repetition {
            only_check: None,
            ..original
        };
        let second = self.repeat(with_all_checks).await?;
        // Alone, the fault may do different harm, as when an installer's retry gets through and leaves a broken node.
        if let Some(symptom) = second.symptom().cloned() {
            let repetition = Repetition {
                only_check: Some(&symptom),
                ..original
            };
            return self
                .shrink_and_reproduce(repetition, second, &symptom)
                .await;
        }

        let verdict = if second.has_passed() {
            VerificationVerdict::Dismissed
        } else {
            VerificationVerdict::Intermittent
        };
        Ok(second.into_verification(verdict))
    }

    /// Leaves faults, tasks and nodes out of a workflow, and keeps each change after which `bug` still appears.
    /// `failed_run` is the run of `original` that has shown the bug.
    async fn shrink(
        &mut self,
        original: Repetition<'_>,
        failed_run: RepetitionResult,
        bug: &Symptom,
    ) -> Result<Reproducer, ExploreError> {
        let mut smallest = Reproducer {
            subject: original.subject.clone(),
            trial: original.trial.clone(),
            failed_run,
        };
        for reduction in list_reductions(original.subject, original.trial, bug) {
            let Some((subject, trial)) = reduction.apply(&smallest) else {
                continue;
            };
            let repetition = Repetition {
                subject: &subject,
                trial: &trial,
                ..original
            };
            // The smaller workflow can be invalid, for example if a task names a node that is now left out.
            if !repetition.has_valid_workflow() {
                continue;
            }
            if !self.may_start_more_work() {
                break;
            }

            let result = self.run_once(repetition).await?;
            if result.shows_bug(bug) {
                smallest = Reproducer {
                    subject,
                    trial,
                    failed_run: result,
                };
            }
        }
        Ok(smallest)
    }

    /// Injects the fault that has shown `bug` into the version of kubeadm that the user compares with, and records
    /// whether that version has the bug too.
    pub(super) async fn compare(
        &mut self,
        trial: &Trial,
        bug: &Symptom,
    ) -> Result<(), ExploreError> {
        let Some(other) = &self.options.other_version else {
            return Ok(());
        };
        let comparison = self.try_with_other_version(other, trial, bug).await?;
        // An interrupted run proves nothing.
        if self.is_stopped() {
            return Ok(());
        }

        let version = other.version.clone();
        let verb = match comparison {
            Comparison::SameBug => "has",
            Comparison::NotSeen => "does not show",
            Comparison::Undecided | Comparison::NotTried => "gives no result for",
        };
        self.show(&format!("{version} {verb} this bug: {trial}"));
        self.folder.append(&Entry::Compared {
            trial: trial.clone(),
            version,
            has_bug: comparison == Comparison::SameBug,
            is_undecided: comparison == Comparison::Undecided,
        })
    }

    /// Injects the trial's fault into the `other` version of kubeadm, and returns whether that fails in the same way.
    async fn try_with_other_version(
        &mut self,
        other: &OtherVersion<'_>,
        trial: &Trial,
        bug: &Symptom,
    ) -> Result<Comparison, ExploreError> {
        let Some(subject) = self.options.subject_with_other_version(&trial.subject) else {
            return Ok(Comparison::Undecided);
        };
        // The result is compared with fault-free runs of that version, which are recorded on first use.
        let baseline_name = other_baseline_name(&trial.subject, &other.version);
        self.record_baseline(subject, &baseline_name, &other.runner)
            .await?;
        let Some(baseline) = self.folder.journal.baselines.get(&baseline_name).cloned() else {
            // The search was stopped during the recording.
            return Ok(Comparison::Undecided);
        };

        let repetition = Repetition {
            subject,
            baseline: &baseline,
            trial,
            only_check: None,
            runner: &other.runner,
            suspect: None,
        };
        let result = self.repeat(repetition).await?;
        if result.shows_bug(bug) {
            Ok(Comparison::SameBug)
        } else if result.is_decided() || baseline.never_reaches(&trial.first_fault().point) {
            Ok(Comparison::NotSeen)
        } else {
            Ok(Comparison::Undecided)
        }
    }

    /// Runs the trial alone on a new cluster. If the run neither passes nor shows a symptom, as when its cluster could
    /// not be set up, the trial runs once more.
    async fn repeat(
        &mut self,
        repetition: Repetition<'_>,
    ) -> Result<RepetitionResult, ExploreError> {
        let repeated = self.run_once(repetition).await?;
        if repeated.is_decided() {
            return Ok(repeated);
        }
        self.run_once(repetition).await
    }

    /// Tries one fault on a new cluster of its own, and judges the outcome. Runs nothing if the search is stopped.
    async fn run_once(
        &mut self,
        repetition: Repetition<'_>,
    ) -> Result<RepetitionResult, ExploreError> {
        let Repetition {
            subject,
            baseline,
            trial,
            only_check,
            runner,
            suspect,
        } = repetition;
        let run_folder = self.folder.next_run_folder("alone");
        if self.is_stopped() {
            return Ok(RepetitionResult {
                result: None,
                run_folder,
            });
        }

        let TrialWorkflow {
            workflow,
            tasks_by_trial,
        } = subject.single_workflow(baseline, trial, only_check);
        // The counter includes the results of the other jobs.
        self.folder.load_new_journal_lines()?;
        self.show_with_counter(&format!("repeating it in {run_folder}"));
        let log = self
            .run_to_end(subject, &workflow, &run_folder, runner, &mut |_task| {})
            .await?;
        let tasks_of_only_trial = &tasks_by_trial[0];
        let result = Judge { subject, baseline }.judge(trial, tasks_of_only_trial, &log);

        if let Some(TrialResult::Suspect { symptom }) = &result
            && let Some(trial) = suspect
            && self.folder.journal.is_new_loss(trial, symptom)
        {
            self.folder.append(&Entry::LossSeen {
                trial: trial.clone(),
                symptom: symptom.clone(),
                run: run_folder.clone(),
            })?;
        }
        Ok(RepetitionResult { result, run_folder })
    }
}

fn describe_verdict(verdict: VerificationVerdict) -> &'static str {
    match verdict {
        VerificationVerdict::Confirmed => "confirmed",
        VerificationVerdict::Dismissed => "dismissed: it passes alone, with kubeadm's own timeouts",
        VerificationVerdict::Intermittent => {
            "undecided: it does not go wrong in the same way each time"
        }
    }
}

/// The smallest subject and trial that have shown a bug, and the run in which they did.
struct Reproducer {
    subject: Subject,
    trial: Trial,
    failed_run: RepetitionResult,
}

/// A way to make a subject or a trial smaller.
enum Reduction {
    WithoutFaults(Vec<Disturbance>),
    WithoutTask(Value),
    WithoutWorkers,
    OneControlPlaneLess,
}

/// Lists the ways to make the workflow of a failing task smaller, in the order in which they are tried.
fn list_reductions(subject: &Subject, trial: &Trial, bug: &Symptom) -> Vec<Reduction> {
    let mut reductions = Vec::new();
    // Halves first, then quarters, and so on: a few faults among many are found in a few runs.
    let faults: Vec<Disturbance> = trial.faults().cloned().collect();
    let mut chunk_size = faults.len();
    while chunk_size > 1 {
        chunk_size = chunk_size.div_ceil(2);
        reductions.extend(
            faults
                .chunks(chunk_size)
                .map(|chunk| Reduction::WithoutFaults(chunk.to_vec())),
        );
    }

    // With fewer nodes or tasks, the expectations could fail even without the bug.
    if bug.needs_expectations() {
        return reductions;
    }

    for task in subject.setup.iter().rev() {
        if !builds_cluster(task) {
            reductions.push(Reduction::WithoutTask(task.clone()));
        }
    }
    reductions.push(Reduction::WithoutWorkers);

    // There are at most as many control planes as nodes. Once only one is left, this reduction is skipped.
    for _ in 0..subject.node_count() {
        reductions.push(Reduction::OneControlPlaneLess);
    }
    reductions
}

fn builds_cluster(task: &Value) -> bool {
    ["create", "init", "join"]
        .iter()
        .any(|step| task.get(step).is_some())
}

impl Reduction {
    /// Returns the subject and the trial with fewer faults, tasks or nodes. Returns `None` if there is nothing of that
    /// kind to leave out.
    fn apply(&self, current: &Reproducer) -> Option<(Subject, Trial)> {
        let mut smaller = current.subject.clone();
        let mut trial = current.trial.clone();
        let cluster = &mut smaller.settings["cluster"];
        match self {
            Self::WithoutFaults(removed) => {
                trial =
                    trial.with_faults(trial.faults().filter(|fault| !removed.contains(fault)))?;
                if trial == current.trial {
                    return None;
                }
            }
            Self::WithoutTask(task) => smaller.setup.retain(|other| other != task),
            Self::WithoutWorkers => {
                if read_node_count(cluster, "workers")? == 0 {
                    return None;
                }
                cluster["workers"] = json!(0);
            }
            Self::OneControlPlaneLess => {
                let count = read_node_count(cluster, "controlPlanes")?;
                if count <= 1 {
                    return None;
                }
                cluster["controlPlanes"] = json!(count - 1);
            }
        }
        Some((smaller, trial))
    }
}

/// Reads a number of nodes from the cluster's settings. A number that came from a template is still text.
fn read_node_count(cluster: &Value, key: &str) -> Option<u64> {
    match cluster.get(key)? {
        Value::String(text) => text.parse().ok(),
        value => value.as_u64(),
    }
}
