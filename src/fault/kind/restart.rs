//! `restart`: restarts a process, or whole nodes.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{
    Component, Down, Effect, FaultContext, Guard, Kind, Place, Processes, Refused, Target, all,
    ended,
};
use crate::workflow::{Findings, Selector};

const RESTART: Effect = Effect {
    signal: "TERM",
    // the kubelet restarts containers with an increasing delay
    limit: Duration::from_mins(1),
    shown: |ids, running| {
        let next: Vec<&str> = running.keys().map(String::as_str).collect();
        (ended(ids, running) && !next.is_empty())
            .then(|| format!("was replaced by process {}", next.join(" and ")))
    },
    undo: None,
};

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
///
/// Proof: a new process with the same name, or the exit code of the container.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RestartFault")]
pub struct Restart {
    /// What to restart.
    pub what: Component,
    /// On which nodes.
    pub nodes: Selector,
}

#[async_trait]
impl Kind for Restart {
    fn describe(&self) -> String {
        format!("restart {}", self.what.on(&self.nodes))
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::component(self.what, &self.nodes)]
    }

    fn check(&self, place: &Place<'_>, findings: &mut Findings<'_>) {
        if self.what == Component::Kubeadm {
            findings.wrong_with(
                &place.at.key("what"),
                "kubeadm cannot be restarted: nothing starts it again",
                "use `kill`, and join again in a later task",
            );
        }
    }

    fn heals(&self) -> bool {
        false
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, Refused> {
        let nodes = context.nodes(&self.nodes).await?;
        if self.what != Component::Node {
            return Ok(Box::new(
                Processes::signal(self.what, RESTART, &nodes).await?,
            ));
        }
        context.takes_down(&nodes);
        let restarted = nodes.iter().map(async |node| {
            node.restart(None, &context.hard)
                .await
                .map(|how| format!("container {} {how} and runs again", node.name))
        });
        let how = all(restarted).await.map_err(Refused::Failed)?;
        Ok(Box::new(RestartedNodes {
            names: nodes.iter().map(|node| node.name.clone()).collect(),
            how,
        }))
    }
}

struct RestartedNodes {
    names: Vec<String>,
    /// The result for each node.
    how: Vec<String>,
}

#[async_trait]
impl Guard for RestartedNodes {
    fn down(&self) -> Down {
        Down {
            nodes: self.names.clone(),
            lasts: false,
        }
    }

    async fn proof(&self) -> Option<String> {
        Some(self.how.join(", "))
    }
}
