//! Decides when a node may serve: its API server answers `/readyz`, and its Node object is Ready.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use thiserror::Error;

use super::load_balancer::Backends;
use super::node::{Node, NodeError, path};
use super::node_objects::NodeObject;
use super::running::Cluster;
use crate::agent::{AgentError, Call, CallResult};
use crate::sys::wait::{Attempt, WaitOptions, wait};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Why an API server does not count as ready.
#[derive(Debug, Error)]
enum ReadyzError {
    #[error("{status} {}", .body.lines().last().unwrap_or_default())]
    Status { status: u16, body: String },
    #[error("{0:?}")]
    UnexpectedReply(Box<CallResult>),
    #[error(transparent)]
    Agent(#[from] AgentError),
}

impl Cluster {
    /// Waits until the node's API server is ready, then adds the node to the load balancer's backends.
    pub async fn add_backend_when_ready(
        &self,
        node: &Node,
        patience: &WaitOptions,
    ) -> Result<(), NodeError> {
        wait(format!("API server of {}", node.name), patience, || {
            poll_readyz(node)
        })
        .await?;

        if let Some(load_balancer) = &self.load_balancer {
            load_balancer
                .update_backends(|backends| {
                    backends.insert(node.name.clone(), node.address);
                })
                .await?;
        }
        Ok(())
    }

    /// Removes the node from the load balancer's backends.
    pub async fn remove_backend(&self, node: &Node) -> Result<(), NodeError> {
        if let Some(load_balancer) = &self.load_balancer {
            load_balancer
                .update_backends(|backends| {
                    backends.remove(&node.name);
                })
                .await?;
        }
        Ok(())
    }

    /// Checks that the node's API server is ready.
    ///
    /// # Errors
    /// What it answered instead.
    pub async fn check_api_server(&self, node: &Node) -> Result<(), String> {
        check_readyz(node).await.map_err(|error| error.to_string())
    }

    /// Names of the nodes that are Ready and of those that are not, from the first API server that answers. A Node object that belongs to
    /// a container is listed with the name of the container.
    pub async fn node_readiness(&self) -> Result<(Vec<String>, Vec<String>), String> {
        let objects = self.list_node_objects().await?;

        let mut ready = Vec::new();
        let mut not_ready = Vec::new();
        for object in &objects {
            let name = match self.find_node_of_object(object, &objects) {
                Some(node) => node.name.clone(),
                None => object.name.clone(),
            };
            if object.is_ready {
                ready.push(name);
            } else {
                not_ready.push(name);
            }
        }
        Ok((ready, not_ready))
    }

    fn find_node_of_object(
        &self,
        object: &NodeObject,
        objects: &[NodeObject],
    ) -> Option<&Arc<Node>> {
        self.nodes.iter().find(|node| {
            NodeObject::find_for_container(objects, &node.name, node.address)
                .is_some_and(|found| found.name == object.name)
        })
    }

    /// The name of a node in Kubernetes, which is also in the names of its static pods. Without a Node object, the container's name.
    pub async fn node_object_name(&self, node: &Node) -> Result<String, String> {
        let objects = self.list_node_objects().await?;

        match NodeObject::find_for_container(&objects, &node.name, node.address) {
            Some(object) => Ok(object.name.clone()),
            None => Ok(node.name.clone()),
        }
    }

    async fn list_node_objects(&self) -> Result<Vec<NodeObject>, String> {
        let list = self.get_json("/api/v1/nodes").await?;
        NodeObject::parse_list(&list).ok_or_else(|| "no list of nodes".to_owned())
    }

    /// [`Cluster::ask_api`], parsed.
    pub(super) async fn get_json(&self, path: &str) -> Result<Value, String> {
        let body = self.get_from_api(path).await?;
        serde_json::from_str(&body).map_err(|error| error.to_string())
    }

    /// The first answer of an API server with status 200.
    ///
    /// # Errors
    /// What each API server answered instead.
    pub async fn get_from_api(&self, path: &str) -> Result<String, String> {
        let mut errors = Vec::new();
        for node in self.control_planes() {
            let error = match get_from_node(node, path).await {
                Ok(CallResult::HttpResponse { status: 200, body }) => return Ok(body),
                Ok(CallResult::HttpResponse { status, .. }) => format!(
                    "the API server of {} answered {path} with {status}",
                    node.name
                ),
                Ok(other) => format!("{other:?}"),
                Err(error) => error.to_string(),
            };
            errors.push(error);
        }
        Err(errors.join("; "))
    }

    /// The first control plane whose API server is ready.
    ///
    /// # Errors
    /// What each API server answered instead.
    pub async fn first_ready_control_plane(&self) -> Result<&Arc<Node>, String> {
        let mut errors = Vec::new();
        for node in self.control_planes() {
            match self.check_api_server(node).await {
                Ok(()) => return Ok(node),
                Err(error) => errors.push(error),
            }
        }
        Err(errors.join("; "))
    }

    /// The control planes that have an API server, ready or not.
    pub async fn nodes_with_api_server(&self) -> Result<Vec<Arc<Node>>, NodeError> {
        let mut nodes = Vec::new();
        for node in self.control_planes() {
            if node
                .read_file_if_exists(path::API_SERVER_MANIFEST)
                .await?
                .is_some()
            {
                nodes.push(node.clone());
            }
        }
        Ok(nodes)
    }

    /// Sets the load balancer's backends to the control planes that have an API server, ready or not; returns their names.
    /// `None` if there is no load balancer.
    pub async fn sync_backends(&self) -> Result<Option<Vec<String>>, NodeError> {
        let Some(load_balancer) = &self.load_balancer else {
            return Ok(None);
        };

        let nodes = self.nodes_with_api_server().await?;
        let backends: Backends = nodes
            .iter()
            .map(|node| (node.name.clone(), node.address))
            .collect();
        load_balancer
            .update_backends(|current| current.clone_from(&backends))
            .await?;
        Ok(Some(backends.into_keys().collect()))
    }
}

async fn poll_readyz(node: &Node) -> Attempt<()> {
    match check_readyz(node).await {
        Ok(()) => Attempt::Done(()),
        Err(error @ ReadyzError::Agent(AgentError::Lost { .. })) => {
            Attempt::Never(error.to_string())
        }
        Err(error) => Attempt::NotYet(error.to_string()),
    }
}

async fn check_readyz(node: &Node) -> Result<(), ReadyzError> {
    match get_from_node(node, "/readyz").await? {
        CallResult::HttpResponse { status: 200, .. } => Ok(()),
        CallResult::HttpResponse { status, body } => Err(ReadyzError::Status { status, body }),
        other => Err(ReadyzError::UnexpectedReply(Box::new(other))),
    }
}

/// Sends a GET request to the API server on this node.
async fn get_from_node(node: &Node, path: &str) -> Result<CallResult, AgentError> {
    let call = Call::ApiGet {
        server: format!("https://{}:{}", node.address, path::API_PORT),
        path: path.to_owned(),
    };
    node.agent().request(call, REQUEST_TIMEOUT).await
}
