//! The cluster as it will be after earlier tasks, as far as that is known before the run.

use std::collections::{BTreeMap, BTreeSet};

use semver::Version;

use super::versions::parse_etcd_version;
use joinder_cluster::node::Role;
use joinder_cluster::{EmptySelection, NumberedNode, Topology, check_selector};
use joinder_containers::image::default_versions;
use joinder_model::workflow::{ClusterSpec, Findings, KeyPath, Selector};

/// What must exist before a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prerequisite {
    Nothing,
    Nodes,
    /// A cluster that `init` has initialized.
    InitializedCluster,
    /// An initialized cluster with Kubernetes.
    Kubernetes,
    /// An initialized cluster with Kubernetes, whose control planes nobody else adds and removes.
    UnmanagedKubernetes,
    /// An initialized cluster with only etcd.
    EtcdOnly,
}

/// How far a cluster has come. Each stage includes the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    #[default]
    NotCreated,
    Created,
    /// A command with `watchKubeadm` may have run `kubeadm init`.
    PossiblyInitialized,
    Initialized,
    ManagedByClusterApi,
}

/// The cluster when a task starts.
#[derive(Clone, Debug, Default)]
pub struct PlannedCluster {
    /// Its nodes, whether created or not.
    pub topology: Topology,
    stage: Stage,
    /// Kept after a `delete`: a run has one image of Cluster API's managers.
    pub(super) cluster_api_version: Option<String>,
    pub has_backup: bool,
    /// Nodes that will have joined.
    pub joined: BTreeSet<NumberedNode>,
    /// Whether the first control-plane node may have been reset, so that it can join.
    pub(super) may_first_join: bool,
    /// Nodes that will have joined or tried to.
    pub(super) tried_to_join: BTreeSet<NumberedNode>,
    /// The control planes' versions of Kubernetes, if the file names them.
    pub(super) control_plane_versions: BTreeMap<NumberedNode, String>,
    /// The etcd versions whose images the nodes have; the members run the last one. `None` is a version that the file does not name.
    etcd_versions: Vec<Option<String>>,
}

impl PlannedCluster {
    /// The planned cluster before the first task: no node is created yet, and its versions are those of `spec`.
    pub fn new(topology: &Topology, spec: &ClusterSpec) -> Self {
        let mut cluster = Self {
            topology: topology.clone(),
            control_plane_versions: named_control_plane_versions(topology, spec),
            ..Self::default()
        };

        let etcd_version = match spec.etcd.version.as_deref() {
            Some(version) => Some(version),
            None if topology.is_etcd_only() => Some(default_versions::ETCD),
            // With Kubernetes, the node image decides, so the version is not known before the run.
            None => None,
        };
        cluster.record_etcd_version(etcd_version);
        cluster
    }

    pub(super) fn has_nodes(&self) -> bool {
        self.stage >= Stage::Created
    }

    pub fn is_initialized(&self) -> bool {
        self.stage >= Stage::PossiblyInitialized
    }

    pub(super) fn is_certainly_initialized(&self) -> bool {
        self.stage >= Stage::Initialized
    }

    /// Records a command that may have initialized the cluster, and may have joined or reset any node.
    pub fn record_watched_command(&mut self) {
        self.advance_to(Stage::PossiblyInitialized);
        self.tried_to_join = self.topology.numbered_nodes();
        self.joined.clear();
    }

    pub fn is_managed_by_cluster_api(&self) -> bool {
        self.stage == Stage::ManagedByClusterApi
    }

    /// The version of etcd that the members run at this point; `None` if the workflow does not name it.
    pub(super) fn running_etcd_version(&self) -> Option<Version> {
        parse_etcd_version(self.etcd_versions.last()?.as_deref()?)
    }

    /// Whether the nodes may have the etcd image of this version. False only if it is certain that they do not.
    pub(super) fn may_have_etcd_image(&self, version: &Version) -> bool {
        let wanted = version.to_string();
        self.etcd_versions.iter().any(|installed| match installed {
            Some(named_version) => *named_version == wanted,
            // The workflow does not name this version, so it may be the wanted one.
            None => true,
        })
    }

    /// Has no effect if the cluster is further already.
    pub(super) fn advance_to(&mut self, stage: Stage) {
        self.stage = self.stage.max(stage);
    }

    /// Records that the members run this version from now on. `None` or an empty text is a version that the workflow does not
    /// name.
    pub(super) fn record_etcd_version(&mut self, version: Option<&str>) {
        let named_version = version.filter(|version| !version.is_empty());
        self.etcd_versions.push(named_version.map(str::to_owned));
    }

    pub(super) fn record_joins(&mut self, nodes: &BTreeSet<NumberedNode>) {
        self.joined.extend(nodes);
        self.tried_to_join.extend(nodes);
    }

    /// Forgets all that a deleted cluster had. The planned nodes and the version of Cluster API stay for a later cluster.
    pub(super) fn record_deletion(&mut self) {
        *self = Self {
            topology: self.topology.clone(),
            cluster_api_version: self.cluster_api_version.take(),
            etcd_versions: vec![None],
            ..Self::default()
        };
    }

