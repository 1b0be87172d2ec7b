//! Turns a suspect into a finding: repeats it alone, makes its workflow smaller, and tries it with the other version.

use serde_json::{Value, json};

use super::baseline::Baseline;
use super::case_runner::CaseRunner;
use super::error::ExploreError;
use super::explored_task::Subject;
use super::fault_trials::Trial;
use super::finding::RUNS_TO_CONFIRM;
use super::journal::{Entry, Verification, VerificationVerdict};
use super::judge::{Judge, TrialResult};
use super::options::OtherVersion;
use super::search::Search;
use super::symptom::{Severity, Symptom};
use super::workflows::plan_workflow;

/// All of them must go wrong. On a busy machine, some do so in another way.
const MAX_RUNS_TO_CONFIRM: usize = 5;

/// One trial, ready to run alone.
#[derive(Clone, Copy)]
struct Repetition<'a> {
    subject: &'a Subject,
    baseline: &'a Baseline,
    trial: &'a Trial,
    /// If given, the workflow only expects what has gone wrong here.
    symptom: Option<&'a Symptom>,
    runner: &'a dyn CaseRunner,
}

impl Repetition<'_> {
    fn has_valid_workflow(&self) -> bool {
        let written = self
            .subject
            .single_workflow(self.baseline, self.trial, self.symptom);
        plan_workflow(&written.workflow).is_ok()
    }
}

/// A run of one trial.
struct RepetitionResult {
    /// `None` if the run has not come as far.
    result: Option<TrialResult>,
    run: String,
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
            run: self.run,
        }
    }
}

