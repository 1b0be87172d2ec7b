//! The recorded run, and the verdicts on it.

use std::path::Path;
use std::time::Duration;

use joinder::event::{CallEnd, ClientCall, Entry, EtcdCall, Event, Judgement, Moment, Op};
use joinder::invariant::{CaseSetup, Invariance, Invariants};
use joinder::state::State;
use joinder::sys::clock::Stamp;

pub(crate) const FIRST: &str = "joinder-control-plane-1";
pub(crate) const JOINER: &str = "joinder-control-plane-3";

const WRITE_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) fn recorded() -> Vec<Entry> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/invariants/events.jsonl");
    let text = std::fs::read_to_string(path).expect("read");
    let entries: Vec<Entry> = text
        .lines()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .collect();
    assert!(entries.len() > 100, "{} events", entries.len());
    add_calls(entries)
}

pub(crate) fn judge(enabled: &Invariants, entries: &[Entry]) -> Vec<Judgement> {
    let mut invariance = Invariance::new(enabled, CaseSetup::default());
    let mut state = State::default();
    let mut verdicts = Vec::new();
    for entry in entries {
        state.apply(entry);
        verdicts.extend(invariance.apply(entry, &state.cluster));
    }
    verdicts.extend(invariance.end(&state.cluster));
    verdicts
        .into_iter()
        .map(|verdict| verdict.judgement)
        .collect()
}

/// Adds a client that writes from the first member list to the last sample, and a proxied call for each announced member.
fn add_calls(original: Vec<Entry>) -> Vec<Entry> {
    let first_list = original.iter().find(|entry| has_member_list(&entry.event));
    let last_sample = original
        .iter()
        .rfind(|entry| matches!(entry.event, Event::Etcd { .. }));
    let mut next_write = first_list.expect("a list").at;
    let writes_end = last_sample.expect("a sample").at;

    let mut entries = Vec::new();
    for entry in original {
        let time = entry.at;
        while next_write <= time && next_write <= writes_end {
            entries.push(unnumbered_entry(next_write, acknowledged_write(next_write)));
            next_write = next_write.after(WRITE_INTERVAL);
        }

        let is_announcement = matches!(
            entry.event,
            Event::Member {
                moment: Moment::Announced,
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
    matches!(event, Event::Etcd { sample, .. } if sample.members.is_some())
}

fn unnumbered_entry(time: Stamp, event: Event) -> Entry {
    Entry {
        seq: 0,
        at: time,
        event,
    }
}

fn acknowledged_write(time: Stamp) -> Event {
    let call = ClientCall {
        client: "writer".into(),
        node: FIRST.into(),
        op: Op::Write,
        key: "k".into(),
        value: Some(1),
        began: time,
        ended: time,
        end: CallEnd::Ok,
        revision: 1,
    };
    Event::Called { call }
}

/// The joiner's kubeadm asks the first member for the list.
fn proxied_member_list(time: Stamp) -> Event {
    let call = EtcdCall {
        method: "MemberList".into(),
        endpoint: "10.213.0.11:2379".into(),
        began: time,
        ended: time,
        answered: Some(0),
        said: String::new(),
        disturbed: None,
    };
    Event::Proxied {
        node: JOINER.into(),
        call,
    }
}
