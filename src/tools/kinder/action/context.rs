//! What an action works on: the existing cluster and the action's options.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::error::ActionError;
use super::{CommandFailure, Refusal, Result, secrets};
use joinder_agent::Pipe;
use joinder_cluster::agent_client::ProcessEvent;
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::node::{
    DryRunEngine, FileOverrides, Node, PatchFile, Role, path, slow_machine_patches,
};
use joinder_cluster::{Cluster, ClusterImages, ExistingCluster, Topology};
use joinder_containers::engine::ContainerEngine;
use joinder_containers::engine::label::{self, Lifetime};
use joinder_model::event::Event;
use joinder_model::state::Bus;
use joinder_model::workflow::Discovery;
use joinder_steps::fault::FaultManager;
use joinder_steps::step::{CaseContext, Order};
use joinder_system::secret::Redactor;
use joinder_system::stop::Stop;
use joinder_system::wait::{Attempt, WaitOptions, wait};
use joinder_system::{random, shell};

/// For finding the nodes and reaching their agents.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(10);
/// For commands in a node that answer at once.
const QUICK_COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Clone, Debug)]
pub struct ActionOptions {
    pub cluster_name: String,
    /// A node's full name.
    pub only_node: Option<String>,
    /// Print what would be done, and do nothing.
    pub dry_run: bool,
    /// Compare each control plane that joins with the first one.
    pub inspects_nodes: bool,
    /// How long to wait for the effects of an action; 0: do not wait.
    pub wait: Duration,
    /// The order in which nodes join.
    pub order: Order,
    /// Such as `v1.37.2`.
    pub upgrade_version: Option<String>,
    /// The user's patches for kubeadm.
    pub patches: Vec<PatchFile>,
    /// Other changes to how kubeadm runs.
    pub kubeadm_overrides: KubeadmOverrides,
}

pub(super) struct ActionContext {
    /// What the steps of workflows, of which actions are made, need to run.
    pub(super) step_context: CaseContext,
    pub(super) cluster: Arc<Cluster>,
    pub(super) options: ActionOptions,
    pub(super) stop: Stop,
}

/// How a command in a node has ended.
enum CommandEnd {
    Succeeded { stdout: String },
    Failed(CommandFailure),
}

impl CommandEnd {
    /// `exit_code` is `None` if the command was killed.
    fn from_exit(exit_code: Option<i32>, stdout: String) -> Self {
        match exit_code {
            Some(0) => Self::Succeeded { stdout },
            Some(code) => Self::Failed(CommandFailure::ExitCode(code)),
            None => Self::Failed(CommandFailure::Killed),
        }
    }
}

impl ActionContext {
    /// Finds the containers of the cluster that the options name, and connects to its nodes. In a dry run, the context
    /// only prints what it would change, and waits for nothing.
    pub(super) async fn connect(
        mut options: ActionOptions,
        engine: &Arc<dyn ContainerEngine>,
        events: &Bus,
        stop: &Stop,
    ) -> Result<Self> {
        let mut engine = engine.clone();
        if options.dry_run {
            engine = dry_run_engine(engine, events.clone());
            options.wait = Duration::ZERO;
            // The dry run of `kubeadm init` has not created a CA, so later actions must not need one.
            options.kubeadm_overrides.allow_no_ca = true;
        }

        let containers =
            joinder_cluster::find_cluster(engine.as_ref(), &options.cluster_name).await?;
        let cluster = Arc::new(attach_cluster(&engine, &options).await?);
        let context = Self {
            step_context: new_step_context(&containers, &cluster, &options, engine, events),
            cluster,
            options,
            stop: stop.clone(),
        };

        // An unknown node in `--only-node` is an error even for actions that do not use that flag.
        if let Some(name) = &context.options.only_node {
            context.find_node(name)?;
        }
        Ok(context)
    }

    /// The node with this full name. It is an error if the cluster has no such node, or if its container is not
    /// running.
    fn find_node(&self, name: &str) -> Result<Arc<Node>> {
        if let Some(absent) = self.cluster.absent.iter().find(|node| node.name == name) {
            return Err(Refusal::AbsentNode(absent.clone()).into());
        }

        let nodes = &self.cluster.nodes;
        if let Some(node) = nodes.iter().find(|node| node.name == name) {
            return Ok(node.clone());
        }

        Err(ActionError::Refused(Refusal::UnknownNode {
            name: name.to_owned(),
            cluster: self.cluster.name.clone(),
            nodes: nodes.iter().map(|node| node.name.clone()).collect(),
        }))
    }

    /// The nodes that the action works on: the one named by `--only-node`, or else all, with the control planes before
    /// the workers.
    pub(super) fn selected_nodes(&self) -> Result<Vec<Arc<Node>>> {
        if let Some(name) = &self.options.only_node {
            return Ok(vec![self.find_node(name)?]);
        }

        let mut nodes = self.cluster.nodes.clone();
        nodes.retain(|node| node.role != Role::EtcdHost);
        nodes.sort_by_key(|node| (node.role, node.index));
        Ok(nodes)
    }

