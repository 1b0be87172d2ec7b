//! What an invariant finds: a violation, or its result at the end of a case.

/// A verdict lists at most this many examples.
const MAX_EXAMPLES: usize = 12;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Violation {
    /// What was observed, as the user reads it.
    pub(super) actual: String,
    /// The numbers of the events that show it.
    pub(super) evidence: Vec<u64>,
    /// The node that it is about, if it is about one.
    pub(super) node: Option<String>,
}

impl Violation {
    pub(super) fn new(actual: impl Into<String>, evidence: impl Into<Vec<u64>>) -> Self {
        Self {
            actual: actual.into(),
            evidence: evidence.into(),
            node: None,
        }
    }

    pub(super) fn on_node(self, node: &str) -> Self {
        Self {
            node: Some(node.to_owned()),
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
    /// joinder tried to collect its evidence, and failed.
    Inconclusive(String),
    /// There was nothing to judge, or the workflow does not collect the evidence.
    NotApplicable(String),
}

impl RuleResult {
    pub(super) fn held(actual: impl Into<String>, evidence: impl Into<Vec<u64>>) -> Self {
        Self::Held {
            actual: actual.into(),
            evidence: evidence.into(),
        }
    }
}

/// The first few cases in which an invariant held, and how many more there were.
#[derive(Clone, Default)]
pub(super) struct Examples {
    descriptions: Vec<String>,
    evidence: Vec<u64>,
    omitted: usize,
}

impl Examples {
    pub(super) fn push(&mut self, description: String, evidence: impl IntoIterator<Item = u64>) {
        if self.descriptions.len() < MAX_EXAMPLES {
            self.descriptions.push(description);
            self.evidence.extend(evidence);
        } else {
            self.omitted += 1;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.descriptions.is_empty()
    }

    /// The result that the invariant held, with the examples listed after `prefix`.
    pub(super) fn to_result(&self, prefix: &str, separator: &str) -> RuleResult {
        let list = self.descriptions.join(separator);
        let actual = match self.omitted {
            0 => format!("{prefix}{list}"),
            omitted => format!("{prefix}{list}{separator}and {omitted} more"),
        };
        RuleResult::held(actual, self.evidence.clone())
    }
}
