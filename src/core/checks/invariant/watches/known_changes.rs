//! The changes that a watch must deliver: those that were acknowledged to a writer, and those that any watcher has got.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use joinder_model::event::Change;
use joinder_system::clock::Stamp;

/// Of one server's changes, and of one watcher's events. Watchers are rarely more than seconds apart.
pub(super) const MAX_REMEMBERED: usize = 1 << 12;

#[derive(Clone, Debug)]
pub(super) struct KnownChange {
    pub(super) revision: u64,
    pub(super) change: Change,
    /// When its write was sent. `None` if it is only known from a watcher.
    pub(super) sent: Option<Stamp>,
    /// When and from which node it became known. The node is empty for the cluster's endpoint.
    pub(super) time: Stamp,
    pub(super) node: String,
    pub(super) seq: u64,
}

/// By revision. When etcd has gone back, a new change replaces the old one with its revision.
#[derive(Default)]
pub(super) struct KnownChanges(BTreeMap<u64, KnownChange>);

impl KnownChanges {
    pub(super) fn insert(&mut self, known: KnownChange) {
        self.0.insert(known.revision, known);
        if self.0.len() > MAX_REMEMBERED {
            self.0.pop_first();
        }
    }

    pub(super) fn at(&self, revision: u64) -> Option<&KnownChange> {
        self.0.get(&revision)
    }

    pub(super) fn after(&self, revision: u64) -> impl Iterator<Item = &KnownChange> {
        let later = self.0.range((Excluded(revision), Unbounded));
        later.map(|(_, known)| known)
    }
}
