//! Common mistakes in values that joinder passes on. A run would show them too, but only after minutes.

use serde_json::Value;

use super::address_flags::LOCAL_ADDRESS_SETTINGS;
use super::document::{
    CONTROLLER_MANAGER_FLAGS, Document, KUBE_PROXY_CONFIGURATION, KUBELET_FLAGS, SCHEDULER_FLAGS,
};
use super::hidden_mistakes::is_dns_name;
use super::value_rule::{ValueRule, is_placeholder};
use super::yaml_to_json::Reader;
use crate::kubeadm::flags_of_one_node::{API_SERVER_FLAGS, ETCD_FLAGS, machines_in_list};
use crate::kubeadm::overrides::{CLUSTER_CONFIGURATION, flag_value};

const IGNORED_CHECKS: &str = "/nodeRegistration/ignorePreflightErrors";
const FLAG_LISTS: [&str; 5] = [
    API_SERVER_FLAGS,
    CONTROLLER_MANAGER_FLAGS,
    SCHEDULER_FLAGS,
    ETCD_FLAGS,
    KUBELET_FLAGS,
];
const LABELS_FLAG: &str = "node-labels";
/// A kubelet may not give its own Node these labels.
const RESERVED_LABELS: [&str; 3] = [
    "node-role.kubernetes.io/",
    "node-restriction.kubernetes.io/",
    "kubernetes.io/role=",
];

/// All that kubeadm has had. Its own list is short, so any other name is a component's gate.
const KUBEADM_GATES: [&str; 12] = [
    "ControlPlaneKubeletLocalMode",
    "CoreDNS",
    "DynamicKubeletConfig",
    "EtcdLearnerMode",
    "IPv6DualStack",
    "NodeLocalCRISocket",
    "PublicKeysECDSA",
    "RootlessControlPlane",
    "SelfHosting",
    "UnversionedKubeletConfigMap",
    "UpgradeAddonsBeforeControlPlane",
    "WaitForAllControlPlaneComponents",
];

const RULES: [ValueRule; 9] = [
    ValueRule {
        settings: &["/bootstrapTokens/*/groups/*"],
        is_valid: |text| text.starts_with("system:bootstrappers:"),
        expected: "a group that begins with system:bootstrappers:",
    },
    ValueRule {
        settings: &["/bootstrapTokens/*/usages/*"],
        is_valid: |text| matches!(text, "signing" | "authentication"),
        expected: "signing or authentication",
    },
    ValueRule {
        settings: &["/caCertPath"],
        is_valid: |text| text.starts_with('/') && text.rsplit('.').next() == Some("crt"),
        expected: "an absolute path that ends with .crt",
    },
    ValueRule {
        settings: &["/discovery/file/kubeConfigPath"],
        is_valid: |text| text.starts_with("https://") || !text.contains("://"),
        expected: "a path, or a URL with https",
    },
    ValueRule {
        settings: &["/encryptionAlgorithm"],
        is_valid: |text| {
            matches!(
                text,
                "RSA-2048" | "RSA-3072" | "RSA-4096" | "ECDSA-P256" | "ECDSA-P384"
            ) || text.starts_with("ML-DSA")
        },
        expected: "an algorithm such as RSA-2048 or ECDSA-P256",
    },
    ValueRule {
        settings: &["/networking/dnsDomain"],
        is_valid: is_dns_name,
        expected: "a DNS name such as cluster.local",
    },
    ValueRule {
        settings: &[
            "/certificateValidityPeriod",
            "/caCertificateValidityPeriod",
            "/bootstrapTokens/*/ttl",
        ],
        is_valid: has_only_units_of_go,
        expected: "a duration such as 8760h, without days or years",
    },
    ValueRule {
        settings: &["/certificatesDir", "/etcd/local/dataDir"],
        is_valid: |text| text.starts_with('/'),
        expected: "an absolute path",
    },
    ValueRule {
        settings: &["/skipPhases/*"],
        is_valid: |text| !matches!(text, "kube-proxy" | "coredns"),
        expected: "a whole phase name, such as addon/kube-proxy",
    },
];

