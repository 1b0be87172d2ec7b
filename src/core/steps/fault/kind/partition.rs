//! `partition`: `nft` rules in the nodes drop and count packets. joinder samples members from inside their nodes, so sampling continues.

use std::collections::BTreeSet;
use std::iter::zip;
use std::num::NonZeroU16;
use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::fault_context::hosts_of;
use crate::fault::partition_rules::{PartitionRules, join_with_commas};
use crate::fault::{
    CheckContext, FaultAction, FaultContext, Guard, InjectError, NodeErrors, NotApplicable, Target,
    heal_after_failure, join_proofs, join_results,
};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::{Node, PacketFilter, path};
use joinder_cluster::{ClusterNetwork, Host};
use joinder_model::event::Harm;
use joinder_model::text::style::surround_nonempty;
use joinder_model::workflow::{Findings, Selector};

/// Disconnects nodes from others: packets between them are dropped.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: split, on: {after: 5s}, do: {partition: {from: leader, to: followers, oneWay: true}}, until: 10s}
/// - {name: firewall, fault: {id: peers, do: {partition: {from: cp2, to: cp1, ports: [2380], reject: true}}}}
/// ```
///
/// `nft` rules on both sides drop the packets, including multicast, those of pods, and those of a virtual IP, wherever it moves. A node that
/// restarts stays disconnected, but one that is created later is not affected. Traffic to the load balancer still arrives, unless `to` has
/// `load-balancer`.
///
/// Proof: the number of packets that either side has dropped. Does not apply if the image has no `nft`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Partition {
    /// The nodes on one side.
    pub from: Selector,
    /// The nodes that they cannot reach.
    pub to: Selector,
    /// Packets in the other direction still arrive. Those for a virtual IP only do if the sender already knows its MAC address.
    #[serde(default)]
    pub one_way: bool,
    /// Only packets to these TCP ports, as with a firewall. Default: all packets.
    #[serde(default)]
    pub ports: Vec<NonZeroU16>,
    /// Refuse connections at once. Otherwise they get no response.
    #[serde(default)]
    pub reject: bool,
}

#[async_trait]
impl FaultAction for Partition {
    fn describe(&self) -> String {
        let and_back = if self.one_way { "" } else { " and back" };
        let verb = if self.reject { "reject" } else { "drop" };
        let ports = surround_nonempty(" for port ", &join_with_commas(&self.ports), "");
        format!(
            "{verb} packets{ports} from {} to {}{and_back}",
            self.from, self.to
        )
    }

    fn targets(&self) -> Vec<Target> {
        vec![
            Target::link("from", &self.from, &self.to),
            Target::link("to", &self.to, &self.from).or_load_balancer(),
        ]
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        let from = context.topology.select(&self.from);
        let to = context.topology.select(&self.to);
        let is_from_single_node = from.nodes.len() == 1 && !from.depends_on_etcd;
        if is_from_single_node && from == to {
            findings.report(&context.path, InjectError::PartitionOfOneNode.to_string());
        }
    }

    /// Adds a packet filter to each node on either side.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let sources = context.select_nodes(&self.from).await?;
        let destinations = context.select_nodes(&self.to).await?;
        self.intend_harm(&sources, &destinations, context);

        let cluster = &context.shared.cluster;
        let sides = Sides {
            from: hosts_of(&self.from, &sources),
            to: hosts_of(&self.to, &destinations),
        };
        let mut nodes = Vec::new();
        let mut filters = Vec::new();
        for node in &cluster.nodes {
            let rules = self.rules_for(Host::node(node.index), &sides, &cluster.network);
            if !rules.is_empty() {
                nodes.push(node.clone());
                filters.push(rules.to_filter());
            }
        }
        if nodes.is_empty() {
            return Err(InjectError::PartitionOfOneNode);
        }

        let guard = FilteredNodes {
            filter_name: context.unique_safe_name(),
            nodes,
        };
        match guard.add_filters(filters, context).await {
            Ok(()) => Ok(Box::new(guard)),
            Err(error) => Err(heal_after_failure(&guard, error).await),
        }
    }
}

/// The machines that the selectors have selected. A node can be on both sides.
struct Sides {
    from: Vec<Host>,
    to: Vec<Host>,
}

impl Partition {
    fn intend_harm(&self, from: &[Arc<Node>], to: &[Arc<Node>], context: &FaultContext) {
        context.intend(from, &[Harm::Disruption]);
        context.intend(to, &[Harm::Disruption]);
        if self.to.has_load_balancer() {
            context.intend(from, &[Harm::ApiOutage]);
        }
        // Only the larger side can keep a quorum. Of two equal sides, the first is meant to be down.
        if self.blocks_etcd_peers() {
            let smaller_side = if from.len() <= to.len() { from } else { to };
            context.intend(smaller_side, &[Harm::Outage]);
        }
    }

    fn blocks_etcd_peers(&self) -> bool {
        let blocks_all_ports = self.ports.is_empty();
        blocks_all_ports
            || self
                .ports
                .iter()
                .any(|port| port.get() == path::ETCD_PEER_PORT)
    }

