//! The blocks that `joinder explain` prints check the node and the cluster when they are pasted, and lose nothing.

use std::process::{Command, Output};

use crate::stub_machine::StubMachine;

const DATA: &str = "var/lib/etcd/member/snap/db";
const KEY: &str = "etc/kubernetes/pki/ca.key";
const MANIFEST: &str = "etc/kubernetes/manifests/etcd.yaml";
const KUBELET_CERTIFICATE: &str = "var/lib/kubelet/pki/kubelet-client-current.pem";
const KUBELET_KUBECONFIG: &str = "etc/kubernetes/kubelet.conf";
const STILL_OPEN: &str = "the shell is still open";

const VOTERS: &str =
    "a1a1a1a1, started, cp1, https://192.0.2.11:2380, https://192.0.2.11:2379, false
a2a2a2a2, started, cp2, https://192.0.2.12:2380, https://192.0.2.12:2379, false\n";
const LEARNER: &str = "a3a3a3a3, unstarted, , https://192.0.2.13:2380, , true\n";
const PROMOTED: &str =
    "a3a3a3a3, started, cp3, https://192.0.2.13:2380, https://192.0.2.13:2379, false\n";
const FIRST_IS_HEALTHY: &str = "https://192.0.2.11:2379 is healthy: took = 1ms\n";
const SECOND_IS_HEALTHY: &str = "https://192.0.2.12:2379 is healthy: took = 1ms\n";
const THIRD_IS_HEALTHY: &str = "https://192.0.2.13:2379 is healthy: took = 1ms\n";

/// Also stands in for etcdctl. Like one that has `ETCDCTL_ENDPOINTS`, it refuses the flag.
const KUBECTL: &str = "case $* in
  *'member list') cat members ;;
  *'endpoint health'*) cat health ;;
  *--endpoints*) echo 'conflicting environment variable is shadowed by corresponding command-line flag' >&2; exit 1 ;;
  *'endpoint status --cluster') cat status; exit 1 ;;
  *'get node'*) [ ! -e nodes ] || cat nodes ;;
  delete*) rm nodes ;;
esac";

/// Like one under `AppArmor`, it only reads a key in root's home directory.
const CURL: &str = r#"while [ "$1" != --key ]; do shift; done
case $2 in ./root/*) [ -s "$2" ] && echo peerURLs $(cat members) ;; *) exit 58 ;; esac"#;
const REFUSED: &str = "echo 'The connection to the server 192.0.2.10:6443 was refused' >&2; exit 1";
const NO_BACKEND: &str = "echo 'error: client rate limiter Wait returned an error: context deadline exceeded - error from a previous attempt: EOF' >&2; exit 1";

/// The blocks in the answer for these inputs in `tests/data/explain`, or for a topic.
pub(crate) fn printed_blocks(arguments: &[&str]) -> Vec<String> {
    let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
        .arg("explain")
        .args(arguments)
        .current_dir("tests/data/explain")
        .env("JOINDER_TEST_CLOCK", "2026-12-27T20:30:00Z")
        .output()
        .expect("joinder starts");
    let text = String::from_utf8_lossy(&output.stdout);
    let lines: Vec<&str> = text.lines().map(str::trim).collect();

    let blocks = lines.split(|line| *line == "(").skip(1);
    blocks
        .map(|rest| {
            let body = rest
                .split(|line| *line == ")")
                .next()
                .expect("a first part");
            format!("(\n{}\n)", body.join("\n"))
        })
        .collect()
}

/// cp3 as its facts show it: half joined with a learner, next to two healthy voters.
fn half_joined_node() -> StubMachine {
    let node = StubMachine::new();
    for name in ["kubeadm", "systemctl", "pkill", "flock"] {
        node.stub(&format!("bin/{name}"), "");
    }
    node.stub("bin/kubectl", KUBECTL);
    node.stub("bin/etcdctl", KUBECTL);
    node.stub("bin/curl", CURL);
    node.stub("bin/id", "echo 0");
    node.stub("bin/uname", "echo cp3");

    node.write("members", &[VOTERS, LEARNER].concat());
    node.write("health", &[FIRST_IS_HEALTHY, SECOND_IS_HEALTHY].concat());
    node.write(DATA, "data");
    node.write(KEY, "key");
    for name in ["ca.crt", "healthcheck-client.crt", "healthcheck-client.key"] {
        node.write(&format!("etc/kubernetes/pki/etcd/{name}"), name);
    }
    node.write(
        MANIFEST,
        "- --initial-advertise-peer-urls=https://192.0.2.13:2380\n  path: ./var/lib/etcd\n  name: etcd-data\n",
    );
    node.write("proc/1/comm", "systemd\n");
    node.write("root/.profile", "");
    node
}

fn paste(node: &StubMachine, block: &str) -> Output {
    let mut script = format!("{block}\necho {STILL_OPEN}");
    for directory in ["/etc/", "/root/", "/var/", "/proc/"] {
        script = script.replace(directory, &format!(".{directory}"));
    }
    node.run(&script, &[])
}

fn assert_stops(node: &StubMachine, block: &str, reason: &str) {
    let output = paste(node, block);

    let (stdout, stderr) = (&output.stdout, &output.stderr);
    assert!(
        String::from_utf8_lossy(stderr).contains(reason),
        "{reason}: {output:?}"
    );
    assert!(String::from_utf8_lossy(stdout).contains(STILL_OPEN));
    for change in ["member remove", "delete", "reset", "systemctl", "pkill"] {
        assert!(!node.calls().contains(change), "{reason}: {}", node.calls());
    }
    assert_eq!(node.read(DATA).as_deref(), Some("data"));
}

fn assert_resets_with_a_copy(node: &StubMachine, block: &str) {
    let output = paste(node, block);

    let last_call = node.calls().lines().last().map(str::to_owned);
    assert!(
        last_call.is_some_and(|call| call.starts_with("kubeadm reset")),
        "{output:?}"
    );
    let copies = paste(
        node,
        "cat /root/before-reset-*/member/snap/db /root/before-reset-*/kubernetes/pki/ca.key",
    );
    assert!(copies.stdout.starts_with(b"datakey"), "{copies:?}");
}

