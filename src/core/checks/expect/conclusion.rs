//! A verdict with its reason, from which expectations build their judgements.

use joinder_model::event::{CheckId, Judgement, Server, Verdict};
use joinder_model::state::{ClusterState, Noise, Silence};
use joinder_system::time_range::TimeRange;

/// What the events show about an expectation, or about a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Conclusion {
    pub(super) verdict: Verdict,
    /// What was observed, as the user reads it.
    pub(super) actual: String,
    /// What was found, in a sentence about the cluster. It only counts for a failure.
    pub(super) sentence: Option<String>,
    /// The numbers of the events that show it.
    pub(super) evidence: Vec<u64>,
    /// The nodes that it is about. They only count for a failure.
    pub(super) nodes: Vec<String>,
    pub(super) shows_known_bug: bool,
}

impl Conclusion {
    pub(super) fn new(verdict: Verdict, actual: impl Into<String>) -> Self {
        Self {
            verdict,
            actual: actual.into(),
            sentence: None,
            evidence: Vec::new(),
            nodes: Vec::new(),
            shows_known_bug: false,
        }
    }

    pub(super) fn pass(actual: impl Into<String>) -> Self {
        Self::new(Verdict::Pass, actual)
    }

    pub(super) fn fail(actual: impl Into<String>) -> Self {
        Self::new(Verdict::Fail, actual)
    }

    pub(super) fn inconclusive(actual: impl Into<String>) -> Self {
        Self::new(Verdict::Inconclusive, actual)
    }

    /// Passes if the condition holds, and fails otherwise.
    pub(super) fn pass_if(holds: bool, actual: impl Into<String>) -> Self {
        if holds {
            Self::pass(actual)
        } else {
            Self::fail(actual)
        }
    }

    /// Merges several conclusions into one that has the worst of their verdicts, all their texts
    /// joined by `separator`, and all their evidence. Without any, the result is inconclusive.
    pub(super) fn merge_with_worst_verdict(parts: &[Self], separator: &str) -> Self {
        let worst_verdict = parts.iter().map(|part| part.verdict).max();
        let failures = || parts.iter().filter(|part| part.verdict == Verdict::Fail);
        let texts: Vec<&str> = parts.iter().map(|part| part.actual.as_str()).collect();

        Self {
            sentence: failures().next().and_then(|part| part.sentence.clone()),
            evidence: parts
                .iter()
                .flat_map(|part| &part.evidence)
                .copied()
                .collect(),
            ..Self::new(
                worst_verdict.unwrap_or(Verdict::Inconclusive),
                texts.join(separator),
            )
        }
        .on_nodes(failures().flat_map(|part| &part.nodes))
    }

    pub(super) fn on_nodes(mut self, nodes: impl IntoIterator<Item = impl ToString>) -> Self {
        for node in nodes.into_iter().map(|node| node.to_string()) {
            if !self.nodes.contains(&node) {
                self.nodes.push(node);
            }
        }
        self
    }

    /// Like [`Self::with_subject`], for a subject that is a node.
    pub(super) fn about_node(self, node: &str) -> Self {
        self.with_subject(node).on_nodes([node])
    }

    pub(super) fn showing_known_bug(self) -> Self {
        Self {
            shows_known_bug: true,
            ..self
        }
    }

    pub(super) fn with_evidence(self, evidence: Vec<u64>) -> Self {
        Self { evidence, ..self }
    }

    pub(super) fn with_sentence(self, sentence: impl Into<String>) -> Self {
        Self {
            sentence: Some(sentence.into()),
            ..self
        }
    }

    /// Puts what the text is about in front of it: `joined` becomes `cp-2: joined`.
    pub(super) fn with_subject(self, subject: &str) -> Self {
        Self {
            actual: format!("{subject}: {}", self.actual),
            sentence: self
                .sentence
                .map(|sentence| format!("on {subject}, {sentence}")),
            ..self
        }
    }

    /// If the machine was busy during the measurement, appends to the text how that showed
    /// (`noise`), such as a slow disk. The verdict stays the same.
    pub(super) fn mention_busy_machine(self, noise: Option<&Noise>) -> Self {
        let Some(noise) = noise else {
            return self;
        };

        let actual = match self.verdict {
            Verdict::Inconclusive => format!("{}; but {}", self.actual, noise.description),
            _ => format!(
                "{}; the verdict holds although {}",
                self.actual, noise.description
            ),
        };
        Self { actual, ..self }
    }

    /// Makes a pass inconclusive if a sampler or client that it depends on was silent. A failure that was seen stands.
    pub(super) fn doubt_pass_after(self, silence: Option<Silence>, state: &ClusterState) -> Self {
        match silence {
            Some(silence) if self.verdict != Verdict::Fail => {
                Self::inconclusive_after(&self.actual, &silence, state).with_evidence(self.evidence)
            }
            _ => self,
        }
    }

    /// A server that refuses joinder's clients shows nothing of what other clients get. A failure stays one.
    pub(super) fn doubt_if_denied(
        self,
        server: Server,
        range: TimeRange,
        state: &ClusterState,
    ) -> Self {
        if self.verdict == Verdict::Fail || !state.denials.has_any_during(server, range) {
            return self;
        }
        Self::inconclusive("the cluster has refused the writes of joinder's clients")
    }

    /// `actual` is what was seen in the rest of the time.
    pub(super) fn inconclusive_after(
        actual: &str,
        silence: &Silence,
        state: &ClusterState,
    ) -> Self {
        Self::inconclusive(format!("{actual}; but {}", silence.describe(state)))
    }

    /// Completes the conclusion to the verdict that is published, with the name of the check and
    /// the text of what was expected.
    pub(super) fn into_judgement(self, name: impl Into<CheckId>, expected: String) -> Judgement {
        let has_failed = self.verdict == Verdict::Fail;
        Judgement {
            sentence: self.sentence.filter(|_| has_failed),
            evidence: self.evidence,
            nodes: if has_failed { self.nodes } else { Vec::new() },
            shows_known_bug: self.shows_known_bug,
            ..Judgement::new(name.into(), self.verdict, expected, self.actual)
        }
    }
}
