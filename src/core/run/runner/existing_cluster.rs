//! Lets steps run on a cluster that another process has created.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use serde_json::Value;
use tempfile::TempDir;

use joinder_cluster::kubeadm::overrides::{CLUSTER_CONFIGURATION, KubeadmOverrides};
use joinder_cluster::node::{FileOverrides, Node, path};
use joinder_cluster::{
    Cluster, ClusterImages, ExistingCluster, KinderOptions, PodSubnets, Topology,
};
use joinder_containers::engine::label;
use joinder_steps::step::CaseContext;

const KUBEADM_CONFIG_MAP: &str = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config";

/// Reconstructs the topology of a cluster that another process has created: its current nodes, and the settings that it
/// was created with. The subnets of the pods are read from kubeadm's `ConfigMap` in the cluster.
///
/// `containers` is what the engine lists for the cluster, and `cluster` has the connections to its nodes.
pub async fn read_topology(
    containers: &ExistingCluster,
    cluster: &Cluster,
) -> anyhow::Result<Topology> {
    let spec = containers.spec();
    let first_node = &containers.nodes[0];
    Ok(Topology {
        subnet: Some(cluster.network.subnet),
        pod_subnets: read_pod_subnets(cluster)
            .await
            .context("cannot read kubeadm's configuration from the cluster")?,
        discovery: spec.discovery,
        kinder: KinderOptions {
            // New nodes get the labels of the tool kind if the existing ones have them.
            add_kind_labels: label::has_kind_labels(&first_node.labels),
            external_etcd_image: None,
        },
        kubeadm_settings: cluster.kubeadm_settings.clone(),
        spec,
        ..cluster.as_topology()
    })
}

async fn read_pod_subnets(cluster: &Cluster) -> anyhow::Result<PodSubnets> {
    let json = cluster.get_from_api(KUBEADM_CONFIG_MAP).await?;
    let config_map: Value = serde_json::from_str(&json)?;
    let cluster_configuration = config_map["data"][CLUSTER_CONFIGURATION].as_str();

    let configuration = KubeadmOverrides::from_documents(cluster_configuration)?;
    let pod_settings = configuration.pod_settings(cluster.network.options.ip_family)?;
    Ok(pod_settings.subnets)
}

/// Puts a cluster that another process has created into `context`, so that steps can run on it. Nodes that the steps
/// add get the image of the cluster's first node, and the ID of the run that created the cluster.
///
/// `containers` is what the engine lists for the cluster, and `cluster` has the connections to its nodes.
pub async fn put_cluster_into_context(
    context: &mut CaseContext,
    containers: &ExistingCluster,
    mut cluster: Cluster,
) -> anyhow::Result<()> {
    cluster.read_pod_ranges().await?;

    let first_node = &containers.nodes[0];
    context.images = ClusterImages {
        node: first_node.image.clone(),
        kubernetes: Some(cluster.kubernetes.clone()),
        etcd: cluster.etcd_tag.as_deref().map(etcd_version_of_tag),
        ..ClusterImages::default()
    };
    context.run_id.clone_from(&containers.run_id);
    context.cluster = Some(Arc::new(cluster));
    Ok(())
}

/// Turns the tag of an etcd image, such as `3.6.5-0`, into the version `3.6.5`.
fn etcd_version_of_tag(tag: &str) -> String {
    tag.trim_end_matches("-0").to_owned()
}

/// Makes new nodes use the same kubeadm, kubelet and etcd as the cluster's first node, where the user may have replaced
/// them. The programs are copied into the returned temporary folder, which the caller must keep until the new nodes
/// have been created.
pub async fn reuse_programs_of_first_node(context: &mut CaseContext) -> anyhow::Result<TempDir> {
    let first = context.cluster()?.first_node().clone();
    let folder = tempfile::tempdir().context("cannot create a temporary directory")?;

    // An upgrade replaces the programs by symbolic links, which cannot be read in this way.
    context.overrides = copy_programs(&first, folder.path())
        .await
        .with_context(|| {
            format!(
                "cannot copy the binaries of {}; a cluster that was upgraded cannot grow",
                first.name
            )
        })?;
    Ok(folder)
}

/// Copies a node's kubeadm, its kubelet and any replacement for etcd into `folder`, and returns the copies as overrides
/// for new nodes. A program that the node does not have is left out.
async fn copy_programs(node: &Node, folder: &Path) -> anyhow::Result<FileOverrides> {
    Ok(FileOverrides {
        kubeadm: copy_if_exists(node, path::KUBEADM, folder.join("kubeadm")).await?,
        kubelet: copy_if_exists(node, path::KUBELET, folder.join("kubelet")).await?,
        etcd: copy_if_exists(node, path::ETCD_OVERRIDE, folder.join("etcd")).await?,
        ..FileOverrides::default()
    })
}

/// Copies a file out of a node, and returns `destination`. Returns `None` if the node has no such file.
async fn copy_if_exists(
    node: &Node,
    source: &str,
    destination: PathBuf,
) -> anyhow::Result<Option<PathBuf>> {
    let Some(bytes) = node.read_file_if_exists(source).await? else {
        return Ok(None);
    };
    tokio::fs::write(&destination, bytes)
        .await
        .with_context(|| format!("cannot write {}", destination.display()))?;
    Ok(Some(destination))
}
