//! What an invariant finds: a violation, or its result at the end of a case.

use joinder_model::event::{Harm, Incident};
use joinder_system::time_range::TimeRange;

/// A verdict lists at most this many passed checks.
const MAX_LISTED_CHECKS: usize = 12;
/// A verdict names at most this many flaws.
const MAX_FLAWS: usize = 6;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Violation {
    /// What was observed, as the user reads it.
    pub(super) actual: String,
    /// The numbers of the events that show it.
    pub(super) evidence: Vec<u64>,
    /// The node that is at fault, if one is. A known bug of its join may excuse the violation.
    pub(super) node: Option<String>,
    /// Further nodes that it is about.
    pub(super) other_nodes: Box<[String]>,
    /// Replaces the sentence that the invariant's name stands for.
    pub(super) sentence: Option<Box<str>>,
    /// Whether a workflow may intend it, so that its verdict should tell how to accept it.
    pub(super) may_be_intended: bool,
    /// Whether something was only too slow.
    pub(super) is_timeout: bool,
    /// The harm that it shows, if a workflow can declare that.
    pub(super) incident: Option<Box<Incident>>,
}

impl Violation {
    /// A violation with the text of what was observed, and the numbers of the events that show it.
    pub(super) fn new(actual: impl Into<String>, evidence: impl Into<Vec<u64>>) -> Self {
        Self {
            actual: actual.into(),
            evidence: evidence.into(),
            node: None,
            other_nodes: Box::default(),
            sentence: None,
            may_be_intended: false,
            is_timeout: false,
            incident: None,
        }
    }

    /// Names the node that the violation is about.
    pub(super) fn on_node(self, node: &str) -> Self {
        Self {
            node: Some(node.to_owned()),
            ..self
        }
    }

    pub(super) fn involving(self, nodes: impl IntoIterator<Item = impl ToString>) -> Self {
        let added = nodes.into_iter().map(|node| node.to_string());
        Self {
            other_nodes: self.other_nodes.into_iter().chain(added).collect(),
            ..self
        }
    }

    /// It shows this harm to the nodes that it has named so far.
    pub(super) fn showing(self, harm: Harm, time: TimeRange) -> Self {
        let nodes = self.node.iter().chain(&self.other_nodes).cloned().collect();
        self.with_incident(Incident { harm, nodes, time })
    }

    pub(super) fn with_incident(self, incident: Incident) -> Self {
        Self {
            incident: Some(Box::new(incident)),
            ..self
        }
    }

    pub(super) fn with_sentence(self, sentence: impl Into<Box<str>>) -> Self {
        Self {
            sentence: Some(sentence.into()),
            ..self
        }
    }
}

/// The result of an invariant at the end of a case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RuleResult {
    Held {
        actual: String,
        evidence: Vec<u64>,
    },
    /// No single event was a violation, but the final state is one.
    Violated(Violation),
    /// It was violated by a bug that these versions of kubeadm are known to have.
    KnownBug(Violation),
    /// joinder tried to collect its evidence, and failed.
    Inconclusive(String),
    /// There was nothing to judge, or the workflow does not collect the evidence.
    NotApplicable(String),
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
