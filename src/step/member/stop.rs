//! `member: {stop: …}`: stops a node's etcd.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::agent::Call;
use crate::cluster::node::Node;
use crate::cluster::only;
use crate::event::{Event, NodeChange};
use crate::step::{Result, StepError, World};
use crate::sys::clock::Stamp;
use crate::sys::words;
use crate::workflow::Selector;

/// etcd transfers its leadership before it ends; the agent waits for 20 s.
const ASK: Duration = Duration::from_secs(25);

/// A node whose etcd is stopped.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StopMember {
    /// The node.
    pub node: Selector,
    /// How to stop it.
    #[serde(default)]
    pub how: Ending,
}

words! {
    /// How a process or node is stopped.
    #[derive(Default)]
    Ending {
        /// With SIGTERM; a node is killed after 30 s.
        #[default]
        Stop = "stop",
        /// With SIGKILL.
        Kill = "kill",
    }
}

/// Stops a node's etcd, and waits until it has ended.
///
/// # Errors
/// [`StepError::Failed`] if it is not running or does not end.
pub(super) async fn stop(world: &World, stop: &StopMember) -> Result<()> {
    let cluster = world.cluster()?;
    let node = only(&cluster, &stop.node).await?;
    let began = Stamp::now();
    let publish = |change| {
        world.events.publish(Event::NodeChanged {
            node: node.name.clone(),
            change,
        })
    };
    // published first, so that invariants do not blame etcd for the outage
    publish(NodeChange::EtcdStopped { began });
    let ended = end(&node, stop.how).await;
    if ended.is_err() {
        publish(NodeChange::EtcdStarted);
    }
    ended?;
    world
        .events
        .note(format!("etcd of {} has ended", node.name));
    Ok(())
}

/// Stops etcd in a node without systemd.
///
/// # Errors
/// As [`stop`].
pub(in crate::step) async fn end(node: &Node, how: Ending) -> Result<()> {
    let ended = node
        .agent()
        .ask(
            Call::End {
                program: "etcd".into(),
                kill: how == Ending::Kill,
            },
            ASK,
        )
        .await;
    ended
        .map(drop)
        .map_err(|e| StepError::Failed(format!("{} etcd of {}: {e}", how.as_str(), node.name)))
}
