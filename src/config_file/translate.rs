//! Turns the documents of a user's file into changes to a test cluster's configuration. None of the file's addresses is left in them.

use serde_json::Value;

use super::address_map::{AddressMap, Machine};
use super::changes::ConfigReport;
use super::container_settings::{adapt_to_containers, append_missing};
use super::document::{Document, KUBELET_FLAGS, NODE_ADDRESS_FLAG, NODE_NAME, NODE_NAME_FLAG};
use super::host_scanner::{Mention, split_endpoint, visit_texts};
use super::needed_files::ProvidedFiles;
use super::read::{ConfigFile, Format};
use super::topology_settings::{DISCOVERY_SERVER, ENDPOINT};
use crate::cluster::node::{Role, path};
use crate::cluster::{
    ClusterNetwork, FIRST_NODE_INDEX, PlannedNode, PodRanges, PodSubnetError, PodSubnets, Topology,
};
use crate::kubeadm::api_versions::{remove_value, set_value};
use crate::kubeadm::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, flag_value,
};
use crate::workflow::file::Problem;
use crate::workflow::{ClusterSpec, Endpoint, NodeSettings, Problems, Selector, SelectorTerm};

impl ConfigFile {
    /// Adapts the file's settings to the test cluster, and adds them to `spec`. They go before the settings that `spec`
    /// already has, because a later patch overrides an earlier one.
    ///
    /// `topology` must have been planned from `spec`, and `network` must be the network of `topology`.
    pub(crate) fn translate(
        &self,
        spec: &mut ClusterSpec,
        topology: &Topology,
        network: &ClusterNetwork,
        report: &mut ConfigReport,
    ) -> Result<(), Problems> {
        let subnets = self.pod_subnets(topology, network)?;
        let mut documents = self.documents_for_nodes(topology, report);
        self.add_kind_settings(spec, topology);

        let certificates_dir = self.find_text(CLUSTER_CONFIGURATION, "/certificatesDir");
        let provided_files = ProvidedFiles {
            certificates_dir: certificates_dir.map_or(path::PKI_DIR, |(_, dir)| dir),
            node_settings: &spec.nodes,
        };
        for document in &mut documents {
            adapt_to_containers(document, report);
            provided_files.remove_settings_without_files(document, report);
            remove_settings_of_workflow(document, spec);
        }

        let translator = Translator {
            addresses: AddressMap::new(
                network,
                &topology.nodes,
                subnets.0.iter().map(|subnet| subnet.pods).collect(),
                subnets.0.iter().map(|subnet| subnet.services).collect(),
            ),
            topology,
            network,
        };
        translator.replace_addresses(&mut documents, self.endpoint_text(), report);

        add_to_spec(&documents, spec)
            .map_err(|error| self.error(Problem::without_position(error.to_string())))
    }

    /// Returns the subnets of pods and Services that the test cluster gets with this file, and checks that each node
    /// can get a range for its pods.
    fn pod_subnets(
        &self,
        topology: &Topology,
        network: &ClusterNetwork,
    ) -> Result<PodSubnets, Problems> {
        let result = self
            .as_patches()
            .pod_settings(network.options.ip_family)
            .and_then(|settings| {
                let indexes: Vec<u8> = topology.nodes.iter().map(|node| node.index).collect();
                settings
                    .subnets
                    .assign(&indexes, Some(network.subnet), &PodRanges::new())?;
                Ok(settings.subnets)
            });

        result.map_err(|error| match error {
            PodSubnetError::NotASubnet { key, .. } | PodSubnetError::MissingVersion { key, .. } => {
                self.subnet_error(key, &error)
            }
            _ => self.subnet_error("podSubnet", &error),
        })
    }

    /// The documents, each with the nodes that get it. Those for nodes that the cluster does not have are left out.
    fn documents_for_nodes(&self, topology: &Topology, report: &mut ConfigReport) -> Vec<Document> {
        let mut documents = self.documents.clone();
        if self.format == Format::Kubeadm {
            distribute_joins(&mut documents);
        }

        documents.retain(|document| match &document.nodes {
            Some(node @ (SelectorTerm::ControlPlane(_) | SelectorTerm::Worker(_)))
                if find_node(topology, node).is_none() =>
            {
                report.warn(&format!(
                    "the settings for {node} are not used: the cluster has no such node"
                ));
                false
            }
            _ => true,
        });
        documents
    }

