//! Clusters as people make and use them, runs that end early, and what is left of each.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::{
    binary, block_on, combined_output, engine, joinder, leftovers, run, run_workflow, succeeds,
};
use joinder::agent::{Call, CallResult};
use joinder::engine::ContainerEngine;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// It has just four ranges, so the worker gets the first one.
const POD_SUBNET: &str = "{kind: ClusterConfiguration, networking: {podSubnet: 172.29.4.0/22}}";

/// A cluster that is deleted whatever happens.
struct Kept(&'static str);

impl Drop for Kept {
    fn drop(&mut self) {
        run(&["delete", "cluster", "--name", self.0]);
    }
}

impl Kept {
    fn first(&self) -> String {
        format!("{}-control-plane-1", self.0)
    }

    fn kubectl(&self, args: &[&str]) -> Output {
        let first = self.first();
        let mut all = vec![
            "exec",
            "--name",
            self.0,
            first.as_str(),
            "--",
            "kubectl",
            "--kubeconfig",
            "/etc/kubernetes/admin.conf",
        ];
        all.extend(args);
        run(&all)
    }

    /// Applies a manifest by way of a file in the first node.
    fn apply(&self, manifest: &str) {
        let script = format!(
            "cat > /kind/test.yaml <<'EOF'\n{manifest}\nEOF\nkubectl --kubeconfig /etc/kubernetes/admin.conf apply -f /kind/test.yaml"
        );
        self.script(&script);
    }

    /// The output of a script that must succeed in the first node.
    fn script(&self, script: &str) -> String {
        let output = run(&[
            "exec",
            "--name",
            self.0,
            &self.first(),
            "--",
            "sh",
            "-ec",
            script,
        ]);
        assert!(output.status.success(), "{}", combined_output(&output));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Waits until kubectl prints just this.
    fn eventually(&self, limit: u64, args: &[&str], want: &str) {
        let end = Instant::now() + Duration::from_secs(limit);
        let mut last = String::new();
        while Instant::now() < end {
            let output = self.kubectl(args);
            String::from_utf8_lossy(&output.stdout)
                .trim()
                .clone_into(&mut last);
            if last == want {
                return;
            }
            pause(500);
        }
        panic!(
            "kubectl {args:?}: wanted {want:?} within {limit} s, last {last:?}\n{}",
            combined_output(&self.kubectl(&["get", "pods", "-A", "-o", "wide"]))
        );
    }
}

fn pause(ms: u64) {
    std::thread::sleep(Duration::from_millis(ms));
}

fn events(dir: &Path) -> Vec<serde_json::Value> {
    let text = std::fs::read_to_string(dir.join("events.jsonl")).expect("events.jsonl");
    text.lines()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .collect()
}

/// What the events of two parallel joins tell.
fn two_control_planes_have_joined_at_once(events: &[serde_json::Value]) {
    let seqs: Vec<u64> = events.iter().filter_map(|e| e["seq"].as_u64()).collect();
    assert_eq!(
        seqs,
        (1..=seqs.len() as u64).collect::<Vec<_>>(),
        "numbered without gaps"
    );
    assert_eq!(
        events.last().map(|e| e["type"].clone()),
        Some("run-finished".into())
    );
    // One learner slot: the second member is announced after the first one's promotion.
    let moments = events
        .iter()
        .filter(|e| e["type"] == "member")
        .filter_map(|e| e["moment"].as_str());
    let order: Vec<&str> = moments
        .filter(|m| ["announced", "promoted"].contains(m))
        .collect();
    assert_eq!(order, ["announced", "promoted", "announced", "promoted"]);
    moments_match_the_times_of_etcd(events);
    the_time_of_each_join_has_names(events);
}

/// Compares the samples with the times in etcd's log.
fn moments_match_the_times_of_etcd(events: &[serde_json::Value]) {
    let mut compared = 0;

    // the interval is halved while a member joins
    for (moment, log_word, interval_ms) in [
        ("announced", "added", 100.0),
        ("promoted", "promoted", 50.0),
    ] {
        for milestone in events
            .iter()
            .filter(|event| event["type"] == "member" && event["moment"] == moment)
        {
            milestone_matches_the_log(events, milestone, log_word, interval_ms);
            compared += 1;
        }
    }

    assert_eq!(compared, 4, "two members, two moments each");
}

/// A change is never sampled before a member has logged it, and within one interval and 50 ms after the sampled member has. If the
/// samples were further apart than planned, the machine was too busy for that, and the bound is the gap that the sample states.
fn milestone_matches_the_log(
    events: &[serde_json::Value],
    milestone: &serde_json::Value,
    log_word: &str,
    interval_ms: f64,
) {
    const SLACK_MS: f64 = 50.0;

    let sample = events
        .iter()
        .find(|event| event["type"] == "etcd" && event["sample"]["seen"] == milestone["seen"])
        .expect("the sample of the milestone");
    let log_lines: Vec<&serde_json::Value> = events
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
        eprintln!("{log_word}: samples were {gap_ms} ms apart instead of {interval_ms}");
        max_delay_ms = gap_ms + SLACK_MS / 2.0;
    }
    assert!(
        delay_ms <= max_delay_ms,
        "{milestone} was sampled {delay_ms} ms late, with samples {gap_ms} ms apart"
    );
}

fn observed_ms(event: &serde_json::Value) -> f64 {
    event["seen"]["mono_ns"].as_f64().expect("a stamp") / 1e6
}

/// The parts of each join fill it, and what has no name is little.
fn the_time_of_each_join_has_names(events: &[serde_json::Value]) {
    let seconds = |e: &serde_json::Value| {
        e["took"]["secs"].as_f64().unwrap_or(0.0) + e["took"]["nanos"].as_f64().unwrap_or(0.0) / 1e9
    };
    for whole in events
        .iter()
        .filter(|e| e["type"] == "span" && e["span"] == "join")
    {
        let parts = || {
            events.iter().filter(|e| {
                e["type"] == "span" && e["node"] == whole["node"] && e["span"] != "join"
            })
        };
        let sum: f64 = parts().map(seconds).sum();
        assert!((sum - seconds(whole)).abs() < 0.001, "{sum} of {whole}");
        let rest: f64 = parts().filter(|e| e["span"] == "rest").map(seconds).sum();
        assert!(
            rest <= 0.05 * seconds(whole),
            "{rest} s without a name of {whole}"
        );
    }
    assert_eq!(
        events
            .iter()
            .filter(|e| e["type"] == "span" && e["span"] == "join")
            .count(),
        2
    );
}

/// The run fails by one wrong expectation, which keeps the cluster.
#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_kept_cluster_works_as_people_use_it_and_can_be_saved_and_forked() {
    let cluster = Kept("real-k");
    let dir = tempfile::tempdir().expect("a folder");
    let (artifacts, file) = (dir.path().join("run"), dir.path().join("nine.yaml"));
    let parallel = std::fs::read_to_string("workflows/join/parallel.yaml").expect("read");
    let nine = parallel
        .replace(
            "controlPlanes: 3",
            &format!(
                "controlPlanes: 3\n  workers: 1\n  loadBalancer: true\n  kubeadm: '{POD_SUBNET}'"
            ),
        )
        .replace("voters: 3,", "within: 1s, voters: 9,");
    std::fs::write(&file, nine).expect("written");
    let output = run_workflow(&file, cluster.0, &artifacts, &["--retain"]);
    assert_eq!(
        output.status.code(),
        Some(100),
        "{}",
        combined_output(&output)
    );
    let failed: Vec<String> = combined_output(&output)
        .lines()
        .filter(|line| line.starts_with("FAIL "))
        .map(str::to_owned)
        .collect();
    assert!(
        matches!(&failed[..], [one] if one.contains("wanted voters 9") && one.contains("saw voters 3, learners 0, started 3")),
        "{failed:?}"
    );

    two_control_planes_have_joined_at_once(&events(&artifacts));
    let secrets = secrets(&cluster, 3);
    no_artifact_holds_a_secret(&cluster, &artifacts, &secrets);
    succeeds(&[
        "do",
        "kubeadm-join",
        "--name",
        cluster.0,
        "--only-node",
        "real-k-worker-1",
    ]);
    pods_reach_pods_and_names_resolve(&cluster);
    pods_have_addresses_of_their_nodes_range(&cluster);
    kubeadms_own_suite_passes(&cluster, &artifacts);
    the_commands_describe_it(&cluster);
    the_agent_reads_metrics_and_control_groups(&cluster);
    let saved = dir.path().join("saved").display().to_string();
    let state = it_is_saved_and_runs_again(&cluster, &saved);
    the_kubeconfig_goes_with_the_cluster(&cluster, &artifacts, &secrets);
    assert_eq!(leftovers(cluster.0), [""; 0]);
    a_fork_has_the_saved_state(&cluster, &saved, &state);
}

