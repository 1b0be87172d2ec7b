//! `--on kubernetes`: a run whose cases come from the pods of a Job.

use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;

use super::collector::Receiver;
use super::delivery::Delivery;
use super::inbox::Inbox;
use super::job::PodJob;
use super::outbox::Outbox;
use super::pod_folder::with_local_paths;
use joinder_report::{Activities, ArtifactsWriter};
use joinder_run::runner::{
    CaseSender, EndedRun, Run, RunError, RunFolder, RunOptions, RunSummary, ScheduledCase,
};

/// Checks that the run's artifacts folder and its file of results (the ledger) can be written. This is done before
/// the Kubernetes Job is started, so that no pod works on results that cannot be stored.
pub fn check_outputs(options: &RunOptions, run_id: &str) -> Result<(), RunError> {
    let folder = RunFolder::choose(options.artifacts.as_deref(), run_id);
    folder.create_root()?;
    // The check creates the folder. The default one is left out, because its name has the ID of the run, which
    // changes if the Job turns out to be running already.
    if let Some(named_folder) = &options.artifacts {
        ArtifactsWriter::check_folder(named_folder)?;
    }
    if let Some(ledger) = folder.ledger_path(&options.rounds) {
        ArtifactsWriter::check_ledger(&ledger)?;
    }
    Ok(())
}

/// Collects the results of the scheduled cases from the pods of `job`, and records them as one run. A case that no
/// pod reports makes the run inconclusive. The caller must finish the returned recording.
pub async fn collect_cases(
    run: &Run<'_>,
    schedule: &[ScheduledCase],
    job: &PodJob,
) -> anyhow::Result<EndedRun> {
    let folder = RunFolder::choose(run.options.artifacts.as_deref(), run.id);
    folder.create_root().map_err(RunError::from)?;
    folder.claim(schedule).map_err(RunError::from)?;
    let ledger = folder.ledger_path(&run.options.rounds);
    // The inbox stores what the pods deliver: their files in the folder, and their lines of results in the ledger.
    let inbox = Inbox::open(folder.path(), run.id, ledger.as_deref())?;

    // What each pod is doing, for the progress display.
    let activities = Activities::new(schedule.len());
    let recording = run.start_merged_recording(&folder, &activities)?;
    let mut merger = CaseMerger {
        run,
        schedule,
        run_folder: &folder,
        activities,
        merged_case_numbers: BTreeSet::new(),
        summary: RunSummary::requiring(schedule),
    };

    let result = job.collect(inbox, &mut merger, run.stop).await;
    if let Ok(collected) = &result {
        merger.warn_of_missing_cases();
        if collected.has_leftovers {
            merger.summary.add_leftovers();
        }
    }
    Ok(EndedRun {
        summary: merger.summary,
        setup_error: result.err().map(Into::into),
        ledger,
        recording,
    })
}

impl CaseSender for Outbox {
    fn send_case(&self, number: usize, artifacts: &[PathBuf]) -> io::Result<()> {
        // Only `joinder explore` keeps a journal.
        let journal_lines = Vec::new();
        self.send(&number.to_string(), journal_lines, artifacts)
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

        let folder = self.run_folder;
        let localize = |text: &str| with_local_paths(text, folder.path());
        (self.run).merge_case(case, folder, &mut self.summary, &localize)?;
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
