//! Advice for a name that does not exist.

use crate::workflow::closest_name;

/// The name that was probably meant, or else all names after `heading`.
pub(super) fn suggest_name(name: &str, known_names: &[&str], heading: &str) -> String {
    match closest_name(name, known_names.iter().copied()) {
        Some(similar) => format!("did you mean {similar:?}?"),
        None => format!("{heading}: {}", known_names.join(", ")),
    }
}
