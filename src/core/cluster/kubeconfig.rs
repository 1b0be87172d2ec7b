//! The administrator's kubeconfig, next to a run's artifacts. It is removed with the cluster.
//!
//! It is the only file with credentials that joinder writes without being asked. All objects of the cluster have its path as a label,
//! so that any later removal finds it. The file names its run, so that no other file is removed: in its first line, and in an
//! extension, because `kubectl config` drops comments.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use serde_json::Value;
use thiserror::Error;

use super::node::{NodeError, path};
use super::running_cluster::Cluster;
use crate::agent_client::AgentError;
use joinder_containers::engine::EngineErrorKind;
use joinder_containers::engine::label::{KUBECONFIG, Labels, RUN};
use joinder_system::file::write_atomic;

/// The first line of a kubeconfig has the ID of its run between these.
const MARKER_START: &str = "# written by joinder, run ";
const MARKER_END: &str = "; removed with the cluster";
/// A kubeconfig with a few clusters is much smaller.
const MAX_INSPECTED_BYTES: u64 = 1 << 20;

/// Why the kubeconfig could not be written.
#[derive(Debug, Error)]
pub enum KubeconfigError {
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error("cannot write the kubeconfig {}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
}

/// The address of the API server in a kubeconfig.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerAddress {
    /// The cluster's endpoint in the container network, as kubeadm wrote it.
    Internal,
    /// The port on the host's 127.0.0.1 that leads to that endpoint.
    OnHost,
    /// The same, for a certificate that may lack 127.0.0.1, because an installer has configured it.
    OnHostWithServerName,
}

impl Cluster {
    /// Reads the administrator's kubeconfig from the first node, and returns it with the chosen address as its server.
    ///
    /// # Errors
    /// If the cluster has no Kubernetes, or the file cannot be read, for example before `kubeadm init`.
    pub async fn kubeconfig(&self, server: ServerAddress) -> Result<String, NodeError> {
        if self.is_etcd_only() {
            return Err(NodeError::Agent(AgentError::Refused {
                node: self.first_node().name.clone(),
                reason: "there is no kubeconfig: the cluster is etcd alone".into(),
            }));
        }

        let bytes = self
            .first_node()
            .read_file(path::ADMIN_CONF)
            .await
            .map_err(explain_missing_file)?;
        let text = String::from_utf8_lossy(&bytes).into_owned();
        match server {
            ServerAddress::Internal => Ok(text),
            ServerAddress::OnHost => Ok(replace_server(&text, &self.url_on_host())),
            ServerAddress::OnHostWithServerName => {
                Ok(add_server_name(&replace_server(&text, &self.url_on_host())))
            }
        }
    }

    pub fn url_on_host(&self) -> String {
        format!("https://127.0.0.1:{}", self.host_port)
    }

    /// Writes a kubeconfig for use on the host to `file`, readable only by its owner. It names the run, so that the removal
    /// of the cluster can recognize the file.
    pub async fn write_kubeconfig(&self, run_id: &str, file: &Path) -> Result<(), KubeconfigError> {
        let kubeconfig = self.kubeconfig(ServerAddress::OnHostWithServerName).await?;
        let text = add_marks(&kubeconfig, run_id);

        write_atomic(file, text.as_bytes(), 0o600).map_err(|source| KubeconfigError::Write {
            path: file.to_owned(),
            source,
        })
    }
}

/// Gives the only cluster of kubeadm's kubeconfig another server.
fn replace_server(kubeconfig: &str, url: &str) -> String {
    let mut lines = kubeconfig.lines();
    match lines.find_map(|line| line.trim_start().strip_prefix("server: ")) {
        Some(old_url) => kubeconfig.replace(old_url, url),
        None => kubeconfig.to_owned(),
    }
}

/// kubeadm puts this name into every certificate of an API server.
fn add_server_name(kubeconfig: &str) -> String {
    if kubeconfig.contains("tls-server-name:") {
        return kubeconfig.to_owned();
    }
    kubeconfig.replace(
        "\n    server: ",
        "\n    tls-server-name: kubernetes\n    server: ",
    )
}

/// If the error says that `admin.conf` was not found, adds the likely cause to its message.
fn explain_missing_file(mut error: NodeError) -> NodeError {
    if let NodeError::Engine(engine_error) = &mut error
        && engine_error.has_kind(EngineErrorKind::NotFound)
    {
        engine_error.message = format!("kubeadm init has not run there ({})", engine_error.message);
    }
    error
}

/// The first line of a kubeconfig that this run has written.
fn marker_line(run: &str) -> String {
    format!("{MARKER_START}{run}{MARKER_END}")
}

/// Names the run in the first line and in an extension. `kubeconfig` is laid out as kubeadm and kubectl write it.
fn add_marks(kubeconfig: &str, run: &str) -> String {
    const LIST_START: &str = "\nextensions:\n";

    let mut text = format!("{}\n{}\n", marker_line(run), kubeconfig.trim_end());
    if !text.contains(LIST_START) {
        text.push_str("extensions:\n");
    }
    let name = KubeconfigFile::OWNER_EXTENSION;
    let entry = format!("- name: {name}\n  extension:\n    run: \"{run}\"\n");
    text.replacen(LIST_START, &format!("{LIST_START}{entry}"), 1)
}

