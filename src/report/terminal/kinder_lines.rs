//! kinder's lines for a terminal or a build log: each task with its full command, then its result. Pure.

use crate::event::{Event, Outcome, TaskPlan};
use crate::report::kinder_format::{KINDER_LANGUAGE, outcome_result};
use crate::report::task_names::numbered_name;
use crate::text::style::make_printable;

#[derive(Debug, Default)]
pub struct KinderLines {
    /// Of the current case; none if it is not in kinder's language.
    tasks: Vec<TaskPlan>,
}

impl KinderLines {
    /// The lines for an event, with line ends; usually none.
    pub fn apply(&mut self, event: &Event) -> String {
        let lines = match event {
            Event::CaseStarted {
                language, tasks, ..
            } => {
                self.tasks = if *language == KINDER_LANGUAGE {
                    tasks.clone()
                } else {
                    Vec::new()
                };
                None
            }
            Event::TaskStarted { index, .. } => self.find_task(*index).map(Self::task_header),
            Event::TaskFinished {
                index,
                outcome,
                counts_as_failure: counts,
                ..
            } => self
                .find_task(*index)
                .map(|task| Self::task_end(task, outcome, *counts)),
            _ => None,
        };
        lines.unwrap_or_default()
    }

    /// Printed before a task, and all that a dry run prints.
    pub fn task_header(task: &TaskPlan) -> String {
        format!(
            "# {}\n{}\n\n",
            numbered_name(task.index, &task.name),
            make_printable(&task.summary)
        )
    }

    fn task_end(task: &TaskPlan, outcome: &Outcome, fails_case: bool) -> String {
        // a skipped task never started, so its header is still missing
        let header = match outcome {
            Outcome::Skipped { .. } => Self::task_header(task),
            _ => String::new(),
        };

        let result = outcome_result(outcome, fails_case);
        let message = result.message().unwrap_or("completed!");
        format!("{header} {}\n\n", make_printable(message))
    }

    fn find_task(&self, index: usize) -> Option<&TaskPlan> {
        self.tasks.iter().find(|task| task.index == index)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::report::ci::junit;
    use crate::report::task_logs::{LogFormat, render_header};
    use crate::state::fixture::{RunFixture, final_state};

    fn in_kinder_language(mut script: RunFixture) -> RunFixture {
        for entry in &mut script.entries {
            if let Event::CaseStarted { language, .. } = &mut entry.event {
                *language = KINDER_LANGUAGE;
            }
        }
        script
    }

    fn failed(reason: &str) -> Outcome {
        Outcome::Failed {
            reason: reason.into(),
        }
    }

    fn skipped() -> Outcome {
        Outcome::Skipped {
            reason: "skipping because a predecessor task failed".into(),
        }
    }

    fn printed(script: &RunFixture) -> String {
        let mut lines = KinderLines::default();
        script
            .entries
            .iter()
            .map(|entry| lines.apply(&entry.event))
            .collect()
    }

    #[test]
    fn the_junit_file_has_kinders_shape_and_nothing_else() {
        let limit = Duration::from_mins(5);
        let mut script = RunFixture::new();
        script.start_case(&[
            ("pass", 300),
            ("fail", 300),
            ("late", 300),
            ("ignored", 300),
            ("task-05", 300),
            ("skipped", 300),
        ]);
        script.start_task(1, "pass");
        script.finish_task(1, "pass", Outcome::Passed, false);
        script.finish_task(2, "fail", failed("exit status 3"), true);
        script.finish_task(3, "late", Outcome::TimedOut { timeout: limit }, true);
        script.finish_task(4, "ignored", failed("exit status 4"), false);
        script.finish_task(5, "task-05", Outcome::Stopped, true);
        script.finish_task(6, "skipped", skipped(), false);
        let script = in_kinder_language(script);

        let run = final_state(&script);
        let case = run.cases().next().expect("a case");
        let xml = junit::render_case(case, script.now()).expect("written");

        insta::assert_snapshot!("kinders_junit", String::from_utf8(xml).expect("UTF-8"));
    }

    #[test]
    fn lines_are_kinders() {
        let mut script = RunFixture::new();
        script.start_case(&[("pass", 300), ("fail", 300), ("skipped", 300)]);
        script.start_task(1, "pass");
        script.finish_task(1, "pass", Outcome::Passed, false);
        script.start_task(2, "fail");
        script.finish_task(2, "fail", failed("exit status 3"), true);
        script.finish_task(3, "skipped", skipped(), false);

        assert_eq!(printed(&script), "", "of version 2 kinder says nothing");
        insta::assert_snapshot!("kinders_lines", printed(&in_kinder_language(script)));
    }

    #[test]
    fn a_log_begins_with_kinders_header() {
        let run = final_state(&in_kinder_language(RunFixture::failing()));
        let case = run.cases().next().expect("a case");

        let header = render_header(&case.tasks[1].plan, LogFormat::Kinder);

        insta::assert_snapshot!("kinders_header", header);
    }
}
