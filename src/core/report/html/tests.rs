//! Tests of the pages: their text, valid HTML, and that no text from outside is interpreted.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::case_outcome::CaseOutcome;
use super::case_page::PageView;
use super::markup_checks::assert_safe_page;
use super::{render_index, render_page};
use joinder_model::event::{
    CallKind, CallOutcome, ClientCall, EtcdMetrics, EtcdSample, Event, EventRecord, FaultStatus,
    INVARIANTS_TASK, INVARIANTS_TASK_INDEX, Judgement, KubeadmCall, MemberId, MemberMilestone,
    MemberStatus, OldFaultIntent, Outcome, ResourceUsage, SpanKind, Verdict,
};
use joinder_model::state::fixture::{
    RunFixture, final_state, fixture_time, make_judgement, node_name,
};
use joinder_system::clock::Stamp;

const COMPONENTS: [&str; 4] = ["node", "etcd", "kube-apiserver", "kubelet"];
const NO_DIRECTORY: &str = "/no/such/directory";
const CALL_DURATION: Duration = Duration::from_millis(20);

fn page_of(fixture: &RunFixture) -> String {
    let run = final_state(fixture);
    let case = run.cases().last().expect("a case");
    String::from_utf8(render_page(Path::new(NO_DIRECTORY), &run, case).expect("rendered"))
        .expect("UTF-8")
}

/// Text as the templates escape it.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
        .replace('\'', "&#x27;")
        .replace('/', "&#x2f;")
}

/// A run with every kind of event, some of them failures.
fn measured() -> RunFixture {
    let mut fixture = RunFixture::joining();
    for second in 0..30 {
        publish_measurements(&mut fixture, second);
        publish_write(&mut fixture, second);
    }
    publish_fault(&mut fixture);
    publish_proxied_calls(&mut fixture);
    publish_spans(&mut fixture);

    fixture.publish(Event::Warning {
        text: "a late answer".into(),
    });
    fixture.publish_milestone(2, &node_name(2), MemberMilestone::Removed);

    let limit = Duration::from_mins(5);
    fixture.finish_task(2, "join", Outcome::TimedOut { timeout: limit }, true);
    fixture.finish_case(1, Some("join"));
    fixture.finish(100)
}

fn publish_measurements(fixture: &mut RunFixture, second: u64) {
    for number in 1..=3 {
        for component in COMPONENTS {
            let usage = ResourceUsage {
                cpu_us: second * 100_000 * number,
                memory: (100 + second) << 20,
                net_sent: second * 1_000,
                ..ResourceUsage::default()
            };
            fixture.publish(Event::UsageSampled {
                node: node_name(number),
                component: component.into(),
                observed_at: fixture.now(),
                usage,
            });
        }

        let metrics = EtcdMetrics {
            peer_sent_bytes: second * 5_000,
            fsync_p99: Some(0.008),
            db_size: second << 16,
            ..EtcdMetrics::default()
        };
        fixture.publish(Event::MetricsSampled {
            node: node_name(number),
            observed_at: fixture.now(),
            metrics,
        });
    }
}

fn publish_write(fixture: &mut RunFixture, second: u64) {
    let outcome = match second {
        10 => CallOutcome::Unknown {
            reason: "no answer".into(),
        },
        11 => CallOutcome::Failed {
            reason: "leader changed".into(),
        },
        _ => CallOutcome::Ok,
    };
    let call = ClientCall {
        key: "k".into(),
        value: Some(second + 1),
        revision: second + 1,
        ..write_call(fixture.now(), outcome)
    };
    fixture.publish(Event::ClientCallFinished { call });
}

fn write_call(began: Stamp, outcome: CallOutcome) -> ClientCall {
    ClientCall {
        client: format!("writer {}", node_name(1)),
        node: node_name(1),
        kind: CallKind::Write,
        key: "own/1".into(),
        value: Some(1),
        began,
        ended: began.after(CALL_DURATION),
        outcome,
        revision: 0,
    }
}

fn publish_fault(fixture: &mut RunFixture) {
    fixture.publish(fault_event(FaultStatus::Armed));
    fixture.publish(fault_event(triggered(fixture.now(), false)));
    fixture.publish(fault_event(FaultStatus::Confirmed {
        proof: "12 packets dropped".into(),
    }));
    fixture.publish(fault_event(FaultStatus::Healed));
}

