//! Finds the known bugs that have a message of the input. They are in `known_bugs.yaml`.

use super::catalog::{CATALOG, KnownBug};
use super::message_part::has_message_containing;
use crate::reasoning::diagnosis::{Basis, DiagnosisResult, PossibleBug};
use crate::reasoning::incident::Incident;

/// A cause that a whole log proves needs no further guesses, and neither does a run, whose workflow names its known bugs.
pub(crate) fn find_known_bugs(
    incident: &Incident<'_>,
    finding: &DiagnosisResult,
) -> Vec<PossibleBug> {
    let short_text = incident.short_text();
    let is_open = match finding {
        DiagnosisResult::Proven { .. } => short_text.is_some(),
        _ => !incident.has_kubeadm_succeeded(),
    };
    if !is_open || !matches!(incident.basis(), Basis::Text | Basis::Snapshot) {
        return Vec::new();
    }

    let has_its_message = |bug: &&'static KnownBug| {
        incident.has_message(&bug.messages)
            || short_text.is_some_and(|text| has_message_containing(&bug.messages, text))
    };
    CATALOG
        .known_bugs
        .iter()
        .filter(has_its_message)
        .map(|bug| PossibleBug {
            name: &bug.name,
            workaround: &bug.workaround,
        })
        .collect()
}
