//! `restart`: restarts a process, or whole nodes.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::processes::ProcessList;
use crate::fault::{
    CheckContext, Component, FaultAction, FaultContext, Guard, InjectError, Signal,
    SignalledProcesses, Target, join_results,
};
use joinder_cluster::node::{Node, NodeError};
use joinder_model::workflow::{Findings, Selector};

const TERMINATE: Signal = Signal {
    name: "TERM",
    undone_by: None,
    // the kubelet restarts containers with an increasing delay
    effect_timeout: Duration::from_mins(1),
    describe_effect: describe_replacement,
};

/// Describes the effect of a restart once it shows: none of the signalled processes runs any more, and a new one does.
fn describe_replacement(signalled_pids: &[String], running: &ProcessList) -> Option<String> {
    let running_pids = running.pids();
    if running.contains_any(signalled_pids) || running_pids.is_empty() {
        return None;
    }
    Some(format!(
        "was replaced by process {}",
        running_pids.join(" and ")
    ))
}

/// Restarts a process, or whole nodes.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: again, on: {phase: kubelet-start}, do: {restart: {what: kube-apiserver, nodes: first}}}
/// ```
///
/// A process gets SIGTERM, and systemd or the kubelet restarts it. Nodes are killed and started again.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RestartFault")]
pub struct Restart {
    /// The process to act on, or `node`.
    #[serde(rename = "what")]
    pub component: Component,
    /// The target nodes. Required, except for `capi-control-plane-manager`.
    #[serde(default)]
    pub nodes: Selector,
}

#[async_trait]
impl FaultAction for Restart {
    fn describe(&self) -> String {
        format!("restart {}", self.component.describe_on(&self.nodes))
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::component(self.component, &self.nodes)]
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        if self.component == Component::Kubeadm {
            findings.report_with_help(
                &context.path.key("what"),
                "kubeadm cannot be restarted: nothing starts it again",
                "use `kill`, and join again in a later task",
            );
        }
    }

    fn needs_healing(&self) -> bool {
        false
    }

    /// Restarts the process, or the whole node, on each selected node.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let nodes = context.select_nodes_of(self.component, &self.nodes).await?;
        context.intend(&nodes, self.component.harm_of_stop());
        if self.component == Component::Node {
            context.shared.mark_stopped_by_fault(&nodes);
            let reports =
                join_results(nodes.iter().map(|node| restart_node(node, context))).await?;
            Ok(Box::new(RestartedNodes { reports }))
        } else {
            // systemd or the kubelet starts the process again.
            let terminated = SignalledProcesses::send(TERMINATE, self.component, &nodes).await?;
            Ok(Box::new(terminated))
        }
    }
}

/// Kills and starts a node, and returns a report of that.
async fn restart_node(node: &Node, context: &FaultContext) -> Result<String, NodeError> {
    let no_grace = None;
    let exit = node.restart(no_grace, &context.shared.hard_stop).await?;
    Ok(format!("container {} {exit} and runs again", node.name))
}

struct RestartedNodes {
    reports: Vec<String>,
}

#[async_trait]
impl Guard for RestartedNodes {
    async fn proof(&self) -> Option<String> {
        Some(self.reports.join(", "))
    }
}
