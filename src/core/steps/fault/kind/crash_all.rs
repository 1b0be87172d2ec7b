//! `crashAll`: kills all nodes at the same time, like a power failure. The page cache is kept, so written data is not lost.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::kill::kill_nodes;
use crate::fault::{Component, FaultAction, FaultContext, Guard, InjectError, Target};
use joinder_model::workflow::Selector;

/// Kills all nodes at the same time, like a power failure, and starts them when the fault ends.
///
/// ```yaml
/// - name: power failure
///   wait: {time: 3s}
///   faults:
///   - {id: dark, on: {after: 1s}, do: {crashAll: {}}}
/// ```
///
/// Written data is not lost, because the machine keeps the page cache; `powerOff` loses it.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CrashAll {}

#[async_trait]
impl FaultAction for CrashAll {
    fn describe(&self) -> String {
        "kill all nodes at the same time".into()
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::component(Component::Node, &Selector::all())]
    }

    fn turns_nodes_off(&self) -> bool {
        true
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let nodes = context.shared.cluster.nodes.clone();
        context.intend(&nodes, Component::Node.harm_of_stop());
        kill_nodes(nodes, context).await
    }
}
