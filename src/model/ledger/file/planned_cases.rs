//! The cases that a run has planned, so that a merge notices one that the run never reached.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use super::round::LedgerEntry;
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

    /// Adds its case to the line with this `number` in the run. Only the first line gets all cases, because a run can have thousands.
    pub(super) fn record_in(&self, round: &mut LedgerEntry, number: usize) {
        let own_case = self
            .cases
            .get(number.saturating_sub(1) % self.cases.len().max(1));
        round.case_id = own_case.map(|case| case.id.clone());

        if self.cases.len() > 1 && !self.is_recorded.swap(true, Ordering::Relaxed) {
            let cases = self.cases.iter().cloned();
            round.planned_cases = cases.map(|case| (case.id, case.name)).collect();
        }
    }
}

/// One sentence for each planned case without a round. Another run of that case makes up for it.
pub(super) fn describe_unreached_cases(rounds: &[LedgerEntry]) -> BTreeSet<String> {
    let failed_runs = list_failed_runs(rounds);
    let mut unreached = BTreeMap::new();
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
