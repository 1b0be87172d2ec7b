//! Removes objects by label; retries, and verifies that they are gone.
//!
//! A running engine call is never dropped: the engine would finish it anyway. Removal goes by the run's label, and ends when
//! two searches in a row find nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use thiserror::Error;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::unfreeze::unfreeze_during;
use crate::kubeconfig::KubeconfigFile;
use joinder_containers::engine::label::Labels;
use joinder_containers::engine::{Container, ContainerEngine, EngineError, Network, Volume};
use joinder_system::clock::human_duration;
use joinder_system::wait::{extend_by_patience, timeout};

const ROUND_INTERVAL: Duration = Duration::from_millis(300);
/// Everything must stay gone for this long while the engine has calls without an answer: these may still create objects.
const OPEN_CALLS_SETTLE_TIME: Duration = Duration::from_secs(10);
/// Short enough that a call that hangs is tried again within the removal's own timeout.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// After a hard stop: time to list what is left.
const FINAL_LIST_TIMEOUT: Duration = Duration::from_secs(2);
const NODE_REMOVAL_ATTEMPTS: u32 = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemovalReport {
    /// What was removed, by kind and name.
    pub removed: Vec<String>,
    /// What could not be removed, with the reason.
    pub left: Vec<String>,
}

/// Why objects are left, by their kinds and names.
type Leftovers = BTreeMap<String, String>;

/// Removes all containers, volumes and networks that have all of these labels, and then the kubeconfig files that their labels name.
///
/// It retries until nothing is left or `limit` has passed. When `hard_stop` fires, it stops removing and only lists what is left.
pub async fn remove_by_labels(
    engine: &dyn ContainerEngine,
    labels: &[String],
    limit: Duration,
    hard_stop: &CancellationToken,
) -> RemovalReport {
    let mut removal = Removal {
        engine,
        labels,
        removed: BTreeSet::new(),
        kubeconfigs: BTreeSet::new(),
    };

    let mut leftovers = removal.remove_until_gone(limit, hard_stop).await;
    // While objects are left, the kubeconfig stays too: their labels name it, so a later removal will find it.
    if leftovers.is_empty() {
        leftovers = removal.remove_kubeconfigs();
    }

    RemovalReport {
        removed: removal.removed.into_iter().collect(),
        left: leftovers
            .into_iter()
            .map(|(object, reason)| format!("{object}: {reason}"))
            .collect(),
    }
}

/// Removes the container of one running node, in several attempts.
///
/// # Errors
/// The error of the last attempt.
pub async fn remove_node(engine: &dyn ContainerEngine, name: &str) -> Result<(), EngineError> {
    for _ in 1..NODE_REMOVAL_ATTEMPTS {
        let removed = match engine.inspect_container(name).await {
            Ok(container) => unfreeze_during(&container.id, engine.remove_container(name)).await,
            Err(_) => engine.remove_container(name).await,
        };
        if removed.is_ok() {
            return Ok(());
        }
    }
    // the last attempt, whose error is returned
    engine.remove_container(name).await
}

struct Removal<'a> {
    engine: &'a dyn ContainerEngine,
    labels: &'a [String],
    removed: BTreeSet<String>,
    /// The files that the objects' labels have named.
    kubeconfigs: BTreeSet<KubeconfigFile>,
}

/// The result of one call: to remove an object, or to list objects.
struct RemovalOutcome {
    subject: String,
    result: Result<(), CallError>,
}

#[derive(Debug, Error)]
enum CallError {
    #[error("{}", .0.message)]
    Failed(#[from] EngineError),
    #[error("no answer from the engine in {}", human_duration(CALL_TIMEOUT))]
    TimedOut,
}

/// The latest rounds in a row in which the engine has listed no object.
#[derive(Default)]
struct RoundsWithoutObjects {
    /// `None` if the last round has found something to remove.
    began: Option<Instant>,
}

impl RoundsWithoutObjects {
    /// Records a round that has just ended. A round only has no outcomes if the engine has listed nothing.
    fn record_round(&mut self, outcomes: &[RemovalOutcome], now: Instant) {
        if outcomes.is_empty() {
            self.began.get_or_insert(now);
        } else {
            self.began = None;
        }
    }

