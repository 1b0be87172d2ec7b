//! Clusters as people make and use them, runs that end early, and what is left of each.

use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use joinder_agent::{Call, CallResult};
use joinder_containers::engine::ContainerEngine;
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::assertions::assert_contains;
use crate::{
    assert_exit_code, binary, block_on, capacity, combined_output, engine, joinder, leftovers, run,
    run_workflow, send_signal, succeeds, trimmed_stdout,
};

/// This subnet has only four ranges for nodes. They are handed out from the second one, so the fourth node, the worker, gets the first.
const POD_SUBNET: &str = "{kind: ClusterConfiguration, networking: {podSubnet: 172.29.4.0/22}}";

/// A cluster that outlives its run, and is deleted when this is dropped.
pub(crate) struct KeptCluster {
    pub(crate) name: &'static str,
}

impl Drop for KeptCluster {
    fn drop(&mut self) {
        run(&["delete", "cluster", "--name", self.name]);
    }
}

impl KeptCluster {
    fn first_node(&self) -> String {
        format!("{}-control-plane-1", self.name)
    }

    /// Runs a command in one of the cluster's nodes, by `joinder exec`.
    pub(crate) fn exec(&self, node: &str, command: &[&str]) -> Output {
        let mut args = vec!["exec", "--name", self.name, node, "--"];
        args.extend(command);
        run(&args)
    }

    /// Runs kubectl as the administrator in the first node.
    pub(crate) fn kubectl(&self, args: &[&str]) -> Output {
        let mut command = vec!["kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf"];
        command.extend(args);
        self.exec(&self.first_node(), &command)
    }

    /// Applies a manifest by way of a file in the first node.
    fn apply(&self, manifest: &str) {
        let script = format!(
            "cat > /kind/test.yaml <<'EOF'\n{manifest}\nEOF\nkubectl --kubeconfig /etc/kubernetes/admin.conf apply -f /kind/test.yaml"
        );
        self.run_script(&script);
    }

