//! Merges the trials that have gone wrong for the same reason.

use super::fault_trials::Trial;
use super::journal::{Journal, Verification, VerificationVerdict};
use super::judge::TrialResult;
use super::symptom::Symptom;

pub(super) const RUNS_TO_CONFIRM: usize = 3;
const MAX_NAME_LENGTH: usize = 80;

/// A trial that has gone wrong in a batch.
#[derive(Clone, Copy)]
pub(super) struct Suspect<'a> {
    pub(super) trial: &'a Trial,
    pub(super) symptom: &'a Symptom,
}

impl Suspect<'_> {
    /// Guesses whether the same bug has made both trials go wrong.
    fn has_same_cause(&self, other: &Self) -> bool {
        let fault = &self.trial.fault;
        let other_fault = &other.trial.fault;
        if self.symptom.severity != other.symptom.severity {
            return false;
        }

        // A kill tests the recovery afterwards, while any other fault tests kubeadm's handling of an error.
        let is_kill = fault.kind.ends_kubeadm();
        if is_kill != other_fault.kind.ends_kubeadm() {
            return false;
        }
        // Errors of the same call are handled by the same code.
        if !is_kill && fault.point == other_fault.point {
            return true;
        }

        // Two calls that each make kubeadm fail are two places in its code, even if the error message is the same.
        let are_two_calls = fault.kind.is_about_one_call() && other_fault.kind.is_about_one_call();
        if are_two_calls && self.symptom.error.is_some() {
            return false;
        }
        self.symptom.signature() == other.symptom.signature()
    }
}

/// Trials with the same cause, of which one was confirmed.
pub(super) struct Finding<'a> {
    pub(super) confirmed: Suspect<'a>,
    pub(super) verification: &'a Verification,
    /// The confirmed one and all others, as they have gone wrong in their batches.
    pub(super) suspects: Vec<Suspect<'a>>,
}

impl<'a> Finding<'a> {
    /// Starts a finding with a suspect that `verification` has confirmed by repeating it on a cluster of its own.
    fn new(suspect: Suspect<'a>, verification: &'a Verification) -> Self {
        // The repetition's symptom is preferred, because it ran without the short timeouts of a batch.
        let confirmed = Suspect {
            trial: suspect.trial,
            symptom: verification.symptom.as_ref().unwrap_or(suspect.symptom),
        };
        Self {
            confirmed,
            verification,
            suspects: vec![suspect],
        }
    }

    fn shares_cause_with(&self, suspect: &Suspect<'a>) -> bool {
        self.suspects
            .iter()
            .any(|other| suspect.has_same_cause(other))
    }

    pub(super) fn includes(&self, trial: &Trial) -> bool {
        self.suspects.iter().any(|suspect| suspect.trial == trial)
    }

    /// Returns the name of the finding's files, such as `join-cp2-memberlist-after-memberadd-refused`.
    pub(super) fn name(&self) -> String {
        let trial = self.confirmed.trial;
        let text = format!("{} {}", trial.subject, trial.fault).to_ascii_lowercase();
        let words: Vec<&str> = text
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();

        let mut name = words.join("-");
        if name.len() > MAX_NAME_LENGTH {
            // The run's number keeps the shortened name unique.
            let run_number = self.verification.run.chars().filter(char::is_ascii_digit);
            name.truncate(MAX_NAME_LENGTH);
            name.extend(run_number);
        }
        name
    }
}

/// All suspects of a search, grouped by their cause.
#[derive(Default)]
pub(super) struct MergedSuspects<'a> {
    /// The worst first.
    pub(super) findings: Vec<Finding<'a>>,
    pub(super) without_finding: Vec<Suspect<'a>>,
}

impl<'a> MergedSuspects<'a> {
    fn add_confirmed(&mut self, suspect: Suspect<'a>, verification: &'a Verification) {
        match self.finding_with_cause_of(&suspect) {
            // Jobs that run in parallel can each confirm the same bug.
            Some(finding) => finding.suspects.push(suspect),
            None => self.findings.push(Finding::new(suspect, verification)),
        }
    }

    fn add_unverified(&mut self, suspect: Suspect<'a>) {
        match self.finding_with_cause_of(&suspect) {
            Some(finding) => finding.suspects.push(suspect),
            None => self.without_finding.push(suspect),
        }
    }

    fn finding_with_cause_of(&mut self, suspect: &Suspect<'a>) -> Option<&mut Finding<'a>> {
        self.findings
            .iter_mut()
            .find(|finding| finding.shares_cause_with(suspect))
    }
}

/// Groups the trials that have gone wrong into findings, one for each confirmed cause.
pub(super) fn merge_suspects(journal: &Journal) -> MergedSuspects<'_> {
    let mut merged = MergedSuspects::default();
    for (trial, attempt) in &journal.attempts {
        let TrialResult::Suspect { symptom } = &attempt.result else {
            continue;
        };
        let suspect = Suspect { trial, symptom };

        let Some(verification) = journal.verifications.get(trial) else {
            merged.add_unverified(suspect);
            continue;
        };
        match verification.verdict {
            VerificationVerdict::Confirmed => merged.add_confirmed(suspect, verification),
            VerificationVerdict::Dismissed | VerificationVerdict::Intermittent => {
                merged.without_finding.push(suspect);
            }
        }
    }

    merged
        .findings
        .sort_by_key(|finding| finding.confirmed.symptom.severity);
    merged
}
