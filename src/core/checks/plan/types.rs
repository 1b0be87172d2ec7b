//! A plan: one case, ready to run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::task::{Step, Task};
use crate::expect::{KnownBad, list_log_queries};
use crate::invariant::{CaseSetup, Invariants};
use joinder_cluster::Topology;
use joinder_cluster::config_file::ConfigReport;
use joinder_cluster::kubeadm::overrides::{KubeadmOverrides, PatchError};
use joinder_cluster::kubeadm::version_rules::VersionError;
use joinder_cluster::kubeadm::versioned_settings::MissingSetting;
use joinder_cluster::watched::LogQuery;
use joinder_model::event::{ClusterWatch, PrivateValues, Substitution, TaskLines, TaskPlan};
use joinder_model::workflow::{ClusterSpec, Load, Timeouts};
use joinder_steps::step::Order;

/// The language of a workflow; it also decides by which rules the workflow runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Language {
    /// joinder's, `version: 2`.
    #[default]
    V2,
    /// kinder's, `version: 1`: all its tasks are `cmd`.
    V1 {
        /// The folder that its tasks know as `ARTIFACTS`.
        artifacts: PathBuf,
    },
}

impl Language {
    /// The `version` in the file.
    pub fn version(&self) -> u32 {
        match self {
            Self::V2 => 2,
            Self::V1 { .. } => 1,
        }
    }
}

/// Why a plan cannot be carried out with certain versions of kubeadm and etcd.
#[derive(Debug, thiserror::Error)]
pub enum UnsupportedPlan {
    #[error(transparent)]
    KubeadmDocuments(#[from] PatchError),
    #[error(transparent)]
    Version(#[from] VersionError),
    #[error(transparent)]
    Setting(#[from] MissingSetting),
    /// Cluster API's fields are those of kubeadm's API v1beta4.
    #[error("`capi` needs Kubernetes 1.31 or newer, not {0}")]
    ClusterApi(String),
    #[error("task {task_name:?}: {cause}")]
    StagedJoin {
        task_name: String,
        cause: VersionError,
    },
}

/// The versions of Kubernetes before and after an upgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionChange {
    pub from: String,
    pub to: String,
}

/// One case of a workflow.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// The language of its file.
    pub language: Language,
    /// The file, as named by the user.
    pub file: String,
    /// The case's name: the file's name without extension, then the matrix values.
    pub case: String,
    /// The case's matrix values, in the order of the file.
    pub matrix_values: Vec<(String, String)>,
    /// One line on what the workflow shows.
    pub summary: String,
    /// Environment of `cmd` tasks, in addition to joinder's own.
    pub env: Vec<(String, String)>,
    /// The cluster as asked for.
    pub cluster: ClusterSpec,
    /// The cluster's nodes with their names and addresses.
    pub topology: Topology,
    /// The cluster that its commands create, if it has no nodes of its own.
    pub watch: Option<ClusterWatch>,
    /// What joinder's own clients do.
    pub load: Load,
    /// Versions that are known to fail, and how.
    pub known_bad: Vec<KnownBad>,
    /// What must hold at every sample.
    pub invariants: Invariants,
    /// Its tasks in order.
    pub tasks: Vec<Task>,
    /// By the index of the task.
    pub task_lines: BTreeMap<usize, TaskLines>,
    /// The case as a standalone workflow; null for kinder's workflows and for cases without a file.
    pub workflow: serde_json::Value,
    /// The addresses that `workflow` may contain because joinder has chosen a subnet for it, by the names of their templates.
    pub chosen_addresses: BTreeMap<String, String>,
    /// What `workflow` and `env` contain that is not for others to read.
    pub private: PrivateValues,
    /// Warnings about single lines of its files. Each begins with `FILE:LINE`.
    pub line_warnings: Vec<String>,
    /// How a user's configuration file was adapted, if the cluster has one.
    pub config: Option<ConfigReport>,
    /// The variables of its file that flags have set.
    pub overridden_vars: BTreeSet<String>,
    /// The versions of its first upgrade, as they are without flags. `None` if `--var` has named the new one.
    pub written_upgrade: Option<VersionChange>,
}

impl Plan {
    /// What the case would leave untested of the user's configuration file.
    pub fn config_substitutions(&self) -> &[Substitution] {
        self.config
            .as_ref()
            .map_or(&[], |report| &report.substitutions)
    }

    /// All warnings: those about single lines, then those about the whole case.
    pub fn warnings(&self) -> impl Iterator<Item = &String> {
        self.line_warnings.iter().chain(&self.topology.warnings)
    }

    /// Does any task create nodes?
    pub fn creates_nodes(&self) -> bool {
        self.tasks.iter().any(Task::creates_nodes)
    }

    pub fn wraps_command(&self) -> bool {
        self.watch.as_ref().is_some_and(ClusterWatch::wraps_command)
    }

    /// What the expectations of all tasks look for in the logs of nodes.
    pub fn log_queries(&self) -> Vec<LogQuery> {
        list_log_queries(
            self.all_tasks()
                .filter_map(|task| task.expect.logs.as_ref()),
        )
    }