/// The etcd image has a server and a client that look names up: a pod of it on the worker, asked from a pod on a control
/// plane by its Service's name and by its own address.
fn pods_reach_pods_and_names_resolve(cluster: &Kept) {
    cluster.eventually(
        120,
        &[
            "get",
            "pods",
            "-n",
            "kube-system",
            "-l",
            "k8s-app=kube-dns",
            "-o",
            "jsonpath={.items[*].status.phase}",
        ],
        "Running Running",
    );
    let image = cluster.kubectl(&[
        "get",
        "pods",
        "-n",
        "kube-system",
        "-l",
        "component=etcd",
        "-o",
        "jsonpath={.items[0].spec.containers[0].image}",
    ]);
    let image = String::from_utf8_lossy(&image.stdout).trim().to_owned();
    let worker = format!("{}-worker-1", cluster.0);
    cluster.apply(&format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: server, labels: {{app: server}}}}\nspec:\n  nodeName: {worker}\n  containers:\n  - name: etcd\n    image: {image}\n    imagePullPolicy: Never\n    command: [etcd, --listen-client-urls=http://0.0.0.0:2379, --advertise-client-urls=http://server:2379]\n---\napiVersion: v1\nkind: Service\nmetadata: {{name: server}}\nspec:\n  selector: {{app: server}}\n  ports: [{{port: 2379}}]"
    ));
    cluster.eventually(
        90,
        &["get", "pod", "server", "-o", "jsonpath={.status.phase}"],
        "Running",
    );
    let address = String::from_utf8_lossy(
        &cluster
            .kubectl(&["get", "pod", "server", "-o", "jsonpath={.status.podIP}"])
            .stdout,
    )
    .trim()
    .to_owned();
    for (name, endpoint) in [
        ("by-name", "server.default.svc.cluster.local"),
        ("by-address", address.as_str()),
    ] {
        cluster.apply(&format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}}}\nspec:\n  nodeName: {}\n  restartPolicy: OnFailure\n  containers:\n  - name: etcdctl\n    image: {image}\n    imagePullPolicy: Never\n    command: [etcdctl, '--endpoints=http://{endpoint}:2379', put, {name}, done]",
            cluster.first()
        ));
    }
    for name in ["by-name", "by-address"] {
        cluster.eventually(
            90,
            &["get", "pod", name, "-o", "jsonpath={.status.phase}"],
            "Succeeded",
        );
    }
}

