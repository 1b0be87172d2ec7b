//! Which machine of the test cluster stands for each address and name in a user's file.
//!
//! Each gets the same replacement wherever it occurs. So a mistake in the file, such as one node's address in a setting for all, is
//! still there afterwards.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;

use super::change_report::{Change, ConfigReport};
use crate::layout::host_scanner::{WrittenHost, replace_hosts};
use crate::{ClusterNetwork, FIRST_NODE_INDEX, Host, PlannedNode, PodSubnets};
use joinder_model::event::Role;
use joinder_model::workflow::{Endpoint, IpVersion};

/// Their ranges are those of pods and Services, which are the same in the test cluster.
const CLUSTER_RANGE_FIELDS: [&str; 7] = [
    "podSubnet",
    "serviceSubnet",
    "clusterCIDR",
    "podCIDR",
    "cluster-cidr",
    "pod-cidr",
    "service-cluster-ip-range",
];
const CERTIFICATE_NAME_FIELDS: [&str; 3] = ["certSANs", "serverCertSANs", "peerCertSANs"];
const OTHER_HOST_LISTS: [&str; 3] = ["NO_PROXY", "no_proxy", "apiServerEndpoint"];
/// In lower case. Unless its value is a URL or a path, each of them has a host, even one without a dot.
const SINGLE_HOST_FIELDS: [&str; 6] = [
    "all_proxy",
    "http_proxy",
    "https_proxy",
    "endpoint",
    "external-hostname",
    "hostnameoverride",
];
/// In lower case. In a field whose name ends like this, a word with a dot is a host.
const HOST_FIELD_ENDINGS: [&str; 9] = [
    "host",
    "hosts",
    "hostname",
    "addr",
    "address",
    "server",
    "servers",
    "endpoint",
    "endpoints",
];
/// Further hosts share the last of these addresses and names, so that they do not reach down to the nodes' addresses.
const MAX_OTHER_MACHINES: u8 = 100;
/// Their values look like host names, but name no machine.
const DOMAIN_FIELDS: [&str; 3] = ["apiVersion", "dnsDomain", "clusterDomain"];
/// etcd's flags that have the names of members, which are those of their nodes.
const MEMBER_NAME_FIELDS: [&str; 2] = ["name", "initial-cluster"];

pub(super) fn is_cluster_range_field(field: &str) -> bool {
    CLUSTER_RANGE_FIELDS.contains(&field)
}

/// Returns whether each word in the value `text` of this field is a host, even a word without a dot.
fn has_only_hosts(field: &str, text: &str) -> bool {
    if CERTIFICATE_NAME_FIELDS.contains(&field) || OTHER_HOST_LISTS.contains(&field) {
        return true;
    }

    let is_url_or_path = text.contains('/');
    let field = field.to_lowercase();
    let is_likely_host = text.contains('.')
        && HOST_FIELD_ENDINGS
            .iter()
            .any(|ending| field.ends_with(ending));
    (SINGLE_HOST_FIELDS.contains(&field.as_str()) || is_likely_host) && !is_url_or_path
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TestMachine {
    Node(PlannedNode),
    Endpoint,
    /// Anything else, such as a server for logins; counted from 1. Nothing answers there.
    Other(u8),
}

impl TestMachine {
    fn describe(&self) -> String {
        match self {
            Self::Node(node) => node.numbered().to_string(),
            Self::Endpoint => "endpoint".to_owned(),
            Self::Other(_) => "other host".to_owned(),
        }
    }
}

pub(super) struct AddressMap<'a> {
    network: &'a ClusterNetwork,
    nodes: &'a [PlannedNode],
    pod_ranges: Vec<IpNet>,
    service_ranges: Vec<IpNet>,
    machines: BTreeMap<WrittenHost, TestMachine>,
    /// The keys of `machines`, in the order in which they were found.
    hosts: Vec<WrittenHost>,
    other_machine_count: u8,
    replaced_ranges: Vec<IpNet>,
}

impl<'a> AddressMap<'a> {
    pub(super) fn new(
        network: &'a ClusterNetwork,
        nodes: &'a [PlannedNode],
        PodSubnets(subnets): &PodSubnets,
    ) -> Self {
        Self {
            network,
            nodes,
            pod_ranges: subnets.iter().map(|subnet| subnet.pods).collect(),
            service_ranges: subnets.iter().map(|subnet| subnet.services).collect(),
            machines: BTreeMap::new(),
            hosts: Vec::new(),
            other_machine_count: 0,
            replaced_ranges: Vec::new(),
        }
    }

