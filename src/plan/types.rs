//! A plan: one case, ready to run.

use std::path::PathBuf;

use super::{Step, Task};
use crate::cluster::Topology;
use crate::event::TaskPlan;
use crate::expect::KnownBad;
use crate::invariant::{CaseSetup, Invariants};
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::step::Order;
use crate::workflow::{ClusterSpec, Load, Timeouts};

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
    pub choice: Vec<(String, String)>,
    /// One line on what the workflow shows.
    pub summary: String,
    /// Environment of `cmd` tasks, in addition to joinder's own.
    pub env: Vec<(String, String)>,
    /// The cluster as asked for.
    pub cluster: ClusterSpec,
    /// The cluster's nodes with their names and addresses.
    pub topology: Topology,
    /// What joinder's own clients do.
    pub load: Load,
    /// Versions that are known to fail, and how.
    pub known_bad: Vec<KnownBad>,
    /// What must hold at every sample.
    pub invariants: Invariants,
    /// Its tasks in order.
    pub tasks: Vec<Task>,
    /// The case as a standalone workflow; null for kinder's workflows and for cases without a file.
    pub workflow: serde_json::Value,
}

impl Plan {
    /// Does any task create nodes?
    pub fn makes_nodes(&self) -> bool {
        self.tasks
            .iter()
            .any(|task| matches!(task.step, Step::Create(_) | Step::Init(_) | Step::Capi(_)))
    }

    /// What the invariants need to know about the case.
    pub fn setup(&self) -> CaseSetup {
        // a plan only exists if its documents can be read
        let kubeadm = KubeadmOverrides::of(self.cluster.kubeadm.as_deref()).unwrap_or_default();
        CaseSetup {
            max_learners: self.topology.max_learners(),
            has_load: !self.load.off,
            has_external_etcd: kubeadm.cluster_setting("/etcd/external").is_some(),
            adds_learners: kubeadm
                .cluster_setting("/featureGates/EtcdLearnerMode")
                .is_none_or(|on| *on != false),
        }
    }

    /// Is anything random, without a seed in the file?
    pub fn is_random(&self) -> bool {
        self.all_tasks().any(|task| matches!(&task.step, Step::Join(join) if join.jitter.is_some() && join.seed.is_none()))
    }

    /// Checks that this version of kubeadm can do what the plan asks for.
    ///
    /// # Errors
    /// What it cannot do, and what to change.
    pub fn supported_by(&self, kubernetes: &str, etcd: Option<&str>) -> Result<(), String> {
        let policy = KubeadmOverrides::of(self.cluster.kubeadm.as_deref())?.policy(kubernetes)?;
        if self.cluster.timeouts != Timeouts::default() {
            policy.timeouts()?;
        }
        if let Some(etcd) = etcd.filter(|_| !self.topology.is_etcd_alone()) {
            policy.runs_etcd(etcd)?;
        }
        let runs = |task: &Task| {
            task.when
                .as_ref()
                .is_none_or(|when| when.unmet(Some(kubernetes), etcd).is_none())
        };
        let staged = |task: &&Task| match &task.step {
            Step::Join(join) => join.order == Order::Staged,
            Step::Scale(scale) => scale.order == Order::Staged,
            _ => false,
        };
        match self.all_tasks().filter(staged).find(|task| runs(task)) {
            Some(task) => policy
                .stages()
                .map_err(|why| format!("task {:?}: {why}", task.name)),
            None => Ok(()),
        }
    }

    /// All tasks, those of a group after it.
    pub fn all_tasks(&self) -> impl Iterator<Item = &Task> {
        self.tasks
            .iter()
            .flat_map(|task| std::iter::once(task).chain(task.tasks()))
    }

    /// The tasks for events, those of a group after it.
    pub fn outline(&self) -> Vec<TaskPlan> {
        let about = |task: &Task, group| TaskPlan {
            index: task.index,
            group,
            name: task.name.clone(),
            what: match (&task.step, &self.language) {
                // kinder's logs have the whole command in their headers
                (Step::Cmd(cmd), Language::V1 { .. }) => [&cmd.program]
                    .into_iter()
                    .chain(&cmd.args)
                    .cloned()
                    .collect::<Vec<_>>()
                    .join(" "),
                (step, _) => step.describe(),
            },
            description: task.description.clone(),
            limit: task.timeout.0,
            force: task.force,
        };
        let with_group = |task: &Task| {
            let inner = task
                .tasks()
                .iter()
                .map(|inner| about(inner, Some(task.index)));
            std::iter::once(about(task, None))
                .chain(inner)
                .collect::<Vec<_>>()
        };
        self.tasks.iter().flat_map(with_group).collect()
    }
}
