//! The lines for an event, as text or as commands of a CI system. Pure.

use super::event_text::{case_end_line, event_line, problem_lines};
use super::output_mode::{LogReader, OutputMode, View};
use super::pause::render_pause;
use crate::case_queries::{find_task, is_one_of_several_cases, was_running_at};
use crate::ci::github;
use crate::ci::gitlab::Section;
use crate::tolerated_failure::has_failed_as_expected;
use joinder_model::event::{Event, EventRecord, Verdict};
use joinder_model::state::{Case, RunState, TaskRecord};
use joinder_model::text::style::{StyledLine, make_printable, paint};
use joinder_system::clock::Stamp;

const MAX_SHORT_ERROR_BYTES: usize = 120;

/// The text to print for an event, which must already be applied to `run`. Besides the event's own
/// line, it can have the result of a case that has just ended, commands for a CI system, and the
/// last output of a task that has just failed.
pub(crate) fn render_event(entry: &EventRecord, run: &RunState, mode: OutputMode) -> String {
    let time_column = time_prefix(entry.time, run);
    let mut text = String::new();

    if let Some(case) = run.just_ended() {
        text += &render_case_end(case, entry.time, run, mode);
    }

    if let Some(command) = ci_command(entry, run, mode.reader) {
        text += &command;
    }

    let task = task_of_event(&entry.event, run);
    // The verbose view has already shown a task's verdicts and output, and the quiet view leaves them out.
    let sums_up_task = matches!(entry.event, Event::TaskFinished { .. })
        && matches!(mode.view, View::Live | View::Plain);
    let ended_task = task.filter(|_| sums_up_task);

    let problems = ended_task
        .into_iter()
        .flat_map(|task| problem_lines(task, mode.view));
    let own_line = event_line(entry, task, mode.view)
        .filter(|_| mode.view == View::Verbose || !repeats_missing_evidence(entry, run));
    for line in problems.chain(own_line) {
        text += &render_line(&time_column, &line, mode);
    }
    if let Some(task) = ended_task
        && let Some(error) = task.step_error()
        && !has_failed_as_expected(task)
        && !has_own_kubeadm_failed(task, run)
    {
        let indent = " ".repeat(time_column.len());
        // The account has no room for all of a long error.
        if task.failed() && error.len() > MAX_SHORT_ERROR_BYTES {
            for line in error.lines() {
                text += &render_line(&indent, &StyledLine::bad(format!("  {line}")), mode);
            }
        }
        text += &render_last_output(task, &indent, mode);
    }
    if let (Event::Paused { .. }, Some(case)) = (&entry.event, &run.current_case)
        && let Some(pause) = case.current_pause()
    {
        text += &render_pause(pause, case, &run.cluster, mode.use_colour);
    }
    text
}

/// Whether the event calls an invariant inconclusive for the same reason as an earlier one.
fn repeats_missing_evidence(entry: &EventRecord, run: &RunState) -> bool {
    let (Event::Judged { judgement, .. }, Some(case)) = (&entry.event, &run.current_case) else {
        return false;
    };
    let mut inconclusive = case.invariants_with(Verdict::Inconclusive);
    let first = inconclusive.find(|check| check.judgement.actual == judgement.actual);
    first.is_some_and(|first| first.judgement.name != judgement.name)
}

/// Whether the task's output ends with the error of a kubeadm that its step has run. The summary quotes that.
fn has_own_kubeadm_failed(task: &TaskRecord, run: &RunState) -> bool {
    let mut commands = run
        .current_case
        .iter()
        .flat_map(|case| &case.history.commands);
    commands.any(|command| {
        let has_error = command.failure().is_some_and(|end| end.error.is_some());
        has_error && command.pid.is_none() && was_running_at(task, command.began)
    })
}

/// The text at the end of a case: the commands that close its section in a CI log, then a line with
/// its result. A run with a single case gets no such line, unless that case was merged into it.
pub(super) fn render_case_end(case: &Case, now: Stamp, run: &RunState, mode: OutputMode) -> String {
    let mut text = ci_case_end(case, now, mode.reader);
    if is_one_of_several_cases(case) || run.is_merged {
        text += &render_line(&time_prefix(now, run), &case_end_line(case), mode);
    }
    text
}

/// The last lines that a task has printed, quoted with `|`.
fn render_last_output(task: &TaskRecord, indent: &str, mode: OutputMode) -> String {
    let mut text = String::new();
    for output in &task.last_lines {
        let line = StyledLine::faint(format!("    | {}", output.replace('\n', " ")));
        text += &render_line(indent, &line, mode);
    }
    text
}

/// A line that does not come from an event.
pub(crate) fn render_notice(text: &str, now: Stamp, run: &RunState, mode: OutputMode) -> String {
    let line = StyledLine::warning(format!("  {text}"));
    render_line(&time_prefix(now, run), &line, mode)
}

