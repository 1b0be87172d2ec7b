//! The addresses of a cluster's nodes and of its endpoint. They follow from its subnet, so they are known before the containers exist.
//!
//! Addresses follow from the subnet alone, so templates and a user's file can have them before a container exists.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::NonZeroU16;

use ipnet::IpNet;

use crate::node::path;
use joinder_containers::engine::NetworkAttachment;
use joinder_containers::engine::api::Subnet;
use joinder_model::event::second_address;
use joinder_model::workflow::{ClusterSpec, Endpoint, IpFamily, IpVersion, SecondInterface};

/// The index of the node on which a cluster begins.
pub const FIRST_NODE_INDEX: u8 = 1;

/// What a workflow says about the network, with the defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NetworkOptions {
    pub ip_family: IpFamily,
    pub second_interface: Option<SecondInterface>,
    pub endpoint: Endpoint,
    pub endpoint_port: u16,
    /// The port of each API server.
    pub api_port: u16,
}

impl Default for NetworkOptions {
    fn default() -> Self {
        Self::from_spec(&ClusterSpec::default())
    }
}

impl NetworkOptions {
    /// Reads the network options from a workflow's `cluster`, and fills in the defaults.
    pub fn from_spec(spec: &ClusterSpec) -> Self {
        let endpoint = choose_endpoint(spec);

        let ports = spec.ports.unwrap_or_default();
        let api_port = ports.api_server.map_or(path::API_PORT, NonZeroU16::get);
        let endpoint_port = if endpoint.can_have_separate_port() {
            ports.endpoint.map_or(api_port, NonZeroU16::get)
        } else {
            api_port
        };

        Self {
            ip_family: spec.ip_family.unwrap_or_default(),
            second_interface: spec.second_interface,
            endpoint,
            endpoint_port,
            api_port,
        }
    }

    /// Returns whether the network uses no special option: it has only IPv4, one interface for each node, the default
    /// ports, and either the default load balancer or the first node as its endpoint.
    pub fn is_plain(self) -> bool {
        let defaults_with_same_endpoint = Self {
            endpoint: self.endpoint,
            ..Self::default()
        };
        let has_usual_endpoint =
            matches!(self.endpoint, Endpoint::LoadBalancer | Endpoint::FirstNode);
        self == defaults_with_same_endpoint && has_usual_endpoint
    }
}

/// How the nodes reach an API server. By default, a cluster with several control planes gets a load balancer.
fn choose_endpoint(spec: &ClusterSpec) -> Endpoint {
    if spec.is_etcd_only() {
        return Endpoint::FirstNode;
    }
    if let Some(chosen_endpoint) = spec.endpoint {
        return chosen_endpoint;
    }

    let has_several_control_planes = spec.control_planes.is_some_and(|count| count > 1);
    let wants_load_balancer = spec.load_balancer.unwrap_or(has_several_control_planes);
    if wants_load_balancer {
        Endpoint::LoadBalancer
    } else {
        Endpoint::FirstNode
    }
}

/// A machine in a cluster's network, by the last byte of its addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Host(u8);

impl Host {
    pub(crate) const GATEWAY: Self = Self(1);
    /// The load balancer, or the virtual address: joinder's, or the user's own.
    pub const ENDPOINT: Self = Self(2);
    pub(crate) const EXTERNAL_ETCD: Self = Self(3);

    const NODE_OFFSET: u8 = 10;
    const HIGHEST: u8 = 254;

    pub fn node(index: u8) -> Self {
        Self(Self::NODE_OFFSET.saturating_add(index))
    }

    /// Returns an address for a machine that is not part of the cluster. `number` counts such machines from 1.
    ///
    /// They are given the highest addresses of the subnet, which only the nodes of a huge cluster would need.
    pub(crate) fn unused(number: u8) -> Self {
        Self(Self::HIGHEST.saturating_sub(number - 1))
    }

    /// The machine with this address.
    pub(crate) fn with_address(address: std::net::Ipv4Addr) -> Self {
        let [.., last_byte] = address.octets();
        Self(last_byte)
    }

    pub fn address(self, subnet: Subnet, version: IpVersion) -> IpAddr {
        let Self(last_byte) = self;
        match version {
            IpVersion::V4 => subnet.address(last_byte).into(),
            IpVersion::V6 => subnet.ipv6_address(last_byte).into(),
        }
    }
}

