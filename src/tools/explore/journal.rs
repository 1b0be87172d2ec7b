//! `search.jsonl`: each result of a search as a line, from which a stopped search continues.
//!
//! A search keeps nothing but its journal. What is left to do, and which suspects make one finding, is worked out from that
//! again after each trial.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::fault_trials::Trial;
use super::images::ResolvedImages;
use super::judge::TrialResult;
use super::symptom::Symptom;

pub(super) const JOURNAL_FORMAT: u32 = 1;
/// A trial without a verdict is repeated once.
const MAX_ATTEMPTS: usize = 2;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(super) enum Entry {
    /// The first line.
    Started {
        format: u32,
        fingerprint: String,
    },
    /// The images that the search's versions stand for from here on.
    Resolved {
        images: ResolvedImages,
    },
    Recorded {
        subject: String,
        baseline: Box<Baseline>,
        /// Up to joinder 0.7.0, the journal does not say that, and nodes were online unless the workflow said otherwise.
        #[serde(default)]
        is_offline: bool,
    },
    Tried {
        trial: Trial,
        attempt: Attempt,
    },
    SharedRunFailed {
        failure: SharedFailure,
    },
    /// The trial shares no further run.
    Isolated {
        trial: Trial,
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
        /// The run has shown neither the bug nor its absence.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_undecided: bool,
    },
    /// A run of a trial alone has lost data or the quorum.
    LossSeen {
        trial: Trial,
        symptom: Symptom,
        run: String,
    },
}

/// What a suspect's trial has shown with the other version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    NotTried,
    Undecided,
    SameBug,
    NotSeen,
}

/// A run in which a trial has lost data or the quorum.
pub(super) struct ObservedLoss {
    pub(super) symptom: Symptom,
    pub(super) run: String,
}

/// The name under which a subject's good runs with the other version are stored.
pub(super) fn other_baseline_name(subject: &str, version: &str) -> String {
    format!("{subject} with {version}")
}

/// A trial in a batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) result: TrialResult,
    /// The folder of its run, below that of the search.
    pub(super) run: String,
    pub(super) duration: Duration,
    /// The name of its task in that run, if it has shared the task with other trials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) shared_task: Option<String>,
    /// Identifies the user's expectations that it was judged by, if there were any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) expectations_id: Option<String>,
}

impl Attempt {
    pub(super) fn symptom(&self) -> Option<&Symptom> {
        match &self.result {
            TrialResult::Suspect { symptom } => Some(symptom),
            TrialResult::Passed { .. } | TrialResult::Undecided { .. } => None,
        }
    }

    pub(super) fn is_undecided(&self) -> bool {
        matches!(self.result, TrialResult::Undecided { .. })
    }
}

/// A shared run that has not passed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SharedFailure {
    /// Has the faults that may be the cause.
    pub(super) combined: Trial,
    /// It has gone wrong, or is undecided.
    pub(super) attempt: Attempt,
}

