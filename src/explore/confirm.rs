//! Turns a suspect into a finding: repeats it alone, makes its workflow smaller, and tries it with the other version.

use serde_json::{Value, json};

use super::baseline::Baseline;
use super::case_runner::CaseRunner;
use super::error::ExploreError;
use super::finding::RUNS_TO_CONFIRM;
use super::journal::{Entry, Verification, VerificationVerdict};
use super::judge::{Judge, TrialResult};
use super::search::Search;
use super::subject::Subject;
use super::symptom::Symptom;
use super::trial::Trial;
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

/// A run of one trial.
struct Repeated {
    /// `None` if the run has not come as far.
    result: Option<TrialResult>,
    run: String,
}

impl Repeated {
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
        self.symptom().is_some_and(|symptom| {
            symptom.severity == bug.severity && symptom.signature() == bug.signature()
        })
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

        self.show(match verification.verdict {
            VerificationVerdict::Confirmed => "confirmed",
            VerificationVerdict::Dismissed => {
                "dismissed: it passes alone, with kubeadm's own timeouts"
            }
            VerificationVerdict::Intermittent => {
                "undecided: it does not go wrong in the same way each time"
            }
        });
        self.folder.append(&Entry::Verified {
            trial: trial.clone(),
            verification,
        })
    }

    /// Decides on a suspect whose `first` run alone has gone wrong: shrinks its workflow, and repeats that. The suspect
    /// is confirmed once `RUNS_TO_CONFIRM` runs have had the severity of `bug`, with no run between them that lacks a
    /// symptom.
    ///
    /// `bug` is the symptom of the `first` run. The batch may have shown another symptom, because of its short
    /// timeouts.
    async fn verify_bug(
        &self,
        original: Repetition<'_>,
        first: Repeated,
        bug: &Symptom,
    ) -> Result<Verification, ExploreError> {
        let (subject, first) = self.shrink(original, first, bug).await?;
        let smallest = Repetition {
            subject: &subject,
            ..original
        };

        let mut equal_count = 1;
        for _ in 1..MAX_RUNS_TO_CONFIRM {
            let next = self.repeat(smallest).await?;
            let Some(symptom) = next.symptom() else {
                break;
            };
            equal_count += usize::from(symptom.severity == bug.severity);
            if equal_count == RUNS_TO_CONFIRM {
                return Ok(first.into_verification(VerificationVerdict::Confirmed));
            }
        }
        Ok(first.into_verification(VerificationVerdict::Intermittent))
    }

    /// Decides on a suspect whose `first` run alone has shown no symptom. It is dismissed if that run and a second run
    /// pass. The first run has only checked what had gone wrong in the batch, so the second run checks everything.
    async fn verify_pass(
        &self,
        original: Repetition<'_>,
        first: Repeated,
    ) -> Result<Verification, ExploreError> {
        if !first.has_passed() {
            return Ok(first.into_verification(VerificationVerdict::Intermittent));
        }

        let second = self
            .repeat(Repetition {
                symptom: None,
                ..original
            })
            .await?;
        let verdict = if second.has_passed() {
            VerificationVerdict::Dismissed
        } else {
            VerificationVerdict::Intermittent
        };
        Ok(second.into_verification(verdict))
    }

    /// Leaves out tasks and nodes as long as the bug still shows. Returns the smallest subject, and its run.
    async fn shrink(
        &self,
        original: Repetition<'_>,
        mut last_failure: Repeated,
        bug: &Symptom,
    ) -> Result<(Subject, Repeated), ExploreError> {
        let mut smallest = original.subject.clone();
        for reduction in reductions(original.subject) {
            let Some(smaller) = reduction.apply(&smallest) else {
                continue;
            };
            let written =
                smaller.single_workflow(original.baseline, original.trial, original.symptom);
            // The smaller workflow can be invalid, for example if a task names a node that is now left out.
            if plan_workflow(&written.workflow).is_err() || !self.may_go_on() {
                continue;
            }

            let repeated = self
                .run_once(Repetition {
                    subject: &smaller,
                    ..original
                })
                .await?;
            if repeated.shows_bug(bug) {
                smallest = smaller;
                last_failure = repeated;
            }
        }
        Ok((smallest, last_failure))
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

        let mut has_bug = false;
        let mut pairs = self.options.subjects.iter().zip(other.subjects);
        if let Some((_, subject)) = pairs.find(|(tested, _)| tested.name == trial.subject) {
            let key = format!("{} with {}", trial.subject, other.version);
            self.record(subject, &key, other.runner).await?;
            if let Some(baseline) = self.folder.journal.baselines.get(&key) {
                let repetition = Repetition {
                    subject,
                    baseline,
                    trial,
                    symptom: None,
                    runner: other.runner,
                };
                has_bug = self.repeat(repetition).await?.shows_bug(bug);
            }
        }
        if self.is_stopped() {
            return Ok(());
        }

        let version = other.version.clone();
        self.show(&format!(
            "{version} {} this bug: {trial}",
            if has_bug { "has" } else { "does not show" }
        ));
        self.folder.append(&Entry::Compared {
            trial: trial.clone(),
            version,
            has_bug,
        })
    }

    /// Runs the trial alone on a new cluster. If the run neither passes nor shows a symptom, as when its cluster could
    /// not be set up, the trial runs once more.
    async fn repeat(&self, repetition: Repetition<'_>) -> Result<Repeated, ExploreError> {
        let repeated = self.run_once(repetition).await?;
        if repeated.has_passed() || repeated.symptom().is_some() {
            return Ok(repeated);
        }
        self.run_once(repetition).await
    }

    async fn run_once(&self, repetition: Repetition<'_>) -> Result<Repeated, ExploreError> {
        let Repetition {
            subject,
            baseline,
            trial,
            symptom,
            runner,
        } = repetition;
        let run = self.folder.next_run("alone");
        if self.is_stopped() {
            return Ok(Repeated { result: None, run });
        }

        let written = subject.single_workflow(baseline, trial, symptom);
        let log = self
            .run_to_end(subject, &written.workflow, &run, runner)
            .await?;
        let result = Judge { subject, baseline }.judge(trial, &written.trials[0], &log);
        Ok(Repeated { result, run })
    }
}

