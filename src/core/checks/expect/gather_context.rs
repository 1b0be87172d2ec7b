//! What an expectation can do after its step: wait for the cluster, and query it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use thiserror::Error;

use super::join_results::{are_all_join_spans_known, has_failed_join};
use super::{JudgeContext, RunningVersions};
use joinder_cluster::node::Node;
use joinder_cluster::{ApiError, EtcdQueryError, member_list, select_nodes, selects_by_events};
use joinder_model::event::{
    Collected, Event, Evidence, Member, NodeReadiness, NotCollected, Operation,
};
use joinder_model::state::ClusterState;
use joinder_model::workflow::Selector;
use joinder_steps::step::{CaseContext, StepError};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;
use joinder_system::time_range::TimeRange;
use joinder_system::wait::{self, WaitOptions};

/// How long etcd may need to settle after a step.
pub(super) const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long nodes may need to become Ready.
pub(super) const READY_TIMEOUT: Duration = Duration::from_mins(2);
/// The parts of a join are published slightly after its node is Ready.
const SPANS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long one member may need to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// After a failed step, the cluster will not reach the expected state, so waits are cut to this.
const MAX_WAIT_AFTER_FAILED_STEP: Duration = ANSWER_TIMEOUT;
/// How long the watch of a cluster needs to tell a deletion of its nodes from a restart.
const DELETION_TIMEOUT: Duration = Duration::from_secs(5);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);

/// Why a query to etcd has no answer.
#[derive(Debug, Error)]
pub(super) enum QueryError<E: Display> {
    #[error(transparent)]
    NoCluster(StepError),
    #[error("{0}")]
    NotSampled(NotCollected),
    /// The error of each member.
    #[error("{}", join_errors(.0))]
    NoMemberAnswered(Vec<E>),
}

/// Why it is unknown which Node objects are Ready.
#[derive(Debug, Error)]
pub(super) enum ReadinessError {
    #[error(transparent)]
    NoCluster(#[from] StepError),
    #[error(transparent)]
    Api(#[from] ApiError),
}

fn join_errors(errors: &[impl Display]) -> String {
    let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
    texts.join("; ")
}

/// The last sample of a wait, and how long the wait had lasted when it was taken.
pub(super) struct TimedSample<T> {
    pub(super) value: T,
    pub(super) waited: Duration,
}

/// Gathers the evidence for a task's expectations, after its step has ended.
pub struct GatherContext<'a> {
    pub(super) case: &'a CaseContext,
    pub(super) task_index: usize,
    pub(super) step_began: Stamp,
    step_ended: Stamp,
    step_failed: bool,
    stop: &'a Stop,
    /// Whether the stop has ended a wait early.
    was_any_wait_cut_short: Cell<bool>,
    last_wait_ended: Cell<Stamp>,
    evidence: RefCell<Vec<Evidence>>,
}

impl<'a> GatherContext<'a> {
    /// Starts to gather evidence for the task with this index, whose step has just ended.
    pub fn new(
        case: &'a CaseContext,
        task_index: usize,
        step_time: TimeRange,
        step_failed: bool,
        stop: &'a Stop,
        evidence_before_step: Vec<Evidence>,
    ) -> Self {
        Self {
            case,
            task_index,
            step_began: step_time.start,
            step_ended: step_time.end,
            step_failed,
            stop,
            was_any_wait_cut_short: Cell::new(false),
            last_wait_ended: Cell::new(step_time.end),
            evidence: RefCell::new(evidence_before_step),
        }
    }

    /// Publishes evidence as an event, so that it is recorded, and keeps it for the verdicts of
    /// this task.
    pub(super) fn publish(&self, evidence: Evidence) {
        self.case.events.publish(Event::Evidence {
            task_index: self.task_index,
            evidence: evidence.clone(),
        });
        self.evidence.borrow_mut().push(evidence);
    }

    /// Publishes that this operation, such as the wait for Ready nodes, has lasted from the end of
    /// the step until now.
    pub(super) fn publish_time_since_step(&self, operation: Operation) {
        self.case
            .events
            .publish_operation(operation, &self.case.topology.name, self.step_ended);
    }

    /// Queries the member list, and publishes it as evidence.
    pub(super) async fn publish_members(&self) {
        let members = self.query_members().await;
        self.publish(Evidence::Members {
            members: members.map_err(NotCollected::from_error),
        });
    }

