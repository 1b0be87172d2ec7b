//! joinder's own clients: they run in each node whose member is a voter, and stop when it no longer is.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::agent::{Agent, AgentError, Call, CallResult, Client, EtcdAccess, Load};
use crate::cluster::node::{Node, Role, path};
use crate::event::Event;
use crate::state::Bus;

/// Pause after a client ended unexpectedly.
const AGAIN: Duration = Duration::from_secs(1);

/// Rate and size of the calls of all clients in a run.
#[derive(Clone, Debug)]
pub struct Pace {
    /// Calls per second of a client that writes to etcd.
    pub writes: u32,
    /// Calls per second of each other client.
    pub reads: u32,
    /// Bytes of a value.
    pub value_size: usize,
    /// The run's id.
    pub run: String,
}

impl Pace {
    /// The prefix of all keys of the run.
    pub fn prefix(run: &str) -> String {
        format!("joinder/{run}/")
    }

    /// How a client authenticates to the node's own member.
    pub fn access(node: &Node) -> EtcdAccess {
        // joinder has made the certificates of etcd alone itself
        if node.role == Role::Etcd {
            return node.etcd();
        }
        EtcdAccess {
            address: path::ETCD.into(),
            ca: path::ETCD_CA.into(),
            cert: None,
            key: path::ETCD_CA_KEY.into(),
        }
    }
}

/// What the clients share.
#[derive(Clone)]
pub(super) struct Shared {
    pub(super) pace: Pace,
    pub(super) events: Bus,
    /// The nodes whose members were last seen as voters.
    pub(super) voters: watch::Receiver<BTreeSet<String>>,
}

/// Publishes the set of voters each time it changes.
pub(super) async fn count_voters(
    events: Bus,
    voters: watch::Sender<BTreeSet<String>>,
    stop: CancellationToken,
) {
    let mut entry = events.subscribe();
    loop {
        let now = events.state(|state| state.cluster.voting());
        voters.send_if_modified(|before| {
            let changed = *before != now;
            *before = now;
            changed
        });
        loop {
            let heard = tokio::select! {
                () = stop.cancelled() => return,
                heard = entry.recv() => heard,
            };
            match heard.map(|entry| entry.event) {
                Some(Event::Member { .. }) => break,
                Some(_) => {}
                None => return,
            }
        }
    }
}

/// Which clients run in a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    /// None: its member is not a voter.
    None,
    /// A writer and a reader of its member.
    Voter,
    /// The same, and the only writer and reader that use the API server.
    First,
}

fn part(voters: &BTreeSet<String>, node: &str) -> Part {
    match voters.iter().position(|voter| voter == node) {
        Some(0) => Part::First,
        Some(_) => Part::Voter,
        None => Part::None,
    }
}

/// Runs the clients of one node while its member is a voter. If the agent is lost with its container, uses the next agent.
pub(super) async fn drive(node: Arc<Node>, shared: Shared, stop: CancellationToken) {
    let mut voters = shared.voters.clone();
    let mut agents = node.agents();
    let mut last_refusal = None;
    loop {
        let part = part(&voters.borrow_and_update(), &node.name);
        let agent = agents.borrow_and_update().clone();
        let work = async {
            match part {
                Part::None => std::future::pending().await,
                Part::Voter | Part::First => calls(&agent, &node, &shared, part).await,
            }
        };
        // if the agent is lost, continue with the next one
        let lost = tokio::select! {
            () = stop.cancelled() => return,
            changed = changed(&mut voters, &node.name, part) => if changed { false } else { return },
            ended = work => {
                // The observer reports a lost agent. A refusal may come again with each attempt, and is reported once.
                if let Err(AgentError::Refused { why, .. }) = ended
                    && last_refusal.as_ref() != Some(&why)
                {
                    shared.events.warn(format!("a client on {} has failed and is started again: {why}", node.name));
                    last_refusal = Some(why);
                }
                true
            }
        };
        drop(agent);
        if lost {
            tokio::select! {
                () = stop.cancelled() => return,
                changed = agents.changed() => if changed.is_err() { return },
                () = sleep(AGAIN) => {}
            }
        }
    }
}

/// Waits until the node needs other clients; `false` if the voters are no longer counted.
async fn changed(voters: &mut watch::Receiver<BTreeSet<String>>, node: &str, before: Part) -> bool {
    voters
        .wait_for(|voters| part(voters, node) != before)
        .await
        .is_ok()
}

/// Runs the clients of one node until one of them ends.
async fn calls(agent: &Agent, node: &Node, shared: &Shared, part: Part) -> Result<(), AgentError> {
    let pace = &shared.pace;
    let (etcd, prefix) = (Pace::access(node), Pace::prefix(&pace.run));
    let load = |name: String, node: &str, rate: u32, client: Client| {
        let from = shared
            .events
            .state(|state| state.cluster.history.next(&name));
        Load {
            name,
            node: node.to_owned(),
            every: Duration::from_secs(1) / rate.max(1),
            from,
            client,
        }
    };
    let index = u64::from(node.index);
    let writer = Client::Writer {
        etcd: etcd.clone(),
        prefix: prefix.clone(),
        index,
        value_size: pace.value_size,
    };
    let mut all = vec![
        load(
            format!("writer {}", node.name),
            &node.name,
            pace.writes,
            writer,
        ),
        load(
            format!("reader {}", node.name),
            &node.name,
            pace.reads,
            Client::Reader { etcd, prefix },
        ),
    ];
    if part == Part::First && node.role == Role::ControlPlane {
        let config_map = format!("joinder-{}", pace.run);
        let writer = Client::ApiWriter {
            config_map: config_map.clone(),
        };
        all.push(load("api-writer".into(), "", pace.reads, writer));
        all.push(load(
            "api-reader".into(),
            "",
            pace.reads,
            Client::ApiReader { config_map },
        ));
    }
    let each = all
        .into_iter()
        .map(|load| Box::pin(follow(agent, load, shared)));
    futures_util::future::select_all(each).await.0
}

/// Publishes the calls of one client until it ends. Returns the agent's error if that has ended it.
async fn follow(agent: &Agent, load: Load, shared: &Shared) -> Result<(), AgentError> {
    let mut replies = agent.call(Call::Load { load });
    loop {
        match replies.next().await? {
            CallResult::Called { call } => drop(shared.events.publish(Event::Called { call })),
            reply if reply.is_last() => return Ok(()),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pair_through_the_api_server_runs_once() {
        let voters: BTreeSet<String> = ["cp-1", "cp-2"].map(str::to_owned).into();
        let parts = ["cp-1", "cp-2", "cp-3"].map(|node| part(&voters, node));
        assert_eq!(parts, [Part::First, Part::Voter, Part::None]);
    }
}
