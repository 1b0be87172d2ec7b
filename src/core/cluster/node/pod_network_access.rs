//! Reads and changes the pods' range of an existing node.

use std::io;
use std::time::Duration;

use ipnet::IpNet;

use super::boot::BOOT_TIMEOUT;
use super::connection::Node;
use super::node_error::{NodeError, Result};
use super::path;
use super::pod_network::PodNetwork;
use crate::agent_client::AgentError;
use joinder_containers::engine::{Tar, TarBuilder};

/// A kubelet registers its node within a second or two after kubeadm has ended.
const POD_CIDR_TIMEOUT: Duration = Duration::from_secs(15);
/// The service ends when the Node object has its range.
const WAIT_FOR_POD_CIDR_SCRIPT: &str =
    "while systemctl is-active --quiet joinder-pod-cidr; do sleep 0.1; done";

impl Node {
    /// Replaces the node's files for the pod network, which apply at each boot. If the node runs, its routes are also changed now.
    ///
    /// `network` may only give this node another range of pod addresses while the node has no pods.
    pub async fn set_pod_network(&self, network: &PodNetwork) -> Result<()> {
        let tar =
            pack_network_files(network).map_err(|source| NodeError::files(&self.name, source))?;
        self.engine.upload_archive(&self.name, tar).await?;

        let is_running = self.container_problem().await?.is_none();
        if is_running {
            self.run(&["sh", path::NETWORK_SCRIPT], BOOT_TIMEOUT)
                .await?;
        }
        Ok(())
    }

    /// Reads the address ranges of the node's pods from a file in the node. Returns `None` if the file is invalid or missing, as in a node
    /// that an older joinder has created.
    pub async fn pod_ranges(&self) -> Result<Option<Vec<IpNet>>> {
        let Some(bytes) = self.read_file_if_exists(path::POD_RANGE).await? else {
            return Ok(None);
        };
        Ok(parse_ranges(&String::from_utf8_lossy(&bytes)))
    }

    /// Waits until a node whose kubelet runs has set the `podCIDR` of its Node object.
    ///
    /// # Errors
    /// [`AgentError::TimedOut`] if it is still trying.
    pub async fn wait_for_pod_cidr(&self) -> Result<(), AgentError> {
        self.run_script(WAIT_FOR_POD_CIDR_SCRIPT, &[], POD_CIDR_TIMEOUT)
            .await?;
        Ok(())
    }
}

fn pack_network_files(network: &PodNetwork) -> io::Result<Tar> {
    let mut archive = TarBuilder::default();
    network.add_files(&mut archive)?;
    archive.finish()
}

/// Parses a list such as `10.244.1.0/24,fd00:10:244:1::/64`. Returns `None` if any entry is invalid.
fn parse_ranges(list: &str) -> Option<Vec<IpNet>> {
    list.trim()
        .split(',')
        .map(|range| range.parse().ok())
        .collect()
}
