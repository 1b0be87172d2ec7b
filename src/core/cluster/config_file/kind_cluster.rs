//! kind's `Cluster`: its nodes, and the settings that kind would write into kubeadm's configuration.

use std::path::{Path, absolute};

use json_patch::Patch;
use serde_json::{Value, json};

use super::document::{Document, KUBE_PROXY_CONFIGURATION, KUBELET_CONFIGURATION, KUBELET_FLAGS};
use super::kind_json_patch::{apply_json_patch, removes_value};
use super::shape::Shape::{self, Any, Boolean, Fields, List, Text};
use super::yaml_to_json::{MissingMount, Reader, items_of, position_at, scalar_to_json, text_of};
use crate::kubeadm::flags_of_one_node::API_SERVER_FLAGS;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION};
use joinder_model::workflow::file::{YamlNode, YamlValue};
use joinder_model::workflow::{
    ClusterSpec, IpFamily, NodeSettings, NodeVersion, Selector, SelectorTerm,
};
use joinder_system::file::resolve_parent_components;

const PATCHES: &str = "kubeadmConfigPatches";
const JSON_PATCHES: &str = "kubeadmConfigPatchesJSON6902";
const OLD_API_VERSIONS: [&str; 2] = ["kubeadm.k8s.io/v1beta1", "kubeadm.k8s.io/v1beta2"];

/// Narrower than kubeadm's default, so pod subnets such as 10.100.0.0/16 do not overlap with it.
const DEFAULT_SERVICE_SUBNET: &str = "10.96.0.0/16";

/// The node that runs `kubeadm init`.
const FIRST_CONTROL_PLANE: SelectorTerm = SelectorTerm::ControlPlane(1);

/// In place of the selector of a node.
const WHOLE_CLUSTER: Option<&SelectorTerm> = None;

const MOUNT: Shape = Fields(&[
    ("containerPath", Text),
    ("hostPath", Text),
    ("readOnly", Boolean),
    ("selinuxRelabel", Any),
    ("propagation", Any),
]);

const NODE: Shape = Fields(&[
    ("role", Text),
    ("image", Text),
    ("labels", Shape::Map(&Any)),
    ("extraMounts", List(&MOUNT)),
    ("extraPortMappings", Any),
    (PATCHES, List(&Text)),
    (JSON_PATCHES, List(&Any)),
]);

const NETWORKING: Shape = Fields(&[
    ("ipFamily", Text),
    ("podSubnet", Text),
    ("serviceSubnet", Text),
    ("kubeProxyMode", Text),
    ("apiServerAddress", Any),
    ("apiServerPort", Any),
    ("disableDefaultCNI", Any),
    ("dnsSearch", Any),
]);

const CLUSTER: Shape = Fields(&[
    ("kind", Text),
    ("apiVersion", Text),
    ("name", Text),
    ("nodes", List(&NODE)),
    ("networking", NETWORKING),
    ("featureGates", Shape::Map(&Boolean)),
    ("runtimeConfig", Shape::Map(&Any)),
    (PATCHES, List(&Text)),
    (JSON_PATCHES, List(&Any)),
    ("containerdConfigPatches", Any),
    ("containerdConfigPatchesJSON6902", Any),
]);

/// The keys, at any level, that joinder does not follow, each with the reason.
const IGNORED_KEYS: [(&str, &str); 9] = [
    (
        "extraPortMappings",
        "only the API server's port is published",
    ),
    (
        "apiServerAddress",
        "the API server is published on 127.0.0.1",
    ),
    (
        "apiServerPort",
        "the API server is published on a free port",
    ),
    ("disableDefaultCNI", "pods always get joinder's network"),
    ("dnsSearch", "nodes have the engine's search domains"),
    (
        "containerdConfigPatches",
        "nodes keep the containerd configuration of their image",
    ),
    (
        "containerdConfigPatchesJSON6902",
        "nodes keep the containerd configuration of their image",
    ),
    ("selinuxRelabel", "mounts keep their labels"),
    ("propagation", "mounts are private"),
];