    /// Checks that a selector selects at least one node, and only control planes that have joined. If it selects
    /// workers, `message_for_workers` is reported.
    pub(super) fn check_joined_control_planes(
        &self,
        nodes: &Selector,
        message_for_workers: &str,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let selected = check_selector(nodes, &self.topology, EmptySelection::Never, path, findings);
        if selected.worker_count() > 0 {
            findings.report_with_help(path, message_for_workers, "select control-plane nodes only");
        } else {
            self.check_joined(&selected.nodes, path, findings);
        }
    }

    /// Reports nodes that no earlier task has tried to join. Whether a join succeeds is only known at run time.
    pub(super) fn check_joined(
        &self,
        nodes: &BTreeSet<NumberedNode>,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        // A missing `init` is reported elsewhere, and nodes without Kubernetes never join.
        if !self.is_initialized() || self.topology.is_etcd_only() {
            return;
        }

        let not_joined: Vec<String> = nodes
            .difference(&self.tried_to_join)
            .map(ToString::to_string)
            .collect();
        if !not_joined.is_empty() {
            let message = format!("{} has not joined at this point", not_joined.join(", "));
            findings.report_with_help(
                path,
                message,
                "add a task with `join` before it, or select nodes that have joined",
            );
        }
    }

    /// Reports nodes that have joined in an earlier task.
    pub(super) fn check_not_joined(
        &self,
        nodes: &BTreeSet<NumberedNode>,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let already_joined: Vec<String> = nodes
            .intersection(&self.joined)
            .map(ToString::to_string)
            .collect();
        if !already_joined.is_empty() {
            let message = format!("{} joined in an earlier task", already_joined.join(", "));
            let help = "select nodes that have not joined, or `reset` these before";
            findings.report_with_help(path, message, help);
        }
    }

    /// Reports what the cluster lacks for the step that the workflow calls `key`. Returns whether the cluster is of
    /// the right kind for it, such as one with Kubernetes; if not, further checks of the step are pointless.
    pub fn check_prerequisite(
        &self,
        prerequisite: Prerequisite,
        key: &str,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) -> bool {
        let is_right_kind = self.check_kind_of_cluster(prerequisite, key, path, findings);
        if is_right_kind {
            self.check_stage(prerequisite, key, path, findings);
        }
        is_right_kind
    }

    /// Reports a missing `create` or `init` before the step named `key`.
    fn check_stage(
        &self,
        prerequisite: Prerequisite,
        key: &str,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        match prerequisite {
            Prerequisite::Nothing => {}
            Prerequisite::Nodes => {
                if self.stage == Stage::NotCreated {
                    findings.report_with_help(
                        path,
                        format!("`{key}` needs nodes"),
                        "add a task with `create` or `init` before it",
                    );
                }
            }
            Prerequisite::InitializedCluster
            | Prerequisite::Kubernetes
            | Prerequisite::UnmanagedKubernetes
            | Prerequisite::EtcdOnly => {
                if !self.is_initialized() {
                    findings.report_with_help(
                        path,
                        format!("`{key}` needs an initialized cluster"),
                        "add a task with `init` before it",
                    );
                }
            }
        }
    }

    /// Checks that the cluster is of the kind that the step named `key` needs: with Kubernetes, with Kubernetes but not managed by Cluster
    /// API, or with only etcd. Returns true if so; otherwise reports the mistake and returns false.
    fn check_kind_of_cluster(
        &self,
        prerequisite: Prerequisite,
        key: &str,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) -> bool {
        let is_etcd_only = self.topology.is_etcd_only();
        let (message, help) = match prerequisite {
            Prerequisite::Kubernetes | Prerequisite::UnmanagedKubernetes if is_etcd_only => (
                format!("`{key}` needs Kubernetes, but this cluster has only etcd"),
                "with only etcd, use `member`, or `wait` until `running` or `voter`",
            ),
            Prerequisite::EtcdOnly if !is_etcd_only => (
                format!(
                    "this `{key}` is for clusters with only etcd; in this one, the kubelet starts and stops etcd"
                ),
                "use `join`, `restart` or the fault `kill`, or set `cluster: {etcd: {members: 1}}`",
            ),
            Prerequisite::UnmanagedKubernetes if self.is_managed_by_cluster_api() => (
                format!(
                    "Cluster API manages these control-plane nodes, and would undo what `{key}` does"
                ),
                "change them with `capi`: their number with `replicas`, and their version with `kubernetes`",
            ),
            _ => return true,
        };
        findings.report_with_help(path, message, help);
        false
    }
}

/// The version of Kubernetes of each control plane for which the workflow names one, for that node or for the whole
/// cluster.
fn named_control_plane_versions(
    topology: &Topology,
    spec: &ClusterSpec,
) -> BTreeMap<NumberedNode, String> {
    let mut versions = BTreeMap::new();
    for node in &topology.nodes {
        if node.role != Role::ControlPlane {
            continue;
        }
        if let Some(version) = node.version.as_ref().or(spec.kubernetes.as_ref()) {
            versions.insert(node.numbered(), version.clone());
        }
    }
    versions
}
