//! Why kubeadm has failed in a case, as the rows that all formats begin with.

use crate::cause::Row;
use crate::state::{Case, KubeadmFailure, TaskRecord};

/// The rows about each failure in the case. Failures with the same rows, such as repeated attempts, stand once.
pub(super) fn rows_by_failure(case: &Case) -> Vec<Vec<Row>> {
    distinct_rows(case, case.kubeadm_failures.iter())
}

/// The same as text, for the failures during one task. Empty, or followed by a blank line.
pub(super) fn describe_failures_in(case: &Case, task: &TaskRecord) -> String {
    let in_task = case
        .kubeadm_failures
        .iter()
        .filter(|KubeadmFailure { time, .. }| {
            task.run_time
                .is_some_and(|run_time| run_time.ending_by(*time).contains(*time))
        });

    distinct_rows(case, in_task)
        .iter()
        .map(|rows| Row::to_text(rows) + "\n")
        .collect()
}

fn distinct_rows<'a>(
    case: &Case,
    failures: impl Iterator<Item = &'a KubeadmFailure>,
) -> Vec<Vec<Row>> {
    let mut distinct = Vec::new();

    for failure in failures {
        let mut rows = failure.diagnosis.rows();
        for line in rows.iter_mut().flat_map(|row| &mut row.lines) {
            *line = case.strip_cluster_name(line);
        }

        if !distinct.contains(&rows) {
            distinct.push(rows);
        }
    }

    distinct
}
