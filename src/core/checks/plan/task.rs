//! A task: the same type is used in the file and in the run.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};

use super::breaks::Breaks;
use crate::expect::{Expectations, Joins, StepKind};
use joinder_cluster::Topology;
use joinder_model::event::TaskRole;
use joinder_model::workflow::{DurationSpec, Findings, KeyPath, When};
use joinder_steps::all_steps;
use joinder_steps::fault::{Fault, StepActivity};
use joinder_steps::step;
use joinder_steps::step::{
    CaseContext, ImageNeed, PlannedCluster, Prerequisite, RunStep, StepError, TaskContext,
};

/// One task: a name, exactly one step, and what is expected after it.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "each is a key of workflows")]
pub struct Task {
    /// Its number: from 1, in version 1 from 0 as with kinder. Tasks of a group are counted after it.
    #[serde(skip)]
    pub index: usize,
    /// Its name, unique in the workflow. Required, except with `import`. Logs and JUnit call the task `task-NN-NAME`.
    #[serde(default)]
    pub name: String,
    /// A longer description, for readers.
    #[serde(default)]
    pub description: String,
    /// How long the step may take.
    #[serde(default = "default_timeout")]
    pub timeout: DurationSpec,
    /// Run it even after a failure or a stop.
    #[serde(default)]
    pub force: bool,
    /// Its failure does not make the run fail. Harm that it does still counts.
    #[serde(default)]
    pub ignore_error: bool,
    /// Run it only with these versions. Default: with any.
    pub when: Option<When>,
    /// The name of the last earlier task with `ignoreError`. This task only runs if that one's step has failed. Default: always.
    pub if_failed: Option<String>,
    /// Harm that it does on purpose. Default: only [what its step and its faults intend](invariants.md#what-is-intended).
    pub breaks: Option<Breaks>,
    /// Faults that are injected while the step runs.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// Record kubeadm's calls to etcd and to the API server while the step runs. It also allows a fault on a call that no released kubeadm
    /// makes in this step.
    #[serde(default)]
    pub watch_calls: bool,
    /// For `exec` and `cmd`: [record and judge each kubeadm](../reference/installers.md#how-joinder-sees-kubeadm) that the command starts in
    /// a node. `install` always does.
    #[serde(default)]
    pub watch_kubeadm: bool,
    /// What it does.
    #[serde(rename = "one of", deserialize_with = "deserialize_step")]
    pub step: Step,
    /// What is expected after the step. A task can have it without a step.
    #[serde(default)]
    pub expect: Expectations,
}

fn default_timeout() -> DurationSpec {
    DurationSpec(Duration::from_mins(10))
}

fn deserialize_step<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Step, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or(Step::Expect))
}

impl Task {
    /// A task with nothing but a step, which has no number yet.
    pub fn new(name: &str, step: Step) -> Self {
        Self {
            index: 0,
            name: name.to_owned(),
            description: String::new(),
            timeout: default_timeout(),
            force: false,
            ignore_error: false,
            when: None,
            if_failed: None,
            breaks: None,
            faults: Vec::new(),
            watch_calls: false,
            watch_kubeadm: false,
            step,
            expect: Expectations::default(),
        }
    }

    pub fn creates_nodes(&self) -> bool {
        matches!(
            self.step,
            Step::Create(_) | Step::Init(_) | Step::Install(_) | Step::Capi(_)
        )
    }

    /// Whether it is the command of `joinder run -- COMMAND`.
    pub fn is_wrapped_command(&self) -> bool {
        matches!(&self.step, Step::Cmd(cmd) if cmd.is_wrapped)
    }

    /// Whether `watchCalls` is set, on the task or on its `join`.
    pub fn watches_calls(&self) -> bool {
        self.watch_calls || matches!(&self.step, Step::Join(join) if join.watch_calls)
    }

    /// Whether it runs a user's command whose kubeadm is recorded.
    pub fn watches_kubeadm(&self) -> bool {
        self.watch_kubeadm || matches!(self.step, Step::Install(_))
    }

    /// The command that it runs on this machine, if any.
    pub fn local_command(&self) -> Option<step::Cmd> {
        match &self.step {
            Step::Cmd(cmd) => Some(cmd.clone()),
            Step::Install(install) => Some(install.command()),
            _ => None,
        }
    }

