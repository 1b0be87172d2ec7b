//! Which machine of the test cluster stands for each address and name in a user's file.
//!
//! Each gets the same replacement wherever it occurs. So a mistake in the file, such as one node's address in a setting for all, is
//! still there afterwards.

use std::net::IpAddr;

use ipnet::IpNet;

use super::changes::ConfigReport;
use super::host_scanner::{Mention, replace_mentions};
use crate::cluster::node::Role;
use crate::cluster::{ClusterNetwork, FIRST_NODE_INDEX, Host, PlannedNode};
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
/// etcd's flags that have the names of members, which are those of their nodes.
const MEMBER_NAME_FIELDS: [&str; 2] = ["name", "initial-cluster"];

pub(super) fn is_cluster_range_field(field: &str) -> bool {
    CLUSTER_RANGE_FIELDS.contains(&field)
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

pub(super) struct AddressMap<'a> {
    network: &'a ClusterNetwork,
    nodes: &'a [PlannedNode],
    pod_ranges: Vec<IpNet>,
    service_ranges: Vec<IpNet>,
    /// In the order in which they were found.
    machines: Vec<(Mention, Machine)>,
    other_ranges: Vec<IpNet>,
}

impl<'a> AddressMap<'a> {
    pub(super) fn new(
        network: &'a ClusterNetwork,
        nodes: &'a [PlannedNode],
        pod_ranges: Vec<IpNet>,
        service_ranges: Vec<IpNet>,
    ) -> Self {
        Self {
            network,
            nodes,
            pod_ranges,
            service_ranges,
            machines: Vec::new(),
            other_ranges: Vec::new(),
        }
    }

    /// Lets `machine` stand for an address or a name, unless the mention already has a machine. Returns the machine
    /// that stands for the mention afterwards.
    pub(super) fn assign(&mut self, mention: Mention, machine: Machine) -> Machine {
        if let Some(earlier) = self.find(&mention) {
            return earlier.clone();
        }
        self.machines.push((mention, machine.clone()));
        machine
    }

    pub(super) fn find(&self, mention: &Mention) -> Option<&Machine> {
        let entry = self.machines.iter().find(|(known, _)| known == mention);
        entry.map(|(_, machine)| machine)
    }

    /// If `text` is an unknown address in a list of certificate names, assigns it to the first control plane that has
    /// no address of that version yet. Such addresses most likely belong to the control planes that the file says
    /// nothing else about.
    pub(super) fn assign_certificate_address(&mut self, field: &str, text: &str) {
        let mention = Mention::of_host(text);
        let Mention::Address(address) = mention else {
            return;
        };
        if !CERTIFICATE_NAME_FIELDS.contains(&field) || self.is_kept(&mention) {
            return;
        }

        let mut control_planes = self
            .nodes
            .iter()
            .filter(|node| node.role == Role::ControlPlane);
        if let Some(node) =
            control_planes.find(|node| !self.has_address(node, IpVersion::of(address)))
        {
            self.assign(mention, Machine::Node(node.clone()));
        }
    }

    fn has_address(&self, node: &PlannedNode, version: IpVersion) -> bool {
        self.known_addresses().any(|(address, machine)| {
            IpVersion::of(address) == version && *machine == Machine::Node(node.clone())
        })
    }

    fn known_addresses(&self) -> impl Iterator<Item = (IpAddr, &Machine)> {
        self.machines
            .iter()
            .filter_map(|(mention, machine)| match mention {
                Mention::Address(address) => Some((*address, machine)),
                _ => None,
            })
    }

    /// Replaces all addresses and names in the value of a key or a flag.
    pub(super) fn replace_in(&mut self, field: &str, text: &str) -> String {
        if is_cluster_range_field(field)
            || matches!(field, "apiVersion" | "dnsDomain" | "clusterDomain")
        {
            return text.to_owned();
        }

        let is_single_host =
            SINGLE_HOST_FIELDS.contains(&field.to_lowercase().as_str()) && !text.contains('/');
        let is_host_list = is_single_host
            || CERTIFICATE_NAME_FIELDS.contains(&field)
            || OTHER_HOST_LISTS.contains(&field);
        let text = if MEMBER_NAME_FIELDS.contains(&field) {
            self.replace_member_names(text)
        } else {
            text.to_owned()
        };
        replace_mentions(&text, is_host_list, |mention| self.replace(mention))
    }

