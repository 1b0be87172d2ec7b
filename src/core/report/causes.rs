//! Why kubeadm has failed in a case, in full.

use super::case_queries::was_running_at;
use joinder_diagnosis::{Diagnosis, Row, diagnose_case};
use joinder_model::state::{Case, TaskRecord};

/// The rows that explain each failure of kubeadm or an installer in the case. Failures with the same rows, such as repeated
/// attempts, are listed once.
pub(super) fn explain_failure_causes(case: &Case) -> Vec<Vec<Row>> {
    distinct_explanations(case, &diagnose_case(case, |_| true))
}

/// Explains why kubeadm has failed during a task, with a blank line after each failure. Empty if it has not failed.
pub(super) fn explain_kubeadm_failures(case: &Case, task: &TaskRecord) -> String {
    let diagnoses = diagnose_case(case, |time| was_running_at(task, time));

    let mut text = String::new();
    for rows in distinct_explanations(case, &diagnoses) {
        text += &Row::to_text(&rows);
        text.push('\n');
    }
    text
}

/// Turns each diagnosis into a list of rows, and leaves out an explanation that repeats an earlier one.
fn distinct_explanations(case: &Case, diagnoses: &[Diagnosis]) -> Vec<Vec<Row>> {
    let mut explanations = Vec::new();
    for diagnosis in diagnoses {
        let explanation = explain_failure(case, diagnosis);
        if !explanations.contains(&explanation) {
            explanations.push(explanation);
        }
    }
    explanations
}

fn explain_failure(case: &Case, diagnosis: &Diagnosis) -> Vec<Row> {
    let mut rows = diagnosis.rows();
    for line in rows.iter_mut().flat_map(|row| &mut row.lines) {
        *line = shorten_node_names(case, line);
    }
    rows
}

/// Removes the cluster's name from the names of nodes in a line of a diagnosis. Commands and quotations keep it.
pub(super) fn shorten_node_names(case: &Case, line: &str) -> String {
    let is_command = line.starts_with(' ');
    let prose_length = if is_command {
        0
    } else {
        let quotations = [line.find(['"', '`']), line.find(": ")];
        quotations.into_iter().flatten().min().unwrap_or(line.len())
    };
    let (prose, rest) = line.split_at(prose_length);
    case.strip_cluster_name(prose) + rest
}
