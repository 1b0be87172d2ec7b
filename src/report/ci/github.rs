//! GitHub Actions: a group for each case, an annotation for each failure, and the job summary.
//!
//! The runner reads commands from both streams of a step: `::name key=value::data` at the start of a line (after any spaces),
//! and `##[name]data` anywhere in a line (`ActionCommand.cs` of actions/runner). Standard output is for data, so commands go
//! to standard error, and text from other programs must not look like a command on either.

use std::fmt::Write;

use super::junit::proof;
use crate::event::{INVARIANTS, Verdict};
use crate::report::task_names;
use crate::report::terminal::live_frame;
use crate::state::{Case, CaseEnd, State};
use crate::sys::clock::human;
use crate::text::markdown::{code_block, markdown};
use crate::text::style::{one_line, plain};

/// GitHub limits a job summary to 1 MiB; runs with thousands of cases are cut before that.
const MOST: usize = 1_000_000;

/// Opens a case's group.
pub(crate) fn opened(case: &Case) -> String {
    format!("::group::{}\n", data(name(case)))
}

fn name(case: &Case) -> &str {
    if case.name.is_empty() {
        &case.file
    } else {
        &case.name
    }
}

/// Closes a case's group. Failures are printed after it, where they are not folded.
pub(crate) fn closed(case: &Case) -> String {
    let mut text = "::endgroup::\n".to_owned();
    text.extend(
        problems(case)
            .iter()
            .map(|problem| annotation(problem, case)),
    );
    if !case.left.is_empty() {
        let text_left = format!("could not remove: {}", case.left.join("; "));
        text += &annotation(
            &Problem {
                level: "error",
                title: "left behind".into(),
                text: text_left,
            },
            case,
        );
    }
    text
}

/// The annotation for a run that ended before its first case.
pub(crate) fn without_case(exit: u8) -> String {
    format!(
        "::error title=joinder::joinder ended with exit code {exit} before its first case started; see the lines below\n"
    )
}

/// Changes `text` so that no line is a command. Anything visible before the first `::` of a line counts as text,
/// because programs differ in what they treat as a space.
pub(crate) fn neutral(text: &str) -> String {
    let line = |line: &str| {
        let line = line.replace("##[", "## [");
        match line.find("::") {
            Some(at) if !line[..at].contains(|c: char| c.is_ascii_graphic()) => {
                format!("{}: :{}", &line[..at], &line[at + 2..])
            }
            _ => line,
        }
    };
    text.split_inclusive(['\n', '\r']).map(line).collect()
}

struct Problem {
    level: &'static str,
    title: String,
    text: String,
}

/// The problems of a case, each once.
fn problems(case: &Case) -> Vec<Problem> {
    let mut all = Vec::new();
    for task in &case.tasks {
        let name = task_names::task(task.plan.index, &task.plan.name);
        if let (Some(text), true) = (task.trouble(), task.failed()) {
            all.push(Problem {
                level: "error",
                title: name.clone(),
                text,
            });
        }
        for seen in &task.verdicts {
            let level = match seen.judgement.verdict {
                Verdict::Fail if !task.forgiven() => "error",
                Verdict::Inconclusive => "warning",
                _ => continue,
            };
            all.push(Problem {
                level,
                title: format!("{name} / {}", seen.judgement.name),
                text: proof(seen),
            });
        }
    }
    for (verdict, level) in [(Verdict::Fail, "error"), (Verdict::Inconclusive, "warning")] {
        for seen in case.invariants(verdict) {
            all.push(Problem {
                level,
                title: format!("{INVARIANTS} / {}", seen.judgement.name),
                text: proof(seen),
            });
        }
    }
    all
}

fn annotation(problem: &Problem, case: &Case) -> String {
    let repeat = case
        .repeat()
        .map(|command| format!("\n{command}"))
        .unwrap_or_default();
    let (file, title) = (property(&case.file), property(&problem.title));
    format!(
        "::{} file={file},title={title}::{}\n",
        problem.level,
        data(&format!("{}{repeat}", problem.text))
    )
}

