//! `--on kubernetes`: a comparison whose rounds come from the pods of a Job.

use std::io;
use std::ops::ControlFlow;

use super::comparison::Comparison;
use super::folder::ComparisonFolder;
use joinder_model::ledger::LedgerEntry;
use joinder_model::ledger::statistics::RoundOutcome;
use joinder_pods::{Delivery, Receiver};

/// Keeps the page current. The rounds are in the folder's ledger when they get here.
pub(crate) struct RoundReceiver<'a> {
    pub comparison: &'a mut Comparison,
    pub folder: &'a ComparisonFolder,
    pub(crate) show_message: &'a dyn Fn(&str),
}

impl Receiver for RoundReceiver<'_> {
    /// Returns all lines of the ledger, so that a new pod skips the rounds that have a result.
    fn earlier_results(&self) -> io::Result<Vec<String>> {
        let text = std::fs::read(self.folder.ledger_path())?;
        Ok(String::from_utf8_lossy(&text)
            .lines()
            .map(str::to_owned)
            .collect())
    }

    /// Shows a line for each test result (round) that a pod has delivered, and updates the comparison and its page.
    fn receive(&mut self, delivery: &Delivery) -> io::Result<ControlFlow<()>> {
        for line in &delivery.rounds {
            let round: LedgerEntry = serde_json::from_str(line)?;
            let outcome = match round.outcome {
                RoundOutcome::Passed if !round.known_failures.is_empty() => "known bug",
                RoundOutcome::Passed => "passed",
                RoundOutcome::Inconclusive => "inconclusive",
                RoundOutcome::Failed => "failed",
            };
            self.show(&format!(
                "shard {}  {}  {}: {outcome}",
                delivery.part + 1,
                round.kubernetes,
                round.workflow_with_variables()
            ));
        }

        // The new results are already in the folder's file, from which this reloads the comparison.
        self.folder
            .read_rounds(self.comparison)
            .map_err(io::Error::other)?;
        self.folder
            .write_page(self.comparison)
            .map_err(io::Error::other)?;
        Ok(ControlFlow::Continue(()))
    }

    fn show(&self, text: &str) {
        (self.show_message)(text);
    }

    fn warn(&self, text: &str) {
        self.show(&format!("warning: {text}"));
    }
}
