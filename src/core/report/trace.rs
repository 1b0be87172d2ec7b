//! `trace.json`: a case in Chrome's trace format, for Perfetto. The format calls a row a thread (`tid`), a group of
//! rows a process (`pid`), and a bar a slice.

use serde::Serialize;
use serde_json::{Value, json};

use super::periods::{
    MilestonePeriod, join_spans, kubeadm_phases, leader_node, leader_terms, milestone_periods,
    span_range,
};
use super::resolution::Resolution;
use joinder_model::event::{CallKind, Judgement, MemberId, MemberMilestone, Operation};
use joinder_model::state::{
    CallSummary, Case, ClusterState, KubeadmRun, LeaderTerm, Measure, MemberHistory, NodeState,
    RunState, TaskRecord,
};
use joinder_model::text::style::verdict_label;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// Keeps the trace of a long run small.
const INTERVALS_PER_COUNTER: u32 = 250;
pub(super) const FILE_NAME: &str = "trace.json";

const CLUSTER_PID: usize = 1;
const CLIENTS_PID: usize = 2;
const FIRST_NODE_PID: usize = 10;

/// Rows of the cluster.
const LEADER_TID: usize = 1;
const FIRST_TASK_TID: usize = 10;

/// Rows of the clients.
const FIRST_CLIENT_TID: usize = 1;

/// Rows of a node.
const KUBEADM_TID: usize = 1;
const MEMBER_TID: usize = 2;
const SPANS_TID: usize = 3;

/// The format's types of events, the values of `ph`.
const METADATA_EVENT: &str = "M";
const SLICE_EVENT: &str = "X";
const INSTANT_EVENT: &str = "i";
const COUNTER_EVENT: &str = "C";
/// An instant event belongs to one thread, not to its whole process.
const THREAD_SCOPE: &str = "t";

/// Viewers read times as doubles, which are exact up to here.
const MAX_MICROSECONDS: u64 = (1 << 53) - 1;

/// Renders a case in Chrome's trace format, which Perfetto shows as rows of bars. The cluster, the clients and each
/// node get a group of rows.
pub(super) fn render_trace(run: &RunState, case: &Case) -> Vec<u8> {
    let cluster = &run.cluster;
    let about = json!({
        "case": case.name,
        "kubernetes": case.kubernetes,
        "etcd": case.etcd,
        "image": case.image,
    });
    let mut trace = TraceBuilder {
        case,
        cluster,
        origin: run.time_origin.unwrap_or(case.began),
        resolution: Resolution::for_case(case, cluster.now),
        json: format!(r#"{{"displayTimeUnit":"ms","otherData":{about},"traceEvents":["#).into(),
    };

    trace.add_row_group(CLUSTER_PID, "cluster");
    for task in &case.tasks {
        trace.add_task(task);
    }
    trace.add_leaders();
    trace.add_clients();
    for (index, (name, node)) in cluster.sorted_nodes().into_iter().enumerate() {
        trace.add_node(FIRST_NODE_PID + index, name, node);
    }

    let mut json = trace.json;
    json.pop_if(|last| *last == b',');
    json.extend(b"]}");
    json
}

/// An event of the format.
#[derive(Serialize)]
struct TraceEvent<'a> {
    #[serde(rename = "ph")]
    kind: &'static str,
    pid: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    tid: Option<usize>,
    name: &'a str,
    /// In microseconds, as the duration.
    #[serde(rename = "ts", skip_serializing_if = "Option::is_none")]
    time: Option<u64>,
    #[serde(rename = "dur", skip_serializing_if = "Option::is_none")]
    duration: Option<u64>,
    #[serde(rename = "s", skip_serializing_if = "Option::is_none")]
    scope: Option<&'static str>,
    /// Viewers show them when the event is selected.
    args: &'a Value,
}

impl<'a> TraceEvent<'a> {
    fn in_group(kind: &'static str, pid: usize, name: &'a str, args: &'a Value) -> Self {
        Self {
            kind,
            pid,
            tid: None,
            name,
            time: None,
            duration: None,
            scope: None,
            args,
        }
    }

    fn in_row(kind: &'static str, row: Row, name: &'a str, args: &'a Value) -> Self {
        Self {
            tid: Some(row.tid),
            ..Self::in_group(kind, row.pid, name, args)
        }
    }
}

