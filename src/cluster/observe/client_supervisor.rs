//! joinder's own clients: they run in each node whose member is a voter, and stop when it no longer is.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::agent_restart::wait_for_new_agent;
use crate::agent_client::{Agent, AgentError};
use crate::node::{Node, Role, path};
use joinder_agent::{Call, CallResult, EtcdAccess, LoadClient, LoadSpec};
use joinder_model::event::{Event, Operation};
use joinder_model::state::Bus;

/// Pause after a client ended unexpectedly.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Stands for the called node of a client that goes through the load balancer.
const ANY_NODE: &str = "";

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
    /// The control plane that runs the clients of the API server, if etcd has nodes of its own.
    pub api_node: Option<String>,
}

impl LoadSettings {
    /// The prefix of all keys of the run.
    pub fn key_prefix(run: &str) -> String {
        format!("joinder/{run}/")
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
}

/// Keeps the set of voters in `sender` up to date until `stop` fires. It can only change when a member reaches a milestone, such as its
/// promotion or removal. If it `waits_for_init`, the set is empty until then.
pub(super) async fn track_voters(
    events: Bus,
    sender: watch::Sender<Voters>,
    waits_for_init: bool,
    stop: CancellationToken,
) {
    let mut records = events.subscribe();
    let mut is_initialized = !waits_for_init;
    if is_initialized {
        send_voters_if_changed(&events, &sender);
    }

    loop {
        let next_record = tokio::select! {
            () = stop.cancelled() => return,
            record = records.recv() => record,
        };
        let Some(record) = next_record else { return };

        let ends_init = matches!(
            record.event,
            Event::OperationFinished {
                operation: Operation::Init,
                ..
            }
        );
        is_initialized |= ends_init;
        if ends_init || (is_initialized && matches!(record.event, Event::MemberMilestone { .. })) {
            send_voters_if_changed(&events, &sender);
        }
    }
}

fn send_voters_if_changed(events: &Bus, sender: &watch::Sender<Voters>) {
    let current = events.read_state(|state| state.cluster.voter_nodes());
    sender.send_if_modified(|voters| {
        let is_changed = *voters != current;
        *voters = current;
        is_changed
    });
}

/// Which clients run in a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientSet {
    /// Its member is not a voter.
    NoClients,
    /// A writer and a reader of its member.
    Etcd,
    /// The same, and the cluster's only writer and reader that use the API server.
    EtcdAndApi,
    /// Only the latter two.
    Api,
}

impl ClientSet {
    /// Decides which test clients run in a node. Each node whose etcd member is a voter runs clients against that
    /// member. The first such node by name also runs the clients of the API server.
    fn for_node(voters: &Voters, node: &str) -> Self {
        let is_first_voter = voters.first().is_some_and(|first| first == node);
        if is_first_voter {
            Self::EtcdAndApi
        } else if voters.contains(node) {
            Self::Etcd
        } else {
            Self::NoClients
        }
    }
}

/// Keeps joinder's test clients, which write to etcd and read from it, running in one node until `stop` fires.
///
/// Only the nodes of etcd's voters run clients, so a change of the voters may start or end some. If a client ends by
/// itself, for example because the node restarts, all clients are started again after a pause.
pub(super) async fn supervise_clients(
    node: Arc<Node>,
    context: ClientContext,
    stop: CancellationToken,
) {
    let mut voter_updates = context.voters.clone();
    // the clients run in joinder's agent in the node, and each restart of the node brings a new agent
    let mut agent_updates = node.watch_agent();
    let mut last_reported_failure = None;

    loop {
        let agent = agent_updates.borrow_and_update().clone();
        let end = context
            .run_until_change(agent, &node, &mut voter_updates, &stop)
            .await;

        match end {
            ClientsEnd::Stopped => return,
            ClientsEnd::OtherClientsNeeded => {}
            ClientsEnd::OneEnded(result) => {
                context.warn_of_new_failure(&node, result, &mut last_reported_failure);
                let after_pause = pause_before_restart(&mut agent_updates, &stop).await;
                if after_pause.is_break() {
                    return;
                }
            }
        }
    }
}

/// Why the clients of a node have stopped running.
enum ClientsEnd {
    /// The observation is over.
    Stopped,
    /// The voters have changed, so the node is to run other clients.
    OtherClientsNeeded,
    /// One of the clients has ended, with this result.
    OneEnded(Result<(), AgentError>),
}

/// Waits for [`RESTART_DELAY`], or only until the node has a new agent. Returns `Break` if `stop` fires or the node is gone.
async fn pause_before_restart(
    agents: &mut watch::Receiver<Arc<Agent>>,
    stop: &CancellationToken,
) -> ControlFlow<()> {
    tokio::select! {
        after_wait = wait_for_new_agent(agents, stop) => after_wait,
        () = sleep(RESTART_DELAY) => ControlFlow::Continue(()),
    }
}

/// Waits until the test clients in `current` are no longer the right ones for this node, for example because its etcd
/// member has become a voter. Also ends when the voters are no longer tracked.
async fn wait_for_other_client_set(
    voter_updates: &mut watch::Receiver<Voters>,
    select: impl Fn(&Voters) -> ClientSet,
    current: ClientSet,
) -> ClientsEnd {
    let changed = voter_updates
        .wait_for(|voters| select(voters) != current)
        .await;
    match changed {
        Ok(_) => ClientsEnd::OtherClientsNeeded,
        Err(_sender_dropped) => ClientsEnd::Stopped,
    }
}

