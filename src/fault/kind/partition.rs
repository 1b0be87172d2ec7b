//! `partition`: `nft` rules in the nodes drop and count packets. joinder samples members from inside their nodes, so sampling continues.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{Down, FaultContext, Guard, Kind, Place, Refused, Scripts, Target};
use crate::workflow::{Findings, Selector};

/// `$1`: the table; `$2`: its rules.
const SCRIPTS: Scripts = Scripts {
    inject: r#"command -v nft >/dev/null || { echo "there is no nft in this image"; exit 3; }
printf 'table ip %s {\n%s}\n' "$1" "$2" | nft -f - 2>&1"#,
    prove: r#"nft list table ip "$1" |
awk '{ for (i = 1; i < NF; i++) if ($i == "packets") n += $(i + 1) } END { if (n) print n " packets dropped" }'"#,
    // a restarted node has no table any more
    heal: r#"! command -v nft >/dev/null || printf 'add table ip %s\ndelete table ip %s\n' "$1" "$1" | nft -f - 2>&1"#,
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
impl Kind for Partition {
    fn describe(&self) -> String {
        format!(
            "drop packets from {} to {}{}",
            self.from,
            self.to,
            if self.one_way { "" } else { " and back" }
        )
    }

    fn targets(&self) -> Vec<Target> {
        vec![
            Target::link("from", &self.from, &self.to),
            Target::link("to", &self.to, &self.from),
        ]
    }

    fn check(&self, place: &Place<'_>, findings: &mut Findings<'_>) {
        let (from, to) = (
            place.nodes.selected(&self.from),
            place.nodes.selected(&self.to),
        );
        if from == to && from.nodes.len() == 1 && !from.unknown {
            findings.wrong(
                &place.at,
                "`from` and `to` select the same node, so nothing would be disconnected",
            );
        }
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, Refused> {
        let (mut from, to) = (
            context.nodes(&self.from).await?,
            context.nodes(&self.to).await?,
        );
        let smaller = if from.len() <= to.len() { &from } else { &to };
        let cut_off = smaller.iter().map(|node| node.name.clone()).collect();
        from.retain(|node| to.iter().any(|other| other.name != node.name));
        if from.is_empty() {
            return Err(Refused::Failed(
                "`from` and `to` select the same node, so nothing would be disconnected".into(),
            ));
        }
        let addresses = to
            .iter()
            .map(|node| node.address.to_string())
            .collect::<Vec<_>>()
            .join(", ");
        let args = vec![context.name_in_nodes(), rules(&addresses, self.one_way)];
        let mut injected = SCRIPTS
            .inject_on(from, args, Refused::NotApplicable)
            .await?;
        injected.down = Down {
            nodes: cut_off,
            lasts: true,
        };
        Ok(Box::new(injected))
    }
}

/// Chains with the highest priority. `forward` handles packets of pods; packets from a node to its own address use `lo`.
fn rules(addresses: &str, one_way: bool) -> String {
    let chain = |hook: &str, interface: &str, side: &str| {
        format!(
            "chain {hook} {{\n type filter hook {hook} priority -300\n {interface} != \"lo\" ip {side} {{ {addresses} }} counter drop\n}}\n"
        )
    };
    let back = if one_way {
        String::new()
    } else {
        chain("input", "iifname", "saddr")
    };
    chain("output", "oifname", "daddr") + &chain("forward", "oifname", "daddr") + &back
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::scripts::run_here;

    #[test]
    fn one_way_accepts_the_packets_of_the_others() {
        let both = rules("10.0.0.2, 10.0.0.3", false);
        assert!(both.contains("hook output priority -300\n oifname != \"lo\" ip daddr { 10.0.0.2, 10.0.0.3 } counter drop"), "{both}");
        assert!(
            both.contains("hook input priority -300\n iifname != \"lo\" ip saddr"),
            "{both}"
        );
        assert!(!rules("10.0.0.2", true).contains("hook input"));
    }

    #[test]
    fn the_proof_is_the_sum_of_all_counters() {
        let nft = |table: &str| {
            run_here(
                &format!("nft() {{ echo '{table}'; }}\n{}", SCRIPTS.prove),
                &["t"],
            )
            .1
        };
        let counted = "table ip t {\n chain out {\n ip daddr 10.0.0.3 counter packets 12 bytes 720 drop\n }\n chain in {\n counter packets 3 bytes 9\n }\n}";
        assert_eq!(
            [nft(counted), nft("table ip t {\n}")],
            ["15 packets dropped\n", ""]
        );
    }
}
