//! The step: runs the installer, and decides whether it has done its job.

use std::collections::BTreeMap;
use std::path::PathBuf;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio_util::sync::CancellationToken;

use super::ansible_command_line::{check_command_line, mentions_ansible};
use super::handover::Handover;
use super::inventory::{AnsibleConnection, InventorySettings};
use crate::fault::StepActivity;
use crate::step::planned_cluster::Stage;
use crate::step::watched_command::WatchedCommand;
use crate::step::{
    CaseContext, Cmd, PlannedCluster, Result, RunStep, StepError, TaskContext, create_cluster,
    watch_command,
};
use joinder_cluster::Topology;
use joinder_cluster::kubeadm::KubeadmError;
use joinder_cluster::node::Role;
use joinder_model::event::failure::InstallerMistake;
use joinder_model::event::{Event, Operation};
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::clock::Stamp;

const NODE_DEFAULTS_NOTE: &str = "the nodes add what the kubelet, runc and kube-proxy need in a container, and skip swapoff and modprobe";
const PLAIN_NODES_NOTE: &str = "these nodes have no SSH, and need container settings in kubeadm's configuration; `forInstaller: true` in `cluster` changes both";
const UNGUARDED_NOTE: &str = "Ansible has not loaded joinder's plugin, so if it has run any tasks, nothing has kept them on the test nodes; pass ANSIBLE_VARS_PLUGINS on to it";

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
/// [variables that describe the nodes, and an Ansible inventory](../reference/installers.md#what-the-installer-gets).
///
/// Fails with any exit code except 0, or if the last `kubeadm init`, `join` or `upgrade` on a node has failed. A failure that the installer has
/// retried successfully does not fail the step. It also fails if the installer leaves a node out, unless a later task joins nodes, or `expect`
/// has the number of nodes or members.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Install {
    /// The executable: a path, or a name that is looked up in `PATH`.
    #[serde(rename = "cmd")]
    program: String,
    /// Its arguments.
    #[serde(default)]
    args: Vec<String>,
    /// The directory to run it in. Default: joinder's own.
    dir: Option<PathBuf>,
    /// Further groups of Ansible's inventory, as in `{masters: control-planes, balancers: []}`.
    #[serde(default)]
    groups: BTreeMap<String, Selector>,
    /// The directory `group_vars` next to your own inventory, relative to `dir`. Ansible itself finds the one next to the playbook.
    group_vars: Option<PathBuf>,
    /// How Ansible reaches the nodes. Default: `docker`.
    #[serde(default)]
    connection: AnsibleConnection,
    /// Stop the installer and fail as soon as a `kubeadm reset` has cost etcd its quorum. Otherwise it may retry until the timeout.
    #[serde(default)]
    fail_on_quorum_loss: bool,
    /// The roles whose nodes the installer need not all set up. The planner derives them from the other tasks.
    #[serde(skip)]
    pub optional_roles: Vec<Role>,
}

