//! Kubernetes' events of the type `Warning`, which are saved with the nodes' logs.

use std::fmt;
use std::time::Duration;

use futures_util::future::select_ok;
use jiff::Timestamp;
use serde_json::Value;

use crate::query::api_queries::get_body;
use crate::running_cluster::Cluster;
use joinder_system::wait::timeout;

pub(crate) const WARNING_EVENTS_FILE: &str = "warning-events.log";
const API_PATH: &str = "/api/v1/events?fieldSelector=type%3DWarning&limit=1000";
/// After a failure the API is often unavailable, and the run does not wait for it.
const API_TIMEOUT: Duration = Duration::from_secs(2);
const NO_NODE: &str = "-";

/// One line of the file has its fields in this order, with tabs between them.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct WarningEvent {
    pub(crate) first_time: Timestamp,
    pub(crate) count: u64,
    pub(crate) node: Option<String>,
    /// `KIND/NAME: MESSAGE`.
    pub(crate) text: String,
}

impl Cluster {
    /// The text of the file. `None` if no API server responds.
    pub(crate) async fn read_warning_events(&self) -> Option<String> {
        let requests: Vec<_> = self
            .control_planes()
            .map(|node| Box::pin(get_body(node, API_PATH)))
            .collect();
        if requests.is_empty() {
            return None;
        }

        let (body, _other_requests) = timeout(API_TIMEOUT, select_ok(requests)).await.ok()?.ok()?;
        let list: Value = serde_json::from_str(&body).ok()?;
        let objects = list["items"].as_array()?.iter();
        let events = objects.filter_map(WarningEvent::from_object);
        Some(events.map(|event| event.to_string() + "\n").collect())
    }
}

impl WarningEvent {
    /// Components write either the fields of the core API, or those of `events.k8s.io`.
    fn from_object(object: &Value) -> Option<Self> {
        let time = object["firstTimestamp"].as_str();
        let count = object["count"].as_u64();
        let subject = &object["involvedObject"];
        let words: Vec<&str> = object["message"].as_str()?.split_whitespace().collect();

        Some(Self {
            first_time: time.or(object["eventTime"].as_str())?.parse().ok()?,
            count: count.or(object["series"]["count"].as_u64()).unwrap_or(1),
            node: object["source"]["host"].as_str().map(str::to_owned),
            text: format!(
                "{}/{}: {}",
                subject["kind"].as_str()?,
                subject["name"].as_str()?,
                words.join(" ")
            ),
        })
    }

    pub(crate) fn parse(line: &str) -> Option<Self> {
        let mut fields = line.splitn(4, '\t');
        Some(Self {
            first_time: fields.next()?.parse().ok()?,
            count: fields.next()?.parse().ok()?,
            node: Some(fields.next()?.to_owned()).filter(|node| node != NO_NODE),
            text: fields.next()?.to_owned(),
        })
    }
}

impl fmt::Display for WarningEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node.as_deref().unwrap_or(NO_NODE);
        write!(
            f,
            "{}\t{}\t{node}\t{}",
            self.first_time, self.count, self.text
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_of_either_api_is_saved_as_one_line() {
        let subject = json!({"kind": "Pod", "name": "a"});
        let of_kubelet = json!({"firstTimestamp": "2027-01-04T06:00:00Z", "count": 3,
            "source": {"host": "cp1"}, "involvedObject": subject, "message": "no\n\timage"});
        let of_scheduler = json!({"firstTimestamp": null, "eventTime": "2027-01-04T06:00:01.5Z",
            "source": {}, "involvedObject": subject, "message": "no node"});

        for (object, line) in [
            (of_kubelet, "2027-01-04T06:00:00Z\t3\tcp1\tPod/a: no image"),
            (of_scheduler, "2027-01-04T06:00:01.5Z\t1\t-\tPod/a: no node"),
        ] {
            let event = WarningEvent::from_object(&object).unwrap();
            assert_eq!(event.to_string(), line);
            assert_eq!(WarningEvent::parse(line), Some(event));
        }
    }
}
