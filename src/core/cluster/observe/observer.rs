//! Starts samplers in each node, and publishes their samples.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::agent_restart::wait_for_new_agent;
use super::api_clients::supervise_api_clients;
use super::client_context::{ClientContext, LoadSettings, Voters};
use super::client_supervisor::{supervise_clients, track_voters};
use super::data_hashes::{self, SharedNodes, publish_notice};
use crate::agent_client::{Agent, AgentError};
use crate::node::Node;
use joinder_agent::{Call, CallResult, NodeSampling};
use joinder_model::event::{Event, MemberMilestone, NodeChange, Notice};
use joinder_model::state::{Bus, ClusterState};
use joinder_system::clock::Stamp;
use joinder_system::lock;
use joinder_system::wait::extend_by_patience;

/// Time between two samples of a member.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// The same in a fast cluster.
const FAST_SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// The same in any cluster while there is a learner or an unstarted member.
const JOIN_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// A job that is only watched must not be slower for it, so it gets this many times fewer samples than a fast cluster.
const SPARSE_SAMPLE_FACTOR: u32 = 2;
/// Time between two measurements of CPU, memory and metrics.
const USAGE_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two comparisons of the members' data.
const DATA_COMPARISON_INTERVAL: Duration = Duration::from_secs(10);

/// The running samplers. Dropping it ends them.
pub struct Observer {
    tasks: JoinSet<()>,
    events: Bus,
    sample_interval: Duration,
    /// Commands delete their nodes without notice, so that is no surprise.
    warns_of_lost_nodes: bool,
    ignores_exits: bool,
    is_sparse: bool,
    stop: CancellationToken,
    nodes: BTreeMap<String, ObservedNode>,
    /// The same nodes, for the tasks that compare their data and place the clients of the API server.
    shared_nodes: SharedNodes,
    /// `None` until joinder's clients are started.
    clients: Option<ClientContext>,
}

struct ObservedNode {
    node: Arc<Node>,
    /// Ends its samplers and its clients.
    stop: CancellationToken,
}

