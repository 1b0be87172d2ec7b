//! Changes to what joinder passes to kubeadm: kinder's flags, and patches of the configuration documents.

use std::num::NonZeroU16;
use std::str::FromStr;

use serde_json::{Map, Value, json};
use thiserror::Error;

use super::api_versions::{CONTROL_PLANE_TIMEOUT, V1BETA3, V1BETA4, convert};
use super::version_rules::{
    UnsupportedKeyAlgorithm, VersionError, VersionRules, check_key_algorithm,
};
use super::yaml_error::YamlError;
use crate::node::path;
use joinder_model::event::upstream::kubeadm_args::REQUIRED_VERBOSITY;
use joinder_model::workflow::{Findings, KeyPath};

/// The controller manager's flag. It stays off: joinder gives each node a range and routes it, and the controller would choose others.
pub(super) const ALLOCATE_NODE_CIDRS: &str = "allocate-node-cidrs";

pub const CLUSTER_CONFIGURATION: &str = "ClusterConfiguration";
pub const INIT_CONFIGURATION: &str = "InitConfiguration";
pub const JOIN_CONFIGURATION: &str = "JoinConfiguration";
const PATCHABLE_KINDS: &[&str] = &[
    CLUSTER_CONFIGURATION,
    INIT_CONFIGURATION,
    JOIN_CONFIGURATION,
    "UpgradeConfiguration",
    "KubeletConfiguration",
    "KubeProxyConfiguration",
];

/// How the certificates of the first control plane get to the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyCerts {
    /// Through the cluster, encrypted, by kubeadm itself.
    #[default]
    Auto,
    /// From node to node, by joinder.
    Manual,
    /// They are not copied: the nodes have them.
    None,
}

/// A text is not the name of a [`CopyCerts`].
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("use auto, manual or none")]
pub struct UnknownCopyCerts;

impl FromStr for CopyCerts {
    type Err = UnknownCopyCerts;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "auto" => Ok(Self::Auto),
            "manual" => Ok(Self::Manual),
            "none" => Ok(Self::None),
            _ => Err(UnknownCopyCerts),
        }
    }
}

/// How a joining node finds the cluster; the names are kinder's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiscoveryMode {
    /// By token, with the CA pinned.
    Token,
    /// By a file without credentials; the kubelet's certificate needs a token.
    File,
    /// By a file with the token in it.
    FileWithToken,
    /// By the administrator's kubeconfig.
    FileWithEmbeddedCertificates,
    /// The same, with certificate and key in separate files.
    FileWithExternalCertificates,
}

impl DiscoveryMode {
    const BY_NAME: [(&'static str, Self); 5] = [
        ("token", Self::Token),
        ("file", Self::File),
        ("file-with-token", Self::FileWithToken),
        (
            "file-with-embedded-client-certificates",
            Self::FileWithEmbeddedCertificates,
        ),
        (
            "file-with-external-client-certificates",
            Self::FileWithExternalCertificates,
        ),
    ];
}

/// A text is not the name of a [`DiscoveryMode`].
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("use one of {}", list_discovery_modes())]
pub struct UnknownDiscoveryMode;

fn list_discovery_modes() -> String {
    DiscoveryMode::BY_NAME.map(|(name, _)| name).join(", ")
}

impl FromStr for DiscoveryMode {
    type Err = UnknownDiscoveryMode;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        for (name, mode) in Self::BY_NAME {
            if name == text {
                return Ok(mode);
            }
        }
        Err(UnknownDiscoveryMode)
    }
}

