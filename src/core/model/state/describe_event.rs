//! Puts events that verdicts can refer to into words.

use crate::event::write_ids::UniqueKey;
use crate::event::{
    CallKind, CallOutcome, ClientCall, EtcdSample, Event, EventRecord, MarkerAction,
    MemberMilestone, Notice, describe_members,
};
use joinder_system::clock::Stamp;

/// A description without the value that a client has written or read, so that all such calls share it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Wording {
    Plain(String),
    AroundValue { before: String, after: String },
}

impl Wording {
    pub(super) fn with_value(&self, value: u64) -> String {
        match self {
            Self::Plain(text) => text.clone(),
            Self::AroundValue { before, after } => format!("{before} {value} {after}"),
        }
    }
}

/// One line that says what an event shows, to be printed below a verdict that cites it, and the value for its wording. `None` for
/// events that verdicts never cite.
pub(super) fn describe(event: &Event) -> Option<(Wording, u64)> {
    let text = match event {
        Event::ClientCallFinished { call } => return Some(describe_call(call)),
        Event::EtcdSampled { node, sample } => Some(format!("{node} {}", describe_sample(sample))),
        Event::MemberMilestone {
            id,
            name,
            milestone,
            ..
        } => Some(format!(
            "member {}: {}",
            id.label(name),
            milestone_name(*milestone)
        )),
        Event::KubeadmFinished {
            node,
            exit_code,
            error,
            ..
        } => Some(describe_kubeadm_end(node, *exit_code, error.as_deref())),
        Event::KubeadmStarted { node, .. } => Some(format!("kubeadm began on {node}")),
        Event::TaskFinished { name, .. } => Some(format!("task {name:?} ended")),
        Event::EtcdCallProxied { node, call } | Event::ApiCallProxied { node, call } => {
            Some(format!("kubeadm on {node} called {}", call.method))
        }
        Event::Noticed { node, notice, .. } => describe_notice(node, notice),
        Event::Listed { list } => Some(format!("the API server of {} was listed", list.node)),
        Event::MarkerWritten { write } => Some(match write.action {
            MarkerAction::Created { .. } => format!("marker {} was created", write.number),
            MarkerAction::Deleted => format!("marker {} was deleted", write.number),
        }),
        Event::WatcherReported { report } => {
            let server = report.watcher.server.on_node(&report.watcher.node);
            Some(format!("the watcher of {server} reported"))
        }
        Event::Inspected { node, .. } => Some(format!("{node} was inspected")),
        Event::Probed { invariant, .. } => Some(format!("the last attempt of {invariant} ended")),
        _ => None,
    };
    Some((Wording::Plain(text?), 0))
}

/// When the thing that an event reports was observed. For an event without such a time, this is when it was published.
pub(super) fn observation_time(entry: &EventRecord) -> Stamp {
    match &entry.event {
        Event::EtcdSampled { sample, .. } => sample.observed_at,
        Event::MemberMilestone { observed_at, .. } | Event::Noticed { observed_at, .. } => {
            *observed_at
        }
        Event::ClientCallFinished { call } => call.ended,
        Event::Listed { list } => list.ended,
        Event::MarkerWritten { write } => write.ended,
        _ => entry.time,
    }
}

fn milestone_name(milestone: MemberMilestone) -> &'static str {
    match milestone {
        MemberMilestone::Announced => "announced",
        MemberMilestone::Founded => "founded",
        MemberMilestone::Started => "started",
        MemberMilestone::ConnectedToVoters => "connected to each voter",
        MemberMilestone::CaughtUp => "caught up",
        MemberMilestone::Promoted => "promoted",
        MemberMilestone::ConnectionsOldEnough => "connected to each voter for 5 s",
        MemberMilestone::Removed => "removed",
    }
}

fn describe_kubeadm_end(node: &str, exit_code: Option<i32>, error: Option<&str>) -> String {
    let summary = match exit_code {
        Some(code) => format!("kubeadm on {node} ended with exit code {code}"),
        None => format!("kubeadm on {node} was killed"),
    };
    match error {
        Some(error) => format!("{summary}: {error}"),
        None => summary,
    }
}

/// One line for what a node has reported; `None` for the kinds of notices that verdicts never cite.
fn describe_notice(node: &str, notice: &Notice) -> Option<String> {
    match notice {
        Notice::InitialCluster { entries, .. } => {
            Some(format!("etcd.yaml of {node} names {}", entries.join(",")))
        }
        Notice::EtcdEnded { end } => Some(format!("etcd on {node} {end}")),
        Notice::DataHash {
            revision,
            compact_revision,
            hash,
            ..
        } => Some(format!(
            "{node} has hash {hash:08x} of revisions {compact_revision} to {revision}"
        )),
        _ => None,
    }
}

/// One line for a finished call of one of joinder's own clients.
fn describe_call(call: &ClientCall) -> (Wording, u64) {
    let ClientCall { client, key, .. } = call;
    let text = match (&call.outcome, call.kind) {
        (CallOutcome::Failed { reason }, _) => format!("{client}: failed: {reason}"),
        (CallOutcome::Unknown { reason }, _) => format!("{client}: outcome unknown: {reason}"),
        // Most writes go to a new key each. They all get the same text, which is then stored only once.
        (CallOutcome::Ok, CallKind::Write) if UniqueKey::parse(key).is_some() => {
            format!("{client}: a write is acknowledged")
        }
        (CallOutcome::Ok, kind) => {
            let (before, after) = match kind {
                CallKind::Write => (format!("{client} has written"), format!("into {key}")),
                CallKind::Read => (format!("{client} has read"), format!("from {key}")),
            };
            match call.value {
                Some(value) => return (Wording::AroundValue { before, after }, value),
                None => format!("{before} nothing {after}"),
            }
        }
    };
    (Wording::Plain(text), 0)
}

/// What a member has answered, followed by the alarms and errors in its status. The text continues a sentence that begins with the node.
fn describe_sample(sample: &EtcdSample) -> String {
    let answer = describe_answer(sample);
    let errors = match &sample.status {
        Some(status) => status.errors.join(", "),
        None => String::new(),
    };

    if errors.is_empty() {
        answer
    } else {
        format!("{answer}; it reports {}", errors.trim_end())
    }
}

/// What a member has answered in a sample, as the rest of a sentence about its node. A learner gives a status, but no member list.
fn describe_answer(sample: &EtcdSample) -> String {
    if let Some(members) = &sample.members {
        return format!("lists {}", describe_members(members));
    }
    if let Some(status) = &sample.status {
        let role = if status.is_learner {
            " as a learner"
        } else {
            ""
        };
        return format!("responds{role}, term {}", status.term);
    }

    match &sample.error {
        Some(error) => format!("does not respond: {error}"),
        None => "does not respond".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn milestones_are_written_as_words() {
        for (milestone, words) in [
            (
                MemberMilestone::ConnectedToVoters,
                "connected to each voter",
            ),
            (MemberMilestone::CaughtUp, "caught up"),
            (
                MemberMilestone::ConnectionsOldEnough,
                "connected to each voter for 5 s",
            ),
        ] {
            assert_eq!(milestone_name(milestone), words);
        }
    }
}
