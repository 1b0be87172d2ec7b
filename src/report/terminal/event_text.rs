//! One event as text, or nothing if it is not worth a line. Pure.

use crate::event::upstream::kubeadm::{failed_phase, in_phase};
use crate::event::{Entry, Event, FaultMoment, INVARIANTS, Moment, Outcome, Verdict, Work};
use crate::state::{Case, CaseEnd, Task};
use crate::sys::clock::human;
use crate::text::style::{Tone, cut, unless_empty, verdict};

/// Maximum width of a verdict: 120 columns including its time.
const VERDICT: usize = 111;

/// The full line for an event, without its time and colour.
pub fn plain_words(entry: &Entry) -> Option<String> {
    words(entry, true).map(|(_, line)| line)
}

/// The line for an event, without its time. `verbose` adds phases, nodes and their times.
pub(crate) fn words(entry: &Entry, verbose: bool) -> Option<(Tone, String)> {
    let detail = |text: String| verbose.then_some((Tone::Faint, text));
    Some(match &entry.event {
        Event::RunStarted {
            run,
            joinder,
            engine,
            ..
        } => (
            Tone::Faint,
            format!("joinder {joinder}, run {run}, {engine}"),
        ),
        Event::CaseStarted {
            index,
            of,
            case,
            choice,
            file,
            summary,
            image,
            kubernetes,
            etcd,
            ..
        } => {
            let place = if *of > 1 {
                format!("case {index} of {of}: ")
            } else {
                String::new()
            };
            let choice = if choice.is_empty() {
                String::new()
            } else {
                format!(" ({case})")
            };
            let etcd = if etcd.is_empty() {
                "kubeadm's choice"
            } else {
                etcd
            };
            let summary = if summary.is_empty() {
                String::new()
            } else {
                format!(
                    "\n         {}",
                    summary.trim_end().replace('\n', "\n         ")
                )
            };
            // a workflow without nodes has no image
            let made = match (image.is_empty(), kubernetes.is_empty()) {
                (true, _) => String::new(),
                (false, true) => format!("\n         etcd {etcd}, image {image}"),
                (false, false) => {
                    format!("\n         Kubernetes {kubernetes}, etcd {etcd}, image {image}")
                }
            };
            (Tone::Plain, format!("{place}{file}{choice}{summary}{made}"))
        }
        Event::TaskStarted { name, .. } => (Tone::Plain, format!("▶ {name}")),
        Event::TaskFinished {
            name,
            outcome,
            counts,
            took,
            ..
        } => finished(name, outcome, *counts, &human(*took)),
        Event::Worked { work, on, took, .. } => {
            let took = human(*took);
            let text = match work {
                Work::CreateNodes => format!("  nodes of {on} up in {took}"),
                Work::Init => format!("  {on}: init in {took}"),
                Work::Join => format!("  {on}: kubeadm join in {took}"),
                Work::Ready => format!("  all nodes of {on} Ready after {took}"),
                Work::Backup => format!("  etcd's data saved in {took}"),
                Work::CreateNode | Work::Boot => {
                    return detail(format!("  {on}: {work:?} in {took}"));
                }
                Work::Joins | Work::Delete => return None,
            };
            (Tone::Plain, text)
        }
        Event::Inspected { node, began, .. } => detail(format!(
            "  {node}: inspected in {}",
            human(entry.at.since(*began))
        ))?,
        Event::NodeUp { node, address, .. } => detail(format!("  {node} is up at {address}"))?,
        Event::KubeadmStarted { node, argv } => detail(format!("  {node}: {}", argv.join(" ")))?,
        Event::KubeadmPhase { node, phase, .. } => detail(format!("  {node}: [{phase}]"))?,
        Event::Output { node, line, .. } => {
            let node = unless_empty("", node, ": ");
            detail(format!("    | {node}{}", line.replace('\n', " ")))?
        }
        Event::KubeadmFinished {
            node,
            error: Some(error),
            phase,
            ..
        } => {
            // older records have the last announced phase in `phase`
            let phase = in_phase(failed_phase(error).or(phase.as_deref()));
            (
                Tone::Bad,
                format!("  {node}: kubeadm failed {phase}: {error}"),
            )
        }
        Event::Member {
            id, name, moment, ..
        } => {
            let name = unless_empty(" (", name, ")");
            let what = match moment {
                Moment::Announced => "added as a learner",
                Moment::Founded => "is a voter",
                Moment::Started => "has started",
                Moment::Promoted => "promoted to voter",
                Moment::CaughtUp => "has caught up",
                Moment::PeerActive => "is connected to each voter",
                Moment::GatePassed => "has been connected to each voter for 5 s",
                Moment::Removed => "removed",
            };
            (Tone::Plain, format!("  etcd: member {id}{name} {what}"))
        }
        Event::Fault {
            id,
            node,
            what,
            moment: of,
            ..
        } => {
            let at = unless_empty(" on ", node, "");
            let (tone, words) = moment(what, of);
            (tone, format!("  fault {id}{at}: {words}"))
        }
        // long lists of invariants are printed by the summary
        Event::Judged {
            index: 0,
            task,
            judgement,
        } if task == INVARIANTS && judgement.verdict < Verdict::Inconclusive && !verbose => {
            return None;
        }
        Event::Judged { judgement: j, .. } => {
            let (tone, word) = verdict(j.verdict);
            let line = format!("  {word} {}: wanted {}; saw {}", j.name, j.wanted, j.saw);
            // the summary and the report page contain the full text
            (tone, if verbose { line } else { cut(&line, VERDICT) })
        }
        Event::Cleaned { removed, left } if left.is_empty() => (
            Tone::Faint,
            format!("  removed all {} objects", removed.len()),
        ),
        Event::Cleaned { left, .. } => (
            Tone::Bad,
            format!(
                "  LEFT BEHIND: {} (`joinder gc` removes it once this process has ended)",
                left.join("; ")
            ),
        ),
        Event::Note { text } => (Tone::Faint, format!("  {text}")),
        Event::Warning { text } => (Tone::Doubt, format!("  warning: {text}")),
        _ => return None,
    })
}

