//! All invariants of a case: each event is applied once, and each invariant gets one verdict.

use super::{CaseSetup, End, Invariant, Invariants, Rule, Shown, View};
use crate::event::{Entry, Judgement, Verdict};
use crate::state::ClusterState;

/// Maximum number of events in a verdict: the first ones and the last.
const MOST_EVIDENCE: usize = 8;

/// The invariants that are judged and have not been violated yet.
pub struct Invariance {
    rules: Vec<(Invariant, Box<dyn Rule>)>,
    setup: CaseSetup,
}

/// The verdict on an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantVerdict {
    /// The invariant.
    pub invariant: Invariant,
    /// The node that a violation is about, if it is about one.
    pub node: Option<String>,
    /// The verdict as it is published.
    pub judgement: Judgement,
}

impl Invariance {
    /// For a new case.
    pub fn new(which: &Invariants, setup: CaseSetup) -> Self {
        Self {
            rules: which.on().map(|one| (one, one.rule())).collect(),
            setup,
        }
    }

    /// Applies an event that the state already includes; returns the invariants that it violates.
    pub fn apply(&mut self, entry: &Entry, cluster: &ClusterState) -> Vec<InvariantVerdict> {
        let view = &View {
            cluster,
            setup: self.setup,
        };
        let mut broken = Vec::new();
        self.rules
            .retain_mut(|(one, rule)| match rule.apply(entry, view) {
                Some(shown) => {
                    broken.push(InvariantVerdict::new(*one, Verdict::Fail, shown));
                    false
                }
                None => true,
            });
        broken
    }

    /// The results of all invariants that no event violated.
    pub fn end(self, cluster: &ClusterState) -> Vec<InvariantVerdict> {
        let view = &View {
            cluster,
            setup: self.setup,
        };
        self.rules
            .iter()
            .map(|(invariant, rule)| InvariantVerdict::at_end(*invariant, rule.end(view), view))
            .collect()
    }
}

impl InvariantVerdict {
    fn new(invariant: Invariant, verdict: Verdict, shown: Shown) -> Self {
        let Shown {
            saw,
            mut evidence,
            node,
        } = shown;
        if evidence.len() > MOST_EVIDENCE {
            evidence.drain(MOST_EVIDENCE - 1..evidence.len() - 1);
        }
        let judgement = Judgement {
            name: invariant.title().into(),
            verdict,
            wanted: invariant.about().wanted.into(),
            saw,
            evidence,
        };
        Self {
            invariant,
            node,
            judgement,
        }
    }

    fn at_end(invariant: Invariant, end: End, view: &View) -> Self {
        let unwatched = view
            .unwatched_member()
            .filter(|_| invariant.about().needs_all_samples && !view.setup.has_external_etcd);
        let (verdict, shown) = match (end, unwatched) {
            (End::Held(_), Some((node, why))) => (
                Verdict::Inconclusive,
                Shown::new(format!("{node} was not watched until the end: {why}"), []),
            ),
            (End::Held(shown), None) => (Verdict::Pass, shown),
            (End::Broken(shown), _) => (Verdict::Fail, shown),
            (End::NotApplicable(why), _) => (Verdict::NotApplicable, Shown::new(why, [])),
            (End::Inconclusive(why), _) => (Verdict::Inconclusive, Shown::new(why, [])),
        };
        Self::new(invariant, verdict, shown)
    }
}
