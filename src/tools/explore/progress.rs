//! Where a search stands, according to its journal: what each trial has shown.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::Serialize;

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::fault_trials::{Trial, single_fault_trials};
use super::finding::{SearchFinding, Suspect, merge_suspects};
use super::folder::SearchFolder;
use super::images::ResolvedImages;
use super::journal::{Attempt, Comparison, Journal, VerificationVerdict};
use super::judge::TrialResult;
use super::known_bugs::KnownBug;
use super::options::SearchOptions;
use super::symptom::Symptom;
use joinder_checks::judge::{Conclusion, InconclusivePolicy, ResultCode, decide_exit_code};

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
    /// No known bug explains it, but this other version has it too.
    AlsoIn(&'a str),
    /// Its runs with this other version have shown neither the bug nor its absence.
    UndecidedIn(&'a str),
    /// The search has ended before it came to this other version.
    NotTriedIn(&'a str),
}

/// A subject whose good runs are in the journal.
pub(super) struct RecordedSubject<'a> {
    pub(super) subject: &'a Subject,
    pub(super) baseline: &'a Baseline,
}

/// How many trials have each [`Status`].
#[derive(Default)]
pub(super) struct TrialCounts {
    pub(super) not_tried: usize,
    pub(super) passed: usize,
    pub(super) undecided: usize,
    pub(super) failed_unconfirmed: usize,
    pub(super) failed_with_confirmed_bug: usize,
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
    pub(crate) conclusions: Vec<Conclusion>,
}

impl SearchResult {
    pub fn exit_code(&self) -> ResultCode {
        decide_exit_code(self.conclusions.iter().copied(), InconclusivePolicy::Report)
    }
}

pub(super) struct Progress<'a> {
    pub(super) options: &'a SearchOptions<'a>,
    pub(super) folder: &'a SearchFolder,
    known_bugs: &'a [KnownBug],
    /// The most promising first.
    pub(super) trials: Vec<Trial>,
    /// The worst first.
    pub(super) findings: Vec<SearchFinding<'a>>,
    unconfirmed_suspects: Vec<Suspect<'a>>,
}

impl<'a> Progress<'a> {
    /// Works out from the folder's journal which faults the search tries, and what it has found so far. A failed trial
    /// is a suspect; suspects with the same confirmed cause form a finding.
    pub(super) fn new(
        options: &'a SearchOptions<'a>,
        folder: &'a SearchFolder,
        known_bugs: &'a [KnownBug],
    ) -> Self {
        let mut progress = Self {
            options,
            folder,
            known_bugs,
            trials: list_trials(options, &folder.journal),
            findings: Vec::new(),
            unconfirmed_suspects: Vec::new(),
        };

        let merged = merge_suspects(&folder.journal, &progress.trials, |suspect| {
            progress.known_bug(suspect).is_some()
        });
        progress.findings = merged.findings;
        progress.unconfirmed_suspects = merged.unconfirmed;
        progress
    }

