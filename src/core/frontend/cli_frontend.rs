//! What the command line provides to a run: the terminal, and the checks of `joinder doctor`.

use async_trait::async_trait;

use super::{doctor, pause, stderr};
use joinder_cluster::Topology;
use joinder_containers::engine::{ContainerEngine, EngineInfo};
use joinder_model::event::PauseChoice;
use joinder_run::runner::{Frontend, PausePrompt, PreflightError};

pub struct CliFrontend;

#[async_trait]
impl PausePrompt for CliFrontend {
    async fn read_choice(&self, choices: &[PauseChoice]) -> PauseChoice {
        pause::read_choice(choices).await
    }
}

#[async_trait]
impl Frontend for CliFrontend {
    fn show_message(&self, text: &str) {
        stderr::print(text);
    }

    async fn preflight(
        &self,
        runtime: &dyn ContainerEngine,
        topology: &Topology,
    ) -> Result<(), PreflightError> {
        Ok(doctor::preflight(runtime, topology).await?)
    }

    fn capacity_warning(&self, engine: &EngineInfo, node_count: usize) -> Option<String> {
        doctor::inotify_warning(engine, node_count)
    }
}
