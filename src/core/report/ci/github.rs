//! GitHub Actions: a group for each case, an annotation with its account, and the job summary.
//!
//! The runner reads commands from both streams of a step: `::name key=value::data` at the start of a line (after any spaces),
//! and `##[name]data` anywhere in a line (`ActionCommand.cs` of actions/runner). Standard output is for data, so commands go
//! to standard error, and text from other programs must not look like a command on either.

use std::fmt::Write;

use crate::account::account_of;
use crate::case_queries::{describe_case_counts, explain_with_samples, task_verdicts};
use crate::task_names::numbered_name;
use joinder_model::event::{INVARIANTS_TASK, Verdict};
use joinder_model::state::{Case, CaseStatus, ExplainedVerdict, RunState};
use joinder_model::text::markdown::{code_block, escape_markdown};
use joinder_model::text::style::{make_printable, one_line};
use joinder_system::clock::human_duration;

/// GitHub limits a job summary to 1 MiB; runs with thousands of cases are cut before that.
const MAX_SUMMARY_BYTES: usize = 1_000_000;

pub(crate) fn start_group(case: &Case) -> String {
    format!("::group::{}\n", escape_data(case_title(case)))
}

/// The commands that close a case's foldable group in the job log, followed by an annotation for
/// each problem. Those come after the group, so that they are not folded away.
pub(crate) fn end_group(case: &Case) -> String {
    format!("::endgroup::\n{}", annotate_problems(case))
}

pub(crate) fn annotate_problems(case: &Case) -> String {
    let mut problems = collect_problems(case);
    if !case.leftovers.is_empty() {
        problems.push(Problem {
            level: Level::Error,
            title: "left behind".into(),
            location: None,
            message: format!("could not remove: {}", case.leftovers.join("; ")),
        });
    }

    let mut text = String::new();
    for problem in problems {
        text += &problem.to_annotation(case);
    }
    text
}

pub(crate) fn annotate_run_without_case(exit_code: u8) -> String {
    format!(
        "::error title=joinder::joinder ended with exit code {exit_code} before its first case started; see the lines below\n"
    )
}

/// Changes `text` so that no line is a command.
pub(crate) fn escape_commands(text: &str) -> String {
    text.split_inclusive(['\n', '\r'])
        .map(escape_commands_in_line)
        .collect()
}

/// Breaks up GitHub's two forms of commands: `##[` anywhere, and `::` at the start of the line.
/// For example, `  ::error::text` becomes `  : :error::text`.
fn escape_commands_in_line(line: &str) -> String {
    let line = line.replace("##[", "## [");
    let Some((before, after)) = line.split_once("::") else {
        return line;
    };

    // `::` is harmless after other text. Only visible ASCII counts, because anything else may be skipped as space.
    let follows_text = before.contains(|c: char| c.is_ascii_graphic());
    if follows_text {
        line
    } else {
        format!("{before}: :{after}")
    }
}

