//! Follows one watcher from its start, and compares what it gets with the known changes.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use super::known_changes::{KnownChange, KnownChanges, MAX_REMEMBERED};
use super::watch_flaw::WatchFlaw;
use joinder_model::event::{Change, Server, WatcherReport};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// For an open watch to deliver what its server's reads have.
const CONVERGENCE_TIME: Duration = Duration::from_secs(10);
/// Each server is read once a second, but a list waits 3 s for a cache that has stalled.
const MAX_READ_AGE: Duration = Duration::from_secs(5);

pub(super) struct WatcherCheck {
    /// It needs no change up to this revision that was written before `started`.
    start: u64,
    started: Stamp,
    position: u64,
    /// In the order of their revisions.
    delivered: VecDeque<(u64, Change)>,
    /// Those whose creation it has got, but not their deletion.
    markers: BTreeSet<u64>,
    /// A change that it has passed without getting it. A 410 would still make up for that.
    passed: Option<KnownChange>,
    /// Since when it has been open, and has lacked a change that its server has.
    behind_since: Option<Stamp>,
    pub(super) is_open: bool,
    /// When it last got an event as it should.
    pub(super) last_delivery: Stamp,
    /// After a flaw, it is only judged again once it moves on.
    pub(super) has_flaw: bool,
}

impl WatcherCheck {
    pub(super) fn starting_after(revision: u64, time: Stamp) -> Self {
        Self {
            start: revision,
            started: time,
            position: revision,
            delivered: VecDeque::new(),
            markers: BTreeSet::new(),
            passed: None,
            behind_since: None,
            is_open: false,
            last_delivery: time,
            has_flaw: false,
        }
    }

    /// Takes a change that has just become known, and that the watcher may have passed already.
    pub(super) fn compare_with(&mut self, known: &KnownChange) {
        let is_before_start =
            known.revision <= self.start && known.sent.is_none_or(|sent| sent <= self.started);
        let is_forgotten = known.sent.is_none()
            && self.delivered.len() == MAX_REMEMBERED
            && known.revision < self.delivered[0].0;
        let is_needed = known.revision <= self.position && !is_before_start && !is_forgotten;

        if is_needed && !self.has_delivered(known) {
            self.passed.get_or_insert_with(|| known.clone());
        }
    }

    pub(super) fn check_progress(
        &mut self,
        revision: u64,
        changes: &KnownChanges,
        state: &ClusterState,
    ) -> Result<(), WatchFlaw> {
        let position = self.position;
        if revision < position {
            return Err(WatchFlaw::ProgressWentBack { revision, position });
        }
        if revision == position {
            return Ok(());
        }
        self.advance(revision, revision, changes, state)
    }

    pub(super) fn check_event(
        &mut self,
        event: &KnownChange,
        changes: &KnownChanges,
        state: &ClusterState,
    ) -> Result<(), WatchFlaw> {
        let (revision, position) = (event.revision, self.position);
        if revision <= position && self.delivered.is_empty() {
            return Err(WatchFlaw::BeforeStart { revision, position });
        }
        if revision <= position {
            return Err(WatchFlaw::Repeated { revision, position });
        }
        if self.has_flaw {
            *self = Self::starting_after(revision - 1, event.time);
            self.is_open = true;
        }

        self.remember(revision, event.change);
        self.advance(revision, revision - 1, changes, state)?;
        if let Some(other) = changes.at(revision).filter(|it| self.must_get(it, state)) {
            self.compare_with_other_source(other, event.change, state)?;
        }
        self.last_delivery = event.time;
        Ok(())
    }

    /// Takes a report, and the last successful read from the watcher's server.
    pub(super) fn check_convergence(
        &mut self,
        report: &WatcherReport,
        last_read: Option<TimeRange>,
        changes: &KnownChanges,
        state: &ClusterState,
    ) -> Result<(), WatchFlaw> {
        let now = report.time;
        let max_read_age = state.extend_for_slow_machine(MAX_READ_AGE);
        let read = last_read.filter(|read| self.is_open && now.since(read.end) <= max_read_age);
        // The cache of an API server may be watching the external member that is down.
        let may_stall =
            report.watcher.server == Server::ApiServer && state.is_silence_intended_since(now);
        let next = self.next_change(changes, state).filter(|_| !may_stall);
        let missed = self.passed.as_ref().or(next);
        let Some(missed) = missed.filter(|it| read.is_some_and(|read| it.time < read.start)) else {
            self.behind_since = None;
            return Ok(());
        };

        let missed = Box::new(missed.clone());
        let waited = now.since(*self.behind_since.get_or_insert(now));
        if waited < state.extend_for_slow_machine(CONVERGENCE_TIME) {
            Ok(())
        } else if self.passed.is_some() {
            let position = self.position;
            Err(WatchFlaw::Diverged { missed, position })
        } else {
            Err(WatchFlaw::Stalled { missed, waited })
        }
    }

    /// Moves on to `revision`, by which the watch claims that there is no further change up to `complete_until`.
    fn advance(
        &mut self,
        revision: u64,
        complete_until: u64,
        changes: &KnownChanges,
        state: &ClusterState,
    ) -> Result<(), WatchFlaw> {
        let next = self.next_change(changes, state);
        let skipped = next.filter(|next| next.revision <= complete_until).cloned();
        let position = std::mem::replace(&mut self.position, revision);
        self.behind_since = None;

        match (self.passed.take().map(Box::new), skipped.map(Box::new)) {
            (Some(missed), _) => Err(WatchFlaw::Diverged { missed, position }),
            (None, Some(missed)) => Err(WatchFlaw::Skipped {
                missed,
                position: revision,
            }),
            (None, None) => Ok(()),
        }
    }

    fn compare_with_other_source(
        &self,
        other: &KnownChange,
        delivered: Change,
        state: &ClusterState,
    ) -> Result<(), WatchFlaw> {
        if other.change != delivered {
            let other = Box::new(other.clone());
            return Err(WatchFlaw::Differs { other, delivered });
        }

        // A deletion that was acknowledged before this write was sent has a lower revision.
        let reads = &state.client_history.reads;
        let mut markers = self.markers.iter();
        match markers.find_map(|marker| reads.find_deletion(*marker, other.sent?)) {
            Some(deletion) => Err(WatchFlaw::DeletionSkipped {
                marker: deletion.number,
                seq: deletion.seq,
            }),
            None => Ok(()),
        }
    }

    fn next_change<'a>(
        &self,
        changes: &'a KnownChanges,
        state: &ClusterState,
    ) -> Option<&'a KnownChange> {
        let mut later = changes.after(self.position);
        later.find(|known| self.must_get(known, state))
    }

    /// A change with a higher revision that is older than the watcher may belong to a history that etcd has lost.
    fn must_get(&self, known: &KnownChange, state: &ClusterState) -> bool {
        known.time >= self.started && !state.is_write_discarded(&known.node, known.time)
    }

    fn has_delivered(&self, known: &KnownChange) -> bool {
        let found = (self.delivered).binary_search_by_key(&known.revision, |event| event.0);
        found.is_ok_and(|index| self.delivered[index].1 == known.change)
    }

    fn remember(&mut self, revision: u64, change: Change) {
        if self.delivered.len() == MAX_REMEMBERED {
            self.delivered.pop_front();
        }
        self.delivered.push_back((revision, change));

        match change {
            Change::Created(marker) => self.markers.insert(marker),
            Change::Deleted(marker) => self.markers.remove(&marker),
            Change::Value(_) | Change::Foreign => return,
        };
    }
}
