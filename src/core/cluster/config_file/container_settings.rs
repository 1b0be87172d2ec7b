//! Takes out of a user's documents what belongs to their own machines: registries, secrets, and what a container cannot do.

use serde_json::{Value, json};

use super::change_report::ConfigReport;
use super::document::{
    ADMISSION_PLUGINS_FLAG, Document, ETCD_IMAGE_TAG, KUBE_PROXY_CONFIGURATION,
    KUBELET_CONFIGURATION, KUBELET_FLAGS, flag_name, remove_flag_item, setting_name,
};
use crate::kubeadm::api_versions::remove_value;
use crate::kubeadm::config::IGNORED_PREFLIGHT_ERRORS;
use crate::kubeadm::flags_of_one_node::API_SERVER_FLAGS;
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION};
use crate::layout::host_scanner::visit_texts;
use crate::node::path;
use joinder_model::workflow::EtcdPlacement;
use joinder_system::secret::mask;

// The report's words for what the test cluster has in place of a setting.
const REPLACED_BY_NODE_IMAGE: &str = "that of the node image";
const REPLACED_BY_CONTAINER_SETTING: &str = "what works in a container";
const REPLACED_BY_COREDNS: &str = "the address of CoreDNS";
const HIDDEN_SECRET: &str = "(a secret)";
const REPLACED_BY_TEST_SECRET: &str = "the test cluster's";
const REMOVED_SECRET: &str = "removed";

/// Where images come from. Nodes pull nothing.
const IMAGE_SETTINGS: [&str; 5] = [
    "/imageRepository",
    "/etcd/local/imageRepository",
    "/dns/imageRepository",
    "/dns/imageTag",
    "/nodeRegistration/imagePullPolicy",
];

