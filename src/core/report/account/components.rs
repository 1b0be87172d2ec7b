//! What the components were doing when a case failed: which ones were unavailable, and which errors they had logged.

use super::failures::Failure;
use joinder_diagnosis::list_unavailable_components;
use joinder_model::event::LoggedError;
use joinder_model::event::failure::{NodeFacts, ProcessState, Program, UnavailableComponent};
use joinder_model::state::{Case, ChangeKind};
use joinder_model::text::style::count_of;

const MAX_QUOTES: usize = 3;

/// A component that did not work.
pub(super) struct ComponentStatus<'a> {
    pub(super) component: &'a UnavailableComponent,
    condition: Condition,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Condition {
    NotStartedYet,
    Down,
    Suspended,
    /// It runs, but does not serve.
    NotReady,
    WithoutLeader,
}

impl Condition {
    fn as_predicate(self, is_plural: bool) -> &'static str {
        match (self, is_plural) {
            (Self::NotStartedYet, false) => "has not started yet",
            (Self::NotStartedYet, true) => "have not started yet",
            (Self::Down, false) => "is down",
            (Self::Down, true) => "are down",
            (Self::Suspended, false) => "is suspended",
            (Self::Suspended, true) => "are suspended",
            (Self::NotReady, false) => "is not ready",
            (Self::NotReady, true) => "are not ready",
            (Self::WithoutLeader, _) => "has no leader",
        }
    }
}

pub(super) fn list_statuses<'a>(case: &'a Case, failure: Failure<'_>) -> Vec<ComponentStatus<'a>> {
    if !failure.was_inspected(case) {
        return Vec::new();
    }
    list_unavailable_components(case)
        .into_iter()
        .map(|component| ComponentStatus {
            component,
            condition: find_condition(case, component),
        })
        .collect()
}

fn find_condition(case: &Case, component: &UnavailableComponent) -> Condition {
    let Some(facts) = find_facts(case, &component.node) else {
        return Condition::NotReady;
    };
    if component.program == Program::Etcd
        && let Ok(status) = &facts.etcd_status
        && !status.knows_leader()
    {
        return Condition::WithoutLeader;
    }

    let process = facts.components.get(&component.program);
    // A pod between two of its containers has none that runs or has exited.
    let has_pod_logged = component.program != Program::Kubelet
        && process.is_some_and(|process| process.log.as_ref().is_ok_and(|log| !log.is_empty()));
    match process.map(|process| &process.state) {
        Some(Ok(ProcessState::NotStarted)) if !has_pod_logged && !may_have_run(case, component) => {
            Condition::NotStartedYet
        }
        Some(Ok(ProcessState::NotStarted | ProcessState::Exited(_))) => Condition::Down,
        Some(Ok(ProcessState::Suspended)) => Condition::Suspended,
        Some(Ok(ProcessState::Running) | Err(_)) | None => Condition::NotReady,
    }
}

fn find_facts<'a>(case: &'a Case, node: &str) -> Option<&'a NodeFacts> {
    let facts = case.facts_at_failure.as_ref()?;
    facts.nodes.get(node)?.as_ref().ok()
}

/// A component without a container may also have lost it.
fn may_have_run(case: &Case, component: &UnavailableComponent) -> bool {
    let node = &component.node;
    let mut changes = case.history.changes.iter();

    let has_etcd_responded = changes.any(|change| {
        change.kind == ChangeKind::EtcdRespondsAgain && change.node.as_ref() == Some(node)
    });
    !case.history.is_setup_incomplete(node)
        || (component.program == Program::Etcd && has_etcd_responded)
}

/// One sentence for each node and condition, such as `etcd and kube-apiserver on control-plane-1 are down`.
pub(super) fn describe_statuses(case: &Case, statuses: &[ComponentStatus<'_>]) -> Vec<String> {
    let are_alike = |left: &ComponentStatus<'_>, right: &ComponentStatus<'_>| {
        left.component.node == right.component.node && left.condition == right.condition
    };

    let mut sentences = Vec::new();
    for alike in statuses.chunk_by(are_alike) {
        let predicate = alike[0].condition.as_predicate(alike.len() > 1);
        sentences.push(format!("{} {predicate}", name_on_one_node(case, alike)));
    }
    sentences
}

/// One entry for each node, such as `etcd and kube-apiserver on control-plane-1`.
pub(super) fn name_components(case: &Case, statuses: &[ComponentStatus<'_>]) -> Vec<String> {
    statuses
        .chunk_by(|left, right| left.component.node == right.component.node)
        .map(|of_node| name_on_one_node(case, of_node))
        .collect()
}

fn name_on_one_node(case: &Case, statuses: &[ComponentStatus<'_>]) -> String {
    let programs: Vec<&str> = statuses
        .iter()
        .map(|status| status.component.program.as_str())
        .collect();
    let node = case.short_node_name(&statuses[0].component.node);
    format!("{} on {node}", programs.join(" and "))
}

/// The errors that an account quotes.
pub(crate) fn quoted_errors(case: &Case) -> impl Iterator<Item = &LoggedError> {
    let errors = case.saved_logs.iter().flat_map(|logs| &logs.errors);
    errors.take(MAX_QUOTES)
}

pub(super) fn quote_new_errors(case: &Case) -> Vec<String> {
    quoted_errors(case)
        .map(|error| format!("{}: {}", describe_source(case, error), error.text))
        .collect()
}

/// `kubelet on control-plane-2 and 1 more node, 8 times`.
fn describe_source(case: &Case, error: &LoggedError) -> String {
    let mut parts = vec![error.component.clone()];
    if let Some(node) = &error.node {
        parts.push(format!(" on {}", case.short_node_name(node)));
    }
    if error.other_nodes > 0 {
        parts.push(format!(" and {}", count_of(error.other_nodes, "more node")));
    }
    if error.count > 1 {
        parts.push(format!(", {} times", error.count));
    }
    parts.concat()
}