fn pods_have_addresses_of_their_nodes_range(cluster: &Kept) {
    let ranges = cluster.script("kubectl get nodes -o 'jsonpath={.items[*].spec.podCIDR}'");
    assert_eq!(
        ranges.trim(),
        "172.29.5.0/24 172.29.6.0/24 172.29.7.0/24 172.29.4.0/24"
    );

    let address = cluster.script("kubectl get pod server -o 'jsonpath={.status.podIP}'");
    assert!(
        address.starts_with("172.29.4."),
        "the worker's pod has {address}"
    );
}

/// Kubernetes' `e2e_kubeadm`, from `scripts/support/build-e2e-kubeadm`, with the specs for uploaded certificates.
fn kubeadms_own_suite_passes(cluster: &Kept, artifacts: &Path) {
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
        cluster.0,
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
        passed.parse::<u32>().is_ok_and(|passed| passed >= 35) && rest.starts_with("0 Failed"),
        "{summary}"
    );
}

fn the_commands_describe_it(cluster: &Kept) {
    let out = |args: &[&str]| String::from_utf8_lossy(&run(args).stdout).trim().to_owned();
    assert!(out(&["get", "clusters"]).lines().any(|l| l == cluster.0));
    assert_eq!(
        out(&["get", "nodes", "--name", cluster.0]).lines().count(),
        5,
        "three control planes, a worker, a load balancer"
    );
    assert_eq!(
        run(&[
            "exec", "--name", cluster.0, "@w1", "--", "sh", "-c", "exit 7"
        ])
        .status
        .code(),
        Some(7)
    );
    let mut typed = joinder(&["exec", "-i", "--name", cluster.0, "cp1", "wc", "-c"]);
    let mut typed = typed
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("joinder starts");
    typed
        .stdin
        .take()
        .expect("piped")
        .write_all(b"seven\n\n")
        .expect("written");
    assert_eq!(
        typed.wait_with_output().expect("it ends").stdout,
        b"7\n",
        "the command sees all input and its end"
    );
    let command = format!(
        "{} exec -it --name {} cp1 -- sh -c 'tty; kubectl get nodes'",
        binary().display(),
        cluster.0
    );
    let terminal = Command::new("script")
        .args(["--quiet", "--return", "--command", &command, "/dev/null"])
        .output()
        .expect("script");
    assert!(
        combined_output(&terminal).contains("/dev/pts/")
            && combined_output(&terminal).contains(&cluster.first()),
        "{}",
        combined_output(&terminal)
    );
    let kubeconfig = out(&["get", "kubeconfig", "--name", cluster.0]);
    let server = kubeconfig
        .lines()
        .find_map(|l| l.trim().strip_prefix("server: "))
        .expect("a server")
        .to_owned();
    assert!(server.starts_with("https://127.0.0.1:"), "{server}");
    let ready = Command::new("curl")
        .args(["-sk", "--max-time", "5", &format!("{server}/readyz")])
        .output()
        .expect("curl");
    assert_eq!(
        String::from_utf8_lossy(&ready.stdout),
        "ok",
        "through the load balancer's port on the host"
    );
    let dir = tempfile::tempdir().expect("a folder");
    let output = run(&[
        "export",
        "logs",
        "--name",
        cluster.0,
        &dir.path().display().to_string(),
    ]);
    assert!(output.status.success(), "{}", combined_output(&output));
    assert!(
        dir.path()
            .join(cluster.first())
            .join("manifests/etcd.yaml")
            .exists()
    );
    // an error captures where it comes from: the release program must hold what that reads
    let taken = joinder(&["create", "cluster", "--name", cluster.0])
        .env("RUST_BACKTRACE", "1")
        .output()
        .expect("joinder starts");
    assert_eq!(taken.status.code(), Some(4));
    assert!(
        combined_output(&taken).contains("already exists"),
        "{}",
        combined_output(&taken)
    );
}

