//! Saves the logs of all nodes as files.

use std::fs;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use thiserror::Error;

use super::warning_events::WARNING_EVENTS_FILE;
use crate::agent_client::AgentError;
use crate::node::{Node, NodeError, path};
use crate::running_cluster::Cluster;
use joinder_model::event::Role;
use joinder_system::secret::Redactor;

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

/// A folder in a node that is copied.
struct LogFolder {
    copy_name: &'static str,
    node_path: &'static str,
}

/// The folders of a Kubernetes node.
const FOLDERS: &[LogFolder] = &[
    LogFolder {
        copy_name: "pods",
        node_path: "/var/log/pods",
    },
    LogFolder {
        copy_name: "manifests",
        node_path: "/etc/kubernetes/manifests",
    },
];

/// The folders of a node that runs etcd alone.
const ETCD_ONLY_FOLDERS: &[LogFolder] = &[LogFolder {
    copy_name: "etcd",
    node_path: path::ETCD_LOG_DIR,
}];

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
    /// Returns a redactor that removes the cluster's secrets from texts.
    pub fn redactor(&self) -> Redactor {
        Redactor::new([
            self.secrets.token.clone(),
            self.secrets.certificate_key.clone(),
        ])
    }

    /// Writes the logs of each running node to `dir/NODE/`, and Kubernetes' warning events to `dir`, without secrets.
    /// Returns a message for everything that could not be exported.
    pub async fn export_logs(&self, dir: &Path) -> Vec<String> {
        let redactor = self.redactor();
        let exports = self
            .nodes
            .iter()
            .map(|node| export_node(node, dir.join(&node.name), &redactor));
        let (failures_by_node, events) =
            tokio::join!(join_all(exports), self.read_warning_events());

        let mut failures = failures_by_node.concat();
        if let Some(events) = events
            && let Err(error) = fs::write(dir.join(WARNING_EVENTS_FILE), redactor.redact(&events))
        {
            failures.push(format!("{WARNING_EVENTS_FILE}: {error}"));
        }
        let not_running_messages = self.absent.iter().map(ToString::to_string);
        failures.extend(not_running_messages);
        failures
    }
}

/// Writes the logs of one node to `dir`: the output of some commands, and copies of some folders. Returns a message for everything that
/// could not be exported.
async fn export_node(node: &Node, dir: PathBuf, redactor: &Redactor) -> Vec<String> {
    if let Ok(Some(problem)) = node.container_problem().await {
        return vec![format!("{} {problem}", node.name)];
    }
    if let Err(error) = fs::create_dir_all(&dir) {
        return vec![format!("{}: {error}", dir.display())];
    }

    match node.role {
        // such a node has neither systemd nor containerd to ask
        Role::Etcd => export_folders(node, ETCD_ONLY_FOLDERS, &dir, redactor).await,
        Role::ControlPlane | Role::Worker | Role::EtcdHost => {
            let mut failures = export_command_outputs(node, &dir, redactor).await;
            failures.extend(export_folders(node, FOLDERS, &dir, redactor).await);
            failures
        }
    }
}

/// Writes the output of each of the [`COMMANDS`] to its file in `dir`. Returns a message for each failure.
async fn export_command_outputs(node: &Node, dir: &Path, redactor: &Redactor) -> Vec<String> {
    let mut failures = Vec::new();
    for (file_name, argv) in COMMANDS {
        if let Err(error) = export_output(node, argv, &dir.join(file_name), redactor).await {
            failures.push(format!("{}/{file_name}: {error}", node.name));
        }
    }
    failures
}

/// Copies folders of the node into `dir`. Returns a message for each failure.
async fn export_folders(
    node: &Node,
    folders: &[LogFolder],
    dir: &Path,
    redactor: &Redactor,
) -> Vec<String> {
    let mut failures = Vec::new();
    for LogFolder {
        copy_name,
        node_path,
    } in folders
    {
        if let Err(error) = export_folder(node, node_path, &dir.join(copy_name), redactor).await {
            failures.push(format!("{}:{node_path}: {error}", node.name));
        }
    }
    failures
}

/// Runs a command in the node, and writes its output to `file`, without secrets.
async fn export_output(
    node: &Node,
    argv: &[&str],
    file: &Path,
    redactor: &Redactor,
) -> Result<(), ExportError> {
    let output = node.run(argv, COMMAND_TIMEOUT).await?;
    fs::write(file, redactor.redact(&output))?;
    Ok(())
}

/// Copies the node's `folder` to `dir` on this machine, without secrets.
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

/// Unpacks the archive of a node's folder into `dir`, and removes secrets from each file.
///
/// The names come from a container and cannot be trusted, so only regular files are written, and only below `dir`.
fn unpack_redacted(tar: &[u8], dir: &Path, redactor: &Redactor) -> io::Result<()> {
    let mut archive = tar::Archive::new(tar);
    for entry in archive.entries()? {
        let mut entry = entry?;
        if !entry.header().entry_type().is_file() {
            continue;
        }

        if let Some(relative_path) = path_inside_folder(&entry.path()?) {
            write_redacted(&mut entry, &dir.join(relative_path), redactor)?;
        }
    }
    Ok(())
}

/// Removes the archived folder from the path of an entry: `pods/a/0.log` becomes `a/0.log`. Returns `None` if the path
/// could lead out of the folder, as with `..`.
fn path_inside_folder(entry_path: &Path) -> Option<PathBuf> {
    let relative_path: PathBuf = entry_path.components().skip(1).collect();
    let stays_inside = relative_path
        .components()
        .all(|component| matches!(component, Component::Normal(_)));
    stays_inside.then_some(relative_path)
}

/// Writes the text from `source` to `file` without secrets, and creates the file's folder if it is missing.
fn write_redacted(source: &mut impl Read, file: &Path, redactor: &Redactor) -> io::Result<()> {
    // Only the root folder and the empty path have no parent, and neither is a file.
    let Some(parent) = file.parent() else {
        return Ok(());
    };
    fs::create_dir_all(parent)?;

    let mut contents = Vec::new();
    source.read_to_end(&mut contents)?;
    fs::write(file, redactor.redact(&String::from_utf8_lossy(&contents)))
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
