//! The state of all fake nodes, and what a test can set in it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use joinder::agent::{Call, CallFault, Reply};
use joinder::sys::clock::Stamp;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::support::kubernetes::Kubernetes;

/// All nodes of all clusters. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct Nodes(Arc<Mutex<NodesState>>);

/// Something in a node: a program, process, component or table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeItem {
    node: String,
    pub(super) name: String,
}

impl NodeItem {
    pub(super) fn new(node: &str, name: &str) -> Self {
        Self {
            node: node.to_owned(),
            name: name.to_owned(),
        }
    }
}

#[derive(Default)]
pub(super) struct NodesState {
    /// By the cluster's name.
    clusters: BTreeMap<String, Kubernetes>,
    /// By node.
    pub(super) scripts: BTreeMap<String, Script>,
    /// Nodes whose agent never greets.
    pub(super) mute: Vec<String>,
    /// How far the monotonic clock of all nodes is ahead of the host's, in nanoseconds.
    clock_offset: i64,
    pub(super) refused_calls: Option<fn(&Call) -> bool>,
    pub(super) cancelled: Vec<String>,
    pub(super) programs: BTreeMap<NodeItem, ProgramOutput>,
    pub(super) restart_counts: BTreeMap<NodeItem, usize>,
    /// Components that do not come back from a restart.
    pub(super) staying_down: Vec<NodeItem>,
    pub(super) leaderless: bool,
    /// Members with an alarm, by node.
    pub(super) alarms: Vec<String>,
    /// The hash of each member's data where it is not the others', by node.
    pub(super) hashes: BTreeMap<String, u32>,
    /// By node.
    pub(super) proxies: BTreeMap<String, Proxy>,
    /// How long a proxy takes to start.
    pub(super) proxy_delay: Duration,
    /// Methods of etcd at whose call the node's proxy dies.
    pub(super) fatal_methods: Vec<NodeItem>,
    /// Nodes on which such a method was called.
    pub(super) killed_proxies: Vec<String>,
    pub(super) disturbances: Vec<Disturbance>,
    /// Cancelling one kills the kubeadm that runs on that node.
    pub(super) running_kubeadms: BTreeMap<String, CancellationToken>,
    pub(super) nft_tables: Vec<NodeItem>,
    /// Manifests that a fault has changed.
    pub(super) edited_manifests: Vec<NodeItem>,
    pub(super) no_nft: bool,
    pub(super) process_ids: BTreeMap<NodeItem, u32>,
    pub(super) paused: Vec<NodeItem>,
    /// Processes that have ended, and for how many samples they are not back yet.
    pub(super) absent_samples: BTreeMap<NodeItem, u32>,
    pub(super) blindness: Option<Blindness>,
}

#[derive(Clone, Default)]
pub(super) struct ProgramOutput {
    pub(super) lines: Vec<String>,
    pub(super) code: i32,
}

/// A running proxy, which reports in replies to the call that started it.
pub(super) struct Proxy {
    pub(super) call_id: u64,
    pub(super) replies: mpsc::UnboundedSender<Reply>,
}

/// An order to a proxy to disturb calls.
#[derive(Clone)]
pub(super) struct Disturbance {
    pub(super) node: String,
    pub(super) disturb: CallFault,
    pub(super) call_count: u32,
    pub(super) lifted: CancellationToken,
}

/// How kubeadm behaves on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Script {
    /// It fails in its phase `etcd`, with this error line above a stack.
    Fails(&'static str),
    /// It never ends by itself.
    Hangs,
    /// It does not even end when it is told to.
    Stubborn,
    /// `init` ends well, but no API server ever answers.
    NoApi,
    /// `init` has its API server ready, but does not end: it cannot reach it through the load balancer.
    WaitsForBalancer,
    /// `reset` ends well, but only warns that the member is still there.
    LeavesMember,
    /// `join` gives the node this name.
    Named(&'static str),
}

/// How nodes withhold the evidence of faults. Their proxies report no call either.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Blindness {
    /// Scripts succeed and print nothing.
    Empty,
    /// Scripts print an error, and end with code 0 as a pipeline does. Signals are sent, but processes cannot be listed afterwards.
    Errors,
}

impl Nodes {
    /// kubeadm on this node behaves so.
    pub(crate) fn script(&self, node: &str, script: Script) {
        self.lock().scripts.insert(node.to_owned(), script);
    }

