//! Makes one run of cases that have run apart: as jobs on this machine, or in pods.
//!
//! Such a case has a record of its own while it runs. When it has ended, that is appended to the run's, so all reports are those of a
//! run that had one case after the other.

use std::io;
use std::path::{Path, PathBuf};

use super::decision::CaseResult;
use super::recording::Recording;
use super::run::{Run, RunError, RunSummary};
use super::run_folder::RunFolder;
use super::schedule::ScheduledCase;
use crate::event::{Event, EventRecord};
use crate::pods::{IN_PROGRESS_FOLDER, with_local_paths};
use crate::record::read_events;
use crate::report::{Activities, ArtifactsWriter, Reporter};

/// The folder with a case's own record.
pub(super) fn own_record_folder(run_folder: &Path, case: &ScheduledCase) -> PathBuf {
    run_folder
        .join(IN_PROGRESS_FOLDER)
        .join(format!("case-{}", case.number))
}

impl Run<'_> {
    /// Starts to show and write the events of a run whose cases run separately and are merged into it afterwards.
    ///
    /// This recording writes no ledger. A line of the ledger describes the machine on which its round ran, so the job
    /// or pod that runs the round writes the line.
    pub(super) fn start_merged_recording(
        &self,
        folder: &RunFolder,
        activities: &Activities,
    ) -> Result<Recording, RunError> {
        let artifacts = ArtifactsWriter::create(folder.path())?;
        let reporter = Reporter::new(Some(artifacts), self.options.verbose)
            .for_merged_cases(activities.clone());

        let engine = self.engine.map_or_else(
            || "engines of the pods".to_owned(),
            |engine| engine.info.describe(),
        );
        let recording = Recording::start_with_engine_name(reporter, self.events, self.id, engine);
        self.events.publish(Event::MergingStarted);
        Ok(recording)
    }

    /// Appends the record of a case that has ended to that of the run, and adds its result to `summary`.
    pub(super) fn merge_case(
        &self,
        case: &ScheduledCase,
        folder: &RunFolder,
        summary: &mut RunSummary,
    ) -> io::Result<()> {
        let mut events = Vec::new();
        read_events(&own_record_folder(folder.path(), case), |entry| {
            events.push(entry.clone());
        })
        .map_err(io::Error::other)?;

        let start = events
            .iter()
            .position(|entry| matches!(entry.event, Event::CaseStarted { .. }));
        let end = events
            .iter()
            .enumerate()
            .find_map(|(index, entry)| Some((index, recorded_result(entry)?)));
        let (Some(start), Some((end, result))) = (start, end) else {
            return Err(io::Error::other(format!(
                "the record of {} is incomplete",
                case.name()
            )));
        };
        // Keep only the events from the start of the case to its end. The merged run has its own start and end.
        events.truncate(end + 1);
        events.drain(..start);

        self.describe_as_planned_here(&mut events[0], case)?;
        for entry in &mut events {
            if let Event::Note { text } = &mut entry.event {
                *text = with_local_paths(text, folder.path());
            }
        }

        folder.update_latest_link();
        self.events.append_case(events);
        summary.add(&result, self.options.inconclusive);
        Ok(())
    }

    /// Rewrites the `CaseStarted` event of a merged case with the workflow path and the repeat command of this process,
    /// because a pod has the user's files under other paths. Fails if the event has another case number or another
    /// number of cases than the schedule here.
    fn describe_as_planned_here(
        &self,
        start: &mut EventRecord,
        case: &ScheduledCase,
    ) -> io::Result<()> {
        if let Event::CaseStarted {
            index,
            case_count,
            file,
            repeat_command,
            ..
        } = &mut start.event
        {
            if (*index, *case_count) != (case.number, case.schedule_length) {
                return Err(io::Error::other(
                    "a pod has planned other cases; do the workflows depend on the environment?",
                ));
            }
            file.clone_from(&case.plan.file);
            *repeat_command = (self.repeat_command)(case);
        }
        Ok(())
    }
}

/// Reads the result of a case from its `CaseFinished` event. Returns `None` for any other event.
fn recorded_result(entry: &EventRecord) -> Option<CaseResult> {
    let Event::CaseFinished {
        failed_task,
        inconclusive,
        has_leftovers,
        stopped,
        ..
    } = &entry.event
    else {
        return None;
    };
    Some(CaseResult {
        first_failure: failed_task.clone(),
        inconclusive: *inconclusive,
        has_leftovers: *has_leftovers,
        stopped: *stopped,
    })
}
