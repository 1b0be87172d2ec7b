//! The faults of one task, from before its step until after it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::event_counter::{EventCounter, Occurrence};
use super::fault_context::{SharedContext, node_names};
use super::lifecycle::{Lifecycle, PendingTrigger};
use super::proxies::{Proxies, Proxy, ProxyId};
use super::{ArmError, CallDisturbance, CallSelector, Fault, FaultContext, TriggerCause, Until};
use joinder_agent::{CallAction, CallFault, CallStage};
use joinder_cluster::node::{Node, Role, path};
use joinder_cluster::{Cluster, member_list};
use joinder_model::event::{CheckId, Event, Judgement, Server, Verdict};
use joinder_model::state::Bus;
use joinder_model::workflow::Selector;
use joinder_system::wait::timeout;

/// For all faults of a task, including the restart of killed nodes.
const HEAL_TIMEOUT: Duration = Duration::from_mins(4);
const MEMBER_LIST_TIMEOUT: Duration = Duration::from_secs(3);

/// What outlasts tasks: the proxies, and faults that last until they are healed or the run ends.
#[derive(Clone, Default)]
pub struct FaultManager {
    proxies: Proxies,
    lasting: Arc<tokio::sync::Mutex<Vec<LastingFaults>>>,
}

/// Faults that are still active after their task.
enum LastingFaults {
    /// A fault that is its own task. It gets its verdict when it is healed.
    OwnTask {
        armed: ArmedFaults,
        id: String,
        task_name: String,
    },
    /// The faults of a step, some with `until: run-end`. They already have their verdicts.
    UntilRunEnd(ArmedFaults),
}

impl LastingFaults {
    fn is_fault_task_with_id(&self, fault_id: &str) -> bool {
        matches!(self, Self::OwnTask { id, .. } if id == fault_id)
    }

    fn into_armed(self) -> ArmedFaults {
        match self {
            Self::OwnTask { armed, .. } | Self::UntilRunEnd(armed) => armed,
        }
    }
}

/// Faults that wait for their triggers or are active. [`ArmedFaults::heal`] ends them; if this is dropped, their effects remain.
pub struct ArmedFaults {
    context: SharedContext,
    /// The proxies of the whole run, which all tasks share.
    proxy_pool: Proxies,
    /// The proxies that this task uses.
    proxies: BTreeMap<ProxyId, Arc<Proxy>>,
    lifecycles: JoinSet<()>,
    fault_count: usize,
    verdict_receiver: mpsc::UnboundedReceiver<Judgement>,
    step_end: CancellationToken,
    run_end: CancellationToken,
    lasts_until_run_end: bool,
}

/// The clusters that faults can reach.
pub struct FaultClusters {
    pub tested: Arc<Cluster>,
    /// The cluster in which Cluster API runs, once a step has created it.
    pub management: Option<Arc<Cluster>>,
}

struct PreparedTrigger {
    trigger: PendingTrigger,
    /// The proxies that have got a rule for the trigger. Empty unless it is a call.
    proxies: Vec<Arc<Proxy>>,
}

impl PreparedTrigger {
    fn after(delay: Duration) -> Self {
        Self {
            trigger: PendingTrigger::Delay(delay),
            proxies: Vec::new(),
        }
    }
}

/// The result of [`FaultManager::heal_remaining`].
#[derive(Debug, Default)]
pub struct FinalHealing {
    /// A message for each thing that could not be undone.
    pub leftovers: Vec<String>,
    /// The verdicts of faults that are tasks of their own, and that no `heal` task has ended.
    pub verdicts: Vec<TaskVerdict>,
}

/// The verdict of a fault, and the task that has injected it.
#[derive(Debug)]
pub struct TaskVerdict {
    pub task_index: usize,
    pub task_name: String,
    pub judgement: Judgement,
}

