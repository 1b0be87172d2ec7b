//! Whether later runs have explained why a shared run has not passed.

use super::fault_trials::Trial;
use super::journal::{Attempt, Journal, SharedFailure, VerificationVerdict};

impl SharedFailure {
    /// Whether the run had all faults of `trial`.
    pub(super) fn includes(&self, trial: &Trial) -> bool {
        trial.subject == self.combined.subject
            && trial.earlier_fault.is_none()
            && trial
                .faults()
                .all(|fault| self.combined.faults().any(|own| own == fault))
    }

    pub(super) fn has_in_second_half(&self, trial: &Trial) -> bool {
        let mut second_half = self.combined.faults().skip(self.combined.fault_count() / 2);
        second_half.any(|fault| *fault == trial.fault)
    }

    /// Whether some of the run's faults are enough to make it fail in this way, or worse.
    fn is_explained_by(&self, trial: &Trial, attempt: &Attempt) -> bool {
        let (Some(own), Some(other)) = (self.attempt.symptom(), attempt.symptom()) else {
            return false;
        };
        other.covers(own)
            && trial.fault_count() < self.combined.fault_count()
            && self.includes(trial)
    }
}

impl Journal {
    /// Returns the indexes of the shared runs that have failed, although no run with fewer of their faults has.
    pub(super) fn unexplained_failure_indexes(&self) -> Vec<usize> {
        (0..self.shared_failures.len())
            .filter(|index| !self.explains(&self.shared_failures[*index]))
            .collect()
    }

    fn explains(&self, failure: &SharedFailure) -> bool {
        let mut attempts = self.attempts.iter();
        let mut other_failures = self.shared_failures.iter();
        attempts.any(|(trial, attempt)| {
            failure.is_explained_by(trial, attempt) && !self.is_dismissed(trial)
        }) || other_failures.any(|other| failure.is_explained_by(&other.combined, &other.attempt))
    }

    fn is_dismissed(&self, trial: &Trial) -> bool {
        let verification = self.verifications.get(trial);
        verification
            .is_some_and(|verification| verification.verdict == VerificationVerdict::Dismissed)
    }

    /// Returns a trial for each set of faults that has only failed as a whole. One that has lost data or the quorum
    /// counts before its parts were tried, so that a search that ends early still reports it.
    pub(super) fn unexplained_combinations(&self) -> Vec<&Trial> {
        let mut combinations = Vec::new();
        for index in self.unexplained_failure_indexes() {
            let SharedFailure { combined, attempt } = &self.shared_failures[index];
            if let Some(symptom) = attempt.symptom()
                && (symptom.is_loss() || !self.has_pending_parts(combined))
            {
                combinations.push(combined);
            }
        }
        combinations
    }

    /// Whether the trial combines faults of which some still lack a result of their own.
    pub(super) fn has_pending_parts(&self, trial: &Trial) -> bool {
        trial.is_combination() && trial.split().iter().any(|part| self.needs_attempt(part))
    }
}
