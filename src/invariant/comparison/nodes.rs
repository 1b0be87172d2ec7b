//! Two control planes, and how their names, addresses and settings differ.

use std::collections::BTreeSet;
use std::fmt::Display;

use serde_json::Value;

use super::fields::{self, FieldPath};
use crate::event::inspection::{File, KubeadmInputs};
use crate::event::{Collected, Inspection, NotCollected};

/// A control plane that has joined, next to the first one.
#[derive(Clone, Copy)]
pub(in crate::invariant) struct Comparison<'a> {
    pub(in crate::invariant) first: &'a Inspection,
    pub(in crate::invariant) joined: &'a Inspection,
}

/// A file that kubeadm has written on both nodes.
pub(in crate::invariant) struct FileOnBoth<'a> {
    pub(in crate::invariant) path: &'a str,
    pub(in crate::invariant) first: &'a File,
    pub(in crate::invariant) joined: &'a File,
}

/// A field of the configuration in the cluster that has changed since `init`.
pub(in crate::invariant) struct ChangedSetting {
    pub(in crate::invariant) path: FieldPath,
    /// Its values before and after, as far as it was set.
    pub(in crate::invariant) values: Vec<String>,
}

impl<'a> Comparison<'a> {
    /// The files that kubeadm has written on both nodes. What was there before it ran is the user's business.
    pub(in crate::invariant) fn files_on_both(self) -> impl Iterator<Item = FileOnBoth<'a>> {
        let both = self.first.files.iter().filter_map(move |(path, first)| {
            Some(FileOnBoth {
                path,
                first,
                joined: self.joined.files.get(path)?,
            })
        });
        both.filter(|file| file.first.is_new && file.joined.is_new)
    }

    /// Do the nodes have different versions of kubeadm, which have different defaults?
    pub(in crate::invariant) fn has_version_skew(self) -> bool {
        self.first
            .inputs
            .version
            .as_ref()
            .zip(self.joined.inputs.version.as_ref())
            .is_some_and(|(first, joined)| first != joined)
    }

    /// What has changed in the `ClusterConfiguration` since `init`.
    pub(in crate::invariant) fn changed_cluster_settings(
        self,
    ) -> Result<Vec<ChangedSetting>, &'a NotCollected> {
        self.changed_settings(|inputs| &inputs.cluster)
    }

    /// What has changed in the cluster's `KubeletConfiguration` since `init`.
    pub(in crate::invariant) fn changed_kubelet_settings(
        self,
    ) -> Result<Vec<ChangedSetting>, &'a NotCollected> {
        self.changed_settings(|inputs| &inputs.kubelet)
    }

    fn changed_settings(
        self,
        config: fn(&KubeadmInputs) -> &Collected<Value>,
    ) -> Result<Vec<ChangedSetting>, &'a NotCollected> {
        let before = fields::flatten(config(&self.first.inputs).as_ref()?);
        let after = fields::flatten(config(&self.joined.inputs).as_ref()?);
        let with_values = |path| ChangedSetting {
            values: before
                .get(&path)
                .into_iter()
                .chain(after.get(&path))
                .cloned()
                .collect(),
            path,
        };
        Ok(fields::changed(&before, &after)
            .into_iter()
            .map(with_values)
            .collect())
    }

    /// Has this key at the top of the `ClusterConfiguration` changed since `init`?
    pub(in crate::invariant) fn has_changed(self, key: &str) -> Result<bool, &'a NotCollected> {
        Ok(self.first.inputs.cluster.as_ref()?[key] != self.joined.inputs.cluster.as_ref()?[key])
    }

    /// The phases that either node was told to skip.
    pub(in crate::invariant) fn skipped_phases(self) -> impl Iterator<Item = &'a str> {
        self.first
            .inputs
            .node
            .skipped_phases
            .iter()
            .chain(&self.joined.inputs.node.skipped_phases)
            .map(String::as_str)
    }

    /// A text of the first control plane, with the addresses and the runtime's socket of the joined one in the place of its own.
    pub(in crate::invariant) fn with_own_addresses(self, text: &str) -> String {
        let [first, joined] = [self.first, self.joined].map(|node| {
            let settings = &node.inputs.node;
            [
                settings.advertise_address.clone(),
                Some(node.address.to_string()),
                settings.cri_socket.clone(),
            ]
        });
        let mut pairs = first
            .into_iter()
            .zip(joined)
            .filter_map(|(from, to)| from.zip(to));
        pairs
            .find_map(|(from, to)| replace_whole(text, &from, &to))
            .unwrap_or_else(|| text.to_owned())
    }

    /// The same, and with the joined node's name if the text is the first one's name, or the user that is named after it.
    pub(in crate::invariant) fn with_own_identity(self, text: &str) -> String {
        match text.strip_suffix(&self.first.name) {
            Some(prefix @ ("" | "system:node:")) => format!("{prefix}{}", self.joined.name),
            _ => self.with_own_addresses(text),
        }
    }
}

/// Replaces `from` where no digit stands next to it: 10.0.0.1 is not in 10.0.0.11. `None` if it is not in the text.
fn replace_whole(text: &str, from: &str, to: &str) -> Option<String> {
    let is_whole = |start: &usize| {
        !text[..*start].ends_with(|c: char| c.is_ascii_digit())
            && !text[start + from.len()..].starts_with(|c: char| c.is_ascii_digit())
    };
    let starts: Vec<usize> = text
        .match_indices(from)
        .map(|(start, _)| start)
        .filter(is_whole)
        .collect();
    if from.is_empty() || starts.is_empty() {
        return None;
    }

    let mut replaced = text.to_owned();
    for start in starts.into_iter().rev() {
        replaced.replace_range(start..start + from.len(), to);
    }
    Some(replaced)
}

/// `--profiling is "true", but not set on the first control plane`.
pub(in crate::invariant) fn describe_difference(
    what: impl Display,
    joined: Option<&str>,
    first: Option<&str>,
) -> String {
    let [joined, first] = [joined, first]
        .map(|value| value.map_or_else(|| "not set".to_owned(), |value| format!("{value:?}")));
    format!("{what} is {joined}, but {first} on the first control plane")
}

/// How a set differs from what the first control plane suggests: `lacks a, b` and `also has c`.
pub(in crate::invariant) fn describe_set(
    joined: &BTreeSet<String>,
    expected: &BTreeSet<String>,
) -> Vec<String> {
    let parts = [
        ("lacks", expected.difference(joined)),
        ("also has", joined.difference(expected)),
    ];
    let parts = parts
        .into_iter()
        .map(|(how, items)| (how, items.map(String::as_str).collect::<Vec<_>>()));
    parts
        .filter(|(_, items)| !items.is_empty())
        .map(|(how, items)| format!("{how} {}", items.join(", ")))
        .collect()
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
        let replace = |text| replace_whole(text, "10.0.0.1", "10.0.0.22");
        assert_eq!(
            replace("https://10.0.0.1:2379,10.0.0.11,10.0.0.1").as_deref(),
            Some("https://10.0.0.22:2379,10.0.0.11,10.0.0.22")
        );
        assert_eq!(replace("110.0.0.1"), None);
    }
}
