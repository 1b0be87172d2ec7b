//! kubeadm and kubelet of another version for one node, from the node image of that version. Static pods keep the cluster's version,
//! which is the one in kubeadm's configuration.

use std::collections::BTreeMap;
use std::path::Path;

use tempfile::TempDir;

use super::images::ClusterImages;
use super::node::{NodeError, NodeFile, NodePlan, copy_from_container, path};
use super::running::CreateError;
use super::topology::PlannedNode;
use crate::engine::label::{self, Labels};
use crate::engine::{ContainerEngine, ContainerSpec};
use crate::sys::random;

/// The versions of those nodes that do not have the cluster's, by name.
pub(super) fn versions_by_node(nodes: &[PlannedNode]) -> BTreeMap<String, String> {
    nodes
        .iter()
        .filter_map(|node| Some((node.name.clone(), node.version.clone()?)))
        .collect()
}

/// The node image of another version than the cluster's.
pub(super) struct SkewedImage {
    name: String,
    version: String,
}

impl SkewedImage {
    /// `None` if the node has the cluster's version.
    pub(super) fn for_node(node: &PlannedNode, images: &ClusterImages) -> Option<Self> {
        let version = node.version.clone()?;
        let name = images.skewed_node_images.get(&version)?.clone();
        Some(Self { name, version })
    }

    /// Adds its kubeadm and kubelet to a node's plan. The files exist as long as the returned folder.
    pub(super) async fn add_programs(
        &self,
        plan: &mut NodePlan,
        labels: &Labels,
        runtime: &dyn ContainerEngine,
    ) -> Result<TempDir, CreateError> {
        let dir = tempfile::tempdir().map_err(|source| NodeError::files(&plan.name, source))?;
        self.extract_programs(dir.path(), labels, runtime).await?;

        // custom binaries take precedence
        plan.overrides
            .kubeadm
            .get_or_insert_with(|| dir.path().join("kubeadm"));
        plan.overrides
            .kubelet
            .get_or_insert_with(|| dir.path().join("kubelet"));
        plan.files.push(NodeFile::new(
            path::VERSION_FILE,
            0o644,
            format!("{}\n", self.version),
        ));
        Ok(dir)
    }

    async fn extract_programs(
        &self,
        dir: &Path,
        labels: &Labels,
        runtime: &dyn ContainerEngine,
    ) -> Result<(), CreateError> {
        // never started; if it is not removed here, its label lets the normal removal find it
        let container = ContainerSpec {
            name: format!("joinder-programs-{}", random::word(8)?),
            image: self.name.clone(),
            labels: label::with_role(labels.clone(), "programs"),
            ..ContainerSpec::default()
        };

        runtime.create_container(&container).await?;
        let copied = copy_programs(runtime, &container.name, dir).await;
        runtime.remove_container(&container.name).await?;
        Ok(copied?)
    }
}

async fn copy_programs(
    runtime: &dyn ContainerEngine,
    container: &str,
    dir: &Path,
) -> Result<(), NodeError> {
    for program in [path::KUBEADM, path::KUBELET] {
        copy_from_container(runtime, container, program, dir).await?;
    }
    Ok(())
}
