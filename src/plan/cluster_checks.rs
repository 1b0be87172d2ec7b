//! Mistakes in a workflow's `cluster` that its types do not rule out.

use super::{Step, Task};
use crate::cluster::{EmptySelection, NetworkOptions, Topology, check_selector};
use crate::config_file;
use crate::image::ImageError;
use crate::image::version::{Version, VersionRequest};
use crate::kubeadm::overrides::{INIT_CONFIGURATION, JOIN_CONFIGURATION, KubeadmOverrides};
use crate::workflow::{ClusterSpec, Findings, KeyPath, NodeSettings};

/// Linux's `HOST_NAME_MAX`, less the zero at the end.
const MAX_HOSTNAME_LENGTH: usize = 63;
/// A node mounts a tmpfs on each when it starts, which hides what was there.
const TEMPORARY_FOLDERS: [&str; 2] = ["/run/", "/tmp/"];

pub(super) fn check_settings(spec: &ClusterSpec, findings: &mut Findings<'_>) {
    let path = KeyPath::default().key("cluster");
    check_texts(spec, &path, findings);
    check_endpoint(spec, &path, findings);

    for (index, settings) in spec.nodes.iter().enumerate() {
        let path = path.key("nodes").index(index);
        check_hostname(settings, &path, findings);
        check_env(settings, &path, findings);
        check_files(settings, &path, findings);
        check_mounts(settings, &path, findings);
        check_node_documents(settings, &path, findings);
    }
}

/// Checks that each entry of `cluster.nodes` is for nodes that the cluster has, or that a task may add.
pub(super) fn check_selected_nodes(
    spec: &ClusterSpec,
    topology: &Topology,
    tasks: &[Task],
    findings: &mut Findings<'_>,
) {
    let mut all_tasks = tasks.iter().flat_map(Task::with_group_tasks);
    let adds_nodes = all_tasks.any(|task| matches!(task.step, Step::Scale(_) | Step::Replace(_)));

    for (index, settings) in spec.nodes.iter().enumerate() {
        let path = KeyPath::default()
            .key("cluster")
            .key("nodes")
            .index(index)
            .key("nodes");
        if let Some(term) = settings.nodes.0.iter().find(|term| term.depends_on_etcd()) {
            findings.report_with_help(
                &path,
                format!("`{term}` is not known when nodes are created"),
                "name a node, such as `cp2`",
            );
        } else if !adds_nodes {
            check_selector(
                &settings.nodes,
                topology,
                EmptySelection::Never,
                &path,
                findings,
            );
        }
    }
}

/// Checks versions and kubeadm documents, whose format the types do not check.
fn check_texts(spec: &ClusterSpec, path: &KeyPath, findings: &mut Findings<'_>) {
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

    let documents = spec
        .kubeadm
        .as_deref()
        .filter(|value| !config_file::is_path(value));
    if let Err(error) = KubeadmOverrides::from_documents(documents) {
        findings.report(&path.key("kubeadm"), error.to_string());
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

fn check_endpoint(spec: &ClusterSpec, path: &KeyPath, findings: &mut Findings<'_>) {
    if spec.endpoint.is_some() && spec.load_balancer.is_some() {
        findings.report_with_help(
            &path.key("loadBalancer"),
            "`endpoint` already says whether there is a load balancer",
            "remove this",
        );
    }

    let network = NetworkOptions::from_spec(spec);
    let has_config_file = spec.kubeadm.as_deref().is_some_and(config_file::is_path);
    let port = spec.ports.and_then(|ports| ports.endpoint);
    if port.is_some_and(|port| port.get() != network.endpoint_port) && !has_config_file {
        findings.report_with_help(
            &path.key("ports").key("endpoint"),
            "only a load balancer can have another port than the API servers",
            "set `apiServer` instead, or `endpoint: load-balancer`",
        );
    }
}

fn check_hostname(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    let Some(name) = &settings.hostname else {
        return;
    };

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
    for (name, _) in &settings.env.0 {
        if name.is_empty()
            || !name
                .chars()
                .all(|character| character.is_ascii_alphanumeric() || character == '_')
        {
            findings.report_with_help(
                &path.key("env"),
                format!("{name:?} cannot be the name of a variable"),
                "use letters, digits and `_`",
            );
        }
    }
}

fn check_files(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    let path = path.key("files");
    for (file, text) in &settings.files.0 {
        if !file.starts_with('/') || file == "/" || file.split('/').any(|part| part == "..") {
            findings.report_with_help(
                &path,
                format!("{file:?} is not the absolute path of a file"),
                "write it as in /etc/motd",
            );
        } else if let Some(folder) = TEMPORARY_FOLDERS
            .iter()
            .find(|folder| file.starts_with(**folder))
        {
            findings.report_with_help(
                &path,
                format!("{file} would be lost: a node starts with an empty {folder}"),
                "choose another folder, or write the file with `exec`",
            );
        } else if file.ends_with('/') && !text.0.is_empty() {
            findings.report_with_help(
                &path,
                format!("{file} is a folder, and cannot have a text"),
                "give it the value \"\"",
            );
        }
    }
}

fn check_mounts(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    for (index, mount) in settings.mounts.iter().enumerate() {
        let parts: Vec<&str> = mount.split(':').collect();
        let is_valid = matches!(parts[..], [from, to] | [from, to, _] if !from.is_empty() && to.starts_with('/'));
        if !is_valid {
            findings.report_with_help(
                &path.key("mounts").index(index),
                format!("{mount:?} is not a mount"),
                "write it as in ./audit:/etc/kubernetes/audit:ro",
            );
        }
    }
}

fn check_node_documents(settings: &NodeSettings, path: &KeyPath, findings: &mut Findings<'_>) {
    if settings
        .kubeadm
        .as_deref()
        .is_some_and(config_file::is_path)
    {
        return findings.report_with_help(
            &path.key("kubeadm"),
            "only `cluster.kubeadm` can name a file",
            "write the documents here",
        );
    }

    let result = KubeadmOverrides::from_documents(settings.kubeadm.as_deref())
        .and_then(|patches| patches.check_kinds(&[INIT_CONFIGURATION, JOIN_CONFIGURATION]));
    if let Err(error) = result {
        findings.report(&path.key("kubeadm"), error.to_string());
    }
}
