//! One of kubeadm's documents in a user's file.

use serde_json::{Value, json};

use super::kubeadm_shapes;
use super::kubelet_shape::KUBELET;
use super::shape::Shape;
use super::yaml_to_json::{Reader, node_at, position_at, text_of};
use crate::kubeadm::api_versions::{
    V1BETA3, V1BETA4, remove_value, set_value, write_flags_as_lists, write_flags_as_maps,
};
use crate::kubeadm::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, KubeadmOverrides, flag_value,
};
use crate::layout::host_scanner::WrittenHost;
use joinder_model::workflow::file::{Position, YamlNode, YamlValue};
use joinder_model::workflow::{SelectorTerm, closest_name};

pub(super) const KUBELET_CONFIGURATION: &str = "KubeletConfiguration";
pub(super) const KUBE_PROXY_CONFIGURATION: &str = "KubeProxyConfiguration";
pub(super) const ENDPOINT: &str = "/controlPlaneEndpoint";
pub(super) const DISCOVERY_SERVER: &str = "/discovery/bootstrapToken/apiServerEndpoint";
pub(super) const CONTROLLER_MANAGER_FLAGS: &str = "/controllerManager/extraArgs";
pub(super) const SCHEDULER_FLAGS: &str = "/scheduler/extraArgs";
pub(super) const ETCD_IMAGE_TAG: &str = "/etcd/local/imageTag";
pub(super) const KUBERNETES_VERSION: &str = "/kubernetesVersion";
pub(super) const INIT_CERTIFICATE_KEY: &str = "/certificateKey";
pub(super) const JOIN_CERTIFICATE_KEY: &str = "/controlPlane/certificateKey";
pub(super) const JOIN_TOKENS: [&str; 2] = [
    "/discovery/bootstrapToken/token",
    "/discovery/tlsBootstrapToken",
];
pub(super) const ADMISSION_PLUGINS_FLAG: &str = "enable-admission-plugins";
pub(super) const KUBELET_FLAGS: &str = "/nodeRegistration/kubeletExtraArgs";
pub(super) const JOIN_ADDRESS_POINTER: &str = "/controlPlane/localAPIEndpoint/advertiseAddress";
pub(super) const NODE_NAME_POINTER: &str = "/nodeRegistration/name";
pub(super) const NODE_NAME_FLAG: &str = "hostname-override";
pub(super) const NODE_ADDRESS_FLAG: &str = "node-ip";

/// kube-proxy's settings are left for kubeadm to check.
const SHAPES: [(&str, Shape); 5] = [
    (CLUSTER_CONFIGURATION, kubeadm_shapes::CLUSTER),
    (INIT_CONFIGURATION, kubeadm_shapes::INIT),
    (JOIN_CONFIGURATION, kubeadm_shapes::JOIN),
    (KUBELET_CONFIGURATION, KUBELET),
    (KUBE_PROXY_CONFIGURATION, Shape::Any),
];

/// kubeadm has these kinds too, but not for `init` or `join`.
const KINDS_OF_OTHER_COMMANDS: [&str; 3] = [
    "UpgradeConfiguration",
    "ResetConfiguration",
    "ClusterStatus",
];

#[derive(Clone, Debug)]
pub(super) struct Document {
    pub(super) kind: &'static str,
    /// Its flags are lists, whichever version it has.
    pub(super) value: Value,
    /// The nodes that it is for; `None`: the whole cluster.
    pub(super) node_selector: Option<SelectorTerm>,
    /// As it stands in the file.
    source: YamlNode,
}

impl Document {
    /// Reads a document of kubeadm. If joinder cannot use it, reports why and returns `None`.
    pub(super) fn read(source: &YamlNode, reader: &mut Reader) -> Option<Self> {
        let (kind, shape) = find_kind(source, reader)?;
        let api_version = text_of(source, "apiVersion");

        if !is_version_supported(kind, api_version) {
            reader.error_with_help(
                position_at(source, "/apiVersion"),
                "joinder reads only v1beta3 and v1beta4",
                format!(
                    "write {V1BETA3} or {V1BETA4}; `kubeadm config migrate` converts an older file"
                ),
            );
            return None;
        }

        let value = reader.read(source, shape, api_version);
        Some(Self::for_whole_cluster(kind, value, source))
    }

    pub(super) fn for_whole_cluster(
        kind: &'static str,
        mut value: Value,
        source: &YamlNode,
    ) -> Self {
        // v1beta3 has flags as maps, and v1beta4 as lists. This way, other code only has to handle lists.
        write_flags_as_lists(&mut value);
        Self {
            kind,
            value,
            node_selector: None,
            source: source.clone(),
        }
    }

