//! Follows a cluster that changes: finds its nodes by labels, and keeps connections to those that run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;
use tokio::task::JoinSet;

use super::inventory::{Found, InventoryError, index, node_of, role_of};
use crate::cluster::node::{ClockMismatch, Node, NodeError, Role};
use crate::engine::{Container, Runtime};

/// Timeout of one attempt to reach a node.
const REACH: Duration = Duration::from_secs(3);

/// The nodes of a cluster, as last seen.
pub struct Following {
    runtime: Arc<dyn Runtime>,
    nodes: BTreeMap<String, Followed>,
    tries: JoinSet<Tried>,
    clock_mismatch: Option<ClockMismatch>,
}

/// One node.
pub struct Followed {
    /// Its role.
    pub role: Role,
    /// Its index in the cluster.
    pub index: u8,
    /// Its container's state.
    pub state: String,
    /// The connection to it, after the first successful attempt.
    pub node: Option<Arc<Node>>,
    /// Why the last attempt to reach it failed.
    pub why: Option<String>,
    /// Is an attempt running?
    trying: bool,
}

impl Followed {
    /// A node that has not been looked at.
    pub fn new(role: Role, index: u8) -> Self {
        Self {
            role,
            index,
            state: String::new(),
            node: None,
            why: None,
            trying: false,
        }
    }
}

struct Tried {
    name: String,
    reached: Result<Option<Node>, ConnectError>,
}

#[derive(Debug, Error)]
enum ConnectError {
    #[error("it has no address")]
    NoAddress,
    #[error(transparent)]
    Failed(#[from] InventoryError),
}

impl Following {
    /// Starts without nodes.
    pub fn new(runtime: Arc<dyn Runtime>) -> Self {
        Self {
            runtime,
            nodes: BTreeMap::new(),
            tries: JoinSet::new(),
            clock_mismatch: None,
        }
    }

    /// Updates the nodes from the containers' labels, and tries to reach running nodes without a connection. `is_lost`: has the
    /// connection to this node ended? Returns the nodes that no longer exist.
    pub fn look(&mut self, found: &Found, is_lost: impl Fn(&str) -> bool) -> Vec<String> {
        let gone: Vec<String> = self
            .nodes
            .keys()
            .filter(|name| !found.nodes.iter().any(|c| c.name == **name))
            .cloned()
            .collect();
        for name in &gone {
            self.nodes.remove(name);
        }
        for container in &found.nodes {
            let followed = self.nodes.entry(container.name.clone());
            let followed =
                followed.or_insert_with(|| Followed::new(role_of(container), index(container)));
            followed.state.clone_from(&container.state);
            let due = followed.node.is_none() || is_lost(&container.name);
            if container.state == "running" && due && !followed.trying {
                followed.trying = true;
                self.tries.spawn(reach(
                    self.runtime.clone(),
                    container.clone(),
                    followed.node.clone(),
                ));
            }
        }
        gone
    }

    /// Waits for the next attempt to end; returns the node if this was its first connection.
    pub async fn reached(&mut self) -> Option<Arc<Node>> {
        let Some(Ok(Tried { name, reached })) = self.tries.join_next().await else {
            return std::future::pending().await;
        };
        let followed = self.nodes.get_mut(&name)?;
        followed.trying = false;
        match reached {
            Ok(node) => {
                followed.why = None;
                let node = Arc::new(node?);
                followed.node = Some(node.clone());
                Some(node)
            }
            Err(error) => {
                followed.why = Some(error.to_string());
                if let ConnectError::Failed(InventoryError::Node(NodeError::Clock(mismatch))) =
                    error
                {
                    self.clock_mismatch = Some(mismatch);
                }
                None
            }
        }
    }

    /// Has each running node been reached, or at least tried?
    pub fn tried(&self) -> bool {
        self.nodes.values().all(|followed| {
            followed.state != "running" || followed.node.is_some() || followed.why.is_some()
        })
    }

    /// The error of a node with another clock, which no later attempt can change.
    pub fn clock_mismatch(&self) -> Option<&ClockMismatch> {
        self.clock_mismatch.as_ref()
    }

    /// The nodes by name.
    pub fn nodes(&self) -> &BTreeMap<String, Followed> {
        &self.nodes
    }
}

/// Connects to a node, for the first time or again.
async fn reach(runtime: Arc<dyn Runtime>, container: Container, known: Option<Arc<Node>>) -> Tried {
    let reached = match known {
        Some(node) => node
            .renew(REACH)
            .await
            .map(|()| None)
            .map_err(|e| InventoryError::from(e).into()),
        None => match node_of(&runtime, &container, REACH).await {
            Ok(Some(node)) => Ok(Some(node)),
            Ok(None) => Err(ConnectError::NoAddress),
            Err(e) => Err(e.into()),
        },
    };
    Tried {
        name: container.name,
        reached,
    }
}
