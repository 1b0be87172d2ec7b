//! The cases of an earlier run that have not passed, from its events.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::recording::recorded_result;
use joinder_checks::judge::Conclusion;
use joinder_model::event::Event;
use joinder_model::record::{EndEvent, RecordError, events_file, read_events_with_secrets};

/// The exit codes of a run whose cases have all passed: without leftovers, and with them.
const PASSING_EXIT_CODES: [u8; 2] = [0, 101];
const FAILING_EXIT_CODE: u8 = 100;

/// A case to be run again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCase {
    pub name: String,
    /// As given on the command line; empty if the case did not come from a file.
    pub file: String,
    pub matrix_values: Vec<(String, String)>,
    pub seed: u64,
    /// Variables from the command line.
    pub vars: Vec<(String, String)>,
    pub repeat_command: String,
}

/// What an earlier run leaves to be run again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCases {
    /// In the order of the run.
    pub cases: Vec<FailedCase>,
    /// What is missing or damaged in its record.
    pub warnings: Vec<String>,
    /// Whether the run had cases that its record does not describe. They can neither be run again nor count as passed.
    pub lacks_cases: bool,
}

/// Reads which cases of the run in `dir` failed, were inconclusive, were stopped or never ended, so that they can be run again.
///
/// # Errors
/// If the events cannot be used, or contain no failure but are incomplete.
pub fn read_failed_cases(dir: &Path) -> Result<FailedCases, RecordError> {
    let mut progress = RunProgress::default();
    let file_warnings = read_events_with_secrets(dir, |record| progress.apply(record.event))?;

    // Only a run's last event has the exit code, so without one the end of the file is missing.
    let end_event = EndEvent::present_if_some(progress.exit_code);
    let mut warnings = file_warnings.messages(end_event);
    warnings.extend(progress.describe_unstarted_cases());

    let lacks_cases = progress.lacks_cases();
    let cases: Vec<FailedCase> = progress.not_passed.into_values().collect();
    if cases.is_empty() {
        confirm_nothing_failed(dir, progress.exit_code, &warnings)?;
    }
    Ok(FailedCases {
        cases,
        warnings,
        lacks_cases,
    })
}

/// Checks that a run whose events show no failed case really had no failure. The events cannot be trusted if the run's
/// exit code is not that of a pass, or if there are `warnings` about missing or damaged events.
fn confirm_nothing_failed(
    dir: &Path,
    exit_code: Option<u8>,
    warnings: &[String],
) -> Result<(), RecordError> {
    let path = events_file(dir);

    if let Some(exit_code) = exit_code
        && !PASSING_EXIT_CODES.contains(&exit_code)
    {
        return Err(RecordError::FailureNotRecorded { path, exit_code });
    }
    if !warnings.is_empty() {
        let warnings = warnings.to_vec();
        return Err(RecordError::IncompleteWithoutFailure { path, warnings });
    }
    Ok(())
}

/// The cases of a run, by their indexes.
#[derive(Default)]
struct RunProgress {
    planned_count: usize,
    cases_per_round: usize,
    started: BTreeSet<usize>,
    not_passed: BTreeMap<usize, FailedCase>,
    exit_code: Option<u8>,
}

impl RunProgress {
    /// Updates the progress with the next event of the run. A case counts as not passed from its start until an event
    /// shows that it has passed.
    fn apply(&mut self, event: Event) {
        match event {
            Event::CaseStarted {
                index,
                case_count,
                rounds,
                case: name,
                file,
                matrix_values,
                seed,
                vars,
                repeat_command,
                ..
            } => {
                self.planned_count = case_count;
                self.cases_per_round = case_count.div_ceil(rounds.max(1) as usize);
                self.started.insert(index);
                let case = FailedCase {
                    name,
                    file,
                    matrix_values,
                    seed,
                    vars,
                    repeat_command,
                };
                self.not_passed.insert(index, case);
            }
            Event::CaseFinished { index, .. } if ends_passed_case(&event) => {
                self.not_passed.remove(&index);
            }
            Event::RunFinished { exit_code, .. } => self.exit_code = Some(exit_code),
            _ => {}
        }
    }

    fn lacks_cases(&self) -> bool {
        // `--until-fail` leaves out the rounds after a failure on purpose.
        let required_count = if self.exit_code == Some(FAILING_EXIT_CODE) {
            self.cases_per_round.max(self.started.len())
        } else {
            self.planned_count
        };
        (1..=required_count).any(|index| !self.started.contains(&index))
    }

    /// A warning if some of the planned cases never started, as when `--until-fail` has ended the run early.
    fn describe_unstarted_cases(&self) -> Option<String> {
        let planned = self.planned_count;
        match planned.saturating_sub(self.started.len()) {
            0 => None,
            unstarted => Some(format!("{unstarted} of {planned} cases never started")),
        }
    }
}

/// Leftovers are no reason to run a case again.
fn ends_passed_case(event: &Event) -> bool {
    recorded_result(event).is_some_and(|result| {
        result
            .conclusions()
            .all(|conclusion| matches!(conclusion, Conclusion::Passed | Conclusion::Leftovers))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::EventRecord;
    use joinder_model::record::fixture::{compressed_run_folder, record_text, run_folder};
    use joinder_model::state::fixture::RunFixture;

    fn error_for(entries: &[EventRecord]) -> String {
        let dir = run_folder(&record_text(entries));
        read_failed_cases(dir.path())
            .expect_err("refused")
            .to_string()
    }

    #[test]
    fn cases_that_failed_or_have_no_end_are_run_again() {
        let dir = run_folder(&record_text(&RunFixture::matrix().entries));

        let cases = read_failed_cases(dir.path()).expect("read").cases;

        let values_and_seeds: Vec<_> = cases
            .iter()
            .map(|case| (case.matrix_values[0].1.as_str(), case.seed))
            .collect();
        assert_eq!(values_and_seeds, [("parallel", 7), ("it's all", 7)]);
        assert!(read_failed_cases(&dir.path().join("no-such-run")).is_err());
    }

    #[test]
    fn a_record_that_has_lost_its_failed_case_is_refused() {
        let mut entries = RunFixture::failing().entries;
        entries.retain(|entry| !matches!(entry.event, Event::CaseStarted { .. }));

        let error = error_for(&entries);

        assert!(
            error.contains("exit code 100, but no failed case is recorded"),
            "{error}"
        );
    }

    #[test]
    fn a_run_that_was_stopped_after_a_passed_case_is_refused() {
        let first_case: Vec<EventRecord> = RunFixture::matrix()
            .entries
            .into_iter()
            .take_while(|entry| !matches!(entry.event, Event::CaseStarted { index: 2, .. }))
            .collect();

        let error = error_for(&first_case);

        assert!(
            error.contains("the run has no end") && error.contains("never started"),
            "{error}"
        );
    }

    #[test]
    fn an_error_names_the_file_that_was_read() {
        let mut entries = RunFixture::failing().entries;
        entries.retain(|entry| !matches!(entry.event, Event::CaseStarted { .. }));
        let dir = compressed_run_folder(&record_text(&entries));

        let error = read_failed_cases(dir.path()).expect_err("refused");

        assert!(error.to_string().contains("events.jsonl.gz"), "{error}");
    }

    #[test]
    fn a_run_that_ended_before_its_first_case_is_refused() {
        let mut fixture = RunFixture::new();
        fixture.publish(Event::RunFinished {
            exit_code: 143,
            duration: std::time::Duration::ZERO,
        });

        assert!(error_for(&fixture.entries).contains("exit code 143"));
    }
}
