//! Questions to a cluster's API servers: whether they answer `/readyz`, and which Node objects are Ready.

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use thiserror::Error;

use super::node_objects::NodeObject;
use crate::agent_client::AgentError;
use crate::node::{Node, path};
use crate::running_cluster::Cluster;
use joinder_agent::{Call, CallResult};
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, sample_until};

/// Longer than the agent waits for the response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
const RETRY_TIME: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// Part of the agent's error if the kubeconfig for its requests does not exist.
const ADMIN_CONF_MISSING: &str = "admin.conf: No such file";

/// Why an API server does not count as ready.
#[derive(Debug, Error)]
pub enum ReadyzError {
    #[error("{status} {}", .body.lines().last().unwrap_or_default())]
    Status { status: u16, body: String },
    #[error("{0:?}")]
    UnexpectedReply(Box<CallResult>),
    #[error(transparent)]
    Agent(#[from] AgentError),
}

/// Why one API server did not answer a request with status 200.
#[derive(Debug, Error)]
pub enum ApiRequestError {
    #[error("the API server of {node} answered {path} with {status}")]
    Status {
        node: String,
        path: String,
        status: u16,
        body: String,
    },
    #[error("{0:?}")]
    UnexpectedReply(Box<CallResult>),
    #[error(transparent)]
    Agent(#[from] AgentError),
}

/// Why the API servers of a cluster gave no usable answer.
#[derive(Debug, Error)]
pub enum ApiError {
    /// Has one error for each control plane.
    #[error("{}", join_messages(.0))]
    NoServerAnswers(Vec<ApiRequestError>),
    /// Has one error for each control plane.
    #[error("{}", join_messages(.0))]
    NoServerReady(Vec<ReadyzError>),
    #[error(transparent)]
    NotJson(#[from] serde_json::Error),
    #[error("no list of nodes")]
    NoNodeList,
}

impl ApiError {
    /// Whether the readiness of some control plane could not be checked because it has no `admin.conf`, which kubeadm writes.
    pub fn is_admin_conf_missing(&self) -> bool {
        let Self::NoServerReady(errors) = self else {
            return false;
        };
        errors.iter().any(ReadyzError::is_admin_conf_missing)
    }
}

impl ReadyzError {
    fn is_admin_conf_missing(&self) -> bool {
        match self {
            Self::Agent(AgentError::Refused { reason, .. }) => reason.contains(ADMIN_CONF_MISSING),
            _ => false,
        }
    }
}

fn join_messages(errors: &[impl Display]) -> String {
    let messages: Vec<String> = errors.iter().map(ToString::to_string).collect();
    messages.join("; ")
}

/// The names of all Node objects, by their Ready condition. An object that belongs to a container has the container's name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeReadiness {
    pub ready: Vec<String>,
    pub not_ready: Vec<String>,
}

impl Cluster {
    /// Checks that the node's API server answers `/readyz` with status 200.
    pub async fn check_api_server(&self, node: &Node) -> Result<(), ReadyzError> {
        match send_get(node, "/readyz").await? {
            CallResult::HttpResponse { status: 200, .. } => Ok(()),
            CallResult::HttpResponse { status, body } => Err(ReadyzError::Status { status, body }),
            other => Err(ReadyzError::UnexpectedReply(Box::new(other))),
        }
    }

    /// The first control plane whose API server is ready.
    pub async fn first_ready_control_plane(&self) -> Result<&Arc<Node>, ApiError> {
        let mut errors = Vec::new();
        for node in self.control_planes() {
            match self.check_api_server(node).await {
                Ok(()) => return Ok(node),
                Err(error) => errors.push(error),
            }
        }
        Err(ApiError::NoServerReady(errors))
    }

    /// As [`Cluster::first_ready_control_plane`], with the retries of [`retry_api_query`].
    pub async fn wait_for_ready_control_plane(&self, stop: &Stop) -> Result<&Arc<Node>, ApiError> {
        retry_api_query(stop, async || self.first_ready_control_plane().await).await
    }

