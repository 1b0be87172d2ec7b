//! Offline nodes: the files that refuse outside addresses and names, and what they have refused.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures_util::future::join_all;
use ipnet::IpNet;

use super::firewall::offline_rules;
use super::network_files::service_files;
use crate::layout::addresses::{ClusterNetwork, Host};
use crate::node::{Node, NodeFile};
use crate::running_cluster::Cluster;
use joinder_agent::REFUSED_NAME_PREFIX;
use joinder_model::event::{RefusedTraffic, Role};

/// The engine answers for the names of containers, and may pass other queries on from its own machine, where no rule of a node applies.
/// Given this name server, it passes them to the node itself.
pub(crate) const OFFLINE_NAME_SERVER: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

const PRINT_REFUSED: &str = include_str!("../shell/print_refused.sh");
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The firewall, and the name server for the node and its pods.
pub(crate) fn offline_files(network: &ClusterNetwork, node: Host) -> Vec<NodeFile> {
    let addresses = format!("{OFFLINE_NAME_SERVER},{}", network.address(node));
    let unit = include_str!("../../../../images/node/joinder-name-server.service")
        .replace("@ADDRESSES@", &addresses);

    let mut files = vec![offline_rules(network)];
    files.extend(service_files("joinder-name-server", unit));
    files
}

impl Cluster {
    /// What the nodes of an offline cluster and their pods have tried to reach. Nodes that do not respond are left out.
    pub async fn list_refused_traffic(&self) -> Vec<RefusedTraffic> {
        let nodes = self.nodes.iter().filter(|node| node.role != Role::Etcd);
        let results = join_all(nodes.map(|node| read_refused(node))).await;
        results.into_iter().flatten().collect()
    }
}

async fn read_refused(node: &Node) -> Option<RefusedTraffic> {
    let output = node.run_script(PRINT_REFUSED, &[], READ_TIMEOUT).await;
    let destinations = parse_destinations(&output.ok()?);

    (!destinations.is_empty()).then(|| RefusedTraffic {
        node: node.name.clone(),
        destinations,
    })
}

/// The names, the latest first, and then the addresses.
fn parse_destinations(output: &str) -> Vec<String> {
    let mut destinations = outside_names(output);
    destinations.extend(outside_addresses(output).iter().map(SocketAddr::to_string));
    destinations
}

fn outside_names(output: &str) -> Vec<String> {
    let lines = output.lines().rev();
    let names: Vec<&str> = lines
        .filter_map(|line| line.strip_prefix(REFUSED_NAME_PREFIX))
        .collect();

    let mut outside = Vec::new();
    for name in &names {
        // A name without a dot is that of a node which has stopped, and `--online` would not resolve it either.
        let is_outside = name.contains('.') && !has_search_domain(name, &names);
        if is_outside && !outside.iter().any(|known| known == name) {
            outside.push((*name).to_owned());
        }
    }
    outside
}

/// A Service's address is also refused until kube-proxy runs, but it is not outside.
fn outside_addresses(output: &str) -> Vec<SocketAddr> {
    let subnets: Vec<IpNet> = output
        .lines()
        .filter_map(|line| line.parse().ok())
        .collect();
    let is_outside =
        |address: &SocketAddr| !subnets.iter().any(|subnet| subnet.contains(&address.ip()));

    output
        .lines()
        .filter_map(parse_address)
        .filter(is_outside)
        .collect()
}

/// A resolver also tries each name with the search domains of the engine's machine.
fn has_search_domain(name: &str, all_names: &[&str]) -> bool {
    let mut suffixes = all_names
        .iter()
        .filter_map(|other| name.strip_prefix(other));
    suffixes.any(|suffix| suffix.starts_with('.'))
}

fn parse_address(line: &str) -> Option<SocketAddr> {
    let (address, port) = line.split_once(" . ")?;
    Some(SocketAddr::new(address.parse().ok()?, port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outside_destination_is_named_once() {
        let output = "10.96.0.0/16
10.96.0.1 . 443
203.0.113.1 . 443
2001:db8::1 . 80
refused mirror.example
refused mirror.example.corp.example
refused one-control-plane-2
refused one-control-plane-2.corp.example
error: the agent failed
refused mirror.examples
refused registry.example
refused registry.example";

        assert_eq!(
            parse_destinations(output),
            [
                "registry.example",
                "mirror.examples",
                "mirror.example",
                "203.0.113.1:443",
                "[2001:db8::1]:80"
            ]
        );
    }
}
