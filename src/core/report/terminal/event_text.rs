//! One event as text, or nothing if it is not worth a line. Pure.

use std::time::Duration;

use super::output_mode::View;
use crate::account::describe_failed_check;
use crate::case_queries::{is_problem, join_task_names};
use crate::optional_text::{prefix_unless_empty, suffix_unless_empty};
use crate::tolerated_failure::{ToleratedFailure, has_failed_as_expected, has_tolerated_failure};
use joinder_model::event::upstream::kubeadm::{describe_phase, failed_phase};
use joinder_model::event::upstream::kubeadm_args::KubeadmArgs;
use joinder_model::event::{
    Event, EventRecord, Evidence, FAST_MODE_SUMMARY, FaultStatus, Judgement, MemberId,
    MemberMilestone, NodeReadiness, Notice, Operation, Outcome, Verdict, WatchNotice,
};
use joinder_model::state::{Case, CaseStatus, TaskRecord, TaskState};
use joinder_model::text::style::{
    StyledLine, Tone, surround_nonempty, truncate_to_width, verdict_label,
};
use joinder_system::clock::human_duration;

/// 120 columns, less those of the time.
const MAX_VERDICT_WIDTH: usize = 111;
/// Starts another line of the same event, indented as far as the time is wide.
const LINE_BREAK: &str = "\n         ";

/// The verbose line for an event, without its time and colour.
pub fn verbose_event_text(entry: &EventRecord) -> Option<String> {
    Some(event_line(entry, None, View::Verbose)?.text)
}

/// The line that shows an event to the user, without its time; `None` if the event is not shown.
/// The verbose view shows more events, such as kubeadm's phases. `task` is the one that the event judges or ends.
pub(super) fn event_line(
    entry: &EventRecord,
    task: Option<&TaskRecord>,
    view: View,
) -> Option<StyledLine> {
    let event = &entry.event;
    let is_verbose = view == View::Verbose;
    if is_verbose && let Some(detail) = describe_detail(entry) {
        return Some(StyledLine::faint(detail));
    }
    if view == View::Quiet && !matches!(event, Event::Warning { .. }) {
        return None;
    }

    match event {
        Event::CaseStarted { .. } => describe_case_start(event).map(StyledLine::plain),
        Event::Judged { judgement, .. } if judgement.unenforced == Some(Verdict::Fail) => {
            let headline = describe_failed_check(judgement).headline;
            Some(StyledLine::warning(format!("  warning: {headline}")))
        }
        Event::Judged { judgement, .. } => {
            (is_verbose || is_urgent(judgement, task)).then(|| verdict_line(judgement, view))
        }
        Event::TaskFinished { name, duration, .. } if task.is_some_and(has_failed_as_expected) => {
            let duration = human_duration(*duration);
            Some(StyledLine::good(format!(
                "✔ {name} failed as expected after {duration}"
            )))
        }
        Event::TaskFinished {
            name,
            duration,
            outcome: Outcome::Passed,
            ..
        } if task.is_some_and(has_tolerated_failure) => {
            let duration = human_duration(*duration);
            Some(StyledLine::warning(format!(
                "! {name}: done in {duration}, but an expectation failed (ignored)"
            )))
        }
        // An event belongs to at most one of these two groups.
        _ => progress_line(event).or_else(|| cluster_change_line(event)),
    }
}

/// Whether a verdict is shown as soon as it is given. A task's own verdicts wait for its end, because only then is it known
/// whether a failure was expected.
fn is_urgent(judgement: &Judgement, task: Option<&TaskRecord>) -> bool {
    let is_task_running = task.is_some_and(|task| matches!(task.state, TaskState::Running { .. }));
    is_problem(judgement.verdict) && !is_task_running
}