/// Changes to kubeadm's flags and configuration. The default changes nothing.
#[derive(Clone, Debug, Default)]
pub struct KubeadmOverrides {
    /// kubeadm's `--v`.
    pub verbosity: Option<u8>,
    /// Run each phase as a command of its own.
    pub run_phases_separately: bool,
    /// How certificates get to the other control planes.
    pub copy_certs: CopyCerts,
    /// How joining nodes find the cluster; default: the mode in the topology.
    pub discovery: Option<DiscoveryMode>,
    /// Preflight errors to ignore; default: joinder's own list.
    pub ignored_preflight_errors: Option<Vec<String>>,
    /// The configuration API's version, `v1beta4`; default: the newest that kubeadm knows.
    pub config_api: Option<String>,
    pub feature_gates: Vec<(String, bool)>,
    /// `encryptionAlgorithm` of the keys that kubeadm makes.
    pub encryption_algorithm: Option<String>,
    /// Is there a folder of patches for kubeadm in the nodes?
    pub has_patches_dir: bool,
    /// Write documents even before there is a CA, without its hash.
    pub allow_no_ca: bool,
    /// Documents that are merged into those of the same kind after all other changes (RFC 7386).
    pub merges: Vec<Value>,
}

/// Why a user's document cannot be merged into kubeadm's.
#[derive(Debug, Error)]
pub enum PatchError {
    #[error(transparent)]
    Yaml(#[from] YamlError),
    #[error("a document has no `kind`; name the one that it patches")]
    NoKind,
    #[error("{kind} is not one of kubeadm's documents: {}", PATCHABLE_KINDS.join(", "))]
    UnknownKind { kind: String },
    #[error("only {} can be changed here; put {kind} into `cluster.kubeadm`", .allowed.join(" and "))]
    WrongPlace {
        kind: String,
        allowed: &'static [&'static str],
    },
    #[error(transparent)]
    KeyAlgorithm(#[from] UnsupportedKeyAlgorithm),
}

impl PatchError {
    /// Reports this error at `path`, the workflow's `kubeadm` key that holds the documents.
    pub fn report(&self, path: &KeyPath, findings: &mut Findings<'_>) {
        match self {
            Self::Yaml(error) => findings.report_embedded_yaml(path, error.line(), error.message()),
            _ => findings.report(path, self.to_string()),
        }
    }
}

impl KubeadmOverrides {
    /// Builds the overrides from the YAML documents under a workflow's `cluster.kubeadm`, if it has any.
    pub fn from_documents(documents: Option<&str>) -> Result<Self, PatchError> {
        let mut overrides = Self::default();
        if let Some(text) = documents {
            overrides.add_documents(text)?;
        }
        Ok(overrides)
    }

    /// Parses the YAML documents in `text`, and adds them to the patches that are merged into kubeadm's documents of the same `kind`.
    pub fn add_documents(&mut self, text: &str) -> Result<(), PatchError> {
        let patches: Vec<Value> = serde_saphyr::from_multiple(text).map_err(YamlError::from)?;

        for patch in patches {
            check_patch(&patch)?;
            self.merges.push(patch);
        }
        Ok(())
    }

    /// Returns the value for kubeadm's `--v`. The default is 5, because joinder needs the lines of that level.
    pub fn log_level(&self) -> u8 {
        self.verbosity.unwrap_or(REQUIRED_VERBOSITY)
    }

    /// The rules for this version of Kubernetes, with the configuration API that the user has chosen, if any.
    pub fn version_rules(&self, kubernetes: &str) -> Result<VersionRules, VersionError> {
        let rules = VersionRules::for_version(kubernetes)?;
        match &self.config_api {
            Some(api) => rules.with_config_api(api),
            None => Ok(rules),
        }
    }

    /// The value that the user's patches give to the field of `ClusterConfiguration` at this JSON pointer. The last patch that has the field
    /// counts. Returns `None` if no patch has it, or the last one removes it with `null`.
    pub fn cluster_setting(&self, pointer: &str) -> Option<&Value> {
        self.setting(CLUSTER_CONFIGURATION, pointer)
    }

    /// As [`Self::cluster_setting`], for the document of any kind.
    pub fn setting(&self, kind: &str, pointer: &str) -> Option<&Value> {
        let last_value = self
            .patches_of_kind(kind)
            .rev()
            .find_map(|patch| patch.pointer(pointer));
        last_value.filter(|value| !value.is_null())
    }

    /// The value that the user's patches give to a flag in the `extraArgs` of this section of `ClusterConfiguration`.
    pub fn component_flag(&self, section: &str, name: &str) -> Option<&str> {
        self.patches_of_kind(CLUSTER_CONFIGURATION)
            .rev()
            .find_map(|patch| flag_value(&patch[section]["extraArgs"], name).as_str())
    }

