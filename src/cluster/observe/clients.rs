//! joinder's own clients: they run in each node whose member is a voter, and stop when it no longer is.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::agent::{Agent, AgentError, Call, CallResult, EtcdAccess, LoadClient, LoadSpec};
use crate::cluster::node::{Node, Role, path};
use crate::event::Event;
use crate::state::Bus;

/// Pause after a client ended unexpectedly.
const RESTART_DELAY: Duration = Duration::from_secs(1);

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
}

impl LoadSettings {
    /// The prefix of all keys of the run.
    pub fn key_prefix(run: &str) -> String {
        format!("joinder/{run}/")
    }

    /// How a client authenticates to the node's member.
    pub fn etcd_access(node: &Node) -> EtcdAccess {
        // joinder has made the certificates of etcd alone itself
        if node.role == Role::Etcd {
            return node.etcd_access();
        }
        EtcdAccess {
            address: path::ETCD_ADDRESS.into(),
            ca: path::ETCD_CA.into(),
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

/// Sends the set of voters each time it changes.
pub(super) async fn track_voters(
    events: Bus,
    sender: watch::Sender<Voters>,
    stop: CancellationToken,
) {
    let mut records = events.subscribe();
    send_voters_if_changed(&events, &sender);

    loop {
        let record = tokio::select! {
            () = stop.cancelled() => return,
            record = records.recv() => record,
        };
        let Some(record) = record else { return };

        if matches!(record.event, Event::MemberMilestone { .. }) {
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
    None,
    /// A writer and a reader of its member.
    Etcd,
    /// The same, and the cluster's only writer and reader that use the API server.
    EtcdAndApi,
}

impl ClientSet {
    fn for_node(voters: &Voters, node: &str) -> Self {
        match voters.iter().position(|voter| voter == node) {
            Some(0) => Self::EtcdAndApi,
            Some(_) => Self::Etcd,
            None => Self::None,
        }
    }
}

/// Runs the clients of one node while its member is a voter. If the agent is lost with its container, uses the next agent.
pub(super) async fn supervise_clients(
    node: Arc<Node>,
    context: ClientContext,
    stop: CancellationToken,
) {
    let mut voters = context.voters.clone();
    let mut agents = node.watch_agent();
    let mut last_refusal = None;

    loop {
        let client_set = ClientSet::for_node(&voters.borrow_and_update(), &node.name);
        let agent = agents.borrow_and_update().clone();

        let result = tokio::select! {
            () = stop.cancelled() => return,
            changed = wait_for_other_client_set(&mut voters, &node.name, client_set) => match changed {
                Ok(()) => continue,
                Err(_) => return,
            },
            result = context.run_clients(&agent, &node, client_set) => result,
        };

        // The observer reports a lost agent. A refusal may come again with each attempt, and is reported once.
        if let Err(AgentError::Refused {
            reason: refusal, ..
        }) = result
            && last_refusal.as_ref() != Some(&refusal)
        {
            context.events.warn(format!(
                "a client on {} has failed and is started again: {refusal}",
                node.name
            ));
            last_refusal = Some(refusal);
        }

        drop(agent);
        tokio::select! {
            () = stop.cancelled() => return,
            changed = agents.changed() => if changed.is_err() { return },
            () = sleep(RESTART_DELAY) => {}
        }
    }
}

/// Fails when [`track_voters`] has ended.
async fn wait_for_other_client_set(
    voters: &mut watch::Receiver<Voters>,
    node: &str,
    current: ClientSet,
) -> Result<(), watch::error::RecvError> {
    voters
        .wait_for(|voters| ClientSet::for_node(voters, node) != current)
        .await?;
    Ok(())
}

impl ClientContext {
    /// Runs the clients of one node until one of them ends.
    async fn run_clients(
        &self,
        agent: &Agent,
        node: &Node,
        client_set: ClientSet,
    ) -> Result<(), AgentError> {
        if client_set == ClientSet::None {
            return std::future::pending().await;
        }

        let mut loads = Vec::from(self.etcd_loads(node));
        if client_set == ClientSet::EtcdAndApi && node.role == Role::ControlPlane {
            loads.extend(self.api_loads());
        }

        let clients = loads
            .into_iter()
            .map(|load| Box::pin(self.publish_calls(agent, load)));
        let (first_result, _, _) = select_all(clients).await;
        first_result
    }

    fn etcd_loads(&self, node: &Node) -> [LoadSpec; 2] {
        let name = &node.name;
        let etcd = LoadSettings::etcd_access(node);
        let prefix = LoadSettings::key_prefix(&self.settings.run_id);

        let writer = LoadClient::Writer {
            etcd: etcd.clone(),
            prefix: prefix.clone(),
            index: u64::from(node.index),
            value_size: self.settings.value_size,
        };
        let reader = LoadClient::Reader { etcd, prefix };
        [
            self.load(
                format!("writer {name}"),
                name,
                self.settings.writes_per_second,
                writer,
            ),
            self.load(
                format!("reader {name}"),
                name,
                self.settings.reads_per_second,
                reader,
            ),
        ]
    }

    fn api_loads(&self) -> [LoadSpec; 2] {
        let config_map = format!("joinder-{}", self.settings.run_id);

        let writer = LoadClient::ApiWriter {
            config_map: config_map.clone(),
        };
        let reader = LoadClient::ApiReader { config_map };
        [
            self.load(
                "api-writer".into(),
                "",
                self.settings.reads_per_second,
                writer,
            ),
            self.load(
                "api-reader".into(),
                "",
                self.settings.reads_per_second,
                reader,
            ),
        ]
    }

    /// A client that is started again continues to number its calls where it ended. `node` is empty if it calls no certain node.
    fn load(
        &self,
        name: String,
        node: &str,
        calls_per_second: u32,
        client: LoadClient,
    ) -> LoadSpec {
        let next_call = self
            .events
            .read_state(|state| state.cluster.client_history.next_write_number(&name));

        LoadSpec {
            name,
            node: node.to_owned(),
            interval: Duration::from_secs(1) / calls_per_second.max(1),
            first_number: next_call,
            client,
        }
    }

    /// Publishes the calls of one client until it ends. Returns the agent's error if that has ended it.
    async fn publish_calls(&self, agent: &Agent, load: LoadSpec) -> Result<(), AgentError> {
        let mut replies = agent.call(Call::Load { load });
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
            [ClientSet::EtcdAndApi, ClientSet::Etcd, ClientSet::None]
        );
    }
}
