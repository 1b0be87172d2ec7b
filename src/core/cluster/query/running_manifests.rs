//! Checks that a control-plane node runs the static pods that its manifests describe.
//!
//! The kubelet reads each file in the directory of the manifests, whatever its extension. Of two files for one pod it runs only one, so a
//! forgotten copy can undo an upgrade.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;
use thiserror::Error;

use super::api_queries::ApiError;
use super::workload_status::KUBERNETES_COMPONENTS;
use crate::node::{Node, NodeError};
use crate::running_cluster::Cluster;
use joinder_model::event::inspection::MANIFESTS_DIR;

/// Why a node does not run its manifests, or why that is not known.
#[derive(Debug, Error)]
pub enum ManifestError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Outdated(#[from] OutdatedPod),
}

/// A static pod that differs from its manifest.
#[derive(Debug, Error)]
pub struct OutdatedPod {
    node: String,
    component: &'static str,
    difference: Difference,
    /// Another file that defines the same pod.
    other_manifest: Option<String>,
}

impl OutdatedPod {
    /// Whether waiting cannot help.
    pub fn has_other_manifest(&self) -> bool {
        self.other_manifest.is_some()
    }
}

impl fmt::Display for OutdatedPod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, component) = (&self.node, self.component);
        write!(
            f,
            "{node} does not run the {component}.yaml that kubeadm has written"
        )?;
        match &self.difference {
            Difference::Missing(setting) => write!(f, "; the pod lacks {setting}")?,
            Difference::Extra(setting) => write!(f, "; the pod still has {setting}")?,
        }
        match &self.other_manifest {
            Some(file) => write!(
                f,
                "\n{file} defines the same pod: move it out of {MANIFESTS_DIR}"
            ),
            None => Ok(()),
        }
    }
}

/// A setting in which a pod differs from its manifest.
#[derive(Debug, PartialEq, Eq)]
enum Difference {
    Missing(String),
    Extra(String),
}

impl Cluster {
    /// Compares each of kubeadm's manifests on the node with the mirror pod, in which the kubelet reports what it runs.
    pub async fn check_runs_its_manifests(&self, node: &Node) -> Result<(), ManifestError> {
        let manifests = parse_manifests(node.read_manifests().await?);
        let object_name = self.node_object_name(node).await?;

        for component in KUBERNETES_COMPONENTS.into_iter().chain(["etcd"]) {
            let file = format!("{component}.yaml");
            // An external etcd has none.
            let Some(manifest) = manifests.get(&file) else {
                continue;
            };

            let pod = self.get_static_pod(component, &object_name).await?;
            if let Some(difference) = find_difference(manifest, &pod) {
                return Err(ManifestError::Outdated(OutdatedPod {
                    node: node.name.clone(),
                    component,
                    difference,
                    other_manifest: find_other_manifest(&file, &manifests),
                }));
            }
        }
        Ok(())
    }
}

/// Leaves out what the kubelet ignores too: hidden files, and those that are no YAML.
fn parse_manifests(files: BTreeMap<String, String>) -> BTreeMap<String, Value> {
    files
        .into_iter()
        .filter(|(name, _text)| !name.starts_with('.'))
        .filter_map(|(name, text)| Some((name, serde_saphyr::from_str(&text).ok()?)))
        .collect()
}

fn find_other_manifest(file: &str, manifests: &BTreeMap<String, Value>) -> Option<String> {
    let pod_name = &manifests.get(file)?["metadata"]["name"];
    let (other_file, _) = manifests
        .iter()
        .find(|(name, manifest)| *name != file && manifest["metadata"]["name"] == *pod_name)?;
    Some(other_file.clone())
}

fn find_difference(manifest: &Value, pod: &Value) -> Option<Difference> {
    let (written, running) = (list_settings(manifest), list_settings(pod));

    if let Some(setting) = written.iter().find(|setting| !running.contains(setting)) {
        return Some(Difference::Missing(setting.clone()));
    }
    let extra = running
        .into_iter()
        .find(|setting| !written.contains(setting));
    extra.map(Difference::Extra)
}

/// The image, the arguments and the variables of a pod's first container. Other fields get defaults, or are normalized by the API server.
fn list_settings(pod: &Value) -> Vec<String> {
    let container = &pod["spec"]["containers"][0];
    let items_of = |key: &str| container[key].as_array().into_iter().flatten();

    let mut settings = Vec::new();
    let image = container["image"].as_str();
    settings.extend(image.map(|image| format!("the image {image}")));

    let arguments = items_of("command").chain(items_of("args"));
    settings.extend(arguments.filter_map(Value::as_str).map(str::to_owned));

    for variable in items_of("env") {
        let name = variable["name"].as_str().unwrap_or_default();
        let value = variable["value"].as_str().unwrap_or_default();
        settings.push(format!("the variable {name}={value}"));
    }
    settings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn etcd_pod(flags: &[&str], env: &Value) -> Value {
        let container = json!({"image": "etcd:3.6.8", "command": flags, "env": env});
        json!({"metadata": {"name": "etcd"}, "spec": {"containers": [container]}})
    }

    #[test]
    fn a_pod_differs_by_what_was_added_to_its_manifest_or_removed() {
        let plain = etcd_pod(&["etcd"], &Value::Null);
        let with_flag = etcd_pod(&["etcd", "--quota-backend-bytes=4"], &Value::Null);
        let with_variable = etcd_pod(&["etcd"], &json!([{"name": "GOGC", "value": "50"}]));

        assert_eq!(find_difference(&plain, &plain), None);
        assert_eq!(
            find_difference(&with_flag, &plain),
            Some(Difference::Missing("--quota-backend-bytes=4".into()))
        );
        assert_eq!(
            find_difference(&plain, &with_variable),
            Some(Difference::Extra("the variable GOGC=50".into()))
        );
    }

    #[test]
    fn a_copy_counts_under_any_name_that_is_not_hidden() {
        for (copy, is_read) in [
            ("etcd.yaml.backup", true),
            ("old", true),
            (".etcd.yaml", false),
        ] {
            let files = [
                ("etcd.yaml", "metadata: {name: etcd}"),
                ("kube-vip.yaml", "metadata: {name: kube-vip}"),
                (copy, r#"{"metadata": {"name": "etcd"}}"#),
            ];
            let files = files.map(|(name, text)| (name.to_owned(), text.to_owned()));

            let other = find_other_manifest("etcd.yaml", &parse_manifests(files.into()));

            assert_eq!(other.as_deref(), is_read.then_some(copy));
        }
    }
}