impl FaultManager {
    /// Arms the faults of a task before its step starts: each gets a background task that waits for its trigger, injects it, and heals it.
    ///
    /// Faults that concern kubeadm's calls need a proxy in the nodes. With `watch_calls`, proxies are started even if no
    /// fault needs them, to record those calls. `hard_stop`, the second Ctrl-C, gives up the healing.
    ///
    /// # Errors
    /// If a selector selects nothing, or a proxy does not start; then no fault is active.
    pub async fn arm(
        &self,
        task_index: usize,
        faults: &[Fault],
        watch_calls: bool,
        clusters: FaultClusters,
        events: &Bus,
        hard_stop: &CancellationToken,
    ) -> Result<ArmedFaults, ArmError> {
        let context = SharedContext::new(
            task_index,
            clusters.tested,
            clusters.management,
            events.clone(),
            hard_stop.clone(),
        );
        let (verdict_sender, verdict_receiver) = mpsc::unbounded_channel();
        let mut armed = ArmedFaults::new(context, self.proxies.clone(), faults, verdict_receiver);

        let events = &armed.context.events;
        let has_members = events.read_state(|state| !state.cluster.members.is_empty());
        if has_members && !faults.is_empty() {
            armed.report_health("before").await;
        }

        let prepared = armed
            .prepare_faults(faults, watch_calls, &verdict_sender)
            .await;
        match prepared {
            Ok(lifecycles) => {
                for lifecycle in lifecycles {
                    lifecycle.report_armed();
                    armed.lifecycles.spawn(lifecycle.run());
                }
                Ok(armed)
            }
            Err(error) => {
                armed.release_proxies().await;
                Err(error)
            }
        }
    }

    /// Keeps a fault that is its own task active until [`Self::heal`] is called with its ID.
    pub async fn keep_until_healed(&self, armed: ArmedFaults, id: &str, task_name: &str) {
        let fault = LastingFaults::OwnTask {
            armed,
            id: id.to_owned(),
            task_name: task_name.to_owned(),
        };
        self.lasting.lock().await.push(fault);
    }

    /// Keeps the faults of a step until [`Self::heal_remaining`] is called at the end of the run.
    async fn keep_until_run_end(&self, armed: ArmedFaults) {
        let faults = LastingFaults::UntilRunEnd(armed);
        self.lasting.lock().await.push(faults);
    }

    /// Undoes the fault that an earlier `fault` task has left active, and returns its verdicts. Returns `None` if no
    /// active fault has this ID.
    pub async fn heal(&self, id: &str) -> Option<Vec<Judgement>> {
        let fault = {
            let mut lasting = self.lasting.lock().await;
            let index = lasting
                .iter()
                .position(|entry| entry.is_fault_task_with_id(id))?;
            lasting.remove(index).into_armed()
        };
        Some(fault.heal(self).await)
    }

    /// Undoes all faults that are still active at the end of the run.
    pub async fn heal_remaining(&self) -> FinalHealing {
        let remaining = std::mem::take(&mut *self.lasting.lock().await);

        let mut healing = FinalHealing::default();
        for faults in remaining {
            match faults {
                // No `heal` task has ended this fault, so it has no verdict yet.
                LastingFaults::OwnTask {
                    armed, task_name, ..
                } => {
                    let verdicts = self.heal_and_judge(armed, &task_name).await;
                    healing.verdicts.extend(verdicts);
                }
                // These faults got their verdicts when their step ended.
                LastingFaults::UntilRunEnd(armed) => {
                    let cleanup_failures = armed.heal_at_run_end().await;
                    healing.leftovers.extend(cleanup_failures);
                }
            }
        }
        healing
    }

    /// Undoes the fault of a `fault` task, and returns the verdicts on whether it took effect and could be undone.
    async fn heal_and_judge(&self, fault: ArmedFaults, task_name: &str) -> Vec<TaskVerdict> {
        let task_index = fault.context.task_index;
        let judgements = fault.heal(self).await;
        judgements
            .into_iter()
            .map(|judgement| TaskVerdict {
                task_index,
                task_name: task_name.to_owned(),
                judgement,
            })
            .collect()
    }
}

