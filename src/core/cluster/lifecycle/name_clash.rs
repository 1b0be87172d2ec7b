//! Checks that the names of a new cluster are free, and keeps other runs from taking them meanwhile.

use super::create_error::CreateError;
use crate::layout::addresses::second_network_name;
use crate::layout::topology::Topology;
use joinder_containers::engine::label::{self, Labels};
use joinder_containers::engine::ownership::owner_liveness;
use joinder_containers::engine::{Container, ContainerEngine, EngineError};
use joinder_system::owner::Liveness;

/// The right to check a cluster's names and to create its network, which then stands for the cluster.
///
/// It is a volume, because all joinders that share an engine see that, and the engine gives its name to only one of them. It has
/// the cluster's labels, so the clean-up removes it if it is not released.
pub(crate) struct NameReservation {
    volume: String,
}

impl NameReservation {
    /// Fails if another run is just creating a cluster of this name.
    pub(crate) async fn acquire(
        cluster_name: &str,
        labels: &Labels,
        engine: &dyn ContainerEngine,
    ) -> Result<Self, CreateError> {
        let name = format!("{cluster_name}-name-reservation");
        let volume = engine.get_or_create_volume(&name, labels).await?;

        if volume.labels.get(label::RUN) != labels.get(label::RUN) {
            let no_containers = [];
            return Err(CreateError::ClusterExists {
                name: cluster_name.to_owned(),
                creator: describe_creator(&volume.labels, &no_containers),
            });
        }
        Ok(Self { volume: name })
    }

    pub(crate) async fn release(self, engine: &dyn ContainerEngine) -> Result<(), EngineError> {
        engine.remove_volume(&self.volume).await
    }
}

/// Checks that no existing cluster, network or container has a name that the new cluster needs.
///
/// The engine cannot be relied on for this: Docker before 25 would create a second network of the same name, and then refuse to use
/// either.
pub async fn check_names_are_free(
    topology: &Topology,
    engine: &dyn ContainerEngine,
) -> Result<(), CreateError> {
    check_cluster_name_is_free(&topology.name, engine).await?;
    check_network_names_are_free(&topology.name, engine).await?;
    check_container_names_are_free(topology, engine).await
}

async fn check_cluster_name_is_free(
    name: &str,
    engine: &dyn ContainerEngine,
) -> Result<(), CreateError> {
    let cluster_filter = [format!("{}={name}", label::CLUSTER)];
    let containers = engine.list_containers(&cluster_filter).await?;

    if let Some(container) = containers.first() {
        return Err(CreateError::ClusterExists {
            name: name.to_owned(),
            creator: describe_creator(&container.labels, &containers),
        });
    }
    Ok(())
}

/// Checks the names of both networks of a cluster that has no containers.
async fn check_network_names_are_free(
    cluster_name: &str,
    engine: &dyn ContainerEngine,
) -> Result<(), CreateError> {
    let needed_names = [cluster_name.to_owned(), second_network_name(cluster_name)];
    let no_containers = [];

    for network in engine.list_networks(&[]).await? {
        if needed_names.contains(&network.name) {
            return Err(CreateError::NetworkExists {
                name: network.name,
                creator: describe_creator(&network.labels, &no_containers),
            });
        }
    }
    Ok(())
}

async fn check_container_names_are_free(
    topology: &Topology,
    engine: &dyn ContainerEngine,
) -> Result<(), CreateError> {
    let needed_names = topology.container_names();
    for container in engine.list_containers(&[]).await? {
        if needed_names.contains(&container.name) {
            return Err(CreateError::ContainerExists {
                name: container.name,
                image: container.image,
            });
        }
    }
    Ok(())
}

/// Says which run made the container or network with these labels, and whether that run's process is still alive. `containers` are needed
/// to decide that for a joinder that itself runs in a container.
fn describe_creator(labels: &Labels, containers: &[Container]) -> String {
    let Some(run) = labels.get(label::RUN) else {
        return "not made by joinder".to_owned();
    };

    match owner_liveness(labels, containers) {
        Some(Liveness::Running) => format!(
            "run {run} of a joinder that still runs ({})",
            labels[label::OWNER]
        ),
        Some(Liveness::Ended) => {
            format!("left behind by run {run}, whose process is gone (`joinder gc` removes it)")
        }
        Some(Liveness::Unknown(reason)) => {
            format!("run {run} of a joinder that may still run ({reason})")
        }
        None => format!("made by run {run}"),
    }
}
