//! Inspects the engine and this machine.

use std::path::Path;

use nix::sys::statvfs::statvfs;
use nix::unistd::{Uid, geteuid};
use procfs::process::{FDInfo, FDTarget, Process};

use super::facts::{ErrorMessage, Facts};
use crate::connect::connect_engine;
use joinder_containers::engine::docker::Endpoint;
use joinder_containers::engine::{ContainerEngine, EngineInfo};
use joinder_containers::image::lookup::local_images::{self, NodeImageChoice};
use joinder_containers::image::{ImageError, PublishedImages};
use joinder_system::env;

/// Go programs such as kubectl read both spellings.
const PROXY_VARIABLES: [&str; 6] = [
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "ALL_PROXY",
    "http_proxy",
    "https_proxy",
    "all_proxy",
];
const DOCKER_PID_FILE: &str = "/run/docker.pid";
const KMSG_DEVICE: &str = "/dev/kmsg";

/// Collects what `joinder doctor` can find out about the container engine and its machine without creating a container. `nodes` is
/// the planned number of nodes. If the engine cannot be reached, that is one of the facts.
pub(super) async fn gather_facts(nodes: u64) -> Facts {
    let mut facts = Facts {
        nodes,
        joinder_file_limit: read_open_file_limits("/proc/self/limits").map(|limits| limits.soft),
        proxy_variables: PROXY_VARIABLES
            .into_iter()
            .filter(|name| env::var(name).is_some())
            .collect(),
        no_proxy: read_no_proxy(),
        is_linked_dynamically: !joinder_cluster::node::IS_STATIC,
        endpoint: Endpoint::choose().ok(),
        ..Facts::default()
    };

    match connect_engine().await {
        Ok(engine) => {
            add_networks_and_images(&mut facts, engine.runtime.as_ref()).await;
            add_engine(&mut facts, engine.info);
        }
        Err(error) => facts.engine_error = Some(error.into()),
    }
    facts
}

/// The addresses that are reached without a proxy; empty if neither spelling of the variable is set.
fn read_no_proxy() -> String {
    env::var("NO_PROXY")
        .or_else(|| env::var("no_proxy"))
        .unwrap_or_default()
}

/// Collects the facts that need no further call to the engine: its description, and what `/proc` shows about it.
/// `node_count` is the planned number of nodes.
pub(super) fn facts_of_engine(engine: EngineInfo, node_count: usize) -> Facts {
    let mut facts = Facts {
        nodes: u64::try_from(node_count).unwrap_or(u64::MAX),
        ..Facts::default()
    };
    add_engine(&mut facts, engine);
    facts
}

async fn add_networks_and_images(facts: &mut Facts, runtime: &dyn ContainerEngine) {
    if let Ok(networks) = runtime.list_networks(&[]).await {
        facts.free_subnets = Some(joinder_cluster::count_free_subnets(&networks));
    }

    let image = default_node_image(runtime).await;
    facts.image = Some(image.map_err(ErrorMessage::from));
}

async fn default_node_image(runtime: &dyn ContainerEngine) -> Result<NodeImageChoice, ImageError> {
    local_images::choose_default_node_image(runtime, &PublishedImages::load()?).await
}

/// Adds the engine's description to `facts`, and what `/proc` shows about its machine and its process if they are visible from
/// here.
fn add_engine(facts: &mut Facts, engine: EngineInfo) {
    facts.local_kernel = read_trimmed("/proc/sys/kernel/osrelease");

    // The same kernel release is taken to mean the same machine: a virtual machine rarely has exactly the host's kernel.
    if facts.local_kernel.as_ref() == Some(&engine.host.kernel) {
        add_local_machine(facts, &engine);
    }
    if let Some(pid) = engine_pid(&engine) {
        add_engine_process(facts, pid);
    }

    facts.engine = Some(engine);
}

