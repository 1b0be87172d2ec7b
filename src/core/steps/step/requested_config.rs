//! What the user has asked of `kubeadm init`. What kubeadm has stored must not excuse a check, because that may be the bug.

use serde_json::json;

use super::CaseContext;
use joinder_cluster::Cluster;
use joinder_cluster::kubeadm::overrides::{INIT_CONFIGURATION, KubeadmOverrides, PatchError};
use joinder_model::event::inspection::Patch;

pub struct RequestedConfig {
    /// Those of the workflow, and of an installer.
    pub documents: KubeadmOverrides,
    patches: Vec<Patch>,
}

impl RequestedConfig {
    pub fn find(case: &CaseContext, cluster: &Cluster) -> Result<Self, PatchError> {
        let mut documents = case.kubeadm_overrides.clone();
        let mut patches = Vec::new();

        let first = (case.events).read_state(|state| state.cluster.first_control_plane.clone());
        if let Some(Ok(inspection)) = first.as_deref() {
            let inputs = &inspection.kubeadm_inputs;
            let skipped =
                json!({"kind": INIT_CONFIGURATION, "skipPhases": inputs.node.skipped_phases});
            documents
                .merges
                .extend_from_slice(&inputs.callers_documents);
            documents.merges.push(skipped);
            patches.clone_from(&inputs.patches);
        }
        for of_node in cluster.settings_of(cluster.first_node()).kubeadm {
            documents.add_documents(&of_node)?;
        }
        Ok(Self { documents, patches })
    }

    /// Whether one of the user's patches for this target, such as `kube-scheduler`, has this text.
    pub fn has_patch_with(&self, target: &str, text: &str) -> bool {
        self.patches
            .iter()
            .any(|patch| patch.file.starts_with(target) && patch.body.to_string().contains(text))
    }
}