    /// Makes a document that has only one `setting`, at `pointer`. `source` is the part of the file that asks for it.
    pub(super) fn with_setting(
        kind: &'static str,
        pointer: &str,
        setting: Value,
        source: &YamlNode,
    ) -> Self {
        let mut value = json!({"kind": kind});
        set_value(&mut value, pointer, setting);
        Self::for_whole_cluster(kind, value, source)
    }

    pub(super) fn find_known_kind(kind: &str) -> Option<&'static str> {
        SHAPES
            .map(|(name, _)| name)
            .into_iter()
            .find(|name| *name == kind)
    }

    /// The text at a JSON pointer, unless it is empty.
    pub(super) fn text(&self, pointer: &str) -> Option<&str> {
        self.value
            .pointer(pointer)?
            .as_str()
            .filter(|text| !text.is_empty())
    }

    pub(super) fn position(&self, pointer: &str) -> Position {
        position_at(&self.source, pointer)
    }

    /// The position of a name in the map at `pointer`, or in a list of `name` and `value`, as the flags of v1beta4 are.
    pub(super) fn position_of_name(&self, pointer: &str, name: &str) -> Position {
        let keys: Vec<&str> = pointer.split('/').skip(1).collect();
        let position = node_at(&self.source, &keys).and_then(|node| match &node.value {
            YamlValue::List(items) => items
                .iter()
                .rfind(|item| text_of(item, "name") == Some(name))
                .map(|item| position_at(item, "/name")),
            _ => node.entry(name).map(|entry| entry.key_position),
        });
        position.unwrap_or_else(|| self.position(pointer))
    }

    /// Where an `InitConfiguration` or a `JoinConfiguration` has the address of the node's API server.
    pub(super) fn advertise_address_pointer(&self) -> &'static str {
        if self.kind == JOIN_CONFIGURATION {
            JOIN_ADDRESS_POINTER
        } else {
            "/localAPIEndpoint/advertiseAddress"
        }
    }

    /// Whether it configures the whole cluster, and not the `kubeadm init` or `join` of one node.
    pub(super) fn is_cluster_wide(&self) -> bool {
        !matches!(self.kind, INIT_CONFIGURATION | JOIN_CONFIGURATION)
    }

    /// Whether a `JoinConfiguration` is that of a control plane.
    pub(super) fn is_for_control_plane(&self) -> bool {
        self.value.get("controlPlane").is_some()
    }

    /// Returns the addresses and names that an `InitConfiguration` or a `JoinConfiguration` gives to its node.
    pub(super) fn node_addresses_and_names(&self) -> Vec<WrittenHost> {
        let settings = [
            self.text(self.advertise_address_pointer()),
            self.kubelet_flag(NODE_ADDRESS_FLAG),
            self.text(NODE_NAME_POINTER),
            self.kubelet_flag(NODE_NAME_FLAG),
        ];

        let mut hosts = Vec::new();
        for setting in settings.into_iter().flatten() {
            // With IPv4 and IPv6, `--node-ip` has two addresses.
            hosts.extend(setting.split(',').map(WrittenHost::of_host));
        }
        // `localhost` or `0.0.0.0` does not identify a node.
        hosts.retain(|host| !host.is_local_or_service());
        hosts
    }

    /// Returns a copy without the settings that `node_addresses_and_names` reads.
    pub(super) fn without_node_identity(&self) -> Self {
        let mut copy = self.clone();
        remove_value(&mut copy.value, self.advertise_address_pointer());
        remove_value(&mut copy.value, NODE_NAME_POINTER);
        copy.remove_flags(KUBELET_FLAGS, &[NODE_ADDRESS_FLAG, NODE_NAME_FLAG]);
        copy
    }

    pub(super) fn kubelet_flag(&self, name: &str) -> Option<&str> {
        self.flag(KUBELET_FLAGS, name)
    }

    /// The value of a flag in the list at `pointer`.
    pub(super) fn flag(&self, pointer: &str, name: &str) -> Option<&str> {
        flag_value(self.value.pointer(pointer)?, name).as_str()
    }

    pub(super) fn has(&self, pointer: &str) -> bool {
        self.value.pointer(pointer).is_some()
    }

    /// The items of the list at `pointer`, if there is one.
    pub(super) fn items(&self, pointer: &str) -> &[Value] {
        match self.value.pointer(pointer) {
            Some(Value::Array(items)) => items,
            _ => &[],
        }
    }

    /// Removes the flags with these `names` from the list at `pointer`.
    pub(super) fn remove_flags(&mut self, pointer: &str, names: &[&str]) {
        if let Some(flags) = self.flags_mut(pointer) {
            flags.retain(|flag| !names.contains(&flag_name(flag)));
        }
    }

    /// The flags at a JSON pointer, each with `name` and `value`.
    pub(super) fn flags_mut(&mut self, pointer: &str) -> Option<&mut Vec<Value>> {
        self.value.pointer_mut(pointer)?.as_array_mut()
    }

    /// As a patch for joinder's own document, in the version of the file.
    pub(super) fn to_patch(&self) -> Value {
        let mut patch = self.value.clone();
        remove_empty_values(&mut patch);
        if patch["apiVersion"] == V1BETA3 {
            write_flags_as_maps(&mut patch);
        }
        patch
    }
}

