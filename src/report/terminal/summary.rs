//! The result of a run, printed at its end: where the time went, the verdicts with failures first, and how to run a case again. Pure.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use super::event_text::{came_to, case_ended};
use super::live_frame;
use crate::event::{Moment, Outcome, Verdict, Work};
use crate::ledger::statistics;
use crate::state::{Case, CaseEnd, Seen, State, Task, TaskState};
use crate::sys::clock::{Stamp, human};
use crate::text::style::{Tone, counted, fit, painted, plain, unless_empty, verdict, width};

/// The path of a run's artifacts, or why they are incomplete; `None` if it has none.
pub type Written = Option<Result<PathBuf, String>>;

/// The closing lines.
pub(crate) fn text(
    run: &State,
    artifacts: Option<&Result<PathBuf, String>>,
    colour: bool,
) -> String {
    let Some((exit, took)) = run.finished else {
        return String::new();
    };
    let mut lines: Vec<(Tone, String)> = Vec::new();
    let several = run.done.iter().any(|case| case.of > 1);
    if !several {
        lines.extend(
            run.done
                .iter()
                .flat_map(|case| table(run, case))
                .map(|line| (Tone::Plain, line)),
        );
    }
    let mut cases: Vec<&Case> = run.done.iter().collect();
    cases.sort_by_key(|case| case.end());
    for case in cases {
        // Among hundreds of cases, passed ones need no line.
        if several && case.end() != CaseEnd::Passed {
            lines.push((came_to(case.end()).0, case_ended(case)));
        }
        lines.extend(steps(case));
        lines.extend(
            case.invariants(Verdict::Fail)
                .flat_map(|seen| judgement(verdict(Verdict::Fail), "", seen)),
        );
        lines.extend(verdicts(case, Verdict::Inconclusive..=Verdict::Fail));
        lines.extend(
            case.invariants(Verdict::Inconclusive)
                .flat_map(|seen| judgement(verdict(Verdict::Inconclusive), "", seen)),
        );
        if let (Some(command), CaseEnd::Failed | CaseEnd::Inconclusive) =
            (case.repeat(), case.end())
        {
            lines.push((Tone::Plain, format!("again        {command}")));
        }
        let rest = if several {
            Verdict::Known..=Verdict::Known
        } else {
            Verdict::Pass..=Verdict::Known
        };
        lines.extend(verdicts(case, rest));
        if !several {
            lines.extend(invariants(case));
            lines.extend(writes(run));
        }
        if !case.left.is_empty() {
            lines.push((Tone::Bad, format!("LEFT         {}", case.left.join("; "))));
        }
    }
    match artifacts {
        Some(Ok(path)) => lines.push((Tone::Plain, format!("artifacts    {}", path.display()))),
        Some(Err(why)) => lines.push((Tone::Bad, format!("artifacts    incomplete: {why}"))),
        None => {}
    }
    if several {
        lines.push((
            Tone::Plain,
            format!("cases        {}", live_frame::cases(run)),
        ));
    }
    lines.extend(
        statistics::lines(run)
            .into_iter()
            .map(|line| (Tone::Plain, format!("rounds       {line}"))),
    );
    let tone = if exit == 0 { Tone::Good } else { Tone::Bad };
    // see cli/run.rs: a pass cannot be verified if its record is incomplete
    let code = match exit {
        0 if artifacts.is_some_and(Result::is_err) => {
            "not counted as passed: its record is incomplete".to_owned()
        }
        0 if run
            .done
            .iter()
            .any(|case| case.verdicts(Verdict::Known) > 0) =>
        {
            "exit code 0: only known failures".to_owned()
        }
        // docs/reference/exit-codes.md
        130 => "stopped by SIGINT, exit code 130".to_owned(),
        143 => "stopped by SIGTERM, exit code 143".to_owned(),
        _ => format!("exit code {exit}"),
    };
    let (tasks, verdicts) = (
        unless_empty("tasks ", &tasks(run), "; "),
        unless_empty("verdicts ", &judged(run), "; "),
    );
    lines.push((
        tone,
        format!("result       {tasks}{verdicts}{}, {code}", human(took)),
    ));
    format!("\n{}\n", painted(&lines, colour))
}

/// The number of tasks by result.
fn tasks(run: &State) -> String {
    let result = |task: &Task| match &task.state {
        _ if task.failed() => "failed",
        _ if task.stopped() => "stopped",
        TaskState::Ended {
            outcome: Outcome::Skipped { .. },
            ..
        } => "skipped",
        TaskState::Ended {
            outcome: Outcome::Passed,
            ..
        } => "passed",
        _ => "failed but ignored",
    };
    let results: Vec<&str> = run
        .done
        .iter()
        .flat_map(|case| &case.tasks)
        .map(result)
        .collect();
    let words = [
        "passed",
        "failed",
        "failed but ignored",
        "skipped",
        "stopped",
    ];
    counted(&words.map(|word| {
        (
            results.iter().filter(|result| **result == word).count(),
            word,
        )
    }))
}