    /// Whether this node is the first control plane, which runs `kubeadm init`.
    pub(super) fn is_first(&self, node: &Node) -> bool {
        node.index == self.cluster.first_node().index
    }

    pub(super) fn has_workers(&self) -> bool {
        self.cluster
            .nodes
            .iter()
            .any(|node| node.role == Role::Worker)
    }

    /// The first control plane whose API server is ready.
    pub(super) async fn node_with_ready_api_server(&self) -> Result<Arc<Node>> {
        match self.cluster.wait_for_ready_control_plane(&self.stop).await {
            Ok(node) => Ok(node.clone()),
            // Without `admin.conf`, `kubeadm init` has not run yet.
            Err(reason) if reason.is_admin_conf_missing() => Err(ActionError::NotInitialized {
                cluster: self.cluster.name.clone(),
                reason,
            }),
            Err(reason) => Err(ActionError::NoApiServer { reason }),
        }
    }

    /// The options for a wait that lasts as long as `--wait` allows.
    pub(super) fn wait_options(&self) -> WaitOptions {
        WaitOptions {
            limit: self.options.wait,
            interval: POLL_INTERVAL,
            stop: self.stop.soft.clone(),
        }
    }

    /// Waits until the node is Ready, its static pods are Ready, and its etcd member, if it has one, is a started
    /// voter. Returns at once if `--wait` is 0.
    pub(super) async fn wait_until_ready(&self, node: &Node) -> Result<()> {
        if self.options.wait.is_zero() {
            return Ok(());
        }
        let voter_suffix = if self.cluster.has_member(node) {
            ", and a voter of etcd"
        } else {
            ""
        };

        let subject = format!("{} in cluster {}", node.name, self.cluster.name);
        wait(subject, &self.wait_options(), || async {
            match self.cluster.check_node_settled(node).await {
                Ok(()) => Attempt::Done(()),
                Err(reason) => Attempt::NotYet(reason.to_string()),
            }
        })
        .await?;

        self.note(format!("{} is Ready{voter_suffix}", node.name));
        Ok(())
    }

    pub(super) fn note(&self, text: impl Into<String>) {
        self.step_context.events.note(text);
    }

    pub(super) fn warn(&self, text: impl Into<String>) {
        self.step_context.events.warn(text);
    }

    fn mask_secrets(&self, text: &str) -> String {
        self.step_context.redactor().redact(text)
    }

    /// Publishes a line of the action's output.
    pub(super) fn print(&self, node: &Node, line: &str) {
        let line = self.mask_secrets(line);
        self.step_context.events.publish(Event::Output {
            task_index: 0,
            node: node.name.clone(),
            is_stderr: false,
            line,
        });
    }

    /// Runs kubectl with the administrator's kubeconfig in a node, and prints its output line by line. Returns its
    /// standard output, or an error if it fails.
    pub(super) async fn run_kubectl(&self, node: &Node, args: &[&str]) -> Result<String> {
        let argv = kubectl_argv(args);
        let command = self.mask_secrets(&shell::command_line(&argv));
        // In a dry run, the engine prints the command.
        if !self.options.dry_run {
            self.note(format!("{} $ {command}", node.name));
        }

        match self.run_and_print(node, argv).await? {
            CommandEnd::Succeeded { stdout } => Ok(stdout),
            CommandEnd::Failed(failure) => Err(ActionError::Command {
                node: node.name.clone(),
                command,
                failure,
            }),
        }
    }

    /// Runs a command in a node, and prints each line of its output, until it exits or the user stops it with Ctrl-C.
    async fn run_and_print(&self, node: &Node, argv: Vec<String>) -> Result<CommandEnd> {
        let mut process = node.spawn(argv, BTreeMap::new());
        let mut stdout = String::new();

        while let Some(event) = process.next_or_stop(&self.stop).await {
            match event? {
                ProcessEvent::Line { pipe, text, .. } => {
                    self.print(node, &text);
                    if pipe == Pipe::Out {
                        stdout.push_str(&text);
                        stdout.push('\n');
                    }
                }
                ProcessEvent::Exited { .. } if process.is_stopped() => break,
                ProcessEvent::Exited { code, .. } => {
                    return Ok(CommandEnd::from_exit(code, stdout));
                }
            }
        }
        Ok(CommandEnd::Failed(CommandFailure::Stopped))
    }

    /// Runs a shell script with these arguments in a node, and returns its output. After a stop, this fails without
    /// waiting for the script to end.
    pub(super) async fn run_script(
        &self,
        node: &Node,
        script: &str,
        args: &[&str],
        timeout: Duration,
    ) -> Result<String> {
        tokio::select! {
            output = node.run_script(script, args, timeout) => Ok(output?),
            () = self.stop.soft.cancelled() => Err(ActionError::Stopped),
        }
    }

