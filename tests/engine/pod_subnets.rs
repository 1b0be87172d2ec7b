//! Ranges and routes of pods follow the subnet in kubeadm's configuration.

use joinder_kinder::action::{ActionOptions, KinderAction};

use crate::actions::{create_nodes, do_action, options, try_action};
use crate::assertions::assert_contains;
use crate::support::{Rig, plan};

/// Runs these tasks for a control plane and a worker, and keeps the cluster. `cluster_keys` go into the workflow's `cluster`.
async fn create_cluster(cluster_keys: &str, tasks: &str) -> Rig {
    let rig = Rig::new();
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, workers: 1, {cluster_keys}}}, tasks: [{tasks}]}}"
    ));

    rig.run_and_retain(&plan).await.assert_no_failure();
    rig
}

fn with_subnet(subnet: &str) -> ActionOptions {
    let mut options = options();
    options
        .kubeadm_overrides
        .add_documents(&format!(
            "{{kind: ClusterConfiguration, networking: {{podSubnet: {subnet}}}}}"
        ))
        .expect("a patch");
    options
}

/// Asserts that the node's Node object and its pods get this range, and that the first control plane has a route to it.
fn assert_range(rig: &Rig, node: &str, range: &str) {
    assert_eq!(rig.read_file(node, "/kind/pod-range").trim(), range);
    assert_contains(
        &rig.read_file(node, "/etc/cni/net.d/10-pods.conflist"),
        range,
    );

    let routes = rig.read_file("one-control-plane-1", "/kind/network.sh");
    assert_contains(&routes, &format!("{range} via "));
}

#[tokio::test(start_paused = true)]
async fn nodes_that_are_created_at_first_or_later_get_ranges_of_the_workflows_subnet() {
    let cluster = "kubeadm: '{kind: ClusterConfiguration, networking: {podSubnet: 172.29.4.0/22}}'";

    let rig = create_cluster(
        cluster,
        "{name: init, init: {}}, {name: join, join: {}}, {name: grow, scale: {workers: 3}}",
    )
    .await;

    assert_range(&rig, "one-worker-1", "172.29.6.0/24");
    assert_range(&rig, "one-worker-2", "172.29.7.0/24");
    assert_range(&rig, "one-worker-3", "172.29.4.0/24");
}

#[tokio::test(start_paused = true)]
async fn a_patch_for_kubeadm_init_moves_the_ranges() {
    let rig = create_cluster("", "{name: create, create: {}}").await;
    assert_range(&rig, "one-worker-1", "10.244.2.0/24");

    let (result, _) = try_action(
        &rig,
        KinderAction::KubeadmInit,
        with_subnet("192.168.0.0/24"),
    )
    .await;
    let error = result.expect_err("too small");
    assert!(error.is_bad_request(), "{error}");
    assert_contains(&error.to_string(), "192.168.0.0/24 is too small");

    do_action(
        &rig,
        KinderAction::KubeadmConfig,
        with_subnet("172.29.0.0/16"),
    )
    .await;
    assert_range(&rig, "one-worker-1", "172.29.2.0/24");

    do_action(
        &rig,
        KinderAction::KubeadmInit,
        with_subnet("192.168.0.0/20"),
    )
    .await;
    assert_range(&rig, "one-worker-1", "192.168.2.0/24");
}

#[tokio::test(start_paused = true)]
async fn the_ranges_of_an_initialized_cluster_stay() {
    let rig = create_nodes().await;

    do_action(
        &rig,
        KinderAction::KubeadmConfig,
        with_subnet("172.29.0.0/16"),
    )
    .await;

    assert_range(&rig, "one-worker-1", "10.244.4.0/24");
}
