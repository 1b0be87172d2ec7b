//! What all of joinder's own clients share: their settings, where they may run, and how their reports become events.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use crate::agent_client::{Agent, AgentError};
use crate::node::{Node, path};
use joinder_agent::{Call, CallResult, EtcdAccess, LoadClient, LoadSpec};
use joinder_model::event::{ClientCall, Event, Role};
use joinder_model::state::{Bus, ClusterState};
use joinder_model::workflow::Load;
use joinder_system::lock;

/// Pause after a client ended unexpectedly.
pub(super) const RESTART_DELAY: Duration = Duration::from_secs(1);
/// How often it is checked where clients should run.
pub(super) const PLACEMENT_INTERVAL: Duration = Duration::from_millis(200);

/// Rate and size of the calls of all clients in a run.
#[derive(Clone, Debug)]
pub struct LoadSettings {
    /// Of a client that writes to etcd.
    pub writes_per_second: u32,
    /// Of each other client.
    pub reads_per_second: u32,
    /// Bytes of a value.
    pub value_size: usize,
    pub run_id: String,
    /// Whether they only start once `kubeadm init` has ended.
    pub waits_for_init: bool,
    /// Whether the cluster's load balancer may choose API servers that do not exist yet, as kind's Envoy does.
    pub retries_connections: bool,
    /// The first control plane, if etcd is external. The voters then do not show which nodes can call the API server.
    pub first_node_of_external_etcd: Option<String>,
}

impl LoadSettings {
    /// For a cluster with stacked etcd, whose clients start with its first voter.
    pub fn new(load: Load, run_id: &str) -> Self {
        Self {
            writes_per_second: load.write_rate(),
            reads_per_second: load.read_rate(),
            value_size: usize::try_from(load.effective_value_size().bytes()).unwrap_or(usize::MAX),
            run_id: run_id.to_owned(),
            waits_for_init: false,
            retries_connections: false,
            first_node_of_external_etcd: None,
        }
    }

    /// The prefix of all keys of the run.
    pub fn key_prefix(run: &str) -> String {
        format!("joinder/{run}/")
    }

    /// The name of the register in the API.
    pub(super) fn config_map(&self) -> String {
        format!("joinder-{}", self.run_id)
    }

    /// How the clients that joinder runs in a node, to put load on etcd, connect to the node's own member.
    pub fn etcd_access(node: &Node) -> EtcdAccess {
        // a node without Kubernetes already has a client certificate for joinder
        if matches!(node.role, Role::Etcd | Role::EtcdHost) {
            return node.etcd_access();
        }

        // A control plane has no such certificate, so joinder's agent in the node must issue one.
        EtcdAccess {
            address: path::ETCD_ADDRESS.into(),
            ca: path::ETCD_CA.into(),
            // without `cert`, the agent takes `key` as the key of the CA
            cert: None,
            key: path::ETCD_CA_KEY.into(),
        }
    }
}

/// The names of the nodes whose members are voters, by their last samples.
pub(super) type Voters = BTreeSet<String>;

/// What the clients of all nodes share.
#[derive(Clone)]
pub(super) struct ClientContext {
    pub(super) settings: LoadSettings,
    pub(super) events: Bus,
    pub(super) voters: watch::Receiver<Voters>,
    /// By node: the reason in the last warning about one of its clients.
    pub(super) reported_failures: Arc<Mutex<BTreeMap<String, String>>>,
}

impl ClientContext {
    pub(super) fn read_state<T>(&self, read: impl FnOnce(&ClusterState) -> T) -> T {
        self.events.read_state(|state| read(&state.cluster))
    }

    pub(super) async fn wait_until(&self, condition: impl Fn(&ClusterState) -> bool) {
        while !self.read_state(&condition) {
            sleep(PLACEMENT_INTERVAL).await;
        }
    }

    /// Whether kubeadm has given the node an API server and an `admin.conf`.
    pub(super) fn has_api_server(&self, node: &Node, state: &ClusterState) -> bool {
        let voters = self.voters.borrow();
        if node.role != Role::ControlPlane || voters.is_empty() {
            return false;
        }
        let is_first = self.settings.first_node_of_external_etcd.as_ref() == Some(&node.name);
        voters.contains(&node.name) || state.is_set_up(&node.name).unwrap_or(is_first)
    }

    /// Warns that a test client has failed, unless the last warning had the same reason: it may repeat with each
    /// restart.
    pub(super) fn warn_of_new_failure(&self, node: &Node, result: Result<(), AgentError>) {
        // The agent reports a client's failure as `Refused`. The loss of the agent itself is reported elsewhere.
        let Err(AgentError::Refused { reason, .. }) = result else {
            return;
        };
        let last_reported = lock(&self.reported_failures).insert(node.name.clone(), reason.clone());
        if last_reported.as_ref() == Some(&reason) {
            return;
        }

        self.events.warn(format!(
            "a client on {} has failed and is started again: {reason}",
            node.name
        ));
    }

    /// Builds the instructions with which joinder's agent in a node runs one test client.
    ///
    /// A client numbers its writes, so that each value is unique. If a client of this name has run before, the new one continues with the
    /// next number.
    pub(super) fn client_spec(
        &self,
        name: String,
        called_node: &str,
        calls_per_second: u32,
        client: LoadClient,
    ) -> LoadSpec {
        let first_number = self
            .events
            .read_state(|state| state.cluster.client_history.next_write_number(&name));

        LoadSpec {
            name,
            node: called_node.to_owned(),
            interval: Duration::from_secs(1) / calls_per_second.max(1),
            first_number,
            client,
        }
    }

    /// Lets the agent run a client until it ends, and publishes what it reports. Of its reads and writes, `is_reported` chooses.
    pub(super) async fn publish_reports(
        &self,
        agent: &Agent,
        client: Call,
        is_reported: impl Fn(&ClientCall) -> bool,
    ) -> Result<(), AgentError> {
        let mut replies = agent.call(client);
        loop {
            let event = match replies.next().await? {
                CallResult::ClientCall { call } if is_reported(&call) => {
                    Event::ClientCallFinished { call }
                }
                CallResult::Listed { list } => Event::Listed { list },
                CallResult::MarkerWritten { write } => Event::MarkerWritten { write },
                CallResult::WatcherReported { report } => Event::WatcherReported { report },
                reply if reply.is_last() => return Ok(()),
                _ => continue,
            };
            self.events.publish(event);
        }
    }
}
