//! The step: which nodes join, in which order, and the result for each.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::joiner::JoinChanges;
use super::parallel::{self, Jitter};
use super::retry::without_joined_nodes;
use super::{Joiner, renew_secrets_if_unknown, serial, staged};
use crate::fault::EtcdMethod::{MemberAdd, MemberList, MemberPromote, Status};
use crate::fault::StepActivity;
use crate::step::{
    CaseContext, KubeadmContext, PlannedCluster, Prerequisite, Result, RunStep, StepError,
    TaskContext, prefixed_or_empty,
};
use joinder_cluster::kubeadm::overrides::{JOIN_CONFIGURATION, KubeadmOverrides};
use joinder_cluster::node::{Node, path};
use joinder_cluster::{
    Cluster, EmptySelection, FIRST_CONTROL_PLANE, Topology, check_selector, select_nodes,
};
use joinder_model::event::Operation;
use joinder_model::workflow::{DurationSpec, Findings, KeyPath, Selector, SelectorTerm};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;
use joinder_system::wait::pause;
use joinder_system::{shell, string_enum};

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
    /// The target nodes. `init` creates the first control-plane node, so it only joins if it is named as `cp1` after a `reset`. Default: all.
    pub nodes: Option<Selector>,
    /// The order in which nodes join.
    #[serde(default)]
    pub order: Order,
    /// With `parallel`: how many join at the same time. Default: all.
    pub in_flight: Option<usize>,
    /// With `parallel`: each node starts after a random time up to this. Default: none.
    pub jitter: Option<DurationSpec>,
    /// The seed of `jitter`. Default: that of the round, see `joinder run --seed`.
    pub seed: Option<u64>,
    /// Let the nodes arrive late, as machines do in a cloud or a rack. Default: no delay.
    pub provision: Option<Provision>,
    /// Succeed if the step selects no node.
    #[serde(default)]
    pub allow_empty: bool,
    /// The same as the task's `watchCalls`: record kubeadm's calls to etcd and to the API server.
    #[serde(default)]
    pub watch_calls: bool,
    /// Changes to the `JoinConfiguration` for these joins only, after those of `cluster`.
    pub kubeadm: Option<String>,
    /// Further arguments of `kubeadm join`, such as `--ignore-preflight-errors=DirAvailable--var-lib-etcd`. joinder passes `--config`, so put
    /// settings of the `JoinConfiguration`, such as the node's name, in the key `kubeadm` instead.
    #[serde(default)]
    pub args: Vec<String>,
}

/// How long machines take to arrive. For different delays, put several joins into a `group`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Provision {
    /// The time from the request for a machine until it can run `kubeadm join`.
    pub delay: DurationSpec,
    /// Request all machines when the step begins. Otherwise each is requested when it is its turn to join, as Cluster API does it.
    #[serde(default)]
    pub up_front: bool,
}

