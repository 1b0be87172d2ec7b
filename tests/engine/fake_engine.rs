//! The fake engine behaves like a real one, and fails on request.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use joinder::engine::api::{Result, Subnet, read_single_file};
use joinder::engine::label::Labels;
use joinder::engine::timeouts::TimeoutEngine;
use joinder::engine::{ContainerEngine, ContainerSpec, EngineErrorKind, NetworkSpec, TarBuilder};
use tokio::time::sleep;

use crate::support::engine::{FailingCalls, FailureMode, FakeEngine, FixedOutput};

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
    let fault = |r: Result<()>| r.map_err(|e| e.kind);
    assert_eq!(
        fault(engine.create_network(&network("b", 0)).await),
        Err(EngineErrorKind::SubnetTaken)
    );
    assert_eq!(
        fault(engine.create_network(&network("a", 1)).await),
        Err(EngineErrorKind::NameTaken)
    );
    engine.create_container(&spec("x", 1)).await.expect("made");
    assert_eq!(
        fault(engine.create_container(&spec("x", 2)).await),
        Err(EngineErrorKind::NameTaken)
    );
    engine
        .create_container(&spec("y", 1))
        .await
        .expect("a port conflict only shows when the container starts");
    engine.start_container("x").await.expect("started");
    assert_eq!(
        fault(engine.start_container("y").await),
        Err(EngineErrorKind::PortTaken)
    );
    assert_eq!(
        fault(engine.start_container("z").await),
        Err(EngineErrorKind::NotFound)
    );
}

#[tokio::test(start_paused = true)]
async fn files_go_in_and_out_and_a_container_takes_its_volume_along() {
    let engine = engine();
    engine.create_container(&spec("x", 1)).await.expect("made");
    let mut archive = TarBuilder::default();
    archive.add_file("/kind/a", 0o600, b"text").expect("packed");
    engine
        .upload_archive("x", archive.finish().expect("packed"))
        .await
        .expect("put");
    for (path, want) in [("/kind/a", &b"text"[..]), ("/kind/version", b"v1.36.3\n")] {
        let mut tar = Vec::new();
        engine
            .download_archive("x", path, &mut tar)
            .await
            .expect("got");
        assert_eq!(read_single_file(&tar).expect("a file"), want);
    }
    assert_eq!(
        engine.objects_with_labels(&["run=a".into()]),
        ["container x", "volume x-0"]
    );
    assert_eq!(engine.objects_with_labels(&["run=b".into()]), [""; 0]);
    engine.remove_container("x").await.expect("removed");
    assert_eq!(engine.objects_with_labels(&[]), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_call_can_fail_in_three_ways() {
    let engine = engine();
    engine.fail_calls(
        FailingCalls::Nth(1),
        FailureMode::Refuse(EngineErrorKind::Other),
    );
    engine.fail_calls(FailingCalls::Nth(2), FailureMode::Hang);
    engine.fail_calls(
        FailingCalls::Nth(3),
        FailureMode::ExecuteAfter(Duration::from_mins(3)),
    );
    let limited = TimeoutEngine::new(Arc::new(engine.clone()));
    let mut faults = Vec::new();
    for name in ["a", "b", "c", "d"] {
        faults.push(
            limited
                .create_container(&spec(name, 1))
                .await
                .map_err(|e| e.kind),
        );
    }
    assert_eq!(
        faults,
        [
            Err(EngineErrorKind::Other),
            Err(EngineErrorKind::TimedOut),
            Err(EngineErrorKind::TimedOut),
            Ok(())
        ]
    );
    assert_eq!(
        engine.objects_with_labels(&[]),
        ["container d", "volume d-0"]
    );
    sleep(Duration::from_mins(2)).await;
    assert!(
        engine
            .objects_with_labels(&[])
            .contains(&"container c".to_owned()),
        "executed after its caller had gone"
    );
}

#[tokio::test(start_paused = true)]
async fn only_a_published_image_is_pulled_and_its_containers_run_the_program() {
    let engine = FakeEngine::new(Arc::new(FixedOutput("hello")));
    let refused = engine
        .pull_image("node", &mut |_| {})
        .await
        .expect_err("it is not published");
    assert_eq!(refused.kind, EngineErrorKind::NotFound);

    engine.add_to_registry("node", []);
    engine
        .pull_image("node", &mut |_| {})
        .await
        .expect("pulled");
    engine
        .create_container(&ContainerSpec {
            name: "a".into(),
            image: "node".into(),
            ..ContainerSpec::default()
        })
        .await
        .expect("created");
    engine.start_container("a").await.expect("started");

    let mut exec = engine.exec("a", &[]).await.expect("it runs");
    let (_, output) = exec.output.next().await.expect("output").expect("readable");
    assert_eq!(&output[..], b"hello");
}
