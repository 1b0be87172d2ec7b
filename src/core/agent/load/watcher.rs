//! Watches as an informer does: it resumes after the last revision that it got, and only lists again if the server says so.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::sleep;

use super::api_watch::ApiWatch;
use super::etcd_watch::EtcdWatch;
use super::load_spec::{WatchStart, WatchedKeys, WatcherSpec};
use super::watch_source::{WatchEnd, WatchSource};
use crate::protocol::{CallResult, Responder};
use joinder_model::event::{WatchStep, WatcherId, WatcherReport};
use joinder_system::clock::Stamp;
use joinder_system::lock;

const REPORT_INTERVAL: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Watches forever, and reports what it gets.
pub(crate) async fn run_watcher(spec: &WatcherSpec, responder: &Responder) {
    let watcher = Watcher::new(spec.start);
    let watch = async {
        match &spec.keys {
            WatchedKeys::Registers { etcd, prefix } => {
                watcher.follow(&EtcdWatch::new(etcd, prefix)).await;
            }
            WatchedKeys::ConfigMaps { config_map } => {
                watcher.follow(&ApiWatch::new(config_map)).await;
            }
        }
    };
    tokio::join!(watch, watcher.report_regularly(&spec.id, responder));
}

#[derive(Default)]
struct Watcher(Mutex<WatcherState>);

#[derive(Default)]
struct WatcherState {
    /// `None` until it has listed.
    position: Option<u64>,
    unreported: Vec<WatchStep>,
    /// Since the watch was last open.
    last_failure: Option<WatchStep>,
}

impl Watcher {
    fn new(start: WatchStart) -> Self {
        let watcher = Self::default();
        match start {
            WatchStart::List => {}
            WatchStart::TakeOver(revision) => watcher.record(WatchStep::Started(revision)),
            WatchStart::Resume(revision) => lock(&watcher.0).position = Some(revision),
        }
        watcher
    }

    async fn follow(&self, source: &impl WatchSource) {
        loop {
            let end = self.list_and_watch(source).await;
            self.record(match end {
                WatchEnd::Expired => WatchStep::Expired,
                WatchEnd::Forbidden => WatchStep::Forbidden,
                WatchEnd::Closed(reason) => WatchStep::Closed(reason),
            });
            sleep(RETRY_DELAY).await;
        }
    }

    async fn list_and_watch(&self, source: &impl WatchSource) -> WatchEnd {
        let known_position = lock(&self.0).position;
        let position = match known_position {
            Some(position) => position,
            None => match source.list().await {
                Ok(revision) => {
                    self.record(WatchStep::Started(revision));
                    revision
                }
                Err(end) => return end,
            },
        };
        let Err(end) = source.watch(position, &|step| self.record(step)).await;
        end
    }

    fn record(&self, step: WatchStep) {
        let mut state = lock(&self.0);
        match step {
            WatchStep::Started(revision) => state.position = Some(revision),
            // The judge reports a revision that goes back. Following it would only repeat that.
            WatchStep::Event(revision, _) | WatchStep::Progress(revision) => {
                state.position = state.position.max(Some(revision));
            }
            WatchStep::Expired => state.position = None,
            WatchStep::Opened => state.last_failure = None,
            WatchStep::Closed(_) | WatchStep::Forbidden => {
                if state.last_failure.replace(step.clone()).as_ref() == Some(&step) {
                    return;
                }
            }
        }
        state.unreported.push(step);
    }

    async fn report_regularly(&self, id: &WatcherId, responder: &Responder) {
        loop {
            let steps = std::mem::take(&mut lock(&self.0).unreported);
            let report = WatcherReport {
                watcher: id.clone(),
                time: Stamp::now(),
                steps,
            };
            responder.send(CallResult::WatcherReported { report });
            sleep(REPORT_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use joinder_model::event::Change;

    /// Lists at revision 100. Each watch gets two events, of which the second goes back, and a watch from 102 on has expired.
    #[derive(Default)]
    struct Server {
        watched_from: Mutex<Vec<u64>>,
    }

    impl WatchSource for Server {
        async fn list(&self) -> Result<u64, WatchEnd> {
            Ok(100)
        }

        async fn watch(
            &self,
            position: u64,
            on_step: &(impl Fn(WatchStep) + Sync),
        ) -> Result<Infallible, WatchEnd> {
            lock(&self.watched_from).push(position);
            if position >= 102 {
                return Err(WatchEnd::Expired);
            }
            on_step(WatchStep::Event(position + 1, Change::Value(1)));
            on_step(WatchStep::Progress(3));
            Err(WatchEnd::closed("reset"))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn it_resumes_at_its_highest_revision_and_only_lists_when_that_has_expired() {
        let (watcher, server) = (Watcher::new(WatchStart::Resume(101)), Server::default());

        tokio::select! {
            () = watcher.follow(&server) => {}
            () = sleep(RETRY_DELAY * 7 / 2) => {}
        }

        assert_eq!(*lock(&server.watched_from), [101, 102, 100, 101]);
        let steps = lock(&watcher.0).unreported.clone();
        assert_eq!(steps[3..5], [WatchStep::Expired, WatchStep::Started(100)]);
    }
}
