//! Merges the trials that have gone wrong for the same reason.
//!
//! Later trials that fail in the same way join a finding without being repeated. Clean failures at calls that kubeadm does not retry
//! form one finding, which counts as known only if all of its failures are known.

use super::fault_trials::Trial;
use super::journal::{Journal, ObservedLoss, Verification, VerificationVerdict};
use super::judge::TrialResult;
use super::symptom::{Severity, Symptom};

pub(super) const RUNS_TO_CONFIRM: usize = 3;
const MAX_NAME_LENGTH: usize = 80;

/// A trial that has gone wrong.
#[derive(Clone, Copy)]
pub(super) struct Suspect<'a> {
    pub(super) trial: &'a Trial,
    pub(super) symptom: &'a Symptom,
}

impl Suspect<'_> {
    /// Guesses whether the same bug has made both trials go wrong.
    pub(super) fn has_same_cause(&self, other: &Self) -> bool {
        let fault = &self.trial.fault;
        let other_fault = &other.trial.fault;
        if self.symptom.severity != other.symptom.severity
            || self.symptom.damage != other.symptom.damage
        {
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
            return self.symptom.ends_at_same_place(other.symptom);
        }

        // One function can be called from several places, such as the health check of `upgrade plan` and `apply`.
        if let Some(call) = fault.point.as_call()
            && let Some(other_call) = other_fault.point.as_call()
            && call.call == other_call.call
            && self.symptom.has_error_of(other.symptom)
        {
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

/// Trials with the same cause, or with calls that kubeadm merely does not retry, of which one was confirmed, or has lost data or the quorum.
pub(super) struct SearchFinding<'a> {
    /// The trial that the report describes.
    pub(super) example: Suspect<'a>,
    /// The folder of the run that shows it.
    pub(super) run: &'a str,
    /// False for a loss that repetitions have not shown each time.
    pub(super) is_confirmed: bool,
    /// The example, and then all others.
    pub(super) suspects: Vec<Suspect<'a>>,
    /// How the confirmed trials have gone wrong on shared clusters, to compare them with other failures there.
    in_batches: Vec<Suspect<'a>>,
}

impl<'a> SearchFinding<'a> {
    fn seen_once(example: Suspect<'a>, run: &'a str) -> Self {
        Self {
            example,
            run,
            is_confirmed: false,
            suspects: vec![example],
            in_batches: Vec::new(),
        }
    }

    pub(super) fn severity(&self) -> Severity {
        self.example.symptom.severity
    }

    /// `is_established` says whether the suspect is confirmed or known. Only then may it be another row of the unretried calls.
    fn has_place_for(&self, suspect: &Suspect<'a>, is_established: bool) -> bool {
        let mut failures = self.suspects.iter().chain(&self.in_batches);
        failures.any(|other| {
            suspect.has_same_cause(other) || (is_established && suspect.shares_table_with(other))
        })
    }

    pub(super) fn includes(&self, trial: &Trial) -> bool {
        self.suspects.iter().any(|suspect| suspect.trial == trial)
    }

    /// Returns the name of the finding's files, such as `join-cp2-memberlist-after-memberadd-refused`.
    pub(super) fn name(&self) -> String {
        let trial = self.example.trial;
        let text = format!("{} {}", trial.subject, trial.fault).to_ascii_lowercase();
        let words: Vec<&str> = text
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();

        let mut name = words.join("-");
        if trial.is_combination() {
            name.push_str("-combined-");
        }
        if name.len() > MAX_NAME_LENGTH || trial.is_combination() {
            // The number of the run that shows the bug keeps a name unique that does not tell the whole trial.
            name.truncate(MAX_NAME_LENGTH);
            name.extend(self.run.chars().filter(char::is_ascii_digit));
        }
        name
    }
}

/// All suspects of a search, grouped by their cause.
#[derive(Default)]
pub(super) struct MergedSuspects<'a> {
    /// The worst first.
    pub(super) findings: Vec<SearchFinding<'a>>,
    /// Those that belong to no confirmed finding, the worst first.
    pub(super) unconfirmed: Vec<Suspect<'a>>,
}

