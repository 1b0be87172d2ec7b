//! Reads the CPU quotas of cgroups v1 and v2, and how long they have throttled their processes. `/proc/stat` shows neither.
//!
//! The files are described in the kernel's `scheduler/sched-bwc.rst` and `admin-guide/cgroup-v2.rst`.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::cgroup_tree::{
    CGROUP_MOUNT, MAX_CONTAINER_DEPTH, find_container_cgroup, find_controller_root, list_cgroups,
};
use super::clock::Stamp;
use super::proc_files::find_number;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CpuQuota {
    /// The directory of its cgroup.
    pub cgroup: PathBuf,
    runtime_micros: u64,
    period_micros: u64,
}

impl CpuQuota {
    /// `None` if the cgroup has none, for which v1 writes `-1`, and v2 `max`.
    fn read(cgroup: &Path) -> Option<Self> {
        let read_file = |name| fs::read_to_string(cgroup.join(name)).ok();
        let text = match read_file("cpu.max") {
            Some(text) => text,
            None => read_file("cpu.cfs_quota_us")? + &read_file("cpu.cfs_period_us")?,
        };

        let mut numbers = text.split_whitespace();
        Some(Self {
            cgroup: cgroup.to_owned(),
            runtime_micros: numbers.next()?.parse().ok()?,
            period_micros: numbers.next()?.parse().ok().filter(|period| *period > 0)?,
        })
    }

    /// In thousandths of a CPU.
    pub fn millicpus(&self) -> u64 {
        self.runtime_micros.saturating_mul(1_000) / self.period_micros
    }

    /// The total length of the periods in which it was used up. The kernel's own `throttled_time` grows with the number of CPUs.
    fn read_throttled_time(&self) -> Duration {
        let stat = fs::read_to_string(self.cgroup.join("cpu.stat")).unwrap_or_default();
        let periods = find_number(&stat, "nr_throttled").unwrap_or(0);
        Duration::from_micros(periods.saturating_mul(self.period_micros))
    }
}

/// The tree of the controller `cpu`, as far as this process can see it.
#[derive(Clone, Debug)]
pub struct CpuCgroups {
    root: PathBuf,
}

impl CpuCgroups {
    pub fn of_machine() -> Self {
        Self::mounted_at(Path::new(CGROUP_MOUNT))
    }

    pub fn mounted_at(mount: &Path) -> Self {
        Self {
            root: find_controller_root(mount, "cpu"),
        }
    }

    /// The cgroup above that of a container.
    pub fn find_parent_of(&self, container_id: &str) -> Option<PathBuf> {
        let container = find_container_cgroup(&self.root, container_id)?;
        Some(container.parent()?.to_owned())
    }

    /// `parent` is a value of dockerd's `--cgroup-parent`: a path, or a slice, which systemd nests by its dashes. It need not exist.
    pub fn resolve_parent(&self, parent: &str) -> PathBuf {
        let mut cgroup = self.root.clone();
        if matches!(parent.rsplit_once('.'), Some((_, "slice"))) && !parent.contains('/') {
            for (dash, _) in parent.match_indices('-') {
                cgroup.push(format!("{}.slice", &parent[..dash]));
            }
        }
        cgroup.join(parent.trim_start_matches('/'))
    }

    /// Those of this cgroup and of its ancestors.
    pub fn list_quotas_of(&self, cgroup: &Path) -> Vec<CpuQuota> {
        cgroup
            .ancestors()
            .take_while(|ancestor| ancestor.starts_with(&self.root))
            .filter_map(CpuQuota::read)
            .collect()
    }

    /// Watches the quotas that exist now, in the cgroups that can be above a container.
    pub fn watch_quotas(&self, now: Stamp) -> QuotaWatch {
        let cgroups = list_cgroups(&self.root, MAX_CONTAINER_DEPTH - 1).chain([self.root.clone()]);
        let quotas = cgroups.filter_map(|cgroup| CpuQuota::read(&cgroup));
        QuotaWatch {
            throttled_times: quotas
                .map(|quota| (quota.read_throttled_time(), quota))
                .collect(),
            last_read: now,
        }
    }
}

