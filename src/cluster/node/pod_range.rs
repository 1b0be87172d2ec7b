//! Reads and changes the pods' range of an existing node.

use std::time::Duration;

use ipnet::Ipv4Net;

use super::boot::{BOOT, Node, NodeError, Result};
use super::path;
use super::pod_network::PodNetwork;
use crate::agent::AgentError;
use crate::engine::Archive;

/// A kubelet registers its node within a second or two after kubeadm has ended.
const POD_CIDR_TIMEOUT: Duration = Duration::from_secs(15);
/// The service ends when the Node object has its range.
const WAIT_FOR_POD_CIDR: &str =
    "while systemctl is-active --quiet joinder-pod-cidr; do sleep 0.1; done";

impl Node {
    /// Replaces the pods' network, for each boot, and now if the node runs. The range must only change while the node has no pods.
    ///
    /// # Errors
    /// The engine's or the agent's.
    pub async fn set_pod_network(&self, network: &PodNetwork) -> Result<()> {
        let mut archive = Archive::default();
        let tar = network
            .add_files(&mut archive)
            .and_then(|()| archive.finish());
        self.runtime
            .put(
                &self.name,
                tar.map_err(|source| NodeError::Files {
                    node: self.name.clone(),
                    source,
                })?,
            )
            .await?;

        if self.trouble().await?.is_none() {
            self.run_quietly(&["sh", path::NETWORK], BOOT).await?;
        }
        Ok(())
    }

    /// The range of its pods; `None` in a node of a release that did not record it.
    ///
    /// # Errors
    /// The engine's.
    pub async fn pod_range(&self) -> Result<Option<Ipv4Net>> {
        let bytes = self.read_if_there(path::POD_RANGE).await?;
        Ok(bytes.and_then(|bytes| String::from_utf8_lossy(&bytes).trim().parse().ok()))
    }

    /// Waits until a node whose kubelet runs has set the `podCIDR` of its Node object.
    ///
    /// # Errors
    /// [`AgentError::Late`] if it is still trying.
    pub async fn wait_for_pod_cidr(&self) -> Result<(), AgentError> {
        self.script(WAIT_FOR_POD_CIDR, &[], POD_CIDR_TIMEOUT)
            .await
            .map(drop)
    }
}
