//! The Ansible inventory of the test nodes.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::ssh::{SSH_USER, SshFiles};
use crate::step::{Result, StepError};
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{Cluster, EmptySelection, Topology, check_selector};
use joinder_model::workflow::{Findings, KeyPath, Selector, SelectorTerm};
use joinder_system::shell::quoted;

/// Ansible fills these itself.
const RESERVED_GROUPS: [&str; 2] = ["all", "ungrouped"];
const ROLE_GROUPS: [(&str, Role); 2] = [
    ("control_planes", Role::ControlPlane),
    ("workers", Role::Worker),
];
/// Each with the group that it contains.
const KUBESPRAY_GROUPS: [(&str, &str); 3] = [
    ("kube_control_plane", "control_planes"),
    ("kube_node", "workers"),
    ("etcd", "control_planes"),
];

/// How Ansible reaches the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(super) enum AnsibleConnection {
    /// As root, with `community.docker.docker`.
    #[default]
    Docker,
    /// As a user with sudo. It needs `forInstaller` in `cluster`.
    Ssh,
}

/// The keys of `install` that shape the inventory.
pub(super) struct InventorySettings<'a> {
    pub(super) connection: AnsibleConnection,
    pub(super) groups: &'a BTreeMap<String, Selector>,
    pub(super) group_vars: Option<PathBuf>,
}

impl InventorySettings<'_> {
    pub(super) fn check(&self, path: &KeyPath, topology: &Topology, findings: &mut Findings<'_>) {
        // These are warnings, because `--image` or an earlier task can provide what is missing.
        if self.connection == AnsibleConnection::Ssh
            && !topology.spec.for_installer
            && topology.spec.image.is_none()
        {
            findings.warn(
                &path.key("connection"),
                "the nodes only have an SSH server with `forInstaller: true` in `cluster`",
            );
        }
        if let Some(directory) = self.group_vars.as_ref().filter(|path| !path.is_dir()) {
            let message = format!(
                "{} is not a directory; `groupVars` is relative to `dir`, or else to the current directory",
                directory.display()
            );
            findings.warn(&path.key("groupVars"), message);
        }

        for (name, selector) in self.groups {
            let path = path.key("groups");
            if name.is_empty() {
                findings.report(&path, "a group needs a name");
            }
            if RESERVED_GROUPS.contains(&name.as_str()) {
                findings.report_with_help(
                    &path,
                    format!("Ansible fills the group {name} itself"),
                    "remove it",
                );
            }
            // A playbook may need a group to exist even if it is empty, as that of the workers often is.
            let may_be_empty = selector.0.iter().all(|term| *term == SelectorTerm::Workers);
            let empty_selection = if may_be_empty {
                EmptySelection::AllowedIf(true)
            } else {
                EmptySelection::Never
            };
            if check_selector(selector, topology, empty_selection, &path, findings).depends_on_etcd
            {
                findings.report_with_help(
                    &path,
                    "a group cannot depend on the state of etcd",
                    "name its nodes, as in `cp1` or `workers`",
                );
            }
        }
    }

    /// Names the entries of `groupVars` that Ansible will ignore, because the inventory has no such group.
    pub(super) fn find_unused_group_vars(&self) -> Result<Vec<String>> {
        let Some(directory) = &self.group_vars else {
            return Ok(Vec::new());
        };
        let entries = fs::read_dir(directory).map_err(|error| {
            StepError::failed(
                format!(
                    "cannot read the directory {} of `groupVars`",
                    directory.display()
                ),
                error,
            )
        })?;

        let mut unused = Vec::new();
        for entry in entries.flatten() {
            let file_name = entry.file_name().to_string_lossy().into_owned();
            let group = file_name.split('.').next().unwrap_or_default();
            if !group.is_empty() && !self.has_group(group) {
                unused.push(file_name);
            }
        }
        unused.sort();
        Ok(unused)
    }

    fn has_group(&self, name: &str) -> bool {
        self.groups.contains_key(name)
            || RESERVED_GROUPS.contains(&name)
            || ROLE_GROUPS.iter().any(|(group, _)| *group == name)
            || KUBESPRAY_GROUPS.iter().any(|(group, _)| *group == name)
    }
}

pub(super) struct Inventory<'a> {
    pub(super) settings: &'a InventorySettings<'a>,
    pub(super) topology: &'a Topology,
    pub(super) cluster: &'a Cluster,
    pub(super) ssh: Option<&'a SshFiles>,
}

impl Inventory<'_> {
    /// Each host gets the variables of `env` in lower case. Returns the path of the inventory.
    pub(super) fn write(&self, directory: &Path, env: &[(&str, String)]) -> io::Result<PathBuf> {
        let mut vars = self.connection_variables();
        for (name, value) in env {
            vars[name.to_lowercase()] = json!(value);
        }
        let inventory = json!({"all": {"vars": vars, "children": self.groups()}});

        let path = directory.join("inventory.json");
        fs::write(&path, format!("{inventory:#}\n"))?;
        if let Some(group_vars) = &self.settings.group_vars {
            symlink(group_vars.canonicalize()?, directory.join("group_vars"))?;
        }
        Ok(path)
    }

    fn groups(&self) -> Map<String, Value> {
        let mut groups = Map::new();
        for (name, role) in ROLE_GROUPS {
            groups.insert(name.to_owned(), self.group_of(|node| node.role == role));
        }
        for (name, child) in KUBESPRAY_GROUPS {
            groups.insert(name.to_owned(), json!({"children": {child: {}}}));
        }
        for (name, selector) in self.settings.groups {
            let selected = self.topology.select(selector).nodes;
            let is_selected = |node: &Node| {
                let mut planned = self.topology.nodes.iter();
                planned.any(|planned| {
                    planned.name == node.name && selected.contains(&planned.numbered())
                })
            };
            groups.insert(name.clone(), self.group_of(is_selected));
        }
        groups
    }

    /// Each host repeats the connection, because a playbook's `group_vars` override those of the inventory.
    fn group_of(&self, is_member: impl Fn(&Node) -> bool) -> Value {
        let mut hosts = Map::new();
        for node in self.cluster.nodes.iter().filter(|node| is_member(node)) {
            let mut vars = self.connection_variables();
            vars["ip"] = json!(node.address);
            vars["ansible_host"] = json!(node.address);
            vars["ansible_docker_host"] = json!(node.name);
            hosts.insert(node.name.clone(), vars);
        }
        json!({"hosts": hosts})
    }

    fn connection_variables(&self) -> Value {
        match (self.settings.connection, self.ssh) {
            (AnsibleConnection::Ssh, Some(ssh)) => json!({
                "ansible_connection": "ssh",
                "ansible_user": SSH_USER,
                "ansible_port": 22,
                "ansible_ssh_private_key_file": ssh.key.to_string_lossy(),
                "ansible_ssh_common_args": format!("-F {}", quoted(&ssh.config.to_string_lossy())),
                // By default, a connection outlasts the playbook for a minute, and would lead to a node that is gone.
                "ansible_ssh_args": "-o ControlMaster=no",
                "ansible_pipelining": true,
            }),
            _ => json!({"ansible_connection": "community.docker.docker", "ansible_user": "root"}),
        }
    }
}
