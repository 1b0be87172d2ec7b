//! The coloured word that shows a verdict.

use serde::Serialize;

use crate::tolerated_failure::ToleratedFailure;
use joinder_model::event::Verdict;
use joinder_model::text::style::verdict_label;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "&str")]
pub(super) enum StatusClass {
    Pass,
    Known,
    Inconclusive,
    Fail,
}

/// The CSS class that gives the colour.
impl From<StatusClass> for &str {
    fn from(class: StatusClass) -> Self {
        match class {
            StatusClass::Pass => "pass",
            StatusClass::Known => "known",
            StatusClass::Inconclusive => "inconclusive",
            StatusClass::Fail => "fail",
        }
    }
}

impl StatusClass {
    fn for_verdict(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Pass => Self::Pass,
            Verdict::KnownFailure | Verdict::NotApplicable => Self::Known,
            Verdict::Inconclusive => Self::Inconclusive,
            Verdict::Fail => Self::Fail,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Badge {
    pub(super) class: StatusClass,
    word: &'static str,
}

impl Badge {
    pub(super) const fn new(class: StatusClass, word: &'static str) -> Self {
        Self { class, word }
    }

    pub(super) fn for_tolerated(failure: ToleratedFailure) -> Self {
        Self::new(StatusClass::Known, failure.label())
    }

    pub(super) fn for_verdict(verdict: Verdict) -> Self {
        Self::new(StatusClass::for_verdict(verdict), verdict_label(verdict))
    }
}
