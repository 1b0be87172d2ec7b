//! A verdict on an invariant or on damage, from its report until it is published.

use crate::invariant::{InvariantVerdict, OnViolation};
use joinder_model::event::{Incident, Judgement, Ruling, Verdict};

#[derive(Clone, Debug)]
pub struct ClusterVerdict {
    pub verdict: InvariantVerdict,
    /// What excuses a violation, whatever the rest of the case shows.
    pub(super) excuse: Option<Ruling>,
    /// Otherwise it waits for the end of the case.
    pub(super) is_published: bool,
}

impl ClusterVerdict {
    /// Whether it fails the case unless something excuses it.
    pub(super) fn is_failure(&self) -> bool {
        self.verdict.judgement.verdict == Verdict::Fail
            && self.verdict.invariant.policy().on_violation != OnViolation::OnlyReport
    }

    pub(super) fn is_intended(&self) -> bool {
        self.excuse.as_ref().is_some_and(Ruling::is_intended)
    }

    pub(super) fn incident(&self) -> Option<Incident> {
        self.verdict.finding()?.incident()
    }

    /// The verdict as it is recorded.
    pub(super) fn to_judgement(&self, ruling: Ruling) -> Judgement {
        let mut judgement = self.verdict.judgement.clone();
        if ruling == Ruling::Known {
            judgement.verdict = Verdict::KnownFailure;
            judgement.advice.clear();
            if let Some(issue) = self
                .verdict
                .issue
                .as_ref()
                .filter(|it| !judgement.actual.contains(*it))
            {
                judgement.actual = format!("{issue}: {}", judgement.actual);
            }
        }
        if ruling == Ruling::Interrupted {
            judgement.verdict = Verdict::NotApplicable;
            judgement.advice.clear();
            judgement.actual = format!("after the signal, {}", judgement.actual);
        }
        if let Some(finding) = &mut judgement.finding {
            finding.ruling = ruling;
        }
        judgement
    }
}
