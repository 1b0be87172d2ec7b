//! joinder's own clients of etcd: they run in each node whose member is a voter, and stop when it no longer is.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::agent_restart::wait_for_new_agent;
use crate::agent_client::{Agent, AgentError};
use crate::node::{Node, Role, path};
use joinder_agent::{Call, CallResult, EtcdAccess, LoadClient, LoadSpec};
use joinder_model::event::{ClientCall, Event, Operation};
use joinder_model::state::Bus;
use joinder_model::workflow::Load;
use joinder_system::lock;

/// Pause after a client ended unexpectedly.
pub(super) const RESTART_DELAY: Duration = Duration::from_secs(1);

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
            first_node_of_external_etcd: None,
        }
    }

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
    /// By node: the reason in the last warning about one of its clients.
    pub(super) reported_failures: Arc<Mutex<BTreeMap<String, String>>>,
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

    loop {
        let agent = agent_updates.borrow_and_update().clone();
        let end = context
            .run_until_change(agent, &node, &mut voter_updates, &stop)
            .await;

        match end {
            ClientsEnd::Stopped => return,
            ClientsEnd::RoleChanged => {}
            ClientsEnd::OneEnded(result) => {
                context.warn_of_new_failure(&node, result);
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
    /// The node's member has become a voter, or is no longer one.
    RoleChanged,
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

impl ClientContext {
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

    /// Runs this node's test clients until `stop` fires, one of them ends, or the role of its member changes. Only the nodes of
    /// voters run any.
    async fn run_until_change(
        &self,
        agent: Arc<Agent>,
        node: &Node,
        voter_updates: &mut watch::Receiver<Voters>,
        stop: &CancellationToken,
    ) -> ClientsEnd {
        let is_voter = voter_updates.borrow_and_update().contains(&node.name);
        let role_change = voter_updates.wait_for(|voters| voters.contains(&node.name) != is_voter);

        tokio::select! {
            () = stop.cancelled() => ClientsEnd::Stopped,
            change = role_change => match change {
                Ok(_) => ClientsEnd::RoleChanged,
                Err(_sender_dropped) => ClientsEnd::Stopped,
            },
            result = self.run_member_clients(&agent, node), if is_voter => ClientsEnd::OneEnded(result),
        }
    }

    /// Runs a writer and a reader of the node's member until one of them ends, and returns its result.
    async fn run_member_clients(&self, agent: &Agent, node: &Node) -> Result<(), AgentError> {
        tokio::select! {
            result = self.run_client(agent, self.etcd_writer_spec(node), |_| true) => result,
            result = self.run_client(agent, self.etcd_reader_spec(node), |_| true) => result,
        }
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

    /// Lets the agent run the test client that `client` describes until it ends, and publishes each of its reads and
    /// writes that `is_reported` accepts.
    pub(super) async fn run_client(
        &self,
        agent: &Agent,
        client: LoadSpec,
        is_reported: impl Fn(&ClientCall) -> bool,
    ) -> Result<(), AgentError> {
        let mut replies = agent.call(Call::Load { load: client });
        loop {
            match replies.next().await? {
                CallResult::ClientCall { call } if is_reported(&call) => {
                    self.events.publish(Event::ClientCallFinished { call });
                }
                reply if reply.is_last() => return Ok(()),
                _ => {}
            }
        }
    }
}
