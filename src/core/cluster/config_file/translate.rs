//! Turns the documents of a user's file into changes to a test cluster's configuration. None of the file's addresses is left in them.

use std::path::Path;

use super::added_nodes::joining_nodes;
use super::address_translator::{AddressTranslator, find_node};
use super::change_report::ConfigReport;
use super::container_settings::{adapt_etcd, adapt_to_containers};
use super::copied_mounts::check_and_report_copies;
use super::document::Document;
use super::etcd_proxy::bypass_proxy_for_etcd;
use super::needed_files::ProvidedFiles;
use super::read::{ConfigFile, Format};
use super::removed_settings::planned_version;
use crate::kubeadm::api_versions::remove_value;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, JOIN_CONFIGURATION};
use crate::node::path;
use crate::{ClusterNetwork, Topology};
use joinder_model::event::Role;
use joinder_model::workflow::file::Problem;
use joinder_model::workflow::{ClusterSpec, NodeSettings, Problems, Selector, SelectorTerm};

impl ConfigFile {
    /// Adapts the file's settings to the test cluster, and adds them to `spec`.
    ///
    /// `topology` must have been planned from `spec`, and `network` must be the network of `topology`.
    pub fn translate(
        &self,
        spec: &mut ClusterSpec,
        topology: &Topology,
        network: &ClusterNetwork,
        report: &mut ConfigReport,
    ) -> Result<(), Problems> {
        self.report_missing_mounts(spec, topology, report);
        self.add_kind_settings(spec, topology, report);
        check_and_report_copies(spec, topology, report).map_err(|problem| self.error(problem))?;

        let mut documents = self.documents_for_nodes(topology, report);
        let pod_subnets = self.fit_pod_ranges(&mut documents, topology, network, report)?;
        self.remove_unusable_settings(&mut documents, spec, topology, report);
        report.warn_of_missing_files();

        let translator = AddressTranslator::new(topology, network, &pod_subnets, self);
        translator.replace_addresses(&mut documents, report);
        bypass_proxy_for_etcd(&mut documents, topology, network, report);

        let version = planned_version(spec);
        if let Some(version) = &version {
            self.warn_of_removed_settings(version, report);
        }
        self.warn_of_hazards(
            &documents,
            version.as_ref(),
            network.options.endpoint,
            report,
        );

        documents.extend(self.documents_for_added_nodes(&documents, topology));
        add_to_spec(&documents, spec)
            .map_err(|error| self.error(Problem::without_position(error.to_string())))
    }

    fn provided_files<'a>(&'a self, node_settings: &'a [NodeSettings]) -> ProvidedFiles<'a> {
        let certificates_dir = self.text(CLUSTER_CONFIGURATION, "/certificatesDir");
        ProvidedFiles {
            certificates_dir: certificates_dir.unwrap_or(path::PKI_DIR),
            node_settings,
        }
    }

    /// Reports each of kind's mounts whose source is missing, unless the workflow or a flag supplies that path.
    fn report_missing_mounts(
        &self,
        spec: &ClusterSpec,
        topology: &Topology,
        report: &mut ConfigReport,
    ) {
        let provided_files = self.provided_files(&spec.nodes);
        for mount in &self.omissions.missing_mounts {
            let is_supplied = provided_files.is_provided_by_user(Path::new(&mount.container_path));
            if !is_supplied && !is_missing_node(topology, &mount.node) {
                let setting = format!("the mount of {}", mount.host_path);
                report.add_missing_file(&mount.container_path, &setting);
            }
        }
    }

    /// Removes the settings that cannot work in the test cluster, and those that the workflow overrides.
    fn remove_unusable_settings(
        &self,
        documents: &mut [Document],
        spec: &ClusterSpec,
        topology: &Topology,
        report: &mut ConfigReport,
    ) {
        for document in documents {
            let node_settings = self.without_unshared_mounts(&spec.nodes, document, topology);
            let provided_files = self.provided_files(&node_settings);

            adapt_etcd(document, spec.etcd.external, report);
            adapt_to_containers(document, report);
            provided_files.remove_settings_without_files(document, report);
            remove_settings_of_workflow(document, spec);
        }
    }

    /// Returns the documents, each with the nodes that get it. A document for a node that the cluster does not have is
    /// left out.
    fn documents_for_nodes(&self, topology: &Topology, report: &mut ConfigReport) -> Vec<Document> {
        let mut documents = self.documents.clone();
        // kubeadm's `JoinConfiguration`s do not say which node they are for. The tool kind has them in its nodes'
        // entries.
        if self.format == Format::Kubeadm {
            assign_joins_to_nodes(&mut documents, Role::ControlPlane);
            assign_joins_to_nodes(&mut documents, Role::Worker);
        }

        let mut usable = Vec::new();
        for document in documents {
            match &document.node_selector {
                Some(node) if is_missing_node(topology, node) => report.add_unused_node(node),
                _ => usable.push(document),
            }
        }
        usable
    }

