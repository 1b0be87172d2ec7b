//! What a fast cluster does differently, and that other clusters do none of it.

use joinder_checks::plan::{Step, Task};

use crate::assertions::assert_contains;
use crate::support::{FinishedRun, Rig, plan};

const RESTART_NOTE: &str = "fast: restarted the kubelet of ";

/// Joins two control planes and a worker to a cluster with these further keys, and keeps the cluster.
async fn join_cluster(rig: &Rig, cluster_keys: &str, task_before_join: &str) -> FinishedRun {
    let text = format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 3, workers: 1, {cluster_keys}}}, tasks: [
           {{name: init, init: {{}}}},
           {task_before_join}
           {{name: join, join: {{}}, expect: {{members: {{voters: 3}}, nodes: {{ready: 4}}}}}}]}}"
    );
    let run = rig.run_and_retain(&plan(&text)).await;
    run.assert_no_failure();
    run
}

fn nodes_with_restarted_kubelet(run: &FinishedRun) -> Vec<String> {
    let messages = run.messages();
    let mut nodes: Vec<String> = messages
        .lines()
        .filter_map(|line| line.strip_prefix(RESTART_NOTE))
        .map(str::to_owned)
        .collect();
    nodes.sort();
    nodes
}

fn init_configuration(rig: &Rig) -> String {
    rig.read_file("one-control-plane-1", "/kind/kubeadm.conf")
}

#[tokio::test(start_paused = true)]
async fn a_fast_cluster_has_ecdsa_keys_and_restarts_the_kubelet_of_each_joining_control_plane() {
    let rig = Rig::new();

    let run = join_cluster(&rig, "fast: true", "").await;

    assert_contains(&init_configuration(&rig), "encryptionAlgorithm: ECDSA-P256");
    assert_eq!(
        nodes_with_restarted_kubelet(&run),
        ["one-control-plane-2", "one-control-plane-3"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_staged_join_restarts_each_kubelet_once() {
    let text = "{version: 2, cluster: {name: one, controlPlanes: 2, fast: true}, tasks: [
                  {name: init, init: {}}, {name: join, join: {order: staged}}]}";

    let run = Rig::new().run(&plan(text)).await;

    run.assert_no_failure();
    assert_eq!(nodes_with_restarted_kubelet(&run), ["one-control-plane-2"]);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_is_not_fast_by_default() {
    let rig = Rig::new();

    let run = join_cluster(&rig, "", "").await;

    assert!(!init_configuration(&rig).contains("encryptionAlgorithm"));
    assert_eq!(nodes_with_restarted_kubelet(&run), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_workflows_own_algorithm_wins() {
    let rig = Rig::new();
    let keys = "fast: true, kubeadm: '{kind: ClusterConfiguration, encryptionAlgorithm: RSA-3072}'";

    join_cluster(&rig, keys, "").await;

    assert_contains(&init_configuration(&rig), "encryptionAlgorithm: RSA-3072");
}

#[tokio::test(start_paused = true)]
async fn a_kubeadm_that_does_not_know_the_setting_keeps_its_keys() {
    let rig = Rig::with_kubernetes("v1.30.0");

    join_cluster(&rig, "fast: true", "").await;

    assert!(!init_configuration(&rig).contains("encryptionAlgorithm"));
}

#[tokio::test(start_paused = true)]
async fn no_kubelet_is_restarted_during_a_fault() {
    let fault = "{name: pause, fault: {id: still, do: {pause: {what: kubelet, nodes: cp1}}}},";

    let run = join_cluster(&Rig::new(), "fast: true", fault).await;

    assert_eq!(nodes_with_restarted_kubelet(&run), [""; 0]);
    assert_contains(
        &run.messages(),
        "is not restarted, because a fault is active",
    );
}

#[tokio::test(start_paused = true)]
async fn a_node_that_dies_while_booting_during_init_ends_the_run_and_nothing_is_left() {
    let rig = Rig::new();
    rig.engine
        .exit_on_start("one-control-plane-3", 255, "no cgroup");
    let text = "{version: 2, cluster: {name: one, controlPlanes: 3, fast: true}, tasks: [{name: init, init: {}}]}";

    let run = rig.run(&plan(text)).await;

    assert_contains(run.assert_aborted(), "no cgroup");
    run.assert_nothing_left();
}

/// Plans an upgrade with these further keys, and returns its task.
fn plan_upgrade(cluster_keys: &str, tasks_before: &str, keys: &str) -> Task {
    let text = format!(
        "{{version: 2, cluster: {{{cluster_keys}}}, tasks: [
           {{name: init, init: {{}}}}, {tasks_before} {{name: upgrade, upgrade: {{to: current}}, {keys}}}]}}"
    );
    plan(&text).tasks.pop().expect("a task")
}

#[test]
fn an_upgrade_takes_no_shortcut_that_could_undo_a_fault() {
    let kill = |what| {
        format!("faults: [{{on: {{after: 9s}}, do: {{kill: {{what: {what}, nodes: cp1}}}}}}]")
    };
    let pause = "{name: pause, fault: {id: a, do: {pause: {what: kubelet, nodes: cp1}}}},";
    let pause_and_heal = format!("{pause} {{name: heal, heal: a}},");
    for (cluster, before, keys, expected) in [
        ("fast: true", "", "", true),
        ("fast: false", "", "", false),
        ("fast: true", "", &kill("kubeadm"), true),
        ("fast: true", "", &kill("etcd"), false),
        ("fast: true", pause, "", false),
        ("fast: true", &pause_and_heal, "", true),
    ] {
        let Step::Upgrade(upgrade) = plan_upgrade(cluster, before, keys).step else {
            panic!("the last task is no upgrade");
        };

        assert_eq!(
            upgrade.takes_shortcuts, expected,
            "{cluster} {before} {keys}"
        );
    }
}

#[test]
fn the_default_timeout_of_an_upgrade_grows_with_its_nodes() {
    for (cluster, keys, minutes) in [
        ("controlPlanes: 1", "", 10),
        ("controlPlanes: 3, workers: 2", "", 24),
        ("controlPlanes: 3, workers: 2", "timeout: 10m", 10),
    ] {
        let timeout = plan_upgrade(cluster, "", keys).timeout.duration();

        assert_eq!(timeout.as_secs(), minutes * 60, "{cluster} {keys}");
    }
}