fn triggered(began: Stamp, is_momentary: bool) -> FaultStatus {
    FaultStatus::Triggered {
        trigger: "a call".into(),
        began,
        old_intent: OldFaultIntent::default(),
        in_management_cluster: false,
        is_momentary,
    }
}

fn fault_event(status: FaultStatus) -> Event {
    Event::FaultChanged {
        task_index: 2,
        id: "cut".into(),
        node: String::new(),
        description: "cp2 cut off from <first>".into(),
        status,
    }
}

fn publish_proxied_calls(fixture: &mut RunFixture) {
    for (method, status_code, fault) in [
        ("MemberAdd", Some(9), None),
        ("MemberAdd", Some(0), None),
        ("MemberPromote", None, Some("x")),
    ] {
        let call = KubeadmCall {
            method: method.into(),
            endpoint: "10.0.0.1:2379".into(),
            began: fixture.now(),
            ended: fixture.now().after(CALL_DURATION),
            status_code,
            message: String::new(),
            disturbance: fault.map(str::to_owned),
        };
        fixture.publish(Event::EtcdCallProxied {
            node: node_name(2),
            call,
        });
    }
}

fn publish_spans(fixture: &mut RunFixture) {
    for (kind, ms) in [
        (SpanKind::Join, 9_000),
        (SpanKind::Preflight, 500),
        (SpanKind::SlotWait, 4_000),
        (SpanKind::Promotion, 900),
    ] {
        fixture.publish(Event::JoinSpan {
            node: node_name(3),
            kind,
            began: fixture.now(),
            duration: Duration::from_millis(ms),
        });
    }
}

#[test]
fn the_data_of_pages() {
    for (name, fixture) in [
        ("passing", RunFixture::passing()),
        ("failing", RunFixture::failing()),
        ("stopped", RunFixture::stopped()),
        ("inconclusive", RunFixture::inconclusive()),
        ("left", RunFixture::with_leftovers()),
        ("measured", measured()),
    ] {
        let run = final_state(&fixture);
        let case = run.cases().last().expect("a case");
        let view = PageView::new(Path::new(NO_DIRECTORY), &run, case);

        let mut data = serde_json::to_value(&view).expect("JSON");
        condense_timeline(&mut data["timeline"]);
        for plot in items_mut(&mut data["plots"]) {
            condense_plot(plot);
        }

        insta::assert_json_snapshot!(format!("page_{name}"), data);
    }
}

/// Shortens a timeline's JSON for a snapshot: each item becomes one line, and the lanes, which have the same items, their labels.
fn condense_timeline(timeline: &mut Value) {
    for item in items_mut(&mut timeline["items"]) {
        let position = &item["position"];
        let fields = [
            &position["start"],
            &position["end"],
            &item["lane"],
            &item["class"],
            &item["description"],
        ];
        *item = fields
            .map(|text| text.as_str().expect("a text"))
            .join(" | ")
            .into();
    }
    for lane in items_mut(&mut timeline["lanes"]) {
        *lane = lane["label"].take();
    }
    timeline["bands"] = Value::Null;
}

/// Shortens a plot's JSON for a snapshot: each piece of a line becomes the number of its points.
fn condense_plot(plot: &mut Value) {
    for line in items_mut(&mut plot["lines"]) {
        for segment in items_mut(&mut line["pieces"]) {
            let count = segment.as_str().expect("a text").split_whitespace().count();
            *segment = format!("{count} points").into();
        }
    }
}

fn items_mut(list: &mut Value) -> &mut [Value] {
    list.as_array_mut().expect("a list")
}

#[test]
fn the_sentence_of_a_broken_invariant_says_what_broke() {
    let run = final_state(&RunFixture::with_broken_invariant());
    let sentence = CaseOutcome::new(
        run.cases().next().expect("a case"),
        crate::account::account_of(run.cases().next().expect("a case")).as_ref(),
    )
    .sentence;
    assert!(
        sentence.starts_with("join: etcd's voters have different member lists"),
        "{sentence}"
    );
}