    /// Adds the mounts and the versions of single nodes, which only a `Cluster` file of the tool kind has.
    fn add_kind_settings(
        &self,
        spec: &mut ClusterSpec,
        topology: &Topology,
        report: &mut ConfigReport,
    ) {
        let entries = self
            .stated_cluster
            .nodes
            .iter()
            .filter(|entry| !entry.mounts.is_empty());
        let nodes = entries.flat_map(|entry| &entry.nodes.0);
        for node in nodes.filter(|node| is_missing_node(topology, node)) {
            report.add_unused_node(node);
        }

        let mut node_settings = self.mounts_with_added_nodes(topology, report);
        node_settings.retain(|settings| selects_any_node(topology, &settings.nodes));
        self.copy_mounts_of_cluster_data(&mut node_settings, spec);
        prepend_node_settings(spec, node_settings);

        // The file only has versions for the nodes that differ from its image. They are useless with another image.
        let uses_image_of_file = spec.image == self.stated_cluster.image;
        if uses_image_of_file && spec.versions.is_empty() {
            spec.versions.clone_from(&self.stated_cluster.versions);
            let nodes = spec.versions.iter().flat_map(|version| &version.nodes.0);
            for node in nodes.filter(|node| is_missing_node(topology, node)) {
                report.add_unused_node(node);
            }
            spec.versions
                .retain(|version| selects_any_node(topology, &version.nodes));
        }
    }
}

/// Gives the `JoinConfiguration`s of a role to its joining nodes, in their order.
fn assign_joins_to_nodes(documents: &mut Vec<Document>, role: Role) {
    let is_control_plane = role == Role::ControlPlane;
    let mut joins: Vec<&mut Document> = documents
        .iter_mut()
        .filter(|document| document.kind == JOIN_CONFIGURATION)
        .filter(|join| join.is_for_control_plane() == is_control_plane)
        .collect();

    for (join, number) in joins.iter_mut().zip(1..u8::MAX) {
        join.node_selector = Some(if is_control_plane {
            // Control plane 1 runs `kubeadm init`.
            SelectorTerm::ControlPlane(number + 1)
        } else {
            SelectorTerm::Worker(number)
        });
    }

    // A single document also serves the other joining nodes, without the first one's name and addresses.
    if let [only_join] = joins.as_slice() {
        let mut for_all = only_join.without_node_identity();
        for_all.node_selector = Some(joining_nodes(role));
        // Later documents override earlier ones.
        documents.insert(0, for_all);
    }
}

fn selects_any_node(topology: &Topology, selector: &Selector) -> bool {
    !topology.select(selector).nodes.is_empty()
}

/// Returns whether `term` names a single node, and the cluster does not have that node.
fn is_missing_node(topology: &Topology, term: &SelectorTerm) -> bool {
    let is_single_node = matches!(
        term,
        SelectorTerm::ControlPlane(_) | SelectorTerm::Worker(_)
    );
    is_single_node && find_node(topology, term).is_none()
}

/// Removes from the user's `document` the settings that the workflow's `spec` has too, so that those of the workflow
/// apply.
fn remove_settings_of_workflow(document: &mut Document, spec: &ClusterSpec) {
    let value = &mut document.value;

    if spec.timeouts.etcd_api_call.is_some() {
        remove_value(value, "/timeouts/etcdAPICall");
    }
    if spec.timeouts.tls_bootstrap.is_some() {
        remove_value(value, "/timeouts/tlsBootstrap");
    }
    if spec.timeouts.discovery.is_some() {
        remove_value(value, "/timeouts/discovery");
        remove_value(value, "/discovery/timeout");
    }
    // The port always comes from `spec`, for which `choose_ports` has already considered this one.
    remove_value(value, "/localAPIEndpoint/bindPort");
}

/// Adds the documents to `spec` as patches. They go before the workflow's own patches, so that those override them.
fn add_to_spec(
    documents: &[Document],
    spec: &mut ClusterSpec,
) -> Result<(), serde_saphyr::SerializeError> {
    let mut for_cluster = Vec::new();
    let mut for_nodes = Vec::new();
    for document in documents {
        let text = serde_saphyr::to_string(&document.to_patch())?;
        match &document.node_selector {
            None => for_cluster.push(text),
            Some(selector) => for_nodes.push(NodeSettings {
                kubeadm: Some(text),
                ..NodeSettings::for_nodes(Selector(vec![selector.clone()]))
            }),
        }
    }

    if let Some(workflow_patches) = spec.kubeadm.take() {
        for_cluster.push(workflow_patches);
    }
    if !for_cluster.is_empty() {
        spec.kubeadm = Some(for_cluster.join("---\n"));
    }
    prepend_node_settings(spec, for_nodes);
    Ok(())
}

fn prepend_node_settings(spec: &mut ClusterSpec, settings: Vec<NodeSettings>) {
    spec.nodes.splice(0..0, settings);
}