    fn have_lasted(&self, duration: Duration, now: Instant) -> bool {
        self.began.is_some_and(|began| now - began >= duration)
    }
}

impl Removal<'_> {
    /// Removes the matching containers, volumes and networks in rounds, until they are all gone, `limit` has passed, or `hard_stop` fires.
    /// Returns what is left.
    ///
    /// They only count as gone once the engine has listed nothing for a while, because a creation that was in progress may still add one.
    async fn remove_until_gone(
        &mut self,
        limit: Duration,
        hard_stop: &CancellationToken,
    ) -> Leftovers {
        // `--patience` lengthens time limits on slow machines
        let deadline = Instant::now() + extend_by_patience(limit);
        let mut empty_rounds = RoundsWithoutObjects::default();

        loop {
            let Some(outcomes) = self.run_round_unless_stopped(hard_stop).await else {
                return self.list_leftovers().await;
            };
            let now = Instant::now();
            empty_rounds.record_round(&outcomes, now);
            let leftovers = self.record_removed_and_return_rest(outcomes);

            let is_all_gone = empty_rounds.have_lasted(self.required_time_without_objects(), now);
            if is_all_gone || now >= deadline {
                return leftovers;
            }

            // a stop ends the pause, and the next round notices it
            tokio::select! {
                () = hard_stop.cancelled() => {}
                () = sleep(ROUND_INTERVAL) => {}
            }
        }
    }

    /// Tries once to remove each matching container, volume and network, and returns the outcome for each. Returns `None` if `hard_stop`
    /// (the user's second Ctrl-C) fires before that has ended.
    async fn run_round_unless_stopped(
        &mut self,
        hard_stop: &CancellationToken,
    ) -> Option<Vec<RemovalOutcome>> {
        tokio::select! {
            biased;
            () = hard_stop.cancelled() => None,
            outcomes = self.run_round() => Some(outcomes),
        }
    }

    /// Returns how long the engine must list no objects before the removal counts as complete.
    ///
    /// The time is longer while the engine has not answered a request to create something, because that request may
    /// still succeed.
    fn required_time_without_objects(&self) -> Duration {
        if self.engine.has_unanswered_creations() {
            OPEN_CALLS_SETTLE_TIME
        } else {
            ROUND_INTERVAL
        }
    }

    /// Tries once to remove each object. The result is empty if the engine lists no object.
    async fn run_round(&mut self) -> Vec<RemovalOutcome> {
        // containers come first, because volumes and networks cannot be removed while they are in use
        let mut outcomes = self.remove_containers().await;
        outcomes.extend(self.remove_volumes().await);
        outcomes.extend(self.remove_networks().await);
        outcomes
    }

    /// Tries once to remove each matching container, in parallel.
    async fn remove_containers(&mut self) -> Vec<RemovalOutcome> {
        let containers = match call_engine(self.engine.list_containers(self.labels)).await {
            Ok(containers) => containers,
            Err(error) => return vec![RemovalOutcome::failed_list("containers", error)],
        };

        let mut removals = Vec::new();
        for container in &containers {
            self.queue_kubeconfig_for_removal(&container.labels);
            removals.push(RemovalOutcome::await_call(
                describe_container(container),
                unfreeze_during(&container.id, self.engine.remove_container(&container.name)),
            ));
        }
        join_all(removals).await
    }

    /// Tries once to remove each matching volume, in parallel.
    async fn remove_volumes(&self) -> Vec<RemovalOutcome> {
        let volumes = match call_engine(self.engine.list_volumes(self.labels)).await {
            Ok(volumes) => volumes,
            Err(error) => return vec![RemovalOutcome::failed_list("volumes", error)],
        };

        let mut removals = Vec::new();
        for volume in &volumes {
            removals.push(RemovalOutcome::await_call(
                describe_volume(volume),
                self.engine.remove_volume(&volume.name),
            ));
        }
        join_all(removals).await
    }