#[derive(Clone, Copy)]
struct Row {
    pid: usize,
    tid: usize,
}

struct TraceBuilder<'a> {
    case: &'a Case,
    cluster: &'a ClusterState,
    origin: Stamp,
    resolution: Resolution,
    /// The document so far. A long run has too many events for a tree of values.
    json: Vec<u8>,
}

/// What a case consists of.
impl TraceBuilder<'_> {
    /// Adds a task to the Chrome trace as a bar, with a mark for each of its verdicts at its end. A task that never
    /// started is left out.
    fn add_task(&mut self, task: &TaskRecord) {
        let Some(period) = task.run_time else {
            return;
        };
        let range = period.ending_by(self.cluster.now);

        // The tasks of a group run in parallel, so each task gets its own row.
        let index = task.plan.index;
        let row = self.add_row(
            CLUSTER_PID,
            FIRST_TASK_TID + index,
            &format!("task {index}"),
        );
        let args = json!({
            "does": task.plan.summary,
            "failed": task.failed(),
            "trouble": task.step_error(),
        });
        self.add_bar(row, &task.plan.name, range, &args);

        for verdict in &task.verdicts {
            self.add_verdict(row, &verdict.judgement, range.end);
        }
    }

    fn add_verdict(&mut self, row: Row, judgement: &Judgement, time: Stamp) {
        let name = format!("{}: {}", verdict_label(judgement.verdict), judgement.name);
        let args = json!({
            "verdict": judgement.verdict,
            "wanted": judgement.expected,
            "saw": judgement.actual,
            "events": judgement.evidence,
        });
        self.add_instant(row, &name, time, &args);
    }

    /// Adds a row to the Chrome trace with one bar for each Raft term, named after the term's leader.
    fn add_leaders(&mut self) {
        if self.cluster.terms.is_empty() {
            return;
        }

        let row = self.add_row(CLUSTER_PID, LEADER_TID, "leader");
        for (term, period) in leader_terms(self.cluster) {
            let leader = self.leader_name(term);
            // As in etcd, the ID 0 stands for no leader.
            let args = json!({"term": term.term, "member": term.leader.unwrap_or_default()});
            self.add_bar(row, &leader, period.ending_by(self.cluster.now), &args);
        }
    }

    /// The name of the node that leads in this term, or the ID of its member if the node is unknown.
    fn leader_name(&self, term: &LeaderTerm) -> String {
        let Some(member_id) = term.leader else {
            return "no leader".to_owned();
        };
        match leader_node(self.cluster, term) {
            Some(node) => self.case.short_node_name(node).to_owned(),
            None => member_id.to_string(),
        }
    }

    /// Adds a row to the Chrome trace for each of joinder's test clients. It shows the client's earliest calls, since
    /// only those are kept.
    fn add_clients(&mut self) {
        if self.cluster.clients.is_empty() {
            return;
        }

        self.add_row_group(CLIENTS_PID, "clients");
        for (index, (name, client)) in self.cluster.clients.iter().enumerate() {
            let row = self.add_row(CLIENTS_PID, FIRST_CLIENT_TID + index, name);
            for call in &client.first_calls {
                self.add_client_call(row, call);
            }
        }
    }

    /// Adds a bar to the trace for one call of a test client. Its result is unknown if the
    /// client got an error, but the call may still have taken effect.
    fn add_client_call(&mut self, row: Row, call: &CallSummary) {
        let operation = match call.kind {
            CallKind::Write => "write",
            CallKind::Read => "read",
        };
        let result = if call.failure_reason.is_none() {
            "ok"
        } else if call.is_result_unknown {
            "unknown"
        } else {
            "failed"
        };

        let args = json!({"end": result, "why": call.failure_reason});
        self.add_bar(
            row,
            operation,
            TimeRange::new(call.began, call.ended),
            &args,
        );
    }

    /// Adds a node to the Chrome trace: rows for kubeadm, its etcd member and the timed parts of its joins (spans),
    /// and graphs of its resource use. `pid` identifies this group of rows.
    fn add_node(&mut self, pid: usize, name: &str, node: &NodeState) {
        self.add_row_group(pid, self.case.short_node_name(name));
        let kubeadm_row = self.add_row(pid, KUBEADM_TID, "kubeadm");
        let member_row = self.add_row(pid, MEMBER_TID, "etcd member");
        let spans_row = self.add_row(pid, SPANS_TID, "spans");

        self.add_node_start(kubeadm_row, node);
        for run in &node.kubeadm_runs {
            self.add_kubeadm_run(kubeadm_row, run);
        }
        for (id, member) in &self.cluster.members {
            if member.is_on_node(name) {
                self.add_member(member_row, *id, member);
            }
        }
        for span in join_spans(node) {
            self.add_plain_bar(spans_row, span.kind.as_str(), span_range(span));
        }
        self.add_counters(pid, name);
    }

    /// Adds bars to the trace for creating and booting the node's container.
    fn add_node_start(&mut self, row: Row, node: &NodeState) {
        for record in &node.operations {
            let name = match record.operation {
                Operation::CreateNode => "create",
                Operation::Boot => "boot",
                // The other operations run kubeadm, which gets its own bars.
                _ => continue,
            };
            let range = TimeRange::new(record.began, record.began.after(record.duration));
            self.add_plain_bar(row, name, range);
        }
    }

    /// Adds a bar for one kubeadm command, and inside it a bar for each of its phases.
    fn add_kubeadm_run(&mut self, row: Row, run: &KubeadmRun) {
        // Times in a damaged record may run backwards, so the end is kept from preceding the start.
        let end = run.ended.unwrap_or(self.cluster.now).max(run.began);
        let args = json!({"passed": run.passed(), "error": run.failure()});
        self.add_bar(
            row,
            &format!("kubeadm {}", run.command),
            TimeRange::new(run.began, end),
            &args,
        );

        for phase in kubeadm_phases(run) {
            // Viewers only nest a phase below its command if it lies entirely within it.
            let range = phase.period.ending_by(end);
            let nested = TimeRange::new(
                range.start.clamp(run.began, end),
                range.end.clamp(run.began, end),
            );
            self.add_plain_bar(row, phase.name, nested);
        }
    }

    /// Adds one bar for each state that an etcd member went through. A state lasts from the milestone that begins it
    /// until the next milestone.
    fn add_member(&mut self, row: Row, id: MemberId, member: &MemberHistory) {
        for MilestonePeriod { milestone, period } in milestone_periods(member) {
            let state = match milestone {
                MemberMilestone::Announced => "announced",
                MemberMilestone::Founded => "founded",
                MemberMilestone::Started => "started",
                MemberMilestone::ConnectedToVoters => "peers connected",
                MemberMilestone::CaughtUp => "caught up",
                MemberMilestone::Promoted => "voter",
                // "Long enough" is 5s. Until then, etcd may refuse the next member.
                MemberMilestone::ConnectionsOldEnough => "connected for long enough",
                MemberMilestone::Removed => continue,
            };
            let range = period.ending_by(self.cluster.now);
            self.add_bar(row, state, range, &json!({"member": id}));
        }
    }

    /// Adds a graph of the node's resource use for each component and metric, to the group of rows `pid`.
    fn add_counters(&mut self, pid: usize, node: &str) {
        for series in self.cluster.measurements.over_time(node) {
            let name = format!("{} {}", series.component, name_with_unit(series.measure));
            let points = series.points();
            for (time, value) in self.resolution.thin_out(&points, INTERVALS_PER_COUNTER) {
                self.add_event(&TraceEvent {
                    time: Some(self.microseconds(time)),
                    ..TraceEvent::in_group(COUNTER_EVENT, pid, &name, &json!({"value": value}))
                });
            }
        }
    }
}

