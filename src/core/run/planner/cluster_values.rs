//! The values of `{{ .cluster.… }}` for one case.

use std::net::IpAddr;

use super::cluster_planner::{ClusterInputs, plan_cluster};
use joinder_cluster::node::Role;
use joinder_cluster::{
    ClusterNetwork, ConfiguredEndpoint, FIRST_NODE_INDEX, Host, PlannedNode, Topology, url_host,
};
use joinder_containers::engine::api::Subnet;
use joinder_model::workflow::expand::ClusterValues;
use joinder_model::workflow::file::{YamlNode, decode};
use joinder_model::workflow::{ClusterSpec, Endpoint, IpVersion};

/// Plans the workflow's cluster, and returns the values that templates can read as `{{ .cluster.MACHINE.FIELD }}`:
/// the names and addresses of each node and of the control plane's endpoint.
///
/// Returns `None` if the `cluster` section has mistakes. They are not reported here.
pub(super) fn find_cluster_values(
    workflow: &YamlNode,
    inputs: &ClusterInputs<'_>,
) -> Option<ClusterValues> {
    let spec = decode_cluster_section(workflow)?;
    let topology = plan_cluster(spec, inputs).ok()?.topology;
    // Planning has chosen a subnet, because `inputs` says that templates need the addresses.
    let mut values = list_values_in_subnet(&topology)?;
    insert_counts(&mut values, &topology);

    // With any other kind, a workflow needs joinder's endpoint to point its own name or proxy at it.
    if !topology.is_etcd_only()
        && topology.network.endpoint == Endpoint::Own
        && let Some(endpoint) = ConfiguredEndpoint::from_spec(&topology.spec)
    {
        replace_endpoint_values(&mut values, &endpoint);
    }
    Some(values)
}

/// The values that would be different in another subnet.
pub(super) fn list_addresses(topology: &Topology) -> ClusterValues {
    let mut values = list_values_in_subnet(topology).unwrap_or_default();
    values.retain(|name, value| name.starts_with("subnet.") || value.parse::<IpAddr>().is_ok());
    values
}

fn list_values_in_subnet(topology: &Topology) -> Option<ClusterValues> {
    let network = topology.network_in(topology.subnet?);

    let mut values = ClusterValues::new();
    insert_subnet_values(&mut values, &network);
    for node in &topology.nodes {
        insert_node_values(&mut values, node, &network);
    }
    if !topology.is_etcd_only() {
        insert_endpoint_values(&mut values, &network);
    }
    Some(values)
}

/// Inserts how many Nodes and members of etcd the cluster has once all its nodes have joined.
fn insert_counts(values: &mut ClusterValues, topology: &Topology) {
    let control_planes = topology.count_nodes(Role::ControlPlane);
    let nodes = control_planes + topology.count_nodes(Role::Worker);
    let members = match topology.count_nodes(Role::Etcd) + topology.count_nodes(Role::EtcdHost) {
        0 => control_planes,
        etcd_nodes => etcd_nodes,
    };

    values.insert("count.nodes".to_owned(), nodes.to_string());
    values.insert("count.members".to_owned(), members.to_string());
}

/// Inserts what all addresses begin with: `10.213.7` and `fd00:10:213:7`.
fn insert_subnet_values(values: &mut ClusterValues, network: &ClusterNetwork) {
    let Subnet([a, b, c]) = network.subnet;
    values.insert("subnet.ipv4Prefix".to_owned(), format!("{a}.{b}.{c}"));
    if network.options.ip_family.has_ipv6() {
        let first_address = network.subnet.ipv6_address(0).to_string();
        let prefix = first_address.trim_end_matches(':').to_owned();
        values.insert("subnet.ipv6Prefix".to_owned(), prefix);
    }
}

fn decode_cluster_section(workflow: &YamlNode) -> Option<ClusterSpec> {
    let Some(section) = workflow.get("cluster") else {
        return Some(ClusterSpec::default());
    };
    let mut ignored_problems = Vec::new();
    decode::<ClusterSpec>(section, &mut ignored_problems).value
}

/// Inserts the template values of one node, such as `cp1.name` (its container's name), `cp1.address`, and `cp1.host`
/// (the address as it is written in a URL).
fn insert_node_values(values: &mut ClusterValues, node: &PlannedNode, network: &ClusterNetwork) {
    let short_name = node.numbered().to_string();
    let place_in_subnet = node.host();

    insert_addresses(values, &short_name, place_in_subnet, network);
    values.insert(format!("{short_name}.name"), node.name.clone());
    values.insert(
        format!("{short_name}.host"),
        url_host(network.address(place_in_subnet)),
    );
    if let Some(subnet) = network.second_subnet() {
        let address = place_in_subnet.address(subnet, network.options.ip_family.primary());
        values.insert(format!("{short_name}.secondAddress"), address.to_string());
    }
}

fn insert_endpoint_values(values: &mut ClusterValues, network: &ClusterNetwork) {
    let machine = network.endpoint_machine(FIRST_NODE_INDEX);
    let host_in_url = network.endpoint_host(FIRST_NODE_INDEX);
    let port = network.options.endpoint_port;

    insert_addresses(values, "endpoint", machine, network);
    values.insert("endpoint.host".to_owned(), host_in_url);
    values.insert("endpoint.port".to_owned(), port.to_string());
}

/// If the endpoint is a name, the addresses stay those of joinder's endpoint, for the workflow to point the name at.
fn replace_endpoint_values(values: &mut ClusterValues, endpoint: &ConfiguredEndpoint) {
    values.insert("endpoint.host".to_owned(), endpoint.host.clone());
    values.insert("endpoint.port".to_owned(), endpoint.port.to_string());

    if let Some(address) = endpoint.address() {
        for field in ["address", address_field(IpVersion::of(address))] {
            values.insert(format!("endpoint.{field}"), address.to_string());
        }
    }
}

/// Inserts `MACHINE.address` for the primary address, and `MACHINE.ipv4` and `MACHINE.ipv6` for each IP version that
/// the cluster uses.
fn insert_addresses(
    values: &mut ClusterValues,
    machine: &str,
    host: Host,
    network: &ClusterNetwork,
) {
    let primary_address = network.address(host);
    values.insert(format!("{machine}.address"), primary_address.to_string());

    for &version in network.options.ip_family.versions() {
        let field = address_field(version);
        let address = host.address(network.subnet, version);
        values.insert(format!("{machine}.{field}"), address.to_string());
    }
}

fn address_field(version: IpVersion) -> &'static str {
    match version {
        IpVersion::V4 => "ipv4",
        IpVersion::V6 => "ipv6",
    }
}
