//! Finds processes of the node by name, and reads what `/proc` says about them.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use procfs::net::InterfaceDeviceStatus;
use procfs::process::Stat;
use procfs::{FromRead, ProcessCGroup, ProcessCGroups};

use super::static_pod::is_cgroup_of_application;
use joinder_model::event::ResourceUsage;
use joinder_system::clock::Stamp;
use joinder_system::proc_files;

const LOOPBACK_INTERFACE: &str = "lo";

/// A process that was found by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Component {
    /// The program's name.
    pub(super) name: String,
    pub(super) pid: u32,
    /// Since boot; distinguishes it from a later process with the same id.
    start_ticks: u64,
}

impl Component {
    /// When the process started, with a precision of 10 ms.
    pub(super) fn start_time(&self) -> Stamp {
        const NANOS_PER_TICK: u64 = proc_files::MICROS_PER_TICK * 1_000;

        // Both `start_ticks` and a stamp's `mono` count from boot, the latter in nanoseconds.
        let start_nanos = self.start_ticks.saturating_mul(NANOS_PER_TICK);
        let now = Stamp::now();
        let age = Duration::from_nanos(now.mono.saturating_sub(start_nanos));

        Stamp {
            // The start must not lie in the future.
            mono: start_nanos.min(now.mono),
            wall: now.wall.checked_sub(age).unwrap_or(now.wall),
        }
    }
}

/// Bytes of all interfaces but loopback.
#[derive(Default)]
pub(super) struct NetworkTraffic {
    pub(super) received: u64,
    pub(super) sent: u64,
}

/// The kernel's view of processes.
#[derive(Clone, Debug)]
pub(super) struct ProcFs {
    root: PathBuf,
}

impl ProcFs {
    pub(super) fn of_node() -> Self {
        Self::new("/proc")
    }

    pub(super) fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    /// For each of these program names, the oldest running process with that name. Names without a process are left out, and so
    /// are the processes of applications' pods.
    pub(super) fn find_oldest(&self, names: &[&str]) -> Vec<Component> {
        let mut oldest = Vec::new();
        for pid in self.pids() {
            if let Some(component) = self.component_if_named(pid, names) {
                insert_if_oldest(&mut oldest, component);
            }
        }
        oldest
    }

    /// Returns whether the component's process is still running. The start time is compared too, because a later
    /// process may have the same PID.
    pub(super) fn is_running(&self, component: &Component) -> bool {
        self.running_stat(component.pid)
            .is_some_and(|stat| stat.starttime == component.start_ticks)
    }

    /// Returns the cgroups of a process, one for each hierarchy. The list is empty if they cannot be read.
    pub(super) fn cgroups(&self, pid: u32) -> Vec<ProcessCGroup> {
        match ProcessCGroups::from_file(self.process_file(pid, "cgroup")) {
            Ok(ProcessCGroups(cgroups)) => cgroups,
            Err(_) => Vec::new(),
        }
    }

    /// The CPU time, memory and disk I/O of a process, from `/proc/PID`. Values that cannot be read are 0.
    pub(super) fn usage(&self, pid: u32) -> ResourceUsage {
        let status = self.read_process_file(pid, "status").unwrap_or_default();
        let io = self.read_process_file(pid, "io").unwrap_or_default();
        let resident = status_bytes(&status, "VmRSS:");

        ResourceUsage {
            cpu_us: self
                .running_stat(pid)
                .map_or(0, |stat| proc_files::cpu_micros(&stat)),
            memory: resident,
            memory_peak: status_bytes(&status, "VmHWM:"),
            // As in the statistics of a cgroup, `rss` leaves out memory that is backed by files.
            rss: status_bytes(&status, "RssAnon:"),
            working_set: resident,
            io_read: proc_files::find_number(&io, "read_bytes:").unwrap_or(0),
            io_write: proc_files::find_number(&io, "write_bytes:").unwrap_or(0),
            ..ResourceUsage::default()
        }
    }

    /// The bytes that all network interfaces except loopback have received and sent; 0 if that cannot be read.
    pub(super) fn network_traffic(&self) -> NetworkTraffic {
        let mut traffic = NetworkTraffic::default();
        let Ok(InterfaceDeviceStatus(interfaces)) =
            InterfaceDeviceStatus::from_file(self.root.join("net/dev"))
        else {
            return traffic;
        };

        for interface in interfaces.values() {
            if interface.name == LOOPBACK_INTERFACE {
                continue;
            }
            traffic.received = traffic.received.saturating_add(interface.recv_bytes);
            traffic.sent = traffic.sent.saturating_add(interface.sent_bytes);
        }
        traffic
    }

