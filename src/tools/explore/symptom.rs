//! How a trial has gone wrong.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use joinder_checks::expect::{Difference, describe_differences};
use joinder_model::event::{CheckId, Harm};
use joinder_model::text::style::one_line;

/// Later parts of an error name addresses, and the fault itself.
const GIST_CLAUSES: usize = 3;
/// The first parts of an error name kubeadm's phase, and what it was doing.
const PLACE_CLAUSES: usize = 2;

/// The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Severity {
    LostData,
    LostQuorum,
    FalseSuccess,
    FailureWithRemains,
    CleanFailure,
}

impl Severity {
    fn is_loss(self) -> bool {
        matches!(self, Self::LostData | Self::LostQuorum)
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::LostData => "lost data",
            Self::LostQuorum => "lost quorum",
            Self::FalseSuccess => "false success",
            Self::FailureWithRemains => "failure with partial state",
            Self::CleanFailure => "clean failure",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Symptom {
    pub(super) severity: Severity,
    /// `None` if kubeadm has reported success.
    pub(super) error: Option<String>,
    /// kubeadm's first warning that no good run has.
    pub(super) warning: Option<String>,
    /// After an error, what has changed since before the task. Otherwise, what differs from a good run.
    pub(super) differences: Vec<Difference>,
    /// Writes of all good runs that have not succeeded.
    pub(super) missing_writes: Vec<String>,
    /// Only an invariant has noticed it, some seconds after the task.
    #[serde(default, rename = "shows_late")]
    pub(super) is_noticed_after_task: bool,
    /// kubeadm has failed without repeating the call that had the fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) lacks_retry: bool,
    /// What waiting cannot heal. Journals before joinder 0.6 have only the severity.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) damage: BTreeSet<Harm>,
    /// The first thing that has failed, in joinder's words.
    #[serde(rename = "failure")]
    pub(super) failed_check: String,
}

impl Symptom {
    pub(super) fn add_damage(&mut self, kind: Harm) {
        self.damage.insert(kind);
        if kind.is_loss_of_data() {
            self.severity = Severity::LostData;
        }
    }

    /// Whether only a known bug with the same damage excuses it.
    pub(super) fn has_damage(&self) -> bool {
        self.severity == Severity::LostData || !self.damage.is_empty()
    }

    /// Whether it is a finding even if it was seen only once.
    pub(super) fn is_loss(&self) -> bool {
        self.severity.is_loss() || self.has_damage()
    }

    /// Returns a text that is equal for two failures from the same code of kubeadm, as far as its output shows that.
    pub(super) fn signature(&self) -> String {
        if let Some(error) = &self.error {
            return gist(error);
        }
        if let Some(warning) = &self.warning {
            // kubeadm's warning reads `STEP: CAUSE`. Only the step is compared, because the cause varies with the
            // fault.
            let step = warning.split(": ").next().unwrap_or(warning);
            return gist(step);
        }
        self.gist_of_check()
    }

    /// A stored search may name an invariant with its number.
    fn gist_of_check(&self) -> String {
        match self.failed_check.split_once(": ") {
            Some((name, actual)) => gist(&format!("{}: {actual}", CheckId::parse(name))),
            None => gist(&self.failed_check),
        }
    }

    /// Whether neither kubeadm nor a comparison with the good runs shows it.
    pub(super) fn needs_expectations(&self) -> bool {
        self.error.is_none() && self.differences.is_empty() && self.missing_writes.is_empty()
    }

    /// Whether a report of this symptom leaves nothing to say about the `other` one.
    pub(super) fn covers(&self, other: &Self) -> bool {
        if other.has_damage() && !self.is_loss() {
            return false;
        }
        if self.severity != other.severity || other.severity.is_loss() {
            return self.severity <= other.severity;
        }
        if other.needs_expectations() {
            return self.gist_of_check() == other.gist_of_check();
        }

        let has_all_differences = other
            .differences
            .iter()
            .all(|difference| self.differences.contains(difference));
        self.ends_at_same_place(other) && (other.error.is_some() || has_all_differences)
    }

    /// Whether kubeadm was doing the same thing when it failed, or has reported success both times. The last clause of an
    /// error is not compared, because it varies with the fault.
    pub(super) fn ends_at_same_place(&self, other: &Self) -> bool {
        let (Some(error), Some(other_error)) = (&self.error, &other.error) else {
            return self.error == other.error;
        };
        let clauses: Vec<String> = error.split(": ").map(gist).collect();
        let other_clauses: Vec<String> = other_error.split(": ").map(gist).collect();

        let without_last = clauses.len().min(other_clauses.len()) - 1;
        let compared = without_last.clamp(1, PLACE_CLAUSES);
        clauses[..compared] == other_clauses[..compared]
    }

    /// Whether both have the same error, except that one may be wrapped in more context, such as a phase.
    pub(super) fn has_error_of(&self, other: &Self) -> bool {
        let (Some(error), Some(other_error)) = (&self.error, &other.error) else {
            return false;
        };
        let mut clauses = error.rsplit(": ").zip(other_error.rsplit(": "));
        clauses.all(|(clause, other_clause)| gist(clause) == gist(other_clause))
    }

    /// Describes how the trial has gone wrong, as sentences without a full stop: kubeadm's result, the writes that it
    /// has not made, and the wrong state of the cluster.
    pub(super) fn describe(&self) -> Vec<String> {
        let mut lines = vec![self.describe_kubeadm_result()];
        if !self.missing_writes.is_empty() {
            lines.push(format!("never done: {}", self.missing_writes.join(", ")));
        }

        let reports_success = self.error.is_none();
        if !self.differences.is_empty() {
            // A successful kubeadm should leave the same state as without a fault. A failed one should change nothing.
            let reference = if reports_success {
                "a good run"
            } else {
                "before"
            };
            let differences = describe_differences(&self.differences);
            lines.push(format!("compared with {reference}: {differences}"));
        } else if reports_success {
            // Neither an error nor the cluster's state shows what is wrong, so name the check that has failed.
            lines.push(self.failed_check.clone());
        }
        lines
    }

    pub(super) fn describe_kubeadm_result(&self) -> String {
        if let Some(error) = &self.error {
            return format!("it fails: {error}");
        }
        match &self.warning {
            Some(warning) => format!("kubeadm reports success, and only warns: {warning}"),
            None => "kubeadm reports success".to_owned(),
        }
    }
}

/// Puts the text on one line, because kubeadm's errors can have several.
pub(super) fn join_lines(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    one_line(&words.join(" "))
}

/// Returns the first clauses of a message, without the numbers and quoted names that differ between runs.
///
/// `cannot remove 8e9e on "cp2": timeout` becomes `cannot remove on : timeout`.
pub(super) fn gist(message: &str) -> String {
    let outside_quotes = remove_quoted_parts(message);
    let clauses: Vec<&str> = outside_quotes.split(": ").take(GIST_CLAUSES).collect();
    let beginning = clauses.join(": ");

    let words = beginning.split_whitespace();
    let without_numbers: Vec<&str> = words
        .filter(|word| !word.contains(|c: char| c.is_ascii_digit()))
        .collect();
    without_numbers.join(" ")
}

/// Turns `node "cp2" is down` into `node  is down`.
fn remove_quoted_parts(text: &str) -> String {
    // The pieces between quotation marks are alternately outside and inside the quotes.
    text.split('"').step_by(2).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gist_is_the_same_for_other_addresses_ids_and_causes() {
        let first = r#"cannot remove 8e9e05c5 on "a": at 10.0.0.1:2379 failed: rpc error: refused"#;
        let second =
            r#"cannot remove 77f3 on "b": at 10.0.0.2:2379 failed: rpc error: deadline exceeded"#;

        assert_eq!(gist(first), gist(second));
        assert_ne!(gist(first), gist(&first.replace("remove", "promote")));
    }

    #[test]
    fn a_stored_symptom_with_the_number_of_its_invariant_is_the_same_symptom() {
        let symptom_of = |failure: &str| -> Symptom {
            let stored = serde_json::json!({
                "severity": "false-success",
                "differences": [],
                "missing_writes": [],
                "failure": failure,
            });
            serde_json::from_value(stored).unwrap()
        };
        let stored = symptom_of("I2 same-list: the voters differ");

        assert!(stored.covers(&symptom_of("same-list: the voters differ")));
        assert!(!stored.covers(&symptom_of("one-cluster: the voters differ")));
    }
}