    /// Adds the mounts and the versions that a file of kind has for single nodes.
    fn add_kind_settings(&self, spec: &mut ClusterSpec, topology: &Topology) {
        let mut settings = self.cluster.nodes.clone();
        settings.retain(|entry| !topology.select(&entry.nodes).nodes.is_empty());
        spec.nodes.splice(0..0, settings);

        if spec.versions.is_empty() && spec.image == self.cluster.image {
            spec.versions.clone_from(&self.cluster.versions);
            spec.versions
                .retain(|entry| !topology.select(&entry.nodes).nodes.is_empty());
        }
    }
}

/// Gives each `JoinConfiguration` to the next node of its role. If a role has only one, the other nodes get it too, with their own names
/// and addresses.
fn distribute_joins(documents: &mut Vec<Document>) {
    for is_control_plane in [true, false] {
        let mut joins: Vec<&mut Document> = documents
            .iter_mut()
            .filter(|document| {
                document.kind == JOIN_CONFIGURATION
                    && document.is_for_control_plane() == is_control_plane
            })
            .collect();

        for (join, number) in joins.iter_mut().zip(1..u8::MAX) {
            join.nodes = Some(if is_control_plane {
                SelectorTerm::ControlPlane(number + 1)
            } else {
                SelectorTerm::Worker(number)
            });
        }

        if let [only_join] = joins.as_slice() {
            let mut for_all = without_own_hosts(only_join);
            for_all.nodes = Some(if is_control_plane {
                SelectorTerm::Secondaries
            } else {
                SelectorTerm::Workers
            });
            documents.insert(0, for_all);
        }
    }
}

fn without_own_hosts(document: &Document) -> Document {
    let mut copy = document.clone();
    remove_value(&mut copy.value, document.advertise_address_pointer());
    remove_value(&mut copy.value, NODE_NAME);
    if let Some(flags) = copy.flags_mut(KUBELET_FLAGS) {
        flags.retain(|flag| flag["name"] != NODE_ADDRESS_FLAG && flag["name"] != NODE_NAME_FLAG);
    }
    copy
}

fn find_node<'a>(topology: &'a Topology, term: &SelectorTerm) -> Option<&'a PlannedNode> {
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

/// Removes from a document the timeouts that the workflow sets, and the first node's API server port. The document
/// becomes a patch, which is applied after these settings and would otherwise override them.
fn remove_settings_of_workflow(document: &mut Document, spec: &ClusterSpec) {
    let timeouts = &spec.timeouts;
    let settings = [
        ("/timeouts/etcdAPICall", timeouts.etcd_api_call.is_some()),
        ("/timeouts/tlsBootstrap", timeouts.tls_bootstrap.is_some()),
        ("/timeouts/discovery", timeouts.discovery.is_some()),
        ("/discovery/timeout", timeouts.discovery.is_some()),
        // `ports` has the file's own value, unless the workflow has another.
        ("/localAPIEndpoint/bindPort", true),
    ];

    for (pointer, is_set) in settings {
        if is_set {
            remove_value(&mut document.value, pointer);
        }
    }
}

struct Translator<'a> {
    addresses: AddressMap<'a>,
    topology: &'a Topology,
    network: &'a ClusterNetwork,
}

impl<'a> Translator<'a> {
    /// Replaces the addresses and host names in the documents by those of the test cluster, and reports each
    /// replacement. `endpoint` is the endpoint as the file has it.
    fn replace_addresses(
        mut self,
        documents: &mut [Document],
        endpoint: Option<&str>,
        report: &mut ConfigReport,
    ) {
        self.assign_machines(documents, endpoint);

        for document in documents {
            let original = document.clone();
            *document = without_own_hosts(&original);
            remove_value(&mut document.value, ENDPOINT);
            visit_texts(&mut document.value, "", &mut |field, text| {
                *text = self.addresses.replace_in(field, text);
            });

            self.write_own_hosts(document, &original);
            self.write_endpoint(document, &original, endpoint);
            // The kubeconfig on the user's machine leads to these.
            append_missing(document, "/apiServer/certSANs", &["localhost", "127.0.0.1"]);
        }

        // The report lists the addresses before the settings, although those were changed first.
        let settings = std::mem::take(&mut report.changes);
        self.addresses.add_to_report(report);
        report.changes.extend(settings);
    }

