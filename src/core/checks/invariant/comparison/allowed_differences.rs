//! The differences between a document on a joined control plane and the same one on the first.

use super::control_plane_pair::{ControlPlanePair, describe_difference, short_path};
use super::fields::{FieldPath, flatten};
use super::patches::patched_fields;
use joinder_model::event::Inspection;

/// How a document may differ on the two nodes, apart from their names and addresses.
#[derive(Debug, Default)]
pub(crate) struct AllowedDifferences {
    /// Fields that may have any value, or none.
    pub(in crate::invariant) ignored_fields: Vec<FieldPath>,
    /// Fields that the configuration sets for all nodes, so that they may keep the first one's address.
    pub(in crate::invariant) cluster_wide_fields: Vec<FieldPath>,
    /// Values of settings that have changed. A field that contains one may differ.
    pub(in crate::invariant) changed_values: Vec<String>,
    /// Whether the defaults differ, as between two versions. Only flags that both nodes have can then be compared.
    pub(in crate::invariant) defaults_may_differ: bool,
}

impl AllowedDifferences {
    /// Allows the differences that kubeadm's `--patches` cause in the document at `path`. `target`
    /// is kubeadm's name for that document, such as `etcd`, with which the file names of its
    /// patches begin.
    pub(in crate::invariant) fn add_patches(
        &mut self,
        target: &str,
        path: &str,
        nodes: ControlPlanePair<'_>,
    ) {
        self.add_patches_of(nodes.first, nodes.joined, target, path);
        self.add_patches_of(nodes.joined, nodes.first, target, path);
    }

    /// Allows the differences that a changed setting may cause anywhere in a document: a field may differ if it
    /// contains the old or the new value.
    pub(in crate::invariant) fn allow_effects_of_changed_setting(
        &mut self,
        old_and_new_values: Vec<String>,
    ) {
        for value in old_and_new_values {
            // These values would excuse fields that have nothing to do with the setting.
            let is_too_common = matches!(value.as_str(), "" | "\"\"" | "true" | "false");
            if !is_too_common {
                self.changed_values.push(value);
            }
        }

        // The setting may also change the defaults of fields that do not contain its value.
        self.defaults_may_differ = true;
    }

    /// Allows the differences that the kubeadm patches of `node` cause in the document at `path`. The file names
    /// of the patches for that document begin with `target`, as `etcd+merge.yaml` begins with `etcd`.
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

        for patch in &node.kubeadm_inputs.patches {
            if !patch.file.starts_with(target) {
                continue;
            }

            let fields = patched_fields(patch, document);
            if other_node.kubeadm_inputs.patches.contains(patch) {
                // Normally the joined node must have its own address wherever the first node has its own. But both
                // have this patch, which gives them the same values, even if those contain an address.
                self.cluster_wide_fields.extend(fields);
            } else {
                // Only one node has this patch, so its fields are not compared.
                self.ignored_fields.extend(fields);
            }
        }
    }

    /// Compares the YAML document at `path` on the first and on the joined control plane, field by
    /// field, and describes each difference that is not allowed. Returns nothing if either node
    /// lacks the document.
    pub(in crate::invariant) fn find_forbidden_differences(
        &self,
        path: &str,
        nodes: ControlPlanePair<'_>,
    ) -> Vec<String> {
        let Some(first_fields) = nodes.first.document(path).map(flatten) else {
            return Vec::new();
        };
        let Some(joined_fields) = nodes.joined.document(path).map(flatten) else {
            return Vec::new();
        };
        // Each field is visited once: first those of the first node, then those that only the joined node has.
        let only_on_joined = joined_fields
            .keys()
            .filter(|field| !first_fields.contains_key(field));

        let mut differences = Vec::new();
        for field in first_fields.keys().chain(only_on_joined) {
            let first_value = first_fields.get(field).map(String::as_str);
            let joined_value = joined_fields.get(field).map(String::as_str);

            if !self.allows_field(field, first_value, joined_value, nodes) {
                let subject = format!("{field} in {}", short_path(path));
                differences.push(describe_difference(subject, joined_value, first_value));
            }
        }
        differences
    }

    /// Whether a field may have these values on the first and on the joined control plane. A value is `None` if the
    /// field is not set on that node.
    ///
    /// Normally the values must be equal, except that each node must have its own address in them.
    fn allows_field(
        &self,
        field: &FieldPath,
        first_value: Option<&str>,
        joined_value: Option<&str>,
        nodes: ControlPlanePair<'_>,
    ) -> bool {
        if field.is_within_any(&self.ignored_fields) {
            return true;
        }
        // A value that is configured for the whole cluster may contain the first node's address on both nodes.
        if first_value == joined_value && field.is_within_any(&self.cluster_wide_fields) {
            return true;
        }

        match (first_value, joined_value) {
            (Some(first), Some(joined)) => self.allows_values(field, first, joined, nodes),
            // Only one node has the field, as can happen with two versions of kubeadm.
            _ => self.defaults_may_differ,
        }
    }

    /// Whether a field that both control planes have may be `first` on the first one and `joined` on the other.
    fn allows_values(
        &self,
        field: &FieldPath,
        first: &str,
        joined: &str,
        nodes: ControlPlanePair<'_>,
    ) -> bool {
        // The defaults of the two nodes can differ, as with two versions of kubeadm.
        if self.may_have_other_default(field) {
            return true;
        }
        // The cluster's configuration was changed after `init`, so the first node has the old value of that setting.
        if self.contains_changed_setting(first) || self.contains_changed_setting(joined) {
            return true;
        }
        joined == expected_on_joined_node(field, first, nodes)
    }

    /// Whether this field may differ merely because the two nodes have different defaults, as with two versions of
    /// kubeadm. Only command-line flags other than `--feature-gates` must be the same even then.
    fn may_have_other_default(&self, field: &FieldPath) -> bool {
        let is_stable_flag = field.flag().is_some_and(|flag| flag != "--feature-gates");
        self.defaults_may_differ && !is_stable_flag
    }

    fn contains_changed_setting(&self, value: &str) -> bool {
        self.changed_values
            .iter()
            .any(|changed| value.contains(changed))
    }
}

/// Returns the value that a field should have on the joined control plane: the one on the first control plane, but
/// with the joined node's own address.
fn expected_on_joined_node(
    field: &FieldPath,
    first_value: &str,
    nodes: ControlPlanePair<'_>,
) -> String {
    // The node's name is only replaced in `--name`. A node may be called `control-plane`, and a label that happens to
    // have this value must stay as it is.
    if field.flag() == Some("--name") {
        nodes.with_joined_name_or_addresses(first_value)
    } else {
        nodes.with_joined_addresses(first_value)
    }
}
