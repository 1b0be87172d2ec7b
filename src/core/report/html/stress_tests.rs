//! Tests with an hour of events, and with events whose timestamps make no sense.

use std::path::Path;
use std::time::Duration;

use fastrand::Rng;

use super::render_page;
use crate::trace::{self, render_trace};
use joinder_model::event::{
    EtcdMetrics, EtcdSample, Event, EventRecord, Member, MemberId, MemberMilestone, MemberStatus,
    Operation, ResourceUsage, SpanKind,
};
use joinder_model::state::fixture::{RunFixture, final_state, fixture_time, node_name};
use joinder_system::clock::Stamp;

const CONTROL_PLANES: u64 = 5;

/// What one control plane publishes in one second.
fn node_events(number: u64, second: u64) -> Vec<Event> {
    let time = fixture_time(second * 1_000);
    let mut events = Vec::new();

    for component in ["node", "etcd", "kube-apiserver", "kubelet"] {
        let usage = ResourceUsage {
            cpu_us: second * 12_345,
            rss: (second % 777) << 16,
            io_write: second,
            net_sent: second,
            ..ResourceUsage::default()
        };
        events.push(Event::UsageSampled {
            node: node_name(number),
            component: component.into(),
            observed_at: time,
            usage,
        });
    }
    events.push(Event::EtcdSampled {
        node: node_name(number),
        sample: etcd_sample(number, second),
    });

    let metrics = EtcdMetrics {
        peer_sent_bytes: second * 999,
        db_size: second << 12,
        fsync_p99: Some(0.004),
        ..Default::default()
    };
    events.push(Event::MetricsSampled {
        node: node_name(number),
        observed_at: time,
        metrics,
    });
    events.push(Event::KubeadmLine {
        node: node_name(number),
        observed_at: time,
        line: format!("line {second}"),
        pid: None,
    });
    events
}

fn etcd_sample(number: u64, second: u64) -> EtcdSample {
    let members = (1..=CONTROL_PLANES)
        .map(|id| Member {
            id: MemberId(id),
            name: node_name(id),
            ..Member::default()
        })
        .collect();
    let status = MemberStatus {
        id: MemberId(number),
        leader: Some(MemberId(1)),
        term: 2,
        raft_index: second * 20,
        ..Default::default()
    };

    EtcdSample {
        observed_at: fixture_time(second * 1_000),
        members: Some(members),
        status: Some(status),
        error: None,
        ms_since_last_list: Some(100),
        samples_taken: 10,
        samples_missed: 0,
    }
}

#[test]
fn an_hour_takes_a_few_megabytes_and_gives_a_small_page() {
    let fixture = RunFixture::after_init(CONTROL_PLANES - 1);
    let mut run = final_state(&fixture);
    let mut seq = fixture.entries.len() as u64;

    for second in 60..3_660 {
        for event in (1..=CONTROL_PLANES).flat_map(|number| node_events(number, second)) {
            seq += 1;
            run.apply(&EventRecord {
                seq,
                time: fixture_time(second * 1_000),
                event,
            });
        }
    }
    // Each sample is kept, and takes several times as many characters as bytes.
    let size = format!("{run:?}").len();
    assert!(size < 24 << 20, "{size} characters");

    let case = run.cases().last().expect("a case");
    let html = render_page(Path::new(""), &run, case).expect("rendered");
    assert!(
        (50_000..1_500_000).contains(&html.len()),
        "{} bytes",
        html.len()
    );

    let html = String::from_utf8(html).expect("UTF-8");
    let (_, first_line) = html.split_once(r#"<polyline points=""#).expect("a plot");
    let (points, _) = first_line.split_once('"').expect("an end");
    for second in 61..90 {
        assert!(
            points.contains(&format!("{second}.00,")),
            "{second} is just after the joins"
        );
    }
    let last_point = points.split_whitespace().last().expect("a point");
    assert!(last_point.starts_with("36"), "one line until {last_point}");

    let trace = render_trace(&run, case);
    assert!(
        (50_000..8_000_000).contains(&trace.len()),
        "{} bytes",
        trace.len()
    );
}

/// A time that is extreme, random, or plausible for the event with this number.
fn random_time(random: &mut Rng, seq: u64) -> Stamp {
    let mono = match random.u8(..4) {
        0 => 0,
        1 => u64::MAX,
        2 => random.u64(..),
        _ => seq * 1_000_000,
    };
    let wall = jiff::Timestamp::from_second(random.i64(-377_705_023_201..=253_402_207_200))
        .expect("a time");
    Stamp { mono, wall }
}

fn random_event(random: &mut Rng, time: Stamp) -> Event {
    let duration = Duration::from_millis(random.u64(..1 << 40));
    let node = node_name(random.u64(1..4));

    match random.u8(..8) {
        0 => Event::JoinSpan {
            node,
            kind: SpanKind::SlotWait,
            began: time,
            duration,
        },
        1 => Event::OperationFinished {
            operation: Operation::Join,
            target: node,
            began: time,
            duration,
        },
        2 => Event::UsageSampled {
            node,
            component: "etcd".into(),
            observed_at: time,
            usage: ResourceUsage {
                cpu_us: random.u64(..),
                rss: random.u64(..),
                ..ResourceUsage::default()
            },
        },
        3 => Event::MetricsSampled {
            node,
            observed_at: time,
            metrics: EtcdMetrics {
                peer_sent_bytes: random.u64(..),
                peer_received_bytes: random.u64(..),
                fsync_p99: Some(f64::MAX),
                ..Default::default()
            },
        },
        4 => Event::KubeadmPhase {
            node,
            observed_at: time,
            phase: "etcd".into(),
            pid: None,
        },
        5 => Event::MemberMilestone {
            id: MemberId(random.u64(..3)),
            name: node,
            milestone: MemberMilestone::Promoted,
            observed_at: time,
        },
        6 => Event::KubeadmStarted {
            node,
            argv: vec!["kubeadm".into(), "join".into()],
            pid: None,
        },
        _ => {
            let status = Some(MemberStatus {
                id: MemberId(1),
                leader: Some(MemberId(random.u64(1..4))),
                term: random.u64(..),
                ..Default::default()
            });
            Event::EtcdSampled {
                node,
                sample: EtcdSample {
                    observed_at: time,
                    members: None,
                    status,
                    error: None,
                    ms_since_last_list: None,
                    samples_taken: 1,
                    samples_missed: 0,
                },
            }
        }
    }
}

#[test]
fn times_that_jump_give_a_page_and_a_trace_all_the_same() {
    let mut random = Rng::with_seed(11);
    let mut fixture = RunFixture::joining();
    for seq in 0..400 {
        let time = random_time(&mut random, seq);
        let event = random_event(&mut random, time);
        // the time of publishing jumps too
        let published = if random.u8(..10) == 0 {
            time
        } else {
            fixture.now()
        };
        fixture.entries.push(EventRecord {
            seq,
            time: published,
            event,
        });
    }

    let run = final_state(&fixture);
    let case = run.cases().last().expect("a case");
    let html = render_page(Path::new(""), &run, case).expect("rendered");

    assert!(html.len() < 5_000_000, "{} bytes", html.len());
    trace::tests::assert_valid(&render_trace(&run, case));
}