/// How a case ended, printed if a run has several.
pub(crate) fn case_ended(case: &Case) -> String {
    let tasks = unless_empty(": ", &names(case, Task::failed), "");
    let took = human(case.took.unwrap_or_default());
    format!(
        "case {} of {}, {}: {} in {took}{tasks}",
        case.index,
        case.of,
        case.name,
        came_to(case.end()).1
    )
}

/// The names of some tasks.
pub(crate) fn names(case: &Case, wanted: impl Fn(&Task) -> bool) -> String {
    let some = case.tasks.iter().filter(|task| wanted(task));
    some.map(|task| task.plan.name.as_str())
        .collect::<Vec<_>>()
        .join(", ")
}

/// The colour and text of a case's result.
pub(crate) fn came_to(end: CaseEnd) -> (Tone, &'static str) {
    match end {
        CaseEnd::Failed => (Tone::Bad, "failed"),
        CaseEnd::Stopped => (Tone::Doubt, "stopped"),
        CaseEnd::Inconclusive => (Tone::Doubt, "inconclusive"),
        CaseEnd::Left => (Tone::Bad, "passed, but not cleaned up"),
        CaseEnd::Passed => (Tone::Good, "passed"),
    }
}

fn finished(name: &str, outcome: &Outcome, counts: bool, took: &str) -> (Tone, String) {
    let ignored = if counts { "" } else { " (ignored)" };
    match outcome {
        Outcome::Passed if counts => (
            Tone::Bad,
            format!("✘ {name}: done in {took}, but an expectation failed"),
        ),
        Outcome::Passed => (Tone::Good, format!("✔ {name} {took}")),
        Outcome::Failed { reason } => (
            Tone::Bad,
            format!(
                "✘ {name} failed after {took}{ignored}: {}",
                reason.replace('\n', "\n         ")
            ),
        ),
        Outcome::NotStarted { reason } => (
            Tone::Bad,
            format!("✘ {name} could not be started{ignored}: {reason}"),
        ),
        Outcome::TimedOut { limit } => (
            Tone::Bad,
            format!("✘ {name} timed out after {}{ignored}", human(*limit)),
        ),
        Outcome::Stopped => (Tone::Doubt, format!("◼ {name} stopped after {took}")),
        Outcome::Skipped { reason } => (Tone::Faint, format!("- {name} skipped: {reason}")),
    }
}

/// The state of a fault.
pub(crate) fn moment(what: &str, of: &FaultMoment) -> (Tone, String) {
    match of {
        FaultMoment::Armed => (Tone::Faint, format!("armed: {what}")),
        FaultMoment::Done { by, .. } => (Tone::Doubt, format!("{what}, triggered by {by}")),
        FaultMoment::Injected { proof } => (Tone::Doubt, format!("took effect: {proof}")),
        FaultMoment::Healed => (Tone::Faint, "undone".into()),
        FaultMoment::NeverTriggered => (Tone::Bad, "never triggered".into()),
        FaultMoment::Failed { why } => (Tone::Bad, format!("failed: {why}")),
        FaultMoment::NotApplicable { why } => (Tone::Doubt, format!("does not apply: {why}")),
    }
}
