//! A node of a watched cluster that the engine has stopped, paused or removed. The commands own their nodes, so that is intended.

use std::cell::Cell;
use std::time::Duration;

use tokio::time::Instant;

use joinder_model::event::{Harm, IntentSource};
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;

/// A node that is being deleted is stopped for a moment, which is not worth a line.
const SILENT_TIME: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Running,
    Down { noticed: Instant },
    Reported,
}

pub(super) struct NodeOutage<'a> {
    node: String,
    events: &'a Bus,
    phase: Cell<Phase>,
}

impl<'a> NodeOutage<'a> {
    pub(super) fn new(node: String, events: &'a Bus) -> Self {
        Self {
            node,
            events,
            phase: Cell::new(Phase::Running),
        }
    }

    /// Does nothing if it has begun already.
    pub(super) fn begin(&self, since: Stamp) {
        if self.phase.get() == Phase::Running {
            let noticed = Instant::now();
            self.phase.set(Phase::Down { noticed });
            self.intend(&Harm::OF_STOP, since);
        }
    }

    /// Whoever removes a container leaves its member behind.
    pub(super) fn begin_for_good(&self, since: Stamp) {
        self.begin(since);
        self.intend(&[Harm::LostMember], since);
    }

    /// Begins it, and tells the user once it has lasted. `state` completes a sentence about the node.
    pub(super) fn report(&self, state: &str, since: Stamp) {
        self.begin(since);
        if matches!(self.phase.get(), Phase::Down { noticed } if noticed.elapsed() >= SILENT_TIME) {
            self.report_now(state, since);
        }
    }

    pub(super) fn report_now(&self, state: &str, since: Stamp) {
        self.begin(since);
        if self.phase.replace(Phase::Reported) == Phase::Reported {
            return;
        }

        let text = format!("the node {} {state}", self.node);
        let costs_quorum = self.events.read_state(|state| {
            state.cluster.voter_nodes().contains(&self.node) && state.cluster.is_quorum_kept_down()
        });
        if costs_quorum {
            self.events
                .warn(format!("{text}, and etcd has lost its quorum with it"));
        } else {
            self.events.note(text);
        }
    }

    pub(super) fn end(&self) {
        if self.phase.replace(Phase::Running) != Phase::Running {
            self.events
                .publish(IntentSource::Engine.end(Some(&self.node)));
        }
    }

    fn intend(&self, harm: &[Harm], since: Stamp) {
        let nodes = vec![self.node.clone()];
        self.events
            .publish(IntentSource::Engine.begin(nodes, harm, since));
    }
}
