//! The nodes of a watched cluster to which joinder has attached, and the checks that need more than one of them.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use super::log_follower::LogQuery;
use super::notices::publish_notice;
use crate::kubeadm::{FailureInspector, Kubeadm};
use crate::node::{Node, path};
use crate::observe::{LoadSettings, Observer, read_back_writes};
use joinder_containers::engine::{Container, label};
use joinder_model::event::upstream::kubeadm_args::REQUIRED_VERBOSITY;
use joinder_model::event::{ClusterWatch, Event, Operation, Role, WatchNotice};
use joinder_model::state::{Bus, Case, RunState};
use joinder_system::clock::Stamp;
use joinder_system::secret::Redactor;
use joinder_system::stop::Stop;
use joinder_system::wait::timeout;

/// A command may delete the cluster at any time, so one read at the end would be too late.
const READ_BACK_INTERVAL: Duration = Duration::from_secs(10);
/// As long as `alive-at-end` waits in joinder's own clusters.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(30);
/// Each member is sampled again within this time.
const QUORUM_POLL_INTERVAL: Duration = Duration::from_millis(600);

pub struct WatchSettings<'a> {
    pub plan: &'a ClusterWatch,
    /// With this, joinder's clients write to etcd.
    pub load: Option<LoadSettings>,
    pub log_queries: Vec<LogQuery>,
    /// Whether the user expects nodes to be offline.
    pub is_offline: bool,
}

pub(super) struct WatchedCluster<'a> {
    name: String,
    /// Whether it is older than the job.
    pub(super) existed: bool,
    pub(super) settings: &'a WatchSettings<'a>,
    pub(super) events: &'a Bus,
    stop: &'a Stop,
    observer: RefCell<Observer>,
    read_back_request: Notify,
    nodes: RefCell<Vec<Arc<Node>>>,
    /// Including those that are gone.
    node_count: Cell<u8>,
    has_begun: Cell<bool>,
    last_removal: Cell<Option<Stamp>>,
}

impl<'a> WatchedCluster<'a> {
    pub(super) fn new(
        name: String,
        existed: bool,
        settings: &'a WatchSettings<'a>,
        events: &'a Bus,
        stop: &'a Stop,
    ) -> Self {
        let mut observer = Observer::start_for_watched_cluster(settings.plan.is_enforced, events);
        if let Some(load) = &settings.load {
            observer.start_clients(load.clone());
        }

        Self {
            name,
            existed,
            settings,
            events,
            stop,
            observer: RefCell::new(observer),
            read_back_request: Notify::new(),
            nodes: RefCell::default(),
            node_count: Cell::new(0),
            has_begun: Cell::new(false),
            last_removal: Cell::new(None),
        }
    }

    /// The index keeps the keys of each node's writer apart.
    pub(super) fn next_node_index(&self) -> u8 {
        self.node_count.update(|count| count.saturating_add(1));
        self.node_count.get()
    }

    /// Whether joinder has attached to any of its nodes.
    pub(super) fn has_begun(&self) -> bool {
        self.has_begun.get()
    }

    pub(super) fn add_node(&self, node: &Arc<Node>, container: &Container, kubernetes: String) {
        if !self.has_begun.replace(true) {
            self.begin(container, kubernetes);
        }
        self.events.publish(Event::NodeUp {
            node: node.name.clone(),
            address: node.address,
            role: Some(node.role),
        });
        if let Some(address) = container.ipv6_address.filter(|it| *it != node.address) {
            let node = node.name.clone();
            publish_notice(self.events, WatchNotice::Ipv6Address { node, address });
        }

        self.observer.borrow_mut().add_node(node);
        self.nodes.borrow_mut().push(node.clone());
    }

    fn begin(&self, first_node: &Container, kubernetes: String) {
        let notice = WatchNotice::Attached {
            cluster: self.name.clone(),
            image: first_node.image.clone(),
            kubernetes,
            existed: self.existed,
        };
        publish_notice(self.events, notice);

        if self.settings.is_offline && !first_node.labels.contains_key(label::RUN) {
            self.events.warn(format!(
                "the cluster {} is not offline: that only applies to nodes that joinder creates",
                self.name
            ));
        }
    }

    /// For a node whose container was removed at `time`.
    pub(super) fn remove_node(&self, name: &str, time: Stamp) {
        self.observer.borrow_mut().remove_node(name);
        self.nodes.borrow_mut().retain(|node| node.name != name);
        self.last_removal.set(Some(time));
    }

    /// The recorder for a node's kubeadm. If kubeadm fails, it inspects the control-plane nodes that exist now.
    pub(super) fn kubeadm(&self) -> Kubeadm {
        let mut control_planes = self.nodes.borrow().clone();
        control_planes.retain(|node| node.role == Role::ControlPlane);
        let unknown_endpoint = String::new();

        Kubeadm {
            events: self.events.clone(),
            redactor: Redactor::default(),
            stop: self.stop.clone(),
            log_level: REQUIRED_VERBOSITY,
            failure_inspector: FailureInspector::new(
                control_planes,
                path::API_PORT,
                unknown_endpoint,
            ),
        }
    }

    pub(super) fn request_read_back(&self) {
        self.read_back_request.notify_one();
    }

    /// Never returns.
    pub(super) async fn read_back_writes_regularly(&self) {
        loop {
            let _ = timeout(READ_BACK_INTERVAL, self.read_back_request.notified()).await;
            self.read_back_writes().await;
        }
    }

    /// Checks the quorum and the data of a cluster that outlives the run.
    pub(super) async fn take_last_evidence(&self) {
        let quorum = timeout(QUORUM_TIMEOUT, self.wait_for_quorum());
        self.stop.soft.run_until_cancelled(quorum).await;

        self.read_back_writes().await;
        let comparison = self.observer.borrow().compare_data();
        comparison.await;
    }

    async fn wait_for_quorum(&self) {
        while !self.nodes.borrow().is_empty() {
            sleep(QUORUM_POLL_INTERVAL).await;
            if !self.events.read_state(awaits_quorum) {
                return;
            }
        }
    }

    /// Does nothing while no member can be read.
    async fn read_back_writes(&self) {
        let Some(load) = &self.settings.load else {
            return;
        };
        let nodes = self.nodes.borrow().clone();
        if let Ok(read) = read_back_writes(&nodes, &load.run_id, self.events).await {
            self.events.publish(Event::WritesReadBack { read });
        }
    }

    pub(super) async fn finish(self) {
        self.observer.into_inner().stop().await;

        if let Some(time) = self.last_removal.get()
            && self.nodes.borrow().is_empty()
        {
            self.events
                .publish_operation(Operation::Delete, &self.name, time);
        }
    }
}

/// After a failed command, no verdict changes the exit code, and a CI system that has cancelled the job will not wait.
fn awaits_quorum(run: &RunState) -> bool {
    let state = &run.cluster;
    !run.current_case
        .iter()
        .any(Case::has_wrapped_command_failed)
        && !state.voter_nodes().is_empty()
        && !state.do_samples_show_quorum()
        && !state.is_quorum_kept_down()
}
