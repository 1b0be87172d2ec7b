//! What a run needs from the program that starts it.

use std::error::Error;

use async_trait::async_trait;

use super::pause::PausePrompt;
use joinder_cluster::Topology;
use joinder_containers::engine::{ContainerEngine, EngineInfo};

pub type PreflightError = Box<dyn Error + Send + Sync>;

/// Talks to the user, and knows whether this machine is fit for a cluster.
#[async_trait]
pub trait Frontend: PausePrompt {
    /// Shows a message that is no part of a run's record, such as the progress of a pull.
    fn show_message(&self, text: &str);

    /// Fails if the cluster is certain not to work with this engine.
    async fn preflight(
        &self,
        runtime: &dyn ContainerEngine,
        topology: &Topology,
    ) -> Result<(), PreflightError>;

    /// A warning if the engine's machine may be too small for this many Kubernetes nodes.
    fn capacity_warning(&self, engine: &EngineInfo, node_count: usize) -> Option<String>;
}