    /// Whether any of the user's patches, for `init` or for `join`, has this flag with this value in `kubeletExtraArgs`.
    pub fn gives_any_kubelet(&self, flag: &str, value: &str) -> bool {
        self.merges
            .iter()
            .any(|patch| flag_value(&patch["nodeRegistration"]["kubeletExtraArgs"], flag) == value)
    }

    /// The `bindPort` that the user's patches give to the first API server.
    pub fn bind_port(&self) -> Option<NonZeroU16> {
        let port = self
            .patches_of_kind(INIT_CONFIGURATION)
            .rev()
            .find_map(|patch| patch["localAPIEndpoint"]["bindPort"].as_u64())?;
        let port = u16::try_from(port).ok()?;
        NonZeroU16::new(port)
    }

    /// Whether kubeadm installs kube-proxy with the user's patches.
    pub fn has_kube_proxy(&self) -> bool {
        let is_disabled = self.cluster_setting("/proxy/disabled") == Some(&Value::Bool(true));
        !is_disabled && !self.skips_init_phase("addon/kube-proxy")
    }

    /// Whether kubeadm installs CoreDNS with the user's patches.
    pub fn has_coredns(&self) -> bool {
        let is_disabled = self.cluster_setting("/dns/disabled") == Some(&Value::Bool(true));
        !is_disabled && !self.skips_init_phase("addon/coredns")
    }

    /// Whether any of the user's patches lists this phase of `kubeadm init`, or its parent, in `skipPhases`.
    pub fn skips_init_phase(&self, phase: &str) -> bool {
        let parent = phase.split('/').next().unwrap_or(phase);
        self.patches_of_kind(INIT_CONFIGURATION)
            .filter_map(|patch| patch["skipPhases"].as_array())
            .flatten()
            .any(|skipped| skipped == phase || skipped == parent)
    }

    /// Checks that the `kind` of each patch is one of `allowed`. This is used for places in a workflow where patches of
    /// other kinds would have no effect.
    pub fn check_kinds(&self, allowed: &'static [&'static str]) -> Result<(), PatchError> {
        for patch in &self.merges {
            if let Some(kind) = patch["kind"].as_str()
                && !allowed.contains(&kind)
            {
                return Err(PatchError::WrongPlace {
                    kind: kind.to_owned(),
                    allowed,
                });
            }
        }
        Ok(())
    }

    pub(super) fn patches_of_kind(&self, kind: &str) -> impl DoubleEndedIterator<Item = &Value> {
        self.merges
            .iter()
            .filter(move |patch| patch["kind"] == kind)
    }

    /// Applies the user's flags and patches to each of kubeadm's configuration documents, according to its `kind`.
    pub(super) fn apply(&self, documents: &mut [Value]) {
        for document in documents {
            let kind = document["kind"].as_str().unwrap_or_default().to_owned();
            match kind.as_str() {
                CLUSTER_CONFIGURATION => self.apply_to_cluster(document),
                INIT_CONFIGURATION => self.apply_to_init(document),
                JOIN_CONFIGURATION => self.apply_to_join(document),
                other => self.merge_patches(document, other),
            }
        }
    }

    /// Applies the user's flags, and then the user's patches, to a `ClusterConfiguration`.
    fn apply_to_cluster(&self, cluster: &mut Value) {
        if !self.feature_gates.is_empty() {
            cluster["featureGates"] = self.feature_gates_as_json();
        }
        if let Some(algorithm) = &self.encryption_algorithm {
            cluster["encryptionAlgorithm"] = json!(algorithm);
        }

        let unpatched_controller_manager = cluster.get("controllerManager").cloned();
        self.merge_patches(cluster, CLUSTER_CONFIGURATION);
        let is_controller_manager_patched =
            cluster.get("controllerManager") != unpatched_controller_manager.as_ref();
        if is_controller_manager_patched {
            // the patch may have turned `--allocate-node-cidrs` on, but joinder assigns the nodes' pod ranges itself
            keep_node_cidr_allocation_off(cluster);
        }
    }

