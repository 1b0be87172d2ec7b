//! Removes objects by label; retries, and verifies that they are gone.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::kubeconfig::KeptFile;
use super::unfreeze::{ROOT, unfreeze};
use crate::engine::{Container, Network, Runtime, RuntimeError, Volume};
use crate::sys::clock::human;
use crate::sys::wait::{extended, timeout};

/// Pause between two rounds.
const PAUSE: Duration = Duration::from_millis(300);
/// Everything must stay gone for this long while the engine has calls without an answer: these may still create objects.
const SETTLE: Duration = Duration::from_secs(10);
/// Timeout of one call, so that a call that hangs is tried again within the removal's own timeout.
const TRY: Duration = Duration::from_secs(30);
/// How often to try to remove a node.
const TRIES: u32 = 3;
/// After a hard stop: time to list what is left.
const LAST_LOOK: Duration = Duration::from_secs(2);

/// The result of a removal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gone {
    /// What was removed, by kind and name.
    pub removed: Vec<String>,
    /// What could not be removed, with the reason.
    pub left: Vec<String>,
}

/// Removes containers (with their volumes), volumes and networks that have all these labels. Tries until two rounds in a row find
/// nothing, or until `limit` passes. When `hard` fires, it only lists what is left.
pub async fn remove(
    runtime: &dyn Runtime,
    labels: &[String],
    limit: Duration,
    hard: &CancellationToken,
) -> Gone {
    let end = Instant::now() + extended(limit);
    let mut removed = Vec::new();
    let mut kept = BTreeSet::new();
    let mut clean_since = None;
    let mut left = loop {
        let mut left = BTreeMap::new();
        let found = tokio::select! {
            biased;
            () = hard.cancelled() => break last_look(runtime, labels).await,
            found = sweep(runtime, labels, &mut removed, &mut left, &mut kept) => found,
        };
        let now = Instant::now();
        let clean = found == 0 && left.is_empty();
        clean_since = if clean {
            clean_since.or(Some(now))
        } else {
            None
        };
        let settle = if runtime.has_open_calls() {
            SETTLE
        } else {
            PAUSE
        };
        if clean_since.is_some_and(|since| now - since >= settle) || now >= end {
            break left;
        }
        tokio::select! {
            () = hard.cancelled() => {}
            () = sleep(PAUSE) => {}
        }
    };
    // the labels of remaining objects name the file, so a later removal will find it
    if left.is_empty() {
        for file in kept {
            match file.remove() {
                Ok(true) => removed.push(file.name()),
                Ok(false) => {}
                Err(e) => drop(left.insert(file.name(), e.to_string())),
            }
        }
    }
    removed.sort();
    removed.dedup();
    Gone {
        removed,
        left: left
            .into_iter()
            .map(|(what, why)| format!("{what}: {why}"))
            .collect(),
    }
}

/// One round; returns how many objects were found.
async fn sweep(
    runtime: &dyn Runtime,
    labels: &[String],
    removed: &mut Vec<String>,
    left: &mut BTreeMap<String, String>,
    kept: &mut BTreeSet<KeptFile>,
) -> usize {
    let mut outcomes = Vec::new();
    // containers first: what they use cannot be removed before them
    let list = listed("containers", runtime.containers(labels), &mut outcomes).await;
    kept.extend(list.iter().filter_map(|c| KeptFile::of(&c.labels)));
    for c in &list {
        unfreeze(Path::new(ROOT), &c.id);
    }
    outcomes.extend(
        join_all(
            list.iter()
                .map(async |c| (container(c), tried(runtime.remove(&c.name)).await)),
        )
        .await,
    );
    let list = listed("volumes", runtime.volumes(labels), &mut outcomes).await;
    outcomes.extend(
        join_all(
            list.iter()
                .map(async |v| (volume(v), tried(runtime.remove_volume(&v.name)).await)),
        )
        .await,
    );
    let list = listed("networks", runtime.networks(labels), &mut outcomes).await;
    kept.extend(list.iter().filter_map(|n| KeptFile::of(&n.labels)));
    outcomes.extend(
        join_all(
            list.iter()
                .map(async |n| (network(n), tried(runtime.remove_network(&n.name)).await)),
        )
        .await,
    );
    let found = outcomes.len();
    for (what, outcome) in outcomes {
        match outcome {
            Ok(()) => removed.push(what),
            Err(why) => drop(left.insert(what, why)),
        }
    }
    found
}

type Outcomes = Vec<(String, Result<(), String>)>;

/// The objects that the engine lists. If it does not, that is an outcome.
async fn listed<T>(
    what: &str,
    list: impl Future<Output = Result<Vec<T>, RuntimeError>>,
    outcomes: &mut Outcomes,
) -> Vec<T> {
    tried(list).await.unwrap_or_else(|why| {
        outcomes.push((format!("list of {what}"), Err(why)));
        Vec::new()
    })
}

/// Removes one running node. A frozen process in it does not end, and after ten seconds the engine gives up.
///
/// # Errors
/// The engine's last one.
pub async fn remove_node(runtime: &dyn Runtime, name: &str) -> Result<(), RuntimeError> {
    for _ in 1..TRIES {
        if let Ok(container) = runtime.container(name).await {
            unfreeze(Path::new(ROOT), &container.id);
        }
        if runtime.remove(name).await.is_ok() {
            return Ok(());
        }
    }
    runtime.remove(name).await
}

async fn tried<T>(call: impl Future<Output = Result<T, RuntimeError>>) -> Result<T, String> {
    match timeout(TRY, call).await {
        Ok(answer) => answer.map_err(|e| e.said),
        Err(_) => Err(format!("no answer from the engine in {}", human(TRY))),
    }
}

/// Lists what exists, when there is no time to remove it.
async fn last_look(runtime: &dyn Runtime, labels: &[String]) -> BTreeMap<String, String> {
    let look = async {
        let (containers, volumes, networks) = tokio::try_join!(
            runtime.containers(labels),
            runtime.volumes(labels),
            runtime.networks(labels)
        )?;
        let names = containers
            .iter()
            .map(container)
            .chain(volumes.iter().map(volume))
            .chain(networks.iter().map(network));
        Ok::<_, RuntimeError>(
            names
                .map(|what| (what, "removal was stopped".to_owned()))
                .collect(),
        )
    };
    let unseen = |why: String| {
        BTreeMap::from([(
            format!("all objects with the label {}", labels.join(" ")),
            why,
        )])
    };
    match timeout(LAST_LOOK, look).await {
        Ok(Ok(left)) => left,
        Ok(Err(e)) => unseen(format!("removal was stopped, and {e}")),
        Err(_) => unseen("removal was stopped, and the engine does not list the objects".into()),
    }
}

fn container(c: &Container) -> String {
    format!("container {}", c.name)
}

fn volume(v: &Volume) -> String {
    format!("volume {}", v.name)
}

fn network(n: &Network) -> String {
    format!("network {}", n.name)
}