/// The lines for those verdicts of an ended task that need attention. After a step that has failed the case, they only follow from that.
pub(super) fn problem_lines(task: &TaskRecord, view: View) -> impl Iterator<Item = StyledLine> {
    let has_step_failed = task.failed() && task.step_error().is_some();
    task.verdicts
        .iter()
        .filter(move |_| !has_step_failed)
        .map(|check| &check.judgement)
        .filter(|judgement| is_problem(judgement.verdict))
        .filter(move |judgement| {
            ToleratedFailure::of_expectation(task, judgement.verdict).is_none()
        })
        .map(move |judgement| verdict_line(judgement, view))
}

/// The line for an event that shows how far the run has got, or that is a message to the user;
/// `None` for all other events.
fn progress_line(event: &Event) -> Option<StyledLine> {
    let line = match event {
        Event::RunStarted {
            run_id,
            joinder_version,
            engine,
            ..
        } => StyledLine::faint(format!("joinder {joinder_version}, run {run_id}, {engine}")),
        Event::TaskStarted { name, .. } => StyledLine::plain(format!("▶ {name}")),
        Event::TaskFinished {
            name,
            outcome,
            counts_as_failure,
            duration,
            ..
        } => task_end_line(name, outcome, *counts_as_failure, *duration),
        Event::Cleaned { removed, leftovers } => cleanup_line(removed.len(), leftovers),
        Event::Resumed { choice } => {
            StyledLine::warning(format!("  end of the pause: {}", choice.description()))
        }
        Event::Note { text } => StyledLine::faint(format!("  {text}")),
        Event::Warning { text } => StyledLine::warning(format!("  warning: {text}")),
        _ => return None,
    };
    Some(line)
}

/// The line for something that has happened in the cluster: an operation such as a join has
/// finished, kubeadm has failed, or an etcd member or an injected fault has changed its state. `None`
/// for all other events.
fn cluster_change_line(event: &Event) -> Option<StyledLine> {
    match event {
        Event::OperationFinished {
            operation,
            target,
            duration,
            ..
        } => describe_operation(*operation, target, *duration).map(StyledLine::plain),
        // Only the commands of installers, because a task's name says what joinder's own do.
        Event::KubeadmStarted {
            node,
            pid: Some(_),
            argv,
        } if !is_mere_question(argv) => {
            let text = format!("  {node}: {}", argv.join(" "));
            Some(StyledLine::faint(truncate_to_width(
                &text,
                MAX_VERDICT_WIDTH,
            )))
        }
        Event::Watched {
            notice: WatchNotice::UnrecordedKubeadm { node, argv, .. },
        } if !argv.is_empty() => {
            let text = format!("  {node}, not recorded: {}", argv.join(" "));
            Some(StyledLine::faint(truncate_to_width(
                &text,
                MAX_VERDICT_WIDTH,
            )))
        }
        Event::Noticed {
            node,
            notice: Notice::EtcdEnded { end },
            ..
        } => Some(StyledLine::faint(format!("  {node}: etcd {end}"))),
        Event::InstallerErred { node, mistake } => {
            Some(StyledLine::bad(format!("  {}", mistake.describe(node))))
        }
        Event::KubeadmFinished {
            node,
            error: Some(error),
            phase,
            ..
        } => Some(kubeadm_failure_line(node, error, phase.as_deref())),
        Event::Evidence {
            evidence:
                Evidence::Nodes {
                    nodes: Ok(nodes),
                    elapsed,
                },
            ..
        } => Some(readiness_line(nodes, *elapsed)),
        Event::MemberMilestone {
            id,
            name,
            milestone,
            ..
        } => Some(member_line(*id, name, *milestone)),
        Event::FaultChanged {
            id,
            node,
            description,
            status,
            ..
        } => Some(fault_line(id, node, description, status)),
        _ => None,
    }
}

/// `kinder do` asks each node for these before each action.
fn is_mere_question(argv: &[String]) -> bool {
    matches!(
        KubeadmArgs::parse(argv).words(),
        ["version"] | ["config", "images", "list"]
    )
}

fn readiness_line(nodes: &NodeReadiness, elapsed: Duration) -> StyledLine {
    let ready = nodes.ready.len();
    let total = ready + nodes.not_ready.len();
    StyledLine::plain(format!(
        "  {ready} of {total} nodes Ready after {}",
        human_duration(elapsed)
    ))
}

