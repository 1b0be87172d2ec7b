//! `--on kubernetes`: a run whose cases come from the pods of a Job.

use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;

use super::options::RunOptions;
use super::run::{EndedRun, Run, RunError, RunSummary};
use super::run_folder::RunFolder;
use super::schedule::ScheduledCase;
use super::setup_error::SetupError;
use crate::pods::{Delivery, Inbox, PodJob, Receiver};
use joinder_report::{Activities, ArtifactsWriter};

impl RunOptions {
    /// Checks that the run's artifacts folder and its file of results (the ledger) can be written. This is done before
    /// the Kubernetes Job is started, so that no pod works on results that cannot be stored.
    pub(crate) fn check_outputs(&self, run_id: &str) -> Result<(), RunError> {
        let folder = RunFolder::choose(self.artifacts.as_deref(), run_id);
        folder.create_root()?;
        // The check creates the folder. The default one is left out, because its name has the ID of the run, which
        // changes if the Job turns out to be running already.
        if let Some(named_folder) = &self.artifacts {
            ArtifactsWriter::check_folder(named_folder)?;
        }
        if let Some(ledger) = folder.ledger_path(&self.rounds) {
            ArtifactsWriter::check_ledger(&ledger)?;
        }
        Ok(())
    }
}

impl Run<'_> {
    /// Collects the results of the scheduled cases from the pods of `job`, and records them as one run. A case that no
    /// pod reports makes the run inconclusive. The caller must finish the returned recording.
    pub(crate) async fn collect_from_pods(
        &self,
        schedule: &[ScheduledCase],
        job: &PodJob,
    ) -> Result<EndedRun, RunError> {
        let folder = RunFolder::choose(self.options.artifacts.as_deref(), self.id);
        folder.create_root()?;
        folder.claim(schedule)?;
        let ledger = folder.ledger_path(&self.options.rounds);
        // The inbox stores what the pods deliver: their files in the folder, and their lines of results in the ledger.
        let inbox = Inbox::open(folder.path(), self.id, ledger.as_deref())?;

        // What each pod is doing, for the progress display.
        let activities = Activities::new(schedule.len());
        let recording = self.start_merged_recording(&folder, &activities)?;
        let mut merger = CaseMerger {
            run: self,
            schedule,
            run_folder: &folder,
            activities,
            merged_case_numbers: BTreeSet::new(),
            summary: RunSummary::requiring(schedule),
        };

        let result = job.collect(inbox, &mut merger, self.stop).await;
        if let Ok(collected) = &result {
            merger.warn_of_missing_cases();
            if collected.has_leftovers {
                merger.summary.add_leftovers();
            }
        }
        Ok(EndedRun {
            summary: merger.summary,
            setup_error: result.err().map(SetupError::Pods),
            ledger,
            recording,
        })
    }
}

/// Merges the cases that the pods deliver into the run.
struct CaseMerger<'a> {
    run: &'a Run<'a>,
    schedule: &'a [ScheduledCase],
    run_folder: &'a RunFolder,
    activities: Activities,
    merged_case_numbers: BTreeSet<usize>,
    summary: RunSummary,
}

impl<'a> CaseMerger<'a> {
    /// Finds the case that a pod has delivered. `unit` is the case's number, counted from 1, such as `"3"`.
    fn find_case_by_number(&self, unit: &str) -> Option<&'a ScheduledCase> {
        let number: usize = unit.parse().ok()?;
        let index = number.checked_sub(1)?;
        self.schedule.get(index)
    }

    /// Warns if some cases got no result from any pod. Cases are rightly missing if
    /// `--until-fail` or a stop has ended the run early.
    fn warn_of_missing_cases(&self) {
        let missing = self.schedule.len() - self.merged_case_numbers.len();
        if missing > 0 && !self.run.should_end_early(self.summary) {
            self.warn(&format!(
                "{missing} of {} cases have no result",
                self.schedule.len()
            ));
        }
    }
}

impl Receiver for CaseMerger<'_> {
    /// Returns the numbers of the cases that have a result, so that a new pod skips those cases.
    fn earlier_results(&self) -> io::Result<Vec<String>> {
        Ok(self
            .merged_case_numbers
            .iter()
            .map(ToString::to_string)
            .collect())
    }

    /// Merges the case that a pod has delivered into the run. Ends the Job early once `--until-fail` has found a
    /// failure.
    fn receive(&mut self, delivery: &Delivery) -> io::Result<ControlFlow<()>> {
        let Some(case) = self.find_case_by_number(&delivery.unit) else {
            return Err(io::Error::other(
                "a pod has reported a case that this run does not have",
            ));
        };

        self.run
            .merge_case(case, self.run_folder, &mut self.summary)?;
        self.merged_case_numbers.insert(case.number);

        if self.run.has_found_wanted_failure(self.summary) {
            Ok(ControlFlow::Break(()))
        } else {
            Ok(ControlFlow::Continue(()))
        }
    }

    fn show(&self, text: &str) {
        self.run.events.note(text);
    }

    fn warn(&self, text: &str) {
        self.run.events.warn(text);
    }

    fn show_activity(&self, part: usize, text: Option<&str>) {
        self.activities.set(
            part,
            text.map(|text| format!("shard {}: {}", part + 1, text.trim())),
        );
    }
}
