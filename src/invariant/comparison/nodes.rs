//! Two control planes, and how their names, addresses and settings differ.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::Range;

use serde_json::Value;

use super::fields::{self, FieldPath};
use crate::event::{Inspection, NotCollected};

/// A control plane that has joined, next to the first one.
#[derive(Clone, Copy)]
pub(in crate::invariant) struct Comparison<'a> {
    pub(in crate::invariant) first: &'a Inspection,
    pub(in crate::invariant) joined: &'a Inspection,
}

/// A field of the configuration in the cluster that has changed since `init`.
pub(in crate::invariant) struct ChangedSetting {
    pub(in crate::invariant) path: FieldPath,
    /// Its values before and after, as far as it was set.
    pub(in crate::invariant) values: Vec<String>,
}

impl<'a> Comparison<'a> {
    /// The files that kubeadm has written on both nodes. What was there before it ran is the user's business.
    pub(in crate::invariant) fn paths_on_both(self) -> impl Iterator<Item = &'a str> {
        let paths = self.first.files.keys().map(String::as_str);
        paths.filter(move |path| has_new_file(self.first, path) && has_new_file(self.joined, path))
    }

    /// Do the nodes have different versions of kubeadm, which have different defaults?
    pub(in crate::invariant) fn has_version_skew(self) -> bool {
        match (
            &self.first.kubeadm_inputs.version,
            &self.joined.kubeadm_inputs.version,
        ) {
            (Some(first), Some(joined)) => first != joined,
            _ => false,
        }
    }

    /// What has changed in the `ClusterConfiguration` since `init`.
    pub(in crate::invariant) fn changed_cluster_settings(
        self,
    ) -> Result<Vec<ChangedSetting>, &'a NotCollected> {
        let before = self.first.kubeadm_inputs.cluster.as_ref()?;
        let after = self.joined.kubeadm_inputs.cluster.as_ref()?;
        Ok(changed_settings(before, after))
    }

    /// What has changed in the cluster's `KubeletConfiguration` since `init`.
    pub(in crate::invariant) fn changed_kubelet_settings(
        self,
    ) -> Result<Vec<ChangedSetting>, &'a NotCollected> {
        let before = self.first.kubeadm_inputs.kubelet.as_ref()?;
        let after = self.joined.kubeadm_inputs.kubelet.as_ref()?;
        Ok(changed_settings(before, after))
    }

    /// Has this key at the top of the `ClusterConfiguration` changed since `init`?
    pub(in crate::invariant) fn has_changed(self, key: &str) -> Result<bool, &'a NotCollected> {
        let before = self.first.kubeadm_inputs.cluster.as_ref()?;
        let after = self.joined.kubeadm_inputs.cluster.as_ref()?;
        Ok(before[key] != after[key])
    }

    /// The phases that either node was configured to skip.
    pub(in crate::invariant) fn skipped_phases(self) -> impl Iterator<Item = &'a str> {
        let on_first = &self.first.kubeadm_inputs.node.skipped_phases;
        let on_joined = &self.joined.kubeadm_inputs.node.skipped_phases;
        on_first.iter().chain(on_joined).map(String::as_str)
    }

    /// A text of the first control plane as it should be on the joined one. Only the first kind of address that it contains is replaced.
    pub(in crate::invariant) fn with_joined_addresses(self, text: &str) -> String {
        for pair in addresses_of(self.first)
            .into_iter()
            .zip(addresses_of(self.joined))
        {
            if let (Some(of_first), Some(of_joined)) = pair
                && let Some(replaced) = replace_address(text, &of_first, &of_joined)
            {
                return replaced;
            }
        }
        text.to_owned()
    }

    /// The same, and with the joined node's name if the text is the first one's name, or the user that is named after it.
    pub(in crate::invariant) fn with_joined_identity(self, text: &str) -> String {
        match text.strip_suffix(&self.first.name) {
            Some(prefix @ ("" | "system:node:")) => format!("{prefix}{}", self.joined.name),
            _ => self.with_joined_addresses(text),
        }
    }
}

