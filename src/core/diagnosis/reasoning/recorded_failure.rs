//! The diagnoses of what has failed in a run: kubeadm's commands, installers, and components that are down.

use std::collections::BTreeSet;

use super::diagnose::diagnose;
use super::diagnosis::{Diagnosis, DiagnosisResult};
use crate::facts::clues::Clues;
use crate::facts::fact::{Fact, FactKind};
use crate::facts::run_facts::{collect_clues, collect_clues_without_command};
use crate::input::section::Source;
use joinder_model::event::LoggedError;
use joinder_model::event::failure::{InstallerMistake, Program, UnavailableComponent};
use joinder_model::state::{Case, KubeadmCommand, KubeadmFailure, RecordedMistake};
use joinder_system::clock::Stamp;
use joinder_system::repeated_lines::FoldedLine;

/// Diagnoses the failures whose time `is_selected`. Those after a reset that has cost the quorum are only its effects.
pub fn diagnose_case(case: &Case, is_selected: impl Fn(Stamp) -> bool) -> Vec<Diagnosis> {
    let mistakes = case
        .installer_mistakes
        .iter()
        .filter(|recorded| is_selected(recorded.time));
    let quorum_loss = mistakes
        .clone()
        .find(|recorded| recorded.mistake == InstallerMistake::ResetTookQuorum);

    case.kubeadm_failures
        .iter()
        .filter(|failure| is_selected(failure.time))
        .filter(|failure| quorum_loss.is_none_or(|loss| failure.time < loss.time))
        .map(|failure| diagnose_failure(case, failure))
        .chain(mistakes.map(diagnose_mistake))
        .collect()
}

/// For a command of which the record has no facts. One that was killed has no error of its own.
pub fn diagnose_error(command: &KubeadmCommand) -> Vec<Diagnosis> {
    let end = command.failure().filter(|end| end.exit_code.is_some());
    match end.and_then(|end| end.error.as_ref()) {
        Some(error) => diagnose(&Clues::from_error(&command.node, error)),
        None => Vec::new(),
    }
}

/// The components that should have worked when the case failed, and did not.
pub fn list_unavailable_components(case: &Case) -> Vec<&UnavailableComponent> {
    let components = case.unavailable_at_failure.iter();
    components
        .filter(|component| {
            !is_left_unfinished(case, &component.node) && !is_being_reset(case, &component.node)
        })
        .collect()
}

/// Whether a reset has failed in the phase that stops the node's components.
fn is_being_reset(case: &Case, node: &str) -> bool {
    let mut commands = case.history.commands.iter();
    let last_command = commands.rfind(|command| command.node == node);
    last_command.is_some_and(|command| {
        let phase = command.failure().and_then(|end| end.phase.as_deref());
        command.args().is_reset() && phase == Some("cleanup-node")
    })
}

/// Whether kubeadm was killed or refused before it had set the node up. Then nothing is expected to work there.
fn is_left_unfinished(case: &Case, node: &str) -> bool {
    let mut commands = case.history.commands.iter();
    let last_command = commands.rfind(|command| command.node == node);
    let last_failure = last_command.and_then(KubeadmCommand::failure);

    case.history.is_setup_incomplete(node)
        && last_failure
            .is_some_and(|end| end.exit_code.is_none() || end.phase.as_deref() == Some("preflight"))
}

/// Diagnoses each node on which a component was down when the case failed. etcd comes first, because the others depend on it.
pub fn diagnose_unavailable_components(case: &Case) -> Vec<Diagnosis> {
    let Some(facts) = &case.facts_at_failure else {
        return diagnose_crashes_of_etcd_alone(case);
    };
    let mut components = list_unavailable_components(case);
    components.sort_by_key(|component| component.program != Program::Etcd);

    let mut seen_nodes = BTreeSet::new();
    components.retain(|component| seen_nodes.insert(&component.node));
    components
        .iter()
        .flat_map(|component| diagnose(&collect_clues_without_command(&component.node, facts)))
        .collect()
}

