//! Tests with an hour of events, and with events whose timestamps make no sense.

use std::time::Duration;

use fastrand::Rng;

use super::render_page;
use crate::event::{
    Entry, EtcdMetrics, EtcdSample, Event, Member, MemberId, MemberStatus, Moment, SpanKind, Usage,
    Work,
};
use crate::report::trace::{self, render_trace};
use crate::state::fixture::{Script, name, run_of, stamp};
use crate::sys::clock::Stamp;

const CONTROL_PLANES: u64 = 5;

/// What one control plane publishes in one second.
fn node_events(number: u64, second: u64) -> Vec<Event> {
    let time = stamp(second * 1_000);
    let mut events = Vec::new();

    for component in ["node", "etcd", "kube-apiserver", "kubelet"] {
        let usage = Usage {
            cpu_us: second * 12_345,
            rss: (second % 777) << 16,
            io_write: second,
            net_sent: second,
            ..Usage::default()
        };
        events.push(Event::Used {
            node: name(number),
            component: component.into(),
            seen: time,
            usage,
        });
    }
    events.push(Event::Etcd {
        node: name(number),
        sample: etcd_sample(number, second),
    });

    let metrics = EtcdMetrics {
        peer_sent: second * 999,
        db_size: second << 12,
        fsync_p99: Some(0.004),
        ..Default::default()
    };
    events.push(Event::Metrics {
        node: name(number),
        seen: time,
        metrics,
    });
    events.push(Event::KubeadmLine {
        node: name(number),
        seen: time,
        line: format!("line {second}"),
    });
    events
}

fn etcd_sample(number: u64, second: u64) -> EtcdSample {
    let members = (1..=CONTROL_PLANES)
        .map(|id| Member {
            id: MemberId(id),
            name: name(id),
            ..Member::default()
        })
        .collect();
    let status = MemberStatus {
        id: MemberId(number),
        leader: MemberId(1),
        term: 2,
        index: second * 20,
        ..Default::default()
    };

    EtcdSample {
        seen: stamp(second * 1_000),
        members: Some(members),
        status: Some(status),
        error: None,
        gap_ms: Some(100),
        looks: 10,
        missed: 0,
    }
}

#[test]
fn the_state_after_an_hour_is_hardly_larger_than_after_half_an_hour() {
    let script = Script::grown(CONTROL_PLANES - 1);
    let mut run = run_of(&script);
    let mut seq = script.entries.len() as u64;

    let mut sizes = Vec::new();
    for second in 60..3_660 {
        for event in (1..=CONTROL_PLANES).flat_map(|number| node_events(number, second)) {
            seq += 1;
            run.apply(&Entry {
                seq,
                at: stamp(second * 1_000),
                event,
            });
        }
        if second == 1_860 || second == 3_659 {
            sizes.push(format!("{run:?}").len());
        }
    }
    assert!(sizes[1] < sizes[0] * 3 / 2, "{sizes:?} characters");

    let case = run.cases().last().expect("a case");
    let html = render_page(&run, case).expect("rendered");
    assert!(
        (50_000..1_500_000).contains(&html.len()),
        "{} bytes",
        html.len()
    );

    let trace = render_trace(&run, case).expect("written");
    assert!(
        (50_000..8_000_000).contains(&trace.len()),
        "{} bytes",
        trace.len()
    );
}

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
    let took = Duration::from_millis(random.u64(..1 << 40));
    let node = name(random.u64(1..4));

    match random.u8(..8) {
        0 => Event::Span {
            node,
            span: SpanKind::SlotWait,
            began: time,
            took,
        },
        1 => Event::Worked {
            work: Work::Join,
            on: node,
            began: time,
            took,
        },
        2 => Event::Used {
            node,
            component: "etcd".into(),
            seen: time,
            usage: Usage {
                cpu_us: random.u64(..),
                rss: random.u64(..),
                ..Usage::default()
            },
        },
        3 => Event::Metrics {
            node,
            seen: time,
            metrics: EtcdMetrics {
                peer_sent: random.u64(..),
                peer_received: random.u64(..),
                fsync_p99: Some(f64::MAX),
                ..Default::default()
            },
        },
        4 => Event::KubeadmPhase {
            node,
            seen: time,
            phase: "etcd".into(),
        },
        5 => Event::Member {
            id: MemberId(random.u64(..3)),
            name: node,
            moment: Moment::Promoted,
            seen: time,
        },
        6 => Event::KubeadmStarted {
            node,
            argv: vec!["kubeadm".into(), "join".into()],
        },
        _ => {
            let status = Some(MemberStatus {
                id: MemberId(1),
                leader: MemberId(random.u64(1..4)),
                term: random.u64(..),
                ..Default::default()
            });
            Event::Etcd {
                node,
                sample: EtcdSample {
                    seen: time,
                    members: None,
                    status,
                    error: None,
                    gap_ms: None,
                    looks: 1,
                    missed: 0,
                },
            }
        }
    }
}

#[test]
fn times_that_jump_give_a_page_and_a_trace_all_the_same() {
    let mut random = Rng::with_seed(11);
    let mut script = Script::joining();
    for seq in 0..400 {
        let time = random_time(&mut random, seq);
        let event = random_event(&mut random, time);
        // the time of publishing jumps too
        let published = if random.u8(..10) == 0 {
            time
        } else {
            script.now()
        };
        script.entries.push(Entry {
            seq,
            at: published,
            event,
        });
    }

    let run = run_of(&script);
    let case = run.cases().last().expect("a case");
    let html = render_page(&run, case).expect("rendered");

    assert!(html.len() < 5_000_000, "{} bytes", html.len());
    trace::tests::assert_valid(&render_trace(&run, case).expect("written"));
}
