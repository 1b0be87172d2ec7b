//! Makes sure that each test node gets a range of the file's pod subnet.

use serde_json::json;

use super::change_report::ConfigReport;
use super::document::{CONTROLLER_MANAGER_FLAGS, Document};
use super::read::ConfigFile;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, merge};
use crate::{ClusterNetwork, PodRanges, PodSubnet, PodSubnetError, PodSubnets, Topology};
use joinder_model::workflow::{IpVersion, Problems};

/// Leaves room for `scale` in a small cluster.
const MIN_RANGE_COUNT: usize = 4;

impl ConfigFile {
    /// Returns the subnets of pods and Services. If a pod subnet has too few ranges, makes them smaller in `documents`:
    /// such a file works for its owner if the CNI plugin assigns the addresses.
    pub(super) fn fit_pod_ranges(
        &self,
        documents: &mut [Document],
        topology: &Topology,
        network: &ClusterNetwork,
        report: &mut ConfigReport,
    ) -> Result<PodSubnets, Problems> {
        let settings = self
            .to_kubeadm_overrides()
            .pod_settings(network.options.ip_family)
            .map_err(|error| self.pod_subnet_error(&error))?;
        let mut subnets = settings.subnets;

        for subnet in &mut subnets.0 {
            if let Some(prefix) = smaller_node_prefix(subnet, topology.nodes.len()) {
                report.warn(&describe_shortage(subnet, prefix));
                report.add_replacement(
                    "the pod range of each node",
                    format!("/{}", subnet.node_prefix),
                    format!("/{prefix}"),
                );
                subnet.node_prefix = prefix;
                write_node_prefix(documents, subnet);
            }
        }

        // Assign the ranges only to see whether there are enough of them outside the nodes' own subnet.
        let node_indexes: Vec<u8> = topology.nodes.iter().map(|node| node.index).collect();
        let no_existing_ranges = PodRanges::new();
        subnets
            .assign(&node_indexes, Some(network.subnet), &no_existing_ranges)
            .map_err(|error| self.pod_subnet_error(&error))?;
        Ok(subnets)
    }

    fn pod_subnet_error(&self, error: &PodSubnetError) -> Problems {
        let key = match error {
            PodSubnetError::NotASubnet { key, .. } | PodSubnetError::MissingVersion { key, .. } => {
                key
            }
            _ => "podSubnet",
        };
        self.subnet_error(key, error)
    }
}

/// Returns `None` if the subnet has enough ranges, or if smaller ones would have no room for pods.
fn smaller_node_prefix(subnet: &PodSubnet, node_count: usize) -> Option<u8> {
    if subnet.node_prefix >= prefix_for_ranges(subnet, node_count)? {
        return None;
    }
    prefix_for_ranges(subnet, node_count.max(MIN_RANGE_COUNT))
        .filter(|prefix| *prefix <= subnet.max_node_prefix())
}

/// The prefix length that divides a subnet into at least `count` ranges.
fn prefix_for_ranges(subnet: &PodSubnet, count: usize) -> Option<u8> {
    let bits = u8::try_from(count.next_power_of_two().ilog2()).ok()?;
    subnet.pods.prefix_len().checked_add(bits)
}

fn describe_shortage(subnet: &PodSubnet, test_prefix: u8) -> String {
    format!(
        "podSubnet {} is too small to give each node a /{}, and that only works if your CNI plugin assigns the addresses itself; each test node gets a /{test_prefix}",
        subnet.pods, subnet.node_prefix
    )
}

fn write_node_prefix(documents: &mut [Document], subnet: &PodSubnet) {
    let Some(cluster) = documents
        .iter_mut()
        .rfind(|document| document.kind == CLUSTER_CONFIGURATION)
    else {
        return;
    };

    let version = IpVersion::of(subnet.pods.addr()).name().to_lowercase();
    let flag = json!({"name": format!("node-cidr-mask-size-{version}"), "value": subnet.node_prefix.to_string()});
    // The controller manager does not accept both forms of the flag.
    cluster.remove_flags(CONTROLLER_MANAGER_FLAGS, &["node-cidr-mask-size"]);
    merge(
        &mut cluster.value,
        &json!({"controllerManager": {"extraArgs": [flag]}}),
    );
}
