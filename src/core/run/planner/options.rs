//! What a plan depends on besides its file.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use joinder_cluster::config_file::ConfigFile;
use joinder_containers::engine::Network;
use joinder_containers::image::default_versions::kubernetes_minor;
use joinder_model::workflow::{CaseFilter, Endpoint, EtcdPlacement, IpFamily, ReleaseLabels};
use joinder_system::env;

/// Stands for `--offline` in each command that plans a cluster.
pub const OFFLINE_VARIABLE: &str = "JOINDER_OFFLINE";
/// The variable by which a workflow takes its version of Kubernetes.
pub const VERSION_VAR: &str = "kubernetes";
pub const ETCD_VERSION_VAR: &str = "etcd";

/// What is given in addition to the file.
#[derive(Clone, Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is an option of its own"
)]
pub struct PlanOptions {
    /// Replaces the cluster's name.
    pub cluster_name: Option<String>,
    pub watch: WatchFlags,
    /// `--fast`: as if each cluster with Kubernetes had `fast: true`.
    pub fast: bool,
    /// Only the shortcuts of upgrades.
    pub fast_upgrades: bool,
    /// `--drill`: as if a task with `drill` came before the end of each cluster.
    pub drill: bool,
    /// Whether the workflow is that of a recorded run. Its tasks are not checked, because an older joinder may have allowed more.
    pub is_recorded: bool,
    /// Whether kubeadm's documents are searched for mistakes too, as `lint` does.
    pub checks_kubeadm_documents: bool,
    pub cluster: ClusterFlags,
    /// The engine's networks. A subnet that is chosen while planning avoids them.
    pub networks: Vec<Network>,
    /// `--var`: these override the matrix and the file's vars.
    pub vars: Vec<(String, String)>,
    /// `--case`: plan only these; empty: all.
    pub cases: Vec<CaseFilter>,
    /// `--skip`: a case whose file or name contains one of these is not planned, so it need not be valid.
    pub skipped: Vec<String>,
    /// joinder's own environment.
    pub env: BTreeMap<String, String>,
    /// Looks versions up for `resolve`.
    pub labels: ReleaseLabels,
    /// Where artifacts go, for `.env.ARTIFACTS` in a file of version 1.
    pub artifacts: ArtifactsLocation,
}

impl PlanOptions {
    /// Whether `--skip` leaves out the file or the case of this name.
    pub fn skips(&self, name: &str) -> bool {
        self.skipped.iter().any(|text| name.contains(text))
    }

    /// The labels that templates can resolve: those of the release server, and `default` for joinder's default minor version.
    pub(crate) fn release_labels(&self) -> ReleaseLabels {
        self.labels
            .clone()
            .with_label("default", kubernetes_minor())
    }
}

/// Flags about a cluster that the workflow's commands create.
#[derive(Clone, Debug, Default)]
pub struct WatchFlags {
    /// Its name, if the user has given one.
    pub cluster: Option<String>,
    pub is_enforced: bool,
}

/// Flags that change a workflow's `cluster`.
#[derive(Clone, Debug, Default)]
pub struct ClusterFlags {
    /// Sets the variable [`VERSION_VAR`] of a workflow that has it, and otherwise replaces `cluster.kubernetes`.
    pub kubernetes: Option<String>,
    /// The same for the variable `etcd`, and `cluster.etcd.version`.
    pub etcd_version: Option<String>,
    /// Mounts for all nodes. Relative paths begin in the current directory.
    pub volumes: Vec<String>,
    /// Replaces a path in `cluster.kubeadm`.
    pub config: Option<Arc<ConfigFile>>,
    /// Whether `--image` has chosen the image, and with it the versions.
    pub has_image: bool,
    /// Whether the cluster may lack nodes for which the configuration file has settings.
    pub ignores_extra_nodes: bool,
    pub endpoint: Option<Endpoint>,
    pub ip_family: Option<IpFamily>,
    pub external_etcd: Option<EtcdPlacement>,
    /// `--offline` or `--online`.
    pub offline: Option<bool>,
}

impl ClusterFlags {
    /// The flags that environment variables stand for.
    pub fn from_env() -> Self {
        Self {
            offline: env::is_enabled(OFFLINE_VARIABLE).then_some(true),
            ..Self::default()
        }
    }
}

/// Where artifacts go.
#[derive(Clone, Debug)]
pub enum ArtifactsLocation {
    /// To this folder, whatever the file says.
    Fixed(PathBuf),
    /// Where the environment or the file says; default: this folder.
    Fallback(PathBuf),
}

impl Default for ArtifactsLocation {
    fn default() -> Self {
        Self::Fallback("_artifacts".into())
    }
}
