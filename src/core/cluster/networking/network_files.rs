//! The files with which a node sets up what the engine cannot: its default route, and the virtual address.

use crate::layout::addresses::{ClusterNetwork, Host};
use crate::node::{NodeFile, path};
use joinder_model::workflow::{Endpoint, IpVersion};

/// Returns the files with which a node sets up its default route and the virtual address, if its network needs them.
pub(crate) fn network_files(network: &ClusterNetwork, node: Host) -> Vec<NodeFile> {
    let mut files = Vec::new();
    files.extend(default_gateways_file(network));
    if network.options.endpoint == Endpoint::VirtualAddress {
        files.extend(virtual_address_files(network, node));
    }
    files
}

/// Builds the file that tells a node with two interfaces the gateway of its default route, for each version of IP.
///
/// Returns `None` if the nodes have only one interface, because they then keep the engine's default route.
fn default_gateways_file(network: &ClusterNetwork) -> Option<NodeFile> {
    let second_interface = network.options.second_interface?;
    let subnet = if second_interface.default_route {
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

/// Builds the systemd service with which a node takes part in serving the cluster's virtual address.
fn virtual_address_files(network: &ClusterNetwork, node: Host) -> [NodeFile; 2] {
    // The virtual address is the control plane's endpoint, at which clients reach an API server.
    let virtual_address = network.address(Host::ENDPOINT);
    let node_address = node.address(network.subnet, IpVersion::V4);
    let unit = include_str!("../../../../images/node/joinder-virtual-address.service")
        .replace("@VIRTUAL@", &virtual_address.to_string())
        .replace("@NODE@", &node_address.to_string());
    service_files("joinder-virtual-address", unit)
}

/// The unit of a systemd service, and the drop-in that starts it at boot.
pub(crate) fn service_files(name: &str, unit: String) -> [NodeFile; 2] {
    let unit_path = format!("/etc/systemd/system/{name}.service");
    let drop_in_path = format!("/etc/systemd/system/multi-user.target.d/{name}.conf");
    let drop_in = format!("[Unit]\nWants={name}.service\n");

    [
        NodeFile::new(&unit_path, 0o644, unit),
        NodeFile::new(&drop_in_path, 0o644, drop_in),
    ]
}
