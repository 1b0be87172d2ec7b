//! Follows one node of a watched cluster: attaches to it, records kubeadm, and notices when it stops, returns or is deleted.

use std::cell::Cell;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use jiff::Timestamp;
use thiserror::Error;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::cluster::WatchedCluster;
use super::log_follower::follow_logs;
use super::notices::{publish_notice, publish_watch_failure};
use super::outage::NodeOutage;
use crate::agent_client::AgentError;
use crate::inventory::{EXTERNAL_ETCD_ROLE, advertised_address};
use crate::kubeadm::watch::{EndedRun, KubeadmWatch, WatchEvent, publish_unseen_kubeadm};
use crate::node::{FileOverrides, Node, NodeError, NodeIdentity, archive_with_agent};
use joinder_agent::Call;
use joinder_agent::kubeadm_watch::{KubeadmFiles, UnseenKubeadm, Visit};
use joinder_containers::engine::{Container, ContainerEngine, EngineError, EngineErrorKind, label};
use joinder_model::event::upstream::kubeadm_args::KubeadmArgs;
use joinder_model::event::{ENFORCE_FLAG, Role, WatchNotice};
use joinder_system::clock::Stamp;
use joinder_system::secret;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// After its processes have ended, the engine calls a container "running" for a moment.
const STATE_POLL_INTERVAL: Duration = Duration::from_millis(500);
const PAUSE_POLL_INTERVAL: Duration = Duration::from_secs(1);
const MAX_RECONNECT_ATTEMPTS: u32 = 20;
/// While kubeadm's real binary is put aside, the script in its place needs the agent, and so does another watch.
const REMOVE_AGENT_SCRIPT: &str = "[ -e /kind/real ] || [ -e /run/joinder ] || rm -f /kind/joinder";

#[derive(Debug, Error)]
enum AttachError {
    #[error("it has no IP address")]
    NoAddress,
    #[error("cannot read joinder's own binary: {0}")]
    OwnBinary(#[from] std::io::Error),
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The usual advice is joinder's container image, in which a job would lack its tools.
    #[error(
        "the engine has another clock, as in Docker Desktop's virtual machine. The job, joinder and the engine must share one Linux: \
         on Linux, use Docker Engine; elsewhere, run all three inside a virtual machine"
    )]
    OtherClock,
    #[error(transparent)]
    Node(NodeError),
    #[error(transparent)]
    Agent(#[from] AgentError),
}