    fn pids(&self) -> impl Iterator<Item = u32> {
        let entries = fs::read_dir(&self.root).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
    }

    /// Describes the process with this PID if it is running and has one of these names.
    fn component_if_named(&self, pid: u32, names: &[&str]) -> Option<Component> {
        let comm = self.read_process_file(pid, "comm")?;
        let name = comm.trim_end();
        if !names.contains(&name) || self.belongs_to_application(pid) {
            return None;
        }

        Some(Component {
            name: name.to_owned(),
            pid,
            start_ticks: self.running_stat(pid)?.starttime,
        })
    }

    /// A node may run in a pod itself, whose cgroup is then the beginning of every path.
    fn belongs_to_application(&self, pid: u32) -> bool {
        let init = self.cgroups(1);
        self.cgroups(pid).iter().any(|cgroup| {
            let is_shared = |name: &&str| init.iter().any(|it| it.pathname.contains(name));
            (cgroup.pathname.split('/'))
                .filter(|name| !is_shared(name))
                .any(is_cgroup_of_application)
        })
    }

    /// Reads `/proc/PID/stat` of a running process. Returns `None` if the process has exited, even if it is still a
    /// zombie.
    fn running_stat(&self, pid: u32) -> Option<Stat> {
        proc_files::parse_running_stat(&self.read_process_file(pid, "stat")?)
    }

    fn read_process_file(&self, pid: u32, name: &str) -> Option<String> {
        fs::read_to_string(self.process_file(pid, name)).ok()
    }

    fn process_file(&self, pid: u32, name: &str) -> PathBuf {
        self.root.join(format!("{pid}/{name}"))
    }
}

/// `oldest` lists the oldest process of each name. This adds `candidate` if its name is new, and otherwise keeps the
/// older of the two processes.
fn insert_if_oldest(oldest: &mut Vec<Component>, candidate: Component) {
    let Some(listed) = oldest
        .iter_mut()
        .find(|listed| listed.name == candidate.name)
    else {
        oldest.push(candidate);
        return;
    };
    if candidate.start_ticks < listed.start_ticks {
        *listed = candidate;
    }
}

/// An amount of memory from the text of `/proc/PID/status`, converted from KiB to bytes; 0 if it is missing.
fn status_bytes(status: &str, name: &str) -> u64 {
    proc_files::find_number(status, name)
        .unwrap_or(0)
        .saturating_mul(1024)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use joinder_system::proc_files::test_support::stat_text;

    /// A temporary folder with these paths and texts.
    pub(crate) fn folder_with(files: &[(&str, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("created");
            fs::write(path, text).expect("written");
        }
        dir
    }

    pub(crate) fn stat_started_at(ticks: u64) -> String {
        stat_text(0, 0, ticks)
    }

    #[test]
    fn the_oldest_process_of_a_name_is_found_and_its_end_is_noticed() {
        let dir = folder_with(&[
            ("10/comm", "etcd\n"),
            ("10/stat", &stat_started_at(700)),
            ("9/comm", "etcd\n"),
            ("9/stat", &stat_started_at(800)),
            ("11/comm", "etcdctl\n"),
            ("11/stat", &stat_started_at(1)),
            ("self/comm", "etcd\n"),
        ]);
        let proc = ProcFs::new(dir.path());
        let etcd = Component {
            name: "etcd".into(),
            pid: 10,
            start_ticks: 700,
        };

        assert_eq!(
            proc.find_oldest(&["etcd", "kubelet"]),
            std::slice::from_ref(&etcd)
        );
        assert!(proc.is_running(&etcd));

        let stat_file = dir.path().join("10/stat");
        fs::write(&stat_file, stat_started_at(900)).expect("written");
        assert!(!proc.is_running(&etcd), "another process with the same id");

        fs::write(&stat_file, stat_started_at(700).replace(") S ", ") Z ")).expect("written");
        assert!(!proc.is_running(&etcd), "a zombie is not running");
        assert_eq!(proc.find_oldest(&["etcd"])[0].pid, 9);
    }

    #[test]
    fn this_process_can_be_read() {
        let proc = ProcFs::of_node();
        let pid = std::process::id();

        let usage = proc.usage(pid);
        assert!(
            usage.memory > 1 << 20 && usage.memory_peak >= usage.memory,
            "{usage:?}"
        );
        assert!(!proc.cgroups(pid).is_empty());

        let name = fs::read_to_string("/proc/self/comm").expect("a name");
        let components = proc.find_oldest(&[name.trim_end()]);
        let age = Stamp::now().since(components[0].start_time());
        assert!(age < Duration::from_hours(24), "{age:?}");
    }
}
