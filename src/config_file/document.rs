//! One of kubeadm's documents in a user's file.

use serde_json::{Value, json};

use super::host_scanner::Mention;
use super::kubeadm_shapes;
use super::reader::{Reader, position_at, text_of};
use super::shape::Shape;
use crate::kubeadm::api_versions::{
    V1BETA3, V1BETA4, set_value, write_flags_as_lists, write_flags_as_maps,
};
use crate::kubeadm::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, flag_value,
};
use crate::workflow::file::{Position, Problem, YamlNode};
use crate::workflow::{SelectorTerm, closest_name};

pub(super) const KUBELET_CONFIGURATION: &str = "KubeletConfiguration";
pub(super) const KUBE_PROXY_CONFIGURATION: &str = "KubeProxyConfiguration";
pub(super) const KUBELET_FLAGS: &str = "/nodeRegistration/kubeletExtraArgs";
pub(super) const NODE_NAME: &str = "/nodeRegistration/name";
pub(super) const NODE_NAME_FLAG: &str = "hostname-override";
pub(super) const NODE_ADDRESS_FLAG: &str = "node-ip";

/// The kubelet and kube-proxy have hundreds of settings, which kubeadm checks itself.
const SHAPES: [(&str, Shape); 5] = [
    (CLUSTER_CONFIGURATION, kubeadm_shapes::CLUSTER),
    (INIT_CONFIGURATION, kubeadm_shapes::INIT),
    (JOIN_CONFIGURATION, kubeadm_shapes::JOIN),
    (KUBELET_CONFIGURATION, Shape::Any),
    (KUBE_PROXY_CONFIGURATION, Shape::Any),
];

#[derive(Clone, Debug)]
pub(super) struct Document {
    pub(super) kind: &'static str,
    /// Its flags are lists, whichever version it has.
    pub(super) value: Value,
    /// The nodes that it is for; `None`: the whole cluster.
    pub(super) nodes: Option<SelectorTerm>,
    /// As it stands in the file.
    source: YamlNode,
}

impl Document {
    /// Reads a document of kubeadm. `None` after an error or a warning, if joinder has no use for it.
    pub(super) fn read(source: &YamlNode, reader: &mut Reader) -> Option<Self> {
        let (kind, shape) = find_kind(source, reader)?;
        let api_version = text_of(source, "apiVersion");
        let is_kubeadms_own = !matches!(shape, Shape::Any);
        if is_kubeadms_own && !matches!(api_version, None | Some(V1BETA3 | V1BETA4)) {
            let problem = Problem::at(
                position_at(source, "/apiVersion"),
                "joinder reads only v1beta3 and v1beta4",
            );
            reader.errors.push(problem.with_help(format!(
                "write {V1BETA3} or {V1BETA4}; `kubeadm config migrate` converts an older file"
            )));
            return None;
        }

        let mut value = reader.read(source, shape, api_version);
        write_flags_as_lists(&mut value);
        Some(Self {
            kind,
            value,
            nodes: None,
            source: source.clone(),
        })
    }

    /// A document that has only this value, for a setting at `source` that another program would write into kubeadm's configuration.
    pub(super) fn with_setting(
        kind: &'static str,
        pointer: &str,
        setting: Value,
        source: &YamlNode,
    ) -> Self {
        let mut value = json!({"kind": kind});
        set_value(&mut value, pointer, setting);
        write_flags_as_lists(&mut value);
        Self {
            kind,
            value,
            nodes: None,
            source: source.clone(),
        }
    }

    pub(super) fn find_kubeadms_kind(kind: &str) -> Option<&'static str> {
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

    /// Where an `InitConfiguration` or a `JoinConfiguration` has the address of the node's API server.
    pub(super) fn advertise_address_pointer(&self) -> &'static str {
        if self.kind == JOIN_CONFIGURATION {
            "/controlPlane/localAPIEndpoint/advertiseAddress"
        } else {
            "/localAPIEndpoint/advertiseAddress"
        }
    }

    /// Whether a `JoinConfiguration` is that of a control plane.
    pub(super) fn is_for_control_plane(&self) -> bool {
        self.value.get("controlPlane").is_some()
    }

    /// The addresses and names that an `InitConfiguration` or a `JoinConfiguration` gives to its node.
    pub(super) fn own_hosts(&self) -> Vec<Mention> {
        let flags = self.value.pointer(KUBELET_FLAGS).unwrap_or(&Value::Null);
        let values = [
            self.text(self.advertise_address_pointer()),
            flag_value(flags, NODE_ADDRESS_FLAG).as_str(),
            self.text(NODE_NAME),
            flag_value(flags, NODE_NAME_FLAG).as_str(),
        ];

        let hosts = values
            .into_iter()
            .flatten()
            .flat_map(|list| list.split(','));
        hosts
            .map(Mention::of_host)
            .filter(|host| !host.is_universal())
            .collect()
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

/// Returns the document's `kind` and the shape of that kind, or reports why the document is not used. A missing kind,
/// or a likely misspelling of a known kind, is an error. Any other unknown kind is only a warning, because a file can
/// also hold documents for other commands.
fn find_kind(source: &YamlNode, reader: &mut Reader) -> Option<(&'static str, Shape)> {
    let Some(kind) = text_of(source, "kind") else {
        let problem = Problem::at(source.position, "this document has no `kind`");
        reader
            .errors
            .push(problem.with_help("add one, such as `kind: ClusterConfiguration`"));
        return None;
    };
    if let Some(known) = SHAPES.into_iter().find(|(name, _)| *name == kind) {
        return Some(known);
    }

    let position = position_at(source, "/kind");
    let is_for_other_command = matches!(
        kind,
        "UpgradeConfiguration" | "ResetConfiguration" | "ClusterStatus"
    );
    match closest_name(kind, SHAPES.map(|(name, _)| name)) {
        Some(meant) if !is_for_other_command && strsim::damerau_levenshtein(kind, meant) <= 3 => {
            let problem = Problem::at(position, format!("kubeadm has no document {kind}"));
            reader
                .errors
                .push(problem.with_help(format!("did you mean `{meant}`?")));
        }
        _ => reader.warn(
            position,
            format!("{kind} is not for `kubeadm init` or `join`, and is ignored"),
        ),
    }
    None
}

/// Removes the keys whose value is an empty text, list or map. In a file, an empty value asks for the default, but in a
/// patch it would replace joinder's own setting.
///
/// `taints: []` stays, because it asks for a node without taints. The items of lists stay as they are too.
fn remove_empty_values(value: &mut Value) {
    let Value::Object(fields) = value else {
        return;
    };

    fields.retain(|key, field| {
        remove_empty_values(field);
        let is_empty = *field == json!({}) || *field == json!([]) || *field == "";
        !is_empty || key == "taints"
    });
}
