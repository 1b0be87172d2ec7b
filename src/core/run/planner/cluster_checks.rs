//! Mistakes in a workflow's `cluster` that its types do not rule out.

use std::collections::BTreeMap;
use std::path::Path;

use super::external_etcd;
use joinder_checks::plan::Task;
use joinder_cluster::kubeadm::overrides::{
    INIT_CONFIGURATION, JOIN_CONFIGURATION, KubeadmOverrides,
};
use joinder_cluster::{EmptySelection, NetworkOptions, Topology, check_selector, config_file};
use joinder_containers::image::ImageError;
use joinder_containers::image::version::{Version, VersionRequest};
use joinder_model::workflow::{ClusterSpec, Findings, KeyPath, NodeSettings, Scalar, Selector};

/// Linux's `HOST_NAME_MAX`, less the zero at the end.
const MAX_HOSTNAME_LENGTH: usize = 63;
/// A starting node mounts a tmpfs on each of these folders, which hides the files that were put there before.
const TEMPORARY_FOLDERS: [&str; 2] = ["/run/", "/tmp/"];

/// Reports the mistakes in a workflow's `cluster` section that can be found without planning its nodes.
pub(super) fn check_settings(spec: &ClusterSpec, findings: &mut Findings<'_>) {
    let path = KeyPath::default().key("cluster");
    check_versions(spec, &path, findings);
    check_cluster_documents(spec, &path, findings);
    check_endpoint(spec, &path, findings);
    external_etcd::check_settings(spec, &path.key("etcd").key("external"), findings);

    for (index, settings) in spec.nodes.iter().enumerate() {
        let path = path.key("nodes").index(index);
        check_hostname(settings, &path, findings);
        check_env(settings, &path, findings);
        check_files(settings, &path, findings);
        check_mounts(settings, &path, findings);
        check_node_documents(settings, &path, findings);
    }
}

/// Checks the selector of each entry of `cluster.nodes`. It must not depend on etcd's state, as `leader` does, and it
/// must select a node of the cluster, unless a task can add nodes later.
pub(super) fn check_selected_nodes(
    spec: &ClusterSpec,
    topology: &Topology,
    tasks: &[Task],
    findings: &mut Findings<'_>,
) {
    let can_add_nodes = tasks.iter().any(Task::can_add_nodes);
    let list_path = KeyPath::default().key("cluster").key("nodes");

    for (index, settings) in spec.nodes.iter().enumerate() {
        let path = list_path.index(index).key("nodes");
        let selector = &settings.nodes;
        let Selector(terms) = selector;
        if let Some(term) = terms.iter().find(|term| term.depends_on_etcd()) {
            findings.report_with_help(
                &path,
                format!("`{term}` is not known when nodes are created"),
                "name a node, such as `cp2`",
            );
        } else if !can_add_nodes {
            check_selector(selector, topology, EmptySelection::Never, &path, findings);
        }
    }
}

/// Warns of each mount whose source does not exist. That is no error, because a task may create it.
pub(super) fn warn_of_missing_mount_sources(topology: &mut Topology) {
    for mount in topology
        .spec
        .nodes
        .iter()
        .flat_map(|settings| &settings.mounts)
    {
        // Any other source is the name of a volume.
        if let Some((source, _target)) = mount.split_once(':')
            && source.starts_with('/')
            && !Path::new(source).exists()
        {
            topology.warnings.push(format!(
                "the source of a mount, {source}, does not exist on this machine; create it, or the nodes get an empty directory"
            ));
        }
    }
}

/// Warns of nodes with the same host name. That is no error, because a workflow may reproduce this mistake.
pub(super) fn warn_of_shared_hostnames(topology: &mut Topology) {
    let mut hostname_by_node = BTreeMap::new();
    for settings in &topology.spec.nodes {
        if let Some(hostname) = &settings.hostname {
            let nodes = topology.select(&settings.nodes).nodes;
            hostname_by_node.extend(nodes.into_iter().map(|node| (node, hostname)));
        }
    }

    let mut node_by_hostname = BTreeMap::new();
    for (node, hostname) in &hostname_by_node {
        if let Some(other) = node_by_hostname.insert(hostname.to_lowercase(), node) {
            topology.warnings.push(format!(
                "{other} and {node} share the host name {hostname}, so only one of them can be in the cluster"
            ));
        }
    }
}

/// Checks that the versions of Kubernetes and etcd can be parsed.
fn check_versions(spec: &ClusterSpec, path: &KeyPath, findings: &mut Findings<'_>) {
    if let Some(version) = &spec.kubernetes
        && let Err(error) = VersionRequest::parse(version)
    {
        report_invalid_version(&error, &path.key("kubernetes"), findings);
    }
    if let Some(version) = &spec.etcd.version
        && let Err(error) = Version::parse_etcd(version)
    {
        report_invalid_version(&error, &path.key("etcd").key("version"), findings);
    }
}

fn check_cluster_documents(spec: &ClusterSpec, path: &KeyPath, findings: &mut Findings<'_>) {
    // `kubeadm` holds either YAML documents or the path of a file. A file is checked when it is read.
    let documents = spec
        .kubeadm
        .as_deref()
        .filter(|value| !config_file::is_path(value));
    if let Err(error) = KubeadmOverrides::from_documents(documents) {
        error.report(&path.key("kubeadm"), findings);
    }
}

