//! The clients that go through the cluster's endpoint. They run in one control-plane node, and move to another when that one stops or is cut off from etcd.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::client_context::{ClientContext, PLACEMENT_INTERVAL, RESTART_DELAY};
use super::data_hashes::SharedNodes;
use crate::agent_client::AgentError;
use crate::node::Node;
use joinder_agent::{Call, LoadClient, LoadSpec};
use joinder_model::event::ClientCall;
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::lock;

/// A call to the API server has ended after this time.
const DRAIN_TIME: Duration = Duration::from_secs(4);
/// A node without a sample for this long may be frozen.
const MAX_SAMPLE_AGE: Duration = Duration::from_millis(2500);
/// Enough for three weeks.
const MARKERS_PER_PLACEMENT: u64 = 1_000_000;
/// Stands for the called node of a client that goes through the cluster's endpoint.
const ANY_NODE: &str = "";

/// How well clients in a node would show what the cluster's users see. An earlier field outweighs all later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Fitness {
    is_running: bool,
    knows_leader: bool,
    is_undisturbed: bool,
}

impl Fitness {
    fn of_node(name: &str, state: &ClusterState) -> Self {
        let max_age = state.extend_for_slow_machine(MAX_SAMPLE_AGE);
        let sample = state
            .last_sample(name)
            .filter(|sample| state.now.since(sample.observed_at) <= max_age);

        Self {
            is_running: sample.is_some() && state.lost_reason(name).is_none(),
            knows_leader: state.knows_leader(name),
            is_undisturbed: !state.is_kept_down(name),
        }
    }
}

/// The clients in one node.
struct Placement {
    node: Arc<Node>,
    /// When other clients took over. Until they end, these only report calls that began earlier.
    replaced_at: Arc<OnceLock<Stamp>>,
    /// Ends them.
    stop: CancellationToken,
    started: Instant,
}

/// Clients that have ended by themselves.
struct EndedClients {
    node: Arc<Node>,
    result: Result<(), AgentError>,
}

/// Keeps the clients running in the fittest node until `stop` fires.
pub(super) async fn supervise_api_clients(
    nodes: SharedNodes,
    context: ClientContext,
    stop: CancellationToken,
) {
    let mut supervisor = Supervisor {
        nodes,
        context,
        current: None,
        placement_count: 0,
        tasks: JoinSet::new(),
    };
    while !stop.is_cancelled() {
        supervisor.collect_ended_clients();
        supervisor.place_clients();
        stop.run_until_cancelled(sleep(PLACEMENT_INTERVAL)).await;
    }
    supervisor.tasks.shutdown().await;
}

struct Supervisor {
    nodes: SharedNodes,
    context: ClientContext,
    current: Option<Placement>,
    placement_count: u64,
    tasks: JoinSet<Option<EndedClients>>,
}

impl Supervisor {
    fn collect_ended_clients(&mut self) {
        while let Some(ended) = self.tasks.try_join_next() {
            if let Ok(Some(EndedClients { node, result })) = ended {
                self.context.warn_of_new_failure(&node, result);
            }
        }
    }

    fn place_clients(&mut self) {
        let chosen = self.choose_node();
        if let (Some(current), Some(chosen)) = (&self.current, &chosen)
            && Arc::ptr_eq(&current.node, chosen)
        {
            let is_restart_due =
                current.stop.is_cancelled() && current.started.elapsed() >= RESTART_DELAY;
            if !is_restart_due {
                return;
            }
        }

        let skipped_numbers = self.drain_current_clients();
        self.current = chosen.map(|node| self.start_clients(node, skipped_numbers));
    }

    /// The clients stay where they are unless another node is fitter.
    fn choose_node(&self) -> Option<Arc<Node>> {
        let nodes: Vec<Arc<Node>> = lock(&self.nodes).values().cloned().collect();
        let is_current = |node: &Arc<Node>| {
            let current = self.current.as_ref();
            current.is_some_and(|current| Arc::ptr_eq(&current.node, node))
        };

        self.context.events.read_state(|state| {
            let candidates = nodes
                .into_iter()
                .filter(|node| self.context.has_api_server(node, &state.cluster));
            // Of equal nodes, this takes the first by name.
            candidates.rev().max_by_key(|node| {
                let fitness = Fitness::of_node(&node.name, &state.cluster);
                (fitness, is_current(node))
            })
        })
    }

    /// Lets the current clients finish their open calls, which may be the ones that fail. Returns how many numbers their writer can use
    /// meanwhile.
    fn drain_current_clients(&mut self) -> u64 {
        let Some(old) = self.current.take().filter(|old| !old.stop.is_cancelled()) else {
            return 0;
        };

        old.replaced_at.get_or_init(Stamp::now);
        self.tasks.spawn(async move {
            sleep(DRAIN_TIME).await;
            old.stop.cancel();
            None
        });
        u64::from(self.context.settings.reads_per_second) * DRAIN_TIME.as_secs()
    }

    fn start_clients(&mut self, node: Arc<Node>, skipped_numbers: u64) -> Placement {
        let [mut writer, reader] = self.client_specs();
        writer.first_number += skipped_numbers;

        let markers = self.next_marker_writer();

        let context = self.context.clone();
        let replaced_at = Arc::new(OnceLock::new());
        let placement = Placement {
            node: node.clone(),
            replaced_at: replaced_at.clone(),
            stop: CancellationToken::new(),
            started: Instant::now(),
        };
        let stop = placement.stop.clone();

        self.tasks.spawn(async move {
            let is_reported =
                |call: &ClientCall| replaced_at.get().is_none_or(|time| call.began < *time);
            let agent = node.agent();
            let run = |client| context.publish_reports(&agent, client, &is_reported);
            let result = tokio::select! {
                () = stop.cancelled() => return None,
                result = run(Call::Load { load: writer }) => result,
                result = run(Call::Load { load: reader }) => result,
                result = run(markers) => result,
            };
            stop.cancel();
            Some(EndedClients { node, result })
        });
        placement
    }

    /// Each has its own range of numbers, because its predecessor goes on for a moment, and nobody knows how far that has counted.
    fn next_marker_writer(&mut self) -> Call {
        let first = self.placement_count * MARKERS_PER_PLACEMENT + 1;
        self.placement_count += 1;
        Call::WriteMarkers {
            config_map: self.context.settings.config_map(),
            first,
        }
    }

    /// One client writes a `ConfigMap`, and one reads it. Both run at the rate of readers.
    fn client_specs(&self) -> [LoadSpec; 2] {
        let context = &self.context;
        let config_map = context.settings.config_map();
        let rate = context.settings.reads_per_second;

        let retries_connections = context.settings.retries_connections;
        let writer = LoadClient::ApiWriter {
            config_map: config_map.clone(),
            retries_connections,
        };
        let reader = LoadClient::ApiReader {
            config_map,
            retries_connections,
        };
        [
            context.client_spec("api-writer".into(), ANY_NODE, rate, writer),
            context.client_spec("api-reader".into(), ANY_NODE, rate, reader),
        ]
    }
}
