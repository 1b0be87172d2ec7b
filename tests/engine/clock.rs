//! An engine on another kernel is refused.

use std::sync::Arc;
use std::time::Duration;

use joinder::cluster::node::NodeError;
use joinder::cluster::{self, ClusterTracker, InventoryError};
use joinder::engine::ContainerEngine;
use joinder::event::Outcome;
use joinder::sys::stop::Stop;

use crate::support::{Rig, workflow};

#[tokio::test(start_paused = true)]
async fn a_run_is_aborted_without_a_verdict_and_leaves_nothing() {
    for seconds in [3_600, -30] {
        let (rig, stop) = (Rig::new(), Stop::new());
        rig.nodes.shift_clock(seconds);

        let ran = rig.run(&workflow("one", "serial"), "r1", &stop).await;

        let reason = stop.abort.reason().expect("it is aborted");
        assert!(
            reason.starts_with("the container engine has another clock")
                && reason.contains("hint: "),
            "{reason}"
        );
        assert_eq!(ran.outcome("create"), Outcome::Stopped);
        assert!(
            ran.result.stopped && ran.result.first_failure.is_none(),
            "{:?}",
            ran.result
        );
        assert_eq!(ran.left, [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_existing_cluster_is_neither_attached_nor_followed() {
    let rig = Rig::new();
    rig.run_with_retain(&workflow("one", "serial"), "r1", &Stop::new(), true)
        .await;
    rig.nodes.shift_clock(3_600);
    let runtime: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());

    let attached = cluster::attach(&runtime, "one", Duration::from_mins(1)).await;
    assert!(matches!(
        attached.err(),
        Some(InventoryError::Node(NodeError::Clock(_)))
    ));

    let mut following = ClusterTracker::new(runtime);
    following.update(
        &cluster::find_cluster(&rig.engine, "one")
            .await
            .expect("it exists"),
        |_| false,
    );
    assert!(following.finish_next_attempt().await.is_none());
    assert!(following.clock_mismatch().is_some());
}
