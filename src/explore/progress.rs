//! Where a search stands, according to its journal: what each trial has shown, and what is left to do.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;

use super::baseline::Baseline;
use super::finding::{Finding, Suspect, merge_suspects};
use super::folder::SearchFolder;
use super::journal::{Journal, VerificationVerdict};
use super::judge::TrialResult;
use super::known_bugs::KnownBug;
use super::options::SearchOptions;
use super::subject::Subject;
use super::symptom::Symptom;
use super::trial::{Trial, single_fault_trials};

/// This bounds what a run keeps in memory, and the size of its report.
const MAX_TRIALS_PER_BATCH: usize = 20;
/// A trial without a verdict is repeated once.
const MAX_ATTEMPTS: usize = 2;
/// After so many trials, their times make a better estimate than those of the good runs.
const MIN_TRIALS_FOR_ESTIMATE: u32 = 5;

/// Trials of one subject.
pub(super) struct Batch {
    pub(super) subject: Subject,
    pub(super) baseline: Baseline,
    pub(super) trials: Vec<Trial>,
}

/// What a trial has shown.
pub(super) enum Status<'a> {
    NotTried,
    Passed,
    Undecided(&'a str),
    /// It has gone wrong, and was not repeated yet.
    Suspect(&'a Symptom),
    /// The index among the findings.
    Finding(usize),
}

/// Whether a finding is news.
pub(super) enum Novelty<'a> {
    New,
    /// With the name of its example.
    Known(&'a str),
    AlsoIn(&'a str),
}

/// A point, as `--list` shows it.
#[derive(Debug, Serialize)]
pub struct ListedPoint {
    pub subject: String,
    pub point: String,
    pub faults: Vec<&'static str>,
}

#[derive(Debug)]
pub struct SearchResult {
    pub passed: usize,
    /// Trials that were not tried, or have no verdict.
    pub open: usize,
    /// Whether some kinds of points could not be recorded, so that they have no trials.
    pub lacks_points: bool,
    /// Whether the task has failed without any fault, but not often enough to confirm that.
    pub has_unexplained_failure: bool,
    pub new_findings: usize,
    /// The workflows of all findings, the worst first.
    pub workflows: Vec<PathBuf>,
    /// For the user.
    pub summary: String,
}

pub(super) struct Progress<'a> {
    pub(super) options: &'a SearchOptions<'a>,
    pub(super) folder: &'a SearchFolder,
    known_bugs: &'a [KnownBug],
    /// The most promising first.
    pub(super) trials: Vec<Trial>,
    /// The worst first.
    pub(super) findings: Vec<Finding<'a>>,
    other_suspects: Vec<Suspect<'a>>,
}

impl<'a> Progress<'a> {
    pub(super) fn new(
        options: &'a SearchOptions<'a>,
        folder: &'a SearchFolder,
        known_bugs: &'a [KnownBug],
    ) -> Self {
        let trials = list_trials(options, &folder.journal);
        let (mut findings, mut other_suspects) = merge_suspects(&folder.journal);
        // The folder may also have the results of a deeper search.
        findings.retain(|finding| trials.contains(finding.confirmed.trial));
        other_suspects.retain(|suspect| trials.contains(suspect.trial));
        Self {
            options,
            folder,
            known_bugs,
            trials,
            findings,
            other_suspects,
        }
    }

    pub(super) fn journal(&self) -> &'a Journal {
        &self.folder.journal
    }

    pub(super) fn subject_of(&self, trial: &Trial) -> Option<(Subject, Baseline)> {
        let (subject, baseline) = self.find_subject(trial)?;
        Some((subject.clone(), baseline.clone()))
    }

    pub(super) fn find_subject(&self, trial: &Trial) -> Option<(&'a Subject, &'a Baseline)> {
        let mut subjects = self.options.subjects.iter();
        let subject = subjects.find(|subject| subject.name == trial.subject)?;
        Some((subject, self.journal().baselines.get(&subject.name)?))
    }

    pub(super) fn status(&self, trial: &Trial) -> Status<'a> {
        if !trial.can_be_written() {
            return Status::Undecided("a workflow cannot select this call");
        }
        if let Some(index) = self
            .findings
            .iter()
            .position(|finding| finding.includes(trial))
        {
            return Status::Finding(index);
        }
        let Some(attempt) = self.journal().attempts_of(trial).pop() else {
            return Status::NotTried;
        };

        let verification = self.journal().verifications.get(trial);
        match (&attempt.result, verification.map(|done| done.verdict)) {
            (TrialResult::Passed { .. }, _) | (_, Some(VerificationVerdict::Dismissed)) => {
                Status::Passed
            }
            (TrialResult::Undecided { reason }, _) => Status::Undecided(reason),
            (TrialResult::Suspect { symptom }, None) => Status::Suspect(symptom),
            (TrialResult::Suspect { .. }, Some(_)) => {
                Status::Undecided("it does not go wrong in the same way each time")
            }
        }
    }

    /// Decides whether a finding is new, is known from a workflow in `bugs/`, or also occurs in the other version.
    pub(super) fn novelty(&self, finding: &Finding<'_>) -> Novelty<'a> {
        let known_bug = finding
            .suspects
            .iter()
            .find_map(|suspect| self.known_bug(suspect));
        let unexplained = self.unexplained_suspects(finding);

        // A new bug can have the same effect as an old bug, and is then merged into the same finding. So in a
        // comparison of versions, and in a user's build, a single trial that nothing explains makes the finding new.
        match (&self.options.other_version, known_bug) {
            (Some(_), _)
                if unexplained
                    .iter()
                    .any(|suspect| self.comparison(suspect) != Some(true)) =>
            {
                Novelty::New
            }
            (None, _) if self.options.is_own_build && !unexplained.is_empty() => Novelty::New,
            (_, Some(bug)) => Novelty::Known(&bug.workflow),
            (Some(other), None) => Novelty::AlsoIn(&other.version),
            (None, None) => Novelty::New,
        }
    }

    /// Returns the known bug that explains a suspect. For a user's build, the bug's workflow must also have the same
    /// kind of fault, because the version of such a build does not say which bugs it has.
    fn known_bug(&self, suspect: &Suspect<'_>) -> Option<&'a KnownBug> {
        let (subject, baseline) = self.find_subject(suspect.trial)?;
        self.known_bugs.iter().find(|bug| {
            let is_close_enough =
                !self.options.is_own_build || bug.has_fault(suspect.trial.fault.kind);
            is_close_enough && bug.explains(suspect, subject, baseline)
        })
    }

    fn unexplained_suspects<'f>(&self, finding: &Finding<'f>) -> Vec<Suspect<'f>> {
        let mut suspects = finding.suspects.clone();
        suspects.retain(|suspect| self.known_bug(suspect).is_none());
        suspects
    }

    /// Whether the trial goes wrong with the other version too; `None` if that was not tried.
    pub(super) fn comparison(&self, suspect: &Suspect<'_>) -> Option<bool> {
        let version = self.options.other_version.as_ref()?.version.clone();
        self.journal()
            .comparisons
            .get(&(suspect.trial.clone(), version))
            .copied()
    }

    pub(super) fn next_suspect(&self) -> Option<(Trial, Symptom)> {
        let verifications = &self.journal().verifications;
        let mut suspects = self.other_suspects.iter();
        let suspect = suspects.find(|suspect| {
            self.is_own(suspect.trial) && !verifications.contains_key(suspect.trial)
        })?;
        Some((suspect.trial.clone(), suspect.symptom.clone()))
    }

    pub(super) fn next_comparison(&self) -> Option<(Trial, Symptom)> {
        self.options.other_version.as_ref()?;
        let mut suspects = self
            .findings
            .iter()
            .flat_map(|finding| self.unexplained_suspects(finding));
        let suspect = suspects
            .find(|suspect| self.is_own(suspect.trial) && self.comparison(suspect).is_none())?;
        Some((suspect.trial.clone(), suspect.symptom.clone()))
    }

    /// Picks the next pending trials of this part, all of the same subject. If the subject's task cannot be undone, the
    /// batch has only one trial, because each trial then needs a new cluster.
    pub(super) fn next_batch(&self) -> Option<Batch> {
        let mut trials = self.pending_trials();
        trials.retain(|trial| self.is_own(trial));
        let first = trials.first()?.clone();
        let (subject, baseline) = self.subject_of(&first)?;

        trials.retain(|trial| trial.subject == first.subject);
        trials.truncate(if subject.undo.is_some() {
            MAX_TRIALS_PER_BATCH
        } else {
            1
        });
        Some(Batch {
            subject,
            baseline,
            trials,
        })
    }

    /// Returns whether the trial belongs to the part that this search runs. A follow-up trial is assigned by its
    /// earlier fault, because only the part that has tried that fault is sure to know of the follow-up.
    fn is_own(&self, trial: &Trial) -> bool {
        let first_fault = trial.earlier_fault.as_ref().unwrap_or(&trial.fault);
        self.options
            .part
            .has_name(&format!("{} {first_fault}", trial.subject))
    }

    /// Returns the trials that still have to run: first those that were not tried, and then the undecided trials that
    /// get another attempt.
    fn pending_trials(&self) -> Vec<Trial> {
        let mut pending = self.trials.clone();
        pending.retain(|trial| {
            let attempts = self.journal().attempts_of(trial);
            let has_no_verdict = attempts.last().is_none_or(|last| last.is_undecided());
            let fruitless_attempts = attempts.iter().filter(|attempt| attempt.is_undecided());
            trial.can_be_written() && has_no_verdict && fruitless_attempts.count() < MAX_ATTEMPTS
        });
        pending.sort_by_key(|trial| self.journal().attempts_of(trial).len());
        pending
    }

    /// Those that have run, but have no verdict.
    pub(super) fn undecided_trials(&self) -> Vec<Trial> {
        let mut trials = self.trials.clone();
        trials.retain(|trial| {
            trial.can_be_written() && matches!(self.status(trial), Status::Undecided(_))
        });
        trials
    }

    /// Estimates how long these trials take when they are divided between all parts. Confirmations are not included,
    /// because they cannot be foreseen.
    fn expected_time(&self, trials: &[Trial]) -> Duration {
        let attempts = &self.journal().attempts;
        let count = u32::try_from(attempts.len()).unwrap_or(u32::MAX);
        let total: Duration = attempts.iter().map(|(_, attempt)| attempt.duration).sum();

        let time_of = |trial| {
            let (subject, baseline) = self.find_subject(trial)?;
            // The duration of an attempt does not include setting up a cluster, so the average is of no use for a task
            // that needs a new cluster for each trial.
            let is_measured = count >= MIN_TRIALS_FOR_ESTIMATE && subject.undo.is_some();
            Some(if is_measured {
                total / count
            } else {
                baseline.duration + baseline.preparation
            })
        };
        let on_one_cluster: Duration = trials.iter().filter_map(time_of).sum();
        on_one_cluster / u32::try_from(self.options.part.count).unwrap_or(u32::MAX)
    }

    pub(super) fn describe_remaining_work(&self) -> String {
        let pending = self.pending_trials();
        format!(
            "{} points, {} trials; the {} that are left take about {}, and confirmations come on top",
            self.list_points().len(),
            self.trials.len(),
            pending.len(),
            in_minutes(self.expected_time(&pending))
        )
    }

    /// One line about a trial that has just ended.
    pub(super) fn describe_attempt(&self, trial: &Trial) -> String {
        let pending = self.pending_trials();
        let result = match self.status(trial) {
            Status::NotTried | Status::Passed => "passed".to_owned(),
            Status::Undecided(reason) => format!("undecided ({reason})"),
            Status::Suspect(symptom) => symptom.severity.label().to_uppercase(),
            Status::Finding(index) => format!("the same as {}", self.findings[index].name()),
        };
        format!(
            "[{}/{}, {} left] {trial}: {result}",
            self.trials.len() - pending.len(),
            self.trials.len(),
            in_minutes(self.expected_time(&pending))
        )
    }

    /// Groups the trials by their subject and point. A subject's points are in the order in which a good run reaches
    /// them, and a follow-up trial comes after the point of its earlier fault.
    pub(super) fn trials_by_point(&self) -> Vec<Vec<&Trial>> {
        let mut trials: Vec<&Trial> = self.trials.iter().collect();
        trials.sort_by_key(|trial| {
            let points = self
                .find_subject(trial)
                .map(|(_, baseline)| baseline.points.as_slice());
            let first_fault = trial.earlier_fault.as_ref().unwrap_or(&trial.fault);
            let position = points
                .unwrap_or_default()
                .iter()
                .position(|point| *point == first_fault.point);
            (&trial.subject, position, &trial.earlier_fault, &trial.fault)
        });
        trials
            .chunk_by(|a, b| a.subject == b.subject && a.describe_point() == b.describe_point())
            .map(<[_]>::to_vec)
            .collect()
    }

    pub(super) fn list_points(&self) -> Vec<ListedPoint> {
        let list = |trials: Vec<&Trial>| ListedPoint {
            subject: trials[0].subject.clone(),
            point: trials[0].describe_point(),
            faults: trials
                .iter()
                .map(|trial| trial.fault.kind.label())
                .collect(),
        };
        self.trials_by_point().into_iter().map(list).collect()
    }

    pub(super) fn count(&self, has_status: impl Fn(&Status<'_>) -> bool) -> usize {
        self.trials
            .iter()
            .filter(|trial| has_status(&self.status(trial)))
            .count()
    }

    pub(super) fn reason_without_api_calls(&self) -> Option<&'a str> {
        let mut baselines = self.journal().baselines.values();
        baselines.find_map(|baseline| baseline.api_calls_unwatched.as_deref())
    }

    /// The folders of the runs in which an explored task has failed without any fault.
    pub(super) fn failures_without_fault(&self) -> impl Iterator<Item = &'a String> {
        let baselines = &self.journal().baselines;
        let subjects = self.options.subjects.iter();
        subjects
            .filter_map(|subject| baselines.get(&subject.name))
            .flat_map(|baseline| &baseline.failed_runs)
    }

    pub(super) fn result(&self) -> SearchResult {
        let is_new = |finding: &&Finding<'_>| matches!(self.novelty(finding), Novelty::New);
        SearchResult {
            passed: self.count(|status| matches!(status, Status::Passed)),
            open: self.count(|status| !matches!(status, Status::Passed | Status::Finding(_))),
            lacks_points: self.reason_without_api_calls().is_some(),
            has_unexplained_failure: self.failures_without_fault().next().is_some(),
            new_findings: self.findings.iter().filter(is_new).count(),
            workflows: self
                .findings
                .iter()
                .map(|finding| self.workflow_path(finding))
                .collect(),
            summary: self.summary(),
        }
    }
}

