//! What kubeadm was asked to do on this node: its configuration file, its patches, and its version.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use serde_json::{Map, Value, json};
use tokio::process::Command;

use super::InspectError;
use super::api_objects::describe_taints;
use crate::kubeadm_watch::{KubeadmCommand, UNWATCHED_VARIABLE};
use joinder_model::event::inspection::{NodeSettings, Patch, PatchKind};
use joinder_system::wait::timeout;

const VERSION_TIMEOUT: Duration = Duration::from_secs(5);

/// The documents of kubeadm's configuration file.
pub(super) struct NodeConfig {
    /// The `InitConfiguration` or the `JoinConfiguration`.
    node: Value,
    /// The `ClusterConfiguration`; null for a join.
    cluster: Value,
    pub(super) callers_documents: Vec<Value>,
}

impl NodeConfig {
    pub(super) fn read(path: &str) -> Result<Self, InspectError> {
        let text = fs::read_to_string(path).map_err(InspectError::reading(path))?;
        Self::parse(&text)
    }

    fn parse(text: &str) -> Result<Self, InspectError> {
        let documents: Vec<Value> = serde_saphyr::from_multiple(text)?;
        let node = find_document(&documents, "JoinConfiguration")
            .or_else(|| find_document(&documents, "InitConfiguration"))
            .ok_or_else(|| InspectError::missing("the node's part of kubeadm's configuration"))?;
        let cluster = find_document(&documents, "ClusterConfiguration").unwrap_or_default();
        Ok(Self {
            node,
            cluster,
            callers_documents: Vec::new(),
        })
    }

    /// The settings of a command that joinder has not made, whose file and documents are all optional. `path` has its `--config`.
    pub(super) fn of_command(command: &KubeadmCommand, path: &str) -> Result<Self, InspectError> {
        let args = command.args();
        let text = match args.flag("config") {
            Some(original) => fs::read_to_string(path).map_err(InspectError::reading(original))?,
            None => String::new(),
        };
        let documents: Vec<Value> = serde_saphyr::from_multiple(&text)?;

        let node_kind = match args.subcommand() {
            Some("init") => "InitConfiguration",
            _ => "JoinConfiguration",
        };
        let shared_kinds = ["ClusterConfiguration", "KubeletConfiguration"];
        let mut config = Self {
            node: find_document(&documents, node_kind).unwrap_or_default(),
            cluster: find_document(&documents, "ClusterConfiguration").unwrap_or_default(),
            callers_documents: shared_kinds
                .iter()
                .filter_map(|kind| find_document(&documents, kind))
                .collect(),
        };
        config.apply_flags(command);
        Ok(config)
    }

    /// Writes the flags that stand for settings of the node into its document.
    fn apply_flags(&mut self, command: &KubeadmCommand) {
        let args = command.args();
        for (flag, section, key) in [
            ("node-name", "nodeRegistration", "name"),
            ("cri-socket", "nodeRegistration", "criSocket"),
            (
                "apiserver-advertise-address",
                "localAPIEndpoint",
                "advertiseAddress",
            ),
            ("apiserver-bind-port", "localAPIEndpoint", "bindPort"),
            ("patches", "patches", "directory"),
        ] {
            if let Some(value) = args.flag(flag) {
                self.node[section][key] = json!(value);
            }
        }

        let skipped_phases: Vec<&str> = args.skipped_phases().collect();
        if !skipped_phases.is_empty() {
            self.node["skipPhases"] = json!(skipped_phases);
        }
        if let Some(dir) = self.node["patches"]["directory"].as_str() {
            self.node["patches"]["directory"] = json!(command.dir.join(dir));
        }
    }

    /// The name of the Node object, chosen as kubeadm does: the kubelet's `hostname-override`, or else `nodeRegistration.name`, in
    /// lower case. `None` if the configuration leaves it to the host name.
    pub(super) fn name(&self) -> Option<String> {
        let name = match self.kubelet_args().remove("hostname-override") {
            Some(overriding_name) => overriding_name,
            None => as_string(&self.node["nodeRegistration"]["name"])?,
        };
        if name.is_empty() {
            return None;
        }
        Some(name.to_lowercase())
    }

    /// The settings in this node's `InitConfiguration` or `JoinConfiguration` that are later compared with what kubeadm
    /// has set up.
    pub(super) fn settings(&self) -> NodeSettings {
        NodeSettings {
            advertise_address: as_string(&self.local_api_endpoint()["advertiseAddress"]),
            bind_port: as_port(&self.local_api_endpoint()["bindPort"]),
            cri_socket: as_string(&self.node["nodeRegistration"]["criSocket"]),
            taints: self.taint_list().map(describe_taints),
            kubelet_args: self.kubelet_args(),
            skipped_phases: self.skipped_phases().collect(),
            health_check_timeout: self.health_check_timeout(),
        }
    }

    /// A `JoinConfiguration` has this setting below `controlPlane`, an `InitConfiguration` at the top.
    fn local_api_endpoint(&self) -> &Value {
        let parent = self.node.get("controlPlane").unwrap_or(&self.node);
        &parent["localAPIEndpoint"]
    }

