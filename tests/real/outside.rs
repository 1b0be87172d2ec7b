//! A cluster changes neither the user's files nor the kernel's settings, and does not outlast its terminal.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};

use joinder_containers::image::default_versions::kubernetes_minor;
use serde_json::json;

use crate::cluster::KeptCluster;
use crate::terminal::Terminal;
use crate::{assert_exit_code, capacity, joinder, leftovers, run, succeeds};

/// Those that a kubelet sets, below `/proc/sys`.
const KERNEL_SETTINGS: &str = "kernel/panic kernel/panic_on_oops vm/overcommit_memory vm/panic_on_oom kernel/keys/root_maxkeys kernel/keys/root_maxbytes";

fn create(cluster: &KeptCluster, flags: &[&str]) {
    let version = kubernetes_minor();
    let args = [
        "create",
        "cluster",
        "--fast",
        "--kubernetes",
        version,
        "--name",
        cluster.name,
    ];
    succeeds(&[&args, flags].concat());
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_reset_leaves_the_mounts_of_a_users_file_whole() {
    let _room = capacity::reserve(2);
    let cluster = KeptCluster {
        name: "real-mounts",
    };
    let dir = tempfile::tempdir().expect("a folder");
    let path = |name: &str| dir.path().join(name);
    let files = ["ca/notes", "data/notes", "config.json"];
    for file in files {
        fs::create_dir_all(path(file).parent().unwrap()).unwrap();
        fs::write(path(file), "{}").unwrap();
        fs::set_permissions(path(file), Permissions::from_mode(0o640)).unwrap();
    }
    symlink("notes", path("ca/link")).unwrap();
    symlink("ca", path("link-to-ca")).unwrap();
    let config = json!({
        "kind": "Cluster",
        "apiVersion": "kind.x-k8s.io/v1alpha4",
        "kubeadmConfigPatches": ["{kind: ClusterConfiguration, etcd: {local: {dataDir: /srv/etcd/data}}}"],
        "nodes": [{"extraMounts": [
            {"hostPath": path("link-to-ca"), "containerPath": "/etc/kubernetes/pki"},
            {"hostPath": path("data"), "containerPath": "/srv/etcd"},
            {"hostPath": path("config.json"), "containerPath": "/var/lib/kubelet/config.json"},
        ]}],
    });
    fs::write(path("kind.yaml"), config.to_string()).unwrap();

    let config_file = path("kind.yaml").display().to_string();
    create(&cluster, &["--config", &config_file, "--worker-nodes", "1"]);
    let copies = cluster.run_script(
        "cd /etc/kubernetes/pki; readlink link; stat -c '%a %U %s' notes /srv/etcd/notes /var/lib/kubelet/config.json",
    );
    assert_eq!(copies, format!("notes\n{}", "640 root 2\n".repeat(3)));
    let on_added_node = cluster.exec("worker1", &["test", "-s", "/var/lib/kubelet/config.json"]);
    assert_exit_code(&on_added_node, 0);

    cluster.run_script("kubeadm reset --force; test ! -e /etc/kubernetes/pki/notes; test ! -e /var/lib/kubelet/config.json");

    for file in files {
        assert_eq!(fs::read_to_string(path(file)).unwrap(), "{}");
    }
    let entry_counts = ["ca", "data"].map(|name| fs::read_dir(path(name)).unwrap().count());
    assert_eq!(entry_counts, [2, 1]);
}

/// It only reads, so that a failure changes nothing on this machine.
fn assert_kernel_settings_are_files(cluster: &KeptCluster) {
    let script = format!("cd /proc/sys; stat --file-system --format %T {KERNEL_SETTINGS}");
    assert_eq!(cluster.run_script(&script), "tmpfs\n".repeat(6));

    // This is what runc does for a pod with `hostUsers: false`.
    cluster.run_script("unshare --user --map-root-user --pid --fork --mount-proc true");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_kubelet_cannot_reach_the_kernels_settings_even_after_a_restart_and_a_fork() {
    let _room = capacity::reserve(1);
    let cluster = KeptCluster {
        name: "real-sysctl",
    };
    let dir = tempfile::tempdir().expect("a folder");
    let saved_dir = dir.path().join("saved").display().to_string();

    create(&cluster, &["--control-plane-nodes", "1"]);
    assert_kernel_settings_are_files(&cluster);

    // This restarts the node.
    succeeds(&["save", "--name", cluster.name, &saved_dir]);
    assert_kernel_settings_are_files(&cluster);

    assert_exit_code(&run(&["delete", "cluster", "--name", cluster.name]), 0);
    succeeds(&["fork", &saved_dir]);
    assert_kernel_settings_are_files(&cluster);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_closed_terminal_leaves_nothing() {
    let _room = capacity::reserve(1);
    let cluster = KeptCluster {
        name: "real-terminal",
    };

    for (script, awaited_text) in [("sleep 600", "▶ work"), ("exit 7", "press Enter")] {
        let dir = tempfile::tempdir().expect("a folder");
        let tasks = json!([
            {"name": "create", "create": {}},
            {"name": "work", "exec": {"nodes": "cp1", "script": script}},
            {"name": "tidy", "force": true, "cmd": "touch", "args": ["tidied"]},
        ]);
        fs::write(
            dir.path().join("a.yaml"),
            json!({"version": 2, "tasks": tasks}).to_string(),
        )
        .unwrap();
        let mut command = joinder(&[
            "run",
            "a.yaml",
            "--pause-on-failure",
            "--name",
            cluster.name,
            "--artifacts",
            "out",
        ]);
        let inherited = std::env::vars()
            .filter(|(name, _)| ["HOME", "PATH", "DOCKER_HOST"].contains(&name.as_str()));
        let mut terminal = Terminal::start(command.envs(inherited).current_dir(dir.path()));

        terminal.read_until(awaited_text);
        assert_ne!(leftovers(cluster.name), [""; 0]);

        assert_eq!(terminal.close(), Some(143), "{script}");
        assert_eq!(leftovers(cluster.name), [""; 0]);
        assert!(dir.path().join("tidied").exists() && dir.path().join("out/report.html").exists());
    }
}