    pub fn step_kind(&self) -> StepKind<'_> {
        if self.watches_kubeadm() {
            StepKind::Watched
        } else {
            self.step.kind()
        }
    }

    /// Whether this task, or a task in its group, injects such a fault.
    pub fn has_fault(&self, is_wanted: fn(&Fault) -> bool) -> bool {
        self.with_group_tasks()
            .flat_map(Self::injected_faults)
            .any(is_wanted)
    }

    pub fn needs_netem(&self) -> bool {
        self.has_fault(Fault::needs_netem)
    }

    /// Returns the fault of a step `fault`, and those under `faults`.
    pub fn injected_faults(&self) -> impl Iterator<Item = &Fault> {
        let fault_of_step = match &self.step {
            Step::Fault(fault) => Some(fault.as_ref()),
            _ => None,
        };
        fault_of_step.into_iter().chain(&self.faults)
    }

    /// Whether this task, or a task in its group, is a `scale` or a `replace` step. A `capi` step can add nodes
    /// too, but does not count here.
    pub fn can_add_nodes(&self) -> bool {
        self.with_group_tasks()
            .any(|task| matches!(task.step, Step::Scale(_) | Step::Replace(_)))
    }

    /// Whether the run can go on although this task has failed, or was skipped by `when` or `ifFailed`.
    pub fn may_fail_or_be_skipped(&self) -> bool {
        self.ignore_error
            || !self.faults.is_empty()
            || self.when.is_some()
            || self.if_failed.is_some()
            || self.expects_failed_joins()
    }

    /// Whether the task expects that this many nodes fail to join, so that its failed step is no error. `failed_joins`
    /// is `None` if the step has failed in another way, which is never expected.
    pub fn allows_failed_joins(&self, failed_joins: Option<usize>) -> bool {
        match (failed_joins, &self.expect.joins) {
            (Some(count), Some(expected_joins)) => expected_joins.allows_failed_joins(count),
            _ => false,
        }
    }

    /// Whether the task's expectations allow a join to fail: they name the nodes that must fail, or let joinder
    /// predict the results (`oracle`).
    pub fn expects_failed_joins(&self) -> bool {
        matches!(self.expect.joins, Some(Joins::Failing(_) | Joins::Oracle))
    }

    /// Returns the tasks in this task's group, or an empty slice if its step is not a group.
    pub fn group_tasks(&self) -> &[Self] {
        match &self.step {
            Step::Group(group) => &group.tasks,
            _ => &[],
        }
    }

    /// The task itself, then those of its group.
    pub fn with_group_tasks(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.group_tasks())
    }

    pub fn waits_for_ready_cluster(&self) -> bool {
        let mut tasks = self.with_group_tasks();
        tasks.any(|task| match &task.step {
            Step::Wait(wait) => wait.is_for_ready_cluster(),
            step => matches!(step, Step::Drill(_)),
        })
    }

    /// Whether it only waits, checks or collects, so that it cannot have harmed the cluster.
    pub fn only_observes(&self) -> bool {
        self.with_group_tasks().all(|task| {
            let is_passive = matches!(
                task.step,
                Step::Wait(_) | Step::Expect | Step::Export(_) | Step::Group(_)
            );
            is_passive && task.faults.is_empty() && task.breaks.is_none()
        })
    }
}

/// Runs tasks at the same time, and waits for all of them.
///
/// ```yaml
/// - name: together
///   group:
///     tasks:
///     - {name: join 2, join: {nodes: cp2}}
///     - {name: join 3 later, join: {nodes: cp3, jitter: 2s}}
///     - {name: watch, exec: {nodes: first, command: [crictl, ps]}}
///   expect:
///     promotion: {max: 30s}
/// ```
///
/// Tasks of a group cannot be `create`, `init`, `install`, `scale`, `upgrade`, `downgrade`, `drill`, `delete`, `fault`, `heal`, `group` or `import`. Fails if one of them fails, unless `ignoreError` or `knownBad` covers it.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Group {
    /// The tasks.
    pub tasks: Vec<Task>,
    /// Let the other tasks continue if one fails.
    #[serde(default)]
    pub keep_going: bool,
}

impl Group {
    fn describe(&self) -> String {
        let keep_going = if self.keep_going {
            ", a failure stops none"
        } else {
            ""
        };
        format!("{} tasks at the same time{keep_going}", self.tasks.len())
    }
}