    /// Decides which machine of the test cluster stands for each host in the file. The first assignment of a host
    /// counts, so the surest sources come first: a node's own document, the endpoint, the server for discovery, and
    /// last the addresses in certificates.
    fn assign_machines(&mut self, documents: &mut [Document], endpoint: Option<&str>) {
        let mut node_documents: Vec<(&Document, &PlannedNode)> = documents
            .iter()
            .filter_map(|document| Some((document, self.node_of(document)?)))
            .collect();
        node_documents.sort_by_key(|(_, node)| node.index);
        for (document, node) in node_documents {
            for host in document.own_hosts() {
                self.addresses.assign(host, Machine::Node(node.clone()));
            }
        }

        let endpoint_host = endpoint.map(|endpoint| Mention::of_host(split_endpoint(endpoint).0));
        if let Some(host) = endpoint_host.filter(|host| !host.is_universal()) {
            self.addresses.assign(host, Machine::Endpoint);
        }

        for document in documents.iter() {
            // A node can only have joined through a control plane; if the file does not say which, it is the first.
            if let Some(server) = document
                .text(DISCOVERY_SERVER)
                .map(|server| Mention::of_host(split_endpoint(server).0))
                && !server.is_universal()
            {
                self.addresses
                    .assign(server, Machine::Node(self.topology.nodes[0].clone()));
            }
        }
        for document in documents {
            visit_texts(&mut document.value, "", &mut |field, text| {
                self.addresses.assign_certificate_address(field, text);
            });
        }
    }

    /// The one node that a document is for.
    fn node_of(&self, document: &Document) -> Option<&'a PlannedNode> {
        match &document.nodes {
            Some(term) => find_node(self.topology, term),
            None if document.kind == INIT_CONFIGURATION => self.topology.nodes.first(),
            None => None,
        }
    }

    /// Writes a test node's address and name where the `original` sets `advertiseAddress` and the node's name. If the
    /// file by mistake gives a node the address or name of another node, the test cluster gets the same mistake.
    fn write_own_hosts(&self, document: &mut Document, original: &Document) {
        let address_pointer = original.advertise_address_pointer();
        if let Some(node) = self.node_meant_by(original.text(address_pointer)) {
            set_value(
                &mut document.value,
                address_pointer,
                self.network.address(node.host()).to_string().into(),
            );
        }

        let flags = original
            .value
            .pointer(KUBELET_FLAGS)
            .unwrap_or(&Value::Null);
        let name = flag_value(flags, NODE_NAME_FLAG)
            .as_str()
            .or(original.text(NODE_NAME));
        if let Some(node) = self.node_meant_by(name) {
            set_value(&mut document.value, NODE_NAME, node.name.as_str().into());
        }
    }

    fn node_meant_by(&self, host: Option<&str>) -> Option<&PlannedNode> {
        match self.addresses.find(&Mention::of_host(host?))? {
            Machine::Node(node) => Some(node),
            Machine::Endpoint | Machine::Other(_) => None,
        }
    }

    /// Writes the test cluster's endpoint where the `original` has the file's own.
    fn write_endpoint(
        &self,
        document: &mut Document,
        original: &Document,
        own_endpoint: Option<&str>,
    ) {
        let endpoint = self.network.endpoint(FIRST_NODE_INDEX);
        if original.text(ENDPOINT).is_some() && self.network.options.endpoint != Endpoint::None {
            set_value(&mut document.value, ENDPOINT, endpoint.as_str().into());
        }
        if own_endpoint.is_some() && original.text(DISCOVERY_SERVER) == own_endpoint {
            set_value(&mut document.value, DISCOVERY_SERVER, endpoint.into());
        }
    }
}

/// Puts the documents into `spec.kubeadm` and `spec.nodes`, before what is there.
fn add_to_spec(
    documents: &[Document],
    spec: &mut ClusterSpec,
) -> Result<(), serde_saphyr::SerializeError> {
    let mut for_cluster = Vec::new();
    let mut for_nodes = Vec::new();
    for document in documents {
        let text = serde_saphyr::to_string(&document.to_patch())?;
        match &document.nodes {
            None => for_cluster.push(text),
            Some(term) => for_nodes.push(NodeSettings {
                kubeadm: Some(text),
                ..NodeSettings::for_nodes(Selector(vec![term.clone()]))
            }),
        }
    }

    for_cluster.extend(spec.kubeadm.take());
    spec.kubeadm = (!for_cluster.is_empty()).then(|| for_cluster.join("---\n"));
    spec.nodes.splice(0..0, for_nodes);
    Ok(())
}