/// What has come of a suspect when it was repeated alone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Verification {
    pub(super) verdict: VerificationVerdict,
    /// How it has gone wrong alone.
    pub(super) symptom: Option<Symptom>,
    /// The run that shows the verdict.
    pub(super) run: String,
    /// The trial of that run, if it has needed only some of the combined faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) reduced_trial: Option<Box<Trial>>,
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
    /// The images of the good runs, if the journal names them.
    first_images: Option<ResolvedImages>,
    pub(super) current_images: Option<ResolvedImages>,
    pub(super) baselines: BTreeMap<String, Baseline>,
    pub(super) has_online_baseline: bool,
    /// In the order in which they ran.
    pub(super) attempts: Vec<(Trial, Attempt)>,
    pub(super) shared_failures: Vec<SharedFailure>,
    /// The trials that need their own run.
    pub(super) isolated: BTreeSet<Trial>,
    pub(super) verifications: BTreeMap<Trial, Verification>,
    comparisons: BTreeMap<(Trial, String), Comparison>,
    /// The worst loss of each trial. No later entry removes it.
    pub(super) losses: BTreeMap<Trial, ObservedLoss>,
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
                self.first_images = None;
                self.current_images = None;
            }
            Entry::Resolved { images } => {
                if self.baselines.is_empty() {
                    self.first_images = Some(images.clone());
                }
                self.current_images = Some(images);
            }
            Entry::Recorded {
                subject,
                baseline,
                is_offline,
            } => {
                self.has_online_baseline |= !is_offline;
                self.add_baseline(subject, *baseline);
            }
            Entry::Tried { trial, attempt } => {
                if let TrialResult::Suspect { symptom } = &attempt.result {
                    self.remember_loss(&trial, symptom, &attempt.run);
                }
                self.attempts.push((trial, attempt));
            }
            Entry::SharedRunFailed { failure } => {
                if let Some(symptom) = failure.attempt.symptom() {
                    self.remember_loss(&failure.combined, symptom, &failure.attempt.run);
                }
                self.shared_failures.push(failure);
            }
            Entry::Isolated { trial } => {
                self.isolated.insert(trial);
            }
            Entry::LossSeen {
                trial,
                symptom,
                run,
            } => self.remember_loss(&trial, &symptom, &run),
            Entry::Verified {
                trial,
                verification,
            } => {
                if let Some(symptom) = &verification.symptom {
                    self.remember_loss(&trial, symptom, &verification.run);
                }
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
                is_undecided,
            } => {
                let comparison = match (is_undecided, has_bug) {
                    (true, _) => Comparison::Undecided,
                    (false, true) => Comparison::SameBug,
                    (false, false) => Comparison::NotSeen,
                };
                self.comparisons.insert((trial, version), comparison);
            }
        }
    }

    /// Several pods can each record a baseline for the same subject. The first one is kept, with the problems of all.
    fn add_baseline(&mut self, subject: String, baseline: Baseline) {
        let Some(first) = self.baselines.get_mut(&subject) else {
            self.baselines.insert(subject, baseline);
            return;
        };
        first.failed_runs.extend(baseline.failed_runs);
        if first.api_calls_unwatched.is_none() {
            first.api_calls_unwatched = baseline.api_calls_unwatched;
        }
    }

    /// Whether the results of this subject come from other images than these.
    pub(super) fn has_other_images(&self, subject: &str, images: &ResolvedImages) -> bool {
        let Some(baseline) = self.baselines.get(subject) else {
            return false;
        };
        images.contradict(baseline)
            || self
                .first_images
                .as_ref()
                .is_some_and(|first| first != images)
    }

    fn remember_loss(&mut self, trial: &Trial, symptom: &Symptom, run: &str) {
        if self.is_new_loss(trial, symptom) {
            let loss = ObservedLoss {
                symptom: symptom.clone(),
                run: run.to_owned(),
            };
            self.losses.insert(trial.clone(), loss);
        }
    }

    /// Whether the symptom is a loss, and worse than any that the trial has shown.
    pub(super) fn is_new_loss(&self, trial: &Trial, symptom: &Symptom) -> bool {
        let earlier = self.losses.get(trial);
        symptom.is_loss() && earlier.is_none_or(|loss| symptom.severity < loss.symptom.severity)
    }

    /// The trial's loss, unless its repetitions have confirmed one as bad.
    pub(super) fn unconfirmed_loss_of(&self, trial: &Trial) -> Option<&ObservedLoss> {
        let loss = self.losses.get(trial)?;
        let is_confirmed = self.verifications.get(trial).is_some_and(|verification| {
            let symptom = verification.symptom.as_ref().unwrap_or(&loss.symptom);
            verification.verdict == VerificationVerdict::Confirmed
                && symptom.severity == loss.symptom.severity
        });
        (!is_confirmed).then_some(loss)
    }

    /// Whether the trial has gone wrong in a batch, and was not repeated alone yet.
    pub(super) fn awaits_verification(&self, trial: &Trial) -> bool {
        let result = self.last_attempt_of(trial).map(|attempt| &attempt.result);
        matches!(result, Some(TrialResult::Suspect { .. }))
            && !self.verifications.contains_key(trial)
    }

    /// Whether a trial has to run: it has never run, or it was undecided and has an attempt left.
    pub(super) fn needs_attempt(&self, trial: &Trial) -> bool {
        let attempts = self.attempts_of(trial);
        let Some(last_attempt) = attempts.last() else {
            return true;
        };
        let undecided_count = attempts
            .iter()
            .filter(|attempt| attempt.is_undecided())
            .count();
        last_attempt.is_undecided() && undecided_count < MAX_ATTEMPTS
    }

    pub(super) fn comparison_with(&self, trial: &Trial, version: &str) -> Comparison {
        let comparison = self.comparisons.get(&(trial.clone(), version.to_owned()));
        comparison.copied().unwrap_or(Comparison::NotTried)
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

    /// Returns the folder of the run that shows the trial's result: that of its loss, its verification, or its last attempt.
    pub(super) fn deciding_run_of(&self, trial: &Trial) -> Option<&String> {
        if let Some(loss) = self.unconfirmed_loss_of(trial) {
            return Some(&loss.run);
        }
        if let Some(verification) = self.verifications.get(trial) {
            return Some(&verification.run);
        }
        Some(&self.last_attempt_of(trial)?.run)
    }
}