/// A kubeconfig that is removed with its cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KubeconfigFile {
    path: PathBuf,
    run: String,
}

impl KubeconfigFile {
    /// The name of the extension that marks a kubeconfig, or an entry of one, as joinder's. kubectl keeps extensions.
    pub const OWNER_EXTENSION: &str = "joinder";

    pub(super) fn from_labels(labels: &Labels) -> Option<Self> {
        Some(Self {
            path: labels.get(KUBECONFIG)?.into(),
            run: labels.get(RUN)?.clone(),
        })
    }

    pub(super) fn describe(&self) -> String {
        format!("file {}", self.path.display())
    }

    /// `None` unless joinder has written the file.
    pub fn recognize(path: &Path) -> Option<Self> {
        Some(Self {
            path: path.to_owned(),
            run: read_run_id(path).ok()??,
        })
    }

    /// Frees the file's name for another run. The removal of the cluster still finds the file.
    pub fn move_into_folder_of_run(&self) -> io::Result<()> {
        let run_folder = self.path.with_file_name(&self.run);
        fs::create_dir_all(&run_folder)?;
        let name = self.path.file_name().unwrap_or_default();
        fs::rename(&self.path, run_folder.join(name))
    }

    /// Removes the file if its run has written it. Returns whether it was removed.
    pub(super) fn remove(&self) -> io::Result<bool> {
        for path in self.possible_paths() {
            // Another run, or the user, may have replaced it.
            if read_run_id(&path)?.as_ref() == Some(&self.run) {
                fs::remove_file(path)?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A later run moves the file, or the folder of its case, into a subfolder that is named after the file's run.
    fn possible_paths(&self) -> Vec<PathBuf> {
        let mut paths = vec![self.path.clone()];
        for artifacts in self.path.ancestors().skip(1).take(2) {
            if let Ok(relative) = self.path.strip_prefix(artifacts) {
                paths.push(artifacts.join(&self.run).join(relative));
            }
        }
        paths
    }
}

/// The run that a kubeconfig names; `None` if the file is missing, or has neither mark.
fn read_run_id(path: &Path) -> io::Result<Option<String>> {
    match fs::metadata(path) {
        Ok(metadata) if metadata.is_file() => {}
        Err(error) if !is_missing(&error) => return Err(error),
        _ => return Ok(None),
    }

    let mut bytes = Vec::new();
    let file = fs::File::open(path)?;
    file.take(MAX_INSPECTED_BYTES).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);

    let run = run_in_first_line(&text).or_else(|| run_in_extension(&text));
    // The ID becomes the name of a folder.
    Ok(run.filter(|run| !run.contains(['/', '.'])))
}

/// The files of joinder 0.7.0 have only this mark.
fn run_in_first_line(kubeconfig: &str) -> Option<String> {
    let first_line = kubeconfig.lines().next()?;
    let rest = first_line.strip_prefix(MARKER_START)?;
    rest.strip_suffix(MARKER_END).map(str::to_owned)
}

fn run_in_extension(kubeconfig: &str) -> Option<String> {
    let config: Value = serde_saphyr::from_str(kubeconfig).ok()?;
    let mut extensions = config["extensions"].as_array()?.iter();
    let own = extensions.find(|entry| entry["name"] == KubeconfigFile::OWNER_EXTENSION)?;
    own["extension"]["run"].as_str().map(str::to_owned)
}

fn is_missing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_recognized_after_kubectl_has_dropped_its_comments() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("kubeconfig");

        for kubeconfig in [
            "server: https://10.213.0.2:6443",
            "apiVersion: v1\nextensions:\n- extension:\n    run: other\n  name: other\nkind: Config\n",
        ] {
            let marked = add_marks(kubeconfig, "123e4");
            let (_comment, rest) = marked.split_once('\n').expect("several lines");

            for (text, run) in [(rest, Some("123e4")), (kubeconfig, None)] {
                fs::write(&path, text).expect("written");
                assert_eq!(read_run_id(&path).expect("read").as_deref(), run, "{text}");
            }
        }
    }

    #[test]
    fn only_the_file_that_the_run_wrote_is_removed() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("kubeconfig");
        let labels = Labels::from([
            (RUN.to_owned(), "r1".to_owned()),
            (KUBECONFIG.to_owned(), path.display().to_string()),
        ]);
        let file = KubeconfigFile::from_labels(&labels).expect("both labels");

        assert!(!file.remove().expect("nothing there"));
        for (text, is_removed) in [
            ("apiVersion: v1\n", false),
            ("", false),
            (&format!("{}\nx", marker_line("r2")), false),
            (&format!("{}\nx", marker_line("r1")), true),
        ] {
            fs::write(&path, text).expect("written");
            assert_eq!(file.remove().expect("read"), is_removed, "{text}");
            assert_eq!(path.exists(), !is_removed, "{text}");
        }
        assert_eq!(KubeconfigFile::from_labels(&Labels::new()), None);

        fs::write(&path, marker_line("r1")).expect("written");
        assert_eq!(KubeconfigFile::recognize(&path).as_ref(), Some(&file));
        file.move_into_folder_of_run().expect("moved");
        fs::write(&path, marker_line("r2")).expect("written");
        assert!(file.remove().expect("read"), "it is found after a move");
        assert!(path.exists() && !dir.path().join("r1/kubeconfig").exists());
    }
}
