//! What can be wrong with a watch, and which of that is a known bug of etcd.

use std::time::Duration;

use serde_json::json;

use super::known_changes::KnownChange;
use crate::expect::KnownBad;
use joinder_model::event::Change;
use joinder_system::clock::human_duration;

const EVENTS_REPEAT: &str = "etcd-io/etcd#15271";
const PROGRESS_GOES_BACK: &str = "etcd-io/etcd#20221";

#[derive(Clone, Debug)]
pub(super) enum WatchFlaw {
    /// An event that is not above the watcher's position.
    Repeated {
        revision: u64,
        position: u64,
    },
    /// The same, as the first event of a watcher.
    BeforeStart {
        revision: u64,
        position: u64,
    },
    ProgressWentBack {
        revision: u64,
        position: u64,
    },
    /// The watch has gone on to `position` without this change.
    Skipped {
        missed: Box<KnownChange>,
        position: u64,
    },
    /// The change came when the watch had long passed its revision, and the watcher got no 410.
    Diverged {
        missed: Box<KnownChange>,
        position: u64,
    },
    /// Another source has a different change for this revision.
    Differs {
        other: Box<KnownChange>,
        delivered: Change,
    },
    /// The watch has delivered a later write, but not this deletion, which has no known revision.
    DeletionSkipped {
        marker: u64,
        seq: u64,
    },
    /// The server's own reads have the change, but the watch has not delivered it in time.
    Stalled {
        missed: Box<KnownChange>,
        waited: Duration,
    },
}

impl WatchFlaw {
    /// What the watch does, to follow "a watch of SERVER".
    pub(super) fn headline(&self) -> &'static str {
        match self {
            Self::Repeated { .. } => "repeated an event",
            Self::BeforeStart { .. } | Self::ProgressWentBack { .. } => {
                "went back to an older revision"
            }
            Self::Skipped { .. } | Self::DeletionSkipped { .. } => "skipped an event",
            Self::Diverged { .. } => "misses events without an error",
            Self::Differs { .. } => "delivered a wrong event",
            Self::Stalled { .. } => "stopped delivering events",
        }
    }

    pub(super) fn describe(&self) -> String {
        match self {
            Self::Repeated { revision, position } => {
                format!("it delivered revision {revision} after revision {position}")
            }
            Self::BeforeStart { revision, position } => {
                format!("it delivered revision {revision} to a client that had reached {position}")
            }
            Self::ProgressWentBack { revision, position } => format!(
                "it reported progress at revision {revision} to a client that had reached {position}"
            ),
            Self::Skipped { missed, position } => format!(
                "it went on to revision {position} without {} at revision {}",
                missed.change, missed.revision
            ),
            Self::Diverged { missed, position } => format!(
                "it never delivered {} at revision {}, because it had already reached {position}",
                missed.change, missed.revision
            ),
            Self::Differs { other, delivered } => format!(
                "it has {delivered} at revision {}, which is {}",
                other.revision, other.change
            ),
            Self::DeletionSkipped { marker, .. } => {
                format!("it went on without {}", Change::Deleted(*marker))
            }
            Self::Stalled { missed, waited } => format!(
                "it has not delivered {} at revision {} for {}, although that server's reads succeed",
                missed.change,
                missed.revision,
                human_duration(*waited)
            ),
        }
    }

    /// The event that contradicts the watch.
    pub(super) fn evidence(&self) -> Option<u64> {
        match self {
            Self::Repeated { .. } | Self::BeforeStart { .. } | Self::ProgressWentBack { .. } => {
                None
            }
            Self::Skipped { missed, .. }
            | Self::Diverged { missed, .. }
            | Self::Stalled { missed, .. }
            | Self::Differs { other: missed, .. } => Some(missed.seq),
            Self::DeletionSkipped { seq, .. } => Some(*seq),
        }
    }

    /// The bug of etcd that has this symptom.
    pub(super) fn find_etcd_issue(&self) -> Option<&'static str> {
        match self {
            Self::Repeated { .. } => Some(EVENTS_REPEAT),
            Self::BeforeStart { .. } | Self::ProgressWentBack { .. } => Some(PROGRESS_GOES_BACK),
            _ => None,
        }
    }
}

/// The entries of `knownBad` that every workflow has. They are about no particular task.
pub fn list_watch_bugs() -> Vec<KnownBad> {
    let entries = json!([
        {"issue": EVENTS_REPEAT, "etcd": {"3.5": "<=3.5.7"}, "fails": {"step": ""}},
        {"issue": PROGRESS_GOES_BACK, "etcd": {"3.5": "<=3.5.21", "3.6": "<=3.6.1"}, "fails": {"step": ""}},
    ]);
    serde_json::from_value(entries).expect("the entries are valid")
}
