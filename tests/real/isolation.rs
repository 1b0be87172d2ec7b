//! Which packets leave a cluster's network. A rule of the host counts and rejects them, so none leaves the machine.

use std::io::{Read, Write};
use std::net::{SocketAddrV6, TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::assertions::assert_contains;
use crate::cluster::KeptCluster;
use crate::kinder::assert_pause_ends_when_it_is_asked_for_its_version;
use crate::{assert_exit_code, capacity, combined_output, joinder, succeeds, trimmed_stdout};

const NODE_SUBNET: &str = "10.213.201.0/24";
const GATEWAY: &str = "10.213.201.1";
const LINK_LOCAL: &str = "fe80::213";
/// These are all reserved for tests and documentation.
const POD_SUBNET: &str = "198.18.0.0/16";
const SERVICE_SUBNET: &str = "198.19.0.0/16";
const OUTSIDE: &str = "203.0.113.1";
const UNUSED_POD_AND_SERVICE: [&str; 2] = ["198.18.200.9", "198.19.200.9"];
const OUTSIDE_INTERFACE: &str = "joinder-outside";
const RULE_COMMENT: &str = "joinder-isolation-test";

const ONE_NODE: &str = "version: 2
cluster:
tasks: [{name: init, init: {}, expect: {nodes: {ready: 1}}}]";

/// Held by the test that uses these subnets.
static SUBNETS: Mutex<()> = Mutex::new(());

/// Rejects what the host would forward from the test's nodes and pods to anywhere else, until it is dropped.
/// It also routes `OUTSIDE` to a bridge without ports, because real networks sometimes use the reserved addresses.
struct HostGuard;

impl HostGuard {
    fn install() -> Self {
        run_on_host(&format!("ip link add {OUTSIDE_INTERFACE} up type bridge"));
        run_on_host(&format!("ip route add {OUTSIDE} dev {OUTSIDE_INTERFACE}"));
        Self::change_rules("--insert");
        Self
    }

    fn change_rules(action: &str) {
        run_on_host(&format!(
            "iptables {action} DOCKER-USER -s {NODE_SUBNET},{POD_SUBNET} -i br-+ ! -o br-+ -m comment --comment {RULE_COMMENT} -j REJECT"
        ));
    }
}

impl Drop for HostGuard {
    fn drop(&mut self) {
        Self::change_rules("--delete");
        run_on_host(&format!("ip link delete {OUTSIDE_INTERFACE}"));
    }
}

fn run_on_host(command: &str) -> String {
    let (program, args) = command.split_once(' ').expect("arguments");
    let output = Command::new(program)
        .args(args.split(' '))
        .output()
        .expect(program);
    assert_exit_code(&output, 0);
    trimmed_stdout(&output)
}

fn count_escaped_packets() -> u64 {
    run_on_host("iptables --list DOCKER-USER --verbose --numeric --exact")
        .lines()
        .filter(|rule| rule.contains(RULE_COMMENT))
        .filter_map(|rule| rule.split_whitespace().next())
        .map(|packets| packets.parse::<u64>().expect("a count"))
        .sum()
}

/// Runs a workflow in these subnets, which must pass, and keeps its cluster. DNS works when this returns.
fn start_cluster(name: &'static str, workflow: &str, flags: &[&str]) -> KeptCluster {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("isolation.yaml");
    let subnets = format!(
        "
cluster:
  subnet: {NODE_SUBNET}
  kubeadm: '{{kind: ClusterConfiguration, networking: {{podSubnet: {POD_SUBNET}, serviceSubnet: {SERVICE_SUBNET}}}}}'
"
    );
    let workflow = workflow.replace("\ncluster:\n", &subnets);
    assert_contains(&workflow, NODE_SUBNET);
    std::fs::write(&file, workflow).expect("written");

    let cluster = KeptCluster { name };
    let output = joinder(&["run", "--fast", "--retain", "--name", name])
        .args(flags)
        .arg("--artifacts")
        .args([folder.path().join("artifacts"), file])
        .env_remove("JOINDER_OFFLINE")
        .output()
        .expect("joinder starts");
    assert_exit_code(&output, 0);
    cluster
}

/// Sends a datagram and opens a connection, from the node and from a pod. Returns how many of the two connections were accepted.
fn send_from_node_and_pod(cluster: &KeptCluster, address: &str, port: u16) -> usize {
    let script = format!(
        r"for pid in 1 $(pgrep -o -x coredns); do
            nsenter --net --target $pid timeout 1 bash -c '
              echo sending; echo >/dev/udp/{address}/{port}; : >/dev/tcp/{address}/{port} && echo accepted' || true
          done"
    );
    let output = cluster.run_script(&script);
    assert_eq!(output.matches("sending").count(), 2, "{output}");
    output.matches("accepted").count()
}

fn count_connections_to_host(cluster: &KeptCluster) -> usize {
    let listener = TcpListener::bind((GATEWAY, 0)).expect("the host has the gateway's address");
    let port = listener.local_addr().expect("an address").port();
    send_from_node_and_pod(cluster, GATEWAY, port)
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn traffic_to_pods_and_services_never_leaves_but_other_traffic_does() {
    let _subnets = SUBNETS.lock().unwrap_or_else(PoisonError::into_inner);
    let _room = capacity::reserve(1);
    let _guard = HostGuard::install();
    let cluster = start_cluster("real-online", ONE_NODE, &["--online"]);
    // The engine's resolver may have passed on queries, which an online node is allowed to make.
    let escaped_at_start = count_escaped_packets();

    for address in UNUSED_POD_AND_SERVICE {
        send_from_node_and_pod(&cluster, address, 443);
    }
    assert_eq!(count_escaped_packets(), escaped_at_start);

    send_from_node_and_pod(&cluster, OUTSIDE, 443);
    assert!(count_escaped_packets() >= escaped_at_start + 4);
    assert_eq!(count_connections_to_host(&cluster), 2);
}

/// The checks that any healthy cluster is good for share this one. Its workflow has those of `joinder explain --live`.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_healthy_offline_cluster_gets_no_cause_lets_nothing_out_and_serves_the_host() {
    let _subnets = SUBNETS.lock().unwrap_or_else(PoisonError::into_inner);
    let _room = capacity::reserve(1);
    let _guard = HostGuard::install();
    let workflow = std::fs::read_to_string("workflows/repairs/healthy.yaml").expect("read");
    let cluster = start_cluster("real-offline", &workflow, &[]);
    // CoreDNS must run on the node from which packets are sent.
    cluster.run_script(
        "kubectl wait --for=condition=Ready nodes --all --timeout=2m
        kubectl cordon real-offline-worker-1
        kubectl -n kube-system delete pods -l k8s-app=kube-dns --field-selector spec.nodeName=real-offline-worker-1
        kubectl -n kube-system rollout status deployment/coredns --timeout=2m",
    );

    send_from_node_and_pod(&cluster, OUTSIDE, 443);
    assert_eq!(count_connections_to_host(&cluster), 0);
    assert_queries_for_outside_names_stay_in_the_node(&cluster);
    assert_published_port_responds(&cluster);
    assert_pause_ends_when_it_is_asked_for_its_version(cluster.name);

    assert_eq!(count_escaped_packets(), 0);
}

/// The engine's resolver can send queries from the host, where the guard would not count them.
fn assert_queries_for_outside_names_stay_in_the_node(cluster: &KeptCluster) {
    cluster.run_script("iptables --insert INPUT -d 127.0.0.1 -p udp --dport 53");

    // 2 means that the name is unknown, and 124 that nothing has answered.
    let lookup = cluster.exec(
        "cp1",
        &["timeout", "4", "getent", "hosts", "outside.example"],
    );

    assert_exit_code(&lookup, 2);
    let rule = cluster.run_script("iptables-save --counters | grep 'INPUT -d 127.0.0.1/32'");
    assert!(!rule.starts_with("[0:"), "{rule}");
    cluster.run_script(&format!(
        "getent hosts {0}-control-plane-1.{0}",
        cluster.name
    ));
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_failure_names_what_was_refused_and_a_command_reaches_the_test_cluster() {
    let _room = capacity::reserve(1);
    let folder = tempfile::tempdir().expect("a folder");

    let output = joinder(&[
        "run",
        "tests/data/network/refused.yaml",
        "--fast",
        "--artifacts",
    ])
    .arg(folder.path())
    .env_remove("JOINDER_OFFLINE")
    .output()
    .expect("joinder starts");

    assert_exit_code(&output, 100);
    let text = combined_output(&output);
    let summary = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_contains(&summary, "FAIL download:");
    assert_contains(
        &summary,
        "control-plane-1 was refused access to mirror.example, registry.example, from-pod.example and 1 more",
    );
    assert_contains(&summary, "--online");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn an_offline_node_does_not_reach_the_link_local_address_of_its_gateway() {
    let _room = capacity::reserve(1);
    let name = "real-link-local";
    for family in ["ipv4", "dual"] {
        let cluster = KeptCluster { name };
        succeeds(&[
            "create",
            "cluster",
            "--nodes-only",
            "--name",
            name,
            "--ip-family",
            family,
        ]);
        let gateway = cluster.run_script("ip -4 route show default | cut -d ' ' -f 3");
        let interface = run_on_host(&format!("ip -brief address show to {}", gateway.trim()));
        let bridge = interface.split(' ').next().expect("a name");
        run_on_host(&format!("ip address add {LINK_LOCAL} dev {bridge} nodad"));
        let index = std::fs::read_to_string(format!("/sys/class/net/{bridge}/ifindex"));
        let scope = index.expect("a bridge").trim().parse().expect("a number");
        let address = SocketAddrV6::new(LINK_LOCAL.parse().expect("an address"), 0, 0, scope);
        let listener = TcpListener::bind(address).expect("bound");
        let port = listener.local_addr().expect("an address").port();
        let connect = format!(
            "timeout 5 bash -c ': >/dev/tcp/{LINK_LOCAL}%eth0/{port}' && echo accepted || echo refused"
        );

        assert_eq!(cluster.run_script(&connect), "refused\n", "{family}");

        if family == "dual" {
            cluster.run_script("nft delete table ip6 joinder-offline");
            assert_eq!(cluster.run_script(&connect), "accepted\n");
        }
    }
}

fn assert_published_port_responds(cluster: &KeptCluster) {
    let kubeconfig = succeeds(&["get", "kubeconfig", "--name", cluster.name]);
    let server = kubeconfig
        .split_whitespace()
        .find_map(|word| word.strip_prefix("https://"));

    let mut stream = TcpStream::connect(server.expect("a server")).expect("connected");
    stream
        .set_read_timeout(Some(Duration::from_secs(10)))
        .expect("set");
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").expect("sent");
    let mut status_line = [0; 12];
    stream.read_exact(&mut status_line).expect("a response");

    assert_contains(&String::from_utf8_lossy(&status_line), "400");
}
