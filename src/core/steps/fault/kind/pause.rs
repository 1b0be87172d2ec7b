//! `pause`: pauses a process, or whole nodes.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::processes::ProcessList;
use crate::fault::{
    CheckContext, Component, FaultAction, FaultContext, Guard, InjectError, NodeErrors, Signal,
    SignalledProcesses, StepDriver, Target, Until, heal_after_failure, join_results,
};
use joinder_cluster::LoadBalancer;
use joinder_cluster::node::{ContainerProblem, Node};
use joinder_model::event::Harm;
use joinder_model::workflow::{Findings, Selector};

const PAUSE: Signal = Signal {
    name: "STOP",
    undone_by: Some("CONT"),
    effect_timeout: Duration::from_secs(5),
    describe_effect: describe_pause,
};

fn describe_pause(signalled_pids: &[String], running: &ProcessList) -> Option<String> {
    if signalled_pids.iter().all(|pid| running.is_paused(pid)) {
        Some("is paused".into())
    } else {
        None
    }
}

/// Pauses a process, or whole nodes, until the fault ends.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: still, on: {event: learner-announced}, do: {pause: {what: etcd, nodes: first}}, until: 3s}
/// ```
///
/// A process gets SIGSTOP, and SIGCONT at the end. If kubeadm or Cluster API's manager is paused,
/// `until` must be a duration, because the step waits for them.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    /// The process to act on, or `node`.
    #[serde(rename = "what")]
    pub component: Component,
    /// The target nodes; with `what: node`, also `load-balancer`. Required, except for `capi-control-plane-manager`.
    #[serde(default)]
    pub nodes: Selector,
}

impl Pause {
    /// The process that the step waits for, if it is certain that this fault pauses it.
    fn paused_process_of_step(&self, context: &CheckContext<'_>) -> Option<&'static str> {
        if self.component.is_in_management_cluster() {
            let is_awaited = context.activity.driver == StepDriver::ClusterApi;
            return is_awaited.then_some("Cluster API");
        }
        self.pauses_kubeadm(context).then_some("kubeadm")
    }

    /// Whether it is certain that this fault pauses the step's kubeadm: the process itself, or a node on which it runs.
    fn pauses_kubeadm(&self, context: &CheckContext<'_>) -> bool {
        match self.component {
            Component::Kubeadm => true,
            Component::Node => {
                let Some(kubeadm_nodes) = &context.activity.kubeadm_nodes else {
                    // It is not known yet where kubeadm will run.
                    return false;
                };
                let paused_nodes = context.topology.select(&self.nodes).nodes;
                paused_nodes.iter().any(|node| kubeadm_nodes.contains(node))
            }
            _ => false,
        }
    }
}

#[async_trait]
impl FaultAction for Pause {
    fn describe(&self) -> String {
        format!("pause {}", self.component.describe_on(&self.nodes))
    }

    fn targets(&self) -> Vec<Target> {
        let target = Target::component(self.component, &self.nodes).until_healed();
        match self.component {
            Component::Node => vec![target.or_load_balancer()],
            _ => vec![target],
        }
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        let ends_by_itself = matches!(context.fault.until, Until::After(_));
        if let Some(awaited) = self.paused_process_of_step(context)
            && !ends_by_itself
        {
            let message = format!(
                "the step would never end: it waits for {awaited}, which is paused until the fault ends"
            );
            findings.report_with_help(&context.path, message, "add a time, such as `until: 5s`");
        }
    }

    fn needs_shell(&self) -> bool {
        self.component != Component::Node
    }

    /// Sends SIGSTOP to the process on each selected node, or lets the engine pause the whole nodes. If a node cannot be paused, the others
    /// are resumed.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let nodes = context.select_nodes_of(self.component, &self.nodes).await?;
        context.intend(&nodes, self.component.harm_of_stop());
        if self.component != Component::Node {
            let guard = SignalledProcesses::send(PAUSE, self.component, &nodes).await?;
            return Ok(Box::new(guard));
        }

        let load_balancer = context
            .shared
            .cluster
            .load_balancer
            .clone()
            .filter(|_| self.nodes.has_load_balancer());
        if load_balancer.is_some() {
            context.intend(&context.shared.cluster.nodes, &[Harm::ApiOutage]);
        }
        let guard = PausedNodes {
            nodes,
            load_balancer,
        };
        match guard.pause().await {
            Ok(()) => Ok(Box::new(guard)),
            Err(errors) => Err(heal_after_failure(&guard, errors.into()).await),
        }
    }
}

struct PausedNodes {
    nodes: Vec<Arc<Node>>,
    load_balancer: Option<Arc<LoadBalancer>>,
}

impl PausedNodes {
    async fn pause(&self) -> Result<(), NodeErrors> {
        join_results(self.nodes.iter().map(|node| node.pause())).await?;
        join_results(self.load_balancer.as_deref().map(LoadBalancer::pause)).await?;
        Ok(())
    }
}

#[async_trait]
impl Guard for PausedNodes {
    /// Returns `None` unless the engine reports every one of the containers as paused.
    async fn proof(&self) -> Option<String> {
        let requests = self.nodes.iter().map(|node| prove_paused(node));

        let mut proofs = Vec::new();
        for proof in join_all(requests).await {
            proofs.push(proof?);
        }
        if let Some(load_balancer) = &self.load_balancer {
            proofs.push(
                load_balancer
                    .is_paused()
                    .await
                    .then(|| "the load balancer is paused".to_owned())?,
            );
        }
        Some(proofs.join(", "))
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        let nodes = join_results(self.nodes.iter().map(|node| node.resume())).await;
        join_results(self.load_balancer.as_deref().map(LoadBalancer::resume)).await?;
        nodes?;
        Ok(())
    }
}

/// `None` unless the engine reports the container as paused.
async fn prove_paused(node: &Node) -> Option<String> {
    match node.container_problem().await {
        Ok(Some(state @ ContainerProblem::Paused)) => {
            Some(format!("container {} {state}", node.name))
        }
        _ => None,
    }
}
