//! Checks that the names of a new cluster are free.

use super::running::CreateError;
use super::topology::Topology;
use crate::engine::label::{self, Labels};
use crate::engine::ownership::owner_liveness;
use crate::engine::{Container, ContainerEngine};
use crate::sys::owner::Liveness;

/// Refuses names that are taken by an existing cluster, network or container. Docker before 25 would create a second network
/// of the same name, and then refuse to use either.
pub async fn check_names_are_free(
    topology: &Topology,
    runtime: &dyn ContainerEngine,
) -> Result<(), CreateError> {
    let name = &topology.name;

    let cluster_containers = runtime
        .list_containers(&[format!("{}={name}", label::CLUSTER)])
        .await?;
    if let Some(container) = cluster_containers.first() {
        return Err(CreateError::ClusterExists {
            name: name.clone(),
            creator: describe_creator(&container.labels, &cluster_containers),
        });
    }

    for network in runtime.list_networks(&[]).await? {
        if network.name == *name {
            return Err(CreateError::NetworkExists {
                name: network.name,
                creator: describe_creator(&network.labels, &cluster_containers),
            });
        }
    }

    let needed_names = topology.container_names();
    for container in runtime.list_containers(&[]).await? {
        if needed_names.contains(&container.name) {
            return Err(CreateError::ContainerExists {
                name: container.name,
                image: container.image,
            });
        }
    }
    Ok(())
}

/// Who made an object with these labels.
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