pub(super) fn has_api_version_of_kind(document: &YamlNode) -> bool {
    text_of(document, "apiVersion").is_some_and(|version| version.starts_with("kind."))
}

pub(super) fn is_kind_cluster(document: &YamlNode) -> bool {
    has_api_version_of_kind(document) && text_of(document, "kind") == Some("Cluster")
}

/// Reads the `Cluster` file of the tool kind. Returns what it says about the nodes, and the documents for kubeadm.
pub(super) fn read_kind_cluster(
    root: &YamlNode,
    reader: &mut Reader,
) -> (ClusterSpec, Vec<Document>) {
    // `settings` has the checked values as JSON. Only `root` has their positions, for messages.
    let settings = reader.read_unversioned(root, CLUSTER);
    let mut cluster = KindCluster {
        reader,
        spec: ClusterSpec {
            // kind allows dots, but a node's host name must be a single label here.
            name: settings["name"].as_str().map(|name| name.replace('.', "-")),
            // `add_nodes` counts them.
            control_planes: Some(0),
            ..ClusterSpec::default()
        },
        documents: Vec::new(),
        unused_version: find_unused_version(root),
    };

    cluster.warn_of_ignored_keys(root);
    if let Some(networking) = root.get("networking") {
        cluster.add_networking(networking);
    }
    cluster.add_feature_gates(&settings["featureGates"], root);
    if let Some(apis) = as_flag_value(&settings["runtimeConfig"]) {
        cluster.add_flag(API_SERVER_FLAGS, "runtime-config", &apis, root);
    }
    cluster.add_patches(root, WHOLE_CLUSTER);
    cluster.add_nodes(root);

    (cluster.spec, cluster.documents)
}

/// A file for several versions of Kubernetes has each patch twice. kind writes v1beta4 from 1.36 on, and v1beta3 before.
fn find_unused_version(root: &YamlNode) -> Option<&'static str> {
    const FIRST_MINOR_WITH_V1BETA4: u64 = 36;
    let texts = root.texts();
    let has_both = ["v1beta3", "v1beta4"].iter().all(|version| {
        texts.iter().any(|text| {
            text.trim() == *version || text.contains(&format!("kubeadm.k8s.io/{version}"))
        })
    });

    let image = items_of(root, "nodes")
        .iter()
        .find_map(|node| text_of(node, "image"));
    let minor = image
        .and_then(version_of_image)
        .and_then(|version| version.split('.').nth(1)?.parse::<u64>().ok());
    let is_old = minor.is_some_and(|minor| minor < FIRST_MINOR_WITH_V1BETA4);
    has_both.then_some(if is_old { "v1beta4" } else { "v1beta3" })
}

struct KindCluster<'a> {
    reader: &'a mut Reader,
    spec: ClusterSpec,
    documents: Vec<Document>,
    /// The version of kubeadm's API whose patches kind would not apply.
    unused_version: Option<&'static str>,
}