/// Lists the trials of all recorded subjects. In a deep search, the first subject's follow-up trials come after its
/// trials with a single fault.
fn list_trials(options: &SearchOptions<'_>, journal: &Journal) -> Vec<Trial> {
    let mut trials = Vec::new();
    for (index, subject) in options.subjects.iter().enumerate() {
        let Some(baseline) = journal.baselines.get(&subject.name) else {
            continue;
        };
        // The later subjects are variants that a deep search adds, and they only get the basic faults.
        let is_deep = options.is_deep && index == 0;
        trials.extend(single_fault_trials(subject, baseline, is_deep));
        if is_deep {
            trials.extend(follow_up_trials(subject, journal));
        }

        // Another pod may have recorded more points, or have come to a call after another fault.
        for (trial, _) in &journal.attempts {
            if trial.subject == subject.name
                && (is_deep || !trial.needs_deep_search())
                && !trials.contains(trial)
            {
                trials.push(trial.clone());
            }
        }
    }
    trials
}

/// Returns the trials with two faults: where a passed trial has made kubeadm send a call that no good run has, that
/// call is disturbed too. Each such call gets follow-ups only for the first trial that has led to it.
fn follow_up_trials(subject: &Subject, journal: &Journal) -> Vec<Trial> {
    let mut trials = Vec::new();
    let mut covered = BTreeSet::new();
    for (trial, attempt) in &journal.attempts {
        let can_lead_on = trial.subject == subject.name
            && trial.earlier_fault.is_none()
            && !trial.fault.kind.ends_kubeadm();
        if can_lead_on && let TrialResult::Passed { unusual_calls } = &attempt.result {
            let new_calls = unusual_calls.iter().filter(|call| covered.insert(*call));
            trials.extend(new_calls.flat_map(|call| trial.follow_ups(call)));
        }
    }
    trials
}

fn in_minutes(duration: Duration) -> String {
    format!("{} min", duration.as_secs().div_ceil(60))
}