#[test]
fn a_page_is_well_formed_and_holds_every_verdict() {
    for fixture in [
        RunFixture::passing(),
        RunFixture::failing(),
        RunFixture::with_broken_invariant(),
        RunFixture::stopped(),
        RunFixture::inconclusive(),
        RunFixture::with_leftovers(),
        RunFixture::grouped(),
        measured(),
    ] {
        let html = page_of(&fixture);
        assert_safe_page(&html);

        for entry in &fixture.entries {
            let Event::Judged { judgement, .. } = &entry.event else {
                continue;
            };
            for text in [
                &judgement.name.to_string(),
                &judgement.expected,
                &judgement.actual,
            ] {
                assert!(html.contains(&escaped(text)), "{text}");
            }
        }
    }
}

#[test]
fn a_fault_that_leaves_nothing_to_undo_is_a_mark_and_not_a_bar() {
    for (is_momentary, drawn, not_drawn) in [
        (true, "diamond f-done", "bar f-done"),
        (false, "bar f-done", "diamond f-done"),
    ] {
        let mut fixture = RunFixture::joining();
        fixture.publish(fault_event(FaultStatus::Armed));
        fixture.publish(fault_event(triggered(fixture.now(), is_momentary)));

        let page = page_of(&fixture);
        assert!(page.contains(drawn) && !page.contains(not_drawn), "{drawn}");
    }
}

