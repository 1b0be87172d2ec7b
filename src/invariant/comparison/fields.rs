//! A YAML document as a flat map, in which the order of flags and of named items does not matter.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::Value;

/// Where a value is in a document. An item of a list is known by its name, and a word of a command by its flag.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::invariant) struct FieldPath(Vec<String>);

impl FieldPath {
    pub(in crate::invariant) fn of(segments: &[&str]) -> Self {
        Self(
            segments
                .iter()
                .map(|segment| (*segment).to_owned())
                .collect(),
        )
    }

    #[must_use]
    pub(in crate::invariant) fn and(&self, segment: &str) -> Self {
        Self([&self.0[..], &[segment.to_owned()]].concat())
    }

    pub(in crate::invariant) fn segments(&self) -> Vec<&str> {
        self.0.iter().map(String::as_str).collect()
    }

    /// Is it that field, or a part of it?
    pub(super) fn is_within(&self, other: &Self) -> bool {
        self.0.starts_with(&other.0)
    }

    /// The flag, if the field is one.
    pub(super) fn flag(&self) -> Option<&str> {
        self.0
            .last()
            .map(String::as_str)
            .filter(|last| last.starts_with("--"))
    }

    /// Is the field a list of flags?
    pub(super) fn is_command(&self) -> bool {
        self.0
            .last()
            .is_some_and(|last| last == "command" || last == "args")
    }
}

impl fmt::Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.flag().map_or_else(|| self.0.join("."), str::to_owned))
    }
}

/// The values of a document as text. Empty maps, empty lists and nulls count as not set.
pub(super) type Fields = BTreeMap<FieldPath, String>;

pub(super) fn flatten(document: &Value) -> Fields {
    let mut fields = Fields::new();
    add(&mut fields, &FieldPath::default(), document);
    fields
}

/// The fields that only one of the two has, or that have different values.
pub(super) fn changed(before: &Fields, after: &Fields) -> BTreeSet<FieldPath> {
    before
        .keys()
        .chain(after.keys())
        .filter(|path| before.get(path) != after.get(path))
        .cloned()
        .collect()
}

/// The flag and the value of `--flag=value`.
pub(super) fn split_flag(word: &str) -> Option<(&str, &str)> {
    word.starts_with("--")
        .then(|| word.split_once('=').unwrap_or((word, "")))
}

fn add(fields: &mut Fields, path: &FieldPath, value: &Value) {
    match value {
        Value::Null => {}
        Value::Object(map) => map
            .iter()
            .for_each(|(key, value)| add(fields, &path.and(key), value)),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .for_each(|(index, item)| add_item(fields, path, index, item)),
        Value::String(text) => set(fields, path.clone(), text),
        other => set(fields, path.clone(), &other.to_string()),
    }
}

fn add_item(fields: &mut Fields, list: &FieldPath, index: usize, item: &Value) {
    if let Some((flag, value)) = item
        .as_str()
        .and_then(split_flag)
        .filter(|_| list.is_command())
    {
        return set(fields, list.and(flag), value);
    }
    let Some(name) = item["name"].as_str() else {
        return add(fields, &list.and(&index.to_string()), item);
    };
    for (key, value) in item
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(key, _)| *key != "name")
    {
        add(fields, &list.and(name).and(key), value);
    }
}

/// A flag may be given several times: its values are kept in their order.
fn set(fields: &mut Fields, path: FieldPath, value: &str) {
    fields
        .entry(path)
        .and_modify(|earlier| *earlier = format!("{earlier} {value}"))
        .or_insert_with(|| value.to_owned());
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_order_of_flags_and_of_named_items_is_no_change() {
        let before = json!({"command": ["etcd", "--a=1", "--b"], "volumes": [{"name": "x", "path": "/x"}, {"name": "y", "path": "/y"}]});
        let reordered = json!({"command": ["etcd", "--b", "--a=1"], "volumes": [{"name": "y", "path": "/y"}, {"name": "x", "path": "/x"}]});
        assert_eq!(
            changed(&flatten(&before), &flatten(&reordered)),
            BTreeSet::new()
        );

        let after = json!({"command": ["etcd", "--a=1", "--b", "--a=2"], "volumes": [{"name": "x", "path": "/x"}], "status": {}});
        let names: Vec<String> = changed(&flatten(&before), &flatten(&after))
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(names, ["--a", "volumes.y.path"]);
    }
}
