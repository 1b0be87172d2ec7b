//! The cluster as it will be after earlier tasks, as far as that is known before the run.

use std::collections::{BTreeMap, BTreeSet};

use semver::Version;

use crate::cluster::node::Role;
use crate::cluster::{Empty, Topology, look_up, short};
use crate::image::default_versions;
use crate::workflow::{ClusterSpec, Findings, Path, Selector};

/// What must exist before a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Nothing.
    Nothing,
    /// The nodes.
    Nodes,
    /// A cluster that `init` has initialized.
    Init,
    /// The same, with Kubernetes.
    Kubernetes,
    /// The same, and nobody else adds and removes its control planes.
    OwnControlPlanes,
    /// The same as `Init`, with only etcd.
    EtcdAlone,
}

/// The cluster when a task starts.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub(crate) struct Shape {
    /// Its nodes, whether created or not.
    pub(crate) topology: Topology,
    /// Are they created?
    pub(crate) created: bool,
    /// Has `init` run?
    pub(crate) initialized: bool,
    /// Does Cluster API manage it?
    pub(crate) managed: bool,
    /// The version of Cluster API's managers, also after a `delete`: a run has one image of them.
    pub(crate) managers: Option<String>,
    /// Has `backup` run?
    pub(crate) has_backup: bool,
    /// Nodes that will have joined.
    pub(crate) joined: BTreeSet<(Role, u8)>,
    /// Nodes that will have joined or tried to.
    pub(crate) tried: BTreeSet<(Role, u8)>,
    /// The control planes' versions of Kubernetes, if the file names them.
    pub(crate) kubernetes: BTreeMap<(Role, u8), String>,
    /// The etcd versions whose images the nodes have; the members run the last one. An empty text is a version that the file does not name.
    pub(crate) etcd: Vec<String>,
}

/// The minor version of `v1.36.3` or `1.36`.
pub(super) fn minor(version: &str) -> Option<u64> {
    version
        .trim_start_matches('v')
        .strip_prefix("1.")?
        .split('.')
        .next()?
        .parse()
        .ok()
}

/// A version of etcd such as `3.6.16` or `v3.6.16`.
pub(super) fn etcd_version(text: &str) -> Option<Version> {
    Version::parse(text.trim_start_matches('v'))
        .ok()
        .filter(|version| version.major == 3 && (1..100).contains(&version.minor))
}

impl Shape {
    /// The cluster before its nodes are created.
    pub(crate) fn not_created(topology: &Topology) -> Self {
        Self {
            topology: topology.clone(),
            etcd: vec![String::new()],
            ..Self::default()
        }
    }

    /// Records that the cluster is deleted.
    pub(crate) fn delete(&mut self) {
        *self = Self {
            managers: self.managers.take(),
            ..Self::not_created(&self.topology)
        };
    }

    /// The cluster before its nodes are created, with the versions that the file names.
    pub(crate) fn planned(topology: &Topology, spec: &ClusterSpec) -> Self {
        let versions = topology
            .nodes
            .iter()
            .filter(|node| node.role == Role::ControlPlane);
        let versions = versions.filter_map(|node| {
            Some((
                (node.role, node.number()),
                node.version.clone().or(spec.kubernetes.clone())?,
            ))
        });
        let default_etcd = topology
            .is_etcd_alone()
            .then(|| default_versions::ETCD.to_owned());
        Self {
            kubernetes: versions.collect(),
            etcd: vec![
                spec.etcd
                    .version
                    .clone()
                    .or(default_etcd)
                    .unwrap_or_default(),
            ],
            ..Self::not_created(topology)
        }
    }

    /// Records that these nodes join.
    pub(crate) fn join(&mut self, nodes: &BTreeSet<(Role, u8)>) {
        self.joined.extend(nodes);
        self.tried.extend(nodes);
    }

    /// Reports selected nodes that are workers, with the reason why these cannot be meant, or that have not joined.
    pub(super) fn only_control_planes(
        &self,
        nodes: &Selector,
        why: &str,
        at: &Path,
        findings: &mut Findings<'_>,
    ) {
        let selected = look_up(nodes, &self.topology, Empty::Never, at, findings);
        if selected.workers() > 0 {
            findings.wrong_with(at, why, "select control planes only");
        } else {
            self.must_have_joined(&selected.nodes, at, findings);
        }
    }

    /// Reports nodes that no earlier task has let join.
    pub(super) fn must_have_joined(
        &self,
        nodes: &BTreeSet<(Role, u8)>,
        at: &Path,
        findings: &mut Findings<'_>,
    ) {
        let others: Vec<String> = nodes
            .difference(&self.tried)
            .map(|node| short(*node))
            .collect();
        if !others.is_empty() && self.initialized && !self.topology.is_etcd_alone() {
            let what = format!("{} has not joined at this point", others.join(", "));
            findings.wrong_with(
                at,
                what,
                "add a task with `join` before it, or select nodes that have joined",
            );
        }
    }

    /// Reports what the step `key` needs and does not have. Returns false if it can never run on this cluster.
    pub(crate) fn has(
        &self,
        needs: Needs,
        key: &str,
        at: &Path,
        findings: &mut Findings<'_>,
    ) -> bool {
        match (needs, self.topology.is_etcd_alone()) {
            (Needs::Kubernetes | Needs::OwnControlPlanes, true) => {
                let what = format!("`{key}` needs Kubernetes, but this cluster has only etcd");
                findings.wrong_with(
                    at,
                    what,
                    "with only etcd, use `member`, or `wait` until `running` or `voter`",
                );
                return false;
            }
            (Needs::EtcdAlone, false) => {
                let what = format!(
                    "`{key}` is for clusters with only etcd; in this one, kubeadm adds and removes members"
                );
                findings.wrong_with(
                    at,
                    what,
                    "use `join`, `reset` or `scale`, or set `cluster: {etcd: {members: 1}}`",
                );
                return false;
            }
            (Needs::Nodes, _) if !self.created => {
                findings.wrong_with(
                    at,
                    format!("`{key}` needs nodes"),
                    "add a task with `create` or `init` before it",
                );
            }
            (Needs::Init | Needs::Kubernetes | Needs::OwnControlPlanes | Needs::EtcdAlone, _)
                if !self.initialized =>
            {
                findings.wrong_with(
                    at,
                    format!("`{key}` needs an initialized cluster"),
                    "add a task with `init` before it",
                );
            }
            (Needs::OwnControlPlanes, _) if self.managed => {
                let what = format!(
                    "Cluster API manages these control planes, and would undo what `{key}` does"
                );
                findings.wrong_with(at, what, "change them with `capi`");
                return false;
            }
            _ => {}
        }
        true
    }
}