/// Adds this machine's limits and free resources to `facts`. Only valid if the engine runs on this machine.
fn add_local_machine(facts: &mut Facts, engine: &EngineInfo) {
    // The limit is per user, and nodes run as the engine's user.
    let engine_user = if engine.host.is_rootless {
        geteuid()
    } else {
        Uid::from_raw(0)
    };
    facts.inotify_limit = read_number("/proc/sys/fs/inotify/max_user_instances");
    facts.inotify_in_use = count_inotify_instances(engine_user);
    facts.inotify_watches = read_number("/proc/sys/fs/inotify/max_user_watches");

    facts.files_left = read_files_left();
    facts.available_memory = read_available_memory();
    // If the device is missing here, the fact stays unknown: the engine may have another `/dev` than joinder.
    if Path::new(KMSG_DEVICE).exists() {
        facts.has_kmsg = Some(true);
    }
    if let Ok(file_system) = statvfs(engine.host.data_dir.as_str()) {
        facts.free_disk = Some(file_system.blocks_available() * file_system.fragment_size());
    }
}

/// Returns the PID of dockerd or podman, or `None` if that process is not visible from here.
pub(super) fn engine_pid(engine: &EngineInfo) -> Option<i32> {
    let socket_listener = engine.host.pid?;
    // With socket activation, systemd listens on the engine's socket. Docker's PID file then names the real process.
    let pid = if process_name(socket_listener)? == "systemd" {
        read_docker_pid_file()?
    } else {
        socket_listener
    };

    match process_name(pid).as_deref() {
        Some("dockerd" | "podman") => Some(pid),
        _ => None,
    }
}

fn read_docker_pid_file() -> Option<i32> {
    read_trimmed(DOCKER_PID_FILE)?.parse().ok()
}

fn process_name(pid: i32) -> Option<String> {
    read_trimmed(&format!("/proc/{pid}/comm"))
}

/// Adds to `facts` the capabilities and the limit of open files of the engine's process, and whether it has `/dev/kmsg`.
fn add_engine_process(facts: &mut Facts, pid: i32) {
    facts.capabilities = read_capabilities(pid);
    facts.engine_file_limit =
        read_open_file_limits(&format!("/proc/{pid}/limits")).map(|limits| limits.hard);

    // joinder's own `/dev` only tells about the engine's if both are the same file system, which is not so in a container or sandbox.
    let joinder_dev = dev_file_system(Process::myself());
    if joinder_dev.is_some() && joinder_dev == dev_file_system(Process::new(pid)) {
        facts.has_kmsg = Some(Path::new(KMSG_DEVICE).exists());
    }
}

/// Reads the bit set of a process's effective capabilities, from a line such as `CapEff: 000001ffffffffff`.
fn read_capabilities(pid: i32) -> Option<u64> {
    let hex_digits = read_field(&format!("/proc/{pid}/status"), "CapEff:")?;
    u64::from_str_radix(&hex_digits, 16).ok()
}

/// The device number of the file system that a process has at `/dev`.
fn dev_file_system(process: procfs::ProcResult<Process>) -> Option<String> {
    let mounts = process.ok()?.mountinfo().ok()?;
    // A later mount hides the earlier ones at the same place.
    let topmost = mounts
        .into_iter()
        .rfind(|mount| mount.mount_point == Path::new("/dev"))?;
    Some(topmost.majmin)
}

/// How many more files the whole system can open.
fn read_files_left() -> Option<u64> {
    let text = read_trimmed("/proc/sys/fs/file-nr")?;
    let numbers: Vec<u64> = text
        .split_whitespace()
        .filter_map(|number| number.parse().ok())
        .collect();

    // The kernel lists the allocated file handles, the unused ones among them, and the maximum.
    let [open, _free, max, ..] = numbers[..] else {
        return None;
    };
    Some(max.saturating_sub(open))
}

fn read_available_memory() -> Option<u64> {
    let kibibytes: u64 = read_field("/proc/meminfo", "MemAvailable:")?.parse().ok()?;
    Some(kibibytes << 10)
}