/// A command's text, escaped for the runner, with terminal control characters made visible.
fn data(text: &str) -> String {
    plain(text)
        .replace("##[", "## [")
        .replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

/// The escaped value of a command's property.
fn property(text: &str) -> String {
    data(&one_line(text))
        .replace(':', "%3A")
        .replace(',', "%2C")
}

/// The Markdown for `$GITHUB_STEP_SUMMARY`.
pub(crate) fn step_summary(run: &State) -> String {
    if run.done.is_empty() {
        return "### joinder: ended before its first case\n".to_owned();
    }
    let mut text = format!(
        "### joinder: {}\n\n| case | result | tasks | time |\n|---|---|---|---|\n",
        markdown(&live_frame::cases(run))
    );
    for case in &run.done {
        let took = human(case.took.unwrap_or_default());
        let _ = writeln!(
            text,
            "| {} | {} | {} | {took} |",
            markdown(name(case)),
            came_to(case.end()),
            case.tasks.len()
        );
    }
    for case in run.done.iter().filter(|case| case.end() != CaseEnd::Passed) {
        let length_before = text.len();
        let _ = write!(text, "\n#### {}\n\n", markdown(name(case)));
        for problem in problems(case) {
            let _ = writeln!(
                text,
                "- **{}** {}",
                markdown(&problem.title),
                markdown(&problem.text)
            );
        }
        if !case.left.is_empty() {
            let _ = writeln!(
                text,
                "- **left behind** {}",
                markdown(&case.left.join("; "))
            );
        }
        if let Some(command) = case.repeat() {
            let _ = write!(text, "\nRun again:\n\n{}", code_block(command));
        }
        if text.len() > MOST {
            // a cut within the case could leave its code block open
            text.truncate(text.floor_char_boundary(MOST.min(length_before)));
            text += "\n\n… shortened; see the artifacts for the full list.\n";
            break;
        }
    }
    text
}

fn came_to(end: CaseEnd) -> &'static str {
    match end {
        CaseEnd::Failed => "❌ failed",
        CaseEnd::Stopped => "⏹ stopped",
        CaseEnd::Inconclusive => "❔ inconclusive",
        CaseEnd::Left => "🧹 not cleaned up",
        CaseEnd::Passed => "✅ passed",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{Script, run_of};
    use crate::sys::arbitrary::check_texts;

    #[test]
    fn no_line_of_anothers_is_a_command() {
        for (text, want) in [
            ("::set-output name=x::y", ": :set-output name=x::y"),
            ("ok\n \t ::error::x", "ok\n \t : :error::x"),
            ("\u{a0}\u{3000}::debug::x", "\u{a0}\u{3000}: :debug::x"),
            ("[::1]:6443 and std::fs", "[::1]:6443 and std::fs"),
            ("x ##[command]y ##[error]", "x ## [command]y ## [error]"),
            (":::error::", ": ::error::"),
        ] {
            assert_eq!(neutral(text), want);
            let command = |line: &str| line.trim_start().starts_with("::") || line.contains("##[");
            assert!(!neutral(text).lines().any(command), "{text:?}");
        }
    }

    #[test]
    fn commands_are_one_line_and_escaped() {
        for script in [Script::failing(), Script::hostile(), Script::left()] {
            let run = run_of(&script);
            let text = opened(&run.done[0]) + &closed(&run.done[0]);
            assert!(
                text.lines().all(|line| [
                    "::group::",
                    "::endgroup::",
                    "::error file=",
                    "::warning file="
                ]
                .iter()
                .any(|c| line.starts_with(c))),
                "{text}"
            );
        }
        let hostile = run_of(&Script::hostile());
        insta::assert_snapshot!(
            "github_hostile",
            opened(&hostile.done[0]) + &closed(&hostile.done[0])
        );
    }

    #[test]
    fn the_summary_is_a_table_and_what_failed() {
        insta::assert_snapshot!(
            "github_summary_matrix",
            step_summary(&run_of(&Script::matrix()))
        );
        insta::assert_snapshot!(
            "github_summary_hostile",
            step_summary(&run_of(&Script::hostile()))
        );
    }

    #[test]
    fn no_text_becomes_a_command_or_leaves_one() {
        check_texts(2_000, |text| {
            let is_command =
                |line: &str| line.trim_start().starts_with("::") || line.contains("##[");
            assert!(
                !neutral(text).split(['\n', '\r']).any(is_command),
                "{:?}",
                neutral(text)
            );

            let decoded = data(text).replace("%0A", "\n").replace("%25", "%");
            assert_eq!(decoded, plain(text).replace("##[", "## ["));
            assert!(
                !data(text).contains(['\n', '\r'])
                    && !property(text).contains(['\n', '\r', ':', ','])
            );
        });
    }
}
