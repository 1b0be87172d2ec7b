//! The real tests of a plain `scripts/test`. They need no privileges, work with any node image, and judge no times.

use std::path::Path;

use crate::assertions::assert_contains;
use crate::bystanders::Bystanders;
use crate::cluster::KeptCluster;
use crate::faults::proxied_calls_of;
use crate::{assert_exit_code, capacity, combined_output, leftovers, run_workflow, succeeds};

#[test]
#[ignore = "needs an engine and a node image"]
fn two_control_planes_join_in_parallel() {
    let _room = capacity::reserve(3);
    let artifacts = tempfile::tempdir().expect("a directory");

    let output = run_workflow(
        Path::new("join/first"),
        "real-first",
        artifacts.path(),
        &["--fast", "--verbose"],
    );

    assert_exit_code(&output, 0);
    assert_contains(&combined_output(&output), "voters 3, learners 0, started 3");
    assert_eq!(leftovers("real-first"), [""; 0]);
}

#[test]
#[ignore = "needs an engine and a node image"]
fn one_refused_request_to_the_api_server_ends_a_join() {
    let _room = capacity::reserve(2);
    // The workflow passes only if the fault was triggered, and kubeadm has failed with the proxy's answer.
    let args = ["--case", "resource=secrets", "--fast"];
    let calls_to_etcd = proxied_calls_of(
        "real-secrets",
        "workflows/bugs/join-read-refused.yaml",
        &args,
    );

    assert!(calls_to_etcd.is_empty(), "{calls_to_etcd:?}");
}

/// With cgroup v1, the kubelet creates this directory and that of a pod in it, while it also changes the slice's properties.
#[test]
#[ignore = "needs an engine and a node image"]
fn systemd_keeps_the_cgroup_in_which_the_kubelet_creates_those_of_static_pods() {
    let _room = capacity::reserve(1);
    let cluster = KeptCluster { name: "real-slice" };
    succeeds(&["create", "cluster", "--nodes-only", "--name", cluster.name]);

    cluster.run_script(
        "[ -d /sys/fs/cgroup/devices ] || exit 0
        cgroup=/sys/fs/cgroup/devices/kubepods.slice/kubepods-burstable.slice
        systemctl start kubepods-burstable.slice
        mkdir -p $cgroup
        systemctl set-property --runtime kubepods-burstable.slice CPUWeight=50
        systemctl show --property CPUWeight kubepods-burstable.slice
        ls -d $cgroup",
    );
}

#[test]
#[ignore = "needs an engine and a node image"]
fn cleaning_up_removes_only_what_joinder_has_created() {
    let _room = capacity::reserve(1);
    let cluster = KeptCluster { name: "real-tidy" };
    succeeds(&["create", "cluster", "--nodes-only", "--name", cluster.name]);
    let bystanders = Bystanders::create_next_to(cluster.name);

    succeeds(&["gc"]);
    succeeds(&["delete", "cluster", "--name", cluster.name]);

    assert_eq!(leftovers(cluster.name), [""; 0]);
    assert_eq!(bystanders.count(), [1, 1, 1]);
}