    /// Maps an address or a name in the user's file to a `machine` of the test cluster, unless it is mapped already.
    /// Returns the machine that it is mapped to afterwards.
    pub(super) fn assign_if_new(&mut self, host: WrittenHost, machine: TestMachine) -> TestMachine {
        if let Some(earlier) = self.find(&host) {
            return earlier.clone();
        }
        if let TestMachine::Other(number) = machine {
            self.other_machine_count = number;
        }
        self.hosts.push(host.clone());
        self.machines.insert(host, machine.clone());
        machine
    }

    pub(super) fn find(&self, host: &WrittenHost) -> Option<&TestMachine> {
        self.machines.get(host)
    }

    /// Returns the test node that an address or a name in the user's file is mapped to.
    pub(super) fn find_node(&self, host: &WrittenHost) -> Option<&PlannedNode> {
        match self.find(host)? {
            TestMachine::Node(node) => Some(node),
            TestMachine::Endpoint | TestMachine::Other(_) => None,
        }
    }

    /// If `text` is an address in a `field` such as `certSANs`, maps it to the first test control plane to which no
    /// address is mapped yet. An unknown address in a certificate most likely belongs to a control plane.
    pub(super) fn assign_certificate_address(&mut self, field: &str, text: &str) {
        if !CERTIFICATE_NAME_FIELDS.contains(&field) {
            return;
        }
        let host = WrittenHost::of_host(text);
        if host.as_address().is_some() && !self.needs_no_replacement(&host) {
            self.assign_to_next_control_plane(host);
        }
    }

    /// Maps a host to the first control plane that has no host like it yet, if one is left.
    pub(super) fn assign_to_next_control_plane(&mut self, host: WrittenHost) {
        let free_node = self
            .nodes
            .iter()
            .find(|node| node.role == Role::ControlPlane && !self.has_host_like(node, &host));
        if let Some(node) = free_node {
            self.assign_if_new(host, TestMachine::Node(node.clone()));
        }
    }

    /// Whether a node already stands for a host of the same sort: a name, an IPv4 address or an IPv6 address.
    pub(super) fn has_host_like(&self, node: &PlannedNode, host: &WrittenHost) -> bool {
        let version = host.as_address().map(IpVersion::of);
        self.hosts
            .iter()
            .filter(|known| self.find_node(known) == Some(node))
            .any(|known| known.as_address().map(IpVersion::of) == version)
    }

    /// Replaces the user's addresses and host names in `text`, which is the value of the key or flag `field`.
    pub(super) fn replace_in(&mut self, field: &str, text: &str) -> String {
        // The subnets of pods and Services stay as they are, and a domain such as `cluster.local` names no machine.
        if is_cluster_range_field(field) || DOMAIN_FIELDS.contains(&field) {
            return text.to_owned();
        }

        let is_every_word_a_host = has_only_hosts(field, text);
        let text = if MEMBER_NAME_FIELDS.contains(&field) {
            self.replace_member_names(text)
        } else {
            text.to_owned()
        };
        replace_hosts(&text, is_every_word_a_host, |host| {
            self.choose_replacement(host)
        })
    }

    /// Gives etcd's members the names of the test cluster's nodes, in a text such as `NAME` or `NAME=URL,NAME=URL`.
    fn replace_member_names(&self, text: &str) -> String {
        let mut members = Vec::new();
        for member in text.split(',') {
            let name = member.split('=').next().unwrap_or(member);
            match self.find_node(&WrittenHost::Name(name.to_lowercase())) {
                Some(node) => members.push(member.replacen(name, &node.name, 1)),
                None => members.push(member.to_owned()),
            }
        }
        members.join(",")
    }

