//! Faults on real clusters, by files that are shipped: a lost answer, a kubeadm that is killed while its call stands still, and etcd
//! whose log stands still.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use joinder_model::event::{Event, EventRecord, KubeadmCall};

use crate::{assert_exit_code, capacity, leftovers, run_workflow};

/// Runs a shipped workflow, which must pass, and returns the calls of kubeadm to etcd that went through joinder's proxy.
pub(crate) fn proxied_calls_of(cluster: &str, workflow: &str, args: &[&str]) -> Vec<KubeadmCall> {
    let dir = tempfile::tempdir().expect("a folder");
    let output = run_workflow(Path::new(workflow), cluster, dir.path(), args);
    assert_exit_code(&output, 0);

    let events = std::fs::read_to_string(dir.path().join("events.jsonl")).expect("events");
    let mut calls = Vec::new();
    for line in events.lines() {
        if let Ok(record) = serde_json::from_str::<EventRecord>(line)
            && let Event::EtcdCallProxied { call, .. } = record.event
        {
            calls.push(call);
        }
    }
    calls
}

/// The median duration of the calls of this method that no fault has touched.
fn median_duration(calls: &[KubeadmCall], method: &str) -> Duration {
    let mut durations: Vec<Duration> = calls
        .iter()
        .filter(|call| call.method == method && call.disturbance.is_none())
        .map(|call| call.ended.since(call.began))
        .collect();
    durations.sort();
    durations.get(durations.len() / 2).copied().expect("a call")
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_lost_answer_and_a_kubeadm_that_is_killed_between_two_calls() {
    let _room = capacity::reserve(2);
    // In both runs etcd itself has answered the disturbed call with gRPC's status 0, OK.
    let calls = proxied_calls_of(
        "real-lost",
        "workflows/bugs/promote-answer-lost.yaml",
        &["--fast"],
    );
    let disturbed: Vec<&KubeadmCall> = calls
        .iter()
        .filter(|call| call.disturbance.is_some())
        .collect();
    assert_eq!(disturbed.len(), 1, "{disturbed:?}");
    assert_eq!(disturbed[0].method, "MemberPromote");
    assert_eq!(disturbed[0].status_code, Some(0));

    // Only for information: the time of a call through the proxy, including etcd's own.
    let _ = writeln!(
        std::io::stderr(),
        "a MemberList through the proxy takes {:?}",
        median_duration(&calls, "MemberList")
    );

    let calls = proxied_calls_of(
        "real-killed",
        "workflows/bugs/killed-at-boundary.yaml",
        &["--case", "boundary=added", "--fast"],
    );
    let held = calls
        .iter()
        .find(|call| call.disturbance.is_some())
        .expect("the call that was held");
    assert_eq!(held.method, "MemberAdd");
    assert_eq!(held.status_code, Some(0));
}

const FROZEN_CGROUP: &str = r#"
version: 2
vars:
  freeze: |
    set -e
    if [ -d /sys/fs/cgroup/freezer ]; then group=/sys/fs/cgroup/freezer/still; else group=/sys/fs/cgroup/still; fi
    mkdir -p "$group"
    setsid sleep 600 >/dev/null 2>&1 &
    echo $! >"$group/cgroup.procs"
    if [ -e "$group/freezer.state" ]; then echo FROZEN >"$group/freezer.state"; else echo 1 >"$group/cgroup.freeze"; fi
cluster: {controlPlanes: 1}
tasks:
- {name: create, create: {}}
- {name: freeze, exec: {nodes: cp1, script: "{{ .vars.freeze }}"}}
- {name: kill, restart: {nodes: cp1, how: kill}}
- {name: freeze again, exec: {nodes: cp1, script: "{{ .vars.freeze }}"}}
- {name: delete, force: true, delete: {}}
"#;

/// On cgroup v1, a process in a frozen cgroup does not end when its node is killed.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_node_with_a_frozen_group_is_killed_and_removed() {
    let _room = capacity::reserve(1);
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("frozen.yaml");
    std::fs::write(&file, FROZEN_CGROUP).expect("written");

    let output = run_workflow(&file, "real-thaw", &dir.path().join("artifacts"), &[]);

    assert_exit_code(&output, 0);
    assert_eq!(leftovers("real-thaw"), [""; 0]);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_second_of_two_adds_in_one_instant_is_never_answered() {
    let _room = capacity::reserve_all();
    // The workflow's own expectations check the behavior; this test only needs it to pass.
    assert!(
        proxied_calls_of("real-adds", "workflows/bugs/two-adds.yaml", &[]).is_empty(),
        "etcd alone has no kubeadm"
    );
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_power_failure_loses_what_etcd_has_not_synced_and_leaves_no_loop_device() {
    let _room = capacity::reserve(1);
    let dir = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("workflows/breaks/power-off-without-fsync.yaml");

    let output = run_workflow(workflow, "real-power", dir.path(), &["--fast"]);

    assert_exit_code(&output, 100);
    let events = std::fs::read_to_string(dir.path().join("events.jsonl")).expect("events");
    assert!(events.contains("acknowledged writes are gone"));
    for device in std::fs::read_dir("/sys/block").expect("sysfs").flatten() {
        let file = std::fs::read_to_string(device.path().join("loop/backing_file"));
        assert!(!file.unwrap_or_default().contains("joinder-disks"));
    }
}

const DIRECT_IO: &str = r#"
version: 2
cluster: {controlPlanes: 1}
tasks:
- {name: create, create: {}}
- name: check
  exec:
    nodes: cp1
    script: |
      echo "direct: $(cat /sys/dev/block/$(mountpoint --fs-devno /var/lib/etcd)/loop/dio)"
    output: {contains: ["direct: 1"]}
- {name: the node needs disks, fault: {id: full, do: {diskFull: {nodes: cp1}}}}
- {name: heal, heal: full}
"#;

/// With cgroup v2, the cache of a loop device would count as etcd's memory.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_disk_of_a_node_has_no_cache_of_its_own() {
    let _room = capacity::reserve(1);
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("direct.yaml");
    std::fs::write(&file, DIRECT_IO).expect("written");

    let output = run_workflow(&file, "real-direct", &dir.path().join("artifacts"), &[]);

    assert_exit_code(&output, 0);
}
