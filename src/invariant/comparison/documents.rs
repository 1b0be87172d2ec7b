//! The differences between a document on a joined control plane and the same one on the first.

use super::fields::{FieldPath, flatten};
use super::nodes::{Comparison, describe_difference, file_name};
use super::patches::patched_fields;
use crate::event::Inspection;

/// How a document may differ on the two nodes, apart from their names and addresses.
#[derive(Debug, Default)]
pub(in crate::invariant) struct AllowedDifferences {
    /// Fields that may have any value, or none.
    pub(in crate::invariant) free_fields: Vec<FieldPath>,
    /// Fields that the configuration sets for all nodes, so that they may keep the first one's address.
    pub(in crate::invariant) shared_fields: Vec<FieldPath>,
    /// Values of settings that have changed. A field that contains one may differ.
    pub(in crate::invariant) changed_values: Vec<String>,
    /// Whether the defaults differ, as between two versions. Only flags that both nodes have can then be compared.
    pub(in crate::invariant) has_other_defaults: bool,
}

impl AllowedDifferences {
    /// Allows what the patches for this target ask for in the document at `path`. A patch that both nodes have excuses no difference.
    pub(in crate::invariant) fn add_patches(
        &mut self,
        target: &str,
        path: &str,
        nodes: Comparison<'_>,
    ) {
        self.add_patches_of(nodes.first, nodes.joined, target, path);
        self.add_patches_of(nodes.joined, nodes.first, target, path);
    }

    fn add_patches_of(
        &mut self,
        node: &Inspection,
        other_node: &Inspection,
        target: &str,
        path: &str,
    ) {
        let Some(document) = node.document(path) else {
            return;
        };

        let patches = node.kubeadm_inputs.patches.iter();
        for patch in patches.filter(|patch| patch.file.starts_with(target)) {
            let fields = patched_fields(patch, document);
            if other_node.kubeadm_inputs.patches.contains(patch) {
                self.shared_fields.extend(fields);
            } else {
                self.free_fields.extend(fields);
            }
        }
    }

    /// The differences in the document at `path` that are not allowed.
    pub(in crate::invariant) fn find_other_differences(
        &self,
        path: &str,
        nodes: Comparison<'_>,
    ) -> Vec<String> {
        let (Some(first), Some(joined)) = (nodes.first.document(path), nodes.joined.document(path))
        else {
            return Vec::new();
        };
        let first = flatten(first);
        let joined = flatten(joined);
        let only_on_joined = joined.keys().filter(|field| !first.contains_key(field));

        let mut differences = Vec::new();
        for field in first.keys().chain(only_on_joined) {
            let on_first = first.get(field).map(String::as_str);
            let on_joined = joined.get(field).map(String::as_str);

            if !self.allows(field, on_first, on_joined, nodes) {
                let subject = format!("{field} in {}", file_name(path));
                differences.push(describe_difference(subject, on_joined, on_first));
            }
        }
        differences
    }

    fn allows(
        &self,
        field: &FieldPath,
        first: Option<&str>,
        joined: Option<&str>,
        nodes: Comparison<'_>,
    ) -> bool {
        if field.is_within_any(&self.free_fields) {
            return true;
        }
        if first == joined && field.is_within_any(&self.shared_fields) {
            return true;
        }

        let (Some(first), Some(joined)) = (first, joined) else {
            return self.has_other_defaults;
        };
        if self.has_other_defaults && field.flag().is_none_or(|flag| flag == "--feature-gates") {
            return true;
        }

        // a name is replaced only where one belongs: a node may be called `control-plane`, like the value of a label
        let expected = if field.flag() == Some("--name") {
            nodes.with_joined_identity(first)
        } else {
            nodes.with_joined_addresses(first)
        };
        let contains_changed_value = self
            .changed_values
            .iter()
            .any(|value| first.contains(value) || joined.contains(value));
        joined == expected || contains_changed_value
    }
}
