//! How one call of a client ended.

use std::fmt::Display;

use crate::event::CallEnd;

pub(super) struct CallOutcome {
    pub(super) end: CallEnd,
    /// The value that was read.
    pub(super) value: Option<u64>,
    /// The revision in the answer; 0 without one.
    pub(super) revision: u64,
}

impl CallOutcome {
    pub(super) fn succeeded(value: Option<u64>, revision: u64) -> Self {
        Self {
            end: CallEnd::Ok,
            value,
            revision,
        }
    }

    /// It certainly had no effect.
    pub(super) fn failed(reason: impl Display) -> Self {
        Self {
            end: CallEnd::Failed {
                why: reason.to_string(),
            },
            value: None,
            revision: 0,
        }
    }

    /// It may have taken effect.
    pub(super) fn unknown(reason: impl Display) -> Self {
        Self {
            end: CallEnd::Unknown {
                why: reason.to_string(),
            },
            value: None,
            revision: 0,
        }
    }
}
