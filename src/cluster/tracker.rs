//! Follows a cluster that changes: finds its nodes by labels, and keeps connections to those that run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;
use tokio::task::JoinSet;

use super::inventory::{ExistingCluster, InventoryError, attach_node, node_index, node_role};
use super::node::{ClockMismatch, Node, NodeError, Role};
use crate::engine::{Container, ContainerEngine};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The nodes of a cluster as of the last update, and the connections to them.
pub struct ClusterTracker {
    runtime: Arc<dyn ContainerEngine>,
    nodes: BTreeMap<String, TrackedNode>,
    attempts: JoinSet<FinishedAttempt>,
    clock_mismatch: Option<ClockMismatch>,
}

pub struct TrackedNode {
    pub role: Role,
    pub index: u8,
    /// Its container's state.
    pub state: String,
    /// The connection to it, after the first successful attempt.
    pub node: Option<Arc<Node>>,
    /// Why the last attempt to connect failed.
    pub connect_error: Option<String>,
    is_connecting: bool,
}

impl TrackedNode {
    /// A node whose state is not known yet.
    pub fn new(role: Role, index: u8) -> Self {
        Self {
            role,
            index,
            state: String::new(),
            node: None,
            connect_error: None,
            is_connecting: false,
        }
    }

    fn awaits_first_attempt(&self) -> bool {
        self.state == "running" && self.node.is_none() && self.connect_error.is_none()
    }
}

struct FinishedAttempt {
    node_name: String,
    result: Result<Connection, ConnectError>,
}

enum Connection {
    First(Node),
    /// The known node has a new agent.
    Renewed,
}

#[derive(Debug, Error)]
enum ConnectError {
    #[error("it has no address")]
    NoAddress,
    #[error(transparent)]
    Failed(#[from] InventoryError),
}

impl ClusterTracker {
    /// Starts without nodes.
    pub fn new(runtime: Arc<dyn ContainerEngine>) -> Self {
        Self {
            runtime,
            nodes: BTreeMap::new(),
            attempts: JoinSet::new(),
            clock_mismatch: None,
        }
    }

    /// Updates the nodes from the containers' labels, and begins to connect to running nodes without a connection. `is_lost`: has the
    /// connection to this node ended? Returns the nodes whose containers are gone.
    pub fn update(
        &mut self,
        cluster: &ExistingCluster,
        is_lost: impl Fn(&str) -> bool,
    ) -> Vec<String> {
        let removed = self.forget_removed_nodes(&cluster.nodes);

        for container in &cluster.nodes {
            let tracked = self
                .nodes
                .entry(container.name.clone())
                .or_insert_with(|| TrackedNode::new(node_role(container), node_index(container)));
            tracked.state.clone_from(&container.state);

            let needs_connection = tracked.node.is_none() || is_lost(&container.name);
            if container.state == "running" && needs_connection && !tracked.is_connecting {
                tracked.is_connecting = true;
                self.attempts.spawn(attempt_connection(
                    self.runtime.clone(),
                    container.clone(),
                    tracked.node.clone(),
                ));
            }
        }
        removed
    }

    fn forget_removed_nodes(&mut self, containers: &[Container]) -> Vec<String> {
        let mut removed = Vec::new();
        self.nodes.retain(|name, _| {
            let exists = containers.iter().any(|container| container.name == *name);
            if !exists {
                removed.push(name.clone());
            }
            exists
        });
        removed
    }

    /// Waits for the next attempt to end; returns the node if this was its first connection.
    pub async fn finish_next_attempt(&mut self) -> Option<Arc<Node>> {
        let Some(Ok(attempt)) = self.attempts.join_next().await else {
            return std::future::pending().await;
        };

        let tracked = self.nodes.get_mut(&attempt.node_name)?;
        tracked.is_connecting = false;
        tracked.connect_error = attempt.result.as_ref().err().map(ToString::to_string);

        match attempt.result {
            Ok(Connection::First(node)) => {
                tracked.node = Some(Arc::new(node));
                tracked.node.clone()
            }
            Err(ConnectError::Failed(InventoryError::Node(NodeError::Clock(mismatch)))) => {
                self.clock_mismatch = Some(mismatch);
                None
            }
            Ok(Connection::Renewed) | Err(_) => None,
        }
    }

    /// Has each running node been reached, or at least tried?
    pub fn has_tried_all_nodes(&self) -> bool {
        !self.nodes.values().any(TrackedNode::awaits_first_attempt)
    }

    /// The error of a node with another clock, which no later attempt can change.
    pub fn clock_mismatch(&self) -> Option<&ClockMismatch> {
        self.clock_mismatch.as_ref()
    }

    /// The nodes by name.
    pub fn nodes(&self) -> &BTreeMap<String, TrackedNode> {
        &self.nodes
    }
}

/// Connects to a node, again if it is `known`.
async fn attempt_connection(
    runtime: Arc<dyn ContainerEngine>,
    container: Container,
    known: Option<Arc<Node>>,
) -> FinishedAttempt {
    let result = match known {
        Some(node) => reconnect(&node).await,
        None => connect(&runtime, &container).await,
    };
    FinishedAttempt {
        node_name: container.name,
        result,
    }
}

async fn connect(
    runtime: &Arc<dyn ContainerEngine>,
    container: &Container,
) -> Result<Connection, ConnectError> {
    match attach_node(runtime, container, CONNECT_TIMEOUT).await? {
        Some(node) => Ok(Connection::First(node)),
        None => Err(ConnectError::NoAddress),
    }
}

async fn reconnect(node: &Node) -> Result<Connection, ConnectError> {
    node.reconnect(CONNECT_TIMEOUT)
        .await
        .map_err(InventoryError::from)?;
    Ok(Connection::Renewed)
}
