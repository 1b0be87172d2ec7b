//! The clients that only ask their own node: those of etcd while its member is a voter, and those of its API server.

use std::ops::ControlFlow;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::agent_restart::wait_for_new_agent;
use super::client_context::{ClientContext, LoadSettings, RESTART_DELAY, Voters};
use crate::agent_client::{Agent, AgentError};
use crate::node::Node;
use joinder_agent::{Call, LoadClient, LoadSpec};
use joinder_model::event::{Event, Operation, Server};
use joinder_model::state::{Bus, ClusterState};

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

/// Keeps joinder's test clients, which ask the node's own servers, running in one node until `stop` fires.
///
/// Only the nodes of etcd's voters run clients of etcd, so a change of the voters may start or end some. If a client ends by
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
    /// Runs this node's test clients until `stop` fires, one of them ends, or the role of its member changes.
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
            result = self.run_api_server_clients(&agent, node) => ClientsEnd::OneEnded(result),
        }
    }

    /// Runs the clients of the node's member until one of them ends, and returns its result.
    async fn run_member_clients(&self, agent: &Agent, node: &Node) -> Result<(), AgentError> {
        let run = |load| self.publish_reports(agent, Call::Load { load }, |_| true);
        tokio::select! {
            result = run(self.etcd_writer_spec(node)) => result,
            result = run(self.etcd_reader_spec(node)) => result,
            result = self.run_watcher(agent, node, Server::Etcd) => result,
            Err(error) = self.run_failover_watchers(agent, node) => Err(error),
        }
    }

    /// Lists and watches through the node's API server whenever it has one, until one of these clients ends.
    async fn run_api_server_clients(&self, agent: &Agent, node: &Node) -> Result<(), AgentError> {
        let has_api_server = |state: &ClusterState| self.has_api_server(node, state);
        loop {
            self.wait_until(has_api_server).await;
            let lister = Call::ListRegularly {
                node: node.name.clone(),
                config_map: self.settings.config_map(),
            };
            tokio::select! {
                result = self.publish_reports(agent, lister, |_| true) => return result,
                result = self.run_watcher(agent, node, Server::ApiServer) => return result,
                () = self.wait_until(|state| !has_api_server(state)) => {}
            }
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
}
