//! Notices what is missing when ledgers are merged: parts of `joinder run --part`, and rounds of `--repeat`.

use std::collections::{BTreeMap, BTreeSet};

use super::planned_cases::list_failed_runs;
use super::round::{LedgerEntry, RowKey, RunPart};
use crate::ledger::statistics::RoundOutcome;

/// One sentence for each split run that lacks a part, and for each part that lacks rounds.
pub(super) fn describe_missing_parts(rounds: &[LedgerEntry]) -> Vec<String> {
    let mut split_runs: BTreeMap<(&str, usize), SplitRun<'_>> = BTreeMap::new();
    for round in rounds {
        if let Some(part) = &round.part {
            split_runs
                .entry((&part.schedule, part.count))
                .or_default()
                .add(part, round);
        }
    }
    split_runs
        .values()
        .flat_map(SplitRun::describe_gaps)
        .collect()
}

/// One sentence for each case of which no run has recorded as many rounds as one has planned. So an interrupted run is
/// made up for by repeating it, as a part is.
pub(super) fn describe_interrupted_runs(rounds: &[LedgerEntry]) -> Vec<String> {
    let failed_runs = list_failed_runs(rounds);

    let mut cases_of_runs: BTreeMap<(&str, String), Vec<&LedgerEntry>> = BTreeMap::new();
    for round in rounds {
        let key = (round.run_id.as_str(), round.workflow_with_variables());
        cases_of_runs.entry(key).or_default().push(round);
    }

    let mut rows: BTreeMap<RowKey, RoundCounts> = BTreeMap::new();
    for ((run_id, _case), own_rounds) in cases_of_runs {
        for round in &own_rounds {
            let counts = rows.entry(round.row_key()).or_default();
            counts.recorded = counts.recorded.max(own_rounds.len());
            if !failed_runs.contains(run_id) {
                let planned = round.planned_rounds.unwrap_or_default() as usize;
                counts.planned = counts.planned.max(planned);
            }
        }
    }

    let mut sentences = Vec::new();
    for (row, RoundCounts { recorded, planned }) in rows {
        if recorded < planned {
            let case = row.name;
            sentences.push(format!(
                "{case} has only {recorded} of its {planned} rounds"
            ));
        }
    }
    sentences
}

/// The largest numbers among the runs of one case.
#[derive(Default)]
struct RoundCounts {
    recorded: usize,
    planned: usize,
}

/// One sentence for each case whose round numbers have gaps. That is the only sign of a missing part in lines that do
/// not name theirs.
pub(super) fn describe_skipped_numbers(rounds: &[LedgerEntry]) -> Vec<String> {
    let mut numbers_by_case: BTreeMap<String, BTreeSet<u32>> = BTreeMap::new();
    for round in rounds.iter().filter(|round| round.part.is_none()) {
        numbers_by_case
            .entry(round.workflow_with_variables())
            .or_default()
            .insert(round.round);
    }

    let mut sentences = Vec::new();
    for (case, numbers) in &numbers_by_case {
        if let Some((missing, _)) = (1..)
            .zip(numbers)
            .find(|(expected, number)| expected < *number)
        {
            sentences.push(format!(
                "round {missing} of {case} is missing; name the results files of all shards"
            ));
        }
    }
    sentences
}

/// The recorded parts of one command, by their numbers.
#[derive(Default)]
struct SplitRun<'a> {
    parts: BTreeMap<usize, RecordedPart<'a>>,
}

struct RecordedPart<'a> {
    planned: &'a RunPart,
    /// By the ID of the run, because a part that is retried starts with its first round again.
    round_counts: BTreeMap<&'a str, usize>,
    has_failure: bool,
}

impl<'a> SplitRun<'a> {
    fn add(&mut self, planned: &'a RunPart, round: &'a LedgerEntry) {
        let part = self.parts.entry(planned.number).or_insert(RecordedPart {
            planned,
            round_counts: BTreeMap::new(),
            has_failure: false,
        });
        *part.round_counts.entry(&round.run_id).or_default() += 1;
        part.has_failure |= round.outcome == RoundOutcome::Failed;
    }

    fn describe_gaps(&self) -> Vec<String> {
        let mut sentences = Vec::from_iter(self.describe_absent_parts());
        sentences.extend(
            self.parts
                .values()
                .filter_map(RecordedPart::describe_absent_rounds),
        );
        sentences
    }

    fn describe_absent_parts(&self) -> Option<String> {
        let planned = self.parts.values().next()?.planned;
        // With more parts than rounds, the last parts get none, and write no ledger.
        let parts_with_rounds = planned.count.min(planned.total_rounds);
        let first_absent =
            (1..=parts_with_rounds).find(|number| !self.parts.contains_key(number))?;

        let name = format!("shard {first_absent}/{}", planned.count);
        Some(
            match parts_with_rounds.saturating_sub(self.parts.len() + 1) {
                0 => format!("{name} is missing"),
                others => format!("{name} and {others} more are missing"),
            },
        )
    }
}

impl RecordedPart<'_> {
    fn describe_absent_rounds(&self) -> Option<String> {
        let RunPart {
            number,
            count,
            rounds,
            until_fail,
            ..
        } = *self.planned;
        let recorded = *self.round_counts.values().max()?;
        if recorded >= rounds || (until_fail && self.has_failure) {
            return None;
        }
        Some(format!(
            "shard {number}/{count} has only {recorded} of its {rounds} rounds"
        ))
    }
}