    fn feature_gates_as_json(&self) -> Value {
        let mut gates = Map::new();
        for (name, is_enabled) in &self.feature_gates {
            gates.insert(name.clone(), json!(is_enabled));
        }
        Value::Object(gates)
    }

    fn does_kubeadm_copy_certs(&self) -> bool {
        self.copy_certs == CopyCerts::Auto
    }

    /// Applies the user's settings, and then the user's patches, to an `InitConfiguration`.
    fn apply_to_init(&self, init: &mut Value) {
        if !self.does_kubeadm_copy_certs() {
            remove_field(init, "certificateKey");
        }
        self.apply_node_settings(init);

        // So far the only token is joinder's, which joining nodes use. A patch replaces the whole list, and may drop
        // it.
        let joinder_token = init["bootstrapTokens"][0]["token"].clone();
        self.merge_patches(init, INIT_CONFIGURATION);
        restore_bootstrap_token(init, joinder_token);
    }

    /// Applies the user's settings, and then the user's patches, to a `JoinConfiguration`.
    fn apply_to_join(&self, join: &mut Value) {
        let is_control_plane = join.get("controlPlane").is_some();

        if is_control_plane && !self.does_kubeadm_copy_certs() {
            remove_field(&mut join["controlPlane"], "certificateKey");
        }
        self.apply_node_settings(join);
        self.merge_patches(join, JOIN_CONFIGURATION);

        // a patch that is meant for control planes must not turn a worker into one
        if !is_control_plane {
            remove_field(join, "controlPlane");
        }
    }

    /// Applies the settings that `InitConfiguration` and `JoinConfiguration` share: the ignored preflight errors, the
    /// folder of patches, and the timeout for the control plane.
    fn apply_node_settings(&self, document: &mut Value) {
        if let Some(ignored) = &self.ignored_preflight_errors {
            document["nodeRegistration"]["ignorePreflightErrors"] = json!(ignored);
        }
        if self.has_patches_dir {
            document["patches"] = json!({"directory": path::PATCHES_DIR});
        }
        self.copy_control_plane_timeout(document);
    }

    /// A patch for v1beta3 sets the timeout for the control plane in the `ClusterConfiguration`. v1beta4 expects it in
    /// each node's `document` instead, so it is copied there.
    fn copy_control_plane_timeout(&self, document: &mut Value) {
        if document["apiVersion"] == V1BETA4
            && let Some(timeout) = self.cluster_setting(CONTROL_PLANE_TIMEOUT)
        {
            document["timeouts"]["controlPlaneComponentHealthCheck"] = timeout.clone();
        }
    }

    fn merge_patches(&self, document: &mut Value, kind: &str) {
        for patch in self.patches_of_kind(kind) {
            merge_document(document, patch);
        }
    }
}

/// Checks that a user's patch names one of kubeadm's documents in its `kind`, and asks for no key algorithm that joinder cannot read.
fn check_patch(patch: &Value) -> Result<(), PatchError> {
    let kind = patch["kind"].as_str().ok_or(PatchError::NoKind)?;
    if !PATCHABLE_KINDS.contains(&kind) {
        return Err(PatchError::UnknownKind {
            kind: kind.to_owned(),
        });
    }

    if let Some(algorithm) = patch["encryptionAlgorithm"].as_str() {
        check_key_algorithm(algorithm)?;
    }
    Ok(())
}

/// Puts `token` into the first entry of `bootstrapTokens` that a patch has left without a token. kubeadm would
/// otherwise generate a token that no joining node knows.
fn restore_bootstrap_token(init: &mut Value, token: Value) {
    let Some(Value::Array(entries)) = init.get_mut("bootstrapTokens") else {
        return;
    };

    let entry_without_token = entries
        .iter_mut()
        .find(|entry| entry.is_object() && entry["token"].is_null());
    if let Some(entry) = entry_without_token {
        entry["token"] = token;
    }
}

