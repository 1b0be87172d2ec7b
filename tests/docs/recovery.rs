//! The recovery guide restores the backup that its reader names, and no other.

use std::process::Output;

use crate::markdown::blocks;
use crate::stub_machine::StubMachine;

const DATABASE: &str = "var/lib/etcd/member/db";
/// What the guide reads from the manifests of etcd and the API server.
const MANIFEST: &str = "
- --name=cp1
- --data-dir=./var/lib/etcd
- --initial-advertise-peer-urls=https://cp1:2380
- --listen-metrics-urls=http://127.0.0.1:2381
- --secure-port=6444
  path: ./var/lib/etcd
  name: etcd-data
";
/// In the block that each shell begins with.
const DEFINITIONS: &str = "flag() {";
const ETCDUTL: &str = r#"set -e
data=$(cat "$3")
case $2 in
  status) echo "revision of $data" ;;
  restore) mkdir -p "$5/member"; cp "$3" "$5/member/db" ;;
esac"#;

fn control_plane_node() -> StubMachine {
    let node = StubMachine::new();
    for name in ["crictl", "ctr", "curl", "systemctl"] {
        node.stub(&format!("bin/{name}"), "");
    }
    node.stub("run/etcd-image/usr/local/bin/etcdutl", ETCDUTL);

    for name in ["etcd", "kube-apiserver", "kube-controller-manager"] {
        node.write(&format!("etc/kubernetes/manifests/{name}.yaml"), MANIFEST);
    }
    for name in ["ca.crt", "server.crt", "server.key"] {
        node.write(&format!("etc/kubernetes/pki/etcd/{name}"), name);
    }
    node.write(DATABASE, "live");
    node.write("root/etcd-2026-01-02-030405.db", "chosen");
    node.write("root/etcd-snapshot.db", "sorts last");
    node
}

/// Pastes the blocks that have one of `commands` into one shell, with `value` for the placeholder and with paths inside the node's directory.
fn paste_blocks(node: &StubMachine, commands: &[&str], value: &str) -> Output {
    let mut script: String = blocks("docs/guides/recovery.md")
        .into_iter()
        .map(|block| block.text)
        .filter(|text| commands.iter().any(|command| text.contains(command)))
        .collect();
    assert!(!script.is_empty(), "no block has {commands:?}");
    let definitions = blocks("docs/guides/recovery.md")
        .into_iter()
        .find(|block| block.text.contains(DEFINITIONS))
        .expect("the first block");
    script.insert_str(0, &definitions.text);

    for placeholder in ["=FILE", "=DIR", "=ADDRESS", "=PEER"] {
        script = script.replace(placeholder, &format!("={value}"));
    }
    for directory in ["/etc/", "/root/", "/run/", "/var/"] {
        script = script.replace(directory, &format!(".{directory}"));
    }
    node.run(&script, &[])
}

fn assert_cluster_is_untouched(node: &StubMachine) {
    assert_eq!(node.read(DATABASE).as_deref(), Some("live"));
    let manifest = node.read("etc/kubernetes/manifests/etcd.yaml");
    assert_eq!(manifest.as_deref(), Some(MANIFEST));
    assert!(!node.calls().contains("systemctl"), "{}", node.calls());
}

#[test]
fn the_named_backup_is_restored() {
    let node = control_plane_node();

    let output = paste_blocks(
        &node,
        &["snapshot status", "snapshot restore"],
        "/root/etcd-2026-01-02-030405.db",
    );

    assert!(output.status.success(), "{output:?}");
    assert_eq!(node.read(DATABASE).as_deref(), Some("chosen"));
}

#[test]
fn the_revision_is_shown_before_anything_changes() {
    let node = control_plane_node();

    let output = paste_blocks(
        &node,
        &["snapshot status"],
        "/root/etcd-2026-01-02-030405.db",
    );

    assert!(
        output.stdout.ends_with(b"revision of chosen\n"),
        "{output:?}"
    );
    assert_cluster_is_untouched(&node);
}

#[test]
fn nothing_is_restored_unless_a_backup_is_named() {
    for commands in [
        &["snapshot status", "snapshot restore"][..],
        &["snapshot restore"],
    ] {
        let node = control_plane_node();

        let output = paste_blocks(&node, commands, "FILE");

        assert!(!output.status.success(), "{output:?}");
        assert_cluster_is_untouched(&node);
    }
}

#[test]
fn a_failed_backup_does_not_give_an_old_file_todays_date() {
    let node = control_plane_node();
    node.stub("bin/crictl", "exit 1");
    node.write("var/lib/etcd/backup.db", "old");

    let output = paste_blocks(&node, &["snapshot save"], "");

    assert!(!output.status.success(), "{output:?}");
    assert_eq!(node.read("var/lib/etcd/backup.db").as_deref(), Some("old"));
}

#[test]
fn a_missing_manifest_comes_from_the_named_backup() {
    let node = control_plane_node();
    let backups = "etc/kubernetes/tmp/kubeadm-backup-manifests";
    let chosen = format!("{backups}-2026-01-02-03-04-05");
    node.write(&format!("{chosen}/kube-scheduler.yaml"), "chosen");
    node.write(&format!("{chosen}/etcd.yaml"), "not missing");
    node.write(&format!("{backups}-old/kube-scheduler.yaml"), "sorts last");

    paste_blocks(&node, &["[ -e $manifest ]"], &chosen);

    let manifest = node.read("etc/kubernetes/manifests/kube-scheduler.yaml");
    assert_eq!(manifest.as_deref(), Some("chosen"));
    assert_cluster_is_untouched(&node);
}