impl ArmedFaults {
    /// Creates the state for the faults of one task, with nothing started yet.
    fn new(
        context: SharedContext,
        proxy_pool: Proxies,
        faults: &[Fault],
        verdict_receiver: mpsc::UnboundedReceiver<Judgement>,
    ) -> Self {
        // A child token, because the end of the run also ends the task's step.
        let run_end = CancellationToken::new();
        let step_end = run_end.child_token();

        Self {
            context,
            proxy_pool,
            proxies: BTreeMap::new(),
            lifecycles: JoinSet::new(),
            fault_count: faults.len(),
            verdict_receiver,
            step_end,
            run_end,
            lasts_until_run_end: faults.iter().any(|fault| fault.until == Until::RunEnd),
        }
    }

    /// Starts to watch for the trigger of each fault. Returns a `Lifecycle` for each, which, once it is run, injects
    /// and undoes the fault and sends its verdict to `verdict_sender`.
    async fn prepare_faults(
        &mut self,
        faults: &[Fault],
        watch_calls: bool,
        verdict_sender: &mpsc::UnboundedSender<Judgement>,
    ) -> Result<Vec<Lifecycle>, ArmError> {
        let mut lifecycles = Vec::new();
        for fault in faults {
            lifecycles.push(self.prepare_fault(fault, verdict_sender).await?);
        }

        if watch_calls {
            // kubeadm's calls are only recorded where they pass through a proxy.
            self.start_all_proxies().await?;
        }
        Ok(lifecycles)
    }

    /// Starts the proxies that record kubeadm's calls on all nodes. Not every kernel supports the proxy for the API
    /// server, so a failure to start that proxy is only a warning.
    async fn start_all_proxies(&mut self) -> Result<(), ArmError> {
        let nodes = self.context.cluster.nodes.clone();
        self.start_proxies(Server::Etcd, &nodes).await?;

        if let Err(error) = self.start_proxies(Server::ApiServer, &nodes).await {
            self.context.events.warn(format!(
                "kubeadm's calls to the API server are not recorded: {error}"
            ));
            self.context.events.publish(Event::ApiCallsUnwatched {
                reason: error.to_string(),
            });
        }
        Ok(())
    }

    /// Starts to watch for the moment at which a fault is to be injected, so that it is not missed once the step
    /// starts. The returned `Lifecycle` does the rest when it is run.
    async fn prepare_fault(
        &mut self,
        fault: &Fault,
        verdict_sender: &mpsc::UnboundedSender<Judgement>,
    ) -> Result<Lifecycle, ArmError> {
        let context = self.context.for_fault(&fault.id);
        // Through this channel the proxies report each call of kubeadm that they hold or disturb for this fault.
        let (call_sender, call_receiver) = mpsc::unbounded_channel();
        let PreparedTrigger { trigger, proxies } =
            self.prepare_trigger(fault, &context, &call_sender).await?;

        Ok(Lifecycle {
            fault: fault.clone(),
            context,
            trigger,
            call_receiver,
            proxies,
            step_end: self.step_end.clone(),
            run_end: self.run_end.clone(),
            verdict_sender: verdict_sender.clone(),
        })
    }

    /// Sets up what a fault's `on` waits for: a delay, an event, or a call of kubeadm. The proxies report each matching
    /// call to `call_sender`.
    async fn prepare_trigger(
        &mut self,
        fault: &Fault,
        fault_context: &FaultContext,
        call_sender: &mpsc::UnboundedSender<Occurrence>,
    ) -> Result<PreparedTrigger, ArmError> {
        // Where the event happens or the call comes from, and where the call goes. `None` means anywhere.
        let source_nodes = select_trigger_nodes(fault_context, fault.on.node.as_ref()).await?;
        let called_nodes = select_trigger_nodes(fault_context, fault.on.endpoint.as_ref()).await?;

        let Some(cause) = &fault.on.cause else {
            // A fault that waits for nothing is injected at once.
            return Ok(PreparedTrigger::after(Duration::ZERO));
        };
        match cause {
            TriggerCause::After(delay) => Ok(PreparedTrigger::after(delay.duration())),
            TriggerCause::Call(call) => {
                let all_nodes = &fault_context.shared.cluster.nodes;
                let callers = source_nodes.as_ref().unwrap_or(all_nodes);
                let proxies = self.start_proxies_for_call(fault, call, callers).await?;

                let rule = proxy_rule(fault, fault_context, call, called_nodes.as_deref());
                add_rule_to_proxies(&proxies, &rule, call_sender).await?;
                Ok(PreparedTrigger {
                    trigger: PendingTrigger::Call,
                    proxies,
                })
            }
            TriggerCause::Event(_) | TriggerCause::Phase(_) | TriggerCause::Line(_) => {
                let names = source_nodes.as_deref().map(node_names);
                let trigger = PendingTrigger::Event {
                    queue: self.context.events.subscribe(),
                    counter: EventCounter::new(cause.clone(), names, fault.on.occurrence()),
                };
                Ok(PreparedTrigger {
                    trigger,
                    proxies: Vec::new(),
                })
            }
        }
    }

