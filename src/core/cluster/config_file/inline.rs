//! kubeadm's documents inside a workflow. They are used as they are, so an address in them reaches the nodes.

use std::collections::BTreeSet;

use ipnet::IpNet;
use serde_json::Value;

use super::address_map::is_cluster_range_field;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::layout::host_scanner::{WrittenHost, find_hosts, visit_texts};
use crate::{NETWORK_RANGE, PodSubnets, Topology};
use joinder_model::workflow::IpVersion;

const ENDPOINT_FIELDS: [&str; 2] = ["controlPlaneEndpoint", "apiServerEndpoint"];

/// Whether the value of `cluster.kubeadm` is the path of a file. A document has a `kind`, and so a colon.
pub fn is_path(value: &str) -> bool {
    let value = value.trim();
    !value.is_empty()
        && !value.contains(['\n', '{', '#'])
        && !value.contains(": ")
        && value != "---"
}

/// The addresses and servers in these documents that are not the test cluster's, and that a node might call.
pub fn find_foreign_hosts(documents: &str, topology: &Topology) -> BTreeSet<String> {
    let own_ranges = own_ranges(topology);

    hosts_in_documents(documents)
        .iter()
        .filter(|host| is_foreign(host, &own_ranges, topology))
        .map(WrittenHost::to_string)
        .collect()
}

/// Returns the addresses and host names in the documents, apart from the subnets of pods and Services.
fn hosts_in_documents(documents: &str) -> Vec<WrittenHost> {
    let mut hosts = Vec::new();
    for mut document in parse_documents(documents) {
        visit_texts(&mut document, &mut |field, text| {
            if !is_cluster_range_field(field) {
                let is_host_list = ENDPOINT_FIELDS.contains(&field);
                hosts.extend(find_hosts(text, is_host_list));
            }
        });
    }
    hosts
}

/// Parses kubeadm's documents as patches. The result is empty if they have a mistake.
pub(super) fn parse_documents(documents: &str) -> Vec<Value> {
    let overrides = KubeadmOverrides::from_documents(Some(documents)).unwrap_or_default();
    overrides.merges
}

/// Returns the ranges of the test cluster's pods, Services and nodes.
pub(super) fn own_ranges(topology: &Topology) -> Vec<IpNet> {
    let PodSubnets(pod_subnets) = &topology.pod_subnets;
    let mut ranges = Vec::new();
    for subnet in pod_subnets {
        ranges.extend([subnet.pods, subnet.services]);
    }

    let Some(node_subnet) = topology.subnet else {
        // The subnet of the nodes is not chosen yet, and can be anywhere in this range.
        if let Ok(whole_range) = NETWORK_RANGE.parse::<IpNet>() {
            ranges.push(whole_range);
        }
        return ranges;
    };

    let network = topology.network_in(node_subnet);
    ranges.extend([network.range(IpVersion::V4), network.range(IpVersion::V6)]);
    // Nodes with a second network interface have its address in another subnet.
    if let Some(second) = network.second_subnet() {
        ranges.extend([IpNet::from(second.ipv4_range()), second.ipv6_range().into()]);
    }
    ranges
}

/// Returns whether an address or a host name points to a machine outside the test cluster.
pub(super) fn is_foreign(host: &WrittenHost, own_ranges: &[IpNet], topology: &Topology) -> bool {
    if host.is_local_or_service() {
        return false;
    }

    match host {
        WrittenHost::Address(address) => !own_ranges.iter().any(|range| range.contains(address)),
        WrittenHost::Name(name) => {
            let own_domain = format!(".{}.test", topology.name);
            !name.ends_with(&own_domain) && !topology.container_names().contains(name)
        }
        // A node cannot call a range such as `10.0.0.0/8`, and a word such as `audit.log` need not be a host.
        WrittenHost::Range(_) | WrittenHost::PossibleName(_) => false,
    }
}
