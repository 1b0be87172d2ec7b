//! Shared by the faults of a task: the running cluster, and where progress is reported.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use sha2::{Digest, Sha256};
use tokio_util::sync::CancellationToken;

use super::{Component, InjectError};
use joinder_cluster::node::Node;
use joinder_cluster::{Cluster, Host, SelectError, select_nodes};
use joinder_model::event::{Harm, IntentSource};
use joinder_model::state::Bus;
use joinder_model::workflow::Selector;
use joinder_system::clock::Stamp;
use joinder_system::lock;

/// How much of a fault's key is kept in the names of tables and files.
const MAX_KEY_CHARS_IN_NAME: usize = 40;

/// The environment of all faults of a task. Clones share it.
#[derive(Clone)]
pub(super) struct SharedContext {
    /// Counted from 1.
    pub(super) task_index: usize,
    pub(super) cluster: Arc<Cluster>,
    /// The cluster in which Cluster API runs, once a step has created it.
    management: Option<Arc<Cluster>>,
    pub(super) events: Bus,
    /// Healing continues until this is cancelled.
    pub(super) hard_stop: CancellationToken,
    /// Nodes that a fault has stopped: losing their proxies is not a failure.
    stopped_nodes: Arc<Mutex<BTreeSet<String>>>,
}

impl SharedContext {
    pub(super) fn new(
        task_index: usize,
        cluster: Arc<Cluster>,
        management: Option<Arc<Cluster>>,
        events: Bus,
        hard_stop: CancellationToken,
    ) -> Self {
        Self {
            task_index,
            cluster,
            management,
            events,
            hard_stop,
            stopped_nodes: Arc::default(),
        }
    }

    pub(super) fn for_fault(&self, id: &str) -> FaultContext {
        FaultContext {
            id: id.to_owned(),
            shared: self.clone(),
        }
    }

    /// Must be called before a fault stops these nodes.
    pub(super) fn mark_stopped_by_fault(&self, nodes: &[Arc<Node>]) {
        lock(&self.stopped_nodes).extend(node_names(nodes));
    }

    pub(super) fn is_stopped_by_fault(&self, node: &str) -> bool {
        lock(&self.stopped_nodes).contains(node)
    }
}

/// The environment of one fault.
pub(super) struct FaultContext {
    pub(super) id: String,
    pub(super) shared: SharedContext,
}

impl FaultContext {
    /// The fault's name in proxies, unique in the run.
    pub(super) fn key(&self) -> String {
        format!("{}/{}", self.shared.task_index, self.id)
    }

    /// The fault's name for tables and files in nodes.
    pub(super) fn unique_safe_name(&self) -> String {
        unique_safe_name(&self.key())
    }

    /// The addresses of all interfaces of the `nodes` that `selector` has selected, and of the load balancer if it names that.
    pub(super) fn addresses_of(&self, selector: &Selector, nodes: &[Arc<Node>]) -> Vec<IpAddr> {
        hosts_of(selector, nodes)
            .into_iter()
            .flat_map(|host| self.shared.cluster.network.interface_addresses(host))
            .collect()
    }

    /// Publishes the harm that the fault is about to do. It ends when the fault is undone.
    pub(super) fn intend(&self, nodes: &[Arc<Node>], harm: &[Harm]) {
        if !nodes.is_empty() && !harm.is_empty() {
            let event = self.source().begin(node_names(nodes), harm, Stamp::now());
            self.shared.events.publish(event);
        }
    }

    pub(super) fn end_intents(&self) {
        self.shared.events.publish(self.source().end(None));
    }

    fn source(&self) -> IntentSource {
        IntentSource::Fault {
            index: self.shared.task_index,
            id: self.id.clone(),
        }
    }

    /// The nodes that a selector selects now; an error if it selects no node.
    pub(super) async fn select_nodes(
        &self,
        selector: &Selector,
    ) -> Result<Vec<Arc<Node>>, SelectError> {
        let allow_empty = selector.has_load_balancer();
        select_nodes(&self.shared.cluster, selector, allow_empty).await
    }

    /// The nodes on which a fault looks for `component`: the selected ones, or that of the management cluster.
    pub(super) async fn select_nodes_of(
        &self,
        component: Component,
        selector: &Selector,
    ) -> Result<Vec<Arc<Node>>, InjectError> {
        if !component.is_in_management_cluster() {
            return Ok(self.select_nodes(selector).await?);
        }
        match &self.shared.management {
            Some(management) => Ok(vec![management.first_node().clone()]),
            None => Err(InjectError::NoManagementCluster),
        }
    }
}

/// The `nodes` that `selector` has selected, and the load balancer if it names that.
pub(super) fn hosts_of(selector: &Selector, nodes: &[Arc<Node>]) -> Vec<Host> {
    let load_balancer = selector.has_load_balancer().then_some(Host::ENDPOINT);
    let hosts = nodes.iter().map(|node| Host::node(node.index));
    hosts.chain(load_balancer).collect()
}

pub(super) fn node_names(nodes: &[Arc<Node>]) -> Vec<String> {
    nodes.iter().map(|node| node.name.clone()).collect()
}

/// Turns a fault's key into a name for nft tables and files: only letters, digits and `_`. Eight digits of the key's hash keep the names of
/// different keys apart.
fn unique_safe_name(key: &str) -> String {
    let safe: String = key
        .chars()
        .map(|c| if c.is_ascii_alphanumeric() { c } else { '_' })
        .take(MAX_KEY_CHARS_IN_NAME)
        .collect();
    format!("joinder_{safe}_{:.8x}", Sha256::digest(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_in_nodes_is_valid_for_nft_and_unique_for_each_fault() {
        let name = unique_safe_name("3/split-brain");
        assert!(name.starts_with("joinder_3_split_brain_"), "{name}");
        let keys = [
            "3/split_brain",
            "3/ü",
            "3/ä",
            &format!("3/{}", "x".repeat(60)),
            &format!("3/{}y", "x".repeat(60)),
        ];
        let names: BTreeSet<String> = keys
            .into_iter()
            .map(unique_safe_name)
            .chain([name])
            .collect();
        assert_eq!(names.len(), 6, "{names:?}");
        assert!(
            names.iter().all(|name| name.len() < 60
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')),
            "{names:?}"
        );
    }
}
