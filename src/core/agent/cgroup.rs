//! What the node and its components have used, from cgroups v1 and v2 and from `/proc`.
//!
//! The files are described in the kernel's `admin-guide/cgroup-v2.rst`, `cgroup-v1/{memory,cpuacct,blkio-controller}.rst` and
//! `filesystems/proc.rst`.

use std::fs;
use std::num::ParseIntError;
use std::path::{Path, PathBuf};

use procfs::ProcessCGroup;
use thiserror::Error;

use super::file_error::FileError;
use super::procfs_reader::{Component, ProcFs};
use joinder_model::event::ResourceUsage;
use joinder_system::cgroup_tree::{CGROUP_MOUNT, find_controller_root};

/// Written to `cgroup.procs` in place of a PID, this moves the process that writes it.
const PID_MEANING_SELF: &str = "0";
const NANOS_PER_MICRO: u64 = 1_000;
/// The major number of all loop devices.
const LOOP_DEVICE_PREFIX: &str = "7:";

#[derive(Debug, Error)]
pub(super) enum CgroupError {
    #[error(transparent)]
    Read(#[from] FileError),
    #[error("{path}: {source}")]
    NotANumber {
        path: PathBuf,
        source: ParseIntError,
    },
    #[error("cpu.stat has no usage_usec")]
    NoCpuUsage,
}

/// The cgroups as a node sees them: the node's cgroup is their root.
#[derive(Clone, Debug)]
pub(super) struct CgroupFs {
    root: PathBuf,
}

impl CgroupFs {
    pub(super) fn of_node() -> Self {
        Self::new(CGROUP_MOUNT)
    }

    pub(super) fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    /// If this process is in the node's root cgroup, moves it to a new cgroup named `joinder`.
    ///
    /// With cgroup v2, systemd cannot enable any controller while a process is in the root (kubernetes-sigs/kind#2409). This
    /// process lands there if it starts at the same time as systemd.
    pub(super) fn leave_root(&self, proc: &ProcFs) {
        if !self.is_v2() {
            return;
        }
        let cgroups = proc.cgroups(std::process::id());
        if !cgroups.iter().any(is_root) {
            return;
        }

        // Errors are ignored, because the cgroups are read-only unless systemd has started. If it starts later, it
        // moves this process itself.
        let dir = self.root.join("joinder");
        if fs::create_dir_all(&dir).is_ok() {
            let _ = fs::write(dir.join("cgroup.procs"), PID_MEANING_SELF);
        }
    }

    /// The CPU time, memory, disk I/O and network traffic of all processes in the node.
    pub(super) fn node_usage(&self, proc: &ProcFs) -> Result<ResourceUsage, CgroupError> {
        let usage = if self.is_v2() {
            read_v2_usage(&self.root)?
        } else {
            read_v1_usage(&V1Dirs {
                cpuacct: Some(self.root.join("cpuacct")),
                memory: Some(self.root.join("memory")),
                blkio: Some(self.root.join("blkio")),
            })?
        };

        let traffic = proc.network_traffic();
        Ok(ResourceUsage {
            net_received: traffic.received,
            net_sent: traffic.sent,
            throttled_us: self.read_inherited_throttling(),
            ..usage
        })
    }

    /// How many processes of the node the kernel has killed for lack of memory. With cgroup v1, only those in the node's own cgroup count.
    pub(super) fn count_oom_kills(&self) -> u64 {
        let file = if self.is_v2() {
            "memory.events"
        } else {
            "memory/memory.oom_control"
        };
        let text = read_text(&self.root.join(file)).unwrap_or_default();
        find_field(&text, "oom_kill").unwrap_or(0)
    }

    /// The cgroup of the static pod with this UID. Its place depends on the kubelet's cgroup root and the pod's resources.
    pub(super) fn find_pod(&self, uid: &str) -> Option<Self> {
        let name = self.root.file_name()?.to_string_lossy();
        if name.contains(&format!("pod{uid}")) {
            return Some(self.clone());
        }
        let mut children = fs::read_dir(&self.root).ok()?.flatten();
        children.find_map(|child| Self::new(child.path()).find_pod(uid))
    }