    pub(super) fn journal(&self) -> &'a Journal {
        &self.folder.journal
    }

    pub(super) fn task_and_baseline_of(&self, trial: &Trial) -> Option<(Subject, Baseline)> {
        let recorded = self.find_subject(trial)?;
        let mut subject = recorded.subject.clone();
        if self.unexplored_images().is_some() {
            subject.pin_versions(recorded.baseline);
        }
        Some((subject, recorded.baseline.clone()))
    }

    /// The images that the user's command asks for, if the search has begun with others.
    pub(super) fn unexplored_images(&self) -> Option<&'a ResolvedImages> {
        let images = self.journal().current_images.as_ref()?;
        let subject = self.options.subjects.first()?;
        self.folder
            .has_other_images(subject, images)
            .then_some(images)
    }

    pub(super) fn find_subject(&self, trial: &Trial) -> Option<RecordedSubject<'a>> {
        let mut subjects = self.options.subjects.iter();
        let subject = subjects.find(|subject| subject.name == trial.subject)?;
        let baseline = self.journal().baselines.get(&subject.name)?;
        Some(RecordedSubject { subject, baseline })
    }

    /// Returns what is known so far about the trial of one fault. A trial that has failed is repeated on new clusters,
    /// which either confirms a bug (a finding) or dismisses the failure.
    pub(super) fn status(&self, trial: &Trial) -> Status<'a> {
        if !trial.fits_in_workflow() {
            return Status::Undecided("a workflow cannot select this call");
        }
        let finding_index = self
            .findings
            .iter()
            .position(|finding| finding.includes(trial));
        if let Some(index) = finding_index {
            return Status::Finding(index);
        }
        let Some(attempt) = self.journal().last_attempt_of(trial) else {
            return Status::NotTried;
        };

        let verification = self.journal().verifications.get(trial);
        let verdict_of_repetition = verification.map(|verification| verification.verdict);
        if verdict_of_repetition == Some(VerificationVerdict::Dismissed) {
            return self.status_of_pass(trial, attempt);
        }
        match &attempt.result {
            TrialResult::Passed { .. } => self.status_of_pass(trial, attempt),
            TrialResult::Undecided { reason } => Status::Undecided(reason),
            TrialResult::Suspect { symptom } => match verdict_of_repetition {
                None => Status::Suspect(symptom),
                // The repetition has neither confirmed nor dismissed the failure.
                Some(_) => Status::Undecided("it does not go wrong in the same way each time"),
            },
        }
    }

    fn status_of_pass(&self, trial: &Trial, attempt: &Attempt) -> Status<'a> {
        let current = self
            .find_subject(trial)
            .and_then(|recorded| recorded.subject.expected.id());
        if current.is_some() && current != attempt.expectations_id {
            return Status::Undecided("it has passed without the task's current expectations");
        }
        Status::Passed
    }

    /// Decides whether a finding is new, is known from a workflow in `bugs/`, or also occurs in the other version.
    pub(super) fn novelty(&self, finding: &SearchFinding<'_>) -> Novelty<'a> {
        // A finding merges all failures with the same effect, so a new bug can hide next to an old one. When versions
        // are compared, or the user's own build is tested, each suspect therefore needs an explanation.
        let unexplained = self.unexplained_suspects(finding);
        let known_bug = finding
            .suspects
            .iter()
            .filter(|suspect| suspect.symptom.severity == finding.severity())
            .find_map(|suspect| self.known_bug(suspect));
        let has_unknown_call = self
            .list_unretried_calls(finding)
            .iter()
            .any(|call| call.known_as.is_none());
        let known = known_bug
            .filter(|_| !has_unknown_call)
            .map(|bug| Novelty::Known(&bug.workflow));

        let Some(other) = &self.options.other_version else {
            let may_hide_new_bug = self.options.is_own_build && !unexplained.is_empty();
            return known.filter(|_| !may_hide_new_bug).unwrap_or(Novelty::New);
        };

        let comparisons: Vec<Comparison> = unexplained
            .iter()
            .map(|suspect| self.result_with_other_version(suspect))
            .collect();
        if comparisons.contains(&Comparison::NotSeen) {
            Novelty::New
        } else if comparisons.contains(&Comparison::NotTried) {
            Novelty::NotTriedIn(&other.version)
        } else if comparisons.contains(&Comparison::Undecided) {
            Novelty::UndecidedIn(&other.version)
        } else {
            known.unwrap_or(Novelty::AlsoIn(&other.version))
        }
    }

    /// Returns the known bug that explains a suspect. For a user's build, the bug's workflow must also have the same
    /// kind of fault, because the version of such a build does not say which bugs it has.
    pub(super) fn known_bug(&self, suspect: &Suspect<'_>) -> Option<&'a KnownBug> {
        let RecordedSubject { subject, baseline } = self.find_subject(suspect.trial)?;
        self.known_bugs.iter().find(|bug| {
            let is_close_enough =
                !self.options.is_own_build || bug.has_fault(suspect.trial.fault.kind);
            is_close_enough && bug.explains(suspect, subject, baseline)
        })
    }

    fn unexplained_suspects<'f>(&self, finding: &SearchFinding<'f>) -> Vec<Suspect<'f>> {
        let mut suspects = finding.suspects.clone();
        suspects.retain(|suspect| self.known_bug(suspect).is_none());
        suspects
    }

    /// Looks up whether the fault of a failed trial has the same effect in the version that the user compares with.
    pub(super) fn result_with_other_version(&self, suspect: &Suspect<'_>) -> Comparison {
        let Some(other) = &self.options.other_version else {
            return Comparison::NotTried;
        };
        self.journal()
            .comparison_with(suspect.trial, &other.version)
    }

    pub(super) fn next_suspect_to_confirm(&self) -> Option<(Trial, Symptom)> {
        for suspect in &self.unconfirmed_suspects {
            if self.is_assigned_to_this_job(suspect.trial)
                && self.journal().awaits_verification(suspect.trial)
            {
                return Some((suspect.trial.clone(), suspect.symptom.clone()));
            }
        }
        None
    }

    /// Returns the next failed trial that this job should repeat with the version that the user compares with. Only
    /// failures that belong to a finding, and that no known bug explains, are repeated. An undecided one gets another
    /// chance in each call of the command.
    pub(super) fn next_suspect_to_compare(
        &self,
        compared_in_this_call: &BTreeSet<Trial>,
    ) -> Option<(Trial, Symptom)> {
        // Without such a version, there is nothing to compare with.
        self.options.other_version.as_ref()?;

        for finding in &self.findings {
            for suspect in self.unexplained_suspects(finding) {
                let comparison = self.result_with_other_version(&suspect);
                let is_due = matches!(comparison, Comparison::NotTried | Comparison::Undecided)
                    && !compared_in_this_call.contains(suspect.trial);
                if is_due && self.is_assigned_to_this_job(suspect.trial) {
                    return Some((suspect.trial.clone(), suspect.symptom.clone()));
                }
            }
        }
        None
    }

    /// Returns whether this job runs the trial, if several parallel jobs or pods share the search. A trial with two
    /// faults is assigned by its earlier fault, because only the job that has tried that fault is sure to know of it.
    pub(super) fn is_assigned_to_this_job(&self, trial: &Trial) -> bool {
        let name = format!("{} {}", trial.subject, trial.first_fault());
        self.options.part.owns_name(&name)
    }

    /// Returns the trials that have run, but have no verdict.
    pub(super) fn undecided_trials(&self) -> Vec<Trial> {
        let mut trials = self.trials.clone();
        trials.retain(|trial| {
            trial.fits_in_workflow() && matches!(self.status(trial), Status::Undecided(_))
        });
        trials
    }

    /// Groups the trials by their subject and point. A subject's points are in the order in which a good run reaches
    /// them, and a follow-up trial comes after the point of its earlier fault.
    pub(super) fn trials_by_point(&self) -> Vec<Vec<&Trial>> {
        let mut trials: Vec<&Trial> = self.trials.iter().collect();
        trials.sort_by_key(|trial| {
            let position = self.position_in_good_run(trial);
            (
                &trial.subject,
                position,
                &trial.earlier_fault,
                &trial.combined_with,
                &trial.fault,
            )
        });
        let groups = trials.chunk_by(|left, right| left.has_same_point(right));
        groups.map(Vec::from).collect()
    }

    /// Returns where the point of the trial's first fault is among the points of a good run.
    pub(super) fn position_in_good_run(&self, trial: &Trial) -> Option<usize> {
        let baseline = self.find_subject(trial)?.baseline;
        baseline.position_of(&trial.first_fault().point)
    }

    /// Lists each call and phase of kubeadm at which faults are injected, with the kinds of those faults.
    pub(super) fn list_points(&self) -> Vec<ListedPoint> {
        let mut points = Vec::new();
        for trials in self.trials_by_point() {
            // A group is never empty, and its trials differ only in the kind of fault.
            let first = trials[0];
            let faults = trials.iter().map(|trial| trial.fault.kind.label());
            points.push(ListedPoint {
                subject: first.subject.clone(),
                point: first.describe_point(),
                faults: faults.collect(),
            });
        }
        points
    }

    pub(super) fn count_trials(&self) -> TrialCounts {
        let mut counts = TrialCounts::default();
        for trial in &self.trials {
            match self.status(trial) {
                Status::NotTried => counts.not_tried += 1,
                Status::Passed => counts.passed += 1,
                Status::Undecided(_) => counts.undecided += 1,
                Status::Suspect(_) => counts.failed_unconfirmed += 1,
                Status::Finding(_) => counts.failed_with_confirmed_bug += 1,
            }
        }
        counts
    }

    pub(super) fn why_api_calls_were_not_recorded(&self) -> Option<&'a str> {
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

    fn conclude_trial(&self, trial: &Trial, novelty_by_finding: &[Novelty<'_>]) -> Conclusion {
        match self.status(trial) {
            Status::Passed => Conclusion::Passed,
            // The budget excuses nothing here: a search only passes once it is complete.
            Status::NotTried | Status::Suspect(_) => Conclusion::Unfinished,
            Status::Undecided(_) => Conclusion::Inconclusive,
            Status::Finding(index) => match novelty_by_finding[index] {
                Novelty::New => Conclusion::Failed,
                Novelty::Known(_) => Conclusion::Known,
                // Not even the other version excuses damage.
                _ if self.findings[index].example.symptom.has_damage() => Conclusion::Failed,
                Novelty::AlsoIn(_) | Novelty::UndecidedIn(_) => Conclusion::Inconclusive,
                Novelty::NotTriedIn(_) => Conclusion::Unfinished,
            },
        }
    }

    /// Sums up the search for the command's output and its exit code.
    pub(super) fn result(&self) -> SearchResult {
        let counts = self.count_trials();
        let novelty_by_finding: Vec<Novelty<'_>> = self
            .findings
            .iter()
            .map(|finding| self.novelty(finding))
            .collect();
        let new_findings = novelty_by_finding.iter().filter(|novelty| novelty.is_new());
        let workflows = self
            .findings
            .iter()
            .map(|finding| self.workflow_path(finding));

        // Faults can only be tried at calls that were recorded.
        let lacks_points = self.why_api_calls_were_not_recorded().is_some();
        let has_unexplained_failure = self.failures_without_fault().next().is_some();
        let lacks_good_runs = self
            .options
            .subjects
            .iter()
            .any(|subject| !self.journal().baselines.contains_key(&subject.name));

        let mut conclusions: Vec<Conclusion> = self
            .trials
            .iter()
            .map(|trial| self.conclude_trial(trial, &novelty_by_finding))
            .collect();
        if conclusions.is_empty()
            || lacks_good_runs
            || lacks_points
            || has_unexplained_failure
            || self.unexplored_images().is_some()
        {
            conclusions.push(Conclusion::Missing);
        }

        SearchResult {
            passed: counts.passed,
            open: counts.not_tried + counts.undecided + counts.failed_unconfirmed,
            lacks_points,
            has_unexplained_failure,
            new_findings: new_findings.count(),
            workflows: workflows.collect(),
            summary: self.summary(),
            conclusions,
        }
    }
}