#[test]
fn without_a_working_crictl_nothing_is_restored_or_renewed() {
    for commands in [
        &["snapshot status", "snapshot restore"][..],
        &["certs renew"],
    ] {
        let node = control_plane_node();
        node.stub("bin/crictl", "exit 127");
        node.stub("bin/kubeadm", "");

        let output = paste_blocks(&node, commands, "/root/etcd-2026-01-02-030405.db");

        assert!(!output.status.success(), "{output:?}");
        assert_cluster_is_untouched(&node);
        assert!(!node.calls().contains("kubeadm"), "{}", node.calls());
    }
}

#[test]
fn the_data_stays_if_the_running_etcd_cannot_be_listed() {
    let node = control_plane_node();
    node.stub("bin/crictl", r#"[ "$1" = info ]"#);

    paste_blocks(
        &node,
        &["snapshot status", "snapshot restore"],
        "/root/etcd-2026-01-02-030405.db",
    );

    assert_eq!(node.read(DATABASE).as_deref(), Some("live"));
}

#[test]
fn a_member_is_selected_by_its_address_even_if_it_never_started() {
    let members = "\
a1b2c3d4e5f60711, started, cp1, https://192.0.2.1:2380, https://192.0.2.1:2379, false
c1b2c3d4e5f60733, started, cp2, https://[2001:db8::2]:2380, https://[2001:db8::2]:2379, false
b1b2c3d4e5f60722, unstarted, , https://192.0.2.13:2380, , true";
    for (address, removed) in [
        ("192.0.2.13", Some("b1b2c3d4e5f60722")),
        ("192.0.2.1", Some("a1b2c3d4e5f60711")),
        ("2001:db8::2", Some("c1b2c3d4e5f60733")),
        ("192.0.2.9", None),
    ] {
        let node = control_plane_node();
        node.stub(
            "bin/crictl",
            &format!("case $* in *'member list') echo '{members}' ;; esac"),
        );
        node.stub("bin/kubectl", "");

        paste_blocks(&node, &["member remove"], address);

        let calls = node.calls();
        let id = calls
            .lines()
            .find_map(|call| call.split_once("member remove "));
        assert_eq!(id.map(|(_, id)| id), removed, "{calls}");
        assert_eq!(calls.contains("delete node"), removed.is_some(), "{calls}");
    }
}

#[test]
fn a_node_is_only_reset_with_evidence_that_its_member_is_gone() {
    let unlisted = "echo peerURLs https://cp2:2380";
    let listed = "echo peerURLs https://cp1:2380";
    let refused = "exit 7";
    let with_leader = "echo etcd_server_has_leader 1";
    let without_leader = "echo etcd_server_has_leader 0";

    for (peer, member_list, metrics, is_reset) in [
        ("cp2", unlisted, refused, true),
        ("cp2", unlisted, without_leader, true),
        ("none", refused, without_leader, true),
        ("cp2", listed, refused, false),
        ("cp2", refused, refused, false),
        ("cp2", "echo Moved", refused, false),
        ("cp2", unlisted, with_leader, false),
        ("none", refused, with_leader, false),
        ("none", refused, "exit 28", false),
        ("none", refused, "true", false),
    ] {
        let node = control_plane_node();
        node.write("etc/kubernetes/pki/ca.key", "key");
        node.stub("bin/crictl", "[ $1 = info ]");
        node.stub("bin/kubeadm", "");
        node.stub("bin/pkill", "exit 1");
        let curl = format!("case $* in */list) {member_list} ;; *) {metrics} ;; esac");
        node.stub("bin/curl", &curl);

        let output = paste_blocks(&node, &["kubeadm reset"], peer);

        let calls = node.calls();
        assert_eq!(
            calls.contains("kubeadm reset"),
            is_reset,
            "{curl}: {output:?}"
        );
        if !is_reset {
            assert_cluster_is_untouched(&node);
        }
    }
}

#[test]
fn a_member_with_several_peer_urls_is_found_in_the_list() {
    let node = control_plane_node();
    let manifest = MANIFEST.replace("https://cp1:2380", "https://[::1]:2380,https://cp1:2380");
    node.write("etc/kubernetes/manifests/etcd.yaml", &manifest);
    let members = r#"{"peerURLs":["https://[::1]:2380","https://cp1:2380"]}"#;
    node.stub("bin/curl", &format!("echo '{members}'"));

    let output = paste_blocks(&node, &["kubeadm reset"], "cp2");

    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("still in the list"), "{stderr}");
}

#[test]
fn etcdctl_runs_in_kubeadms_pod_even_if_another_has_an_etcd() {
    let containers = "\
CONTAINER IMAGE CREATED STATE NAME ATTEMPT POD ID POD NAMESPACE
0a0a0a 77a7a7 2 days ago Running etcd 0 1b1b1b clustermesh-apiserver-5d9c7 kube-system
c0ffee 5f1f52 2 days ago Running etcd 0 81a2f0 etcd-cp1 kube-system";
    let node = control_plane_node();
    node.stub("bin/kubectl", "");
    node.stub(
        "bin/crictl",
        &format!("case $* in ps*-q) echo 0a0a0a; echo c0ffee ;; ps*) echo '{containers}' ;; esac"),
    );

    paste_blocks(&node, &["member list --write-out"], "");

    let calls = node.calls();
    assert!(calls.contains("crictl exec c0ffee etcdctl"), "{calls}");
}
