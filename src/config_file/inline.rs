//! kubeadm's documents inside a workflow. They are used as they are, so an address in them reaches the nodes.

use std::collections::BTreeSet;

use ipnet::IpNet;

use super::address_map::is_cluster_range_field;
use super::host_scanner::{Mention, replace_mentions, visit_texts};
use crate::cluster::{NETWORK_RANGE, Topology};
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::workflow::IpVersion;

const ENDPOINT_FIELDS: [&str; 2] = ["controlPlaneEndpoint", "apiServerEndpoint"];

/// Whether the value of `cluster.kubeadm` is the path of a file. A document has a `kind`, and so a colon.
pub(crate) fn is_path(value: &str) -> bool {
    let value = value.trim();
    !value.is_empty()
        && !value.contains(['\n', '{', '#'])
        && !value.contains(": ")
        && value != "---"
}

/// The addresses and servers in these documents that are not the test cluster's, and that a node might call.
pub(crate) fn find_foreign_hosts(documents: &str, topology: &Topology) -> BTreeSet<String> {
    let own_ranges = own_ranges(topology);
    let mut patches = KubeadmOverrides::from_documents(Some(documents)).unwrap_or_default();

    let mut foreign = BTreeSet::new();
    for patch in &mut patches.merges {
        visit_texts(patch, "", &mut |field, text| {
            replace_mentions(text, ENDPOINT_FIELDS.contains(&field), |mention| {
                if !is_cluster_range_field(field) && is_foreign(mention, &own_ranges, topology) {
                    foreign.insert(mention.to_string());
                }
                None
            });
        });
    }
    foreign
}

fn own_ranges(topology: &Topology) -> Vec<IpNet> {
    let mut ranges = Vec::new();
    for subnet in &topology.pod_subnets.0 {
        ranges.extend([subnet.pods, subnet.services]);
    }

    match topology.subnet {
        Some(subnet) => {
            let network = topology.network_in(subnet);
            ranges.extend([network.range(IpVersion::V4), network.range(IpVersion::V6)]);
            if let Some(second) = network.second_subnet() {
                ranges.extend([IpNet::from(second.ipv4_range()), second.ipv6_range().into()]);
            }
        }
        None => ranges.extend(NETWORK_RANGE.parse::<IpNet>()),
    }
    ranges
}

fn is_foreign(mention: &Mention, own_ranges: &[IpNet], topology: &Topology) -> bool {
    match mention {
        _ if mention.is_universal() => false,
        Mention::Address(address) => !own_ranges.iter().any(|range| range.contains(address)),
        Mention::Name(name) => {
            !name.ends_with(&format!(".{}.test", topology.name))
                && !topology.container_names().contains(name)
        }
        Mention::Range(_) | Mention::Word(_) => false,
    }
}
