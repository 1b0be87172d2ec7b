//! Moves the pods' ranges into the subnet of `--config-patch`. The nodes were created before it was known.

use super::error::ActionError;
use super::{ActionContext, Refusal, Result};
use joinder_cluster::{Cluster, PodRanges, PodSubnets};

/// Gives each node its range of pod addresses from the pod subnet that `kubeadm init` is going to use, and keeps
/// traffic to that subnet and to that of the Services inside the cluster.
///
/// This is needed because the nodes were created with ranges of the default subnet, and `--config-patch` may name
/// another one.
pub(super) async fn assign_pod_ranges(context: &ActionContext) -> Result<()> {
    let cluster = &context.cluster;
    let settings = context
        .options
        .kubeadm_overrides
        .pod_settings(cluster.network.options.ip_family)?;
    let ranges = cluster.pod_ranges_from(&settings.subnets)?;
    for warning in settings.warnings {
        context.warn(warning);
    }

    let default_subnets = PodSubnets::default_for(cluster.network.options.ip_family);
    if settings.subnets == default_subnets && nodes_have_ranges(cluster, &ranges).await? {
        return Ok(());
    }
    // Once `kubeadm init` has run, pods have their addresses, so the ranges stay as they are.
    let initialized_nodes = cluster.nodes_with_api_server().await?;
    if !initialized_nodes.is_empty() {
        return Ok(());
    }

    let pod_subnet_text = settings.subnets.list_pods();
    // A node whose container is not running cannot be changed.
    if let Some(node) = cluster.absent.first() {
        return Err(ActionError::Refused(Refusal::AbsentNodeNeedsPodRange {
            node: node.clone(),
            subnet: pod_subnet_text,
        }));
    }

    cluster.confine_subnets(&settings.subnets).await?;
    cluster.route_pods(&ranges).await?;
    context.note(format!("pods get addresses of {pod_subnet_text}"));
    Ok(())
}

/// Returns whether each node already has its `expected` range of pod addresses. A node that has no recorded range is
/// using its range of the default subnet.
async fn nodes_have_ranges(cluster: &Cluster, expected: &PodRanges) -> Result<bool> {
    let default_ranges =
        cluster.pod_ranges_from(&PodSubnets::default_for(cluster.network.options.ip_family))?;

    for node in &cluster.nodes {
        let recorded_range = node.pod_ranges().await?;
        let current_range = recorded_range.as_ref().or(default_ranges.get(&node.index));
        if current_range != expected.get(&node.index) {
            return Ok(false);
        }
    }
    Ok(true)
}
