//! What is needed to create a cluster, or more nodes for one.

use std::path::Path;
use std::sync::Arc;

use super::cluster_images::ClusterImages;
use crate::layout::topology::Topology;
use crate::node::FileOverrides;
use joinder_containers::engine::ContainerEngine;
use joinder_containers::engine::label::{self, Labels, Lifetime};
use joinder_model::state::Bus;
use joinder_system::stop::Stop;

/// How to create a cluster.
pub struct CreateOptions<'a> {
    pub topology: &'a Topology,
    pub images: &'a ClusterImages,
    pub overrides: &'a FileOverrides,
    /// The run that everything is labelled with.
    pub run_id: &'a str,
    /// Is it removed when this process ends?
    pub lifetime: Lifetime,
    /// The file for its kubeconfig, which is removed with the cluster.
    pub kubeconfig: Option<&'a Path>,
    pub engine: &'a Arc<dyn ContainerEngine>,
    pub events: &'a Bus,
    /// A soft stop ends the creation early.
    pub stop: &'a Stop,
}

impl CreateOptions<'_> {
    /// The labels that all containers, volumes and networks of the cluster get. They include the path of the kubeconfig, so that whoever
    /// removes the cluster can remove that file too.
    pub(crate) fn labels(&self) -> Labels {
        let mut labels = label::for_cluster(self.run_id, &self.topology.name, self.lifetime);
        if let Some(file) = self.kubeconfig
            && let Ok(absolute) = std::path::absolute(file)
        {
            labels.insert(label::KUBECONFIG.into(), absolute.display().to_string());
        }
        labels
    }
}
