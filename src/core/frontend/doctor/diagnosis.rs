//! The result of a check: a verdict, what was found, and how to fix it.

use serde::Serialize;

use super::facts::ErrorMessage;

/// The engine may run in a virtual machine, or not at all.
pub(super) const MACHINE_NOT_VISIBLE: &str = "the engine's machine cannot be inspected from here";
pub(super) const NO_ENGINE: &str = "the engine does not answer";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Verdict {
    Ok,
    /// Runs may fail.
    Warn,
    /// Runs will fail.
    Fail,
    /// It cannot be checked from here.
    NotKnown,
}

impl Verdict {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warn => "warn",
            Self::Fail => "fail",
            Self::NotKnown => "not known",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Check {
    pub(super) name: &'static str,
    pub(super) verdict: Verdict,
    /// What was found.
    #[serde(rename = "saw")]
    pub(super) detail: String,
    /// How to fix it, as a command if possible.
    pub(super) fix: Option<String>,
}

/// A [`Check`] without its name.
pub(super) struct Diagnosis {
    pub(super) verdict: Verdict,
    pub(super) detail: String,
    pub(super) fix: Option<String>,
}

impl Diagnosis {
    pub(super) fn ok(detail: impl Into<String>) -> Self {
        Self {
            verdict: Verdict::Ok,
            detail: detail.into(),
            fix: None,
        }
    }

    pub(super) fn not_known(reason: &str) -> Self {
        Self {
            verdict: Verdict::NotKnown,
            detail: reason.into(),
            fix: None,
        }
    }

    pub(super) fn warn(detail: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            verdict: Verdict::Warn,
            detail: detail.into(),
            fix: Some(fix.into()),
        }
    }

    pub(super) fn fail(detail: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            verdict: Verdict::Fail,
            detail: detail.into(),
            fix: Some(fix.into()),
        }
    }

    /// A failure whose fix is the error's hint, or `default_fix` if the error has no hint.
    pub(super) fn from_error(error: &ErrorMessage, default_fix: &str) -> Self {
        Self::fail(&error.text, error.hint.as_deref().unwrap_or(default_fix))
    }

    pub(super) fn named(self, name: &'static str) -> Check {
        Check {
            name,
            verdict: self.verdict,
            detail: self.detail,
            fix: self.fix,
        }
    }
}
