//! The step: runs the installer, and decides whether it has done its job.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;

use super::handover::Handover;
use crate::fault::StepActivity;
use crate::step::planned_cluster::Stage;
use crate::step::watched_command::WatchedCommand;
use crate::step::{
    CaseContext, Cmd, PlannedCluster, Result, RunStep, StepError, TaskContext, create_cluster,
    watch_command,
};
use joinder_cluster::Topology;
use joinder_cluster::kubeadm::KubeadmError;
use joinder_model::event::Operation;
use joinder_model::workflow::{Findings, KeyPath};
use joinder_system::clock::Stamp;

/// Runs your own installer against the nodes, and judges each kubeadm that it starts. Creates the nodes if no earlier task did.
///
/// ```yaml
/// - name: install
///   timeout: 20m
///   install: {cmd: ansible-playbook, args: [cluster.yml]}
///   expect: {joins: ok, members: {voters: 3}}
/// ```
///
/// The installer runs on the machine where joinder runs, like `cmd`. It also gets
/// [variables that describe the nodes, and an Ansible inventory](../guides/installers.md#what-the-installer-gets).
///
/// Fails with any exit code except 0, if the first control-plane node is not set up afterwards, or if the last `kubeadm init` or
/// `kubeadm join` on a node has failed. A failure that the installer has retried successfully does not fail the step.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Install {
    /// The executable: a path, or a name that is looked up in `PATH`.
    #[serde(rename = "cmd")]
    program: String,
    /// Its arguments.
    #[serde(default)]
    args: Vec<String>,
    /// The directory to run it in. Default: joinder's own.
    dir: Option<PathBuf>,
}

impl RunStep for Install {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        format!("{} as the installer", self.command().describe())
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        Some(StepActivity::ANY)
    }

    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        self.command().check(&path.key("cmd"), cluster, findings);
        if self.program.is_empty() {
            findings.report_with_help(
                &path.key("cmd"),
                "`cmd` is empty",
                "name your installer, such as ansible-playbook",
            );
        }
        if self.replaces_inventory() {
            findings.report_with_help(&path.key("args"), "with its own inventory, Ansible would run on the machines in that inventory, not on the test nodes", "remove that flag; joinder sets ANSIBLE_INVENTORY. To use your own nevertheless, call Ansible from a script");
        }
        cluster.advance_to(Stage::Initialized);
    }

    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = create_cluster(context, task.stop).await?;
        let handover = Handover::write(context, &cluster, task.stop)?;

        let began = Stamp::now();
        let command = self.command();
        let run_installer =
            async |context: &CaseContext| command.run_with_env(context, task, &handover.env).await;
        let installer = Box::pin(watch_command(context, task.stop, run_installer)).await?;

        if installer
            .last_attempts
            .iter()
            .any(|attempt| attempt.operation == Operation::Join)
        {
            context.events.publish_operation(
                Operation::AllJoins,
                &cluster.name,
                first_join_since(context, began),
            );
        }
        self.check_outcome(installer, context)
    }
}

impl Install {
    pub(crate) fn command(&self) -> Cmd {
        Cmd {
            program: self.program.clone(),
            args: self.args.clone(),
            dir: self.dir.clone(),
        }
    }

    fn replaces_inventory(&self) -> bool {
        let is_inventory_flag =
            |arg: &String| arg.starts_with("-i") || arg.starts_with("--inventory");
        self.program.ends_with("ansible-playbook") && self.args.iter().any(is_inventory_flag)
    }

    /// kubeadm's errors take precedence over the installer's exit code, because expectations and known bugs refer to them.
    fn check_outcome(&self, installer: WatchedCommand, context: &CaseContext) -> Result<()> {
        if matches!(installer.result, Err(StepError::Stopped)) {
            return installer.result;
        }

        let program = &self.program;
        let has_run_kubeadm = !installer.last_attempts.is_empty();
        let mut node_count = 0;
        let mut failures = Vec::new();
        for attempt in installer.last_attempts {
            let is_join = attempt.operation == Operation::Join;
            node_count += usize::from(is_join);
            match attempt.result {
                Ok(()) => {}
                Err(KubeadmError::Stopped { command, node }) => {
                    installer.result?;
                    return Err(StepError::Failed(format!(
                        "{program} has ended before kubeadm {command} on {node} had finished"
                    )));
                }
                Err(error) if is_join => failures.push(error.into()),
                Err(error) => return Err(error.into()),
            }
        }

        if !failures.is_empty() {
            context.events.warn(match installer.result {
                Ok(()) => format!("{program} reports success although a join has failed"),
                Err(error) => error.to_string(),
            });
            return Err(StepError::Joins {
                failures,
                node_count,
            });
        }
        installer.result?;

        if installer.is_initialized {
            return Ok(());
        }
        let problem = if has_run_kubeadm {
            "the first control-plane node is not set up"
        } else {
            "it has never run `kubeadm init` in a node"
        };
        Err(StepError::Failed(format!(
            "{program} reports success, but {problem}; the nodes are named in $CLUSTER_CONTROL_PLANES and in the file $ANSIBLE_INVENTORY"
        )))
    }
}

fn first_join_since(context: &CaseContext, since: Stamp) -> Stamp {
    context.events.read_state(|state| {
        let runs = state
            .cluster
            .nodes
            .values()
            .flat_map(|node| &node.kubeadm_runs);
        let joins = runs.filter(|run| run.command == "join" && run.began >= since);
        joins.map(|run| run.began).min().unwrap_or(since)
    })
}
