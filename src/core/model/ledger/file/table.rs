//! Merges ledgers into a Markdown table, with the reasons of failures below it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use super::parts::{describe_interrupted_runs, describe_missing_parts, describe_skipped_numbers};
use super::planned_cases::describe_unreached_cases;
use super::round::RowKey;
use super::{LedgerEntry, Reason, read_ledgers};
use crate::ledger::comparison::{ComparedCase, Comparison};
use crate::ledger::statistics::{RoundOutcome, Tally};
use crate::ledger::workflow_name::{WorkflowOfRound, ambiguous_names};
use crate::text::markdown::escape_markdown;
use crate::text::style::surround_nonempty;

const TABLE_HEAD: &str = "| case | Kubernetes | etcd | conclusive rounds | failures | failure rate, 95 % bound | joins p50 | joins p95 | inconclusive |\n\
                          |---|---|---|---|---|---|---|---|---|\n";

#[derive(Debug)]
pub struct LedgerSummary {
    /// A Markdown table, with the reasons below it; empty if there are no rounds.
    pub table: String,
    /// It is in the table too.
    pub comparison: Comparison,
    /// What was left out, and why.
    pub warnings: Vec<String>,
    /// The outcomes that at least one round has.
    pub outcomes: BTreeSet<RoundOutcome>,
    /// Whether rounds are missing or unreadable, so that a failure may be hidden.
    pub lacks_rounds: bool,
}

/// Reads ledgers, which are files with one line for each execution (round) of a case, and sums them up in one Markdown
/// table of failure rates and times.
///
/// # Errors
/// If a file cannot be read.
pub fn merge_ledgers(paths: &[PathBuf]) -> io::Result<LedgerSummary> {
    let mut contents = read_ledgers(paths)?;
    disambiguate_workflows(&mut contents.entries);

    let comparison = compare_rounds(&contents.entries);
    let mut table = if contents.entries.is_empty() {
        String::new()
    } else {
        format_table(&contents.entries, &comparison)
    };

    let mut gaps = describe_missing_parts(&contents.entries);
    gaps.extend(describe_interrupted_runs(&contents.entries));
    gaps.extend(describe_unreached_cases(
        &contents.entries,
        &contents.stopped_runs,
    ));
    if !gaps.is_empty() {
        table = format!("**Incomplete:** {}.\n\n{table}", gaps.join("; "));
    }
    // An unreadable line leaves a gap too, and has its own warning.
    if !contents.is_incomplete {
        gaps.extend(describe_skipped_numbers(&contents.entries));
    }

    let lacks_rounds = contents.is_incomplete || !gaps.is_empty();
    contents.warnings.extend(gaps);
    Ok(LedgerSummary {
        table,
        comparison,
        warnings: contents.warnings,
        outcomes: contents.entries.iter().map(|round| round.outcome).collect(),
        lacks_rounds,
    })
}

fn compare_rounds(rounds: &[LedgerEntry]) -> Comparison {
    let mut comparison = Comparison::default();
    for round in rounds {
        let case = ComparedCase {
            workflow: round.workflow.clone(),
            name: round.row_key().name,
            kubernetes: round.kubernetes.clone(),
            etcd: round.etcd.clone(),
        };
        comparison.add(case, round.outcome, round.figures());
    }
    comparison
}

/// Replaces a workflow's short name, such as `join/parallel`, with the path of its file if several files have that
/// short name. Otherwise the rounds of those files would be counted together.
fn disambiguate_workflows(rounds: &mut [LedgerEntry]) {
    let workflows = rounds.iter().filter_map(workflow_of_round).collect();
    let ambiguous = ambiguous_names(workflows);

    for round in rounds {
        if ambiguous.contains(&round.workflow)
            && let Some(file) = &round.file
        {
            round.workflow.clone_from(file);
        }
    }
}

/// Returns `None` for a round from an old ledger, which has no paths.
fn workflow_of_round(round: &LedgerEntry) -> Option<WorkflowOfRound<'_>> {
    Some(WorkflowOfRound {
        run: &round.run_id,
        short_name: &round.workflow,
        path_name: round.file.as_ref()?,
    })
}

/// A list below the table.
#[derive(Clone, Copy)]
enum Section {
    Failures,
    KnownBugs,
    Inconclusive,
}

impl Section {
    fn title(self) -> &'static str {
        match self {
            Self::Failures => "Failures",
            Self::KnownBugs => "Known bugs that appeared, which do not count as failures",
            Self::Inconclusive => "Inconclusive rounds",
        }
    }

    /// Known bugs are listed however the round ended.
    fn includes(self, round: &LedgerEntry) -> bool {
        match self {
            Self::Failures => round.outcome == RoundOutcome::Failed,
            Self::KnownBugs => !round.known_failures.is_empty(),
            Self::Inconclusive => round.outcome == RoundOutcome::Inconclusive,
        }
    }

    fn reasons(self, round: &LedgerEntry) -> &[Reason] {
        match self {
            Self::Failures | Self::Inconclusive => &round.reasons,
            Self::KnownBugs => &round.known_failures,
        }
    }
}

