//! The table of the calls at whose first error kubeadm gives up without doing harm. They form one finding.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::finding::{SearchFinding, Suspect};
use super::progress::Progress;
use super::symptom::{Severity, join_lines};
use joinder_model::text::markdown::escape_markdown;
use joinder_report::UnretriedCall;

impl Suspect<'_> {
    pub(super) fn shares_table_with(&self, other: &Self) -> bool {
        self.only_lacks_retry()
            && other.only_lacks_retry()
            && self.trial.subject == other.trial.subject
    }

    fn only_lacks_retry(&self) -> bool {
        self.symptom.lacks_retry
            && self.symptom.severity == Severity::CleanFailure
            && self.trial.has_single_fault()
    }
}

impl<'a> SearchFinding<'a> {
    /// The suspects of each call. Empty unless the finding is about several calls that are not retried.
    pub(super) fn suspects_by_unretried_call(&self) -> Vec<Vec<Suspect<'a>>> {
        let mut rows: Vec<Vec<Suspect<'a>>> = Vec::new();
        for suspect in &self.suspects {
            match rows
                .iter_mut()
                .find(|row| row[0].trial.has_same_point(suspect.trial))
            {
                Some(row) => row.push(*suspect),
                None => rows.push(vec![*suspect]),
            }
        }

        let unretried_rows = rows
            .iter()
            .filter(|row| row.iter().any(Suspect::only_lacks_retry));
        if unretried_rows.count() < 2 {
            rows.clear();
        }
        rows
    }
}

impl Progress<'_> {
    pub(super) fn list_unretried_calls(&self, finding: &SearchFinding<'_>) -> Vec<UnretriedCall> {
        let mut rows = finding.suspects_by_unretried_call();
        rows.sort_by_key(|row| self.position_in_good_run(row[0].trial));
        rows.iter()
            .map(|row| self.describe_unretried_call(row, finding))
            .collect()
    }

    fn describe_unretried_call(
        &self,
        row: &[Suspect<'_>],
        finding: &SearchFinding<'_>,
    ) -> UnretriedCall {
        let faults: BTreeSet<&str> = row
            .iter()
            .map(|suspect| suspect.trial.fault.kind.label())
            .collect();
        let known_bug = finding
            .suspects
            .iter()
            .filter(|other| row.iter().any(|suspect| suspect.has_same_cause(other)))
            .find_map(|other| self.known_bug(other));
        UnretriedCall {
            call: row[0].trial.describe_point(),
            faults: Vec::from_iter(faults).join(", "),
            error: join_lines(row[0].symptom.error.as_deref().unwrap_or_default()),
            known_as: known_bug.map(|bug| bug.workflow.clone()),
        }
    }
}

pub(super) fn format_for_terminal(calls: &[UnretriedCall]) -> String {
    let call_width = calls
        .iter()
        .map(|row| row.call.len())
        .max()
        .unwrap_or_default();
    let faults_width = calls
        .iter()
        .map(|row| row.faults.len())
        .max()
        .unwrap_or_default();

    let mut text = String::new();
    for UnretriedCall {
        call,
        faults,
        known_as,
        ..
    } in calls
    {
        let novelty = known_as.as_deref().unwrap_or("not known");
        let _ = writeln!(
            text,
            "    {call:call_width$}  {faults:faults_width$}  {novelty}"
        );
    }
    text
}

pub(super) fn format_as_markdown(calls: &[UnretriedCall]) -> String {
    if calls.is_empty() {
        return String::new();
    }
    let mut text = "| call | fault | error |\n|---|---|---|\n".to_owned();
    for row in calls {
        let cells = [&row.call, &row.faults, &row.error].map(|cell| escape_markdown(cell));
        let _ = writeln!(text, "| {} |", cells.join(" | "));
    }
    text + "\n"
}