/// Without Kubernetes, no facts are collected. The last words of a member count if it has not responded since.
fn diagnose_crashes_of_etcd_alone(case: &Case) -> Vec<Diagnosis> {
    let Some(logs) = &case.saved_logs else {
        return Vec::new();
    };

    let mut diagnoses = Vec::new();
    for error in &logs.errors {
        if let Some(node) = &error.node
            && error.is_fatal
            && error.component == Program::Etcd.as_str()
            && !case.history.was_etcd_responding_at_failure(node)
        {
            let mut clues = Clues::of_node_in_run(node);
            clues.read_log(&Source::log(Program::Etcd, node), &[to_line(error)]);
            diagnoses.extend(diagnose(&clues));
        }
    }
    diagnoses
}

/// The facts have the logs of kubeadm's own components. Those of others, such as kube-vip, are only among the saved errors.
fn read_errors_of_other_components(case: &Case, node: &str, clues: &mut Clues) {
    let errors = case.saved_logs.iter().flat_map(|logs| &logs.errors);
    for error in errors.filter(|error| error.node.as_deref() == Some(node)) {
        let mut own_components = [Program::Kubelet, Program::Etcd, Program::ApiServer].into_iter();
        if own_components.all(|program| program.as_str() != error.component) {
            let source = Source::OtherLog {
                component: error.component.clone(),
                node: node.to_owned(),
            };
            clues.read_log(&source, &[to_line(error)]);
        }
    }
}

fn to_line(error: &LoggedError) -> FoldedLine {
    FoldedLine {
        text: error.text.clone(),
        count: error.count,
    }
}

fn find_command<'a>(case: &'a Case, failure: &KubeadmFailure) -> Option<&'a KubeadmCommand> {
    let mut commands = case.history.commands.iter();
    commands.rfind(|command| command.node == failure.node && command.began < failure.time)
}

fn diagnose_failure(case: &Case, failure: &KubeadmFailure) -> Diagnosis {
    let mut clues = collect_clues(&failure.node, &failure.facts);
    let end = find_command(case, failure).map(|command| &command.end);
    clues.was_stopped =
        end.is_some_and(|end| end.as_ref().is_none_or(|end| end.exit_code.is_none()));

    let mut failures = case.kubeadm_failures.iter();
    let is_last_on_node =
        !failures.any(|other| other.node == failure.node && other.time > failure.time);
    if is_last_on_node {
        read_errors_of_other_components(case, &failure.node, &mut clues);
    }

    if has_joined_and_was_reset(case, failure) {
        let description = format!(
            "{} had joined, and was reset before this join",
            failure.node
        );
        clues.add_fact(Fact::new(FactKind::NodeOutlivedReset, description));
    }
    // One command gets one diagnosis.
    diagnose(&clues).remove(0)
}

/// Whether kubeadm's error names the node itself, which has joined and was reset earlier in the run.
fn has_joined_and_was_reset(case: &Case, failure: &KubeadmFailure) -> bool {
    let commands = case.history.commands.iter();
    let on_node =
        commands.filter(|command| command.node == failure.node && command.began < failure.time);
    let error = on_node
        .clone()
        .next_back()
        .and_then(|command| command.failure()?.error.as_ref());
    let is_own_name = error.is_some_and(|error| error.contains(&format!("{:?}", failure.node)));

    let mut earlier = on_node.filter(|command| command.has_succeeded());
    is_own_name
        && earlier.any(|command| command.args().setup().is_some())
        && earlier.any(|command| command.args().is_reset())
}

fn diagnose_mistake(RecordedMistake { node, mistake, .. }: &RecordedMistake) -> Diagnosis {
    let kind = match mistake {
        InstallerMistake::ResetTookQuorum => FactKind::ResetTookQuorum,
        InstallerMistake::FailedJoinIgnored => FactKind::FailedJoinIgnored,
    };
    let mut clues = Clues::of_node_in_run(node);
    clues.facts.push(Fact::new(kind, mistake.describe(node)));

    let mut diagnosis = diagnose(&clues).remove(0);
    // The steps are for the installer's code, not for a machine, so all of them are printed.
    if let DiagnosisResult::Proven { causes } = &mut diagnosis.finding {
        for cause in causes {
            cause.correction.clone_from(&cause.repair);
        }
    }
    diagnosis
}
