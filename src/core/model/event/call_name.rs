//! The names of kubeadm's calls: `MemberAdd` to etcd, `get configmaps/kubeadm-config` to the API server.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A server that kubeadm or one of joinder's clients calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Server {
    Etcd,
    ApiServer,
}

impl Server {
    /// Names the one on this node. Without a node, it is whichever the cluster's endpoint has chosen.
    pub fn on_node(self, node: &str) -> String {
        match self {
            Self::Etcd => format!("etcd on {node}"),
            Self::ApiServer if node.is_empty() => "an API server behind the endpoint".to_owned(),
            Self::ApiServer => format!("the API server of {node}"),
        }
    }
}

/// As it is called in a sentence.
impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Etcd => "etcd",
            Self::ApiServer => "the API server",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum CallName {
    /// A method of etcd's API.
    Etcd(String),
    Api(ApiRequest),
}

/// A request to the API server, in the terms of RBAC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiRequest {
    pub verb: String,
    /// `configmaps`, without its group. A URL that is no resource keeps its first slash: `/healthz`.
    pub resource: String,
    /// The object, followed by the subresource if there is one: `cp2`, `cp2/status`.
    pub name: Option<String>,
}

impl CallName {
    pub fn server(&self) -> Server {
        match self {
            Self::Etcd(_) => Server::Etcd,
            Self::Api(_) => Server::ApiServer,
        }
    }

    /// Whether a workflow that writes this name means `call`.
    pub fn selects(&self, call: &Self) -> bool {
        match (self, call) {
            (Self::Api(selector), Self::Api(request)) => selector.selects(request),
            _ => self == call,
        }
    }
}

impl ApiRequest {
    /// Parses `VERB RESOURCE` or `VERB RESOURCE/NAME`. Returns `None` for a single word.
    pub fn parse(text: &str) -> Option<Self> {
        let (verb, target) = text.split_once(' ')?;
        let target = target.trim_start();
        let (resource, name) = match target.split_once('/') {
            Some((resource, name)) if !resource.is_empty() => (resource, Some(name)),
            // A path such as `/healthz` is not split.
            _ => (target, None),
        };

        Some(Self {
            verb: verb.to_owned(),
            resource: resource.to_owned(),
            name: name.map(str::to_owned),
        })
    }

    /// Whether a workflow that writes this request means `request`.
    fn selects(&self, request: &Self) -> bool {
        self.verb == request.verb
            && self.resource == request.resource
            && self.selects_name(request.name.as_deref())
    }

    /// Whether `self.name`, a pattern, matches the object `name` of a request. The pattern `etcd-*` matches the names
    /// that begin with `etcd-`. Without a pattern, every request matches.
    fn selects_name(&self, name: Option<&str>) -> bool {
        let Some(pattern) = &self.name else {
            return true;
        };
        let Some(name) = name else {
            return false;
        };
        match pattern.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => name == pattern,
        }
    }
}

impl fmt::Display for ApiRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.resource)?;
        match &self.name {
            Some(name) => write!(f, "/{name}"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for CallName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Etcd(method) => f.write_str(method),
            Self::Api(request) => request.fmt(f),
        }
    }
}

impl From<&str> for CallName {
    fn from(text: &str) -> Self {
        match ApiRequest::parse(text) {
            Some(request) => Self::Api(request),
            None => Self::Etcd(text.to_owned()),
        }
    }
}

impl From<String> for CallName {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<CallName> for String {
    fn from(name: CallName) -> Self {
        name.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_selects_by_verb_resource_and_name() {
        for (selector, call, expected) in [
            ("MemberAdd", "MemberAdd", true),
            ("MemberAdd", "MemberList", false),
            ("get nodes", "get nodes/cp2", true),
            ("get nodes", "patch nodes/cp2", false),
            ("get nodes", "get pods/cp2", false),
            ("get nodes/cp2", "get nodes/cp2", true),
            ("get nodes/cp2", "get nodes/cp20", false),
            ("get pods/etcd-*", "get pods/etcd-cp2", true),
            ("get pods/etcd-*", "get pods/kube-proxy", false),
            ("create jobs/check", "create jobs", false),
            ("get /healthz", "get /healthz", true),
            ("get /healthz", "get /healthz/etcd", false),
        ] {
            let name = CallName::from(selector);
            assert_eq!(name.to_string(), selector);
            assert_eq!(name.selects(&call.into()), expected, "{selector}: {call}");
        }
    }
}
