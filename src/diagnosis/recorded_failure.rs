//! The diagnoses of what has failed in a run: kubeadm's commands, installers, and components that are down.

use std::collections::BTreeSet;

use super::clues::Clues;
use super::diagnose::diagnose;
use super::diagnosis::{Diagnosis, Finding};
use super::fact::{Fact, FactKind};
use super::run_facts::{collect_clues, collect_clues_without_command};
use joinder_model::event::failure::{InstallerMistake, Program};
use joinder_model::state::{Case, KubeadmFailure, RecordedMistake};
use joinder_system::clock::Stamp;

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

/// Diagnoses each node on which a component was down when the case failed. etcd comes first, because the others depend on it.
pub fn diagnose_unavailable_components(case: &Case) -> Vec<Diagnosis> {
    let Some(facts) = &case.facts_at_failure else {
        return Vec::new();
    };
    let mut components = Vec::from_iter(&case.unavailable_at_failure);
    components.sort_by_key(|component| component.program != Program::Etcd);

    let mut seen_nodes = BTreeSet::new();
    components.retain(|component| seen_nodes.insert(&component.node));
    components
        .iter()
        .flat_map(|component| diagnose(&collect_clues_without_command(&component.node, facts)))
        .collect()
}

fn diagnose_failure(case: &Case, failure: &KubeadmFailure) -> Diagnosis {
    let mut clues = collect_clues(&failure.node, &failure.facts);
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
    if let Finding::Proven { causes } = &mut diagnosis.finding {
        for cause in causes {
            cause.correction.clone_from(&cause.repair);
        }
    }
    diagnosis
}