    /// Asks an API server which nodes are Ready. A node is listed with the name of its container, even if kubeadm's configuration has
    /// given its Node object another name.
    pub async fn node_readiness(&self) -> Result<NodeReadiness, ApiError> {
        let objects = self.list_node_objects().await?;

        let mut readiness = NodeReadiness::default();
        for object in &objects {
            let name = match self.find_node_of_object(object, &objects) {
                Some(node) => node.name.clone(),
                None => object.name.clone(),
            };
            if object.is_ready {
                readiness.ready.push(name);
            } else {
                readiness.not_ready.push(name);
            }
        }
        Ok(readiness)
    }

    /// Finds the container that a Node object of Kubernetes stands for.
    fn find_node_of_object(
        &self,
        object: &NodeObject,
        all_objects: &[NodeObject],
    ) -> Option<&Arc<Node>> {
        // Comparing addresses is not enough: an outdated object from an earlier join may have the same address.
        for container in &self.nodes {
            let current_object =
                NodeObject::find_for_container(all_objects, &container.name, container.address);
            if current_object.is_some_and(|current| current.name == object.name) {
                return Some(container);
            }
        }
        None
    }

    /// The name of a node in Kubernetes, which also ends the names of its static pods. If the node has no Node object, this is the name
    /// of its container.
    pub async fn node_object_name(&self, node: &Node) -> Result<String, ApiError> {
        let objects = self.list_node_objects().await?;

        match NodeObject::find_for_container(&objects, &node.name, node.address) {
            Some(object) => Ok(object.name.clone()),
            None => Ok(node.name.clone()),
        }
    }

    async fn list_node_objects(&self) -> Result<Vec<NodeObject>, ApiError> {
        let list = self.get_json("/api/v1/nodes").await?;
        NodeObject::parse_list(&list).ok_or(ApiError::NoNodeList)
    }

    /// As [`Cluster::get_from_api`], but parses the body.
    pub async fn get_json(&self, path: &str) -> Result<Value, ApiError> {
        let body = self.get_from_api(path).await?;
        Ok(serde_json::from_str(&body)?)
    }

    /// Sends a GET request to one API server after the other, and returns the body of the first answer with status 200.
    pub async fn get_from_api(&self, path: &str) -> Result<String, ApiError> {
        let mut errors = Vec::new();
        for node in self.control_planes() {
            match get_body(node, path).await {
                Ok(body) => return Ok(body),
                Err(error) => errors.push(error),
            }
        }
        Err(ApiError::NoServerAnswers(errors))
    }
}

/// Repeats a failed query for a while, unless the cluster has not been initialized. A healthy API server is not ready whenever
/// etcd waits 2 s for its disk, and that must not fail a step.
pub async fn retry_api_query<T>(
    stop: &Stop,
    query: impl AsyncFnMut() -> Result<T, ApiError>,
) -> Result<T, ApiError> {
    let options = WaitOptions {
        limit: RETRY_TIME,
        interval: RETRY_INTERVAL,
        stop: stop.soft.clone(),
    };
    sample_until(&options, query, |result| match result {
        Ok(_) => true,
        Err(ApiError::NoServerReady(errors)) => {
            errors.iter().all(ReadyzError::is_admin_conf_missing)
        }
        Err(_) => false,
    })
    .await
}

/// Returns whether the API server on this node has loaded the tokens and roles that it needs to admit a kubelet. This
/// becomes true before the whole of `/readyz` passes.
pub async fn has_api_server_loaded_objects(node: &Node) -> bool {
    get_body(node, "/readyz/informer-sync").await.is_ok()
}

/// Sends a GET request to the API server on this node, and returns the body if the status is 200.
pub async fn get_body(node: &Node, path: &str) -> Result<String, ApiRequestError> {
    match send_get(node, path).await? {
        CallResult::HttpResponse { status: 200, body } => Ok(body),
        CallResult::HttpResponse { status, body } => Err(ApiRequestError::Status {
            node: node.name.clone(),
            path: path.to_owned(),
            status,
            body,
        }),
        other => Err(ApiRequestError::UnexpectedReply(Box::new(other))),
    }
}

/// Lets the node's agent send a GET request to the API server on the same node.
async fn send_get(node: &Node, url_path: &str) -> Result<CallResult, AgentError> {
    // Only the agent of joinder 0.2.0 uses `server`. Later ones read the address from the API server's manifest.
    let call = Call::ApiGet {
        server: format!("https://{}", SocketAddr::new(node.address, path::API_PORT)),
        path: url_path.to_owned(),
    };
    node.agent().request(call, REQUEST_TIMEOUT).await
}
