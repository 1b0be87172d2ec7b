//! What an invariant reports: what is wrong, where and since when. The judge decides what that means.

use joinder_model::event::{Harm, Incident};
use joinder_system::time_range::TimeRange;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Violation(pub(super) Box<Facts>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Facts {
    /// What was observed, as the user reads it.
    pub(super) actual: String,
    /// The numbers of the events that show it.
    pub(super) evidence: Vec<u64>,
    /// From the last right evidence to the first wrong one.
    pub(super) began: TimeRange,
    /// The node that is at fault, if one is. A known bug of its join may excuse the violation.
    pub(super) node: Option<String>,
    /// All that it is about, the most concerned one first.
    pub(super) nodes: Vec<String>,
    /// `None` if no workflow can declare it.
    pub(super) harm: Option<Harm>,
    pub(super) harmed_nodes: Vec<String>,
    pub(super) symptom: Symptom,
    /// The upstream issue that has this symptom.
    pub(super) issue: Option<String>,
    /// The version that the member had, if that is an issue of etcd.
    pub(super) etcd_version: Option<String>,
    /// Replaces the sentence that the invariant's name stands for.
    pub(super) sentence: Option<String>,
    /// What to do, if that is more than to read the verdict.
    pub(super) advice: Option<String>,
    /// Whether the ruling waits for the end of the cluster.
    pub(super) is_open: bool,
}

/// How a violation has shown, which decides whether an overloaded machine can explain it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Symptom {
    /// No machine is that slow.
    WrongAnswer,
    /// Requests have failed during this time.
    Silence(TimeRange),
    /// Members took too long to agree.
    Delay,
    /// It can follow from a step that has run out of time.
    Timeout,
}

impl Violation {
    pub(super) fn new(
        actual: impl Into<String>,
        evidence: impl Into<Vec<u64>>,
        began: TimeRange,
    ) -> Self {
        Self(Box::new(Facts {
            actual: actual.into(),
            evidence: evidence.into(),
            began,
            node: None,
            nodes: Vec::new(),
            harm: None,
            harmed_nodes: Vec::new(),
            symptom: Symptom::WrongAnswer,
            issue: None,
            etcd_version: None,
            sentence: None,
            advice: None,
            is_open: false,
        }))
    }

    /// Names the node that is at fault.
    pub(super) fn on_node(mut self, node: &str) -> Self {
        self.0.node = Some(node.to_owned());
        self.involving([node])
    }

    pub(super) fn involving(mut self, nodes: impl IntoIterator<Item = impl ToString>) -> Self {
        (self.0.nodes).extend(nodes.into_iter().map(|node| node.to_string()));
        self
    }

    /// It shows this harm to the nodes that it has named so far.
    pub(super) fn showing(self, harm: Harm) -> Self {
        let nodes = self.0.nodes.clone();
        self.showing_on(harm, nodes)
    }

    pub(super) fn showing_on(
        mut self,
        harm: Harm,
        nodes: impl IntoIterator<Item = String>,
    ) -> Self {
        self.0.harm = Some(harm);
        self.0.harmed_nodes = nodes.into_iter().collect();
        self
    }

    pub(super) fn with_incident(mut self, incident: Incident) -> Self {
        self.0.began = incident.time;
        self.showing_on(incident.harm, incident.nodes)
    }

    pub(super) fn with_symptom(mut self, symptom: Symptom) -> Self {
        self.0.symptom = symptom;
        self
    }

    pub(super) fn with_issue(mut self, issue: Option<&str>) -> Self {
        self.0.issue = issue.map(str::to_owned);
        self
    }

    pub(super) fn in_etcd_version(mut self, version: Option<&str>) -> Self {
        self.0.etcd_version = version.map(str::to_owned);
        self
    }

    pub(super) fn with_sentence(mut self, sentence: impl Into<String>) -> Self {
        self.0.sentence = Some(sentence.into());
        self
    }

    pub(super) fn with_advice(mut self, advice: impl Into<String>) -> Self {
        self.0.advice = Some(advice.into());
        self
    }

    /// The rule goes on, and the judge waits for an intent or a split that may show later.
    pub(super) fn kept_open(mut self) -> Self {
        self.0.is_open = true;
        self
    }

    /// Whether it is a newer report of the same thing.
    pub(super) fn updates(&self, earlier: &Self) -> bool {
        (self.0.began, &self.0.nodes) == (earlier.0.began, &earlier.0.nodes)
            && self.0.evidence.first() == earlier.0.evidence.first()
    }
}