pub(super) fn to_kubeadm_overrides(documents: &[Document]) -> KubeadmOverrides {
    let merges: Vec<Value> = documents.iter().map(Document::to_patch).collect();
    KubeadmOverrides {
        merges,
        ..KubeadmOverrides::default()
    }
}

fn is_version_supported(kind: &str, api_version: Option<&str>) -> bool {
    // The documents of the kubelet and of kube-proxy have versions of their own.
    matches!(kind, KUBELET_CONFIGURATION | KUBE_PROXY_CONFIGURATION)
        || matches!(api_version, None | Some(V1BETA3 | V1BETA4))
}

/// Returns the name of a flag in the form `{"name": …, "value": …}`.
pub(super) fn flag_name(flag: &Value) -> &str {
    flag["name"].as_str().unwrap_or_default()
}

/// Removes `item` from the comma-separated value of the flag `name`, and the flag itself if nothing else is left.
/// Returns whether the item was there.
pub(super) fn remove_flag_item(flags: &mut Vec<Value>, name: &str, item: &str) -> bool {
    let mut was_present = false;
    flags.retain_mut(|flag| {
        let value = flag["value"].as_str().unwrap_or_default();
        let (removed, others): (Vec<&str>, Vec<&str>) =
            value.split(',').partition(|other| other.trim() == item);
        if flag_name(flag) != name || removed.is_empty() {
            return true;
        }

        was_present = true;
        flag["value"] = others.join(",").into();
        flag["value"] != ""
    });
    was_present
}

/// Turns the JSON pointer `/patches/directory` into `patches.directory`.
pub(super) fn setting_name(pointer: &str) -> String {
    pointer.trim_start_matches('/').replace('/', ".")
}

/// Returns the document's `kind` and the shape of that kind, or reports why the document is not used.
fn find_kind(source: &YamlNode, reader: &mut Reader) -> Option<(&'static str, Shape)> {
    let Some(kind) = text_of(source, "kind") else {
        reader.error_with_help(
            source.position,
            "this document has no `kind`",
            "add one, such as `kind: ClusterConfiguration`",
        );
        return None;
    };

    let known = SHAPES.into_iter().find(|(name, _)| *name == kind);
    if known.is_none() {
        report_unknown_kind(kind, position_at(source, "/kind"), reader);
    }
    known
}

/// A misspelling is an error. Any other kind only gets a warning, because a file can have documents for other commands.
fn report_unknown_kind(kind: &str, position: Position, reader: &mut Reader) {
    match correct_misspelled_kind(kind) {
        Some(meant) => reader.error_with_help(
            position,
            format!("kubeadm has no document {kind}"),
            format!("did you mean `{meant}`?"),
        ),
        None => reader.warn(
            position,
            format!("{kind} is not for `kubeadm init` or `join`, and is ignored"),
        ),
    }
}

fn correct_misspelled_kind(kind: &str) -> Option<&'static str> {
    const MAX_TYPOS: usize = 3;

    if KINDS_OF_OTHER_COMMANDS.contains(&kind) {
        return None;
    }
    let closest = closest_name(kind, SHAPES.map(|(name, _)| name))?;
    (strsim::damerau_levenshtein(kind, closest) <= MAX_TYPOS).then_some(closest)
}

/// Removes the keys whose value is an empty text, list or map. In a file, an empty value asks for the default, but in a
/// patch it would replace joinder's own setting.
///
/// `taints: []` stays, because it asks for a node without taints. The items of lists stay as they are too.
pub(super) fn remove_empty_values(value: &mut Value) {
    let Value::Object(fields) = value else {
        return;
    };

    fields.retain(|key, field| {
        remove_empty_values(field);
        let is_empty = *field == json!({}) || *field == json!([]) || *field == "";
        !is_empty || key == "taints"
    });
}
