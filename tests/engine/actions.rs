//! kinder's actions on a cluster whose nodes are created and not joined.

use std::sync::Arc;
use std::time::Duration;

use joinder_cluster::kubeadm::overrides::{CopyCerts, DiscoveryMode, KubeadmOverrides};
use joinder_cluster::node::PatchFile;
use joinder_containers::engine::ContainerEngine;
use joinder_containers::engine::label::Labels;
use joinder_kinder::action::{ActionError, ActionOptions, KinderAction, run_action};
use joinder_model::event::Event;
use joinder_model::state::Bus;
use joinder_steps::step::Order;
use joinder_system::stop::Stop;

use crate::assertions::assert_contains;
use crate::support::engine::EngineCall;
use crate::support::{Rig, image_file, plan};

const ALL_ACTIONS: [KinderAction; 10] = [
    KinderAction::ClusterInfo,
    KinderAction::CopyCerts,
    KinderAction::KubeadmConfig,
    KinderAction::KubeadmInit,
    KinderAction::KubeadmJoin,
    KinderAction::KubeadmReset,
    KinderAction::KubeadmUpgrade,
    KinderAction::LoadBalancer,
    KinderAction::SetupExternalCa,
    KinderAction::SmokeTest,
];

/// The files in `/etc/kubernetes/pki` that all control planes share.
const SHARED_PKI_FILES: [&str; 8] = [
    "ca.crt",
    "ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "sa.pub",
    "sa.key",
    "etcd/ca.crt",
    "etcd/ca.key",
];

const SKEWED_WORKFLOW: &str =
    "{version: 2, cluster: {name: one, controlPlanes: 3, workers: 1, versions: [{nodes: [cp3, workers], kubernetes: v1.30.4}]},
    tasks: [{name: create, create: {}}, {name: init, init: {}}, {name: join, join: {}}]}";

/// A rig whose node image already has the files that `kubeadm init` would write, and a version to upgrade to.
fn rig_with_kubeadm_files() -> Rig {
    let mut files = vec![
        image_file("/kind/version", "v1.36.3\n"),
        image_file("/kinder/upgrade/version", "v1.37.2\n"),
        image_file(
            "/etc/kubernetes/admin.conf",
            "server: https://10.213.0.2:6443\n",
        ),
        image_file(
            "/etc/kubernetes/manifests/kube-apiserver.yaml",
            "kind: Pod\n",
        ),
    ];
    for name in SHARED_PKI_FILES {
        let path = format!("/etc/kubernetes/pki/{name}");
        files.push(image_file(&path, &format!("{name} of the image")));
    }

    let rig = Rig::new();
    rig.engine.add_image("node", Labels::new(), files);
    rig
}

/// Creates the containers of three control planes and a worker, without running kubeadm.
pub(crate) async fn create_nodes() -> Rig {
    let workflow = "{version: 2, cluster: {name: one, controlPlanes: 3, workers: 1}, tasks: [{name: create, create: {}}]}";
    let rig = rig_with_kubeadm_files();
    rig.run_and_retain(&plan(workflow))
        .await
        .assert_no_failure();
    rig
}

/// Runs the first `task_count` tasks of [`SKEWED_WORKFLOW`], and keeps the cluster.
async fn create_skewed_cluster(task_count: usize) -> Rig {
    let rig = rig_with_kubeadm_files();
    let old_programs = [
        image_file("/usr/bin/kubeadm", "kubeadm v1.30.4"),
        image_file("/usr/bin/kubelet", "kubelet v1.30.4"),
    ];
    rig.engine
        .add_image("node-v1.30.4", Labels::new(), old_programs);
    let mut plan = plan(SKEWED_WORKFLOW);
    plan.tasks.truncate(task_count);

    rig.run_and_retain(&plan).await.assert_no_failure();
    rig
}

pub(crate) fn options() -> ActionOptions {
    ActionOptions {
        inspects_nodes: true,
        cluster_name: "one".into(),
        only_node: None,
        dry_run: false,
        wait: Duration::ZERO,
        order: Order::Serial,
        upgrade_version: Some("v1.37.2".into()),
        patches: vec![PatchFile {
            name: "etcd.json".into(),
            contents: b"{}".to_vec(),
        }],
        kubeadm_overrides: KubeadmOverrides {
            verbosity: Some(3),
            copy_certs: CopyCerts::Manual,
            discovery: Some(DiscoveryMode::File),
            has_patches_dir: true,
            ..KubeadmOverrides::default()
        },
    }
}

fn dry_run() -> ActionOptions {
    ActionOptions {
        dry_run: true,
        ..options()
    }
}