fn the_agent_reads_metrics_and_control_groups(cluster: &Kept) {
    block_on(async {
        let limit = Duration::from_secs(10);
        let engine: Arc<dyn ContainerEngine> = Arc::new(engine().await);
        let attached = joinder::cluster::attach(&engine, cluster.0, limit)
            .await
            .expect("attached");
        for node in attached.nodes.iter().take(3) {
            let Ok(CallResult::HttpResponse { status: 200, body }) =
                node.agent().request(Call::Metrics, limit).await
            else {
                panic!("no metrics")
            };
            assert!(
                body.lines().any(|l| l == "etcd_server_is_learner 0"),
                "{}",
                node.name
            );
            let Ok(CallResult::Usage { usage }) = node.agent().request(Call::Usage, limit).await
            else {
                panic!("no usage")
            };
            assert!(
                usage.cpu_us > 1_000_000 && usage.memory > 100 << 20,
                "{usage:?}"
            );
        }
    });
}

/// etcd's members, an object, files in the container and in its volume, and the route to the worker's pods.
fn state_of(cluster: &Kept) -> String {
    let script = "cd /etc/kubernetes/pki/etcd; etcdctl --cacert=ca.crt --cert=server.crt --key=server.key member list
        kubectl get service server -o 'jsonpath={.metadata.uid}'; cat /usr/local/marker /var/marker; ip route | grep '172.29.4.0/24 via'";
    cluster.script(script)
}

fn it_is_saved_and_runs_again(cluster: &Kept, saved: &str) -> String {
    cluster.script("echo before | tee /usr/local/marker /var/marker");
    let state = state_of(cluster);
    succeeds(&["save", "--name", cluster.0, saved]);
    assert_eq!(
        state_of(cluster),
        state,
        "after all nodes were killed and started"
    );
    let second = run(&["fork", saved]);
    assert!(
        second.status.code() == Some(4)
            && combined_output(&second).contains("the fork needs its name"),
        "{}",
        combined_output(&second)
    );
    state
}

