//! All that the page of a case shows. The serialized names are those that `page.html` reads.

use std::io;
use std::path::Path;

use serde::Serialize;

use super::INDEX_FILE;
use super::badge::StatusClass;
use super::case_outcome::CaseOutcome;
use super::findings::{self, Failures, FindingView};
use super::highlights::highlights;
use super::log_links::{LogLink, list_log_links};
use super::plots::{Plot, plots};
use super::templates::render_template;
use super::time_axis::Scale;
use super::timeline::Timeline;
use crate::account::account_of;
use crate::case_files::report_name;
use crate::case_queries::{
    has_step_passed, invariants_found, is_one_of_several_cases, task_timeout,
};
use crate::causes::explain_failure_causes;
use crate::drills::{drill_table, list_drill_omissions};
use crate::node_times::NodeTimes;
use crate::overload::describe_overload;
use crate::terminal::pause::describe_ended_pauses;
use crate::tolerated_failure::has_failed_as_expected;
use crate::watch_summary::describe_watch;
use joinder_diagnosis::Row;
use joinder_model::event::{FAST_MODE_SUMMARY, Outcome, Verdict};
use joinder_model::state::{
    Case, ClusterState, Note, ProxiedCallStats, RunState, TaskRecord, TaskState,
};
use joinder_model::text::Account;
use joinder_model::text::style::join_counts;
use joinder_system::clock::{Stamp, human_duration};

const CALL_HEADERS: [&str; 8] = [
    "node",
    "call",
    "times",
    "ok",
    "refused by etcd",
    "no response",
    "hit by a fault",
    "longest",
];
const NO_CALLS: &str = "–";

/// The headers, then the rows; empty if there are no rows.
type Table = Vec<Vec<String>>;

/// The page of a case that has ended or was interrupted.
pub(crate) fn render_page(run_dir: &Path, run: &RunState, case: &Case) -> io::Result<Vec<u8>> {
    let view = PageView::new(run_dir, run, case);
    render_template("page.html", &view)
}