/// The number of verdicts by result. Ignored failures are not counted as failed.
fn judged(run: &State) -> String {
    let count = |verdict: Verdict| {
        let tasks = run
            .done
            .iter()
            .flat_map(|case| &case.tasks)
            .filter(|task| verdict != Verdict::Fail || !task.forgiven());
        tasks
            .flat_map(|task| &task.verdicts)
            .filter(|seen| seen.judgement.verdict == verdict)
            .count()
    };
    let words = [
        (Verdict::Pass, "passed"),
        (Verdict::Fail, "failed"),
        (Verdict::Inconclusive, "inconclusive"),
        (Verdict::Known, "known"),
    ];
    counted(&words.map(|(verdict, word)| (count(verdict), word)))
}

/// Failed steps, and the one that a signal interrupted.
fn steps(case: &Case) -> Vec<(Tone, String)> {
    let line = |task: &Task| {
        if let TaskState::Ended {
            outcome: Outcome::Stopped,
            took,
            ..
        } = &task.state
        {
            return Some((
                Tone::Bad,
                format!(
                    "{:<12} {}: after {}",
                    "STOPPED",
                    task.plan.name,
                    human(*took)
                ),
            ));
        }
        let (tone, word) = if task.failed() {
            (Tone::Bad, "FAIL")
        } else {
            (Tone::Doubt, "IGNORED")
        };
        Some((
            tone,
            format!(
                "{word:<12} {}: {}",
                task.plan.name,
                task.trouble()?.replace('\n', "\n             ")
            ),
        ))
    };
    case.tasks.iter().filter_map(line).collect()
}

/// A verdict, with the samples behind it if it did not pass.
fn judgement((tone, word): (Tone, &str), task: &str, seen: &Seen) -> Vec<(Tone, String)> {
    let j = &seen.judgement;
    let passed = j.verdict == Verdict::Pass;
    let numbers: Vec<String> = j.evidence.iter().map(u64::to_string).collect();
    let events = if passed && !numbers.is_empty() {
        format!(" (events {})", numbers.join(", "))
    } else {
        String::new()
    };
    let mut lines = vec![(
        tone,
        format!(
            "{word:<12} {task}{}: wanted {}; saw {}{events}",
            j.name, j.wanted, j.saw
        ),
    )];
    if !passed {
        lines.extend(
            seen.lines()
                .map(|sample| (Tone::Faint, format!("             {sample}"))),
        );
    }
    lines
}

/// Up to this many invariants that are not applicable are listed with their reasons.
const MOST_REASONS: usize = 4;

/// All other invariants in a few lines: held, known, and not applicable.
fn invariants(case: &Case) -> Vec<(Tone, String)> {
    let line = |(what, verdict): (&str, Verdict)| {
        // If there are many, there was no cluster to observe, and the names are enough. The page contains all reasons.
        let few = case.invariants(verdict).count() <= MOST_REASONS;
        let has_reasons = few && verdict == Verdict::NotApplicable;
        let name = |seen: &Seen| {
            let j = &seen.judgement;
            if has_reasons {
                format!("{} ({})", j.name, j.saw)
            } else {
                j.name.clone()
            }
        };
        let names: Vec<String> = case.invariants(verdict).map(name).collect();
        (!names.is_empty()).then(|| (Tone::Faint, format!("{what:<12} {}", names.join(", "))))
    };
    let all = [
        ("held", Verdict::Pass),
        ("known", Verdict::Known),
        ("n/a", Verdict::NotApplicable),
    ];
    all.into_iter().filter_map(line).collect()
}

/// The longest times without a successful write.
fn writes(run: &State) -> Option<(Tone, String)> {
    let took = |(from, to): (Stamp, Stamp)| human(to.since(from));
    let api = run
        .cluster
        .api_silence
        .longest
        .map(|gap| format!(", through the API server {}", took(gap)))
        .unwrap_or_default();
    let longest = run.cluster.silence.longest?;
    Some((
        Tone::Faint,
        format!("writes       longest gap {}{api}", took(longest)),
    ))
}

/// Verdicts, worst first.
fn verdicts(case: &Case, which: RangeInclusive<Verdict>) -> Vec<(Tone, String)> {
    let mut sorted: Vec<(&Task, &Seen)> = case
        .tasks
        .iter()
        .flat_map(|task| task.verdicts.iter().map(move |seen| (task, seen)))
        .collect();
    sorted.retain(|(_, seen)| which.contains(&seen.judgement.verdict));
    sorted.sort_by_key(|(_, seen)| std::cmp::Reverse(seen.judgement.verdict));
    let line = |(task, seen): (&Task, &Seen)| {
        let words = match seen.judgement.verdict {
            Verdict::Fail if task.forgiven() => (Tone::Doubt, "IGNORED"),
            own => verdict(own),
        };
        judgement(words, &format!("{} / ", task.plan.name), seen)
    };
    sorted.into_iter().flat_map(line).collect()
}

