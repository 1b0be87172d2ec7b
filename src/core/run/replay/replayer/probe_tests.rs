//! What excuses a failed probe, and what excuses a lost quorum.

use serde_json::{Value, json};

use super::record_fixture::{Record, stamp_of};

const ISSUE: &str = "kubernetes/kubeadm#3310";
const REFUSAL: &str = "403 Forbidden (user=kube-apiserver-kubelet-client";

/// A real run, until three control-plane nodes have joined in the task `join`.
fn after_joins() -> Record {
    let mut record = Record::read("join-serial");
    let is_end = |event: &Value| event["type"] == "task-finished" && event["index"] == 2;
    let end = record.0.iter().position(is_end).expect("a join");
    record.0.truncate(end + 1);
    record
}

fn fail_probe(record: &mut Record, invariant: &str, began: &Value, failure: &Value) {
    record.push(1, json!({"type": "probed", "invariant": invariant, "began": began, "result": {"Err": failure}}));
}

#[test]
fn a_bug_that_a_probe_recognises_fails_unless_the_workflow_lists_it() {
    let entry = |issue, minor: &str, error| json!([{"issue": issue, "kubeadm": {minor: format!(">={minor}.0")}, "fails": {"step": "join", "error": error}}]);

    for (known_bad, own_binaries, is_excused) in [
        (json!([]), json!([]), false),
        (entry(ISSUE, "1.36", "Forbidden"), json!([]), true),
        (entry(ISSUE, "1.36", "Forbidden"), json!(["kubeadm"]), false),
        (entry(ISSUE, "1.35", "Forbidden"), json!([]), false),
        (entry(ISSUE, "1.36", "Unauthorized"), json!([]), false),
        (entry("x/y#1", "1.36", "Forbidden"), json!([]), false),
    ] {
        let mut record = after_joins();
        record.0[1]["plan"]["workflow"]["knownBad"] = known_bad.clone();
        record.0[1]["plan"]["replaced"] = own_binaries;
        let began = record.now();
        fail_probe(
            &mut record,
            "pod-logs",
            &began,
            &json!({"known-bug": {"issue": ISSUE, "problems": [REFUSAL]}}),
        );

        let (decision, mut verdicts) = record.decide_with_verdicts();

        let expected = (!is_excused).then_some("pod-logs");
        assert_eq!(
            decision.result.first_failure.as_deref(),
            expected,
            "{known_bad}"
        );
        verdicts.extend(decision.case_verdicts);
        assert!(
            verdicts
                .iter()
                .any(|verdict| verdict.actual.starts_with(ISSUE))
        );
    }
}

/// For 20 s, the machine is overloaded and two of three members are silent. The first `ended_count` of them have no process.
fn lose_quorum_under_overload(record: &mut Record, ended_count: usize) {
    let mut samples = record.voter_samples();
    let nodes: Vec<Value> = samples
        .iter()
        .map(|sample| sample["node"].clone())
        .collect();
    for event in &mut samples[..2] {
        event["sample"]["status"] = Value::Null;
        event["sample"]["members"] = Value::Null;
    }

    let mut usage = record.last("used");
    for second in 0..20_u64 {
        let began = record.now();
        for event in &mut samples {
            event["sample"]["seen"] = record.now();
            record.push(1, event.clone());
        }
        for (index, node) in nodes.iter().enumerate() {
            let components = if index < ended_count {
                &["node"][..]
            } else {
                &["node", "etcd"]
            };
            for component in components {
                usage["node"] = node.clone();
                usage["component"] = json!(component);
                usage["seen"] = record.now();
                usage["usage"]["cpu_us"] = json!(1_000_000_000 + second * 1000);
                record.push(1, usage.clone());
            }
        }
        record.push(1000, json!({"type": "note", "text": "waiting"}));
        record.starve_since(&began);
    }
}

#[test]
fn overload_excuses_no_lost_quorum_at_the_end_if_most_processes_have_ended() {
    for (ended_count, failure) in [(0, None), (1, None), (2, Some("alive-at-end"))] {
        let mut record = after_joins();
        let began = record.now();
        lose_quorum_under_overload(&mut record, ended_count);
        fail_probe(
            &mut record,
            "alive-at-end",
            &began,
            &json!({"broken": ["etcd has no quorum"]}),
        );

        let result = record.judge();

        assert_eq!(result.first_failure.as_deref(), failure, "{ended_count}");
        assert!(failure.is_some() || result.inconclusive);
    }
}

#[test]
fn overload_excuses_no_timeout_of_a_task_if_most_processes_have_ended() {
    for (ended_count, failure) in [(1, None), (2, Some("third"))] {
        let mut record = after_joins();
        record.0[1]["plan"]["workflow"]["tasks"][2] =
            json!({"name": "third", "wait": {"until": "ready"}});
        record.push(
            1,
            json!({"type": "task-started", "index": 3, "name": "third"}),
        );
        let began = stamp_of(&record.last("task-started"));
        lose_quorum_under_overload(&mut record, ended_count);

        let (now, took) = (record.now(), json!({"secs": 20, "nanos": 0}));
        let outcome = json!({"is": "failed", "reason": "timed out"});
        for event in [
            json!({"type": "evidence", "index": 3, "found": "step", "outcome": outcome, "failures": [{"reason": "timed out", "is_timeout": true}],
                   "kubernetes": "v1.36.3", "began": began, "ended": now}),
            json!({"type": "evidence", "index": 3, "found": "window", "only": null, "to": now}),
            json!({"type": "task-finished", "index": 3, "name": "third", "outcome": outcome, "counts": true, "took": took}),
        ] {
            record.push(1, event);
        }

        assert_eq!(
            record.judge().first_failure.as_deref(),
            failure,
            "{ended_count}"
        );
    }
}
