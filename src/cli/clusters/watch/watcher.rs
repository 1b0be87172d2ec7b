//! The loop: finds nodes by their labels, observes them, and updates the screen.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::snapshot::take_snapshot;
use joinder_cluster::node::{Node, Role, path};
use joinder_cluster::observe::Observer;
use joinder_cluster::{ClusterTracker, ExistingCluster, InventoryError};
use joinder_containers::engine::ContainerEngine;
use joinder_frontend::args::{JsonOutput, NameArgs};
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Exit, Signals, stderr, stdout};
use joinder_model::state::{Bus, ClusterState};
use joinder_report::{WatchDisplay, wait_for_closed_stdout};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// How long the first output waits for nodes to answer.
const FIRST_OUTPUT_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Debug, Args)]
#[command(
    after_help = "Works with any of joinder's clusters, even while another run uses it. On a terminal the view is updated in place; otherwise each change is printed. docs/reference/watch.md describes the JSON.\n\nExamples:\n  joinder watch\n  joinder watch --name b --once\n  joinder watch -o json | jq -c '[.at, .leader, .slot.holder]'"
)]
pub(crate) struct WatchArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// Print the current state once and exit
    #[arg(long)]
    once: bool,
    /// Print one line of JSON per second [default: text]
    #[arg(long, short)]
    output: Option<JsonOutput>,
}

/// Runs `joinder watch`: shows the state of a running cluster until a signal arrives or the cluster is deleted.
pub(crate) async fn watch(args: &WatchArgs) -> CommandResult {
    let name = &args.cluster.name;
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    // A cluster that is missing at the start is an error. If it goes missing later, it was deleted, and the command just ends.
    signals.set_exit_code_on_error(joinder_cluster::find_cluster(engine.as_ref(), name).await)?;

    let is_json = args.output == Some(JsonOutput::Json);
    let mut screen = WatchDisplay::detect(is_json, args.once);
    let mut watcher = Watcher::new(args, engine);
    let result = watcher.run(&mut screen, &signals.stop).await;
    screen.close();

    match result {
        Ok(WatchEnd::ClusterDeleted) => stderr::print(&format!("cluster {name:?} was deleted")),
        Ok(WatchEnd::Interrupted | WatchEnd::ShownOnce) => {}
        // This does not fail if the reader has only stopped early, as with `| head`.
        Err(write_error) => {
            stdout::check_write(Err(write_error))?;
        }
    }

    let exit = signals.exit_code_or(Exit::Passed);
    // `Watcher::run` aborts if the nodes have another clock than this machine. That is reported as an error here.
    signals.check_not_aborted()?;
    Ok(exit)
}

/// Why the watch has ended.
enum WatchEnd {
    /// By a signal, or by an abort.
    Interrupted,
    ClusterDeleted,
    /// `--once` asks for only one snapshot.
    ShownOnce,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClusterStatus {
    /// As far as is known.
    Exists,
    Deleted,
}

struct Watcher<'a> {
    args: &'a WatchArgs,
    engine: Arc<dyn ContainerEngine>,
    observer: Observer,
    tracker: ClusterTracker,
    /// Empty until a control plane has reported it.
    kubernetes_version: String,
    started: Instant,
    /// So that it is reported once.
    last_engine_error: Option<String>,
    has_shown_snapshot: bool,
}

impl<'a> Watcher<'a> {
    /// A watcher that knows no node yet.
    fn new(args: &'a WatchArgs, engine: Arc<dyn ContainerEngine>) -> Self {
        Self {
            args,
            // Samples etcd in the nodes that are added later. Only its state is read, so nothing listens to its events.
            observer: Observer::start_for_display(&[], &Bus::new()),
            // Connects to the nodes.
            tracker: ClusterTracker::new(engine.clone()),
            engine,
            kubernetes_version: String::new(),
            started: Instant::now(),
            last_engine_error: None,
            has_shown_snapshot: false,
        }
    }

    /// Once a second, looks up the cluster's containers and shows a snapshot. In between, starts watching each node as soon as
    /// the connection to it is made.
    ///
    /// Returns when a signal arrives, the cluster is deleted, or with `--once` after the first snapshot. Fails if standard output
    /// is closed.
    async fn run(&mut self, screen: &mut WatchDisplay, stop: &Stop) -> io::Result<WatchEnd> {
        let mut updates = interval(UPDATE_INTERVAL);
        updates.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut output_closed = pin!(wait_for_closed_stdout());

        loop {
            // Wait for the next tick. `biased` checks the branches in order, so that a signal always comes first.
            tokio::select! {
                biased;
                () = stop.soft.cancelled() => return Ok(WatchEnd::Interrupted),
                () = &mut output_closed => return Err(io::ErrorKind::BrokenPipe.into()),
                // An attempt to connect to a node has ended. Handle it, and go on waiting for the tick.
                node = self.tracker.finish_next_attempt() => {
                    self.on_connection_attempt(node, stop).await;
                    continue;
                }
                _ = updates.tick() => {}
            }

            // The engine may be slow to answer, so a signal also ends this wait.
            let status = tokio::select! {
                () = stop.soft.cancelled() => return Ok(WatchEnd::Interrupted),
                status = self.refresh_nodes() => status,
            };
            if status == ClusterStatus::Deleted {
                return Ok(WatchEnd::ClusterDeleted);
            }
            if self.is_ready_to_show() {
                self.show_snapshot(screen)?;
                if self.args.once {
                    return Ok(WatchEnd::ShownOnce);
                }
            }
        }
    }

