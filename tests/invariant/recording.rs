//! The recorded run, and the verdicts on it.

use std::path::Path;
use std::time::Duration;

use flate2::read::GzDecoder;
use joinder_checks::invariant::{CaseSetup, Invariant, InvariantChecker, Invariants};
use joinder_model::event::{
    CallKind, CallOutcome, ClientCall, Event, EventRecord, FinalRead, Judgement, KubeadmCall,
    MemberMilestone,
};
use joinder_model::state::RunState;
use joinder_system::clock::Stamp;

pub(crate) const FIRST: &str = "joinder-control-plane-1";
pub(crate) const JOINER: &str = "joinder-control-plane-3";

/// [`recorded`] has nothing for these.
pub(crate) const ABOUT_ANSWERS: [Invariant; 3] = [
    Invariant::FreshReads,
    Invariant::CompleteWatches,
    Invariant::AnyApiServer,
];

const WRITE_INTERVAL: Duration = Duration::from_millis(50);

/// The events of the recorded run, with invented calls of a client and of kubeadm.
pub(crate) fn recorded() -> Vec<EventRecord> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/invariants/events.jsonl");
    let text = std::fs::read_to_string(path).expect("read");
    let records: Vec<EventRecord> = text
        .lines()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .collect();
    assert!(records.len() > 100, "{} events", records.len());
    add_calls(records)
}

pub(crate) fn invariants_of_recorded() -> Invariants {
    Invariants {
        off: ABOUT_ANSWERS.into(),
        ..Invariants::default()
    }
}

/// A run of `join/first` with `--fast`, whose real clients have also listed and watched.
pub(crate) fn recorded_with_clients() -> Vec<EventRecord> {
    decompress(include_bytes!("../data/invariants/clients.jsonl.gz"))
}

pub(crate) fn decompress(record: &[u8]) -> Vec<EventRecord> {
    let events = serde_json::Deserializer::from_reader(GzDecoder::new(record)).into_iter();
    events.map(|event| event.expect("an event")).collect()
}

/// Feeds the events to the enabled invariants, and returns their judgements. Violations come first.
pub(crate) fn judge(enabled: &Invariants, records: &[EventRecord]) -> Vec<Judgement> {
    let mut checker = InvariantChecker::new(enabled, CaseSetup::default());
    let mut state = RunState::default();
    let mut verdicts = Vec::new();
    for record in records {
        state.apply(record);
        verdicts.extend(checker.apply(record, &state.cluster));
    }
    verdicts.extend(checker.finish(&state.cluster));
    verdicts
        .into_iter()
        .map(|verdict| verdict.judgement)
        .collect()
}

/// Adds writes to each node in turn from the first member list to the last sample, and a proxied call for each announced member.
fn add_calls(original: Vec<EventRecord>) -> Vec<EventRecord> {
    let first_list = original
        .iter()
        .find(|record| has_member_list(&record.event));
    let last_sample = original
        .iter()
        .rfind(|record| matches!(record.event, Event::EtcdSampled { .. }));
    let mut next_write = first_list.expect("a list").time;
    let writes_end = last_sample.expect("a sample").time;

    let mut nodes = [FIRST, "joinder-control-plane-2", JOINER]
        .into_iter()
        .cycle();
    let mut records = Vec::new();
    for record in original {
        let time = record.time;
        while next_write <= time && next_write <= writes_end {
            records.push(unnumbered_record(
                next_write,
                acknowledged_write(next_write, nodes.next().expect("a node")),
            ));
            next_write = next_write.after(WRITE_INTERVAL);
        }

        let is_announcement = matches!(
            record.event,
            Event::MemberMilestone {
                milestone: MemberMilestone::Announced,
                ..
            }
        );
        records.push(record);
        if is_announcement {
            records.push(unnumbered_record(time, proxied_member_list(time)));
        }
    }

    let mut all = records.iter();
    let last_sample = all.rposition(|record| matches!(record.event, Event::EtcdSampled { .. }));
    let after_samples = last_sample.expect("a sample") + 1;
    records.splice(
        after_samples..after_samples,
        write_and_read_back(writes_end),
    );

    for (number, record) in (1..).zip(&mut records) {
        record.seq = number;
    }
    records
}

fn write_and_read_back(time: Stamp) -> [EventRecord; 2] {
    let mut write = acknowledged_write(time, FIRST);
    if let Event::ClientCallFinished { call } = &mut write {
        call.key = format!("own/{FIRST}/1");
    }
    let read = FinalRead {
        began: time.after(WRITE_INTERVAL),
        unique_keys: [(format!("own/{FIRST}/"), vec![(1, 1)])].into(),
        registers: Vec::new(),
    };
    [write, Event::WritesReadBack { read }].map(|event| unnumbered_record(time, event))
}

fn has_member_list(event: &Event) -> bool {
    matches!(event, Event::EtcdSampled { sample, .. } if sample.members.is_some())
}

fn unnumbered_record(time: Stamp, event: Event) -> EventRecord {
    EventRecord {
        seq: 0,
        time,
        event,
    }
}

fn acknowledged_write(time: Stamp, node: &str) -> Event {
    let call = ClientCall {
        client: "writer".into(),
        node: node.into(),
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
    let call = KubeadmCall {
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
