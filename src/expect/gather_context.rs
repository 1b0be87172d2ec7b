//! What an expectation can do after its step: wait for the cluster, and query it.

use std::cell::{Cell, RefCell};
use std::fmt::Display;
use std::time::Duration;

use thiserror::Error;

use super::join_results::{are_all_spans_known, has_failed_join};
use super::{JudgeContext, TaskWindow};
use crate::cluster::member_list;
use crate::cluster::node::Node;
use crate::event::{Event, Evidence, Member, NodeReadiness, Operation};
use crate::state::ClusterState;
use crate::step::{CaseContext, StepError};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::wait::{WaitOptions, sample_until};

/// How long etcd may need to settle after a step.
pub(super) const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long nodes may need to become Ready.
pub(super) const READY_TIMEOUT: Duration = Duration::from_mins(2);
/// The parts of a join are published slightly after its node is Ready.
const SPANS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long one member may need to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);

/// Why a query to etcd has no answer.
#[derive(Debug, Error)]
pub(super) enum QueryError<E: Display> {
    #[error(transparent)]
    NoCluster(StepError),
    /// The error of each member.
    #[error("{}", join_errors(.0))]
    NoMemberAnswered(Vec<E>),
}

fn join_errors(errors: &[impl Display]) -> String {
    let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
    texts.join("; ")
}

/// Gathers the evidence for a task's expectations, after its step has ended.
pub(crate) struct GatherContext<'a> {
    pub(super) world: &'a CaseContext,
    pub(super) task_index: usize,
    pub(super) step_began: Stamp,
    step_ended: Stamp,
    step_failed: bool,
    stop: &'a Stop,
    /// Whether the stop has ended a wait early.
    was_interrupted: Cell<bool>,
    last_wait_ended: Cell<Stamp>,
    evidence: RefCell<Vec<Evidence>>,
}

impl<'a> GatherContext<'a> {
    pub(crate) fn new(
        world: &'a CaseContext,
        task_index: usize,
        (step_began, step_ended): (Stamp, Stamp),
        step_failed: bool,
        stop: &'a Stop,
        evidence_before_step: Vec<Evidence>,
    ) -> Self {
        Self {
            world,
            task_index,
            step_began,
            step_ended,
            step_failed,
            stop,
            was_interrupted: Cell::new(false),
            last_wait_ended: Cell::new(step_ended),
            evidence: RefCell::new(evidence_before_step),
        }
    }

    /// Publishes evidence, which the verdicts are based on.
    pub(super) fn publish(&self, evidence: Evidence) {
        self.world.events.publish(Event::Evidence {
            task_index: self.task_index,
            evidence: evidence.clone(),
        });
        self.evidence.borrow_mut().push(evidence);
    }

    /// Publishes that this work has lasted from the end of the step until now.
    pub(super) fn publish_work(&self, work: Operation) {
        self.world
            .events
            .publish_operation(work, &self.world.topology.name, self.step_ended);
    }

    /// Queries the member list, and publishes it as evidence.
    pub(super) async fn publish_members(&self) {
        let members = self.query_members().await;
        self.publish(Evidence::Members {
            members: members.map_err(|error| error.to_string()),
        });
    }

    /// Samples until `is_done` accepts a sample or the time is up, and returns the last sample. Everything until then counts as part of
    /// the task.
    pub(super) async fn sample_until<T>(
        &self,
        timeout: Duration,
        sample: impl AsyncFnMut() -> T,
        is_done: impl Fn(&T) -> bool,
    ) -> T {
        // After a failed step, nothing new will appear.
        let limit = if self.step_failed {
            timeout.min(ANSWER_TIMEOUT)
        } else {
            timeout
        };
        let options = WaitOptions {
            limit,
            interval: SAMPLE_INTERVAL,
            stop: self.stop.soft.clone(),
        };

        let last_sample = sample_until(&options, sample, &is_done).await;

        if self.stop.soft.is_cancelled() && !is_done(&last_sample) {
            self.was_interrupted.set(true);
        }
        self.last_wait_ended.set(Stamp::now());
        last_sample
    }

    /// Waits until the events meet the condition, or the time is up.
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

    /// Reads what the events have shown so far. `read` must be fast, because it blocks all events.
    pub(crate) fn read_current<T>(&self, read: impl FnOnce(&JudgeContext<'_>) -> T) -> T {
        self.world
            .events
            .read_state(|state| self.read_until(&state.cluster, Stamp::now(), read))
    }

    /// Ends the task's window, and calls `judge` with what the events have shown until then.
    ///
    /// `None` if the stop ended a wait early: the cluster might still have reached the expected state.
    pub(crate) async fn finish<T>(self, judge: impl FnOnce(&JudgeContext<'_>) -> T) -> Option<T> {
        self.wait_until(SPANS_TIMEOUT, are_all_spans_known).await;
        if self.was_interrupted.get() {
            return None;
        }

        if self.read_current(has_failed_join) {
            self.publish_members().await;
        }

        let window_end = self.last_wait_ended.get();
        let event = Event::Evidence {
            task_index: self.task_index,
            evidence: Evidence::Window {
                only_for: None,
                end: window_end,
            },
        };
        // A copy, because some verdicts take seconds.
        let state = self
            .world
            .events
            .publish_and_read(event, |state| state.cluster.clone());

        Some(self.read_until(&state, window_end, judge))
    }

    fn read_until<T>(
        &self,
        state: &ClusterState,
        window_end: Stamp,
        read: impl FnOnce(&JudgeContext<'_>) -> T,
    ) -> T {
        read(&JudgeContext {
            state,
            topology: &self.world.topology,
            versions: (
                self.world.kubernetes_version(),
                self.world.images.etcd.as_deref(),
            ),
            window: TaskWindow {
                start: self.step_began,
                end: window_end,
            },
            step_ended: self.step_ended,
            evidence: &self.evidence.borrow(),
        })
    }

    /// The Node objects from an API server, in the form of [`Evidence::Nodes`].
    pub(super) async fn query_readiness(&self) -> Result<NodeReadiness, String> {
        let cluster = self.world.cluster().map_err(|error| error.to_string())?;
        let (ready, waiting) = cluster.node_readiness().await?;
        Ok(NodeReadiness {
            ready,
            not_ready: waiting,
        })
    }

    /// The list of the first voter that answers; learners and stopped members do not.
    pub(super) async fn query_members(&self) -> Result<Vec<Member>, QueryError<String>> {
        self.query_any_member(async |node| member_list(node, ANSWER_TIMEOUT).await)
            .await
    }

    /// Tries the nodes with an etcd member one after the other, and returns the first answer.
    pub(super) async fn query_any_member<T, E: Display>(
        &self,
        query: impl AsyncFn(&Node) -> Result<T, E>,
    ) -> Result<T, QueryError<E>> {
        let cluster = self.world.cluster().map_err(QueryError::NoCluster)?;

        let mut errors = Vec::new();
        for node in cluster.member_nodes() {
            match query(node).await {
                Ok(answer) => return Ok(answer),
                Err(error) => errors.push(error),
            }
        }
        Err(QueryError::NoMemberAnswered(errors))
    }
}