pub(super) fn warn_of_mistakes_in_kept_values(document: &Document, reader: &mut Reader) {
    for rule in &RULES {
        rule.check(document, "correct it first", reader);
    }

    let ignored_checks = document.items(IGNORED_CHECKS);
    if ignored_checks.len() > 1 && ignored_checks.iter().any(|check| check == "all") {
        reader.warn_of_refusal(
            document.position(IGNORED_CHECKS),
            "kubeadm refuses `all` together with the names of checks",
        );
    }
    warn_of_impossible_flag_names(document, reader);
    warn_of_foreign_gates(document, reader);
    warn_of_reserved_labels(document, reader);
    warn_of_proxy_for_one_node(document, reader);
    if document
        .value
        .pointer("/etcd/external")
        .is_some_and(Value::is_object)
        && document.items("/etcd/external/endpoints").is_empty()
    {
        reader.warn_of_refusal(
            document.position("/etcd/external"),
            "kubeadm refuses an external etcd without `endpoints`",
        );
    }
}

/// No join fails for this, because kubeadm does not wait for kube-proxy.
fn warn_of_proxy_for_one_node(document: &Document, reader: &mut Reader) {
    if document.kind != KUBE_PROXY_CONFIGURATION {
        return;
    }
    for pointer in LOCAL_ADDRESS_SETTINGS {
        if document
            .text(pointer)
            .is_some_and(|value| machines_in_list(value).next().is_some())
        {
            reader.warn(
                document.position(pointer),
                "kube-proxy gets this on every node, but it fits only one",
            );
        }
    }
}

fn has_only_units_of_go(duration: &str) -> bool {
    duration
        .split(|c: char| !c.is_alphabetic())
        .all(|unit| matches!(unit, "" | "ns" | "us" | "µs" | "ms" | "s" | "m" | "h"))
}

fn warn_of_impossible_flag_names(document: &Document, reader: &mut Reader) {
    for list in FLAG_LISTS {
        for name in document
            .items(list)
            .iter()
            .filter_map(|flag| flag["name"].as_str())
        {
            let advice = if name.starts_with('-') {
                "remove the dashes"
            } else if name.contains(char::is_uppercase) && !is_placeholder(name) {
                "flags have no capitals, so this may be a field of its configuration"
            } else {
                continue;
            };
            let message = format!(
                "kubeadm passes this as `--{name}`, with which the component does not start; {advice}"
            );
            reader.warn_of_refusal(document.position_of_name(list, name), message);
        }
    }
}

fn warn_of_foreign_gates(document: &Document, reader: &mut Reader) {
    if document.kind == CLUSTER_CONFIGURATION
        && let Some(gates) = document.value["featureGates"].as_object()
    {
        for gate in gates
            .keys()
            .filter(|gate| !KUBEADM_GATES.contains(&gate.as_str()))
        {
            let message = format!(
                "no known kubeadm has the gate {gate}; that of a component belongs in its flag `feature-gates`"
            );
            reader.warn_of_refusal(document.position_of_name("/featureGates", gate), message);
        }
    }
}

fn warn_of_reserved_labels(document: &Document, reader: &mut Reader) {
    let flags = document
        .value
        .pointer(KUBELET_FLAGS)
        .unwrap_or(&Value::Null);
    let labels = flag_value(flags, LABELS_FLAG).as_str().unwrap_or_default();
    for label in labels.split(',') {
        if RESERVED_LABELS
            .iter()
            .any(|reserved| label.trim().starts_with(reserved))
        {
            let message = format!(
                "the kubelet does not start with the label `{label}`; set it with `kubectl label node` after the join"
            );
            let position = document.position_of_name(KUBELET_FLAGS, LABELS_FLAG);
            reader.warn_of_refusal(position, message);
        }
    }
}
