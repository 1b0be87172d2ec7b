//! The live view at one moment: nodes, tasks and totals as lines that fit the terminal. Pure.

use std::collections::BTreeMap;

use crate::event::{Moment, Verdict};
use crate::state::{Activity, Case, CaseEnd, NodeState, Sight, State, TaskState};
use crate::sys::clock::{Stamp, human};
use crate::text::style::{Tone, counted, cut, fit, plain, width};

/// A terminal's size in characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) columns: usize,
    pub(crate) rows: usize,
}

/// Width of a member's state (`not started`) and of a time (`12m03s`).
const MEMBER: usize = 11;
const TIME: usize = 6;

/// A phase's name is unreadable in fewer columns.
const LEAST_PHASE: usize = 14;

/// Lines that fit the terminal's width and height.
pub(crate) fn lines(run: &State, now: Stamp, size: Size) -> Vec<(Tone, String)> {
    let mut below = Vec::new();
    if let Some(case) = &run.case {
        below.extend(tasks(case, now));
    }
    below.push((Tone::Faint, totals(run, now)));
    // Leaves earlier output visible above.
    let room = (size.rows * 2 / 3).saturating_sub(below.len()).max(1);
    let mut all = run
        .case
        .as_ref()
        .map(|case| nodes(run, case, now, size.columns, room))
        .unwrap_or_default();
    all.extend(below);
    // The last column stays free, because some terminals wrap when it is written.
    all.into_iter()
        .map(|(tone, line)| {
            (
                tone,
                cut(
                    &plain(&line).replace('\n', " "),
                    size.columns.saturating_sub(1),
                ),
            )
        })
        .collect()
}

/// A node that exists.
struct Row<'a> {
    name: &'a str,
    activity: Activity<'a>,
    since: Stamp,
}

fn nodes<'a>(
    run: &'a State,
    case: &Case,
    now: Stamp,
    columns: usize,
    room: usize,
) -> Vec<(Tone, String)> {
    let row = |(name, node): (_, &'a NodeState)| {
        node.activity().map(|(activity, since)| Row {
            name,
            activity,
            since,
        })
    };
    let there: Vec<Row<'_>> = run
        .cluster
        .sorted()
        .into_iter()
        .filter(|(_, node)| !node.gone)
        .filter_map(row)
        .collect();
    let shown = choose(&there, room);
    let longest = there
        .iter()
        .map(|node| width(&plain(case.short(node.name))))
        .max()
        .unwrap_or_default();
    // Two columns at the start, three between, one free at the end.
    let free = columns.saturating_sub(MEMBER + TIME + 6);
    let name = if free.saturating_sub(longest) >= LEAST_PHASE {
        longest
    } else {
        longest.min(free / 2)
    };
    let phase = free.saturating_sub(name).min(36);
    let mut lines: Vec<(Tone, String)> = shown
        .iter()
        .map(|node| {
            let tone = if node.activity.is_busy() {
                Tone::Plain
            } else {
                Tone::Faint
            };
            let line = format!(
                "  {} {} {} {:>TIME$}",
                fit_end(&plain(case.short(node.name)), name),
                fit(&plain(&node.activity.to_string()), phase),
                fit(member(run.cluster.moments(node.name)), MEMBER),
                human(now.since(node.since))
            );
            (tone, line)
        })
        .collect();
    if shown.len() < there.len() {
        lines.push((
            Tone::Faint,
            format!("  … and {} more", there.len() - shown.len()),
        ));
    }
    lines
}

/// The state of a node's member, from its recorded moments.
fn member(moments: Option<&BTreeMap<Moment, Sight>>) -> &'static str {
    let Some(moments) = moments else { return "-" };
    let has = |moment| moments.contains_key(&moment);
    match () {
        () if has(Moment::Removed) => "removed",
        () if has(Moment::Promoted) || has(Moment::Founded) => "voter",
        () if has(Moment::Started) => "learner",
        () => "not started",
    }
}

/// Keeps the end of a name, which distinguishes nodes.
fn fit_end(text: &str, columns: usize) -> String {
    if width(text) <= columns {
        return fit(text, columns);
    }
    let mut end = String::new();
    for c in text.chars().rev() {
        if width(&end) + width(c.encode_utf8(&mut [0; 4])) + 1 > columns {
            break;
        }
        end.insert(0, c);
    }
    fit(&format!("…{end}"), columns)
}

/// The nodes that fit: busy ones and recently changed ones first, shown in their usual order. One line says how many are missing.
fn choose<'a, 'b>(nodes: &'b [Row<'a>], room: usize) -> Vec<&'b Row<'a>> {
    if nodes.len() <= room {
        return nodes.iter().collect();
    }
    let mut places: Vec<usize> = (0..nodes.len()).collect();
    places.sort_by_key(|&at| {
        (
            !nodes[at].activity.is_busy(),
            std::cmp::Reverse(nodes[at].since),
        )
    });
    places.truncate(room - 1);
    places.sort_unstable();
    places.into_iter().map(|at| &nodes[at]).collect()
}

