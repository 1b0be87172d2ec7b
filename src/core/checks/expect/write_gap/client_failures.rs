//! Describes what became of the clients' writes, to explain a gap.

use std::collections::BTreeMap;

use joinder_model::state::ClientHistory;
use joinder_system::time_range::TimeRange;

/// The failures of at most this many clients are described.
const MAX_LISTED_CLIENTS: usize = 6;

/// The calls of one client that were not acknowledged.
#[derive(Default)]
struct ClientFailures<'a> {
    failed: usize,
    unknown_result: usize,
    count_by_cause: BTreeMap<&'a str, usize>,
}

/// Summarizes the calls of joinder's test clients that ended in this time range: `412 writes
/// acknowledged, writer cp-1: 3 failed (connection refused)`.
pub(super) fn describe_clients(history: &ClientHistory, range: TimeRange) -> String {
    let acknowledged = history
        .etcd_writes
        .iter()
        .filter(|write| write.is_answered && range.contains(write.ended))
        .count();
    let failures_by_client = count_failures(history, range);

    let mut parts = vec![format!("{acknowledged} writes acknowledged")];
    for (client, failures) in failures_by_client.iter().take(MAX_LISTED_CLIENTS) {
        parts.push(format!(
            "{client}: {} ({})",
            failures.describe_counts(),
            failures.describe_cause()
        ));
    }

    let unlisted = failures_by_client.len().saturating_sub(MAX_LISTED_CLIENTS);
    if unlisted > 0 {
        parts.push(format!("and {unlisted} others"));
    }
    parts.join(", ")
}

/// Counts, for each test client, its unacknowledged calls that ended in this time range, by their
/// result and by their cause.
fn count_failures(history: &ClientHistory, range: TimeRange) -> BTreeMap<&str, ClientFailures<'_>> {
    let mut failures_by_client: BTreeMap<&str, ClientFailures<'_>> = BTreeMap::new();

    for call in &history.failed_calls {
        if !range.contains(call.ended) {
            continue;
        }

        let failures = failures_by_client.entry(&call.client).or_default();
        if call.is_result_unknown {
            failures.unknown_result += 1;
        } else {
            failures.failed += 1;
        }
        let cause = call.root_cause();
        *failures.count_by_cause.entry(cause).or_default() += 1;
    }
    failures_by_client
}

impl ClientFailures<'_> {
    fn describe_counts(&self) -> String {
        match (self.failed, self.unknown_result) {
            (failed, 0) => format!("{failed} failed"),
            (0, unknown) => format!("{unknown} of unknown end"),
            (failed, unknown) => format!("{failed} failed, {unknown} of unknown end"),
        }
    }

    /// Returns the most frequent cause of the failures, after "mostly:" if there are several.
    fn describe_cause(&self) -> String {
        let counts = &self.count_by_cause;
        let most_frequent = counts.keys().copied().max_by_key(|cause| counts[cause]);
        let cause = most_frequent.unwrap_or_default();

        if counts.len() > 1 {
            format!("mostly: {cause}")
        } else {
            cause.to_owned()
        }
    }
}
