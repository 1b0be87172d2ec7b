//! Checks that the machine has enough memory, disk, inotify instances and open files for the nodes.

use super::diagnosis::{Diagnosis, MACHINE_NOT_VISIBLE};
use super::facts::Facts;
use joinder_containers::engine::label;
use joinder_containers::image::lookup::local_images::NodeImageChoice;
use joinder_system::size::human_size;

pub(super) const MIB: u64 = 1 << 20;
pub(super) const GIB: u64 = 1 << 30;

/// With this many processors for each cluster, the example workflows stay within their time limits.
const PROCESSORS_PER_CLUSTER: usize = 2;
/// Free memory fell by 2.5 GB while three control planes joined. The measurements for this and the values below are in
/// docs/results/performance.md.
const MEMORY_PER_NODE: u64 = 850 * MIB;
/// A node's files are little more than joinder's program, but etcd allocates two write-ahead log segments of 64 MB in advance
/// (`SegmentSizeBytes` and its file pipeline), and logs and events need space too.
const DISK_PER_NODE: u64 = 200 * MIB;
/// Without joinder's unpacked copy of kind's image, a node has a copy of the component images, and unpacks them. Stand-ins with two releases took 905 to 1,105 MiB.
const DISK_PER_KIND_NODE: u64 = GIB;
/// kind's image in the engine.
const DISK_FOR_PULL: u64 = GIB;
/// A node's systemd, containerd, kubelet and pods used 24; the limit applies to all processes of root together.
const INOTIFY_INSTANCES_PER_NODE: u64 = 25;
/// On cgroup v2, containerd opens one more per container (`MemoryEventFD` in containerd/cgroups): 14 on a control-plane node
/// with CoreDNS, plus one for the node itself.
const INOTIFY_INSTANCES_PER_CGROUP_V2_NODE: u64 = 40;
/// In use on a machine without nodes.
const INOTIFY_INSTANCES_WITHOUT_NODES: u64 = 10;
/// The limit of inotify instances that is suggested to the user has room for this many clusters of the planned size.
const SUGGESTED_CLUSTER_COUNT: u64 = 4;
const MIN_SUGGESTED_INOTIFY_INSTANCES: u64 = 8192;
const MIN_SUGGESTED_INOTIFY_WATCHES: u64 = 524_288;
/// The suggested limit of the system's open files is at least this many times what the cluster needs.
const SYSTEM_FILES_HEADROOM_FACTOR: u64 = 10;
const MIN_SUGGESTED_SYSTEM_FILES: u64 = 1_000_000;
/// The suggested limit of joinder's open files is at least this many times what it needs.
const JOINDER_FILES_HEADROOM_FACTOR: u64 = 4;
const MIN_SUGGESTED_JOINDER_FILES: u64 = 1024;
/// A node's processes used 210 watches, mostly for cgroups and mounted volumes; more pods need more.
const INOTIFY_WATCHES_PER_NODE: u64 = 500;
/// All processes of a node together had 880 files open.
const FILES_PER_NODE: u64 = 2000;
/// joinder's connections to the engine.
const JOINDER_FILES_BASE: u64 = 64;
/// joinder's connections to each node.
const JOINDER_FILES_PER_NODE: u64 = 8;
/// etcd, kube-apiserver and the agent need a file for each connection. Each raises its soft limit, so only the hard one counts.
const CONTAINER_FILES: u64 = 4096;

/// The file in which fixes keep the kernel's settings for the next boot.
const SYSCTL_FILE: &str = "/etc/sysctl.d/99-joinder.conf";

pub(super) fn check_memory(facts: &Facts) -> Diagnosis {
    let needed = MEMORY_PER_NODE * facts.nodes;
    check_amount(
        facts.available_memory,
        needed,
        human_size,
        "stop other programs, or use fewer nodes",
    )
}

/// Checks that the engine's disk has room for the nodes. If their image is not known, one that joinder has built is assumed.
pub(super) fn check_disk(facts: &Facts) -> Diagnosis {
    let needed = match &facts.image {
        Some(Ok(image)) => disk_needed_with(image, facts.nodes),
        Some(Err(_)) | None => DISK_PER_NODE * facts.nodes,
    };
    let fix = "joinder gc; docker system prune (see `docker system df` first), or move the engine's data-root";
    check_amount(facts.free_disk, needed, human_size, fix)
}

/// Returns how many bytes of disk `node_count` nodes need with the chosen image. kind's images need much more than
/// those that joinder has built, because the images of the pods have to be unpacked, at worst once in each node.
fn disk_needed_with(choice: &NodeImageChoice, node_count: u64) -> u64 {
    match choice {
        // Only kind's images are pulled.
        NodeImageChoice::ToPull(_) => DISK_PER_KIND_NODE * node_count + DISK_FOR_PULL,
        NodeImageChoice::Present(image) | NodeImageChoice::PresentByName(image) => {
            let is_built_by_joinder = image.labels.contains_key(label::IMAGE);
            if is_built_by_joinder {
                DISK_PER_NODE * node_count
            } else {
                DISK_PER_KIND_NODE * node_count
            }
        }
    }
}

/// Checks that enough inotify instances are left for the nodes. The suggested limit has plenty of room for more clusters.
pub(super) fn check_inotify_instances(facts: &Facts) -> Diagnosis {
    let needed = INOTIFY_INSTANCES_WITHOUT_NODES + inotify_instances_of_nodes(facts);
    let available = facts
        .inotify_limit
        .map(|limit| limit.saturating_sub(facts.inotify_in_use));

    let suggested_limit = (SUGGESTED_CLUSTER_COUNT * needed).max(MIN_SUGGESTED_INOTIFY_INSTANCES);
    let fix = sysctl_command("fs.inotify.max_user_instances", suggested_limit);
    check_amount(available, needed, format_count, &fix)
}