string_enum! {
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

#[async_trait(?Send)]
impl RunStep for Join {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::UnmanagedKubernetes
    }

    /// For example "kubeadm join of cp2, parallel, 2 at a time, seed 7". Each optional part is empty or begins with a
    /// comma.
    fn describe(&self) -> String {
        let nodes = match &self.nodes {
            Some(selector) => selector.to_string(),
            None => "all nodes but the first".to_owned(),
        };
        let order = self.order.as_str();
        let in_flight = match self.in_flight {
            Some(count) => format!(", {count} at a time"),
            None => String::new(),
        };
        let arrival_delay = self.provision.map(Provision::describe).unwrap_or_default();
        let jitter = prefixed_or_empty(", jitter up to ", self.jitter);
        let seed = prefixed_or_empty(", seed ", self.seed);
        let calls = if self.watch_calls {
            ", calls recorded"
        } else {
            ""
        };
        let changes = self.describe_kubeadm_changes();

        format!(
            "kubeadm join of {nodes}, {order}{in_flight}{arrival_delay}{jitter}{seed}{calls}{changes}"
        )
    }

    /// The time that the step waits for machines to arrive, which it simulates if it has the key `provision`.
    fn min_duration(&self, cluster: &PlannedCluster) -> Duration {
        let mut selected = cluster.topology.select(&self.selector());
        selected.nodes.remove(&FIRST_CONTROL_PLANE);
        let batch_count = self.batch_count(selected.nodes.len());

        let delays = self.provisioning_delays();
        delays.before_all + delays.before_each.saturating_mul(batch_count)
    }

    /// Says what `kubeadm join` does that joinder can observe, and on which nodes.
    fn kubeadm_activity(&self, topology: &Topology) -> Option<StepActivity> {
        let mut selected = topology.select(&self.selector());
        if !self.names_first() {
            selected.nodes.remove(&FIRST_CONTROL_PLANE);
        }

        // This is `None` if the selector has a term such as `leader`, whose nodes are only known at run time.
        let joining_nodes = selected.certain_nodes();
        Some(StepActivity {
            etcd_calls: &[MemberAdd, MemberList, MemberPromote, Status],
            records_api_calls: true,
            reports_phases: true,
            kubeadm_nodes: joining_nodes,
            ..StepActivity::default()
        })
    }

    /// Reports nodes that cannot join, and keys that only have a meaning for parallel joins.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        self.check_nodes(&path.key("nodes"), cluster, findings);
        self.check_kubeadm_changes(path, findings);

        if self.order != Order::Parallel {
            self.report_keys_for_parallel_order(path, findings);
        }
    }

    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        Box::pin(renew_secrets_if_unknown(context, task.stop)).await?;
        Box::pin(self.run(context, task)).await
    }

    /// Joins the selected nodes. The first control plane only joins if it is named, and has been reset.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let first = cluster.first_node();
        let mut nodes = select_nodes(&cluster, &self.selector(), self.allow_empty).await?;
        let first_rejoins =
            self.names_first() && first.read_file_if_exists(path::ADMIN_CONF).await?.is_none();
        nodes.retain(|node| first_rejoins || node.index != first.index);

        // The selection may have become empty only now, without the first control plane.
        if nodes.is_empty() && !self.allow_empty {
            return Err(StepError::Failed(format!(
                "order {}: {} is created by `init`, and there is no other node to join",
                self.order.as_str(),
                first.name
            )));
        }
        self.join_nodes(context, &cluster, &nodes, task.stop).await
    }
}

/// How long a step waits for its machines.
#[derive(Default)]
struct ProvisioningDelays {
    before_all: Duration,
    before_each: Duration,
}

impl Provision {
    fn describe(self) -> String {
        if self.up_front {
            format!(", all machines arrive after {}", self.delay)
        } else {
            format!(", each machine takes {} to arrive", self.delay)
        }
    }
}

impl Join {
    fn selector(&self) -> Selector {
        self.nodes.clone().unwrap_or_else(Selector::all)
    }

    fn names_first(&self) -> bool {
        let Selector(terms) = self.selector();
        terms.contains(&SelectorTerm::First) || terms.contains(&SelectorTerm::ControlPlane(1))
    }

    /// In how many batches `node_count` nodes join. The nodes of one batch join at the same time.
    fn batch_count(&self, node_count: usize) -> u32 {
        let batch_size = match self.order {
            Order::Serial => 1,
            Order::Parallel | Order::Staged => self.in_flight.unwrap_or(node_count).max(1),
        };
        u32::try_from(node_count.div_ceil(batch_size)).unwrap_or(u32::MAX)
    }

    fn describe_kubeadm_changes(&self) -> String {
        let mut text = String::new();
        if self.kubeadm.is_some() {
            text += ", with its own configuration";
        }
        if !self.args.is_empty() {
            text += ", with ";
            text += &shell::abbreviated_command_line(&self.args);
        }
        text
    }

    /// For a step whose order is not `parallel`: reports the keys that only that order has.
    fn report_keys_for_parallel_order(&self, path: &KeyPath, findings: &mut Findings<'_>) {
        for (key, is_set) in [
            ("inFlight", self.in_flight.is_some()),
            ("jitter", self.jitter.is_some()),
            ("seed", self.seed.is_some()),
        ] {
            if is_set {
                findings.report(&path.key(key), format!("`{key}` needs `order: parallel`"));
            }
        }
    }

    /// Reports mistakes in the keys that change how kubeadm is run: `kubeadm` and `args`.
    fn check_kubeadm_changes(&self, path: &KeyPath, findings: &mut Findings<'_>) {
        let patches_result = KubeadmOverrides::from_documents(self.kubeadm.as_deref())
            .and_then(|patches| patches.check_kinds(&[JOIN_CONFIGURATION]));
        if let Err(error) = patches_result {
            error.report(&path.key("kubeadm"), findings);
        }

        if self.order == Order::Staged && !self.args.is_empty() {
            findings.report_with_help(
                &path.key("args"),
                "`order: staged` runs kubeadm three times, with different arguments",
                "use another order, or put the setting into `kubeadm`",
            );
        }
    }