    /// Runs a shell script in the first node, asserts that it succeeds, and returns its standard output.
    pub(crate) fn run_script(&self, script: &str) -> String {
        let output = self.exec(&self.first_node(), &["sh", "-ec", script]);
        assert_exit_code(&output, 0);
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Repeats a kubectl command until it prints exactly `expected`. Panics with the state of all pods after `timeout`.
    fn wait_for_kubectl(&self, timeout: Duration, args: &[&str], expected: &str) {
        let deadline = Instant::now() + timeout;
        let mut last_output = String::new();
        while Instant::now() < deadline {
            last_output = trimmed_stdout(&self.kubectl(args));
            if last_output == expected {
                return;
            }
            std::thread::sleep(Duration::from_millis(500));
        }

        let pods = combined_output(&self.kubectl(&["get", "pods", "-A", "-o", "wide"]));
        panic!(
            "kubectl {args:?}: wanted {expected:?} within {timeout:?}, last {last_output:?}\n{pods}"
        );
    }

    fn wait_for_pod_phase(&self, pod: &str, phase: &str) {
        let args = ["get", "pod", pod, "-o", "jsonpath={.status.phase}"];
        self.wait_for_kubectl(Duration::from_secs(90), &args, phase);
    }
}

fn read_events(dir: &Path) -> Vec<Value> {
    let text = std::fs::read_to_string(dir.join("events.jsonl")).expect("events.jsonl");
    text.lines()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .collect()
}

/// Asserts that the record of two parallel joins is complete, and that its order and times agree with etcd's.
fn assert_record_of_two_parallel_joins(events: &[Value]) {
    let numbers: Vec<u64> = events
        .iter()
        .filter_map(|event| event["seq"].as_u64())
        .collect();
    let without_gaps: Vec<u64> = (1..=numbers.len() as u64).collect();
    assert_eq!(numbers, without_gaps);
    assert_eq!(events.last().expect("an event")["type"], "run-finished");

    // etcd has one slot for learners, so the second member is announced after the first one's promotion.
    let milestones: Vec<&str> = events
        .iter()
        .filter(|event| event["type"] == "member")
        .filter_map(|event| event["moment"].as_str())
        .filter(|moment| ["announced", "promoted"].contains(moment))
        .collect();
    assert_eq!(
        milestones,
        ["announced", "promoted", "announced", "promoted"]
    );

    assert_milestones_match_etcds_log(events);
    assert_spans_fill_each_join(events);
}

/// Asserts that joinder's samples showed each announcement and promotion of a member soon after etcd logged it.
fn assert_milestones_match_etcds_log(events: &[Value]) {
    let mut compared = 0;

    // joinder samples twice as often while a member joins.
    for (moment, log_word, interval_ms) in [
        ("announced", "added", 100.0),
        ("promoted", "promoted", 50.0),
    ] {
        for milestone in events
            .iter()
            .filter(|event| event["type"] == "member" && event["moment"] == moment)
        {
            assert_milestone_matches_etcds_log(events, milestone, log_word, interval_ms);
            compared += 1;
        }
    }

    assert_eq!(compared, 4, "two members, two moments each");
}

/// Asserts that a milestone was not sampled before any member logged it (as `log_word`), and at most one interval and 50 ms after
/// the sampled member did. If a busy machine stretched the gap between two samples, the real gap replaces the interval.
fn assert_milestone_matches_etcds_log(
    events: &[Value],
    milestone: &Value,
    log_word: &str,
    interval_ms: f64,
) {
    const SLACK_MS: f64 = 50.0;

    let sample = events
        .iter()
        .find(|event| event["type"] == "etcd" && event["sample"]["seen"] == milestone["seen"])
        .expect("the sample of the milestone");
    let log_lines: Vec<&Value> = events
        .iter()
        .filter(|event| event["type"] == "noticed" && event["word"] == log_word)
        .filter(|event| event["member"] == milestone["id"])
        .collect();
    let sampled_ms = observed_ms(milestone);
    assert!(
        log_lines
            .iter()
            .any(|line| observed_ms(line) < sampled_ms + 1.0),
        "{milestone} is earlier than all of {log_lines:?}"
    );

    // on a busy machine, members apply a change at different times
    let own_line = log_lines
        .iter()
        .find(|line| line["node"] == sample["node"])
        .expect("a line in the log of the sampled member");
    let delay_ms = sampled_ms - observed_ms(own_line);
    let gap_ms = sample["sample"]["gap_ms"].as_f64().unwrap_or(f64::INFINITY);

    let mut max_delay_ms = interval_ms + SLACK_MS;
    if gap_ms > interval_ms + SLACK_MS / 2.0 {
        let _ = writeln!(
            std::io::stderr(),
            "{log_word}: samples were {gap_ms} ms apart instead of {interval_ms}"
        );
        max_delay_ms = gap_ms + SLACK_MS / 2.0;
    }
    assert!(
        delay_ms <= max_delay_ms,
        "{milestone} was sampled {delay_ms} ms late, with samples {gap_ms} ms apart"
    );
}

fn observed_ms(event: &Value) -> f64 {
    event["seen"]["mono_ns"].as_f64().expect("a stamp") / 1e6
}

fn span_seconds(span: &Value) -> f64 {
    let seconds = span["took"]["secs"].as_f64().unwrap_or(0.0);
    let nanoseconds = span["took"]["nanos"].as_f64().unwrap_or(0.0);
    seconds + nanoseconds / 1e9
}

/// Asserts that there are two joins, that the parts of each add up to the whole, and that the unnamed rest is at most 5 %.
fn assert_spans_fill_each_join(events: &[Value]) {
    let (joins, parts): (Vec<&Value>, Vec<&Value>) = events
        .iter()
        .filter(|event| event["type"] == "span")
        .partition(|span| span["span"] == "join");
    assert_eq!(joins.len(), 2);

    for join in joins {
        let mut all_parts_seconds = 0.0;
        let mut rest_seconds = 0.0;
        for part in parts.iter().filter(|part| part["node"] == join["node"]) {
            all_parts_seconds += span_seconds(part);
            if part["span"] == "rest" {
                rest_seconds += span_seconds(part);
            }
        }

        let join_seconds = span_seconds(join);
        assert!(
            (all_parts_seconds - join_seconds).abs() < 0.001,
            "{all_parts_seconds} of {join}"
        );
        assert!(
            rest_seconds <= 0.05 * join_seconds,
            "{rest_seconds} s without a name of {join}"
        );
    }
}

/// The shipped parallel join with a worker that does not join yet, a load balancer, a small pod subnet, and one expectation
/// that must fail: nine voters.
fn parallel_join_expecting_nine_voters() -> String {
    let shipped = std::fs::read_to_string("workflows/join/parallel.yaml").expect("read");
    let cluster_keys =
        format!("controlPlanes: 3\n  workers: 1\n  loadBalancer: true\n  kubeadm: '{POD_SUBNET}'");
    shipped
        .replace("controlPlanes: 3", &cluster_keys)
        .replace("voters: 3,", "within: 1s, voters: 9,")
        // Times are still measured, but their limits would judge this machine.
        .replace("max: 30s", "max: 5m")
        .replace(
            "{max: 3s, oneToTwo: {max: 5s}}",
            "{max: 5m, oneToTwo: {max: 5m}}",
        )
}

fn assert_only_the_nine_voters_failed(output: &Output) {
    assert_exit_code(output, 100);

    let printed = combined_output(output);
    let failures: Vec<&str> = printed
        .lines()
        .filter(|line| line.starts_with("FAIL "))
        .collect();
    assert_eq!(failures.len(), 1, "{failures:?}");
    assert_contains(failures[0], "etcd has 3 voters and no learner");
    assert_contains(&printed, "members: voters 9");
    assert!(!printed.contains("\nalso "), "{printed}");
}

/// One test for many things, because a cluster takes minutes to create. `--retain` keeps it although an expectation fails.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_kept_cluster_works_as_people_use_it_and_can_be_saved_and_forked() {
    let _room = capacity::reserve_all();
    let cluster = KeptCluster { name: "real-k" };
    let dir = tempfile::tempdir().expect("a folder");
    let artifacts = dir.path().join("run");
    let workflow = dir.path().join("nine.yaml");
    std::fs::write(&workflow, parallel_join_expecting_nine_voters()).expect("written");

