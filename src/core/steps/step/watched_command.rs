//! Runs a user's command, and treats each kubeadm that it starts in a node like one of joinder's own steps.

use std::sync::Arc;

use futures_util::future::{join_all, try_join_all};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::init::{load_settings, start_external_etcd};
use super::watch_reporter::WatchReporter;
use super::{CaseContext, KubeadmContext, Result};
use joinder_agent::kubeadm_watch::config_copy_path;
use joinder_cluster::kubeadm::KubeadmError;
use joinder_cluster::kubeadm::watch::{EndedRun, KubeadmWatch, WatchEvent, publish_unseen_kubeadm};
use joinder_cluster::node::{Node, Role, path};
use joinder_cluster::observe::LoadSettings;
use joinder_cluster::{Cluster, NodeSetup, Secrets};
use joinder_model::event::Operation;
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

pub struct WatchedCommand {
    /// The result of the command itself.
    pub result: Result<()>,
    /// Of each node on which kubeadm has run `init` or `join`.
    pub(super) last_attempts: Vec<SetupAttempt>,
    /// Whether the first control plane has the administrator's kubeconfig afterwards.
    pub(super) is_initialized: bool,
    /// Whether a reset has cost etcd its quorum.
    pub(super) has_lost_quorum: bool,
    /// The error of a node whose last `kubeadm upgrade` has failed.
    pub(super) failed_upgrade: Option<KubeadmError>,
    /// The nodes that neither this command nor an earlier task has set up.
    pub(super) skipped_nodes: Vec<(String, Role)>,
}

pub(super) struct SetupAttempt {
    pub(super) node: String,
    pub(super) operation: Operation,
    /// Whether it was more than some phases.
    is_whole: bool,
    pub(super) result: Result<(), KubeadmError>,
}

/// Calls `run_command` while all running nodes are watched. Its token is cancelled if a reset costs etcd its quorum.
pub async fn watch_command(
    context: &mut CaseContext,
    stop: &Stop,
    run_command: impl AsyncFnOnce(&CaseContext, &CancellationToken) -> Result<()>,
) -> Result<WatchedCommand> {
    let cluster = context.cluster()?;
    let began = Stamp::now();
    let was_initialized = is_initialized(&cluster).await?;
    start_observing(context, &cluster);
    if !was_initialized {
        start_external_etcd(context, &cluster, stop).await?;
    }
    cluster.add_all_backends().await?;

    let kubeadm = KubeadmContext::new(context, &cluster, stop)?;
    let nodes = running_nodes(&cluster).await?;
    let followers = try_join_all(
        nodes
            .into_iter()
            .map(|node| NodeFollower::start(&kubeadm, &cluster, node)),
    )
    .await?;

    let reporter = WatchReporter::new(context.events.clone());
    let command_ended = CancellationToken::new();
    let run = async {
        let result = run_command(context, &reporter.quorum_lost).await;
        command_ended.cancel();
        result
    };
    let follow = join_all(
        followers
            .into_iter()
            .map(|follower| follower.follow(&reporter, &command_ended)),
    );
    let (result, histories) = tokio::join!(run, follow);

    let mut last_attempts = Vec::new();
    let mut failed_upgrade = None;
    let mut skipped_nodes = Vec::new();
    for history in histories {
        history.finish_setup_by_phases(&kubeadm, &cluster).await?;
        if history.was_skipped(context, began).await {
            skipped_nodes.push((history.node.name.clone(), history.node.role));
        }
        failed_upgrade = failed_upgrade.or(history.failed_upgrade.map(|failed| failed.error));
        last_attempts.extend(history.last_attempt);
    }

    let is_initialized = is_initialized(&cluster).await?;
    if is_initialized && !was_initialized {
        adopt_new_cluster(context, &cluster, began).await?;
    }
    Ok(WatchedCommand {
        result,
        last_attempts,
        is_initialized,
        has_lost_quorum: reporter.quorum_lost.is_cancelled(),
        failed_upgrade,
        skipped_nodes,
    })
}

async fn is_initialized(cluster: &Cluster) -> Result<bool> {
    has_file(cluster.first_node(), path::ADMIN_CONF).await
}

pub(super) async fn has_file(node: &Node, path: &str) -> Result<bool> {
    Ok(node.read_file_if_exists(path).await?.is_some())
}

pub(super) async fn running_nodes(cluster: &Cluster) -> Result<Vec<&Node>> {
    let mut running = Vec::new();
    for node in &cluster.nodes {
        if node.container_problem().await?.is_none() {
            running.push(node.as_ref());
        }
    }
    Ok(running)
}

