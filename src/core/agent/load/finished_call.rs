//! How one call of a client ended.

use std::fmt::Display;

use joinder_model::event::CallOutcome;

/// Stands for the revision of a call whose answer has none. etcd's revisions begin at 1.
pub(super) const NO_REVISION: u64 = 0;

pub(super) struct FinishedCall {
    pub(super) outcome: CallOutcome,
    /// `None` for a write, and if the key does not exist.
    pub(super) value_read: Option<u64>,
    /// The revision in the answer, or [`NO_REVISION`].
    pub(super) revision: u64,
}

impl FinishedCall {
    /// A successful write.
    pub(super) fn written(revision: u64) -> Self {
        Self {
            outcome: CallOutcome::Ok,
            value_read: None,
            revision,
        }
    }

    /// A successful read. `value` is `None` if the key does not exist.
    pub(super) fn read(value: Option<u64>, revision: u64) -> Self {
        Self {
            outcome: CallOutcome::Ok,
            value_read: value,
            revision,
        }
    }

    /// A failed call that has certainly had no effect.
    pub(super) fn failed(reason: impl Display) -> Self {
        Self {
            outcome: CallOutcome::Failed {
                reason: reason.to_string(),
            },
            value_read: None,
            revision: NO_REVISION,
        }
    }

    /// A failed call that may have taken effect nevertheless.
    pub(super) fn unknown(reason: impl Display) -> Self {
        Self {
            outcome: CallOutcome::Unknown {
                reason: reason.to_string(),
            },
            value_read: None,
            revision: NO_REVISION,
        }
    }
}