    let output = run_workflow(&workflow, cluster.name, &artifacts, &["--retain"]);

    assert_only_the_nine_voters_failed(&output);
    assert_record_of_two_parallel_joins(&read_events(&artifacts));
    let secrets = collect_secrets(&cluster, 3);
    assert_no_artifact_holds_a_secret(&cluster, &artifacts, &secrets);

    // With a worker, it works as a Kubernetes cluster.
    succeeds(&[
        "do",
        "kubeadm-join",
        "--name",
        cluster.name,
        "--only-node",
        "real-k-worker-1",
    ]);
    assert_pods_reach_pods_and_names_resolve(&cluster);
    assert_pods_have_addresses_of_their_nodes_range(&cluster);
    assert_kubeadms_e2e_suite_passes(&cluster, &artifacts);

    // joinder's commands work on it.
    assert_it_is_listed(&cluster);
    assert_exec_passes_exit_code_input_and_terminal(&cluster);
    assert_kubeconfig_reaches_the_load_balancer(&cluster);
    assert_logs_are_exported(&cluster);
    assert_its_name_is_taken(&cluster);
    assert_agents_read_metrics_and_cgroups(&cluster);
    assert_the_api_server_accepts_joinders_job(&cluster);

    // It is saved, deleted, and started again as a fork.
    let saved_dir = dir.path().join("saved").display().to_string();
    let saved_state = save_and_assert_it_runs_again(&cluster, &saved_dir);
    delete_and_assert_kubeconfigs_are_gone(&cluster, &artifacts, &secrets);
    assert_eq!(leftovers(cluster.name), [""; 0]);
    assert_fork_has_the_saved_state(&cluster, &saved_dir, &saved_state);
    assert_image_is_kept_once_and_free_it(&cluster);
}

fn assert_image_is_kept_once_and_free_it(cluster: &KeptCluster) {
    let prefix = format!("joinder/saved:{}-", cluster.name);
    block_on(async {
        let engine = engine().await;
        let images = engine.list_images(&[]).await.expect("listed");
        let mut names: Vec<String> = images.into_iter().flat_map(|image| image.tags).collect();
        names.retain(|name| name.contains(&prefix));

        for name in &names {
            engine.remove_image(name).await.expect("removed");
        }
        assert_eq!(names.len(), 1, "{names:?}");
    });
}