/// A way to make a subject smaller.
enum Reduction {
    WithoutTask(Value),
    WithoutWorkers,
    OneControlPlaneLess,
}

/// Lists the ways to shrink a subject, in the order in which they are tried: without each setup task that does not
/// build the cluster, the last task first; without workers; and with fewer control planes.
fn reductions(subject: &Subject) -> Vec<Reduction> {
    let builds_cluster = |task: &&Value| {
        ["create", "init", "join"]
            .iter()
            .any(|step| task.get(step).is_some())
    };
    let optional_tasks = subject
        .setup
        .iter()
        .rev()
        .filter(|task| !builds_cluster(task));

    let mut reductions: Vec<Reduction> = optional_tasks
        .cloned()
        .map(Reduction::WithoutTask)
        .collect();
    reductions.push(Reduction::WithoutWorkers);
    // Each of these removes one control plane, and the number of nodes is an upper limit for how many can be removed.
    reductions.extend(
        subject
            .short_names
            .iter()
            .map(|_| Reduction::OneControlPlaneLess),
    );
    reductions
}

impl Reduction {
    /// Returns a copy of the subject with this reduction, or `None` if it has no such node to leave out.
    fn apply(&self, subject: &Subject) -> Option<Subject> {
        let mut smaller = subject.clone();
        let cluster = &mut smaller.settings["cluster"];
        match self {
            Self::WithoutTask(task) => smaller.setup.retain(|other| other != task),
            Self::WithoutWorkers => {
                count_at(cluster, "workers").filter(|count| *count > 0)?;
                cluster["workers"] = json!(0);
            }
            Self::OneControlPlaneLess => {
                let count = count_at(cluster, "controlPlanes").filter(|count| *count > 1)?;
                cluster["controlPlanes"] = json!(count - 1);
            }
        }
        Some(smaller)
    }
}

/// Reads a number of nodes from the cluster's settings. Text is accepted too, because a number that came from a
/// template is still text.
fn count_at(cluster: &Value, key: &str) -> Option<u64> {
    let value = cluster.get(key)?;
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}