fn only_node(node: &str) -> ActionOptions {
    ActionOptions {
        only_node: Some(node.into()),
        ..options()
    }
}

fn wait_up_to(wait: Duration) -> ActionOptions {
    ActionOptions { wait, ..options() }
}

/// Runs an action, and returns its result and the events that it published.
pub(crate) async fn try_action(
    rig: &Rig,
    action: KinderAction,
    options: ActionOptions,
) -> (Result<(), ActionError>, Vec<Event>) {
    let engine: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());
    let bus = Bus::new();
    let mut subscription = bus.subscribe();

    let result = run_action(action, options, &engine, &bus, &Stop::new()).await;

    bus.close();
    let mut events = Vec::new();
    while let Some(record) = subscription.recv().await {
        events.push(record.event);
    }
    (result, events)
}

/// Runs an action that must succeed, and returns the events that it published.
pub(crate) async fn do_action(
    rig: &Rig,
    action: KinderAction,
    options: ActionOptions,
) -> Vec<Event> {
    let (result, events) = try_action(rig, action, options).await;
    if let Err(error) = result {
        panic!("{action:?}: {error}\n{}", messages(&events));
    }
    events
}

/// Each call of kubeadm, as `NODE: ARGUMENTS`.
fn kubeadm_commands(events: &[Event]) -> Vec<String> {
    let mut commands = Vec::new();
    for event in events {
        if let Event::KubeadmStarted { node, argv, .. } = event {
            commands.push(format!("{node}: {}", argv[1..].join(" ")));
        }
    }
    commands
}

/// Notes and warnings, one a line.
fn messages(events: &[Event]) -> String {
    let mut lines = Vec::new();
    for event in events {
        if let Event::Note { text } | Event::Warning { text } = event {
            lines.push(text.as_str());
        }
    }
    lines.join("\n")
}

/// The version of kubeadm's API in the node's configuration, such as `v1beta4`.
fn kubeadm_api_version(rig: &Rig, node: &str) -> String {
    let config = rig.read_file(node, "/kind/kubeadm.conf");
    let version = config.lines().find_map(|line| {
        line.trim_start_matches("apiVersion: ")
            .strip_prefix("kubeadm.k8s.io/")
    });
    version.unwrap_or_default().to_owned()
}

