//! Reverses the facts about the host that kubeadm looks at. `scripts/release/update-host-facts` finds them.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::error::DiffError;
use super::suite::{self, HOST_FACTS, Variation};

/// What a command finds in the node image.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Fact {
    Present,
    Absent,
    Active,
    Inactive,
    Enabled,
}

/// The paths or services by the fact, by the command.
type Table = BTreeMap<String, BTreeMap<Fact, Vec<String>>>;

pub(super) fn reverse_host_facts(command: &str) -> Result<Vec<Variation>, DiffError> {
    let mut variations = Vec::new();
    for (since, yaml) in HOST_FACTS {
        let facts = suite::parse::<Table>(yaml)?.remove(command);
        for (fact, names) in facts.unwrap_or_default() {
            variations.extend(names.iter().map(|name| Variation {
                since,
                ..reverse(fact, name)
            }));
        }
    }

    if variations.is_empty() {
        return Err(DiffError::Scenarios(format!(
            "host-facts.yaml lacks `{command}`"
        )));
    }
    Ok(variations)
}

fn reverse(fact: Fact, name: &str) -> Variation {
    let (function, result) = match fact {
        Fact::Present => ("hide_path", "is missing"),
        Fact::Absent => ("create_path", "exists"),
        Fact::Active => ("stop_service", "is not active"),
        Fact::Inactive => ("start_service", "is active"),
        Fact::Enabled => ("disable_service", "is not enabled"),
    };
    Variation {
        setup: Some(format!("{function} {name}")),
        given: Some(format!("`{name}` {result}")),
        ..Variation::default()
    }
}