/// Starts a server on the worker, and asserts that pods on a control plane reach it by its Service's name and by its address.
/// Server and clients are etcd and etcdctl, because that image is already in every node.
fn assert_pods_reach_pods_and_names_resolve(cluster: &KeptCluster) {
    let dns_phases = [
        "get",
        "pods",
        "-n",
        "kube-system",
        "-l",
        "k8s-app=kube-dns",
        "-o",
        "jsonpath={.items[*].status.phase}",
    ];
    cluster.wait_for_kubectl(Duration::from_mins(2), &dns_phases, "Running Running");
    let image = trimmed_stdout(&cluster.kubectl(&[
        "get",
        "pods",
        "-n",
        "kube-system",
        "-l",
        "component=etcd",
        "-o",
        "jsonpath={.items[0].spec.containers[0].image}",
    ]));

    let worker = format!("{}-worker-1", cluster.name);
    cluster.apply(&format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: server, labels: {{app: server}}}}\nspec:\n  nodeName: {worker}\n  containers:\n  - name: etcd\n    image: {image}\n    imagePullPolicy: Never\n    command: [etcd, --listen-client-urls=http://0.0.0.0:2379, --advertise-client-urls=http://server:2379]\n---\napiVersion: v1\nkind: Service\nmetadata: {{name: server}}\nspec:\n  selector: {{app: server}}\n  ports: [{{port: 2379}}]"
    ));
    cluster.wait_for_pod_phase("server", "Running");
    let address = trimmed_stdout(&cluster.kubectl(&[
        "get",
        "pod",
        "server",
        "-o",
        "jsonpath={.status.podIP}",
    ]));

    for (name, endpoint) in [
        ("by-name", "server.default.svc.cluster.local"),
        ("by-address", address.as_str()),
    ] {
        cluster.apply(&format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}}}\nspec:\n  nodeName: {}\n  restartPolicy: OnFailure\n  containers:\n  - name: etcdctl\n    image: {image}\n    imagePullPolicy: Never\n    command: [etcdctl, '--endpoints=http://{endpoint}:2379', put, {name}, done]",
            cluster.first_node()
        ));
    }
    for name in ["by-name", "by-address"] {
        cluster.wait_for_pod_phase(name, "Succeeded");
    }
}

fn assert_pods_have_addresses_of_their_nodes_range(cluster: &KeptCluster) {
    let ranges = cluster.run_script("kubectl get nodes -o 'jsonpath={.items[*].spec.podCIDR}'");
    assert_eq!(
        ranges.trim(),
        "172.29.5.0/24 172.29.6.0/24 172.29.7.0/24 172.29.4.0/24"
    );

    let address = cluster.run_script("kubectl get pod server -o 'jsonpath={.status.podIP}'");
    assert!(
        address.starts_with("172.29.4."),
        "the worker's pod has {address}"
    );
}

/// Kubernetes' `e2e_kubeadm`, from `scripts/support/build-e2e-kubeadm`, with the specs for uploaded certificates.
fn assert_kubeadms_e2e_suite_passes(cluster: &KeptCluster, artifacts: &Path) {
    let suite = std::env::var("E2E_KUBEADM").unwrap_or_else(|_| "target/e2e-kubeadm".into());
    assert!(
        Path::new(&suite).join("e2e_kubeadm.test").exists(),
        "build the suite first: scripts/support/build-e2e-kubeadm {suite}"
    );
    let suite = std::path::absolute(suite)
        .expect("a path")
        .display()
        .to_string();
    let kubeconfig = artifacts.join("kubeconfig").display().to_string();

    let output = succeeds(&[
        "test",
        "e2e-kubeadm",
        "--name",
        cluster.name,
        "--kube-root",
        &suite,
        "--kubeconfig",
        &kubeconfig,
        "--automatic-copy-certs",
    ]);

    let summary = output
        .lines()
        .find_map(|line| line.strip_prefix("SUCCESS! -- "))
        .expect("ginkgo's summary");
    let (passed, rest) = summary
        .split_once(" Passed | ")
        .expect("the number of specs");
    assert!(
        passed.parse::<u32>().is_ok_and(|passed| passed >= 35),
        "{summary}"
    );
    assert!(rest.starts_with("0 Failed"), "{summary}");
}

