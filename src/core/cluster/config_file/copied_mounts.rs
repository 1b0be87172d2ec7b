//! A writable mount in a user's file may hold the keys or the data of a real cluster, and `kubeadm reset` would empty it. So nodes get a
//! copy of whatever overlaps the directories of kubeadm, the kubelet or etcd.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::added_nodes::{STATE_DIRECTORIES, STATE_DIRECTORY_SETTINGS};
use super::change_report::ConfigReport;
use super::document::KUBELET_FLAGS;
use super::inline::parse_documents;
use super::read::ConfigFile;
use crate::Topology;
use crate::kubeadm::api_versions::write_flags_as_lists;
use crate::kubeadm::flags_of_one_node::ETCD_FLAGS;
use crate::kubeadm::overrides::flag_value;
use crate::layout::mount::{COPY_OPTION, CopiedMount, mount_target, overlaps};
use crate::layout::node_settings::MergedNodeSettings;
use crate::node::{check_can_pack, path};
use joinder_model::workflow::file::Problem;
use joinder_model::workflow::{ClusterSpec, NodeSettings};
use joinder_system::shell::quoted;

const MAX_COPY_BYTES: u64 = 100 << 20;

/// With [`STATE_DIRECTORIES`], those in which kubeadm or the kubelet deletes files.
const FURTHER_DIRECTORIES: [&str; 2] = [path::KUBERNETES_DIR, "/var/log/containers"];
const KUBELET_DIRECTORY_SETTINGS: [&str; 2] = ["/staticPodPath", "/podLogsDir"];
const DIRECTORY_FLAGS: [(&str, &str); 4] = [
    (ETCD_FLAGS, "data-dir"),
    (ETCD_FLAGS, "wal-dir"),
    (KUBELET_FLAGS, "root-dir"),
    (KUBELET_FLAGS, "cert-dir"),
];

impl ConfigFile {
    /// Turns those mounts of the file's `entries` into copies through which a node could change a cluster's data.
    pub(super) fn copy_mounts_of_cluster_data(
        &self,
        entries: &mut [NodeSettings],
        spec: &ClusterSpec,
    ) {
        let directories = self.list_data_directories(spec);
        for mount in entries.iter_mut().flat_map(|entry| &mut entry.mounts) {
            let has_cluster_data = mount_target(mount).is_some_and(|target| {
                directories
                    .iter()
                    .any(|directory| overlaps(target, directory))
            });
            if has_cluster_data && !mount.ends_with(":ro") {
                mount.push_str(COPY_OPTION);
            }
        }
    }

    /// The default directories, and those that the file or the workflow's `spec` configures.
    fn list_data_directories(&self, spec: &ClusterSpec) -> Vec<PathBuf> {
        let mut documents: Vec<Value> = self.documents.iter().map(|it| it.value.clone()).collect();
        let node_patches = spec.nodes.iter().flat_map(|entry| &entry.kubeadm);
        for text in spec.kubeadm.iter().chain(node_patches) {
            documents.extend(parse_documents(text));
        }

        let mut directories = [&STATE_DIRECTORIES[..], &FURTHER_DIRECTORIES].concat();
        for document in &mut documents {
            write_flags_as_lists(document);
            directories.extend(list_configured_directories(document));
        }
        directories
            .into_iter()
            .map(PathBuf::from)
            .filter(|it| it.is_absolute())
            .collect()
    }
}

fn list_configured_directories(document: &Value) -> Vec<&str> {
    let mut values = Vec::new();
    for pointer in STATE_DIRECTORY_SETTINGS
        .iter()
        .chain(&KUBELET_DIRECTORY_SETTINGS)
    {
        values.extend(document.pointer(pointer));
    }
    for (pointer, name) in DIRECTORY_FLAGS {
        values.extend(
            document
                .pointer(pointer)
                .map(|flags| flag_value(flags, name)),
        );
    }
    values.into_iter().filter_map(Value::as_str).collect()
}

/// Checks the copies that the nodes get. One that a mount of the workflow or of `--volume` has replaced does not count.
pub(super) fn check_and_report_copies(
    spec: &ClusterSpec,
    topology: &Topology,
    report: &mut ConfigReport,
) -> Result<(), Problem> {
    let mut copies = BTreeSet::new();
    for node in &topology.nodes {
        let settings = MergedNodeSettings::for_node(&spec.nodes, &node.name, node.role);
        for copy in settings.copies() {
            check_is_outside_of_mounts(&copy, &settings.binds())?;
            copies.insert(copy);
        }
    }

    for copy in copies {
        check_can_pack(&copy.source, MAX_COPY_BYTES)
            .map_err(|error| refuse_copy(&copy, &error.to_string()))?;
        let subject = format!("the mount at {}", copy.target.display());
        report.add_replacement(subject, "writable", "a copy");
    }
    Ok(())
}

/// The engine would unpack the copy into such a mount, and so change this machine's files after all.
fn check_is_outside_of_mounts(copy: &CopiedMount, binds: &[String]) -> Result<(), Problem> {
    let targets = binds.iter().filter_map(|mount| mount_target(mount));
    for target in targets.chain(path::TMPFS_DIRS.map(Path::new)) {
        let is_in_copy = target
            .strip_prefix(&copy.target)
            .is_ok_and(|relative| copy.source.join(relative).symlink_metadata().is_ok());
        if is_in_copy || copy.target.starts_with(target) {
            let reason = format!("it overlaps the mount at {}", target.display());
            return Err(refuse_copy(copy, &reason));
        }
    }
    Ok(())
}

fn refuse_copy(copy: &CopiedMount, reason: &str) -> Problem {
    let (source, target) = (copy.source.display(), copy.target.display());
    let volume = quoted(&format!("{source}:{target}"));
    Problem::without_position(format!("cannot give the nodes a copy of {source} at {target}: {reason}"))
        .with_help(format!(
            "set `readOnly: true`; or, if `kubeadm reset` may empty the original, mount it in all nodes with --volume {volume}"
        ))
}