/// Lists all faults to try, for each explored task (subject) whose fault-free runs are already in the journal.
fn list_trials(options: &SearchOptions<'_>, journal: &Journal) -> Vec<Trial> {
    let mut trials = Vec::new();
    for (index, subject) in options.subjects.iter().enumerate() {
        let Some(baseline) = journal.baselines.get(&subject.name) else {
            continue;
        };
        // Only the task that the user has named gets the extra trials of `--deep`. The others are variants of it.
        let is_main_subject = index == 0;
        let gets_deep_search = options.is_deep && is_main_subject;
        trials.extend(single_fault_trials(subject, baseline, gets_deep_search));
        if gets_deep_search {
            trials.extend(two_fault_trials(subject, journal));
        }
        add_unlisted_trials_that_have_run(&mut trials, subject, journal, gets_deep_search);
    }
    trials
}

/// Adds the trials of an explored task that have a result in the journal, but are not in `trials` yet. They can come
/// from a pod whose kubeadm has made other calls, or combine the faults of a failed shared run.
/// Trials that only `--deep` makes are left out unless `is_deep`.
fn add_unlisted_trials_that_have_run(
    trials: &mut Vec<Trial>,
    subject: &Subject,
    journal: &Journal,
    is_deep: bool,
) {
    let tried = journal.attempts.iter().map(|(trial, _attempt)| trial);
    for trial in tried.chain(journal.unexplained_combinations()) {
        let is_in_scope = trial.subject == subject.name && (is_deep || !trial.needs_deep_search());
        if is_in_scope && !trials.contains(trial) {
            trials.push(trial.clone());
        }
    }
}

/// Returns the trials that also disturb kubeadm's recovery from a fault.
///
/// To survive a fault, kubeadm may make a call that it otherwise never makes. The first trial that has led to such a
/// call is repeated with a second fault at that call.
fn two_fault_trials(subject: &Subject, journal: &Journal) -> Vec<Trial> {
    let mut follow_ups = Vec::new();
    let mut covered_calls = BTreeSet::new();
    for (trial, attempt) in journal.attempts_with_subject(&subject.name) {
        if !trial.can_have_follow_ups() {
            continue;
        }
        let TrialResult::Passed { unusual_calls } = &attempt.result else {
            continue;
        };
        for call in unusual_calls {
            let is_new = covered_calls.insert(call);
            if is_new {
                follow_ups.extend(trial.with_second_fault_at(call));
            }
        }
    }
    follow_ups
}
