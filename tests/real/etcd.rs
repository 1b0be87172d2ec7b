//! Clusters of only etcd on a real engine: grown, watched, used by other commands, and removed.

use std::path::Path;

use crate::assertions::assert_contains;
use crate::{assert_exit_code, capacity, combined_output, leftovers, run, run_workflow, succeeds};

/// The cluster that is kept.
const NAME: &str = "real-etcd-kept";

/// Times are not checked, because a busy machine is no failure.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn one_member_grows_to_three_by_way_of_learners() {
    let _room = capacity::reserve_all();
    let dir = tempfile::tempdir().expect("a folder");
    let printed = combined_output(&run_workflow(
        Path::new("workflows/etcd/grow.yaml"),
        "real-etcd-grow",
        dir.path(),
        &[],
    ));
    // A time may be inconclusive on a busy machine, so the exit code is not checked.
    assert_contains(&printed, "result       tasks 9 passed");
    assert!(!printed.contains("FAIL "), "{printed}");

    let events = std::fs::read_to_string(dir.path().join("events.jsonl")).expect("kept");
    for fragment in [
        "\"word\":\"published\"",
        "\"moment\":\"promoted\"",
        "\"type\":\"metrics\"",
    ] {
        assert!(events.contains(fragment), "{fragment} is in no event");
    }
}

/// A cluster that stays: other commands find it, and etcd goes on without the joinder that started it.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_cluster_that_is_kept_is_found_and_used_and_removed() {
    let _room = capacity::reserve(1);
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("kept.yaml");
    std::fs::write(&file, "version: 2\ncluster: {etcd: {members: 3}}\ntasks:\n- {name: init, timeout: 2m, init: {}, expect: {members: {voters: 3, started: 3}}}\n")
        .expect("written");
    let output = run_workflow(&file, NAME, dir.path(), &["--retain"]);
    assert_exit_code(&output, 0);

    let members = succeeds(&[
        "exec", "--name", NAME, "first", "--", "etcdctl", "member", "list",
    ]);
    assert_eq!(
        members
            .lines()
            .filter(|line| line.contains(", started, "))
            .count(),
        3,
        "{members}"
    );
    assert!(
        succeeds(&["get", "nodes", "--name", NAME, "-o", "table"])
            .contains("real-etcd-kept-etcd-3")
    );

    let logs = dir.path().join("logs");
    succeeds(&[
        "export",
        "logs",
        "--name",
        NAME,
        logs.to_str().expect("a path"),
    ]);
    let log = std::fs::read_to_string(logs.join("real-etcd-kept-etcd-2/etcd/etcd.log"))
        .expect("etcd's log");
    assert_contains(&log, "ready to serve client requests");

    let kubeconfig = run(&["get", "kubeconfig", "--name", NAME]);
    assert_exit_code(&kubeconfig, 4);
    assert_contains(&combined_output(&kubeconfig), "etcd alone");

    succeeds(&["delete", "cluster", "--name", NAME]);
    assert!(!succeeds(&["get", "clusters"]).contains(NAME));
}

/// Stopped or killed, etcd comes back with its data; a member that left comes back with none.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn members_end_and_come_back() {
    let _room = capacity::reserve(1);
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("back.yaml");
    let workflow = r"
