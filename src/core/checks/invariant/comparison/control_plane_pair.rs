//! Two control planes, and how their names, addresses and settings differ.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;
use std::ops::Range;

use serde_json::Value;

use super::fields::{self, FieldPath};
use joinder_model::event::{Inspection, NotCollected};

const DEFAULT_BIND_PORT: u16 = 6443;

/// A control plane that has joined, next to the first one.
#[derive(Clone, Copy)]
pub(crate) struct ControlPlanePair<'a> {
    pub(in crate::invariant) first: &'a Inspection,
    pub(in crate::invariant) joined: &'a Inspection,
}

/// A field of the configuration in the cluster that has changed since `init`.
pub(crate) struct ChangedSetting {
    pub(in crate::invariant) path: FieldPath,
    /// Its values before and after, as far as it was set.
    pub(in crate::invariant) values: Vec<String>,
}

impl<'a> ControlPlanePair<'a> {
    /// Returns the paths of the files that kubeadm has written on both nodes. Files that were there
    /// before it ran are left out.
    pub(in crate::invariant) fn files_written_on_both(self) -> impl Iterator<Item = &'a str> {
        let paths = self.first.files.keys().map(String::as_str);
        paths.filter(move |path| {
            was_written_by_kubeadm(self.first, path) && was_written_by_kubeadm(self.joined, path)
        })
    }

    /// Whether the two nodes are known to have different versions of kubeadm, whose defaults may
    /// differ.
    pub(in crate::invariant) fn has_version_skew(self) -> bool {
        let on_first = &self.first.kubeadm_inputs.version;
        let on_joined = &self.joined.kubeadm_inputs.version;
        on_first.is_some() && on_joined.is_some() && on_first != on_joined
    }

    /// Returns the settings of the `ClusterConfiguration` that changed between `kubeadm init` on
    /// the first node and the join of the other. Fails if either configuration could not be read.
    pub(in crate::invariant) fn changed_cluster_settings(
        self,
    ) -> Result<Vec<ChangedSetting>, &'a NotCollected> {
        let before = self.first.kubeadm_inputs.cluster.as_ref()?;
        let after = self.joined.kubeadm_inputs.cluster.as_ref()?;
        Ok(changed_settings(before, after))
    }

    /// Returns the settings of the cluster's `KubeletConfiguration` that changed between `kubeadm
    /// init` on the first node and the join of the other. Fails if either configuration could not
    /// be read.
    pub(in crate::invariant) fn changed_kubelet_settings(
        self,
    ) -> Result<Vec<ChangedSetting>, &'a NotCollected> {
        let before = self.first.kubeadm_inputs.kubelet.as_ref()?;
        let after = self.joined.kubeadm_inputs.kubelet.as_ref()?;
        Ok(changed_settings(before, after))
    }

    /// Whether this top-level key of the `ClusterConfiguration` changed between `kubeadm init` and
    /// the join. Fails if either configuration could not be read.
    pub(in crate::invariant) fn has_cluster_setting_changed(
        self,
        key: &str,
    ) -> Result<bool, &'a NotCollected> {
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

    /// Turns a text from the first control plane into the text that the joined one should have, by
    /// replacing the first node's address and API server port with those of the joined node.
    ///
    /// The actual address is only replaced if the advertised one does not occur.
    pub(in crate::invariant) fn with_joined_addresses(self, text: &str) -> String {
        let replace = |text: &str, value_of: fn(&Inspection) -> String| {
            replace_address(text, &value_of(self.first), &value_of(self.joined))
        };

        let with_address = replace(text, |node| advertised_address(node).to_string())
            .or_else(|| replace(text, |node| node.address.to_string()))
            .unwrap_or_else(|| text.to_owned());
        replace(&with_address, |node| bind_port(node).to_string()).unwrap_or(with_address)
    }

    /// Turns a text from the first control plane into the text that the joined one should have. The
    /// first node's name, or its kubelet's user `system:node:NAME`, becomes that of the joined
    /// node. In any other text, the addresses are replaced.
    pub(in crate::invariant) fn with_joined_name_or_addresses(self, text: &str) -> String {
        if text == self.first.name {
            self.joined.name.clone()
        } else if text == format!("system:node:{}", self.first.name) {
            format!("system:node:{}", self.joined.name)
        } else {
            self.with_joined_addresses(text)
        }
    }
}

