//! How one node differs from the others: all entries of a workflow's `cluster.nodes` that select it, taken together.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::node::{NodeFile, Role};
use super::selector_term::{TermMatch, match_term};
use crate::workflow::NodeSettings;

/// systemd does not pass its own environment on to services.
const SERVICE_ENV_FILE: &str = "/etc/systemd/system.conf.d/joinder-env.conf";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MergedNodeSettings {
    pub(crate) hostname: Option<String>,
    pub(crate) env: BTreeMap<String, String>,
    files: BTreeMap<String, String>,
    pub(crate) mounts: Vec<String>,
    /// Texts with changes to kubeadm's documents, in order.
    pub(crate) kubeadm: Vec<String>,
}

impl MergedNodeSettings {
    /// `name` is that of the node's container.
    pub(crate) fn for_node(entries: &[NodeSettings], name: &str, role: Role) -> Self {
        let mut merged = Self::default();
        for entry in entries.iter().filter(|entry| selects(entry, name, role)) {
            merged.add(entry);
        }
        merged
    }

    fn add(&mut self, entry: &NodeSettings) {
        if entry.hostname.is_some() {
            self.hostname.clone_from(&entry.hostname);
        }
        for (name, value) in &entry.env.0 {
            self.env.insert(name.clone(), value.0.clone());
        }
        for (path, text) in &entry.files.0 {
            self.files.insert(path.clone(), text.0.clone());
        }
        self.mounts.extend_from_slice(&entry.mounts);
        self.kubeadm.extend(entry.kubeadm.clone());
    }

    /// The files that are written into the node before it starts.
    pub(super) fn node_files(&self) -> Vec<NodeFile> {
        let mut files = Vec::new();
        for (path, text) in &self.files {
            let mode = if text.starts_with("#!") { 0o755 } else { 0o644 };
            files.push(NodeFile::new(path, mode, text.as_str()));
        }
        if !self.env.is_empty() {
            files.push(NodeFile::new(SERVICE_ENV_FILE, 0o644, self.service_env()));
        }
        files
    }

    fn service_env(&self) -> String {
        let mut text = "[Manager]\n".to_owned();
        for (name, value) in &self.env {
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

fn selects(entry: &NodeSettings, name: &str, role: Role) -> bool {
    let is_first = role == Role::ControlPlane && name.ends_with("-1");
    let mut terms = entry.nodes.0.iter();
    terms.any(|term| match_term(term, name, role, is_first) == TermMatch::Selected)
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