pub struct QuotaWatch {
    throttled_times: Vec<(Duration, CpuQuota)>,
    last_read: Stamp,
}

impl QuotaWatch {
    /// The quotas that were used up for more than half of the time since the last call, with the values that they had at the start.
    pub fn take_exhausted_quotas(&mut self, now: Stamp) -> Vec<CpuQuota> {
        let elapsed = now.since(self.last_read);
        self.last_read = now;

        let mut exhausted = Vec::new();
        for (previous, quota) in &mut self.throttled_times {
            let current = quota.read_throttled_time();
            if current.saturating_sub(*previous) > elapsed / 2 {
                exhausted.push(quota.clone());
            }
            *previous = current;
        }
        exhausted
    }
}

#[cfg(any(test, feature = "test-support"))]
pub mod test_support {
    use std::fs;
    use std::path::Path;

    #[derive(Clone, Copy, Debug)]
    pub enum CgroupVersion {
        V1,
        V2,
    }

    impl CgroupVersion {
        pub const ALL: [Self; 2] = [Self::V1, Self::V2];

        /// Writes the files of a cgroup as the kernel does, with periods of 100 ms.
        pub fn write(self, mount: &Path, cgroup: &str, millicpus: Option<u64>, throttled: u64) {
            let runtime = millicpus.map(|millicpus| (millicpus * 100).to_string());
            let counts = format!("nr_periods {}\nnr_throttled {throttled}", throttled + 8);
            let (root, files) = match self {
                Self::V1 => {
                    let stat = "throttled_time 68112409771\nnr_bursts 0\nburst_time 0";
                    let files = vec![
                        ("cpu.cfs_quota_us", runtime.unwrap_or("-1".to_owned())),
                        ("cpu.cfs_period_us", "100000".to_owned()),
                        ("cpu.stat", format!("{counts}\n{stat}")),
                    ];
                    (mount.join("cpu"), files)
                }
                Self::V2 => {
                    let usage = "usage_usec 11503227\nuser_usec 7241018\nsystem_usec 4262209";
                    let stat = "throttled_usec 68112409\nnr_bursts 0\nburst_usec 0";
                    let files = vec![
                        ("cpu.max", runtime.unwrap_or("max".to_owned()) + " 100000"),
                        ("cpu.stat", format!("{usage}\n{counts}\n{stat}")),
                    ];
                    (mount.to_owned(), files)
                }
            };

            let directory = root.join(cgroup);
            fs::create_dir_all(&directory).expect("a temporary directory");
            for (name, text) in files {
                fs::write(directory.join(name), text + "\n").expect("a temporary file");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::test_support::CgroupVersion;
    use super::*;

    #[test]
    fn the_parent_of_containers_has_its_own_quota_and_those_of_its_ancestors() {
        for version in CgroupVersion::ALL {
            let mount = tempfile::tempdir().unwrap();
            for (cgroup, millicpus) in [
                ("", Some(8_000)),
                ("ci.slice", Some(2_500)),
                ("ci.slice/ci-jobs.slice", None),
                ("ci.slice/ci-jobs.slice/ci-jobs-7.slice", Some(250)),
                ("other", Some(100)),
            ] {
                version.write(mount.path(), cgroup, millicpus, 0);
            }
            let cgroups = CpuCgroups::mounted_at(mount.path());

            for (parent, expected) in [
                ("ci-jobs-7.slice", &[250, 2_500, 8_000][..]),
                ("/ci.slice/docker", &[2_500, 8_000]),
                ("/docker", &[8_000]),
            ] {
                let quotas = cgroups.list_quotas_of(&cgroups.resolve_parent(parent));
                let millicpus: Vec<u64> = quotas.iter().map(CpuQuota::millicpus).collect();
                assert_eq!(millicpus, expected, "{version:?} {parent}");
            }
        }
    }
}
