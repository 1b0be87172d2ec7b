//! The fields of `-o json`. Those of 3386907 include all that 65aaddb has.

use joinder_cluster::kubeadm::predict::{Advice, AdviceReason, Answer};
use joinder_model::event::EventRecord;
use joinder_model::state::RunState;
use joinder_report::{
    ClusterSnapshot, ComponentUsage, MemberSnapshot, NodeSnapshot, NodeStatus, SlotSnapshot,
    results_as_json,
};
use serde_json::{Value, json};

use super::mock_engine;
use super::searches::stored_search;
use super::support::{
    EIGHTH, FIFTH, FIRST, FOURTH, Folder, RELEASES, SECOND, SEVENTH, SIXTH, THIRD, lost_fields,
    parse_json,
};

/// Asserts that `today` has all fields of the output that is stored under this name, for each release that has it.
fn assert_keeps_fields(name: &str, today: &Value) {
    let file = format!("json/{name}.json");
    let mut releases = RELEASES.to_vec();
    releases.retain(|release| release.path(&file).exists());
    assert!(!releases.is_empty(), "no release has {file}");

    for release in releases {
        let lost = lost_fields(&parse_json(&release.read(&file)), today);
        assert!(
            lost.is_empty(),
            "{name} has lost {lost:?} of {release:?}: {today:#}"
        );
    }
}

/// Checks `-o json` and `-o yaml` of a command.
fn assert_output_keeps_fields(folder: &Folder, name: &str, arguments: &str, exit_code: i32) {
    let json = folder
        .joinder(&format!("{arguments} -o json"), exit_code)
        .stdout;
    assert_keeps_fields(name, &parse_json(&json));

    let yaml = folder
        .joinder(&format!("{arguments} -o yaml"), exit_code)
        .stdout;
    assert_keeps_fields(name, &serde_saphyr::from_str(&yaml).expect("YAML"));
}

#[test]
fn commands_without_an_engine_keep_their_fields() {
    let folder = FIRST.unpack();
    assert_output_keeps_fields(&folder, "get-runs", "get runs tests/data", 0);
    assert_output_keeps_fields(&folder, "get-workflows", "get workflows", 0);
    assert_output_keeps_fields(&folder, "doctor", "doctor", 4);
    assert_output_keeps_fields(&folder, "qualify-list", "qualify --list", 0);
}

#[test]
fn the_results_of_a_failed_run_keep_their_fields() {
    let folder = Folder::new();
    folder.write(
        "fails.yaml",
        "version: 1\ntasks: [{name: fails, cmd: 'false'}]",
    );

    assert_output_keeps_fields(&folder, "run-failed", "run fails.yaml", 100);
}

/// Verdicts need running nodes, so this replays the events of the run whose results the release has printed.
#[test]
fn the_results_of_a_run_with_a_cluster_keep_their_fields() {
    for release in [FIFTH, SIXTH, SEVENTH, EIGHTH] {
        let mut state = RunState::default();
        for line in release.read("runs/demo.jsonl.gz").lines() {
            let record: EventRecord = serde_json::from_str(line).expect("an event");
            state.apply(&record);
        }
        let released = parse_json(&release.read("json/run.json"));

        let cases = results_as_json(&state);

        assert_eq!(lost_fields(&released["cases"], &cases), [""; 0]);
        assert_eq!(cases[0]["result"], released["cases"][0]["result"]);
    }
}

#[test]
fn the_points_of_a_search_keep_their_fields() {
    assert_output_keeps_fields(
        &stored_search(),
        "explore-list",
        "explore join --find-points",
        0,
    );
}

#[test]
fn explain_keeps_the_fields_and_the_exit_code_of_each_result() {
    let folder = Folder::new();
    for (result, exit_code) in [
        ("proven", 0),
        ("undecided", 102),
        ("unknown-error", 102),
        ("no-failure", 102),
    ] {
        folder.write("join.log", &THIRD.read(&format!("explain/{result}.txt")));

        let printed = parse_json(&folder.joinder("explain join.log -o json", exit_code).stdout);

        assert_eq!(printed["diagnoses"][0]["result"], result);
        assert_keeps_fields(&format!("explain-{result}"), &printed);
    }
}

