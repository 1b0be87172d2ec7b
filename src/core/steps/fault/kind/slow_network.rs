//! `slowNetwork`: netem delays and drops the packets between two sets of nodes.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::fault_context::node_names;
use crate::fault::shaped_nodes::{ShapedNodes, bytes_per_second, check_rate};
use crate::fault::{
    CheckContext, FaultAction, FaultContext, Guard, InjectError, Target, TrafficControl,
};
use joinder_agent::traffic::{Impairment, Shape};
use joinder_model::event::Harm;
use joinder_model::workflow::{DurationSpec, Findings, Selector, SelectorTerm, Size};

/// Delays or drops the packets between two sets of nodes, as between two sites.
///
/// ```yaml
/// - {name: far away, fault: {id: wan, do: {slowNetwork: {from: cp1, to: cp2, latency: 80ms, loss: 2%}}}}
/// ```
///
/// Each direction gets these values, so a round trip takes twice the `latency`. Packets from the load balancer, and those to pods, are not affected.
///
/// Proof: packets were dropped, or without `loss`, delayed. On a kernel without `sch_netem`, the workflow is refused before its first task.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SlowNetwork {
    /// The nodes on one side.
    from: Selector,
    /// Those on the other side, or `load-balancer`.
    to: Selector,
    /// The delay of each packet. Default: none.
    latency: Option<DurationSpec>,
    /// The delay varies by up to this, which can reorder packets. Default: none.
    jitter: Option<DurationSpec>,
    /// The share of packets that are dropped, as in `0.5%`. Default: none.
    #[schemars(with = "Option<String>")]
    loss: Option<Percentage>,
    /// The bytes per second that each node can send to the other side. Default: no limit.
    rate: Option<Size>,
    /// Packets in the other direction are not affected.
    #[serde(default)]
    one_way: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(try_from = "String")]
struct Percentage(f64);

#[derive(Debug, thiserror::Error)]
#[error(
    "{0:?} is not a percentage below 100%\nhelp: write it as in 0.5%; `partition` drops all packets"
)]
struct InvalidPercentage(String);

impl TryFrom<String> for Percentage {
    type Error = InvalidPercentage;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        match text
            .strip_suffix('%')
            .and_then(|number| number.trim().parse().ok())
        {
            Some(number) if (0.0..100.0).contains(&number) => Ok(Self(number)),
            _ => Err(InvalidPercentage(text)),
        }
    }
}

impl Percentage {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "it is between 0 and 100"
    )]
    fn of_max_u32(self) -> u32 {
        (self.0 / 100.0 * f64::from(u32::MAX)) as u32
    }
}

impl SlowNetwork {
    fn impairment(&self) -> Impairment {
        Impairment {
            latency: self.latency.map_or(Duration::ZERO, DurationSpec::duration),
            jitter: self.jitter.map_or(Duration::ZERO, DurationSpec::duration),
            loss: self.loss.map_or(0, Percentage::of_max_u32),
            bytes_per_second: self.rate.map(bytes_per_second),
        }
    }
}

#[async_trait]
impl FaultAction for SlowNetwork {
    fn describe(&self) -> String {
        let mut effects = Vec::new();
        effects.extend(self.latency.map(|time| format!("latency {time}")));
        effects.extend(self.jitter.map(|time| format!("jitter {time}")));
        effects.extend(self.loss.map(|Percentage(share)| format!("loss {share}%")));
        effects.extend(self.rate.map(|rate| format!("{rate} per second")));
        let is_one_way = self.one_way || self.to.0 == [SelectorTerm::LoadBalancer];
        let and_back = if is_one_way { "" } else { " and back" };
        format!(
            "{} from {} to {}{and_back}",
            effects.join(", "),
            self.from,
            self.to
        )
    }

    fn targets(&self) -> Vec<Target> {
        let other_side = if self.one_way {
            Target::link("to", &self.to, &self.from)
        } else {
            Target::network(&self.to).selected_by("to")
        };
        vec![
            Target::network(&self.from).selected_by("from"),
            other_side.or_load_balancer(),
        ]
    }

    fn traffic_control(&self) -> Option<TrafficControl> {
        Some(TrafficControl::Netem)
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        let impairment = self.impairment();
        if impairment.latency.is_zero() && impairment.loss == 0 {
            findings.report_with_help(
                &context.path,
                "this neither delays nor drops packets",
                "add `latency` or `loss`; for a rate alone, use `bandwidth`",
            );
        }
        if self.from == self.to && context.topology.select(&self.from).nodes.len() == 1 {
            findings.report(&context.path, "`from` and `to` select the same node");
        }
        if let Some(rate) = self.rate {
            check_rate(rate, &context.path, findings);
        }
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let near = context.select_nodes(&self.from).await?;
        let far = context.select_nodes(&self.to).await?;
        context.intend(&near, &[Harm::Disruption]);
        context.intend(&far, &[Harm::Disruption]);

        let mut guard = ShapedNodes::new(Shape::Impaired(self.impairment()));
        for node in &context.shared.cluster.nodes {
            // A node can be on both sides.
            let mut destinations = Vec::new();
            if node_names(&near).contains(&node.name) {
                destinations.extend(context.addresses_of(&self.to, &far));
            }
            if node_names(&far).contains(&node.name) && !self.one_way {
                destinations.extend(context.addresses_of(&self.from, &near));
            }
            if !destinations.is_empty() {
                guard.add(node, Some(destinations)).await?;
            }
        }
        Ok(Box::new(guard))
    }
}
