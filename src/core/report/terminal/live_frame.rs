//! The live view at one moment: nodes, tasks and totals as lines that fit the terminal. Pure.

use std::cmp::Reverse;

use super::live_view::TerminalSize;
use crate::case_queries::{
    describe_case_counts, describe_check_counts, is_one_of_several_cases, task_timeout,
};
use joinder_model::event::MemberMilestone;
use joinder_model::state::{Activity, Case, ClusterState, RunState, TaskRecord, TaskState};
use joinder_model::text::style::{
    StyledLine, Tone, display_width, fit_to_width, make_printable, truncate_to_width,
};
use joinder_system::clock::{Stamp, human_duration};

const MEMBER_WIDTH: usize = "not started".len();
const TIME_WIDTH: usize = "12m03s".len();
/// Two columns at the start of a node's line, three between its cells, and a free one at its end.
const SPACING_WIDTH: usize = 6;
/// A phase's name is unreadable in fewer columns.
const MIN_ACTIVITY_WIDTH: usize = 14;
const MAX_ACTIVITY_WIDTH: usize = 36;
/// The height of the line of totals at the bottom of the view.
const TOTALS_ROWS: usize = 1;

/// The lines of the live view at `now`: the current case's nodes, its running tasks, and a line of
/// totals. Each is cut to the terminal's width.
pub(crate) fn render_frame(run: &RunState, now: Stamp, size: TerminalSize) -> Vec<StyledLine> {
    let mut lines = match &run.current_case {
        Some(case) => case_lines(&run.cluster, case, now, size),
        None => Vec::new(),
    };
    lines.push(StyledLine::faint(describe_totals(run, now)));

    for line in &mut lines {
        let single_line = make_printable(&line.text).replace('\n', " ");
        line.text = truncate_to_width(&single_line, size.usable_columns());
    }
    lines
}

/// A line for each node that fits into the view, followed by a line for each running task.
fn case_lines(
    cluster: &ClusterState,
    case: &Case,
    now: Stamp,
    size: TerminalSize,
) -> Vec<StyledLine> {
    let task_lines: Vec<StyledLine> = case
        .tasks
        .iter()
        .filter_map(|task| running_task_line(task, now))
        .collect();

    // The view uses two thirds of the terminal, so that earlier output stays visible.
    let view_rows = size.rows * 2 / 3;
    let rows_below_nodes = task_lines.len() + TOTALS_ROWS;
    let node_area = TerminalSize {
        columns: size.columns,
        rows: view_rows.saturating_sub(rows_below_nodes).max(1),
    };

    let mut lines = node_lines(cluster, case, now, node_area);
    lines.extend(task_lines);
    lines
}

/// A node that exists.
struct NodeRow<'a> {
    /// Its place among the sorted nodes.
    position: usize,
    name: String,
    activity: Activity<'a>,
    activity_start: Stamp,
    member_state: &'static str,
}

#[derive(Clone, Copy)]
struct ColumnWidths {
    name: usize,
    activity: usize,
}

/// One line for each node that fits into `area`, and a last one that counts those that do not.
fn node_lines(
    cluster: &ClusterState,
    case: &Case,
    now: Stamp,
    area: TerminalSize,
) -> Vec<StyledLine> {
    let nodes = node_rows(cluster, case);
    let widths = ColumnWidths::fitting(&nodes, area.columns);
    let visible = choose_visible(&nodes, area.rows);

    let mut lines: Vec<StyledLine> = visible
        .iter()
        .map(|node| node.to_line(widths, now))
        .collect();
    let hidden = nodes.len() - visible.len();
    if hidden > 0 {
        lines.push(StyledLine::faint(format!("  … and {hidden} more")));
    }
    lines
}

/// What each existing node is doing, and since when.
fn node_rows<'a>(cluster: &'a ClusterState, case: &Case) -> Vec<NodeRow<'a>> {
    let mut rows = Vec::new();
    for (name, node) in cluster.sorted_nodes() {
        if !node.is_removed
            && let Some(current) = node.current_activity()
        {
            rows.push(NodeRow {
                position: rows.len(),
                name: make_printable(case.short_node_name(name)),
                activity: current.activity,
                activity_start: current.since,
                member_state: member_state(cluster, name),
            });
        }
    }
    rows
}