    /// The settings of this case that decide which invariants apply to it, and with which limits. Invariants are the
    /// rules that are checked throughout a run.
    pub fn case_setup(&self) -> CaseSetup {
        // These are the workflow's patches of kubeadm's configuration. Planning has already refused those that cannot
        // be read.
        let patches =
            KubeadmOverrides::from_documents(self.cluster.kubeadm.as_deref()).unwrap_or_default();
        let learner_gate = patches.cluster_setting("/featureGates/EtcdLearnerMode");
        // kubeadm adds etcd members as learners, unless this feature gate is turned off.
        let adds_learners = learner_gate
            .and_then(serde_json::Value::as_bool)
            .unwrap_or(true);

        let has_etcd_services = self.topology.spec.etcd.external.is_some();
        CaseSetup {
            max_learners: self.topology.max_learners(),
            has_load: !self.load.off,
            has_etcd_services,
            has_external_etcd: has_etcd_services
                || patches.cluster_setting("/etcd/external").is_some(),
            adds_learners,
            watch: self.watch.clone(),
            endpoint_node: self.topology.endpoint_node().map(str::to_owned),
            tasks_that_move_leader: self
                .all_tasks()
                .filter(|task| matches!(&task.step, Step::Member(member) if member.moves_leader()))
                .map(|task| task.index)
                .collect(),
            installer_tasks: self
                .all_tasks()
                .filter(|task| task.watches_kubeadm())
                .map(|task| task.index)
                .collect(),
        }
    }

    /// Whether any join is delayed at random without a seed in the file, so that it depends on the seed of the round.
    pub fn uses_round_seed(&self) -> bool {
        self.all_tasks().any(|task| match &task.step {
            Step::Join(join) => join.jitter.is_some() && join.seed.is_none(),
            _ => false,
        })
    }

    /// Checks that kubeadm of this version of Kubernetes can do what the plan asks for: take its configuration and
    /// timeouts, start this version of etcd, and split a join into stages that run as separate commands.
    ///
    /// # Errors
    /// What it cannot do, and what to change.
    pub fn check_supported_by(
        &self,
        kubernetes: &str,
        etcd: Option<&str>,
    ) -> Result<(), UnsupportedPlan> {
        let overrides = KubeadmOverrides::from_documents(self.cluster.kubeadm.as_deref())?;
        let rules = overrides.version_rules(kubernetes)?;

        if self
            .all_tasks()
            .any(|task| matches!(task.step, Step::Capi(_)))
            && !rules.uses_v1beta4()
        {
            return Err(UnsupportedPlan::ClusterApi(kubernetes.to_owned()));
        }
        if self.cluster.timeouts != Timeouts::default() {
            rules.check_has_timeouts()?;
        }
        // With a user's own file, or a failure that is expected, what kubeadm does with the setting may be the point.
        let may_reproduce_mistake = self.config.is_some()
            || !self.known_bad.is_empty()
            || self.all_tasks().any(|task| task.ignore_error);
        if !may_reproduce_mistake {
            overrides.check_settings_exist(&rules)?;
        }
        // In a cluster without Kubernetes, it is not kubeadm that starts etcd.
        if let Some(etcd) = etcd
            && !self.topology.is_etcd_only()
        {
            rules.check_can_start_etcd(etcd)?;
        }

        for task in self.all_tasks() {
            let needs_stages =
                joins_in_stages(&task.step) && is_enabled_for_versions(task, kubernetes, etcd);
            if needs_stages && let Err(cause) = overrides.check_can_join_in_stages(&rules) {
                let task_name = task.name.clone();
                return Err(UnsupportedPlan::StagedJoin { task_name, cause });
            }
        }
        Ok(())
    }

    /// Iterates over all tasks in order. The tasks inside a group follow the group's own task.
    pub fn all_tasks(&self) -> impl Iterator<Item = &Task> {
        self.tasks.iter().flat_map(Task::with_group_tasks)
    }

    pub fn find_task(&self, index: usize) -> Option<&Task> {
        self.all_tasks().find(|task| task.index == index)
    }

    /// Summarizes all tasks in one flat list, in which the tasks of a group follow the group.
    pub fn outline(&self) -> Vec<TaskPlan> {
        let mut outline = Vec::new();
        for task in &self.tasks {
            outline.push(self.outline_task(task, None));
            let group_index = Some(task.index);
            for inner in task.group_tasks() {
                outline.push(self.outline_task(inner, group_index));
            }
        }
        outline
    }

    /// Summarizes a task for events and reports. If the task is part of a group, `group_index` is the index of that
    /// group.
    fn outline_task(&self, task: &Task, group_index: Option<usize>) -> TaskPlan {
        TaskPlan {
            index: task.index,
            group: group_index,
            name: task.name.clone(),
            summary: self.describe_step(&task.step),
            description: task.description.clone(),
            timeout: task.timeout.duration(),
            force: task.force,
            ignore_error: task.ignore_error,
            role: task.step.role(),
            script: match &task.step {
                Step::Exec(exec) => exec.short_script(),
                _ => None,
            },
            has_long_script: matches!(&task.step, Step::Exec(exec) if exec.has_long_script()),
            lines: self
                .task_lines
                .get(&task.index)
                .cloned()
                .unwrap_or_default(),
        }
    }

    fn describe_step(&self, step: &Step) -> String {
        // For kinder's workflows, the command is shown in full, as in kinder's own logs.
        let is_kinder_workflow = matches!(self.language, Language::V1 { .. });
        if is_kinder_workflow && let Step::Cmd(cmd) = step {
            let mut words = vec![cmd.program.clone()];
            words.extend_from_slice(&cmd.args);
            return words.join(" ");
        }
        step.describe()
    }
}

fn joins_in_stages(step: &Step) -> bool {
    match step {
        Step::Join(join) => join.order == Order::Staged,
        Step::Scale(scale) => scale.order == Order::Staged,
        _ => false,
    }
}

/// Whether the task runs with these versions, or is skipped because of its condition `when`.
fn is_enabled_for_versions(task: &Task, kubernetes: &str, etcd: Option<&str>) -> bool {
    match &task.when {
        Some(condition) => condition
            .describe_mismatch(Some(kubernetes), etcd)
            .is_none(),
        None => true,
    }
}
