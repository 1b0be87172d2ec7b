//! What the stages of a drill share: its nodes, the user's configuration, the waits, and what is left unproved.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::step::condition::to_attempt;
use crate::step::{CaseContext, NotYet, RequestedConfig, Result, StepError, contains_node};
use joinder_agent::Caller;
use joinder_cluster::Cluster;
use joinder_cluster::node::{Node, Role};
use joinder_model::state::ClusterState;
use joinder_model::workflow::Endpoint;
use joinder_system::clock::human_duration;
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitError, WaitOptions, wait};

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The result of a stage, or of a part of it, that has not failed. Of several, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Checked {
    NotApplicable,
    Passed,
}

pub(super) struct DrilledCluster<'a> {
    pub(super) context: &'a CaseContext,
    pub(super) cluster: Arc<Cluster>,
    pub(super) stop: &'a Stop,
    pub(super) config: RequestedConfig,
    /// Those that have an API server or a voter.
    pub(super) nodes: Vec<Arc<Node>>,
    pub(super) control_planes: Vec<Arc<Node>>,
    pub(super) voters: Vec<Arc<Node>>,
    /// How a surviving node reaches the API.
    pub(super) survivor_caller: Caller,
    /// The kinds of objects that the API has accepted. If it refuses one later, the drill has caused that.
    pub(super) accepted_kinds: RefCell<BTreeSet<String>>,
    omissions: RefCell<Vec<String>>,
}

impl<'a> DrilledCluster<'a> {
    pub(super) async fn find(
        context: &'a CaseContext,
        stop: &'a Stop,
        requires_endpoint: bool,
    ) -> Result<Self> {
        let cluster = context.cluster()?;
        let config = RequestedConfig::find(context, &cluster)
            .map_err(|error| StepError::failed("read the configuration", error))?;
        let control_planes = cluster.nodes_with_api_server().await?;

        let voter_names = context
            .events
            .read_state(|state| state.cluster.voter_nodes());
        let mut voters = cluster.nodes.clone();
        voters.retain(|node| voter_names.contains(&node.name));

        let mut nodes = cluster.nodes.clone();
        nodes.retain(|it| {
            contains_node(&control_planes, &it.name) || contains_node(&voters, &it.name)
        });
        if nodes.is_empty() {
            return Err(StepError::failed(
                "nothing to drill",
                "no node has an API server or a voter",
            ));
        }

        let avoids_endpoint = context.topology.endpoint_node().is_some() && !requires_endpoint;
        let drill = Self {
            context,
            cluster,
            stop,
            config,
            nodes,
            control_planes,
            voters,
            survivor_caller: if avoids_endpoint {
                Caller::LocalAdmin
            } else {
                Caller::Admin
            },
            accepted_kinds: RefCell::default(),
            omissions: RefCell::default(),
        };
        drill.omit_what_joinder_has_replaced();
        Ok(drill)
    }

    fn omit_what_joinder_has_replaced(&self) {
        let events = &self.context.events;
        let config = events.read_state(|state| state.current_case.as_ref()?.config.clone());
        let Some(file) = config.map(|config| config.file) else {
            return;
        };

        let topology = &self.context.topology;
        if topology.has_load_balancer() || topology.network.endpoint == Endpoint::VirtualAddress {
            self.omit(format!("joinder's own endpoint was drilled, and not what the controlPlaneEndpoint of {file} leads to"));
        }
        if self.cluster.external_etcd.is_some() {
            self.omit(format!(
                "joinder's own external etcd was drilled, and not the one that you use with {file}"
            ));
        }
    }

    /// Notes what the drill does not prove, and why.
    pub(super) fn omit(&self, omission: impl Into<String>) -> Checked {
        let (mut omissions, omission) = (self.omissions.borrow_mut(), omission.into());
        if !omissions.contains(&omission) {
            omissions.push(omission);
        }
        Checked::NotApplicable
    }

    pub(super) fn into_omissions(self) -> Vec<String> {
        self.omissions.into_inner()
    }

    pub(super) fn has_voter(&self, node: &Node) -> bool {
        contains_node(&self.voters, &node.name)
    }

    /// The nodes through which clients are served: the control-plane nodes, or the members of etcd alone.
    pub(super) fn servers(&self) -> &[Arc<Node>] {
        if self.nodes[0].role == Role::Etcd {
            &self.voters
        } else {
            &self.control_planes
        }
    }

    pub(super) fn servers_except(&self, node: &Node) -> Vec<Arc<Node>> {
        let mut others = self.servers().to_vec();
        others.retain(|other| other.name != node.name);
        others
    }

    pub(super) fn read_state<T>(&self, read: impl FnOnce(&ClusterState) -> T) -> T {
        self.context.events.read_state(|state| read(&state.cluster))
    }

    /// Repeats a check until it succeeds. `problem` says what it means if that takes longer than `limit` and an election of this
    /// cluster's etcd.
    pub(super) async fn wait_for<T>(
        &self,
        problem: &str,
        limit: Duration,
        check: impl AsyncFn() -> Result<T, NotYet>,
    ) -> Result<T> {
        let options = WaitOptions {
            limit: limit.saturating_add(self.read_state(ClusterState::extra_election_time)),
            interval: POLL_INTERVAL,
            stop: self.stop.soft.clone(),
        };
        match wait(problem, &options, || async { to_attempt(check().await) }).await {
            Err(WaitError::TimedOut {
                limit,
                last_observation,
                ..
            }) => Err(StepError::TimedOut(format!(
                "{problem}; after {}: {last_observation}",
                human_duration(limit)
            ))),
            result => Ok(result?),
        }
    }
}