/// No pod of it starts here; `scripts/verify distributed` runs one.
fn assert_the_api_server_accepts_joinders_job(cluster: &KeptCluster) {
    let job = trimmed_stdout(&run(&[
        "run",
        "etcd/first",
        "--repeat",
        "4",
        "--on",
        "kubernetes",
        "--parts",
        "2",
        "--dry-run",
    ]));

    let create = "kubectl create --dry-run=server --validate=strict --warnings-as-errors -f - -o 'jsonpath={.spec.completionMode} {.spec.completions}'";
    let accepted = cluster.run_script(&format!("{create} <<'EOF'\n{job}\nEOF"));
    assert_eq!(accepted.trim_end(), "Indexed 2");
}

fn assert_it_is_listed(cluster: &KeptCluster) {
    let clusters = trimmed_stdout(&run(&["get", "clusters"]));
    assert!(clusters.lines().any(|line| line == cluster.name));

    let nodes = trimmed_stdout(&run(&["get", "nodes", "--name", cluster.name]));
    assert_eq!(
        nodes.lines().count(),
        5,
        "three control planes, a worker, a load balancer"
    );
}

fn assert_exec_passes_exit_code_input_and_terminal(cluster: &KeptCluster) {
    assert_exit_code(&cluster.exec("@w1", &["sh", "-c", "exit 7"]), 7);

    let mut byte_counter = joinder(&["exec", "-i", "--name", cluster.name, "cp1", "wc", "-c"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("joinder starts");
    let mut input = byte_counter.stdin.take().expect("piped");
    input.write_all(b"seven\n\n").expect("written");
    drop(input);
    let counted = byte_counter.wait_with_output().expect("it ends");
    assert_eq!(
        counted.stdout, b"7\n",
        "the command sees all input and its end"
    );

    // The program `script` gives joinder a terminal.
    let command = format!(
        "{} exec -it --name {} cp1 -- sh -c 'tty; kubectl get nodes'",
        binary().display(),
        cluster.name
    );
    let in_terminal = Command::new("script")
        .args(["--quiet", "--return", "--command", &command, "/dev/null"])
        .output()
        .expect("script");
    assert_contains(&combined_output(&in_terminal), "/dev/pts/");
    assert_contains(&combined_output(&in_terminal), &cluster.first_node());
}

fn assert_kubeconfig_reaches_the_load_balancer(cluster: &KeptCluster) {
    let kubeconfig = trimmed_stdout(&run(&["get", "kubeconfig", "--name", cluster.name]));
    let server = kubeconfig
        .lines()
        .find_map(|line| line.trim().strip_prefix("server: "))
        .expect("a server");
    assert!(server.starts_with("https://127.0.0.1:"), "{server}");

    let readyz = Command::new("curl")
        .args(["-sk", "--max-time", "5", &format!("{server}/readyz")])
        .output()
        .expect("curl");
    assert_eq!(String::from_utf8_lossy(&readyz.stdout), "ok");
}

fn assert_logs_are_exported(cluster: &KeptCluster) {
    let dir = tempfile::tempdir().expect("a folder");

    succeeds(&[
        "export",
        "logs",
        "--name",
        cluster.name,
        &dir.path().display().to_string(),
    ]);

    let node_dir = dir.path().join(cluster.first_node());
    assert!(node_dir.join("manifests/etcd.yaml").exists());
}

fn assert_its_name_is_taken(cluster: &KeptCluster) {
    // With this variable an error captures a backtrace, which must also work in the stripped release build.
    let output = joinder(&["create", "cluster", "--name", cluster.name])
        .env("RUST_BACKTRACE", "1")
        .output()
        .expect("joinder starts");

    assert_exit_code(&output, 4);
    assert_contains(&combined_output(&output), "already exists");
}

fn assert_agents_read_metrics_and_cgroups(cluster: &KeptCluster) {
    const TIMEOUT: Duration = Duration::from_secs(10);
    const MIB: u64 = 1 << 20;

    block_on(async {
        let engine: Arc<dyn ContainerEngine> = Arc::new(engine().await);
        let attached = joinder_cluster::attach(&engine, cluster.name, TIMEOUT)
            .await
            .expect("attached");

        let control_planes = attached.nodes.iter().take(3);
        for node in control_planes {
            let metrics_reply = node.agent().request(Call::Metrics, TIMEOUT).await;
            let Ok(CallResult::HttpResponse { status: 200, body }) = metrics_reply else {
                panic!("no metrics")
            };
            assert!(
                body.lines().any(|line| line == "etcd_server_is_learner 0"),
                "{}",
                node.name
            );

            let usage_reply = node.agent().request(Call::Usage, TIMEOUT).await;
            let Ok(CallResult::Usage { usage }) = usage_reply else {
                panic!("no usage")
            };
            assert!(usage.cpu_us > 1_000_000, "{usage:?}");
            assert!(usage.memory > 100 * MIB, "{usage:?}");
        }
    });
}

/// What a saved cluster must keep, as text: etcd's members, the id of an object, a file in the container and one in its volume,
/// and the route to the worker's pods.
fn describe_state(cluster: &KeptCluster) -> String {
    let script = "cd /etc/kubernetes/pki/etcd; etcdctl --cacert=ca.crt --cert=server.crt --key=server.key member list
        kubectl get service server -o 'jsonpath={.metadata.uid}'; cat /usr/local/marker /var/marker; ip route | grep '172.29.4.0/24 via'";
    cluster.run_script(script)
}

/// Saves the cluster, which kills and starts all nodes. Asserts that its state survives that, and returns the state.
fn save_and_assert_it_runs_again(cluster: &KeptCluster, saved_dir: &str) -> String {
    cluster.run_script("echo before | tee /usr/local/marker /var/marker");
    let state = describe_state(cluster);

    succeeds(&["save", "--name", cluster.name, saved_dir]);

    assert_eq!(
        describe_state(cluster),
        state,
        "after all nodes were killed and started"
    );

    // A fork is refused while the original exists.
    let fork = run(&["fork", saved_dir]);
    assert_exit_code(&fork, 4);
    assert_contains(&combined_output(&fork), "the fork needs its name");
    state
}

fn assert_fork_has_the_saved_state(cluster: &KeptCluster, saved_dir: &str, state: &str) {
    let began = jiff::Timestamp::now();
    succeeds(&[
        "fork",
        saved_dir,
        "--kubeconfig",
        &format!("{saved_dir}/kubeconfig"),
    ]);

    // A kubelet that runs renews its lease.
    let leases =
        cluster.run_script("kubectl -n kube-node-lease get leases -o 'jsonpath={..renewTime}'");
    let renewed = leases
        .split_whitespace()
        .filter(|time| time.parse::<jiff::Timestamp>().expect("a time") > began);
    assert_eq!(renewed.count(), 4, "each kubelet runs: {leases}");

    let dns_readiness = cluster.run_script("kubectl -n kube-system get pods -l k8s-app=kube-dns -o 'jsonpath={..containerStatuses[0].ready}'");
    assert_eq!(dns_readiness.trim(), "true true");
    assert_eq!(describe_state(cluster), state);
}

/// Starts `joinder run --fast` in the background.
pub(crate) fn spawn_workflow(file: &str, cluster: &str, artifacts: &Path) -> Child {
    joinder(&["run", file, "--fast", "--name", cluster, "--artifacts"])
        .arg(artifacts)
        .spawn()
        .expect("joinder starts")
}

fn wait_for_event(run: &mut Child, artifacts: &Path, text: &str) {
    let path = artifacts.join("events.jsonl");
    while !std::fs::read_to_string(&path).is_ok_and(|events| events.contains(text)) {
        assert_eq!(
            run.try_wait().expect("a child"),
            None,
            "the run has ended without {text}"
        );
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn count_passed_expectations(events: &[Value]) -> usize {
    events
        .iter()
        // Invariants belong to no task, and have the index 0.
        .filter(|event| event["type"] == "judged" && event["index"] != 0)
        .filter(|event| event["judgement"]["verdict"] == "pass")
        .count()
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_signal_at_any_time_leaves_nothing() {
    let _room = capacity::reserve(3);
    // The signals come while the first node is created, while `kubeadm init` runs, and while nodes join.
    for (event, signal, exit_code) in [
        (r#""type":"task-started""#, Signal::SIGINT, 130),
        (r#""type":"kubeadm-started""#, Signal::SIGTERM, 143),
        (r#""moment":"announced""#, Signal::SIGINT, 130),
    ] {
        let artifacts = tempfile::tempdir().expect("a folder");
        let mut child = spawn_workflow("workflows/join/parallel.yaml", "real-s", artifacts.path());

        wait_for_event(&mut child, artifacts.path(), event);
        send_signal(&child, signal);
        let status = child.wait().expect("ends");

        assert_eq!(status.code(), Some(exit_code), "after {event}");
        assert_eq!(leftovers("real-s"), [""; 0], "after {event}");
        let events = read_events(artifacts.path());
        assert_eq!(events.last().expect("an event")["exit"], exit_code);
    }
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn two_runs_side_by_side_do_not_touch_each_other() {
    let _room = capacity::reserve(2);
    let clusters = ["real-a", "real-b"];

    let mut runs = Vec::new();
    for cluster in clusters {
        let artifacts = tempfile::tempdir().expect("a folder");
        let child = spawn_workflow("workflows/join/single.yaml", cluster, artifacts.path());
        runs.push((child, artifacts));
    }

    for (child, artifacts) in &mut runs {
        assert_eq!(child.wait().expect("ends").code(), Some(0));
        assert_eq!(count_passed_expectations(&read_events(artifacts.path())), 2);
    }
    for cluster in clusters {
        assert_eq!(leftovers(cluster), [""; 0]);
    }
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_binary_of_ones_own_is_what_runs() {
    let _room = capacity::reserve(1);
    let artifacts = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("workflows/join/single.yaml");
    // joinder itself stands in for a kubeadm, and fails because it has no command `init`.
    let custom_kubeadm = binary().display().to_string();

    let output = run_workflow(
        workflow,
        "real-o",
        artifacts.path(),
        &["--kubeadm", &custom_kubeadm],
    );

    assert_exit_code(&output, 100);
    let text = combined_output(&output);
    assert_contains(&text, "kubeadm init failed on control-plane-1");
    assert_contains(&text, "unrecognized subcommand 'init'");
    assert_eq!(leftovers("real-o"), [""; 0]);
}

/// Pieces of every key and token on the control planes. Each piece is from one line, so a log that leaks the secret contains it.
fn collect_secrets(cluster: &KeptCluster, control_plane_count: usize) -> BTreeSet<String> {
    let print_secrets = "cat $(find /etc/kubernetes/pki -name '*.key') /var/lib/kubelet/pki/*.pem; grep -h client-key-data /etc/kubernetes/*.conf; \
                 cat /var/lib/kubelet/pods/*/volumes/kubernetes.io~projected/*/token; echo; \
                 grep -hE 'token:|certificateKey:|tlsBootstrapToken:' /kind/kubeadm.conf; \
                 kubeadm token list -o jsonpath='{.token}{\"\\n\"}'";

    let mut secrets = BTreeSet::new();
    for number in 1..=control_plane_count {
        let node = format!("{}-control-plane-{number}", cluster.name);
        let output = cluster.exec(&node, &["sh", "-c", print_secrets]);
        secrets.extend(secret_pieces(&String::from_utf8_lossy(&output.stdout)));
    }
    secrets
}

/// A piece of the last word of each line, if that word is long enough to be a secret. PEM markers and certificates are public.
fn secret_pieces(text: &str) -> Vec<String> {
    const MIN_SECRET_LENGTH: usize = 20;
    const MAX_PIECE_LENGTH: usize = 80;

    let mut pieces = Vec::new();
    let mut is_in_certificate = false;
    for line in text.lines() {
        if line.starts_with("-----") {
            is_in_certificate = line == "-----BEGIN CERTIFICATE-----";
            continue;
        }
        let last_word = line
            .split_whitespace()
            .next_back()
            .unwrap_or_default()
            .trim_matches('"');
        if is_in_certificate || last_word.len() < MIN_SECRET_LENGTH {
            continue;
        }

        // The piece is from the middle, because long secrets of one kind all begin alike.
        let start = (last_word.len() / 2).saturating_sub(MAX_PIECE_LENGTH / 2);
        let end = last_word.len().min(start + MAX_PIECE_LENGTH);
        pieces.push(last_word[start..end].to_owned());
    }
    pieces
}

/// The files below `dir` that hold one of `words`.
fn files_containing(dir: &Path, words: &BTreeSet<String>) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(dir).expect("a folder") {
        let entry = entry.expect("an entry");
        if entry.file_type().expect("a file type").is_dir() {
            files.extend(files_containing(&entry.path(), words));
            continue;
        }

        let bytes = std::fs::read(entry.path()).expect("read");
        let text = String::from_utf8_lossy(&bytes);
        if words.iter().any(|word| text.contains(word.as_str())) {
            files.insert(entry.path());
        }
    }
    files
}

fn assert_no_artifact_holds_a_secret(
    cluster: &KeptCluster,
    artifacts: &Path,
    secrets: &BTreeSet<String>,
) {
    // `export logs` does not know the secrets of the run that created the cluster, so it must recognize them by their form.
    let exported = artifacts.join("exported").display().to_string();
    succeeds(&["export", "logs", "--name", cluster.name, &exported]);

    assert!(secrets.len() > 100, "{} secrets", secrets.len());
    assert!(
        secrets.iter().any(|secret| secret.contains('.')),
        "a token is among them"
    );
    assert_eq!(
        files_containing(artifacts, secrets),
        BTreeSet::from([artifacts.join("kubeconfig")]),
        "the kubeconfig is the one exception"
    );

    let node_name = BTreeSet::from([cluster.first_node()]);
    assert!(
        files_containing(artifacts, &node_name).len() > 10,
        "the search finds what is there"
    );
}

/// Deletes the cluster, and asserts that this removes the kubeconfig among the artifacts and the cluster's entries in a user's kubeconfig.
fn delete_and_assert_kubeconfigs_are_gone(
    cluster: &KeptCluster,
    artifacts: &Path,
    secrets: &BTreeSet<String>,
) {
    let artifact_kubeconfig = artifacts.join("kubeconfig");
    let permissions = std::fs::metadata(&artifact_kubeconfig)
        .expect("kept")
        .permissions();
    assert_eq!(permissions.mode() & 0o777, 0o600);

    let user_kubeconfig = artifacts.join("config").display().to_string();
    succeeds(&[
        "export",
        "kubeconfig",
        "--name",
        cluster.name,
        "--kubeconfig",
        &user_kubeconfig,
    ]);
    let before_deletion = std::fs::read_to_string(&user_kubeconfig).expect("read");
    assert!(before_deletion.contains("current-context: joinder-real-k"));

    let printed = succeeds(&[
        "delete",
        "cluster",
        "--name",
        cluster.name,
        "--kubeconfig",
        &user_kubeconfig,
    ]);

    assert!(!artifact_kubeconfig.exists(), "{printed}");
    assert_contains(&printed, &format!("file {}", artifact_kubeconfig.display()));
    let after_deletion = std::fs::read_to_string(&user_kubeconfig).expect("read");
    assert!(!after_deletion.contains("real-k"), "its entries are gone");
    assert_eq!(files_containing(artifacts, secrets), BTreeSet::new());
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_doctor_finds_a_machine_fit_on_which_the_other_tests_pass() {
    let _room = capacity::reserve_all();
    let output = run(&["doctor", "-o", "json"]);

    let diagnosis: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_exit_code(&output, 0);
    assert_eq!(diagnosis["ok"], true, "{diagnosis:#}");
    let checks = diagnosis["checks"].as_array().expect("a list");
    for name in ["engine", "/dev/kmsg", "images"] {
        let check = checks.iter().find(|check| check["name"] == name);
        assert_eq!(check.expect(name)["verdict"], "ok", "{diagnosis:#}");
    }

    let version: Value =
        serde_json::from_slice(&run(&["version", "-o", "json"]).stdout).expect("JSON");
    assert!(version["engine"]["api"].is_string(), "{version:#}");
}
