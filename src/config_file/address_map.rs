//! Which machine of the test cluster stands for each address and name in a user's file.
//!
//! Each gets the same replacement wherever it occurs. So a mistake in the file, such as one node's address in a setting for all, is
//! still there afterwards.

use std::net::IpAddr;

use ipnet::IpNet;

use super::change_report::ConfigReport;
use super::host_scanner::{Mention, replace_mentions};
use crate::cluster::node::Role;
use crate::cluster::{ClusterNetwork, FIRST_NODE_INDEX, Host, PlannedNode, PodSubnets};
use crate::workflow::{Endpoint, IpVersion};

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
    SINGLE_HOST_FIELDS.contains(&field.to_lowercase().as_str()) && !is_url_or_path
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Machine {
    Node(PlannedNode),
    Endpoint,
    /// Anything else, such as a server for logins; counted from 1. Nothing answers there.
    Other(u8),
}

impl Machine {
    fn describe(&self) -> String {
        match self {
            Self::Node(node) => node.numbered().to_string(),
            Self::Endpoint => "endpoint".to_owned(),
            Self::Other(_) => "other host".to_owned(),
        }
    }
}

/// An address or a name in the user's file, and the machine that stands for it.
struct Assignment {
    mention: Mention,
    machine: Machine,
}

pub(super) struct AddressMap<'a> {
    network: &'a ClusterNetwork,
    nodes: &'a [PlannedNode],
    pod_ranges: Vec<IpNet>,
    service_ranges: Vec<IpNet>,
    /// In the order in which they were found.
    assignments: Vec<Assignment>,
    other_ranges: Vec<IpNet>,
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
            assignments: Vec::new(),
            other_ranges: Vec::new(),
        }
    }

    /// Lets `machine` stand for an address or a name, unless the mention already has a machine. Returns the machine
    /// that stands for the mention afterwards.
    pub(super) fn assign(&mut self, mention: Mention, machine: Machine) -> Machine {
        if let Some(earlier) = self.find(&mention) {
            return earlier.clone();
        }
        self.assignments.push(Assignment {
            mention,
            machine: machine.clone(),
        });
        machine
    }

    pub(super) fn find(&self, mention: &Mention) -> Option<&Machine> {
        let assignment = self
            .assignments
            .iter()
            .find(|known| known.mention == *mention)?;
        Some(&assignment.machine)
    }

    /// If `text` is an address in a `field` such as `certSANs`, assigns it to the first control plane that has no
    /// address yet. An unknown address in a certificate most likely belongs to a control plane.
    pub(super) fn assign_certificate_address(&mut self, field: &str, text: &str) {
        if !CERTIFICATE_NAME_FIELDS.contains(&field) {
            return;
        }
        let mention = Mention::of_host(text);
        let Mention::Address(address) = mention else {
            return;
        };
        if self.is_valid_in_test_cluster(&mention) {
            return;
        }

        if let Some(node) = self.control_plane_without_address(IpVersion::of(address)) {
            self.assign(mention, Machine::Node(node.clone()));
        }
    }

    fn control_plane_without_address(&self, version: IpVersion) -> Option<&'a PlannedNode> {
        self.nodes
            .iter()
            .find(|node| node.role == Role::ControlPlane && !self.has_address(node, version))
    }

    fn has_address(&self, node: &PlannedNode, version: IpVersion) -> bool {
        let machine = Machine::Node(node.clone());
        self.assignments
            .iter()
            .filter(|known| known.machine == machine)
            .filter_map(|known| known.mention.as_address())
            .any(|address| IpVersion::of(address) == version)
    }

    /// Replaces all addresses and names in `text`, which is the value of the key or flag `field`.
    pub(super) fn replace_in(&mut self, field: &str, text: &str) -> String {
        if is_cluster_range_field(field) || DOMAIN_FIELDS.contains(&field) {
            return text.to_owned();
        }

        let is_host_list = has_only_hosts(field, text);
        let text = if MEMBER_NAME_FIELDS.contains(&field) {
            self.replace_member_names(text)
        } else {
            text.to_owned()
        };
        replace_mentions(&text, is_host_list, |mention| self.replace(mention))
    }

    /// Gives etcd's members the names of the test cluster's nodes, in a text such as `NAME` or `NAME=URL,NAME=URL`.
    fn replace_member_names(&self, text: &str) -> String {
        let mut members = Vec::new();
        for member in text.split(',') {
            let name = member.split('=').next().unwrap_or(member);
            match self.find(&Mention::Name(name.to_lowercase())) {
                Some(Machine::Node(node)) => members.push(member.replacen(name, &node.name, 1)),
                _ => members.push(member.to_owned()),
            }
        }
        members.join(",")
    }

    /// Returns the text that replaces a mention in the test cluster, or `None` if the mention stays.
    fn replace(&mut self, mention: &Mention) -> Option<String> {
        // A mere word is only replaced if the file uses it elsewhere as a host's name.
        if let Mention::Word(word) = mention {
            let machine = self.find(&Mention::Name(word.clone()))?;
            return Some(self.replacement(mention, machine));
        }
        if self.is_valid_in_test_cluster(mention) {
            return None;
        }
        if let Mention::Range(range) = mention {
            self.other_ranges.push(*range);
            return Some(self.node_range_like(*range).to_string());
        }

        // A host that has no machine yet gets one that is not part of the cluster.
        let machine = self.assign(mention.clone(), self.next_other_machine());
        Some(self.replacement(mention, &machine))
    }

    fn next_other_machine(&self) -> Machine {
        let others = self
            .assignments
            .iter()
            .filter(|known| matches!(known.machine, Machine::Other(_)));
        Machine::Other(u8::try_from(others.count() + 1).unwrap_or(u8::MAX))
    }

    /// Returns whether a mention is also right in the test cluster, and so needs no replacement.
    fn is_valid_in_test_cluster(&self, mention: &Mention) -> bool {
        if mention.is_same_in_every_cluster() {
            return true;
        }
        let is_known_machine = self.find(mention).is_some();
        if is_known_machine {
            return false;
        }

        match mention {
            Mention::Address(address) => self.is_of_well_known_service(*address),
            Mention::Range(range) => self.covers_pods_or_services(range),
            Mention::Name(_) | Mention::Word(_) => false,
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

    fn node_range_like(&self, range: IpNet) -> IpNet {
        self.network.range(IpVersion::of(range.addr()))
    }

    /// Returns the address of `machine` if the mention is an address, and otherwise its name.
    fn replacement(&self, mention: &Mention, machine: &Machine) -> String {
        let Mention::Address(original) = mention else {
            return self.name_of(machine);
        };

        let version = IpVersion::of(*original);
        let address = self.host_of(machine).address(self.network.subnet, version);
        address.to_string()
    }

    fn name_of(&self, machine: &Machine) -> String {
        let network = self.network;
        match machine {
            Machine::Node(node) => node.name.clone(),
            Machine::Endpoint if network.options.endpoint == Endpoint::DnsName => {
                network.endpoint_host(FIRST_NODE_INDEX)
            }
            // This endpoint has no name, so its address stands in.
            Machine::Endpoint => network.address(self.host_of(machine)).to_string(),
            Machine::Other(number) => network.dns_name(&format!("host-{number}")),
        }
    }

    fn host_of(&self, machine: &Machine) -> Host {
        match machine {
            Machine::Node(node) => node.host(),
            Machine::Endpoint => self.network.endpoint_machine(FIRST_NODE_INDEX),
            Machine::Other(number) => Host::unused(*number),
        }
    }

    pub(super) fn add_to_report(&self, report: &mut ConfigReport) {
        for Assignment { mention, machine } in &self.assignments {
            report.add_if_changed(
                machine.describe(),
                mention.to_string(),
                self.replacement(mention, machine),
            );
        }
        for range in &self.other_ranges {
            report.add_if_changed(
                "other range",
                range.to_string(),
                self.node_range_like(*range).to_string(),
            );
        }
    }
}
