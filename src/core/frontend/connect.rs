//! Connections to the container engine and to a cluster's nodes.

use std::sync::Arc;
use std::time::Duration;

use joinder_cluster::Cluster;
use joinder_containers::engine::timeouts::TimeoutEngine;
use joinder_containers::engine::{ContainerEngine, EngineError, EngineErrorKind};
use joinder_run::runner::ConnectedEngine;

/// Time limit for finding a cluster's nodes and connecting to their agents.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(10);

/// Connects to the container engine. Connecting has a time limit, and so has every call through the returned client.
pub async fn connect_runtime() -> Result<Arc<dyn ContainerEngine>, EngineError> {
    Ok(Arc::new(TimeoutEngine::connect().await?))
}

/// Connects to the engine, and asks it for its description.
pub async fn connect_engine() -> Result<ConnectedEngine, EngineError> {
    let runtime = connect_runtime().await?;
    let info = runtime.info().await?;
    Ok(ConnectedEngine::new(runtime, info))
}

pub fn is_engine_absent(error: &anyhow::Error) -> bool {
    let error = error.downcast_ref::<EngineError>();
    error.is_some_and(|error| error.has_kind(EngineErrorKind::Unreachable))
}

pub async fn attach_cluster(
    runtime: &Arc<dyn ContainerEngine>,
    name: &str,
) -> anyhow::Result<Cluster> {
    Ok(joinder_cluster::attach(runtime, name, ATTACH_TIMEOUT).await?)
}