    /// Handles the end of an attempt to connect to a node; `node` is `None` if it has failed. Starts watching the node, and reads
    /// the Kubernetes version from the first control plane. Aborts the command if a node's clock is not this machine's.
    async fn on_connection_attempt(&mut self, node: Option<Arc<Node>>, stop: &Stop) {
        if let Some(mismatch) = self.tracker.clock_mismatch() {
            stop.abort.request(mismatch);
            return;
        }
        let Some(node) = node else { return };

        self.observer.add_node(&node);
        if self.kubernetes_version.is_empty() && node.role == Role::ControlPlane {
            self.kubernetes_version = read_kubernetes_version(&node).await;
        }
    }

    /// Asks the engine for the cluster's containers, and updates which nodes are watched. If the engine does not answer, warns
    /// and assumes that the cluster still exists.
    async fn refresh_nodes(&mut self) -> ClusterStatus {
        match joinder_cluster::find_cluster(self.engine.as_ref(), &self.args.cluster.name).await {
            Ok(containers) => {
                self.track_containers(&containers);
                self.last_engine_error = None;
            }
            Err(InventoryError::NoSuchCluster { .. }) => return ClusterStatus::Deleted,
            Err(error) => self.report_engine_error(error.to_string()),
        }
        ClusterStatus::Exists
    }

    /// Tells the tracker which containers exist now, so that it connects to new nodes and to those whose connection was lost.
    /// Stops watching the nodes that it drops.
    fn track_containers(&mut self, containers: &ExistingCluster) {
        let removed_nodes = self
            .tracker
            .update(containers, |node| has_lost_connection(&self.observer, node));
        for node in &removed_nodes {
            self.observer.remove_node(node);
        }
    }

    /// Warns about an error of the engine, unless it only repeats the previous one.
    fn report_engine_error(&mut self, message: String) {
        if self.last_engine_error.as_ref() != Some(&message) {
            stderr::warn(&message);
        }
        self.last_engine_error = Some(message);
    }

    /// Whether a snapshot may be shown now. The first one is held back until all nodes have answered or the time for
    /// that is up.
    fn is_ready_to_show(&self) -> bool {
        self.has_shown_snapshot
            || self.started.elapsed() >= FIRST_OUTPUT_TIMEOUT
            || self
                .observer
                .read_state(|state| all_nodes_have_answered(&self.tracker, state))
    }

    fn show_snapshot(&mut self, screen: &mut WatchDisplay) -> io::Result<()> {
        self.has_shown_snapshot = true;
        let snapshot = self.observer.read_state(|state| {
            take_snapshot(
                &self.args.cluster.name,
                &self.kubernetes_version,
                self.tracker.nodes(),
                state,
                Stamp::now(),
            )
        });
        screen.show(&snapshot)
    }
}

/// The version of Kubernetes in the node's image; empty if it cannot be read.
async fn read_kubernetes_version(node: &Node) -> String {
    let contents = node.read_file(path::VERSION_FILE).await.unwrap_or_default();
    String::from_utf8_lossy(&contents).trim().to_owned()
}

fn has_lost_connection(observer: &Observer, node: &str) -> bool {
    observer.read_state(|state| state.lost_reason(node).is_some())
}

/// Whether there is enough data for a complete first snapshot: a connection to each node was tried, and each connected
/// node has reported.
fn all_nodes_have_answered(tracker: &ClusterTracker, state: &ClusterState) -> bool {
    if !tracker.has_tried_all_nodes() {
        return false;
    }

    for (name, tracked) in tracker.nodes() {
        let is_connected = tracked.node.is_some();
        if is_connected && !has_reported(name, tracked.role, state) {
            return false;
        }
    }
    true
}

/// Whether the node has reported its CPU use and, unless it is a worker, a sample of etcd.
fn has_reported(node: &str, role: Role, state: &ClusterState) -> bool {
    let has_cpu_usage = state
        .measurements
        .latest_usage(node)
        .any(|(_component, usage)| usage.cores.is_some());
    let lacks_sample = role != Role::Worker && state.last_sample(node).is_none();
    has_cpu_usage && !lacks_sample
}