fn has_new_file(node: &Inspection, path: &str) -> bool {
    node.files.get(path).is_some_and(|file| file.is_new)
}

/// The address that a node advertises, its actual one, and the socket of its container runtime.
fn addresses_of(node: &Inspection) -> [Option<String>; 3] {
    let settings = &node.kubeadm_inputs.node;
    [
        settings.advertise_address.clone(),
        Some(node.address.to_string()),
        settings.cri_socket.clone(),
    ]
}

fn changed_settings(before: &Value, after: &Value) -> Vec<ChangedSetting> {
    let before = fields::flatten(before);
    let after = fields::flatten(after);

    let mut settings = Vec::new();
    for path in fields::changed_fields(&before, &after) {
        let values = [before.get(&path), after.get(&path)]
            .into_iter()
            .flatten()
            .cloned()
            .collect();
        settings.push(ChangedSetting { path, values });
    }
    settings
}

/// Replaces `from` where no digit stands next to it: 10.0.0.1 is not in 10.0.0.11. `None` if it is not in the text.
fn replace_address(text: &str, from: &str, to: &str) -> Option<String> {
    let ranges: Vec<Range<usize>> = text
        .match_indices(from)
        .map(|(start, _)| start..start + from.len())
        .filter(|range| !touches_digit(text, range))
        .collect();
    if from.is_empty() || ranges.is_empty() {
        return None;
    }

    let mut replaced = text.to_owned();
    for range in ranges.into_iter().rev() {
        replaced.replace_range(range, to);
    }
    Some(replaced)
}

fn touches_digit(text: &str, range: &Range<usize>) -> bool {
    text[..range.start].ends_with(|c: char| c.is_ascii_digit())
        || text[range.end..].starts_with(|c: char| c.is_ascii_digit())
}

/// `--profiling is "true", but not set on the first control plane`.
pub(in crate::invariant) fn describe_difference(
    subject: impl Display,
    joined: Option<&str>,
    first: Option<&str>,
) -> String {
    let joined = describe_value(joined);
    let first = describe_value(first);
    format!("{subject} is {joined}, but {first} on the first control plane")
}

fn describe_value(value: Option<&str>) -> String {
    match value {
        Some(value) => format!("{value:?}"),
        None => "not set".to_owned(),
    }
}

/// How a set differs from what the first control plane suggests: `lacks a, b` and `also has c`.
pub(in crate::invariant) fn describe_set_difference(
    joined: &BTreeSet<String>,
    expected: &BTreeSet<String>,
) -> Vec<String> {
    let missing: Vec<&str> = expected.difference(joined).map(String::as_str).collect();
    let extra: Vec<&str> = joined.difference(expected).map(String::as_str).collect();

    let mut differences = Vec::new();
    if !missing.is_empty() {
        differences.push(format!("lacks {}", missing.join(", ")));
    }
    if !extra.is_empty() {
        differences.push(format!("also has {}", extra.join(", ")));
    }
    differences
}

/// A path as short as it is clear: `etcd/server.crt`, `admin.conf`.
pub(in crate::invariant) fn file_name(path: &str) -> &str {
    let folders = [
        "/etc/kubernetes/manifests/",
        "/etc/kubernetes/pki/",
        "/etc/kubernetes/",
    ];
    folders
        .into_iter()
        .find_map(|folder| path.strip_prefix(folder))
        .unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_only_replaced_as_a_whole() {
        assert_eq!(
            replace_address(
                "https://10.0.0.1:2379,10.0.0.11,10.0.0.1",
                "10.0.0.1",
                "10.0.0.22"
            )
            .as_deref(),
            Some("https://10.0.0.22:2379,10.0.0.11,10.0.0.22")
        );
        assert_eq!(replace_address("110.0.0.1", "10.0.0.1", "10.0.0.22"), None);
    }
}
