//! `--on kubernetes`: a search whose trials run in the pods of a Job. Each pod records its own good runs.

use std::io;
use std::ops::ControlFlow;

use super::journal::Entry;
use super::search::Search;
use joinder_pods::{Delivery, Receiver};

impl Receiver for Search<'_> {
    /// A pod continues with the whole journal, as another call on this machine would.
    fn earlier_results(&self) -> io::Result<Vec<String>> {
        self.folder.journal_lines_with_results()
    }

    /// Adds a pod's results to the search's journal, shows each fault that it has tried, and updates the page and the
    /// findings. Never ends the Job early, because a search needs all results.
    fn receive(&mut self, delivery: &Delivery) -> io::Result<ControlFlow<()>> {
        let new_entries = self
            .folder
            .import(&delivery.journal)
            .map_err(io::Error::other)?;
        let progress = self.progress();
        let counter = progress.format_counter();
        for entry in &new_entries {
            if let Entry::Tried { trial, .. } = entry {
                self.show(&format!("{counter} {}", progress.format_result(trial)));
            }
        }

        if !new_entries.is_empty() {
            self.write_results().map_err(io::Error::other)?;
        }
        Ok(ControlFlow::Continue(()))
    }

    fn show(&self, text: &str) {
        Search::show(self, text);
    }

    fn warn(&self, text: &str) {
        Search::show(self, &format!("warning: {text}"));
    }
}