    /// The agent of this node never answers anything.
    pub(crate) fn mute(&self, node: &str) {
        self.lock().mute.push(node.to_owned());
    }

    /// The nodes run on a kernel that has been up for this many seconds longer than the host's.
    pub(crate) fn shift_clock(&self, seconds: i64) {
        self.lock().clock_offset = seconds * 1_000_000_000;
    }

    /// All agents answer these calls with the error `out of file descriptors`.
    pub(crate) fn refuse_calls(&self, matches: fn(&Call) -> bool) {
        self.lock().refused_calls = Some(matches);
    }

    pub(super) fn now(&self) -> Stamp {
        let now = Stamp::now();
        Stamp {
            mono: now.mono.saturating_add_signed(self.lock().clock_offset),
            ..now
        }
    }

    /// Nodes on which kubeadm was told to end.
    pub(crate) fn cancelled(&self) -> Vec<String> {
        self.lock().cancelled.clone()
    }

    /// This program prints these lines on this node, and ends with this code; others print nothing and end with 0.
    pub(crate) fn program(&self, node: &str, name: &str, lines: &[&str], code: i32) {
        let lines = lines.iter().map(|line| (*line).to_owned()).collect();
        self.lock()
            .programs
            .insert(NodeItem::new(node, name), ProgramOutput { lines, code });
    }

    /// No member knows a leader any more, in any cluster.
    pub(crate) fn no_leader(&self) {
        self.lock().leaderless = true;
    }

    /// This pod of the node's cluster is not Ready.
    pub(crate) fn unready(&self, node: &str, pod: &str) {
        self.with_cluster(node, |cluster| cluster.set_unready(pod));
    }

    /// The data of this node's member is not the others'.
    pub(crate) fn other_data(&self, node: &str) {
        self.lock().hashes.insert(node.to_owned(), 0xbad);
    }

    /// This part of the node does not come back when it is restarted.
    pub(crate) fn stays_down(&self, node: &str, part: &str) {
        self.lock().staying_down.push(NodeItem::new(node, part));
    }

    /// Each proxy takes this long to start.
    pub(crate) fn delay_proxies(&self, delay: Duration) {
        self.lock().proxy_delay = delay;
    }

    /// The proxy of this node dies when kubeadm calls this.
    pub(crate) fn proxy_dies(&self, node: &str, method: &str) {
        self.lock().fatal_methods.push(NodeItem::new(node, method));
    }

    /// No node shows any evidence of a fault.
    pub(crate) fn blind(&self, blindness: Blindness) {
        self.lock().blindness = Some(blindness);
    }

    /// No node has nft.
    pub(crate) fn no_nft(&self) {
        self.lock().no_nft = true;
    }

    /// This process of the node has just ended, and is back only after N samples.
    pub(crate) fn just_ended(&self, node: &str, process: &str, samples: u32) {
        self.lock()
            .absent_samples
            .insert(NodeItem::new(node, process), samples);
    }

    /// What faults have left in nodes: proxies, what they disturb, tables, paused processes.
    pub(crate) fn left(&self) -> Vec<String> {
        let state = self.lock();
        let mut leftovers = Vec::new();
        for node in state.proxies.keys() {
            leftovers.push(format!("proxy of {node}"));
        }
        for Disturbance { node, disturb, .. } in &state.disturbances {
            leftovers.push(format!("{} on {node}", disturb.key));
        }
        for NodeItem { node, name } in &state.nft_tables {
            leftovers.push(format!("{name} on {node}"));
        }
        for NodeItem { node, name } in &state.paused {
            leftovers.push(format!("{name} on {node} is paused"));
        }
        for NodeItem { node, name } in &state.edited_manifests {
            leftovers.push(format!("the changed manifest of {name} on {node}"));
        }
        leftovers
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, NodesState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn with_cluster<T>(&self, node: &str, act: impl FnOnce(&mut Kubernetes) -> T) -> T {
        act(self.lock().clusters.entry(cluster_of(node)).or_default())
    }
}

fn cluster_of(node: &str) -> String {
    let parts = ["-control-plane-", "-worker-", "-etcd-"];
    let end = parts
        .iter()
        .find_map(|part| node.find(part))
        .unwrap_or(node.len());
    node[..end].to_owned()
}