impl KindCluster<'_> {
    fn warn_of_ignored_keys(&mut self, map: &YamlNode) {
        for entry in map.entries() {
            let Some((key, reason)) = IGNORED_KEYS.iter().find(|(key, _)| *key == entry.key) else {
                continue;
            };

            let value = entry.node.as_scalar().map(scalar_to_json);
            let is_switched_off = matches!(value, Some(Value::Bool(false) | Value::Null));
            if !is_switched_off {
                let message = format!("`{key}` is ignored: {reason}");
                self.reader.leave_out(*key, entry.key_position, message);
            }
        }
    }

    fn add_networking(&mut self, networking: &YamlNode) {
        self.warn_of_ignored_keys(networking);
        self.add_ip_family(networking);
        self.add_subnet(networking, "podSubnet");
        let has_only_ipv4_pods =
            text_of(networking, "podSubnet").is_some_and(|subnet| !subnet.contains(':'));
        if has_only_ipv4_pods && text_of(networking, "serviceSubnet").is_none() {
            self.add_setting(
                CLUSTER_CONFIGURATION,
                "/networking/serviceSubnet",
                DEFAULT_SERVICE_SUBNET.into(),
                networking,
            );
        }
        self.add_subnet(networking, "serviceSubnet");
        self.add_kube_proxy_mode(networking);
    }

    fn add_ip_family(&mut self, networking: &YamlNode) {
        let Some(family) = text_of(networking, "ipFamily") else {
            return;
        };

        if let Ok(family) = serde_json::from_value::<IpFamily>(family.into()) {
            self.spec.ip_family = Some(family);
        } else {
            let position = position_at(networking, "/ipFamily");
            self.reader
                .error(position, "this must be ipv4, ipv6 or dual");
        }
    }

    fn add_subnet(&mut self, networking: &YamlNode, key: &str) {
        if let Some(source) = networking.get(key)
            && let Some(subnet) = text_of(networking, key)
        {
            let pointer = format!("/networking/{key}");
            self.add_setting(CLUSTER_CONFIGURATION, &pointer, subnet.into(), source);
        }
    }

    fn add_kube_proxy_mode(&mut self, networking: &YamlNode) {
        let Some(mode) = text_of(networking, "kubeProxyMode") else {
            return;
        };

        if mode == "none" {
            let phases = json!(["addon/kube-proxy"]);
            self.add_setting(INIT_CONFIGURATION, "/skipPhases", phases, networking);
        } else {
            self.add_setting(KUBE_PROXY_CONFIGURATION, "/mode", mode.into(), networking);
        }
    }

    /// Gives the feature gates to all components, as the tool kind does.
    fn add_feature_gates(&mut self, gates: &Value, source: &YamlNode) {
        let Some(flag_value) = as_flag_value(gates) else {
            return;
        };

        for component in ["apiServer", "controllerManager", "scheduler"] {
            self.add_flag(
                &format!("/{component}/extraArgs"),
                "feature-gates",
                &flag_value,
                source,
            );
        }
        for document_kind in [KUBELET_CONFIGURATION, KUBE_PROXY_CONFIGURATION] {
            self.add_setting(document_kind, "/featureGates", gates.clone(), source);
        }
    }

    fn add_flag(&mut self, pointer: &str, name: &str, value: &str, source: &YamlNode) {
        self.add_setting(
            CLUSTER_CONFIGURATION,
            pointer,
            json!([{"name": name, "value": value}]),
            source,
        );
    }

    fn add_setting(&mut self, kind: &'static str, pointer: &str, value: Value, source: &YamlNode) {
        self.documents
            .push(Document::with_setting(kind, pointer, value, source));
    }

    fn add_nodes(&mut self, root: &YamlNode) {
        let nodes = items_of(root, "nodes");
        if nodes.is_empty() {
            // This is kind's default.
            self.spec.control_planes = Some(1);
            return;
        }

        self.reader
            .check_node_count(nodes.len(), position_at(root, "/nodes"));
        let first_control_plane = nodes
            .iter()
            .find(|node| matches!(text_of(node, "role"), None | Some("control-plane")));
        self.spec.image = first_control_plane
            .and_then(|node| text_of(node, "image"))
            .map(str::to_owned);
        for node in nodes {
            self.add_node(node);
        }

        // After an error, such as a misspelled role, the count may be wrong.
        if self.spec.control_planes == Some(0) && self.reader.errors.is_empty() {
            self.reader.error_with_help(
                position_at(root, "/nodes"),
                "the cluster has no control plane",
                "add `- role: control-plane`",
            );
        }
    }

    fn add_node(&mut self, node: &YamlNode) {
        let Some(selector) = self.assign_selector(node) else {
            return;
        };
        self.warn_of_ignored_keys(node);
        self.add_image(node, &selector);
        self.add_labels(node, &selector);
        self.add_patches(node, Some(&selector));
        self.add_mounts(node, selector);
    }

    fn add_mounts(&mut self, node: &YamlNode, selector: SelectorTerm) {
        let mounts: Vec<String> = items_of(node, "extraMounts")
            .iter()
            .filter_map(|mount| self.read_mount(mount, &selector))
            .collect();
        if !mounts.is_empty() {
            self.spec.nodes.push(NodeSettings {
                mounts,
                ..NodeSettings::for_nodes(Selector(vec![selector]))
            });
        }
    }

    /// Adds the node to those of its role, and returns the selector for it.
    fn assign_selector(&mut self, node: &YamlNode) -> Option<SelectorTerm> {
        match text_of(node, "role") {
            None | Some("control-plane") => {
                let number = self.spec.control_planes.unwrap_or(0).saturating_add(1);
                self.spec.control_planes = Some(number);
                Some(SelectorTerm::ControlPlane(number))
            }
            Some("worker") => {
                self.spec.workers = self.spec.workers.saturating_add(1);
                Some(SelectorTerm::Worker(self.spec.workers))
            }
            Some(_) => {
                let position = position_at(node, "/role");
                self.reader
                    .error(position, "this must be control-plane or worker");
                None
            }
        }
    }

    /// Takes over a node's `image`. A test cluster has only one image, which is that of the first control plane. A node
    /// with another image only gets the version of Kubernetes that the image's tag names.
    fn add_image(&mut self, node: &YamlNode, selector: &SelectorTerm) {
        let Some(image) = text_of(node, "image") else {
            return;
        };
        if self.spec.image.as_deref() == Some(image) {
            return;
        }

        match version_of_image(image) {
            Some(kubernetes) => self.spec.versions.push(NodeVersion {
                nodes: Selector(vec![selector.clone()]),
                kubernetes,
            }),
            None => self.reader.report_unsupported(
                position_at(node, "/image"),
                "test nodes differ only in their versions of Kubernetes, and the tag of this image is not a version",
                "give all nodes the same image",
            ),
        }
    }

    /// Turns the `labels` in a node's entry into the flag `--node-labels` of that node's kubelet.
    fn add_labels(&mut self, node: &YamlNode, selector: &SelectorTerm) {
        let Some(source) = node.get("labels") else {
            return;
        };
        let label_map = self.reader.read_unchecked(source);
        let Some(labels) = as_flag_value(&label_map) else {
            return;
        };

        let flags = json!([{"name": "node-labels", "value": labels}]);
        let document = Document::with_setting(
            init_or_join_configuration(selector),
            KUBELET_FLAGS,
            flags,
            source,
        );
        self.add_document(document, Some(selector));
    }

    /// Converts an item of `extraMounts` to `FROM:TO[:ro]`. A mount whose `hostPath` does not exist is left out with a
    /// warning, because the engine would create the missing folder, as root.
    fn read_mount(&mut self, mount: &YamlNode, node: &SelectorTerm) -> Option<String> {
        self.warn_of_ignored_keys(mount);
        let host_path = text_of(mount, "hostPath");
        let container_path = text_of(mount, "containerPath");
        let Some((from, to)) = host_path.zip(container_path) else {
            self.reader.error(
                mount.position,
                "a mount needs `hostPath` and `containerPath`",
            );
            return None;
        };
        if !Path::new(from).exists() {
            self.reader.warn(
                position_at(mount, "/hostPath"),
                format!("this mount is ignored: there is no {from}"),
            );
            self.reader.omissions.missing_mounts.push(MissingMount {
                node: node.clone(),
                host_path: from.to_owned(),
                container_path: to.to_owned(),
            });
            return None;
        }

        let settings = self.reader.read_unchecked(mount);
        let is_read_only = settings["readOnly"] == true;
        let mode = if is_read_only { ":ro" } else { "" };
        let from = absolute(from).ok()?;
        let to = resolve_parent_components(Path::new(to));
        Some(format!("{}:{}{mode}", from.display(), to.display()))
    }

    /// Adds the patches in `owner`, which is the whole cluster or the entry of the node with this `selector`.
    fn add_patches(&mut self, owner: &YamlNode, selector: Option<&SelectorTerm>) {
        // The check of the file's shape has already reported each item that is no text.
        let texts = items_of(owner, PATCHES)
            .iter()
            .filter(|item| item.as_scalar().is_some());
        for text in texts {
            for patch in self.reader.parse_embedded(text) {
                self.add_merge_patch(patch, selector);
            }
        }

        for patch in items_of(owner, JSON_PATCHES) {
            self.add_json_patch(patch, selector);
        }
    }

    /// Warns if it does.
    fn skips_version_of(&mut self, patch: &YamlNode, key: &str) -> bool {
        let versions = text_of(patch, key).zip(self.unused_version);
        let is_skipped = versions.is_some_and(|(version, unused)| version.ends_with(unused));
        if is_skipped {
            let message = "this patch is ignored, as with kind: v1beta3 applies if the file names a node `image` before 1.36, and otherwise v1beta4";
            self.reader.warn(patch.position, message);
        }
        is_skipped
    }

    /// Adds an item of `kubeadmConfigPatches` for the node with this `selector`, or for the whole cluster if that is
    /// `None`.
    fn add_merge_patch(&mut self, mut patch: YamlNode, selector: Option<&SelectorTerm>) {
        // Patches for old versions of the tool kind have `metadata` to name their document. kubeadm has no such key.
        if let YamlValue::Map(entries) = &mut patch.value {
            entries.retain(|entry| entry.key != "metadata");
        }

        if let Some(version) = text_of(&patch, "apiVersion")
            && OLD_API_VERSIONS.contains(&version)
        {
            let message = "this patch is ignored, as with kind: no current kubeadm has this version; remove the line to apply it";
            self.reader
                .warn(position_at(&patch, "/apiVersion"), message);
            return;
        }

        if self.skips_version_of(&patch, "apiVersion") {
            return;
        }

        if let Some(document) = Document::read(&patch, self.reader) {
            self.add_document(document, selector);
        }
    }

    /// Adds an item of `kubeadmConfigPatchesJSON6902`, such as `{kind: ClusterConfiguration, patch: OPERATIONS}`, for
    /// the node with this `selector`, or for the whole cluster if that is `None`.
    fn add_json_patch(&mut self, patch: &YamlNode, selector: Option<&SelectorTerm>) {
        let kind = text_of(patch, "kind").and_then(Document::find_known_kind);
        let Some((kind, text)) = kind.zip(patch.get("patch")) else {
            let message = "this patch is ignored: it is for no document of kubeadm";
            self.reader.warn(patch.position, message);
            return;
        };
        let [group, version] =
            ["group", "version"].map(|key| text_of(patch, key).unwrap_or_default());
        if OLD_API_VERSIONS.contains(&format!("{group}/{version}").as_str()) {
            let message =
                "this patch is ignored, as with kind: no current kubeadm has this version";
            self.reader.warn(position_at(patch, "/version"), message);
            return;
        }

        if self.skips_version_of(patch, "version") {
            return;
        }

        for list in self.reader.parse_embedded(text) {
            match serde_json::from_value::<Patch>(self.reader.read_unchecked(&list)) {
                Ok(operations) => self.apply_operations(kind, &operations, text, selector),
                Err(error) => self.reader.error_with_help(
                    list.position,
                    format!("this is not a JSON patch: {error}"),
                    "write a list as in `- {op: add, path: /apiServer/certSANs/-, value: NAME}`",
                ),
            }
        }
    }

    /// Replaces the earlier documents of this kind for the same nodes with one that has the result of a JSON patch.
    fn apply_operations(
        &mut self,
        kind: &'static str,
        operations: &Patch,
        source: &YamlNode,
        selector: Option<&SelectorTerm>,
    ) {
        let earlier = self
            .documents
            .iter()
            .filter(|document| document.kind == kind && applies_to(document, selector));
        let patched = match apply_json_patch(kind, earlier, operations) {
            Ok(value) => Document::for_whole_cluster(kind, value, source),
            Err(error) => {
                self.reader.report_unsupported(
                    source.position,
                    format!("joinder cannot apply this patch, and kind may refuse it too: {error}"),
                    "correct it, or write the setting as an item of `kubeadmConfigPatches`",
                );
                return;
            }
        };

        // Only the first node reads any document other than a `JoinConfiguration`.
        let is_only_reader = selector == Some(&FIRST_CONTROL_PLANE) && kind != JOIN_CONFIGURATION;
        self.documents.retain(|document| {
            let is_for_same_nodes = is_only_reader || document.node_selector.as_ref() == selector;
            document.kind != kind || !is_for_same_nodes
        });

        let has_inherited_settings = self
            .documents
            .iter()
            .any(|document| document.kind == kind && document.node_selector.is_none());
        if has_inherited_settings && operations.iter().any(removes_value) {
            self.reader.report_unsupported(
                source.position,
                "in a test cluster, a node's patch cannot remove what a patch for all nodes has set",
                "move that setting into the patches of the nodes that need it",
            );
        }
        self.add_document(
            patched,
            if is_only_reader {
                WHOLE_CLUSTER
            } else {
                selector
            },
        );
    }

    /// Adds a patch for the node with this `selector`, or for the whole cluster if that is `None`. A node's patch is
    /// ignored with a warning if kubeadm does not read such a document on that node.
    fn add_document(&mut self, mut document: Document, selector: Option<&SelectorTerm>) {
        let Some(selector) = selector else {
            self.documents.push(document);
            return;
        };

        if document.kind == init_or_join_configuration(selector) {
            document.node_selector = Some(selector.clone());
            self.documents.push(document);
        } else if document.is_cluster_wide() && *selector == FIRST_CONTROL_PLANE {
            // `kubeadm init` reads the document on this node, and applies it to the whole cluster.
            self.documents.push(document);
        } else {
            let message = format!(
                "this patch is ignored, as with kind: kubeadm reads no {} on {selector}",
                document.kind
            );
            self.reader.warn(document.position("/kind"), message);
        }
    }
}

