//! Puts events that verdicts can refer to into words.

use crate::event::{CallEnd, ClientCall, Entry, EtcdSample, Event, Notice, Op, describe_members};
use crate::sys::clock::Stamp;

/// What the event shows; `None` for events that are never evidence.
pub(super) fn words(event: &Event) -> Option<String> {
    match event {
        Event::Etcd { node, sample } => Some(format!("{node} {}", etcd(sample))),
        Event::Member {
            id, name, moment, ..
        } => {
            let who = if name.is_empty() {
                id.to_string()
            } else {
                name.clone()
            };
            Some(format!(
                "member {who}: {}",
                format!("{moment:?}").to_lowercase()
            ))
        }
        Event::KubeadmFinished {
            node, code, error, ..
        } => {
            let code = code.map_or("was killed".to_owned(), |code| {
                format!("ended with exit code {code}")
            });
            let error = error.as_ref().map(|e| format!(": {e}")).unwrap_or_default();
            Some(format!("kubeadm on {node} {code}{error}"))
        }
        Event::Noticed {
            node,
            notice: Notice::InitialCluster { entries, .. },
            ..
        } => Some(format!("etcd.yaml of {node} names {}", entries.join(","))),
        Event::Noticed {
            node,
            notice:
                Notice::DataHash {
                    revision,
                    compacted,
                    hash,
                    ..
                },
            ..
        } => Some(format!(
            "{node} has hash {hash:08x} of revisions {compacted} to {revision}"
        )),
        Event::Called { call } => Some(called(call)),
        Event::Inspected { node, .. } => Some(format!("{node} was inspected")),
        _ => None,
    }
}

/// When an event that has words was observed, which is before it was published.
pub(super) fn seen(entry: &Entry) -> Stamp {
    match &entry.event {
        Event::Etcd { sample, .. } => sample.seen,
        Event::Member { seen, .. } | Event::Noticed { seen, .. } => *seen,
        Event::Called { call } => call.ended,
        _ => entry.at,
    }
}

/// The text leaves out numbered keys and values, so that equal texts can be stored once.
fn called(call: &ClientCall) -> String {
    let ClientCall {
        client, key, value, ..
    } = call;
    let shown = value.map_or_else(|| "nothing".to_owned(), |value| value.to_string());
    match (&call.end, call.op) {
        (CallEnd::Ok, Op::Write) if key.starts_with("own/") => {
            format!("{client}: a write is acknowledged")
        }
        (CallEnd::Ok, Op::Write) => format!("{client} has written {shown} into {key}"),
        (CallEnd::Ok, Op::Read) => format!("{client} has read {shown} from {key}"),
        (CallEnd::Failed { why }, _) => format!("{client}: failed: {why}"),
        (CallEnd::Unknown { why }, _) => format!("{client}: of unknown end: {why}"),
    }
}

fn etcd(sample: &EtcdSample) -> String {
    let errors = sample
        .status
        .as_ref()
        .map(|status| status.errors.join(", "))
        .filter(|errors| !errors.is_empty());
    let reports = errors
        .map(|errors| format!("; it reports {}", errors.trim_end()))
        .unwrap_or_default();
    looks(sample) + &reports
}

fn looks(sample: &EtcdSample) -> String {
    match (&sample.members, &sample.status, &sample.error) {
        (Some(members), _, _) => format!("lists {}", describe_members(members)),
        (None, Some(status), _) if status.learner => {
            format!("answers as a learner, term {}", status.term)
        }
        (None, Some(status), _) => format!("answers, term {}", status.term),
        (None, None, Some(error)) => format!("does not answer: {error}"),
        (None, None, None) => "does not answer".into(),
    }
}