    /// Starts the proxies through which kubeadm on these nodes makes `call`, and returns them.
    async fn start_proxies_for_call(
        &mut self,
        fault: &Fault,
        call: &CallSelector,
        nodes: &[Arc<Node>],
    ) -> Result<Vec<Arc<Proxy>>, ArmError> {
        // A trigger such as "`get nodes`, but only after `MemberAdd`" must also see the earlier call, which may go to
        // the other server.
        if let Some(earlier_call) = &fault.on.since {
            self.start_proxies(earlier_call.server(), nodes).await?;
        }
        self.start_proxies(call.server(), nodes).await
    }

    /// Makes sure that this task has a proxy on each of the `nodes` whose kubeadm may call `server`, and returns these
    /// proxies.
    async fn start_proxies(
        &mut self,
        server: Server,
        nodes: &[Arc<Node>],
    ) -> Result<Vec<Arc<Proxy>>, ArmError> {
        // kubeadm makes no gRPC call to an external etcd, and a proxy would only catch those of the API server.
        if server == Server::Etcd && !self.context.cluster.etcd_service_nodes().is_empty() {
            return Ok(Vec::new());
        }

        let mut callers = nodes.to_vec();
        callers.retain(|node| may_call(node.role, server));
        self.start_missing_proxies(server, &callers).await?;

        let proxies = callers
            .iter()
            .filter_map(|node| self.find_proxy(node, server));
        Ok(proxies.cloned().collect())
    }

    /// Starts a proxy for `server` on all `nodes` on which this task has no such proxy yet, at the same time.
    async fn start_missing_proxies(
        &mut self,
        server: Server,
        nodes: &[Arc<Node>],
    ) -> Result<(), ArmError> {
        let SharedContext {
            cluster, events, ..
        } = &self.context;
        let mut starts = Vec::new();
        for node in nodes {
            if self.find_proxy(node, server).is_none() {
                starts.push(self.proxy_pool.start(node, server, cluster, events));
            }
        }

        // Record each proxy that has started, even if another has failed, so that it is released later.
        let mut overall_result = Ok(());
        for result in join_all(starts).await {
            match result {
                Ok(proxy) => {
                    self.proxies
                        .insert(ProxyId::new(&proxy.node, server), proxy);
                }
                Err(error) => overall_result = Err(error.into()),
            }
        }
        overall_result
    }

    fn find_proxy(&self, node: &Node, server: Server) -> Option<&Arc<Proxy>> {
        self.proxies.get(&ProxyId::new(node, server))
    }

    /// Waits until one of this task's proxies fails unexpectedly, and returns the reason. Never returns otherwise.
    pub async fn wait_for_proxy_failure(&self) -> String {
        // `select_all` panics on an empty list.
        if self.proxies.is_empty() {
            return std::future::pending().await;
        }

        let failures = self
            .proxies
            .values()
            .map(|proxy| Box::pin(self.wait_for_unexpected_failure(proxy)));
        let (reason, ..) = select_all(failures).await;
        reason
    }

    async fn wait_for_unexpected_failure(&self, proxy: &Proxy) -> String {
        if let Err(error) = proxy.wait_for_end().await
            && !self.context.is_stopped_by_fault(&proxy.node.name)
        {
            return error.to_string();
        }
        std::future::pending().await
    }

