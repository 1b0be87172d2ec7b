//! Removes what ended processes of this machine have left in the engine.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::remove::remove;
use crate::engine::ownership::owner_liveness;
use crate::engine::{Runtime, RuntimeError, label};
use crate::sys::owner::{Liveness, Uncertainty};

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
    /// Its id.
    pub run: String,
    /// The name of its cluster; `None` for the build of an image.
    pub cluster: Option<String>,
    /// The labels of all its objects, each as `KEY=VALUE`.
    pub labels: [String; 2],
    /// Why it may still run.
    pub reason: Uncertainty,
}

/// Removes what was made by processes that have certainly ended. Objects without an owner are kept.
///
/// # Errors
/// If the engine cannot list the objects.
pub async fn collect_garbage(
    runtime: &dyn Runtime,
    limit: Duration,
    hard: &CancellationToken,
) -> Result<GarbageReport, RuntimeError> {
    let has_owner = [label::OWNER.to_owned()];
    let containers = runtime.containers(&has_owner).await?;
    let volumes = runtime.volumes(&has_owner).await?;
    let networks = runtime.networks(&has_owner).await?;

    let mut objects: Vec<&label::Labels> = containers
        .iter()
        .map(|container| &container.labels)
        .collect();
    objects.extend(volumes.iter().map(|volume| &volume.labels));
    objects.extend(networks.iter().map(|network| &network.labels));

    // The id of a run alone is not enough: builds are named after their process ids, which repeat on other machines.
    let mut runs = BTreeMap::new();
    for labels in objects {
        if let (Some(run), Some(owner)) = (labels.get(label::RUN), labels.get(label::OWNER)) {
            runs.insert((run, owner), labels);
        }
    }

    let mut report = GarbageReport::default();
    for ((run, owner), labels) in runs {
        let selector = [
            format!("{}={run}", label::RUN),
            format!("{}={owner}", label::OWNER),
        ];
        match owner_liveness(labels, &containers) {
            Some(Liveness::Ended) => {
                let removal = remove(runtime, &selector, limit, hard).await;
                report.removed.extend(removal.removed);
                report.left.extend(removal.left);
            }
            Some(Liveness::Unknown(reason)) => {
                let cluster = labels
                    .get(label::CLUSTER)
                    .filter(|name| !name.is_empty())
                    .cloned();
                report.uncertain.push(UncertainRun {
                    run: run.clone(),
                    cluster,
                    labels: selector,
                    reason,
                });
            }
            Some(Liveness::Running) | None => {}
        }
    }
    Ok(report)
}
