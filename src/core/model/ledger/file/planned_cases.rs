//! The cases that a run has planned, so that a merge notices one that the run never reached.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};

use super::round::{LEDGER_FORMAT, LedgerEntry};
use crate::ledger::statistics::RoundOutcome;

#[derive(Clone, Debug)]
pub struct PlannedCase {
    /// The same for each run of this case with the same options.
    pub id: String,
    pub name: String,
}

/// The cases of one round, in their order. The writers of all jobs share it.
#[derive(Debug)]
pub struct PlannedCases {
    cases: Vec<PlannedCase>,
    is_recorded: AtomicBool,
}

impl PlannedCases {
    pub fn new(cases: Vec<PlannedCase>) -> Self {
        Self {
            cases,
            is_recorded: AtomicBool::new(false),
        }
    }

    /// Adds its case to the line with this `number` in the run.
    pub(super) fn record_in(&self, round: &mut LedgerEntry, number: usize) {
        let own_case = self
            .cases
            .get(number.saturating_sub(1) % self.cases.len().max(1));
        round.case_id = own_case.map(|case| case.id.clone());
        round.planned_cases = self.take_list().unwrap_or_default();
    }

    /// The line for a run whose case was stopped, unless an earlier line lists its cases.
    pub(super) fn describe_stopped_run(&self) -> Option<StoppedRun> {
        Some(StoppedRun {
            format: LEDGER_FORMAT,
            planned_cases: self.take_list()?,
        })
    }

    /// Only the first line gets all cases, because a run can have thousands.
    fn take_list(&self) -> Option<BTreeMap<String, String>> {
        let is_due = self.cases.len() > 1 && !self.is_recorded.swap(true, Ordering::Relaxed);
        let cases = self.cases.iter().cloned();
        is_due.then(|| cases.map(|case| (case.id, case.name)).collect())
    }
}

/// The only line of a run that was stopped before its first result.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StoppedRun {
    format: u32,
    planned_cases: BTreeMap<String, String>,
}

/// One sentence for each planned case without a round. Another run of that case makes up for it.
pub(super) fn describe_unreached_cases(
    rounds: &[LedgerEntry],
    stopped_runs: &[StoppedRun],
) -> BTreeSet<String> {
    let failed_runs = list_failed_runs(rounds);
    let mut unreached: BTreeMap<_, _> = stopped_runs
        .iter()
        .flat_map(|run| &run.planned_cases)
        .collect();
    for round in rounds
        .iter()
        .filter(|round| !failed_runs.contains(round.run_id.as_str()))
    {
        unreached.extend(&round.planned_cases);
    }
    for id in rounds.iter().filter_map(|round| round.case_id.as_ref()) {
        unreached.remove(id);
    }

    let names = unreached.into_values();
    names
        .map(|name| format!("{name} has no round, because its run ended early"))
        .collect()
}

/// `--until-fail` ends a run at its first failure.
pub(super) fn list_failed_runs(rounds: &[LedgerEntry]) -> BTreeSet<&str> {
    rounds
        .iter()
        .filter(|round| round.outcome == RoundOutcome::Failed)
        .map(|round| round.run_id.as_str())
        .collect()
}
