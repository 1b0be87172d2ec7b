//! Starts joinder's watchers where a real client would stand: at its own last revision, or at one that it has from another server.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::sleep;

use super::client_context::{ClientContext, LoadSettings};
use crate::agent_client::{Agent, AgentError};
use crate::node::Node;
use joinder_agent::{Call, WatchStart, WatchedKeys, WatcherSpec};
use joinder_model::event::{Server, WatcherId};
use joinder_model::state::ClusterState;

/// Longer than the 5 s after which an etcd of kubeadm notifies a watch of its progress.
const FAILOVER_WATCH_TIME: Duration = Duration::from_secs(8);

impl ClientContext {
    /// Keeps one watcher on the node's member or API server. It outlives a restore, and only begins again with another cluster.
    pub(super) async fn run_watcher(
        &self,
        agent: &Agent,
        node: &Node,
        server: Server,
    ) -> Result<(), AgentError> {
        loop {
            let history = self.read_state(|state| state.watchers.history_count);
            let call = self.watcher_call(node, server, false);
            tokio::select! {
                result = self.publish_reports(agent, call, |_| true) => return result,
                () = self.wait_until(|state| state.watchers.history_count != history) => {}
            }
        }
    }

    /// Brings a second watcher to the node's member while that has no leader, and once more when it has recovered. It comes with a
    /// revision that the member may not have yet.
    pub(super) async fn run_failover_watchers(
        &self,
        agent: &Agent,
        node: &Node,
    ) -> Result<Infallible, AgentError> {
        let has_leader = |state: &ClusterState| state.knows_leader(&node.name);
        loop {
            self.wait_until(|state| !has_leader(state)).await;
            loop {
                let had_leader = self.read_state(has_leader);
                let call = self.watcher_call(node, Server::Etcd, true);
                tokio::select! {
                    result = self.publish_reports(agent, call, |_| true) => result?,
                    () = self.wait_until(|state| has_leader(state) != had_leader) => {}
                    () = sleep(FAILOVER_WATCH_TIME) => if had_leader { break },
                }
            }
        }
    }

    fn watcher_call(&self, node: &Node, server: Server, is_failover: bool) -> Call {
        let id = WatcherId {
            node: node.name.clone(),
            server,
            is_failover,
        };
        let keys = match server {
            Server::Etcd => WatchedKeys::Registers {
                etcd: LoadSettings::etcd_access(node),
                prefix: LoadSettings::key_prefix(&self.settings.run_id),
            },
            Server::ApiServer => WatchedKeys::ConfigMaps {
                config_map: self.settings.config_map(),
            },
        };
        let start = self.read_state(|state| choose_start(&id, state));
        Call::RunWatcher {
            watcher: WatcherSpec { id, keys, start },
        }
    }
}

fn choose_start(id: &WatcherId, state: &ClusterState) -> WatchStart {
    let own_position = state.watchers.position_of(id).filter(|_| !id.is_failover);
    match (
        own_position,
        state.watchers.revision_of_last_write(id.server),
    ) {
        (Some(position), _) => WatchStart::Resume(position),
        (None, Some(revision)) => WatchStart::TakeOver(revision),
        (None, None) => WatchStart::List,
    }
}