    /// How long quotas above the node have throttled it. A node cannot see them, but since Linux 6.6 it can see their effect.
    /// `None` if the node has had a quota of its own, whose effect is in the same number.
    fn read_inherited_throttling(&self) -> Option<u64> {
        let dir = find_controller_root(&self.root, "cpu");
        let own_stat = read_text(&dir.join("cpu.stat")).ok()?;
        if find_field(&own_stat, "nr_periods")? > 0 {
            return None;
        }

        let stat = read_text(&dir.join("cpu.stat.local")).ok()?;
        if self.is_v2() {
            find_field(&stat, "throttled_usec")
        } else {
            Some(find_field(&stat, "throttled_time")? / NANOS_PER_MICRO)
        }
    }

    /// Returns the resources that a component, such as etcd or the kubelet, has used. They are read from its cgroup. A
    /// value of 0 means that the cgroup does not count that resource, so it is taken from `/proc/PID` instead.
    pub(super) fn component_usage(&self, proc: &ProcFs, component: &Component) -> ResourceUsage {
        let cgroups = proc.cgroups(component.pid);
        let mut usage = self.dedicated_cgroup_usage(&cgroups).unwrap_or_default();
        let process_usage = proc.usage(component.pid);

        if usage.cpu_us == 0 {
            usage.cpu_us = process_usage.cpu_us;
        }
        if usage.memory == 0 {
            usage.memory = process_usage.memory;
            usage.rss = process_usage.rss;
            usage.working_set = process_usage.working_set;
        }
        if usage.memory_peak == 0 {
            usage.memory_peak = process_usage.memory_peak;
        }
        if usage.io_read == 0 && usage.io_write == 0 {
            usage.io_read = process_usage.io_read;
            usage.io_write = process_usage.io_write;
        }
        usage
    }

    /// Reads the usage of the cgroup that systemd has created for one process. `cgroups` are the lines of the process's
    /// `/proc/PID/cgroup`. Returns `None` if the process has no cgroup of its own, or if the usage cannot be read.
    fn dedicated_cgroup_usage(&self, cgroups: &[ProcessCGroup]) -> Option<ResourceUsage> {
        let path = dedicated_cgroup_path(cgroups)?;
        let usage = if self.is_v2() {
            read_v2_usage(&self.root.join(path.trim_start_matches('/')))
        } else {
            read_v1_usage(&V1Dirs {
                cpuacct: self.v1_controller_dir("cpuacct", path, cgroups),
                memory: self.v1_controller_dir("memory", path, cgroups),
                blkio: self.v1_controller_dir("blkio", path, cgroups),
            })
        };
        usage.ok()
    }

    /// Returns the folder of a process's cgroup `path` for one controller of cgroup v1, such as
    /// `/sys/fs/cgroup/memory/system.slice/kubelet.service`. `cgroups` are all cgroups of that process.
    ///
    /// Returns `None` if this controller has the process in another cgroup than `path`, such as `/system.slice`. The
    /// values there would include other processes.
    fn v1_controller_dir(
        &self,
        controller: &str,
        path: &str,
        cgroups: &[ProcessCGroup],
    ) -> Option<PathBuf> {
        let cgroup = find_by_controller(cgroups, controller)?;
        if cgroup.pathname != path {
            return None;
        }
        Some(
            self.root
                .join(controller)
                .join(path.trim_start_matches('/')),
        )
    }

    fn is_v2(&self) -> bool {
        self.root.join("cgroup.controllers").exists()
    }
}

/// Returns the path of the cgroup into which systemd has put a process, given all `cgroups` of that process. Returns
/// `None` if the process is in the root cgroup.
fn dedicated_cgroup_path(cgroups: &[ProcessCGroup]) -> Option<&str> {
    let cgroup = cgroups
        .iter()
        .find(|cgroup| is_managed_by_systemd(cgroup))?;
    if is_root(cgroup) {
        return None;
    }
    Some(&cgroup.pathname)
}

fn is_root(cgroup: &ProcessCGroup) -> bool {
    cgroup.pathname == "/"
}

/// Whether this cgroup is in the hierarchy that systemd manages: the only one of cgroup v2, or `name=systemd` of cgroup v1.
fn is_managed_by_systemd(cgroup: &ProcessCGroup) -> bool {
    cgroup.controllers.is_empty() || cgroup.controllers == ["name=systemd"]
}

fn find_by_controller<'a>(
    cgroups: &'a [ProcessCGroup],
    controller: &str,
) -> Option<&'a ProcessCGroup> {
    cgroups
        .iter()
        .find(|cgroup| cgroup.controllers.iter().any(|name| name == controller))
}