/// The columns of the table: a node's work and its member's moments, and the cluster's work under the same headers.
const COLUMNS: [(&str, Cell); 7] = [
    ("create", Cell::Of(Work::CreateNode, Work::CreateNodes)),
    ("boot", Cell::Of(Work::Boot, Work::Boot)),
    ("init", Cell::Of(Work::Init, Work::Init)),
    ("join", Cell::Of(Work::Join, Work::Joins)),
    ("ready", Cell::Of(Work::Ready, Work::Ready)),
    (
        "→started",
        Cell::Between(Moment::Announced, Moment::Started),
    ),
    (
        "→promoted",
        Cell::Between(Moment::Started, Moment::Promoted),
    ),
];

#[derive(Clone, Copy)]
enum Cell {
    /// Work on a node, and the same work on all nodes.
    Of(Work, Work),
    /// The time from one moment of its member to another.
    Between(Moment, Moment),
}

/// Node × span. `→started` counts from the time when the member was added, `→promoted` from its start. Columns without a
/// value are left out.
fn table(run: &State, case: &Case) -> Vec<String> {
    let grid = figures(run, case);
    let columns = grid.first().map_or(0, Vec::len);
    let widths: Vec<usize> = (0..columns)
        .map(|at| {
            grid.iter()
                .map(|row| width(&row[at]))
                .max()
                .unwrap_or_default()
        })
        .collect();
    // Names are left-aligned, times right-aligned.
    let line = |row: Vec<String>| {
        let cells = row
            .iter()
            .zip(&widths)
            .skip(1)
            .map(|(cell, width)| format!("  {cell:>width$}"));
        fit(&row[0], widths[0]) + &cells.collect::<String>()
    };
    let mut lines: Vec<String> = grid.into_iter().map(line).collect();
    if !lines.is_empty() {
        lines.push(String::new());
    }
    lines
}

/// The same as cells, with the headers first; empty if nothing is known.
pub(crate) fn figures(run: &State, case: &Case) -> Vec<Vec<String>> {
    let mut rows: Vec<(String, [Option<Duration>; 7])> = Vec::new();
    for (name, node) in run.cluster.sorted() {
        let moments = run.cluster.moments(name);
        let cells = COLUMNS.map(|(_, cell)| match cell {
            Cell::Of(work, _) => node.took(work),
            Cell::Between(from, to) => Some(moments?.get(&to)?.at.since(moments?.get(&from)?.at)),
        });
        rows.push((plain(case.short(name)), cells));
    }
    let whole = COLUMNS.map(|(_, cell)| match cell {
        Cell::Of(_, work) => case.works.get(&work).copied(),
        Cell::Between(..) => None,
    });
    rows.push(("all".to_owned(), whole));
    rows.retain(|(_, cells)| cells.iter().any(Option::is_some));
    if rows.is_empty() {
        return Vec::new();
    }
    let used: Vec<usize> = (0..COLUMNS.len())
        .filter(|&at| rows.iter().any(|(_, cells)| cells[at].is_some()))
        .collect();
    let mut grid = vec![
        [
            vec!["node".to_owned()],
            used.iter().map(|&at| COLUMNS[at].0.to_owned()).collect(),
        ]
        .concat(),
    ];
    for (name, cells) in rows {
        grid.push(
            [
                vec![name],
                used.iter()
                    .map(|&at| cells[at].map_or("-".into(), human))
                    .collect(),
            ]
            .concat(),
        );
    }
    grid
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{Script, run_of, stamp};

    fn of(script: &Script) -> String {
        text(
            &run_of(script),
            Some(&Ok("_artifacts/k3v9x2ab".into())),
            false,
        )
    }

    #[test]
    fn the_table_and_the_verdicts_are_shown_failures_first() {
        insta::assert_snapshot!("summary_passing", of(&Script::passing()));
        insta::assert_snapshot!("summary_failing", of(&Script::failing()));
    }

    #[test]
    fn the_longest_times_without_a_write_are_named() {
        let mut run = run_of(&Script::passing());
        run.cluster.silence.longest = Some((stamp(0), stamp(1_500)));
        run.cluster.api_silence.longest = Some((stamp(0), stamp(3_000)));
        assert!(
            text(&run, None, false)
                .contains("\nwrites       longest gap 1.5s, through the API server 3.0s\n")
        );
    }

    #[test]
    fn invariants_have_a_line_or_two_and_broken_ones_their_samples() {
        insta::assert_snapshot!("summary_broken", of(&Script::broken()));
    }

    #[test]
    fn of_several_cases_only_what_failed_has_lines() {
        insta::assert_snapshot!("summary_matrix", of(&Script::matrix()));
    }

    #[test]
    fn many_rounds_of_a_case_say_how_sure_they_make_one() {
        insta::assert_snapshot!("summary_rounds", of(&Script::rounds()));
    }

    #[test]
    fn what_was_left_and_what_is_hostile_is_told_in_plain_text() {
        assert!(of(&Script::left()).contains("\nLEFT         network joinder: it has endpoints\n"));
        let hostile = text(
            &run_of(&Script::hostile()),
            Some(&Err("disk full".into())),
            false,
        );
        assert!(
            hostile.chars().all(|c| c == '\n' || !c.is_control()),
            "{hostile:?}"
        );
        assert!(hostile.contains("artifacts    incomplete: disk full"));
        assert_eq!(
            text(&State::default(), None, false),
            "",
            "a run that did not finish has no summary"
        );
    }
}
