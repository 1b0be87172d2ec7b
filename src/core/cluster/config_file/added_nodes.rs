//! The nodes that a test cluster has beyond those of the user's file. Each gets what the file's last node of its role has, so that
//! joinder does not break a working configuration by adding nodes.

use std::path::Path;

use serde_json::json;

use super::change_report::ConfigReport;
use super::document::{Document, KUBELET_FLAGS};
use super::read::{ConfigFile, Format};
use crate::Topology;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION};
use crate::layout::mount::COPY_OPTION;
use crate::node::path;
use joinder_model::event::Role;
use joinder_model::workflow::{NodeSettings, Selector, SelectorTerm};

const ROLES: [Role; 2] = [Role::ControlPlane, Role::Worker];

/// The keys of an `InitConfiguration` that mean the same in a `JoinConfiguration`. The two commands have different phases to skip.
const KEYS_SHARED_WITH_JOIN: [&str; 3] = ["nodeRegistration", "patches", "timeouts"];

/// Each node writes its own data here. Nodes that shared one of these directories would overwrite each other's.
pub(super) const STATE_DIRECTORIES: [&str; 6] = [
    path::ETCD_DATA,
    path::PKI_DIR,
    "/etc/kubernetes/manifests",
    "/var/lib/containerd",
    "/var/lib/kubelet",
    "/var/log/pods",
];
/// The settings of a `ClusterConfiguration` that move such a directory.
pub(super) const STATE_DIRECTORY_SETTINGS: [&str; 2] = ["/etcd/local/dataDir", "/certificatesDir"];

impl ConfigFile {
    /// The mounts of the file's own nodes, and of the added ones. Only a `Cluster` file of the tool kind has any.
    pub(super) fn mounts_with_added_nodes(
        &self,
        topology: &Topology,
        report: &mut ConfigReport,
    ) -> Vec<NodeSettings> {
        let mut settings = self.stated_cluster.nodes.clone();

        for role in ROLES {
            let originals = self.nodes_to_copy(role);
            let Some(last) = originals.last() else {
                continue;
            };
            let added = self.added_nodes(role, topology);

            for mount in self.mounts_of(last) {
                if let Some(target) = self.state_directory_in(mount) {
                    if !added.is_empty() {
                        let subject = format!("the mount at {target}");
                        report.add_replacement(subject, format!("on {last}"), "not on added nodes");
                    }
                } else if originals.iter().all(|node| self.has_mount(node, mount)) {
                    // The role also selects the nodes that tasks add later.
                    remove_mount(&mut settings, &self.stated_nodes(role), mount);
                    settings.push(mount_on(vec![whole_role(role)], mount));
                } else {
                    settings.push(mount_on(added.clone(), mount));
                }
            }
        }

        settings.retain(|entry| !entry.mounts.is_empty());
        settings
    }

    /// Returns `settings` without the mounts that an added node lacks, if that node reads `document`. They cannot supply its files.
    pub(super) fn without_unshared_mounts(
        &self,
        settings: &[NodeSettings],
        document: &Document,
        topology: &Topology,
    ) -> Vec<NodeSettings> {
        let reading_roles: &[Role] = match document.kind {
            CLUSTER_CONFIGURATION | INIT_CONFIGURATION => &[Role::ControlPlane],
            _ => &ROLES,
        };

        let mut shared = settings.to_vec();
        for &role in reading_roles {
            if self.added_nodes(role, topology).is_empty() {
                continue;
            }
            let originals = self.nodes_to_copy(role);
            for mount in originals.iter().flat_map(|node| self.mounts_of(node)) {
                if self.state_directory_in(mount).is_some() {
                    remove_mount(&mut shared, &originals, mount);
                }
            }
        }
        shared
    }

    /// The `JoinConfiguration`s of the added nodes. `documents` are those of the file's own nodes, already adapted.
    pub(super) fn documents_for_added_nodes(
        &self,
        documents: &[Document],
        topology: &Topology,
    ) -> Vec<Document> {
        // A `KubeadmControlPlane` describes all nodes, whatever their number.
        if self.format == Format::ClusterApi {
            return Vec::new();
        }

        let mut copies = Vec::new();
        for role in ROLES {
            let serves_all_joins =
                |document: &Document| document.node_selector == Some(joining_nodes(role));
            if documents.iter().any(serves_all_joins) {
                continue;
            }

            match self.stated_nodes(role).last() {
                // Without a `JoinConfiguration`, the user's nodes join with the command that `kubeadm init` prints. The settings
                // of the first node would hide that they lack them.
                Some(SelectorTerm::ControlPlane(1)) if self.format == Format::Kubeadm => {}
                Some(SelectorTerm::ControlPlane(1)) => copies.extend(joins_like_init(documents)),
                Some(last) => {
                    for node in self.added_nodes(role, topology) {
                        copies.extend(joins_like(last, &node, documents));
                    }
                }
                // The labels and taints of a control-plane node would not suit a worker.
                None => {}
            }
        }
        copies
    }