fn was_written_by_kubeadm(node: &Inspection, path: &str) -> bool {
    node.files.get(path).is_some_and(|file| file.is_new)
}

/// kubeadm takes the node's actual address if none is configured, or `0.0.0.0`.
pub(crate) fn advertised_address(node: &Inspection) -> IpAddr {
    let configured = node.kubeadm_inputs.node.advertise_address.as_deref();
    configured
        .and_then(|text| text.parse().ok())
        .filter(|address: &IpAddr| !address.is_unspecified())
        .unwrap_or(node.address)
}

fn bind_port(node: &Inspection) -> u16 {
    let configured = node.kubeadm_inputs.node.bind_port;
    configured
        .filter(|port| *port != 0)
        .unwrap_or(DEFAULT_BIND_PORT)
}

/// Returns the settings that differ between two versions of a configuration, each with its old and
/// its new value, as far as those are set.
fn changed_settings(before: &Value, after: &Value) -> Vec<ChangedSetting> {
    let old_fields = fields::flatten(before);
    let new_fields = fields::flatten(after);

    let mut settings = Vec::new();
    for path in fields::changed_fields(&old_fields, &new_fields) {
        let mut values = Vec::new();
        values.extend(old_fields.get(&path).cloned());
        values.extend(new_fields.get(&path).cloned());
        settings.push(ChangedSetting { path, values });
    }
    settings
}

/// Replaces each occurrence of the address `from` with `to`. Returns `None` if there is nothing to replace.
fn replace_address(text: &str, from: &str, to: &str) -> Option<String> {
    let occurrences = find_address(text, from);
    if occurrences.is_empty() {
        return None;
    }

    let mut replaced = text.to_owned();
    // Going backwards keeps the remaining ranges valid.
    for range in occurrences.into_iter().rev() {
        replaced.replace_range(range, to);
    }
    Some(replaced)
}

/// Returns where an address occurs in the text. An occurrence next to a digit does not count, because 10.0.0.1 is
/// not a part of 10.0.0.11.
fn find_address(text: &str, address: &str) -> Vec<Range<usize>> {
    if address.is_empty() {
        return Vec::new();
    }

    text.match_indices(address)
        .map(|(start, _)| start..start + address.len())
        .filter(|range| !touches_digit(text, range))
        .collect()
}

/// Whether there is a digit directly before or after this range of the text.
fn touches_digit(text: &str, range: &Range<usize>) -> bool {
    text[..range.start].ends_with(|c: char| c.is_ascii_digit())
        || text[range.end..].starts_with(|c: char| c.is_ascii_digit())
}

/// Describes a value that differs between the joined and the first control plane: `--profiling is
/// "true", but not set on the first control plane`. `None` stands for a value that is not set.
pub(super) fn describe_difference(
    subject: impl Display,
    joined_value: Option<&str>,
    first_value: Option<&str>,
) -> String {
    let on_joined = describe_value(joined_value);
    let on_first = describe_value(first_value);
    format!("{subject} is {on_joined}, but {on_first} on the first control plane")
}

fn describe_value(value: Option<&str>) -> String {
    match value {
        Some(value) => format!("{value:?}"),
        None => "not set".to_owned(),
    }
}

/// Describes how a set on the joined node differs from the expected one, in up to two phrases:
/// `lacks a, b` and `also has c`. Returns nothing if the sets are equal.
pub(crate) fn describe_set_difference(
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

/// Shortens a path for messages by removing kubeadm's well-known folders: `etcd/server.crt`,
/// `admin.conf`.
pub(crate) fn short_path(path: &str) -> &str {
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
