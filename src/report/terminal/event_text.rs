//! One event as text, or nothing if it is not worth a line. Pure.

use std::time::Duration;

use crate::event::upstream::kubeadm::{failed_phase, in_phase};
use crate::event::{
    Entry, Event, FaultMoment, INVARIANTS, Judgement, Moment, Outcome, Verdict, Work,
};
use crate::report::case_queries::join_task_names;
use crate::state::{Case, CaseEnd, Task};
use crate::sys::clock::human;
use crate::text::style::{StyledLine, Tone, surround_nonempty, truncate_to_width, verdict_label};

/// 120 columns, less those of the time.
const MAX_VERDICT_WIDTH: usize = 111;
/// Starts another line of the same event, indented as far as the time is wide.
const LINE_BREAK: &str = "\n         ";

/// The verbose line for an event, without its time and colour.
// RENAME: verbose_event_text
pub fn words(entry: &Entry) -> Option<String> {
    Some(event_line(entry, true)?.text)
}

/// The line for an event, without its time. `verbose` adds phases, nodes and their times.
pub(super) fn event_line(entry: &Entry, verbose: bool) -> Option<StyledLine> {
    if verbose && let Some(detail) = describe_detail(entry) {
        return Some(StyledLine::faint(detail));
    }

    let line = match &entry.event {
        Event::RunStarted {
            run,
            joinder,
            engine,
            ..
        } => StyledLine::faint(format!("joinder {joinder}, run {run}, {engine}")),
        Event::CaseStarted { .. } => StyledLine::plain(describe_case_start(&entry.event)?),
        Event::TaskStarted { name, .. } => StyledLine::plain(format!("▶ {name}")),
        Event::TaskFinished {
            name,
            outcome,
            counts,
            took,
            ..
        } => task_end_line(name, outcome, *counts, *took),
        Event::Worked { work, on, took, .. } => StyledLine::plain(describe_work(*work, on, *took)?),
        Event::KubeadmFinished {
            node,
            error: Some(error),
            phase,
            ..
        } => {
            // older records have the last announced phase in `phase`
            let phase = in_phase(failed_phase(error).or(phase.as_deref()));
            StyledLine::bad(format!("  {node}: kubeadm failed {phase}: {error}"))
        }
        Event::Member {
            id, name, moment, ..
        } => {
            let name = surround_nonempty(" (", name, ")");
            let milestone = describe_milestone(*moment);
            StyledLine::plain(format!("  etcd: member {id}{name} {milestone}"))
        }
        Event::Fault {
            id,
            node,
            what,
            moment,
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
            index: 0,
            task,
            judgement,
        } if task == INVARIANTS && judgement.verdict < Verdict::Inconclusive && !verbose => {
            return None;
        }
        Event::Judged { judgement, .. } => verdict_line(judgement, verbose),
        Event::Cleaned { removed, left } => cleanup_line(removed.len(), left),
        Event::Note { text } => StyledLine::faint(format!("  {text}")),
        Event::Warning { text } => StyledLine::warning(format!("  warning: {text}")),
        _ => return None,
    };
    Some(line)
}

/// The events that only have a line in verbose output.
fn describe_detail(entry: &Entry) -> Option<String> {
    let text = match &entry.event {
        Event::Worked {
            work: Work::CreateNode,
            on,
            took,
            ..
        } => format!("  {on}: CreateNode in {}", human(*took)),
        Event::Worked {
            work: Work::Boot,
            on,
            took,
            ..
        } => format!("  {on}: Boot in {}", human(*took)),
        Event::Inspected { node, began, .. } => {
            format!("  {node}: inspected in {}", human(entry.at.since(*began)))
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
        of: total,
        case,
        choice,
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
fn describe_work(work: Work, subject: &str, took: Duration) -> Option<String> {
    let took = human(took);
    match work {
        Work::CreateNodes => Some(format!("  nodes of {subject} up in {took}")),
        Work::Init => Some(format!("  {subject}: init in {took}")),
        Work::Join => Some(format!("  {subject}: kubeadm join in {took}")),
        Work::Ready => Some(format!("  all nodes of {subject} Ready after {took}")),
        Work::Backup => Some(format!("  etcd's data saved in {took}")),
        Work::CreateNode | Work::Boot | Work::Joins | Work::Delete => None,
    }
}

fn describe_milestone(milestone: Moment) -> &'static str {
    match milestone {
        Moment::Announced => "added as a learner",
        Moment::Founded => "is a voter",
        Moment::Started => "has started",
        Moment::Promoted => "promoted to voter",
        Moment::CaughtUp => "has caught up",
        Moment::PeerActive => "is connected to each voter",
        Moment::GatePassed => "has been connected to each voter for 5 s",
        Moment::Removed => "removed",
    }
}

fn task_end_line(name: &str, outcome: &Outcome, fails_case: bool, took: Duration) -> StyledLine {
    let took = human(took);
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
        Outcome::TimedOut { limit } => StyledLine::bad(format!(
            "✘ {name} timed out after {}{ignored}",
            human(*limit)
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
        judgement.wanted,
        judgement.saw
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

pub(in crate::report) fn fault_change_line(description: &str, change: &FaultMoment) -> StyledLine {
    match change {
        FaultMoment::Armed => StyledLine::faint(format!("armed: {description}")),
        FaultMoment::Done { by: trigger, .. } => {
            StyledLine::warning(format!("{description}, triggered by {trigger}"))
        }
        FaultMoment::Injected { proof } => StyledLine::warning(format!("took effect: {proof}")),
        FaultMoment::Healed => StyledLine::faint("undone"),
        FaultMoment::NeverTriggered => StyledLine::bad("never triggered"),
        FaultMoment::Failed { why: reason } => StyledLine::bad(format!("failed: {reason}")),
        FaultMoment::NotApplicable { why: reason } => {
            StyledLine::warning(format!("does not apply: {reason}"))
        }
    }
}

/// How a case ended, printed if a run has several.
pub(super) fn case_end_line(case: &Case) -> StyledLine {
    let (tone, result) = match case.end() {
        CaseEnd::Failed => (Tone::Bad, "failed"),
        CaseEnd::Stopped => (Tone::Warning, "stopped"),
        CaseEnd::Inconclusive => (Tone::Warning, "inconclusive"),
        CaseEnd::Left => (Tone::Bad, "passed, but not cleaned up"),
        CaseEnd::Passed => (Tone::Good, "passed"),
    };
    let took = human(case.took.unwrap_or_default());
    let failed_tasks = surround_nonempty(": ", &join_task_names(case, Task::failed), "");

    let text = format!(
        "case {} of {}, {}: {result} in {took}{failed_tasks}",
        case.index, case.of, case.name
    );
    StyledLine::new(tone, text)
}
