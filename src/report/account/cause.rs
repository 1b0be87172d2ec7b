//! Adds kubeadm's error, the components that were down, and what the diagnosis proves about them.

use super::failures::Failure;
use super::node_names::find_nodes;
use crate::case_queries::was_running_at;
use crate::causes::shorten_node_names;
use joinder_diagnosis::{
    Clues, Diagnosis, Finding, ProvenCause, diagnose, diagnose_case,
    diagnose_unavailable_components,
};
use joinder_model::event::failure::UnavailableComponent;
use joinder_model::state::{Case, ChangeKind, KubeadmCommand};
use joinder_model::text::Account;

const MAX_ERROR_LINES: usize = 8;
const MAX_CAUSES: usize = 2;
const MAX_EVIDENCE_LINES: usize = 2;
pub(super) const ASK_EXPLAIN: &str = "`joinder explain` with the run's directory says more";

/// `command` is the failed kubeadm that belongs to the failure, if any.
pub(super) fn add_cause(
    account: &mut Account,
    case: &Case,
    failure: Failure<'_>,
    command: Option<&KubeadmCommand>,
) {
    let error = command.and_then(|command| command.failure()?.error.as_deref());
    account.error = error.map(quote_error).unwrap_or_default();

    let mut diagnoses = diagnose_installer(case, failure);
    let has_installer_erred = !diagnoses.is_empty();
    if !has_installer_erred {
        diagnoses = collect_diagnoses(case, failure, command, error);
    }
    let causes = distinct_causes(&diagnoses);
    account.cause = causes
        .iter()
        .map(|cause| shorten_node_names(case, &cause.cause))
        .collect();
    account.evidence = collect_evidence(case, &diagnoses, &account.error);

    account.evidence.splice(
        0..0,
        diagnoses
            .iter()
            .find_map(|diagnosis| diagnosis.warning.clone()),
    );

    // A fault on another node is no reason for what is proven here.
    let mentioned = find_nodes(
        &[
            &account.nodes[..],
            &account.down,
            &account.cause,
            &account.evidence,
        ]
        .concat()
        .join(" "),
    );
    let may_matter = |node: &str| {
        causes.is_empty() || find_nodes(node).iter().all(|node| mentioned.contains(node))
    };
    if let Some(disturbance) =
        describe_own_disturbance(case, failure, may_matter).filter(|_| !has_installer_erred)
    {
        // The workflow has asked for it, so there is nothing to repair.
        match account.cause.first_mut() {
            Some(cause) => *cause = format!("after {disturbance}: {cause}"),
            None => account
                .cause
                .push(format!("the record shows none but {disturbance}")),
        }
    } else if let Some(cause) = causes.first() {
        account.next.extend(
            cause
                .correction_lines()
                .iter()
                .map(|line| shorten_node_names(case, line)),
        );
    } else if command.is_some() || failure.check.is_none() {
        account.cause.push(describe_open_cause(&diagnoses));
        account.next.push(ASK_EXPLAIN.to_owned());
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

pub(super) fn list_unavailable_components(case: &Case) -> Vec<&UnavailableComponent> {
    let components = case.unavailable_at_failure.iter();
    components
        .filter(|component| !is_left_unfinished(case, &component.node))
        .collect()
}

/// One entry for each node, such as `etcd and kube-apiserver on control-plane-1`.
pub(super) fn describe_components(
    case: &Case,
    components: &[&UnavailableComponent],
) -> Vec<String> {
    components
        .chunk_by(|left, right| left.node == right.node)
        .map(|components| {
            let programs: Vec<&str> = components
                .iter()
                .map(|component| component.program.as_str())
                .collect();
            format!(
                "{} on {}",
                programs.join(" and "),
                case.short_node_name(&components[0].node)
            )
        })
        .collect()
}

/// An installer has to cope with a fault, so its mistakes are the cause even after one.
fn diagnose_installer(case: &Case, failure: Failure<'_>) -> Vec<Diagnosis> {
    let mistakes = &case.installer_mistakes;
    diagnose_case(case, |time| {
        time <= failure.last_relevant_time() && mistakes.iter().any(|mistake| mistake.time == time)
    })
}

/// Those of kubeadm's failures come first. Components that are down often only follow from them.
fn collect_diagnoses(
    case: &Case,
    failure: Failure<'_>,
    command: Option<&KubeadmCommand>,
    error: Option<&str>,
) -> Vec<Diagnosis> {
    let mut diagnoses = Vec::new();
    if let Some(command) = command {
        diagnoses = diagnose_case(case, |time| {
            time >= command.began && failure.task.is_some_and(|task| was_running_at(task, time))
        });
        // Old records have no facts, and neither has a command that was stopped before they were collected.
        if diagnoses.is_empty()
            && let Some(error) = error
        {
            diagnoses = diagnose(&Clues::from_error(&command.node, error));
        }
    }
    if distinct_causes(&diagnoses).is_empty() {
        let mut of_components = diagnose_unavailable_components(case);
        of_components.retain(|diagnosis| {
            !diagnosis
                .node
                .as_ref()
                .is_some_and(|node| is_left_unfinished(case, node))
        });
        diagnoses.extend(of_components);
    }
    diagnoses
}

/// Whether kubeadm was killed or refused before it had set the node up. Then nothing is expected to work there.
fn is_left_unfinished(case: &Case, node: &str) -> bool {
    let commands = || {
        case.history
            .commands
            .iter()
            .filter(|command| command.node == node)
    };
    let last_failure = commands().next_back().and_then(KubeadmCommand::failure);

    !commands().any(KubeadmCommand::has_succeeded)
        && last_failure
            .is_some_and(|end| end.exit_code.is_none() || end.phase.as_deref() == Some("preflight"))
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

/// The evidence of the first cause, or else all that was found. What only quotes kubeadm's `error` is left out.
fn collect_evidence(case: &Case, diagnoses: &[Diagnosis], error: &[String]) -> Vec<String> {
    let mut evidence = match distinct_causes(diagnoses).first() {
        Some(cause) => cause.evidence.clone(),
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

fn describe_open_cause(diagnoses: &[Diagnosis]) -> String {
    match diagnoses.first().map(|diagnosis| &diagnosis.finding) {
        Some(Finding::Undecided(undecided)) => {
            format!("{}; the record does not show why", undecided.symptom)
        }
        _ => "the record shows none that joinder knows".to_owned(),
    }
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
