//! What `joinder test workflow` prints on standard output, as kinder does.

use std::io::IsTerminal;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use joinder_checks::plan::Plan;
use joinder_frontend::stdout;
use joinder_model::event::{Event, EventRecord, Outcome};
use joinder_model::state::Bus;
use joinder_model::text::make_printable;
use joinder_report::{KinderLines, Printer, sanitize_for_output};

/// The output of `--dry-run`.
pub fn describe_plan_as_kinder(plan: &Plan) -> String {
    plan.outline()
        .iter()
        .map(KinderLines::task_header)
        .collect()
}

/// Prints kinder's lines while a run goes on. A closed standard output does not change the result of the run.
pub struct KinderConsole {
    printer: JoinSet<TaskCounts>,
}

impl KinderConsole {
    pub fn start(events: &Bus) -> Self {
        let mut printer = JoinSet::new();
        printer.spawn(print_events(events.subscribe()));
        Self { printer }
    }

    /// Waits until the bus is closed, and prints kinder's last lines.
    pub async fn finish(self, took: Duration, has_complete_record: bool) {
        // The set has only one task.
        if let Some(counts) = self.printer.join_all().await.pop() {
            let summary = counts.summary(took, has_complete_record);
            let _ = stdout::print_text(&make_printable(&summary));
        }
    }
}

/// Prints log lines about the tasks, in the format of the tool kinder, until the event bus is closed. Returns how many
/// tasks passed, failed and were skipped.
async fn print_events(mut events: mpsc::UnboundedReceiver<EventRecord>) -> TaskCounts {
    // A terminal shows a live view of the progress instead.
    let is_terminal = std::io::stdout().is_terminal();
    let printer = Printer::for_lines(std::io::stdout());
    let mut formatter = KinderLines::default();
    let mut counts = TaskCounts::default();

    while let Some(EventRecord { event, .. }) = events.recv().await {
        counts.add(&event);
        let text = formatter.render_event(&event);
        if !is_terminal && !text.is_empty() {
            printer.print(&sanitize_for_output(&text));
        }
    }
    printer.finish();
    counts
}

#[derive(Debug, Default)]
struct TaskCounts {
    total: usize,
    passed: usize,
    failed: usize,
    skipped: usize,
    /// An invariant can fail a case whose tasks have all passed.
    has_case_failed: bool,
}

impl TaskCounts {
    /// Counts the tasks that a case announces, and the result of each finished task.
    fn add(&mut self, event: &Event) {
        match event {
            Event::CaseStarted { tasks, .. } => self.total += tasks.len(),
            Event::TaskFinished {
                outcome,
                counts_as_failure,
                ..
            } => self.add_finished_task(outcome, *counts_as_failure),
            Event::CaseFinished {
                failed_task,
                inconclusive,
                ..
            } => self.has_case_failed |= failed_task.is_some() || *inconclusive,
            _ => {}
        }
    }

    /// As in kinder, a task whose failure is ignored counts as passed.
    fn add_finished_task(&mut self, outcome: &Outcome, counts_as_failure: bool) {
        if matches!(outcome, Outcome::Skipped { .. }) {
            self.skipped += 1;
        } else if counts_as_failure || *outcome == Outcome::Stopped {
            self.failed += 1;
        } else {
            self.passed += 1;
        }
    }

    /// Formats the lines that kinder prints at the end of a run. `has_complete_record` is false if some artifacts
    /// could not be written, in which case the run is reported as failed.
    fn summary(&self, took: Duration, has_complete_record: bool) -> String {
        let Self {
            total,
            passed,
            failed,
            skipped,
            has_case_failed,
        } = self;
        let is_success =
            !has_case_failed && *failed == 0 && passed + skipped == *total && has_complete_record;
        let result = if is_success { "SUCCESS!" } else { "FAIL!" };
        let advice = if *has_case_failed && passed + skipped == *total {
            "no task has failed, but an invariant has not passed; see junit_runner.xml and report.html"
        } else {
            "see junit_runner.xml and task logs files for more details"
        };

        format!(
            "Ran {} of {total} tasks in {:.3} seconds\n\
             {result} -- {passed} tasks Passed | {failed} Failed | {skipped} Skipped\n\n\
             {advice}\n\n",
            passed + failed,
            took.as_secs_f64()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_without_a_failed_task_names_the_invariants() {
        for (passed, failed, names_invariant) in [(2, 0, true), (1, 1, false)] {
            let counts = TaskCounts {
                total: 2,
                passed,
                failed,
                skipped: 0,
                has_case_failed: true,
            };

            let summary = counts.summary(Duration::ZERO, true);

            assert!(summary.contains("FAIL!"), "{summary}");
            assert_eq!(
                summary.contains("an invariant"),
                names_invariant,
                "{summary}"
            );
        }
    }
}
