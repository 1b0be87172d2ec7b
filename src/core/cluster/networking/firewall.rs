//! The rules of nftables with which each node keeps its traffic, and that of its pods, inside the test network.
//!
//! They are in the nodes because joinder may not change the host's firewall, and an internal network of Docker has neither the default
//! route that kubeadm looks for, nor published ports. They match the next hop, so they hold for any pod network and mode of kube-proxy.
//!
//! A node loads them before systemd starts.

use std::time::Duration;

use futures_util::future::try_join_all;

use crate::layout::addresses::{ClusterNetwork, Host};
use crate::layout::pod_subnet::PodSubnets;
use crate::node::{Node, NodeError, NodeFile, path};
use crate::running_cluster::Cluster;
use joinder_model::workflow::IpVersion;

const CLUSTER_SUBNETS_TEMPLATE: &str = include_str!("../../../../images/node/cluster-subnets.nft");
const OFFLINE_TEMPLATE: &str = include_str!("../../../../images/node/offline.nft");
/// A gateway also has a link-local address, which the engine chooses. Pods are on other links.
const LINK_LOCAL_RULE: &str =
    "add rule ip6 joinder-offline output oifname \"eth*\" ip6 daddr fe80::/10 jump outbound\n";
const NFT_TIMEOUT: Duration = Duration::from_secs(30);

/// The rules of every node: packets for the cluster's pods and Services never reach a gateway.
pub(crate) fn cluster_subnets_rules(network: &ClusterNetwork, subnets: &PodSubnets) -> NodeFile {
    let mut rules = String::new();
    for subnet in &subnets.0 {
        let version = IpVersion::of(subnet.pods.addr());
        rules += &fill_in_gateways(CLUSTER_SUBNETS_TEMPLATE, network, version)
            .replace("@PODS@", &subnet.pods.trunc().to_string())
            .replace("@SERVICES@", &subnet.services.trunc().to_string());
    }
    NodeFile::new(path::CLUSTER_SUBNETS_RULES, 0o644, rules)
}

/// The rules of an offline node: only responses reach a gateway.
pub(crate) fn offline_rules(network: &ClusterNetwork) -> NodeFile {
    // The engine gives each node an IPv4 address, even in a cluster that only uses IPv6.
    let mut rules = fill_in_gateways(OFFLINE_TEMPLATE, network, IpVersion::V4);
    if network.options.ip_family.has_ipv6() {
        rules += &fill_in_gateways(OFFLINE_TEMPLATE, network, IpVersion::V6);
        rules += LINK_LOCAL_RULE;
    }
    NodeFile::new(path::OFFLINE_RULES, 0o644, rules)
}

fn fill_in_gateways(template: &str, network: &ClusterNetwork, version: IpVersion) -> String {
    let family = match version {
        IpVersion::V4 => "ip",
        IpVersion::V6 => "ip6",
    };
    let gateways: Vec<String> = std::iter::once(network.subnet)
        .chain(network.second_subnet())
        .map(|subnet| Host::GATEWAY.address(subnet, version).to_string())
        .collect();

    template
        .replace("@FAMILY@", family)
        .replace("@GATEWAYS@", &gateways.join(", "))
}

impl Cluster {
    /// Keeps traffic to these subnets inside the cluster, in place of the subnets with which its running nodes were created.
    pub async fn confine_subnets(&self, subnets: &PodSubnets) -> Result<(), NodeError> {
        let rules = cluster_subnets_rules(&self.network, subnets);
        try_join_all(self.nodes.iter().map(|node| load_rules(node, &rules))).await?;
        Ok(())
    }
}

async fn load_rules(node: &Node, rules: &NodeFile) -> Result<(), NodeError> {
    node.write_file(&rules.path, rules.mode, &rules.contents)
        .await?;
    node.run(&["nft", "--file", &rules.path], NFT_TIMEOUT)
        .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NetworkOptions;
    use joinder_containers::engine::api::Subnet;

    #[test]
    fn an_offline_node_with_ipv6_and_two_interfaces_reaches_none_of_its_four_gateways() {
        let spec = r#"{"ipFamily": "ipv6", "secondInterface": {}}"#;
        let network = ClusterNetwork {
            name: "one".into(),
            subnet: Subnet([10, 213, 7]),
            options: NetworkOptions::from_spec(&serde_json::from_str(spec).unwrap()),
        };

        let rules = String::from_utf8(offline_rules(&network).contents).unwrap();

        for rule in [
            "rt ip nexthop { 10.213.7.1, 10.214.7.1 } jump",
            "rt ip6 nexthop { fd00:10:213:7::1, fd00:10:214:7::1 } jump",
        ] {
            assert!(rules.contains(rule), "{rules}");
        }
    }
}
