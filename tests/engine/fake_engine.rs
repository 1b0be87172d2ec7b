//! The fake engine behaves like a real one, and fails on request.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use joinder::engine::api::{Result, Subnet, only_file};
use joinder::engine::label::Labels;
use joinder::engine::timeouts::Deadline;
use joinder::engine::{Archive, ContainerSpec, Fault, NetworkSpec, Runtime};
use tokio::time::sleep;

use crate::support::engine::{FakeEngine, Prints, Way, When};

fn engine() -> FakeEngine {
    let engine = FakeEngine::new(Arc::new(()));
    engine.add_image(
        "node",
        Labels::new(),
        [("/kind/version".to_owned(), b"v1.36.3\n".to_vec())],
    );
    engine
}

fn spec(name: &str, port: u16) -> ContainerSpec {
    ContainerSpec {
        name: name.into(),
        image: "node".into(),
        labels: Labels::from([("run".into(), "a".into())]),
        volumes: vec!["/var".into()],
        ports: [(6443, port)].into(),
        ..ContainerSpec::default()
    }
}

#[tokio::test(start_paused = true)]
async fn clashes_are_reported_as_by_a_real_engine() {
    let engine = engine();
    let network = |name: &str, c| NetworkSpec {
        name: name.into(),
        subnet: Subnet([10, 213, c]),
        labels: Labels::new(),
    };
    engine.create_network(&network("a", 0)).await.expect("made");
    let fault = |r: Result<()>| r.map_err(|e| e.fault);
    assert_eq!(
        fault(engine.create_network(&network("b", 0)).await),
        Err(Fault::SubnetTaken)
    );
    assert_eq!(
        fault(engine.create_network(&network("a", 1)).await),
        Err(Fault::NameTaken)
    );
    engine.create(&spec("x", 1)).await.expect("made");
    assert_eq!(
        fault(engine.create(&spec("x", 2)).await),
        Err(Fault::NameTaken)
    );
    engine
        .create(&spec("y", 1))
        .await
        .expect("a port conflict only shows when the container starts");
    engine.start("x").await.expect("started");
    assert_eq!(fault(engine.start("y").await), Err(Fault::PortTaken));
    assert_eq!(fault(engine.start("z").await), Err(Fault::NotFound));
}

#[tokio::test(start_paused = true)]
async fn files_go_in_and_out_and_a_container_takes_its_volume_along() {
    let engine = engine();
    engine.create(&spec("x", 1)).await.expect("made");
    let mut archive = Archive::default();
    archive.file("/kind/a", 0o600, b"text").expect("packed");
    engine
        .put("x", archive.finish().expect("packed"))
        .await
        .expect("put");
    for (path, want) in [("/kind/a", &b"text"[..]), ("/kind/version", b"v1.36.3\n")] {
        let mut tar = Vec::new();
        engine.get("x", path, &mut tar).await.expect("got");
        assert_eq!(only_file(&tar).expect("a file"), want);
    }
    assert_eq!(
        engine.holds(&["run=a".into()]),
        ["container x", "volume x-0"]
    );
    assert_eq!(engine.holds(&["run=b".into()]), [""; 0]);
    engine.remove("x").await.expect("removed");
    assert_eq!(engine.holds(&[]), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_call_can_fail_in_three_ways() {
    let engine = engine();
    engine.disturb(When::Nth(1), Way::Refuse(Fault::Other));
    engine.disturb(When::Nth(2), Way::Hang);
    engine.disturb(When::Nth(3), Way::Late(Duration::from_mins(3)));
    let limited = Deadline::new(Arc::new(engine.clone()));
    let mut faults = Vec::new();
    for name in ["a", "b", "c", "d"] {
        faults.push(limited.create(&spec(name, 1)).await.map_err(|e| e.fault));
    }
    assert_eq!(
        faults,
        [
            Err(Fault::Other),
            Err(Fault::Late),
            Err(Fault::Late),
            Ok(())
        ]
    );
    assert_eq!(engine.holds(&[]), ["container d", "volume d-0"]);
    sleep(Duration::from_mins(2)).await;
    assert!(
        engine.holds(&[]).contains(&"container c".to_owned()),
        "executed after its caller had gone"
    );
}

#[tokio::test(start_paused = true)]
async fn only_a_published_image_is_pulled_and_its_containers_run_the_program() {
    let engine = FakeEngine::new(Arc::new(Prints("hello")));
    let refused = engine
        .pull("node", &mut |_| {})
        .await
        .expect_err("it is not published");
    assert_eq!(refused.fault, Fault::NotFound);

    engine.publish("node", []);
    engine.pull("node", &mut |_| {}).await.expect("pulled");
    engine
        .create(&ContainerSpec {
            name: "a".into(),
            image: "node".into(),
            ..ContainerSpec::default()
        })
        .await
        .expect("created");
    engine.start("a").await.expect("started");

    let mut exec = engine.exec("a", &[]).await.expect("it runs");
    let (_, output) = exec.output.next().await.expect("output").expect("readable");
    assert_eq!(&output[..], b"hello");
}