    /// Calls `sample` repeatedly until `is_done` accepts its result, the time is up or the run is being stopped.
    /// Returns the last sample.
    pub(super) async fn sample_until<T>(
        &self,
        timeout: Duration,
        sample: impl AsyncFnMut() -> T,
        is_done: impl Fn(&T) -> bool,
    ) -> T {
        let options = self.wait_options(timeout);
        let last_sample = wait::sample_until(&options, sample, &is_done).await;

        let is_run_stopping = self.stop.soft.is_cancelled();
        if is_run_stopping && !is_done(&last_sample) {
            self.was_any_wait_cut_short.set(true);
        }
        // The time that the task's expectations cover lasts until the end of their last wait.
        self.last_wait_ended.set(Stamp::now());
        last_sample
    }

    /// If the step has failed, waits for something that recovers by itself. Other waits are short in that case.
    pub(super) async fn wait_after_failed_step(
        &self,
        limit: Duration,
        has_recovered: impl AsyncFnMut() -> bool,
    ) {
        if self.step_failed {
            let options = WaitOptions {
                limit,
                ..self.wait_options(limit)
            };
            wait::sample_until(&options, has_recovered, |is_done| *is_done).await;
        }
    }

    /// Whether commands have created the cluster, so that only its events tell about it.
    pub(super) fn is_cluster_watched(&self) -> bool {
        self.case
            .events
            .read_state(|state| state.cluster.watched.is_some())
    }

    pub(super) fn is_cluster_deleted(&self) -> bool {
        self.case
            .events
            .read_state(|state| state.cluster.before_teardown().is_some())
    }

    /// A command may have deleted its cluster a moment before it ended.
    pub async fn wait_until_deletion_is_noticed(&self) {
        if self.is_cluster_watched() {
            let is_settled = async || {
                self.case.events.read_state(|state| {
                    let cluster = &state.cluster;
                    let has_lost_node = cluster.nodes.keys().any(|node| cluster.is_node_gone(node));
                    !has_lost_node || cluster.before_teardown().is_some()
                })
            };
            self.sample_until(DELETION_TIMEOUT, is_settled, |is_settled| *is_settled)
                .await;
        }
    }

    fn wait_options(&self, timeout: Duration) -> WaitOptions {
        // After a failed step, the cluster will not reach the expected state, so do not wait long.
        let limit = if self.is_cluster_deleted() {
            Duration::ZERO
        } else if self.step_failed {
            timeout.min(MAX_WAIT_AFTER_FAILED_STEP)
        } else {
            timeout
        };
        WaitOptions {
            limit,
            interval: SAMPLE_INTERVAL,
            // The first Ctrl-C (the soft stop) already ends the wait.
            stop: self.stop.soft.clone(),
        }
    }

    /// Calls `sample` repeatedly, like [`Self::sample_until`]. Returns the last sample, and how long
    /// it took from the start of the wait until that sample was complete.
    pub(super) async fn timed_sample_until<T>(
        &self,
        timeout: Duration,
        mut sample: impl AsyncFnMut() -> T,
        is_done: impl Fn(&T) -> bool,
    ) -> TimedSample<T> {
        let began = Stamp::now();
        self.sample_until(
            timeout,
            async || {
                let value = sample().await;
                let waited = Stamp::now().since(began);
                TimedSample { value, waited }
            },
            |timed| is_done(&timed.value),
        )
        .await
    }