    /// Decides where the delay of `provision` is waited for: once before all joins, or before each node's join.
    fn provisioning_delays(&self) -> ProvisioningDelays {
        let Some(Provision { delay, up_front }) = self.provision else {
            return ProvisioningDelays::default();
        };

        // In a staged join all nodes start together, so all machines must have arrived by then.
        if up_front || self.order == Order::Staged {
            ProvisioningDelays {
                before_all: delay.duration(),
                before_each: Duration::ZERO,
            }
        } else {
            ProvisioningDelays {
                before_all: Duration::ZERO,
                before_each: delay.duration(),
            }
        }
    }

    /// Reports selected nodes that cannot join, and records in the planned `cluster` that the others have joined. The first
    /// control plane is left out, unless it is named after a `reset`.
    fn check_nodes(
        &self,
        path: &KeyPath,
        cluster: &mut PlannedCluster,
        findings: &mut Findings<'_>,
    ) {
        let mut selected = match &self.nodes {
            Some(selector) => check_selector(
                selector,
                &cluster.topology,
                EmptySelection::AllowedIf(self.allow_empty),
                path,
                findings,
            ),
            None => cluster.topology.select(&Selector::all()),
        };
        // The selector names nodes by their role in etcd.
        if selected.depends_on_etcd {
            findings.report(
                path,
                "leader, followers and learner are members of etcd already and cannot join",
            );
        }

        let first_rejoins = self.names_first() && cluster.may_first_join;
        let selects_only_first = selected.nodes == [FIRST_CONTROL_PLANE].into() && !first_rejoins;
        if !first_rejoins {
            selected.nodes.remove(&FIRST_CONTROL_PLANE);
        }
        if selects_only_first && !self.allow_empty {
            let help = "`reset` it first, select others, or raise `controlPlanes` or `workers` of the cluster";
            findings.report_with_help(
                path,
                "there is no node that could join: cp1 is created by `init`",
                help,
            );
        }

        cluster.check_not_joined(&selected.nodes, path, findings);
        cluster.record_joins(&selected.nodes);
    }

    /// Joins `nodes`, regardless of the step's own selector, in the order that the step names. Fails with the error of
    /// each node that did not join. A retry only joins those that still have to.
    pub(in crate::step) async fn join_nodes(
        &self,
        context: &CaseContext,
        cluster: &Arc<Cluster>,
        nodes: &[Arc<Node>],
        stop: &Stop,
    ) -> Result<()> {
        let mut nodes = nodes.to_vec();
        if context.first_attempt.is_some() {
            nodes = without_joined_nodes(context, nodes).await?;
        }
        let nodes = nodes.as_slice();

        let kubeadm_context = KubeadmContext::new(context, cluster, stop)?;
        let joiner =
            Joiner::prepare(cluster.clone(), kubeadm_context, context.topology.discovery).await?;
        let joiner = Arc::new(joiner.with_changes(JoinChanges {
            config_patch: self.kubeadm.clone(),
            args: self.args.clone(),
        }));

        let began = Stamp::now();
        // The step may simulate machines that need time to arrive, all together or each before its own join.
        let delays = self.provisioning_delays();
        if !delays.before_all.is_zero() {
            pause("the machines", delays.before_all, &stop.soft).await?;
        }

        let failures = match self.order {
            Order::Serial => serial::join_nodes(&joiner, nodes, delays.before_each).await,
            Order::Parallel => {
                let jitter = self.create_jitter(context);
                parallel::join_nodes(&joiner, nodes, self.in_flight, delays.before_each, jitter)
                    .await
            }
            // All at once, except that the nodes take turns in kubeadm's etcd phase.
            Order::Staged => staged::join_nodes(&joiner, nodes, context.observer.as_ref()).await?,
        };
        context
            .events
            .publish_operation(Operation::AllJoins, &cluster.name, began);

        if failures.is_empty() {
            Ok(())
        } else {
            Err(StepError::Joins {
                failures,
                node_count: nodes.len(),
            })
        }
    }

    /// The source of random start delays; `None` if the step has no `jitter`. Publishes the seed as a note, so that the run can
    /// be repeated.
    fn create_jitter(&self, context: &CaseContext) -> Option<Jitter> {
        let max = self.jitter?;
        let seed = self.seed.unwrap_or(context.seed);

        context.events.note(format!("jitter: seed {seed}"));
        Some(Jitter::new(max.duration(), seed))
    }
}
