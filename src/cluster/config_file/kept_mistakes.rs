//! Common mistakes in values that joinder passes on. A run would show them too, but only after minutes.

use serde_json::Value;

use super::document::{
    API_SERVER_FLAGS, CONTROLLER_MANAGER_FLAGS, Document, ETCD_FLAGS, KUBELET_FLAGS,
    SCHEDULER_FLAGS,
};
use super::value_rule::ValueRule;
use super::yaml_to_json::Reader;
use crate::kubeadm::overrides::flag_value;

const IGNORED_CHECKS: &str = "/nodeRegistration/ignorePreflightErrors";
const FLAG_LISTS: [&str; 5] = [
    API_SERVER_FLAGS,
    CONTROLLER_MANAGER_FLAGS,
    SCHEDULER_FLAGS,
    ETCD_FLAGS,
    KUBELET_FLAGS,
];
/// A kubelet may not give its own Node these labels.
const RESERVED_LABELS: [&str; 3] = [
    "node-role.kubernetes.io/",
    "node-restriction.kubernetes.io/",
    "kubernetes.io/role=",
];

const RULES: [ValueRule; 3] = [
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
    warn_of_dashes_in_flag_names(document, reader);
    warn_of_reserved_labels(document, reader);
}

fn has_only_units_of_go(duration: &str) -> bool {
    duration
        .split(|c: char| !c.is_alphabetic())
        .all(|unit| matches!(unit, "" | "ns" | "us" | "µs" | "ms" | "s" | "m" | "h"))
}

fn warn_of_dashes_in_flag_names(document: &Document, reader: &mut Reader) {
    for list in FLAG_LISTS {
        let names = document
            .items(list)
            .iter()
            .filter_map(|flag| flag["name"].as_str());
        for name in names.filter(|name| name.starts_with('-')) {
            let message = format!(
                "kubeadm passes this as `--{name}`, with which the component does not start; remove the dashes"
            );
            reader.warn_of_refusal(document.position(list), message);
        }
    }
}

fn warn_of_reserved_labels(document: &Document, reader: &mut Reader) {
    let flags = document
        .value
        .pointer(KUBELET_FLAGS)
        .unwrap_or(&Value::Null);
    let labels = flag_value(flags, "node-labels")
        .as_str()
        .unwrap_or_default();
    for label in labels.split(',') {
        if RESERVED_LABELS
            .iter()
            .any(|reserved| label.trim().starts_with(reserved))
        {
            let message = format!(
                "the kubelet does not start with the label `{label}`; set it with `kubectl label node` after the join"
            );
            reader.warn_of_refusal(document.position(KUBELET_FLAGS), message);
        }
    }
}
