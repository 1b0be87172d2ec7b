//! Cluster API's `KubeadmControlPlane`, and the network of its `Cluster`, as kubeadm's documents.

use std::net::IpAddr;

use serde_json::json;

use super::document::{
    Document, ENDPOINT, JOIN_ADDRESS_POINTER, KUBERNETES_VERSION, NODE_NAME_POINTER,
};
use super::hidden_mistakes::is_dns_name;
use super::kubeadm_shapes;
use super::shape::Shape;
use super::value_rule::is_placeholder;
use super::yaml_to_json::{
    Reader, has_template, items_of, node_at, objects_in, position_at, text_of,
};
use crate::kubeadm::api_versions::{remove_value, set_value};
use crate::kubeadm::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, merge,
};
use crate::url_host;
use joinder_model::workflow::file::{MapEntry, YamlNode, YamlValue};
use joinder_model::workflow::{ClusterSpec, SelectorTerm, closest_name};

/// The keys of `kubeadmConfigSpec` that hold kubeadm's documents.
const SECTIONS: [(&str, &str, Shape); 3] = [
    (
        "clusterConfiguration",
        CLUSTER_CONFIGURATION,
        kubeadm_shapes::CLUSTER,
    ),
    (
        "initConfiguration",
        INIT_CONFIGURATION,
        kubeadm_shapes::INIT,
    ),
    (
        "joinConfiguration",
        JOIN_CONFIGURATION,
        kubeadm_shapes::JOIN,
    ),
];

/// The other keys of `kubeadmConfigSpec`.
const MACHINE_KEYS: [&str; 12] = [
    "bootCommands",
    "diskSetup",
    "files",
    "format",
    "ignition",
    "mounts",
    "ntp",
    "postKubeadmCommands",
    "preKubeadmCommands",
    "useExperimentalRetryJoin",
    "users",
    "verbosity",
];

pub(super) fn has_control_plane(roots: &[YamlNode]) -> bool {
    !control_plane_specs(roots).is_empty()
}

/// Returns the number of control planes, and the documents for kubeadm.
pub(super) fn read_cluster_api(
    roots: &[YamlNode],
    reader: &mut Reader,
) -> (ClusterSpec, Vec<Document>) {
    let specs = control_plane_specs(roots);
    let Some((spec, other_specs)) = specs.split_first() else {
        return (ClusterSpec::default(), Vec::new());
    };
    for other in other_specs {
        reader.leave_out(
            "further control planes",
            other.position,
            "this is ignored: only the first control plane in a file is used",
        );
    }
    for template in objects_of_kind(roots, "KubeadmConfigTemplate") {
        reader.leave_out(
            "KubeadmConfigTemplate",
            position_at(template, "/kind"),
            "the configuration of workers is ignored",
        );
    }

    warn_of_class_patches(roots, reader);
    // With a ClusterClass, the Cluster has the version and the number of nodes.
    let topology = objects_of_kind(roots, "Cluster")
        .find_map(|cluster| node_at(cluster, &["spec", "topology"]));
    let sized_part = topology.and_then(|topology| topology.get("controlPlane"));

    let mut documents = Vec::new();
    if let Some(cluster) = objects_of_kind(roots, "Cluster").find_map(|cluster| cluster.get("spec"))
    {
        documents.extend(read_network(cluster, reader));
    }
    if let Some(config) = spec.get("kubeadmConfigSpec") {
        documents.extend(read_sections(config, reader));
    }
    if let Some(source) = spec.get("version").or_else(|| topology?.get("version"))
        && let Some(version) = filled_text(source, reader)
    {
        documents.push(cluster_setting(KUBERNETES_VERSION, version, source));
    }

    warn_of_shared_identity(&documents, reader);

    let cluster = ClusterSpec {
        control_planes: read_replicas(spec, reader).or_else(|| read_replicas(sized_part?, reader)),
        ..ClusterSpec::default()
    };
    (cluster, documents)
}

fn warn_of_class_patches(roots: &[YamlNode], reader: &mut Reader) {
    for spec in objects_of_kind(roots, "ClusterClass").filter_map(|class| class.get("spec")) {
        let names: Vec<&str> = items_of(spec, "patches")
            .iter()
            .filter_map(|patch| text_of(patch, "name"))
            .collect();
        if !names.is_empty() {
            let message = format!(
                "these patches are ignored: {}; to test them, use the output of `kubectl get kubeadmcontrolplane -o yaml`",
                names.join(", ")
            );
            reader.leave_out(
                "the patches of the ClusterClass",
                position_at(spec, "/patches"),
                message,
            );
        }
    }
}

