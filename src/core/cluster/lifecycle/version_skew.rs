//! kubeadm and kubelet of another version for one node, from the node image of that version. Static pods keep the cluster's version,
//! which is the one in kubeadm's configuration.

use std::collections::BTreeMap;
use std::path::Path;

use tempfile::TempDir;

use super::cluster_images::ClusterImages;
use super::create_error::CreateError;
use crate::layout::topology::PlannedNode;
use crate::node::{
    HELPER_CONTAINER_ROLE, NAME_SUFFIX_LENGTH, NodeError, NodeFile, NodePlan, copy_from_container,
    path,
};
use joinder_containers::engine::label::{self, Labels};
use joinder_containers::engine::{ContainerEngine, ContainerSpec};
use joinder_system::random;

/// The versions of those nodes that do not have the cluster's, by name.
pub(crate) fn versions_by_node(
    nodes: &[PlannedNode],
    images: &ClusterImages,
) -> BTreeMap<String, String> {
    let mut versions = BTreeMap::new();
    for node in nodes {
        if let Some(image) = SkewedImage::for_node(node, images) {
            versions.insert(node.name.clone(), image.version);
        }
    }
    versions
}

/// The node image of another version than the cluster's.
pub(crate) struct SkewedImage {
    name: String,
    version: String,
}

impl SkewedImage {
    /// Returns the node image for a node that has its own version of Kubernetes, or `None` if it has the cluster's version.
    pub(crate) fn for_node(node: &PlannedNode, images: &ClusterImages) -> Option<Self> {
        let requested = node.version.as_ref()?;
        let image = images.skewed_node_images.get(requested)?;
        Some(Self {
            name: image.node.clone(),
            version: image.kubernetes.as_ref().unwrap_or(requested).clone(),
        })
    }

    /// Makes a node run the kubeadm and the kubelet of this image, whose Kubernetes version differs from the cluster's ("version skew").
    ///
    /// Both programs are copied into a temporary folder, and the node's plan is changed so that they replace those of the cluster's image.
    /// The caller must keep the returned folder until the node is created.
    pub(crate) async fn add_programs(
        &self,
        plan: &mut NodePlan,
        labels: &Labels,
        engine: &dyn ContainerEngine,
    ) -> Result<TempDir, CreateError> {
        let dir = tempfile::tempdir().map_err(|source| NodeError::files(&plan.name, source))?;
        self.extract_programs(dir.path(), labels, engine).await?;

        // programs that the user has given take precedence
        if plan.overrides.kubeadm.is_none() {
            plan.overrides.kubeadm = Some(dir.path().join("kubeadm"));
        }
        if plan.overrides.kubelet.is_none() {
            plan.overrides.kubelet = Some(dir.path().join("kubelet"));
        }

        let version_line = format!("{}\n", self.version);
        let version_file = NodeFile::new(path::VERSION_FILE, 0o644, version_line);
        plan.files.push(version_file);
        Ok(dir)
    }

    /// Copies kubeadm and the kubelet from the image to `dir`, through a temporary container that is never started.
    async fn extract_programs(
        &self,
        dir: &Path,
        labels: &Labels,
        engine: &dyn ContainerEngine,
    ) -> Result<(), CreateError> {
        let suffix = random::word(NAME_SUFFIX_LENGTH).map_err(CreateError::Random)?;
        // with the cluster's labels, the container is removed with the cluster if its removal below fails
        let container = ContainerSpec {
            name: format!("joinder-programs-{suffix}"),
            image: self.name.clone(),
            labels: label::with_role(labels.clone(), HELPER_CONTAINER_ROLE),
            ..ContainerSpec::default()
        };

        engine.create_container(&container).await?;
        let copy_result = copy_programs(engine, &container.name, dir).await;
        engine.remove_container(&container.name).await?;
        Ok(copy_result?)
    }
}

/// Copies kubeadm and the kubelet from a container to `dir` on this machine.
async fn copy_programs(
    engine: &dyn ContainerEngine,
    container: &str,
    dir: &Path,
) -> Result<(), NodeError> {
    for program in [path::KUBEADM, path::KUBELET] {
        copy_from_container(engine, container, program, dir).await?;
    }
    Ok(())
}