/// A word for the state of the node's etcd member, or `-` if it has no member. A member that
/// founded the cluster is a voter without a promotion.
fn member_state(cluster: &ClusterState, node: &str) -> &'static str {
    let Some(milestones) = cluster.milestones_on_node(node) else {
        return "-";
    };

    if milestones.contains_key(&MemberMilestone::Removed) {
        "removed"
    } else if milestones.contains_key(&MemberMilestone::Promoted)
        || milestones.contains_key(&MemberMilestone::Founded)
    {
        "voter"
    } else if milestones.contains_key(&MemberMilestone::Started) {
        "learner"
    } else {
        "not started"
    }
}

/// Chooses the nodes to show in `max_rows` rows, in their original order. If not all fit, busy
/// nodes are preferred, then those whose activity began last.
fn choose_visible<'a, 'b>(nodes: &'b [NodeRow<'a>], max_rows: usize) -> Vec<&'b NodeRow<'a>> {
    let mut visible: Vec<&NodeRow<'_>> = nodes.iter().collect();
    if visible.len() <= max_rows {
        return visible;
    }

    visible.sort_by_key(|node| Reverse((node.activity.is_busy(), node.activity_start)));
    // One row is needed to say how many nodes are hidden.
    visible.truncate(max_rows - 1);

    visible.sort_by_key(|node| node.position);
    visible
}

impl ColumnWidths {
    /// Divides the terminal's width between the nodes' names and their activities. Names are shown
    /// in full if that leaves enough for the activities; otherwise they get at most half.
    fn fitting(nodes: &[NodeRow<'_>], columns: usize) -> Self {
        let available = columns.saturating_sub(MEMBER_WIDTH + TIME_WIDTH + SPACING_WIDTH);
        let longest_name = nodes
            .iter()
            .map(|node| display_width(&node.name))
            .max()
            .unwrap_or_default();

        let name_width = if available.saturating_sub(longest_name) >= MIN_ACTIVITY_WIDTH {
            longest_name
        } else {
            longest_name.min(available / 2)
        };
        Self {
            name: name_width,
            activity: available.saturating_sub(name_width).min(MAX_ACTIVITY_WIDTH),
        }
    }
}

impl NodeRow<'_> {
    /// A node's line in the live view: its name, what it is doing, the state of its etcd member,
    /// and for how long it has been doing that. The line of an idle node is faint.
    fn to_line(&self, widths: ColumnWidths, now: Stamp) -> StyledLine {
        let tone = if self.activity.is_busy() {
            Tone::Plain
        } else {
            Tone::Faint
        };
        let text = format!(
            "  {} {} {} {:>TIME_WIDTH$}",
            fit_keeping_end(&self.name, widths.name),
            fit_to_width(&make_printable(&self.activity.to_string()), widths.activity),
            fit_to_width(self.member_state, MEMBER_WIDTH),
            human_duration(now.since(self.activity_start))
        );
        StyledLine::new(tone, text)
    }
}

/// Pads or shortens a name to exactly `columns` columns. A long name loses its start, because nodes
/// differ in the ends of their names.
fn fit_keeping_end(name: &str, columns: usize) -> String {
    const ELLIPSIS_WIDTH: usize = 1;

    if display_width(name) <= columns {
        return fit_to_width(name, columns);
    }

    let mut end = String::new();
    for c in name.chars().rev() {
        let width_with_c = display_width(&end) + display_width(&c.to_string());
        if ELLIPSIS_WIDTH + width_with_c > columns {
            break;
        }
        end.insert(0, c);
    }
    fit_to_width(&format!("…{end}"), columns)
}

/// The line for a running task, with its elapsed time and its timeout; `None` if the task does not
/// run.
fn running_task_line(task: &TaskRecord, now: Stamp) -> Option<StyledLine> {
    let TaskState::Running { began } = task.state else {
        return None;
    };

    let indent = if task.plan.group.is_some() { "  " } else { "" };
    let elapsed = human_duration(now.since(began));
    let time = match task_timeout(task) {
        Some(timeout) => format!("{elapsed} of {}", human_duration(timeout)),
        None => elapsed,
    };
    Some(StyledLine::plain(format!(
        "{indent}▶ {} {time}",
        task.plan.name
    )))
}