impl From<NodeError> for AttachError {
    fn from(error: NodeError) -> Self {
        match error {
            NodeError::Clock(_) => Self::OtherClock,
            other => Self::Node(other),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ContainerState {
    Running,
    Paused,
    /// Also if the engine does not answer.
    Stopped,
    Deleted,
}

struct Visitor<'a> {
    container: Container,
    engine: &'a Arc<dyn ContainerEngine>,
    cluster: &'a WatchedCluster<'a>,
    has_lost_agent: Cell<bool>,
    outage: NodeOutage<'a>,
}

/// Returns when the node is deleted, or once joinder has left it after `leave`.
pub(super) async fn visit_node(
    container: Container,
    role: Role,
    engine: &Arc<dyn ContainerEngine>,
    cluster: &WatchedCluster<'_>,
    leave: &CancellationToken,
) {
    let visitor = Visitor {
        outage: NodeOutage::new(container.name.clone(), cluster.events),
        container,
        engine,
        cluster,
        has_lost_agent: Cell::new(false),
    };
    if is_external_etcd(&visitor.container) {
        publish_notice(cluster.events, WatchNotice::ExternalEtcd);
    }
    if let Err(error) = visitor.attach_and_follow(role, leave).await {
        visitor.give_up(&error).await;
    }
}

pub(super) fn is_external_etcd(container: &Container) -> bool {
    let membership = label::find_membership(&container.labels);
    membership.is_some_and(|membership| membership.role == EXTERNAL_ETCD_ROLE)
}

impl Visitor<'_> {
    async fn attach_and_follow(
        &self,
        role: Role,
        leave: &CancellationToken,
    ) -> Result<(), AttachError> {
        let inspected = self.engine.inspect_container(&self.container.name).await?;
        let node = Arc::new(self.attach(&inspected, role).await?);
        let kubernetes = node.read_kubernetes_version().await.unwrap_or_default();
        let kubeadm = self.cluster.kubeadm();
        let watch = KubeadmWatch::start_with_call(&kubeadm, &node, self.visit_call()).await?;
        self.cluster.add_node(&node, &inspected, kubernetes);

        let end = leave.child_token();
        let follow_container = async {
            let deletion = leave
                .run_until_cancelled(self.wait_for_deletion(&node))
                .await;
            if let Some(time) = deletion {
                self.report_deletion(&node, time);
            }
            end.cancel();
            deletion
        };
        let since = if self.cluster.existed {
            Stamp::now().wall
        } else {
            Timestamp::UNIX_EPOCH
        };
        let logs = follow_logs(
            &node,
            &self.cluster.settings.log_queries,
            since,
            self.cluster.events,
        );
        let ((), _, deletion) = tokio::join!(
            self.follow_kubeadm(watch, &node, &end),
            end.run_until_cancelled(logs),
            follow_container
        );

        if deletion.is_none() {
            self.finish_visit(&node).await;
        }
        Ok(())
    }

    async fn attach(&self, inspected: &Container, role: Role) -> Result<Node, AttachError> {
        let address = advertised_address(inspected).or(inspected.ipv6_address.map(IpAddr::V6));
        let identity = NodeIdentity {
            name: self.container.name.clone(),
            role,
            index: self.cluster.next_node_index(),
            address: address.ok_or(AttachError::NoAddress)?,
            has_disks: false,
        };
        self.copy_agent_if_missing().await?;
        Ok(Node::attach(identity, self.engine, CONNECT_TIMEOUT).await?)
    }

    /// The nodes that a joinder has created come with their agent.
    fn lacks_agent(&self) -> bool {
        is_external_etcd(&self.container) || !self.container.labels.contains_key(label::RUN)
    }

    async fn copy_agent_if_missing(&self) -> Result<(), AttachError> {
        if self.lacks_agent() {
            let archive = archive_with_agent(&FileOverrides::default(), &[])?;
            self.engine
                .upload_archive(&self.container.name, archive)
                .await?;
        }
        Ok(())
    }

    fn visit_call(&self) -> Call {
        let kubeadm_files = if self.cluster.settings.plan.is_enforced {
            KubeadmFiles::Wrapped
        } else {
            KubeadmFiles::Untouched
        };
        let visit = Visit {
            kubeadm_files,
            removes_agent: self.lacks_agent(),
            yields_to_other_watch: self.cluster.existed,
        };
        Call::VisitNode { visit }
    }

    /// Removes the agent, and reports the error unless it has come from the deletion of the node.
    async fn give_up(&self, error: &AttachError) {
        let is_clean = !self.lacks_agent() || self.remove_agent().await;

        sleep(STATE_POLL_INTERVAL).await;
        if self.read_state().await == ContainerState::Deleted {
            return;
        }
        self.report_failure(error);
        if !is_clean {
            self.warn_of_files_left();
        }
    }

    /// Returns false if that has failed, as in an image without a shell.
    async fn remove_agent(&self) -> bool {
        let argv = ["sh", "-c", REMOVE_AGENT_SCRIPT].map(str::to_owned);
        match self.engine.exec(&self.container.name, &argv).await {
            // The script only prints errors.
            Ok(exec) => exec.output.count().await == 0,
            Err(_) => false,
        }
    }

    fn warn_of_files_left(&self) {
        let remedy = if self.cluster.settings.plan.is_enforced {
            format!(
                "its kubeadm is a script that needs them until a run with {ENFORCE_FLAG} and --name has watched the running node"
            )
        } else {
            "you can delete /kind/joinder".to_owned()
        };
        self.cluster.events.warn(format!(
            "joinder cannot reach {}, so its files stay there in /kind; {remedy}",
            self.container.name
        ));
    }

    fn report_failure(&self, error: &AttachError) {
        let reason = format!("cannot watch {}: {error}", self.container.name);
        publish_watch_failure(self.cluster.events, reason);
    }

    /// The last command may have deleted, stopped or restarted the node a moment ago.
    async fn finish_visit(&self, node: &Node) {
        let has_own_files = self.lacks_agent() || self.cluster.settings.plan.is_enforced;
        let is_clean = match self.read_state().await {
            ContainerState::Deleted => return self.report_deletion(node, Stamp::now()),
            ContainerState::Stopped | ContainerState::Paused => {
                self.outage.report_now("is not running", Stamp::now());
                false
            }
            ContainerState::Running if self.has_lost_agent.get() => {
                self.visit_briefly(node).await.is_ok()
            }
            ContainerState::Running => true,
        };

        if has_own_files && !is_clean {
            self.warn_of_files_left();
        }
    }

    /// The end of a visit also removes what an agent has left that was killed with its node.
    async fn visit_briefly(&self, node: &Node) -> Result<(), AttachError> {
        self.reconnect(node).await?;
        let kubeadm = self.cluster.kubeadm();
        let watch = KubeadmWatch::start_with_call(&kubeadm, node, self.visit_call()).await?;

        let end = CancellationToken::new();
        end.cancel();
        watch.follow(&end, drop).await;
        Ok(())
    }

    async fn read_state(&self) -> ContainerState {
        match self.engine.inspect_container(&self.container.name).await {
            Ok(current) if current.id != self.container.id || current.state == "removing" => {
                ContainerState::Deleted
            }
            Ok(current) if current.is_running() => ContainerState::Running,
            Ok(current) if current.state == "paused" => ContainerState::Paused,
            Err(error) if error.has_kind(EngineErrorKind::NotFound) => ContainerState::Deleted,
            _ => ContainerState::Stopped,
        }
    }

    async fn read_start_time(&self) -> Option<String> {
        let inspected = self.engine.inspect_container(&self.container.name).await;
        inspected.ok()?.started_at
    }

    /// Attaches again after each restart. Returns the time at which the node has stopped for good.
    async fn wait_for_deletion(&self, node: &Node) -> Stamp {
        loop {
            let start_time = self.read_start_time().await;
            let agent = node.agent();
            tokio::select! {
                () = agent.wait_until_lost() => self.has_lost_agent.set(true),
                never = self.follow_pauses() => never,
            }

            let lost = Stamp::now();
            if self.wait_until_attached_or_deleted(node, lost).await == ContainerState::Deleted {
                return lost;
            }
            // A restart can be over between two polls. An agent that a command has killed is no outage.
            if self.read_start_time().await != start_time {
                self.outage.begin(lost);
            }
            self.outage.end();
        }
    }

    /// The agent's connection outlasts a pause.
    async fn follow_pauses(&self) -> ! {
        loop {
            let last_poll = Stamp::now();
            sleep(PAUSE_POLL_INTERVAL).await;
            match self.read_state().await {
                ContainerState::Paused => self.outage.report("is paused", last_poll),
                ContainerState::Running => self.outage.end(),
                ContainerState::Stopped | ContainerState::Deleted => {}
            }
        }
    }

    async fn wait_until_attached_or_deleted(&self, node: &Node, lost: Stamp) -> ContainerState {
        let mut attempts_left = MAX_RECONNECT_ATTEMPTS;
        loop {
            sleep(STATE_POLL_INTERVAL).await;
            match self.read_state().await {
                ContainerState::Deleted => return ContainerState::Deleted,
                ContainerState::Stopped | ContainerState::Paused => {
                    self.outage.report("has stopped", lost);
                    continue;
                }
                ContainerState::Running if attempts_left > 0 => attempts_left -= 1,
                ContainerState::Running => continue,
            }

            match self.reconnect(node).await {
                Ok(()) => return ContainerState::Running,
                Err(error) if attempts_left == 0 => self.report_failure(&error),
                Err(_) => {}
            }
        }
    }

    fn report_deletion(&self, node: &Node, time: Stamp) {
        self.outage.begin_for_good(time);
        self.cluster.remove_node(&node.name, time);
    }

    async fn reconnect(&self, node: &Node) -> Result<(), AttachError> {
        self.copy_agent_if_missing().await?;
        Ok(node.reconnect(CONNECT_TIMEOUT).await?)
    }

    async fn follow_kubeadm(&self, watch: KubeadmWatch<'_>, node: &Node, end: &CancellationToken) {
        let (sender, mut ended_runs) = mpsc::unbounded_channel();
        let record = watch.follow(end, move |event| match event {
            WatchEvent::Ended(ended) if ended.run.command.args().changes_cluster() => {
                self.publish_if_node_is_set_up(&ended, node);
                self.cluster.request_read_back();
                drop(sender.send(ended));
            }
            WatchEvent::Unseen(unseen) => self.report_unseen(unseen, node),
            WatchEvent::UnseenEnded(unseen) => self.report_end_of_unseen(unseen, node),
            WatchEvent::Started(_) | WatchEvent::Ended(_) => {}
        });

        let inspect =
            stream::poll_fn(|context| ended_runs.poll_recv(context)).for_each(async |ended| {
                ended.inspect_if_failed(&self.cluster.kubeadm(), node).await;
            });
        tokio::join!(record, inspect);
    }

    fn publish_if_node_is_set_up(&self, ended: &EndedRun, node: &Node) {
        let args = ended.run.command.args();
        if let Some(operation) = args.setup()
            && args.runs_all_essential_phases()
            && ended.result(node).is_ok()
        {
            self.cluster
                .events
                .publish_operation(operation, &node.name, ended.run.began);
        }
    }

    /// Reports a kubeadm that was not recorded. If it is a join that has bypassed the wrapper, the invariants that need it are
    /// inconclusive. Any other gets only a notice: recording is off, it began before the watch, or no invariant needs it.
    fn report_unseen(&self, unseen: UnseenKubeadm, node: &Node) {
        let events = self.cluster.events;
        if self.is_missed_join(&unseen) {
            let reason = "it was not started as /usr/bin/kubeadm or /usr/local/bin/kubeadm";
            let reason = if unseen.argv.is_empty() {
                unseen.reason
            } else {
                reason.to_owned()
            };
            return publish_unseen_kubeadm(events, node, reason);
        }

        secret::remember_from(&unseen.argv);
        let notice = WatchNotice::UnrecordedKubeadm {
            node: node.name.clone(),
            argv: unseen.argv,
            began: unseen.first_seen,
        };
        publish_notice(events, notice);
    }

    fn is_missed_join(&self, unseen: &UnseenKubeadm) -> bool {
        self.cluster.settings.plan.is_enforced
            && !unseen.is_older_than_watch
            && KubeadmArgs::parse(&unseen.argv).may_be_join()
    }

    fn report_end_of_unseen(&self, unseen: UnseenKubeadm, node: &Node) {
        let notice = WatchNotice::UnrecordedKubeadmEnded {
            node: node.name.clone(),
            argv: unseen.argv,
            began: unseen.first_seen.filter(|_| !unseen.is_older_than_watch),
        };
        publish_notice(self.cluster.events, notice);
    }
}
