//! The lines for an event, as text or as commands of a CI system. Pure.

use super::event_text;
use super::event_text::words;
use super::mode::{Mode, Reader, View, safe};
use crate::event::{Entry, Event};
use crate::report::ci::{github, gitlab};
use crate::state::{Case, State};
use crate::sys::clock::Stamp;
use crate::text::style::{Tone, paint, plain};

/// The output for an event that `run` already includes.
pub(crate) fn text(entry: &Entry, run: &State, mode: Mode) -> String {
    let mut text = String::new();
    if let Some(case) = run.just_ended() {
        text += &closed(case, entry.at, run, mode);
    }
    let at = at(entry.at, run);
    let line = words(entry, mode.view == View::Verbose)
        .map(|(tone, line)| shown(&at, tone, &line, mode))
        .unwrap_or_default();
    if let (Event::RunFinished { exit, .. }, Reader::GitHub, true) =
        (&entry.event, mode.reader, run.done.is_empty())
    {
        text += &github::without_case(*exit);
    }
    let Some(case) = &run.case else {
        return text + &line;
    };
    let task = |index: usize| case.tasks.iter().find(|task| task.plan.index == index);
    // tasks of a group have no section, because sections must not overlap
    let section = |index: usize| {
        task(index).filter(|task| mode.reader == Reader::GitLab && task.plan.group.is_none())
    };
    text += &match &entry.event {
        Event::CaseStarted { .. } if mode.reader == Reader::GitHub => github::opened(case),
        Event::CaseStarted { .. } if mode.reader == Reader::GitLab => {
            gitlab::open(case, None, entry.at)
        }
        Event::TaskStarted { index, .. } if section(*index).is_some() => {
            gitlab::open(case, Some(*index), entry.at)
        }
        // The result is printed after the section, where it is not folded.
        Event::TaskFinished { index, .. }
            if section(*index).is_some_and(|task| task.ran.is_some()) =>
        {
            gitlab::close(case, Some(*index), entry.at)
        }
        _ => String::new(),
    };
    text += &line;
    // -v has already printed them.
    if let Event::TaskFinished { index, .. } = &entry.event
        && mode.view != View::Verbose
        && let Some(task) = task(*index).filter(|task| task.trouble().is_some())
    {
        let pad = " ".repeat(at.len());
        text.extend(task.tail.iter().map(|line| {
            shown(
                &pad,
                Tone::Faint,
                &format!("    | {}", line.replace('\n', " ")),
                mode,
            )
        }));
    }
    text
}

/// A line that does not come from an event.
pub(crate) fn notice(text: &str, now: Stamp, run: &State, mode: Mode) -> String {
    shown(&at(now, run), Tone::Doubt, &format!("  {text}"), mode)
}

fn closed(case: &Case, at: Stamp, run: &State, mode: Mode) -> String {
    let line = if case.of > 1 {
        shown(
            &self::at(at, run),
            event_text::came_to(case.end()).0,
            &event_text::case_ended(case),
            mode,
        )
    } else {
        String::new()
    };
    match mode.reader {
        Reader::People => line,
        Reader::GitHub => github::closed(case) + &line,
        Reader::GitLab => gitlab::close(case, None, at) + &line,
    }
}

fn at(now: Stamp, run: &State) -> String {
    format!(
        "{:7.1}s ",
        run.began
            .map(|began| now.since(began))
            .unwrap_or_default()
            .as_secs_f64()
    )
}

