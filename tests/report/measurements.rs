//! Invented measurements for a recorded run, so that its page has charts to draw.

use serde_json::{Value, json};

const SECOND_NS: u64 = 1_000_000_000;
const MILLISECOND_NS: u64 = 1_000_000;
const WALL_TIME: &str = "2026-12-01T16:52:00Z";

/// Adds, before the end of the case, usage and metrics of three control planes for each second, the parts of two joins,
/// and the calls of a writer.
pub(crate) fn with_measurements(mut events: Vec<Value>) -> Vec<Value> {
    let case_end = events
        .iter()
        .position(|event| event["type"] == "case-finished")
        .expect("the case ends");
    let start_ns = events[0]["mono_ns"].as_u64().expect("a time");
    let end_ns = events[case_end]["mono_ns"].as_u64().expect("a time");
    let from_case_end = events.split_off(case_end);

    for (node_number, fsync_p99) in [(1, 0.004), (2, 0.009), (3, 0.016)] {
        let node_up_ns = start_ns + (8 + 6 * node_number) * SECOND_NS;
        for uptime_seconds in 0..(end_ns - node_up_ns) / SECOND_NS {
            let time_ns = node_up_ns + uptime_seconds * SECOND_NS;
            events.extend(usage_events(node_number, uptime_seconds, time_ns));
            events.push(metrics_event(
                node_number,
                uptime_seconds,
                time_ns,
                fsync_p99,
            ));
        }
        if node_number > 1 {
            events.extend(join_span_events(node_number, start_ns + 17 * SECOND_NS));
        }
    }
    events.extend(writer_events(start_ns + 18 * SECOND_NS));

    events.extend(from_case_end);
    events
}

fn node_name(number: u64) -> String {
    format!("joinder-control-plane-{number}")
}

fn stamp(time_ns: u64) -> Value {
    json!({"mono_ns": time_ns, "wall": WALL_TIME})
}

/// Gives an event the fields that each line of `events.jsonl` has.
fn record_at(time_ns: u64, mut event: Value) -> Value {
    event["seq"] = json!(0);
    event["mono_ns"] = json!(time_ns);
    event["wall"] = json!(WALL_TIME);
    event
}

/// One sample for each component of a node. Memory grows for twenty seconds, and the CPU has a peak every nine.
fn usage_events(node_number: u64, uptime_seconds: u64, time_ns: u64) -> Vec<Value> {
    let growth = uptime_seconds.min(20);
    let cpu_peak_us = if uptime_seconds.is_multiple_of(9) {
        900_000
    } else {
        300_000
    };

    let mut events = Vec::new();
    for (component, millicores, memory_mib, received_per_second) in [
        ("node", 900, 700 + 20 * growth, 90_000),
        ("etcd", 60 + 10 * node_number, 30 + 2 * growth, 0),
        ("kube-apiserver", 250, 150 + 9 * growth, 0),
        ("kubelet", 90, 60, 0),
    ] {
        let usage = json!({
            "cpu_us": uptime_seconds * millicores * 1_000 + cpu_peak_us,
            "memory": memory_mib << 20,
            "memory_peak": 0,
            "working_set": memory_mib << 20,
            "io_write": uptime_seconds * 400_000 * node_number,
            "net_received": uptime_seconds * received_per_second,
        });
        let event = json!({"type": "used", "node": node_name(node_number), "component": component, "seen": stamp(time_ns), "usage": usage});
        events.push(record_at(time_ns, event));
    }
    events
}

/// One sample of etcd's metrics. The database grows for twenty seconds.
fn metrics_event(node_number: u64, uptime_seconds: u64, time_ns: u64, fsync_p99: f64) -> Value {
    let db_mib = 1 + uptime_seconds.min(20) / 3;
    let metrics = json!({
        "active_peers": [],
        "peer_sent": uptime_seconds * 20_000,
        "peer_received": uptime_seconds * 9_000 * node_number,
        "fsync_p99": fsync_p99,
        "fsyncs": uptime_seconds,
        "db_size": db_mib << 20,
        "leader_changes": 1,
        "proposals": uptime_seconds * 10,
    });

    let event = json!({"type": "metrics", "node": node_name(node_number), "seen": stamp(time_ns), "metrics": metrics});
    record_at(time_ns, event)
}

/// The parts of a node's join, one after the other. Later nodes wait longer for etcd's learner slot.
fn join_span_events(node_number: u64, join_start_ns: u64) -> Vec<Value> {
    let mut events = Vec::new();
    let mut began_ns = join_start_ns;
    for (span, millis) in [
        ("preflight", 400),
        ("prepare", 1_500),
        ("slot-wait", 4_000 * (node_number - 1)),
        ("etcd-start", 900),
        ("promotion", 500),
        ("kubelet-certificate", 9_000),
        ("rest", 2_000),
    ] {
        let took = json!({"secs": millis / 1_000, "nanos": millis % 1_000 * MILLISECOND_NS});
        let event = json!({"type": "span", "node": node_name(node_number), "span": span, "began": stamp(began_ns), "took": took});
        events.push(record_at(began_ns, event));
        began_ns += millis * MILLISECOND_NS;
    }
    events
}

/// Ten writes a second, of which one fails, one is slow, and one gets no answer.
fn writer_events(first_write_ns: u64) -> Vec<Value> {
    let mut events = Vec::new();
    let mut began_ns = first_write_ns;
    for number in 0..300_u64 {
        let (millis, outcome) = match number {
            60 => (
                8,
                json!({"is": "failed", "why": "etcdserver: leader changed"}),
            ),
            90 => (1_400, json!({"is": "ok"})),
            91 => (8, json!({"is": "unknown", "why": "no answer"})),
            _ => (8, json!({"is": "ok"})),
        };
        let ended_ns = began_ns + millis * MILLISECOND_NS;

        let call = json!({
            "client": "writer joinder-control-plane-1",
            "node": "joinder-control-plane-1",
            "op": "write",
            "key": "k",
            "value": number,
            "began": stamp(began_ns),
            "ended": stamp(ended_ns),
            "end": outcome,
            "revision": number,
        });
        events.push(record_at(ended_ns, json!({"type": "called", "call": call})));
        began_ns = ended_ns + 92 * MILLISECOND_NS;
    }
    events
}
