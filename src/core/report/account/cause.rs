//! Adds kubeadm's error, and the cause that the diagnosis proves for it. Without such a proof, an account has no cause and no repair.

use super::failures::{Failure, includes_node};
use crate::case_queries::was_running_at;
use crate::causes::shorten_node_names;
use joinder_diagnosis::{
    Diagnosis, ProvenCause, diagnose_case, diagnose_error, diagnose_unavailable_components,
};
use joinder_model::event::{ExpectationKey, Judgement};
use joinder_model::state::{Case, ChangeKind, KubeadmCommand};
use joinder_model::text::Account;

const MAX_ERROR_LINES: usize = 8;
const MAX_CAUSES: usize = 2;
const MAX_EVIDENCE_LINES: usize = 2;
pub(super) const ASK_EXPLAIN: &str = "`joinder explain` with the run's directory says more";
/// The checks that a component can fail by being down.
const EXPECTATIONS_OF_AVAILABILITY: [ExpectationKey; 7] = [
    ExpectationKey::FailedCalls,
    ExpectationKey::Members,
    ExpectationKey::Nodes,
    ExpectationKey::Progress,
    ExpectationKey::Promotion,
    ExpectationKey::State,
    ExpectationKey::WriteGap,
];

/// `command` is the failed kubeadm that belongs to the failure, if any. `nodes` are those that the failure is about.
pub(super) fn diagnose_failure(
    case: &Case,
    failure: Failure<'_>,
    command: Option<&KubeadmCommand>,
    nodes: &[String],
) -> Vec<Diagnosis> {
    let mistakes = diagnose_installer(case, failure);
    if !mistakes.is_empty() {
        return mistakes;
    }
    match command {
        Some(command) => diagnose_command(case, failure, command),
        None => diagnose_components(case, failure, nodes),
    }
}

/// What a failed join has left in etcd, which makes a reset dangerous.
pub(super) fn find_warning(diagnoses: &[Diagnosis]) -> Option<&String> {
    diagnoses
        .iter()
        .find_map(|diagnosis| diagnosis.warning.as_ref())
}

pub(super) fn add_cause(
    account: &mut Account,
    case: &Case,
    failure: Failure<'_>,
    command: Option<&KubeadmCommand>,
    diagnoses: &[Diagnosis],
) {
    let error = command.and_then(|command| command.failure()?.error.as_deref());
    account.error = error.map(quote_error).unwrap_or_default();

    let causes = distinct_causes(diagnoses);
    account.cause = causes
        .iter()
        .map(|cause| shorten_node_names(case, &cause.cause))
        .collect();
    account.evidence = collect_evidence(case, diagnoses, &account.error);
    let has_evidence_beyond_error = !account.evidence.is_empty();
    // The first quote is never given up to make room.
    let first_quote = &account.logged[..account.logged.len().min(1)];
    account.evidence.retain(|line| !repeats(line, first_quote));

    account.next.splice(0..0, find_warning(diagnoses).cloned());
    let Some(cause) = causes.first() else {
        return;
    };

    // If kubeadm's error is all the proof, a fault on another node is no reason for it.
    let may_matter = |node: &str| has_evidence_beyond_error || includes_node(&account.nodes, node);
    let disturbance = describe_own_disturbance(case, failure, may_matter);
    let has_installer_erred = !diagnose_installer(case, failure).is_empty();
    if let Some(disturbance) = disturbance.filter(|_| !has_installer_erred) {
        // The workflow has asked for it, so there is nothing to repair.
        account.cause[0] = format!("after {disturbance}: {}", account.cause[0]);
    } else {
        let lines = cause.correction_lines();
        let lines = lines.iter().map(|line| shorten_node_names(case, line));
        account.next.extend(lines);
    }
}

fn quote_error(error: &str) -> Vec<String> {
    let mut lines: Vec<String> = error
        .lines()
        .filter(|line| !line.trim().is_empty())
        .map(str::to_owned)
        .collect();
    if lines.len() > MAX_ERROR_LINES {
        let omitted = lines.split_off(MAX_ERROR_LINES - 1).len();
        lines.push(format!("… and {omitted} more lines"));
    }
    lines
}

/// An installer has to cope with a fault, so its mistakes are the cause even after one.
fn diagnose_installer(case: &Case, failure: Failure<'_>) -> Vec<Diagnosis> {
    let mistakes = &case.installer_mistakes;
    diagnose_case(case, |time| {
        time <= failure.last_relevant_time() && mistakes.iter().any(|mistake| mistake.time == time)
    })
}