fn clean_up_of_learner() -> String {
    printed_blocks(&["other-host-succeeded.json"]).remove(0)
}

#[test]
fn the_learner_is_removed_and_its_data_is_kept() {
    let node = half_joined_node();

    assert_resets_with_a_copy(&node, &clean_up_of_learner());

    assert!(node.calls().contains("member remove a3a3a3a3"));
}

#[test]
fn advice_that_has_become_wrong_changes_nothing() {
    let promoted = [VOTERS, PROMOTED].concat();
    let joined_again = [VOTERS, &LEARNER.replace("a3", "b4")].concat();
    let one_is_down = [FIRST_IS_HEALTHY, THIRD_IS_HEALTHY].concat();

    for (file, contents, reason) in [
        ("members", promoted.as_str(), "was promoted or removed"),
        ("members", &joined_again, "no learner a3a3a3a3"),
        ("health", &one_is_down, "too few of the other voters"),
        ("health", "", "too few of the other voters"),
        (KUBELET_CERTIFICATE, "", "admitted this node meanwhile"),
        ("proc/12/comm", "kubeadm\n", "kubeadm still runs"),
    ] {
        let node = half_joined_node();
        node.write(file, contents);

        assert_stops(&node, &clean_up_of_learner(), reason);
    }
}

#[test]
fn a_block_for_the_failed_node_does_not_run_on_another() {
    let node = half_joined_node();
    node.stub("bin/uname", "echo cp1");

    assert_stops(&node, &clean_up_of_learner(), "this is not cp3");
}

#[test]
fn a_block_does_not_run_for_a_user_who_cannot_see_all_files() {
    let node = half_joined_node();
    node.stub("bin/id", "echo 1000");

    assert_stops(&node, &clean_up_of_learner(), "run this as root");
}

#[test]
fn common_aliases_do_not_turn_the_checks_off() {
    let node = half_joined_node();
    node.write("members", &[VOTERS, PROMOTED].concat());
    let aliases =
        "shopt -s expand_aliases\nalias etcdctl='etcdctl -w table' stop='echo' rm='rm -i'";

    let block = format!("{aliases}\n{}", clean_up_of_learner());

    assert_stops(&node, &block, "was promoted or removed");
}

#[test]
fn a_manual_reset_needs_evidence_that_an_admitted_node_is_not_in_use() {
    let blocks = printed_blocks(&["clean-up"]);
    let [.., after_join, after_init] = &blocks[..] else {
        panic!("{blocks:?}");
    };

    for (kubectl, join_reason, init_reason) in [
        ("echo cp3 Ready", "is a Ready Node", "has a Ready Node"),
        ("exit 1", "does not respond", "cannot be asked"),
    ] {
        let node = half_joined_node();
        node.write(KUBELET_CERTIFICATE, "");
        node.write(KUBELET_KUBECONFIG, KUBELET_CERTIFICATE);
        node.stub("bin/kubectl", kubectl);

        assert_stops(&node, after_join, join_reason);
        assert_stops(&node, after_init, init_reason);
    }

    let node = half_joined_node();
    node.write(MANIFEST, "- --initial-cluster-state=existing\n");
    assert_stops(&node, after_init, "has joined the etcd of other nodes");
}

/// The kubelet runs, so it has stored the certificate that kubeadm has signed. The API server has never started.
fn node_after_failed_init() -> StubMachine {
    let node = half_joined_node();
    node.stub("bin/uname", "echo cp1");
    node.stub("bin/kubectl", REFUSED);
    node.write("etc/kubernetes/admin.conf", "");
    node.write(KUBELET_CERTIFICATE, "");
    node.write("var/lib/kubelet/pods/3c8dc1d7a0b54e0f/etc-hosts", "");
    node
}

