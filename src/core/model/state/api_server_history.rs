//! When each API server has answered joinder's lists, and whether it was right.

use std::time::Duration;

use super::ClusterState;
use crate::event::ApiList;
use joinder_system::time_range::TimeRange;

/// Lists follow each other within a second, but one can wait 3 s for the cache. After a longer pause, nothing is known about the time in between.
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// Of later periods, only the last is kept.
const MAX_PERIODS: usize = 2_000;

/// A time in which all lists of one API server have ended in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListPeriod {
    pub range: TimeRange,
    pub outcome: ListOutcome,
    /// The first error or wrong answer; empty for fresh lists.
    pub detail: String,
    pub list_count: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListOutcome {
    Fresh,
    Stale,
    Failed,
}

impl ClusterState {
    pub(super) fn record_list(&mut self, seq: u64, list: &ApiList) {
        let reads = &mut self.client_history.reads;
        reads.record_list(seq, list);
        let (outcome, detail) = match (&list.result, reads.stale_read_in(seq)) {
            (Err(error), _) => (ListOutcome::Failed, error.clone()),
            (Ok(_), Some(read)) => (ListOutcome::Stale, read.description.clone()),
            (Ok(_), None) => (ListOutcome::Fresh, String::new()),
        };

        let max_pause = self.extend_for_slow_machine(MAX_PAUSE);
        let periods = self.list_periods.entry(list.node.clone()).or_default();
        let mut range = TimeRange::new(list.began, list.ended);
        if let Some(last) = periods.last_mut()
            && list.began.since(last.range.end) <= max_pause
        {
            if last.outcome == outcome {
                last.range.end = list.ended;
                last.list_count += 1;
                return;
            }
            range.start = last.range.end;
        }

        periods.truncate(MAX_PERIODS);
        periods.push(ListPeriod {
            range,
            outcome,
            detail,
            list_count: 1,
        });
    }

    /// Whether the node's API server has just returned a list, be it right or wrong.
    pub(super) fn is_api_server_listing(&self, node: &str) -> bool {
        let last = self.list_periods.get(node).and_then(|all| all.last());
        last.is_some_and(|period| {
            period.outcome != ListOutcome::Failed
                && self.now.since(period.range.end) <= self.extend_for_slow_machine(MAX_PAUSE)
        })
    }
}