    /// In `NAME`, or in `NAME=URL,NAME=URL`.
    fn replace_member_names(&self, text: &str) -> String {
        let members = text.split(',').map(|member| {
            let name = member.split('=').next().unwrap_or(member);
            match self.find(&Mention::Name(name.to_lowercase())) {
                Some(Machine::Node(node)) => member.replacen(name, &node.name, 1),
                _ => member.to_owned(),
            }
        });
        members.collect::<Vec<_>>().join(",")
    }

    /// Returns the text that replaces a mention in the test cluster, or `None` if the mention stays. An unknown address
    /// or name is assigned a new `Machine::Other`. A mere word is only replaced if it is known as a host's name.
    fn replace(&mut self, mention: &Mention) -> Option<String> {
        let machine = match mention {
            Mention::Word(word) => self.find(&Mention::Name(word.clone()))?.clone(),
            _ if self.is_kept(mention) => return None,
            Mention::Range(range) => {
                self.other_ranges.push(*range);
                return Some(self.node_range_like(*range).to_string());
            }
            Mention::Address(_) | Mention::Name(_) => {
                self.assign(mention.clone(), self.next_other_machine())
            }
        };
        Some(self.replacement(mention, &machine))
    }

    fn next_other_machine(&self) -> Machine {
        let others = self
            .machines
            .iter()
            .filter(|(_, machine)| matches!(machine, Machine::Other(_)));
        Machine::Other(u8::try_from(others.count() + 1).unwrap_or(u8::MAX))
    }

    /// Returns whether a mention is also right in the test cluster: a universal one such as loopback, the address of a
    /// well-known Service that no machine has, or a range that covers a subnet of pods or Services.
    fn is_kept(&self, mention: &Mention) -> bool {
        match mention {
            _ if mention.is_universal() => true,
            _ if self.find(mention).is_some() => false,
            Mention::Address(address) => self.is_of_service(*address),
            Mention::Range(range) => {
                let mut cluster_ranges = self.pod_ranges.iter().chain(&self.service_ranges);
                cluster_ranges.any(|own| range.contains(own))
            }
            Mention::Name(_) | Mention::Word(_) => false,
        }
    }

    /// Returns whether an address is among the first of a subnet for Services, where the API server and DNS have
    /// theirs. The rest does not count, because the default subnet is so wide that the user's machines may be in it
    /// too.
    fn is_of_service(&self, address: IpAddr) -> bool {
        const WELL_KNOWN_ADDRESSES: usize = 16;

        let mut ranges = self.service_ranges.iter();
        ranges.any(|range| {
            range
                .hosts()
                .take(WELL_KNOWN_ADDRESSES)
                .any(|host| host == address)
        })
    }

    fn node_range_like(&self, range: IpNet) -> IpNet {
        self.network.range(IpVersion::of(range.addr()))
    }

    /// An address gets an address of its version, and a name gets a name.
    fn replacement(&self, mention: &Mention, machine: &Machine) -> String {
        let network = self.network;
        match (mention, machine) {
            (Mention::Address(address), _) => self
                .host_of(machine)
                .address(network.subnet, IpVersion::of(*address))
                .to_string(),
            (_, Machine::Node(node)) => node.name.clone(),
            (_, Machine::Endpoint) if network.options.endpoint == Endpoint::DnsName => {
                network.endpoint_host(FIRST_NODE_INDEX)
            }
            (_, Machine::Endpoint) => network.address(self.host_of(machine)).to_string(),
            (_, Machine::Other(number)) => network.dns_name(&format!("host-{number}")),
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
        for (mention, machine) in &self.machines {
            report.add(
                machine.describe(),
                mention.to_string(),
                self.replacement(mention, machine),
            );
        }
        for range in &self.other_ranges {
            report.add(
                "other range",
                range.to_string(),
                self.node_range_like(*range).to_string(),
            );
        }
    }
}
