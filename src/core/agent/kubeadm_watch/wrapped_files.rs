//! Replaces a node's kubeadm with a script that starts the shim, and puts it back.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::PROGRAM_PATH;

/// `joinder kubeadm-shim REAL_KUBEADM ARGUMENT...`
pub const SHIM_SUBCOMMAND: &str = "kubeadm-shim";
/// Where packages and installers put kubeadm.
const USUAL_PATHS: [&str; 7] = [
    "usr/bin/kubeadm",
    "usr/sbin/kubeadm",
    "usr/local/bin/kubeadm",
    "usr/local/sbin/kubeadm",
    "opt/bin/kubeadm",
    "opt/kube/bin/kubeadm",
    "opt/kubernetes/bin/kubeadm",
];
/// An installer gets this long to finish writing a binary, and to verify its checksum.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// In joinder's own nodes, the real binaries stay here for good, because an installer may have copied a script.
const REAL_DIR: &str = "kind/real";
const MAX_SCRIPT_BYTES: u64 = 1024;

pub(super) fn is_any_kubeadm_wrapped() -> bool {
    let files = KubeadmFile::find_all(Path::new("/"));
    files.iter().any(KubeadmFile::is_wrapped)
}

/// Fails if a script still calls one of them. The `kubeadm` script in the image for installers never does, so it is no obstacle.
pub(super) fn remove_unused_real_binaries(root: &Path) -> io::Result<()> {
    let files = KubeadmFile::find_all(root);
    if files
        .iter()
        .any(|file| file.leads_into(&root.join(REAL_DIR)))
    {
        return Err(io::Error::other("its binary could not be put back"));
    }
    let _ = fs::remove_dir_all(root.join(REAL_DIR));
    Ok(())
}

pub(super) struct KubeadmFile {
    path: PathBuf,
    /// It keeps its name, by which faults find its process.
    real: PathBuf,
}

impl KubeadmFile {
    pub(super) fn find_all(root: &Path) -> Vec<Self> {
        USUAL_PATHS
            .into_iter()
            .map(|path| Self {
                path: root.join(path),
                real: root.join(REAL_DIR).join(path),
            })
            .filter(|file| file.path.is_file())
            .collect()
    }

    pub(super) fn wrap(&self) -> io::Result<()> {
        if self.is_wrapped() {
            return Ok(());
        }

        self.keep_real_binary()?;
        let next = self.path.with_extension("joinder");
        fs::write(&next, self.script())?;
        fs::set_permissions(&next, Permissions::from_mode(0o755))?;
        fs::rename(next, &self.path)
    }

    /// Wraps a binary that the installer has brought, once it is executable and no longer changes.
    pub(super) fn wrap_if_installed(&self) -> io::Result<()> {
        let metadata = self.path.metadata()?;
        let is_executable = metadata.permissions().mode() & 0o100 != 0 && metadata.len() > 0;
        let is_changing = metadata
            .modified()?
            .elapsed()
            .is_ok_and(|age| age < SETTLE_TIME);
        if is_executable && !is_changing {
            self.wrap()?;
        }
        Ok(())
    }

    /// Leaves the file alone if the installer has replaced it.
    pub(super) fn restore(&self) -> io::Result<()> {
        if self.read_script() != Some(self.script()) {
            return Ok(());
        }

        let next = self.path.with_extension("joinder");
        fs::hard_link(&self.real, &next)?;
        fs::rename(next, &self.path)
    }

    fn is_wrapped(&self) -> bool {
        self.read_script()
            .is_some_and(|text| text.contains(SHIM_SUBCOMMAND))
    }

    fn leads_into(&self, directory: &Path) -> bool {
        self.read_script()
            .is_some_and(|text| text.contains(&*directory.to_string_lossy()))
    }

    fn keep_real_binary(&self) -> io::Result<()> {
        fs::create_dir_all(self.real.with_file_name(""))?;
        let _ = fs::remove_file(&self.real);
        if self.path.is_symlink() {
            symlink(self.path.canonicalize()?, &self.real)
        } else {
            fs::hard_link(&self.path, &self.real)
        }
    }

    fn script(&self) -> String {
        format!(
            "#!/bin/sh\nexec {PROGRAM_PATH} {SHIM_SUBCOMMAND} {} \"$@\"\n",
            self.real.display()
        )
    }

    fn read_script(&self) -> Option<String> {
        if self.path.metadata().ok()?.len() > MAX_SCRIPT_BYTES {
            return None;
        }
        fs::read_to_string(&self.path).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node_with_kubeadm() -> (tempfile::TempDir, KubeadmFile) {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("usr/bin")).unwrap();
        fs::write(root.path().join("usr/bin/kubeadm"), "real").unwrap();
        let file = KubeadmFile::find_all(root.path()).remove(0);
        (root, file)
    }

    #[test]
    fn wrapping_again_after_a_power_failure_keeps_the_real_binary() {
        let (_root, file) = node_with_kubeadm();
        file.wrap().unwrap();
        file.wrap().unwrap();
        assert_eq!(file.read_script(), Some(file.script()));

        file.restore().unwrap();
        assert_eq!(file.read_script().unwrap(), "real");
        assert_eq!(fs::read_to_string(&file.real).unwrap(), "real");
    }

    #[test]
    fn a_download_is_wrapped_once_it_has_ended() {
        let (_root, file) = node_with_kubeadm();
        file.wrap().unwrap();
        fs::write(&file.path, "newer").unwrap();
        file.wrap_if_installed().unwrap();
        assert_eq!(file.read_script().unwrap(), "newer");

        fs::File::open(&file.path)
            .unwrap()
            .set_modified(std::time::UNIX_EPOCH)
            .unwrap();
        file.wrap_if_installed().unwrap();
        assert_eq!(file.read_script(), Some(file.script()));
        assert_eq!(fs::read_to_string(&file.real).unwrap(), "newer");
    }

    #[test]
    fn real_binaries_are_removed_unless_a_script_leads_to_them() {
        let (root, file) = node_with_kubeadm();
        let permanent_script = include_str!("../../../../images/installer/machine/kubeadm");
        fs::create_dir_all(root.path().join("usr/local/sbin")).unwrap();
        fs::write(root.path().join("usr/local/sbin/kubeadm"), permanent_script).unwrap();

        file.wrap().unwrap();
        assert!(remove_unused_real_binaries(root.path()).is_err());
        assert!(file.real.exists());

        file.restore().unwrap();
        remove_unused_real_binaries(root.path()).unwrap();
        assert!(!file.real.exists());
    }

    #[test]
    fn a_binary_that_the_installer_has_brought_stays() {
        let (_root, file) = node_with_kubeadm();
        file.wrap().unwrap();
        fs::write(&file.path, "newer").unwrap();

        file.restore().unwrap();
        assert_eq!(file.read_script().unwrap(), "newer");
    }
}
