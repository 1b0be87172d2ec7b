//! A temporary kubeconfig for a command on this machine. It leads to the test cluster from the start, and gets its credentials during
//! `kubeadm init`.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::{Either, select};
use serde_json::json;
use tokio::time::sleep;

use super::CaseContext;
use joinder_cluster::{Cluster, ServerAddress};
use joinder_system::file::write_atomic;

/// kubeadm writes `admin.conf` several seconds before the API server is ready.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// No server can listen on this port.
const URL_WITHOUT_NODES: &str = "https://127.0.0.1:0";

pub(super) struct CommandKubeconfig {
    pub(super) path: PathBuf,
    /// What joinder has last written. The command may replace the file with its own copy.
    text: String,
}

impl CommandKubeconfig {
    pub(super) async fn write(directory: &Path, context: &CaseContext) -> io::Result<Self> {
        let text = match &context.cluster {
            Some(cluster) => read_from_node(cluster).await,
            None => None,
        };
        let kubeconfig = Self {
            path: directory.join("kubeconfig"),
            text: text.unwrap_or_else(|| without_credentials(context)),
        };
        kubeconfig.save()?;
        Ok(kubeconfig)
    }

    /// Awaits `command`, and updates the file meanwhile, because each `kubeadm init` creates new credentials.
    pub(super) async fn keep_current_during<T>(
        &mut self,
        context: &CaseContext,
        command: impl Future<Output = T>,
    ) -> T {
        let Some(cluster) = &context.cluster else {
            return command.await;
        };

        match select(
            Box::pin(command),
            Box::pin(self.update_until_error(cluster)),
        )
        .await
        {
            Either::Left((result, _)) => result,
            Either::Right((error, command)) => {
                let warning = format!("cannot update the command's kubeconfig: {error}");
                context.events.warn(warning);
                command.await
            }
        }
    }

    async fn update_until_error(&mut self, cluster: &Cluster) -> io::Error {
        loop {
            sleep(POLL_INTERVAL).await;
            if let Some(text) = read_from_node(cluster).await
                && text != self.text
            {
                self.text = text;
                if let Err(error) = self.save() {
                    return error;
                }
            }
        }
    }

    fn save(&self) -> io::Result<()> {
        write_atomic(&self.path, self.text.as_bytes(), 0o600)
    }
}

/// The address at which this machine reaches the test cluster's API.
pub(super) fn server_url(context: &CaseContext) -> String {
    match &context.cluster {
        Some(cluster) => cluster.url_on_host(),
        None => URL_WITHOUT_NODES.to_owned(),
    }
}

async fn read_from_node(cluster: &Cluster) -> Option<String> {
    let text = cluster.kubeconfig(ServerAddress::OnHostWithServerName);
    text.await.ok().filter(|text| !text.is_empty())
}

/// With a missing or empty file, a client in a CI pod would use that pod's own cluster.
fn without_credentials(context: &CaseContext) -> String {
    let name = &context.topology.name;
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {"server": server_url(context)}}],
        "users": [{"name": name, "user": {"token": "none"}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    })
    .to_string()
}
