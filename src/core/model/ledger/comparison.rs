//! The figures of cases side by side, each with its median and range over the rounds. Pure.

use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};

use super::statistics::RoundOutcome;
use crate::state::{Figure, RoundFigures, RunState};
use crate::text::markdown::{aligned_table, escape_markdown};
use joinder_system::clock::human_duration;
use joinder_system::size::human_size;

/// All figures in one table would be too wide for a terminal or an issue.
pub const GROUPS: [(&str, &[Figure]); 3] = [
    (
        "times",
        &[
            Figure::SlotWait,
            Figure::LearnerPhase,
            Figure::Join,
            Figure::WriteGap,
        ],
    ),
    (
        "the leader's etcd",
        &[
            Figure::LeaderMemoryBefore,
            Figure::LeaderMemory,
            Figure::LeaderCpu,
            Figure::LeaderTraffic,
        ],
    ),
    (
        "the new member's etcd",
        &[
            Figure::MemberMemory,
            Figure::MemberCpu,
            Figure::MemberTraffic,
        ],
    ),
];

impl Figure {
    /// Unique in its group.
    pub fn title(self) -> &'static str {
        match self {
            Self::SlotWait => "wait for the slot",
            Self::LearnerPhase => "learner phase",
            Self::Join => "join",
            Self::WriteGap => "longest write gap",
            Self::LeaderMemoryBefore => "memory before",
            Self::LeaderMemory | Self::MemberMemory => "peak memory",
            Self::LeaderCpu | Self::MemberCpu => "CPU time",
            Self::LeaderTraffic | Self::MemberTraffic => "peer traffic",
        }
    }

    fn format(self, value: u64) -> String {
        match self {
            Self::SlotWait
            | Self::LearnerPhase
            | Self::Join
            | Self::WriteGap
            | Self::LeaderCpu
            | Self::MemberCpu => human_duration(Duration::from_millis(value)),
            Self::LeaderMemoryBefore
            | Self::LeaderMemory
            | Self::MemberMemory
            | Self::LeaderTraffic
            | Self::MemberTraffic => human_size(value),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Spread {
    pub median: u64,
    pub min: u64,
    pub max: u64,
    count: usize,
}

impl Spread {
    fn of(mut values: Vec<u64>) -> Option<Self> {
        values.sort_unstable();
        let (min, max, count) = (*values.first()?, *values.last()?, values.len());
        let median = values[(count - 1) / 2].midpoint(values[count / 2]);
        Some(Self {
            median,
            min,
            max,
            count,
        })
    }

    /// As in `1.2s (980ms–1.4s)`.
    pub fn describe(self, figure: Figure) -> String {
        let [median, min, max] = [self.median, self.min, self.max].map(|it| figure.format(it));
        if min == max {
            median
        } else {
            format!("{median} ({min}–{max})")
        }
    }
}

/// What the rounds of one row have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ComparedCase {
    pub workflow: String,
    #[serde(rename = "case")]
    pub name: String,
    pub kubernetes: String,
    pub etcd: String,
}

#[derive(Debug)]
pub struct ComparisonRow {
    case: ComparedCase,
    rounds: Vec<RoundFigures>,
}

impl ComparisonRow {
    pub fn spread_of(&self, figure: Figure) -> Option<Spread> {
        let rounds = self.rounds.iter();
        Spread::of(rounds.flat_map(|round| round.values_of(figure)).collect())
    }

    pub fn count_overloaded(&self) -> usize {
        self.rounds.iter().filter(|it| it.is_overloaded).count()
    }

    fn describe_rounds(&self) -> String {
        match self.count_overloaded() {
            0 => self.rounds.len().to_string(),
            overloaded => format!("{}, {overloaded} overloaded", self.rounds.len()),
        }
    }

    fn to_json(&self) -> Value {
        let mut row = json!(self.case);
        row["rounds"] = json!(self.rounds.len());
        row["overloaded"] = json!(self.count_overloaded());
        for figure in Figure::VARIANTS {
            if let Some(spread) = self.spread_of(*figure) {
                row[figure.as_str()] = json!(spread);
            }
        }
        row
    }
}

/// Its rows are in the order of their first rounds, and so in that of a matrix.
#[derive(Debug, Default)]
pub struct Comparison {
    pub rows: Vec<ComparisonRow>,
}

impl Comparison {
    /// Of the cases that are repeated, or part of a matrix.
    pub fn of_run(run: &RunState) -> Self {
        let mut cases = Vec::from_iter(&run.finished_cases);
        cases.retain(|case| case.is_compared());
        cases.sort_by_key(|case| case.index);

        let mut comparison = Self::default();
        for case in cases {
            let compared = ComparedCase {
                workflow: case.file.clone(),
                name: case.name_without_round().to_owned(),
                kubernetes: case.kubernetes.clone(),
                etcd: case.etcd.clone(),
            };
            if let Some(outcome) = RoundOutcome::from_case(case) {
                comparison.add(compared, outcome, case.figures.clone());
            }
        }
        comparison
    }

    /// A failed round does not count, because it has not done the same work as the others.
    pub(super) fn add(&mut self, case: ComparedCase, outcome: RoundOutcome, round: RoundFigures) {
        let is_empty = round.new_members.is_empty() && round.write_gap_ms.is_none();
        if outcome == RoundOutcome::Failed || is_empty {
            return;
        }
        match self.rows.iter_mut().find(|row| row.case == case) {
            Some(row) => row.rounds.push(round),
            None => self.rows.push(ComparisonRow {
                case,
                rounds: vec![round],
            }),
        }
    }

    /// The case's name, and what else tells it from another one of that name.
    pub fn label_of(&self, row: &ComparisonRow) -> String {
        let case = &row.case;
        let namesakes = || (self.rows.iter()).filter(|other| other.case.name == case.name);
        let mut parts = vec![case.name.clone()];
        if namesakes().any(|other| other.case.workflow != case.workflow) {
            parts.push(case.workflow.clone());
        }
        if namesakes().any(|other| other.case.kubernetes != case.kubernetes) {
            parts.push(case.kubernetes.clone());
        }
        if namesakes().any(|other| other.case.etcd != case.etcd) {
            parts.push(format!("etcd {}", case.etcd));
        }
        parts.join(", ")
    }

    /// A table for each group of figures, without empty rows and columns.
    pub fn to_markdown(&self) -> String {
        let tables = GROUPS
            .iter()
            .filter_map(|(title, figures)| self.format_table(title, figures));
        tables.collect::<Vec<_>>().join("\n")
    }

    pub fn to_json(&self) -> Value {
        self.rows.iter().map(ComparisonRow::to_json).collect()
    }

    fn format_table(&self, title: &str, figures: &[Figure]) -> Option<String> {
        let mut figures = figures.to_vec();
        figures.retain(|figure| self.rows.iter().any(|row| row.spread_of(*figure).is_some()));
        figures.first()?;

        let mut head = vec![title.to_owned(), "rounds".to_owned()];
        head.extend(figures.iter().map(|figure| figure.title().to_owned()));
        let mut table = vec![head];
        for row in &self.rows {
            let describe = |figure: &Figure| Some(row.spread_of(*figure)?.describe(*figure));
            let values: Vec<Option<String>> = figures.iter().map(describe).collect();
            if values.iter().any(Option::is_some) {
                let mut cells = vec![escape_markdown(&self.label_of(row)), row.describe_rounds()];
                cells.extend(values.into_iter().map(|value| value.unwrap_or("–".into())));
                table.push(cells);
            }
        }
        Some(aligned_table(&table))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(comparison: &mut Comparison, name: &str, outcome: RoundOutcome, learner_ms: &[u64]) {
        let case = ComparedCase {
            workflow: "a.yaml".into(),
            name: name.into(),
            kubernetes: String::new(),
            etcd: "3.6.16".into(),
        };
        let cost = |ms: &u64| {
            [
                ("learner_ms".to_owned(), *ms),
                ("of_a_later_version".to_owned(), 1),
            ]
            .into()
        };
        let round = RoundFigures {
            new_members: learner_ms.iter().map(cost).collect(),
            write_gap_ms: None,
            is_overloaded: outcome == RoundOutcome::Inconclusive,
        };
        comparison.add(case, outcome, round);
    }

    #[test]
    fn rows_keep_their_order_and_have_all_members_of_the_rounds_that_have_not_failed() {
        let mut comparison = Comparison::default();
        add(
            &mut comparison,
            "a size=50",
            RoundOutcome::Passed,
            &[100, 200],
        );
        add(&mut comparison, "a size=200", RoundOutcome::Passed, &[700]);
        add(
            &mut comparison,
            "a size=50",
            RoundOutcome::Inconclusive,
            &[400, 9000],
        );
        add(
            &mut comparison,
            "a size=200",
            RoundOutcome::Failed,
            &[60_000],
        );
        add(&mut comparison, "no member", RoundOutcome::Passed, &[]);

        let expected = "\
| times      | rounds          | learner phase      |
|------------|-----------------|--------------------|
| a size=50  | 2, 1 overloaded | 300ms (100ms–9.0s) |
| a size=200 | 1               | 700ms              |
";
        assert_eq!(comparison.to_markdown(), expected);
        assert_eq!(
            comparison.to_json()[0]["learner_ms"],
            json!({"median": 300, "min": 100, "max": 9000, "count": 4})
        );
    }
}
