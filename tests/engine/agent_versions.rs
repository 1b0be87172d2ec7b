//! A running cluster has the agents of the joinder that created it.

use std::sync::Arc;
use std::time::Duration;

use joinder_cluster::InventoryError;
use joinder_cluster::node::NodeError;
use joinder_containers::engine::ContainerEngine;

use crate::support::{Rig, standard_plan};

#[tokio::test(start_paused = true)]
async fn only_clusters_of_this_version_and_of_supported_releases_are_attached() {
    let rig = Rig::new();
    rig.run_and_retain(&standard_plan("one", "serial")).await;
    let engine: Arc<dyn ContainerEngine> = Arc::new(rig.engine.clone());

    for version in [
        "0.2.0",
        "0.4.0-dev",
        "0.5.0-dev",
        "0.8.0",
        env!("CARGO_PKG_VERSION"),
    ] {
        rig.nodes.set_agent_version(version);
        let error = joinder_cluster::attach(&engine, "one", Duration::from_mins(1))
            .await
            .err();
        assert!(error.is_none(), "{version}: {error:?}");
    }
    for version in ["0.1.0", "0.3.0-dev", "99.0.0", "unknown"] {
        rig.nodes.set_agent_version(version);
        let error = joinder_cluster::attach(&engine, "one", Duration::from_mins(1))
            .await
            .err();
        assert!(
            matches!(
                error,
                Some(InventoryError::Node(NodeError::OtherVersion { .. }))
            ),
            "{version}: {error:?}"
        );
    }
}