/// Reads the usage of the cgroup v2 in this folder. CPU time and current memory are required; other values are 0 if their file is
/// missing.
fn read_v2_usage(dir: &Path) -> Result<ResourceUsage, CgroupError> {
    let cpu_stat = read_text(&dir.join("cpu.stat"))?;
    let memory = read_number(&dir.join("memory.current"))?;
    let memory_stat = read_text(&dir.join("memory.stat")).unwrap_or_default();
    let io_stat = read_text(&dir.join("io.stat")).unwrap_or_default();

    Ok(ResourceUsage {
        cpu_us: find_field(&cpu_stat, "usage_usec").ok_or(CgroupError::NoCpuUsage)?,
        memory,
        memory_peak: read_number(&dir.join("memory.peak")).unwrap_or(0),
        rss: find_field(&memory_stat, "anon").unwrap_or(0),
        working_set: working_set(memory, find_field(&memory_stat, "inactive_file")),
        io_read: sum_v2_io(&io_stat, "rbytes="),
        io_write: sum_v2_io(&io_stat, "wbytes="),
        ..ResourceUsage::default()
    })
}

/// The folder of a cgroup v1 for each controller. A folder is `None` if its controller does not count this cgroup.
struct V1Dirs {
    cpuacct: Option<PathBuf>,
    memory: Option<PathBuf>,
    blkio: Option<PathBuf>,
}

/// Reads the usage of a cgroup v1. Only the CPU time and the current memory must be readable; any other value stays 0
/// if its file is missing. So do all values of a controller that has no folder.
fn read_v1_usage(dirs: &V1Dirs) -> Result<ResourceUsage, CgroupError> {
    let mut usage = ResourceUsage::default();

    if let Some(dir) = &dirs.cpuacct {
        usage.cpu_us = read_number(&dir.join("cpuacct.usage"))? / NANOS_PER_MICRO;
    }

    if let Some(dir) = &dirs.memory {
        usage.memory = read_number(&dir.join("memory.usage_in_bytes"))?;
        usage.memory_peak = read_number(&dir.join("memory.max_usage_in_bytes")).unwrap_or(0);

        // The `total_` fields include the cgroups below this one.
        let stat = read_text(&dir.join("memory.stat")).unwrap_or_default();
        usage.rss = find_field(&stat, "total_rss").unwrap_or(0);
        usage.working_set = working_set(usage.memory, find_field(&stat, "total_inactive_file"));
    }

    if let Some(dir) = &dirs.blkio
        && let Some(io_stat) = read_v1_io_stat(dir)
    {
        usage.io_read = sum_v1_io(&io_stat, "Read");
        usage.io_write = sum_v1_io(&io_stat, "Write");
    }
    Ok(usage)
}

/// Reads the disk statistics of a cgroup v1. They can be in either of two files, so this returns the text of the first
/// one that has counted anything, or `None` if neither has.
fn read_v1_io_stat(dir: &Path) -> Option<String> {
    [
        "blkio.throttle.io_service_bytes_recursive",
        "blkio.throttle.io_service_bytes",
    ]
    .into_iter()
    .filter_map(|file| read_text(&dir.join(file)).ok())
    .find(|text| text.trim() != "Total 0")
}

/// Computes the working set as the kubelet defines it: the memory minus the inactive file pages. Returns 0 if the size
/// of those pages is unknown.
fn working_set(memory: u64, inactive_files: Option<u64>) -> u64 {
    match inactive_files {
        Some(inactive) => memory.saturating_sub(inactive),
        None => 0,
    }
}

fn read_text(path: &Path) -> Result<String, FileError> {
    fs::read_to_string(path).map_err(|source| FileError::new(path, source))
}

fn read_number(path: &Path) -> Result<u64, CgroupError> {
    let text = read_text(path)?;
    text.trim()
        .parse()
        .map_err(|source| CgroupError::NotANumber {
            path: path.to_owned(),
            source,
        })
}

