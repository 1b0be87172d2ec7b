//! The fake clients that list and watch, and the fake API server's answers to the probe of tokens and Secrets.

use std::time::Duration;

use joinder_agent::{CallResult, Method, WatchStart, WatcherSpec};
use joinder_model::event::{ApiList, Server, WatchStep, WatcherReport};
use joinder_system::clock::Stamp;
use serde_json::json;
use tokio::time::sleep;

use super::calls::{CallHandler, failed};

/// Shorter than that of real clients, because the tests' clusters only live for moments.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// What a fake API server issues.
pub(crate) const PROBE_TOKEN: &str = "the-probes-credential";

impl CallHandler {
    pub(super) async fn list_until_stopped(&self) -> CallResult {
        self.report_until_stopped(|| {
            let began = Stamp::now();
            let result = self.with_cluster(|cluster| Ok(cluster.store_via_api_server()?.list()));
            let list = ApiList {
                node: self.node.clone(),
                began,
                ended: Stamp::now(),
                result,
            };
            CallResult::Listed { list }
        })
        .await
    }

    pub(super) async fn watch_until_stopped(&self, spec: WatcherSpec) -> CallResult {
        let (mut position, mut steps) = match spec.start {
            WatchStart::List => (None, Vec::new()),
            WatchStart::TakeOver(revision) => (Some(revision), vec![WatchStep::Started(revision)]),
            WatchStart::Resume(revision) => (Some(revision), Vec::new()),
        };
        self.report_until_stopped(|| {
            let events: Result<Vec<WatchStep>, String> = self.with_cluster(|cluster| {
                let store = match spec.id.server {
                    Server::Etcd => cluster.store_via_member(&self.node)?,
                    Server::ApiServer => cluster.store_via_api_server()?,
                };
                Ok(store.watch(spec.id.server, &mut position))
            });
            match events {
                Ok(events) => steps.extend(events.into_iter().chain([WatchStep::Opened])),
                Err(error) => steps.push(WatchStep::Closed(error)),
            }

            let report = WatcherReport {
                watcher: spec.id.clone(),
                time: Stamp::now(),
                steps: std::mem::take(&mut steps),
            };
            CallResult::WatcherReported { report }
        })
        .await
    }

    async fn report_until_stopped(
        &self,
        mut next_report: impl FnMut() -> CallResult,
    ) -> CallResult {
        loop {
            self.reply(next_report());
            tokio::select! {
                () = self.stop.cancelled() => return CallResult::Done,
                () = sleep(REPORT_INTERVAL) => {}
            }
        }
    }

    pub(super) fn answer_probe(&self, method: &Method, path: &str) -> CallResult {
        if let Err(error) = self.with_cluster(|cluster| cluster.store_via_api_server().map(drop)) {
            return failed(error);
        }
        let (status, body) = match method {
            Method::Post(_) if path.ends_with("/token") => {
                (201, json!({"status": {"token": PROBE_TOKEN}}))
            }
            _ => (200, json!({})),
        };
        CallResult::HttpResponse {
            status,
            body: body.to_string(),
        }
    }
}
