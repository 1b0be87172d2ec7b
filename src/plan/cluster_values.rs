//! The values of `{{ .cluster.… }}` for one case.

use super::cluster_planner::{ClusterInputs, plan_cluster};
use crate::cluster::{ClusterNetwork, FIRST_NODE_INDEX, Host, url_host};
use crate::workflow::expand::ClusterValues;
use crate::workflow::file::{YamlNode, decode};
use crate::workflow::{ClusterSpec, IpVersion};

/// Plans the workflow's cluster, and returns the values that templates can read as `{{ .cluster.MACHINE.FIELD }}`:
/// the names and addresses of each node and of the control plane's endpoint.
///
/// Returns `None` if the `cluster` section has mistakes. They are not reported here.
pub(super) fn find_cluster_values(
    workflow: &YamlNode,
    inputs: &ClusterInputs<'_>,
) -> Option<ClusterValues> {
    let spec = match workflow.get("cluster") {
        Some(node) => decode::<ClusterSpec>(node, &mut Vec::new()).value?,
        None => ClusterSpec::default(),
    };
    let topology = plan_cluster(spec, inputs).ok()?.topology;
    let network = topology.network_in(topology.subnet?);

    let mut values = ClusterValues::new();
    let mut add_machine = |machine: &str, fields: Vec<(&str, String)>| {
        values.extend(
            fields
                .into_iter()
                .map(|(field, value)| (format!("{machine}.{field}"), value)),
        );
    };

    for node in &topology.nodes {
        let mut fields = address_fields(&network, node.host());
        fields.push(("name", node.name.clone()));
        fields.push(("host", url_host(network.address(node.host()))));
        if let Some(subnet) = network.second_subnet() {
            let address = node
                .host()
                .address(subnet, network.options.ip_family.primary());
            fields.push(("secondAddress", address.to_string()));
        }
        add_machine(&node.numbered().to_string(), fields);
    }

    if !topology.is_etcd_only() {
        let mut fields = address_fields(&network, network.endpoint_machine(FIRST_NODE_INDEX));
        fields.push(("host", network.endpoint_host(FIRST_NODE_INDEX)));
        fields.push(("port", network.options.endpoint_port.to_string()));
        add_machine("endpoint", fields);
    }
    Some(values)
}

/// Returns the template fields for a machine's addresses: `address` for the primary one, and `ipv4` and `ipv6` for
/// each IP version that the cluster uses.
fn address_fields(network: &ClusterNetwork, host: Host) -> Vec<(&'static str, String)> {
    let mut fields = vec![("address", network.address(host).to_string())];
    for &version in network.options.ip_family.versions() {
        let field = match version {
            IpVersion::V4 => "ipv4",
            IpVersion::V6 => "ipv6",
        };
        fields.push((field, host.address(network.subnet, version).to_string()));
    }
    fields
}