/// Does nothing if an earlier task has started the samplers and the clients.
fn start_observing(context: &mut CaseContext, cluster: &Cluster) {
    context.start_observer(cluster);
    let settings = context.load.map(|load| load_settings(context, load));
    if let (Some(observer), Some(settings)) = (&mut context.observer, settings) {
        observer.start_clients(LoadSettings {
            waits_for_init: true,
            ..settings
        });
    }
}

/// Lets later tasks use a cluster that the command has initialized.
async fn adopt_new_cluster(
    context: &mut CaseContext,
    cluster: &Cluster,
    began: Stamp,
) -> Result<()> {
    let (init_ended, has_unseen_kubeadm) = context.events.read_state(|state| {
        (
            state.cluster.init_ended,
            state.cluster.last_unseen_kubeadm.is_some(),
        )
    });
    if init_ended.is_none_or(|ended| ended < began) {
        if !has_unseen_kubeadm {
            return Ok(());
        }
        context
            .events
            .publish_operation(Operation::Init, &cluster.first_node().name, began);
    }

    // The cluster does not know joinder's token, so a later join has to create one.
    let mut adopted = cluster.clone();
    adopted.secrets = Secrets::default();
    context.cluster = Some(Arc::new(adopted));

    if let Some(file) = &context.kubeconfig {
        cluster.write_kubeconfig(&context.run_id, file).await?;
    }
    Ok(())
}

struct NodeFollower<'a> {
    kubeadm: &'a KubeadmContext,
    cluster: &'a Cluster,
    watch: KubeadmWatch<'a>,
    history: NodeHistory<'a>,
}

impl<'a> NodeFollower<'a> {
    async fn start(
        kubeadm: &'a KubeadmContext,
        cluster: &'a Cluster,
        node: &'a Node,
    ) -> Result<Self> {
        let progress = if has_file(node, path::KUBELET_CONF).await? {
            Progress::SetUp
        } else {
            Progress::Untouched
        };
        let watch = KubeadmWatch::start(&kubeadm.runner, node).await?;
        Ok(Self {
            kubeadm,
            cluster,
            watch,
            history: NodeHistory {
                node,
                progress,
                last_attempt: None,
                failed_upgrade: None,
            },
        })
    }

    /// Inspects the node after each kubeadm that has set it up or has failed. The user's command does not wait for that.
    async fn follow(self, reporter: &WatchReporter, end: &CancellationToken) -> NodeHistory<'a> {
        let Self {
            kubeadm,
            cluster,
            watch,
            mut history,
        } = self;
        let node = history.node;
        let (sender, mut events) = mpsc::unbounded_channel();
        let record = watch.follow(end, move |event| drop(sender.send(event)));

        let inspect = async {
            let mut after_success = FuturesUnordered::new();
            let mut after_failure = FuturesUnordered::new();
            let mut after_reset = FuturesUnordered::new();
            loop {
                let event = tokio::select! {
                    Some(event) = events.recv() => event,
                    Some(()) = after_success.next() => continue,
                    Some(()) = after_failure.next() => continue,
                    Some(()) = after_reset.next() => continue,
                    else => return,
                };
                match event {
                    WatchEvent::Started(run) => {
                        reporter.report_added_flags(&run.added_flags);
                        if run.command.args().is_reset() {
                            after_success.clear();
                        }
                    }
                    WatchEvent::Ended(ended) if ended.run.command.args().changes_cluster() => {
                        if ended.run.command.args().deletes_etcd_data()
                            && ended.result(node).is_ok()
                        {
                            after_reset.push(
                                reporter.check_quorum_after_reset(
                                    &node.name,
                                    &kubeadm.runner.stop.soft,
                                ),
                            );
                        }
                        match history.record(&ended) {
                            Some(setup) => {
                                after_success.push(finish_setup(kubeadm, cluster, node, setup));
                            }
                            None => {
                                after_failure.push(ended.inspect_if_failed(&kubeadm.runner, node));
                            }
                        }
                    }
                    WatchEvent::Ended(_) | WatchEvent::UnseenEnded(_) => {}
                    WatchEvent::Unseen(unseen) => {
                        publish_unseen_kubeadm(&kubeadm.runner.events, node, unseen.reason);
                    }
                }
            }
        };
        tokio::join!(record, inspect);
        history
    }
}

