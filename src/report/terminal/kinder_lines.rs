//! Output in kinder's own format for a case in kinder's language. Pure.

use std::time::Duration;

use crate::event::{Event, Outcome, TaskPlan};
use crate::report::task_names;
use crate::state::{Case, Task, TaskState};
use crate::text::style::plain;

/// kinder's class for all testcases.
pub(crate) const CLASS: &str = "kinder.test.workflow";
/// The version of kinder's language.
const VERSION: u32 = 1;
/// The text of a task that runs when the file is written.
pub(crate) const STILL_RUNNING: &str =
    "it was still running when this file was last written: joinder was killed or crashed";

/// The element inside a testcase, and its text; `None` if it passed and there is nothing to add.
pub(crate) type Ending = Option<(&'static str, String)>;

/// Is this case written in kinder's language?
pub(crate) fn is_it(case: &Case) -> bool {
    case.language == VERSION
}

/// A duration in Go's format: `5m0s`, `1.5s`, `300ms`.
pub(crate) fn go(time: Duration) -> String {
    let (seconds, minutes, hours) = (time.as_secs(), time.as_secs() / 60, time.as_secs() / 3_600);
    if seconds == 0 && !time.is_zero() {
        return format!("{time:?}");
    }
    let below_a_minute = format!("{}.{:09}", seconds % 60, time.subsec_nanos());
    let below_a_minute = below_a_minute.trim_end_matches('0').trim_end_matches('.');
    match (hours, minutes) {
        (0, 0) => format!("{below_a_minute}s"),
        (0, _) => format!("{minutes}m{below_a_minute}s"),
        _ => format!("{hours}h{}m{below_a_minute}s", minutes % 60),
    }
}

/// The result of a task in `junit_runner.xml`.
pub(crate) fn ending(task: &Task) -> Ending {
    match &task.state {
        TaskState::Waiting => Some(("skipped", "it did not run".into())),
        TaskState::Running { .. } => Some(("failure", STILL_RUNNING.into())),
        TaskState::Ended {
            outcome, counts, ..
        } => ended(outcome, *counts),
    }
}

/// The same for a task that has ended; `None` if it passed.
fn ended(outcome: &Outcome, counts: bool) -> Ending {
    let failure = |text: String| Some(("failure", text));
    match outcome {
        Outcome::Passed => None,
        // in kinder, an ignored error is simply a pass
        Outcome::Failed { .. } if !counts => None,
        Outcome::Failed { reason } | Outcome::NotStarted { reason } => failure(reason.clone()),
        Outcome::TimedOut { limit } => failure(format!(
            "timeout. The task did not complete in less than {} as expected",
            go(*limit)
        )),
        Outcome::Stopped => failure("task was canceled by the user".into()),
        Outcome::Skipped { reason } => Some(("skipped", reason.clone())),
    }
}

/// kinder's lines for a terminal or a build log: each task with its full command, then its result. Pure.
#[derive(Debug, Default)]
pub struct KinderLines {
    tasks: Vec<TaskPlan>,
}

impl KinderLines {
    /// The lines for an event, with line ends; usually none.
    pub fn apply(&mut self, event: &Event) -> String {
        if let Event::CaseStarted {
            language, tasks, ..
        } = event
        {
            self.tasks = if *language == VERSION {
                tasks.clone()
            } else {
                Vec::new()
            };
        }
        let known = |index: usize| self.tasks.iter().find(|task| task.index == index);
        let lines = match event {
            Event::TaskStarted { index, .. } => known(*index).map(Self::begin),
            Event::TaskFinished {
                index,
                outcome,
                counts,
                ..
            } => known(*index).map(|task| {
                let begin = if matches!(outcome, Outcome::Skipped { .. }) {
                    Self::begin(task)
                } else {
                    String::new()
                };
                let end = ended(outcome, *counts)
                    .map_or_else(|| "completed!".to_owned(), |(_, text)| text);
                format!("{begin} {}\n\n", plain(&end))
            }),
            _ => None,
        };
        lines.unwrap_or_default()
    }

    /// Printed before a task, and all that a dry run prints.
    pub fn begin(task: &TaskPlan) -> String {
        format!(
            "# {}\n{}\n\n",
            task_names::task(task.index, &task.name),
            plain(&task.what)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{Script, run_of};

    /// A script whose case is in kinder's language.
    fn kinders(mut script: Script) -> Script {
        for entry in &mut script.entries {
            if let Event::CaseStarted { language, .. } = &mut entry.event {
                *language = VERSION;
            }
        }
        script
    }

    #[test]
    fn lengths_are_shown_as_go_shows_them() {
        for (ns, want) in [
            (0, "0s"),
            (7, "7ns"),
            (1_500, "1.5µs"),
            (300_000_000, "300ms"),
            (1_500_000_000, "1.5s"),
            (60_000_000_000, "1m0s"),
            (300_000_000_000, "5m0s"),
            (5_400_000_000_000, "1h30m0s"),
            (3_600_000_000_000, "1h0m0s"),
        ] {
            assert_eq!(go(Duration::from_nanos(ns)), want);
        }
    }

    #[test]
    fn the_file_has_kinders_shape_and_nothing_else() {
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
        script.ends(
            2,
            "fail",
            Outcome::Failed {
                reason: "exit status 3".into(),
            },
            true,
        );
        script.ends(
            3,
            "late",
            Outcome::TimedOut {
                limit: Duration::from_mins(5),
            },
            true,
        );
        script.ends(
            4,
            "ignored",
            Outcome::Failed {
                reason: "exit status 4".into(),
            },
            false,
        );
        script.ends(5, "task-05", Outcome::Stopped, true);
        script.ends(
            6,
            "skipped",
            Outcome::Skipped {
                reason: "skipping because a predecessor task failed".into(),
            },
            false,
        );
        let script = kinders(script);
        let run = run_of(&script);
        let case = run.cases().next().expect("a case");
        let text =
            String::from_utf8(crate::report::ci::junit::xml(case, script.now()).expect("written"))
                .expect("UTF-8");
        insta::assert_snapshot!("kinders_junit", text);
    }

    #[test]
    fn lines_are_kinders() {
        let mut script = Script::new();
        script.start_case(&[("pass", 300), ("fail", 300), ("skipped", 300)]);
        script.starts(1, "pass");
        script.ends(1, "pass", Outcome::Passed, false);
        script.starts(2, "fail");
        script.ends(
            2,
            "fail",
            Outcome::Failed {
                reason: "exit status 3".into(),
            },
            true,
        );
        script.ends(
            3,
            "skipped",
            Outcome::Skipped {
                reason: "skipping because a predecessor task failed".into(),
            },
            false,
        );
        let of = |script: &Script| {
            let mut lines = KinderLines::default();
            script
                .entries
                .iter()
                .map(|entry| lines.apply(&entry.event))
                .collect::<Vec<_>>()
                .concat()
        };
        assert_eq!(of(&script), "", "of version 2 kinder says nothing");
        insta::assert_snapshot!("kinders_lines", of(&kinders(script)));
    }

    #[test]
    fn a_log_begins_with_kinders_header() {
        let run = run_of(&kinders(Script::failing()));
        let case = run.cases().next().expect("a case");
        insta::assert_snapshot!(
            "kinders_header",
            crate::report::task_logs::header(&case.tasks[1], true)
        );
    }
}
