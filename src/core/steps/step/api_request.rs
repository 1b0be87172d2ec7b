//! Requests to the API from a node, and what their errors mean.

use std::time::Duration;

use serde_json::Value;

use joinder_agent::{Call, CallResult, Caller, Method};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::Node;
use joinder_model::event::Server;
use joinder_model::event::upstream::denial::is_denial;

/// Longer than the agent waits for the response.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// An error with one of these texts says that etcd has not answered.
const SIGNS_OF_OUTAGE: [&str; 3] = ["etcdserver: ", "context deadline", "context canceled"];

pub async fn send_api_request(
    node: &Node,
    caller: Caller,
    method: Method,
    path: &str,
) -> Result<Value, ApiError> {
    let path = path.to_owned();
    let call = Call::ApiRequest {
        method,
        path,
        caller,
    };
    let reply = node.agent().request(call, REPLY_TIMEOUT).await;
    let CallResult::HttpResponse { status, body } = reply.map_err(ApiError::Agent)? else {
        return Err(ApiError::NoResponse);
    };

    if (200..300).contains(&status) {
        Ok(serde_json::from_str(&body).unwrap_or_default())
    } else {
        Err(ApiError::from_response(status, &body))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("{status} {message}")]
    Status { status: u16, message: String },
    #[error("its discovery lacks {0}")]
    NotServed(String),
    #[error("no response")]
    NoResponse,
    #[error(transparent)]
    Agent(AgentError),
}

impl ApiError {
    pub fn from_response(status: u16, body: &str) -> Self {
        let object: Value = serde_json::from_str(body).unwrap_or_default();
        let message = object["message"].as_str().unwrap_or(body.trim()).to_owned();
        Self::Status { status, message }
    }

    /// The others only say that the server, or its etcd, cannot answer now.
    pub fn is_answer(&self) -> bool {
        match self {
            Self::Status { status, message } => {
                !matches!(status, 429 | 503 | 504)
                    && !SIGNS_OF_OUTAGE.iter().any(|sign| message.contains(sign))
            }
            Self::NotServed(_) => true,
            Self::NoResponse | Self::Agent(_) => false,
        }
    }

    pub fn is_denial(&self) -> bool {
        matches!(self, Self::Status { message, .. } if is_denial(Server::ApiServer, message))
    }
}