fn shown(at: &str, tone: Tone, line: &str, mode: Mode) -> String {
    format!(
        "{at}{}\n",
        paint(tone, &safe(&plain(line), mode.reader), mode.colour)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{Script, stamp};

    fn printed(script: &Script, mode: Mode) -> String {
        let mut run = State::default();
        script.entries.iter().fold(String::new(), |all, entry| {
            run.apply(entry);
            all + &text(entry, &run, mode)
        })
    }

    fn mode(view: View, reader: Reader) -> Mode {
        Mode {
            view,
            colour: false,
            reader,
        }
    }

    #[test]
    fn plain_lines_show_output_only_below_what_failed() {
        let text = printed(&Script::failing(), mode(View::Plain, Reader::People));
        insta::assert_snapshot!("plain_failing", text);
        assert!(
            !text.contains("| joinder-control-plane-3: line 5 of"),
            "the last 20 alone"
        );
        let colour = Mode {
            colour: true,
            ..mode(View::Plain, Reader::People)
        };
        insta::assert_snapshot!("plain_colour", printed(&Script::passing(), colour));
    }

    #[test]
    fn verbose_lines_show_phases_and_output_as_they_come() {
        insta::assert_snapshot!(
            "verbose_failing",
            printed(&Script::failing(), mode(View::Verbose, Reader::People))
        );
    }

    #[test]
    fn each_case_of_a_matrix_has_its_line() {
        insta::assert_snapshot!(
            "plain_matrix",
            printed(&Script::matrix(), mode(View::Plain, Reader::People))
        );
    }

    #[test]
    fn github_reads_our_commands_and_nobody_elses() {
        insta::assert_snapshot!(
            "github_failing",
            printed(&Script::failing(), mode(View::Plain, Reader::GitHub))
        );
        for view in [View::Plain, View::Verbose] {
            let text = printed(&Script::hostile(), mode(view, Reader::GitHub));
            let commands: Vec<&str> = text
                .lines()
                .filter(|l| l.trim_start().starts_with("::") || l.contains("##["))
                .collect();
            let ours = ["::group::", "::endgroup::", "::error file="];
            assert!(
                commands
                    .iter()
                    .all(|c| ours.iter().any(|o| c.starts_with(o))),
                "{commands:#?}"
            );
            assert_eq!(commands.len(), 4, "{commands:#?}");
            assert!(text.chars().all(|c| c == '\n' || !c.is_control()));
        }
    }

    #[test]
    fn a_broken_invariant_is_told_at_once_and_annotated() {
        insta::assert_snapshot!(
            "github_broken",
            printed(&Script::broken(), mode(View::Plain, Reader::GitHub))
        );
        let passed = printed(&Script::broken(), mode(View::Plain, Reader::People));
        assert!(
            passed.contains("FAIL I2 same-list") && !passed.contains("I1 one-cluster"),
            "{passed}"
        );
    }

    #[test]
    fn github_hears_of_a_run_that_never_had_a_case() {
        let text = printed(&Script::new().finish(4), mode(View::Plain, Reader::GitHub));
        assert!(text.contains("\n::error title=joinder::joinder ended with exit code 4 before its first case started"), "{text}");
    }

    #[test]
    fn gitlab_sections_open_and_close_in_pairs() {
        let text = printed(&Script::failing(), mode(View::Plain, Reader::GitLab));
        insta::assert_snapshot!(
            "gitlab_failing",
            text.replace('\r', "\\r").replace('\x1b', "\\e")
        );
        for script in [
            Script::failing(),
            Script::matrix(),
            Script::hostile(),
            Script::stopped(),
        ] {
            let text = printed(&script, mode(View::Verbose, Reader::GitLab));
            let mut open: Vec<&str> = Vec::new();
            for marker in text
                .split("section_")
                .skip(1)
                .filter(|marker| marker.contains("\r\x1b[0K"))
            {
                let name = marker
                    .split(':')
                    .nth(2)
                    .and_then(|rest| rest.split(['[', '\r']).next())
                    .expect("a name");
                match marker.split(':').next() {
                    Some("start") => open.push(name),
                    Some("end") => assert_eq!(open.pop(), Some(name)),
                    other => panic!("{other:?}"),
                }
            }
            assert!(open.is_empty(), "{open:?}");
        }
    }

    #[test]
    fn a_notice_has_its_time() {
        let run = crate::state::fixture::run_of(&Script::joining());
        let line = notice(
            "slow: join runs",
            stamp(61_000),
            &run,
            mode(View::Plain, Reader::People),
        );
        assert_eq!(line, "   61.0s   slow: join runs\n");
    }
}
