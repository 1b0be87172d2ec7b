//! When etcd or the API servers have refused the writes of joinder's own clients.

use std::collections::BTreeMap;

use crate::event::{CallKind, CallOutcome, Event, Server};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

#[derive(Clone, Debug)]
pub struct Denial {
    pub since: Stamp,
    pub error: String,
}

#[derive(Clone, Debug, Default)]
pub struct Denials {
    /// Until any server of that kind accepts a write again.
    current: BTreeMap<Server, Denial>,
    /// From the first refused write to the last.
    times: BTreeMap<Server, TimeRange>,
    /// How many writes etcd has acknowledged since they were last read back.
    pub unread_write_count: usize,
}

impl Denials {
    /// The denial that all servers of this kind give now.
    pub fn by_all(&self, server: Server) -> Option<&Denial> {
        self.current.get(&server)
    }

    pub fn has_any_during(&self, server: Server, range: TimeRange) -> bool {
        let time = self.times.get(&server);
        time.is_some_and(|time| time.intersection(range).is_some())
    }

    pub(super) fn apply(&mut self, event: &Event) {
        if event.writes_read_back().is_some() {
            self.unread_write_count = 0;
        }
        let Event::ClientCallFinished { call } = event else {
            return;
        };
        if call.kind != CallKind::Write {
            return;
        }

        let (server, since) = (call.server(), call.began);
        if let Some(error) = call.denial() {
            let error = error.to_owned();
            self.current
                .entry(server)
                .or_insert(Denial { since, error });
            let time = self.times.entry(server);
            time.or_insert(TimeRange::new(since, since)).end = call.ended;
        } else if call.outcome == CallOutcome::Ok {
            self.current
                .retain(|denier, denial| *denier != server || call.began < denial.since);
            self.unread_write_count += usize::from(server == Server::Etcd);
        }
    }
}
