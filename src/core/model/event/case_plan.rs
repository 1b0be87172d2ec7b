//! What is known about a case before it runs, as recorded in its first event.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::{ClusterWatch, PrivateValues};
use crate::retired_keys::drop_retired_keys;

/// What a fast cluster does differently, for reports.
pub const FAST_MODE_SUMMARY: &str =
    "shorter waits around kubeadm, which may leave RSA keys and the kubelet's retries untested";

/// Facts about a case that verdicts need, in addition to the descriptions of its tasks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct CasePlan {
    /// The cluster's name, with which its nodes' names begin.
    pub cluster: String,
    /// How many learners etcd allows at a time.
    pub max_learners: usize,
    /// What the time limits were multiplied with (`--patience`); 0 in format 3, which has no such factor.
    #[serde(default)]
    pub patience: u32,
    /// Whether the cluster is fast, by `--fast` or by its workflow.
    #[serde(rename = "fast", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_fast: bool,
    /// Whether `--fast-upgrades` has shortened an upgrade of a cluster that is not fast.
    #[serde(
        rename = "fast_upgrades",
        default,
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub has_fast_upgrades: bool,
    /// Programs that the user provided instead of those in the image: `kubeadm`, `kubelet`, `etcd`.
    #[serde(rename = "replaced")]
    pub replaced_programs: Vec<String>,
    /// What flags such as `--config` and `--endpoint` have changed in the workflow's cluster.
    #[serde(rename = "changes", default, skip_serializing_if = "Vec::is_empty")]
    pub changes_by_flags: Vec<String>,
    /// A short hash of the contents of the replaced programs and of `--config`, which may change under the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inputs_id: Option<String>,
    /// Whether the user named an image that is not a release, so that its versions do not say which bugs it has.
    #[serde(default)]
    #[serde(rename = "own_image")]
    pub has_custom_image: bool,
    /// Whether `--image` has named the image.
    #[serde(
        rename = "image_flag",
        default,
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub has_image_flag: bool,
    /// The image that the cluster is created from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_image: Option<Box<UsedImage>>,
    /// The image that the last step `upgrade` goes to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade_image: Option<Box<UsedImage>>,
    /// Whether an inconclusive invariant lacks evidence that joinder tried to collect. In events of joinder 0.2.0 and older, it
    /// may as well have had nothing to judge.
    #[serde(default)]
    pub requires_evidence: bool,
    /// Whether its steps and faults publish their intents, its nodes report how etcd ends, and its clients list and watch. Not in
    /// records before joinder 0.8.
    #[serde(default)]
    pub has_intents: bool,
    /// The names of the invariants that its workflow turns off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub invariants_off: Vec<String>,
    /// The cluster that its commands create, if joinder watches one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch: Option<ClusterWatch>,
    /// The workflow of this case, with imports, variables and matrix resolved. It can be read like a file and gives the same plan.
    #[serde(deserialize_with = "without_retired_keys")]
    pub workflow: Value,
    /// The `env` of its file, which `workflow` lacks.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The addresses that `workflow` may contain because joinder has chosen a subnet for it, by the names of their templates.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub chosen_addresses: BTreeMap<String, String>,
    /// What `workflow` and `env` contain that is not for others to read.
    #[serde(default, skip_serializing_if = "PrivateValues::is_empty")]
    pub private: PrivateValues,
}

fn without_retired_keys<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    let mut workflow = Value::deserialize(deserializer)?;
    drop_retired_keys(&mut workflow);
    Ok(workflow)
}

impl CasePlan {
    /// Lists what the user has changed that makes the results of a case differ from those of a standard run: programs that replace
    /// those of the node image, flags that change the cluster, and time limits that `--patience` has multiplied.
    pub fn customizations(&self) -> Vec<String> {
        let mut customizations = self.replaced_programs.clone();
        customizations.extend_from_slice(&self.changes_by_flags);
        if self.patience > 1 {
            customizations.push(format!("limits × {}", self.patience));
        }
        customizations
    }
}

/// An image that a case runs with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsedImage {
    /// As the user wrote it, if they did.
    pub name: String,
    /// Its version of Kubernetes; empty for etcd alone.
    pub kubernetes: String,
    /// Its version of etcd; empty if that is not known.
    pub etcd: String,
    /// Its short ID, if it is the user's own build: that may be built again under the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "own_id")]
    pub custom_id: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskPlan {
    /// Counts from 1.
    pub index: usize,
    /// The index of the group that it belongs to.
    pub group: Option<usize>,
    pub name: String,
    /// What it does, in a few words.
    #[serde(rename = "what")]
    pub summary: String,
    /// A longer description; may be empty.
    pub description: String,
    #[serde(rename = "limit")]
    pub timeout: Duration,
    /// Whether it runs even after a failure or a stop.
    pub force: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignore_error: bool,
    #[serde(default)]
    pub role: TaskRole,
    #[serde(default)]
    pub lines: TaskLines,
    /// Its script without comments, if that is short.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_long_script: bool,
}

impl TaskPlan {
    pub fn summary_with_script(&self) -> String {
        match &self.script {
            Some(script) => format!("{}: `{}`", self.summary, script.replace('\n', " ↵ ")),
            None => self.summary.clone(),
        }
    }
}

/// What the account of a failure says about a task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TaskRole {
    /// It may change the cluster. Records before joinder 0.6 have no other role.
    #[default]
    Action,
    Installer,
    /// It only waits or checks, or has events of its own that say what it does.
    Passive,
}

/// Where a task is written, each as `FILE:LINE`. Records before joinder 0.6 and kinder's workflows have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskLines {
    pub step: Option<String>,
    /// By their keys.
    pub expectations: BTreeMap<String, String>,
}