fn diagnose_command(case: &Case, failure: Failure<'_>, command: &KubeadmCommand) -> Vec<Diagnosis> {
    let diagnoses = diagnose_case(case, |time| {
        time >= command.began && failure.task.is_some_and(|task| was_running_at(task, time))
    });
    // Old records have no facts, and neither has a command that was stopped before they were collected.
    if diagnoses.is_empty() {
        diagnose_error(command)
    } else {
        diagnoses
    }
}

/// For a failure without kubeadm. A component that is down does not explain a failure on another node.
fn diagnose_components(case: &Case, failure: Failure<'_>, nodes: &[String]) -> Vec<Diagnosis> {
    let check = failure.check.map(|check| &check.judgement);
    if !failure.was_inspected(case) || !check.is_none_or(is_about_availability) {
        return Vec::new();
    }

    let mut diagnoses = diagnose_unavailable_components(case);
    diagnoses.retain(|diagnosis| {
        let node = diagnosis.node.as_deref();
        nodes.is_empty() || node.is_some_and(|node| includes_node(nodes, node))
    });
    diagnoses
}

fn is_about_availability(check: &Judgement) -> bool {
    let mut keys = EXPECTATIONS_OF_AVAILABILITY.into_iter();
    keys.any(|key| check.name.is_expectation(key)) || check.shows_unavailability()
}

fn distinct_causes(diagnoses: &[Diagnosis]) -> Vec<&ProvenCause> {
    let mut causes: Vec<&ProvenCause> = Vec::new();
    for cause in diagnoses.iter().flat_map(Diagnosis::causes) {
        if causes.len() < MAX_CAUSES && causes.iter().all(|known| known.id != cause.id) {
            causes.push(cause);
        }
    }
    causes
}

/// The evidence of the first cause. Without one, all that was found stands in for the errors of the logs, which old records lack. What
/// only quotes kubeadm's `error` is left out.
fn collect_evidence(case: &Case, diagnoses: &[Diagnosis], error: &[String]) -> Vec<String> {
    let mut evidence = match distinct_causes(diagnoses).first() {
        Some(cause) => cause.evidence.clone(),
        None if case.saved_logs.is_some() => Vec::new(),
        None => diagnoses
            .iter()
            .flat_map(Diagnosis::open_evidence)
            .cloned()
            .collect(),
    };
    evidence.retain(|line| !repeats(line, error));
    evidence.dedup_by(|line, previous| repeats(line, std::slice::from_ref(previous)));
    evidence.truncate(MAX_EVIDENCE_LINES);
    evidence
        .iter()
        .map(|line| shorten_node_names(case, line))
        .collect()
}

/// A quotation has its source before it, its count after it, and `…` for what it leaves out.
fn repeats(evidence: &str, error: &[String]) -> bool {
    let letters = |text: &str| text.replace(|c: char| !c.is_alphanumeric(), "");
    let error = letters(&error.concat());
    let quotation = evidence
        .split_once(": ")
        .map_or(evidence, |(_source, text)| text);
    let without_count = quotation
        .rsplit_once(" (")
        .map_or(quotation, |(text, _)| text);
    without_count
        .split('…')
        .all(|part| error.contains(&letters(part)))
}

/// The last thing that the workflow has broken on purpose, unless that was over before the failed task.
fn describe_own_disturbance(
    case: &Case,
    failure: Failure<'_>,
    may_matter_on: impl Fn(&str) -> bool,
) -> Option<String> {
    let changes = &case.history.changes;
    let mut earlier = changes
        .iter()
        .rev()
        .filter(|change| change.time <= failure.last_relevant_time())
        .filter(|change| change.node.as_deref().is_none_or(&may_matter_on));
    earlier.find_map(|start| {
        let mut later = changes.iter().filter(|change| change.seq > start.seq);
        match &start.kind {
            ChangeKind::FaultInjected { id, .. } => {
                let healing = ChangeKind::FaultHealed { id: id.clone() };
                let is_over = later
                    .any(|change| change.kind == healing && change.time < failure.task_start());
                (!is_over).then(|| format!("the workflow's fault {id:?}"))
            }
            // If etcd stays down after a restart, that has another cause.
            ChangeKind::EtcdStoppedByStep => {
                let is_over = later.any(|change| {
                    change.kind == ChangeKind::EtcdStartedByStep && change.node == start.node
                });
                let node = case.short_node_name(start.node.as_deref()?);
                (!is_over).then(|| format!("the workflow's stop of etcd on {node}"))
            }
            _ => None,
        }
    })
}