/// The events of the format.
impl TraceBuilder<'_> {
    /// Names a group of rows, which the format calls a process, and makes viewers sort it by its `pid`.
    fn add_row_group(&mut self, pid: usize, name: &str) {
        for (key, args) in [
            ("process_name", json!({"name": name})),
            ("process_sort_index", json!({"sort_index": pid})),
        ] {
            self.add_event(&TraceEvent::in_group(METADATA_EVENT, pid, key, &args));
        }
    }

    /// Names a row, which the format calls a thread, and makes viewers sort it by its `tid`.
    fn add_row(&mut self, pid: usize, tid: usize, name: &str) -> Row {
        let row = Row { pid, tid };
        for (key, args) in [
            ("thread_name", json!({"name": name})),
            ("thread_sort_index", json!({"sort_index": tid})),
        ] {
            self.add_event(&TraceEvent::in_row(METADATA_EVENT, row, key, &args));
        }
        row
    }

    fn add_bar(&mut self, row: Row, name: &str, range: TimeRange, args: &Value) {
        let start = self.microseconds(range.start);
        self.add_event(&TraceEvent {
            time: Some(start),
            duration: Some(self.microseconds(range.end).saturating_sub(start)),
            ..TraceEvent::in_row(SLICE_EVENT, row, name, args)
        });
    }

    fn add_plain_bar(&mut self, row: Row, name: &str, range: TimeRange) {
        self.add_bar(row, name, range, &json!({}));
    }

    /// Adds an event without a duration, which viewers draw as a mark.
    fn add_instant(&mut self, row: Row, name: &str, time: Stamp, args: &Value) {
        self.add_event(&TraceEvent {
            time: Some(self.microseconds(time)),
            scope: Some(THREAD_SCOPE),
            ..TraceEvent::in_row(INSTANT_EVENT, row, name, args)
        });
    }

    fn add_event(&mut self, event: &TraceEvent<'_>) {
        serde_json::to_writer(&mut self.json, event).expect("a vector takes any JSON");
        self.json.push(b',');
    }

    fn microseconds(&self, time: Stamp) -> u64 {
        let since_origin = time.since(self.origin).as_micros();
        u64::try_from(since_origin)
            .unwrap_or(u64::MAX)
            .min(MAX_MICROSECONDS)
    }
}

