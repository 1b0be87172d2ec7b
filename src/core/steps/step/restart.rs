//! `restart`: restarts nodes, or a process in them.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::member::{start_etcd_again, stop_etcd};
use super::{
    CaseContext, Concurrency, Ending, PlannedCluster, Result, RunStep, StepError, TaskContext,
    for_each_node,
};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{EmptySelection, check_selector, select_nodes};
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::stop::Stop;
use joinder_system::string_enum;
use joinder_system::wait::{Attempt, WaitOptions, wait};

/// Time between asking a node to stop and killing it. A single control plane stops within 6 s, one of three takes longer than this.
const GRACE_PERIOD: Duration = Duration::from_secs(30);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// The kubelet restarts containers with an increasing delay of up to five minutes.
const RESTART_TIMEOUT: Duration = Duration::from_mins(6);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

const FIND_KUBELET: &str = include_str!("shell/find_kubelet.sh");
const STOP_KUBELET: &str = include_str!("shell/stop_kubelet.sh");
const FIND_CONTAINER: &str = include_str!("shell/find_container.sh");
const STOP_CONTAINER: &str = include_str!("shell/stop_container.sh");

/// Restarts nodes, or a process in them, one node after the other up to the first failure.
///
/// ```yaml
/// - {name: the leader dies, restart: {nodes: leader, what: etcd, how: kill}}
/// - {name: reboot, restart: {nodes: [cp3, workers], parallel: true}}
/// ```
///
/// Ends when the node or process is running again. A node counts as running when containerd responds, which is before Kubernetes is up;
/// use `wait` for that.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restart {
    /// The target nodes.
    pub nodes: Selector,
    /// What to restart.
    #[serde(default)]
    pub what: Part,
    /// How to stop it.
    #[serde(default)]
    pub how: Ending,
    /// Restart all selected nodes at the same time.
    #[serde(default)]
    pub parallel: bool,
    /// Succeed if the step selects no node.
    #[serde(default)]
    pub allow_empty: bool,
}

string_enum! {
    /// A node, or a process in it.
    #[derive(Default)]
    Part {
        /// The whole node.
        #[default]
        Node = "node",
        /// The kubelet.
        Kubelet = "kubelet",
        /// etcd, on control planes.
        Etcd = "etcd",
        /// The API server, on control planes.
        KubeApiserver = "kube-apiserver",
        /// The controller manager, on control planes.
        KubeControllerManager = "kube-controller-manager",
        /// The scheduler, on control planes.
        KubeScheduler = "kube-scheduler",
    }
}

#[async_trait(?Send)]
impl RunStep for Restart {
    fn describe(&self) -> String {
        let verb = match self.how {
            Ending::Stop => "restart",
            Ending::Kill => "kill and start",
        };
        let target = match self.what {
            Part::Node => self.nodes.to_string(),
            process => format!("{} of {}", process.as_str(), self.nodes),
        };
        let parallel = if self.parallel {
            ", all at the same time"
        } else {
            ""
        };
        format!("{verb} {target}{parallel}")
    }

    /// Checks the selector, and reports workers if the process to restart only runs on control planes.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let nodes_path = path.key("nodes");
        let selected = check_selector(
            &self.nodes,
            &cluster.topology,
            EmptySelection::AllowedIf(self.allow_empty),
            &nodes_path,
            findings,
        );

        let exists_on_workers = matches!(self.what, Part::Node | Part::Kubelet);
        if selected.worker_count() > 0 && !exists_on_workers {
            findings.report_with_help(
                &nodes_path,
                format!("workers have no {}", self.what.as_str()),
                "select control-plane nodes only",
            );
        }
    }

    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let nodes = select_nodes(&cluster, &self.nodes, self.allow_empty).await?;

        let concurrency = Concurrency::parallel_if(self.parallel);
        for_each_node("restart", &nodes, concurrency, task.stop, async |node| {
            self.run_on(node, context, task.stop).await
        })
        .await
    }
}

/// The scripts that restart a process which systemd or the kubelet supervises.
struct ProcessScripts {
    /// Gets the name of the process, and prints its ID if it runs.
    find: &'static str,
    /// Gets the ID, and how to stop it.
    stop: &'static str,
}

