//! How long a case takes: as recorded, or else as its size suggests.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::ledger::file::{LedgerEntry, read_ledgers};
use crate::ledger::short_name;
use crate::ledger::statistics::quantile;
use crate::plan::{Language, Plan};

/// The rounds of the project's last qualification.
const RECORDED_ROUNDS: &str = include_str!("../../docs/results/rounds/qualify.jsonl");

/// Guesses for a case without a record. Only their proportions matter.
const TIME_PER_KUBERNETES_NODE: Duration = Duration::from_secs(20);
const TIME_OF_ETCD_ALONE: Duration = Duration::from_secs(5);
const TIME_OF_KINDER_WORKFLOW: Duration = Duration::from_mins(10);

/// A ledger is not trusted, and sums of its times must not overflow.
const MAX_TIME: Duration = Duration::from_hours(24);

/// The recorded times of cases, by the name of their workflow and then by their variables.
#[derive(Debug, Default)]
pub(crate) struct Durations(BTreeMap<String, BTreeMap<String, Vec<Duration>>>);

impl Durations {
    /// Loads the durations that are built into joinder, and those in the user's `ledgers`. The times of a workflow in a
    /// ledger replace its built-in times, and those from earlier ledgers.
    pub(crate) fn load(ledgers: &[PathBuf]) -> io::Result<Self> {
        let lines = RECORDED_ROUNDS.lines();
        let mut durations =
            Self::of_rounds(lines.filter_map(|line| serde_json::from_str(line).ok()));

        for ledger in ledgers {
            let rounds = read_ledgers(std::slice::from_ref(ledger))?.entries;
            if rounds.is_empty() {
                let message = format!(
                    "--durations: {} has no rounds; name a file rounds.jsonl of an earlier run",
                    ledger.display()
                );
                return Err(io::Error::new(io::ErrorKind::InvalidData, message));
            }
            durations.0.extend(Self::of_rounds(rounds).0);
        }
        Ok(durations)
    }

    fn of_rounds(rounds: impl IntoIterator<Item = LedgerEntry>) -> Self {
        let mut durations = Self::default();
        for round in rounds {
            let cases = durations.0.entry(round.workflow).or_default();
            let time = Duration::from_millis(round.millis.case).min(MAX_TIME);
            cases.entry(round.case).or_default().push(time);
        }
        durations
    }

    pub(crate) fn of(&self, plan: &Plan) -> Duration {
        self.recorded(plan).unwrap_or_else(|| guess(plan))
    }

    /// The median of the rounds with the plan's matrix values, or else of all rounds of its workflow.
    fn recorded(&self, plan: &Plan) -> Option<Duration> {
        let cases = self.0.get(&short_name(Path::new(&plan.file)))?;
        let has_same_values = |variables: &str| {
            let mut values = plan.matrix_values.iter();
            values.all(|(axis, value)| {
                variables
                    .split(' ')
                    .any(|pair| pair == format!("{axis}={value}"))
            })
        };

        let same_cases = cases
            .iter()
            .filter(|(variables, _)| has_same_values(variables));
        median(same_cases.map(|(_, times)| times)).or_else(|| median(cases.values()))
    }
}

fn median<'a>(lists: impl Iterator<Item = &'a Vec<Duration>>) -> Option<Duration> {
    let times: Vec<Duration> = lists.flatten().copied().collect();
    quantile(&times, 0.5)
}

fn guess(plan: &Plan) -> Duration {
    if plan.language != Language::V2 {
        return TIME_OF_KINDER_WORKFLOW;
    }
    if plan.topology.is_etcd_only() || !plan.creates_nodes() {
        return TIME_OF_ETCD_ALONE;
    }
    TIME_PER_KUBERNETES_NODE * u32::try_from(plan.topology.nodes.len()).unwrap_or(u32::MAX)
}
