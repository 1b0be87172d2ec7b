//! Inspects the engine and this machine.

use std::path::Path;

use nix::sys::statvfs::statvfs;
use nix::unistd::{Uid, geteuid};
use procfs::process::{FDTarget, Process};

use super::checks::Facts;
use crate::cli::signals::reach;
use crate::cluster;
use crate::engine::docker::Endpoint;
use crate::engine::{Engine, Runtime};
use crate::image::lookup::local_images;
use crate::image::lookup::local_images::NodeImage;
use crate::image::{ImageError, Published};
use crate::sys::env;

/// Go programs such as kubectl read both spellings.
const PROXIES: &[&str] = &[
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "ALL_PROXY",
    "http_proxy",
    "https_proxy",
    "all_proxy",
];

/// Everything that can be found without creating a container.
pub(super) async fn gather(nodes: u64) -> Facts {
    let proxies = PROXIES
        .iter()
        .filter_map(|name| Some(((*name).to_owned(), env::var(name)?)))
        .collect();
    let no_proxy = env::var("NO_PROXY")
        .or_else(|| env::var("no_proxy"))
        .unwrap_or_default();
    let is_dynamic = !cluster::node::IS_STATIC;
    let mut facts = Facts {
        own_files: limit("/proc/self/limits"),
        proxies,
        no_proxy,
        nodes,
        is_dynamic,
        ..Facts::default()
    };
    facts.endpoint = Endpoint::choose().ok();

    match reach().await {
        Err(e) => facts.trouble = e.to_string(),
        Ok((runtime, about)) => {
            facts.subnets = runtime
                .networks(&[])
                .await
                .ok()
                .map(|all| cluster::free_subnets(&all));
            facts.image = Some(
                default_node_image(runtime.as_ref())
                    .await
                    .map_err(|e| e.to_string()),
            );
            add_engine(&mut facts, about);
        }
    }
    facts
}

/// What can be found out about an engine without calling it.
pub(super) fn of_engine(engine: Engine, nodes: usize) -> Facts {
    let mut facts = Facts {
        nodes: u64::try_from(nodes).unwrap_or(u64::MAX),
        ..Facts::default()
    };
    add_engine(&mut facts, engine);
    facts
}

fn add_engine(facts: &mut Facts, engine: Engine) {
    facts.own_kernel = text("/proc/sys/kernel/osrelease");

    // The same kernel release means the same machine: an engine in a virtual machine hardly has exactly the same one.
    if facts.own_kernel.as_ref() == Some(&engine.host.kernel) {
        add_machine(facts, &engine);
    }
    if let Some(pid) = engine_pid(&engine) {
        add_process(facts, pid);
    }

    facts.engine = Some(engine);
}

/// Docker's PID file.
const PID_FILE: &str = "/run/docker.pid";

const KMSG: &str = "/dev/kmsg";

/// The engine's process, if it can be seen from here.
fn engine_pid(engine: &Engine) -> Option<i32> {
    let listener = engine.host.pid?;
    // With socket activation systemd is the listener, which says nothing about the engine.
    let pid = if process_name(listener)? == "systemd" {
        text(PID_FILE)?.parse().ok()?
    } else {
        listener
    };

    ["dockerd", "podman"]
        .contains(&process_name(pid)?.as_str())
        .then_some(pid)
}

fn process_name(pid: i32) -> Option<String> {
    text(&format!("/proc/{pid}/comm"))
}

/// The capabilities, limits and devices of the engine's process.
fn add_process(facts: &mut Facts, pid: i32) {
    let mask = field(&format!("/proc/{pid}/status"), "CapEff:");
    facts.capabilities = mask.and_then(|mask| u64::from_str_radix(&mask, 16).ok());
    facts.engine_files = limit(&format!("/proc/{pid}/limits"));

    // In a container or a sandbox, joinder has another /dev than the engine.
    if dev_mount(Process::myself()).is_some_and(|own| Some(own) == dev_mount(Process::new(pid))) {
        facts.kmsg = Some(Path::new(KMSG).exists());
    }
}

