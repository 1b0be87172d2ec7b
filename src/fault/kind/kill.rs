//! `kill`: kills a process, or whole nodes.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio_util::sync::CancellationToken;

use crate::cluster::node::Node;
use crate::engine::Fault;
use crate::fault::{
    Component, Down, Effect, FaultContext, Guard, Kind, Processes, Refused, Target, all, ended,
};
use crate::workflow::Selector;

const KILL: Effect = Effect {
    signal: "KILL",
    limit: Duration::from_secs(5),
    shown: |ids, running| ended(ids, running).then(|| "has ended".into()),
    undo: None,
};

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
///
/// Proof: the process has ended, or the exit code of the container.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Kill {
    /// What to kill.
    pub what: Component,
    /// On which nodes.
    pub nodes: Selector,
}

#[async_trait]
impl Kind for Kill {
    fn describe(&self) -> String {
        format!("kill {}", self.what.on(&self.nodes))
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::component(self.what, &self.nodes)]
    }

    fn heals(&self) -> bool {
        self.what == Component::Node
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, Refused> {
        let nodes = context.nodes(&self.nodes).await?;
        match self.what {
            Component::Node => kill_nodes(nodes, context).await,
            process => Ok(Box::new(Processes::signal(process, KILL, &nodes).await?)),
        }
    }
}

struct KilledNodes {
    nodes: Vec<Arc<Node>>,
    /// Stops the restart.
    hard: CancellationToken,
    /// How each node ended, according to the engine.
    how: Vec<String>,
}

/// Kills nodes in parallel.
pub(super) async fn kill_nodes(
    nodes: Vec<Arc<Node>>,
    context: &FaultContext,
) -> Result<Box<dyn Guard>, Refused> {
    context.takes_down(&nodes);
    let mut killed = KilledNodes {
        nodes,
        hard: context.hard.clone(),
        how: Vec::new(),
    };
    let ended = killed.nodes.iter().map(async |node| {
        node.end(None, &killed.hard)
            .await
            .map(|how| format!("container {} {how}", node.name))
    });
    match all(ended).await {
        Ok(how) => killed.how = how,
        Err(why) => return Err(Refused::Failed(why).after_healing(&killed).await),
    }
    Ok(Box::new(killed))
}

#[async_trait]
impl Guard for KilledNodes {
    fn down(&self) -> Down {
        Down {
            nodes: self.nodes.iter().map(|node| node.name.clone()).collect(),
            lasts: true,
        }
    }

    async fn proof(&self) -> Option<String> {
        Some(self.how.join(", "))
    }

    async fn heal(&self) -> Result<(), String> {
        all(self
            .nodes
            .iter()
            .map(async |node| match node.trouble().await {
                Ok(Some(_)) => node.begin(&self.hard).await,
                Ok(None) => Ok(()),
                // the workflow has removed it
                Err(e) if e.is(Fault::NotFound) => Ok(()),
                Err(e) => Err(e.into()),
            }))
        .await
        .map(drop)
    }
}
