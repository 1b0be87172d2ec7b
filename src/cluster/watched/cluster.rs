//! The nodes of a watched cluster to which joinder has attached, and the checks that need more than one of them.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use super::notices::publish_notice;
use crate::kubeadm::{FailureInspector, Kubeadm};
use crate::node::{Node, Role, path};
use crate::observe::{LoadSettings, Observer, read_back_writes};
use joinder_model::event::upstream::kubeadm_args::REQUIRED_VERBOSITY;
use joinder_model::event::{ClusterWatch, Event, Operation, WatchNotice};
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;
use joinder_system::secret::Redactor;
use joinder_system::stop::Stop;
use joinder_system::wait::timeout;

/// A command may delete the cluster at any time, so one read at the end would be too late.
const READ_BACK_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct WatchedCluster<'a> {
    pub(super) plan: &'a ClusterWatch,
    pub(super) events: &'a Bus,
    stop: &'a Stop,
    observer: RefCell<Observer>,
    /// The ID of the run, if joinder's clients run.
    run_of_clients: Option<String>,
    read_back_request: Notify,
    nodes: RefCell<Vec<Arc<Node>>>,
    /// Including those that are gone.
    node_count: Cell<u8>,
    has_begun: Cell<bool>,
}

impl<'a> WatchedCluster<'a> {
    pub(super) fn new(
        plan: &'a ClusterWatch,
        events: &'a Bus,
        load: Option<LoadSettings>,
        stop: &'a Stop,
    ) -> Self {
        let run_of_clients = load.as_ref().map(|load| load.run_id.clone());
        let mut observer = Observer::start_for_watched_cluster(events);
        if let Some(load) = load {
            observer.start_clients(load);
        }

        Self {
            plan,
            events,
            stop,
            observer: RefCell::new(observer),
            run_of_clients,
            read_back_request: Notify::new(),
            nodes: RefCell::default(),
            node_count: Cell::new(0),
            has_begun: Cell::new(false),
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

    pub(super) fn add_node(&self, node: &Arc<Node>, image: String, kubernetes: String) {
        if !self.has_begun.replace(true) {
            publish_notice(self.events, WatchNotice::Attached { image, kubernetes });
        }
        self.events.publish(Event::NodeUp {
            node: node.name.clone(),
            address: node.address,
            role: Some(node.role),
        });
        self.observer.borrow_mut().add_node(node);
        self.nodes.borrow_mut().push(node.clone());
    }

    /// For a node whose container was removed at `time`.
    pub(super) fn remove_node(&self, name: &str, time: Stamp) {
        self.observer.borrow_mut().remove_node(name);
        let mut nodes = self.nodes.borrow_mut();
        nodes.retain(|node| node.name != name);
        if nodes.is_empty() {
            self.events
                .publish_operation(Operation::Delete, &self.plan.cluster, time);
        }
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

    /// Checks the data of a cluster that outlives the run.
    pub(super) async fn take_last_evidence(&self) {
        self.read_back_writes().await;
        let comparison = self.observer.borrow().compare_data();
        comparison.await;
    }

    /// Does nothing while no member can be read.
    async fn read_back_writes(&self) {
        let Some(run_id) = &self.run_of_clients else {
            return;
        };
        let nodes = self.nodes.borrow().clone();
        if let Ok(read) = read_back_writes(&nodes, run_id, self.events).await {
            self.events.publish(Event::WritesReadBack { read });
        }
    }

    pub(super) async fn finish(self) {
        self.observer.into_inner().stop().await;
    }
}