fn tasks(case: &Case, now: Stamp) -> impl Iterator<Item = (Tone, String)> {
    case.tasks.iter().filter_map(move |task| {
        let TaskState::Running { began } = task.state else {
            return None;
        };
        let indent = if task.plan.group.is_some() { "  " } else { "" };
        let limit = if task.plan.limit == std::time::Duration::MAX {
            String::new()
        } else {
            format!(" of {}", human(task.plan.limit))
        };
        Some((
            Tone::Plain,
            format!(
                "{indent}▶ {} {}{limit}",
                task.plan.name,
                human(now.since(began))
            ),
        ))
    })
}

fn totals(run: &State, now: Stamp) -> String {
    let mut parts = Vec::new();
    if let Some(case) = &run.case {
        let ended = case
            .tasks
            .iter()
            .filter(|task| matches!(task.state, TaskState::Ended { .. }))
            .count();
        if case.of > 1 {
            parts.push(format!("case {} of {}", case.index, case.of));
        }
        parts.push(format!("{ended} of {} tasks", case.tasks.len()));
        let verdicts = [
            (Verdict::Fail, "failed"),
            (Verdict::Inconclusive, "inconclusive"),
            (Verdict::Known, "known"),
            (Verdict::Pass, "passed"),
        ];
        parts.extend(
            verdicts
                .iter()
                .filter(|(v, _)| case.verdicts(*v) > 0)
                .map(|(v, word)| format!("{} {word}", case.verdicts(*v))),
        );
        if case.of > 1 {
            parts.push(format!("this case {}", human(now.since(case.began))));
        }
    }
    if run.cases().any(|case| case.of > 1) {
        parts.push(format!("cases: {}", cases(run)));
    }
    parts.push(format!(
        "{} in all",
        human(run.began.map(|began| now.since(began)).unwrap_or_default())
    ));
    parts.join(" · ")
}

/// How the cases ended.
pub(crate) fn cases(run: &State) -> String {
    let ends = [
        (CaseEnd::Failed, "failed"),
        (CaseEnd::Stopped, "stopped"),
        (CaseEnd::Inconclusive, "inconclusive"),
        (CaseEnd::Left, "not cleaned up"),
        (CaseEnd::Passed, "passed"),
    ];
    let counted = counted(&ends.map(|(end, word)| (run.count(end), word)));
    if counted.is_empty() {
        "none ended".into()
    } else {
        counted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{Script, name, run_of};

    fn drawn(script: &Script, columns: usize, rows: usize) -> String {
        let lines = lines(&run_of(script), script.now(), Size { columns, rows });
        assert!(
            lines.iter().all(|(_, line)| width(line) < columns),
            "{lines:#?}"
        );
        assert!(lines.len() < rows, "{} lines in {rows} rows", lines.len());
        lines
            .into_iter()
            .map(|(_, line)| line.trim_end().to_owned() + "\n")
            .collect()
    }

    #[test]
    fn nodes_tasks_and_totals_fit_any_width() {
        for columns in [40, 80, 200] {
            insta::assert_snapshot!(
                format!("live_{columns}"),
                drawn(&Script::joining(), columns, 24)
            );
        }
    }

    #[test]
    fn of_a_hundred_nodes_the_busy_ones_are_shown() {
        let mut script = Script::grown(99);
        for number in [7, 64, 100] {
            script.kubeadm(&name(number), "join");
        }
        let text = drawn(&script, 80, 24);
        insta::assert_snapshot!("live_100_nodes", text);
        for number in [7, 64, 100] {
            assert!(
                text.contains(&format!("control-plane-{number} ")),
                "{number} is busy"
            );
        }
    }

    #[test]
    fn a_run_of_many_cases_tells_of_both_totals() {
        let mut script = Script::new();
        script.case((1, 3), "a", &[], &[("init", 300)]);
        script.starts(1, "init");
        script.ends(1, "init", crate::event::Outcome::Passed, false);
        script.case_finishes(1, None);
        script.case((2, 3), "b", &[], &[("init", 300)]);
        script.starts(1, "init");
        insta::assert_snapshot!("live_many_cases", drawn(&script, 100, 24));
    }

    #[test]
    fn tasks_of_a_group_stand_below_it() {
        let text = drawn(&Script::grouped(), 60, 24);
        assert!(
            text.starts_with("▶ together ")
                && text.contains("\n  ▶ join others ")
                && text.contains("\n  ▶ exec in all "),
            "{text}"
        );
    }

    #[test]
    fn the_smallest_terminals_and_hostile_names_break_nothing() {
        let mut script = Script::hostile();
        script.entries.truncate(5);
        for (columns, rows) in [(1, 4), (2, 5), (20, 5), (80, 24)] {
            let text = drawn(&script, columns, rows);
            assert!(!text.contains('\x1b') && !text.contains('\0'), "{text:?}");
        }
        drawn(&Script::joining(), 1, 4);
        drawn(&Script::joining(), 12, 6);
    }
}