#[derive(Serialize)]
pub(super) struct PageView<'a> {
    title: &'a str,
    #[serde(rename = "up")]
    index_link: Option<String>,
    outcome: CaseOutcome,
    account: Option<Account>,
    logs: Vec<LogLink>,
    overload: Option<String>,
    pauses: Vec<String>,
    summary: &'a str,
    #[serde(rename = "short")]
    highlights: Vec<String>,
    /// Names and values.
    facts: Vec<(&'static str, String)>,
    repeat: Option<&'a str>,

    /// Why kubeadm has failed: the rows of each failure.
    causes: Vec<Vec<Row>>,
    failures: Failures,
    #[serde(rename = "left")]
    leftovers: &'a [String],
    passed: Vec<FindingView>,
    invariants: Vec<FindingView>,
    #[serde(rename = "invariants_sum")]
    invariant_counts: String,

    timeline: Timeline,
    plots: Vec<Plot>,

    #[serde(rename = "calls")]
    kubeadm_calls: Table,
    #[serde(rename = "figures")]
    node_times: Table,
    drills: Vec<Table>,
    drill_omissions: Vec<String>,
    tasks: Vec<TaskRow<'a>>,

    /// Times and texts.
    warnings: Vec<(String, &'a str)>,
    notes: Vec<(String, &'a str)>,
    #[serde(rename = "more_notes")]
    omitted_notes: usize,
}

impl<'a> PageView<'a> {
    /// Gathers all that the page of a case shows.
    pub(super) fn new(run_dir: &Path, run: &'a RunState, case: &'a Case) -> Self {
        let scale = Scale::for_case(run, case);
        let account = account_of(case);
        let failures = findings::failures(run, case, scale);
        Self {
            // The header.
            title: &case.name,
            index_link: is_one_of_several_cases(case)
                .then(|| format!("../{}", report_name(run_dir, INDEX_FILE))),
            outcome: CaseOutcome::new(case, account.as_ref()),
            logs: list_log_links(&run_dir.join(&case.folder), case),
            overload: describe_overload(case).map(|lines| lines.join("; ")),
            pauses: describe_ended_pauses(case),
            summary: &case.summary,
            highlights: highlights(&run.cluster, case, scale),
            facts: header_facts(run, case),
            repeat: case.repeat_command(),

            // The verdicts, and what the clean-up could not remove.
            causes: explain_failure_causes(case),
            leftovers: &case.leftovers,
            passed: findings::passed_expectations(case, scale),
            invariants: findings::invariants(case, scale),
            invariant_counts: describe_invariant_counts(case),

            // The charts.
            timeline: Timeline::new(run, case, account.as_ref(), &failures, scale),
            plots: plots(run, case, scale),

            // The tables.
            kubeadm_calls: kubeadm_calls_table(&run.cluster, case),
            node_times: NodeTimes::new(&run.cluster, case).to_cells(),
            drills: case.drills.iter().map(|it| drill_table(it, case)).collect(),
            drill_omissions: list_drill_omissions(case),
            tasks: case.tasks.iter().map(TaskRow::new).collect(),

            // The messages of the run.
            warnings: note_rows(run.notes.iter().filter(|note| note.is_warning), scale),
            notes: note_rows(run.notes.iter().filter(|note| !note.is_warning), scale),
            omitted_notes: run.dropped_notes,

            account,
            failures,
        }
    }
}

/// The time and the text of each note.
fn note_rows<'a>(notes: impl Iterator<Item = &'a Note>, scale: Scale) -> Vec<(String, &'a str)> {
    notes
        .map(|note| (scale.format_time(note.time), note.text.as_str()))
        .collect()
}

/// The labelled facts in the header of a case's page, such as its versions and its seed. Those
/// without a value are left out.
fn header_facts(run: &RunState, case: &Case) -> Vec<(&'static str, String)> {
    let info = run.info.clone().unwrap_or_default();
    let duration = case.duration.map(human_duration).unwrap_or_default();

    let mut facts = vec![
        ("workflow", case.file.clone()),
        ("case", describe_position_in_run(case)),
        ("matrix", describe_matrix_values(case)),
        ("Kubernetes", case.kubernetes.clone()),
        ("etcd", case.etcd.clone()),
        ("node image", case.image.clone()),
        ("watched", describe_watch(case).join("; ")),
        ("fast", describe_fast_mode(case)),
        ("engine", info.engine),
        ("joinder", info.joinder_version),
        ("run", info.id),
        ("seed", case.seed.to_string()),
        // The times on the page count from this.
        ("started", format_utc(case.time_origin)),
        ("duration", duration),
        ("exit code", describe_exit_code(run, case)),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    facts
}

/// Empty for a case that is not fast.
fn describe_fast_mode(case: &Case) -> String {
    if case.is_fast {
        FAST_MODE_SUMMARY.to_owned()
    } else {
        String::new()
    }
}

/// Such as `2 of 5`; empty for a run's only case.
fn describe_position_in_run(case: &Case) -> String {
    if is_one_of_several_cases(case) {
        format!("{} of {}", case.index, case.case_count)
    } else {
        String::new()
    }
}

fn describe_matrix_values(case: &Case) -> String {
    let pairs: Vec<String> = case
        .matrix_values
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    pairs.join(", ")
}

/// Such as `2026-12-01 15:03:21 UTC`.
fn format_utc(time: Stamp) -> String {
    let rfc3339 = format!("{:.0}", time.wall);
    rfc3339.replace('T', " ").replace('Z', " UTC")
}

/// The exit code of the run. It is empty unless the run has ended, and this is its only case.
fn describe_exit_code(run: &RunState, case: &Case) -> String {
    match run.finished {
        Some(end) if case.case_count == 1 => end.exit_code.to_string(),
        _ => String::new(),
    }
}

/// How many invariants have each verdict, such as `12 passed, 1 failed, 1 not applicable`.
fn describe_invariant_counts(case: &Case) -> String {
    let count = |verdict| invariants_found(case, verdict).count();
    join_counts(&[
        (count(Verdict::Pass), "passed"),
        (count(Verdict::Fail), "failed"),
        (count(Verdict::KnownFailure), "with a known bug"),
        (count(Verdict::Inconclusive), "inconclusive"),
        (count(Verdict::NotApplicable), "not applicable"),
    ])
}

/// The table of kubeadm's calls that joinder's proxies have recorded, with a row for each node and method, such as
/// `MemberAdd`. Empty if no call was recorded.
fn kubeadm_calls_table(cluster: &ClusterState, case: &Case) -> Table {
    if cluster.faults.call_stats.is_empty() {
        return Table::new();
    }

    let mut table = vec![CALL_HEADERS.map(str::to_owned).to_vec()];
    for (key, calls) in &cluster.faults.call_stats {
        table.push(vec![
            case.short_node_name(&key.node).to_owned(),
            key.method.clone(),
            calls.total.to_string(),
            format_call_count(calls.succeeded),
            describe_refusals(calls),
            format_call_count(calls.unanswered),
            format_call_count(calls.disturbed),
            human_duration(calls.longest),
        ]);
    }
    table
}

fn format_call_count(count: u64) -> String {
    if count == 0 {
        NO_CALLS.to_owned()
    } else {
        count.to_string()
    }
}

/// How often the server refused these calls, by status code.
fn describe_refusals(calls: &ProxiedCallStats) -> String {
    if calls.refused.is_empty() {
        return NO_CALLS.to_owned();
    }

    let by_code: Vec<String> = calls
        .refused
        .iter()
        .map(|(code, count)| format!("{count} with code {code}"))
        .collect();
    by_code.join(", ")
}

#[derive(Serialize)]
struct TaskRow<'a> {
    index: usize,
    #[serde(rename = "inside")]
    is_in_group: bool,
    name: &'a str,
    #[serde(rename = "what")]
    step: &'a str,
    #[serde(rename = "limit")]
    timeout: String,
    class: StatusClass,
    outcome: String,
    took: String,
}

impl<'a> TaskRow<'a> {
    /// Prepares a task for the page's table of tasks. Its result chooses the CSS class that colours
    /// it.
    fn new(task: &'a TaskRecord) -> Self {
        let class = if task.failed() {
            StatusClass::Fail
        } else if has_failed_as_expected(task) {
            StatusClass::Known
        } else if has_step_passed(task) {
            StatusClass::Pass
        } else {
            StatusClass::Inconclusive
        };
        let took = match task.state {
            TaskState::Ended { duration, .. } => human_duration(duration),
            TaskState::Waiting | TaskState::Running { .. } => String::new(),
        };

        Self {
            index: task.plan.index,
            is_in_group: task.plan.group.is_some(),
            name: &task.plan.name,
            step: &task.plan.summary,
            timeout: task_timeout(task).map(human_duration).unwrap_or_default(),
            class,
            outcome: describe_task_state(task),
            took,
        }
    }
}

/// The words for a task's result in the page's table of tasks.
fn describe_task_state(task: &TaskRecord) -> String {
    let outcome = match &task.state {
        TaskState::Waiting => return "did not run".into(),
        TaskState::Running { .. } => return "was running when this page was written".into(),
        TaskState::Ended { outcome, .. } => outcome,
    };

    match outcome {
        _ if has_failed_as_expected(task) => "failed as expected".into(),
        // `outcome` is only that of the task's step. Its expectations are checked separately.
        Outcome::Passed if task.failed() => "an expectation failed".into(),
        Outcome::Passed => "passed".into(),
        Outcome::Failed { .. } => "failed".into(),
        // Its turn came, but its step could not start.
        Outcome::NotStarted { .. } => "not started".into(),
        Outcome::TimedOut { .. } => "timed out".into(),
        Outcome::Stopped => "stopped".into(),
        Outcome::Skipped { reason } => format!("skipped: {reason}"),
    }
}