/// Finds the line `NAME NUMBER` with this name in a cgroup's statistics, and returns the number.
fn find_field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let value = line.strip_prefix(name)?.strip_prefix(' ')?;
        value.trim().parse().ok()
    })
}

/// Adds up one counter, such as `rbytes=`, over all disks. `io.stat` has a line for each: `8:0 rbytes=1 wbytes=2 …`.
///
/// What passes a loop device is also counted for the disk below it.
fn sum_v2_io(io_stat: &str, prefix: &str) -> u64 {
    io_stat
        .lines()
        .filter(|line| !line.starts_with(LOOP_DEVICE_PREFIX))
        .flat_map(str::split_whitespace)
        .filter_map(|field| field.strip_prefix(prefix)?.parse::<u64>().ok())
        .fold(0, u64::saturating_add)
}

/// Adds up the bytes of one operation, `Read` or `Write`, over all disks. The lines have the form `8:0 Read 4096`.
fn sum_v1_io(io_stat: &str, operation: &str) -> u64 {
    let mut total: u64 = 0;
    for line in io_stat.lines() {
        let fields: Vec<&str> = line.split(' ').collect();
        if let [_disk, name, bytes, ..] = fields[..]
            && name == operation
        {
            total = total.saturating_add(bytes.parse().unwrap_or(0));
        }
    }
    total
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::procfs_reader::tests::folder_with;
    use joinder_system::proc_files::test_support::stat_text;

    /// The layout in a node of Docker 20.10 on Linux 6.18 with cgroup v1: for CPU time, the kubelet shares its cgroup with all others.
    const V1_FILES: &[(&str, &str)] = &[
        ("cg/cpuacct/cpuacct.usage", "1500000\n"),
        ("cg/memory/memory.usage_in_bytes", "4096\n"),
        ("cg/memory/memory.max_usage_in_bytes", "8192\n"),
        (
            "cg/memory/memory.stat",
            "cache 1\nrss 1\ninactive_file 1\ntotal_rss 2048\ntotal_inactive_file 1024\n",
        ),
        (
            "cg/blkio/blkio.throttle.io_service_bytes_recursive",
            "8:0 Read 10\n8:0 Write 20\n8:16 Read 1\n8:0 Total 30\nTotal 31\n",
        ),
        (
            "cg/cpuacct/kubepods.slice/e.scope/cpuacct.usage",
            "500000\n",
        ),
        (
            "cg/memory/kubepods.slice/e.scope/memory.usage_in_bytes",
            "1000\n",
        ),
        (
            "cg/memory/kubepods.slice/e.scope/memory.stat",
            "total_rss 600\ntotal_inactive_file 300\n",
        ),
        (
            "cg/blkio/kubepods.slice/e.scope/blkio.throttle.io_service_bytes_recursive",
            "Total 0\n",
        ),
        (
            "cg/memory/system.slice/kubelet.service/memory.usage_in_bytes",
            "3000\n",
        ),
        ("proc/379/comm", "etcd\n"),
        (
            "proc/379/cgroup",
            "4:memory:/kubepods.slice/e.scope\n3:blkio:/kubepods.slice/e.scope\n2:cpuacct:/kubepods.slice/e.scope\n1:name=systemd:/kubepods.slice/e.scope\n0::/kubepods.slice/e.scope\n",
        ),
        ("proc/379/io", "rchar: 9\nread_bytes: 7\nwrite_bytes: 70\n"),
        (
            "proc/379/status",
            "VmHWM:\t    5 kB\nVmRSS:\t    4 kB\nRssAnon:\t    3 kB\n",
        ),
        ("proc/526/comm", "kubelet\n"),
        (
            "proc/526/cgroup",
            "4:memory:/system.slice/kubelet.service\n3:blkio:/system.slice\n2:cpuacct:/\n1:name=systemd:/system.slice/kubelet.service\n0::/system.slice/kubelet.service\n",
        ),
        (
            "proc/net/dev",
            "Inter-|   Receive  |  Transmit\n face |bytes packets\n    lo: 3186299 12924 0 0 0 0 0 0 3186299 12924 0 0 0 0 0 0\n  eth0:    1112      12    0    0    0     0          0         0       34       0    0    0    0     0       0          0\n",
        ),
    ];

    /// The same amounts in cgroup v2, written by the kernel's documentation; not copied from a real machine.
    const V2_FILES: &[(&str, &str)] = &[
        ("cg/cgroup.controllers", "cpuset cpu io memory pids\n"),
        (
            "cg/cpu.stat",
            "usage_usec 1500\nuser_usec 1000\nsystem_usec 500\n",
        ),
        ("cg/memory.current", "4096\n"),
        ("cg/memory.peak", "8192\n"),
        (
            "cg/memory.stat",
            "anon 2048\nfile 2048\ninactive_anon 5\ninactive_file 1024\n",
        ),
        (
            "cg/io.stat",
            "8:0 rbytes=10 wbytes=20 rios=1 wios=2 dbytes=0 dios=0\n8:16 rbytes=1 wbytes=0 rios=1 wios=0 dbytes=0 dios=0\n",
        ),
        (
            "cg/kubelet.slice/kubepods.slice/e.scope/cpu.stat",
            "usage_usec 500\n",
        ),
        (
            "cg/kubelet.slice/kubepods.slice/e.scope/memory.current",
            "1000\n",
        ),
        (
            "cg/kubelet.slice/kubepods.slice/e.scope/memory.stat",
            "anon 600\ninactive_file 300\n",
        ),
        ("proc/379/comm", "etcd\n"),
        (
            "proc/379/cgroup",
            "0::/kubelet.slice/kubepods.slice/e.scope\n",
        ),
        ("proc/379/io", "rchar: 9\nread_bytes: 7\nwrite_bytes: 70\n"),
        (
            "proc/379/status",
            "VmHWM:\t    5 kB\nVmRSS:\t    4 kB\nRssAnon:\t    3 kB\n",
        ),
        (
            "proc/net/dev",
            "a\nb\n    lo: 1 0 0 0 0 0 0 0 1 0 0 0 0 0 0 0\n  eth0: 1112 1 0 0 0 0 0 0 34 0 0 0 0 0 0 0\n",
        ),
    ];

    /// A node whose cgroups are in `cg`, and whose processes are in `proc`.
    struct FakeNode {
        dir: TempDir,
        cgroups: CgroupFs,
        proc: ProcFs,
    }

    impl FakeNode {
        fn new(files: &[(&str, &str)]) -> Self {
            let dir = folder_with(files);
            Self {
                cgroups: CgroupFs::new(dir.path().join("cg")),
                proc: ProcFs::new(dir.path().join("proc")),
                dir,
            }
        }

        /// Adds the CPU times of the processes that the files may name.
        fn with_processes(files: &[(&str, &str)]) -> Self {
            let etcd = stat_text(45, 25, 1_595_388);
            let kubelet = stat_text(9, 7, 1_595_882);
            let stats = [
                ("proc/379/stat", etcd.as_str()),
                ("proc/526/stat", kubelet.as_str()),
            ];
            Self::new(&[files, &stats].concat())
        }

        fn usage(&self) -> Result<ResourceUsage, CgroupError> {
            self.cgroups.node_usage(&self.proc)
        }

        fn usage_of(&self, name: &str) -> Option<ResourceUsage> {
            let component = self.proc.find_oldest(&[name]).pop()?;
            Some(self.cgroups.component_usage(&self.proc, &component))
        }
    }

    /// Whether an agent with this `/proc/PID/cgroup` moves itself, on a node that has this file.
    fn leaves_root(agent_cgroups: &str, cgroup_file: &str) -> bool {
        let proc_file = format!("proc/{}/cgroup", std::process::id());
        let node = FakeNode::new(&[(&proc_file, agent_cgroups), (cgroup_file, "cpu memory\n")]);

        node.cgroups.leave_root(&node.proc);

        let processes = fs::read_to_string(node.dir.path().join("cg/joinder/cgroup.procs"));
        processes.is_ok_and(|text| text == "0")
    }

    #[test]
    fn what_passes_a_loop_device_is_counted_once() {
        let io_stat = "7:3 rbytes=10 wbytes=20\n8:0 rbytes=11 wbytes=20\n71:0 rbytes=1 wbytes=2\n";
        let node = FakeNode::new(&[V2_FILES, &[("cg/io.stat", io_stat)]].concat());

        let usage = node.usage().expect("readable");

        assert_eq!((usage.io_read, usage.io_write), (12, 22));
    }

    #[test]
    fn both_versions_give_the_same_units() {
        let node = ResourceUsage {
            cpu_us: 1_500,
            memory: 4096,
            memory_peak: 8192,
            rss: 2048,
            working_set: 3072,
            io_read: 11,
            io_write: 20,
            net_received: 1112,
            net_sent: 34,
            throttled_us: None,
        };
        // neither has its own peak here, and the first kernel does not count bytes of disk I/O: use the values of the process
        let etcd = ResourceUsage {
            cpu_us: 500,
            memory: 1000,
            memory_peak: 5 << 10,
            rss: 600,
            working_set: 700,
            io_read: 7,
            io_write: 70,
            ..ResourceUsage::default()
        };

        for files in [V1_FILES, V2_FILES] {
            let fake = FakeNode::with_processes(files);
            assert_eq!(fake.usage().expect("usage"), node);
            assert_eq!(fake.usage_of("etcd"), Some(etcd));
        }
    }

    #[test]
    fn only_throttling_by_a_quota_above_the_node_is_reported() {
        for (periods, expected) in [(0, Some(7_000)), (12, None)] {
            let stat = format!("usage_usec 1500\nnr_periods {periods}\nnr_throttled 0\n");
            let v1 = [
                ("cg/cpu/cpu.stat", stat.as_str()),
                ("cg/cpu/cpu.stat.local", "throttled_time 7000000\n"),
            ];
            let v2 = [
                ("cg/cpu.stat", stat.as_str()),
                ("cg/cpu.stat.local", "throttled_usec 7000\n"),
            ];

            for files in [[V1_FILES, &v1].concat(), [V2_FILES, &v2].concat()] {
                let usage = FakeNode::new(&files).usage().expect("usage");
                assert_eq!(usage.throttled_us, expected);
            }
        }
    }

    #[test]
    fn a_shared_cgroup_is_not_used_for_a_component() {
        let kubelet = FakeNode::with_processes(V1_FILES)
            .usage_of("kubelet")
            .expect("it runs");
        assert_eq!(
            kubelet.cpu_us, 160_000,
            "by its process: 16 ticks of 10 ms; its group's are the whole node's"
        );
        assert_eq!(kubelet.memory, 3000, "by its own group");
    }

    #[test]
    fn the_agent_does_not_stay_in_the_root_of_cgroup_v2() {
        assert!(leaves_root("0::/\n", "cg/cgroup.controllers"));
        assert!(!leaves_root("0::/init.scope\n", "cg/cgroup.controllers"));
        assert!(
            !leaves_root("2:cpuacct:/\n0::/\n", "cg/cpuacct/cgroup.procs"),
            "cgroup v1"
        );
    }

    #[test]
    fn without_cgroups_the_error_names_the_missing_file() {
        let error = FakeNode::new(&[]).usage().expect_err("no cgroups");
        assert!(error.to_string().contains("cpuacct.usage"), "{error}");
    }

    #[test]
    fn a_component_that_does_not_run_has_no_usage() {
        assert_eq!(FakeNode::with_processes(V2_FILES).usage_of("kubelet"), None);
    }

    #[test]
    fn huge_counters_do_not_overflow() {
        let max = u64::MAX;
        let v1 = format!("8:0 Read {max}\n8:16 Read 1\n");
        let v2 = format!("8:0 rbytes={max}\n8:16 rbytes=1\n");
        let interfaces = format!(
            "a\nb\neth0: {max} 0 0 0 0 0 0 0 {max} 0 0 0 0 0 0 0\neth1: 1 0 0 0 0 0 0 0 1 0 0 0 0 0 0 0\n"
        );

        let traffic = FakeNode::new(&[("proc/net/dev", &interfaces)])
            .proc
            .network_traffic();

        assert_eq!(sum_v1_io(&v1, "Read"), max);
        assert_eq!(sum_v2_io(&v2, "rbytes="), max);
        assert_eq!((traffic.received, traffic.sent), (max, max));
    }
}
