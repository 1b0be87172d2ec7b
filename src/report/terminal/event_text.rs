//! One event as text, or nothing if it is not worth a line. Pure.

use std::time::Duration;

use super::mode::View;
use crate::event::upstream::kubeadm::{describe_phase, failed_phase};
use crate::event::{
    Event, EventRecord, FaultStatus, INVARIANTS_TASK, Judgement, MemberMilestone, Operation,
    Outcome,
};
use crate::report::case_queries::{is_problem, join_task_names};
use crate::state::{Case, CaseStatus, TaskRecord};
use crate::sys::clock::human_duration;
use crate::text::style::{StyledLine, Tone, surround_nonempty, truncate_to_width, verdict_label};

/// 120 columns, less those of the time.
const MAX_VERDICT_WIDTH: usize = 111;
/// Starts another line of the same event, indented as far as the time is wide.
const LINE_BREAK: &str = "\n         ";

/// The verbose line for an event, without its time and colour.
pub fn verbose_event_text(entry: &EventRecord) -> Option<String> {
    Some(event_line(entry, View::Verbose)?.text)
}

/// The line that shows an event to the user, without its time; `None` if the event is not shown.
/// The verbose view shows more events, such as kubeadm's phases.
pub(super) fn event_line(entry: &EventRecord, view: View) -> Option<StyledLine> {
    let verbose = view == View::Verbose;
    if verbose && let Some(detail) = describe_detail(entry) {
        return Some(StyledLine::faint(detail));
    }

    let line = match &entry.event {
        Event::RunStarted {
            run_id,
            joinder_version,
            engine,
            ..
        } => StyledLine::faint(format!("joinder {joinder_version}, run {run_id}, {engine}")),
        Event::CaseStarted { .. } => StyledLine::plain(describe_case_start(&entry.event)?),
        Event::TaskStarted { name, .. } => StyledLine::plain(format!("▶ {name}")),
        Event::TaskFinished {
            name,
            outcome,
            counts_as_failure,
            duration,
            ..
        } => task_end_line(name, outcome, *counts_as_failure, *duration),
        Event::OperationFinished {
            operation,
            target,
            duration,
            ..
        } => StyledLine::plain(describe_operation(*operation, target, *duration)?),
        Event::KubeadmFinished {
            node,
            error: Some(error),
            phase,
            ..
        } => {
            // Prefer the phase that kubeadm's error names: in old records, `phase` is only the last
            // one that kubeadm announced.
            let in_phase = describe_phase(failed_phase(error).or(phase.as_deref()));
            StyledLine::bad(format!("  {node}: kubeadm failed {in_phase}: {error}"))
        }
        Event::MemberMilestone {
            id,
            name,
            milestone,
            ..
        } => {
            let in_brackets = surround_nonempty(" (", name, ")");
            let change = describe_milestone(*milestone);
            StyledLine::plain(format!("  etcd: member {id}{in_brackets} {change}"))
        }
        Event::FaultChanged {
            id,
            node,
            description,
            status,
            ..
        } => {
            let on_node = surround_nonempty(" on ", node, "");
            let change = fault_change_line(description, status);
            StyledLine::new(
                change.tone,
                format!("  fault {id}{on_node}: {}", change.text),
            )
        }
        // Verdicts on invariants have the task index 0. The many that show no problem are left to
        // the summary.
        Event::Judged {
            task_index: 0,
            task_name,
            judgement,
        } if task_name == INVARIANTS_TASK && !is_problem(judgement.verdict) && !verbose => {
            return None;
        }
        Event::Judged { judgement, .. } => verdict_line(judgement, verbose),
        Event::Cleaned { removed, leftovers } => cleanup_line(removed.len(), leftovers),
        Event::Note { text } => StyledLine::faint(format!("  {text}")),
        Event::Warning { text } => StyledLine::warning(format!("  warning: {text}")),
        _ => return None,
    };
    Some(line)
}

/// The text for an event that is only shown in verbose output; `None` for all other events.
fn describe_detail(entry: &EventRecord) -> Option<String> {
    let text = match &entry.event {
        Event::OperationFinished {
            operation: operation @ (Operation::CreateNode | Operation::Boot),
            target,
            duration,
            ..
        } => format!(
            "  {target}: {} in {}",
            operation.as_str(),
            human_duration(*duration)
        ),
        Event::Inspected { node, began, .. } => {
            format!(
                "  {node}: inspected in {}",
                human_duration(entry.time.since(*began))
            )
        }
        Event::NodeUp { node, address, .. } => format!("  {node} is up at {address}"),
        Event::KubeadmStarted { node, argv } => format!("  {node}: {}", argv.join(" ")),
        Event::KubeadmPhase { node, phase, .. } => format!("  {node}: [{phase}]"),
        Event::Output { node, line, .. } => {
            let prefix = surround_nonempty("", node, ": ");
            format!("    | {prefix}{}", line.replace('\n', " "))
        }
        _ => return None,
    };
    Some(text)
}

/// The heading of a case: its file, its summary, and the versions that it runs with. `None` if the
/// event is not the start of a case.
fn describe_case_start(event: &Event) -> Option<String> {
    let Event::CaseStarted {
        index,
        case_count,
        case,
        matrix_values,
        file,
        summary,
        image,
        kubernetes,
        etcd,
        ..
    } = event
    else {
        return None;
    };

    let mut title = file.clone();
    if *case_count > 1 {
        title = format!("case {index} of {case_count}: {title}");
    }
    if !matrix_values.is_empty() {
        title = format!("{title} ({case})");
    }

    let mut lines = vec![title];
    if !summary.is_empty() {
        lines.push(summary.trim_end().replace('\n', LINE_BREAK));
    }
    // a workflow without nodes has no image
    if !image.is_empty() {
        let kubernetes = surround_nonempty("Kubernetes ", kubernetes, ", ");
        let etcd = if etcd.is_empty() {
            "kubeadm's choice"
        } else {
            etcd
        };
        lines.push(format!("{kubernetes}etcd {etcd}, image {image}"));
    }
    Some(lines.join(LINE_BREAK))
}