/// The network of a cluster whose subnet is chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterNetwork {
    /// The name of the cluster, which is also the name of its network in the engine.
    pub name: String,
    pub subnet: Subnet,
    pub options: NetworkOptions,
}

impl ClusterNetwork {
    /// The address that etcd and the API server advertise on this machine.
    pub fn address(&self, host: Host) -> IpAddr {
        host.address(self.subnet, self.options.ip_family.primary())
    }

    /// Returns the addresses by which Kubernetes knows this machine, one for each of the cluster's versions of IP.
    pub(crate) fn addresses(&self, host: Host) -> Vec<IpAddr> {
        let versions = self.options.ip_family.versions().iter();
        versions
            .map(|version| host.address(self.subnet, *version))
            .collect()
    }

    /// Returns the addresses of all network interfaces of this machine. The engine gives each interface an IPv4 address,
    /// even in a cluster that only uses IPv6.
    pub fn interface_addresses(&self, host: Host) -> Vec<IpAddr> {
        let mut addresses = Vec::new();
        for attachment in self.attachments(host) {
            addresses.push(attachment.address.into());
            addresses.extend(attachment.ipv6_address.map(IpAddr::V6));
        }
        addresses
    }

    /// Returns the MAC addresses of all network interfaces of this machine, beginning with `eth0`.
    pub fn mac_addresses(&self, host: Host) -> Vec<String> {
        let attachments = self.attachments(host);
        attachments
            .iter()
            .map(NetworkAttachment::mac_address)
            .collect()
    }

    pub(crate) fn range(&self, version: IpVersion) -> IpNet {
        subnet_range(self.subnet, version)
    }

    /// Returns the subnet of the nodes' second interfaces, or `None` if they have only one. It is derived from the
    /// cluster's own subnet: `10.213.7.0/24` gives `10.214.7.0/24`.
    pub fn second_subnet(&self) -> Option<Subnet> {
        self.options.second_interface?;

        let network_address = self.subnet.address(0);
        match second_address(network_address.into()) {
            IpAddr::V4(address) => Some(Subnet::containing(address)),
            IpAddr::V6(_) => None,
        }
    }

    /// Lists the engine's networks that a machine is connected to, each with the machine's addresses in it. The cluster's
    /// own network comes first, followed by its second network if it has one.
    pub(crate) fn attachments(&self, host: Host) -> Vec<NetworkAttachment> {
        let mut attachments = vec![self.attachment(host, self.name.clone(), self.subnet)];
        if let Some(subnet) = self.second_subnet() {
            attachments.push(self.attachment(host, second_network_name(&self.name), subnet));
        }
        attachments
    }

    fn attachment(&self, host: Host, network: String, subnet: Subnet) -> NetworkAttachment {
        let Host(last_byte) = host;
        let has_ipv6 = self.options.ip_family.has_ipv6();
        NetworkAttachment {
            network,
            address: subnet.address(last_byte),
            ipv6_address: has_ipv6.then(|| subnet.ipv6_address(last_byte)),
        }
    }

    /// Returns a DNS name in the cluster's own domain. `.test` is reserved, so no public name server answers for it.
    pub(crate) fn dns_name(&self, label: &str) -> String {
        format!("{label}.{}.test", self.name)
    }

    /// The machine at which nodes reach an API server. `first_node` is the index of the first control plane.
    pub fn endpoint_machine(&self, first_node: u8) -> Host {
        match self.options.endpoint {
            Endpoint::FirstNode | Endpoint::None => Host::node(first_node),
            _ => Host::ENDPOINT,
        }
    }

    /// Returns the host part of the endpoint's URL: its DNS name if it has one, and otherwise its address. `first_node`
    /// is the index of the first control plane.
    pub fn endpoint_host(&self, first_node: u8) -> String {
        match self.endpoint_name() {
            Some(name) => name,
            None => url_host(self.address(self.endpoint_machine(first_node))),
        }
    }

    /// Returns the `HOST:PORT` at which nodes reach an API server. `first_node` is the index of the first control plane.
    pub(crate) fn endpoint(&self, first_node: u8) -> String {
        format!(
            "{}:{}",
            self.endpoint_host(first_node),
            self.options.endpoint_port
        )
    }

