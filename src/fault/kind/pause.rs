//! `pause`: pauses a process, or whole nodes.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::cluster::node::Node;
use crate::fault::{
    Component, Down, Effect, FaultContext, Guard, Kind, Place, Processes, Refused, Target, Until,
    all,
};
use crate::workflow::{Findings, Selector};

const PAUSE: Effect = Effect {
    signal: "STOP",
    limit: Duration::from_secs(5),
    shown: |ids, running| {
        ids.iter()
            .all(|id| running.get(id).is_some_and(|state| state == "T"))
            .then(|| "is paused".into())
    },
    undo: Some("CONT"),
};

/// Pauses a process, or whole nodes, until the fault ends.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: still, on: {event: learner-announced}, do: {pause: {what: etcd, nodes: first}}, until: 3s}
/// ```
///
/// A process gets SIGSTOP, and SIGCONT at the end. Nodes are paused by the container engine. If kubeadm is paused, `until` must be a
/// duration, because the step waits for kubeadm.
///
/// Proof: the kernel, or the engine, reports the pause.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    /// What to pause.
    pub what: Component,
    /// On which nodes.
    pub nodes: Selector,
}

#[async_trait]
impl Kind for Pause {
    fn describe(&self) -> String {
        format!("pause {}", self.what.on(&self.nodes))
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::component(self.what, &self.nodes).lasting()]
    }

    fn check(&self, place: &Place<'_>, findings: &mut Findings<'_>) {
        let pauses_kubeadm = match self.what {
            Component::Kubeadm => true,
            Component::Node => {
                let nodes = place.nodes.selected(&self.nodes).nodes;
                place
                    .points
                    .kubeadm_on
                    .as_ref()
                    .is_some_and(|kubeadm_on| !kubeadm_on.is_disjoint(&nodes))
            }
            _ => false,
        };
        if pauses_kubeadm && !matches!(place.fault.until, Until::After(_)) {
            findings.wrong_with(
                &place.at,
                "the step would never end: it waits for kubeadm, which is paused until the fault ends",
                "add a time, such as `until: 5s`",
            );
        }
    }

    fn works_without_shell(&self) -> bool {
        self.what == Component::Node
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, Refused> {
        let nodes = context.nodes(&self.nodes).await?;
        if self.what != Component::Node {
            return Ok(Box::new(Processes::signal(self.what, PAUSE, &nodes).await?));
        }
        let paused = PausedNodes(nodes);
        match all(paused.0.iter().map(|node| node.pause())).await {
            Ok(_) => Ok(Box::new(paused)),
            Err(why) => Err(Refused::Failed(why).after_healing(&paused).await),
        }
    }
}

struct PausedNodes(Vec<Arc<Node>>);

#[async_trait]
impl Guard for PausedNodes {
    fn down(&self) -> Down {
        Down {
            nodes: self.0.iter().map(|node| node.name.clone()).collect(),
            lasts: true,
        }
    }

    async fn proof(&self) -> Option<String> {
        let states = all(self.0.iter().map(async |node| match node.trouble().await {
            Ok(Some(how)) if how.contains("paused") => Ok(format!("container {} {how}", node.name)),
            _ => Err("it runs"),
        }));
        Some(states.await.ok()?.join(", "))
    }

    async fn heal(&self) -> Result<(), String> {
        all(self.0.iter().map(|node| node.resume())).await.map(drop)
    }
}
