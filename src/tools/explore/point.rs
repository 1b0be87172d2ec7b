//! The places in a run of kubeadm at which a fault can be injected. They have the same names in each run.

use std::fmt;

use serde::{Deserialize, Serialize};

use joinder_model::event::{CallName, KubeadmCall};
use joinder_steps::fault::CallSelector;

/// The methods of etcd's API that change nothing.
const ETCD_READS: [&str; 5] = ["MemberList", "Status", "Range", "Hash", "HashKV"];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Point {
    Call(CallPoint),
    Phase { node: String, phase: String },
}

/// A call, with the keys by which a fault's trigger selects it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct CallPoint {
    pub(super) node: String,
    pub(super) call: String,
    /// The last write before it.
    #[serde(rename = "since")]
    pub(super) last_write: Option<String>,
    /// Counts from 1, among the calls with its name since that write.
    pub(super) nth: u32,
}

impl Point {
    pub(super) fn as_call(&self) -> Option<&CallPoint> {
        match self {
            Self::Call(call) => Some(call),
            Self::Phase { .. } => None,
        }
    }

    /// The node whose kubeadm gets there.
    pub(super) fn node(&self) -> &str {
        match self {
            Self::Call(CallPoint { node, .. }) | Self::Phase { node, .. } => node,
        }
    }
}

impl CallPoint {
    pub(super) fn name(&self) -> CallName {
        self.call.as_str().into()
    }

    pub(super) fn matches(&self, selector: &CallSelector) -> bool {
        selector.name().selects(&self.name())
    }

    /// Whether the call has this point's name.
    pub(super) fn selects(&self, call: &KubeadmCall) -> bool {
        self.name().selects(&call.name())
    }

    /// Whether a trigger for this point also counts the call of `other`.
    pub(super) fn counts(&self, other: &Self) -> bool {
        self.node == other.node
            && self.last_write == other.last_write
            && self.name().selects(&other.name())
    }

    pub(super) fn is_first_since_write(&self) -> bool {
        self.nth == 1
    }
}

/// Whether a call asks its server to change something.
pub(super) fn is_write(call: &CallName) -> bool {
    match call {
        CallName::Etcd(method) => !ETCD_READS.contains(&method.as_str()),
        CallName::Api(request) => {
            // A review, such as SelfSubjectReview, is a question that is sent with `create`.
            let is_question = request.resource.ends_with("reviews");
            !is_question && !matches!(request.verb.as_str(), "get" | "list" | "watch")
        }
    }
}

impl fmt::Display for Point {
    /// For example `cp2: phase preflight`, or `cp2: MemberList #2 after MemberAdd`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Phase { node, phase } => write!(f, "{node}: phase {phase}"),
            Self::Call(point) => {
                write!(f, "{}: {}", point.node, point.call)?;
                if point.nth > 1 {
                    write!(f, " #{}", point.nth)?;
                }
                if let Some(last_write) = &point.last_write {
                    write!(f, " after {last_write}")?;
                }
                Ok(())
            }
        }
    }
}
