//! What an expectation can do after its step: wait for the cluster, and query it.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use super::join_results::{explained, failed};
use super::{Seen, Window};
use crate::cluster::member_list;
use crate::cluster::node::Node;
use crate::event::{Event, Evidence, Member, Readiness, Work};
use crate::state::ClusterState;
use crate::step::World;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::wait::{Patience, last_seen};

/// How long etcd may need to settle after a step.
pub(super) const SETTLE: Duration = Duration::from_secs(10);
/// How long nodes may need to become Ready.
pub(super) const READY: Duration = Duration::from_mins(2);
/// How long it may take until the parts of a join are published.
const SPANS: Duration = Duration::from_secs(1);
/// Time between two samples.
const EVERY: Duration = Duration::from_millis(200);
/// Time limit of one member's answer.
const ANSWER: Duration = Duration::from_secs(3);

/// The time after a step, in which its expectations are gathered.
pub(crate) struct Ask<'a> {
    pub(super) world: &'a World,
    pub(super) task: usize,
    pub(super) began: Stamp,
    ended: Stamp,
    /// After a failed step nothing new will appear, so each wait is short.
    failed: bool,
    stop: &'a Stop,
    /// Did the stop end a wait early?
    interrupted: Cell<bool>,
    /// When the last wait ended.
    to: Cell<Stamp>,
    evidence: RefCell<Vec<Evidence>>,
}

impl<'a> Ask<'a> {
    /// Starts when the step has ended. `before`: evidence from before the step.
    pub(crate) fn new(
        world: &'a World,
        task: usize,
        (began, ended): (Stamp, Stamp),
        failed: bool,
        stop: &'a Stop,
        before: Vec<Evidence>,
    ) -> Self {
        Self {
            world,
            task,
            began,
            ended,
            failed,
            stop,
            interrupted: Cell::new(false),
            to: Cell::new(ended),
            evidence: RefCell::new(before),
        }
    }

    /// Publishes evidence, which the verdicts are based on.
    pub(super) fn publish(&self, evidence: Evidence) {
        self.world.events.publish(Event::Evidence {
            index: self.task,
            evidence: evidence.clone(),
        });
        self.evidence.borrow_mut().push(evidence);
    }

    /// Samples until `enough` returns true or the time is up; returns the last sample. Everything until then counts as part of the task.
    pub(super) async fn until<T>(
        &self,
        limit: Duration,
        sample: impl AsyncFnMut() -> T,
        enough: impl Fn(&T) -> bool,
    ) -> T {
        let limit = if self.failed {
            limit.min(ANSWER)
        } else {
            limit
        };
        let last = last_seen(
            &Patience {
                limit,
                every: EVERY,
                stop: self.stop.soft.clone(),
            },
            sample,
            &enough,
        )
        .await;
        if self.stop.soft.is_cancelled() && !enough(&last) {
            self.interrupted.set(true);
        }
        self.to.set(Stamp::now());
        last
    }

    /// Waits until `holds` returns true or the time is up.
    pub(super) async fn until_seen(&self, limit: Duration, holds: impl Fn(&Seen<'_>) -> bool) {
        self.until(limit, async || self.seen(&holds), |holds| *holds)
            .await;
    }

    /// Reads what was seen so far. `read` must be fast, because it blocks all events.
    pub(crate) fn seen<T>(&self, read: impl FnOnce(&Seen<'_>) -> T) -> T {
        self.world
            .events
            .state(|state| self.by(&state.cluster, Stamp::now(), read))
    }

    /// Ends the time after the step: the verdicts are based on what was seen until then.
    /// `None` if the stop ended a wait early: the cluster might still have reached the expected state.
    pub(crate) async fn end<T>(self, read: impl FnOnce(&Seen<'_>) -> T) -> Option<T> {
        // the parts of a join are published slightly after the node is Ready
        self.until_seen(SPANS, |seen| explained(seen.state, seen.window))
            .await;
        if self.interrupted.get() {
            return None;
        }
        if self.seen(|seen| failed(seen).next().is_some()) {
            self.publish(Evidence::Members {
                members: self.members().await,
            });
        }
        let window = Evidence::Window {
            only: None,
            to: self.to.get(),
        };
        let window = Event::Evidence {
            index: self.task,
            evidence: window,
        };
        // a copy, because some verdicts take seconds
        let state = self
            .world
            .events
            .publish_and_read(window, |state| state.cluster.clone());
        Some(self.by(&state, self.to.get(), read))
    }

    fn by<T>(&self, state: &ClusterState, to: Stamp, read: impl FnOnce(&Seen<'_>) -> T) -> T {
        read(&Seen {
            state,
            topology: &self.world.topology,
            versions: (self.world.kubernetes(), self.world.images.etcd.as_deref()),
            window: Window {
                from: self.began,
                to,
            },
            ended: self.ended,
            evidence: &self.evidence.borrow(),
        })
    }

    /// The Node objects from an API server.
    pub(super) async fn ready_nodes(&self) -> Result<Readiness, String> {
        let cluster = self.world.cluster().map_err(|e| e.to_string())?;
        cluster
            .ready_nodes()
            .await
            .map(|(ready, waiting)| Readiness { ready, waiting })
    }

    /// Publishes how long something took since the end of the step.
    pub(super) fn worked(&self, work: Work) {
        self.world
            .events
            .worked(work, &self.world.topology.name, self.ended);
    }

    /// The list from the first voter that answers; learners and stopped members do not.
    pub(super) async fn members(&self) -> Result<Vec<Member>, String> {
        self.first_answer(async |node| member_list(node, ANSWER).await)
            .await
    }

    /// The first answer of a node with an etcd member.
    pub(super) async fn first_answer<T>(
        &self,
        ask: impl AsyncFn(&Node) -> Result<T, String>,
    ) -> Result<T, String> {
        let cluster = self.world.cluster().map_err(|e| e.to_string())?;
        let mut why = Vec::new();
        for node in cluster.with_member() {
            match ask(node).await {
                Ok(answer) => return Ok(answer),
                Err(e) => why.push(e),
            }
        }
        Err(why.join("; "))
    }
}
