//! One node's API server, and what is wrong with it.

use serde_json::Value;

use joinder_agent::{Caller, Method};
use joinder_cluster::node::Node;
use joinder_model::event::ProbeFailure;
use joinder_steps::step::{ApiError, CaseContext, send_api_request};

pub(super) const NAMESPACE_PATH: &str = "/api/v1/namespaces/kube-system";
#[derive(Clone, Copy)]
pub(super) struct ApiServer<'a> {
    pub(super) node: &'a Node,
    pub(super) case: &'a CaseContext,
}

impl ApiServer<'_> {
    /// A `GET` of one object always asks etcd: for the object, or since Kubernetes 1.38 for the revision that the cache must have.
    pub(super) async fn read_namespace(&self) -> Result<(), ApiError> {
        self.request(Method::Get, NAMESPACE_PATH).await.map(drop)
    }

    pub(super) async fn is_ready(&self) -> bool {
        self.request(Method::Get, "/readyz").await.is_ok()
    }

    pub(super) async fn request(&self, method: Method, path: &str) -> Result<Value, ApiError> {
        send_api_request(self.node, Caller::LocalAdmin, method, path).await
    }

    pub(super) fn problem(&self, action: &str, error: ApiError) -> Problem {
        Problem {
            node: self.node.name.clone(),
            action: action.to_owned(),
            error,
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the API server of {node} {action}: {error}")]
pub(super) struct Problem {
    pub(super) node: String,
    /// What its API server does, such as "cannot write a Secret".
    pub(super) action: String,
    pub(super) error: ApiError,
}

impl Problem {
    pub(super) fn to_failure(&self) -> ProbeFailure {
        if self.error.is_answer() {
            ProbeFailure::broken_on(&self.node, self.to_string())
        } else {
            ProbeFailure::not_collected(self)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_can_be_wrong() {
        for (status, message, is_wrong) in [
            (500, "no matching key", true),
            (401, "Unauthorized", true),
            (404, "not found", true),
            (500, "etcdserver: leader changed", false),
            (429, "Too many requests", false),
            (504, "Timeout", false),
        ] {
            let problem = Problem {
                node: "cp-2".into(),
                action: "fails".into(),
                error: ApiError::from_response(status, &format!(r#"{{"message": "{message}"}}"#)),
            };

            let sentence = format!("the API server of cp-2 fails: {status} {message}");
            let expected = if is_wrong {
                ProbeFailure::broken_on("cp-2", sentence)
            } else {
                ProbeFailure::not_collected(sentence)
            };
            assert_eq!(problem.to_failure(), expected);
        }
    }
}
