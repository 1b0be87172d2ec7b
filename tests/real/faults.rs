//! Faults on real clusters, by files that are shipped: a lost answer, a kubeadm that is killed while its call stands still, and etcd
//! whose log stands still.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use crate::{combined_output, run_workflow, succeeds};
use joinder::event::{EtcdCall, Event, EventRecord};
use joinder::sys::clock::Stamp;

/// Runs a shipped file, which must pass; kubeadm's calls to etcd.
fn calls_of(file: &str, args: &[&str]) -> Vec<EtcdCall> {
    let dir = tempfile::tempdir().expect("a folder");
    let output = run_workflow(Path::new(file), "real-faults", dir.path(), args);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{file}: {}",
        combined_output(&output)
    );
    let events = std::fs::read_to_string(dir.path().join("events.jsonl")).expect("events");
    let entry = events
        .lines()
        .filter_map(|line| serde_json::from_str::<EventRecord>(line).ok());
    entry
        .filter_map(|entry| {
            if let Event::EtcdCallProxied { call, .. } = entry.event {
                Some(call)
            } else {
                None
            }
        })
        .collect()
}

/// The middle one of the calls of this name that nothing was done to.
fn median(calls: &[EtcdCall], method: &str) -> Duration {
    let mut took: Vec<Duration> = calls
        .iter()
        .filter(|call| call.method == method && call.disturbance.is_none())
        .map(|call| call.ended.since(call.began))
        .collect();
    took.sort();
    took.get(took.len() / 2).copied().expect("a call")
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_lost_answer_and_a_kubeadm_that_is_killed_between_two_calls() {
    let calls = calls_of("workflows/bugs/promote-answer-lost.yaml", &[]);
    let lost: Vec<&EtcdCall> = calls
        .iter()
        .filter(|call| call.disturbance.is_some())
        .collect();
    assert!(
        matches!(lost[..], [call] if call.method == "MemberPromote" && call.status_code == Some(0)),
        "{lost:?}"
    );
    // how long kubeadm waits for what the proxy passes on, etcd's own time in it
    let _ = writeln!(
        std::io::stderr(),
        "a MemberList through the proxy takes {:?}",
        median(&calls, "MemberList")
    );
    let calls = calls_of(
        "workflows/bugs/killed-at-boundary.yaml",
        &["--case", "boundary=added"],
    );
    let held = calls
        .iter()
        .find(|call| call.disturbance.is_some())
        .expect("the call that was held");
    assert_eq!(
        (held.method.as_str(), held.status_code),
        ("MemberAdd", Some(0))
    );
}

/// What is frozen in a node does not end when the node is killed, and the engine would wait for it for minutes.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_node_with_a_frozen_group_is_removed_as_fast_as_any() {
    let dir = tempfile::tempdir().expect("a folder");
    let artifacts = dir.path().display().to_string();
    succeeds(&[
        "create",
        "cluster",
        "--name",
        "real-thaw",
        "--nodes-only",
        "--artifacts",
        &artifacts,
    ]);
    let freeze = r#"set -e
if [ -d /sys/fs/cgroup/freezer ]; then group=/sys/fs/cgroup/freezer/still; else group=/sys/fs/cgroup/still; fi
mkdir "$group"
setsid sleep 600 >/dev/null 2>&1 &
echo $! >"$group/cgroup.procs"
if [ -e "$group/freezer.state" ]; then echo FROZEN >"$group/freezer.state"; else echo 1 >"$group/cgroup.freeze"; fi"#;
    succeeds(&[
        "exec",
        "--name",
        "real-thaw",
        "cp1",
        "--",
        "sh",
        "-c",
        freeze,
    ]);
    let began = Stamp::now();
    succeeds(&["delete", "cluster", "--name", "real-thaw"]);
    let took = Stamp::now().since(began);
    let _ = writeln!(
        std::io::stderr(),
        "the removal of a node with a frozen group took {took:?}"
    );
    assert!(took < Duration::from_secs(25), "{took:?}");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_second_of_two_adds_in_one_instant_is_never_answered() {
    // what is wrong with it, the run itself says
    assert!(
        calls_of("workflows/bugs/two-adds.yaml", &[]).is_empty(),
        "etcd alone has no kubeadm"
    );
}