/// Reports the error from parsing a version, with its example as advice. Parsing gives no other kind of [`ImageError`].
fn report_invalid_version(error: &ImageError, path: &KeyPath, findings: &mut Findings<'_>) {
    if let ImageError::InvalidVersionOrName {
        subject,
        given,
        reason,
        example,
    } = error
    {
        findings.report_with_help(
            path,
            format!("{given:?} is not a valid {subject}: {reason}"),
            format!("write it as in {example}"),
        );
    }
}

/// Reports contradictions in the settings for the address at which clients reach the API servers: `loadBalancer`
/// together with `endpoint`, and a separate `ports.endpoint` without a load balancer.
fn check_endpoint(spec: &ClusterSpec, path: &KeyPath, findings: &mut Findings<'_>) {
    if spec.endpoint.is_some() && spec.load_balancer.is_some() {
        findings.report_with_help(
            &path.key("loadBalancer"),
            "`endpoint` already says whether there is a load balancer",
            "remove this",
        );
    }

    let network = NetworkOptions::from_spec(spec);
    let requested_port = spec.ports.and_then(|ports| ports.endpoint);
    let differs_from_api_port = requested_port.is_some_and(|port| port.get() != network.api_port);
    if network.endpoint.can_have_separate_port() || !differs_from_api_port {
        return;
    }

    // A configuration file, which is not read here, may still add a load balancer or change the ports.
    let has_config_file = spec.kubeadm.as_deref().is_some_and(config_file::is_path);
    if !has_config_file {
        findings.report_with_help(
            &path.key("ports").key("endpoint"),
            "only a load balancer can have a different port from the API servers",
            "set `apiServer` instead, or `endpoint: load-balancer`; if the nodes run your own, set `endpoint: own`",
        );
    }
}

fn check_hostname(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    let Some(name) = &settings.hostname else {
        return;
    };

    // Underscores are tolerated, although the help below does not suggest them.
    let has_valid_characters = name
        .chars()
        .all(|character| character.is_ascii_alphanumeric() || "-._".contains(character));
    if name.is_empty() || name.len() > MAX_HOSTNAME_LENGTH || !has_valid_characters {
        findings.report_with_help(
            &path.key("hostname"),
            format!("{name:?} cannot be a host name"),
            format!("use up to {MAX_HOSTNAME_LENGTH} letters, digits, dashes and dots"),
        );
    }
}

fn check_env(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    for name in settings.env.keys() {
        if !is_variable_name(name) {
            findings.report_with_help(
                &path.key("env"),
                format!("{name:?} cannot be the name of a variable"),
                "use letters, digits and `_`",
            );
        }
    }
}

fn is_variable_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || character == '_')
}

/// Checks the files that are written into nodes. Each needs an absolute path outside the temporary folders. A path
/// that ends in `/` creates a folder, and so must have an empty text.
fn check_files(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    let path = path.key("files");
    for (file, Scalar(text)) in settings.files.iter() {
        let is_folder = file.ends_with('/');
        if !is_absolute_path_below_root(file) {
            findings.report_with_help(
                &path,
                format!("{file:?} is not the absolute path of a file"),
                "write it as in /etc/motd",
            );
        } else if let Some(folder) = temporary_folder_of(file) {
            findings.report_with_help(
                &path,
                format!("{file} would be lost: a node starts with an empty {folder}"),
                "choose another directory, or write the file with `exec`",
            );
        } else if is_folder && !text.is_empty() {
            findings.report_with_help(
                &path,
                format!("{file} is a directory, and cannot have contents"),
                "give it the value \"\"",
            );
        }
    }
}

fn is_absolute_path_below_root(file: &str) -> bool {
    let has_parent_component = file.split('/').any(|part| part == "..");
    file.starts_with('/') && file != "/" && !has_parent_component
}

fn temporary_folder_of(file: &str) -> Option<&'static str> {
    TEMPORARY_FOLDERS
        .into_iter()
        .find(|folder| file.starts_with(folder))
}

fn check_mounts(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    for (index, mount) in settings.mounts.iter().enumerate() {
        if !is_valid_mount(mount) {
            findings.report_with_help(
                &path.key("mounts").index(index),
                format!("{mount:?} is not a mount"),
                "write it as in ./audit:/etc/kubernetes/audit:ro",
            );
        }
    }
}

/// Whether the mount has the form `FROM:TO` or `FROM:TO:OPTIONS`, where `TO` is an absolute path.
pub(crate) fn is_valid_mount(mount: &str) -> bool {
    let parts: Vec<&str> = mount.split(':').collect();
    match parts[..] {
        [from, to] | [from, to, _] => !from.is_empty() && to.starts_with('/'),
        _ => false,
    }
}

/// Checks the kubeadm documents of an entry of `cluster.nodes`. They must be written in the workflow instead of in a
/// file, and may only be an `InitConfiguration` or a `JoinConfiguration`.
fn check_node_documents(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    let documents = settings.kubeadm.as_deref();
    if documents.is_some_and(config_file::is_path) {
        findings.report_with_help(
            &path.key("kubeadm"),
            "only `cluster.kubeadm` can name a file",
            "write the documents here",
        );
        return;
    }

    let result = KubeadmOverrides::from_documents(documents)
        .and_then(|patches| patches.check_kinds(&[INIT_CONFIGURATION, JOIN_CONFIGURATION]));
    if let Err(error) = result {
        error.report(&path.key("kubeadm"), findings);
    }
}
