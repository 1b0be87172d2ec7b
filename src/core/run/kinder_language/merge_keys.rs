//! Merge keys, `<<: *name`, of YAML 1.1: they add the entries of another map, except for keys that the map has itself.

use std::collections::HashSet;

use joinder_model::workflow::file::{MapEntry, Problem, YamlNode, YamlValue};

const MERGE_KEY: &str = "<<";

/// Replaces each merge key of YAML 1.1 (`<<: *name`) in a tree by the entries of the map that it refers to.
pub(super) fn resolve_merge_keys(node: &mut YamlNode, problems: &mut Vec<Problem>) {
    match &mut node.value {
        YamlValue::Scalar(_) => {}
        YamlValue::List(items) => {
            for item in items {
                resolve_merge_keys(item, problems);
            }
        }
        YamlValue::Map(entries) => {
            for entry in entries.iter_mut() {
                resolve_merge_keys(&mut entry.node, problems);
            }
            if let Some(source) = remove_merge_key(entries) {
                merge_into(entries, source, problems);
            }
        }
    }
}

/// Removes the entry `<<` from a map, and returns its value.
fn remove_merge_key(entries: &mut Vec<MapEntry>) -> Option<YamlNode> {
    let index = entries.iter().position(|entry| entry.key == MERGE_KEY)?;
    Some(entries.remove(index).node)
}

/// Merges `source`, the value of a merge key, into a map's `entries`. `source` is a map or a list of maps.
///
/// A key that is already present is skipped. So the map's own entries take precedence, followed by the merged maps in
/// their order.
fn merge_into(entries: &mut Vec<MapEntry>, source: YamlNode, problems: &mut Vec<Problem>) {
    let maps = match source.value {
        YamlValue::List(maps) => maps,
        _ => vec![source],
    };

    let mut present_keys: HashSet<String> = entries.iter().map(|entry| entry.key.clone()).collect();
    for map in maps {
        let YamlValue::Map(new_entries) = map.value else {
            problems.push(Problem::at(
                map.position,
                "only a map can be merged into a map",
            ));
            continue;
        };
        for new_entry in new_entries {
            let is_new_key = present_keys.insert(new_entry.key.clone());
            if is_new_key {
                entries.push(new_entry);
            }
        }
    }
}
