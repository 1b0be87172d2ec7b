//! What kubeadm was asked to do on this node: its configuration file, its patches, and its version.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use tokio::process::Command;

use super::InspectError;
use super::api_objects::taints;
use crate::event::inspection::{NodeSettings, Patch, PatchKind};
use crate::sys::wait::timeout;

const VERSION_TIMEOUT: Duration = Duration::from_secs(5);

/// The documents of kubeadm's configuration file.
pub(super) struct NodeConfig {
    /// The `InitConfiguration` or the `JoinConfiguration`.
    node: Value,
    /// The `ClusterConfiguration`; null for a join.
    cluster: Value,
}

impl NodeConfig {
    pub(super) fn read(path: &str) -> Result<Self, InspectError> {
        Self::parse(&fs::read_to_string(path).map_err(InspectError::reading(path))?)
    }

    fn parse(text: &str) -> Result<Self, InspectError> {
        let documents: Vec<Value> = serde_saphyr::from_multiple(text)?;
        let of_kind = |kind: &str| {
            documents
                .iter()
                .find(|document| document["kind"] == kind)
                .cloned()
        };
        let node = of_kind("JoinConfiguration").or_else(|| of_kind("InitConfiguration"));
        Ok(Self {
            node: node.ok_or_else(|| {
                InspectError::Missing("the node's part of kubeadm's configuration".into())
            })?,
            cluster: of_kind("ClusterConfiguration").unwrap_or_default(),
        })
    }

    /// The name of the Node object, chosen as kubeadm does it.
    pub(super) fn name(&self) -> Option<String> {
        let name = self
            .kubelet_args()
            .remove("hostname-override")
            .or_else(|| text(&self.node["nodeRegistration"]["name"]));
        name.filter(|name| !name.is_empty())
            .map(|name| name.to_lowercase())
    }

    pub(super) fn settings(&self) -> NodeSettings {
        let registration = &self.node["nodeRegistration"];
        // a `JoinConfiguration` has the endpoint one level deeper
        let endpoint = &self.node.get("controlPlane").unwrap_or(&self.node)["localAPIEndpoint"];
        let timeout = &self.node["timeouts"]["controlPlaneComponentHealthCheck"];
        NodeSettings {
            advertise_address: text(&endpoint["advertiseAddress"]),
            cri_socket: text(&registration["criSocket"]),
            taints: registration["taints"]
                .is_array()
                .then(|| taints(&registration["taints"])),
            kubelet_args: self.kubelet_args(),
            skipped_phases: self.node["skipPhases"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(text)
                .collect(),
            health_check_timeout: text(timeout)
                .or_else(|| text(&self.cluster["apiServer"]["timeoutForControlPlane"])),
        }
    }

    /// They are a map in v1beta3, and a list in v1beta4.
    fn kubelet_args(&self) -> BTreeMap<String, String> {
        match &self.node["nodeRegistration"]["kubeletExtraArgs"] {
            Value::Object(args) => args
                .iter()
                .filter_map(|(name, value)| Some((name.clone(), text(value)?)))
                .collect(),
            Value::Array(args) => args
                .iter()
                .filter_map(|arg| text(&arg["name"]).zip(text(&arg["value"])))
                .collect(),
            _ => BTreeMap::new(),
        }
    }

    /// The patches in the folder that the configuration names, in the order in which kubeadm applies them.
    pub(super) fn patches(&self) -> Result<Vec<Patch>, InspectError> {
        let Some(folder) = self.node["patches"]["directory"].as_str() else {
            return Ok(Vec::new());
        };
        let mut patches = Vec::new();
        for entry in fs::read_dir(folder).map_err(InspectError::reading(folder))? {
            patches.extend(read_patches(&entry?.path())?);
        }
        patches.sort_by(|a, b| a.file.cmp(&b.file));
        Ok(patches)
    }
}

/// The documents of a file whose name is `TARGET[SUFFIX][+KIND].json` or `.yaml`. kubeadm skips other files.
fn read_patches(path: &Path) -> Result<Vec<Patch>, InspectError> {
    let file = path
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned();
    let Some(stem) = file
        .strip_suffix(".yaml")
        .or_else(|| file.strip_suffix(".json"))
        .filter(|_| path.is_file())
    else {
        return Ok(Vec::new());
    };
    let kind = match stem.rsplit_once('+') {
        Some((_, "json")) => PatchKind::Json,
        Some((_, "merge")) => PatchKind::Merge,
        _ => PatchKind::Strategic,
    };

    let bodies: Vec<Value> = serde_saphyr::from_multiple(
        &fs::read_to_string(path).map_err(InspectError::reading(path))?,
    )?;
    Ok(bodies
        .into_iter()
        .map(|body| Patch {
            file: file.clone(),
            kind,
            body,
        })
        .collect())
}

/// The version of the kubeadm that is on the node now, which an upgrade or the workflow may have replaced.
pub(super) async fn kubeadm_version() -> Option<String> {
    let mut command = Command::new("kubeadm");
    // the agent's own input carries the host's requests
    command
        .args(["version", "--output", "short"])
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = timeout(VERSION_TIMEOUT, command.output())
        .await
        .ok()?
        .ok()?;
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .find(|line| line.starts_with('v'))
        .map(str::to_owned)
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_from_both_versions_of_the_configuration() {
        let init = "kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.1}
nodeRegistration: {name: First, taints: [], kubeletExtraArgs: {node-labels: a=b}}
---
kind: ClusterConfiguration
apiServer: {timeoutForControlPlane: 9m}";
        let join = "kind: JoinConfiguration
controlPlane: {localAPIEndpoint: {advertiseAddress: 10.0.0.2}}
nodeRegistration: {name: second, kubeletExtraArgs: [{name: hostname-override, value: other}]}
skipPhases: [control-plane-join/mark-control-plane]";
        let [init, join] =
            [init, join].map(|text| NodeConfig::parse(text).expect("a configuration"));

        assert_eq!(
            [init.name(), join.name()],
            [Some("first".into()), Some("other".into())]
        );
        let expected = NodeSettings {
            advertise_address: Some("10.0.0.1".into()),
            taints: Some([].into()),
            kubelet_args: [("node-labels".into(), "a=b".into())].into(),
            health_check_timeout: Some("9m".into()),
            ..NodeSettings::default()
        };
        assert_eq!(init.settings(), expected);
        let NodeSettings {
            advertise_address,
            taints,
            skipped_phases,
            ..
        } = join.settings();
        assert_eq!(
            (advertise_address.as_deref(), taints, skipped_phases.len()),
            (Some("10.0.0.2"), None, 1)
        );
    }

    #[test]
    fn the_kind_of_a_patch_is_in_its_name() {
        let dir = tempfile::tempdir().expect("a folder");
        for (file, text) in [
            ("etcd+json.json", "[]"),
            ("etcd1.yaml", "a: 1\n---\nb: 2"),
            ("etcd2+merge.yaml", "a: 1"),
            ("README", "["),
        ] {
            fs::write(dir.path().join(file), text).expect("written");
        }
        let config = format!(
            "{{kind: JoinConfiguration, patches: {{directory: {}}}}}",
            dir.path().display()
        );
        let patches = NodeConfig::parse(&config)
            .and_then(|config| config.patches())
            .expect("patches");
        let kinds: Vec<PatchKind> = patches.iter().map(|patch| patch.kind).collect();
        assert_eq!(
            kinds,
            [
                PatchKind::Json,
                PatchKind::Strategic,
                PatchKind::Strategic,
                PatchKind::Merge
            ]
        );
    }
}