fn warn_of_shared_identity(documents: &[Document], reader: &mut Reader) {
    for join in documents
        .iter()
        .filter(|document| document.kind == JOIN_CONFIGURATION)
    {
        if let Some(name) = join.text(NODE_NAME_POINTER)
            // A command may fill in any other text.
&& is_dns_name(name) && !is_placeholder(name)
        {
            let message = format!(
                "all joining nodes have the name {name}, so kubeadm refuses the second one; use a template of cloud-init, or remove it"
            );
            reader.warn_of_refusal(join.position(NODE_NAME_POINTER), message);
        }

        let address = join
            .text(JOIN_ADDRESS_POINTER)
            .and_then(|text| text.parse::<IpAddr>().ok());
        if let Some(address) = address.filter(|address| !address.is_unspecified()) {
            let message = format!(
                "all joining nodes advertise {address}, so etcd refuses the second one; use a template of cloud-init, or remove it"
            );
            reader.warn_of_refusal(join.position(JOIN_ADDRESS_POINTER), message);
        }
    }
}

fn objects_of_kind<'a>(roots: &'a [YamlNode], kind: &'a str) -> impl Iterator<Item = &'a YamlNode> {
    roots
        .iter()
        .flat_map(objects_in)
        .filter(move |object| text_of(object, "kind") == Some(kind))
}

fn control_plane_specs(roots: &[YamlNode]) -> Vec<&YamlNode> {
    let of_clusters =
        objects_of_kind(roots, "KubeadmControlPlane").filter_map(|object| object.get("spec"));
    let of_cluster_classes = objects_of_kind(roots, "KubeadmControlPlaneTemplate")
        // A template may be empty.
        .map(|object| node_at(object, &["spec", "template", "spec"]).unwrap_or(object));
    of_clusters.chain(of_cluster_classes).collect()
}

fn read_replicas(spec: &YamlNode, reader: &mut Reader) -> Option<u8> {
    let source = spec.get("replicas")?;
    let Ok(count @ 1..) = filled_text(source, reader)?.parse::<usize>() else {
        reader.error(source.position, "this must be a whole number, at least 1");
        return None;
    };

    reader.check_node_count(count, source.position);
    u8::try_from(count).ok()
}

fn cluster_setting(pointer: &str, value: &str, source: &YamlNode) -> Document {
    Document::with_setting(CLUSTER_CONFIGURATION, pointer, value.into(), source)
}

/// Reads what Cluster API copies from a `Cluster` into the `ClusterConfiguration`.
fn read_network(cluster: &YamlNode, reader: &mut Reader) -> Vec<Document> {
    let mut documents = Vec::new();

    for (key, pointer) in [
        ("pods", "/networking/podSubnet"),
        ("services", "/networking/serviceSubnet"),
    ] {
        if let Some(source) = node_at(cluster, &["clusterNetwork", key]) {
            let subnets = read_cidr_blocks(source, reader);
            documents.push(cluster_setting(pointer, &subnets.join(","), source));
        }
    }
    if let Some(source) = node_at(cluster, &["clusterNetwork", "serviceDomain"])
        && let Some(domain) = filled_text(source, reader)
    {
        documents.push(cluster_setting("/networking/dnsDomain", domain, source));
    }
    if let Some(source) = cluster.get("controlPlaneEndpoint")
        && let Some(endpoint) = read_endpoint(source, reader)
    {
        documents.push(cluster_setting(ENDPOINT, &endpoint, source));
    }
    documents
}

fn read_cidr_blocks<'a>(ranges: &'a YamlNode, reader: &mut Reader) -> Vec<&'a str> {
    // A variable may also stand for the whole list.
    let values = ranges
        .get("cidrBlocks")
        .into_iter()
        .chain(items_of(ranges, "cidrBlocks"));
    values
        .filter_map(|value| filled_text(value, reader))
        .collect()
}

fn read_endpoint(endpoint: &YamlNode, reader: &mut Reader) -> Option<String> {
    let host = filled_text(endpoint.get("host")?, reader)?;
    let port = filled_text(endpoint.get("port")?, reader)?;
    match host.parse() {
        Ok(address) => Some(format!("{}:{port}", url_host(address))),
        Err(_) => Some(format!("{host}:{port}")),
    }
}

fn read_sections(config: &YamlNode, reader: &mut Reader) -> Vec<Document> {
    let mut documents = Vec::new();
    for entry in config.entries() {
        let key = &entry.key;
        if let Some((_, kind, shape)) = SECTIONS.into_iter().find(|(name, ..)| name == key) {
            documents.push(read_section(kind, shape, entry.node.clone(), reader));
        } else if let Some(meant) = correct_misspelled_key(key) {
            reader.warn_of_unknown_key(entry, Some(format!("did you mean `{meant}`?")));
        } else if !entry.node.entries().is_empty() || !items_of(config, key).is_empty() {
            reader.leave_out(
                key,
                entry.key_position,
                format!("`{key}` is ignored: test nodes only get kubeadm's configuration"),
            );
        }
    }
    documents
}

