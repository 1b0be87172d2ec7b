//! How long a case takes: as recorded, or else as its size suggests.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use joinder_checks::plan::{Language, Plan, Step};
use joinder_model::ledger::file::{LedgerEntry, read_ledgers};
use joinder_model::ledger::short_name;
use joinder_model::ledger::statistics::quantile;

/// The rounds of the project's last qualification. They were recorded with `--jobs 2`, which can double their times.
const QUALIFICATION_ROUNDS: &str = include_str!("../../../../docs/results/rounds/qualify.jsonl");
/// The rounds of `scripts/verify examples`.
const EXAMPLE_ROUNDS: &str = include_str!("../../../../docs/results/rounds/examples.jsonl");

/// Guesses for a case without a record. Only their proportions matter.
const TIME_PER_KUBERNETES_NODE: Duration = Duration::from_secs(20);
const TIME_PER_UPGRADED_NODE: Duration = Duration::from_mins(1);
const TIME_WITHOUT_KUBERNETES: Duration = Duration::from_secs(5);
const TIME_OF_KINDER_WORKFLOW: Duration = Duration::from_mins(10);

const MAX_TIME: Duration = Duration::from_hours(24);

#[derive(Debug)]
struct RecordedRound {
    /// The variables of the round's case, as in `order=serial workers=2`.
    variables: String,
    time: Duration,
}

impl RecordedRound {
    fn has_matrix_values_of(&self, plan: &Plan) -> bool {
        let variables: Vec<&str> = self.variables.split(' ').collect();
        plan.matrix_values
            .iter()
            .all(|(axis, value)| variables.contains(&format!("{axis}={value}").as_str()))
    }
}

/// The recorded times of cases.
#[derive(Debug, Default)]
pub struct Durations {
    rounds_by_workflow: BTreeMap<String, Vec<RecordedRound>>,
}

impl Durations {
    /// Loads the times that are built into joinder, and those in the user's `ledgers`. If several of these have times
    /// for a workflow, the last one counts.
    pub fn load(ledgers: &[PathBuf]) -> io::Result<Self> {
        Self::load_after([QUALIFICATION_ROUNDS, EXAMPLE_ROUNDS], ledgers)
    }

    /// Prefers the times of a qualification, whose upgrades take shortcuts.
    pub fn load_for_qualification(ledgers: &[PathBuf]) -> io::Result<Self> {
        Self::load_after([EXAMPLE_ROUNDS, QUALIFICATION_ROUNDS], ledgers)
    }

    fn load_after(built_in_ledgers: [&str; 2], ledgers: &[PathBuf]) -> io::Result<Self> {
        let mut rounds_by_workflow = BTreeMap::new();
        for ledger in built_in_ledgers {
            rounds_by_workflow.extend(group_by_workflow(parse_built_in_ledger(ledger)));
        }
        for ledger in ledgers {
            rounds_by_workflow.extend(group_by_workflow(read_rounds(ledger)?));
        }
        Ok(Self { rounds_by_workflow })
    }

    /// Returns how long the plan's case is expected to take.
    pub fn expected_time_of(&self, plan: &Plan) -> Duration {
        self.recorded_time(plan).unwrap_or_else(|| guess_time(plan))
    }

    /// Returns the median time of the plan's case. If that case has no record, all cases of its workflow count.
    pub fn recorded_time(&self, plan: &Plan) -> Option<Duration> {
        let workflow = short_name(Path::new(&plan.file));
        let all_rounds = self.rounds_by_workflow.get(&workflow)?;

        let rounds_of_case = all_rounds
            .iter()
            .filter(|round| round.has_matrix_values_of(plan));
        median_time(rounds_of_case).or_else(|| median_time(all_rounds.iter()))
    }
}

fn parse_built_in_ledger(text: &str) -> Vec<LedgerEntry> {
    text.lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect()
}

fn read_rounds(ledger: &Path) -> io::Result<Vec<LedgerEntry>> {
    let rounds = read_ledgers(&[ledger.to_owned()])?.entries;
    if rounds.is_empty() {
        let message = format!(
            "--durations: {} has no rounds; name a file rounds.jsonl of an earlier run",
            ledger.display()
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    Ok(rounds)
}

fn group_by_workflow(entries: Vec<LedgerEntry>) -> BTreeMap<String, Vec<RecordedRound>> {
    let mut groups: BTreeMap<String, Vec<RecordedRound>> = BTreeMap::new();
    for entry in entries {
        let time_of_case = Duration::from_millis(entry.millis.case);
        let round = RecordedRound {
            variables: entry.case,
            // A damaged ledger can have any time, and sums of times must not overflow.
            time: time_of_case.min(MAX_TIME),
        };
        groups.entry(entry.workflow).or_default().push(round);
    }
    groups
}

fn median_time<'a>(rounds: impl Iterator<Item = &'a RecordedRound>) -> Option<Duration> {
    let times: Vec<Duration> = rounds.map(|round| round.time).collect();
    quantile(&times, 0.5)
}

/// Estimates how long a case without a recorded time takes, from the kind and the size of its cluster.
fn guess_time(plan: &Plan) -> Duration {
    let is_kinder_workflow = matches!(plan.language, Language::V1 { .. });
    if is_kinder_workflow {
        return TIME_OF_KINDER_WORKFLOW;
    }
    if plan.topology.is_etcd_only() || !plan.creates_nodes() {
        return TIME_WITHOUT_KUBERNETES;
    }

    let node_count = u32::try_from(plan.topology.nodes.len()).unwrap_or(u32::MAX);
    if plan
        .all_tasks()
        .any(|task| matches!(task.step, Step::Upgrade(_)))
    {
        return (TIME_PER_KUBERNETES_NODE + TIME_PER_UPGRADED_NODE) * node_count;
    }
    TIME_PER_KUBERNETES_NODE * node_count
}
