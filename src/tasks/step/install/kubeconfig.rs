//! The installer's `KUBECONFIG`. It leads to the test cluster from the start, and gets its credentials during `kubeadm init`.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use crate::step::StepError;
use joinder_cluster::{Cluster, ServerAddress};
use joinder_system::file::write_atomic;

/// kubeadm writes `admin.conf` several seconds before the API server is ready.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct InstallerKubeconfig {
    pub(super) path: PathBuf,
    /// What joinder has last written. The installer may replace the file with its own copy.
    text: String,
}

impl InstallerKubeconfig {
    pub(super) async fn write(directory: &Path, cluster: &Cluster) -> io::Result<Self> {
        let text = cluster
            .kubeconfig(ServerAddress::OnHostWithServerName)
            .await;
        let kubeconfig = Self {
            path: directory.join("kubeconfig"),
            text: text.unwrap_or_else(|_| without_credentials(cluster)),
        };
        kubeconfig.save()?;
        Ok(kubeconfig)
    }

    /// Returns only after an error, because a retry of `kubeadm init` creates new credentials.
    pub(super) async fn keep_current(&mut self, cluster: &Cluster) -> StepError {
        loop {
            sleep(POLL_INTERVAL).await;
            if let Ok(text) = cluster
                .kubeconfig(ServerAddress::OnHostWithServerName)
                .await
                && !text.is_empty()
                && text != self.text
            {
                self.text = text;
                if let Err(error) = self.save() {
                    return StepError::failed("cannot update the installer's kubeconfig", error);
                }
            }
        }
    }

    fn save(&self) -> io::Result<()> {
        write_atomic(&self.path, self.text.as_bytes(), 0o600)
    }
}

/// With a missing or empty file, a client in a CI pod would use that pod's own cluster.
fn without_credentials(cluster: &Cluster) -> String {
    let name = &cluster.name;
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {"server": cluster.url_on_host()}}],
        "users": [{"name": name, "user": {"token": "none"}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    })
    .to_string()
}
