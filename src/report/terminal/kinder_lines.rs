//! kinder's lines for a terminal or a build log: each task with its full command, then its result. Pure.

use crate::event::{Event, Outcome, TaskPlan};
use crate::report::kinder_format::{KINDER_LANGUAGE, outcome_result};
use crate::report::task_names::numbered_name;
use crate::text::style::plain;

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
            Event::TaskStarted { index, .. } => self.find_task(*index).map(Self::begin),
            Event::TaskFinished {
                index,
                outcome,
                counts,
                ..
            } => self
                .find_task(*index)
                .map(|task| Self::task_end(task, outcome, *counts)),
            _ => None,
        };
        lines.unwrap_or_default()
    }

    /// Printed before a task, and all that a dry run prints.
    // RENAME: task_header
    pub fn begin(task: &TaskPlan) -> String {
        format!(
            "# {}\n{}\n\n",
            numbered_name(task.index, &task.name),
            plain(&task.what)
        )
    }

    fn task_end(task: &TaskPlan, outcome: &Outcome, fails_case: bool) -> String {
        // a skipped task never started, so its header is still missing
        let header = match outcome {
            Outcome::Skipped { .. } => Self::begin(task),
            _ => String::new(),
        };

        let result = outcome_result(outcome, fails_case);
        let message = result.message().unwrap_or("completed!");
        format!("{header} {}\n\n", plain(message))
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
    use crate::state::fixture::{Script, run_of};

    fn in_kinder_language(mut script: Script) -> Script {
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

    fn printed(script: &Script) -> String {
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
        let mut script = Script::new();
        script.start_case(&[
            ("pass", 300),
            ("fail", 300),
            ("late", 300),
            ("ignored", 300),
            ("task-05", 300),
            ("skipped", 300),
        ]);
        script.starts(1, "pass");
        script.ends(1, "pass", Outcome::Passed, false);
        script.ends(2, "fail", failed("exit status 3"), true);
        script.ends(3, "late", Outcome::TimedOut { limit }, true);
        script.ends(4, "ignored", failed("exit status 4"), false);
        script.ends(5, "task-05", Outcome::Stopped, true);
        script.ends(6, "skipped", skipped(), false);
        let script = in_kinder_language(script);

        let run = run_of(&script);
        let case = run.cases().next().expect("a case");
        let xml = junit::render_case(case, script.now()).expect("written");

        insta::assert_snapshot!("kinders_junit", String::from_utf8(xml).expect("UTF-8"));
    }

    #[test]
    fn lines_are_kinders() {
        let mut script = Script::new();
        script.start_case(&[("pass", 300), ("fail", 300), ("skipped", 300)]);
        script.starts(1, "pass");
        script.ends(1, "pass", Outcome::Passed, false);
        script.starts(2, "fail");
        script.ends(2, "fail", failed("exit status 3"), true);
        script.ends(3, "skipped", skipped(), false);

        assert_eq!(printed(&script), "", "of version 2 kinder says nothing");
        insta::assert_snapshot!("kinders_lines", printed(&in_kinder_language(script)));
    }

    #[test]
    fn a_log_begins_with_kinders_header() {
        let run = run_of(&in_kinder_language(Script::failing()));
        let case = run.cases().next().expect("a case");

        let header = render_header(&case.tasks[1].plan, LogFormat::Kinder);

        insta::assert_snapshot!("kinders_header", header);
    }
}
