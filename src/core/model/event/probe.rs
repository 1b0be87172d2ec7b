//! The result of a probe: joinder has tried something that a working cluster can do.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{NotCollected, Server};

/// What has worked, in words, or why the probe has not succeeded.
pub type ProbeResult = Result<String, ProbeFailure>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeFailure {
    /// It does not work.
    Broken(ProbeProblems),
    /// It does not work because of a bug that these versions of kubeadm are known to have.
    KnownBug {
        issue: String,
        problems: Vec<String>,
    },
    /// joinder could not try it.
    NotCollected(NotCollected),
    /// It does not have to work, for this reason.
    NotApplicable(String),
    Denied(DeniedRequest),
}

/// A request of joinder that all servers refuse alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeniedRequest {
    pub server: Server,
    /// Such as "joinder's write".
    pub request: String,
    /// In the server's own words.
    pub error: String,
}

impl DeniedRequest {
    pub fn new(server: Server, request: &str, error: impl fmt::Display) -> Self {
        Self {
            server,
            request: request.to_owned(),
            error: error.to_string(),
        }
    }

    pub fn summarize(&self) -> String {
        match self.server {
            Server::Etcd => format!("etcd refuses {}", self.request),
            Server::ApiServer => format!("the API refuses {}", self.request),
        }
    }
}

impl fmt::Display for DeniedRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.summarize(), self.error)
    }
}

/// Stored as the list of its sentences. The event has the nodes next to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ProbeProblems {
    /// One for each problem.
    pub sentences: Vec<String>,
    #[serde(skip)]
    pub nodes: Vec<String>,
}

impl ProbeProblems {
    pub fn append(&mut self, other: Self) {
        self.sentences.extend(other.sentences);
        for node in other.nodes {
            if !self.nodes.contains(&node) {
                self.nodes.push(node);
            }
        }
    }
}

impl ProbeFailure {
    pub fn broken(problem: impl Into<String>) -> Self {
        Self::Broken(ProbeProblems {
            sentences: vec![problem.into()],
            nodes: Vec::new(),
        })
    }

    pub fn broken_on(node: &str, problem: impl Into<String>) -> Self {
        Self::Broken(ProbeProblems {
            sentences: vec![problem.into()],
            nodes: vec![node.to_owned()],
        })
    }

    pub fn not_collected(error: impl fmt::Display) -> Self {
        Self::NotCollected(NotCollected::from_error(error))
    }

    pub fn not_applicable(reason: impl Into<String>) -> Self {
        Self::NotApplicable(reason.into())
    }
}
