//! Advice for a name that does not exist.

use joinder_model::workflow::closest_name;

/// Returns advice for an unknown `name`: the most similar of `known_names`, or if no name is similar, a list of all
/// of them that begins with `heading`.
pub(super) fn suggest_name(name: &str, known_names: &[&str], heading: &str) -> String {
    match closest_name(name, known_names.iter().copied()) {
        Some(similar) => format!("did you mean {similar:?}?"),
        None => format!("{heading}: {}", known_names.join(", ")),
    }
}
