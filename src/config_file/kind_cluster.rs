//! kind's `Cluster`: its nodes, and the settings that kind would write into kubeadm's configuration.

use std::path::{Path, absolute};

use serde_json::{Value, json};

use super::document::{Document, KUBE_PROXY_CONFIGURATION, KUBELET_CONFIGURATION, KUBELET_FLAGS};
use super::reader::{Reader, items_of, position_at, text_of};
use super::shape::Shape::{self, Any, Boolean, Fields, List, Text};
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION};
use crate::workflow::file::{Problem, YamlNode, YamlValue};
use crate::workflow::{ClusterSpec, NodeSettings, NodeVersion, Selector, SelectorTerm};

const PATCHES: &str = "kubeadmConfigPatches";
const JSON_PATCHES: &str = "kubeadmConfigPatchesJSON6902";
const OLD_API_VERSIONS: [&str; 2] = ["kubeadm.k8s.io/v1beta1", "kubeadm.k8s.io/v1beta2"];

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

pub(super) fn is_kind_cluster(document: &YamlNode) -> bool {
    let is_of_kind =
        text_of(document, "apiVersion").is_some_and(|version| version.starts_with("kind."));
    is_of_kind && text_of(document, "kind") == Some("Cluster")
}

/// Returns what the file says about the nodes, and the documents for kubeadm.
pub(super) fn read_kind_cluster(
    root: &YamlNode,
    reader: &mut Reader,
) -> (ClusterSpec, Vec<Document>) {
    let settings = reader.read(root, CLUSTER, None);
    let mut cluster = KindCluster {
        reader,
        spec: ClusterSpec {
            name: settings["name"].as_str().map(str::to_owned),
            control_planes: Some(0),
            ..ClusterSpec::default()
        },
        documents: Vec::new(),
    };

    cluster.warn_of_ignored_keys(root);
    if let Some(networking) = root.get("networking") {
        cluster.add_networking(networking);
    }
    cluster.add_feature_gates(&settings["featureGates"], root);
    if let Some(apis) = join_pairs(&settings["runtimeConfig"]) {
        cluster.add_flag("/apiServer/extraArgs", "runtime-config", &apis, root);
    }
    cluster.add_patches(root, None);
    for node in items_of(root, "nodes") {
        cluster.add_node(node);
    }

    // kind's default
    if items_of(root, "nodes").is_empty() {
        cluster.spec.control_planes = Some(1);
    } else if cluster.spec.control_planes == Some(0) && cluster.reader.errors.is_empty() {
        let problem = Problem::at(
            position_at(root, "/nodes"),
            "the cluster has no control plane",
        );
        cluster
            .reader
            .errors
            .push(problem.with_help("add `- role: control-plane`"));
    }
    (cluster.spec, cluster.documents)
}

struct KindCluster<'a> {
    reader: &'a mut Reader,
    spec: ClusterSpec,
    documents: Vec<Document>,
}

