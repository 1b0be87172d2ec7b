//! Moves the pods' ranges into the subnet of `--config-patch`. The nodes were created before it was known.

use super::{ActionContext, ActionError, Refusal, Result};
use crate::cluster::{Cluster, PodRanges, PodSubnet};

/// Gives the nodes their ranges from the subnet that `kubeadm init` is going to get.
pub(super) async fn assign_pod_ranges(context: &ActionContext) -> Result<()> {
    let cluster = &context.cluster;
    let settings = context.options.kubeadm_overrides.pod_settings()?;
    let ranges = cluster.pod_ranges_from(&settings.subnet)?;
    for warning in settings.warnings {
        context.warn(warning);
    }

    // the pods of an initialized cluster keep their addresses
    if has_ranges(cluster, &ranges).await? || !cluster.nodes_with_api_server().await?.is_empty() {
        return Ok(());
    }
    if let Some(node) = cluster.absent.first() {
        return Err(ActionError::Refused(Refusal::AbsentNodeNeedsPodRange {
            node: node.clone(),
            subnet: settings.subnet.pods.to_string(),
        }));
    }

    cluster.route_pods(&ranges).await?;
    context.note(format!("pods get addresses of {}", settings.subnet.pods));
    Ok(())
}

async fn has_ranges(cluster: &Cluster, expected: &PodRanges) -> Result<bool> {
    let default = cluster.pod_ranges_from(&PodSubnet::default())?;

    for node in &cluster.nodes {
        let current = node.pod_range().await?;
        if current.as_ref().or(default.get(&node.index)) != expected.get(&node.index) {
            return Ok(false);
        }
    }
    Ok(true)
}