#[test]
fn a_failed_init_is_undone_unless_its_cluster_has_started() {
    let inputs = [
        "failed-init-called-joined.json",
        "failed-init-called-joined.txt",
    ];
    let planned = printed_blocks(&inputs).remove(0);
    let manual = printed_blocks(&["clean-up"]).pop().expect("a block");
    for block in [&planned, &manual] {
        for kubectl in [REFUSED, NO_BACKEND] {
            let node = node_after_failed_init();
            node.stub("bin/kubectl", kubectl);
            assert_resets_with_a_copy(&node, block);
        }
    }

    let serving = node_after_failed_init();
    serving.stub("bin/kubectl", "echo cp1 NotReady");
    let with_pod = node_after_failed_init();
    with_pod.write("var/lib/kubelet/pods/3c8dc1d7-a0b5-4e0f/etc-hosts", "");
    let finished = node_after_failed_init();
    finished.write(KUBELET_KUBECONFIG, KUBELET_CERTIFICATE);
    let without_kubectl = node_after_failed_init();
    without_kubectl.stub("bin/kubectl", "exit 127");
    for (node, reason) in [
        (serving, "the cluster has started meanwhile"),
        (with_pod, "the cluster has run pods"),
        (finished, "the cluster has started"),
        (without_kubectl, "kubectl does not work"),
    ] {
        assert_stops(&node, &planned, reason);
    }
}

#[test]
fn data_that_an_etcd_still_uses_is_not_moved() {
    let node = half_joined_node();
    node.stub("bin/flock", "exit 1");

    paste(&node, &clean_up_of_learner());

    assert_eq!(node.read(DATA).as_deref(), Some("data"));
    assert!(!node.calls().contains("kubeadm reset"));
}

#[test]
fn the_reset_waits_for_the_block_on_the_other_machine() {
    let planned = printed_blocks(&["facts-cp3-without-endpoint.json"]).remove(1);
    let manual = printed_blocks(&["clean-up"]).remove(2);

    for reset in [planned, manual.replace("ADDRESS", "192.0.2.13")] {
        let node = half_joined_node();
        assert_stops(&node, &reset, "etcd has a member at 192.0.2.13");

        for curl in ["exit 7", "echo '<html>Moved</html>'"] {
            node.stub("bin/curl", curl);
            assert_stops(&node, &reset, "cannot be read");
        }
        let copies_for_curl = node.run("ls root | grep -c etcd-client", &[]);
        assert_eq!(copies_for_curl.stdout, b"0\n");

        node.stub("bin/curl", CURL);
        node.write("members", VOTERS);
        assert_resets_with_a_copy(&node, &reset);
    }
    assert_stops(&half_joined_node(), &manual, "ADDRESS is not the address");
}

#[test]
fn a_ready_node_is_drained_first_and_a_failed_drain_ends_the_block() {
    let block =
        printed_blocks(&["ready-worker-is-reset.json", "ready-worker-is-reset.txt"]).remove(0);
    for drain_succeeds in [true, false] {
        let node = half_joined_node();
        node.stub("bin/uname", "echo w2");
        node.write("members", VOTERS);
        node.write("nodes", "w2 Ready <none> 3d v1.36.3\n");
        paste(&node, &format!("rm /{MANIFEST}"));
        if !drain_succeeds {
            node.stub(
                "bin/kubectl",
                &format!("[ $1 != drain ] || exit 1\n{KUBECTL}"),
            );
        }

        paste(&node, &block);

        let calls = node.calls();
        let (before, after) = calls.split_once("kubectl drain w2").expect("a drain");
        assert!(!before.contains("delete"), "{calls}");
        assert_eq!(after.contains("delete node w2"), drain_succeeds, "{calls}");
        assert_eq!(after.contains("kubeadm reset"), drain_succeeds, "{calls}");
    }
}

#[test]
fn a_voter_is_only_removed_if_the_call_that_it_misses_reaches_others() {
    let block = printed_blocks(&["member-down"])[0].replace("VOTER", "a3a3a3a3");
    let node = half_joined_node();
    node.write("members", &[VOTERS, PROMOTED].concat());
    let other = "https://192.0.2.11:2379, a1a1a1a1, 3.6.8, 20 kB, true\n";
    let own = "https://192.0.2.13:2379, a3a3a3a3, 3.6.8, 20 kB, false\n";
    let missed = "Failed to get the status of endpoint https://192.0.2.13:2379 (context deadline exceeded)\n";
    let certificate = "transport: authentication handshake failed: certificate has expired\n";

    for (status, reason) in [
        (&[other, own][..], "a3a3a3a3 responds"),
        (&[certificate, missed, other], "wrong certificate"),
        (&[missed], "no member reports its status"),
        (&[], "no member reports its status"),
        (&[other], "is not known to be silent"),
    ] {
        node.write("status", &status.concat());
        assert_stops(&node, &block, reason);
    }

    node.write("status", &[missed, other].concat());
    paste(&node, &block);
    assert!(node.calls().contains("member remove a3a3a3a3"));
}
