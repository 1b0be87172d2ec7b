//! Shared by the faults of a task: the running cluster, and where progress is reported.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use sha2::{Digest, Sha256};
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use crate::agent::AgentError;
use crate::cluster::node::Node;
use crate::cluster::{Cluster, SelectError, select};
use crate::state::Bus;
use crate::sys::lock;
use crate::workflow::Selector;

/// Why the faults of a task could not be prepared; its step does not run then.
#[derive(Debug, Error)]
pub enum ArmError {
    /// A selector selects nothing.
    #[error("fault {id:?}: {source}")]
    Select {
        /// The fault.
        id: String,
        /// Why.
        source: SelectError,
    },
    /// A proxy did not start.
    #[error(transparent)]
    Proxy(#[from] AgentError),
}

/// The environment of a fault. Clones share it.
#[derive(Clone)]
pub(super) struct FaultContext {
    /// The task, counted from 1.
    pub(super) index: usize,
    /// The fault's id.
    pub(super) id: String,
    pub(super) cluster: Arc<Cluster>,
    pub(super) events: Bus,
    /// Healing continues until this is cancelled.
    pub(super) hard: CancellationToken,
    /// Nodes that a fault has stopped: losing their proxies is not a failure.
    down: Arc<Mutex<BTreeSet<String>>>,
}

impl FaultContext {
    /// For the faults of one task.
    pub(super) fn new(
        index: usize,
        cluster: Arc<Cluster>,
        events: Bus,
        hard: CancellationToken,
    ) -> Self {
        Self {
            index,
            id: String::new(),
            cluster,
            events,
            hard,
            down: Arc::default(),
        }
    }

    /// For one of the task's faults.
    pub(super) fn of(&self, id: &str) -> Self {
        Self {
            id: id.to_owned(),
            ..self.clone()
        }
    }

    /// Its name in proxies, unique in the run.
    pub(super) fn key(&self) -> String {
        format!("{}/{}", self.index, self.id)
    }

    /// Its name for tables and files in nodes.
    pub(super) fn name_in_nodes(&self) -> String {
        name_in_nodes(&self.key())
    }

    /// The nodes that a selector selects now.
    pub(super) async fn nodes(&self, selector: &Selector) -> Result<Vec<Arc<Node>>, SelectError> {
        select(&self.cluster, selector, false).await
    }

    /// Records that a fault will stop these nodes.
    pub(super) fn takes_down(&self, nodes: &[Arc<Node>]) {
        lock(&self.down).extend(nodes.iter().map(|node| node.name.clone()));
    }

    /// Has a fault stopped this node?
    pub(super) fn is_down(&self, node: &str) -> bool {
        lock(&self.down).contains(node)
    }
}

/// The nodes' names, joined.
pub(super) fn names(nodes: &[Arc<Node>]) -> String {
    nodes
        .iter()
        .map(|node| node.name.as_str())
        .collect::<Vec<_>>()
        .join(", ")
}

/// Letters, digits and `_`, unique for each key.
fn name_in_nodes(key: &str) -> String {
    let safe: String = key
        .chars()
        .map(|c| if c.is_ascii_alphanumeric() { c } else { '_' })
        .take(40)
        .collect();
    format!("joinder_{safe}_{:.8x}", Sha256::digest(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_in_nodes_is_valid_for_nft_and_unique_for_each_fault() {
        let name = name_in_nodes("3/split-brain");
        assert!(name.starts_with("joinder_3_split_brain_"), "{name}");
        let keys = [
            "3/split_brain",
            "3/ü",
            "3/ä",
            &format!("3/{}", "x".repeat(60)),
            &format!("3/{}y", "x".repeat(60)),
        ];
        let names: BTreeSet<String> = keys.into_iter().map(name_in_nodes).chain([name]).collect();
        assert_eq!(names.len(), 6, "{names:?}");
        assert!(
            names.iter().all(|name| name.len() < 60
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')),
            "{names:?}"
        );
    }
}
