//! A control group that contains only kubeadm, so that `nft` can tell its connections from those of the kubelet and the pods.
//!
//! While it exists, the commands that the agent starts find a script named `kubeadm` first, which enters the group.
//!
//! Another user or group would change the files that it writes, and it copies `HTTPS_PROXY` into manifests.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use thiserror::Error;

/// `nft` looks for a group below this folder.
const CGROUP_ROOT: &str = "/sys/fs/cgroup";
/// The group on a machine with cgroup v2, and on one with both versions.
const GROUP_PATHS: [&str; 2] = ["joinder-kubeadm", "unified/joinder-kubeadm"];
/// Not below `/run`, where nothing may be executed.
const SCRIPT_DIR: &str = "/kind/kubeadm-cgroup";

#[derive(Debug, Error)]
pub(crate) enum KubeadmCgroupError {
    #[error(
        "this machine has only cgroup v1, with which kubeadm's connections cannot be told from the kubelet's"
    )]
    NoVersion2,
    #[error("cannot give kubeadm a control group: {0}")]
    Create(#[from] io::Error),
}

/// Removed when it is dropped.
pub(super) struct KubeadmCgroup {
    dir: PathBuf,
}

impl KubeadmCgroup {
    /// Creates the control group, and installs the wrapper script through which kubeadm enters it.
    pub(super) fn create() -> Result<Self, KubeadmCgroupError> {
        let path = group_path().ok_or(KubeadmCgroupError::NoVersion2)?;
        let group = Self {
            dir: Path::new(CGROUP_ROOT).join(path),
        };
        fs::create_dir_all(&group.dir)?;

        let script_path = Path::new(SCRIPT_DIR).join("kubeadm");
        fs::create_dir_all(SCRIPT_DIR)?;
        fs::write(&script_path, group.script())?;
        fs::set_permissions(&script_path, fs::Permissions::from_mode(0o755))?;
        Ok(group)
    }

    /// Returns the text of a wrapper script for kubeadm. The script moves itself into this control group, removes its
    /// own folder from `PATH`, and then executes the real kubeadm.
    fn script(&self) -> String {
        include_str!("shell/kubeadm_wrapper.sh")
            .replace("@GROUP@", &self.dir.to_string_lossy())
            .replace("@SCRIPT_DIR@", SCRIPT_DIR)
    }
}

impl Drop for KubeadmCgroup {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(SCRIPT_DIR);
        // This fails while a kubeadm still runs. The group then ends with the node.
        let _ = fs::remove_dir(&self.dir);
    }
}

/// Returns the path of kubeadm's control group relative to [`CGROUP_ROOT`], which is the form that `nft` expects.
/// Returns `None` if no hierarchy of cgroup v2 is mounted.
pub(super) fn group_path() -> Option<&'static str> {
    GROUP_PATHS.into_iter().find(|path| {
        let group = Path::new(CGROUP_ROOT).join(path);
        // Only a hierarchy of cgroup v2 has this file in its root.
        group.with_file_name("cgroup.controllers").exists()
    })
}

/// Returns a value for `PATH` in which the wrapper script comes first, so that `kubeadm` enters its control group when
/// it starts. Returns `None` while that group does not exist.
pub(crate) fn path_with_kubeadm_wrapper_if_proxied(usual_path: &str) -> Option<String> {
    if !Path::new(SCRIPT_DIR).exists() {
        return None;
    }
    // A node that was killed still has the script, but not the group.
    let group_dir = Path::new(CGROUP_ROOT).join(group_path()?);
    if !group_dir.exists() {
        return None;
    }
    Some(format!("{SCRIPT_DIR}:{usual_path}"))
}

/// Moves this process into kubeadm's control group, if that exists.
pub(crate) fn enter_kubeadm_cgroup_if_proxied() {
    if let Some(group) = group_path() {
        let members = Path::new(CGROUP_ROOT).join(group).join("cgroup.procs");
        let _ = fs::write(members, std::process::id().to_string());
    }
}
