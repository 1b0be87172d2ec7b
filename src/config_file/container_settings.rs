//! Takes out of a user's documents what belongs to their own machines: registries, secrets, and what a container cannot do.

use serde_json::{Value, json};

use super::changes::ConfigReport;
use super::document::{Document, KUBE_PROXY_CONFIGURATION, KUBELET_CONFIGURATION, KUBELET_FLAGS};
use super::host_scanner::visit_texts;
use crate::cluster::node::path;
use crate::kubeadm::api_versions::remove_value;
use crate::kubeadm::config::IGNORED_PREFLIGHT_ERRORS;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION};
use crate::sys::secret::mask;

const OF_NODE_IMAGE: &str = "that of the node image";
const OF_CONTAINER: &str = "what works in a container";
const OF_DNS_SERVICE: &str = "the address of CoreDNS";
const A_SECRET: &str = "(a secret)";
const NEW_SECRET: &str = "the test cluster's";
const REMOVED_SECRET: &str = "removed";

/// Where images come from. Nodes pull nothing.
const IMAGE_SETTINGS: [&str; 6] = [
    "/imageRepository",
    "/etcd/local/imageRepository",
    "/etcd/local/imageTag",
    "/dns/imageRepository",
    "/dns/imageTag",
    "/nodeRegistration/imagePullPolicy",
];

const SECRETS: [&str; 8] = [
    "/staticPodURLHeader",
    "/certificateKey",
    "/controlPlane/certificateKey",
    "/discovery/tlsBootstrapToken",
    "/discovery/bootstrapToken/token",
    "/discovery/bootstrapToken/caCertHashes",
    "/discovery/bootstrapToken/unsafeSkipCAVerification",
    "/discovery/file",
];

/// The kubelet's settings that describe a machine, and their flags. A container shares memory, disk and kernel with others.
const KUBELET_MACHINE_SETTINGS: [(&str, &str); 19] = [
    ("cgroupDriver", "cgroup-driver"),
    ("cgroupRoot", "cgroup-root"),
    ("containerRuntimeEndpoint", "container-runtime-endpoint"),
    ("cpuManagerPolicy", "cpu-manager-policy"),
    ("enforceNodeAllocatable", "enforce-node-allocatable"),
    ("evictionHard", "eviction-hard"),
    ("evictionSoft", "eviction-soft"),
    ("failCgroupV1", "fail-cgroupv1"),
    ("failSwapOn", "fail-swap-on"),
    ("imageGCHighThresholdPercent", "image-gc-high-threshold"),
    ("imageServiceEndpoint", "image-service-endpoint"),
    ("kubeReserved", "kube-reserved"),
    ("kubeReservedCgroup", "kube-reserved-cgroup"),
    ("kubeletCgroups", "kubelet-cgroups"),
    ("protectKernelDefaults", "protect-kernel-defaults"),
    ("reservedSystemCPUs", "reserved-cpus"),
    ("resolvConf", "resolv-conf"),
    ("systemReserved", "system-reserved"),
    ("systemReservedCgroup", "system-reserved-cgroup"),
];
const OTHER_KUBELET_FLAGS: [(&str, &str); 3] = [
    ("pod-infra-container-image", OF_NODE_IMAGE),
    ("cloud-provider", "no cloud"),
    ("cluster-dns", OF_DNS_SERVICE),
];
/// With these the API server finds an external etcd.
const EXTERNAL_ETCD_FLAGS: [&str; 5] = [
    "etcd-servers",
    "etcd-servers-overrides",
    "etcd-cafile",
    "etcd-certfile",
    "etcd-keyfile",
];

pub(super) fn adapt_to_containers(document: &mut Document, report: &mut ConfigReport) {
    match document.kind {
        CLUSTER_CONFIGURATION => adapt_cluster(document, report),
        INIT_CONFIGURATION | JOIN_CONFIGURATION => adapt_node(document, report),
        KUBELET_CONFIGURATION => {
            for (setting, _) in KUBELET_MACHINE_SETTINGS {
                remove_setting(document, &format!("/{setting}"), OF_CONTAINER, report);
            }
            // It may be that of a cache on each node, which the test cluster lacks.
            remove_setting(document, "/clusterDNS", OF_DNS_SERVICE, report);
        }
        // The table of connections is the host's.
        KUBE_PROXY_CONFIGURATION => remove_setting(document, "/conntrack", OF_CONTAINER, report),
        _ => {}
    }

    for pointer in IMAGE_SETTINGS {
        remove_setting(document, pointer, OF_NODE_IMAGE, report);
    }
    remove_secrets(document, report);
}

fn adapt_cluster(document: &mut Document, report: &mut ConfigReport) {
    // The node image decides.
    remove_value(&mut document.value, "/kubernetesVersion");

    if remove_value(&mut document.value, "/etcd/external").is_some() {
        report.add("etcd", "external", "on the control planes");
        report.warn("the test cluster has no external etcd, so its joins also add etcd members");
        if let Some(flags) = document.flags_mut("/apiServer/extraArgs") {
            flags.retain(|flag| !EXTERNAL_ETCD_FLAGS.iter().any(|name| flag["name"] == *name));
        }
    }
}

