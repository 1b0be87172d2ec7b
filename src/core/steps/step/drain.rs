//! Evicts the pods of a node that leaves the cluster.

use std::net::SocketAddr;
use std::time::Duration;

use super::{Result, StepError};
use joinder_cluster::node::{Node, path};
use joinder_cluster::{Cluster, retry_api_query};
use joinder_system::stop::Stop;

/// For listing the pods that are left.
const REPORT_TIME: Duration = Duration::from_secs(15);

/// It bypasses the endpoint, which may still lead to the node that leaves.
pub(super) async fn drain(
    cluster: &Cluster,
    node: &Node,
    timeout: Duration,
    stop: &Stop,
) -> Result<()> {
    let action = format!("cannot drain {}", node.name);
    let object_name = retry_api_query(stop, async || cluster.node_object_name(node).await)
        .await
        .map_err(|error| StepError::during(&action, error))?;
    let control_plane = cluster.wait_for_ready_control_plane(stop).await?;
    let port = control_plane.layout().await?.api_port();

    let server = format!("https://{}", SocketAddr::new(control_plane.address, port));
    let seconds = timeout.as_secs().max(1).to_string();
    let args = [path::ADMIN_CONF, &server, &object_name, &seconds];
    control_plane
        .run_script(include_str!("shell/drain.sh"), &args, timeout + REPORT_TIME)
        .await
        .map_err(|error| StepError::during(action, error))?;
    Ok(())
}