/// The device number of the file system that a process has at `/dev`.
fn dev_mount(process: procfs::ProcResult<Process>) -> Option<String> {
    let mounts = process.ok()?.mountinfo().ok()?;
    mounts
        .0
        .into_iter()
        .rfind(|mount| mount.mount_point == Path::new("/dev"))
        .map(|mount| mount.majmin)
}

/// What can be read locally if the engine runs on this machine.
fn add_machine(facts: &mut Facts, about: &Engine) {
    facts.inotify_limit = number("/proc/sys/fs/inotify/max_user_instances");
    // The limit is per user, and nodes run as the engine's user.
    facts.inotify_in_use = inotify_instances_of(if about.host.rootless {
        geteuid()
    } else {
        Uid::from_raw(0)
    });
    facts.inotify_watches = number("/proc/sys/fs/inotify/max_user_watches");
    // three numbers: open, free, maximum
    let files = text("/proc/sys/fs/file-nr").unwrap_or_default();
    let files: Vec<u64> = files
        .split_whitespace()
        .filter_map(|n| n.parse().ok())
        .collect();
    facts.files_left = files
        .first()
        .zip(files.get(2))
        .map(|(open, most)| most.saturating_sub(*open));
    let kib = field("/proc/meminfo", "MemAvailable:").and_then(|kib| kib.parse::<u64>().ok());
    facts.memory = kib.map(|kib| kib << 10);
    facts.kmsg = Path::new(KMSG).exists().then_some(true);
    facts.disk = statvfs(about.host.store.as_str())
        .ok()
        .map(|fs| fs.blocks_available() * fs.fragment_size());
}

/// The soft limit of open files.
fn limit(path: &str) -> Option<u64> {
    let soft = field(path, "Max open files")?;
    if soft == "unlimited" {
        Some(u64::MAX)
    } else {
        soft.parse().ok()
    }
}

/// The first word after a line's name.
fn field(path: &str, name: &str) -> Option<String> {
    let text = text(path)?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next().map(str::to_owned)
}

fn text(path: &str) -> Option<String> {
    std::fs::read_to_string(path)
        .ok()
        .map(|text| text.trim().to_owned())
}

fn number(path: &str) -> Option<u64> {
    text(path)?.parse().ok()
}

/// The inotify instances of a user's processes, as far as they can be read.
fn inotify_instances_of(user: Uid) -> u64 {
    let processes = procfs::process::all_processes()
        .into_iter()
        .flatten()
        .flatten();
    let of_user = processes.filter(|process| process.uid().is_ok_and(|uid| uid == user.as_raw()));

    let files = of_user
        .filter_map(|process| process.fd().ok())
        .flatten()
        .flatten();
    let instances =
        files.filter(|file| matches!(&file.target, FDTarget::AnonInode(kind) if kind == "inotify"));
    u64::try_from(instances.count()).unwrap_or(u64::MAX)
}

async fn default_node_image(runtime: &dyn Runtime) -> Result<NodeImage, ImageError> {
    local_images::default_node_image(runtime, &Published::load()?).await
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::sys::wait::{Attempt, Patience, wait};

    #[test]
    fn this_process_has_a_limit_of_open_files() {
        assert!(limit("/proc/self/limits").is_some_and(|n| n > 0));
        assert_eq!(limit("/proc/self/no-such"), None);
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
        let fds = format!("/proc/{}/fd", tail.id().expect("it runs"));

        let patience = Patience {
            limit: Duration::from_secs(30),
            every: Duration::from_millis(10),
            stop: CancellationToken::new(),
        };
        let watching = wait("tail's inotify instance", &patience, || async {
            let mut targets = std::fs::read_dir(&fds)
                .expect("listed")
                .flatten()
                .filter_map(|fd| fd.path().read_link().ok());
            if targets.any(|target| target == Path::new("anon_inode:inotify")) {
                Attempt::Done(())
            } else {
                Attempt::NotYet(String::new())
            }
        });
        watching.await.expect("it follows the file");

        assert!(inotify_instances_of(geteuid()) >= 1);
        assert_eq!(inotify_instances_of(Uid::from_raw(4_000_000_000)), 0);
    }
}
