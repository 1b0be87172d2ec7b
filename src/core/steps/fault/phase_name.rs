//! Checks the phase in a trigger. An unknown phase only gets a warning, because another kubeadm may have it.

use joinder_model::event::upstream::kubeadm_phases::{
    CONTROL_PLANE_PHASES, INIT_PHASES, JOIN_PHASES, RESET_PHASES, all_phases, without_parent,
};

/// The known phase from which `written` differs only by one letter, by case or by brackets.
pub(super) fn intended_phase(written: &str) -> Option<&'static str> {
    let phases = all_phases();
    if phases.contains(&written) {
        return None;
    }

    let plain = written.trim_matches(['[', ']', ' ']).to_ascii_lowercase();
    phases
        .into_iter()
        .find(|phase| strsim::damerau_levenshtein(&plain, phase) <= 1)
}

/// Says why no known kubeadm enters this phase in the step with this key; `None` if it does.
pub fn explain_unknown_phase(phase: &str, step_key: &str, is_on_workers: bool) -> Option<String> {
    if is_on_workers && CONTROL_PLANE_PHASES.contains(&without_parent(phase)) {
        return Some(format!("a worker skips the phase {phase:?}"));
    }

    let phases = match step_key {
        "init" => INIT_PHASES.to_vec(),
        "join" => JOIN_PHASES.to_vec(),
        "reset" => RESET_PHASES.to_vec(),
        _ => all_phases(),
    };
    if phases.contains(&without_parent(phase)) {
        return None;
    }
    Some(format!(
        "kubeadm's output shows no phase {phase:?} during `{step_key}`"
    ))
}