impl Restart {
    /// Restarts the container or process on one node, and publishes how long it took.
    async fn run_on(&self, node: &Node, context: &CaseContext, stop: &Stop) -> Result<()> {
        let began = Stamp::now();
        let restart = async {
            match self.what {
                Part::Node => {
                    let how_it_ended = self.restart_container(node, context, stop).await?;
                    Ok(format!("container {} {how_it_ended}, and", node.name))
                }
                _ => self.restart_process(node, context, stop).await,
            }
        };

        let stops_etcd = matches!(self.what, Part::Node | Part::Etcd);
        let what_was_restarted = if stops_etcd {
            context.with_intended_etcd_outage(node, restart).await?
        } else {
            restart.await?
        };

        let elapsed = human_duration(Stamp::now().since(began));
        context.events.note(format!(
            "{what_was_restarted} has started again after {elapsed}"
        ));
        Ok(())
    }

    /// Stops or kills the node's container, and starts it again. Returns a text about how it ended.
    async fn restart_container(
        &self,
        node: &Node,
        context: &CaseContext,
        stop: &Stop,
    ) -> Result<String> {
        let grace_period = match self.how {
            Ending::Stop => Some(GRACE_PERIOD),
            Ending::Kill => None,
        };
        let how_it_ended = node.restart(grace_period, &stop.soft).await?;

        // A node with only etcd has no systemd, so joinder has to start etcd itself.
        if node.role == Role::Etcd {
            start_etcd_again(context, node, stop).await?;
        }
        Ok(how_it_ended.to_string())
    }

    /// Restarts the process that the step names, and returns its label for messages, such as "etcd of NODE". On a node with only
    /// etcd, joinder starts it again. Elsewhere systemd or the kubelet does.
    async fn restart_process(
        &self,
        node: &Node,
        context: &CaseContext,
        stop: &Stop,
    ) -> Result<String> {
        if self.what == Part::Etcd && node.role == Role::Etcd {
            stop_etcd(node, self.how).await?;
            start_etcd_again(context, node, stop).await?;
        } else {
            let old_id = self.stop_supervised_process(node).await?;
            self.wait_for_new_process(node, &old_id, stop).await?;
        }
        Ok(self.process_label(node))
    }

    /// Stops a process that systemd or the kubelet will start again. Returns its old ID, a PID or a container's ID, by which the
    /// caller can tell the new process from it.
    async fn stop_supervised_process(&self, node: &Node) -> Result<String> {
        let action = format!("cannot restart {}", self.process_label(node));
        let id = match self.find_process(node).await {
            Ok(Some(id)) => id,
            Ok(None) => return Err(StepError::failed(action, "it is not running")),
            Err(error) => return Err(StepError::during(action, error)),
        };

        node.run_script(
            self.scripts().stop,
            &[&id, self.how.as_str()],
            COMMAND_TIMEOUT,
        )
        .await
        .map_err(|error| StepError::during(action, error))?;
        Ok(id)
    }

    /// Waits until the process runs with another ID than `old_id`.
    async fn wait_for_new_process(&self, node: &Node, old_id: &str, stop: &Stop) -> Result<()> {
        let wait_options = WaitOptions {
            limit: RESTART_TIMEOUT,
            interval: POLL_INTERVAL,
            stop: stop.soft.clone(),
        };

        wait(self.process_label(node), &wait_options, || async {
            match self.find_process(node).await {
                Ok(None) => Attempt::NotYet("it is down".into()),
                Ok(Some(id)) if id == old_id => Attempt::NotYet("it has not ended yet".into()),
                Ok(Some(_)) => Attempt::Done(()),
                Err(error) => Attempt::NotYet(error.to_string()),
            }
        })
        .await?;
        Ok(())
    }

    /// The ID of the process that the step names: the kubelet's PID, or the ID of a static pod's container. `None` if it does not
    /// run.
    async fn find_process(&self, node: &Node) -> Result<Option<String>, AgentError> {
        let output = node
            .run_script(self.scripts().find, &[self.what.as_str()], COMMAND_TIMEOUT)
            .await?;
        match output.trim() {
            "" => Ok(None),
            id => Ok(Some(id.to_owned())),
        }
    }

    /// The scripts that find and stop the process: those for systemd if it is the kubelet, and otherwise those for a static pod's
    /// container.
    fn scripts(&self) -> ProcessScripts {
        match self.what {
            Part::Kubelet => ProcessScripts {
                find: FIND_KUBELET,
                stop: STOP_KUBELET,
            },
            _ => ProcessScripts {
                find: FIND_CONTAINER,
                stop: STOP_CONTAINER,
            },
        }
    }

    fn process_label(&self, node: &Node) -> String {
        format!("{} of {}", self.what.as_str(), node.name)
    }
}
