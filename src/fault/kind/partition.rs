//! `partition`: `nft` rules in the nodes drop and count packets. joinder samples members from inside their nodes, so sampling continues.

use std::sync::Arc;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::cluster::node::Node;
use crate::fault::fault_context::node_names;
use crate::fault::{
    CheckContext, FaultAction, FaultContext, Guard, InjectError, Outage, ScriptFailure, Scripts,
    Target,
};
use crate::workflow::{Findings, Selector};

/// `$1`: the table; `$2`: its rules.
const SCRIPTS: Scripts = Scripts {
    inject: r#"command -v nft >/dev/null || { echo "there is no nft in this image"; exit 3; }
printf 'table ip %s {\n%s}\n' "$1" "$2" | nft -f - 2>&1"#,
    prove: r#"nft list table ip "$1" |
awk '{ for (i = 1; i < NF; i++) if ($i == "packets") n += $(i + 1) } END { if (n) print n " packets dropped" }'"#,
    // a restarted node has no table any more
    heal: r#"! command -v nft >/dev/null || printf 'add table ip %s\ndelete table ip %s\n' "$1" "$1" | nft -f - 2>&1"#,
    failure_means: ScriptFailure::NotApplicable,
};

/// Disconnects nodes from others: packets between them are dropped.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: split, on: {after: 5s}, do: {partition: {from: leader, to: followers, oneWay: true}}, until: 10s}
/// ```
///
/// `nft` rules in the nodes of `from` drop the packets, including those of pods. Traffic through the load balancer still arrives, because
/// that is another machine. joinder samples members from inside their nodes, so sampling continues.
///
/// Proof: the number of dropped packets. Does not apply if the image has no `nft`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Partition {
    /// These nodes …
    pub from: Selector,
    /// … cannot reach these.
    pub to: Selector,
    /// Packets in the other direction still arrive.
    #[serde(default)]
    pub one_way: bool,
}

#[async_trait]
impl FaultAction for Partition {
    fn describe(&self) -> String {
        let and_back = if self.one_way { "" } else { " and back" };
        format!("drop packets from {} to {}{and_back}", self.from, self.to)
    }

    fn targets(&self) -> Vec<Target> {
        vec![
            Target::link("from", &self.from, &self.to),
            Target::link("to", &self.to, &self.from),
        ]
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        let from = context.topology.select(&self.from);
        let to = context.topology.select(&self.to);
        if from == to && from.nodes.len() == 1 && !from.depends_on_etcd {
            findings.report(&context.path, InjectError::PartitionOfOneNode.to_string());
        }
    }

    /// Adds nft rules to each node of `from` that drop the packets to the nodes of `to`.
    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let sources = context.select_nodes(&self.from).await?;
        let destinations = context.select_nodes(&self.to).await?;
        let outage = outage_of_smaller_side(&sources, &destinations);

        // a node is never cut off from itself, so it only needs rules if another node is a destination
        let nodes_with_rules: Vec<Arc<Node>> = sources
            .into_iter()
            .filter(|source| destinations.iter().any(|other| other.name != source.name))
            .collect();
        if nodes_with_rules.is_empty() {
            return Err(InjectError::PartitionOfOneNode);
        }

        let addresses: Vec<String> = destinations
            .iter()
            .map(|node| node.address.to_string())
            .collect();
        let rules = nft_rules(&addresses.join(", "), self.one_way);
        let table_name = context.name_in_nodes();
        let guard = SCRIPTS
            .inject_on(nodes_with_rules, vec![table_name, rules])
            .await?;
        Ok(Box::new(guard.with_outage(outage)))
    }
}

/// Returns which etcd members count as down during a partition between these two sides: those on the smaller one, because the larger one
/// keeps any quorum. Of two equal sides, the first counts.
fn outage_of_smaller_side(first: &[Arc<Node>], second: &[Arc<Node>]) -> Outage {
    let smaller_side = if first.len() <= second.len() {
        first
    } else {
        second
    };
    Outage {
        nodes: node_names(smaller_side),
        lasts_until_healed: true,
    }
}

/// The rules that drop packets to these addresses, and unless `one_way` also those from them.
fn nft_rules(addresses: &str, one_way: bool) -> String {
    let mut rules = dropping_chain("output", "oifname", "daddr", addresses);
    // the packets of pods are forwarded by their node
    rules += &dropping_chain("forward", "oifname", "daddr", addresses);
    if !one_way {
        rules += &dropping_chain("input", "iifname", "saddr", addresses);
    }
    rules
}

/// A chain with the highest priority. It spares `lo`, which carries the packets from a node to its own address.
fn dropping_chain(hook: &str, interface_key: &str, address_key: &str, addresses: &str) -> String {
    format!(
        "chain {hook} {{\n type filter hook {hook} priority -300\n {interface_key} != \"lo\" ip {address_key} {{ {addresses} }} counter drop\n}}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::scripts::run_locally;

    #[test]
    fn one_way_accepts_the_packets_of_the_others() {
        let two_way = nft_rules("10.0.0.2, 10.0.0.3", false);
        assert!(two_way.contains("hook output priority -300\n oifname != \"lo\" ip daddr { 10.0.0.2, 10.0.0.3 } counter drop"), "{two_way}");
        assert!(
            two_way.contains("hook input priority -300\n iifname != \"lo\" ip saddr"),
            "{two_way}"
        );
        assert!(!nft_rules("10.0.0.2", true).contains("hook input"));
    }

    fn proof_with_table(table: &str) -> String {
        let script = format!("nft() {{ echo '{table}'; }}\n{}", SCRIPTS.prove);
        run_locally(&script, &["t"]).stdout
    }

    #[test]
    fn the_proof_is_the_sum_of_all_counters() {
        let counted = "table ip t {\n chain out {\n ip daddr 10.0.0.3 counter packets 12 bytes 720 drop\n }\n chain in {\n counter packets 3 bytes 9\n }\n}";
        assert_eq!(proof_with_table(counted), "15 packets dropped\n");
        assert_eq!(proof_with_table("table ip t {\n}"), "");
    }
}
