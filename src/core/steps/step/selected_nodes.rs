//! Selects the nodes of a step, and runs the same work on each.

use std::sync::Arc;

use futures_util::future::join_all;

use super::{Result, StepError};
use joinder_cluster::node::Node;
use joinder_cluster::{Cluster, SelectError, select_nodes};
use joinder_model::workflow::Selector;
use joinder_system::stop::Stop;

/// The nodes that `selector` selects. Fails if it selects no node.
pub(super) async fn select_at_least_one_node(
    cluster: &Cluster,
    selector: &Selector,
) -> Result<Vec<Arc<Node>>, SelectError> {
    let allow_empty = false;
    select_nodes(cluster, selector, allow_empty).await
}

pub(super) fn contains_node(nodes: &[Arc<Node>], name: &str) -> bool {
    nodes.iter().any(|node| node.name == name)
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
    let work = async |node: &Node| work(node).await.map_err(|error| error.on_node(&node.name));
    let NodeResults {
        mut failures,
        untried,
    } = match concurrency {
        Concurrency::Parallel => run_in_parallel(nodes, work).await,
        Concurrency::Sequential => run_until_failure(nodes, stop, work).await?,
    };

    if failures.is_empty() {
        return Ok(());
    }
    if nodes.len() == 1 {
        return Err(failures.remove(0));
    }
    Err(StepError::Nodes {
        step,
        failures,
        node_count: nodes.len(),
        untried,
    })
}

#[derive(Default)]
struct NodeResults {
    failures: Vec<StepError>,
    /// The names of the nodes that were skipped after a failure.
    untried: Vec<String>,
}

async fn run_in_parallel(
    nodes: &[Arc<Node>],
    work: impl AsyncFn(&Node) -> Result<()>,
) -> NodeResults {
    let results = join_all(nodes.iter().map(|node| work(node))).await;
    NodeResults {
        failures: results.into_iter().filter_map(Result::err).collect(),
        untried: Vec::new(),
    }
}

/// Runs `work` on one node after the other. The nodes after the first failure are only listed as untried.
async fn run_until_failure(
    nodes: &[Arc<Node>],
    stop: &Stop,
    work: impl AsyncFn(&Node) -> Result<()>,
) -> Result<NodeResults> {
    let mut results = NodeResults::default();
    for node in nodes {
        if stop.soft.is_cancelled() {
            return Err(StepError::Stopped);
        }
        if !results.failures.is_empty() {
            results.untried.push(node.name.clone());
            continue;
        }
        // The box keeps the nesting of futures below the compiler's depth limit.
        if let Err(error) = Box::pin(work(node)).await {
            results.failures.push(error);
        }
    }
    Ok(results)
}
