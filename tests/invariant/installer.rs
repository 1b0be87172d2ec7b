//! What only holds while an installer runs.

use std::fs::File;
use std::io::read_to_string;

use flate2::read::GzDecoder;
use joinder_checks::invariant::{CaseSetup, Invariant, InvariantChecker, Invariants};
use joinder_model::event::{EventRecord, Judgement, Verdict};
use joinder_model::state::RunState;
use serde_json::{Value, json};

/// The verdict of `one-cluster` if the recorded installer runs `kubeadm init` again at its end, and the first member then reports this
/// Raft index.
fn judge_second_init(argv: &[&str], raft_index: u64, is_installer: bool) -> Judgement {
    let file = File::open("tests/data/runs/install-shell.jsonl.gz").expect("opened");
    let text = read_to_string(GzDecoder::new(file)).expect("read");
    let mut events: Vec<Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .take_while(|event: &Value| event["type"] != "task-finished")
        .collect();

    let is_of_first = |event: &&Value| event["node"] == "joinder-control-plane-1";
    let mut of_first = events.iter().filter(is_of_first);
    let mut sample = of_first
        .rfind(|event| event["sample"]["status"].is_object())
        .expect("a sample")
        .clone();
    let mut init = sample.clone();
    init["type"] = json!("kubeadm-started");
    init["argv"] = json!(argv);
    init["pid"] = json!(9999);
    sample["sample"]["status"]["index"] = json!(raft_index);
    events.extend([init, sample]);

    let setup = CaseSetup {
        installer_tasks: is_installer.then_some(1).into_iter().collect(),
        ..CaseSetup::default()
    };
    let mut checker = InvariantChecker::new(&Invariants::default(), setup);
    let mut state = RunState::default();
    for event in events {
        let record: EventRecord = serde_json::from_value(event).expect("an event");
        state.apply(&record);
        checker.apply(&record, &state.cluster);
    }
    let mut verdicts = checker.finish(&state.cluster).into_iter();
    let verdict = verdicts.find(|verdict| verdict.invariant == Invariant::OneCluster);
    verdict.expect("a verdict").judgement
}

#[test]
fn an_installer_that_replaces_its_cluster_violates_one_cluster() {
    for argv in [
        &["kubeadm", "init"][..],
        &["/usr/bin/kubeadm", "--v=5", "init", "--config", "a.yaml"],
    ] {
        let judgement = judge_second_init(argv, 4, true);

        assert_eq!(judgement.verdict, Verdict::Fail, "{argv:?}");
        assert!(judgement.actual.contains("replaced the cluster"));
    }
}

#[test]
fn a_second_init_is_harmless_if_etcd_keeps_its_log_or_the_workflow_runs_it() {
    for (raft_index, is_installer) in [(100_000, true), (4, false)] {
        let judgement = judge_second_init(&["kubeadm", "init"], raft_index, is_installer);

        assert_eq!(judgement.verdict, Verdict::Pass, "{}", judgement.actual);
    }
}

#[test]
fn an_installer_may_finish_after_a_difference_between_nodes_unless_fail_fast_is_set() {
    for (invariant, fail_fast, is_installer_running, stops) in [
        (Invariant::SameFiles, None, true, false),
        (Invariant::SameKubelet, None, true, false),
        (Invariant::SameKubelet, Some(true), true, true),
        (Invariant::SameKubelet, None, false, true),
        (Invariant::DataEqual, None, true, true),
    ] {
        let settings = Invariants {
            fail_fast,
            ..Invariants::default()
        };

        assert_eq!(
            settings.stops_tasks_after(invariant, is_installer_running),
            stops,
            "{invariant:?}, {fail_fast:?}"
        );
    }
}
