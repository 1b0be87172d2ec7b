//! Makes one run of cases that have run apart: as jobs on this machine, or in pods.
//!
//! Such a case has a record of its own while it runs. When it has ended, that is appended to the run's, so all reports are those of a
//! run that had one case after the other.

use std::io;
use std::path::{Path, PathBuf};

use super::recording::{Recording, recorded_result};
use super::run::{Run, RunError, RunSummary};
use super::run_files::IN_PROGRESS_FOLDER;
use super::run_folder::RunFolder;
use super::schedule::ScheduledCase;
use joinder_checks::judge::CaseResult;
use joinder_model::event::{Event, EventRecord};
use joinder_model::record::{EndEvent, describe_damage, read_events};
use joinder_report::{Activities, ArtifactsWriter, Reporter};
use joinder_system::secret::MASK;

/// The folder with a case's own record.
pub(super) fn own_record_folder(run_folder: &Path, case: &ScheduledCase) -> PathBuf {
    run_folder
        .join(IN_PROGRESS_FOLDER)
        .join(format!("case-{}", case.number))
}

impl Run<'_> {
    /// Starts to show and write the events of a run whose cases run separately, in jobs or in pods, and are added to it
    /// when they have ended. `activities` says what each job or pod is doing, for the progress display.
    pub fn start_merged_recording(
        &self,
        folder: &RunFolder,
        activities: &Activities,
    ) -> Result<Recording, RunError> {
        // No file of results (ledger) is opened here. Its lines describe the machine, so each job or pod writes its
        // own.
        let artifacts = ArtifactsWriter::create(folder.path())?;
        let reporter = Reporter::new(Some(artifacts), self.options.display)
            .for_merged_cases(activities.clone())
            .stopping_with(&self.stop.abort);

        let engine = match self.engine {
            Some(engine) => engine.info.describe(),
            None => "engines of the pods".to_owned(),
        };
        let recording = Recording::start_with_engine_name(reporter, self.events, self.id, engine);
        self.events.publish(Event::MergingStarted);
        Ok(recording)
    }

    /// Appends the record of a case that has ended to that of the run, and adds its result to `summary`. `localize` rewrites the
    /// paths in a note that another machine has written.
    pub fn merge_case(
        &self,
        case: &ScheduledCase,
        folder: &RunFolder,
        summary: &mut RunSummary,
        localize: &dyn Fn(&str) -> String,
    ) -> io::Result<()> {
        let record = read_all_events(&own_record_folder(folder.path(), case))?;
        let Some(RecordedCase { mut events, result }) = RecordedCase::cut_from(record) else {
            return Err(io::Error::other(format!(
                "the record of {} is incomplete",
                case.name()
            )));
        };

        // `cut_from` makes `CaseStarted` the first event. The record may come from a pod, so its paths are replaced by
        // local ones.
        let case_started = &mut events[0];
        check_matches_schedule(case_started, case)?;
        self.use_local_file_and_command(case_started, case);
        for entry in &mut events {
            if let Event::Note { text } = &mut entry.event {
                *text = localize(text);
            }
        }

        // If the run uses its default folder, `_artifacts/latest` points at it as soon as it has a case.
        folder.update_latest_link();
        self.events.append_case(events);
        summary.add(&result, self.options.inconclusive);
        Ok(())
    }

    /// A `CaseStarted` event may come from a pod, which has the user's files under other paths. This puts in the local
    /// path of the workflow, and the local command that runs the case again.
    fn use_local_file_and_command(&self, start: &mut EventRecord, case: &ScheduledCase) {
        if let Event::CaseStarted {
            file,
            repeat_command,
            ..
        } = &mut start.event
        {
            file.clone_from(&case.plan.file);
            *repeat_command = (self.repeat_command)(case);
        }
    }
}

/// Fails if a `CaseStarted` event is not that of this scheduled case: its name, its number or the number of cases differs.
fn check_matches_schedule(start: &EventRecord, case: &ScheduledCase) -> io::Result<()> {
    let Event::CaseStarted {
        index,
        case_count,
        case: name,
        ..
    } = &start.event
    else {
        return Ok(());
    };
    // A name with a masked secret cannot be compared.
    let has_other_name = *name != case.name() && !name.contains(MASK);
    if has_other_name || *index != case.number || *case_count != case.schedule_length {
        return Err(io::Error::other(
            "a pod has planned other cases; do the workflows depend on the environment?",
        ));
    }
    Ok(())
}

/// Reads the record of one case. Fails if it is damaged.
fn read_all_events(record_folder: &Path) -> io::Result<Vec<EventRecord>> {
    let mut events = Vec::new();
    let warnings =
        read_events(record_folder, |entry| events.push(entry.clone())).map_err(io::Error::other)?;

    // Such a record ends with its case, so it needs no end of a run.
    match describe_damage(&warnings.messages(EndEvent::Present)) {
        Some(damage) => Err(io::Error::other(format!(
            "{}: {damage}",
            record_folder.display()
        ))),
        None => Ok(events),
    }
}

/// A case that has ended.
struct RecordedCase {
    /// From `CaseStarted` to `CaseFinished`.
    events: Vec<EventRecord>,
    result: CaseResult,
}

impl RecordedCase {
    /// Drops the events before the start of a case and after its end. Returns `None` if either is missing.
    fn cut_from(mut events: Vec<EventRecord>) -> Option<Self> {
        let start = events
            .iter()
            .position(|entry| matches!(entry.event, Event::CaseStarted { .. }))?;
        events.drain(..start);

        let end = events
            .iter()
            .position(|entry| matches!(entry.event, Event::CaseFinished { .. }))?;
        events.truncate(end + 1);

        let result = recorded_result(&events[end].event)?;
        Some(Self { events, result })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planner::{PlanOptions, plan_text};
    use joinder_model::record::fixture::{record_text, run_folder};
    use joinder_model::state::fixture::RunFixture;

    #[test]
    fn a_case_that_ends_before_it_starts_is_incomplete() {
        let mut fixture = RunFixture::new();
        fixture.finish_case(1, None);
        fixture.start_task(1, "init");
        fixture.start_case(&[]);

        assert!(RecordedCase::cut_from(fixture.entries).is_none());
    }

    #[test]
    fn a_record_that_has_lost_an_event_is_not_merged() {
        let mut entries = RunFixture::passing().entries;
        entries.remove(4);

        let error =
            read_all_events(run_folder(&record_text(&entries)).path()).expect_err("refused");

        assert!(error.to_string().contains("1 event is missing"), "{error}");
    }

    #[test]
    fn another_case_with_the_same_number_is_not_merged() {
        let mut fixture = RunFixture::new();
        fixture.start_case(&[]);
        let start = fixture.entries.last().expect("an event");
        let text = "{version: 2, tasks: [{name: init, init: {}}]}";

        for (path, is_accepted) in [("parallel.yaml", true), ("other.yaml", false)] {
            let mut file =
                plan_text(Path::new(path), text, &PlanOptions::default(), None).expect("it plans");
            let case = ScheduledCase::single(file.plans.remove(0), 1);

            assert_eq!(check_matches_schedule(start, &case).is_ok(), is_accepted);
        }
    }
}
