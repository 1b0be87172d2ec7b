//! Merges the trials that have gone wrong for the same reason.

use super::fault_trials::Trial;
use super::journal::{Journal, Verification, VerificationVerdict};
use super::judge::TrialResult;
use super::symptom::{Severity, Symptom};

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

        match (fault.kind.ends_kubeadm(), other_fault.kind.ends_kubeadm()) {
            (true, true) => self.has_similar_message(other),
            (false, false) => self.fails_in_same_error_handling(other),
            // A kill tests the recovery afterwards, while any other fault tests kubeadm's handling of an error.
            (true, false) | (false, true) => false,
        }
    }

    /// Guesses whether two faults that kubeadm gets to see as errors have hit the same place in its code.
    fn fails_in_same_error_handling(&self, other: &Self) -> bool {
        let fault = &self.trial.fault;
        let other_fault = &other.trial.fault;
        let hit_same_call = fault.point == other_fault.point;
        if hit_same_call {
            return true;
        }

        // If kubeadm gives up at two different calls, each lacks its own retry, even if the message is the same.
        let each_hits_one_call =
            fault.kind.only_fails_one_call() && other_fault.kind.only_fails_one_call();
        if each_hits_one_call && self.symptom.error.is_some() {
            return false;
        }
        self.has_similar_message(other)
    }

    fn has_similar_message(&self, other: &Self) -> bool {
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
    /// Starts the report of a bug from one failed trial. The trial has first failed on a shared cluster (`suspect`),
    /// and then again on clusters of its own (`verification`).
    fn new(suspect: Suspect<'a>, verification: &'a Verification) -> Self {
        // The report describes the later failure, which had kubeadm's normal timeouts. The first failure is kept too,
        // to compare it with other failures on shared clusters.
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

    pub(super) fn severity(&self) -> Severity {
        self.confirmed.symptom.severity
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
            // The number of the run that has confirmed the bug keeps the shortened name unique.
            name.truncate(MAX_NAME_LENGTH);
            name.extend(self.verification.digits_of_run_folder());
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

/// Groups the journal's failed trials by the bug that has probably caused them. A group becomes a finding once one of
/// its trials has been repeated and has failed again.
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

    merged.findings.sort_by_key(Finding::severity);
    merged
}
