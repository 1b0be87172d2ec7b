//! The files with which a node sets up what the engine cannot: its default route, and the virtual address.

use super::addresses::{ClusterNetwork, Host};
use super::node::{NodeFile, path};
use crate::workflow::{Endpoint, IpVersion};

const VIRTUAL_ADDRESS_UNIT: &str = "/etc/systemd/system/joinder-virtual-address.service";
const VIRTUAL_ADDRESS_START: &str =
    "/etc/systemd/system/multi-user.target.d/joinder-virtual-address.conf";

pub(super) fn network_files(network: &ClusterNetwork, node: Host) -> Vec<NodeFile> {
    let mut files = Vec::new();
    files.extend(default_gateways_file(network));
    if network.options.endpoint == Endpoint::VirtualAddress {
        files.extend(virtual_address_files(network, node));
    }
    files
}

/// `None` for a node with one interface, which keeps the engine's route.
fn default_gateways_file(network: &ClusterNetwork) -> Option<NodeFile> {
    let subnet = if network.options.second_interface?.default_route {
        network.second_subnet()?
    } else {
        network.subnet
    };

    let versions = network.options.ip_family.versions().iter();
    let lines: Vec<String> = versions
        .map(|version| format!("{}\n", Host::GATEWAY.address(subnet, *version)))
        .collect();
    Some(NodeFile::new(path::DEFAULT_GATEWAYS, 0o644, lines.concat()))
}

fn virtual_address_files(network: &ClusterNetwork, node: Host) -> [NodeFile; 2] {
    let unit = include_str!("../../images/node/joinder-virtual-address.service")
        .replace("@VIRTUAL@", &network.address(Host::ENDPOINT).to_string())
        .replace(
            "@NODE@",
            &node.address(network.subnet, IpVersion::V4).to_string(),
        );
    let start = "[Unit]\nWants=joinder-virtual-address.service\n";

    [
        NodeFile::new(VIRTUAL_ADDRESS_UNIT, 0o644, unit),
        NodeFile::new(VIRTUAL_ADDRESS_START, 0o644, start),
    ]
}
