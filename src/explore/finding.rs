//! Merges the trials that have gone wrong for the same reason.

use super::journal::{Journal, Verification, VerificationVerdict};
use super::judge::TrialResult;
use super::symptom::Symptom;
use super::trial::Trial;

pub(super) const RUNS_TO_CONFIRM: usize = 3;
const MAX_NAME_LENGTH: usize = 80;

/// A trial that has gone wrong in a batch.
#[derive(Clone, Copy)]
pub(super) struct Suspect<'a> {
    pub(super) trial: &'a Trial,
    pub(super) symptom: &'a Symptom,
}

impl Suspect<'_> {
    /// Guesses whether the same bug has made both trials go wrong. They must have the same severity, and either both
    /// faults end kubeadm or neither does. Then their points, or else the signatures of their symptoms, decide.
    fn has_same_cause(&self, other: &Self) -> bool {
        let own = &self.trial.fault;
        let others = &other.trial.fault;
        if self.symptom.severity != other.symptom.severity
            || own.kind.ends_kubeadm() != others.kind.ends_kubeadm()
        {
            return false;
        }
        if own.point == others.point && !own.kind.ends_kubeadm() {
            return true;
        }

        // Two calls that each end the command are two places in the code, even if the error does not tell them apart.
        let are_two_calls = own.kind.is_about_one_call() && others.kind.is_about_one_call();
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

impl Finding<'_> {
    pub(super) fn includes(&self, trial: &Trial) -> bool {
        self.suspects.iter().any(|suspect| suspect.trial == trial)
    }

    /// For its files: `join-cp2-memberlist-after-memberadd-refused`.
    pub(super) fn name(&self) -> String {
        let trial = self.confirmed.trial;
        let text = format!("{} {}", trial.subject, trial.fault).to_ascii_lowercase();
        let words: Vec<&str> = text
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();

        let mut name = words.join("-");
        if name.len() > MAX_NAME_LENGTH {
            // The run's number keeps it unique.
            name.truncate(MAX_NAME_LENGTH);
            name.extend(self.verification.run.chars().filter(char::is_ascii_digit));
        }
        name
    }
}

/// The findings of a search, the worst first, and the suspects that belong to no finding.
pub(super) fn merge_suspects(journal: &Journal) -> (Vec<Finding<'_>>, Vec<Suspect<'_>>) {
    let mut findings: Vec<Finding<'_>> = Vec::new();
    let mut others = Vec::new();

    for (trial, attempt) in &journal.attempts {
        let TrialResult::Suspect { symptom } = &attempt.result else {
            continue;
        };
        let suspect = Suspect { trial, symptom };
        let verification = journal.verifications.get(trial);
        let same_cause = findings.iter_mut().find(|finding| {
            finding
                .suspects
                .iter()
                .any(|other| suspect.has_same_cause(other))
        });

        match (verification, same_cause) {
            // Two parts have confirmed the same bug, because neither knew of the other.
            (Some(verification), Some(finding))
                if verification.verdict == VerificationVerdict::Confirmed =>
            {
                finding.suspects.push(suspect);
            }
            (Some(verification), None)
                if verification.verdict == VerificationVerdict::Confirmed =>
            {
                findings.push(Finding {
                    confirmed: Suspect {
                        trial,
                        symptom: verification.symptom.as_ref().unwrap_or(symptom),
                    },
                    verification,
                    suspects: vec![suspect],
                });
            }
            (None, Some(finding)) => finding.suspects.push(suspect),
            _ => others.push(suspect),
        }
    }

    findings.sort_by_key(|finding| finding.confirmed.symptom.severity);
    (findings, others)
}