#[derive(Debug, PartialEq, Eq)]
struct OpenFileLimits {
    soft: u64,
    hard: u64,
}

/// Reads a process's file `/proc/PID/limits`.
fn read_open_file_limits(path: &str) -> Option<OpenFileLimits> {
    let text = read_trimmed(path)?;
    let columns = text
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"))?;
    let mut limits = columns.split_whitespace().map(|limit| match limit {
        "unlimited" => Some(u64::MAX),
        number => number.parse().ok(),
    });
    Some(OpenFileLimits {
        soft: limits.next()??,
        hard: limits.next()??,
    })
}

/// In a file such as `/proc/meminfo`, finds the line that begins with `name`, and returns the first word after that.
fn read_field(path: &str, name: &str) -> Option<String> {
    let text = read_trimmed(path)?;
    let rest_of_line = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest_of_line.split_whitespace().next().map(str::to_owned)
}

fn read_number(path: &str) -> Option<u64> {
    read_trimmed(path)?.parse().ok()
}

fn read_trimmed(path: &str) -> Option<String> {
    let text = std::fs::read_to_string(path).ok()?;
    Some(text.trim().to_owned())
}

/// Counts the inotify instances that a user's processes have open. Processes that cannot be inspected are skipped.
fn count_inotify_instances(user: Uid) -> u64 {
    let Ok(processes) = procfs::process::all_processes() else {
        return 0;
    };

    let count: usize = processes
        .flatten()
        .filter(|process| belongs_to(process, user))
        .map(|process| count_inotify_instances_of_process(&process))
        .sum();
    u64::try_from(count).unwrap_or(u64::MAX)
}

fn belongs_to(process: &Process, user: Uid) -> bool {
    process.uid().is_ok_and(|uid| uid == user.as_raw())
}

fn count_inotify_instances_of_process(process: &Process) -> usize {
    match process.fd() {
        Ok(files) => files.flatten().filter(is_inotify_instance).count(),
        Err(_) => 0,
    }
}

fn is_inotify_instance(file: &FDInfo) -> bool {
    matches!(&file.target, FDTarget::AnonInode(kind) if kind == "inotify")
}

#[cfg(test)]
mod tests {
    use nix::sys::resource::{Resource, getrlimit};

    use std::time::Duration;

    use tokio_util::sync::CancellationToken;

    use super::*;
    use joinder_system::wait::{Attempt, WaitOptions, wait};

    #[test]
    fn both_limits_of_open_files_are_read() {
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("limits");

        let limits = read_open_file_limits("/proc/self/limits");

        assert_eq!(limits, Some(OpenFileLimits { soft, hard }));
        assert_eq!(read_open_file_limits("/proc/self/no-such"), None);
    }

    fn has_inotify_instance(pid: u32) -> bool {
        let files = std::fs::read_dir(format!("/proc/{pid}/fd")).expect("listed");
        files
            .flatten()
            .filter_map(|file| file.path().read_link().ok())
            .any(|target| target == Path::new("anon_inode:inotify"))
    }

    #[tokio::test]
    async fn inotify_instances_count_for_their_own_user_only() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let tail = tokio::process::Command::new("tail")
            .arg("-f")
            .arg(file.path())
            .kill_on_drop(true)
            .spawn()
            .expect("started");
        let pid = tail.id().expect("it runs");

        let options = WaitOptions {
            limit: Duration::from_secs(30),
            interval: Duration::from_millis(10),
            stop: CancellationToken::new(),
        };
        wait("tail's inotify instance", &options, || async {
            if has_inotify_instance(pid) {
                Attempt::Done(())
            } else {
                Attempt::NotYet(String::new())
            }
        })
        .await
        .expect("it follows the file");

        assert!(count_inotify_instances(geteuid()) >= 1);
        assert_eq!(count_inotify_instances(Uid::from_raw(4_000_000_000)), 0);
    }
}