version: 2
cluster: {etcd: {members: 3}}
tasks:
- {name: init, timeout: 2m, init: {}}
- {name: put, member: {put: {entries: 100}}}
- {name: kill, member: {stop: {node: etcd3, how: kill}}}
- {name: back, timeout: 2m, member: {start: {node: etcd3, until: serving}}}
- {name: data, exec: {nodes: etcd3, command: [etcdctl, get, joinder/fill/00000099, --keys-only], output: {contains: [joinder/fill/00000099]}}}
- {name: machine, timeout: 2m, restart: {nodes: etcd2, how: stop}, expect: {members: {voters: 3, started: 3}}}
- {name: gone, timeout: 2m, member: {remove: {node: etcd3, within: 20s}}, expect: {members: {voters: 2}}}
- {name: again, timeout: 2m, member: {add: {node: etcd3, within: 20s}}}
- {name: learns, timeout: 2m, member: {start: {node: etcd3}}}
- {name: votes, timeout: 2m, member: {promote: {node: etcd3, within: 20s}}, expect: {members: {voters: 3, learners: 0, started: 3}}}
- {name: delete, force: true, delete: {}}
";
    std::fs::write(&file, workflow).expect("written");

    let printed = combined_output(&run_workflow(&file, "real-etcd-back", dir.path(), &[]));

    assert_contains(&printed, "result       tasks 11 passed");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn two_jobs_give_one_record_that_is_judged_the_same_again() {
    let _room = capacity::reserve_all();
    let dir = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("tests/data/distributed/etcd.yaml");
    let flags = [
        "--case", "n=1", "--case", "n=7", "--repeat", "2", "--jobs", "2",
    ];

    let output = run_workflow(workflow, "real-jobs", dir.path(), &flags);

    assert_exit_code(&output, 100);
    assert_contains(&combined_output(&output), "2 failed, 2 passed");
    let ledger = std::fs::read_to_string(dir.path().join("rounds.jsonl")).expect("kept");
    assert_eq!(ledger.lines().count(), 4);
    assert_contains(&ledger, r#""neighbours":1"#);
    assert_eq!(
        [leftovers("real-jobs"), leftovers("real-jobs-j2")].concat(),
        [""; 0]
    );

    let report = succeeds(&["report", dir.path().to_str().expect("text")]);
    assert!(!report.contains("warning"), "{report}");
}

/// `DIR` is a directory of this machine. The member's data is saved, and later put back over newer data.
const COPY_OLDER_DATA: &str = r#"
version: 2
cluster: {etcd: {members: 1, nodes: 2}}
load: {off: true}
tasks:
- {name: init, init: {}}
- {name: file in, copy: {from: DIR/note, to: "all:/etc/etcd/renamed"}}
- {name: node to node, copy: {from: "etcd1:/etc/etcd/renamed", to: "etcd2:/var/lib/etcd/"}}
- {name: file out, copy: {from: "etcd2:/var/lib/etcd/renamed", to: DIR/returned}}
- {name: old value, exec: {nodes: etcd1, command: [etcdctl, put, key, old]}}
- {name: stop, member: {stop: {node: etcd1}}}
- {name: save, copy: {from: "etcd1:/var/lib/etcd", to: DIR/saved}}
- {name: start, member: {start: {node: etcd1, until: serving}}}
- {name: new value, exec: {nodes: etcd1, command: [etcdctl, put, key, new]}}
- {name: stop again, member: {stop: {node: etcd1}}}
- {name: put back, copy: {from: DIR/saved/1, to: "etcd1:/var/lib/etcd"}}
- {name: start again, member: {start: {node: etcd1, until: serving}}}
- {name: read, exec: {nodes: etcd1, command: [etcdctl, get, key], output: {contains: [old]}}}
"#;

#[test]
#[ignore = "needs an engine and joinder's images"]
fn files_and_older_data_are_copied_into_nodes_that_have_no_shell() {
    let _room = capacity::reserve(1);
    let dir = tempfile::tempdir().expect("a folder");
    let dir = dir.path();
    std::fs::write(dir.join("note"), "hello").expect("written");
    let file = dir.join("copy.yaml");
    let workflow = COPY_OLDER_DATA.replace("DIR", &dir.to_string_lossy());
    std::fs::write(&file, workflow).expect("written");

    let output = run_workflow(&file, "real-etcd-copy", &dir.join("artifacts"), &[]);

    assert_exit_code(&output, 0);
    let returned = std::fs::read_to_string(dir.join("returned")).expect("copied");
    assert_eq!(returned, "hello");
}

fn run_with_etcd(name: &str, cluster: &str, tasks: &str) -> std::process::Output {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("workflow.yaml");
    let text = format!(
        "{{version: 2, cluster: {{etcd: {cluster}}}, tasks: [{{name: init, init: {{}}}}, {tasks}]}}"
    );
    std::fs::write(&file, text).expect("written");

    run_workflow(&file, name, &dir.path().join("artifacts"), &[])
}

/// In one of the rounds, a removal and the next addition fall into the same second.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_learner_is_added_again_right_after_its_removal() {
    let _room = capacity::reserve(1);
    let rounds = [1, 2, 3].map(|round| {
        format!(
            "{{name: add {round}, member: {{add: {{node: etcd2, within: 20s}}}}}}, \
             {{name: remove {round}, member: {{remove: {{node: etcd2, within: 20s}}}}}}"
        )
    });

    let output = run_with_etcd(
        "real-etcd-again",
        "{members: 1, nodes: 2}",
        &rounds.join(", "),
    );

    assert_exit_code(&output, 0);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_voter_that_a_script_has_added_does_not_excuse_the_lost_quorum() {
    // On a busy machine, `alive-at-end` is inconclusive.
    let _room = capacity::reserve_all();
    let add_voter = "{name: add, exec: {nodes: etcd1, command: [etcdctl, member, add, new, '--peer-urls=https://127.0.0.1:9']}}";

    let output = run_with_etcd("real-etcd-phantom", "{members: 1}", add_voter);

    assert_exit_code(&output, 100);
    assert_contains(&combined_output(&output), "FAIL alive-at-end");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn stopping_the_last_member_hides_no_lost_writes() {
    let _room = capacity::reserve(1);
    let tasks = "{name: write, wait: {time: 3s}}, \
                 {name: loss, exec: {nodes: etcd1, command: [etcdctl, del, --prefix, joinder/]}}, \
                 {name: stop, member: {stop: {node: etcd1}}}";

    let output = run_with_etcd("real-etcd-loss", "{members: 1}", tasks);

    assert_exit_code(&output, 100);
    assert_contains(&combined_output(&output), "FAIL damage-lost-writes");
}