/// The value of a flag in `extraArgs`, or null if the flag is not there. In v1beta3 `extraArgs` is a map; in v1beta4 it is a list of names
/// and values, of which the last one counts.
pub fn flag_value<'a>(args: &'a Value, name: &str) -> &'a Value {
    let Some(list) = args.as_array() else {
        return &args[name];
    };

    match list.iter().rfind(|arg| arg["name"] == name) {
        Some(arg) => &arg["value"],
        None => &Value::Null,
    }
}

/// Sets the controller manager's `--allocate-node-cidrs` back to false in a `ClusterConfiguration`, if the user's patches have changed or
/// removed that flag.
fn keep_node_cidr_allocation_off(cluster: &mut Value) {
    let args = &cluster["controllerManager"]["extraArgs"];
    if *flag_value(args, ALLOCATE_NODE_CIDRS) == "false" {
        return;
    }

    // `extraArgs` is a map in v1beta3 and a list in v1beta4; if it exists, its form is kept
    let is_v1beta3 = cluster["apiVersion"] == V1BETA3;
    let needs_map = args.is_object() || (args.is_null() && is_v1beta3);
    let flag = if needs_map {
        json!({ALLOCATE_NODE_CIDRS: "false"})
    } else {
        json!([{"name": ALLOCATE_NODE_CIDRS, "value": "false"}])
    };
    // `merge` keeps the other flags in either form, because it merges such lists by `name`.
    merge(cluster, &json!({"controllerManager": {"extraArgs": flag}}));
}

/// Merges a patch into one of kubeadm's documents, after converting the patch to the document's `apiVersion`. The
/// document keeps its own `kind` and `apiVersion`.
fn merge_document(document: &mut Value, patch: &Value) {
    let mut patch = patch.clone();
    remove_field(&mut patch, "kind");
    remove_field(&mut patch, "apiVersion");
    let api_version = document["apiVersion"].as_str().unwrap_or_default();
    convert(&mut patch, api_version);
    merge(document, &patch);
}

/// Applies a JSON merge patch (RFC 7386): objects are merged field by field, and any other value replaces the target.
///
/// Unlike in the RFC, two lists whose entries all have a `name`, such as `extraArgs`, are merged too: the patch's entries are appended,
/// and replace those of the same name.
pub(crate) fn merge(target: &mut Value, patch: &Value) {
    if let Value::Object(fields) = patch {
        merge_fields(target, fields);
        return;
    }

    if let Value::Array(old_entries) = target
        && let Value::Array(new_entries) = patch
        && can_merge_by_name(old_entries, new_entries)
    {
        merge_by_name(old_entries, new_entries);
        return;
    }

    *target = patch.clone();
}

/// An empty list in a patch is not merged, so that it can remove all entries.
fn can_merge_by_name(old_entries: &[Value], new_entries: &[Value]) -> bool {
    !new_entries.is_empty() && all_have_names(old_entries) && all_have_names(new_entries)
}

/// Appends `new_entries`, and removes the old entries that have the same `name` as a new one.
fn merge_by_name(entries: &mut Vec<Value>, new_entries: &[Value]) {
    for new_entry in new_entries {
        entries.retain(|old_entry| old_entry["name"] != new_entry["name"]);
    }
    entries.extend_from_slice(new_entries);
}

/// Merges the fields of a JSON merge patch (RFC 7386) into `target`, which becomes an object if it is something else. A field that is
/// `null` in the patch is removed.
fn merge_fields(target: &mut Value, fields: &Map<String, Value>) {
    if !target.is_object() {
        *target = json!({});
    }

    for (name, value) in fields {
        if value.is_null() {
            remove_field(target, name);
        } else {
            merge(&mut target[name], value);
        }
    }
}

fn all_have_names(entries: &[Value]) -> bool {
    entries.iter().all(|entry| entry["name"].is_string())
}