fn ci_case_end(case: &Case, time: Stamp, reader: LogReader) -> String {
    match reader {
        LogReader::GitHub if case.wraps_command() => github::annotate_problems(case),
        LogReader::GitLab if case.wraps_command() => String::new(),
        LogReader::Person => String::new(),
        LogReader::GitHub => github::end_group(case),
        LogReader::GitLab => Section::Case.end(case, time),
    }
}

/// The command that a CI system gets before an event's line, such as the start of a foldable
/// section; `None` for most events.
fn ci_command(entry: &EventRecord, run: &RunState, reader: LogReader) -> Option<String> {
    // The output of a wrapped command has its own sections, and must not be folded away.
    if run.current_case.as_ref().is_some_and(Case::wraps_command) {
        return None;
    }
    match reader {
        LogReader::Person => None,
        LogReader::GitHub => github_command(&entry.event, run),
        LogReader::GitLab => gitlab_command(entry, run.current_case.as_ref()?),
    }
}

fn github_command(event: &Event, run: &RunState) -> Option<String> {
    match event {
        Event::CaseStarted { .. } => run.current_case.as_ref().map(github::start_group),
        Event::RunFinished { exit_code, .. } if run.finished_cases.is_empty() => {
            Some(github::annotate_run_without_case(*exit_code))
        }
        _ => None,
    }
}

/// The marker that opens or closes a foldable section of a GitLab job log at this event, if any.
fn gitlab_command(entry: &EventRecord, case: &Case) -> Option<String> {
    match entry.event {
        Event::CaseStarted { .. } => Some(Section::Case.start(case, entry.time)),
        Event::TaskStarted { index, .. } if has_gitlab_section(case, index) => {
            Some(Section::Task { index }.start(case, entry.time))
        }
        // The section ends before the task's result is printed, so that this is not folded away.
        Event::TaskFinished { index, .. } if has_gitlab_section(case, index) => {
            Some(Section::Task { index }.end(case, entry.time))
        }
        _ => None,
    }
}

/// Whether a task has a foldable section in a GitLab job log.
fn has_gitlab_section(case: &Case, task_index: usize) -> bool {
    let Some(task) = find_task(case, task_index) else {
        return false;
    };

    let has_started = task.run_time.is_some();
    // The tasks of a group run at the same time, and sections must not overlap.
    let is_in_group = task.plan.group.is_some();
    has_started && !is_in_group
}

/// The task that this event judges or ends.
fn task_of_event<'a>(event: &Event, run: &'a RunState) -> Option<&'a TaskRecord> {
    let (Event::TaskFinished { index, .. }
    | Event::Judged {
        task_index: index, ..
    }) = event
    else {
        return None;
    };
    find_task(run.current_case.as_ref()?, *index)
}

/// The column at the start of a line, with the seconds since the run began.
fn time_prefix(now: Stamp, run: &RunState) -> String {
    let start = match &run.current_case {
        // A merged case may have run with another clock, so its times count from its own start.
        Some(case) if run.is_merged => Some(case.began),
        _ => run.began,
    };
    let elapsed = start.map(|start| now.since(start)).unwrap_or_default();
    format!("{:7.1}s ", elapsed.as_secs_f64())
}