/// The error itself is in the summary.
fn kubeadm_failure_line(node: &str, error: &str, recorded_phase: Option<&str>) -> StyledLine {
    // Prefer the phase that kubeadm's error names: in old records, the recorded phase is only the
    // last one that kubeadm announced.
    let in_phase = describe_phase(failed_phase(error).or(recorded_phase));
    StyledLine::bad(format!("  {node}: kubeadm failed {in_phase}"))
}

/// The line for an etcd member that has changed its state. Its `name` is empty until it has started.
fn member_line(id: MemberId, name: &str, milestone: MemberMilestone) -> StyledLine {
    let name_in_brackets = surround_nonempty(" (", name, ")");
    let change = describe_milestone(milestone);
    StyledLine::plain(format!("  etcd: member {id}{name_in_brackets} {change}"))
}

/// The line for a fault that has changed its status. `node` is empty until the affected node is known.
fn fault_line(id: &str, node: &str, description: &str, status: &FaultStatus) -> StyledLine {
    let on_node = prefix_unless_empty(" on ", node);
    let change = fault_change_line(description, status);
    let text = format!("  fault {id}{on_node}: {}", change.text);
    StyledLine::new(change.tone, text)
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
        Event::Probed {
            invariant, began, ..
        } => {
            format!(
                "  {invariant}: probed in {}",
                human_duration(entry.time.since(*began))
            )
        }
        Event::NodeUp { node, address, .. } => format!("  {node} is up at {address}"),
        Event::KubeadmStarted { node, argv, .. } => format!("  {node}: {}", argv.join(" ")),
        Event::KubeadmPhase { node, phase, .. } => format!("  {node}: [{phase}]"),
        Event::Output { node, line, .. } => {
            let prefix = suffix_unless_empty(node, ": ");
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
        case: case_name,
        matrix_values,
        file,
        summary,
        image,
        kubernetes,
        etcd,
        plan,
        ..
    } = event
    else {
        return None;
    };

    let position = if *case_count > 1 {
        format!("case {index} of {case_count}: ")
    } else {
        String::new()
    };
    let title = if matrix_values.is_empty() {
        format!("{position}{file}")
    } else {
        format!("{position}{file} ({case_name})")
    };

    let mut lines = vec![title];
    if !summary.is_empty() {
        lines.push(summary.trim_end().replace('\n', LINE_BREAK));
    }
    // A workflow without nodes has no image.
    if !image.is_empty() {
        lines.push(describe_versions(kubernetes, etcd, image));
    }
    if plan.is_fast {
        lines.push(format!("fast: {FAST_MODE_SUMMARY}"));
    }
    Some(lines.join(LINE_BREAK))
}

/// Names what a case runs with. `kubernetes` is empty for a cluster of etcd alone, and `etcd` if the
/// workflow leaves its version to kubeadm.
fn describe_versions(kubernetes: &str, etcd: &str, image: &str) -> String {
    let kubernetes = surround_nonempty("Kubernetes ", kubernetes, ", ");
    let etcd = if etcd.is_empty() {
        "kubeadm's choice"
    } else {
        etcd
    };
    format!("{kubernetes}etcd {etcd}, image {image}")
}

/// The line for an operation that has finished on `subject`, a node or a cluster. `None` for the
/// operations that normal output does not show.
fn describe_operation(operation: Operation, subject: &str, duration: Duration) -> Option<String> {
    let duration = human_duration(duration);
    match operation {
        Operation::CreateNodes => Some(format!("  nodes of {subject} up in {duration}")),
        Operation::Init => Some(format!("  {subject}: init in {duration}")),
        Operation::Join => Some(format!("  {subject}: kubeadm join in {duration}")),
        Operation::Backup => Some(format!("  etcd's data saved in {duration}")),
        Operation::CreateNode
        | Operation::Boot
        | Operation::AllJoins
        | Operation::WaitForReady
        | Operation::Delete => None,
    }
}

