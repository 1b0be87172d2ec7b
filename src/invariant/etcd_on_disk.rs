//! The etcd of a control plane that has joined keeps its data on the node's disk.

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};
use crate::event::inspection::StoredFile;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "etcd-on-disk",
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
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        join.require_member()?;

        let mut flaws = Vec::new();
        for file in join.inspection.etcd_storage.as_ref()? {
            if let Some(place) = describe_unsafe_place(file, join)? {
                flaws.push(format!("etcd keeps {} {place}", file.path));
            }
        }
        Ok(flaws)
    }
}

/// Where the file is, if it does not outlast its container or a reboot there.
fn describe_unsafe_place(
    file: &StoredFile,
    join: &InspectedJoin<'_>,
) -> Result<Option<String>, Unjudged> {
    let Some(path) = &file.node_path else {
        return Ok(Some("inside its container".to_owned()));
    };

    if REMOVED_WITH_POD
        .iter()
        .any(|folder| path.starts_with(folder))
    {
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

/// Test clusters often put `dataDir` on a tmpfs, to be faster.
fn is_configured_for_memory(join: &InspectedJoin<'_>) -> Result<bool, Unjudged> {
    let first = join.comparison()?.first;
    let files = first.etcd_storage.as_ref()?;
    Ok(files.iter().all(is_in_memory))
}