    fn rules_for<'a>(
        &'a self,
        node: Host,
        sides: &Sides,
        network: &'a ClusterNetwork,
    ) -> PartitionRules<'a> {
        let mut directions = vec![(&sides.from, &sides.to)];
        if !self.one_way {
            directions.push((&sides.to, &sides.from));
        }

        let mut blocked_receivers = BTreeSet::new();
        let mut blocked_senders = BTreeSet::new();
        for (senders, receivers) in directions {
            if senders.contains(&node) {
                blocked_receivers.extend(receivers);
            }
            if receivers.contains(&node) {
                blocked_senders.extend(senders);
            }
        }
        // A node is never cut off from itself.
        blocked_receivers.remove(&node);
        blocked_senders.remove(&node);

        PartitionRules {
            network,
            node,
            blocked_receivers: Vec::from_iter(blocked_receivers),
            blocked_senders: Vec::from_iter(blocked_senders),
            ports: &self.ports,
            reject: self.reject,
        }
    }
}

struct FilteredNodes {
    filter_name: String,
    nodes: Vec<Arc<Node>>,
}

impl FilteredNodes {
    /// Gives each node the filter with its index, all at the same time.
    async fn add_filters(
        &self,
        filters: Vec<PacketFilter>,
        context: &FaultContext,
    ) -> Result<(), InjectError> {
        let requests = zip(&self.nodes, filters)
            .map(|(node, filter)| node.add_packet_filter(&self.filter_name, filter));
        let results = join_all(requests).await;

        for (node, result) in zip(&self.nodes, results) {
            let warnings = match result {
                Ok(warnings) => warnings,
                Err(error @ AgentError::Refused { .. }) => {
                    return Err(NotApplicable::Script(error).into());
                }
                Err(error) => return Err(error.into()),
            };
            for warning in warnings {
                let message = format!("fault {:?} on {}: {warning}", context.id, node.name);
                context.shared.events.warn(message);
            }
        }
        Ok(())
    }

    async fn prove_on(&self, node: &Node) -> Option<String> {
        let count = node.count_dropped_packets(&self.filter_name).await?;
        (count > 0).then(|| format!("{}: {count} packets dropped", node.name))
    }
}

#[async_trait]
impl Guard for FilteredNodes {
    async fn proof(&self) -> Option<String> {
        join_proofs(self.nodes.iter().map(|node| self.prove_on(node))).await
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        let nodes = self.nodes.iter();
        join_results(nodes.map(|node| node.remove_packet_filter(&self.filter_name))).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_cluster::NetworkOptions;
    use joinder_containers::engine::api::Subnet;
    use joinder_model::workflow::IpFamily;

    /// The filter of a node in a partition from the first node to all three. `None` if it needs no rules.
    fn filter_of(node: u8, settings: &str) -> Option<PacketFilter> {
        let partition: Partition =
            serde_saphyr::from_str(&format!("{{from: cp1, to: all, {settings}}}"))
                .expect("a fault");
        let sides = Sides {
            from: vec![Host::node(1)],
            to: [1, 2, 3].map(Host::node).into(),
        };
        let network = ClusterNetwork {
            name: "lab".into(),
            subnet: Subnet([10, 213, 7]),
            options: NetworkOptions {
                ip_family: IpFamily::Dual,
                ..NetworkOptions::default()
            },
        };

        let rules = partition.rules_for(Host::node(node), &sides, &network);
        (!rules.is_empty()).then(|| rules.to_filter())
    }

    #[test]
    fn each_side_drops_the_packets_of_the_other_and_not_its_own() {
        for (node, expected) in [
            (1, "ip daddr { 10.213.7.12, 10.213.7.13 } counter drop"),
            (
                1,
                "ether saddr { 02:42:0a:d5:07:0c, 02:42:0a:d5:07:0d } counter drop",
            ),
            (2, "ip6 daddr { fd00:10:213:7::11 } counter drop"),
            (3, "ether saddr { 02:42:0a:d5:07:0b } counter drop"),
        ] {
            let chains = filter_of(node, "oneWay: false").expect("rules").ip_chains;
            assert!(chains.contains(expected), "{node}: {chains}");
        }
        assert!(filter_of(4, "oneWay: false").is_none());
    }

    #[test]
    fn a_firewall_stops_only_its_ports_with_each_version_of_ip() {
        let filter = filter_of(2, "ports: [2379, 2380], reject: true").expect("rules");

        let chains = filter.ip_chains;
        for peer in [
            "ip daddr { 10.213.7.11 }",
            "ip6 saddr { fd00:10:213:7::11 }",
        ] {
            let rule = format!(
                "{peer} meta l4proto tcp tcp dport {{ 2379, 2380 }} counter reject with tcp reset"
            );
            assert!(chains.contains(&rule), "{chains}");
        }
        assert!(!chains.contains("drop"), "{chains}");
        assert_eq!(filter.arp_chains, "");
    }

    #[test]
    fn one_way_accepts_the_packets_of_the_others() {
        let sender = filter_of(1, "oneWay: true").expect("rules").ip_chains;
        let receiver = filter_of(2, "oneWay: true").expect("rules").ip_chains;

        assert!(
            sender.contains("ip daddr") && !sender.contains("ip saddr"),
            "{sender}"
        );
        assert!(
            receiver.contains("ip saddr") && !receiver.contains("daddr"),
            "{receiver}"
        );
    }
}
