//! Works out whose each address and name in a user's documents is, and replaces it with that of the test cluster.

use super::address_flags::{hosts_of_one_node, listed_etcd_members};
use super::address_map::{AddressMap, TestMachine};
use super::change_report::ConfigReport;
use super::container_settings::append_missing;
use super::document::{DISCOVERY_SERVER, Document, ENDPOINT, NODE_NAME_FLAG, NODE_NAME_POINTER};
use super::read::{ConfigFile, Format};
use crate::kubeadm::api_versions::{remove_value, set_value};
use crate::kubeadm::flags_of_one_node::ETCD_FLAGS;
use crate::kubeadm::overrides::INIT_CONFIGURATION;
use crate::layout::host_scanner::{WrittenHost, visit_texts};
use crate::{ClusterNetwork, FIRST_NODE_INDEX, PlannedNode, PodSubnets, Topology};
use joinder_model::event::Role;
use joinder_model::workflow::{Endpoint, SelectorTerm};

pub(super) struct AddressTranslator<'a> {
    addresses: AddressMap<'a>,
    topology: &'a Topology,
    network: &'a ClusterNetwork,
    file: &'a ConfigFile,
}

impl<'a> AddressTranslator<'a> {
    pub(super) fn new(
        topology: &'a Topology,
        network: &'a ClusterNetwork,
        pod_subnets: &PodSubnets,
        file: &'a ConfigFile,
    ) -> Self {
        Self {
            addresses: AddressMap::new(network, &topology.nodes, pod_subnets),
            topology,
            network,
            file,
        }
    }

    /// Replaces the addresses and host names in the documents by those of the test cluster, and reports each of them.
    pub(super) fn replace_addresses(
        mut self,
        documents: &mut [Document],
        report: &mut ConfigReport,
    ) {
        // Map each address and name to a test machine. The first mapping counts, so the surest sources come first.
        for host in self.file.first_node_hosts() {
            self.assign_to_first_node(host);
        }
        self.assign_endpoint();
        self.assign_node_identities(documents, report);
        self.assign_local_addresses(documents, report);
        self.assign_discovery_servers(documents);
        self.assign_etcd_members(documents);
        self.assign_certificate_addresses(documents);

        for document in documents {
            *document = self.translate_document(document);
        }
        self.addresses.add_to_report(report);
    }

    /// Returns a copy of a document with the test cluster's addresses and host names.
    fn translate_document(&mut self, original: &Document) -> Document {
        // The node's name and addresses, and `controlPlaneEndpoint`, are left out here and handled below.
        let mut document = original.without_node_identity();
        remove_value(&mut document.value, ENDPOINT);
        visit_texts(&mut document.value, &mut |field, text| {
            *text = self.addresses.replace_in(field, text);
        });

        self.write_node_identity(&mut document, original);
        self.write_endpoint(&mut document, original);
        // The kubeconfig on the user's machine reaches the API server under these names.
        append_missing(
            &mut document,
            "/apiServer/certSANs",
            &["localhost", "127.0.0.1"],
        );
        document
    }

    /// Maps the addresses and names that a document gives to its node to the corresponding test node.
    fn assign_node_identities(&mut self, documents: &[Document], report: &mut ConfigReport) {
        let mut node_documents = Vec::new();
        for document in documents {
            if let Some(node) = self.node_of(document) {
                node_documents.push((node, document));
            } else if let Some(host) = document.node_addresses_and_names().first() {
                report.warn(&format!("all joining nodes have the name or address {host}, which must be unique; the test cluster may not show this"));
            }
        }
        // If two nodes claim the same address or name, the one with the lower index gets it.
        node_documents.sort_by_key(|(node, _)| node.index);

        for (node, document) in node_documents {
            for host in document.node_addresses_and_names() {
                self.addresses
                    .assign_if_new(host, TestMachine::Node(node.clone()));
            }
        }
    }

    fn assign_to_first_node(&mut self, host: WrittenHost) {
        let first_node = self.topology.nodes[0].clone();
        self.addresses
            .assign_if_new(host, TestMachine::Node(first_node));
    }

    /// Maps the remaining hosts that components use as their own to the first node. Had that node lacked them, there
    /// would be no cluster to join.
    fn assign_local_addresses(&mut self, documents: &[Document], report: &mut ConfigReport) {
        let first_node = &self.topology.nodes[0];
        for host in documents.iter().flat_map(hosts_of_one_node) {
            if self.addresses.find(&host).is_none()
                && self.addresses.has_host_like(first_node, &host)
            {
                report.warn(&format!(
                    "a component listens on or advertises {host}, which is assumed to belong to the first node too; if it does not, the test cluster hides that mistake"
                ));
            }
            self.assign_to_first_node(host);
        }
    }

