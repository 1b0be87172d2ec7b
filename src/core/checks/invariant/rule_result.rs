//! The result of an invariant at the end of a case.

use super::Violation;
use joinder_model::event::DeniedRequest;
use joinder_model::state::{ClusterState, Denial};

/// A verdict lists at most this many passed checks.
const MAX_LISTED_CHECKS: usize = 12;
/// A verdict names at most this many flaws.
const MAX_FLAWS: usize = 6;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RuleResult {
    Held {
        actual: String,
        evidence: Vec<u64>,
    },
    /// A violation that only the end of the case shows.
    Violated(Violation),
    /// joinder tried to collect its evidence, and failed.
    Inconclusive(String),
    /// There was nothing to judge.
    NotApplicable(String),
    /// There was something to judge, but the workflow or the cluster has kept joinder from looking. A pass says so.
    Unchecked(String),
    /// The same, because of a refusal.
    Denied(DeniedRequest),
}

impl RuleResult {
    /// The result that the invariant held, with the text of what was observed, and the numbers of
    /// the events that show it.
    pub(super) fn held(actual: impl Into<String>, evidence: impl Into<Vec<u64>>) -> Self {
        Self::Held {
            actual: actual.into(),
            evidence: evidence.into(),
        }
    }

    pub(super) fn denied_by_etcd(denial: &Denial, state: &ClusterState) -> Self {
        let since = state.format_time(denial.since);
        Self::Unchecked(format!("etcd has refused joinder's clients since {since}"))
    }
}

/// The occasions on which an invariant was checked and held, such as the nodes that joined correctly.
#[derive(Clone, Default)]
pub(super) struct PassedChecks {
    descriptions: Vec<String>,
    evidence: Vec<u64>,
    /// The number of checks that passed after the list was full.
    omitted: usize,
}

impl PassedChecks {
    /// Adds a passed check with the numbers of the events that show it. Once the list is full,
    /// further checks are only counted.
    pub(super) fn add_with_evidence(
        &mut self,
        description: String,
        evidence: impl IntoIterator<Item = u64>,
    ) {
        if self.descriptions.len() < MAX_LISTED_CHECKS {
            self.descriptions.push(description);
            self.evidence.extend(evidence);
        } else {
            self.omitted += 1;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.descriptions.is_empty()
    }

    /// Returns the result that the invariant held. Its text is `prefix`, followed by the
    /// descriptions of the passed checks: `true of cp-2, cp-3, and 4 more`.
    pub(super) fn held_with_list_after(&self, prefix: &str) -> RuleResult {
        let list = self.join_descriptions(", ");
        RuleResult::held(format!("{prefix}{list}"), self.evidence.clone())
    }

    /// Returns the result that the invariant held, for passed checks whose descriptions are whole
    /// sentences. Its text separates them with semicolons.
    pub(super) fn held_with_sentences(&self) -> RuleResult {
        RuleResult::held(self.join_descriptions("; "), self.evidence.clone())
    }

    fn join_descriptions(&self, separator: &str) -> String {
        let list = self.descriptions.join(separator);
        match self.omitted {
            0 => list,
            omitted => format!("{list}{separator}and {omitted} more"),
        }
    }
}

/// Joins the first few flaws into one text, and says how many more there are.
pub(super) fn list_flaws(flaws: &[String]) -> String {
    if flaws.len() <= MAX_FLAWS {
        return flaws.join("; ");
    }

    let (listed, omitted) = flaws.split_at(MAX_FLAWS);
    format!("{}; and {} more", listed.join("; "), omitted.len())
}
