//! Inspects a control plane after kubeadm has set it up, and publishes what it finds. The invariants judge it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;

use crate::node::{Node, path};
use crate::running_cluster::Cluster;
use joinder_agent::kubeadm_watch::KubeadmCommand;
use joinder_agent::{Call, CallResult, InspectOptions, Probe};
use joinder_model::event::inspection::{AdvertisedUrl, NeighbourView, ProbeResults};
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::{Collected, Event, Inspection, NotCollected, Operation, Server};
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

/// For how long a node repeats what gets no answer: an election, or the promotion of another node, is over by then.
const RETRY_TIME: Duration = Duration::from_secs(10);
const AGENT_TIMEOUT: Duration = Duration::from_secs(30);

/// A `kubeadm init` or `kubeadm join` that has succeeded.
#[derive(Clone, Debug)]
pub struct NodeSetup {
    pub operation: Operation,
    pub began: Stamp,
    /// The path of its configuration in the node.
    pub config: String,
    /// Set if someone other than joinder has configured kubeadm.
    pub command: Option<KubeadmCommand>,
}

impl NodeSetup {
    pub fn by_joinder(operation: Operation, began: Stamp) -> Self {
        Self {
            operation,
            began,
            config: path::KUBEADM_CONFIG.to_owned(),
            command: None,
        }
    }
}

/// A control plane on which kubeadm has just succeeded.
#[derive(Clone, Copy)]
pub struct NewControlPlane<'a> {
    pub cluster: &'a Cluster,
    pub node: &'a Node,
    pub setup: &'a NodeSetup,
    /// Whether the node has an etcd member.
    pub has_member: bool,
}

