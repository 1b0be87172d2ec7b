//! `wait`: waits for a time, or until nodes reach a state.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{
    CaseContext, NotYet, PlannedCluster, Prerequisite, Result, RunStep, TaskContext,
    prefixed_or_empty,
};
use joinder_agent::Call;
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{Cluster, EmptySelection, check_selector, member_list, select_nodes};
use joinder_model::event::Member;
use joinder_model::text::style::count_of;
use joinder_model::workflow::{DurationSpec, Findings, KeyPath, Selector, SelectorTerm};
use joinder_system::string_enum;
use joinder_system::wait::{Attempt, WaitOptions, pause, wait};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// Waits for a time, or until nodes reach a state.
///
/// ```yaml
/// - {name: first is ready, wait: {until: ready, nodes: first, within: 2m}}
/// - {name: settle, wait: {time: 10s}}
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Wait {
    /// What to wait for.
    #[serde(rename = "one of")]
    pub what: WaitFor,
    /// With `until`: which nodes. Default: all that can reach the state.
    pub nodes: Option<Selector>,
    /// With `until`: how long that may take. Default: the task's `timeout`.
    pub within: Option<DurationSpec>,
    /// Succeed if the step selects no node.
    #[serde(default)]
    pub allow_empty: bool,
}

impl Wait {
    pub fn is_for_ready_cluster(&self) -> bool {
        let has_all_nodes = |nodes: &Selector| nodes.0.contains(&SelectorTerm::All);
        self.what == WaitFor::Until(State::Ready) && self.nodes.as_ref().is_none_or(has_all_nodes)
    }
}

/// What to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum WaitFor {
    /// Wait for this duration.
    Time(DurationSpec),
    /// Wait until all nodes are in this state.
    Until(State),
}

string_enum! {
    /// A state that a node can be in.
    State {
        /// The container runs, and containerd responds in it.
        Running = "running",
        /// The node's API server passes `/readyz`.
        ApiServer = "api-server",
        /// The node's etcd member is a started voter.
        Voter = "voter",
        /// The Node object is Ready.
        Ready = "ready",
    }
}

impl State {
    fn as_noun(self) -> &'static str {
        match self {
            Self::Running => "running node",
            Self::ApiServer => "ready API server",
            Self::Voter => "voter",
            Self::Ready => "Ready node",
        }
    }

    fn is_only_for_control_planes(self) -> bool {
        matches!(self, Self::ApiServer | Self::Voter)
    }

    /// Whether a node must have joined the cluster to reach this state.
    fn requires_join(self) -> bool {
        matches!(self, Self::ApiServer | Self::Voter | Self::Ready)
    }
}

#[async_trait(?Send)]
impl RunStep for Wait {
    fn prerequisite(&self) -> Prerequisite {
        match self.what {
            WaitFor::Time(_) => Prerequisite::Nothing,
            WaitFor::Until(State::Running) => Prerequisite::Nodes,
            WaitFor::Until(State::Voter) => Prerequisite::InitializedCluster,
            WaitFor::Until(State::ApiServer | State::Ready) => Prerequisite::Kubernetes,
        }
    }

    fn describe(&self) -> String {
        let state = match self.what {
            WaitFor::Time(duration) => return format!("wait {duration}"),
            WaitFor::Until(state) => state.as_str(),
        };

        let within = prefixed_or_empty(", at most ", self.within);
        match &self.nodes {
            Some(nodes) => format!("wait until {nodes} are {state}{within}"),
            None => format!("wait until all nodes are {state}{within}"),
        }
    }

    fn min_duration(&self, _: &PlannedCluster) -> Duration {
        if let WaitFor::Time(time) = self.what {
            time.duration()
        } else {
            Duration::ZERO
        }
    }

    /// Reports selected nodes that can never reach the state that the step waits for.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let WaitFor::Until(state) = self.what else {
            return;
        };
        let Some(selector) = &self.nodes else {
            return;
        };

        let nodes_path = path.key("nodes");
        let selected = check_selector(
            selector,
            &cluster.topology,
            EmptySelection::AllowedIf(self.allow_empty),
            &nodes_path,
            findings,
        );

        if state.is_only_for_control_planes() && selected.worker_count() > 0 {
            findings.report_with_help(
                &nodes_path,
                format!("a worker is never {:?}", state.as_str()),
                "select control-plane nodes only",
            );
            return;
        }
        if state.requires_join() {
            cluster.check_joined(&selected.nodes, &nodes_path, findings);
        }
    }

    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        match self.what {
            WaitFor::Time(time) => {
                pause(format!("wait of {time}"), time.duration(), &task.stop.soft).await?;
                Ok(())
            }
            WaitFor::Until(state) => self.wait_for_state(state, context, task).await,
        }
    }
}