/// A node whose API server does not become ready is inspected nevertheless, so that the invariants report it.
async fn finish_setup(kubeadm: &KubeadmContext, cluster: &Cluster, node: &Node, setup: NodeSetup) {
    if let Err(error) = kubeadm.finish_setup(cluster, node, &setup).await {
        kubeadm.runner.events.warn(error.to_string());
        kubeadm.inspect_control_plane(cluster, node, &setup).await;
    }
}

/// What kubeadm has done on one node.
struct NodeHistory<'a> {
    node: &'a Node,
    progress: Progress,
    last_attempt: Option<SetupAttempt>,
    failed_upgrade: Option<FailedUpgrade>,
}

struct FailedUpgrade {
    /// `None` if it was the whole upgrade.
    phase: Option<String>,
    error: KubeadmError,
}

enum Progress {
    Untouched,
    /// Some phases of this setup have succeeded, and more may follow.
    Partial(NodeSetup),
    SetUp,
}

impl NodeHistory<'_> {
    /// Returns the setup that the command has completed, if any.
    fn record(&mut self, ended: &EndedRun) -> Option<NodeSetup> {
        let run = &ended.run;
        let args = run.command.args();
        if args.is_reset() && ended.result(self.node).is_ok() {
            self.progress = Progress::Untouched;
        }
        if args.subcommand() == Some("upgrade") {
            self.record_upgrade(args.single_phase(), ended.result(self.node));
        }
        let operation = args.setup()?;
        let is_whole = args.runs_all_essential_phases();
        let was_set_up = matches!(self.progress, Progress::SetUp);
        // Such as `init phase upload-certs`.
        if was_set_up && args.single_phase().is_some() {
            return None;
        }

        // A single phase does not make up for a failed command.
        if !is_whole
            && self
                .last_attempt
                .as_ref()
                .is_some_and(|last| last.is_whole && last.result.is_err())
        {
            return None;
        }

        let attempt = self.last_attempt.insert(SetupAttempt {
            node: self.node.name.clone(),
            operation,
            is_whole,
            result: ended.result(self.node),
        });
        if attempt.result.is_err() || was_set_up {
            return None;
        }

        let began = match &self.progress {
            Progress::Partial(earlier) if earlier.operation == operation => earlier.began,
            _ => run.began,
        };
        let setup = NodeSetup {
            operation,
            began,
            config: config_copy_path(run.pid),
            command: Some(run.command.clone()),
        };
        if is_whole {
            self.progress = Progress::SetUp;
            return Some(setup);
        }
        self.progress = Progress::Partial(setup);
        None
    }

    /// Only the same phase, or the whole upgrade, makes up for a failure.
    fn record_upgrade(&mut self, phase: Option<&str>, result: Result<(), KubeadmError>) {
        let earlier = self.failed_upgrade.as_ref();
        if phase.is_none() || earlier.is_none_or(|failed| failed.phase.as_deref() == phase) {
            let phase = phase.map(str::to_owned);
            self.failed_upgrade = result.err().map(|error| FailedUpgrade { phase, error });
        }
    }

    /// Whether the node has never been set up. One that was reset later does not count.
    async fn was_skipped(&self, context: &CaseContext, command_began: Stamp) -> bool {
        let has_whole_attempt = self
            .last_attempt
            .as_ref()
            .is_some_and(|attempt| attempt.is_whole);
        let has_earlier_attempt = context.events.read_state(|state| {
            let node = state.cluster.nodes.get(&self.node.name);
            let mut runs = node.into_iter().flat_map(|node| &node.kubeadm_runs);
            runs.any(|run| run.command == "join" && run.began < command_began)
        });

        matches!(self.node.role, Role::ControlPlane | Role::Worker)
            && !has_whole_attempt
            && !has_earlier_attempt
            && !matches!(has_file(self.node, path::KUBELET_CONF).await, Ok(true))
    }

    /// Which phase was the last one only shows when the command has ended. The node then counts as set up if it has registered.
    async fn finish_setup_by_phases(
        &self,
        kubeadm: &KubeadmContext,
        cluster: &Cluster,
    ) -> Result<()> {
        if let Progress::Partial(setup) = &self.progress
            && self
                .last_attempt
                .as_ref()
                .is_some_and(|attempt| attempt.result.is_ok())
            && has_file(self.node, path::KUBELET_CONF).await?
            && let Ok(nodes) = cluster.node_readiness().await
            && [nodes.ready, nodes.not_ready]
                .concat()
                .contains(&self.node.name)
        {
            finish_setup(kubeadm, cluster, self.node, setup.clone()).await;
        }
        Ok(())
    }
}