fn adapt_node(document: &mut Document, report: &mut ConfigReport) {
    remove_value(&mut document.value, "/dryRun");
    if let Some(Value::String(socket)) =
        remove_value(&mut document.value, "/nodeRegistration/criSocket")
    {
        report.add("criSocket", socket, path::CRI_ENDPOINT);
    }
    append_missing(
        document,
        "/nodeRegistration/ignorePreflightErrors",
        IGNORED_PREFLIGHT_ERRORS,
    );

    if let Some(flags) = document.flags_mut(KUBELET_FLAGS) {
        flags.retain(|flag| {
            let name = flag["name"].as_str().unwrap_or_default();
            let Some(replacement) = replacement_of_kubelet_flag(name) else {
                return true;
            };
            report.add(name, describe_value(&flag["value"]), replacement);
            false
        });
    }
}

/// For a flag of the kubelet that must be removed, returns the report's words for what the test cluster has instead.
/// Returns `None` for a flag that stays.
fn replacement_of_kubelet_flag(name: &str) -> Option<&'static str> {
    let of_machine = KUBELET_MACHINE_SETTINGS.map(|(_, flag)| (flag, OF_CONTAINER));
    let mut flags = of_machine.into_iter().chain(OTHER_KUBELET_FLAGS);
    flags
        .find(|(flag, _)| *flag == name)
        .map(|(_, replacement)| replacement)
}

/// Adds the `needed` entries to the list at `pointer`, if the document has that list. A list in a patch replaces
/// joinder's own, so it must also have joinder's entries.
pub(super) fn append_missing(document: &mut Document, pointer: &str, needed: &[&str]) {
    let Some(Value::Array(list)) = document.value.pointer_mut(pointer) else {
        return;
    };
    // kubeadm refuses other entries next to `all` in `ignorePreflightErrors`.
    if list
        .iter()
        .filter_map(Value::as_str)
        .any(|entry| entry.eq_ignore_ascii_case("all"))
    {
        return;
    }

    for entry in needed {
        if !list.contains(&json!(entry)) {
            list.push(json!(entry));
        }
    }
}

fn remove_setting(
    document: &mut Document,
    pointer: &str,
    replacement: &str,
    report: &mut ConfigReport,
) {
    let Some(value) = remove_value(&mut document.value, pointer) else {
        return;
    };

    // These are what joinder and kubeadm choose anyway.
    let usual = [
        "",
        "systemd",
        "registry.k8s.io",
        "IfNotPresent",
        "10.96.0.10",
    ];
    if !usual.contains(&describe_value(&value).as_str()) {
        let setting = pointer.trim_start_matches('/').replace('/', ".");
        report.add(setting, describe_value(&value), replacement);
    }
}

fn describe_value(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) if items.len() == 1 => describe_value(&items[0]),
        Value::Object(_) | Value::Array(_) => "…".to_owned(),
        other => other.to_string(),
    }
}

fn remove_secrets(document: &mut Document, report: &mut ConfigReport) {
    let mut has_secrets = false;
    for pointer in SECRETS {
        has_secrets |= remove_value(&mut document.value, pointer).is_some();
    }
    if let Some(Value::Array(tokens)) = document.value.get_mut("bootstrapTokens") {
        // The first one gets the test cluster's token, with which the nodes join.
        tokens.truncate(1);
        for token in tokens {
            has_secrets |= remove_value(token, "/token").is_some();
            remove_value(token, "/expires");
        }
    }
    if has_secrets {
        report.add("tokens and keys", A_SECRET, NEW_SECRET);
    }

    visit_texts(&mut document.value, "", &mut |field, text| {
        if let Some(cleaned) = without_secret(field, text) {
            report.add(field, A_SECRET, REMOVED_SECRET);
            *text = cleaned;
        }
    });
}

/// The value of a flag or a variable without the secret that it has; `None` if it has no secret.
fn without_secret(field: &str, text: &str) -> Option<String> {
    if text.contains("://") {
        let cleaned = urls_without_secrets(text);
        return (cleaned != text).then_some(cleaned);
    }

    if field.to_lowercase().ends_with("_proxy")
        && let Some((_, host)) = text.rsplit_once('@')
    {
        return Some(host.to_owned());
    }

    // A file's name, a duration or a switch is no secret, whatever the flag is called. etcd's token only tells clusters apart.
    let is_harmless = text.starts_with('/')
        || field.ends_with("-ttl")
        || field.ends_with("-expiration")
        || field == "initial-cluster-token";
    let assignment = format!("{field}={text}");
    (!is_harmless && mask(&assignment) != assignment).then(|| REMOVED_SECRET.to_owned())
}

/// Removes `USER:PASSWORD@` from each URL in the text, and a query that has a secret.
fn urls_without_secrets(text: &str) -> String {
    let mut parts = text.split("://");
    let mut cleaned = parts.next().unwrap_or_default().to_owned();
    for after_scheme in parts {
        let authority = after_scheme.split('/').next().unwrap_or_default();
        let host_start = authority.rfind('@').map_or(0, |index| index + "@".len());
        cleaned.extend(["://", &after_scheme[host_start..]]);
    }

    match cleaned.split_once('?') {
        Some((before_query, query)) if mask(query) != query => before_query.to_owned(),
        _ => cleaned,
    }
}
