//! Keeps Ansible away from the user's real machines, with the plugin `ansible_guard.py`, which checks each connection inside Ansible.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::step::{Result, StepError};
use joinder_cluster::Cluster;

const PLUGIN: &str = include_str!("ansible_guard.py");
const NODES_FILE: &str = "nodes.txt";
const REFUSED_FILE: &str = "refused.txt";
/// The plugin creates it.
const LOADED_FILE: &str = "loaded.txt";
const MAX_LISTED_HOSTS: usize = 3;

pub(super) struct AnsibleGuard {
    /// For `ANSIBLE_VARS_PLUGINS`.
    pub(super) directory: PathBuf,
}

impl AnsibleGuard {
    pub(super) fn write(parent: &Path, cluster: &Cluster) -> io::Result<Self> {
        let directory = parent.join("vars_plugins");
        // Under sudo, Python would create this for root, and joinder could not empty it.
        fs::create_dir_all(directory.join("__pycache__"))?;

        let nodes: Vec<String> = cluster
            .nodes
            .iter()
            .map(|node| format!("{} {}", node.name, node.address))
            .collect();
        fs::write(directory.join(NODES_FILE), nodes.join("\n"))?;
        fs::write(directory.join(REFUSED_FILE), "")?;
        fs::write(directory.join("joinder_guard.py"), PLUGIN)?;
        Ok(Self { directory })
    }

    pub(super) fn was_loaded(&self) -> bool {
        self.directory.join(LOADED_FILE).exists()
    }

    /// A playbook can ignore the plugin's errors, so they also fail the step.
    pub(super) fn check_nothing_was_refused(&self) -> Result<()> {
        let refused = fs::read_to_string(self.directory.join(REFUSED_FILE)).map_err(|error| {
            StepError::failed("cannot read which hosts Ansible has tried", error)
        })?;
        let hosts: BTreeSet<&str> = refused.lines().collect();
        if hosts.is_empty() {
            return Ok(());
        }

        let examples: Vec<&str> = hosts.into_iter().take(MAX_LISTED_HOSTS).collect();
        Err(StepError::Failed(format!(
            "joinder kept Ansible from running tasks outside the test nodes, on {}; remove the inventory, the `delegate_to` or the \
             connection variable that leads there, or skip those tasks",
            examples.join(", ")
        )))
    }
}
