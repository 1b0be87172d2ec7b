//! Refuses an engine on which the nodes cannot work, before an image is pulled.

use std::fmt::Write;

use super::diagnosis::Check;
use super::gather::facts_of_engine;
use super::usable_cpus::count_usable_cpus;
use super::{checks, resource_checks};
use crate::exit::EnvironmentError;
use joinder_cluster::Topology;
use joinder_containers::engine::{ContainerEngine, EngineInfo};
use joinder_system::env;

/// A variable and not a flag, so that it also reaches the commands of kinder's workflows and of `qualify`.
const SKIP_VARIABLE: &str = "JOINDER_SKIP_PREFLIGHT";

/// Runs those checks of `joinder doctor` whose failure is certain to break this cluster, and fails with their fixes. The user can
/// skip this with an environment variable.
pub async fn preflight(runtime: &dyn ContainerEngine, topology: &Topology) -> anyhow::Result<()> {
    if is_skipped_by_user() {
        return Ok(());
    }

    let facts = facts_of_engine(runtime.info().await?, topology.nodes.len());
    let has_kubernetes = !topology.is_etcd_only();
    let failures = checks::blocking_failures(&facts, has_kubernetes);
    if failures.is_empty() {
        Ok(())
    } else {
        Err(EnvironmentError(describe_failures(&failures)).into())
    }
}

fn is_skipped_by_user() -> bool {
    env::var(SKIP_VARIABLE).is_some_and(|value| value != "0" && value != "false")
}

/// A warning if other programs use so many inotify instances that too few are left for the nodes.
pub(crate) fn inotify_warning(engine: &EngineInfo, node_count: usize) -> Option<String> {
    checks::inotify_warning(&facts_of_engine(engine.clone(), node_count))
}

/// Estimates how many clusters this machine can run at the same time, assuming that each is as large as the largest
/// one with Kubernetes in `clusters`. If all consist of etcd alone, one fits for each processor. The result is at
/// least 1.
pub fn count_fitting_clusters<'a>(
    engine: &EngineInfo,
    clusters: impl IntoIterator<Item = &'a Topology>,
) -> usize {
    let processors = count_usable_cpus(engine);
    let max_node_count = clusters
        .into_iter()
        .filter(|cluster| !cluster.is_etcd_only())
        .map(|cluster| cluster.nodes.len())
        .max();
    let Some(node_count) = max_node_count else {
        return processors;
    };

    let facts = facts_of_engine(engine.clone(), node_count);
    resource_checks::count_fitting_clusters(&facts, processors)
}

/// Like [`count_fitting_clusters`], for clusters that mostly wait, so that one CPU is enough for each.
pub fn count_fitting_idle_clusters(engine: &EngineInfo, node_count: usize) -> usize {
    let processors = count_usable_cpus(engine);
    let facts = facts_of_engine(engine.clone(), node_count);
    resource_checks::count_fitting_clusters(&facts, usize::MAX).min(processors)
}

fn describe_failures(failures: &[Check]) -> String {
    let mut text = "the cluster cannot work with this container engine".to_owned();
    for Check {
        name, detail, fix, ..
    } in failures
    {
        let _ = write!(text, "\n  {name}: {detail}");
        if let Some(fix) = fix {
            let _ = write!(text, "\n    fix: {fix}");
        }
    }

    format!("{text}\nhint: to try it regardless, set {SKIP_VARIABLE}=1")
}
