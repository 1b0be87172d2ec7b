//! What clusters there are, by labels alone.

use std::sync::Arc;
use std::time::Duration;

use joinder::cluster::{self, ClusterTracker, InventoryError};
use joinder::engine::api::Subnet;
use joinder::engine::label::{self, Labels, Lifetime};
use joinder::engine::{ContainerEngine, ContainerSpec, NetworkSpec};
use joinder::sys::owner::Uncertainty;
use joinder::sys::stop::Stop;

use crate::support::{Rig, workflow};

const LIMIT: Duration = Duration::from_mins(2);

#[tokio::test(start_paused = true)]
async fn a_cluster_is_found_and_spoken_to_by_its_labels() {
    let rig = Rig::new();
    rig.run_with_retain(&workflow("one", "serial"), "r1", &Stop::new(), true)
        .await;
    let runtime: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());
    let cluster = cluster::attach(&runtime, "one", LIMIT)
        .await
        .expect("it is there");
    let names: Vec<&str> = cluster.nodes.iter().map(|n| n.name.as_str()).collect();
    assert_eq!(
        names,
        [
            "one-control-plane-1",
            "one-control-plane-2",
            "one-control-plane-3",
            "one-worker-1"
        ]
    );
    assert_eq!(
        (cluster.endpoint.as_str(), cluster.kubernetes.as_str()),
        ("10.213.0.2:6443", "v1.36.3")
    );

    let error = cluster::find_cluster(&rig.engine, "two")
        .await
        .expect_err("it is not there");
    assert_eq!(error.to_string(), "no cluster \"two\"; there are: one");
    assert_eq!(cluster.absent, []);

    rig.engine.exit_now("one-worker-1", 0, "");
    let cluster = cluster::attach(&runtime, "one", LIMIT)
        .await
        .expect("it is there");
    let absent: Vec<&str> = cluster.absent.iter().map(|n| n.name.as_str()).collect();
    assert_eq!((cluster.nodes.len(), absent), (3, vec!["one-worker-1"]));
    let dir = tempfile::tempdir().expect("a folder");
    let missing = cluster.export_logs(dir.path()).await;
    assert!(
        missing
            .iter()
            .any(|what| what.starts_with("one-worker-1 does not run: ")),
        "{missing:?}"
    );
    for node in [
        "one-control-plane-1",
        "one-control-plane-2",
        "one-control-plane-3",
    ] {
        rig.engine.exit_now(node, 0, "");
    }
    let down = cluster::attach(&runtime, "one", LIMIT).await;
    assert!(matches!(down.err(), Some(InventoryError::Down { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_changes_is_followed() {
    let rig = Rig::new();
    rig.run_with_retain(&workflow("one", "serial"), "r1", &Stop::new(), true)
        .await;
    let runtime: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());
    let mut following = ClusterTracker::new(runtime);
    let found = cluster::find_cluster(&rig.engine, "one")
        .await
        .expect("it is there");
    // one that comes later is reached later
    let mut fewer = found.clone();
    let late = fewer.nodes.pop().expect("one").name;
    let mut reached = Vec::new();
    for found in [&fewer, &found] {
        assert_eq!(following.update(found, |_| false), Vec::<String>::new());
        while !following.has_tried_all_nodes() {
            reached.extend(
                following
                    .finish_next_attempt()
                    .await
                    .map(|node| node.name.clone()),
            );
        }
    }
    assert_eq!((reached.len(), reached.last()), (4, Some(&late)));

    // a lost agent is connected again, and one that does not answer is reported and retried
    following.update(&found, |node| node == "one-control-plane-2");
    assert!(
        following.finish_next_attempt().await.is_none(),
        "it is no new node"
    );
    assert_eq!(following.nodes()["one-control-plane-2"].connect_error, None);
    rig.nodes.mute("one-control-plane-2");
    for _ in 0..2 {
        following.update(&found, |node| node == "one-control-plane-2");
        assert!(following.finish_next_attempt().await.is_none());
        let why = following.nodes()["one-control-plane-2"]
            .connect_error
            .clone()
            .expect("it does not answer");
        assert!(why.contains("did not answer in 3.0s"), "{why}");
    }

    // what ends is shown with its state, what is removed is gone
    rig.engine.exit_now("one-worker-1", 137, "");
    let mut found = cluster::find_cluster(&rig.engine, "one")
        .await
        .expect("it is there");
    following.update(&found, |_| false);
    assert_eq!(following.nodes()["one-worker-1"].state, "exited");
    found.nodes.retain(|node| node.name != "one-worker-1");
    assert_eq!(following.update(&found, |_| false), ["one-worker-1"]);
}

#[tokio::test(start_paused = true)]
async fn only_what_dead_processes_own_is_collected() {
    let rig = Rig::new();
    let living = label::for_cluster("living", "a", Lifetime::Process);
    let kept = label::for_cluster("kept", "b", Lifetime::UntilDeleted);
    let owned_by = |run: &str, owner: &str| {
        let mut labels = label::for_cluster(run, "c", Lifetime::UntilDeleted);
        labels.insert(label::OWNER.into(), owner.into());
        labels
    };
    let (_, this_machine) = living[label::OWNER].split_once('@').expect("several parts");
    let dead = owned_by("same-id", &format!("{}@{this_machine}", i32::MAX));
    let of_other_machine = owned_by("same-id", "1@1@00000000@1");
    let of_other_version = owned_by("unreadable", "1@1@00000000");
    for (at, labels) in (1..).zip([
        &living,
        &kept,
        &dead,
        &Labels::new(),
        &of_other_machine,
        &of_other_version,
    ]) {
        let name = format!("n{at}");
        let network = NetworkSpec {
            name: name.clone(),
            subnet: Subnet([10, 213, at]),
            labels: labels.clone(),
        };
        rig.engine.create_network(&network).await.expect("made");
        let network = Some((name.clone(), network.subnet.address(11)));
        let spec = ContainerSpec {
            name,
            image: "node".into(),
            labels: labels.clone(),
            network,
            ..ContainerSpec::default()
        };
        rig.engine.create_container(&spec).await.expect("made");
    }
    let gone = cluster::collect_garbage(&rig.engine, LIMIT, &Stop::new().hard)
        .await
        .expect("the engine answers");
    assert_eq!(
        (gone.removed, gone.left),
        (
            vec!["container n3".to_owned(), "network n3".to_owned()],
            vec![]
        )
    );
    assert_eq!(rig.engine.objects_with_labels(&[]).len(), 10);
    let uncertain: Vec<_> = gone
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