    fn stated_nodes(&self, role: Role) -> Vec<SelectorTerm> {
        let size = self.stated_size();
        let count = if role == Role::Worker {
            size.workers
        } else {
            size.control_planes
        };
        (1..=count).map(|number| node(role, number)).collect()
    }

    fn added_nodes(&self, role: Role, topology: &Topology) -> Vec<SelectorTerm> {
        (1..=topology.count_nodes(role))
            .map(|number| node(role, number))
            .skip(self.stated_nodes(role).len())
            .collect()
    }

    /// In a file without workers, the control-plane nodes stand in: all kubelets share one configuration, which can name their files.
    fn nodes_to_copy(&self, role: Role) -> Vec<SelectorTerm> {
        let of_role = self.stated_nodes(role);
        if of_role.is_empty() {
            self.stated_nodes(Role::ControlPlane)
        } else {
            of_role
        }
    }

    fn mounts_of(&self, node: &SelectorTerm) -> &[String] {
        let mut entries = self.stated_cluster.nodes.iter();
        match entries.find(|entry| entry.nodes.0.contains(node)) {
            Some(entry) => &entry.mounts,
            None => &[],
        }
    }

    fn has_mount(&self, node: &SelectorTerm, mount: &str) -> bool {
        self.mounts_of(node).iter().any(|other| other == mount)
    }

    /// Returns `TO` of the mount `FROM:TO`, if a node writes its own data there.
    fn state_directory_in<'a>(&self, mount: &'a str) -> Option<&'a str> {
        if mount.ends_with(":ro") {
            return None;
        }
        let (_source, target) = mount.rsplit_once(':')?;

        let moved_directories = STATE_DIRECTORY_SETTINGS
            .iter()
            .filter_map(|pointer| self.text(CLUSTER_CONFIGURATION, pointer));
        moved_directories
            .chain(STATE_DIRECTORIES)
            .any(|directory| Path::new(directory).starts_with(target))
            .then_some(target)
    }
}

fn node(role: Role, number: u8) -> SelectorTerm {
    if role == Role::Worker {
        SelectorTerm::Worker(number)
    } else {
        SelectorTerm::ControlPlane(number)
    }
}

fn whole_role(role: Role) -> SelectorTerm {
    if role == Role::Worker {
        SelectorTerm::Workers
    } else {
        SelectorTerm::ControlPlanes
    }
}

/// The nodes of a role that run `kubeadm join`.
pub(super) fn joining_nodes(role: Role) -> SelectorTerm {
    if role == Role::Worker {
        SelectorTerm::Workers
    } else {
        SelectorTerm::Secondaries
    }
}

fn mount_on(nodes: Vec<SelectorTerm>, mount: &str) -> NodeSettings {
    NodeSettings {
        mounts: vec![mount.to_owned()],
        ..NodeSettings::for_nodes(Selector(nodes))
    }
}

fn remove_mount(settings: &mut [NodeSettings], nodes: &[SelectorTerm], mount: &str) {
    for entry in settings {
        if entry.nodes.0.iter().all(|node| nodes.contains(node)) {
            entry
                .mounts
                .retain(|other| other.trim_end_matches(COPY_OPTION) != mount);
        }
    }
}

/// Turns the settings of the only control-plane node into those of control-plane nodes that join.
fn joins_like_init(documents: &[Document]) -> Vec<Document> {
    // Such patches of kind already say how a join differs from the patches for any `kubeadm init`.
    let has_patch_for_all_joins = documents
        .iter()
        .any(|document| document.kind == JOIN_CONFIGURATION && document.node_selector.is_none());

    let mut joins = Vec::new();
    for init in documents {
        let is_superseded = has_patch_for_all_joins && init.node_selector.is_none();
        if init.kind != INIT_CONFIGURATION || is_superseded {
            continue;
        }

        let mut join = copy_for(SelectorTerm::ControlPlanes, init);
        let settings = join.to_patch();
        join.kind = JOIN_CONFIGURATION;
        join.value = json!({"kind": JOIN_CONFIGURATION});
        for key in KEYS_SHARED_WITH_JOIN {
            if let Some(value) = settings.get(key) {
                join.value[key] = value.clone();
            }
        }

        if join.value != json!({"kind": JOIN_CONFIGURATION}) {
            joins.push(join);
        }
    }
    joins
}

fn joins_like(
    original: &SelectorTerm,
    node: &SelectorTerm,
    documents: &[Document],
) -> Vec<Document> {
    documents
        .iter()
        .filter(|document| document.node_selector.as_ref() == Some(original))
        .map(|document| copy_for(node.clone(), document))
        .collect()
}

fn copy_for(nodes: SelectorTerm, original: &Document) -> Document {
    let mut copy = original.without_node_identity();
    copy.remove_flags(KUBELET_FLAGS, &["provider-id"]);
    copy.node_selector = Some(nodes);
    copy
}