/// Makes the type of all steps from the table in `src/core/steps/step/mod.rs`, and adds the steps that the runner itself executes.
macro_rules! steps {
    ($($key:tt $step:ident,)*) => {
        /// What a task does.
        #[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
        #[serde(rename_all = "camelCase")]
        pub enum Step {
            $(
                #[serde(rename = $key)]
                $step(step::$step),
            )*
            Group(Group),
            /// Injects a fault that lasts until a task with `heal` ends it, or everything is deleted.
            ///
            /// ```yaml
            /// - {name: cut cp3 off, fault: {id: split, do: {partition: {from: cp3, to: [cp1, cp2]}}}}
            /// - {name: join, join: {nodes: cp2}}
            /// - {name: end it, heal: split}
            /// ```
            ///
            /// Fails if it could not be injected.
            Fault(Box<Fault>),
            /// Ends the `fault` with this id, and checks that it had an effect.
            ///
            /// Fails if the fault was never triggered, could not be injected or healed, or does not exist because its task was skipped or failed.
            Heal(String),
            /// No step: the task only has expectations.
            #[serde(skip)]
            Expect,
        }

        impl Step {
            /// The keys of all steps.
            pub const KEYS: &[&str] = &[$($key,)* "group", "fault", "heal"];

            /// Its key in a workflow.
            pub fn key(&self) -> &'static str {
                match self {
                    $(Self::$step(_) => $key,)*
                    Self::Group(_) => "group",
                    Self::Fault(_) => "fault",
                    Self::Heal(_) => "heal",
                    Self::Expect => "expect",
                }
            }

            /// What it does, in one line.
            pub fn describe(&self) -> String {
                match self {
                    $(Self::$step(step) => step.describe(),)*
                    Self::Group(group) => group.describe(),
                    Self::Fault(fault) => format!("{}: {}", fault.id, fault.describe()),
                    Self::Heal(id) => format!("heal the fault {id:?}"),
                    Self::Expect => "check expectations".into(),
                }
            }

            /// Classifies the step for the checks of the task's expectations, some of which only make sense after
            /// certain steps. Steps that these checks treat alike have the same kind. A task with nothing but
            /// expectations has no step, so its kind is `None`.
            fn kind(&self) -> StepKind<'_> {
                match self {
                    Self::Join(join) => StepKind::Join(join),
                    Self::Scale(_) | Self::Capi(_) => StepKind::Scale,
                    Self::Member(_) => StepKind::Member,
                    Self::Group(_) => StepKind::Group,
                    Self::Expect => StepKind::None,
                    _ => StepKind::Other,
                }
            }

            /// Returns what happens during the step that can trigger a fault, or `None` if no fault can be injected
            /// during it.
            pub fn kubeadm_activity(&self, topology: &Topology) -> Option<StepActivity> {
                match self {
                    $(Self::$step(step) => step.kubeadm_activity(topology),)*
                    Self::Group(_) => Some(StepActivity::ANY),
                    Self::Fault(_) | Self::Heal(_) | Self::Expect => None,
                }
            }

            /// Does it create or remove nodes?
            pub fn changes_nodes(&self) -> bool {
                match self {
                    $(Self::$step(_) => step::$step::CHANGES_NODES,)*
                    _ => false,
                }
            }

            /// The images that it needs in addition to those of the cluster's nodes. The tasks of a group have their
            /// own needs.
            pub fn image_needs(&self, topology: &Topology) -> Vec<ImageNeed<'_>> {
                match self {
                    $(Self::$step(step) => step.image_needs(topology),)*
                    _ => Vec::new(),
                }
            }

            /// What the cluster must have before the step can run.
            pub fn prerequisite(&self) -> Prerequisite {
                match self {
                    $(Self::$step(step) => step.prerequisite(),)*
                    Self::Fault(_) => Prerequisite::Nodes,
                    Self::Group(_) | Self::Heal(_) | Self::Expect => Prerequisite::Nothing,
                }
            }

            /// How long the step is certain to take, for comparison with the task's timeout.
            pub fn min_duration(&self, cluster: &PlannedCluster) -> Duration {
                match self {
                    $(Self::$step(step) => step.min_duration(cluster),)*
                    _ => Duration::ZERO,
                }
            }

            /// Reports mistakes in the step, and applies it to the planned cluster.
            pub fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
                match self {
                    $(Self::$step(step) => step.check(path, cluster, findings),)*
                    _ => {}
                }
            }

            /// Runs the step while other tasks may run. Groups, faults and expectations are carried out by the runner,
            /// so nothing happens for them.
            pub async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<(), StepError> {
                match self {
                    $(Self::$step(step) => step.run(context, task).await,)*
                    _ => Ok(()),
                }
            }

            /// Runs the step while no other task runs, so that it may change the context. Groups, faults and
            /// expectations are left to the runner.
            pub async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<(), StepError> {
                match self {
                    $(Self::$step(step) => step.run_alone(context, task).await,)*
                    _ => Ok(()),
                }
            }
        }
    };
}
all_steps!(steps);

impl Step {
    pub fn role(&self) -> TaskRole {
        match self {
            Self::Install(_) => TaskRole::Installer,
            Self::Wait(_)
            | Self::Expect
            | Self::Export(_)
            | Self::Create(_)
            | Self::Init(_)
            | Self::Group(_)
            | Self::Fault(_)
            | Self::Heal(_) => TaskRole::Passive,
            _ => TaskRole::Action,
        }
    }
}
