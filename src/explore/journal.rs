//! `search.jsonl`: each result of a search as a line, from which a stopped search continues.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::fault_trials::Trial;
use super::judge::TrialResult;
use super::symptom::Symptom;

pub(super) const JOURNAL_FORMAT: u32 = 1;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(super) enum Entry {
    /// The first line.
    Started {
        format: u32,
        fingerprint: String,
    },
    Recorded {
        subject: String,
        baseline: Box<Baseline>,
    },
    Tried {
        trial: Trial,
        attempt: Attempt,
    },
    Verified {
        trial: Trial,
        verification: Verification,
    },
    /// An undecided trial starts over.
    Reopened {
        trial: Trial,
    },
    /// A finding was tried with another version.
    Compared {
        trial: Trial,
        version: String,
        has_bug: bool,
    },
}

/// A trial in a batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) result: TrialResult,
    /// The folder of its run, below that of the search.
    pub(super) run: String,
    pub(super) duration: Duration,
}

impl Attempt {
    pub(super) fn has_passed(&self) -> bool {
        matches!(self.result, TrialResult::Passed { .. })
    }

    pub(super) fn is_undecided(&self) -> bool {
        matches!(self.result, TrialResult::Undecided { .. })
    }
}

/// What has come of a suspect when it was repeated alone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Verification {
    pub(super) verdict: VerificationVerdict,
    /// How it has gone wrong alone.
    pub(super) symptom: Option<Symptom>,
    /// The run that shows the verdict.
    pub(super) run: String,
}

impl Verification {
    /// Returns `007` for the run `runs/007-alone`.
    pub(super) fn digits_of_run_folder(&self) -> impl Iterator<Item = char> {
        self.run.chars().filter(char::is_ascii_digit)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum VerificationVerdict {
    /// It has gone wrong each time.
    Confirmed,
    /// It has passed each time: the short timeouts or the reused cluster were the cause.
    Dismissed,
    Intermittent,
}

/// What the entries say.
#[derive(Default)]
pub(super) struct Journal {
    pub(super) fingerprint: Option<String>,
    pub(super) baselines: BTreeMap<String, Baseline>,
    /// In the order in which they ran.
    pub(super) attempts: Vec<(Trial, Attempt)>,
    pub(super) verifications: BTreeMap<Trial, Verification>,
    comparisons: BTreeMap<(Trial, String), bool>,
}

impl Journal {
    /// Updates the search's results with one line of the journal file.
    pub(super) fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Started {
                format,
                fingerprint,
            } => {
                // A search only continues a journal whose fingerprint it recognizes. So the fingerprint is dropped if
                // this joinder cannot continue the format.
                let is_current_format = format == JOURNAL_FORMAT;
                self.fingerprint = is_current_format.then_some(fingerprint);
            }
            Entry::Recorded { subject, baseline } => {
                // Several pods can each record a baseline for the same subject. The first one is kept.
                self.baselines.entry(subject).or_insert(*baseline);
            }
            Entry::Tried { trial, attempt } => self.attempts.push((trial, attempt)),
            Entry::Verified {
                trial,
                verification,
            } => {
                self.verifications.insert(trial, verification);
            }
            Entry::Reopened { trial } => {
                self.attempts.retain(|(tried, _)| *tried != trial);
                self.verifications.remove(&trial);
            }
            Entry::Compared {
                trial,
                version,
                has_bug,
            } => {
                self.comparisons.insert((trial, version), has_bug);
            }
        }
    }

    /// Returns whether the trial has shown its bug with this other version too, or `None` if it has not run with it.
    pub(super) fn has_bug_in_version(&self, trial: &Trial, version: &str) -> Option<bool> {
        self.comparisons
            .get(&(trial.clone(), version.to_owned()))
            .copied()
    }

    pub(super) fn attempts_of(&self, trial: &Trial) -> Vec<&Attempt> {
        let attempts = self.attempts.iter().filter(|(tried, _)| tried == trial);
        attempts.map(|(_, attempt)| attempt).collect()
    }

    pub(super) fn attempts_with_subject(
        &self,
        subject: &str,
    ) -> impl Iterator<Item = &(Trial, Attempt)> {
        self.attempts
            .iter()
            .filter(move |(trial, _)| trial.subject == subject)
    }

    pub(super) fn last_attempt_of(&self, trial: &Trial) -> Option<&Attempt> {
        self.attempts_of(trial).pop()
    }

    /// Returns the folder of the run that shows the trial's result: that of its verification, or of its last attempt.
    pub(super) fn deciding_run_of(&self, trial: &Trial) -> Option<&String> {
        if let Some(verification) = self.verifications.get(trial) {
            return Some(&verification.run);
        }
        Some(&self.last_attempt_of(trial)?.run)
    }
}
