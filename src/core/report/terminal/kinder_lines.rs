//! kinder's lines for a terminal or a build log: each task with its full command, then its result. Pure.

use crate::kinder_format::{KINDER_LANGUAGE, outcome_result};
use crate::task_names::numbered_name;
use joinder_model::event::{Event, Outcome, TaskPlan};
use joinder_model::text::style::make_printable;

#[derive(Debug, Default)]
pub struct KinderLines {
    /// Of the current case; none if it is not in kinder's language.
    tasks: Vec<TaskPlan>,
}

impl KinderLines {
    /// Takes the next event, and returns what kinder (kubeadm's own test tool) would print for it. kinder only prints
    /// something when a task starts or ends.
    pub fn render_event(&mut self, event: &Event) -> String {
        if let Event::CaseStarted {
            language, tasks, ..
        } = event
        {
            // For a workflow in another language no tasks are remembered, so nothing is printed.
            self.tasks = if *language == KINDER_LANGUAGE {
                tasks.clone()
            } else {
                Vec::new()
            };
        }
        self.render_task_event(event).unwrap_or_default()
    }

    /// What kinder prints at the start or the end of a task; `None` for other events, and for the
    /// tasks of a workflow that is not kinder's.
    fn render_task_event(&self, event: &Event) -> Option<String> {
        match event {
            Event::TaskStarted { index, .. } => {
                let task = self.find_task(*index)?;
                Some(Self::task_header(task))
            }
            Event::TaskFinished {
                index,
                outcome,
                counts_as_failure,
                ..
            } => {
                let task = self.find_task(*index)?;
                Some(Self::task_end(task, outcome, *counts_as_failure))
            }
            _ => None,
        }
    }

    /// The task's name and command, as kinder prints them before it runs the task, and in a dry
    /// run.
    pub fn task_header(task: &TaskPlan) -> String {
        format!(
            "# {}\n{}\n\n",
            numbered_name(task.index, &task.name),
            make_printable(&task.summary)
        )
    }

    /// What kinder prints when a task has ended: `completed!`, or why it failed or was skipped.
    fn task_end(task: &TaskPlan, outcome: &Outcome, fails_case: bool) -> String {
        // A skipped task has never started, so its header is still missing.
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
    use crate::ci::junit;
    use crate::task_logs::{LogFormat, render_header};
    use joinder_model::state::fixture::{RunFixture, final_state};

    fn in_kinder_language(mut fixture: RunFixture) -> RunFixture {
        for entry in &mut fixture.entries {
            if let Event::CaseStarted { language, .. } = &mut entry.event {
                *language = KINDER_LANGUAGE;
            }
        }
        fixture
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

    fn printed(fixture: &RunFixture) -> String {
        let mut lines = KinderLines::default();
        fixture
            .entries
            .iter()
            .map(|entry| lines.render_event(&entry.event))
            .collect()
    }

    #[test]
    fn the_junit_file_has_kinders_shape_and_nothing_else() {
        let limit = Duration::from_mins(5);
        let mut fixture = RunFixture::new();
        fixture.start_case(&[
            ("pass", 300),
            ("fail", 300),
            ("late", 300),
            ("ignored", 300),
            ("task-05", 300),
            ("skipped", 300),
        ]);
        fixture.start_task(1, "pass");
        fixture.finish_task(1, "pass", Outcome::Passed, false);
        fixture.finish_task(2, "fail", failed("exit status 3"), true);
        fixture.finish_task(3, "late", Outcome::TimedOut { timeout: limit }, true);
        fixture.finish_task(4, "ignored", failed("exit status 4"), false);
        fixture.finish_task(5, "task-05", Outcome::Stopped, true);
        fixture.finish_task(6, "skipped", skipped(), false);
        let fixture = in_kinder_language(fixture);

        let run = final_state(&fixture);
        let case = run.cases().next().expect("a case");
        let xml = junit::render_case(case, fixture.now()).expect("written");

        insta::assert_snapshot!("kinders_junit", String::from_utf8(xml).expect("UTF-8"));
    }

    #[test]
    fn lines_are_kinders() {
        let mut fixture = RunFixture::new();
        fixture.start_case(&[("pass", 300), ("fail", 300), ("skipped", 300)]);
        fixture.start_task(1, "pass");
        fixture.finish_task(1, "pass", Outcome::Passed, false);
        fixture.start_task(2, "fail");
        fixture.finish_task(2, "fail", failed("exit status 3"), true);
        fixture.finish_task(3, "skipped", skipped(), false);

        assert_eq!(printed(&fixture), "", "of version 2 kinder says nothing");
        insta::assert_snapshot!("kinders_lines", printed(&in_kinder_language(fixture)));
    }

    #[test]
    fn a_log_begins_with_kinders_header() {
        let run = final_state(&in_kinder_language(RunFixture::failing()));
        let case = run.cases().next().expect("a case");

        let header = render_header(&case.tasks[1].plan, LogFormat::Kinder);

        insta::assert_snapshot!("kinders_header", header);
    }
}