    /// Returns what the test cluster has in place of an address, a range or a name in the user's file. Returns `None`
    /// if it stays as it is.
    fn choose_replacement(&mut self, host: &WrittenHost) -> Option<String> {
        match host {
            // Such a word is only replaced if the file uses it elsewhere as a host's name.
            WrittenHost::PossibleName(word) => {
                let machine = self.find(&WrittenHost::Name(word.clone()))?;
                Some(self.address_or_name_of(host, machine))
            }
            _ if self.needs_no_replacement(host) => None,
            WrittenHost::Range(range) => {
                self.replaced_ranges.push(*range);
                Some(self.range_of_test_nodes(*range).to_string())
            }
            WrittenHost::Address(_) | WrittenHost::Name(_) => {
                // A host that is neither a node nor the endpoint is mapped to an unused address or name.
                let machine = self.assign_if_new(host.clone(), self.next_unused_machine());
                Some(self.address_or_name_of(host, &machine))
            }
        }
    }

    fn next_unused_machine(&self) -> TestMachine {
        TestMachine::Other((self.other_machine_count + 1).min(MAX_OTHER_MACHINES))
    }

    /// Returns whether an address or a name in the user's file is also right in the test cluster, as `localhost` is.
    fn needs_no_replacement(&self, host: &WrittenHost) -> bool {
        if host.is_local_or_service() {
            return true;
        }
        // The user's own machines have other addresses and names in the test cluster.
        let is_known_machine = self.find(host).is_some();
        if is_known_machine {
            return false;
        }

        match host {
            WrittenHost::Address(address) => self.is_of_well_known_service(*address),
            WrittenHost::Range(range) => self.covers_pods_or_services(range),
            WrittenHost::Name(_) | WrittenHost::PossibleName(_) => false,
        }
    }

    fn covers_pods_or_services(&self, range: &IpNet) -> bool {
        let mut subnets = self.pod_ranges.iter().chain(&self.service_ranges);
        subnets.any(|subnet| range.contains(subnet))
    }

    /// Returns whether an address is among the first of a subnet for Services, where the API server and DNS have
    /// theirs. The rest does not count, because the default subnet is so wide that the user's machines may be in it
    /// too.
    fn is_of_well_known_service(&self, address: IpAddr) -> bool {
        const WELL_KNOWN_ADDRESSES: usize = 16;

        self.service_ranges
            .iter()
            .flat_map(|range| range.hosts().take(WELL_KNOWN_ADDRESSES))
            .any(|well_known| well_known == address)
    }

    /// Returns the range of the test cluster's nodes that has the same version of IP as `range`.
    fn range_of_test_nodes(&self, range: IpNet) -> IpNet {
        self.network.range(IpVersion::of(range.addr()))
    }

    /// Returns the address of `machine` if `host` is an address, and otherwise its name.
    fn address_or_name_of(&self, host: &WrittenHost, machine: &TestMachine) -> String {
        let WrittenHost::Address(original) = host else {
            return self.name_of(machine);
        };

        let version = IpVersion::of(*original);
        let address = self.host_of(machine).address(self.network.subnet, version);
        address.to_string()
    }

    fn name_of(&self, machine: &TestMachine) -> String {
        let network = self.network;
        match machine {
            TestMachine::Node(node) => node.name.clone(),
            TestMachine::Endpoint if network.options.endpoint == Endpoint::DnsName => {
                // For such an endpoint this is its DNS name, whichever node is the first.
                network.endpoint_host(FIRST_NODE_INDEX)
            }
            // This endpoint has no name, so its address stands in.
            TestMachine::Endpoint => network.address(self.host_of(machine)).to_string(),
            TestMachine::Other(number) => network.dns_name(&format!("host-{number}")),
        }
    }

    pub(super) fn host_of(&self, machine: &TestMachine) -> Host {
        match machine {
            TestMachine::Node(node) => node.host(),
            TestMachine::Endpoint => self.network.endpoint_machine(FIRST_NODE_INDEX),
            TestMachine::Other(number) => Host::unused(*number),
        }
    }

    /// Reports each address, name and range in the user's file, with what the test cluster has in its place.
    pub(super) fn add_to_report(&self, report: &mut ConfigReport) {
        for host in &self.hosts {
            let machine = &self.machines[host];
            report.addresses.push(Change {
                subject: machine.describe(),
                in_file: host.to_string(),
                in_cluster: self.address_or_name_of(host, machine),
            });
        }
        for range in &self.replaced_ranges {
            let replacement = self.range_of_test_nodes(*range).to_string();
            report.add_replacement("other range", range.to_string(), replacement);
        }
    }
}
