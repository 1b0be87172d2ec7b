//! The recorded run, and the verdicts on it.

use std::path::Path;
use std::time::Duration;

use joinder::event::{
    CallKind, CallOutcome, ClientCall, EtcdCall, Event, EventRecord, Judgement, MemberMilestone,
};
use joinder::invariant::{CaseSetup, InvariantChecker, Invariants};
use joinder::state::RunState;
use joinder::sys::clock::Stamp;

pub(crate) const FIRST: &str = "joinder-control-plane-1";
pub(crate) const JOINER: &str = "joinder-control-plane-3";

const WRITE_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) fn recorded() -> Vec<EventRecord> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/invariants/events.jsonl");
    let text = std::fs::read_to_string(path).expect("read");
    let entries: Vec<EventRecord> = text
        .lines()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .collect();
    assert!(entries.len() > 100, "{} events", entries.len());
    add_calls(entries)
}

pub(crate) fn judge(enabled: &Invariants, entries: &[EventRecord]) -> Vec<Judgement> {
    let mut invariance = InvariantChecker::new(enabled, CaseSetup::default());
    let mut state = RunState::default();
    let mut verdicts = Vec::new();
    for entry in entries {
        state.apply(entry);
        verdicts.extend(invariance.apply(entry, &state.cluster));
    }
    verdicts.extend(invariance.finish(&state.cluster));
    verdicts
        .into_iter()
        .map(|verdict| verdict.judgement)
        .collect()
}

/// Adds a client that writes from the first member list to the last sample, and a proxied call for each announced member.
fn add_calls(original: Vec<EventRecord>) -> Vec<EventRecord> {
    let first_list = original.iter().find(|entry| has_member_list(&entry.event));
    let last_sample = original
        .iter()
        .rfind(|entry| matches!(entry.event, Event::EtcdSampled { .. }));
    let mut next_write = first_list.expect("a list").time;
    let writes_end = last_sample.expect("a sample").time;

    let mut entries = Vec::new();
    for entry in original {
        let time = entry.time;
        while next_write <= time && next_write <= writes_end {
            entries.push(unnumbered_entry(next_write, acknowledged_write(next_write)));
            next_write = next_write.after(WRITE_INTERVAL);
        }

        let is_announcement = matches!(
            entry.event,
            Event::MemberMilestone {
                milestone: MemberMilestone::Announced,
                ..
            }
        );
        entries.push(entry);
        if is_announcement {
            entries.push(unnumbered_entry(time, proxied_member_list(time)));
        }
    }

    for (number, entry) in (1..).zip(&mut entries) {
        entry.seq = number;
    }
    entries
}

fn has_member_list(event: &Event) -> bool {
    matches!(event, Event::EtcdSampled { sample, .. } if sample.members.is_some())
}

fn unnumbered_entry(time: Stamp, event: Event) -> EventRecord {
    EventRecord {
        seq: 0,
        time,
        event,
    }
}

fn acknowledged_write(time: Stamp) -> Event {
    let call = ClientCall {
        client: "writer".into(),
        node: FIRST.into(),
        kind: CallKind::Write,
        key: "k".into(),
        value: Some(1),
        began: time,
        ended: time,
        outcome: CallOutcome::Ok,
        revision: 1,
    };
    Event::ClientCallFinished { call }
}

/// The joiner's kubeadm asks the first member for the list.
fn proxied_member_list(time: Stamp) -> Event {
    let call = EtcdCall {
        method: "MemberList".into(),
        endpoint: "10.213.0.11:2379".into(),
        began: time,
        ended: time,
        status_code: Some(0),
        message: String::new(),
        disturbance: None,
    };
    Event::EtcdCallProxied {
        node: JOINER.into(),
        call,
    }
}
