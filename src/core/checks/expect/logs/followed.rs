//! Searches the logs of a cluster that commands create. Its watcher follows them, and reports the texts that it finds.

use std::time::Duration;

use super::NodeResult;
use super::search::{SearchError, SearchResult};
use crate::expect::{Component, JudgeContext};
use joinder_model::state::Measure;

/// The watcher reports a line within this time.
pub(super) const DELAY_OF_LINES: Duration = Duration::from_secs(2);

pub(super) fn search(
    context: &JudgeContext<'_>,
    component: Component,
    text: &str,
) -> Vec<NodeResult> {
    let results = context.state.nodes.keys().map(|node| NodeResult {
        node: node.clone(),
        result: search_node(context, node, component.as_str(), text),
    });
    results.collect()
}

fn search_node(
    context: &JudgeContext<'_>,
    node: &str,
    component: &str,
    text: &str,
) -> Result<SearchResult, SearchError> {
    let state = context.state;
    let log = state
        .watched
        .as_ref()
        .and_then(|it| it.find_log(node, component));
    let last_match = log.and_then(|log| log.last_matches.get(text));
    if last_match.is_some_and(|time| *time >= context.window.start) {
        return Ok(SearchResult::Found);
    }
    if !(state.measurements).has_sample_in(node, component, Measure::Cpu, state.whole_case()) {
        return Ok(SearchResult::NeverRan);
    }

    let lost_connection = state
        .lost_reason(node)
        .filter(|_| !state.is_kept_down(node));
    let obstacle = match log {
        Some(log) => log.failure.as_deref().or(lost_connection),
        None => Some("it has no such log"),
    };
    match obstacle {
        Some(reason) => Err(SearchError::Unreadable {
            last_line: reason.to_owned(),
        }),
        None => Ok(SearchResult::NotFound),
    }
}