    /// Ends the faults of a step that has ended, and returns their verdicts, sorted by name. Faults with
    /// `until: run-end` get their verdicts too, but stay active.
    pub async fn heal(mut self, manager: &FaultManager) -> Vec<Judgement> {
        // Each fault runs in a background task, which reacts to this by sending its verdict.
        self.step_end.cancel();
        let judgements = self.collect_verdicts().await;

        if self.lasts_until_run_end {
            // The faults share their proxies, so these are only released when the last fault ends.
            manager.keep_until_run_end(self).await;
        } else {
            self.finish_healing().await;
        }
        judgements
    }

    /// Waits until all faults are undone, and publishes how healthy etcd is afterwards.
    async fn finish_healing(mut self) {
        self.wait_until_healed().await;
        // A proxy that did not stop cleanly may leave behind the `nft` rule that redirects kubeadm's calls to it.
        let stop_failures = self.release_proxies().await;
        for reason in stop_failures {
            self.context.events.warn(format!(
                "the rule of a proxy for kubeadm's calls may still be there: {reason}"
            ));
        }
        if self.fault_count > 0 {
            self.report_health("after").await;
        }
    }

    /// Ends faults with `until: run-end`. Returns a message for each proxy that did not stop cleanly.
    async fn heal_at_run_end(mut self) -> Vec<String> {
        self.run_end.cancel();
        self.wait_until_healed().await;
        self.release_proxies().await
    }

    /// The verdicts of the faults, sorted by name. If some do not arrive in time, one inconclusive verdict stands for
    /// those.
    async fn collect_verdicts(&mut self) -> Vec<Judgement> {
        let mut judgements = self.receive_verdicts().await;
        if judgements.len() < self.fault_count {
            judgements.push(self.judge_missing_verdicts(judgements.len()));
        }
        judgements.sort_by_cached_key(|judgement| judgement.name.to_string());
        judgements
    }

    /// Receives one verdict from each fault. Returns fewer if [`HEAL_TIMEOUT`] passes or the hard stop fires first.
    async fn receive_verdicts(&mut self) -> Vec<Judgement> {
        let mut judgements = Vec::new();
        let receive_all = async {
            while judgements.len() < self.fault_count
                && let Some(judgement) = self.verdict_receiver.recv().await
            {
                judgements.push(judgement);
            }
        };

        tokio::select! {
            _ = timeout(HEAL_TIMEOUT, receive_all) => {}
            () = self.context.hard_stop.cancelled() => {}
        }
        judgements
    }

    /// The inconclusive verdict for the case that only `ended_count` of the task's faults have ended in time.
    fn judge_missing_verdicts(&self, ended_count: usize) -> Judgement {
        let nodes = node_names(&self.context.cluster.nodes).join(", ");
        Judgement::new(
            CheckId::Faults,
            Verdict::Inconclusive,
            format!("{} faults end", self.fault_count),
            format!("{ended_count} ended in time on {nodes}"),
        )
    }

    async fn wait_until_healed(&mut self) {
        let join_lifecycles = async { while self.lifecycles.join_next().await.is_some() {} };
        tokio::select! {
            _ = timeout(HEAL_TIMEOUT, join_lifecycles) => {}
            () = self.context.hard_stop.cancelled() => {}
        }
    }

    /// Releases this task's proxies, which stops those that no other task uses. Returns a message for each one that did not stop cleanly,
    /// unless a fault has stopped its node.
    async fn release_proxies(&mut self) -> Vec<String> {
        let proxies = std::mem::take(&mut self.proxies);
        let releases = proxies.values().map(|proxy| self.proxy_pool.release(proxy));
        let results = join_all(releases).await;

        let mut messages = Vec::new();
        for (ProxyId { node, .. }, result) in proxies.keys().zip(results) {
            if let Err(error) = result
                && !self.context.is_stopped_by_fault(node)
            {
                messages.push(format!("{node}: {error}"));
            }
        }
        messages
    }

    /// The nodes that had a member when the faults were armed, without those that the step has removed.
    fn remaining_member_nodes(&self) -> Vec<Arc<Node>> {
        let mut nodes: Vec<Arc<Node>> = self.context.cluster.member_nodes().cloned().collect();
        self.context.events.read_state(|state| {
            let known_nodes = &state.cluster.nodes;
            nodes.retain(|node| {
                known_nodes
                    .get(&node.name)
                    .is_none_or(|known| !known.is_removed)
            });
        });
        nodes
    }

