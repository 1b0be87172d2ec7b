//! Mistakes in values that joinder replaces by its own. The test cluster will not show them, so each gets a warning.

use std::net::IpAddr;
use std::num::NonZeroU16;

use serde_json::Value;

use super::document::{DISCOVERY_SERVER, Document, ENDPOINT, KUBELET_FLAGS};
use super::host_scanner::{Mention, split_endpoint};
use super::yaml_to_json::Reader;
use crate::workflow::file::Position;

const BIND_PORTS: [&str; 2] = [
    "/localAPIEndpoint/bindPort",
    "/controlPlane/localAPIEndpoint/bindPort",
];

/// Warns of mistakes that the test cluster will not show, because it has its own values for those settings.
pub(super) fn warn_of_hidden_mistakes(document: &Document, reader: &mut Reader) {
    for pointer in [ENDPOINT, DISCOVERY_SERVER] {
        if let Some(endpoint) = document.text(pointer)
            && !is_endpoint(endpoint)
        {
            warn_of_refused_value(document.position(pointer), "HOST or HOST:PORT", reader);
        }
    }

    let address_pointer = document.advertise_address_pointer();
    if let Some(address) = document.text(address_pointer)
        && address.parse::<IpAddr>().is_err()
    {
        warn_of_refused_value(document.position(address_pointer), "an IP address", reader);
    }

    for pointer in BIND_PORTS {
        if let Some(port) = document.value.pointer(pointer).and_then(Value::as_i64)
            && u16::try_from(port).is_err()
        {
            warn_of_refused_value(document.position(pointer), "a port", reader);
        }
    }

    if has_conflicting_node_addresses(document) {
        reader.warn(
            document.position(KUBELET_FLAGS),
            "`node-ip` is not the `advertiseAddress`, but a test node has one address for both; `secondInterface` in a workflow adds another",
        );
    }
}

fn warn_of_refused_value(position: Position, expected: &str, reader: &mut Reader) {
    let message = format!(
        "kubeadm refuses this, because it is not {expected}; the test cluster has its own value"
    );
    reader.warn(position, message);
}

/// Returns whether a text has the form `HOST` or `HOST:PORT`.
pub(super) fn is_endpoint(text: &str) -> bool {
    let (host, port) = split_endpoint(text);

    let is_host_valid = match Mention::of_host(host) {
        Mention::Name(name) => name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-.".contains(c)),
        _ => true,
    };
    let is_port_valid = port.is_none_or(|port| port.parse::<NonZeroU16>().is_ok());
    is_host_valid && is_port_valid
}

/// Returns whether a document gives its node a second, different address of the same version of IP as the first one,
/// for example in `advertiseAddress` and `node-ip`.
fn has_conflicting_node_addresses(document: &Document) -> bool {
    let hosts = document.own_hosts();
    let addresses: Vec<IpAddr> = hosts.iter().filter_map(Mention::as_address).collect();

    let Some((first, others)) = addresses.split_first() else {
        return false;
    };
    others
        .iter()
        .any(|other| other != first && other.is_ipv4() == first.is_ipv4())
}