/// Words for a step that an etcd member has taken on its way into or out of the cluster. They
/// follow the member's name in a line of output.
fn describe_milestone(milestone: MemberMilestone) -> &'static str {
    match milestone {
        MemberMilestone::Announced => "added as a learner",
        MemberMilestone::Founded => "is a voter",
        MemberMilestone::Started => "has started",
        MemberMilestone::Promoted => "promoted to voter",
        MemberMilestone::CaughtUp => "has caught up",
        MemberMilestone::ConnectedToVoters => "is connected to each voter",
        MemberMilestone::ConnectionsOldEnough => "has been connected to each voter for 5 s",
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
    let (tone, mark, ignored) = if fails_case {
        (Tone::Bad, '✘', "")
    } else {
        (Tone::Warning, '!', " (ignored)")
    };

    match outcome {
        Outcome::Passed if fails_case => StyledLine::bad(format!(
            "✘ {name}: done in {duration}, but an expectation failed"
        )),
        Outcome::Passed => StyledLine::good(format!("✔ {name} {duration}")),
        // The summary has the reason.
        Outcome::Failed { .. } if fails_case => {
            StyledLine::bad(format!("✘ {name} failed after {duration}"))
        }
        Outcome::Failed { reason } => {
            let reason = reason.replace('\n', LINE_BREAK);
            StyledLine::new(
                tone,
                format!("{mark} {name} failed after {duration}{ignored}: {reason}"),
            )
        }
        Outcome::NotStarted { reason } => StyledLine::new(
            tone,
            format!("{mark} {name} could not be started{ignored}: {reason}"),
        ),
        Outcome::TimedOut { timeout } => StyledLine::new(
            tone,
            format!(
                "{mark} {name} timed out after {}{ignored}",
                human_duration(*timeout)
            ),
        ),
        Outcome::Stopped => StyledLine::warning(format!("◼ {name} stopped after {duration}")),
        Outcome::Skipped { reason } => StyledLine::faint(format!("- {name} skipped: {reason}")),
    }
}

/// The line for the verdict on one expectation or invariant. Except in the verbose view, a long
/// line is cut off.
fn verdict_line(judgement: &Judgement, view: View) -> StyledLine {
    let Judgement {
        name,
        expected,
        actual,
        ..
    } = judgement;
    let verdict = judgement.found_verdict();
    let label = verdict_label(verdict);

    let text = if view == View::Verbose {
        format!("  {label} {name}: wanted {expected}; saw {actual}")
    } else {
        let finding = match verdict {
            Verdict::Fail => describe_failed_check(judgement).headline,
            _ => actual.clone(),
        };
        // the summary and the report page contain the full text
        truncate_to_width(&format!("  {label} {name}: {finding}"), MAX_VERDICT_WIDTH)
    };
    StyledLine::new(Tone::for_verdict(verdict), text)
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

/// Says what has just happened to a fault, something that a test breaks on purpose. A fault is
/// first armed, then started by its trigger, confirmed to work, and finally undone. `description`
/// says what it breaks.
pub(crate) fn fault_change_line(description: &str, change: &FaultStatus) -> StyledLine {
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

/// The line that says how a case ended, and which of its tasks have failed. It is only printed if
/// the run has several cases.
pub(super) fn case_end_line(case: &Case) -> StyledLine {
    let (tone, result) = match case.status() {
        CaseStatus::Failed => (Tone::Bad, "failed"),
        CaseStatus::Stopped => (Tone::Warning, "stopped"),
        CaseStatus::Inconclusive => (Tone::Warning, "inconclusive"),
        CaseStatus::PassedWithLeftovers => (Tone::Bad, "passed, but not cleaned up"),
        CaseStatus::Passed => (Tone::Good, "passed"),
    };
    let duration = human_duration(case.duration.unwrap_or_default());
    let failed_tasks = prefix_unless_empty(": ", &join_task_names(case, TaskRecord::failed));

    let text = format!(
        "case {} of {}, {}: {result} in {duration}{failed_tasks}",
        case.index, case.case_count, case.name
    );
    StyledLine::new(tone, text)
}