fn inotify_instances_of_nodes(facts: &Facts) -> u64 {
    let per_node = match &facts.engine {
        Some(engine) if engine.cgroup_version == "2" => INOTIFY_INSTANCES_PER_CGROUP_V2_NODE,
        _ => INOTIFY_INSTANCES_PER_NODE,
    };
    per_node * facts.nodes
}

/// Returns how many clusters of `facts.nodes` nodes can run at the same time, which is at least 1. The scarcest of
/// processors, memory and inotify instances decides. A resource that cannot be measured is ignored.
pub(super) fn count_fitting_clusters(facts: &Facts, processors: usize) -> usize {
    let mut count = processors / PROCESSORS_PER_CLUSTER;
    if let Some(by_memory) = count_clusters_fitting_in_memory(facts) {
        count = count.min(by_memory);
    }
    if let Some(by_inotify) = count_clusters_within_inotify_limit(facts) {
        count = count.min(by_inotify);
    }
    count.max(1)
}

fn count_clusters_fitting_in_memory(facts: &Facts) -> Option<usize> {
    let per_cluster = MEMORY_PER_NODE * facts.nodes;
    let count = facts.available_memory?.checked_div(per_cluster)?;
    usize::try_from(count).ok()
}

fn count_clusters_within_inotify_limit(facts: &Facts) -> Option<usize> {
    let limit = facts.inotify_limit?;
    let free = limit.saturating_sub(facts.inotify_in_use + INOTIFY_INSTANCES_WITHOUT_NODES);
    let count = free.checked_div(inotify_instances_of_nodes(facts))?;
    usize::try_from(count).ok()
}

pub(super) fn check_inotify_watches(facts: &Facts) -> Diagnosis {
    let needed = INOTIFY_WATCHES_PER_NODE * facts.nodes;
    let suggested_limit = needed.max(MIN_SUGGESTED_INOTIFY_WATCHES);
    let fix = sysctl_command("fs.inotify.max_user_watches", suggested_limit);
    check_amount(facts.inotify_watches, needed, format_count, &fix)
}

pub(super) fn check_system_files(facts: &Facts) -> Diagnosis {
    let needed = FILES_PER_NODE * facts.nodes;
    let suggested_limit = (SYSTEM_FILES_HEADROOM_FACTOR * needed).max(MIN_SUGGESTED_SYSTEM_FILES);
    let fix = sysctl_command("fs.file-max", suggested_limit);
    check_amount(facts.files_left, needed, format_count, &fix)
}

/// Checks that joinder's process may open enough file descriptors for the nodes.
pub(super) fn check_own_open_file_limit(facts: &Facts) -> Diagnosis {
    if facts.joinder_file_limit.is_none() {
        return Diagnosis::not_known("/proc/self/limits does not say");
    }

    let needed = JOINDER_FILES_BASE + JOINDER_FILES_PER_NODE * facts.nodes;
    let suggested_limit = (JOINDER_FILES_HEADROOM_FACTOR * needed).max(MIN_SUGGESTED_JOINDER_FILES);
    let fix = format!("ulimit -n {suggested_limit}");
    check_amount(facts.joinder_file_limit, needed, format_count, &fix)
}

pub(super) fn check_container_files(facts: &Facts) -> Diagnosis {
    let fix = "raise the engine's limit: LimitNOFILE=1048576 in its systemd unit, or `ulimit -n 1048576` before dockerd";
    check_amount(facts.engine_file_limit, CONTAINER_FILES, format_count, fix)
}

/// Compares what is available of a resource with what is needed: fails if it is less, and warns if it is less than 1.5 times as
/// much. `available` is `None` if it cannot be measured from here.
fn check_amount(
    available: Option<u64>,
    needed: u64,
    format_amount: fn(u64) -> String,
    fix: &str,
) -> Diagnosis {
    let Some(available) = available else {
        return Diagnosis::not_known(MACHINE_NOT_VISIBLE);
    };

    let detail = format!(
        "{}, needed {}",
        format_amount(available),
        format_amount(needed)
    );
    if available < needed {
        Diagnosis::fail(detail, fix)
    } else if available < needed + needed / 2 {
        Diagnosis::warn(detail, fix)
    } else {
        Diagnosis::ok(detail)
    }
}

/// Formats a number. One that is too large to be a real limit is shown as "unlimited".
fn format_count(count: u64) -> String {
    if count > u64::from(u32::MAX) {
        "unlimited".into()
    } else {
        count.to_string()
    }
}

/// Returns a shell command that changes a kernel setting now and at each boot. It relies on `sysctl -w` printing the
/// setting in the format of sysctl's configuration files.
fn sysctl_command(setting: &str, value: u64) -> String {
    format!("sudo sysctl -w {setting}={value} | sudo tee -a {SYSCTL_FILE}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scarcest_resource_decides_how_many_clusters_fit() {
        let fitting = |processors, memory_gib, inotify_limit| {
            let facts = Facts {
                nodes: 3,
                available_memory: Some(memory_gib * GIB),
                inotify_limit,
                ..Facts::default()
            };
            count_fitting_clusters(&facts, processors)
        };

        assert_eq!(fitting(16, 64, Some(8192)), 8);
        assert_eq!(fitting(16, 8, None), 3);
        assert_eq!(fitting(16, 64, Some(200)), 2);
        assert_eq!(fitting(1, 1, Some(0)), 1);
    }
}
