//! Existing clusters are found, followed and collected by the labels in the engine alone.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use joinder_agent::Call;
use joinder_cluster::observe::Observer;
use joinder_cluster::{ClusterTracker, InventoryError};
use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::label::{self, Labels, Lifetime};
use joinder_containers::engine::{ContainerEngine, ContainerSpec, NetworkAttachment, NetworkSpec};
use joinder_model::state::Bus;
use joinder_system::owner::Uncertainty;
use joinder_system::stop::Stop;

use crate::assertions::assert_contains;
use crate::support::{Rig, plan, standard_plan};

const TIMEOUT: Duration = Duration::from_mins(2);

const CONTROL_PLANES: [&str; 3] = [
    "one-control-plane-1",
    "one-control-plane-2",
    "one-control-plane-3",
];

/// A rig with the running cluster `one`.
async fn rig_with_cluster() -> Rig {
    let rig = Rig::new();
    rig.run_and_retain(&standard_plan("one", "serial")).await;
    rig
}

#[tokio::test(start_paused = true)]
async fn a_cluster_is_found_and_spoken_to_by_its_labels() {
    let rig = rig_with_cluster().await;
    let engine: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());

    let complete = joinder_cluster::attach(&engine, "one", TIMEOUT)
        .await
        .expect("it exists");
    let names: Vec<&str> = complete
        .nodes
        .iter()
        .map(|node| node.name.as_str())
        .collect();
    assert_eq!(names[..3], CONTROL_PLANES);
    assert_eq!(names[3..], ["one-worker-1"]);
    assert_eq!(complete.endpoint.as_str(), "10.213.0.2:6443");
    assert_eq!(complete.kubernetes.as_str(), "v1.36.3");
    assert_eq!(complete.absent, []);

    let error = joinder_cluster::find_cluster(&rig.engine, "two")
        .await
        .expect_err("it does not exist");
    assert_eq!(error.to_string(), "no cluster \"two\"; there are: one");

    // A node that has exited is reported as absent.
    rig.engine.exit_now("one-worker-1", 0, "");
    let without_worker = joinder_cluster::attach(&engine, "one", TIMEOUT)
        .await
        .expect("it exists");
    let absent: Vec<&str> = without_worker
        .absent
        .iter()
        .map(|node| node.name.as_str())
        .collect();
    assert_eq!(without_worker.nodes.len(), 3);
    assert_eq!(absent, ["one-worker-1"]);

    let dir = tempfile::tempdir().expect("a folder");
    let missing_logs = without_worker.export_logs(dir.path()).await;
    assert!(
        missing_logs
            .iter()
            .any(|reason| reason.starts_with("one-worker-1 does not run: ")),
        "{missing_logs:?}"
    );

    // So is a control plane that exits later.
    rig.engine.exit_now("one-control-plane-3", 137, "");
    let nodes = without_worker.running_and_absent_nodes().await;
    assert_eq!(
        nodes.absent[1].to_string(),
        "one-control-plane-3 does not run: it is exited (code 137)"
    );

    // Without any running node, nothing can be attached.
    for node in CONTROL_PLANES {
        rig.engine.exit_now(node, 0, "");
    }
    let result = joinder_cluster::attach(&engine, "one", TIMEOUT).await;
    assert!(matches!(result.err(), Some(InventoryError::Down { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_changes_is_followed() {
    let rig = rig_with_cluster().await;
    let mut tracker = ClusterTracker::new(Arc::new(rig.engine.clone()));
    let all_nodes = joinder_cluster::find_cluster(&rig.engine, "one")
        .await
        .expect("it exists");

    // A node that appears later is connected later.
    let mut all_but_one = all_nodes.clone();
    let late_node = all_but_one.nodes.pop().expect("a node").name;
    let mut connected = Vec::new();
    for listing in [&all_but_one, &all_nodes] {
        let removed = tracker.update(listing, |_| false);
        assert_eq!(removed, Vec::<String>::new());
        while !tracker.has_tried_all_nodes() {
            if let Some(node) = tracker.finish_next_attempt().await {
                connected.push(node.name.clone());
            }
        }
    }
    assert_eq!(connected.len(), 4);
    assert_eq!(connected.last(), Some(&late_node));

    // A lost agent is connected again.
    let lost_node = "one-control-plane-2";
    tracker.update(&all_nodes, |node| node == lost_node);
    assert!(
        tracker.finish_next_attempt().await.is_none(),
        "it is no new node"
    );
    assert!(tracker.nodes()[lost_node].connect_error.is_none());

    // An agent that does not answer is reported, and tried again.
    rig.nodes.mute_agent(lost_node);
    for _ in 0..2 {
        tracker.update(&all_nodes, |node| node == lost_node);
        assert!(tracker.finish_next_attempt().await.is_none());
        let error = tracker.nodes()[lost_node].connect_error.clone();
        assert_contains(&error.expect("no answer"), "did not answer in 3.0s");
    }

    // A node that has exited is shown with its state, and one that was removed is dropped.
    rig.engine.exit_now("one-worker-1", 137, "");
    let mut listing = joinder_cluster::find_cluster(&rig.engine, "one")
        .await
        .expect("it exists");
    tracker.update(&listing, |_| false);
    assert_eq!(tracker.nodes()["one-worker-1"].state, "exited");

    listing.nodes.retain(|node| node.name != "one-worker-1");
    assert_eq!(tracker.update(&listing, |_| false), ["one-worker-1"]);
}

/// The labels of a cluster with this value for the process that owns it.
fn labels_with_owner(run_id: &str, owner: &str) -> Labels {
    let mut labels = label::for_cluster(run_id, "c", Lifetime::UntilDeleted);
    labels.insert(label::OWNER.into(), owner.into());
    labels
}

/// Creates a network and a container in it, which are both called `nNUMBER`.
async fn create_network_and_container(rig: &Rig, number: u8, labels: Labels) {
    let name = format!("n{number}");
    let network = NetworkSpec {
        has_ipv6: false,
        is_internal: false,
        name: name.clone(),
        subnet: Subnet([10, 213, number]),
        labels: labels.clone(),
    };
    rig.engine.create_network(&network).await.expect("created");

    let container = ContainerSpec {
        name: name.clone(),
        image: "node".into(),
        labels,
        network: Some(NetworkAttachment {
            ipv6_address: None,
            network: name,
            address: network.subnet.address(11),
        }),
        ..ContainerSpec::default()
    };
    rig.engine
        .create_container(&container)
        .await
        .expect("created");
}

#[tokio::test(start_paused = true)]
async fn only_what_dead_processes_own_is_collected() {
    let rig = Rig::new();
    let living = label::for_cluster("living", "a", Lifetime::Process);
    let kept = label::for_cluster("kept", "b", Lifetime::UntilDeleted);
    let (_pid, this_machine) = living[label::OWNER].split_once('@').expect("several parts");
    let dead = labels_with_owner("same-id", &format!("{}@{this_machine}", i32::MAX));
    let foreign = Labels::new();
    let of_other_machine = labels_with_owner("same-id", "1@1@00000000@1");
    let of_other_version = labels_with_owner("unreadable", "1@1@00000000");
    let all_labels = [
        living,
        kept,
        dead,
        foreign,
        of_other_machine,
        of_other_version,
    ];
    for (number, labels) in (1..).zip(all_labels) {
        create_network_and_container(&rig, number, labels).await;
    }

    let report = joinder_cluster::collect_garbage(&rig.engine, TIMEOUT, &Stop::new().hard)
        .await
        .expect("the engine answers");

    assert_eq!(report.removed, ["container n3", "network n3"]);
    assert!(report.left.is_empty(), "{:?}", report.left);
    assert_eq!(rig.engine.objects_with_labels(&[]).len(), 10);
    let uncertain: Vec<_> = report
        .uncertain
        .iter()
        .map(|run| (run.run_id.as_str(), run.reason))
        .collect();
    assert_eq!(
        uncertain,
        [
            ("same-id", Uncertainty::OtherKernel),
            ("unreadable", Uncertainty::Unidentified)
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn an_endpoint_that_the_cluster_holds_itself_is_used_for_joins_and_found_again() {
    let configured = "kubeadm: '{kind: ClusterConfiguration, controlPlaneEndpoint: api.lab.test}'";
    for (settings, endpoint) in [
        ("endpoint: own, ports: {endpoint: 8443}", "10.213.0.2:8443"),
        (configured, "api.lab.test:6443"),
    ] {
        let rig = Rig::new();
        let workflow = format!(
            "{{version: 2, cluster: {{name: one, workers: 1, {settings}}},
              tasks: [{{name: init, init: {{}}}}, {{name: join, join: {{nodes: workers}}}}]}}"
        );

        let run = rig.run_and_retain(&plan(&workflow)).await;

        run.assert_no_failure();
        let discovery = rig.read_file("one-worker-1", "/kinder/discovery.conf");
        assert_contains(&discovery, &format!("server: https://{endpoint}\n"));

        let engine: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());
        let cluster = joinder_cluster::attach(&engine, "one", TIMEOUT)
            .await
            .expect("it exists");
        assert_eq!(cluster.endpoint, endpoint);
        assert!(cluster.load_balancer.is_none());
        assert_ne!(cluster.host_port, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_observer_of_a_run_listens_for_the_exits_of_etcd() {
    static LISTENERS: AtomicUsize = AtomicUsize::new(0);
    let rig = Rig::new();
    rig.nodes.refuse_calls(|call| {
        let listens = matches!(
            call,
            Call::SampleNode(joinder_agent::NodeSampling {
                ignores_exits: false,
                ..
            })
        );
        LISTENERS.fetch_add(listens.into(), Ordering::Relaxed);
        false
    });
    rig.run_and_retain(&standard_plan("one", "serial")).await;
    assert!(LISTENERS.swap(0, Ordering::Relaxed) >= CONTROL_PLANES.len());
    let engine: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());
    let cluster = joinder_cluster::attach(&engine, "one", TIMEOUT).await;

    let observer = Observer::start_for_display(&cluster.expect("it exists").nodes, &Bus::new());
    tokio::time::sleep(Duration::from_secs(3)).await;

    assert!(!observer.read_state(|state| state.members.is_empty()));
    assert_eq!(LISTENERS.load(Ordering::Relaxed), 0);
}
