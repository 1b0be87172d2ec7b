//! The facts of a node: which of kubeadm's files it has, and what is in them.

use std::collections::BTreeSet;

use joinder_model::event::cluster_facts::{RUNS, content_fact};
use joinder_model::event::inspection::MANIFESTS_DIR;
use joinder_system::secret::{is_secret_name, mask};

use super::credentials::FINGERPRINT_PREFIX;
use super::files::NodeDisk;

/// The ends of the fields that differ between two clusters of one workflow. With `fast`, keys have another type.
const VARYING_FIELDS: [&str; 5] = ["notBefore", "notAfter", "keyType", "keyUsage", "format"];
/// These flags of etcd depend on the order of joins, and on random IDs.
const VARYING_FLAG_PREFIX: &str = "--initial-cluster";

pub(super) fn describe_disk(
    disk: &NodeDisk,
    cluster_name: &str,
    address_prefixes: &[String],
) -> BTreeSet<String> {
    let mut facts = BTreeSet::from([RUNS.to_owned()]);
    if disk.has_etcd_data {
        facts.insert("has etcd's data".to_owned());
    }

    for (path, size) in &disk.sizes {
        if *size == 0 {
            facts.insert(format!("has an empty {path}"));
            continue;
        }
        facts.insert(format!("has {path}"));

        for (field, values) in disk.files.documents.get(path).into_iter().flatten() {
            if path.starts_with(MANIFESTS_DIR) && field.ends_with("].image") {
                facts.extend(
                    values
                        .iter()
                        .map(|image| format!("has a manifest for {image}")),
                );
            }
            // Only `kubeadm-flags.env` has values without a field.
            let name = if field.is_empty() {
                "flags"
            } else {
                field.trim()
            };
            for value in values.iter().filter(|value| is_comparable(field, value)) {
                let content = format!("{name} = {}", value.trim());
                let content = with_placeholders(&content, cluster_name, address_prefixes);
                facts.insert(content_fact(path, &content));
            }
        }
    }
    facts
}

/// A secret is not comparable, because it is masked in the record of a run.
fn is_comparable(field: &str, value: &str) -> bool {
    let varies = VARYING_FIELDS.iter().any(|end| field.ends_with(end))
        || value.starts_with(FINGERPRINT_PREFIX)
        || value.starts_with(VARYING_FLAG_PREFIX);
    let line = format!("{field}: {value}\n{field} = {value}");
    let is_secret = mask(&line) != line
        || (field.contains(".env[") && field.split(['[', ']']).any(is_secret_name));
    !value.trim().is_empty() && !varies && !is_secret
}

fn with_placeholders(text: &str, cluster_name: &str, address_prefixes: &[String]) -> String {
    let mut text = text.to_owned();
    for (start, _) in text.clone().rmatch_indices(cluster_name) {
        let end = start + cluster_name.len();
        // A cluster may be called `lab` or `k8s`, which leaves `labels` and `registry.k8s.io` as they are.
        let is_joined = |c: char| c.is_alphanumeric() || c == '.' || c == '/';
        if !text[..start].ends_with(char::is_alphanumeric) && !text[end..].starts_with(is_joined) {
            text.replace_range(start..end, "$CLUSTER");
        }
    }
    for prefix in address_prefixes {
        text = text.replace(prefix, "$SUBNET.");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::fields::split_text;
    use super::*;

    const PATH: &str = "/etc/kubernetes/manifests/etcd.yaml";

    fn describe_manifest(cluster: &str, prefix: &str, container: &str) -> BTreeSet<String> {
        let manifest = format!("kind: Pod\nspec: {{containers: [{{name: etcd, {container}}}]}}");
        let mut disk = NodeDisk::default();
        disk.sizes.insert(PATH.to_owned(), 1);
        disk.files
            .documents
            .insert(PATH.to_owned(), split_text(&manifest));
        describe_disk(&disk, cluster, &[prefix.to_owned()])
    }

    #[test]
    fn contents_are_facts_that_hold_in_another_cluster() {
        let facts = describe_manifest(
            "con",
            "10.0.1.",
            "image: i, command: [--url=con-2@10.0.1.2, --initial-cluster=a]",
        );
        let other = describe_manifest(
            "two",
            "10.0.2.",
            "image: i, command: [--url=two-2@10.0.2.2, --initial-cluster=b]",
        );

        assert_eq!(facts, other);
        assert!(facts.contains("has a manifest for i"));
        assert!(facts.contains(&format!(
            "has {PATH} with spec.containers[etcd].command = --url=$CLUSTER-2@$SUBNET.2"
        )));
    }

    #[test]
    fn a_secret_is_not_a_fact() {
        let container = "command: [--oidc-client-secret=madeUp4711], env: [{name: DB_PASSWORD, value: madeUp4712}]";

        let facts = describe_manifest("one", "10.0.1.", container);

        assert!(!format!("{facts:?}").contains("madeUp"), "{facts:?}");
    }
}