    fn endpoint_name(&self) -> Option<String> {
        (self.options.endpoint == Endpoint::DnsName).then(|| self.dns_name("api"))
    }

    /// Returns the entries to add to each node's `/etc/hosts`: the endpoint's DNS name, if it has one.
    ///
    /// Pods in the node's network, such as kube-proxy, cannot ask the engine's name server, but get a copy of that file.
    pub(crate) fn hosts_entries(&self) -> BTreeMap<String, IpAddr> {
        let mut entries = BTreeMap::new();
        if let Some(name) = self.endpoint_name() {
            entries.insert(name, self.address(Host::ENDPOINT));
        }
        entries
    }
}

/// Returns the name of a cluster's second network. The name sorts after that of the cluster's own network, so that the
/// engine uses the latter for the default route.
pub(crate) fn second_network_name(cluster: &str) -> String {
    format!("{cluster}.second")
}

pub(crate) fn subnet_range(subnet: Subnet, version: IpVersion) -> IpNet {
    match version {
        IpVersion::V4 => subnet.ipv4_range().into(),
        IpVersion::V6 => subnet.ipv6_range().into(),
    }
}

/// Splits `HOST`, `HOST:PORT` or `[IPV6]:PORT`.
pub fn split_endpoint(endpoint: &str) -> (&str, Option<&str>) {
    match endpoint.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => (host, Some(port)),
        _ => (endpoint, None),
    }
}

/// Formats an address as the host part of a URL, where an IPv6 address needs brackets.
pub fn url_host(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => format!("[{address}]"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn network(spec: &str) -> ClusterNetwork {
        let spec: ClusterSpec = serde_saphyr::from_str(spec).expect("a cluster");
        ClusterNetwork {
            name: "lab".into(),
            subnet: Subnet([10, 213, 7]),
            options: NetworkOptions::from_spec(&spec),
        }
    }

    #[test]
    fn the_endpoint_follows_from_its_kind_the_family_and_the_ports() {
        for (spec, expected) in [
            ("{controlPlanes: 1}", "10.213.7.11:6443"),
            ("{controlPlanes: 3}", "10.213.7.2:6443"),
            (
                "{controlPlanes: 3, loadBalancer: false}",
                "10.213.7.11:6443",
            ),
            (
                "{endpoint: dns-name, ports: {endpoint: 8443}}",
                "api.lab.test:8443",
            ),
            (
                "{endpoint: virtual-address, ipFamily: ipv6}",
                "[fd00:10:213:7::2]:6443",
            ),
            (
                "{endpoint: own, ports: {endpoint: 8443}}",
                "10.213.7.2:8443",
            ),
            ("{endpoint: own, ipFamily: ipv6}", "[fd00:10:213:7::2]:6443"),
            (
                "{endpoint: none, ipFamily: dual, ports: {apiServer: 443}}",
                "10.213.7.11:443",
            ),
        ] {
            assert_eq!(network(spec).endpoint(FIRST_NODE_INDEX), expected, "{spec}");
        }
    }

    #[test]
    fn a_member_that_advertises_the_second_interface_is_known_as_that_nodes() {
        for family in ["ipv4", "ipv6"] {
            let network = network(&format!("{{ipFamily: {family}, secondInterface: {{}}}}"));
            let subnet = network.second_subnet().expect("a subnet");
            let advertised = Host::node(2).address(subnet, network.options.ip_family.primary());
            let member = joinder_model::event::Member {
                peer_urls: vec![format!("https://{}:2380", url_host(advertised))],
                ..Default::default()
            };

            assert!(member.has_address(network.address(Host::node(2))));
            assert!(!member.has_address(network.address(Host::node(1))));
        }
    }

    #[test]
    fn a_node_has_an_address_of_each_version_on_each_interface() {
        let network = network("{ipFamily: dual-ipv6-first, secondInterface: {}}");

        assert_eq!(
            format!("{:?}", network.addresses(Host::node(2))),
            "[fd00:10:213:7::12, 10.213.7.12]"
        );
        assert_eq!(
            format!("{:?}", network.interface_addresses(Host::node(2))),
            "[10.213.7.12, fd00:10:213:7::12, 10.214.7.12, fd00:10:214:7::12]"
        );
    }
}
