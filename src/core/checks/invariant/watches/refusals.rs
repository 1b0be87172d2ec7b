//! Servers that serve other clients, but let no watch work. That is no wrong answer, but it leaves their watches unjudged.

use std::collections::BTreeMap;
use std::time::Duration;

use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::{WatchStep, WatcherId, WatcherReport};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};

/// An API server refuses watches until its cache is ready.
const MAX_TIME_WITHOUT_WATCH: Duration = Duration::from_mins(1);
/// After a longer pause between its reports, a watcher has not been trying.
const MAX_PAUSE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Refusals(BTreeMap<WatcherId, Refusal>);

struct Refusal {
    since: Stamp,
    last_report: Stamp,
    reason: String,
    /// An API server sends many errors only after it has accepted the watch.
    is_open: bool,
}

impl Refusals {
    /// Returns a sentence if the watcher has been refused for too long.
    pub(super) fn track(&mut self, report: &WatcherReport, state: &ClusterState) -> Option<String> {
        let id = &report.watcher;
        for step in &report.steps {
            self.record_step(step, report);
        }
        let refusal = self.0.get_mut(id)?;
        if refusal.is_open && report.steps.is_empty() {
            self.0.remove(id);
            return None;
        }

        let pause = report.time.since(refusal.last_report);
        refusal.last_report = report.time;
        if pause > MAX_PAUSE || !state.is_serving_clients(id.server, &id.node) {
            refusal.since = report.time;
        }

        let waited = report.time.since(refusal.since);
        (waited > state.extend_for_slow_machine(MAX_TIME_WITHOUT_WATCH)).then(|| {
            let (server, waited) = (id.server.on_node(&id.node), human_duration(waited));
            format!(
                "{server} accepted no watch for {waited}: {}",
                refusal.reason
            )
        })
    }

    fn record_step(&mut self, step: &WatchStep, report: &WatcherReport) {
        let id = &report.watcher;
        match step {
            WatchStep::Closed(reason) if is_denial(id.server, reason) => drop(self.0.remove(id)),
            WatchStep::Closed(reason) => self.record_refusal(reason, report),
            WatchStep::Expired => self.record_refusal("its revision is too old", report),
            WatchStep::Opened => {
                if let Some(refusal) = self.0.get_mut(id) {
                    refusal.is_open = true;
                }
            }
            WatchStep::Event(..) | WatchStep::Progress(_) | WatchStep::Forbidden => {
                self.0.remove(id);
            }
            WatchStep::Started(_) => {}
        }
    }

    fn record_refusal(&mut self, reason: &str, report: &WatcherReport) {
        let refusal = self.0.entry(report.watcher.clone()).or_insert(Refusal {
            since: report.time,
            last_report: report.time,
            reason: String::new(),
            is_open: false,
        });
        refusal.is_open = false;
        reason.clone_into(&mut refusal.reason);
    }
}
