//! How one node differs from the others: all entries of a workflow's `cluster.nodes` that select it, taken together.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::mount::{CopiedMount, mount_target};
use crate::node::NodeFile;
use crate::select::selector_term::{TermMatch, match_term};
use joinder_model::event::Role;
use joinder_model::workflow::{NodeSettings, OrderedMap, Scalar, Selector};

/// systemd does not pass its own environment on to services.
const SERVICE_ENV_FILE: &str = "/etc/systemd/system.conf.d/joinder-env.conf";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MergedNodeSettings {
    pub(crate) hostname: Option<String>,
    pub(crate) env: BTreeMap<String, String>,
    files: BTreeMap<String, String>,
    pub(crate) mounts: Vec<String>,
    /// Texts with changes to kubeadm's documents, in order.
    pub kubeadm: Vec<String>,
}

impl MergedNodeSettings {
    /// Merges, in order, all entries of a workflow's `cluster.nodes` that select the node with this container name and role.
    pub(crate) fn for_node(entries: &[NodeSettings], name: &str, role: Role) -> Self {
        let mut merged = Self::default();
        for entry in entries.iter().filter(|entry| selects(entry, name, role)) {
            merged.add(entry);
        }
        merged
    }

    /// Merges one more entry into these settings. Its host name, variables, files and mounts replace earlier ones, and its
    /// kubeadm patches are appended.
    fn add(&mut self, entry: &NodeSettings) {
        if entry.hostname.is_some() {
            self.hostname.clone_from(&entry.hostname);
        }
        self.env.extend(to_text_map(&entry.env));
        self.files.extend(to_text_map(&entry.files));
        for target in entry.mounts.iter().filter_map(|mount| mount_target(mount)) {
            self.mounts
                .retain(|earlier| mount_target(earlier) != Some(target));
        }
        self.mounts.extend_from_slice(&entry.mounts);
        self.kubeadm.extend(entry.kubeadm.clone());
    }

    /// The mounts that the engine makes.
    pub(crate) fn binds(&self) -> Vec<String> {
        let mut binds = self.mounts.clone();
        binds.retain(|mount| CopiedMount::parse(mount).is_none());
        binds
    }

    /// The mounts that are copied into the node.
    pub(crate) fn copies(&self) -> BTreeSet<CopiedMount> {
        self.mounts
            .iter()
            .filter_map(|mount| CopiedMount::parse(mount))
            .collect()
    }

    /// Returns the files to write into the node before it starts: the workflow's own files, of which scripts are made
    /// executable, and one that passes the workflow's environment variables to systemd's services.
    pub(crate) fn node_files(&self) -> Vec<NodeFile> {
        let mut files = Vec::new();
        for (path, text) in &self.files {
            let is_script = text.starts_with("#!");
            let mode = if is_script { 0o755 } else { 0o644 };
            files.push(NodeFile::new(path, mode, text.as_str()));
        }
        if !self.env.is_empty() {
            files.push(NodeFile::new(SERVICE_ENV_FILE, 0o644, self.service_env()));
        }
        files
    }

    /// Returns the text of a systemd configuration file that sets the node's environment variables for all services.
    fn service_env(&self) -> String {
        let mut text = "[Manager]\n".to_owned();
        for (name, value) in &self.env {
            // In a quoted value, systemd interprets backslash escapes, and `%` begins a specifier.
            let escaped = value
                .replace('\\', "\\\\")
                .replace('"', "\\\"")
                .replace('\n', "\\n")
                .replace('%', "%%");
            let _ = writeln!(text, "DefaultEnvironment=\"{name}={escaped}\"");
        }
        text
    }
}

/// Converts a map in a workflow, such as `env`, to plain texts.
pub(crate) fn to_text_map(map: &OrderedMap<Scalar>) -> BTreeMap<String, String> {
    let mut texts = BTreeMap::new();
    for (key, Scalar(value)) in map.iter() {
        texts.insert(key.clone(), value.clone());
    }
    texts
}

/// Returns whether an entry of a workflow's `cluster.nodes` applies to the node with this container name and role.
fn selects(entry: &NodeSettings, name: &str, role: Role) -> bool {
    // A container's name ends with its number within its role, as in `joinder-control-plane-1`.
    let is_first = role == Role::ControlPlane && name.ends_with("-1");
    let Selector(terms) = &entry.nodes;
    terms
        .iter()
        .any(|term| match_term(term, name, role, is_first) == TermMatch::Selected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_entries_win_and_services_get_the_environment() {
        let entries: Vec<NodeSettings> = serde_json::from_str(
            r#"[
                {"nodes": "all", "env": {"A": "all", "B": "50% \"b\""}, "hostname": "any"},
                {"nodes": "secondaries", "env": {"A": "second"}},
                {"nodes": "workers", "hostname": "worker"}
            ]"#,
        )
        .expect("entries");

        let first = MergedNodeSettings::for_node(&entries, "a-control-plane-1", Role::ControlPlane);
        let eleventh =
            MergedNodeSettings::for_node(&entries, "a-control-plane-11", Role::ControlPlane);

        assert_eq!(first.env["A"], "all");
        assert_eq!(eleventh.hostname.as_deref(), Some("any"));
        assert_eq!(
            eleventh.service_env(),
            "[Manager]\nDefaultEnvironment=\"A=second\"\nDefaultEnvironment=\"B=50%% \\\"b\\\"\"\n"
        );
    }
}
