//! What the versions of a search stand for. `v1.36` means another release once the engine has a newer image.

use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::workflows::plan_workflow;
use joinder_containers::image::ImageProvider;
use joinder_run::runner::{ClusterOptions, provide_images};

/// The contents of the node images that a subject runs with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResolvedImages {
    /// The version that the cluster is created with.
    pub kubernetes: String,
    pub upgraded_to: Option<String>,
    pub etcd: Vec<String>,
    /// The IDs of those that are the user's own builds.
    pub custom_ids: Vec<String>,
}

impl ResolvedImages {
    /// Finds or pulls the subject's images. `None` if that fails: a stored search opens without them, and the next run
    /// reports the error.
    pub async fn resolve(
        subject: &Subject,
        cluster: &ClusterOptions,
        provider: &ImageProvider<'_>,
    ) -> Option<Self> {
        let plan = plan_workflow(&subject.recording_workflow(1).workflow).ok()?;
        let images = provide_images(&plan, cluster, provider).await.ok()?;

        let used = images.used.iter().chain(&images.last_upgrade);
        Some(Self {
            etcd: used.clone().map(|image| image.etcd.clone()).collect(),
            custom_ids: used.filter_map(|image| image.custom_id.clone()).collect(),
            kubernetes: images.kubernetes?,
            upgraded_to: images.last_upgrade.map(|image| image.kubernetes),
        })
    }

    /// The version whose kubeadm runs in the explored task.
    pub(crate) fn explored_version(&self) -> &str {
        self.upgraded_to.as_ref().unwrap_or(&self.kubernetes)
    }

    /// Whether these good runs had other versions of Kubernetes.
    pub(super) fn contradict(&self, baseline: &Baseline) -> bool {
        let is_other_than_initial =
            |version: &str| !version.is_empty() && version != self.kubernetes;
        // An upgrade that is expected to fail leaves the cluster at its first version.
        let has_other_end = is_other_than_initial(&baseline.kubernetes)
            && baseline.kubernetes != self.explored_version();
        is_other_than_initial(&baseline.initial_kubernetes) || has_other_end
    }
}