fn remove_field(object: &mut Value, name: &str) {
    if let Some(fields) = object.as_object_mut() {
        fields.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arg(name: &str, value: &str) -> Value {
        json!({"name": name, "value": value})
    }

    #[test]
    fn patches_are_merged_into_documents_of_the_same_kind() {
        let mut overrides = KubeadmOverrides::default();
        let text = "kind: ClusterConfiguration\nnetworking: {podSubnet: null, dnsDomain: x}\nnew: {a: {b: null, c: 1}}\n---\nkind: InitConfiguration\nskipPhases: [addon]\n";
        overrides.add_documents(text).expect("fine");
        let mut documents = [
            json!({"apiVersion": "v1", "kind": "ClusterConfiguration", "networking": {"podSubnet": "p", "serviceSubnet": "s"}}),
            json!({"kind": "KubeletConfiguration"}),
        ];

        overrides.apply(&mut documents);

        let expected = json!({
            "apiVersion": "v1",
            "kind": "ClusterConfiguration",
            "networking": {"serviceSubnet": "s", "dnsDomain": "x"},
            "new": {"a": {"c": 1}},
        });
        assert_eq!(documents[0], expected);
        assert_eq!(documents[1], json!({"kind": "KubeletConfiguration"}));
    }

    #[test]
    fn lists_of_arguments_are_merged_by_name_and_other_lists_are_replaced() {
        let mut document = json!({"args": [arg("a", "1"), arg("b", "2")], "names": ["x"]});
        let patch = json!({"args": [arg("b", "3"), arg("b", "4")], "names": ["y"]});

        merge(&mut document, &patch);

        assert_eq!(
            document,
            json!({"args": [arg("a", "1"), arg("b", "3"), arg("b", "4")], "names": ["y"]})
        );
    }

    #[test]
    fn an_unusable_patch_is_refused_with_the_reason() {
        for (text, expected) in [
            ("a: 1", "no `kind`"),
            ("kind: Pod", "Pod is not one of"),
            ("a: [", ""),
            (
                "{kind: ClusterConfiguration, encryptionAlgorithm: ML-DSA-44}",
                "cannot read ML-DSA-44 keys",
            ),
        ] {
            let error = KubeadmOverrides::from_documents(Some(text)).expect_err("wrong");
            assert!(error.to_string().contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn each_flag_changes_its_field() {
        let overrides = KubeadmOverrides {
            copy_certs: CopyCerts::Manual,
            ignored_preflight_errors: Some(vec!["Swap".into()]),
            feature_gates: vec![("A".into(), true), ("B".into(), false)],
            encryption_algorithm: Some("ECDSA-P384".into()),
            has_patches_dir: true,
            ..KubeadmOverrides::default()
        };
        let mut documents = [
            json!({"kind": "ClusterConfiguration"}),
            json!({"kind": "InitConfiguration", "certificateKey": "k", "nodeRegistration": {"name": "n", "ignorePreflightErrors": ["x"]}}),
            json!({"kind": "JoinConfiguration", "controlPlane": {"certificateKey": "k", "localAPIEndpoint": {}}}),
            json!({"kind": "JoinConfiguration"}),
        ];

        overrides.apply(&mut documents);

        let patches = json!({"directory": "/kinder/patches"});
        let node = json!({"ignorePreflightErrors": ["Swap"]});
        assert_eq!(documents[0]["featureGates"], json!({"A": true, "B": false}));
        assert_eq!(documents[0]["encryptionAlgorithm"], "ECDSA-P384");

        let init = json!({"kind": "InitConfiguration", "patches": patches,
            "nodeRegistration": {"name": "n", "ignorePreflightErrors": ["Swap"]}});
        assert_eq!(documents[1], init);

        let join = json!({"kind": "JoinConfiguration", "patches": patches,
            "controlPlane": {"localAPIEndpoint": {}}, "nodeRegistration": node});
        assert_eq!(documents[2], join);
        assert_eq!(documents[3].get("controlPlane"), None);
    }

    #[test]
    fn modes_have_the_names_of_kinders_flags() {
        for (name, mode) in DiscoveryMode::BY_NAME {
            assert_eq!(name.parse(), Ok(mode));
        }
        assert!(
            "bogus"
                .parse::<DiscoveryMode>()
                .is_err_and(|error| error.to_string().contains("file-with-token"))
        );
        assert_eq!("none".parse(), Ok(CopyCerts::None));
        assert!("yes".parse::<CopyCerts>().is_err());
    }
}