impl Search<'_> {
    /// Repeats a suspect trial alone on new clusters, and records in the journal whether it is confirmed, dismissed or
    /// intermittent. Nothing is recorded if the search is stopped meanwhile, so that the next search confirms it again.
    pub(super) async fn confirm(
        &mut self,
        trial: &Trial,
        symptom: &Symptom,
    ) -> Result<(), ExploreError> {
        let Some((subject, baseline)) = self.progress().subject_of(trial) else {
            return Ok(());
        };
        self.show(&format!("confirming on new clusters: {trial}"));
        let repetition = Repetition {
            subject: &subject,
            baseline: &baseline,
            trial,
            symptom: Some(symptom),
            runner: self.options.runner,
        };

        let first = self.repeat(repetition).await?;
        let verification = match first.symptom().cloned() {
            Some(bug) => self.verify_bug(repetition, first, &bug).await?,
            None => self.verify_pass(repetition, first).await?,
        };
        if self.is_stopped() {
            return Ok(());
        }

        self.show(describe_verdict(verification.verdict));
        self.folder.append(&Entry::Verified {
            trial: trial.clone(),
            verification,
        })
    }

    /// Checks whether a bug can be reproduced: makes the workflow as small as possible, and then runs it several times.
    ///
    /// `first` is a run of the trial on a cluster of its own, which has shown `bug`.
    async fn verify_bug(
        &self,
        original: Repetition<'_>,
        first: RepetitionResult,
        bug: &Symptom,
    ) -> Result<Verification, ExploreError> {
        let smallest = self.shrink(original, first, bug).await?;
        let repetition = Repetition {
            subject: &smallest.subject,
            ..original
        };
        let verdict = self
            .repeat_until_confirmed(repetition, bug.severity)
            .await?;
        Ok(smallest.failure.into_verification(verdict))
    }

    /// Repeats a trial until `RUNS_TO_CONFIRM` runs have gone wrong with this severity. The trial is intermittent if a
    /// run does not go wrong, or if `MAX_RUNS_TO_CONFIRM` runs are not enough.
    async fn repeat_until_confirmed(
        &self,
        repetition: Repetition<'_>,
        severity: Severity,
    ) -> Result<VerificationVerdict, ExploreError> {
        // The caller has already made the first run.
        let mut runs_with_severity = 1;
        for _run_number in 2..=MAX_RUNS_TO_CONFIRM {
            let result = self.repeat(repetition).await?;
            let Some(symptom) = result.symptom() else {
                return Ok(VerificationVerdict::Intermittent);
            };
            if symptom.severity == severity {
                runs_with_severity += 1;
            }
            if runs_with_severity == RUNS_TO_CONFIRM {
                return Ok(VerificationVerdict::Confirmed);
            }
        }
        Ok(VerificationVerdict::Intermittent)
    }

    /// Decides on a trial that went wrong in a batch, but not in its `first` run on a cluster of its own. It is
    /// dismissed if that run and a second one both pass, and otherwise counts as intermittent.
    async fn verify_pass(
        &self,
        original: Repetition<'_>,
        first: RepetitionResult,
    ) -> Result<Verification, ExploreError> {
        if !first.has_passed() {
            return Ok(first.into_verification(VerificationVerdict::Intermittent));
        }

        // The first run has only checked what had gone wrong in the batch.
        let with_all_checks = Repetition {
            symptom: None,
            ..original
        };
        let second = self.repeat(with_all_checks).await?;
        let verdict = if second.has_passed() {
            VerificationVerdict::Dismissed
        } else {
            VerificationVerdict::Intermittent
        };
        Ok(second.into_verification(verdict))
    }

    /// Leaves out tasks and nodes as long as the bug still shows. `failure` is a run of `original` that shows the bug.
    async fn shrink(
        &self,
        original: Repetition<'_>,
        failure: RepetitionResult,
        bug: &Symptom,
    ) -> Result<Reproducer, ExploreError> {
        let mut smallest = Reproducer {
            subject: original.subject.clone(),
            failure,
        };
        for reduction in list_reductions(original.subject) {
            let Some(smaller) = reduction.apply(&smallest.subject) else {
                continue;
            };
            let repetition = Repetition {
                subject: &smaller,
                ..original
            };
            // The smaller workflow can be invalid, for example if a task names a node that is now left out.
            if !repetition.has_valid_workflow() || !self.may_go_on() {
                continue;
            }

            let result = self.run_once(repetition).await?;
            if result.shows_bug(bug) {
                smallest = Reproducer {
                    subject: smaller,
                    failure: result,
                };
            }
        }
        Ok(smallest)
    }

    /// Runs a finding's trial with the other version, and records whether that has the bug too.
    pub(super) async fn compare(
        &mut self,
        trial: &Trial,
        bug: &Symptom,
    ) -> Result<(), ExploreError> {
        let Some(other) = &self.options.other_version else {
            return Ok(());
        };
        let has_bug = self.other_version_shows_bug(other, trial, bug).await?;
        if self.is_stopped() {
            return Ok(());
        }

        let version = other.version.clone();
        let verb = if has_bug { "has" } else { "does not show" };
        self.show(&format!("{version} {verb} this bug: {trial}"));
        self.folder.append(&Entry::Compared {
            trial: trial.clone(),
            version,
            has_bug,
        })
    }

    /// Runs the trial with the other version, and returns whether that shows the same bug.
    async fn other_version_shows_bug(
        &mut self,
        other: &OtherVersion<'_>,
        trial: &Trial,
        bug: &Symptom,
    ) -> Result<bool, ExploreError> {
        let Some(subject) = self.options.subject_with_other_version(&trial.subject) else {
            return Ok(false);
        };
        // The trial is judged against good runs of that version, which are recorded on first use.
        let baseline_name = format!("{} with {}", trial.subject, other.version);
        self.record_baseline(subject, &baseline_name, other.runner)
            .await?;
        let Some(baseline) = self.folder.journal.baselines.get(&baseline_name) else {
            return Ok(false);
        };

        let repetition = Repetition {
            subject,
            baseline,
            trial,
            symptom: None,
            runner: other.runner,
        };
        let result = self.repeat(repetition).await?;
        Ok(result.shows_bug(bug))
    }

    /// Runs the trial alone on a new cluster. If the run neither passes nor shows a symptom, as when its cluster could
    /// not be set up, the trial runs once more.
    async fn repeat(&self, repetition: Repetition<'_>) -> Result<RepetitionResult, ExploreError> {
        let repeated = self.run_once(repetition).await?;
        if repeated.has_passed() || repeated.symptom().is_some() {
            return Ok(repeated);
        }
        self.run_once(repetition).await
    }

    async fn run_once(&self, repetition: Repetition<'_>) -> Result<RepetitionResult, ExploreError> {
        let Repetition {
            subject,
            baseline,
            trial,
            symptom,
            runner,
        } = repetition;
        let run = self.folder.next_run_folder("alone");
        if self.is_stopped() {
            return Ok(RepetitionResult { result: None, run });
        }

        let written = subject.single_workflow(baseline, trial, symptom);
        let log = self
            .run_to_end(subject, &written.workflow, &run, runner)
            .await?;
        let tasks_of_only_trial = &written.trials[0];
        let result = Judge { subject, baseline }.judge(trial, tasks_of_only_trial, &log);
        Ok(RepetitionResult { result, run })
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

/// The smallest subject that has shown a bug, and the run in which it did.
struct Reproducer {
    subject: Subject,
    failure: RepetitionResult,
}

/// A way to make a subject smaller.
enum Reduction {
    WithoutTask(Value),
    WithoutWorkers,
    OneControlPlaneLess,
}

/// Lists the ways to shrink a subject, in the order in which they are tried.
fn list_reductions(subject: &Subject) -> Vec<Reduction> {
    let mut reductions = Vec::new();
    for task in subject.setup.iter().rev() {
        if !builds_cluster(task) {
            reductions.push(Reduction::WithoutTask(task.clone()));
        }
    }
    reductions.push(Reduction::WithoutWorkers);

    // Control planes are removed one at a time. Their number is at most that of all nodes, and surplus attempts are
    // skipped.
    let node_count = subject.short_names.len();
    for _ in 0..node_count {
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
    /// Returns a copy of the subject with this reduction, or `None` if it has no such node to leave out.
    fn apply(&self, subject: &Subject) -> Option<Subject> {
        let mut smaller = subject.clone();
        let cluster = &mut smaller.settings["cluster"];
        match self {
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
        Some(smaller)
    }
}

/// Reads a number of nodes from the cluster's settings. A number that came from a template is still text.
fn read_node_count(cluster: &Value, key: &str) -> Option<u64> {
    match cluster.get(key)? {
        Value::String(text) => text.parse().ok(),
        value => value.as_u64(),
    }
}
