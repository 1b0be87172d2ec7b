//! `bandwidth`: a token bucket on the network interface of nodes.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::shaped_nodes::{ShapedNodes, bytes_per_second, check_rate};
use crate::fault::{
    CheckContext, FaultAction, FaultContext, Guard, InjectError, Target, TrafficControl,
};
use joinder_agent::traffic::Shape;
use joinder_model::event::Harm;
use joinder_model::workflow::{Findings, Selector, Size};

/// Limits how fast nodes send.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: slow, on: {phase: etcd}, do: {bandwidth: {nodes: leader, rate: 1MiB}}}
/// ```
///
/// Select the node that sends the most: usually the leader.
///
/// Proof: packets had to wait. Does not apply in a kernel without `sch_tbf`; `to` also needs `sch_htb` and `cls_u32`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Bandwidth {
    /// The target nodes.
    pub nodes: Selector,
    /// Only limit what they send to these nodes, or to `load-balancer`. Default: everything.
    pub to: Option<Selector>,
    /// Bytes per second.
    pub rate: Size,
}

#[async_trait]
impl FaultAction for Bandwidth {
    fn describe(&self) -> String {
        let Self { nodes, to, rate } = self;
        match to {
            Some(to) => format!("limit the link from {nodes} to {to} to {rate} per second"),
            None => format!("limit what {nodes} sends to {rate} per second"),
        }
    }

    fn targets(&self) -> Vec<Target> {
        let mut targets = vec![Target::network(&self.nodes)];
        targets.extend(
            self.to
                .iter()
                .map(|to| Target::link("to", to, &self.nodes).or_load_balancer()),
        );
        targets
    }

    fn traffic_control(&self) -> Option<TrafficControl> {
        Some(TrafficControl::TokenBucket)
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        check_rate(self.rate, &context.path, findings);
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let destinations = match &self.to {
            Some(to) => Some(context.addresses_of(to, &context.select_nodes(to).await?)),
            None => None,
        };

        let mut guard = ShapedNodes::new(Shape::Rate(bytes_per_second(self.rate)));
        let nodes = context.select_nodes(&self.nodes).await?;
        context.intend(&nodes, &[Harm::Disruption]);
        for node in &nodes {
            guard.add(node, destinations.clone()).await?;
        }
        Ok(Box::new(guard))
    }
}
