//! A verdict with its reason, from which expectations build their judgements.

use crate::event::{Judgement, Verdict};
use crate::state::Noise;

/// What the events show about an expectation, or about a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Conclusion {
    pub(super) verdict: Verdict,
    /// What was observed, as the user reads it.
    pub(super) actual: String,
    /// The numbers of the events that show it.
    pub(super) evidence: Vec<u64>,
}

impl Conclusion {
    pub(super) fn new(verdict: Verdict, actual: impl Into<String>) -> Self {
        Self {
            verdict,
            actual: actual.into(),
            evidence: Vec::new(),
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

    /// The worst verdict of the parts, with the texts and the evidence of all. Inconclusive if there are no parts.
    pub(super) fn combine(parts: Vec<Self>, separator: &str) -> Self {
        let worst_verdict = parts.iter().map(|part| part.verdict).max();
        let texts: Vec<&str> = parts.iter().map(|part| part.actual.as_str()).collect();

        Self {
            verdict: worst_verdict.unwrap_or(Verdict::Inconclusive),
            actual: texts.join(separator),
            evidence: parts.into_iter().flat_map(|part| part.evidence).collect(),
        }
    }

    pub(super) fn with_evidence(self, evidence: Vec<u64>) -> Self {
        Self { evidence, ..self }
    }

    /// Says what the text is about: `cp-2: joined`.
    pub(super) fn with_subject(self, subject: &str) -> Self {
        Self {
            actual: format!("{subject}: {}", self.actual),
            ..self
        }
    }

    /// Mentions that the machine was busy, if it was.
    pub(super) fn with_noise(self, noise: Option<&Noise>) -> Self {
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

    pub(super) fn into_judgement(self, name: impl Into<String>, expected: String) -> Judgement {
        Judgement {
            name: name.into(),
            verdict: self.verdict,
            expected,
            actual: self.actual,
            evidence: self.evidence,
        }
    }
}
