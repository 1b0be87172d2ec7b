//! A shortcut for parsing samples and client calls, which are nearly all of a long record.
//!
//! serde copies a whole line twice to find the variant of an [`EventRecord`]. A plain struct needs no copy.

use jiff::Timestamp;
use serde::Deserialize;

use crate::event::{ClientCall, EtcdMetrics, EtcdSample, Event, EventRecord, ResourceUsage};
use joinder_system::clock::Stamp;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Called,
    Used,
    Metrics,
    Etcd,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Fields {
    seq: u64,
    mono_ns: u64,
    wall: Timestamp,
    #[serde(rename = "type")]
    kind: Kind,
    node: Option<String>,
    component: Option<String>,
    seen: Option<Stamp>,
    call: Option<ClientCall>,
    usage: Option<ResourceUsage>,
    metrics: Option<EtcdMetrics>,
    sample: Option<EtcdSample>,
}

/// `None` for any other line, also a damaged one.
pub(super) fn parse(line: &[u8]) -> Option<EventRecord> {
    let fields: Fields = serde_json::from_str(str::from_utf8(line).ok()?).ok()?;
    let event = match fields.kind {
        Kind::Called => Event::ClientCallFinished { call: fields.call? },
        Kind::Used => Event::UsageSampled {
            node: fields.node?,
            component: fields.component?,
            observed_at: fields.seen?,
            usage: fields.usage?,
        },
        Kind::Metrics => Event::MetricsSampled {
            node: fields.node?,
            observed_at: fields.seen?,
            metrics: fields.metrics?,
        },
        Kind::Etcd => Event::EtcdSampled {
            node: fields.node?,
            sample: fields.sample?,
        },
    };
    Some(EventRecord {
        seq: fields.seq,
        time: Stamp {
            mono: fields.mono_ns,
            wall: fields.wall,
        },
        event,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::frequent_events;

    #[test]
    fn each_frequent_event_takes_the_shortcut_and_loses_nothing() {
        for entry in frequent_events() {
            let line = serde_json::to_string(&entry).expect("JSON");

            let parsed = parse(line.as_bytes()).expect(&line);

            assert_eq!(serde_json::to_string(&parsed).expect("JSON"), line);
        }
    }
}
