//! Saves the logs of all nodes as files.

use std::fs;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use thiserror::Error;

use super::node::{Node, NodeError, Role, path};
use super::running::Cluster;
use crate::agent::AgentError;
use crate::sys::redact::Redactor;

/// A journal of some minutes has a few megabytes.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);

/// Commands whose output is saved, by file name.
const COMMANDS: &[(&str, &[&str])] = &[
    (
        "journal.log",
        &["journalctl", "--no-pager", "-o", "short-precise"],
    ),
    (
        "kubelet.log",
        &[
            "journalctl",
            "--no-pager",
            "-o",
            "short-precise",
            "-u",
            "kubelet",
        ],
    ),
    (
        "containerd.log",
        &[
            "journalctl",
            "--no-pager",
            "-o",
            "short-precise",
            "-u",
            "containerd",
        ],
    ),
    ("containers.txt", &["crictl", "ps", "-a"]),
    ("images.txt", &["crictl", "images"]),
];

/// Folders that are copied: the name of the copy, and the path in the node.
const FOLDERS: &[(&str, &str)] = &[
    ("pods", "/var/log/pods"),
    ("manifests", "/etc/kubernetes/manifests"),
];

/// The same for a node that runs etcd alone.
const ETCD_ONLY_FOLDERS: &[(&str, &str)] = &[("etcd", path::ETCD_LOG_DIR)];

#[derive(Debug, Error)]
enum ExportError {
    #[error(transparent)]
    Command(#[from] AgentError),
    #[error(transparent)]
    Read(#[from] NodeError),
    #[error(transparent)]
    Write(#[from] io::Error),
}

impl Cluster {
    /// Removes the cluster's secrets from texts.
    pub fn redactor(&self) -> Redactor {
        Redactor::new([
            self.secrets.token.clone(),
            self.secrets.certificate_key.clone(),
        ])
    }

    /// Writes `DIR/NODE/…` for every running node; returns what could not be read, with the reason.
    pub async fn export_logs(&self, dir: &Path) -> Vec<String> {
        let redactor = self.redactor();
        let exports = self
            .nodes
            .iter()
            .map(|node| export_node(node, dir.join(&node.name), &redactor));

        let mut missing = join_all(exports).await.concat();
        missing.extend(self.absent.iter().map(ToString::to_string));
        missing
    }
}

/// Returns what could not be read, with the reason.
async fn export_node(node: &Node, dir: PathBuf, redactor: &Redactor) -> Vec<String> {
    if let Ok(Some(state)) = node.container_problem().await {
        return vec![format!("{} {state}", node.name)];
    }
    if let Err(error) = fs::create_dir_all(&dir) {
        return vec![format!("{}: {error}", dir.display())];
    }

    let (commands, folders) = match node.role {
        // a node with etcd alone has no systemd to ask
        Role::Etcd => (&[][..], ETCD_ONLY_FOLDERS),
        Role::ControlPlane | Role::Worker => (COMMANDS, FOLDERS),
    };

    let mut missing = Vec::new();
    for (file, argv) in commands {
        if let Err(error) = export_output(node, argv, &dir.join(file), redactor).await {
            missing.push(format!("{}/{file}: {error}", node.name));
        }
    }
    for (name, folder) in folders {
        if let Err(error) = export_folder(node, folder, &dir.join(name), redactor).await {
            missing.push(format!("{}:{folder}: {error}", node.name));
        }
    }
    missing
}

async fn export_output(
    node: &Node,
    argv: &[&str],
    file: &Path,
    redactor: &Redactor,
) -> Result<(), ExportError> {
    let output = node.run(argv, COMMAND_TIMEOUT).await?;
    fs::write(file, redactor.apply(&output))?;
    Ok(())
}

async fn export_folder(
    node: &Node,
    folder: &str,
    dir: &Path,
    redactor: &Redactor,
) -> Result<(), ExportError> {
    match node.read_tar(folder).await {
        Ok(tar) => Ok(unpack_redacted(&tar, dir, redactor)?),
        // before kubeadm has run, or etcd was started, the folders do not exist
        Err(error) if error.is_not_found() => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Writes only regular files, and only below `dir`: names come from a container and may be hostile.
fn unpack_redacted(tar: &[u8], dir: &Path, redactor: &Redactor) -> io::Result<()> {
    let mut archive = tar::Archive::new(tar);
    for entry in archive.entries()? {
        let mut entry = entry?;
        if !entry.header().entry_type().is_file() {
            continue;
        }

        // the first component is the folder itself
        let relative: PathBuf = entry.path()?.components().skip(1).collect();
        let stays_inside = relative
            .components()
            .all(|component| matches!(component, Component::Normal(_)));
        if !stays_inside {
            continue;
        }

        let file = dir.join(relative);
        let Some(parent) = file.parent() else {
            continue;
        };
        fs::create_dir_all(parent)?;

        let mut contents = Vec::new();
        entry.read_to_end(&mut contents)?;
        fs::write(&file, redactor.apply(&String::from_utf8_lossy(&contents)))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_names_stay_inside() {
        let mut tar = tar::Builder::new(Vec::new());
        for name in ["pods/a/0.log", "pods/b.log"] {
            let mut header = tar::Header::new_gnu();
            header.set_size(6);
            header.set_mode(0o644);
            tar.append_data(&mut header, name, &b"secret"[..])
                .expect("added");
        }

        let mut hostile = tar::Header::new_gnu();
        hostile.set_size(1);
        hostile.as_old_mut().name[..14].copy_from_slice(b"pods/../../out");
        hostile.set_cksum();
        tar.append(&hostile, &b"x"[..]).expect("added");
        let dir = tempfile::tempdir().expect("a folder");
        let to = dir.path().join("node/pods");

        unpack_redacted(
            &tar.into_inner().expect("a tar"),
            &to,
            &Redactor::new(["secret".into()]),
        )
        .expect("unpacked");

        assert_eq!(
            fs::read_to_string(to.join("a/0.log")).expect("there"),
            "[redacted]"
        );
        assert!(!dir.path().join("out").exists() && !dir.path().join("node/out").exists());
    }
}
