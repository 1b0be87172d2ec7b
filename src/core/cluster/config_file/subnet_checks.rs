//! The subnets of pods and Services that kubeadm refuses.
//!
//! These are warnings, so that `explain` still finds the other mistakes in the file. Planning a cluster fails if joinder
//! cannot use a subnet either.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;

use super::document::{Document, to_kubeadm_overrides};
use super::value_rule::is_placeholder;
use super::yaml_to_json::Reader;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, KubeadmOverrides};

const POD_SUBNET: &str = "podSubnet";
const SERVICE_SUBNET: &str = "serviceSubnet";
const DEFAULT_SERVICE_SUBNET: &str = "10.96.0.0/12";

/// kubeadm requires 14 addresses for pods, and 10 for Services.
const MIN_HOST_BITS: u8 = 4;
const MAX_SERVICE_HOST_BITS: u8 = 20;
/// The prefix of a node's range can be this much longer than that of the pod subnet.
const MAX_NODE_BITS: u8 = 16;

pub(super) fn warn_of_invalid_subnets(documents: &[Document], reader: &mut Reader) {
    let overrides = to_kubeadm_overrides(documents);
    // In a test cluster, joinder gives the nodes their ranges.
    let allocates_ranges = !reader.is_inline
        && overrides.component_flag("controllerManager", "allocate-node-cidrs") != Some("false");

    for key in [POD_SUBNET, SERVICE_SUBNET] {
        let pointer = format!("/networking/{key}");
        let Some(cluster) = documents.iter().rfind(|document| {
            document.kind == CLUSTER_CONFIGURATION && document.text(&pointer).is_some()
        }) else {
            continue;
        };

        let position = cluster.position(&pointer);
        if cluster.text(&pointer).is_some_and(is_placeholder) {
            reader.warn(
                position,
                "kubeadm refuses this placeholder unless it is filled in",
            );
        } else if let Some(mistake) = describe_mistake(&overrides, key, allocates_ranges) {
            reader.warn_of_refusal(position, mistake);
        }
    }
}

/// kubeadm only warns of this too. An address such as 169.254.20.10 is that of a DNS cache on the node.
pub(super) fn warn_of_dns_outside_services(documents: &[Document], reader: &mut Reader) {
    let Some(subnets) = documents
        .iter()
        .rev()
        .find_map(|document| document.text("/networking/serviceSubnet"))
    else {
        return;
    };
    let is_outside = |address: Ipv4Addr| {
        subnets.split(',').all(|subnet| {
            subnet
                .trim()
                .parse()
                .is_ok_and(|subnet: IpNet| !subnet.contains(&IpAddr::V4(address)))
        })
    };

    for document in documents {
        if let Some(Ok(address)) = document.text("/clusterDNS/0").map(str::parse::<Ipv4Addr>)
            && !address.is_link_local()
            && is_outside(address)
        {
            let note = reader
                .replacement_note("the test cluster has its own value, and does not show this");
            let message = format!(
                "clusterDNS is outside the Service subnet {subnets}, so pods do not reach CoreDNS{note}"
            );
            reader.warn(document.position("/clusterDNS"), message);
        }
    }
}

/// An API server only starts if it advertises an address of the family of the first subnet of Services.
pub(super) fn warn_of_mixed_ip_families(documents: &[Document], reader: &mut Reader) {
    let Some(services) = subnet_that_api_servers_must_match(documents) else {
        return;
    };

    for document in documents {
        let pointer = document.advertise_address_pointer();
        if let Some(Ok(address)) = document.text(pointer).map(str::parse::<IpAddr>)
            && !address.is_unspecified()
            && address.is_ipv4() != services.addr().is_ipv4()
        {
            let message = format!(
                "the API server will not start: this address and the first `serviceSubnet`, {services}, must have the same IP family. The test cluster does not show this"
            );
            reader.warn_of_refusal(document.position(pointer), message);
        }
    }
}

fn subnet_that_api_servers_must_match(documents: &[Document]) -> Option<IpNet> {
    let overrides = to_kubeadm_overrides(documents);
    let flag = |name| overrides.component_flag("apiServer", name);
    let is_overridden = flag("advertise-address").is_some()
        || flag("service-cluster-ip-range").is_some()
        || flag("endpoint-reconciler-type") == Some("none");
    let describes_cluster = documents
        .iter()
        .any(|document| document.kind == CLUSTER_CONFIGURATION);
    if is_overridden || !describes_cluster {
        return None;
    }

    match overrides.subnet_list(SERVICE_SUBNET).ok()?.subnets.first() {
        Some(subnet) => Some(*subnet),
        None => DEFAULT_SERVICE_SUBNET.parse().ok(),
    }
}

/// `allocates_ranges`: whether the controller manager divides the pod subnet among the nodes.
fn describe_mistake(
    overrides: &KubeadmOverrides,
    key: &'static str,
    allocates_ranges: bool,
) -> Option<String> {
    let subnets = match overrides.subnet_list(key) {
        Ok(list) => list.subnets,
        Err(error) => return Some(error.to_string()),
    };

    for subnet in &subnets {
        let max_prefix = subnet.max_prefix_len() - MIN_HOST_BITS;
        if subnet.prefix_len() > max_prefix {
            return Some(format!(
                "kubeadm refuses {subnet} as too small; use a /{max_prefix} or a larger subnet"
            ));
        }

        let min_prefix = subnet.max_prefix_len() - MAX_SERVICE_HOST_BITS;
        if key == SERVICE_SUBNET && subnet.prefix_len() < min_prefix {
            return Some(format!(
                "kubeadm refuses {subnet} as too large for Services; use a /{min_prefix} or a smaller subnet"
            ));
        }
    }

    if key == POD_SUBNET && allocates_ranges {
        subnets
            .iter()
            .find_map(|pods| describe_wrong_node_prefix(overrides, pods))
    } else {
        None
    }
}

fn describe_wrong_node_prefix(overrides: &KubeadmOverrides, pods: &IpNet) -> Option<String> {
    // kubeadm does not read `node-cidr-mask-size` without a suffix.
    let (flag, default_prefix) = match pods {
        IpNet::V4(_) => ("node-cidr-mask-size-ipv4", 24),
        IpNet::V6(_) => ("node-cidr-mask-size-ipv6", 64),
    };
    let node_prefix: u8 = match overrides.component_flag("controllerManager", flag) {
        Some(text) => text.parse().ok()?,
        None => default_prefix,
    };

    let size = match node_prefix.checked_sub(pods.prefix_len()) {
        None => "small",
        Some(node_bits) if node_bits > MAX_NODE_BITS => "large",
        Some(_) => return None,
    };
    Some(format!(
        "{pods} is too {size} for node ranges of /{node_prefix}, and kubeadm refuses that; change the controller manager's `{flag}`, or set `allocate-node-cidrs` to false"
    ))
}
