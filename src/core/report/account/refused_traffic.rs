//! The row `offline`: what the nodes were refused.

use joinder_model::state::Case;

const MAX_DESTINATIONS: usize = 3;

/// Empty if nothing was refused.
pub(super) fn describe_refused_traffic(case: &Case) -> Vec<String> {
    let mut destinations: Vec<&str> = Vec::new();
    for refused in &case.refused_traffic {
        for destination in &refused.destinations {
            if !destinations.contains(&destination.as_str()) {
                destinations.push(destination);
            }
        }
    }

    let subject = match case.refused_traffic.as_slice() {
        [] => return Vec::new(),
        [only] => format!("{} was", case.short_node_name(&only.node)),
        several => format!("{} nodes were", several.len()),
    };
    let (shown, others) = destinations.split_at(destinations.len().min(MAX_DESTINATIONS));
    let rest = match others.len() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    vec![
        format!("{subject} refused access to {}{rest}", shown.join(", ")),
        "if the test needs that, pass --online, or set `offline: false` in `cluster`".to_owned(),
    ]
}
