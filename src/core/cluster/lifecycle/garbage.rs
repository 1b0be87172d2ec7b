//! Removes what ended processes of this machine have left in the engine.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::remove::remove_by_labels;
use joinder_containers::engine::label::{self, Labels};
use joinder_containers::engine::ownership::owner_liveness;
use joinder_containers::engine::{Container, ContainerEngine, EngineError, Network, Volume};
use joinder_system::owner::{Liveness, Uncertainty};

/// The result of [`collect_garbage`].
#[derive(Debug, Default)]
pub struct GarbageReport {
    /// What was removed, by kind and name.
    pub removed: Vec<String>,
    /// What could not be removed, with the reason.
    pub left: Vec<String>,
    /// What was not touched, because its process may still run.
    pub uncertain: Vec<UncertainRun>,
}

/// A run whose process cannot be seen from here.
#[derive(Debug, PartialEq, Eq)]
pub struct UncertainRun {
    pub run_id: String,
    /// The name of its cluster; `None` for the build of an image.
    pub cluster: Option<String>,
    /// The labels of all its objects, each as `KEY=VALUE`.
    pub labels: [String; 2],
    /// Why it may still run.
    pub reason: Uncertainty,
}

/// Removes what ended runs of joinder have left behind: their containers, volumes and networks.
///
/// A run whose process cannot be seen from here may still be alive, so it is only reported. Objects without an owner
/// label are meant to outlive their process, and are kept.
///
/// # Errors
/// If the engine cannot list the objects.
pub async fn collect_garbage(
    engine: &dyn ContainerEngine,
    limit: Duration,
    hard_stop: &CancellationToken,
) -> Result<GarbageReport, EngineError> {
    let objects = OwnedObjects::list(engine).await?;

    let mut report = GarbageReport::default();
    for (run, labels) in find_distinct_runs(objects.labels()) {
        match owner_liveness(labels, &objects.containers) {
            Some(Liveness::Ended) => {
                let removal =
                    remove_by_labels(engine, &run.label_filters(), limit, hard_stop).await;
                report.removed.extend(removal.removed);
                report.left.extend(removal.left);
            }
            Some(Liveness::Unknown(reason)) => report.uncertain.push(UncertainRun {
                run_id: run.id.to_owned(),
                cluster: cluster_name(labels),
                labels: run.label_filters(),
                reason,
            }),
            Some(Liveness::Running) | None => {}
        }
    }
    Ok(report)
}

/// The containers, volumes and networks that have an owner label.
struct OwnedObjects {
    containers: Vec<Container>,
    volumes: Vec<Volume>,
    networks: Vec<Network>,
}

impl OwnedObjects {
    async fn list(engine: &dyn ContainerEngine) -> Result<Self, EngineError> {
        let owner_filter = [label::OWNER.to_owned()];
        Ok(Self {
            containers: engine.list_containers(&owner_filter).await?,
            volumes: engine.list_volumes(&owner_filter).await?,
            networks: engine.list_networks(&owner_filter).await?,
        })
    }

    /// The labels of each object.
    fn labels(&self) -> Vec<&Labels> {
        let mut labels = Vec::new();
        labels.extend(self.containers.iter().map(|container| &container.labels));
        labels.extend(self.volumes.iter().map(|volume| &volume.labels));
        labels.extend(self.networks.iter().map(|network| &network.labels));
        labels
    }
}

/// A run, and the process that owns its objects. The id alone is not unique: builds are named after their process ids, which repeat on other machines.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OwnedRun<'a> {
    id: &'a str,
    owner: &'a str,
}

impl OwnedRun<'_> {
    fn label_filters(&self) -> [String; 2] {
        [
            format!("{}={}", label::RUN, self.id),
            format!("{}={}", label::OWNER, self.owner),
        ]
    }
}

/// Finds the runs of joinder that have created the containers, volumes and networks with these labels.
///
/// Each run is mapped to the labels of one of its objects. They tell whether the run's process is still alive.
fn find_distinct_runs(object_labels: Vec<&Labels>) -> BTreeMap<OwnedRun<'_>, &Labels> {
    let mut runs = BTreeMap::new();
    for labels in object_labels {
        if let Some(id) = labels.get(label::RUN)
            && let Some(owner) = labels.get(label::OWNER)
        {
            runs.insert(OwnedRun { id, owner }, labels);
        }
    }
    runs
}

fn cluster_name(labels: &Labels) -> Option<String> {
    labels
        .get(label::CLUSTER)
        .filter(|name| !name.is_empty())
        .cloned()
}