impl Observer {
    /// Starts to sample these nodes and their etcd members, whether those run yet or not, and to compare the members' data regularly.
    pub fn start<'a>(nodes: impl IntoIterator<Item = &'a Arc<Node>>, events: &Bus) -> Self {
        Self::start_with_interval(nodes, SAMPLE_INTERVAL, events)
    }

    /// Starts to observe these nodes like [`Observer::start`], but takes fewer samples while no member is joining.
    pub fn start_for_fast_cluster(nodes: &[Arc<Node>], events: &Bus) -> Self {
        Self::start_with_interval(nodes, FAST_SAMPLE_INTERVAL, events)
    }

    /// Starts without nodes.
    pub(crate) fn start_for_watched_cluster(is_enforced: bool, events: &Bus) -> Self {
        Self {
            is_sparse: !is_enforced,
            warns_of_lost_nodes: false,
            ..Self::start_for_fast_cluster(&[], events)
        }
    }

    /// For a command that only shows the state. It leaves etcd's exits to a run that may observe the same nodes.
    pub fn start_for_display(nodes: &[Arc<Node>], events: &Bus) -> Self {
        let mut observer = Self::start([], events);
        observer.ignores_exits = true;
        for node in nodes {
            observer.add_node(node);
        }
        observer
    }

    fn start_with_interval<'a>(
        nodes: impl IntoIterator<Item = &'a Arc<Node>>,
        sample_interval: Duration,
        events: &Bus,
    ) -> Self {
        let mut observer = Self {
            tasks: JoinSet::new(),
            sample_interval,
            warns_of_lost_nodes: true,
            ignores_exits: false,
            is_sparse: false,
            events: events.clone(),
            stop: CancellationToken::new(),
            nodes: BTreeMap::new(),
            shared_nodes: SharedNodes::default(),
            clients: None,
        };

        for node in nodes {
            observer.add_node(node);
        }
        observer.tasks.spawn(compare_data_regularly(
            observer.shared_nodes.clone(),
            events.clone(),
            observer.stop.clone(),
        ));
        observer
    }

    /// Starts to observe one more node in the background: its CPU and memory and, unless it is a worker, its etcd
    /// member. If the other nodes run test clients, this one gets them too.
    pub fn add_node(&mut self, node: &Arc<Node>) {
        // with its own token, the node's tasks can be stopped when the node is removed
        let stop = self.stop.child_token();
        let observed = ObservedNode {
            node: node.clone(),
            stop: stop.clone(),
        };
        self.nodes.insert(node.name.clone(), observed);
        lock(&self.shared_nodes).insert(node.name.clone(), node.clone());

        if node.role.has_member() {
            let factor = if self.is_sparse {
                SPARSE_SAMPLE_FACTOR
            } else {
                1
            };
            let sampler = Sampler::Member {
                interval: self.sample_interval * factor,
                joining_interval: JOIN_SAMPLE_INTERVAL * factor,
                warns_if_lost: self.warns_of_lost_nodes,
            };
            self.spawn_sampler(sampler, node, &stop);
            self.spawn_clients_if_others_have_them(node, &stop);
        }
        let sampler = Sampler::Usage(UsageOptions {
            ignores_exits: self.ignores_exits,
            is_sparse: self.is_sparse,
            began: Stamp::now(),
        });
        self.spawn_sampler(sampler, node, &stop);
    }

    fn spawn_sampler(&mut self, sampler: Sampler, node: &Arc<Node>, stop: &CancellationToken) {
        self.tasks
            .spawn(sampler.supervise(node.clone(), self.events.clone(), stop.clone()));
    }

    /// Runs joinder's own clients in a new node, if they already run in the other nodes.
    fn spawn_clients_if_others_have_them(&mut self, node: &Arc<Node>, stop: &CancellationToken) {
        if let Some(context) = &self.clients {
            let supervisor = supervise_clients(node.clone(), context.clone(), stop.clone());
            self.tasks.spawn(supervisor);
        }
    }

    /// Stops observing a node that will be removed; earlier samples stay.
    pub fn remove_node(&mut self, node: &str) {
        if let Some(observed) = self.nodes.remove(node) {
            observed.stop.cancel();
        }
        lock(&self.shared_nodes).remove(node);

        self.events.publish(Event::NodeChanged {
            node: node.to_owned(),
            change: NodeChange::Removed,
        });
    }

    /// Compares the hashes of all voters' data, unless there is a learner.
    pub fn compare_data(&self) -> impl Future<Output = ()> + use<> {
        let (nodes, events) = (self.shared_nodes.clone(), self.events.clone());
        async move { data_hashes::publish_hashes(&nodes, &events).await }
    }

    /// Starts joinder's own clients of etcd and of the API servers, also for nodes that are added later.
    pub fn start_clients(&mut self, settings: LoadSettings) {
        if self.clients.is_some() {
            return;
        }

        let (sender, voters) = watch::channel(Voters::new());
        self.tasks.spawn(track_voters(
            self.events.clone(),
            sender,
            settings.waits_for_init,
            self.stop.clone(),
        ));

        let context = ClientContext {
            settings,
            events: self.events.clone(),
            voters,
            reported_failures: Arc::default(),
        };
        for ObservedNode { node, stop } in self.nodes.values() {
            if node.role.has_member() {
                self.tasks.spawn(supervise_clients(
                    node.clone(),
                    context.clone(),
                    stop.clone(),
                ));
            }
        }
        self.tasks.spawn(supervise_api_clients(
            self.shared_nodes.clone(),
            context.clone(),
            self.stop.clone(),
        ));
        self.clients = Some(context);
    }

    /// Calls `read` with the current state of the cluster, which avoids copying the state.
    pub fn read_state<T>(&self, read: impl FnOnce(&ClusterState) -> T) -> T {
        self.events.read_state(|state| read(&state.cluster))
    }

    /// Whether a promotion of a member on this node was observed at `since` or later.
    pub fn was_promoted_since(&self, node: &str, since: Stamp) -> bool {
        self.read_state(|cluster| {
            cluster
                .members
                .values()
                .filter(|member| member.is_on_node(node))
                .filter_map(|member| member.observation_of(MemberMilestone::Promoted))
                .any(|promotion| promotion.time >= since)
        })
    }

    /// Stops the samplers and waits for them. Then publishes the time spans of joins whose nodes were never seen Ready.
    pub async fn stop(mut self) {
        self.stop.cancel();
        while self.tasks.join_next().await.is_some() {}
        self.events.report_open_joins();
    }
}

/// Publishes the hashes of the members' data after each [`DATA_COMPARISON_INTERVAL`], until `stop` fires.
async fn compare_data_regularly(nodes: SharedNodes, events: Bus, stop: CancellationToken) {
    loop {
        let next_comparison = async {
            sleep(DATA_COMPARISON_INTERVAL).await;
            data_hashes::publish_hashes(&nodes, &events).await;
        };
        tokio::select! {
            () = stop.cancelled() => return,
            () = next_comparison => {}
        }
    }
}

#[derive(Clone, Copy)]
enum Sampler {
    /// The status and the member list of the node's etcd member.
    Member {
        interval: Duration,
        joining_interval: Duration,
        warns_if_lost: bool,
    },
    /// CPU, memory, etcd's metrics, and notices from logs.
    Usage(UsageOptions),
}

#[derive(Clone, Copy)]
struct UsageOptions {
    ignores_exits: bool,
    is_sparse: bool,
    began: Stamp,
}

