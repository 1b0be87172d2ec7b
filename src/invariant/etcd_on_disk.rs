//! The etcd of a control plane that has joined keeps its data on the node's disk.

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict};
use crate::event::inspection::StoredFile;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control plane's etcd keeps its data on the node's disk",
    evidence: "the database and the log that the process has open, followed through the mounts of its container to the node",
    tolerance: "memory, if the first control plane uses that too",
    inconclusive_if: "etcd's files could not be found",
    origin: "a member that loses its data with its container cannot start again",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

/// What is below these folders is removed with its pod or container.
const REMOVED_WITH_POD: [&str; 3] = [
    "/var/lib/kubelet/pods/",
    "/var/lib/containerd/",
    "/run/containerd/",
];
const IN_MEMORY: [&str; 2] = ["tmpfs", "ramfs"];

pub(super) type EtcdOnDisk = AfterJoin<DataOnDisk>;

pub(super) struct DataOnDisk;

impl JoinCheck for DataOnDisk {
    /// Reports each data file of the joined node's etcd that would be lost with its container or in
    /// a reboot.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        join.require_stacked_etcd()?;

        let mut flaws = Vec::new();
        for file in join.inspection.etcd_storage.as_ref()? {
            if let Some(place) = describe_unsafe_place(file, join)? {
                flaws.push(format!("etcd keeps {} {place}", file.path));
            }
        }
        Ok(flaws)
    }
}

/// Describes where a data file of etcd is, if it would be lost there with its container or in a
/// reboot. Returns `Ok(None)` if the place is safe, and an error if that cannot be decided.
fn describe_unsafe_place(
    file: &StoredFile,
    join: &InspectedJoin<'_>,
) -> Result<Option<String>, NoVerdict> {
    // The file only has a path on the node if it is in a volume that the container mounts.
    let Some(path) = &file.node_path else {
        return Ok(Some("inside its container".to_owned()));
    };

    let is_removed_with_pod = REMOVED_WITH_POD
        .iter()
        .any(|folder| path.starts_with(folder));
    if is_removed_with_pod {
        return Ok(Some(format!("in {path}, which is removed with its pod")));
    }
    if is_in_memory(file) && !is_configured_for_memory(join)? {
        return Ok(Some(format!("in {path}, which is in memory")));
    }
    Ok(None)
}

fn is_in_memory(file: &StoredFile) -> bool {
    IN_MEMORY.contains(&file.file_system.as_str())
}

/// Whether the first control plane keeps all of etcd's files in memory too. Then that is intended:
/// test clusters often put `dataDir` on a tmpfs, to be faster.
fn is_configured_for_memory(join: &InspectedJoin<'_>) -> Result<bool, NoVerdict> {
    let first = join.pair_with_first_control_plane()?.first;
    let files = first.etcd_storage.as_ref()?;
    Ok(files.iter().all(is_in_memory))
}
