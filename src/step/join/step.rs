//! The step: which nodes join, in which order, and the result for each.

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{node, parallel, serial, staged};
use crate::cluster::node::Node;
use crate::cluster::{Cluster, Empty, FIRST, Topology, look_up, select, short};
use crate::event::Work;
use crate::fault::EtcdCall::{MemberAdd, MemberList, MemberPromote, Status};
use crate::fault::FaultPoints;
use crate::step::{Commands, Needs, Result, RunStep, Shape, StepError, TaskContext, World};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::wait::pause;
use crate::sys::words;
use crate::workflow::{Findings, Path, Selector, Span};

/// Runs `kubeadm join` on nodes that have not joined yet.
///
/// ```yaml
/// - name: join
///   join: {nodes: [secondaries, workers], order: parallel, inFlight: 2, jitter: 3s, seed: 7}
/// ```
///
/// A node that fails does not stop the others. The step then fails with kubeadm's error for each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Join {
    /// Which nodes. `init` creates the first control plane, so it never joins. Default: all.
    pub nodes: Option<Selector>,
    /// The order in which they join.
    #[serde(default)]
    pub order: Order,
    /// With `parallel`: how many join at the same time. Default: all.
    pub in_flight: Option<usize>,
    /// With `parallel`: each node starts after a random time up to this. Default: none.
    pub jitter: Option<Span>,
    /// The seed of `jitter`. Default: that of the round, see `joinder run --seed`.
    pub seed: Option<u64>,
    /// Let the nodes arrive late, as machines do in a cloud or a rack. Default: no delay.
    pub provision: Option<Provision>,
    /// Succeed when there is no node to join.
    #[serde(default)]
    pub allow_empty: bool,
    /// Put a proxy between kubeadm and etcd, and record each call. Faults that wait for a call enable this anyway.
    #[serde(default)]
    pub watch_calls: bool,
}

/// How long machines take to arrive. For different delays, put several joins into a `group`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Provision {
    /// The time from the request for a machine until it can run `kubeadm join`.
    pub delay: Span,
    /// Request all machines when the step begins. Otherwise each is requested when it is its turn to join, as Cluster API does it.
    #[serde(default)]
    pub up_front: bool,
}

words! {
    /// The order in which nodes join.
    #[derive(Default)]
    Order {
        /// One node after the other.
        Serial = "serial",
        /// All at the same time.
        #[default]
        Parallel = "parallel",
        /// All at the same time, except for the phase `etcd-join`: there each node waits until the previous one is promoted. Requires
        /// Kubernetes 1.33 or newer.
        Staged = "staged",
    }
}

impl Join {
    /// The waits for machines: once before all joins, and before each join.
    fn delays(&self) -> (Duration, Duration) {
        match self.provision {
            None => (Duration::ZERO, Duration::ZERO),
            Some(Provision { delay, up_front }) if up_front || self.order == Order::Staged => {
                (delay.0, Duration::ZERO)
            }
            Some(Provision { delay, .. }) => (Duration::ZERO, delay.0),
        }
    }
}

impl RunStep for Join {
    fn needs(&self) -> Needs {
        Needs::OwnControlPlanes
    }

    fn describe(&self) -> String {
        let nodes = self
            .nodes
            .as_ref()
            .map_or_else(|| "all nodes but the first".to_owned(), ToString::to_string);
        let most = self
            .in_flight
            .map(|n| format!(", {n} at a time"))
            .unwrap_or_default();
        let jitter = self
            .jitter
            .map(|jitter| format!(", jitter up to {jitter}"))
            .unwrap_or_default();
        let seed = self
            .seed
            .map(|seed| format!(", seed {seed}"))
            .unwrap_or_default();
        let watched = if self.watch_calls {
            ", calls to etcd recorded"
        } else {
            ""
        };
        let late = match self.provision {
            None => String::new(),
            Some(Provision {
                delay,
                up_front: true,
            }) => format!(", all machines arrive after {delay}"),
            Some(Provision {
                delay,
                up_front: false,
            }) => format!(", each machine takes {delay} to arrive"),
        };
        format!(
            "kubeadm join of {nodes}, {}{most}{late}{jitter}{seed}{watched}",
            self.order.as_str()
        )
    }