#[test]
fn a_log_is_only_linked_if_it_is_there() {
    let run = final_state(&measured());
    let dir = tempfile::tempdir().expect("a folder");
    let has_link = || {
        let page = render_page(dir.path(), &run, &run.finished_cases[0]).expect("rendered");
        String::from_utf8_lossy(&page).contains(r#"href="task-02-join-log.txt""#)
    };

    assert!(!has_link());
    std::fs::write(dir.path().join("task-02-join-log.txt"), "").expect("written");
    assert!(has_link());
}

#[test]
fn a_violation_before_a_kill_is_in_the_header() {
    for unenforced in [None, Some(Verdict::Fail)] {
        let mut fixture = RunFixture::joining();
        let verdict = unenforced.map_or(Verdict::Fail, |_| Verdict::NotApplicable);
        let judgement = Judgement {
            unenforced,
            ..make_judgement("I2 same-list", verdict, "two lists", &[])
        };
        fixture.publish_judgement(INVARIANTS_TASK_INDEX, INVARIANTS_TASK, judgement);

        let page = page_of(&fixture);

        let (header, _) = page.split_once("</header>").expect("a header");
        assert!(header.contains("same-list"), "{header}");
        assert_safe_page(&page);
    }
}

#[test]
fn the_seed_is_on_the_page() {
    assert!(page_of(&RunFixture::passing()).contains("<dt>seed</dt>"));
}

#[test]
fn the_page_names_what_was_not_recorded() {
    let without_measurements = page_of(&RunFixture::passing());
    let with_measurements = page_of(&measured());

    for hint in [
        "Not recorded: spans of the joins",
        "Not recorded: client calls",
        "etcd metrics were not recorded",
    ] {
        assert!(without_measurements.contains(hint), "{hint}");
        assert!(!with_measurements.contains(hint), "not {hint}");
    }
}

/// Appends `suffix` to every string in the JSON of events, except to those that must keep a fixed
/// form to be parsed.
fn append_to_texts(value: &mut Value, suffix: &str) {
    const TYPED_KEYS: [&str; 13] = [
        "type", "wall", "id", "leader", "verdict", "is", "moment", "work", "op", "span", "address",
        "folder", "role",
    ];

    match value {
        Value::Object(map) => {
            for (key, inner) in map {
                match inner {
                    _ if TYPED_KEYS.contains(&key.as_str()) => {}
                    Value::String(text) => text.push_str(suffix),
                    _ => append_to_texts(inner, suffix),
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                append_to_texts(item, suffix);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[test]
fn hostile_text_is_text_wherever_it_comes_from() {
    let hostile = "</script></style><img src=x onerror=alert(1)>\"' onload=x {{ 1 }} {% endif %} <!-- \u{1b}[2J\0\u{202e}";
    let mut fixture = measured();
    fixture.publish_judgement(
        2,
        "join",
        make_judgement("members", Verdict::Fail, "x", &[]),
    );
    let mut entries = serde_json::to_value(&fixture.entries).expect("JSON");
    append_to_texts(&mut entries, hostile);
    fixture.entries = serde_json::from_value(entries).expect("events");

    let html = page_of(&fixture);

    assert_safe_page(&html);
    assert!(
        html.matches("&lt;img src=x onerror=alert(1)&gt;").count() > 20,
        "it is shown"
    );
    assert_safe_page(&page_of(&RunFixture::hostile()));
}

#[test]
fn several_cases_have_a_list_the_worst_first() {
    let run = final_state(&RunFixture::matrix());

    let html = String::from_utf8(render_index(Path::new(NO_DIRECTORY), &run).expect("rendered"))
        .expect("UTF-8");

    assert_safe_page(&html);
    let positions = ["02-case", "03-case", "01-case"].map(|case| html.find(case).expect("listed"));
    assert!(positions.is_sorted(), "{positions:?}");
    assert_safe_page(&page_of(&RunFixture::matrix()));
}

fn push_event(fixture: &mut RunFixture, ms: u64, event: Event) {
    fixture.entries.push(EventRecord {
        seq: 0,
        time: fixture_time(ms),
        event,
    });
}

fn hundred_nodes_over_an_hour() -> RunFixture {
    const HOUR_MS: u64 = 3_600_000;
    const SAMPLE_INTERVAL_MS: u64 = 10_000;

    let mut fixture = RunFixture::after_init(99);
    for sample in 0..HOUR_MS / SAMPLE_INTERVAL_MS {
        let ms = sample * SAMPLE_INTERVAL_MS;
        for number in 1..=100 {
            for component in COMPONENTS {
                let usage = ResourceUsage {
                    cpu_us: ms * number,
                    memory: (sample % 37) << 20,
                    io_write: ms,
                    net_sent: ms,
                    ..ResourceUsage::default()
                };
                let event = Event::UsageSampled {
                    node: node_name(number),
                    component: component.into(),
                    observed_at: fixture_time(ms),
                    usage,
                };
                push_event(&mut fixture, ms, event);
            }
            if sample.is_multiple_of(20) {
                let event = Event::KubeadmPhase {
                    node: node_name(number),
                    observed_at: fixture_time(ms),
                    phase: "etcd".into(),
                    pid: None,
                };
                push_event(&mut fixture, ms, event);
            }
        }
    }

    for number in 2..=100 {
        let event = Event::KubeadmStarted {
            node: node_name(number),
            argv: vec![],
            pid: None,
        };
        push_event(&mut fixture, HOUR_MS, event);
    }
    fixture
}

#[test]
fn a_hundred_nodes_over_an_hour_are_no_more_than_five_megabytes() {
    let fixture = hundred_nodes_over_an_hour();

    let html = page_of(&fixture);

    assert!(html.contains("100 nodes over 3600 seconds"), "all of it");
    assert!(
        (500_000..5_000_000).contains(&html.len()),
        "{} bytes",
        html.len()
    );
}

fn publish_leader(fixture: &mut RunFixture, leader: Option<MemberId>) {
    let status = MemberStatus {
        id: MemberId(1),
        leader,
        term: 2,
        raft_index: 9,
        ..MemberStatus::default()
    };
    let sample = EtcdSample {
        observed_at: fixture.now(),
        members: None,
        status: Some(status),
        error: None,
        ms_since_last_list: None,
        samples_taken: 1,
        samples_missed: 0,
    };
    fixture.publish(Event::EtcdSampled {
        node: node_name(1),
        sample,
    });
}

#[test]
fn after_a_lost_quorum_the_bars_of_leader_and_client_end() {
    let mut fixture = RunFixture::joining();
    publish_leader(&mut fixture, Some(MemberId(1)));
    publish_leader(&mut fixture, None);

    let failure = CallOutcome::Failed {
        reason: "no leader".into(),
    };
    for (revision, outcome) in [(0, CallOutcome::Ok), (1, failure)] {
        let call = ClientCall {
            revision,
            ..write_call(fixture.now(), outcome)
        };
        fixture.publish(Event::ClientCallFinished { call });
    }

    let page = page_of(&fixture);

    assert!(
        page.contains("no responding member knows a leader"),
        "the leader's bar ends"
    );
    assert!(
        page.contains("no more successful writes"),
        "the client's bar ends with its last success"
    );
}
