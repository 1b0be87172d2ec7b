//! Inspects the engine and this machine.

use std::path::Path;

use nix::sys::statvfs::statvfs;

use super::checks::{self, Facts};
use crate::cli::context::reach;
use crate::cluster;
use crate::engine::image::find::{self, NodeImage};
use crate::engine::image::{ImageError, Published};
use crate::engine::{Engine, Runtime};
use crate::sys::env;

/// Go programs such as kubectl read both spellings.
const PROXIES: &[&str] = &["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "http_proxy", "https_proxy", "all_proxy"];

/// Everything that can be found without creating a container.
pub(super) async fn gather(nodes: u64) -> Facts {
    let proxies = PROXIES.iter().filter_map(|name| Some(((*name).to_owned(), env::var(name)?))).collect();
    let no_proxy = env::var("NO_PROXY").or_else(|| env::var("no_proxy")).unwrap_or_default();
    let mut facts = Facts { own_files: limit("/proc/self/limits"), proxies, no_proxy, nodes, ..Facts::default() };
    match reach().await {
        Err(e) => facts.trouble = e.to_string(),
        Ok((runtime, about)) => {
            facts.subnets = runtime.networks(&[]).await.ok().map(|all| cluster::free_subnets(&all));
            facts.image = Some(default_node_image(runtime.as_ref()).await.map_err(|e| e.to_string()));
            process(&mut facts, &about);
            machine(&mut facts, &about);
            facts.engine = Some(about);
        }
    }
    facts
}

/// Docker's PID file.
const PID_FILE: &str = "/run/docker.pid";

/// The capabilities and limits of the engine's process.
fn process(facts: &mut Facts, about: &Engine) {
    let name = |pid: i32| text(&format!("/proc/{pid}/comm")).unwrap_or_default();
    let Some(listener) = about.host.pid else { return };
    // With socket activation systemd is the listener, which says nothing about the engine.
    let pid = if name(listener) == "systemd" { text(PID_FILE).and_then(|pid| pid.parse().ok()) } else { Some(listener) };
    let Some(pid) = pid.filter(|pid| ["dockerd", "podman"].contains(&name(*pid).as_str())) else { return };
    let mask = field(&format!("/proc/{pid}/status"), "CapEff:");
    facts.capabilities = mask.and_then(|mask| u64::from_str_radix(&mask, 16).ok());
    facts.engine_files = limit(&format!("/proc/{pid}/limits"));
}

/// Warns if this machine has too few inotify instances for `nodes` nodes, with the command that raises the limit.
pub(crate) fn inotify_warning(engine: &Engine, nodes: usize) -> Option<String> {
    let nodes = u64::try_from(nodes).unwrap_or(u64::MAX);
    let mut facts = Facts { engine: Some(engine.clone()), nodes, ..Facts::default() };
    machine(&mut facts, engine);
    checks::inotify_warning(&facts)
}

/// What can be read locally if the engine runs on this machine.
fn machine(facts: &mut Facts, about: &Engine) {
    // The same kernel release means the same machine: an engine in a virtual machine hardly has exactly the same one.
    if text("/proc/sys/kernel/osrelease").is_none_or(|own| own != about.host.kernel) {
        return;
    }
    let number = |path: &str| text(path)?.parse().ok();
    // The limit is per user, so instances of the user's other processes are not available.
    facts.inotify_instances =
        number("/proc/sys/fs/inotify/max_user_instances").map(|most: u64| most.saturating_sub(inotify_instances_in_use()));
    facts.inotify_watches = number("/proc/sys/fs/inotify/max_user_watches");
    // three numbers: open, free, maximum
    let files = text("/proc/sys/fs/file-nr").unwrap_or_default();
    let files: Vec<u64> = files.split_whitespace().filter_map(|n| n.parse().ok()).collect();
    facts.files_left = files.first().zip(files.get(2)).map(|(open, most)| most.saturating_sub(*open));
    let kib = field("/proc/meminfo", "MemAvailable:").and_then(|kib| kib.parse::<u64>().ok());
    facts.memory = kib.map(|kib| kib << 10);
    facts.kmsg = Some(Path::new("/dev/kmsg").exists());
    facts.disk = statvfs(about.host.store.as_str()).ok().map(|fs| fs.blocks_available() * fs.fragment_size());
}

/// The soft limit of open files.
fn limit(path: &str) -> Option<u64> {
    let soft = field(path, "Max open files")?;
    if soft == "unlimited" { Some(u64::MAX) } else { soft.parse().ok() }
}

/// The first word after a line's name.
fn field(path: &str, name: &str) -> Option<String> {
    let text = text(path)?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next().map(str::to_owned)
}

fn text(path: &str) -> Option<String> {
    std::fs::read_to_string(path).ok().map(|text| text.trim().to_owned())
}

/// Inotify instances of all readable processes.
fn inotify_instances_in_use() -> u64 {
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let fds = processes.filter_map(|process| std::fs::read_dir(process.path().join("fd")).ok()).flatten().flatten();
    let instances = fds.filter(|fd| std::fs::read_link(fd.path()).is_ok_and(|target| target.as_os_str() == "anon_inode:inotify"));
    u64::try_from(instances.count()).unwrap_or(u64::MAX)
}

async fn default_node_image(runtime: &dyn Runtime) -> Result<NodeImage, ImageError> {
    find::default_node_image(runtime, &Published::load()?).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_has_a_limit_of_open_files() {
        assert!(limit("/proc/self/limits").is_some_and(|n| n > 0));
        assert_eq!(limit("/proc/self/no-such"), None);
    }
}