    fn least_time(&self, cluster: &Shape) -> Duration {
        let selected = cluster
            .topology
            .selected(self.nodes.as_ref().unwrap_or(&Selector::all()));
        let nodes = selected.nodes.iter().filter(|node| **node != FIRST).count();
        let in_flight = if self.order == Order::Serial {
            1
        } else {
            self.in_flight.unwrap_or(nodes).max(1)
        };
        let (before_all, before_each) = self.delays();
        before_all
            + before_each
                .saturating_mul(u32::try_from(nodes.div_ceil(in_flight)).unwrap_or(u32::MAX))
    }

    fn fault_points(&self, nodes: &Topology) -> Option<FaultPoints> {
        let mut selected = nodes.selected(self.nodes.as_ref().unwrap_or(&Selector::all()));
        selected.nodes.remove(&FIRST);
        let kubeadm_on = (!selected.unknown).then_some(selected.nodes);
        Some(FaultPoints {
            calls: &[MemberAdd, MemberList, MemberPromote, Status],
            phases: true,
            kubeadm_on,
        })
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let nodes = at.key("nodes");
        let mut selected = match &self.nodes {
            Some(selector) => look_up(
                selector,
                &cluster.topology,
                Empty::Allowed(self.allow_empty),
                &nodes,
                findings,
            ),
            None => cluster.topology.selected(&Selector::all()),
        };
        if selected.unknown {
            findings.wrong(
                &nodes,
                "leader, followers and learner are members of etcd already and cannot join",
            );
        }
        if selected.nodes.remove(&FIRST) && selected.nodes.is_empty() && !self.allow_empty {
            let help = "select others, or raise `controlPlanes` or `workers` of the cluster";
            findings.wrong_with(
                &nodes,
                "there is no node that could join: cp1 is created by `init`",
                help,
            );
        }
        let again: Vec<String> = selected
            .nodes
            .intersection(&cluster.joined)
            .map(|node| short(*node))
            .collect();
        if !again.is_empty() {
            let help = "select nodes that have not joined, or `reset` these before";
            findings.wrong_with(
                &nodes,
                format!("{} joined in an earlier task", again.join(", ")),
                help,
            );
        }
        cluster.join(&selected.nodes);
        if self.order != Order::Parallel {
            let ignored = [
                ("inFlight", self.in_flight.is_some()),
                ("jitter", self.jitter.is_some()),
                ("seed", self.seed.is_some()),
            ];
            for (key, _) in ignored.into_iter().filter(|(_, there)| *there) {
                findings.wrong(&at.key(key), format!("`{key}` needs `order: parallel`"));
            }
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let first = cluster.first().index;
        let selected = select(
            &cluster,
            self.nodes.as_ref().unwrap_or(&Selector::all()),
            self.allow_empty,
        )
        .await?;
        let nodes: Vec<Arc<Node>> = selected
            .into_iter()
            .filter(|node| node.index != first)
            .collect();
        if nodes.is_empty() && !self.allow_empty {
            let (order, first) = (self.order.as_str(), &cluster.first().name);
            return Err(StepError::Failed(format!(
                "order {order}: {first} is created by `init`, and there is no other node to join"
            )));
        }
        these(world, &cluster, &nodes, self, task.stop).await
    }
}

/// Joins exactly these nodes.
pub(in crate::step) async fn these(
    world: &World,
    cluster: &Arc<Cluster>,
    nodes: &[Arc<Node>],
    join: &Join,
    stop: &Stop,
) -> Result<()> {
    let commands = Commands::of(world, cluster, stop)?;
    let joiner =
        Arc::new(node::Joiner::prepare(cluster.clone(), commands, world.topology.discovery).await?);
    let began = Stamp::now();
    let of = nodes.len();
    let (before_all, before_each) = join.delays();
    if !before_all.is_zero() {
        pause("the machines", before_all, &stop.soft).await?;
    }
    let failures = match join.order {
        Order::Serial => serial::run(&joiner, nodes, before_each).await,
        Order::Parallel => {
            let jitter = join
                .jitter
                .map(|most| (most.0, join.seed.unwrap_or(world.seed)));
            parallel::run(
                &joiner,
                nodes,
                join.in_flight,
                before_each,
                jitter,
                &world.events,
            )
            .await
        }
        Order::Staged => staged::run(&joiner, nodes, world.observer.as_ref()).await?,
    };
    world.events.worked(Work::Joins, &cluster.name, began);
    if failures.is_empty() {
        Ok(())
    } else {
        Err(StepError::Joins { failures, of })
    }
}