/// Escapes the text of a workflow command as GitHub's runner expects it, and makes terminal control
/// characters visible.
fn escape_data(text: &str) -> String {
    make_printable(text)
        .replace("##[", "## [")
        .replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

fn escape_property(text: &str) -> String {
    escape_data(&one_line(text))
        .replace(':', "%3A")
        .replace(',', "%2C")
}

fn case_title(case: &Case) -> &str {
    if case.name.is_empty() {
        &case.file
    } else {
        &case.name
    }
}

#[derive(Clone, Copy)]
enum Level {
    Error,
    Warning,
}

struct Problem {
    level: Level,
    title: String,
    /// `FILE:LINE`.
    location: Option<String>,
    message: String,
}

impl Problem {
    fn inconclusive(task_name: &str, verdict: &ExplainedVerdict) -> Self {
        Self {
            level: Level::Warning,
            location: None,
            title: format!("{task_name} / {}", verdict.judgement.name),
            message: explain_with_samples(verdict),
        }
    }

    /// The workflow command that makes GitHub show this problem as an annotation. Its message ends
    /// with the command that runs the case again.
    fn to_annotation(&self, case: &Case) -> String {
        let command = match self.level {
            Level::Error => "error",
            Level::Warning => "warning",
        };
        let message = match case.repeat_command() {
            Some(repeat) => format!("{}\n{repeat}", self.message),
            None => self.message.clone(),
        };

        let place = match self
            .location
            .as_ref()
            .and_then(|location| location.rsplit_once(':'))
        {
            Some((file, line)) => format!(
                "file={},line={},",
                escape_property(file),
                escape_property(line)
            ),
            None if case.wraps_command() => String::new(),
            None => format!("file={},", escape_property(&case.file)),
        };

        format!(
            "::{command} {place}title={}::{}\n",
            escape_property(&self.title),
            escape_data(&message)
        )
    }
}

/// The account of a failed case, or else its inconclusive checks.
fn collect_problems(case: &Case) -> Vec<Problem> {
    if let Some(account) = account_of(case) {
        return vec![Problem {
            level: Level::Error,
            title: account.title(),
            message: account.to_text(),
            location: account.location,
        }];
    }

    let mut problems = Vec::new();
    for (task, check) in task_verdicts(case) {
        if check.judgement.verdict == Verdict::Inconclusive {
            let task_name = numbered_name(task.plan.index, &task.plan.name);
            problems.push(Problem::inconclusive(&task_name, check));
        }
    }
    for check in case.invariants_with(Verdict::Inconclusive) {
        problems.push(Problem::inconclusive(INVARIANTS_TASK, check));
    }
    problems
}

/// The Markdown for `$GITHUB_STEP_SUMMARY`: a table of all cases, then the problems of those that
/// did not pass, as far as GitHub's size limit allows.
pub(crate) fn render_step_summary(run: &RunState) -> String {
    if run.finished_cases.is_empty() {
        return "### joinder: ended before its first case\n".to_owned();
    }

    if let [case] = &run.finished_cases[..]
        && let Some(account) = account_of(case).filter(|_| case.has_wrapped_command_failed())
    {
        let title = escape_markdown(&account.title());
        return format!(
            "### joinder: {title}\n\n{}\n",
            code_block(&account.to_text())
        );
    }

    let counts = escape_markdown(&describe_case_counts(run.cases()));
    let mut text = format!("### joinder: {counts}\n\n");
    write_case_table(&mut text, &run.finished_cases);
    if text.len() > MAX_SUMMARY_BYTES {
        return end_as_shortened(text);
    }

    for case in &run.finished_cases {
        if case.status() == CaseStatus::Passed {
            continue;
        }

        // A case is shown completely or not at all, because a cut could leave a code block open.
        let details = render_case_details(case);
        if text.len() + details.len() > MAX_SUMMARY_BYTES {
            return end_as_shortened(text);
        }
        text += &details;
    }
    text
}

/// Ends a summary with a note that it is incomplete. If the table of cases alone is too long, it is cut.
fn end_as_shortened(mut summary: String) -> String {
    summary.truncate(summary.floor_char_boundary(MAX_SUMMARY_BYTES));
    summary + "\n\n… shortened; see the artifacts for the full list.\n"
}

fn write_case_table(text: &mut String, cases: &[Case]) {
    text.push_str("| case | result | tasks | time |\n|---|---|---|---|\n");
    for case in cases {
        let _ = writeln!(
            text,
            "| {} | {} | {} | {} |",
            escape_markdown(case_title(case)),
            result_label(case.status()),
            case.tasks.len(),
            human_duration(case.duration.unwrap_or_default())
        );
    }
}

/// A Markdown section about a case that did not pass: its problems, what its clean-up could
/// not remove, and the command that runs it again.
fn render_case_details(case: &Case) -> String {
    let mut text = format!("\n#### {}\n\n", escape_markdown(case_title(case)));

    for problem in collect_problems(case) {
        match problem.level {
            Level::Error => text += &code_block(&problem.message),
            Level::Warning => {
                let [title, message] =
                    [&problem.title, &problem.message].map(|part| escape_markdown(part));
                let _ = writeln!(text, "- **{title}** {message}");
            }
        }
    }
    if !case.leftovers.is_empty() {
        let _ = writeln!(
            text,
            "- **left behind** {}",
            escape_markdown(&case.leftovers.join("; "))
        );
    }

    if let Some(command) = case.repeat_command() {
        let _ = write!(text, "\nRun again:\n\n{}", code_block(command));
    }
    text
}

fn result_label(status: CaseStatus) -> &'static str {
    match status {
        CaseStatus::Failed => "❌ failed",
        CaseStatus::Stopped => "⏹ stopped",
        CaseStatus::Inconclusive => "❔ inconclusive",
        CaseStatus::PassedWithLeftovers => "🧹 not cleaned up",
        CaseStatus::Passed => "✅ passed",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::state::fixture::{RunFixture, final_state};
    use joinder_system::arbitrary::check_texts;

    fn is_command(line: &str) -> bool {
        line.trim_start().starts_with("::") || line.contains("##[")
    }

    fn group_commands(fixture: &RunFixture) -> String {
        let run = final_state(fixture);
        start_group(&run.finished_cases[0]) + &end_group(&run.finished_cases[0])
    }

    #[test]
    fn no_line_of_another_program_is_a_command() {
        for (text, expected) in [
            ("::set-output name=x::y", ": :set-output name=x::y"),
            ("ok\n \t ::error::x", "ok\n \t : :error::x"),
            ("\u{a0}\u{3000}::debug::x", "\u{a0}\u{3000}: :debug::x"),
            ("[::1]:6443 and std::fs", "[::1]:6443 and std::fs"),
            ("x ##[command]y ##[error]", "x ## [command]y ## [error]"),
            (":::error::", ": ::error::"),
        ] {
            assert_eq!(escape_commands(text), expected);
            assert!(!escape_commands(text).lines().any(is_command), "{text:?}");
        }
    }

    #[test]
    fn commands_are_one_line_and_escaped() {
        let commands = [
            "::group::",
            "::endgroup::",
            "::error file=",
            "::warning file=",
        ];
        for fixture in [
            RunFixture::failing(),
            RunFixture::hostile(),
            RunFixture::with_leftovers(),
        ] {
            let text = group_commands(&fixture);
            for line in text.lines() {
                assert!(
                    commands.iter().any(|command| line.starts_with(command)),
                    "{text}"
                );
            }
        }

        insta::assert_snapshot!("github_hostile", group_commands(&RunFixture::hostile()));
    }

    #[test]
    fn the_summary_is_a_table_and_what_failed() {
        insta::assert_snapshot!(
            "github_summary_matrix",
            render_step_summary(&final_state(&RunFixture::matrix()))
        );
        insta::assert_snapshot!(
            "github_summary_hostile",
            render_step_summary(&final_state(&RunFixture::hostile()))
        );
    }

    #[test]
    fn a_table_of_passed_cases_is_cut_at_the_limit() {
        const GITHUB_LIMIT: usize = 1024 * 1024;
        let mut run = final_state(&RunFixture::passing());
        run.finished_cases[0].name = "x".repeat(GITHUB_LIMIT);

        let summary = render_step_summary(&run);

        assert!(summary.len() <= GITHUB_LIMIT, "{} bytes", summary.len());
        assert!(summary.ends_with("see the artifacts for the full list.\n"));
    }

    #[test]
    fn no_text_becomes_a_command_or_leaves_one() {
        check_texts(2_000, |text| {
            assert!(
                !escape_commands(text).split(['\n', '\r']).any(is_command),
                "{:?}",
                escape_commands(text)
            );

            let decoded = escape_data(text).replace("%0A", "\n").replace("%25", "%");
            assert_eq!(decoded, make_printable(text).replace("##[", "## ["));
            assert!(
                !escape_data(text).contains(['\n', '\r'])
                    && !escape_property(text).contains(['\n', '\r', ':', ','])
            );
        });
    }
}