/// Whether a patch is for the whole cluster, or for the node with this `selector`.
fn applies_to(patch: &Document, selector: Option<&SelectorTerm>) -> bool {
    patch.node_selector.is_none() || patch.node_selector.as_ref() == selector
}

fn init_or_join_configuration(node: &SelectorTerm) -> &'static str {
    if *node == FIRST_CONTROL_PLANE {
        INIT_CONFIGURATION
    } else {
        JOIN_CONFIGURATION
    }
}

/// Returns `v1.36.3` for `kindest/node:v1.36.3@sha256:…`, or `None` if the tag is no version.
pub(super) fn version_of_image(image: &str) -> Option<String> {
    let without_digest = image.split('@').next().unwrap_or(image);
    let (_name, version) = without_digest.rsplit_once(":v")?;

    let is_valid = semver::Version::parse(version).is_ok();
    is_valid.then(|| format!("v{version}"))
}

/// Writes a map as the value of a flag: `A=true,B=false`. Returns `None` if it is empty.
fn as_flag_value(map: &Value) -> Option<String> {
    let pairs: Vec<String> = map
        .as_object()?
        .iter()
        .map(|(key, value)| match value.as_str() {
            Some(text) => format!("{key}={text}"),
            None => format!("{key}={value}"),
        })
        .collect();
    (!pairs.is_empty()).then(|| pairs.join(","))
}
