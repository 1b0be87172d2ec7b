//! Checks that this machine has the programs, permissions and disk space for a build.

use std::path::Path;

use nix::sys::statvfs::statvfs;
use nix::unistd::geteuid;

use super::platform::is_installed;
use crate::image::error::ImageError;
use joinder_system::size::human_size;

/// The programs that make a root file system, each with its Debian package.
const ROOTFS_PROGRAMS: [(&str, &str); 3] = [
    ("debootstrap", "debootstrap"),
    ("chroot", "coreutils"),
    ("unshare", "util-linux"),
];

/// What the remaining parts of a build ask of this machine.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Requirements {
    pub(crate) compiles_go: bool,
    pub(crate) builds_rootfs: bool,
    /// In the cache folder.
    pub(crate) disk_bytes: u64,
}

impl Requirements {
    /// Checks that this machine meets the requirements. The error lists everything that is missing.
    pub(crate) fn check(&self, cache_dir: &Path) -> Result<(), ImageError> {
        let mut problems = Vec::new();
        if self.compiles_go && !is_installed("go") {
            let problem = "no `go` in PATH, which builds Kubernetes, etcd, CoreDNS and crictl: install Go (Debian: golang-go), or take binaries from a directory";
            problems.push(problem.to_owned());
        }
        if self.builds_rootfs {
            problems.extend(Self::rootfs_problems());
        }
        if let Some(problem) = self.disk_problem(cache_dir) {
            problems.push(problem);
        }

        if problems.is_empty() {
            Ok(())
        } else {
            Err(ImageError::UnmetRequirements { problems })
        }
    }

    /// Describes what this machine lacks to make a node's root file system with debootstrap.
    fn rootfs_problems() -> Vec<String> {
        let mut problems = Vec::new();
        for (program, package) in ROOTFS_PROGRAMS {
            if !is_installed(program) {
                problems.push(format!("no `{program}` in PATH, which makes the root file system: apt-get install {package}"));
            }
        }
        if !geteuid().is_root() {
            let problem =
                "the root file system can be made by root only: run this command as root (sudo)";
            problems.push(problem.to_owned());
        }
        problems
    }

    /// Describes the problem if the cache folder's disk has too little free space. `None` if it has enough, or if that
    /// cannot be found out.
    fn disk_problem(&self, cache_dir: &Path) -> Option<String> {
        let disk = statvfs(cache_dir).ok()?;
        let free_bytes = disk.fragment_size().saturating_mul(disk.blocks_available());
        if free_bytes >= self.disk_bytes {
            return None;
        }

        Some(format!(
            "{} has {} free and the build needs about {}: free some space, or name a cache directory on another disk in XDG_CACHE_HOME",
            cache_dir.display(),
            human_size(free_bytes),
            human_size(self.disk_bytes)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_named_whatever_else_is_missing() {
        let dir = tempfile::tempdir().unwrap();
        let requirements = Requirements {
            compiles_go: false,
            builds_rootfs: true,
            disk_bytes: u64::MAX,
        };

        let error = requirements.check(dir.path()).unwrap_err().to_string();

        for part in ["iB free", "XDG_CACHE_HOME"] {
            assert!(error.contains(part), "{error}");
        }
    }
}