/// Whether a call only asks the engine something. An `exec` does not count: it starts an agent, which can do anything.
fn is_read_only(call: &EngineCall) -> bool {
    ["list", "inspect", "read", "look", "ask"]
        .iter()
        .any(|verb| call.action.starts_with(verb))
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_of_any_action_touches_nothing_and_prints_what_it_would_do() {
    let rig = create_nodes().await;

    for action in ALL_ACTIONS {
        let earlier_call_count = rig.engine.calls().len();

        let events = do_action(&rig, action, dry_run()).await;

        let calls = rig.engine.calls().split_off(earlier_call_count);
        assert!(calls.iter().all(is_read_only), "{action:?}: {calls:?}");
        assert!(
            !messages(&events).is_empty() || action == KinderAction::LoadBalancer,
            "{action:?} prints nothing"
        );
    }

    let printed = messages(&do_action(&rig, KinderAction::KubeadmJoin, dry_run()).await);
    for part in [
        "one-control-plane-3: write /kinder/patches/etcd.json (2 bytes)",
        "one-control-plane-2: write /etc/kubernetes/pki/etcd/ca.key",
        "kind: JoinConfiguration",
        "one-worker-1: run kubeadm join --config /kind/kubeadm.conf --v=3",
        "one-lb: write /kind/backends",
    ] {
        assert_contains(&printed, part);
    }
    assert!(
        !printed.contains("abcdef.0123456789abcdef"),
        "a token is shown\n{printed}"
    );
}

#[tokio::test(start_paused = true)]
async fn control_planes_join_before_workers_and_the_balancer_follows_the_cluster() {
    let rig = create_nodes().await;
    assert_eq!(rig.load_balancer_backends(), Vec::<String>::new());

    let events = do_action(&rig, KinderAction::KubeadmInit, options()).await;
    assert_eq!(
        kubeadm_commands(&events),
        ["one-control-plane-1: init --config /kind/kubeadm.conf --v=3"]
    );
    assert_eq!(rig.load_balancer_backends(), ["one-control-plane-1"]);
    let config = rig.read_file("one-control-plane-1", "/kind/kubeadm.conf");
    assert_contains(&config, "directory: /kinder/patches");
    assert!(!config.contains("certificateKey"), "{config}");

    // Each action starts without knowing of the earlier ones, as a new process does.
    do_action(
        &rig,
        KinderAction::KubeadmJoin,
        only_node("one-control-plane-3"),
    )
    .await;
    assert_eq!(
        rig.load_balancer_backends(),
        ["one-control-plane-1", "one-control-plane-3"]
    );

    do_action(
        &rig,
        KinderAction::KubeadmJoin,
        only_node("one-control-plane-2"),
    )
    .await;
    assert_eq!(
        rig.load_balancer_backends(),
        [
            "one-control-plane-1",
            "one-control-plane-2",
            "one-control-plane-3"
        ]
    );
    assert_eq!(
        rig.read_file("one-control-plane-2", "/kinder/patches/etcd.json"),
        "{}"
    );
}

#[tokio::test(start_paused = true)]
async fn nodes_of_another_version_have_its_programs_and_documents_that_it_reads() {
    let rig = create_skewed_cluster(1).await;

    for (node, version, kubeadm) in [
        ("one-control-plane-2", "v1.36.3\n", ""),
        ("one-control-plane-3", "v1.30.4\n", "kubeadm v1.30.4"),
        ("one-worker-1", "v1.30.4\n", "kubeadm v1.30.4"),
    ] {
        assert_eq!(rig.read_file(node, "/kind/version"), version);
        assert_eq!(rig.read_file(node, "/usr/bin/kubeadm"), kubeadm);
    }
    assert_eq!(
        rig.read_file("one-worker-1", "/usr/bin/kubelet"),
        "kubelet v1.30.4"
    );

    // The container from which the old programs were copied is gone.
    let containers = rig.engine.list_containers(&[]).await.expect("listed");
    assert_eq!(containers.len(), 5, "{containers:?}");
    assert!(
        containers
            .iter()
            .all(|container| container.name.starts_with("one-")),
        "{containers:?}"
    );

    // An action has no plan, so it reads the versions from the nodes.
    do_action(&rig, KinderAction::KubeadmInit, options()).await;
    do_action(&rig, KinderAction::KubeadmJoin, options()).await;
    assert_eq!(kubeadm_api_version(&rig, "one-control-plane-1"), "v1beta4");
    assert_eq!(kubeadm_api_version(&rig, "one-control-plane-2"), "v1beta4");
    assert_eq!(kubeadm_api_version(&rig, "one-control-plane-3"), "v1beta3");
    assert_eq!(kubeadm_api_version(&rig, "one-worker-1"), "v1beta3");

    // A run takes them from its plan.
    let joined_by_run = create_skewed_cluster(3).await;
    assert_eq!(
        kubeadm_api_version(&joined_by_run, "one-control-plane-2"),
        "v1beta4"
    );
    assert_eq!(
        kubeadm_api_version(&joined_by_run, "one-worker-1"),
        "v1beta3"
    );
}

#[tokio::test(start_paused = true)]
async fn a_kubeadm_of_another_version_pulls_no_images_of_its_own() {
    let rig = create_skewed_cluster(3).await;

    let never_pulls = |node| {
        rig.read_file(node, "/kind/kubeadm.conf")
            .contains("imagePullPolicy: Never")
    };
    assert!(never_pulls("one-control-plane-3"));
    assert!(!never_pulls("one-control-plane-2"));
}

#[tokio::test(start_paused = true)]
async fn all_join_in_kinders_order_or_all_at_once() {
    for (order, first_node, expected_at_once) in [
        (Order::Serial, "one-control-plane-2", 1),
        (Order::Parallel, "", 3),
    ] {
        let rig = create_nodes().await;
        do_action(&rig, KinderAction::KubeadmInit, options()).await;

        let join_options = ActionOptions { order, ..options() };
        let events = do_action(&rig, KinderAction::KubeadmJoin, join_options).await;

        let joins = kubeadm_commands(&events);
        assert_eq!(joins.len(), 3, "{joins:?}");
        assert!(joins[0].starts_with(first_node), "{joins:?}");
        let first_end = events
            .iter()
            .position(|event| matches!(event, Event::KubeadmFinished { .. }))
            .expect("a join has ended");
        let started_at_once = kubeadm_commands(&events[..first_end]).len();
        assert_eq!(started_at_once, expected_at_once, "{order:?}");
        assert_eq!(rig.load_balancer_backends().len(), 3);

        let (_, reset_events) = try_action(&rig, KinderAction::KubeadmReset, options()).await;

        let resets = kubeadm_commands(&reset_events);
        let last_reset = resets.last().expect("a reset");
        assert!(
            last_reset.starts_with("one-control-plane-1:"),
            "the first node is reset last: {resets:?}"
        );
        assert_eq!(rig.load_balancer_backends(), Vec::<String>::new());
    }
}

#[tokio::test(start_paused = true)]
async fn certificates_are_copied_from_the_first_and_a_key_may_be_missing() {
    let rig = create_nodes().await;

    let events = do_action(&rig, KinderAction::CopyCerts, options()).await;

    assert_contains(
        &messages(&events),
        "to one-control-plane-2, one-control-plane-3",
    );
    let key = rig.read_file("one-control-plane-3", "/etc/kubernetes/pki/etcd/ca.key");
    assert_eq!(key, "etcd/ca.key of the image");
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_ends_when_each_node_is_whole_again() {
    let rig = create_nodes().await;
    do_action(&rig, KinderAction::KubeadmInit, options()).await;
    do_action(&rig, KinderAction::KubeadmJoin, options()).await;
    let wait = Duration::from_secs(30);

    let events = do_action(&rig, KinderAction::KubeadmUpgrade, wait_up_to(wait)).await;
    assert_contains(&messages(&events), "one-control-plane-3 is Ready");

    // It is not enough that the kubelet reports the new version: the static pods must be Ready too.
    rig.nodes
        .set_pod_unready("one-control-plane-1", "kube-apiserver-one-control-plane-2");
    let (result, _) = try_action(&rig, KinderAction::KubeadmUpgrade, wait_up_to(wait)).await;
    let error = result.expect_err("a pod is not Ready").to_string();
    assert_contains(&error, "one-control-plane-2 is Ready: not within");
    assert_contains(&error, "kube-apiserver: its pod is not Ready");
}

#[tokio::test(start_paused = true)]
async fn init_waits_until_the_controller_manager_signs_tokens() {
    for is_signed in [true, false] {
        let rig = create_nodes().await;
        if !is_signed {
            rig.nodes
                .set_pod_unready("one-control-plane-1", "bootstrap-signer");
        }
        let began = tokio::time::Instant::now();

        let events = do_action(
            &rig,
            KinderAction::KubeadmInit,
            wait_up_to(Duration::from_mins(5)),
        )
        .await;

        // The wait for a signature gives up one interval before its minute is over.
        assert_eq!(began.elapsed() < Duration::from_secs(50), is_signed);
        let printed = messages(&events);
        assert_eq!(printed.contains("has signed none"), !is_signed, "{printed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_workers_kubelet_finds_the_cluster_without_the_authoritys_key() {
    let rig = create_nodes().await;

    let (_, events) = try_action(&rig, KinderAction::SetupExternalCa, dry_run()).await;

    // kubeadm writes the worker's own address into the kubeconfig, so a later command must replace it by the load balancer's.
    let printed = messages(&events);
    let (_, later_commands) = printed
        .split_once("one-worker-1: run kubeadm init phase kubeconfig kubelet")
        .unwrap_or_else(|| panic!("{printed}"));
    assert_contains(later_commands, "set-cluster");
    assert_contains(
        later_commands,
        "/etc/kubernetes/kubelet.conf https://10.213.0.2:6443",
    );
}

fn upgrade_to(version: Option<&str>) -> ActionOptions {
    ActionOptions {
        upgrade_version: version.map(Into::into),
        ..options()
    }
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_done_is_refused_before_anything_is_tried() {
    use KinderAction::{KubeadmInit, KubeadmJoin, KubeadmUpgrade};
    let rig = create_nodes().await;
    let other_cluster = ActionOptions {
        cluster_name: "two".into(),
        ..options()
    };

    for (action, options, expected_error) in [
        (
            KubeadmJoin,
            only_node("one-worker-7"),
            "no node \"one-worker-7\"",
        ),
        (KubeadmJoin, only_node("one-control-plane-1"), "cannot join"),
        (KubeadmInit, other_cluster, "no cluster \"two\""),
        (
            KubeadmUpgrade,
            upgrade_to(None),
            "--upgrade-version is needed",
        ),
        (
            KubeadmUpgrade,
            upgrade_to(Some("ci/latest")),
            "is no version",
        ),
        (
            KubeadmUpgrade,
            upgrade_to(Some("v1.37.3")),
            "says v1.37.2, and not v1.37.3",
        ),
    ] {
        let (result, events) = try_action(&rig, action, options).await;

        let error = result.expect_err("it cannot be done");
        assert!(error.is_bad_request(), "{error}");
        assert_contains(&error.to_string(), expected_error);
        assert!(kubeadm_commands(&events).is_empty());
    }
}