/// Rounds whose reasons name the same checks.
struct SimilarRounds<'a> {
    first: &'a LedgerEntry,
    count: usize,
}

/// A Markdown table with a row for each case and version, followed by what was measured, and by lists of the failures,
/// known bugs and inconclusive rounds.
fn format_table(rounds: &[LedgerEntry], comparison: &Comparison) -> String {
    let mut rows: BTreeMap<RowKey, Vec<&LedgerEntry>> = BTreeMap::new();
    for round in rounds {
        rows.entry(round.row_key()).or_default().push(round);
    }

    let mut text = TABLE_HEAD.to_owned();
    for (key, rounds) in &rows {
        text += &format_row(key, rounds);
    }
    text += &surround_nonempty("\n", &comparison.to_markdown(), "");
    for section in [Section::Failures, Section::KnownBugs, Section::Inconclusive] {
        text += &format_section(section, &rows);
    }
    text
}

/// Formats the row of the Markdown table that sums up all executions (rounds) of one test with one version. Its cells
/// are in the order of `TABLE_HEAD`.
fn format_row(key: &RowKey, rounds: &[&LedgerEntry]) -> String {
    let mut tally = Tally::default();
    for round in rounds {
        let time_of_joins = round.millis.joins.map(Duration::from_millis);
        tally.add(round.outcome, time_of_joins);
    }

    let cells = [
        escape_markdown(&key.name),
        escape_markdown(&key.kubernetes),
        escape_markdown(&key.etcd),
        tally.conclusive().to_string(),
        tally.failed.to_string(),
        or_dash(
            tally
                .upper_bound_of_failure_rate()
                .map(|rate| format!("≤ {rate}")),
        ),
        or_dash(tally.join_time_quantile(0.5)),
        or_dash(tally.join_time_quantile(0.95)),
        tally.inconclusive.to_string(),
    ];
    format!("| {} |\n", cells.join(" | "))
}

fn or_dash(cell: Option<String>) -> String {
    cell.unwrap_or_else(|| "–".into())
}

/// Formats one of the lists below the table, such as "Failures". Executions of a test that went wrong in the same
/// checks share one item. Returns an empty text if the list has no items.
fn format_section(section: Section, rows: &BTreeMap<RowKey, Vec<&LedgerEntry>>) -> String {
    let mut items = String::new();
    for (key, rounds) in rows {
        for group in group_similar_rounds(section, rounds) {
            items += &format_item(section, key, &group);
        }
    }

    if items.is_empty() {
        items
    } else {
        format!("\n{}:\n\n{items}", section.title())
    }
}

/// Picks the executions (rounds) of a test that belong in a list such as "Failures", and groups those that went wrong
/// in the same checks. Ten rounds that all failed in `join / members` form one group, for example.
fn group_similar_rounds<'a>(
    section: Section,
    rounds: &[&'a LedgerEntry],
) -> Vec<SimilarRounds<'a>> {
    let mut groups = BTreeMap::new();
    for &round in rounds {
        if !section.includes(round) {
            continue;
        }
        let reasons = section.reasons(round);
        let checks: Vec<&str> = reasons.iter().map(|reason| reason.check.as_str()).collect();
        let empty_group = SimilarRounds {
            first: round,
            count: 0,
        };
        groups.entry(checks).or_insert(empty_group).count += 1;
    }
    groups.into_values().collect()
}

/// Formats one item of a list below the table: the case and its versions, the number of similar rounds, and the
/// reasons, run and seed of the first of them.
fn format_item(section: Section, key: &RowKey, group: &SimilarRounds<'_>) -> String {
    let example = group.first;
    let reasons: Vec<String> = section
        .reasons(example)
        .iter()
        .map(|reason| format!("{}: {}", reason.check, reason.actual))
        .collect();
    let rounds = match group.count {
        1 => "1 round".to_owned(),
        count => format!("{count} rounds, for example"),
    };

    let RowKey {
        name,
        kubernetes,
        etcd,
    } = key;
    let description = format!(
        "{name}, Kubernetes {kubernetes}, etcd {etcd}, {rounds}: {}",
        reasons.join("; ")
    );
    format!(
        "- {} (run {} round {}, seed {})\n",
        escape_markdown(&description),
        escape_markdown(&example.run_id),
        example.round,
        example.seed
    )
}