    /// Writes the patches for kubeadm into each node's folder of patches: joinder's own, which give static pods more
    /// time on a slow machine, and the user's.
    pub(super) async fn copy_patches(&self, nodes: &[Arc<Node>]) -> Result<()> {
        for node in nodes {
            node.run(&["mkdir", "-p", path::PATCHES_DIR], QUICK_COMMAND_TIMEOUT)
                .await?;
            for patch in slow_machine_patches().iter().chain(&self.options.patches) {
                let file = format!("{}/{}", path::PATCHES_DIR, patch.name);
                node.write_file(&file, 0o644, &patch.contents).await?;
            }
        }
        Ok(())
    }
}

fn kubectl_argv(args: &[&str]) -> Vec<String> {
    let mut argv = vec!["kubectl", "--kubeconfig", path::ADMIN_CONF];
    argv.extend(args);
    argv.into_iter().map(String::from).collect()
}

/// Wraps an engine in one that changes nothing, and instead publishes what it would do as notes, without secrets.
fn dry_run_engine(engine: Arc<dyn ContainerEngine>, events: Bus) -> Arc<dyn ContainerEngine> {
    let redactor = Redactor::new([secrets::TOKEN.to_owned(), secrets::certificate_key()]);
    let sink = Arc::new(move |text: &str| events.note(redactor.redact(text)));
    Arc::new(DryRunEngine::new(engine, sink))
}

/// Connects to the nodes of an existing Kubernetes cluster. Also fills in the cluster's secrets, and records in
/// `skew` each node whose kubeadm has another version than the cluster.
async fn attach_cluster(
    engine: &Arc<dyn ContainerEngine>,
    options: &ActionOptions,
) -> Result<Cluster> {
    let mut cluster =
        joinder_cluster::attach(engine, &options.cluster_name, ATTACH_TIMEOUT).await?;
    if cluster.is_etcd_only() {
        return Err(ActionError::Refused(Refusal::EtcdOnly {
            cluster: options.cluster_name.clone(),
        }));
    }
    // kinder, kubeadm's own test tool, gives all its clusters the same bootstrap token and certificate key.
    cluster.secrets = secrets::kinder_secrets();

    for node in cluster.nodes.clone() {
        let version = kubeadm_version(&node, options.dry_run).await?;
        let is_version_known = !version.is_empty();
        if is_version_known && version != cluster.kubernetes {
            cluster.skew.insert(node.name.clone(), version);
        }
    }
    Ok(cluster)
}

/// Asks a node's kubeadm for its version. In a dry run, or if kubeadm does not answer, the version is read from the
/// node's version file instead.
async fn kubeadm_version(node: &Node, dry_run: bool) -> Result<String> {
    if !dry_run && let Some(version) = ask_kubeadm_for_version(node).await {
        return Ok(version);
    }

    let version_file = node.read_file(path::VERSION_FILE).await?;
    Ok(String::from_utf8_lossy(&version_file).trim().to_owned())
}

async fn ask_kubeadm_for_version(node: &Node) -> Option<String> {
    let script = "kubeadm version -o short";
    let output = node
        .run_script(script, &[], QUICK_COMMAND_TIMEOUT)
        .await
        .ok()?;

    let version = output.trim();
    (!version.is_empty()).then(|| version.to_owned())
}

/// Makes the context in which an action, such as `kubeadm-join`, runs a workflow's steps on an existing cluster.
///
/// `cluster` holds the connections to the nodes in these `containers`.
fn new_step_context(
    containers: &ExistingCluster,
    cluster: &Arc<Cluster>,
    options: &ActionOptions,
    engine: Arc<dyn ContainerEngine>,
    events: &Bus,
) -> CaseContext {
    let kubeconfig = if options.dry_run {
        None
    } else {
        kubeconfig_on_host(containers)
    };

    CaseContext {
        topology: Topology {
            // As in kinder, nodes join with a token unless `--discovery-mode` says otherwise.
            discovery: Discovery::Token,
            ..cluster.as_topology()
        },
        images: ClusterImages {
            kubernetes: Some(cluster.kubernetes.clone()),
            ..ClusterImages::default()
        },
        cluster: Some(cluster.clone()),
        run_id: containers.run_id.clone(),
        lifetime: Lifetime::UntilDeleted,
        kubeconfig,
        kubeadm_overrides: options.kubeadm_overrides.clone(),
        engine,
        events: events.clone(),
        seed: random::seed().unwrap_or_default(),
        inspects_nodes: options.inspects_nodes && !options.dry_run,
        first_attempt: None,

        // Only a workflow has these.
        overrides: FileOverrides::default(),
        removal_timeout: Duration::ZERO,
        node_logs_dir: None,
        env: Vec::new(),
        load: None,
        management: None,
        observer: None,
        faults: FaultManager::default(),
    }
}

/// The path of the cluster's kubeconfig on this machine, which a label on the nodes' containers records.
fn kubeconfig_on_host(existing: &ExistingCluster) -> Option<PathBuf> {
    let path = existing.nodes.first()?.labels.get(label::KUBECONFIG)?;
    Some(PathBuf::from(path))
}