    /// Waits until the current state of the cluster meets the condition, or the time is up.
    pub(super) async fn wait_until(
        &self,
        timeout: Duration,
        condition: impl Fn(&JudgeContext<'_>) -> bool,
    ) {
        self.sample_until(
            timeout,
            async || self.read_current(&condition),
            |is_met| *is_met,
        )
        .await;
    }

    /// Calls `read` with the state that the events have built so far. `read` must be fast, because
    /// no event can be published meanwhile.
    pub fn read_current<T>(&self, read: impl FnOnce(&JudgeContext<'_>) -> T) -> T {
        self.case
            .events
            .read_state(|state| self.with_judge_context(&state.cluster, Stamp::now(), read))
    }

    /// Collects what tells how the task's joins have ended.
    pub async fn gather_results_of_joins(&self) {
        // The timed sections (spans) of a join are published slightly after its node is Ready.
        self.wait_until(SPANS_TIMEOUT, are_all_join_spans_known)
            .await;
        // The member list shows what a failed join has left in etcd.
        if !self.was_any_wait_cut_short.get() && self.read_current(has_failed_join) {
            self.publish_members().await;
        }
    }

    /// Publishes that the evidence is complete, upon which the task is judged. Does nothing if a stop has cut a wait short, because the
    /// cluster might still have reached the expected state.
    pub fn finish(self) {
        if !self.was_any_wait_cut_short.get() {
            self.publish(Evidence::Window {
                only_for: None,
                end: self.last_wait_ended.get(),
            });
        }
    }

    /// Calls `read` with the context in which the task's expectations are judged. It takes a callback because the
    /// context borrows the evidence from a `RefCell`.
    ///
    /// A task lasts from the start of its step until `task_end`, when its expectations have stopped waiting.
    fn with_judge_context<T>(
        &self,
        state: &ClusterState,
        task_end: Stamp,
        read: impl FnOnce(&JudgeContext<'_>) -> T,
    ) -> T {
        let context = JudgeContext {
            state,
            topology: &self.case.topology,
            versions: RunningVersions::find(self.case, state),
            window: TimeRange::new(self.step_began, task_end),
            step_ended: self.step_ended,
            evidence: &self.evidence.borrow(),
        };
        read(&context.until_teardown())
    }

    /// Asks an API server which Node objects are Ready, and which are not.
    pub(super) async fn query_readiness(&self) -> Result<NodeReadiness, ReadinessError> {
        let cluster = self.case.cluster()?;
        let nodes = cluster.node_readiness().await?;
        Ok(NodeReadiness {
            ready: nodes.ready,
            not_ready: nodes.not_ready,
        })
    }

    /// Returns etcd's member list from the first voter that answers. Learners and stopped members
    /// return none.
    pub(super) async fn query_members(&self) -> Result<Vec<Member>, QueryError<EtcdQueryError>> {
        if self.is_cluster_watched() {
            #[expect(
                clippy::redundant_closure_for_method_calls,
                reason = "the method's path fits only one lifetime"
            )]
            let list = self.read_current(|current| current.find_newest_sampled_list());
            return list.map_err(QueryError::NotSampled);
        }
        self.query_any_member(async |node| member_list(node, ANSWER_TIMEOUT).await)
            .await
    }

    /// Asks the member of each selected node for its own list. The result is empty if the nodes cannot be selected.
    pub(super) async fn query_members_on(
        &self,
        nodes: &Selector,
    ) -> BTreeMap<String, Collected<Vec<Member>>> {
        if self.is_cluster_watched() {
            return self.read_current(|current| {
                let selected = current
                    .state
                    .nodes
                    .keys()
                    .filter(|node| selects_by_events(nodes, node, current.state));
                selected
                    .map(|node| (node.clone(), current.find_sampled_list(node)))
                    .collect()
            });
        }

        let mut lists = BTreeMap::new();
        let Ok(cluster) = self.case.cluster() else {
            return lists;
        };

        let allow_empty = true;
        let Ok(selected) = select_nodes(&cluster, nodes, allow_empty).await else {
            return lists;
        };

        for node in selected {
            let list = member_list(&node, ANSWER_TIMEOUT).await;
            lists.insert(node.name.clone(), list.map_err(NotCollected::from_error));
        }
        lists
    }

    /// Runs the query on the nodes with an etcd member, one after the other, and returns the first
    /// successful answer. Members without a leader come last, because they may hang. If all fail, the error has the failure of each node.
    pub(super) async fn query_any_member<T, E: Display>(
        &self,
        query: impl AsyncFn(&Node) -> Result<T, E>,
    ) -> Result<T, QueryError<E>> {
        let cluster = self.case.cluster().map_err(QueryError::NoCluster)?;

        let mut nodes: Vec<_> = cluster.member_nodes().collect();
        self.read_current(|current| {
            nodes.sort_by_key(|node| !current.state.knows_leader(&node.name));
        });

        let mut errors = Vec::new();
        for node in nodes {
            match query(node).await {
                Ok(answer) => return Ok(answer),
                Err(error) => errors.push(error),
            }
        }
        Err(QueryError::NoMemberAnswered(errors))
    }
}
