//! Which of kind's `extraMounts` become copies, and which are refused.

use std::fs::{self, File};
use std::os::unix::net::UnixListener;

use serde_json::{Value, json};

use crate::assertions::assert_contains;
use crate::mock_engine::Machine;

const CREATE: &str = "create cluster --dry-run --config kind.yaml";

/// A machine with the directory `ca`, and a `kind.yaml` with these mounts and kubeadm patches.
fn machine_with(mounts: &Value, patches: &[&str]) -> Machine {
    let machine = Machine::new(json!({}));
    let cluster = json!({
        "kind": "Cluster",
        "apiVersion": "kind.x-k8s.io/v1alpha4",
        "kubeadmConfigPatches": patches,
        "nodes": [{"extraMounts": mounts}],
    });
    machine.write("kind.yaml", &cluster.to_string());
    machine.write("ca/ca.crt", "mine");
    machine
}

fn mount_of_ca(target: &str) -> Value {
    json!([{"hostPath": "./ca", "containerPath": target}])
}

#[track_caller]
fn output_of(machine: &Machine, command_line: &str, expected_code: i32) -> String {
    let args: Vec<&str> = command_line.split(' ').collect();
    let (code, output) = machine.joinder(&args, &[]);
    assert_eq!(code, Some(expected_code), "{output}");
    output
}

#[test]
fn only_a_writable_mount_that_overlaps_the_clusters_data_is_copied() {
    let patches = [
        "{kind: ClusterConfiguration, certificatesDir: /srv/certs, etcd: {local: {dataDir: /data/etcd, extraArgs: {wal-dir: /wal}}}}",
        "{kind: InitConfiguration, nodeRegistration: {kubeletExtraArgs: {root-dir: /srv/kubelet}}}",
    ];
    for (target, is_copied) in [
        ("/etc/kubernetes/pki", true),
        ("/etc/kubernetes/pki/etcd", true),
        ("/etc/kubernetes/admin.conf", true),
        ("/etc", true),
        ("/opt/../var//lib/etcd/", true),
        ("/var/lib/kubelet/pods", true),
        ("/srv/certs", true),
        ("/srv/kubelet/pki", true),
        ("/data", true),
        ("/wal", true),
        ("/data/other", false),
        ("/var/lib/etcd-backup", false),
    ] {
        let output = output_of(&machine_with(&mount_of_ca(target), &patches), CREATE, 0);

        assert_contains(&output, "/ca:/");
        assert_eq!(output.contains(":copy"), is_copied, "{output}");
        assert_eq!(output.contains("a copy"), is_copied, "{output}");
    }

    let read_only =
        json!([{"hostPath": "ca", "containerPath": "/etc/kubernetes/pki", "readOnly": true}]);
    assert_contains(
        &output_of(&machine_with(&read_only, &[]), CREATE, 0),
        "/ca:/etc/kubernetes/pki:ro",
    );
}

#[test]
fn a_run_copies_too_even_if_its_workflow_has_moved_the_directory() {
    let machine = machine_with(&mount_of_ca("/data"), &[]);
    machine.write(
        "a.yaml",
        "version: 2\ncluster: {kubeadm: '{kind: ClusterConfiguration, etcd: {local: {dataDir: /data}}}'}\ntasks: [{name: a, init: {}}]",
    );

    let output = output_of(&machine, "run a.yaml --dry-run --config kind.yaml", 0);

    assert_contains(&output, "/ca:/data:copy");
}

#[test]
fn above_100_mib_only_the_flag_mounts_it() {
    let machine = machine_with(&mount_of_ca("/var/lib/etcd"), &[]);
    let database = File::create(machine.home.path().join("ca/db")).unwrap();
    let room = (100 << 20) - "mine".len() as u64;

    database.set_len(room).unwrap();
    output_of(&machine, CREATE, 0);

    database.set_len(room + 1).unwrap();
    let refusal = output_of(&machine, CREATE, 3);
    assert_contains(&refusal, "larger than 100MiB");

    let (_, advice) = refusal.split_once("--volume ").expect("advice");
    let output = output_of(&machine, &format!("{CREATE} --volume {}", advice.trim()), 0);
    assert!(!output.contains("a copy"), "{output}");
}

#[test]
fn a_copy_is_never_unpacked_into_a_mount() {
    let machine = machine_with(&mount_of_ca("/etc/kubernetes/pki"), &[]);
    fs::create_dir(machine.home.path().join("other")).unwrap();

    for (target, code) in [
        ("/etc/kubernetes", 3),
        ("/etc/kubernetes/pki/ca.crt", 3),
        ("/etc/kubernetes/pki/etcd", 0),
    ] {
        let output = output_of(
            &machine,
            &format!("{CREATE} --volume ./other:{target}"),
            code,
        );

        assert_eq!(output.contains("overlaps the mount"), code == 3, "{output}");
    }
}

#[test]
fn a_socket_cannot_be_copied() {
    let mount = json!([{"hostPath": "a.sock", "containerPath": "/var/lib/kubelet/a.sock"}]);
    let machine = machine_with(&mount, &[]);
    let _socket = UnixListener::bind(machine.home.path().join("a.sock")).unwrap();

    assert_contains(
        &output_of(&machine, CREATE, 3),
        "neither a file nor a directory",
    );
}