fn render_line(prefix: &str, line: &StyledLine, mode: OutputMode) -> String {
    let text = mode.reader.escape_commands(&make_printable(&line.text));
    format!("{prefix}{}\n", paint(line.tone, &text, mode.use_colour))
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::{Outcome, Verdict};
    use joinder_model::state::fixture::{RunFixture, final_state, fixture_time, make_judgement};

    fn printed(fixture: &RunFixture, mode: OutputMode) -> String {
        let mut run = RunState::default();
        let mut text = String::new();
        for entry in &fixture.entries {
            run.apply(entry);
            text += &render_event(entry, &run, mode);
        }
        text
    }

    fn mode(view: View, reader: LogReader) -> OutputMode {
        OutputMode {
            view,
            use_colour: false,
            reader,
        }
    }

    #[test]
    fn plain_lines_show_output_only_below_what_failed() {
        let text = printed(&RunFixture::failing(), mode(View::Plain, LogReader::Person));
        insta::assert_snapshot!("plain_failing", text);
        assert!(
            !text.contains("| joinder-control-plane-3: line 5 of"),
            "the last 20 alone"
        );
        let colour = OutputMode {
            use_colour: true,
            ..mode(View::Plain, LogReader::Person)
        };
        insta::assert_snapshot!("plain_colour", printed(&RunFixture::passing(), colour));
    }

    #[test]
    fn verbose_lines_show_phases_and_output_as_they_come() {
        insta::assert_snapshot!(
            "verbose_failing",
            printed(
                &RunFixture::failing(),
                mode(View::Verbose, LogReader::Person)
            )
        );
    }

    #[test]
    fn an_expected_failure_does_not_look_like_a_failure() {
        let failed = Outcome::Failed {
            reason: "cp2 did not join".into(),
        };
        let known_bug = [
            ("members", Verdict::Fail),
            ("known bad: a/b#1", Verdict::KnownFailure),
        ];

        for (outcome, checks) in [
            (failed, &[("joins", Verdict::Pass)][..]),
            (Outcome::Passed, &known_bug[..]),
        ] {
            let mut fixture = RunFixture::new();
            fixture.start_case(&[("join", 60)]);
            fixture.start_task(1, "join");
            for &(name, verdict) in checks {
                fixture.publish_judgement(1, "join", make_judgement(name, verdict, "", &[]));
            }
            fixture.finish_task(1, "join", outcome, false);

            let text = printed(&fixture, mode(View::Plain, LogReader::Person));

            assert!(text.contains("✔ join failed as expected"), "{text}");
            assert!(!text.contains("FAIL"), "{text}");
        }
    }

    #[test]
    fn each_case_of_a_matrix_has_its_line() {
        insta::assert_snapshot!(
            "plain_matrix",
            printed(&RunFixture::matrix(), mode(View::Plain, LogReader::Person))
        );
    }

    #[test]
    fn github_reads_our_commands_and_nobody_elses() {
        insta::assert_snapshot!(
            "github_failing",
            printed(&RunFixture::failing(), mode(View::Plain, LogReader::GitHub))
        );
        for view in [View::Plain, View::Verbose] {
            let text = printed(&RunFixture::hostile(), mode(view, LogReader::GitHub));
            let commands: Vec<&str> = text
                .lines()
                .filter(|line| line.trim_start().starts_with("::") || line.contains("##["))
                .collect();

            let expected = ["::group::", "::endgroup::", "::error file="];
            for command in &commands {
                assert!(
                    expected.iter().any(|start| command.starts_with(start)),
                    "{commands:#?}"
                );
            }
            assert_eq!(commands.len(), 3, "{commands:#?}");
            assert!(text.chars().all(|c| c == '\n' || !c.is_control()));
        }
    }

    #[test]
    fn a_broken_invariant_is_printed_at_once_and_annotated() {
        insta::assert_snapshot!(
            "github_broken",
            printed(
                &RunFixture::with_broken_invariant(),
                mode(View::Plain, LogReader::GitHub)
            )
        );

        let text = printed(
            &RunFixture::with_broken_invariant(),
            mode(View::Plain, LogReader::Person),
        );
        assert!(
            text.contains("FAIL same-list: etcd's voters") && !text.contains("one-cluster"),
            "{text}"
        );
    }

    #[test]
    fn github_gets_an_error_for_a_run_that_never_had_a_case() {
        let text = printed(
            &RunFixture::new().finish(4),
            mode(View::Plain, LogReader::GitHub),
        );
        let annotation =
            "\n::error title=joinder::joinder ended with exit code 4 before its first case started";
        assert!(text.contains(annotation), "{text}");
    }

    #[test]
    fn gitlab_sections_open_and_close_in_pairs() {
        let text = printed(&RunFixture::failing(), mode(View::Plain, LogReader::GitLab));
        insta::assert_snapshot!(
            "gitlab_failing",
            text.replace('\r', "\\r").replace('\x1b', "\\e")
        );
        for fixture in [
            RunFixture::failing(),
            RunFixture::matrix(),
            RunFixture::hostile(),
            RunFixture::stopped(),
        ] {
            assert_sections_are_nested(&printed(&fixture, mode(View::Verbose, LogReader::GitLab)));
        }
    }

    fn assert_sections_are_nested(text: &str) {
        let markers = text
            .split("section_")
            .skip(1)
            .filter(|marker| marker.contains("\r\x1b[0K"));

        let mut open = Vec::new();
        for marker in markers {
            let fields: Vec<&str> = marker.split([':', '[', '\r']).collect();
            match fields[..] {
                ["start", _time, name, ..] => open.push(name),
                ["end", _time, name, ..] => assert_eq!(open.pop(), Some(name)),
                _ => panic!("{marker:?}"),
            }
        }
        assert!(open.is_empty(), "{open:?}");
    }

    #[test]
    fn a_notice_has_its_time() {
        let run = final_state(&RunFixture::joining());
        let line = render_notice(
            "slow: join runs",
            fixture_time(61_000),
            &run,
            mode(View::Plain, LogReader::Person),
        );
        assert_eq!(line, "   61.0s   slow: join runs\n");
    }
}