impl Sampler {
    /// Keeps taking this kind of samples in a node until `stop` fires.
    ///
    /// The samples come from joinder's agent in the node, so they end with the node's container. That is reported, and
    /// sampling starts again once the restarted node has a new agent.
    async fn supervise(self, node: Arc<Node>, events: Bus, stop: CancellationToken) {
        let mut agent_updates = node.watch_agent();
        loop {
            let agent = agent_updates.borrow_and_update().clone();
            let result: Result<Infallible, AgentError> = tokio::select! {
                () = stop.cancelled() => return,
                result = self.run(&agent, &node, &events) => result,
            };
            let Err(error) = result;
            // the old connection must not stay open during the wait for a new one
            drop(agent);
            self.report_lost_agent(error, &node, &events);

            let after_wait = wait_for_new_agent(&mut agent_updates, &stop).await;
            if after_wait.is_break() {
                return;
            }
        }
    }

    async fn run(self, agent: &Agent, node: &Node, events: &Bus) -> Result<Infallible, AgentError> {
        match self {
            Self::Member {
                interval,
                joining_interval,
                ..
            } => publish_member_samples(agent, node, interval, joining_interval, events).await,
            Self::Usage(options) => publish_usage_samples(agent, node, options, events).await,
        }
    }

    /// Publishes that this sampler has lost the node's agent.
    fn report_lost_agent(self, error: AgentError, node: &Node, events: &Bus) {
        let reason = match error {
            AgentError::Refused { reason, .. } => reason,
            other => other.to_string(),
        };

        events.publish(Event::NodeChanged {
            node: node.name.clone(),
            change: NodeChange::AgentLost {
                reason: reason.clone(),
            },
        });
        // The node's `Usage` sampler loses the agent at the same time, so only the `Member` sampler warns.
        if matches!(
            self,
            Self::Member {
                warns_if_lost: true,
                ..
            }
        ) && !events.read_state(|state| state.cluster.is_kept_down(&node.name))
        {
            events.warn(format!(
                "{} is not watched until it is back: {reason}",
                node.name
            ));
        }
    }
}

/// Lets the agent sample the node's etcd member, and publishes each sample. Only an error ends this.
async fn publish_member_samples(
    agent: &Agent,
    node: &Node,
    interval: Duration,
    joining_interval: Duration,
    events: &Bus,
) -> Result<Infallible, AgentError> {
    let mut replies = agent.call(Call::SampleEtcd {
        etcd: node.etcd_access(),
        interval: stretch_for_slow_machine(interval),
        joining_interval: stretch_for_slow_machine(joining_interval),
    });

    loop {
        if let CallResult::Sample { sample } = replies.next().await? {
            events.publish(Event::EtcdSampled {
                node: node.name.clone(),
                sample,
            });
        }
    }
}

/// Multiplies a sampling interval by the factor for slow machines (`--patience`), up to half of [`USAGE_INTERVAL`]. On such a machine,
/// frequent samples would take the CPU time that the cluster needs.
fn stretch_for_slow_machine(interval: Duration) -> Duration {
    extend_by_patience(interval).min(USAGE_INTERVAL / 2)
}

/// Lets the agent sample the node, and publishes what it sends: CPU and memory of each component, etcd's metrics, and notices from
/// etcd's log. Only an error ends this.
async fn publish_usage_samples(
    agent: &Agent,
    node: &Node,
    options: UsageOptions,
    events: &Bus,
) -> Result<Infallible, AgentError> {
    let mut replies = agent.call(Call::SampleNode(NodeSampling {
        node: node.name.clone(),
        interval: USAGE_INTERVAL,
        log: node.etcd_log().map(str::to_owned),
        ignores_exits: options.ignores_exits,
        is_sparse: options.is_sparse,
    }));

    loop {
        let reply = replies.next().await?;
        if !is_end_before(&reply, options.began) {
            publish_usage_reply(reply, node, events);
        }
    }
}

/// containerd keeps its events for the next listener, so it may report what has happened before the watch.
fn is_end_before(reply: &CallResult, began: Stamp) -> bool {
    matches!(reply, CallResult::Notice {
        time,
        notice: Notice::EtcdEnded { .. } | Notice::ContainerEnded { .. },
    } if *time < began)
}

/// Publishes the readings or the notice in one reply of the agent's usage sampler; other replies are ignored.
fn publish_usage_reply(reply: CallResult, node: &Node, events: &Bus) {
    match reply {
        CallResult::NodeSample {
            time,
            usage: usage_by_component,
            metrics,
        } => {
            for (component, usage) in usage_by_component {
                events.publish(Event::UsageSampled {
                    node: node.name.clone(),
                    component,
                    observed_at: time,
                    usage,
                });
            }
            if let Some(metrics) = metrics {
                events.publish(Event::MetricsSampled {
                    node: node.name.clone(),
                    observed_at: time,
                    metrics,
                });
            }
        }
        CallResult::Notice { time, notice } => publish_notice(node, time, notice, events),
        _ => {}
    }
}
