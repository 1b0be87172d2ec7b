//! Runs the members of an external etcd as systemd services.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use serde_json::json;

use super::etcd_only::peer_url;
use super::external_etcd::ExternalEtcd;
use crate::agent_client::AgentError;
use crate::layout::topology::EtcdOnlyOptions;
use crate::node::{Node, path};
use crate::running_cluster::{Cluster, EtcdStart, InitialClusterState};

const START_SERVICE: &str = include_str!("../shell/start_etcd_service.sh");
const START_TIMEOUT: Duration = Duration::from_mins(1);

impl Cluster {
    /// The nodes on which joinder runs etcd as a service.
    pub fn etcd_service_nodes(&self) -> Vec<&Arc<Node>> {
        let Some(ExternalEtcd::Services { role, .. }) = self.external_etcd else {
            return Vec::new();
        };
        self.nodes.iter().filter(|node| node.role == role).collect()
    }

    /// Starts those services that were never started. Does not wait for a quorum.
    pub async fn start_etcd_services(&self) -> Result<(), AgentError> {
        let nodes = self.etcd_service_nodes();
        let start = EtcdStart {
            initial_cluster: nodes
                .iter()
                .map(|node| format!("{}={}", node.name, peer_url(node.address)))
                .collect(),
            cluster_state: InitialClusterState::New,
            earlier_memberships: 0,
        };
        // Most installations keep their data here, and `kubeadm reset` empties it.
        let mut args = vec![("data-dir".to_owned(), path::ETCD_DATA.to_owned())];
        args.extend_from_slice(&self.kubeadm_settings.etcd_args);
        let options = EtcdOnlyOptions {
            args,
            ..EtcdOnlyOptions::default()
        };
        let tag = self.etcd_tag.as_deref().unwrap_or_default();

        let starts = nodes.iter().map(async |node| {
            let command =
                quote_for_systemd(&options.command_line(&node.name, node.address, &start));
            node.run_script(START_SERVICE, &[tag, &command], START_TIMEOUT)
                .await
        });
        try_join_all(starts).await?;
        Ok(())
    }
}

/// systemd reads JSON's escapes, but also expands `%` and `$`.
fn quote_for_systemd(argv: &[String]) -> String {
    let words: Vec<String> = argv.iter().map(|word| json!(word).to_string()).collect();
    words.join(" ").replace('%', "%%").replace('$', "$$")
}
