//! Watches joinder's objects through this node's API server.

use std::convert::Infallible;

use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde::Deserialize;
use tokio::time::timeout_at;

use super::config_maps::{ApiObject, ConfigMaps, parse_list};
use super::watch_source::{WatchEnd, WatchSource};
use crate::http_client::{ApiClient, HttpResponse, Method, request_deadline};
use joinder_model::event::WatchStep;

const CLIENT: ApiClient = ApiClient::LOCAL_ADMIN;

pub(super) struct ApiWatch {
    list_path: String,
}

impl ApiWatch {
    pub(super) fn new(config_map: &str) -> Self {
        Self {
            list_path: ConfigMaps::new(config_map).list_path(),
        }
    }
}

impl WatchSource for ApiWatch {
    async fn list(&self) -> Result<u64, WatchEnd> {
        let response = CLIENT.request(Method::Get, &self.list_path).await;
        let response = response.map_err(WatchEnd::closed)?;
        let list = parse_list(&response).map_err(|error| end_by_status(response.status, error))?;
        Ok(list.revision)
    }

    async fn watch(
        &self,
        position: u64,
        on_step: &(impl Fn(WatchStep) + Sync),
    ) -> Result<Infallible, WatchEnd> {
        let path = format!(
            "{}&watch=true&allowWatchBookmarks=true&resourceVersion={position}",
            self.list_path
        );
        let mut connection = CLIENT.connect().await.map_err(WatchEnd::closed)?;
        let response = timeout_at(request_deadline(), connection.send(Method::Get, &path))
            .await
            .map_err(WatchEnd::closed)?
            .map_err(WatchEnd::closed)?;
        if !response.status().is_success() {
            let refusal = HttpResponse::read(response).await;
            let refusal = refusal.map_err(WatchEnd::closed)?;
            return Err(end_by_status(refusal.status, refusal.describe_error()));
        }

        on_step(WatchStep::Opened);
        read_events(response.into_body(), on_step).await
    }
}

/// The server sends one event on each line.
async fn read_events(
    mut body: Incoming,
    on_step: &(impl Fn(WatchStep) + Sync),
) -> Result<Infallible, WatchEnd> {
    let mut unread = Vec::new();
    while let Some(frame) = body.frame().await {
        unread.extend(
            frame
                .map_err(WatchEnd::closed)?
                .data_ref()
                .into_iter()
                .flatten(),
        );
        while let Some(end) = unread.iter().position(|byte| *byte == b'\n') {
            on_step(parse_event(&unread[..end])?);
            unread.drain(..=end);
        }
    }
    Err(WatchEnd::closed("the server has ended the watch"))
}

#[derive(Deserialize)]
struct WatchEvent {
    #[serde(rename = "type")]
    kind: String,
    object: ApiObject,
}

fn parse_event(line: &[u8]) -> Result<WatchStep, WatchEnd> {
    let WatchEvent { kind, object } = serde_json::from_slice(line).map_err(WatchEnd::closed)?;
    match kind.as_str() {
        "ERROR" => {
            let reason = format!("{} {}", object.code, object.message);
            Err(end_by_status(object.code, reason))
        }
        "BOOKMARK" => Ok(WatchStep::Progress(object.revision())),
        _ => Ok(WatchStep::Event(object.revision(), object.to_change(&kind))),
    }
}

fn end_by_status(status: u16, reason: String) -> WatchEnd {
    match status {
        403 => WatchEnd::Forbidden,
        410 => WatchEnd::Expired,
        _ => WatchEnd::Closed(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::Change;

    fn parse(kind: &str, data: &str) -> Option<WatchStep> {
        let object = format!(r#"{{"metadata": {{"resourceVersion": "9"}}, "data": {data}}}"#);
        parse_event(format!(r#"{{"type": "{kind}", "object": {object}}}"#).as_bytes()).ok()
    }

    #[test]
    fn each_type_of_event_is_read() {
        for (kind, data, change) in [
            ("MODIFIED", r#"{"number": "5"}"#, Change::Value(5)),
            ("ADDED", r#"{"marker": "5"}"#, Change::Created(5)),
            ("DELETED", r#"{"marker": "5"}"#, Change::Deleted(5)),
            ("MODIFIED", r#"{"marker": "5"}"#, Change::Foreign),
            ("DELETED", r#"{"number": "5"}"#, Change::Foreign),
        ] {
            assert_eq!(parse(kind, data), Some(WatchStep::Event(9, change)));
        }
        assert_eq!(parse("BOOKMARK", "{}"), Some(WatchStep::Progress(9)));
    }

    #[test]
    fn only_410_makes_the_watcher_list_again() {
        let error = |code: u16| {
            let status = format!(r#"{{"kind": "Status", "metadata": {{}}, "code": {code}}}"#);
            parse_event(format!(r#"{{"type": "ERROR", "object": {status}}}"#).as_bytes())
        };
        assert!(matches!(error(410), Err(WatchEnd::Expired)));
        assert!(matches!(error(504), Err(WatchEnd::Closed(_))));
    }
}
