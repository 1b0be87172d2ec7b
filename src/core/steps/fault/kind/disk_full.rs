//! `diskFull`: a node's own disk has no space left. The machine's disk, which all nodes share, is never filled.

use async_trait::async_trait;
use futures_util::future::try_join_all;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::disk::{etcd_data_dir, require_disk};
use crate::fault::{FaultAction, FaultContext, Guard, InjectError, ScriptFailure, Scripts, Target};
use joinder_cluster::node::path;
use joinder_model::event::Harm;
use joinder_model::workflow::Selector;
use joinder_system::string_enum;

/// `$1`: where the disk is mounted. The files are next to the folder that etcd and kubeadm see.
const FILL_DISK: Scripts = Scripts {
    inject: include_str!("shell/fill_disk_inject.sh"),
    prove: include_str!("shell/fill_disk_prove.sh"),
    heal: include_str!("shell/fill_disk_heal.sh"),
    failure_means: ScriptFailure::Failed,
};

/// For a node without disks of its own.
const MOUNT_SMALL_DISK: Scripts = Scripts {
    inject: include_str!("shell/small_disk_inject.sh"),
    prove: include_str!("shell/small_disk_prove.sh"),
    heal: include_str!("shell/small_disk_heal.sh"),
    failure_means: ScriptFailure::NotApplicable,
};

string_enum! {
    /// One of a control plane's disks.
    Disk {
        /// The one for etcd's data.
        Etcd = "etcd",
        /// The one for `/etc/kubernetes`.
        Kubernetes = "kubernetes",
    }
}

/// Fills the disk for etcd's data or for `/etc/kubernetes`, until the fault ends.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: full, on: {phase: kubelet-start}, do: {diskFull: {nodes: cp2}}}
/// ```
///
/// Control-plane nodes get [disks of their own](fault-injection.md#disks) for this. A running etcd only notices when its database grows,
/// because it has reserved 64 MB for its log. On a machine without such disks, the fault only works before etcd has any data.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiskFull {
    /// The target nodes.
    pub nodes: Selector,
    /// Which disk. Default: `etcd`.
    pub disk: Option<Disk>,
}

#[async_trait]
impl FaultAction for DiskFull {
    fn describe(&self) -> String {
        let content = match self.disk() {
            Disk::Etcd => "etcd's data",
            Disk::Kubernetes => path::KUBERNETES_DIR,
        };
        format!("fill the disk for {content} on {}", self.nodes)
    }

    fn targets(&self) -> Vec<Target> {
        let name = match self.disk() {
            Disk::Etcd => "etcd data",
            Disk::Kubernetes => "disk for /etc/kubernetes",
        };
        vec![Target::file(name, &self.nodes)]
    }

    fn needs_disks(&self) -> bool {
        true
    }

    /// Fills the disk on each selected node. If the nodes have no separate disk for etcd, mounts a tiny one over its
    /// data folder instead.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        // The search of etcd's log for "no space left" must skip older lines, which may be from an earlier fault.
        let injected_at = Timestamp::now().to_string();
        let nodes = context.select_nodes(&self.nodes).await?;
        if self.disk() == Disk::Etcd {
            // etcd panics if it cannot write its log.
            context.intend(&nodes, &[Harm::Lag, Harm::Crash]);
        }
        let folder = match self.disk() {
            Disk::Etcd => etcd_data_dir(context).await?,
            Disk::Kubernetes => path::KUBERNETES_DIR.to_owned(),
        };

        let mount_points = try_join_all(nodes.iter().map(|node| require_disk(node, &folder))).await;
        let guard = match mount_points {
            // The script only reads the first mount point, which is the same in all nodes.
            Ok(mount_points) => FILL_DISK.inject_on(nodes, mount_points).await?,
            // `NotApplicable` means that a node has no separate disk for the folder.
            Err(InjectError::NotApplicable(_)) if self.disk() == Disk::Etcd => {
                MOUNT_SMALL_DISK
                    .inject_on(nodes, vec![injected_at, folder])
                    .await?
            }
            Err(error) => return Err(error),
        };
        Ok(Box::new(guard))
    }
}

impl DiskFull {
    fn disk(&self) -> Disk {
        self.disk.unwrap_or(Disk::Etcd)
    }
}
