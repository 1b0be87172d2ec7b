//! Clusters as users have them: from their own configuration file, and with IPv6.

use std::path::Path;

use crate::assertions::assert_contains;
use crate::cluster::KeptCluster;
use crate::{assert_exit_code, capacity, combined_output, run_workflow, succeeds, trimmed_stdout};

const CONFIG: &str = "tests/data/configs/kubeadm-v1beta4.yaml";
const FOREIGN_HOSTS: [&str; 4] = ["192.0.2.11", "192.0.2.201", "shelf-a", "login.invalid"];
/// All that joinder, kubeadm, the kubelet and etcd write to.
const WRITTEN_FOLDERS: [&str; 6] = [
    "/etc",
    "/kind",
    "/kinder",
    "/var/lib/etcd",
    "/var/lib/kubelet",
    "/var/log",
];
/// `scripts/test --all` builds it for the tests of etcd alone.
const SMALL_IMAGE: &str = "joinder/etcd:v3.6.16";

/// The files with this text, in all nodes. joinder's binary is left out: it has example addresses of its own.
fn files_containing(cluster: &KeptCluster, text: &str) -> String {
    let script = r#"grep -rlsF -D skip "$@" | grep -vx /kind/joinder; true"#;
    let mut command = vec!["sh", "-c", script, "sh", text];
    command.extend(WRITTEN_FOLDERS);

    let output = cluster.exec("all", &command);
    assert_exit_code(&output, 0);
    trimmed_stdout(&output)
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_cluster_from_a_users_file_grows_and_has_none_of_its_addresses() {
    let _room = capacity::reserve(2);
    let cluster = KeptCluster {
        name: "real-config",
    };
    let joinder = |line: &str| {
        let mut args: Vec<&str> = line.split(' ').collect();
        args.extend(["--name", cluster.name]);
        succeeds(&args)
    };

    let created = joinder(&format!(
        "create cluster --fast --kubernetes {} --control-plane-nodes 1 --config {CONFIG}",
        joinder_containers::image::default_versions::kubernetes_minor()
    ));
    assert_contains(&created, "192.0.2.201");
    joinder("scale --control-plane-nodes 2");

    let nodes = combined_output(&cluster.kubectl(&["get", "nodes", "--no-headers"]));
    assert_eq!(nodes.matches(" Ready ").count(), 2, "{nodes}");

    // The replacement is found, so the search does look at the files.
    assert_contains(
        &files_containing(&cluster, "host-1.real-config.test"),
        "kube-apiserver.yaml",
    );
    for host in FOREIGN_HOSTS {
        let files = files_containing(&cluster, host);
        assert!(!files.contains('/'), "{host} is in {files}");
    }

    joinder(&format!("load --nodes cp2 {SMALL_IMAGE}"));
    let images = |node| combined_output(&cluster.exec(node, &["crictl", "images"]));
    assert_contains(&images("cp2"), "joinder/etcd");
    assert!(!images("cp1").contains("joinder/etcd"));
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_flag_of_a_worker_in_a_users_file_reaches_its_kubelet() {
    let _room = capacity::reserve(4);
    let artifacts = tempfile::tempdir().expect("a folder");
    let config = "tests/data/config-mistakes/worker-with-unknown-flag.yaml";

    let output = run_workflow(
        Path::new("join/untimed"),
        "real-worker-flag",
        artifacts.path(),
        &["--fast", "--config", config],
    );

    assert_exit_code(&output, 100);
    assert_contains(&combined_output(&output), "unknown flag: --no-such-flag");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn pods_and_services_work_over_ipv6() {
    let _room = capacity::reserve(1);
    let artifacts = tempfile::tempdir().expect("a folder");

    let output = run_workflow(
        Path::new("cluster/ipv6"),
        "real-ipv6",
        artifacts.path(),
        &["--fast", "--case", "ipFamily=ipv6"],
    );

    assert_exit_code(&output, 0);
}
