//! The output of a run whose cases run at the same time, and arrive whole when they have ended.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::live_view::TerminalSize;
use super::output_mode::{LogReader, OutputMode, View};
use super::render_event::{render_case_end, render_event};
use crate::case_queries::describe_case_counts;
use joinder_model::event::{Event, EventRecord};
use joinder_model::state::{Case, CaseStatus, RunState};
use joinder_model::text::style::{StyledLine, one_line, truncate_to_width};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::lock;

/// What each job or part is doing, for the live view. Clones share it.
#[derive(Clone, Debug)]
pub struct Activities {
    case_count: usize,
    by_worker: Arc<Mutex<BTreeMap<usize, String>>>,
}

impl Activities {
    pub fn new(case_count: usize) -> Self {
        Self {
            case_count,
            by_worker: Arc::default(),
        }
    }

    /// `None` removes the worker's line.
    pub fn set(&self, worker: usize, text: Option<String>) {
        let mut by_worker = lock(&self.by_worker);
        match text {
            Some(text) => by_worker.insert(worker, text),
            None => by_worker.remove(&worker),
        };
    }
}

/// Shows one line for a case that has passed, and all lines of any other.
pub(crate) struct MergedOutput {
    activities: Activities,
    lines_of_case: String,
    warnings_of_case: String,
}

impl MergedOutput {
    pub(crate) fn new(activities: Activities) -> Self {
        Self {
            activities,
            lines_of_case: String::new(),
            warnings_of_case: String::new(),
        }
    }

    /// The text to print now for an event, which must already be applied to `run`. The lines of a
    /// case are held back until it ends.
    pub(crate) fn render_or_hold_back(
        &mut self,
        entry: &EventRecord,
        run: &RunState,
        mode: OutputMode,
        now: Stamp,
    ) -> String {
        if let Some(case) = run.just_ended() {
            return self.take_held_lines(case, mode) + &render_case_end(case, now, run, mode);
        }

        let text = render_event(entry, run, mode);
        let is_outside_of_case = run.current_case.is_none();
        if is_outside_of_case {
            return text;
        }
        self.hold_back(&entry.event, &text);
        String::new()
    }

    fn hold_back(&mut self, event: &Event, text: &str) {
        if matches!(event, Event::Warning { .. }) {
            self.warnings_of_case += text;
        }
        self.lines_of_case += text;
    }

    /// Takes the lines that were held back for a case that has ended, and returns those that are to be printed.
    fn take_held_lines(&mut self, case: &Case, mode: OutputMode) -> String {
        let all_lines = std::mem::take(&mut self.lines_of_case);
        let warnings = std::mem::take(&mut self.warnings_of_case);

        // A CI system folds the lines of a case, but a person would have to scroll past them.
        let wants_short_output = mode.reader == LogReader::Person && mode.view != View::Verbose;
        if wants_short_output && case.status() == CaseStatus::Passed {
            warnings
        } else {
            all_lines
        }
    }

    /// The lines of the live view: what each of the run's parallel workers is doing, and the totals.
    pub(crate) fn render_frame(
        &self,
        run: &RunState,
        now: Stamp,
        size: TerminalSize,
    ) -> Vec<StyledLine> {
        let by_worker = lock(&self.activities.by_worker);
        // The view uses half of the terminal, so that earlier output stays visible.
        let mut lines = activity_lines(&by_worker, size.rows / 2);
        lines.push(StyledLine::faint(self.describe_totals(run, now)));

        for line in &mut lines {
            line.text = truncate_to_width(&one_line(&line.text), size.usable_columns());
        }
        lines
    }

    /// The last line of the live view: how many cases have ended with which result, and the time since the run began.
    fn describe_totals(&self, run: &RunState, now: Stamp) -> String {
        let elapsed = run.began.map(|start| now.since(start)).unwrap_or_default();
        format!(
            "{} of {} cases: {} · {} in all",
            run.finished_cases.len(),
            self.activities.case_count,
            describe_case_counts(&run.finished_cases),
            human_duration(elapsed)
        )
    }
}

/// A line for each of the first `max_shown` activities, followed by a line that counts the others.
fn activity_lines(by_worker: &BTreeMap<usize, String>, max_shown: usize) -> Vec<StyledLine> {
    let mut lines: Vec<StyledLine> = by_worker
        .values()
        .take(max_shown)
        .map(|text| StyledLine::plain(format!("▶ {text}")))
        .collect();

    let hidden = by_worker.len() - lines.len();
    if hidden > 0 {
        lines.push(StyledLine::faint(format!("  … and {hidden} more")));
    }
    lines
}