impl KindCluster<'_> {
    fn warn_of_ignored_keys(&mut self, map: &YamlNode) {
        for entry in map.entries() {
            let is_switched_off = entry
                .node
                .as_scalar()
                .is_some_and(|value| value.text == "false");
            if let Some((key, reason)) = IGNORED_KEYS.iter().find(|(key, _)| *key == entry.key)
                && !is_switched_off
            {
                self.reader
                    .warn(entry.key_position, format!("`{key}` is ignored: {reason}"));
            }
        }
    }

    fn add_networking(&mut self, networking: &YamlNode) {
        self.warn_of_ignored_keys(networking);

        if let Some(family) = text_of(networking, "ipFamily") {
            self.spec.ip_family = serde_json::from_value(family.into()).ok();
            if self.spec.ip_family.is_none() {
                let position = position_at(networking, "/ipFamily");
                self.reader
                    .errors
                    .push(Problem::at(position, "this must be ipv4, ipv6 or dual"));
            }
        }

        for key in ["podSubnet", "serviceSubnet"] {
            if let (Some(subnet), Some(source)) = (text_of(networking, key), networking.get(key)) {
                self.add_setting(
                    CLUSTER_CONFIGURATION,
                    &format!("/networking/{key}"),
                    subnet.into(),
                    source,
                );
            }
        }

        match text_of(networking, "kubeProxyMode") {
            Some("none") => self.add_setting(
                INIT_CONFIGURATION,
                "/skipPhases",
                json!(["addon/kube-proxy"]),
                networking,
            ),
            Some(mode) => {
                self.add_setting(KUBE_PROXY_CONFIGURATION, "/mode", mode.into(), networking);
            }
            None => {}
        }
    }

    /// kind gives them to all components.
    fn add_feature_gates(&mut self, gates: &Value, source: &YamlNode) {
        let Some(list) = join_pairs(gates) else {
            return;
        };

        for component in ["apiServer", "controllerManager", "scheduler"] {
            self.add_flag(
                &format!("/{component}/extraArgs"),
                "feature-gates",
                &list,
                source,
            );
        }
        for kind in [KUBELET_CONFIGURATION, KUBE_PROXY_CONFIGURATION] {
            self.add_setting(kind, "/featureGates", gates.clone(), source);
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

    fn add_node(&mut self, node: &YamlNode) {
        let Some(term) = self.count_node(node) else {
            return;
        };
        self.warn_of_ignored_keys(node);
        self.add_image(node, &term);
        self.add_labels(node, &term);
        self.add_patches(node, Some(&term));

        let mounts: Vec<String> = items_of(node, "extraMounts")
            .iter()
            .filter_map(|mount| self.read_mount(mount))
            .collect();
        if !mounts.is_empty() {
            self.spec.nodes.push(NodeSettings {
                mounts,
                ..NodeSettings::for_nodes(Selector(vec![term]))
            });
        }
    }

    /// Adds the node to those of its role, and returns the selector for it.
    fn count_node(&mut self, node: &YamlNode) -> Option<SelectorTerm> {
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
                self.reader.errors.push(Problem::at(
                    position,
                    "this must be control-plane or worker",
                ));
                None
            }
        }
    }

    /// Takes over a node's `image`. The image of the first control plane becomes that of the whole cluster. A node with
    /// a different image only gets kubeadm and the kubelet in the version that the image's tag names.
    fn add_image(&mut self, node: &YamlNode, term: &SelectorTerm) {
        let Some(image) = text_of(node, "image") else {
            return;
        };
        if *term == SelectorTerm::ControlPlane(1) {
            self.spec.image = Some(image.to_owned());
        }
        if self.spec.image.as_deref() == Some(image) {
            return;
        }

        let without_digest = image.split('@').next().unwrap_or(image);
        match without_digest.rsplit_once(":v") {
            Some((_, version)) if semver::Version::parse(version).is_ok() => self.spec.versions.push(NodeVersion {
                nodes: Selector(vec![term.clone()]),
                kubernetes: format!("v{version}"),
            }),
            _ => self.reader.warn(
                position_at(node, "/image"),
                "this image is ignored: its tag is no version, and nodes differ only in their versions",
            ),
        }
    }

    fn add_labels(&mut self, node: &YamlNode, term: &SelectorTerm) {
        let Some(source) = node.get("labels") else {
            return;
        };
        let Some(labels) = join_pairs(&self.reader.read(source, Any, None)) else {
            return;
        };

        let flags = json!([{"name": "node-labels", "value": labels}]);
        let document =
            Document::with_setting(own_document_kind(term), KUBELET_FLAGS, flags, source);
        self.add_document(document, Some(term));
    }

    /// Converts an item of `extraMounts` to `FROM:TO[:ro]`. A mount whose `hostPath` does not exist is left out with a
    /// warning, because the engine would create the missing folder, as root.
    fn read_mount(&mut self, mount: &YamlNode) -> Option<String> {
        self.warn_of_ignored_keys(mount);
        let (Some(from), Some(to)) = (text_of(mount, "hostPath"), text_of(mount, "containerPath"))
        else {
            self.reader.errors.push(Problem::at(
                mount.position,
                "a mount needs `hostPath` and `containerPath`",
            ));
            return None;
        };
        if !Path::new(from).exists() {
            self.reader.warn(
                position_at(mount, "/hostPath"),
                format!("this mount is ignored: there is no {from}"),
            );
            return None;
        }

        let is_read_only = self.reader.read(mount, Any, None)["readOnly"] == true;
        let mode = if is_read_only { ":ro" } else { "" };
        Some(format!("{}:{to}{mode}", absolute(from).ok()?.display()))
    }

    /// Adds the patches of the cluster, or those of one `node`.
    fn add_patches(&mut self, owner: &YamlNode, node: Option<&SelectorTerm>) {
        for text in items_of(owner, PATCHES)
            .iter()
            .filter(|item| item.as_scalar().is_some())
        {
            for mut source in self.reader.parse_embedded(text) {
                // Patches for old versions of kind have `metadata` to name their document. kubeadm has no such key.
                if let YamlValue::Map(entries) = &mut source.value {
                    entries.retain(|entry| entry.key != "metadata");
                }
                if text_of(&source, "apiVersion")
                    .is_some_and(|version| OLD_API_VERSIONS.contains(&version))
                {
                    let message = "this patch is ignored, as with kind: no current kubeadm has this version; remove the line to apply it";
                    self.reader
                        .warn(position_at(&source, "/apiVersion"), message);
                } else if let Some(document) = Document::read(&source, self.reader) {
                    self.add_document(document, node);
                }
            }
        }

        for patch in items_of(owner, JSON_PATCHES) {
            self.add_json_patch(patch, node);
        }
    }

    /// Follows the operations of a JSON patch (RFC 6902) that set a key, or append to a list.
    fn add_json_patch(&mut self, patch: &YamlNode, node: Option<&SelectorTerm>) {
        let kind = text_of(patch, "kind").and_then(Document::find_kubeadms_kind);
        let (Some(kind), Some(text)) = (kind, patch.get("patch")) else {
            return self.reader.warn(
                patch.position,
                "this patch is ignored: it is for no document of kubeadm",
            );
        };

        for list in self.reader.parse_embedded(text) {
            let operations = self.reader.read(&list, List(&Any), None);
            for operation in operations.as_array().into_iter().flatten() {
                match as_merge_patch(operation) {
                    Some((pointer, value)) => {
                        self.add_document(Document::with_setting(kind, pointer, value, text), node);
                    }
                    None => self.reader.warn(
                        text.position,
                        format!("the operation on {} is ignored: joinder only sets keys and appends to lists", operation["path"]),
                    ),
                }
            }
        }
    }

    /// Adds a patch of the whole cluster, or of one `node`. A node's patch is ignored with a warning if kubeadm does
    /// not read that kind of document there.
    ///
    /// kind gives each node all documents. kubeadm reads only the `JoinConfiguration` on a node that joins, and all the
    /// others on the first control plane.
    fn add_document(&mut self, mut document: Document, node: Option<&SelectorTerm>) {
        let is_for_one_node = matches!(document.kind, INIT_CONFIGURATION | JOIN_CONFIGURATION);
        match node {
            None => {}
            Some(term) if document.kind == own_document_kind(term) => {
                document.nodes = Some(term.clone());
            }
            Some(SelectorTerm::ControlPlane(1)) if !is_for_one_node => {}
            Some(term) => {
                let message = format!(
                    "this patch is ignored, as with kind: kubeadm reads no {} on {term}",
                    document.kind
                );
                return self.reader.warn(document.position("/kind"), message);
            }
        }
        self.documents.push(document);
    }
}

fn own_document_kind(node: &SelectorTerm) -> &'static str {
    if *node == SelectorTerm::ControlPlane(1) {
        INIT_CONFIGURATION
    } else {
        JOIN_CONFIGURATION
    }
}

/// The JSON pointer and the value with which a merge patch does the same as this operation; `None` if there is no such patch.
fn as_merge_patch(operation: &Value) -> Option<(&str, Value)> {
    let pointer = operation["path"].as_str()?;
    let sets_value = operation["op"] == "add" || operation["op"] == "replace";
    let has_index_or_escape =
        pointer.contains('~') || pointer.split('/').any(|key| key.parse::<usize>().is_ok());
    if !sets_value || has_index_or_escape || !pointer.starts_with('/') {
        return None;
    }

    match pointer.strip_suffix("/-") {
        Some(list) => Some((list, json!([operation["value"]]))),
        None => Some((pointer, operation["value"].clone())),
    }
}

/// A map as the value of a flag: `A=true,B=false`. `None` if it is empty.
fn join_pairs(map: &Value) -> Option<String> {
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
