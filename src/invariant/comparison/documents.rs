//! The differences between a document on a joined control plane and the same one on the first.

use super::fields::{FieldPath, flatten};
use super::nodes::{Comparison, describe_difference, file_name};
use super::patches::patched_fields;

/// How a document may differ on the two nodes, apart from their names and addresses.
#[derive(Debug, Default)]
pub(in crate::invariant) struct Allowed {
    /// Fields that may have any value, or none.
    pub(in crate::invariant) free: Vec<FieldPath>,
    /// Fields that the configuration sets for all nodes, so that they may keep the first one's address.
    pub(in crate::invariant) fixed: Vec<FieldPath>,
    /// Values of settings that have changed. A field that contains one may differ.
    pub(in crate::invariant) changed_values: Vec<String>,
    /// Whether the defaults differ, as between two versions. Only flags that both nodes have can then be compared.
    pub(in crate::invariant) has_other_defaults: bool,
}

impl Allowed {
    /// Allows what the patches for this target ask for in the document at `path`. A patch that both nodes have excuses no difference.
    pub(in crate::invariant) fn add_patches(
        &mut self,
        target: &str,
        path: &str,
        nodes: Comparison<'_>,
    ) {
        for (node, other) in [(nodes.first, nodes.joined), (nodes.joined, nodes.first)] {
            let Some(document) = node.document(path) else {
                continue;
            };
            for patch in node
                .inputs
                .patches
                .iter()
                .filter(|patch| patch.file.starts_with(target))
            {
                let fields = if other.inputs.patches.contains(patch) {
                    &mut self.fixed
                } else {
                    &mut self.free
                };
                fields.extend(patched_fields(patch, document));
            }
        }
    }

    /// The differences in the document at `path` that are not allowed.
    pub(in crate::invariant) fn other_differences(
        &self,
        path: &str,
        nodes: Comparison<'_>,
    ) -> Vec<String> {
        let Some((first, joined)) = nodes.first.document(path).zip(nodes.joined.document(path))
        else {
            return Vec::new();
        };
        let [first, joined] = [first, joined].map(flatten);

        let only_joined = joined.keys().filter(|field| !first.contains_key(field));
        let mut differences = Vec::new();
        for field in first.keys().chain(only_joined) {
            let [on_first, on_joined] =
                [&first, &joined].map(|fields| fields.get(field).map(String::as_str));
            if !self.allows(field, on_first, on_joined, nodes) {
                differences.push(describe_difference(
                    format!("{field} in {}", file_name(path)),
                    on_joined,
                    on_first,
                ));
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
        let is_among = |fields: &[FieldPath]| fields.iter().any(|other| field.is_within(other));
        if is_among(&self.free) || first == joined && is_among(&self.fixed) {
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
            nodes.with_own_identity(first)
        } else {
            nodes.with_own_addresses(first)
        };
        expected == joined
            || self
                .changed_values
                .iter()
                .any(|value| first.contains(value) || joined.contains(value))
    }
}