    /// Tries once to remove each matching network, in parallel.
    async fn remove_networks(&mut self) -> Vec<RemovalOutcome> {
        let networks = match call_engine(self.engine.list_networks(self.labels)).await {
            Ok(networks) => networks,
            Err(error) => return vec![RemovalOutcome::failed_list("networks", error)],
        };

        let mut removals = Vec::new();
        for network in &networks {
            self.queue_kubeconfig_for_removal(&network.labels);
            removals.push(RemovalOutcome::await_call(
                describe_network(network),
                self.engine.remove_network(&network.id),
            ));
        }
        join_all(removals).await
    }

    fn queue_kubeconfig_for_removal(&mut self, labels: &Labels) {
        if let Some(file) = KubeconfigFile::from_labels(labels) {
            self.kubeconfigs.insert(file);
        }
    }

    /// Adds the objects that were removed to `self.removed`, and returns the others with their errors.
    fn record_removed_and_return_rest(&mut self, outcomes: Vec<RemovalOutcome>) -> Leftovers {
        let mut leftovers = Leftovers::new();
        for RemovalOutcome { subject, result } in outcomes {
            if let Err(error) = result {
                leftovers.insert(subject, error.to_string());
            } else {
                self.removed.insert(subject);
            }
        }
        leftovers
    }

    /// Removes the kubeconfig files that were written for the removed clusters. Returns those that could not be
    /// removed.
    fn remove_kubeconfigs(&mut self) -> Leftovers {
        let mut leftovers = Leftovers::new();
        for file in &self.kubeconfigs {
            match file.remove() {
                Ok(was_removed) => {
                    // a file that is missing, or that someone else has replaced, is left alone
                    if was_removed {
                        self.removed.insert(file.describe());
                    }
                }
                Err(error) => {
                    leftovers.insert(file.describe(), error.to_string());
                }
            }
        }
        leftovers
    }

    /// Lists the objects that still exist after the user has stopped their removal. If the engine does not list them in
    /// time, the result is a single entry that stands for all of them.
    async fn list_leftovers(&self) -> Leftovers {
        let Ok(list_result) = timeout(FINAL_LIST_TIMEOUT, self.list_objects()).await else {
            let reason = "removal was stopped, and the engine does not list the objects";
            return self.all_objects_left(reason.to_owned());
        };

        match list_result {
            Ok(objects) => objects
                .into_iter()
                .map(|object| (object, "removal was stopped".to_owned()))
                .collect(),
            Err(error) => self.all_objects_left(format!("removal was stopped, and {error}")),
        }
    }

    /// A single entry that stands for all matching objects, for when their names are not known.
    fn all_objects_left(&self, reason: String) -> Leftovers {
        let subject = format!("all objects with the label {}", self.labels.join(" "));
        Leftovers::from([(subject, reason)])
    }

    /// The kind and name of each matching container, volume and network.
    async fn list_objects(&self) -> Result<Vec<String>, EngineError> {
        let (containers, volumes, networks) = tokio::try_join!(
            self.engine.list_containers(self.labels),
            self.engine.list_volumes(self.labels),
            self.engine.list_networks(self.labels)
        )?;

        let mut objects: Vec<String> = containers.iter().map(describe_container).collect();
        objects.extend(volumes.iter().map(describe_volume));
        objects.extend(networks.iter().map(describe_network));
        Ok(objects)
    }
}

impl RemovalOutcome {
    async fn await_call(
        subject: String,
        call: impl Future<Output = Result<(), EngineError>>,
    ) -> Self {
        Self {
            subject,
            result: call_engine(call).await,
        }
    }

    fn failed_list(kind: &str, error: CallError) -> Self {
        Self {
            subject: format!("list of {kind}"),
            result: Err(error),
        }
    }
}

/// Awaits a call to the engine for at most [`CALL_TIMEOUT`].
async fn call_engine<T>(
    call: impl Future<Output = Result<T, EngineError>>,
) -> Result<T, CallError> {
    match timeout(CALL_TIMEOUT, call).await {
        Ok(result) => Ok(result?),
        Err(_) => Err(CallError::TimedOut),
    }
}

fn describe_container(container: &Container) -> String {
    format!("container {}", container.name)
}

fn describe_volume(volume: &Volume) -> String {
    format!("volume {}", volume.name)
}

fn describe_network(network: &Network) -> String {
    format!("network {}", network.name)
}
