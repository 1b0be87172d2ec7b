//! `wait`: waits for a time, or until nodes reach a state.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Needs, Result, RunStep, Shape, TaskContext, World};
use crate::agent::{AgentError, Call};
use crate::cluster::node::{Node, Role};
use crate::cluster::{Cluster, Empty, look_up, member_list, select};
use crate::event::Member;
use crate::sys::wait::{Attempt, Patience, pause, wait};
use crate::sys::words;
use crate::workflow::{Findings, Path, Pick, Selector, Span};

/// Time between two samples.
const EVERY: Duration = Duration::from_millis(200);
/// Time limit of one query.
const ASK: Duration = Duration::from_secs(3);

/// Waits for a time, or until nodes reach a state.
///
/// ```yaml
/// - {name: first is ready, wait: {until: ready, nodes: first, within: 2m}}
/// - {name: settle, wait: {time: 10s}}
/// ```
///
/// Fails when the time is up, and reports the first and the last state that was seen.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Wait {
    /// What to wait for.
    #[serde(rename = "one of")]
    pub what: WaitFor,
    /// With `until`: which nodes. Default: all that can reach the state.
    pub nodes: Option<Selector>,
    /// With `until`: how long that may take. Default: the task's `timeout`.
    pub within: Option<Span>,
    /// Succeed when `nodes` selects none.
    #[serde(default)]
    pub allow_empty: bool,
}

/// What to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum WaitFor {
    /// Wait for this duration.
    Time(Span),
    /// Wait until all nodes are in this state.
    Until(State),
}

words! {
    /// A state that a node can be in.
    State {
        /// The container runs, and containerd answers in it.
        Running = "running",
        /// The node's API server answers `/readyz`.
        ApiServer = "api-server",
        /// The node's etcd member is a started voter.
        Voter = "voter",
        /// The Node object is Ready.
        Ready = "ready",
    }
}

impl RunStep for Wait {
    fn needs(&self) -> Needs {
        match self.what {
            WaitFor::Time(_) => Needs::Nothing,
            WaitFor::Until(State::Running) => Needs::Nodes,
            WaitFor::Until(State::Voter) => Needs::Init,
            WaitFor::Until(State::ApiServer | State::Ready) => Needs::Kubernetes,
        }
    }

    fn describe(&self) -> String {
        match self.what {
            WaitFor::Time(time) => format!("wait {time}"),
            WaitFor::Until(state) => {
                let nodes = self
                    .nodes
                    .as_ref()
                    .map_or_else(|| "all nodes".to_owned(), ToString::to_string);
                let within = self
                    .within
                    .map(|within| format!(", at most {within}"))
                    .unwrap_or_default();
                format!("wait until {nodes} are {}{within}", state.as_str())
            }
        }
    }

    fn least_time(&self, _: &Shape) -> Duration {
        if let WaitFor::Time(time) = self.what {
            time.0
        } else {
            Duration::ZERO
        }
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let (WaitFor::Until(state), Some(nodes)) = (self.what, &self.nodes) else {
            return;
        };
        let at = at.key("nodes");
        let selected = look_up(
            nodes,
            &cluster.topology,
            Empty::Allowed(self.allow_empty),
            &at,
            findings,
        );
        if selected.workers() > 0 && matches!(state, State::ApiServer | State::Voter) {
            findings.wrong_with(
                &at,
                format!("a worker is never {:?}", state.as_str()),
                "select control planes only",
            );
        } else if state != State::Running {
            cluster.must_have_joined(&selected.nodes, &at, findings);
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let state = match self.what {
            WaitFor::Time(time) => {
                return Ok(pause(format!("wait of {time}"), time.0, &task.stop.soft).await?);
            }
            WaitFor::Until(state) => state,
        };
        let cluster = world.cluster()?;
        let all = match state {
            State::Running | State::Ready => Selector::all(),
            State::Voter if cluster.is_etcd_alone() => Selector::all(),
            State::ApiServer | State::Voter => Selector(vec![Pick::ControlPlanes]),
        };
        let nodes = select(
            &cluster,
            self.nodes.as_ref().unwrap_or(&all),
            self.allow_empty,
        )
        .await?;
        if nodes.is_empty() {
            return Ok(());
        }
        // The task's timeout also stops this step, a moment later. Ending here first allows to report what was seen.
        let limit = self.within.map_or(task.timeout, |within| within.0);
        let patience = Patience {
            limit,
            every: EVERY,
            stop: task.stop.soft.clone(),
        };
        Ok(wait(
            format!("{} {}", nodes.len(), state.as_str()),
            &patience,
            || look(&cluster, &nodes, state),
        )
        .await?)
    }
}

/// Samples all nodes: how many are in the state, and the errors of the others.
async fn look(cluster: &Cluster, nodes: &[Arc<Node>], state: State) -> Attempt<()> {
    let seen: Vec<Result<(), String>> = match state {
        State::Running => join_all(nodes.iter().map(|node| running(node))).await,
        State::ApiServer => join_all(nodes.iter().map(|node| cluster.api_server(node))).await,
        State::Voter => join_all(nodes.iter().map(|node| voter(node))).await,
        State::Ready => match cluster.ready_nodes().await {
            Err(why) => return Attempt::NotYet(why),
            Ok((ready, _)) => {
                let is = |node: &Arc<Node>| {
                    if ready.contains(&node.name) {
                        Ok(())
                    } else {
                        Err("not Ready".to_owned())
                    }
                };
                nodes.iter().map(is).collect()
            }
        },
    };
    let others: Vec<String> = nodes
        .iter()
        .zip(&seen)
        .filter_map(|(node, seen)| Some(format!("{}: {}", node.name, seen.as_ref().err()?)))
        .collect();
    if others.is_empty() {
        return Attempt::Done(());
    }
    Attempt::NotYet(format!(
        "{} of {}, {}",
        nodes.len() - others.len(),
        nodes.len(),
        others.join(", ")
    ))
}

async fn running(node: &Node) -> Result<(), String> {
    if let Some(trouble) = node.trouble().await.map_err(|e| e.to_string())? {
        return Err(format!("the container {trouble}"));
    }
    let up = match node.role {
        Role::Etcd => node.agent().ask(Call::Hello, ASK).await.map(drop),
        Role::ControlPlane | Role::Worker => node.containerd(ASK).await,
    };
    match up {
        // the node was restarted in the meantime
        Err(AgentError::Lost { .. }) => node
            .renew(ASK)
            .await
            .map_err(|e| e.to_string())
            .and(Err("its agent was lost".into())),
        answer @ (Ok(()) | Err(AgentError::Refused { .. } | AgentError::Late { .. })) => {
            answer.map_err(|e| e.to_string())
        }
    }
}

/// A learner refuses to return its list, so a member that returns it is a voter.
async fn voter(node: &Node) -> Result<(), String> {
    if !node.role.has_member() {
        return Err("a worker has no etcd member".into());
    }
    let members = member_list(node, ASK).await?;
    let votes = Member::of_node(&members, &node.name, node.address)
        .is_some_and(|member| member.started() && !member.learner);
    if votes {
        Ok(())
    } else {
        Err("its own list does not show it as a voter".into())
    }
}
