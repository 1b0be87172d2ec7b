//! How joins will end, and its text.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::rules::Rule;
use joinder_model::event::JoinPreconditions;
use joinder_model::workflow::Residue;
use joinder_system::clock::human_duration;

/// Extra time that a join may take on a busy machine, in addition to kubeadm's own waits.
const BUSY_MACHINE_MARGIN: Duration = Duration::from_secs(150);

/// How joins will end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prediction {
    /// The control planes that join.
    pub nodes: Vec<String>,
    /// The situation before they join.
    pub before: JoinPreconditions,
    /// How many of them succeed, at least and at most.
    pub successes: RangeInclusive<usize>,
    /// How long those take.
    pub took: JoinDuration,
    /// How the others fail, if any can.
    pub failure: Option<PredictedFailure>,
    /// The rules that this follows from.
    pub rules: Vec<&'static Rule>,
}

/// How joins fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PredictedFailure {
    /// kubeadm's error contains one of these texts.
    pub texts: Vec<&'static str>,
    /// What is left in etcd; `None` if there is no quorum to read it.
    pub residue: Option<Residue>,
    /// How long they take.
    pub took: JoinDuration,
}

/// How long one `kubeadm join` takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JoinDuration {
    /// By kubeadm's own waits.
    pub min: Duration,
    /// On a busy machine.
    pub max: Duration,
}

impl JoinDuration {
    /// Estimates the duration of a join in which kubeadm spends the time `waits` waiting. The maximum adds a margin for
    /// kubeadm's actual work on a busy machine.
    pub(super) fn with_waits(waits: Duration) -> Self {
        Self {
            min: waits,
            max: waits + BUSY_MACHINE_MARGIN,
        }
    }

    /// The smallest range that contains both.
    pub(super) fn union(self, other: Self) -> Self {
        Self {
            min: self.min.min(other.min),
            max: self.max.max(other.max),
        }
    }
}

impl PredictedFailure {
    /// A join that fails with this text in kubeadm's error, after kubeadm has waited for this long. What it leaves in etcd is not known.
    pub(super) fn with_error(text: &'static str, waits: Duration) -> Self {
        Self {
            texts: vec![text],
            residue: None,
            took: JoinDuration::with_waits(waits),
        }
    }

    /// Adds what the failed join leaves of the joining node in etcd's member list.
    pub(super) fn leaving_in_etcd(self, residue: Residue) -> Self {
        Self {
            residue: Some(residue),
            ..self
        }
    }
}

impl fmt::Display for JoinDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min.is_zero() {
            return write!(f, "up to {}", human_duration(self.max));
        }
        write!(
            f,
            "{} to {}",
            human_duration(self.min),
            human_duration(self.max)
        )
    }
}

impl fmt::Display for PredictedFailure {
    /// Describes the failure: the possible error messages of kubeadm, what the join will leave in etcd's member list, and
    /// how long it will take.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted_texts: Vec<String> = self.texts.iter().map(|text| format!("{text:?}")).collect();
        let possible_errors = quoted_texts.join(" or ");

        let left_in_etcd = match self.residue {
            Some(residue) => residue.as_str(),
            // the member list cannot be read without a quorum, so what is left in it is unknown
            None => "an unknown member list (quorum lost)",
        };
        write!(
            f,
            "{possible_errors}, leaves {left_in_etcd}, in {}",
            self.took
        )
    }
}

impl fmt::Display for Prediction {
    /// Writes how many of the joins will succeed and how long each will take, and how the others will fail.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let total = self.before.joiners;
        let took = self.took;
        let is_single_join = total == 1;
        let do_all_fail = *self.successes.end() == 0;

        match &self.failure {
            None if is_single_join => write!(f, "joins in {took}"),
            None => write!(f, "all {total} join, each in {took}"),
            Some(failure) if is_single_join => write!(f, "fails with {failure}"),
            Some(failure) if do_all_fail => write!(f, "all {total} fail with {failure}"),
            Some(failure) => {
                let successes = describe_range(&self.successes);
                write!(
                    f,
                    "{successes} of {total} join, each in {took}; the others fail with {failure}"
                )
            }
        }
    }
}

/// Writes `2..=4` as `2 to 4`, and `2..=2` as `2`.
fn describe_range(range: &RangeInclusive<usize>) -> String {
    if range.start() == range.end() {
        range.start().to_string()
    } else {
        format!("{} to {}", range.start(), range.end())
    }
}
