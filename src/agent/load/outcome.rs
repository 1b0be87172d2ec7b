//! How one call of a client ended.

use std::fmt::Display;

use crate::event::CallOutcome;

pub(super) struct FinishedCall {
    pub(super) end: CallOutcome,
    /// The value that was read.
    pub(super) value: Option<u64>,
    /// The revision in the answer; 0 without one.
    pub(super) revision: u64,
}

impl FinishedCall {
    pub(super) fn succeeded(value: Option<u64>, revision: u64) -> Self {
        Self {
            end: CallOutcome::Ok,
            value,
            revision,
        }
    }

    /// It certainly had no effect.
    pub(super) fn failed(reason: impl Display) -> Self {
        Self {
            end: CallOutcome::Failed {
                reason: reason.to_string(),
            },
            value: None,
            revision: 0,
        }
    }

    /// It may have taken effect.
    pub(super) fn unknown(reason: impl Display) -> Self {
        Self {
            end: CallOutcome::Unknown {
                reason: reason.to_string(),
            },
            value: None,
            revision: 0,
        }
    }
}
