//! Finds cgroups among those that this process can see. In a container, the root of that tree is usually the container's own cgroup.

use std::fs;
use std::path::{Path, PathBuf};

pub const CGROUP_MOUNT: &str = "/sys/fs/cgroup";
/// An engine in a pod puts a container as deep as `kubepods.slice/QOS.slice/POD.slice/ENGINE.scope/docker/ID`.
pub const MAX_CONTAINER_DEPTH: usize = 6;
/// The length of the short form of a container's id.
const MIN_ID_LENGTH: usize = 12;

/// cgroup v1 has a separate tree for each controller.
pub fn find_controller_root(mount: &Path, controller: &str) -> PathBuf {
    let v1_root = mount.join(controller);
    if v1_root.is_dir() {
        v1_root
    } else {
        mount.to_owned()
    }
}

/// All cgroups at most `max_depth` levels below `root`, the highest first.
pub fn list_cgroups(root: &Path, max_depth: usize) -> impl Iterator<Item = PathBuf> {
    let next_level = |level: &Vec<PathBuf>| {
        let children = level.iter().flat_map(|cgroup| list_children(cgroup));
        Some(children.collect())
    };
    std::iter::successors(Some(list_children(root)), next_level)
        .take(max_depth)
        .flatten()
}

/// Engines name it `ID` or `docker-ID.scope`. `None` if it is not visible from here.
pub fn find_container_cgroup(root: &Path, container_id: &str) -> Option<PathBuf> {
    // An empty or short id would match the cgroups of other containers.
    let is_id = container_id.len() >= MIN_ID_LENGTH
        && container_id
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric());
    if !is_id {
        return None;
    }

    list_cgroups(root, MAX_CONTAINER_DEPTH).find(|cgroup| {
        let name = cgroup.file_name().unwrap_or_default();
        name.to_string_lossy().contains(container_id)
    })
}

/// Entries that cannot be read are skipped.
pub fn list_children(cgroup: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(cgroup) else {
        return Vec::new();
    };
    entries
        .flatten()
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .collect()
}