    fn assign_etcd_members(&mut self, documents: &[Document]) {
        let first_node = &self.topology.nodes[0];
        // kubeadm names a member like its node. kind and Cluster API choose the names of nodes themselves.
        for name in documents
            .iter()
            .filter_map(|document| document.flag(ETCD_FLAGS, "name"))
        {
            let name = WrittenHost::of_host(name);
            if self.file.format == Format::Kubeadm
                && !self.addresses.has_host_like(first_node, &name)
            {
                self.assign_to_first_node(name);
            }
        }

        for member in documents.iter().flat_map(listed_etcd_members) {
            self.addresses
                .assign_to_next_control_plane(member.host.clone());
            if let Some(name) = member.name
                && let Some(node) = self.addresses.find_node(&member.host).cloned()
                && !self.addresses.has_host_like(&node, &name)
            {
                self.addresses.assign_if_new(name, TestMachine::Node(node));
            }
        }
    }

    fn assign_endpoint(&mut self) {
        if let Some(host) = self.file.endpoint_text().map(WrittenHost::of_endpoint)
            && !host.is_local_or_service()
        {
            self.addresses.assign_if_new(host, TestMachine::Endpoint);
        }
    }

    /// Maps the server that a `JoinConfiguration` joins through to the test cluster's first control plane. A server
    /// that is mapped already, such as the endpoint, keeps its mapping.
    fn assign_discovery_servers(&mut self, documents: &[Document]) {
        for document in documents {
            if let Some(server) = document
                .text(DISCOVERY_SERVER)
                .map(WrittenHost::of_endpoint)
                && !server.is_local_or_service()
            {
                self.assign_to_first_node(server);
            }
        }
    }

    fn assign_certificate_addresses(&mut self, documents: &mut [Document]) {
        for document in documents {
            visit_texts(&mut document.value, &mut |field, text| {
                self.addresses.assign_certificate_address(field, text);
            });
        }
    }

    /// The one node that a document is for.
    fn node_of(&self, document: &Document) -> Option<&'a PlannedNode> {
        match &document.node_selector {
            Some(term) => find_node(self.topology, term),
            None if document.kind == INIT_CONFIGURATION => self.topology.nodes.first(),
            None => None,
        }
    }

    /// Sets `advertiseAddress` and the node's name in `document`, if the user's `original` sets them.
    ///
    /// Each value is that of the test machine that the user's value is mapped to. So if the user's file gives two nodes
    /// the same address, the test cluster has that mistake too.
    fn write_node_identity(&self, document: &mut Document, original: &Document) {
        let address_pointer = original.advertise_address_pointer();
        if let Some(original_address) = original.text(address_pointer)
            && let Some(machine) = self.addresses.find(&WrittenHost::of_host(original_address))
        {
            let address = self
                .network
                .address(self.addresses.host_of(machine))
                .to_string();
            set_value(&mut document.value, address_pointer, address.into());
        }

        let name_in_flag = original.kubelet_flag(NODE_NAME_FLAG);
        if let Some(original_name) = name_in_flag.or(original.text(NODE_NAME_POINTER))
            && let Some(node) = self.node_meant_by(original_name)
        {
            set_value(
                &mut document.value,
                NODE_NAME_POINTER,
                node.name.as_str().into(),
            );
        }
    }

    fn node_meant_by(&self, host: &str) -> Option<&PlannedNode> {
        self.addresses.find_node(&WrittenHost::of_host(host))
    }

    /// Writes the test cluster's endpoint into `document` wherever the user's `original` has the user's endpoint.
    fn write_endpoint(&self, document: &mut Document, original: &Document) {
        let test_endpoint = self.network.endpoint(FIRST_NODE_INDEX);

        let cluster_has_endpoint = self.network.options.endpoint != Endpoint::None;
        if cluster_has_endpoint && original.text(ENDPOINT).is_some() {
            set_value(&mut document.value, ENDPOINT, test_endpoint.as_str().into());
        }

        // A node needs a server to join through even in a cluster without `controlPlaneEndpoint`.
        if let Some(server) = original.text(DISCOVERY_SERVER)
            && self.file.endpoint_text() == Some(server)
        {
            set_value(&mut document.value, DISCOVERY_SERVER, test_endpoint.into());
        }
    }
}

pub(super) fn find_node<'a>(
    topology: &'a Topology,
    term: &SelectorTerm,
) -> Option<&'a PlannedNode> {
    let (role, number) = match term {
        SelectorTerm::ControlPlane(number) => (Role::ControlPlane, *number),
        SelectorTerm::Worker(number) => (Role::Worker, *number),
        _ => return None,
    };
    topology
        .nodes
        .iter()
        .find(|node| node.role == role && node.number() == number)
}
