//! One event as text, or nothing if it is not worth a line. Pure.

use std::time::Duration;

use crate::event::upstream::kubeadm::{describe_phase, failed_phase};
use crate::event::{
    Event, EventRecord, FaultStatus, INVARIANTS_TASK, Judgement, MemberMilestone, Operation,
    Outcome, Verdict,
};
use crate::report::case_queries::join_task_names;
use crate::state::{Case, CaseStatus, TaskRecord};
use crate::sys::clock::human_duration;
use crate::text::style::{StyledLine, Tone, surround_nonempty, truncate_to_width, verdict_label};

/// 120 columns, less those of the time.
const MAX_VERDICT_WIDTH: usize = 111;
/// Starts another line of the same event, indented as far as the time is wide.
const LINE_BREAK: &str = "\n         ";

/// The verbose line for an event, without its time and colour.
pub fn verbose_event_text(entry: &EventRecord) -> Option<String> {
    Some(event_line(entry, true)?.text)
}

/// The line for an event, without its time. `verbose` adds phases, nodes and their times.
pub(super) fn event_line(entry: &EventRecord, verbose: bool) -> Option<StyledLine> {
    if verbose && let Some(detail) = describe_detail(entry) {
        return Some(StyledLine::faint(detail));
    }

    let line = match &entry.event {
        Event::RunStarted {
            run_id: run,
            joinder_version: joinder,
            engine,
            ..
        } => StyledLine::faint(format!("joinder {joinder}, run {run}, {engine}")),
        Event::CaseStarted { .. } => StyledLine::plain(describe_case_start(&entry.event)?),
        Event::TaskStarted { name, .. } => StyledLine::plain(format!("▶ {name}")),
        Event::TaskFinished {
            name,
            outcome,
            counts_as_failure: counts,
            duration: took,
            ..
        } => task_end_line(name, outcome, *counts, *took),
        Event::OperationFinished {
            operation: work,
            target: on,
            duration: took,
            ..
        } => StyledLine::plain(describe_work(*work, on, *took)?),
        Event::KubeadmFinished {
            node,
            error: Some(error),
            phase,
            ..
        } => {
            // older records have the last announced phase in `phase`
            let phase = describe_phase(failed_phase(error).or(phase.as_deref()));
            StyledLine::bad(format!("  {node}: kubeadm failed {phase}: {error}"))
        }
        Event::MemberMilestone {
            id,
            name,
            milestone: moment,
            ..
        } => {
            let name = surround_nonempty(" (", name, ")");
            let milestone = describe_milestone(*moment);
            StyledLine::plain(format!("  etcd: member {id}{name} {milestone}"))
        }
        Event::FaultChanged {
            id,
            node,
            description: what,
            status: moment,
            ..
        } => {
            let on_node = surround_nonempty(" on ", node, "");
            let change = fault_change_line(what, moment);
            StyledLine::new(
                change.tone,
                format!("  fault {id}{on_node}: {}", change.text),
            )
        }
        // long lists of invariants are printed by the summary
        Event::Judged {
            task_index: 0,
            task_name: task,
            judgement,
        } if task == INVARIANTS_TASK && judgement.verdict < Verdict::Inconclusive && !verbose => {
            return None;
        }
        Event::Judged { judgement, .. } => verdict_line(judgement, verbose),
        Event::Cleaned {
            removed,
            leftovers: left,
        } => cleanup_line(removed.len(), left),
        Event::Note { text } => StyledLine::faint(format!("  {text}")),
        Event::Warning { text } => StyledLine::warning(format!("  warning: {text}")),
        _ => return None,
    };
    Some(line)
}

/// The events that only have a line in verbose output.
fn describe_detail(entry: &EventRecord) -> Option<String> {
    let text = match &entry.event {
        Event::OperationFinished {
            operation: Operation::CreateNode,
            target: on,
            duration: took,
            ..
        } => format!("  {on}: CreateNode in {}", human_duration(*took)),
        Event::OperationFinished {
            operation: Operation::Boot,
            target: on,
            duration: took,
            ..
        } => format!("  {on}: Boot in {}", human_duration(*took)),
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

fn describe_case_start(event: &Event) -> Option<String> {
    let Event::CaseStarted {
        index,
        case_count: total,
        case,
        matrix_values: choice,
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
    if *total > 1 {
        title = format!("case {index} of {total}: {title}");
    }
    if !choice.is_empty() {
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

/// `subject` is a node or a cluster.
fn describe_work(work: Operation, subject: &str, took: Duration) -> Option<String> {
    let took = human_duration(took);
    match work {
        Operation::CreateNodes => Some(format!("  nodes of {subject} up in {took}")),
        Operation::Init => Some(format!("  {subject}: init in {took}")),
        Operation::Join => Some(format!("  {subject}: kubeadm join in {took}")),
        Operation::Ready => Some(format!("  all nodes of {subject} Ready after {took}")),
        Operation::Backup => Some(format!("  etcd's data saved in {took}")),
        Operation::CreateNode | Operation::Boot | Operation::Joins | Operation::Delete => None,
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

fn task_end_line(name: &str, outcome: &Outcome, fails_case: bool, took: Duration) -> StyledLine {
    let took = human_duration(took);
    let ignored = if fails_case { "" } else { " (ignored)" };

    match outcome {
        Outcome::Passed if fails_case => StyledLine::bad(format!(
            "✘ {name}: done in {took}, but an expectation failed"
        )),
        Outcome::Passed => StyledLine::good(format!("✔ {name} {took}")),
        Outcome::Failed { reason } => {
            let reason = reason.replace('\n', LINE_BREAK);
            StyledLine::bad(format!("✘ {name} failed after {took}{ignored}: {reason}"))
        }
        Outcome::NotStarted { reason } => {
            StyledLine::bad(format!("✘ {name} could not be started{ignored}: {reason}"))
        }
        Outcome::TimedOut { timeout: limit } => StyledLine::bad(format!(
            "✘ {name} timed out after {}{ignored}",
            human_duration(*limit)
        )),
        Outcome::Stopped => StyledLine::warning(format!("◼ {name} stopped after {took}")),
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

/// How a case ended, printed if a run has several.
pub(super) fn case_end_line(case: &Case) -> StyledLine {
    let (tone, result) = match case.status() {
        CaseStatus::Failed => (Tone::Bad, "failed"),
        CaseStatus::Stopped => (Tone::Warning, "stopped"),
        CaseStatus::Inconclusive => (Tone::Warning, "inconclusive"),
        CaseStatus::PassedWithLeftovers => (Tone::Bad, "passed, but not cleaned up"),
        CaseStatus::Passed => (Tone::Good, "passed"),
    };
    let took = human_duration(case.duration.unwrap_or_default());
    let failed_tasks = surround_nonempty(": ", &join_task_names(case, TaskRecord::failed), "");

    let text = format!(
        "case {} of {}, {}: {result} in {took}{failed_tasks}",
        case.index, case.case_count, case.name
    );
    StyledLine::new(tone, text)
}