/// joinder and kubeadm choose these values anyway, so their removal is not worth a report.
const DEFAULT_VALUES: [&str; 5] = [
    "",
    "systemd",
    "registry.k8s.io",
    "IfNotPresent",
    "10.96.0.10",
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
/// The list includes each setting that the kubelet refuses without another one in it.
const KUBELET_MACHINE_SETTINGS: [(&str, &str); 27] = [
    ("cgroupDriver", "cgroup-driver"),
    ("cgroupRoot", "cgroup-root"),
    ("cgroupsPerQOS", "cgroups-per-qos"),
    ("containerRuntimeEndpoint", "container-runtime-endpoint"),
    ("cpuManagerPolicy", "cpu-manager-policy"),
    ("cpuManagerPolicyOptions", "cpu-manager-policy-options"),
    ("enforceNodeAllocatable", "enforce-node-allocatable"),
    ("evictionHard", "eviction-hard"),
    ("evictionSoft", "eviction-soft"),
    ("evictionSoftGracePeriod", "eviction-soft-grace-period"),
    ("failCgroupV1", "fail-cgroupv1"),
    ("failSwapOn", "fail-swap-on"),
    ("imageGCHighThresholdPercent", "image-gc-high-threshold"),
    ("imageGCLowThresholdPercent", "image-gc-low-threshold"),
    ("imageServiceEndpoint", "image-service-endpoint"),
    ("kubeReserved", "kube-reserved"),
    ("kubeReservedCgroup", "kube-reserved-cgroup"),
    ("kubeletCgroups", "kubelet-cgroups"),
    ("memoryManagerPolicy", "memory-manager-policy"),
    ("protectKernelDefaults", "protect-kernel-defaults"),
    ("qosReserved", "qos-reserved"),
    ("reservedMemory", "reserved-memory"),
    ("reservedSystemCPUs", "reserved-cpus"),
    ("resolvConf", "resolv-conf"),
    ("systemCgroups", "system-cgroups"),
    ("systemReserved", "system-reserved"),
    ("systemReservedCgroup", "system-reserved-cgroup"),
];
/// With these the API server finds an external etcd.
const EXTERNAL_ETCD_FLAGS: [&str; 5] = [
    "etcd-servers",
    "etcd-servers-overrides",
    "etcd-cafile",
    "etcd-certfile",
    "etcd-keyfile",
];

/// Removes the settings of a document that only fit the user's own machines, and reports what replaces them.
pub(super) fn adapt_to_containers(document: &mut Document, report: &mut ConfigReport) {
    match document.kind {
        CLUSTER_CONFIGURATION => adapt_cluster(document, report),
        INIT_CONFIGURATION | JOIN_CONFIGURATION => adapt_node(document, report),
        KUBELET_CONFIGURATION => adapt_kubelet(document, report),
        KUBE_PROXY_CONFIGURATION => adapt_kube_proxy(document, report),
        _ => {}
    }

    for pointer in IMAGE_SETTINGS {
        remove_and_report(document, pointer, REPLACED_BY_NODE_IMAGE, report);
    }
    remove_tokens_and_keys(document, report);
    remove_secrets_from_texts(document, report);
}

/// Removes the kubelet's settings that describe the user's machines, and reports what replaces them.
fn adapt_kubelet(document: &mut Document, report: &mut ConfigReport) {
    for (setting, _flag) in KUBELET_MACHINE_SETTINGS {
        remove_and_report(
            document,
            &format!("/{setting}"),
            REPLACED_BY_CONTAINER_SETTING,
            report,
        );
    }
    // The address may be that of a DNS cache on each node, which the test cluster lacks.
    remove_and_report(document, "/clusterDNS", REPLACED_BY_COREDNS, report);
}

fn adapt_kube_proxy(document: &mut Document, report: &mut ConfigReport) {
    // A container shares the kernel's table of connections with the host.
    remove_and_report(
        document,
        "/conntrack",
        REPLACED_BY_CONTAINER_SETTING,
        report,
    );

    if document.text("/mode") == Some("ipvs") {
        remove_value(&mut document.value, "/mode");
        report.add_replacement("kube-proxy mode", "ipvs", "the default");
        report.warn("kube-proxy runs in its default mode, because IPVS needs kernel modules on the host and `ipset` in the image; if you have both, set `mode: ipvs` in a workflow's `cluster.kubeadm`");
    }
}

/// Removes from a `ClusterConfiguration` its versions, and what needs other machines, such as a registry.
fn adapt_cluster(document: &mut Document, report: &mut ConfigReport) {
    // The node image is chosen by these, and then decides the versions.
    remove_value(&mut document.value, "/kubernetesVersion");
    remove_value(&mut document.value, ETCD_IMAGE_TAG);

    if let Some(flags) = document.flags_mut(API_SERVER_FLAGS)
        && remove_flag_item(flags, ADMISSION_PLUGINS_FLAG, "AlwaysPullImages")
    {
        report.add_omission("AlwaysPullImages");
        report.warn("the admission plugin AlwaysPullImages is left out, because test nodes get their images without a registry");
    }
}

/// Removes the user's external etcd from a `ClusterConfiguration`, and their stacked one if the test cluster's is `external`.
pub(super) fn adapt_etcd(
    document: &mut Document,
    external: Option<EtcdPlacement>,
    report: &mut ConfigReport,
) {
    let was_external = remove_value(&mut document.value, "/etcd/external").is_some();
    if was_external {
        for name in EXTERNAL_ETCD_FLAGS {
            if document.flag(API_SERVER_FLAGS, name).is_some() {
                report.add_omission(format!("--{name}"));
            }
        }
        document.remove_flags(API_SERVER_FLAGS, &EXTERNAL_ETCD_FLAGS);
    }

    if let Some(placement) = external {
        let was_stacked = remove_value(&mut document.value, "/etcd/local").is_some();
        if was_external || was_stacked {
            let original = if was_external { "external" } else { "stacked" };
            report.add_replacement(
                "etcd's machines",
                original,
                format!("external, on {}", placement.as_str()),
            );
        }
    } else if was_external {
        report.add_replacement("etcd's machines", "external", "the workflow's external one");
    }
}

/// Adapts an `InitConfiguration` or a `JoinConfiguration` so that kubeadm really runs, and works in a container.
fn adapt_node(document: &mut Document, report: &mut ConfigReport) {
    remove_and_report(document, "/dryRun", "false", report);

    // The document is a patch, so without this key joinder's own `criSocket` applies.
    let socket = remove_value(&mut document.value, "/nodeRegistration/criSocket");
    if let Some(Value::String(socket)) = socket {
        report.add_replacement("criSocket", socket, path::CRI_ENDPOINT);
    }

    append_missing(
        document,
        "/nodeRegistration/ignorePreflightErrors",
        IGNORED_PREFLIGHT_ERRORS,
    );
    if let Some(flags) = document.flags_mut(KUBELET_FLAGS) {
        remove_unusable_kubelet_flags(flags, report);
    }
}

fn remove_unusable_kubelet_flags(flags: &mut Vec<Value>, report: &mut ConfigReport) {
    flags.retain(|flag| {
        let name = flag_name(flag);
        let value = describe_value(&flag["value"]);
        let Some(description) = describe_flag_replacement(name, &value) else {
            return true;
        };
        report.add_replacement(name, value, description);
        false
    });
}

/// For a flag of the kubelet that must be removed, returns the report's words for what the test cluster has instead.
/// Returns `None` for a flag that stays, as each one must that a kubelet may refuse.
fn describe_flag_replacement(name: &str, value: &str) -> Option<&'static str> {
    for (_setting, flag) in KUBELET_MACHINE_SETTINGS {
        if flag == name {
            return Some(REPLACED_BY_CONTAINER_SETTING);
        }
    }
    match name {
        "cloud-provider" if value == "external" => Some("no cloud"),
        "cluster-dns" => Some(REPLACED_BY_COREDNS),
        _ => None,
    }
}

