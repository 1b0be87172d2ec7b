//! `kill`: kills a process, or whole nodes.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio_util::sync::CancellationToken;

use crate::fault::processes::ProcessList;
use crate::fault::{
    Component, FaultAction, FaultContext, Guard, InjectError, NodeErrors, Signal,
    SignalledProcesses, Target, heal_after_failure, join_results,
};
use joinder_cluster::node::{Node, NodeError};
use joinder_containers::engine::EngineErrorKind;
use joinder_model::workflow::Selector;

const KILL: Signal = Signal {
    name: "KILL",
    undone_by: None,
    effect_timeout: Duration::from_secs(5),
    describe_effect: describe_end,
};

fn describe_end(signalled_pids: &[String], running: &ProcessList) -> Option<String> {
    if running.contains_any(signalled_pids) {
        None
    } else {
        Some("has ended".into())
    }
}

/// Kills a process, or whole nodes.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: dead, on: {event: learner-announced}, do: {kill: {what: etcd, nodes: first}}}
/// ```
///
/// A process gets SIGKILL. systemd and the kubelet restart their processes; kubeadm is not restarted. Nodes are killed by the container
/// engine, and started when the fault ends. Written data is not lost, because the machine keeps the page cache.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Kill {
    /// The process to act on, or `node`.
    #[serde(rename = "what")]
    pub component: Component,
    /// The target nodes. Required, except for `capi-control-plane-manager`.
    #[serde(default)]
    pub nodes: Selector,
}

#[async_trait]
impl FaultAction for Kill {
    fn describe(&self) -> String {
        format!("kill {}", self.component.describe_on(&self.nodes))
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::component(self.component, &self.nodes)]
    }

    fn needs_healing(&self) -> bool {
        self.component == Component::Node
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let nodes = context.select_nodes_of(self.component, &self.nodes).await?;
        context.intend(&nodes, self.component.harm_of_stop());
        if self.component == Component::Node {
            return kill_nodes(nodes, context).await;
        }

        let guard = SignalledProcesses::send(KILL, self.component, &nodes).await?;
        Ok(Box::new(guard))
    }
}

/// Kills the containers of these nodes in parallel, and returns the guard that starts them again when the fault is healed. If one cannot
/// be killed, the others are started again at once.
pub(super) async fn kill_nodes(
    nodes: Vec<Arc<Node>>,
    context: &FaultContext,
) -> Result<Box<dyn Guard>, InjectError> {
    context.shared.mark_stopped_by_fault(&nodes);
    let mut guard = KilledNodes {
        nodes,
        hard_stop: context.shared.hard_stop.clone(),
        exit_reports: Vec::new(),
    };

    let kills = guard.nodes.iter().map(|node| guard.kill(node));
    match join_results(kills).await {
        Ok(exit_reports) => {
            guard.exit_reports = exit_reports;
            Ok(Box::new(guard))
        }
        Err(errors) => Err(heal_after_failure(&guard, errors.into()).await),
    }
}

struct KilledNodes {
    nodes: Vec<Arc<Node>>,
    hard_stop: CancellationToken,
    /// How each node ended, according to the engine.
    exit_reports: Vec<String>,
}

impl KilledNodes {
    /// Returns how the container ended.
    async fn kill(&self, node: &Node) -> Result<String, NodeError> {
        let exit = node.kill_container(&self.hard_stop).await?;
        Ok(format!("container {} {exit}", node.name))
    }

    /// Starts the node's container again, unless it already runs or no longer exists.
    async fn start_if_stopped(&self, node: &Node) -> Result<(), NodeError> {
        match node.container_problem().await {
            Ok(Some(_stopped)) => node.start_container(&self.hard_stop).await,
            Ok(None) => Ok(()),
            // a later step of the workflow has removed the node
            Err(error) if error.has_kind(EngineErrorKind::NotFound) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

#[async_trait]
impl Guard for KilledNodes {
    async fn proof(&self) -> Option<String> {
        Some(self.exit_reports.join(", "))
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        join_results(self.nodes.iter().map(|node| self.start_if_stopped(node))).await?;
        Ok(())
    }
}
