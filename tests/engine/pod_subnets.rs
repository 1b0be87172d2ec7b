//! Ranges and routes of pods follow the subnet in kubeadm's configuration.

use joinder::kinder::action::{ActionOptions, KinderAction};
use joinder::sys::stop::Stop;

use crate::actions::{done, file, options};
use crate::support::{Rig, plan};

async fn run(cluster: &str, tasks: &str) -> Rig {
    let rig = Rig::new();
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, workers: 1, {cluster}}}, tasks: [{tasks}]}}"
    ));

    let ran = rig.run_with_retain(&plan, "r1", &Stop::new(), true).await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.reason());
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

/// The node's pods get addresses of this range, its Node object gets the range, and the first control plane has a route to it.
fn assert_range(rig: &Rig, node: &str, range: &str) {
    assert_eq!(file(rig, node, "/kind/pod-range").trim(), range);
    assert!(file(rig, node, "/etc/cni/net.d/10-pods.conflist").contains(range));
    assert!(
        file(rig, "one-control-plane-1", "/kind/network.sh").contains(&format!("{range} via "))
    );
}

#[tokio::test(start_paused = true)]
async fn nodes_that_are_created_at_first_or_later_get_ranges_of_the_workflows_subnet() {
    let cluster = "kubeadm: '{kind: ClusterConfiguration, networking: {podSubnet: 172.29.4.0/22}}'";

    let rig = run(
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
    let rig = run("", "{name: create, create: {}}").await;
    assert_range(&rig, "one-worker-1", "10.244.2.0/24");

    let error = done(
        &rig,
        KinderAction::KubeadmInit,
        with_subnet("192.168.0.0/24"),
    )
    .await
    .0
    .expect_err("too small");
    assert!(
        error.is_bad_request() && error.to_string().contains("192.168.0.0/24 is too small"),
        "{error}"
    );

    done(
        &rig,
        KinderAction::KubeadmConfig,
        with_subnet("172.29.0.0/16"),
    )
    .await
    .0
    .expect("written");
    assert_range(&rig, "one-worker-1", "172.29.2.0/24");

    done(
        &rig,
        KinderAction::KubeadmInit,
        with_subnet("192.168.0.0/20"),
    )
    .await
    .0
    .expect("initialized");
    assert_range(&rig, "one-worker-1", "192.168.2.0/24");
}

#[tokio::test(start_paused = true)]
async fn the_ranges_of_an_initialized_cluster_stay() {
    let rig = crate::actions::nodes().await;

    done(
        &rig,
        KinderAction::KubeadmConfig,
        with_subnet("172.29.0.0/16"),
    )
    .await
    .0
    .expect("written");

    assert_range(&rig, "one-worker-1", "10.244.4.0/24");
}