impl Wait {
    /// Waits until all selected nodes are in `state`, for at most `within`, or else the task's timeout.
    async fn wait_for_state(
        &self,
        state: State,
        context: &CaseContext,
        task: &TaskContext<'_>,
    ) -> Result<()> {
        let cluster = context.cluster()?;
        let selector = match &self.nodes {
            Some(selector) => selector.clone(),
            None => default_nodes_for(state, &cluster),
        };
        let nodes = select_nodes(&cluster, &selector, self.allow_empty).await?;
        if nodes.is_empty() {
            return Ok(());
        }

        // By default the limit is the task's timeout. `wait` usually gives up just before that, with an error that
        // shows the last state of the nodes.
        let wait_options = WaitOptions {
            limit: self.within.map_or(task.timeout, DurationSpec::duration),
            interval: POLL_INTERVAL,
            stop: task.stop.soft.clone(),
        };
        let condition = format!("wait for {}", count_of(nodes.len(), state.as_noun()));
        wait(condition, &wait_options, || {
            sample_nodes(&cluster, &nodes, state)
        })
        .await?;
        Ok(())
    }
}

fn default_nodes_for(state: State, cluster: &Cluster) -> Selector {
    match state {
        State::Running | State::Ready => Selector::all(),
        State::Voter if cluster.is_etcd_only() => Selector::all(),
        State::Voter if !cluster.etcd_service_nodes().is_empty() => {
            let names = cluster.member_nodes().map(|node| node.name.clone());
            Selector(names.map(SelectorTerm::Name).collect())
        }
        State::ApiServer | State::Voter => Selector(vec![SelectorTerm::ControlPlanes]),
    }
}

/// Checks once whether all nodes are in `state`.
async fn sample_nodes(cluster: &Cluster, nodes: &[Arc<Node>], state: State) -> Attempt<()> {
    let results = match state {
        State::Running => check_each(nodes, check_running).await,
        State::ApiServer => check_each(nodes, |node| check_api_server(cluster, node)).await,
        State::Voter => check_each(nodes, check_voter).await,
        State::Ready => return sample_readiness(cluster, nodes).await,
    };
    summarize_checks(nodes, results)
}

/// Runs `check` on all nodes at the same time, and returns the results in the order of the nodes.
async fn check_each<'a, F: Future>(
    nodes: &'a [Arc<Node>],
    check: impl Fn(&'a Node) -> F,
) -> Vec<F::Output> {
    let checks: Vec<F> = nodes.iter().map(|node| check(node)).collect();
    join_all(checks).await
}

/// Checks once whether all nodes are Ready, with a single request to the API server.
async fn sample_readiness(cluster: &Cluster, nodes: &[Arc<Node>]) -> Attempt<()> {
    let readiness = match cluster.node_readiness().await {
        Ok(readiness) => readiness,
        Err(error) => return Attempt::NotYet(error.to_string()),
    };

    let results = nodes
        .iter()
        .map(|node| check_ready(node, &readiness.ready))
        .collect();
    summarize_checks(nodes, results)
}

/// Combines the result of each node: `Done` if all have passed, and otherwise a text such as "2 of 3, cp3: not Ready".
fn summarize_checks(nodes: &[Arc<Node>], results: Vec<Result<(), NotYet>>) -> Attempt<()> {
    let mut pending = Vec::new();
    for (node, result) in nodes.iter().zip(results) {
        if let Err(NotYet { observation }) = result {
            // An error of the node's agent already begins with it.
            let label = format!("{}: ", node.name);
            pending.push(format!("{label}{}", observation.trim_start_matches(&label)));
        }
    }
    if pending.is_empty() {
        return Attempt::Done(());
    }

    let total = nodes.len();
    let passed = total - pending.len();
    Attempt::NotYet(format!("{passed} of {total}, {}", pending.join(", ")))
}

/// Checks that the node's container runs and answers.
async fn check_running(node: &Node) -> Result<(), NotYet> {
    if let Some(problem) = node.container_problem().await? {
        return Err(format!("the container {problem}").into());
    }

    match ping(node).await {
        Ok(()) => Ok(()),
        // A restart of the node ends joinder's agent process in it. The next check needs a new agent.
        Err(AgentError::Lost { .. }) => {
            node.reconnect(QUERY_TIMEOUT).await?;
            Err("its agent was lost".into())
        }
        Err(error @ (AgentError::Refused { .. } | AgentError::TimedOut { .. })) => {
            Err(error.into())
        }
    }
}

/// Asks for an answer of containerd. A node with only etcd has no containerd, so there an answer of joinder's agent is
/// enough.
async fn ping(node: &Node) -> Result<(), AgentError> {
    match node.role {
        Role::ControlPlane | Role::Worker | Role::EtcdHost => {
            node.check_containerd(QUERY_TIMEOUT).await
        }
        Role::Etcd => {
            node.agent().request(Call::Hello, QUERY_TIMEOUT).await?;
            Ok(())
        }
    }
}

async fn check_api_server(cluster: &Cluster, node: &Node) -> Result<(), NotYet> {
    Ok(cluster.check_api_server(node).await?)
}

/// Checks that the node's member is a started voter, according to the member list that it returns itself. A learner refuses that
/// request.
async fn check_voter(node: &Node) -> Result<(), NotYet> {
    if !node.role.has_member() {
        return Err("a worker has no etcd member".into());
    }

    let members = member_list(node, QUERY_TIMEOUT).await?;
    match Member::find_for_node(&members, &node.name, node.address) {
        Some(member) if member.has_started() && !member.is_learner => Ok(()),
        _ => Err("its own list does not show it as a voter".into()),
    }
}

fn check_ready(node: &Node, ready_nodes: &[String]) -> Result<(), NotYet> {
    if ready_nodes.contains(&node.name) {
        Ok(())
    } else {
        Err("not Ready".into())
    }
}