fn correct_misspelled_key(key: &str) -> Option<&'static str> {
    let section_keys = SECTIONS.into_iter().map(|(name, ..)| name);
    closest_name(key, section_keys.chain(MACHINE_KEYS)).filter(|closest| *closest != key)
}

fn read_section(
    kind: &'static str,
    shape: Shape,
    mut source: YamlNode,
    reader: &mut Reader,
) -> Document {
    convert_for_kubeadm(&mut source, reader);
    let mut value = reader.read_unversioned(&source, shape);
    remove_value(&mut value, "/apiVersion");
    set_value(&mut value, "/kind", kind.into());

    let mut document = Document::for_whole_cluster(kind, value, &source);
    if kind == JOIN_CONFIGURATION {
        merge(&mut document.value, &json!({"controlPlane": {}}));
        document.node_selector = Some(SelectorTerm::Secondaries);
    }
    document
}

/// Removes the values with unfilled variables, and converts durations.
fn convert_for_kubeadm(node: &mut YamlNode, reader: &mut Reader) {
    match &mut node.value {
        YamlValue::Scalar(_) => {}
        YamlValue::List(items) => {
            // A flag or a volume is useless without one of its fields.
            items.retain(|item| {
                let name = item
                    .get("name")
                    .and_then(YamlNode::as_scalar)
                    .map_or("", |scalar| &scalar.text);
                let fields = item.entries().iter().map(|entry| &entry.node);
                fields
                    .chain([item])
                    .all(|value| check_setting_is_filled(name, value, reader))
            });
            for item in items {
                convert_for_kubeadm(item, reader);
            }
        }
        YamlValue::Map(entries) => {
            entries.retain(|entry| check_setting_is_filled(&entry.key, &entry.node, reader));
            for entry in entries {
                convert_duration(entry);
                convert_for_kubeadm(&mut entry.node, reader);
            }
        }
    }
}

/// Turns `ttlSeconds: 60`, as v1beta2 of Cluster API has it, into kubeadm's `ttl: 60s`.
fn convert_duration(entry: &mut MapEntry) {
    let YamlValue::Scalar(scalar) = &mut entry.node.value else {
        return;
    };
    let Ok(number) = scalar.text.parse::<u32>() else {
        return;
    };

    if let Some(key) = entry.key.strip_suffix("Seconds") {
        scalar.text = format!("{number}s");
        entry.key.truncate(key.len());
    } else if let Some(key) = entry.key.strip_suffix("Days") {
        scalar.text = format!("{}h", u64::from(number) * 24);
        entry.key.truncate(key.len());
    }
}

fn filled_text<'a>(node: &'a YamlNode, reader: &mut Reader) -> Option<&'a str> {
    let scalar = node.as_scalar()?;
    let is_usable = !scalar.is_null() && !scalar.text.is_empty() && check_is_filled(node, reader);
    is_usable.then_some(&scalar.text)
}

/// Also warns of a value that each machine fills in, unless a test node gets its own for that setting anyway.
fn check_setting_is_filled(name: &str, node: &YamlNode, reader: &mut Reader) -> bool {
    const NODE_IDENTITY: [&str; 5] = [
        "name",
        "advertiseAddress",
        "hostname-override",
        "node-ip",
        "provider-id",
    ];

    let warning_count = reader.warnings.len();
    let is_filled = check_is_filled(node, reader);
    if !is_filled && reader.warnings.len() == warning_count && !NODE_IDENTITY.contains(&name) {
        let subject = if name.is_empty() {
            "this".to_owned()
        } else {
            format!("`{name}`")
        };
        reader.leave_out(
            "values that a machine fills in",
            node.position,
            format!("{subject} is left out, because only a real machine can fill in its value"),
        );
    }
    is_filled
}

/// Returns whether a value is free of variables, and warns of one that the user could fill in.
fn check_is_filled(node: &YamlNode, reader: &mut Reader) -> bool {
    let text = node.as_scalar().map_or("", |scalar| &scalar.text);

    // Each machine fills in `{{ local_hostname }}` or `$${NAME}` for itself.
    if text.contains("${") && !text.contains("$${") {
        reader.leave_out("values with variables", node.position, "this is left out, because it has a variable; `clusterctl generate yaml` fills those in");
    }
    !has_template(text)
}
