//! The names in `skipPhases`. kubeadm stops at one that it does not have.

use semver::Version;

use super::document::Document;
use super::value_rule::is_placeholder;
use super::yaml_to_json::Reader;
use crate::kubeadm::overrides::{INIT_CONFIGURATION, JOIN_CONFIGURATION};
use joinder_model::event::upstream::kubeadm::NEWEST_KNOWN_MINOR;
use joinder_model::workflow::closest_name;

/// Each phase that a known version has, with its subphases.
type Phases = &'static [(&'static str, &'static str)];

const INIT_PHASES: Phases = &[
    ("preflight", ""),
    (
        "certs",
        "all ca apiserver apiserver-kubelet-client front-proxy-ca front-proxy-client etcd-ca etcd-server etcd-peer etcd-healthcheck-client apiserver-etcd-client sa",
    ),
    (
        "kubeconfig",
        "all admin super-admin kubelet controller-manager scheduler",
    ),
    ("etcd", "local"),
    (
        "control-plane",
        "all apiserver controller-manager scheduler",
    ),
    ("kubelet-start", ""),
    ("wait-control-plane", ""),
    ("upload-config", "all kubeadm kubelet"),
    ("upload-certs", ""),
    ("mark-control-plane", ""),
    ("bootstrap-token", ""),
    (
        "kubelet-finalize",
        "all enable-client-cert-rotation experimental-cert-rotation",
    ),
    ("addon", "all coredns kube-proxy"),
    ("show-join-command", ""),
];
const JOIN_PHASES: Phases = &[
    ("preflight", ""),
    (
        "control-plane-prepare",
        "all download-certs certs kubeconfig control-plane",
    ),
    ("check-etcd", ""),
    ("kubelet-start", ""),
    ("etcd-join", ""),
    ("kubelet-wait-bootstrap", ""),
    (
        "control-plane-join",
        "all etcd update-status mark-control-plane",
    ),
    ("wait-control-plane", ""),
];
/// With a minor version from which on they are certainly gone.
const REMOVED_PHASES: [(&str, u64); 3] = [
    ("control-plane-join/etcd", 36),
    ("control-plane-join/update-status", 36),
    ("kubelet-finalize/experimental-cert-rotation", 36),
];

pub(super) fn warn_of_unknown_phases(
    documents: &[Document],
    version: Option<&Version>,
    reader: &mut Reader,
) {
    let minor = version.map(|version| version.minor);

    for document in documents {
        let phases = match document.kind {
            INIT_CONFIGURATION => INIT_PHASES,
            JOIN_CONFIGURATION => JOIN_PHASES,
            _ => continue,
        };
        for (index, item) in document.items("/skipPhases").iter().enumerate() {
            if let Some(name) = item.as_str().filter(|name| !is_placeholder(name))
                && let Some(subject) = name_kubeadm_without(name, phases, minor)
            {
                let position = document.position(&format!("/skipPhases/{index}"));
                let suggestion = suggest_phase(name, phases).unwrap_or_default();
                reader.warn_of_refusal(
                    position,
                    format!("{subject} has no phase `{name}`, and refuses to skip it{suggestion}"),
                );
            }
        }
    }
}

/// The end of a sentence that names the most similar phase. A phase that only other versions have is not misspelt.
fn suggest_phase(name: &str, phases: Phases) -> Option<String> {
    let mut known = Vec::new();
    for (parent, children) in phases {
        known.push((*parent).to_owned());
        known.extend(
            children
                .split_whitespace()
                .map(|child| format!("{parent}/{child}")),
        );
    }

    let closest = closest_name(name, known.iter().map(String::as_str))?;
    (closest != name).then(|| format!("; did you mean `{closest}`?"))
}

/// `None` if the kubeadm of this minor version may have the phase.
fn name_kubeadm_without(name: &str, phases: Phases, minor: Option<u64>) -> Option<String> {
    let (parent, child) = name
        .split_once('/')
        .map_or((name, None), |(parent, child)| (parent, Some(child)));
    let is_known = phases.iter().any(|(phase, children)| {
        *phase == parent
            && child.is_none_or(|child| children.split_whitespace().any(|known| known == child))
    });

    match minor {
        Some(minor)
            if REMOVED_PHASES
                .iter()
                .any(|&(removed, since)| removed == name && minor >= since) =>
        {
            Some(format!("kubeadm 1.{minor}"))
        }
        Some(minor) if minor > NEWEST_KNOWN_MINOR => None,
        _ => (!is_known).then(|| "kubeadm".to_owned()),
    }
}
