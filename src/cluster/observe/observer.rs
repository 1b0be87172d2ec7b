//! Starts samplers in each node, and publishes what they see.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::clients::{self, Pace, Shared};
use super::data_hashes;
use super::data_hashes::Watched;
use crate::agent::{Agent, AgentError, Call, CallResult};
use crate::cluster::node::Node;
use crate::event::{Event, Moment, NodeChange};
use crate::state::{Bus, ClusterState};
use crate::sys::clock::Stamp;
use crate::sys::lock;
use crate::sys::wait::extended;

/// Time between two samples of a member; the shorter time applies while there is a learner or an unstarted member.
const EVERY: Duration = Duration::from_millis(100);
const BUSY: Duration = Duration::from_millis(50);
/// Time between two measurements of CPU, memory and metrics.
const METER: Duration = Duration::from_secs(1);
/// Interval between two comparisons of the members' data.
const COMPARE: Duration = Duration::from_secs(10);

/// The running samplers. Dropping it ends them.
pub struct Observer {
    samplers: JoinSet<()>,
    events: Bus,
    stop: CancellationToken,
    nodes: Watched,
    /// Each node by its name, and what stops its samplers.
    each: BTreeMap<String, (Arc<Node>, CancellationToken)>,
    /// What joinder's own clients share, if they run.
    clients: Option<Shared>,
}

impl Observer {
    /// Observes these nodes and their etcd members, whether they are running yet or not.
    pub fn start<'a>(nodes: impl IntoIterator<Item = &'a Arc<Node>>, events: &Bus) -> Self {
        let mut this = Self {
            samplers: JoinSet::new(),
            events: events.clone(),
            stop: CancellationToken::new(),
            each: BTreeMap::new(),
            nodes: Watched::default(),
            clients: None,
        };
        nodes.into_iter().for_each(|node| this.add(node));
        this.samplers.spawn(compare(
            this.nodes.clone(),
            this.events.clone(),
            this.stop.clone(),
        ));
        this
    }

    /// Observes one more node.
    pub fn add(&mut self, node: &Arc<Node>) {
        let stop = self.stop.child_token();
        self.each
            .insert(node.name.clone(), (node.clone(), stop.clone()));
        lock(&self.nodes).insert(node.name.clone(), node.clone());
        if node.role.has_member() {
            self.samplers.spawn(watch_node(
                node.clone(),
                self.events.clone(),
                stop.clone(),
                true,
            ));
            if let Some(shared) = &self.clients {
                self.samplers
                    .spawn(clients::drive(node.clone(), shared.clone(), stop.clone()));
            }
        }
        self.samplers
            .spawn(watch_node(node.clone(), self.events.clone(), stop, false));
    }

    /// Stops observing a node that will be removed; earlier samples stay.
    pub fn forget(&mut self, node: &str) {
        if let Some((_, stop)) = self.each.remove(node) {
            stop.cancel();
        }
        lock(&self.nodes).remove(node);
        self.events.publish(Event::NodeChanged {
            node: node.to_owned(),
            change: NodeChange::Removed,
        });
    }

    /// Compares the hashes of all voters' data, unless there is a learner.
    pub async fn compare_data(&self) {
        data_hashes::compare(&self.nodes, &self.events).await;
    }

    /// Starts joinder's own clients on every node whose member is a voter, also on later ones.
    pub fn load(&mut self, pace: Pace) {
        let (tell, voters) = watch::channel(BTreeSet::new());
        let shared = Shared {
            pace,
            events: self.events.clone(),
            voters,
        };
        self.samplers.spawn(clients::count_voters(
            self.events.clone(),
            tell,
            self.stop.clone(),
        ));
        for (node, stop) in self
            .each
            .values()
            .filter(|(node, _)| node.role.has_member())
        {
            self.samplers
                .spawn(clients::drive(node.clone(), shared.clone(), stop.clone()));
        }
        self.clients = Some(shared);
    }

    /// Reads the state of the cluster without a copy.
    pub fn look<T>(&self, at: impl FnOnce(&ClusterState) -> T) -> T {
        self.events.state(|state| at(&state.cluster))
    }

    /// Has a member of this node been promoted since then?
    pub fn promoted(&self, node: &str, since: Stamp) -> bool {
        self.look(|cluster| {
            let lives = cluster.lives.values().filter(|life| life.is_on(node));
            lives
                .filter_map(|life| life.sight(Moment::Promoted))
                .any(|sight| sight.at >= since)
        })
    }

    /// Stops the samplers and waits for them.
    pub async fn stop(mut self) {
        self.stop.cancel();
        while self.samplers.join_next().await.is_some() {}
        self.events.report_open_joins();
    }
}

/// Compares the data at regular intervals.
async fn compare(nodes: Watched, events: Bus, stop: CancellationToken) {
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = async { sleep(COMPARE).await; data_hashes::compare(&nodes, &events).await; } => {}
        }
    }
}

/// Follows a node: its member, or what it uses. If the agent is lost with its container, continues with the next one.
async fn watch_node(node: Arc<Node>, events: Bus, stop: CancellationToken, member: bool) {
    let mut agents = node.agents();
    loop {
        let agent = agents.borrow_and_update().clone();
        let why = tokio::select! {
            () = stop.cancelled() => return,
            why = sample(&agent, &node, &events), if member => why,
            why = measure(&agent, &node, &events), if !member => why,
        };
        drop(agent);
        events.publish(Event::NodeChanged {
            node: node.name.clone(),
            change: NodeChange::AgentLost { why: why.clone() },
        });
        if member {
            events.warn(format!(
                "{} is not watched until it is back: {why}",
                node.name
            ));
        }
        tokio::select! {
            () = stop.cancelled() => return,
            changed = agents.changed() => if changed.is_err() { return },
        }
    }
}

/// Publishes what one agent measures and notices; returns why that ended.
async fn measure(agent: &Agent, node: &Node, events: &Bus) -> String {
    let log = node.etcd_log().map(str::to_owned);
    let node = node.name.clone();
    let mut replies = agent.call(Call::Meter {
        node: node.clone(),
        every: METER,
        log,
    });
    loop {
        match replies.next().await {
            Ok(CallResult::Metered {
                seen,
                used,
                metrics,
            }) => {
                for (component, usage) in used {
                    events.publish(Event::Used {
                        node: node.clone(),
                        component,
                        seen,
                        usage,
                    });
                }
                if let Some(metrics) = metrics {
                    events.publish(Event::Metrics {
                        node: node.clone(),
                        seen,
                        metrics,
                    });
                }
            }
            Ok(CallResult::Noticed { seen, notice }) => drop(events.publish(Event::Noticed {
                node: node.clone(),
                seen,
                notice,
            })),
            Ok(_) => {}
            Err(AgentError::Refused { why, .. }) => return why,
            Err(error) => return error.to_string(),
        }
    }
}

/// Publishes the samples of one agent; returns why they ended.
async fn sample(agent: &Agent, node: &Node, events: &Bus) -> String {
    // on a slow machine, samples would take the time that the cluster needs
    let pace = |usual| extended(usual).min(METER / 2);
    let mut replies = agent.call(Call::Watch {
        etcd: node.etcd(),
        every: pace(EVERY),
        busy: pace(BUSY),
    });
    loop {
        match replies.next().await {
            Ok(CallResult::Sample { sample }) => drop(events.publish(Event::Etcd {
                node: node.name.clone(),
                sample,
            })),
            Err(AgentError::Refused { why, .. }) => return why,
            Ok(_) => {}
            Err(e) => return e.to_string(),
        }
    }
}
