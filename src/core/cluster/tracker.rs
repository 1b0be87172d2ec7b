//! Follows a cluster that changes: finds its nodes by labels, and keeps connections to those that run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;
use tokio::task::JoinSet;

use super::inventory::{ExistingCluster, InventoryError, attach_node, node_index, node_role};
use super::node::{ClockMismatch, Node, NodeError};
use joinder_containers::engine::{Container, ContainerEngine};
use joinder_model::event::Role;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The nodes of a cluster as of the last update, and the connections to them.
pub struct ClusterTracker {
    engine: Arc<dyn ContainerEngine>,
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

    pub fn is_running(&self) -> bool {
        self.state == "running"
    }

    /// Returns whether the node runs, but no attempt to connect to it has ended yet, with success or with an error.
    fn awaits_first_attempt(&self) -> bool {
        self.is_running() && self.node.is_none() && self.connect_error.is_none()
    }

    fn can_start_attempt(&self) -> bool {
        self.is_running() && !self.is_connecting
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

impl ConnectError {
    fn into_clock_mismatch(self) -> Option<ClockMismatch> {
        match self {
            Self::Failed(InventoryError::Node(NodeError::Clock(mismatch))) => Some(mismatch),
            _ => None,
        }
    }
}

impl ClusterTracker {
    /// Starts without nodes.
    pub fn new(engine: Arc<dyn ContainerEngine>) -> Self {
        Self {
            engine,
            nodes: BTreeMap::new(),
            attempts: JoinSet::new(),
            clock_mismatch: None,
        }
    }

    /// Updates the tracked nodes from the current list of the cluster's containers, and starts a background attempt to
    /// connect to each running node that has no working connection. `is_connection_lost` says whether the connection to
    /// the node of this name has ended.
    ///
    /// Returns the names of the nodes whose containers no longer exist.
    pub fn update(
        &mut self,
        cluster: &ExistingCluster,
        is_connection_lost: impl Fn(&str) -> bool,
    ) -> Vec<String> {
        let removed = self.forget_removed_nodes(&cluster.nodes);

        for container in &cluster.nodes {
            let tracked = self.tracked_node_mut(container);
            tracked.state.clone_from(&container.state);

            let was_never_connected = tracked.node.is_none();
            let needs_connection = was_never_connected || is_connection_lost(&container.name);
            if needs_connection && tracked.can_start_attempt() {
                self.start_attempt(container);
            }
        }
        removed
    }

    /// The node in this container, which is added if it is new.
    fn tracked_node_mut(&mut self, container: &Container) -> &mut TrackedNode {
        self.nodes
            .entry(container.name.clone())
            .or_insert_with(|| TrackedNode::new(node_role(container), node_index(container)))
    }

    /// Starts to connect to the node in this container, in the background.
    fn start_attempt(&mut self, container: &Container) {
        let tracked = self.tracked_node_mut(container);
        tracked.is_connecting = true;
        let known_node = tracked.node.clone();

        let attempt = attempt_connection(self.engine.clone(), container.clone(), known_node);
        self.attempts.spawn(attempt);
    }

    /// Stops tracking the nodes that are not among these containers, and returns their names.
    fn forget_removed_nodes(&mut self, containers: &[Container]) -> Vec<String> {
        let existing: BTreeSet<&String> =
            containers.iter().map(|container| &container.name).collect();
        let removed: Vec<String> = self
            .nodes
            .keys()
            .filter(|name| !existing.contains(name))
            .cloned()
            .collect();

        for name in &removed {
            self.nodes.remove(name);
        }
        removed
    }

    /// Waits until one of the background attempts to connect to a node has ended, and records its result. Returns the node if it is
    /// connected for the first time, and otherwise `None`.
    ///
    /// Never returns while no attempt is running, so that it can be a branch of `select!`.
    pub async fn finish_next_attempt(&mut self) -> Option<Arc<Node>> {
        match self.attempts.join_next().await {
            Some(Ok(attempt)) => self.record_attempt(attempt),
            _ => std::future::pending().await,
        }
    }

    /// Records how an attempt to connect to a node has ended. Returns the node only if this is its first connection.
    fn record_attempt(&mut self, attempt: FinishedAttempt) -> Option<Arc<Node>> {
        // the node may have been removed during the attempt
        let tracked = self.nodes.get_mut(&attempt.node_name)?;
        tracked.is_connecting = false;
        tracked.connect_error = None;

        match attempt.result {
            Ok(Connection::First(node)) => {
                let node = Arc::new(node);
                tracked.node = Some(node.clone());
                Some(node)
            }
            Ok(Connection::Renewed) => None,
            Err(error) => {
                tracked.connect_error = Some(error.to_string());
                // if the node's clock differs from the host's, no later attempt can succeed, so the caller must learn of it
                if let Some(mismatch) = error.into_clock_mismatch() {
                    self.clock_mismatch = Some(mismatch);
                }
                None
            }
        }
    }

    /// Returns whether at least one attempt to connect has ended for each running node, successfully or not.
    pub fn has_tried_all_nodes(&self) -> bool {
        !self.nodes.values().any(TrackedNode::awaits_first_attempt)
    }

    /// Returns the error if a node was found to have another clock than this process. No later attempt to connect can fix that.
    pub fn clock_mismatch(&self) -> Option<&ClockMismatch> {
        self.clock_mismatch.as_ref()
    }

    /// The nodes by name.
    pub fn nodes(&self) -> &BTreeMap<String, TrackedNode> {
        &self.nodes
    }
}

/// Connects to the agent in a container. If the node was connected before, `known_node` gets the new connection.
async fn attempt_connection(
    engine: Arc<dyn ContainerEngine>,
    container: Container,
    known_node: Option<Arc<Node>>,
) -> FinishedAttempt {
    let result = match known_node {
        Some(node) => reconnect(&node).await,
        None => connect(&engine, &container).await,
    };
    FinishedAttempt {
        node_name: container.name,
        result,
    }
}

async fn connect(
    engine: &Arc<dyn ContainerEngine>,
    container: &Container,
) -> Result<Connection, ConnectError> {
    match attach_node(engine, container, CONNECT_TIMEOUT).await? {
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
