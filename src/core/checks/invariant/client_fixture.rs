//! Adds what joinder's clients report to a history of events. Each call takes 10 ms, and begins after the previous one has ended.

use super::event_fixture::{EventFixture, node_name};
use joinder_model::event::write_ids::API_REGISTER_KEY;
use joinder_model::event::{
    ApiList, CallKind, CallOutcome, ClientCall, Event, Harm, IntentSource, ListedObjects,
    MarkerAction, MarkerWrite, Server, WatchStep, WatcherId, WatcherReport,
};
use joinder_system::clock::Stamp;

/// In place of a node: through the cluster's endpoint.
pub(super) const ENDPOINT: u64 = 0;
const TASK: IntentSource = IntentSource::Task { index: 1 };

impl EventFixture {
    pub(super) fn writes(self, node: u64, value: u64, revision: u64) -> Self {
        self.calls(CallKind::Write, node, value, revision)
    }

    pub(super) fn reads(self, node: u64, value: u64, revision: u64) -> Self {
        self.calls(CallKind::Read, node, value, revision)
    }

    fn calls(self, kind: CallKind, node: u64, value: u64, revision: u64) -> Self {
        let (node, key) = match node {
            ENDPOINT => (String::new(), API_REGISTER_KEY),
            node => (node_name(node), "register/0"),
        };
        self.takes_time(|began, ended| Event::ClientCallFinished {
            call: ClientCall {
                client: "client".into(),
                node,
                kind,
                key: key.into(),
                value: Some(value),
                began,
                ended,
                outcome: CallOutcome::Ok,
                revision,
            },
        })
    }

    pub(super) fn lists(self, node: u64, revision: u64, value: u64, markers: &[u64]) -> Self {
        let objects = ListedObjects {
            revision,
            value: Some(value),
            markers: markers.to_vec(),
        };
        self.ends_list(node, Ok(objects))
    }

    pub(super) fn ends_list(self, node: u64, result: Result<ListedObjects, String>) -> Self {
        self.takes_time(|began, ended| Event::Listed {
            list: ApiList {
                node: node_name(node),
                began,
                ended,
                result,
            },
        })
    }

    pub(super) fn creates_marker(self, number: u64, revision: u64) -> Self {
        self.writes_marker(number, MarkerAction::Created { revision })
    }

    pub(super) fn deletes_marker(self, number: u64) -> Self {
        self.writes_marker(number, MarkerAction::Deleted)
    }

    fn writes_marker(self, number: u64, action: MarkerAction) -> Self {
        self.takes_time(|began, ended| Event::MarkerWritten {
            write: MarkerWrite {
                number,
                began,
                ended,
                action,
            },
        })
    }

    pub(super) fn watches(self, server: Server, node: u64, steps: &[WatchStep]) -> Self {
        let watcher = WatcherId {
            node: node_name(node),
            server,
            is_failover: false,
        };
        self.takes_time(|_, time| Event::WatcherReported {
            report: WatcherReport {
                watcher,
                time,
                steps: steps.to_vec(),
            },
        })
    }

    /// A task that declares the loss of writes on all three nodes.
    pub(super) fn loses_writes_on_purpose(self, during: impl FnOnce(Self) -> Self) -> Self {
        self.declares(&[1, 2, 3], Harm::LostWrites, during)
    }

    /// A task with `breaks`.
    pub(super) fn declares(
        self,
        nodes: &[u64],
        harm: Harm,
        during: impl FnOnce(Self) -> Self,
    ) -> Self {
        let nodes = nodes.iter().copied().map(node_name).collect();
        let intent = TASK.begin(nodes, &[harm], self.now());
        during(self.publish(intent))
            .wait_ms(1)
            .publish(TASK.end(None))
    }

    fn takes_time(self, event: impl FnOnce(Stamp, Stamp) -> Event) -> Self {
        let events = self.wait_ms(1);
        let began = events.now();
        let events = events.wait_ms(10);
        let ended = events.now();
        events.publish(event(began, ended))
    }
}