impl NewControlPlane<'_> {
    /// Inspects what `kubeadm init` or `kubeadm join` has just set up on this control plane: its configuration, files and API objects.
    /// Publishes these facts, or the reason why they could not be collected, as an event that later checks judge.
    ///
    /// Publishes nothing if the user interrupts the run first.
    pub async fn inspect(&self, events: &Bus, stop: &Stop) {
        let began = Stamp::now();
        let inspection = tokio::select! {
            () = stop.soft.cancelled() => return,
            inspection = self.collect(events) => inspection,
        };

        events.publish(Event::Inspected {
            node: self.node.name.clone(),
            after: self.setup.operation,
            began,
            inspection,
        });
    }

    /// Asks joinder's agent in the node what kubeadm has set up there. After a join, the other control planes also try
    /// to connect to the URLs that the node advertises.
    async fn collect(&self, events: &Bus) -> Collected<Box<Inspection>> {
        let retry_for = retry_time_unless_fault_active(events);
        let options = self.inspect_options(retry_for);

        let reply = call_agent(self.node, Call::Inspect { options }).await?;
        let CallResult::Inspected { mut inspection } = reply else {
            return Err(unexpected_reply(self.node));
        };

        // `probes` has the results of connection tests, which the agent only makes after a join.
        if let Some(probes) = &mut inspection.probes {
            let advertised_urls = probes.advertised.clone().unwrap_or_default();
            probes.neighbours = self
                .probe_from_neighbours(&advertised_urls, retry_for, events)
                .await;
            if let Err(NotCollected(error)) = &probes.api_write
                && is_denial(Server::ApiServer, error)
            {
                self.compare_denial(probes, events).await;
            }
        }
        Ok(inspection)
    }

    /// Tries the write that the node's API server has refused through those of the other control planes.
    async fn compare_denial(&self, probes: &mut ProbeResults, events: &Bus) {
        for neighbour in self.working_neighbours(events).await {
            let node = self.node.name.clone();
            let probe = Probe::LocalApiWrite { node };
            let names = match call_agent(neighbour, Call::Probe { probe }).await {
                Ok(CallResult::Probed { problem: None }) => &mut probes.api_write_accepted_by,
                Ok(CallResult::Probed {
                    problem: Some(error),
                }) if is_denial(Server::ApiServer, &error) => continue,
                _ => &mut probes.api_write_unanswered_by,
            };
            names.push(neighbour.name.clone());
        }
    }

    fn inspect_options(&self, retry_for: Duration) -> InspectOptions {
        let host_name = match self.cluster.settings_of(self.node).hostname {
            // kubeadm and the kubelet use the host name in lower case
            Some(name_in_workflow) => name_in_workflow.to_lowercase(),
            None => self.node.name.clone(),
        };
        let etcd_access = if self.has_member {
            Some(self.node.etcd_access())
        } else {
            None
        };

        InspectOptions {
            host_name,
            address: self.node.address,
            config: self.setup.config.clone(),
            command: self.setup.command.clone(),
            kubeadm_start: self.setup.began.wall,
            etcd: etcd_access,
            // whether to also test that the newly joined node works
            probes: self.setup.operation == Operation::Join,
            retry_for,
        }
    }

    /// Lets the other working control planes connect to the URLs that this node advertises, in parallel. Returns the result of each by its
    /// name.
    async fn probe_from_neighbours(
        &self,
        urls: &BTreeSet<AdvertisedUrl>,
        retry_for: Duration,
        events: &Bus,
    ) -> BTreeMap<String, Collected<NeighbourView>> {
        let mut probes = Vec::new();
        for neighbour in self.working_neighbours(events).await {
            probes.push(async move {
                let result = probe_from(neighbour, urls, retry_for).await;
                (neighbour.name.clone(), result)
            });
        }
        join_all(probes).await.into_iter().collect()
    }

    /// The other control planes whose etcd member answers as a voter or, with an external etcd, whose API server is
    /// ready.
    async fn working_neighbours(&self, events: &Bus) -> Vec<&Node> {
        let answering_voters = events.read_state(|state| state.cluster.answering_voter_nodes());

        let mut neighbours = Vec::new();
        for node in self.cluster.control_planes() {
            if node.name != self.node.name && self.is_working(node, &answering_voters).await {
                neighbours.push(node.as_ref());
            }
        }
        neighbours
    }

    /// With stacked etcd, a control plane works if its member answers as a voter. With an external etcd, its API server
    /// must be ready.
    async fn is_working(&self, node: &Node, answering_voters: &BTreeSet<String>) -> bool {
        let has_stacked_etcd = self.has_member;
        if has_stacked_etcd {
            answering_voters.contains(&node.name)
        } else {
            self.cluster.check_api_server(node).await.is_ok()
        }
    }
}

/// Returns how long an agent should retry requests that get no answer.
///
/// While the workflow keeps something broken on purpose, there are no retries, because the fault may last until its step ends.
fn retry_time_unless_fault_active(events: &Bus) -> Duration {
    let is_fault_active =
        events.read_state(|state| state.cluster.is_silence_intended_since(Stamp::now()));
    if is_fault_active {
        Duration::ZERO
    } else {
        RETRY_TIME
    }
}

/// Lets the agent in `node` connect to the URLs that another control plane advertises, and returns what it could reach.
async fn probe_from(
    node: &Node,
    urls: &BTreeSet<AdvertisedUrl>,
    retry_for: Duration,
) -> Collected<NeighbourView> {
    let call = Call::Reach {
        urls: urls.clone(),
        etcd: node.etcd_access(),
        retry_for,
    };

    match call_agent(node, call).await? {
        CallResult::Reached { neighbour } => Ok(neighbour),
        _ => Err(unexpected_reply(node)),
    }
}

async fn call_agent(node: &Node, call: Call) -> Collected<CallResult> {
    node.agent()
        .request(call, AGENT_TIMEOUT)
        .await
        .map_err(NotCollected::from_error)
}

fn unexpected_reply(node: &Node) -> NotCollected {
    NotCollected(format!(
        "the agent of {} gave an unexpected reply",
        node.name
    ))
}