#[async_trait(?Send)]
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
        check_command_line(&self.command(), path, findings);
        self.command()
            .warn_of_unexpanded_variables(&path.key("args"), findings);
        self.inventory_settings()
            .check(path, &cluster.topology, findings);
        cluster.advance_to(Stage::Initialized);
    }

    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let inventory = self.inventory_settings();
        for name in inventory.find_unused_group_vars()? {
            context.events.warn(format!(
                "{name} in `groupVars` applies to no node; add its group to `groups`"
            ));
        }

        let cluster = create_cluster(context, task.stop).await?;
        let mut handover = Handover::write(context, &cluster, &inventory, task.stop).await?;
        if handover.has_installer_image {
            context.events.note(NODE_DEFAULTS_NOTE);
        }

        let began = Stamp::now();
        let run_installer = async |context: &CaseContext, quorum_lost: &CancellationToken| {
            let stop = task.stop.child();
            let task = TaskContext {
                stop: &stop,
                ..*task
            };
            let mut installer = Box::pin(self.run_installer(context, &task, &mut handover));
            tokio::select! {
                result = &mut installer => return result,
                () = quorum_lost.cancelled(), if self.fail_on_quorum_loss => stop.soft.cancel(),
            }
            installer.await
        };
        let installer = Box::pin(watch_command(context, task.stop, run_installer)).await?;
        let has_set_up_a_node = installer
            .last_attempts
            .iter()
            .any(|attempt| attempt.result.is_ok());
        if installer.result.is_err() && !has_set_up_a_node && !handover.has_installer_image {
            context.events.warn(PLAIN_NODES_NOTE);
        }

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
    pub fn command(&self) -> Cmd {
        Cmd {
            program: self.program.clone(),
            args: self.args.clone(),
            dir: self.dir.clone(),
            is_wrapped: false,
        }
    }

    fn inventory_settings(&self) -> InventorySettings<'_> {
        let dir = self.dir.clone().unwrap_or_default();
        InventorySettings {
            connection: self.connection,
            groups: &self.groups,
            group_vars: self.group_vars.as_ref().map(|path| dir.join(path)),
        }
    }

    async fn run_installer(
        &self,
        context: &CaseContext,
        task: &TaskContext<'_>,
        handover: &mut Handover,
    ) -> Result<()> {
        let command = self.command();
        let installer = command.run_with_env(context, task, handover.env.variables());
        let result = handover
            .kubeconfig
            .keep_current_during(context, installer)
            .await;

        if mentions_ansible(&command) && !handover.ansible_guard.was_loaded() {
            context.events.warn(UNGUARDED_NOTE);
        }
        if !matches!(result, Err(StepError::Stopped)) {
            handover.ansible_guard.check_nothing_was_refused()?;
        }
        result
    }

    fn check_skipped_nodes(&self, skipped: &[(String, Role)]) -> Result<()> {
        let required = skipped
            .iter()
            .filter(|(_, role)| !self.optional_roles.contains(role));
        let names: Vec<&str> = required.map(|(name, _)| name.as_str()).collect();
        if names.is_empty() {
            return Ok(());
        }
        Err(StepError::Failed(format!(
            "{} reports success, but has not joined {}; if that is intended, add `expect: {{nodes: {{ready: NUMBER}}}}` to the task",
            self.program,
            names.join(", ")
        )))
    }

    /// kubeadm's errors take precedence over the installer's exit code, because expectations and known bugs refer to them.
    fn check_outcome(&self, installer: WatchedCommand, context: &CaseContext) -> Result<()> {
        if self.fail_on_quorum_loss && installer.has_lost_quorum {
            return Err(StepError::Failed(format!(
                "a kubeadm reset of {} has cost etcd its quorum",
                self.program
            )));
        }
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
                    ))
                    .on_node(&node));
                }
                Err(error) if is_join => {
                    failures.push(error.into());
                    if installer.result.is_ok() {
                        context.events.publish(Event::InstallerErred {
                            node: attempt.node,
                            mistake: InstallerMistake::FailedJoinIgnored,
                        });
                    }
                }
                Err(error) => return Err(error.into()),
            }
        }

        if !failures.is_empty() {
            if let Err(error) = installer.result {
                context.events.warn(error.to_string());
            }
            return Err(StepError::Joins {
                failures,
                node_count,
            });
        }
        match installer.result {
            Err(StepError::Failed(reason)) if !has_run_kubeadm && !installer.is_initialized => {
                return Err(StepError::Failed(format!(
                    "{reason}, before any `kubeadm init`"
                )));
            }
            result => result?,
        }

        if let Some(error) = installer.failed_upgrade {
            let action = format!("{program} reports success although an upgrade has failed");
            let failure = StepError::failed(action, &error);
            return Err(match error.node() {
                Some(node) => failure.on_node(node),
                None => failure,
            });
        }
        if installer.is_initialized {
            return self.check_skipped_nodes(&installer.skipped_nodes);
        }
        let problem = if has_run_kubeadm {
            "the first control-plane node is not set up"
        } else {
            "it has never run `kubeadm init` in a node"
        };
        Err(StepError::Failed(format!(
            "{program} reports success, but {problem}; the nodes are named in $CLUSTER_CONTROL_PLANES and in the file $ANSIBLE_INVENTORY, to which `groups` adds a playbook's own groups"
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
