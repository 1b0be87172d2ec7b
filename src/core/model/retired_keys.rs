//! Keys that a release has accepted in workflows, and that are gone. A user's file is refused with the upgrade step. What joinder has
//! stored with such a key still opens.

use serde_json::{Value, json};

struct RetiredKey {
    /// The top-level key below which it stands.
    section: &'static str,
    name: &'static str,
    upgrade_step: &'static str,
}

/// Each is a switch that was off by default.
const RETIRED_KEYS: [RetiredKey; 1] = [RetiredKey {
    section: "invariants",
    name: "aliveAtEnd",
    upgrade_step: "delete it: `alive-at-end` is checked by default; if the cluster may end dead, give the task that stops it `breaks` with `outage`",
}];

pub(crate) fn upgrade_step_for(key: &str) -> Option<&'static str> {
    let retired = RETIRED_KEYS.iter().find(|retired| retired.name == key)?;
    Some(retired.upgrade_step)
}

pub(crate) fn drop_retired_keys(workflow: &mut Value) {
    for RetiredKey { section, name, .. } in RETIRED_KEYS {
        if let Some(Value::Object(keys)) = workflow.get_mut(section) {
            keys.remove(name);
        }
    }
}

/// What the workflow may have been before its user has deleted a retired key. A stored search has only a hash of that.
pub fn with_each_retired_key(workflow: &Value) -> Vec<Value> {
    let mut variants = Vec::new();
    for RetiredKey { section, name, .. } in RETIRED_KEYS {
        let mut variant = workflow.clone();
        if let Some(Value::Object(keys)) = variant.get_mut(section) {
            keys.insert(name.to_owned(), json!(true));
            variants.push(variant);
        }
    }
    variants
}
