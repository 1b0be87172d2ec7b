//! Selects the nodes of a step, and runs the same work on each.

use std::sync::Arc;

use futures_util::future::join_all;

use super::{Result, StepError};
use crate::cluster::node::Node;
use crate::cluster::{Cluster, SelectError, select_nodes};
use crate::sys::stop::Stop;
use crate::workflow::Selector;

/// The nodes that `selector` selects. Fails if it selects no node.
pub(super) async fn select_at_least_one_node(
    cluster: &Cluster,
    selector: &Selector,
) -> Result<Vec<Arc<Node>>, SelectError> {
    let allow_empty = false;
    select_nodes(cluster, selector, allow_empty).await
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Concurrency {
    /// One node after the other, until the first failure.
    Sequential,
    Parallel,
}

impl Concurrency {
    pub(super) fn parallel_if(parallel: bool) -> Self {
        if parallel {
            Self::Parallel
        } else {
            Self::Sequential
        }
    }
}

/// Runs `work` on each node: on all at once, or on one after the other until the first failure. `step` is the step's name for the
/// error.
///
/// # Errors
/// [`StepError::Nodes`] with a failure for each node, and the nodes that were not tried. For a single node, its own error.
pub(super) async fn for_each_node(
    step: &'static str,
    nodes: &[Arc<Node>],
    concurrency: Concurrency,
    stop: &Stop,
    work: impl AsyncFn(&Node) -> Result<()>,
) -> Result<()> {
    let mut failures = Vec::new();
    let mut untried = Vec::new();
    match concurrency {
        Concurrency::Parallel => {
            let results = join_all(nodes.iter().map(|node| work(node))).await;
            failures.extend(results.into_iter().filter_map(Result::err));
        }
        Concurrency::Sequential => {
            for node in nodes {
                if stop.soft.is_cancelled() {
                    return Err(StepError::Stopped);
                }
                if !failures.is_empty() {
                    untried.push(node.name.clone());
                } else if let Err(error) = work(node).await {
                    failures.push(error);
                }
            }
        }
    }

    if failures.is_empty() {
        Ok(())
    } else if nodes.len() == 1 {
        Err(failures.remove(0))
    } else {
        Err(StepError::Nodes {
            step,
            failures,
            node_count: nodes.len(),
            untried,
        })
    }
}