fn a_fork_has_the_saved_state(cluster: &Kept, saved: &str, state: &str) {
    let began = jiff::Timestamp::now();
    succeeds(&[
        "fork",
        saved,
        "--kubeconfig",
        &format!("{saved}/kubeconfig"),
    ]);
    let leases =
        cluster.script("kubectl -n kube-node-lease get leases -o 'jsonpath={..renewTime}'");
    let renewed = leases
        .split_whitespace()
        .filter(|time| time.parse::<jiff::Timestamp>().expect("a time") > began);
    assert_eq!(renewed.count(), 4, "each kubelet runs: {leases}");
    let dns = cluster.script("kubectl -n kube-system get pods -l k8s-app=kube-dns -o 'jsonpath={..containerStatuses[0].ready}'");
    assert_eq!(dns.trim(), "true true");
    assert_eq!(state_of(cluster), state);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_signal_at_any_time_leaves_nothing() {
    // While nodes are made, while kubeadm init runs, while nodes join.
    for (seconds, signal, code) in [
        (0.6, Signal::SIGINT, 130),
        (4.0, Signal::SIGTERM, 143),
        (14.0, Signal::SIGINT, 130),
    ] {
        let dir = tempfile::tempdir().expect("a folder");
        let dir_arg = dir.path().display().to_string();
        let mut child = joinder(&[
            "run",
            "workflows/join/parallel.yaml",
            "--name",
            "real-s",
            "--artifacts",
            &dir_arg,
        ])
        .spawn()
        .expect("starts");
        std::thread::sleep(Duration::from_secs_f64(seconds));
        kill(
            Pid::from_raw(i32::try_from(child.id()).expect("a pid")),
            signal,
        )
        .expect("sent");
        let status = child.wait().expect("ends");
        assert_eq!(status.code(), Some(code), "after {seconds} s");
        assert_eq!(leftovers("real-s"), [""; 0], "after {seconds} s");
        assert_eq!(
            events(dir.path()).last().map(|e| e["exit"].clone()),
            Some(code.into())
        );
    }
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn two_runs_side_by_side_do_not_touch_each_other() {
    let dirs: Vec<_> = (0..2)
        .map(|_| tempfile::tempdir().expect("a folder"))
        .collect();
    let children: Vec<_> = ["real-a", "real-b"]
        .iter()
        .zip(&dirs)
        .map(|(name, dir)| {
            joinder(&[
                "run",
                "workflows/join/single.yaml",
                "--name",
                name,
                "--artifacts",
                &dir.path().display().to_string(),
            ])
            .spawn()
            .expect("starts")
        })
        .collect();
    for (mut child, dir) in children.into_iter().zip(&dirs) {
        assert_eq!(child.wait().expect("ends").code(), Some(0));
        // invariants belong to no task, and their index is 0
        let expected = |e: &&serde_json::Value| {
            e["type"] == "judged" && e["index"] != 0 && e["judgement"]["verdict"] == "pass"
        };
        assert_eq!(events(dir.path()).iter().filter(expected).count(), 2);
    }
    assert_eq!(
        (leftovers("real-a"), leftovers("real-b")),
        (Vec::new(), Vec::new())
    );
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_binary_of_ones_own_is_what_runs() {
    let dir = tempfile::tempdir().expect("a folder");
    // joinder itself stands in for a kubeadm: it knows no `init`, and says so.
    let own = binary().display().to_string();
    let output = run_workflow(
        Path::new("workflows/join/single.yaml"),
        "real-o",
        dir.path(),
        &["--kubeadm", &own],
    );
    assert_eq!(
        output.status.code(),
        Some(100),
        "{}",
        combined_output(&output)
    );
    assert!(
        combined_output(&output).contains("kubeadm init failed on real-o-control-plane-1"),
        "{}",
        combined_output(&output)
    );
    assert_eq!(leftovers("real-o"), [""; 0]);
}

/// Every secret that the cluster's nodes hold, in pieces that a log could hold whole.
fn secrets(cluster: &Kept, nodes: usize) -> BTreeSet<String> {
    let files = "cat $(find /etc/kubernetes/pki -name '*.key') /var/lib/kubelet/pki/*.pem; grep -h client-key-data /etc/kubernetes/*.conf; \
                 cat /var/lib/kubelet/pods/*/volumes/kubernetes.io~projected/*/token; echo; \
                 grep -hE 'token:|certificateKey:|tlsBootstrapToken:' /kind/kubeadm.conf; \
                 kubeadm token list -o jsonpath='{.token}{\"\\n\"}'";
    let mut all = BTreeSet::new();
    for node in 1..=nodes {
        let name = format!("{}-control-plane-{node}", cluster.0);
        let output = run(&["exec", "--name", cluster.0, &name, "--", "sh", "-c", files]);
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let mut certificate = false;
        for line in text.lines() {
            if line.starts_with("-----") {
                certificate = line == "-----BEGIN CERTIFICATE-----";
            }
            let word = line
                .split_whitespace()
                .next_back()
                .unwrap_or_default()
                .trim_matches('"');
            if !certificate && !line.starts_with("-----") && word.len() >= 20 {
                // of a long one, what is in the middle: its beginning is the same for all
                let from = word.len() / 2 - (word.len() / 2).min(40);
                all.insert(word[from..word.len().min(from + 80)].to_owned());
            }
        }
    }
    all
}

/// The files below `dir` that hold one of `words`.
fn holders(dir: &Path, words: &BTreeSet<String>) -> BTreeSet<PathBuf> {
    let (mut open, mut found) = (vec![dir.to_owned()], BTreeSet::new());
    while let Some(dir) = open.pop() {
        for entry in std::fs::read_dir(&dir)
            .expect("a folder")
            .map(|e| e.expect("an entry"))
        {
            if entry.file_type().expect("a kind").is_dir() {
                open.push(entry.path());
                continue;
            }
            let text =
                String::from_utf8_lossy(&std::fs::read(entry.path()).expect("read")).into_owned();
            if words.iter().any(|word| text.contains(word.as_str())) {
                found.insert(entry.path());
            }
        }
    }
    found
}

fn no_artifact_holds_a_secret(cluster: &Kept, artifacts: &Path, secrets: &BTreeSet<String>) {
    // an attached cluster's secrets are not known: they are told by their shape
    succeeds(&[
        "export",
        "logs",
        "--name",
        cluster.0,
        &artifacts.join("exported").display().to_string(),
    ]);
    assert!(
        secrets.len() > 100 && secrets.iter().any(|s| s.contains('.')),
        "{} secrets",
        secrets.len()
    );
    assert_eq!(
        holders(artifacts, secrets),
        BTreeSet::from([artifacts.join("kubeconfig")]),
        "the kubeconfig is the one exception"
    );
    assert!(
        holders(artifacts, &BTreeSet::from([cluster.first()])).len() > 10,
        "the search finds what is there"
    );
}

fn the_kubeconfig_goes_with_the_cluster(
    cluster: &Kept,
    artifacts: &Path,
    secrets: &BTreeSet<String>,
) {
    use std::os::unix::fs::PermissionsExt;
    let (kept, own) = (artifacts.join("kubeconfig"), artifacts.join("config"));
    let own_arg = own.display().to_string();
    assert_eq!(
        std::fs::metadata(&kept).expect("kept").permissions().mode() & 0o777,
        0o600
    );
    succeeds(&[
        "export",
        "kubeconfig",
        "--name",
        cluster.0,
        "--kubeconfig",
        &own_arg,
    ]);
    assert!(
        std::fs::read_to_string(&own)
            .expect("read")
            .contains("current-context: joinder-real-k")
    );
    let printed = succeeds(&[
        "delete",
        "cluster",
        "--name",
        cluster.0,
        "--kubeconfig",
        &own_arg,
    ]);
    assert!(
        !kept.exists() && printed.contains(&format!("file {}", kept.display())),
        "{printed}"
    );
    assert!(
        !std::fs::read_to_string(&own)
            .expect("read")
            .contains("real-k"),
        "its entries are gone"
    );
    assert_eq!(holders(artifacts, secrets), BTreeSet::new());
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_doctor_finds_a_machine_fit_on_which_the_other_tests_pass() {
    let output = run(&["doctor", "-o", "json"]);
    let diagnosis: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(
        (output.status.code(), &diagnosis["ok"]),
        (Some(0), &true.into()),
        "{diagnosis:#}"
    );
    let verdict = |name: &str| {
        diagnosis["checks"]
            .as_array()
            .and_then(|all| all.iter().find(|c| c["name"] == name))
            .map(|c| c["verdict"].clone())
    };
    for name in ["engine", "/dev/kmsg", "images"] {
        assert_eq!(verdict(name), Some("ok".into()), "{diagnosis:#}");
    }
    let version: serde_json::Value =
        serde_json::from_slice(&run(&["version", "-o", "json"]).stdout).expect("JSON");
    assert!(version["engine"]["api"].is_string(), "{version:#}");
}
