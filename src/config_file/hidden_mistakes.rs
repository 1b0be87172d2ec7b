//! Mistakes in values that joinder replaces by its own. The test cluster will not show them, so each gets a warning.

use std::net::IpAddr;
use std::num::NonZeroU16;

use super::document::{Document, KUBELET_FLAGS};
use super::host_scanner::{Mention, split_endpoint};
use super::reader::Reader;

pub(super) fn warn_of_hidden_mistakes(document: &Document, reader: &mut Reader) {
    let mut warn = |pointer: &str, expected: &str| {
        let message = format!(
            "kubeadm refuses this, because it is not {expected}; the test cluster has its own value"
        );
        reader.warn(document.position(pointer), message);
    };

    for pointer in [
        "/controlPlaneEndpoint",
        "/discovery/bootstrapToken/apiServerEndpoint",
    ] {
        if document
            .text(pointer)
            .is_some_and(|endpoint| !is_endpoint(endpoint))
        {
            warn(pointer, "HOST or HOST:PORT");
        }
    }
    let address_pointer = document.advertise_address_pointer();
    if document
        .text(address_pointer)
        .is_some_and(|address| address.parse::<IpAddr>().is_err())
    {
        warn(address_pointer, "an IP address");
    }
    for pointer in [
        "/localAPIEndpoint/bindPort",
        "/controlPlane/localAPIEndpoint/bindPort",
    ] {
        let port = document
            .value
            .pointer(pointer)
            .and_then(serde_json::Value::as_i64);
        if port.is_some_and(|port| u16::try_from(port).is_err()) {
            warn(pointer, "a port");
        }
    }

    if has_two_addresses_of_one_version(document) {
        reader.warn(
            document.position(KUBELET_FLAGS),
            "`node-ip` is not the `advertiseAddress`, but a test node has one address for both; `secondInterface` in a workflow adds another",
        );
    }
}

pub(super) fn is_endpoint(text: &str) -> bool {
    let (host, port) = split_endpoint(text);
    let is_host = match Mention::of_host(host) {
        Mention::Name(name) => name
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || "-.".contains(character)),
        _ => true,
    };
    is_host && port.is_none_or(|port| port.parse::<NonZeroU16>().is_ok())
}

fn has_two_addresses_of_one_version(document: &Document) -> bool {
    let mut addresses = Vec::new();
    for host in document.own_hosts() {
        if let Mention::Address(address) = host {
            addresses.push(address);
        }
    }

    let Some((first, others)) = addresses.split_first() else {
        return false;
    };
    others
        .iter()
        .any(|other| other != first && other.is_ipv4() == first.is_ipv4())
}