    /// Publishes which nodes have an etcd member with a quorum, so that earlier problems are not blamed on the
    /// faults. `before_or_after` is the first word of the note.
    async fn report_health(&self, before_or_after: &str) {
        let nodes = self.remaining_member_nodes();
        if nodes.is_empty() {
            return;
        }
        let healthy = names_of_nodes_with_quorum(&nodes).await;

        let name_list = if healthy.is_empty() {
            String::new()
        } else {
            format!(": {}", healthy.join(", "))
        };
        self.context.events.note(format!(
            "{before_or_after} the faults: {} of {} nodes have a member that answers with quorum{name_list}",
            healthy.len(), nodes.len()
        ));
    }
}

/// The nodes whose etcd member returns the member list, which it only does with a quorum.
async fn names_of_nodes_with_quorum(nodes: &[Arc<Node>]) -> Vec<&str> {
    let requests = nodes
        .iter()
        .map(|node| member_list(node, MEMBER_LIST_TIMEOUT));
    let replies = join_all(requests).await;

    let mut names = Vec::new();
    for (node, reply) in nodes.iter().zip(replies) {
        if reply.is_ok() {
            names.push(node.name.as_str());
        }
    }
    names
}

fn may_call(role: Role, server: Server) -> bool {
    match role {
        Role::ControlPlane => true,
        Role::Worker => server == Server::ApiServer,
        Role::Etcd | Role::EtcdHost => false,
    }
}

/// Evaluates the selector that limits a fault's trigger to some nodes. Returns `None`, for all nodes, if there is no selector.
async fn select_trigger_nodes(
    context: &FaultContext,
    selector: Option<&Selector>,
) -> Result<Option<Vec<Arc<Node>>>, ArmError> {
    let Some(selector) = selector else {
        return Ok(None);
    };
    match context.select_nodes(selector).await {
        Ok(nodes) => Ok(Some(nodes)),
        Err(source) => Err(ArmError::Select {
            id: context.id.clone(),
            source,
        }),
    }
}

/// Tells a proxy which of kubeadm's calls belong to a fault, and what to do with them. For example: refuse three calls
/// of `MemberAdd` to cp1, beginning with the second.
fn proxy_rule(
    fault: &Fault,
    context: &FaultContext,
    call: &CallSelector,
    called_nodes: Option<&[Arc<Node>]>,
) -> CallFault {
    let CallDisturbance { action, times } = handling_of_triggering_call(fault);
    // To a proxy, an empty list means the calls to any etcd member.
    let endpoints = called_nodes
        .unwrap_or_default()
        .iter()
        .map(|node| SocketAddr::new(node.address, path::ETCD_CLIENT_PORT).to_string())
        .collect();

    CallFault {
        // Unlike the ID, the key is unique in the whole run.
        key: context.key(),
        id: fault.id.clone(),
        method: call.name(),
        since: fault.on.since.as_ref().map(CallSelector::name),
        endpoints,
        nth: fault.on.occurrence(),
        times,
        action,
    }
}

/// What a proxy does with the call of kubeadm that triggers a fault. A fault such as `refuse` says that itself. For
/// any other, such as `kill`, the proxy holds the call until the fault is injected.
fn handling_of_triggering_call(fault: &Fault) -> CallDisturbance {
    if let Some(disturbance) = fault.call_disturbance() {
        return disturbance;
    }

    // The workflow's `at` says whether to hold the request or its answer.
    let stage = fault.on.at.unwrap_or(CallStage::Request);
    CallDisturbance {
        action: CallAction::Hold { stage },
        times: 1,
    }
}

/// Adds the rule to all proxies in parallel. They report each call that it matches to `subscriber`.
async fn add_rule_to_proxies(
    proxies: &[Arc<Proxy>],
    rule: &CallFault,
    subscriber: &mpsc::UnboundedSender<Occurrence>,
) -> Result<(), ArmError> {
    let requests = proxies
        .iter()
        .map(|proxy| proxy.add_rule(rule.clone(), subscriber.clone()));
    for result in join_all(requests).await {
        result?;
    }
    Ok(())
}