#[test]
fn a_manual_procedure_keeps_its_fields() {
    let output = Folder::new().joinder("explain orphan-learner -o json", 0);

    assert_keeps_fields("explain-procedure", &parse_json(&output.stdout));
}

#[test]
fn a_cluster_of_a_release_is_listed_with_the_same_fields() {
    for (release, name) in [
        (SECOND, "demo"),
        (THIRD, "demo"),
        (FOURTH, "demo"),
        (FIFTH, "demo"),
        (SIXTH, "demo"),
        (SEVENTH, "old-demo"),
        (EIGHTH, "old-demo"),
    ] {
        let get_nodes = format!("get nodes --name {name}");
        let folder = Folder::new();
        mock_engine::start(&folder, release);

        assert_output_keeps_fields(&folder, "version", "version", 0);
        assert_output_keeps_fields(&folder, "get-clusters", "get clusters", 0);
        assert_output_keeps_fields(&folder, "get-nodes", &get_nodes, 0);
        assert_eq!(
            folder.joinder(&get_nodes, 0).stdout,
            format!("{name}-control-plane-1\n{name}-lb\n")
        );
    }
}

/// `watch` needs running nodes, so this checks the type that it prints. `scripts/verify compatibility` runs the command.
#[test]
fn watch_keeps_its_fields() {
    let member = MemberSnapshot {
        id: "1".into(),
        name: "cp-1".into(),
        learner: false,
        started: true,
        is_leader: true,
        is_answering: true,
        index: Some(1),
        lag: Some(0),
        in_sync: Some(100.0),
        db_size: Some(1),
        version: "3.6.16".into(),
    };
    let component_usage = ["etcd", "kube-apiserver", "kubelet", "node"].map(|component| {
        let usage = ComponentUsage {
            cores: Some(0.5),
            rss: 1,
            working_set: 1,
        };
        (component.to_owned(), usage)
    });
    let node = NodeSnapshot {
        name: "cp-1".into(),
        role: "control-plane".into(),
        state: NodeStatus::Running,
        error: None,
        member: Some(member),
        usage: component_usage.into(),
    };
    let snapshot = ClusterSnapshot {
        time: jiff::Timestamp::UNIX_EPOCH,
        cluster: "demo".into(),
        kubernetes: "v1.36.3".into(),
        voters: 1,
        learners: 1,
        leader: Some("cp-1".into()),
        term: Some(2),
        learner_slot: Some(SlotSnapshot {
            holder: "cp-2".into(),
            started: true,
            observed_ms: 7,
        }),
        alarms: Vec::new(),
        cluster_ids: vec!["1".into()],
        nodes: vec![node],
        members_without_node: Vec::new(),
    };

    let printed = json!(snapshot);

    assert_keeps_fields("watch", &printed);
    // the recorded cluster had no learner
    assert_eq!(
        lost_fields(
            &json!({"holder": "cp-2", "started": true, "seen_ms": 7}),
            &printed["slot"]
        ),
        [""; 0]
    );
}

/// `advise` needs running nodes too, so this checks the type that it prints.
#[test]
fn advise_keeps_its_fields_and_answers() {
    let rule = AdviceReason {
        rule: "quorum",
        answer: Answer::Yes,
        observation: String::new(),
        remedy: None,
        source: String::new(),
    };

    assert_keeps_fields(
        "advise",
        &json!(Advice {
            answer: Answer::Yes,
            findings: vec![rule]
        }),
    );
    assert_eq!(
        json!([Answer::Yes, Answer::No, Answer::CannotTell]),
        json!(["yes", "no", "cannot-tell"])
    );
}