impl<'a> MergedSuspects<'a> {
    fn add_confirmed(&mut self, in_batch: Suspect<'a>, verification: &'a Verification) {
        // The failure alone counts, because it had kubeadm's normal timeouts.
        let alone = Suspect {
            trial: in_batch.trial,
            symptom: verification.symptom.as_ref().unwrap_or(in_batch.symptom),
        };
        match self.finding_for(&alone, true) {
            // Jobs that run in parallel can each confirm the same bug.
            Some(finding) => {
                finding.suspects.push(alone);
                finding.in_batches.push(in_batch);
            }
            None => self.findings.push(SearchFinding {
                example: Suspect {
                    trial: verification.reduced_trial.as_deref().unwrap_or(alone.trial),
                    ..alone
                },
                is_confirmed: true,
                in_batches: vec![in_batch],
                ..SearchFinding::seen_once(alone, &verification.run)
            }),
        }
    }

    fn add_unconfirmed_loss(&mut self, suspect: Suspect<'a>, run: &'a str) {
        let Some(finding) = self.finding_for(&suspect, false) else {
            self.findings.push(SearchFinding::seen_once(suspect, run));
            self.unconfirmed.push(suspect);
            return;
        };
        finding.suspects.push(suspect);
        if !finding.is_confirmed {
            self.unconfirmed.push(suspect);
        }
    }

    fn add_unverified(&mut self, suspect: Suspect<'a>, is_known: bool) {
        match self.finding_for(&suspect, is_known) {
            Some(finding) => finding.suspects.push(suspect),
            None => self.unconfirmed.push(suspect),
        }
    }

    fn finding_for(
        &mut self,
        suspect: &Suspect<'a>,
        is_established: bool,
    ) -> Option<&mut SearchFinding<'a>> {
        self.findings
            .iter_mut()
            .find(|finding| finding.has_place_for(suspect, is_established))
    }
}

/// Groups the journal's failed trials by the bug that has probably caused them. A group becomes a finding once one of
/// its trials has been repeated and has failed again. Damage or a lost quorum is a finding at once.
///
/// Only `trials` count, because an earlier search with `--deep` may have left results of others.
pub(super) fn merge_suspects<'a>(
    journal: &'a Journal,
    trials: &[Trial],
    is_known_bug: impl Fn(&Suspect<'_>) -> bool,
) -> MergedSuspects<'a> {
    let mut merged = MergedSuspects::default();
    let mut unverified = Vec::new();
    for (trial, attempt) in &journal.attempts {
        let TrialResult::Suspect { symptom } = &attempt.result else {
            continue;
        };
        if !trials.contains(trial) || journal.unconfirmed_loss_of(trial).is_some() {
            continue;
        }
        let suspect = Suspect { trial, symptom };

        let Some(verification) = journal.verifications.get(trial) else {
            unverified.push(suspect);
            continue;
        };
        match verification.verdict {
            VerificationVerdict::Confirmed => merged.add_confirmed(suspect, verification),
            VerificationVerdict::Dismissed | VerificationVerdict::Intermittent => {
                merged.unconfirmed.push(suspect);
            }
        }
    }

    // A trial can fail earlier than the one with which another job confirms the same bug.
    for suspect in unverified {
        merged.add_unverified(suspect, is_known_bug(&suspect));
    }

    for trial in journal.losses.keys().filter(|trial| trials.contains(trial)) {
        if let Some(ObservedLoss { symptom, run }) = journal.unconfirmed_loss_of(trial) {
            merged.add_unconfirmed_loss(Suspect { trial, symptom }, run);
        }
    }

    merged.findings.sort_by_key(SearchFinding::severity);
    merged
        .unconfirmed
        .sort_by_key(|suspect| suspect.symptom.severity);
    merged
}
