//! The result of a JUnit testcase, and the texts that joinder's and kinder's formats share.

pub(crate) const NOT_RUN: &str = "it did not run";
pub(crate) const STILL_RUNNING: &str =
    "it was still running when this file was last written: joinder was killed or crashed";
/// kinder's text.
pub(crate) const CANCELED: &str = "task was canceled by the user";

/// kinder's text.
pub(crate) fn timeout_message(timeout: &str) -> String {
    format!("timeout. The task did not complete in less than {timeout} as expected")
}

pub(crate) enum TestResult {
    Passed,
    PassedWithNote(String),
    Failure(String),
    Error(String),
    Skipped(String),
}

impl TestResult {
    /// The same result, with a text before its message.
    pub(crate) fn with_preface(self, preface: &str) -> Self {
        if preface.is_empty() {
            return self;
        }

        match self {
            Self::Passed => Self::PassedWithNote(preface.trim_end().to_owned()),
            Self::PassedWithNote(message) => Self::PassedWithNote(format!("{preface}{message}")),
            Self::Failure(message) => Self::Failure(format!("{preface}{message}")),
            Self::Error(message) => Self::Error(format!("{preface}{message}")),
            Self::Skipped(message) => Self::Skipped(format!("{preface}{message}")),
        }
    }

    pub(crate) fn message(&self) -> Option<&str> {
        match self {
            Self::Passed => None,
            Self::PassedWithNote(message)
            | Self::Failure(message)
            | Self::Error(message)
            | Self::Skipped(message) => Some(message),
        }
    }
}
