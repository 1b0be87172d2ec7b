//! Decides when a node may serve: its API server answers `/readyz`, and its Node object is Ready.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use super::node_objects::NodeObject;
use super::running::Cluster;
use crate::agent::{AgentError, Call, CallResult};
use crate::cluster::node::{Node, NodeError, path};
use crate::sys::wait::{Attempt, Patience, wait};

/// Timeout of one request to an API server.
const ASK: Duration = Duration::from_secs(5);

impl Cluster {
    /// Waits until the node's own API server is ready, then adds the node to the load balancer's backends.
    ///
    /// # Errors
    /// The wait's, or the engine's.
    pub async fn admit(&self, node: &Node, patience: &Patience) -> Result<(), NodeError> {
        wait(format!("API server of {}", node.name), patience, || async {
            match readyz(node).await {
                Ok(None) => Attempt::Done(()),
                Ok(Some(saw)) => Attempt::NotYet(saw),
                Err(e @ AgentError::Lost { .. }) => Attempt::Never(e.to_string()),
                Err(e) => Attempt::NotYet(e.to_string()),
            }
        })
        .await?;
        if let Some(balancer) = &self.load_balancer {
            balancer
                .change(|backends| _ = backends.insert(node.name.clone(), node.address))
                .await?;
        }
        Ok(())
    }

    /// Removes the node from the load balancer's backends.
    ///
    /// # Errors
    /// The engine's.
    pub async fn dismiss(&self, node: &Node) -> Result<(), NodeError> {
        if let Some(balancer) = &self.load_balancer {
            balancer
                .change(|backends| _ = backends.remove(&node.name))
                .await?;
        }
        Ok(())
    }

    /// Is the node's own API server ready?
    ///
    /// # Errors
    /// What it answered instead.
    pub async fn api_server(&self, node: &Node) -> Result<(), String> {
        match readyz(node).await {
            Ok(None) => Ok(()),
            Ok(Some(saw)) => Err(saw),
            Err(e) => Err(e.to_string()),
        }
    }

    /// Names of the nodes that are Ready and of those that are not, from the first API server that answers. A Node object that belongs to
    /// a container is listed with the name of the container.
    ///
    /// # Errors
    /// Why there is no such list.
    pub async fn ready_nodes(&self) -> Result<(Vec<String>, Vec<String>), String> {
        let objects = self.node_objects().await?;
        let container_of = |object: &NodeObject| {
            let owns = |node: &&Arc<Node>| {
                NodeObject::of_container(&objects, &node.name, node.address)
                    .is_some_and(|o| o.name == object.name)
            };
            self.nodes.iter().find(owns)
        };

        let (mut ready, mut waiting) = (Vec::new(), Vec::new());
        for object in &objects {
            let name = container_of(object)
                .map_or(&object.name, |node| &node.name)
                .clone();
            if object.is_ready {
                ready.push(name)
            } else {
                waiting.push(name)
            }
        }
        Ok((ready, waiting))
    }

    /// The name of a node in Kubernetes, which is also in the names of its static pods. Without a Node object, the container's name.
    ///
    /// # Errors
    /// Why there is no list of Node objects.
    pub async fn node_object_name(&self, node: &Node) -> Result<String, String> {
        let objects = self.node_objects().await?;
        Ok(NodeObject::of_container(&objects, &node.name, node.address)
            .map_or(&node.name, |object| &object.name)
            .clone())
    }

    async fn node_objects(&self) -> Result<Vec<NodeObject>, String> {
        let list: Value = serde_json::from_str(&self.ask_api("/api/v1/nodes").await?)
            .map_err(|e| e.to_string())?;
        Ok(NodeObject::parse_list(&list).ok_or("no list of nodes")?)
    }

    /// The first answer of an API server with status 200.
    ///
    /// # Errors
    /// What each API server answered instead.
    pub async fn ask_api(&self, path: &str) -> Result<String, String> {
        let mut said = Vec::new();
        for node in self.control_planes() {
            match node.agent().ask(get(node, path), ASK).await {
                Ok(CallResult::Answer { status: 200, body }) => return Ok(body),
                Ok(CallResult::Answer { status, .. }) => {
                    said.push(format!(
                        "the API server of {} answered {path} with {status}",
                        node.name
                    ));
                }
                Ok(other) => said.push(format!("{other:?}")),
                Err(e) => said.push(e.to_string()),
            }
        }
        Err(said.join("; "))
    }

    /// The first control plane whose API server is ready.
    ///
    /// # Errors
    /// What each API server answered instead.
    pub async fn serving(&self) -> Result<&Arc<Node>, String> {
        let mut said = Vec::new();
        for node in self.control_planes() {
            match self.api_server(node).await {
                Ok(()) => return Ok(node),
                Err(why) => said.push(why),
            }
        }
        Err(said.join("; "))
    }

    /// The control planes that have an API server, ready or not.
    ///
    /// # Errors
    /// The engine's.
    pub async fn with_api_server(&self) -> Result<Vec<Arc<Node>>, NodeError> {
        let mut nodes = Vec::new();
        for node in self.control_planes() {
            if node.read_if_there(path::API_MANIFEST).await?.is_some() {
                nodes.push(node.clone());
            }
        }
        Ok(nodes)
    }

    /// Sets the load balancer's backends to the control planes that have an API server, ready or not; returns their names.
    /// `None` if there is no load balancer.
    ///
    /// # Errors
    /// The engine's.
    pub async fn balance(&self) -> Result<Option<Vec<String>>, NodeError> {
        let Some(balancer) = &self.load_balancer else {
            return Ok(None);
        };
        let backends: BTreeMap<_, _> = self
            .with_api_server()
            .await?
            .iter()
            .map(|node| (node.name.clone(), node.address))
            .collect();
        balancer.change(|all| all.clone_from(&backends)).await?;
        Ok(Some(backends.into_keys().collect()))
    }
}

/// `None` if the node's own API server is ready, otherwise its answer.
async fn readyz(node: &Node) -> Result<Option<String>, AgentError> {
    let said = node.agent().ask(get(node, "/readyz"), ASK).await?;
    let CallResult::Answer { status, body } = said else {
        return Ok(Some(format!("{said:?}")));
    };
    Ok((status != 200).then(|| format!("{status} {}", body.lines().last().unwrap_or_default())))
}

/// Sends a request to the node's own API server.
fn get(node: &Node, path: &str) -> Call {
    Call::Get {
        server: format!("https://{}:{}", node.address, path::API_PORT),
        path: path.to_owned(),
    }
}
