//! `member: {stop: …}`: stops a node's etcd.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::step::{CaseContext, Result, StepError};
use joinder_agent::Call;
use joinder_cluster::node::Node;
use joinder_cluster::select_one_node;
use joinder_model::workflow::Selector;
use joinder_system::string_enum;

/// etcd transfers its leadership before it ends; the agent waits for 20 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(25);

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

string_enum! {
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

impl StopMember {
    /// Stops the node's etcd, and waits until it has ended.
    pub(super) async fn run(&self, context: &CaseContext) -> Result<()> {
        let cluster = context.cluster()?;
        let node = select_one_node(&cluster, &self.node).await?;

        context.intend_etcd_outage(&node);
        if let Err(error) = stop_etcd(&node, self.how).await {
            context.release_etcd(&node);
            return Err(error);
        }

        context
            .events
            .note(format!("etcd of {} has ended", node.name));
        Ok(())
    }
}

/// Stops etcd in a node without systemd. Fails if it is not running or does not end.
pub(crate) async fn stop_etcd(node: &Node, method: Ending) -> Result<()> {
    let request = Call::StopDaemon {
        program: "etcd".into(),
        kill: method == Ending::Kill,
    };

    match node.agent().request(request, STOP_TIMEOUT).await {
        Ok(_) => Ok(()),
        Err(error) => Err(StepError::during(
            format!("{} etcd of {}", method.as_str(), node.name),
            error,
        )),
    }
}