/// Adds the `needed` entries to the list at `pointer`, if the document has that list. That list will replace joinder's
/// default one, so it must also have joinder's entries.
pub(super) fn append_missing(document: &mut Document, pointer: &str, needed: &[&str]) {
    let Some(Value::Array(list)) = document.value.pointer_mut(pointer) else {
        return;
    };
    // kubeadm refuses other entries next to `all` in `ignorePreflightErrors`.
    let has_entry_all = list
        .iter()
        .filter_map(Value::as_str)
        .any(|entry| entry.eq_ignore_ascii_case("all"));
    if has_entry_all {
        return;
    }

    for entry in needed {
        if !list.contains(&json!(entry)) {
            list.push(json!(entry));
        }
    }
}

/// Removes the setting at `pointer`, and reports that the test cluster has `replacement` instead.
fn remove_and_report(
    document: &mut Document,
    pointer: &str,
    replacement: &str,
    report: &mut ConfigReport,
) {
    let Some(value) = remove_value(&mut document.value, pointer) else {
        return;
    };

    let value = describe_value(&value);
    // A value such as `systemd` or `registry.k8s.io` is what the test cluster has anyway.
    if !DEFAULT_VALUES.contains(&value.as_str()) {
        report.add_replacement(setting_name(pointer), value, replacement);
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

/// Removes the tokens and keys of the user's own cluster, and reports that the test cluster has other ones.
fn remove_tokens_and_keys(document: &mut Document, report: &mut ConfigReport) {
    let mut removed_secrets = Vec::new();
    for pointer in SECRETS {
        removed_secrets.extend(remove_value(&mut document.value, pointer));
    }

    if let Some(Value::Array(tokens)) = document.value.get_mut("bootstrapTokens") {
        // The first entry stays, and later gets the test cluster's token.
        tokens.truncate(1);
        if let Some(entry) = tokens.first_mut() {
            removed_secrets.extend(remove_value(entry, "/token"));
            // This is no secret, but it would make the new token expire with the old one.
            remove_value(entry, "/expires");
        }
    }

    if !removed_secrets.is_empty() {
        report.add_replacement("tokens and keys", HIDDEN_SECRET, REPLACED_BY_TEST_SECRET);
    }
}

fn remove_secrets_from_texts(document: &mut Document, report: &mut ConfigReport) {
    visit_texts(&mut document.value, &mut |field, text| {
        if let Some(cleaned) = cleaned_if_secret(field, text) {
            report.add_replacement(field, HIDDEN_SECRET, REMOVED_SECRET);
            *text = cleaned;
        }
    });
}

/// Returns `text`, the value of the flag or variable `field`, without its secret. Returns `None` if it has no secret.
fn cleaned_if_secret(field: &str, text: &str) -> Option<String> {
    // A proxy has no path, so all before the last `@` is a login. Its scheme is optional.
    if field.to_lowercase().ends_with("_proxy")
        && let Some((before_host, host)) = text.rsplit_once('@')
    {
        return Some(match before_host.split_once("://") {
            Some((scheme, _login)) => format!("{scheme}://{host}"),
            None => host.to_owned(),
        });
    }

    // `https://USER:PASSWORD@HOST/?token=SECRET` becomes `https://HOST/`.
    if text.contains("://") {
        let without_query = remove_secret_url_query(text.to_owned());
        // Masking comes first, because it also finds a password with a slash.
        let cleaned = remove_url_logins(&mask(&without_query));
        return (cleaned != text).then_some(cleaned);
    }

    // Any other secret is replaced as a whole.
    is_secret(field, text).then(|| REMOVED_SECRET.to_owned())
}

/// Returns whether `text`, the value of the flag or variable `field`, is a secret. A name such as `token-ttl` or
/// `token-auth-file` only sounds as if it held one.
fn is_secret(field: &str, text: &str) -> bool {
    // In an environment variable, a slash may also begin a secret in base64.
    let is_path = text.starts_with('/') && field.contains(char::is_lowercase);
    let is_duration = field.ends_with("-ttl") || field.ends_with("-expiration");
    // Despite its name, this flag of etcd only tells clusters apart.
    let is_cluster_token = field == "initial-cluster-token";
    if is_path || is_duration || is_cluster_token {
        return false;
    }

    let has_http_credentials = ["authorization=", "authorization:"].iter().any(|header| {
        text.to_lowercase()
            .split([',', ' '])
            .any(|word| word.starts_with(header))
    });
    has_http_credentials || has_secret(&format!("{field}={text}"))
}

fn has_secret(text: &str) -> bool {
    mask(text) != text
}

/// Turns each `https://USER:PASSWORD@HOST` in a text into `https://HOST`.
fn remove_url_logins(text: &str) -> String {
    let mut parts = text.split("://");
    let mut cleaned = parts.next().unwrap_or_default().to_owned();

    for after_scheme in parts {
        let authority = after_scheme.split('/').next().unwrap_or_default();
        let host_start = match authority.rfind('@') {
            Some(at_sign) => at_sign + 1,
            None => 0,
        };
        cleaned.push_str("://");
        cleaned.push_str(&after_scheme[host_start..]);
    }
    cleaned
}

fn remove_secret_url_query(url: String) -> String {
    match url.split_once('?') {
        Some((before_query, query)) if has_secret(query) => before_query.to_owned(),
        _ => url,
    }
}
