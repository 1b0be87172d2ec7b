//! How far each of joinder's watchers has come, so that it can resume there in a new agent.

use std::collections::BTreeMap;
use std::time::Duration;

use super::ClusterState;
use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{
    ClientCall, Event, EventRecord, Operation, Server, WatchStep, WatcherId, WatcherReport,
};
use joinder_system::clock::Stamp;

/// A watcher reports every 2 s.
const REPORT_DELAY: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, Default)]
pub struct WatcherPositions {
    /// Counts the clusters with unrelated revisions. A restore begins none, because real clients outlive it too.
    pub history_count: u64,
    watchers: BTreeMap<WatcherId, WatcherPosition>,
    last_writes: BTreeMap<Server, LastWrite>,
}

#[derive(Clone, Debug, Default)]
struct WatcherPosition {
    revision: u64,
    is_open: bool,
    /// When it last started, or got an event.
    last_news: Stamp,
    last_report: Stamp,
}

/// The last acknowledged write that watchers get.
#[derive(Clone, Copy, Debug)]
struct LastWrite {
    revision: u64,
    ended: Stamp,
}

impl WatcherPositions {
    /// `None` if it has not started in this cluster.
    pub fn position_of(&self, watcher: &WatcherId) -> Option<u64> {
        Some(self.watchers.get(watcher)?.revision)
    }

    /// Where a client stands that has just written through another server.
    pub fn revision_of_last_write(&self, server: Server) -> Option<u64> {
        Some(self.last_writes.get(&server)?.revision)
    }

    pub(super) fn begin_history(&mut self) {
        *self = Self {
            history_count: self.history_count + 1,
            ..Self::default()
        };
    }

    fn record_call(&mut self, call: &ClientCall) {
        if call.value_written_to_register().is_some() {
            let write = LastWrite {
                revision: call.revision,
                ended: call.ended,
            };
            self.last_writes.insert(call.server(), write);
        }
    }

    fn record_report(&mut self, report: &WatcherReport) {
        for step in &report.steps {
            if let WatchStep::Started(revision) = *step {
                let start = WatcherPosition {
                    revision,
                    last_news: report.time,
                    ..WatcherPosition::default()
                };
                self.watchers.insert(report.watcher.clone(), start);
            } else if let Some(watcher) = self.watchers.get_mut(&report.watcher) {
                watcher.record_step(step, report.time);
            }
        }
        if let Some(watcher) = self.watchers.get_mut(&report.watcher) {
            watcher.last_report = report.time;
        }
    }
}

impl WatcherPosition {
    fn record_step(&mut self, step: &WatchStep, time: Stamp) {
        match *step {
            WatchStep::Event(revision, _) => {
                self.revision = self.revision.max(revision);
                self.last_news = time;
            }
            WatchStep::Progress(revision) => self.revision = self.revision.max(revision),
            _ => self.is_open = *step == WatchStep::Opened,
        }
    }
}

impl ClusterState {
    pub(super) fn track_watchers(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::ClientCallFinished { call } => self.watchers.record_call(call),
            Event::WatcherReported { report } => self.watchers.record_report(report),
            // These only put other data below the same clients.
            Event::Restored {} | Event::IntentEnded { .. } => {}
            Event::OperationFinished {
                operation: Operation::Delete,
                ..
            } => self.watchers.begin_history(),
            event if event.begins_cluster() => self.watchers.begin_history(),
            // The node's former watchers have ended with its reset.
            Event::KubeadmStarted { node, argv, .. } if KubeadmArgs::parse(argv).may_be_join() => {
                self.watchers.watchers.retain(|id, _| id.node != *node);
            }
            _ => {}
        }
    }

    /// Whether the node's member has a leader, or its API server returns lists.
    pub fn is_serving_clients(&self, server: Server, node: &str) -> bool {
        match server {
            Server::Etcd => self.knows_leader(node),
            Server::ApiServer => self.is_api_server_listing(node),
        }
    }

    /// Whether an open watch of a server that answers has fallen silent, although writes go on.
    pub fn has_lagging_watcher(&self) -> bool {
        let delay = self.extend_for_slow_machine(REPORT_DELAY);
        self.watchers.watchers.iter().any(|(id, watcher)| {
            let last_write = self.watchers.last_writes.get(&id.server);
            self.is_serving_clients(id.server, &id.node)
                && watcher.is_open
                && self.now.since(watcher.last_report) <= delay
                && last_write.is_some_and(|write| write.ended.since(watcher.last_news) > delay)
        })
    }
}