/// The name of a counter. It includes the unit, because the trace format has no field for that.
fn name_with_unit(measure: Measure) -> &'static str {
    match measure {
        Measure::Cpu => "CPU time (µs/s)",
        Measure::Rss => "resident memory (bytes)",
        Measure::WorkingSet => "working set (bytes)",
        Measure::PeakMemory => "peak memory (bytes)",
        Measure::PeerBytes => "peers (bytes/s)",
        Measure::DbSize => "store (bytes)",
        Measure::FsyncP99 => "fsync p99 (µs)",
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use joinder_model::state::fixture::{RunFixture, final_state};

    fn trace_of(fixture: &RunFixture) -> Value {
        let run = final_state(fixture);
        let bytes = render_trace(&run, run.cases().last().expect("a case"));
        serde_json::from_slice(&bytes).expect("JSON")
    }

    fn events(trace: &Value) -> &[Value] {
        trace["traceEvents"].as_array().expect("a list of events")
    }

    fn integer(event: &Value, key: &str) -> u64 {
        event[key]
            .as_u64()
            .unwrap_or_else(|| panic!("{key} is no whole number in {event}"))
    }

    /// Microseconds are read as doubles.
    fn assert_exact_time(event: &Value, key: &str) {
        assert!(integer(event, key) < 1 << 53, "{key} of {event}");
    }

    /// Checks the rules of Chrome's trace format ("Trace Event Format"), because Perfetto silently drops invalid events.
    pub(crate) fn assert_valid(bytes: &[u8]) {
        let trace: Value = serde_json::from_slice(bytes).expect("JSON");
        let mut processes = BTreeSet::new();
        let mut threads = BTreeSet::new();
        let mut named: BTreeSet<(u64, Option<u64>)> = BTreeSet::new();

        for event in events(&trace) {
            let pid = integer(event, "pid");
            assert!(
                event["name"].as_str().is_some_and(|name| !name.is_empty()),
                "{event}"
            );

            match event["ph"].as_str().expect("a phase") {
                "X" => {
                    assert_exact_time(event, "ts");
                    assert_exact_time(event, "dur");
                    threads.insert((pid, integer(event, "tid")));
                }
                "i" => {
                    assert_exact_time(event, "ts");
                    assert!(
                        ["t", "p", "g"].contains(&event["s"].as_str().unwrap_or_default()),
                        "{event}"
                    );
                    threads.insert((pid, integer(event, "tid")));
                }
                "C" => {
                    assert_exact_time(event, "ts");
                    let args = event["args"].as_object().expect("series");
                    assert!(
                        !args.is_empty() && args.values().all(Value::is_number),
                        "{event}"
                    );
                    processes.insert(pid);
                }
                "M" => match event["name"].as_str().unwrap_or_default() {
                    "process_name" | "thread_name" => {
                        assert!(event["args"]["name"].is_string(), "{event}");
                        assert!(
                            named.insert((pid, event["tid"].as_u64())),
                            "named twice: {event}"
                        );
                    }
                    "process_sort_index" | "thread_sort_index" => {
                        assert!(event["args"]["sort_index"].is_number(), "{event}");
                    }
                    other => panic!("metadata {other}"),
                },
                other => panic!("phase {other}"),
            }
        }

        for (pid, tid) in threads {
            assert!(
                named.contains(&(pid, Some(tid))),
                "thread {tid} of process {pid} has no name"
            );
            processes.insert(pid);
        }
        for pid in processes {
            assert!(named.contains(&(pid, None)), "process {pid} has no name");
        }
    }

    #[test]
    fn every_event_follows_the_format() {
        for fixture in [
            RunFixture::passing(),
            RunFixture::failing(),
            RunFixture::stopped(),
            RunFixture::grouped(),
            RunFixture::hostile(),
            RunFixture::matrix(),
        ] {
            let trace = trace_of(&fixture);
            assert!(events(&trace).len() > 3);
            assert_valid(trace.to_string().as_bytes());
        }
    }

    #[test]
    fn the_check_of_the_format_finds_invalid_events() {
        let text = trace_of(&RunFixture::passing()).to_string();
        for (valid, invalid) in [
            (r#""ph":"X""#, r#""ph":"Z""#),
            (r#""dur":"#, r#""duration":"#),
            (r#""thread_name""#, r#""thread""#),
            (r#""pid":10"#, r#""pid":"10""#),
            (r#""s":"t""#, r#""s":"thread""#),
        ] {
            assert!(text.contains(valid), "{valid}");

            let damaged = text.replace(valid, invalid);
            let result = std::panic::catch_unwind(|| assert_valid(damaged.as_bytes()));
            assert!(result.is_err(), "{invalid}");
        }
    }

    #[derive(Debug)]
    struct Slice {
        thread: (u64, u64),
        start: u64,
        end: u64,
    }

    fn slices(trace: &Value) -> Vec<Slice> {
        events(trace)
            .iter()
            .filter(|event| event["ph"] == "X")
            .map(|event| Slice {
                thread: (integer(event, "pid"), integer(event, "tid")),
                start: integer(event, "ts"),
                end: integer(event, "ts") + integer(event, "dur"),
            })
            .collect()
    }

    #[test]
    fn slices_of_a_thread_are_separate_or_nested() {
        for fixture in [
            RunFixture::passing(),
            RunFixture::failing(),
            RunFixture::stopped(),
            RunFixture::grouped(),
            RunFixture::hostile(),
        ] {
            let slices = slices(&trace_of(&fixture));
            for first in &slices {
                for second in slices.iter().filter(|slice| slice.thread == first.thread) {
                    let crosses = first.start < second.start
                        && second.start < first.end
                        && first.end < second.end;
                    assert!(!crosses, "{first:?} and {second:?}");
                }
            }
        }
    }

    #[test]
    fn what_a_node_did_is_under_its_name() {
        let trace = trace_of(&RunFixture::passing());
        let events = events(&trace);
        let process = events
            .iter()
            .find(|event| {
                event["name"] == "process_name" && event["args"]["name"] == "control-plane-2"
            })
            .expect("a process");

        for name in [
            "create",
            "boot",
            "kubeadm join",
            "etcd",
            "announced",
            "started",
            "voter",
        ] {
            let slices = events.iter().filter(|event| {
                event["pid"] == process["pid"] && event["ph"] == "X" && event["name"] == name
            });
            assert_eq!(slices.count(), 1, "{name}");
        }

        let verdicts: Vec<&str> = events
            .iter()
            .filter(|event| event["ph"] == "i")
            .filter_map(|event| event["name"].as_str())
            .collect();
        assert!(verdicts.contains(&"PASS: members"), "{verdicts:?}");
    }
}