/// The last line of the live view: the progress of the running case, the results of the ended cases
/// if the run has several, and the time since the run began.
fn describe_totals(run: &RunState, now: Stamp) -> String {
    let mut parts = Vec::new();
    if let Some(case) = &run.current_case {
        parts.extend(describe_case_progress(case, now));
    }
    if run.cases().any(is_one_of_several_cases) {
        parts.push(format!(
            "cases: {}",
            describe_case_counts(&run.finished_cases)
        ));
    }

    let elapsed = run.began.map(|start| now.since(start)).unwrap_or_default();
    parts.push(format!("{} in all", human_duration(elapsed)));
    parts.join(" · ")
}

/// The parts of the totals line that are about the running case: its number, how many tasks have
/// ended, and its verdicts so far.
fn describe_case_progress(case: &Case, now: Stamp) -> Vec<String> {
    let mut parts = Vec::new();
    if is_one_of_several_cases(case) {
        parts.push(format!("case {} of {}", case.index, case.case_count));
    }

    parts.push(format!(
        "{} of {} tasks",
        count_ended_tasks(case),
        case.tasks.len()
    ));
    let checks = describe_check_counts([case]);
    if !checks.is_empty() {
        parts.push(format!("checks {checks}"));
    }

    if is_one_of_several_cases(case) {
        parts.push(format!(
            "this case {}",
            human_duration(now.since(case.began))
        ));
    }
    parts
}

fn count_ended_tasks(case: &Case) -> usize {
    case.tasks
        .iter()
        .filter(|task| matches!(task.state, TaskState::Ended { .. }))
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::Outcome;
    use joinder_model::state::fixture::{RunFixture, final_state, node_name};

    fn frame_text(fixture: &RunFixture, columns: usize, rows: usize) -> String {
        let lines = render_frame(
            &final_state(fixture),
            fixture.now(),
            TerminalSize { columns, rows },
        );
        assert!(
            lines.iter().all(|line| display_width(&line.text) < columns),
            "{lines:#?}"
        );
        assert!(lines.len() < rows, "{} lines in {rows} rows", lines.len());
        lines
            .into_iter()
            .map(|line| line.text.trim_end().to_owned() + "\n")
            .collect()
    }

    #[test]
    fn nodes_tasks_and_totals_fit_any_width() {
        for columns in [40, 80, 200] {
            insta::assert_snapshot!(
                format!("live_{columns}"),
                frame_text(&RunFixture::joining(), columns, 24)
            );
        }
    }

    #[test]
    fn of_a_hundred_nodes_the_busy_ones_are_shown() {
        let mut fixture = RunFixture::after_init(99);
        for number in [7, 64, 100] {
            fixture.start_kubeadm(&node_name(number), "join");
        }
        let text = frame_text(&fixture, 80, 24);
        insta::assert_snapshot!("live_100_nodes", text);
        for number in [7, 64, 100] {
            assert!(
                text.contains(&format!("control-plane-{number} ")),
                "{number} is busy"
            );
        }
    }

    #[test]
    fn a_run_of_many_cases_shows_both_totals() {
        let mut fixture = RunFixture::new();
        fixture.start_matrix_case((1, 3), "a", &[], &[("init", 300)]);
        fixture.start_task(1, "init");
        fixture.finish_task(1, "init", Outcome::Passed, false);
        fixture.finish_case(1, None);
        fixture.start_matrix_case((2, 3), "b", &[], &[("init", 300)]);
        fixture.start_task(1, "init");
        insta::assert_snapshot!("live_many_cases", frame_text(&fixture, 100, 24));
    }

    #[test]
    fn tasks_of_a_group_stand_below_it() {
        let text = frame_text(&RunFixture::grouped(), 60, 24);
        assert!(
            text.starts_with("▶ together ")
                && text.contains("\n  ▶ join others ")
                && text.contains("\n  ▶ exec in all "),
            "{text}"
        );
    }

    #[test]
    fn the_smallest_terminals_and_hostile_names_break_nothing() {
        let mut fixture = RunFixture::hostile();
        fixture.entries.truncate(5);
        for (columns, rows) in [(1, 4), (2, 5), (20, 5), (80, 24)] {
            let text = frame_text(&fixture, columns, rows);
            assert!(!text.contains('\x1b') && !text.contains('\0'), "{text:?}");
        }
        frame_text(&RunFixture::joining(), 1, 4);
        frame_text(&RunFixture::joining(), 12, 6);
    }
}