impl ClientContext {
    /// Warns that a test client has failed, unless the last warning had the same reason: it may repeat with each
    /// restart.
    fn warn_of_new_failure(
        &self,
        node: &Node,
        result: Result<(), AgentError>,
        last_reported: &mut Option<String>,
    ) {
        // The agent reports a client's failure as `Refused`. The loss of the agent itself is reported elsewhere.
        let Err(AgentError::Refused { reason, .. }) = result else {
            return;
        };
        if last_reported.as_ref() == Some(&reason) {
            return;
        }

        self.events.warn(format!(
            "a client on {} has failed and is started again: {reason}",
            node.name
        ));
        *last_reported = Some(reason);
    }

    /// Runs this node's test clients until `stop` fires, one of them ends, or the node needs other clients. Which
    /// clients it needs depends on etcd's voters, because only their nodes run any.
    async fn run_until_change(
        &self,
        agent: Arc<Agent>,
        node: &Node,
        voter_updates: &mut watch::Receiver<Voters>,
        stop: &CancellationToken,
    ) -> ClientsEnd {
        let is_api_node = self.settings.api_node.as_ref() == Some(&node.name);
        let select = |voters: &Voters| {
            if is_api_node && !voters.is_empty() {
                ClientSet::Api
            } else {
                ClientSet::for_node(voters, &node.name)
            }
        };
        let client_set = select(&voter_updates.borrow_and_update());

        tokio::select! {
            () = stop.cancelled() => ClientsEnd::Stopped,
            end = wait_for_other_client_set(voter_updates, select, client_set) => end,
            result = self.run_clients(&agent, node, client_set) => ClientsEnd::OneEnded(result),
        }
    }

    /// Lets the agent in a node run joinder's test clients until the first of them ends, and returns its result.
    /// Without clients, this never returns.
    ///
    /// `client_set` says which: a writer and a reader of the node's etcd member, and perhaps also a pair for the API
    /// server.
    async fn run_clients(
        &self,
        agent: &Agent,
        node: &Node,
        client_set: ClientSet,
    ) -> Result<(), AgentError> {
        if client_set == ClientSet::NoClients {
            return std::future::pending().await;
        }

        let mut specs = Vec::new();
        if client_set != ClientSet::Api {
            specs.extend([self.etcd_writer_spec(node), self.etcd_reader_spec(node)]);
        }
        let has_api_server = node.role == Role::ControlPlane;
        if client_set != ClientSet::Etcd && has_api_server {
            specs.extend(self.api_client_specs());
        }

        let clients = specs
            .into_iter()
            .map(|spec| Box::pin(self.run_client(agent, spec)));
        let (first_result, _index, _still_running) = select_all(clients).await;
        first_result
    }

    /// Describes the test client that writes to the node's own etcd member. The node's index keeps its writes apart from those of others.
    fn etcd_writer_spec(&self, node: &Node) -> LoadSpec {
        let writer = LoadClient::Writer {
            etcd: LoadSettings::etcd_access(node),
            prefix: LoadSettings::key_prefix(&self.settings.run_id),
            index: u64::from(node.index),
            value_size: self.settings.value_size,
        };

        let client_name = format!("writer {}", node.name);
        let rate = self.settings.writes_per_second;
        self.client_spec(client_name, &node.name, rate, writer)
    }

    /// Describes the test client that reads the keys of all writers from the node's own etcd member.
    fn etcd_reader_spec(&self, node: &Node) -> LoadSpec {
        let reader = LoadClient::Reader {
            etcd: LoadSettings::etcd_access(node),
            prefix: LoadSettings::key_prefix(&self.settings.run_id),
        };

        let client_name = format!("reader {}", node.name);
        let rate = self.settings.reads_per_second;
        self.client_spec(client_name, &node.name, rate, reader)
    }

    /// Describes the two clients that call the API server: one writes a `ConfigMap`, and one reads it. Both run at the rate of readers.
    fn api_client_specs(&self) -> [LoadSpec; 2] {
        let config_map = format!("joinder-{}", self.settings.run_id);
        let rate = self.settings.reads_per_second;

        let writer = LoadClient::ApiWriter {
            config_map: config_map.clone(),
        };
        let reader = LoadClient::ApiReader { config_map };
        [
            self.client_spec("api-writer".into(), ANY_NODE, rate, writer),
            self.client_spec("api-reader".into(), ANY_NODE, rate, reader),
        ]
    }

    /// Builds the instructions with which joinder's agent in a node runs one test client.
    ///
    /// A client numbers its writes, so that each value is unique. If a client of this name has run before, the new one continues with the
    /// next number.
    fn client_spec(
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

    /// Lets the agent run the test client that `client` describes until it ends, and publishes each of its reads and
    /// writes.
    async fn run_client(&self, agent: &Agent, client: LoadSpec) -> Result<(), AgentError> {
        let mut replies = agent.call(Call::Load { load: client });
        loop {
            match replies.next().await? {
                CallResult::ClientCall { call } => {
                    self.events.publish(Event::ClientCallFinished { call });
                }
                reply if reply.is_last() => return Ok(()),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_voter_runs_the_clients_of_the_api_server() {
        let voters: Voters = ["cp-1", "cp-2"].map(str::to_owned).into();

        let client_sets = ["cp-1", "cp-2", "cp-3"].map(|node| ClientSet::for_node(&voters, node));

        assert_eq!(
            client_sets,
            [ClientSet::EtcdAndApi, ClientSet::Etcd, ClientSet::NoClients]
        );
    }
}