/// The line for an operation that has finished on `subject`, a node or a cluster. `None` for the
/// operations that normal output does not show.
fn describe_operation(operation: Operation, subject: &str, duration: Duration) -> Option<String> {
    let duration = human_duration(duration);
    match operation {
        Operation::CreateNodes => Some(format!("  nodes of {subject} up in {duration}")),
        Operation::Init => Some(format!("  {subject}: init in {duration}")),
        Operation::Join => Some(format!("  {subject}: kubeadm join in {duration}")),
        Operation::WaitForReady => Some(format!("  all nodes of {subject} Ready after {duration}")),
        Operation::Backup => Some(format!("  etcd's data saved in {duration}")),
        Operation::CreateNode | Operation::Boot | Operation::AllJoins | Operation::Delete => None,
    }
}

fn describe_milestone(milestone: MemberMilestone) -> &'static str {
    match milestone {
        MemberMilestone::Announced => "added as a learner",
        MemberMilestone::Founded => "is a voter",
        MemberMilestone::Started => "has started",
        MemberMilestone::Promoted => "promoted to voter",
        MemberMilestone::CaughtUp => "has caught up",
        MemberMilestone::PeerActive => "is connected to each voter",
        MemberMilestone::GatePassed => "has been connected to each voter for 5 s",
        MemberMilestone::Removed => "removed",
    }
}

/// The line for a task that has ended. `fails_case` can differ from the step's outcome: an error
/// may be ignored, and a step that passed may miss an expectation.
fn task_end_line(
    name: &str,
    outcome: &Outcome,
    fails_case: bool,
    duration: Duration,
) -> StyledLine {
    let duration = human_duration(duration);
    let ignored = if fails_case { "" } else { " (ignored)" };

    match outcome {
        Outcome::Passed if fails_case => StyledLine::bad(format!(
            "✘ {name}: done in {duration}, but an expectation failed"
        )),
        Outcome::Passed => StyledLine::good(format!("✔ {name} {duration}")),
        Outcome::Failed { reason } => {
            let reason = reason.replace('\n', LINE_BREAK);
            StyledLine::bad(format!(
                "✘ {name} failed after {duration}{ignored}: {reason}"
            ))
        }
        Outcome::NotStarted { reason } => {
            StyledLine::bad(format!("✘ {name} could not be started{ignored}: {reason}"))
        }
        Outcome::TimedOut { timeout } => StyledLine::bad(format!(
            "✘ {name} timed out after {}{ignored}",
            human_duration(*timeout)
        )),
        Outcome::Stopped => StyledLine::warning(format!("◼ {name} stopped after {duration}")),
        Outcome::Skipped { reason } => StyledLine::faint(format!("- {name} skipped: {reason}")),
    }
}

fn verdict_line(judgement: &Judgement, verbose: bool) -> StyledLine {
    let mut text = format!(
        "  {} {}: wanted {}; saw {}",
        verdict_label(judgement.verdict),
        judgement.name,
        judgement.expected,
        judgement.actual
    );
    // the summary and the report page contain the full text
    if !verbose {
        text = truncate_to_width(&text, MAX_VERDICT_WIDTH);
    }
    StyledLine::new(Tone::for_verdict(judgement.verdict), text)
}

fn cleanup_line(removed_count: usize, leftovers: &[String]) -> StyledLine {
    if leftovers.is_empty() {
        return StyledLine::faint(format!("  removed all {removed_count} objects"));
    }
    StyledLine::bad(format!(
        "  LEFT BEHIND: {} (`joinder gc` removes it once this process has ended)",
        leftovers.join("; ")
    ))
}

pub(in crate::report) fn fault_change_line(description: &str, change: &FaultStatus) -> StyledLine {
    match change {
        FaultStatus::Armed => StyledLine::faint(format!("armed: {description}")),
        FaultStatus::Triggered { trigger, .. } => {
            StyledLine::warning(format!("{description}, triggered by {trigger}"))
        }
        FaultStatus::Confirmed { proof } => StyledLine::warning(format!("took effect: {proof}")),
        FaultStatus::Healed => StyledLine::faint("undone"),
        FaultStatus::NeverTriggered => StyledLine::bad("never triggered"),
        FaultStatus::Failed { reason } => StyledLine::bad(format!("failed: {reason}")),
        FaultStatus::NotApplicable { reason } => {
            StyledLine::warning(format!("does not apply: {reason}"))
        }
    }
}

/// The line that says how a case ended. It is only printed if the run has several cases.
pub(super) fn case_end_line(case: &Case) -> StyledLine {
    let (tone, result) = match case.status() {
        CaseStatus::Failed => (Tone::Bad, "failed"),
        CaseStatus::Stopped => (Tone::Warning, "stopped"),
        CaseStatus::Inconclusive => (Tone::Warning, "inconclusive"),
        CaseStatus::PassedWithLeftovers => (Tone::Bad, "passed, but not cleaned up"),
        CaseStatus::Passed => (Tone::Good, "passed"),
    };
    let duration = human_duration(case.duration.unwrap_or_default());
    let failed_tasks = surround_nonempty(": ", &join_task_names(case, TaskRecord::failed), "");

    let text = format!(
        "case {} of {}, {}: {result} in {duration}{failed_tasks}",
        case.index, case.case_count, case.name
    );
    StyledLine::new(tone, text)
}