    /// An empty list means no taints, but without a list, kubeadm sets its default taint.
    fn taint_list(&self) -> Option<&Value> {
        let taints = &self.node["nodeRegistration"]["taints"];
        taints.is_array().then_some(taints)
    }

    fn skipped_phases(&self) -> impl Iterator<Item = String> {
        let phases = self.node["skipPhases"].as_array().into_iter().flatten();
        phases.filter_map(as_string)
    }

    /// How long kubeadm waits for the control plane's components, if that is configured. It is a setting of the node in v1beta4,
    /// and of the cluster in v1beta3.
    fn health_check_timeout(&self) -> Option<String> {
        as_string(&self.node["timeouts"]["controlPlaneComponentHealthCheck"])
            .or_else(|| as_string(&self.cluster["apiServer"]["timeoutForControlPlane"]))
    }

    /// The `kubeletExtraArgs` by name. Entries whose name or value is not a string are left out.
    fn kubelet_args(&self) -> BTreeMap<String, String> {
        match &self.node["nodeRegistration"]["kubeletExtraArgs"] {
            Value::Object(map) => parse_v1beta3_args(map),
            Value::Array(list) => parse_v1beta4_args(list),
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
        patches.sort_by(|left, right| left.file.cmp(&right.file));
        Ok(patches)
    }
}

/// Parses arguments of the form `{node-ip: 10.0.0.1}`.
fn parse_v1beta3_args(map: &Map<String, Value>) -> BTreeMap<String, String> {
    let mut args = BTreeMap::new();
    for (name, value) in map {
        if let Some(value) = as_string(value) {
            args.insert(name.clone(), value);
        }
    }
    args
}

/// Parses arguments of the form `[{name: node-ip, value: 10.0.0.1}]`.
fn parse_v1beta4_args(list: &[Value]) -> BTreeMap<String, String> {
    let mut args = BTreeMap::new();
    for arg in list {
        if let Some(name) = as_string(&arg["name"])
            && let Some(value) = as_string(&arg["value"])
        {
            args.insert(name, value);
        }
    }
    args
}

fn find_document(documents: &[Value], kind: &str) -> Option<Value> {
    documents
        .iter()
        .find(|document| document["kind"] == kind)
        .cloned()
}

/// Reads the patches in one file of kubeadm's patch folder, one for each YAML document. The list is empty if kubeadm
/// would skip the file.
fn read_patches(path: &Path) -> Result<Vec<Patch>, InspectError> {
    let file_name = path.file_name().unwrap_or_default().to_string_lossy();
    let Some(kind) = patch_kind(&file_name) else {
        return Ok(Vec::new());
    };
    if !path.is_file() {
        return Ok(Vec::new());
    }

    let text = fs::read_to_string(path).map_err(InspectError::reading(path))?;
    let bodies: Vec<Value> = serde_saphyr::from_multiple(&text)?;
    let patches = bodies.into_iter().map(|body| Patch {
        file: file_name.to_string(),
        kind,
        body,
    });
    Ok(patches.collect())
}

/// The kind of patch that a file holds, by kubeadm's convention `TARGET[SUFFIX][+KIND].json` or `.yaml`. `None` for other
/// extensions.
fn patch_kind(file_name: &str) -> Option<PatchKind> {
    let stem = file_name
        .strip_suffix(".yaml")
        .or_else(|| file_name.strip_suffix(".json"))?;
    if stem.ends_with("+json") {
        Some(PatchKind::Json)
    } else if stem.ends_with("+merge") {
        Some(PatchKind::Merge)
    } else {
        Some(PatchKind::Strategic)
    }
}

/// Asks the kubeadm that is on the node now for its version, since an upgrade or the workflow may have replaced it. `None` if it
/// does not answer.
pub(super) async fn kubeadm_version() -> Option<String> {
    let mut command = Command::new("kubeadm");
    // The child must not inherit the agent's standard input, which carries the host's requests.
    command
        .args(["version", "--output", "short"])
        .env(UNWATCHED_VARIABLE, "1")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let Ok(Ok(output)) = timeout(VERSION_TIMEOUT, command.output()).await else {
        return None;
    };

    String::from_utf8_lossy(&output.stdout)
        .lines()
        .find(|line| line.starts_with('v'))
        .map(str::to_owned)
}

/// The value of a flag is a string.
fn as_port(value: &Value) -> Option<u16> {
    match value {
        Value::String(text) => text.parse().ok(),
        number => number.as_u64()?.try_into().ok(),
    }
}

fn as_string(value: &Value) -> Option<String> {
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
        let init = NodeConfig::parse(init).expect("a configuration");
        let join = NodeConfig::parse(join).expect("a configuration");

        assert_eq!(init.name().as_deref(), Some("first"));
        let expected = NodeSettings {
            advertise_address: Some("10.0.0.1".into()),
            taints: Some([].into()),
            kubelet_args: [("node-labels".into(), "a=b".into())].into(),
            health_check_timeout: Some("9m".into()),
            ..NodeSettings::default()
        };
        assert_eq!(init.settings(), expected);

        assert_eq!(join.name().as_deref(), Some("other"));
        let settings = join.settings();
        assert_eq!(settings.advertise_address.as_deref(), Some("10.0.0.2"));
        assert_eq!(settings.taints, None);
        assert_eq!(settings.skipped_phases.len(), 1);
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
