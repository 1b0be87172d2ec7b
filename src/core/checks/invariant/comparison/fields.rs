//! A YAML document as a flat map, in which the order of flags and of named items does not matter.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use joinder_cluster::snapshot::{Segment, split_document};
use serde_json::Value;

/// Where a value is in a document. An item of a list is known by its name, and a word of a command by its flag.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FieldPath(Vec<String>);

impl FieldPath {
    /// The whole document.
    pub(in crate::invariant) fn root() -> Self {
        Self(Vec::new())
    }

    pub(in crate::invariant) fn from_segments(segments: &[&str]) -> Self {
        Self(
            segments
                .iter()
                .map(|segment| (*segment).to_owned())
                .collect(),
        )
    }

    #[must_use]
    pub(in crate::invariant) fn join(&self, segment: &str) -> Self {
        let mut segments = self.0.clone();
        segments.push(segment.to_owned());
        Self(segments)
    }

    pub(in crate::invariant) fn segments(&self) -> Vec<&str> {
        self.0.iter().map(String::as_str).collect()
    }

    pub(super) fn last_segment(&self) -> Option<&str> {
        self.0.last().map(String::as_str)
    }

    /// Whether this field is one of `others`, or is nested in one of them.
    pub(super) fn is_within_any(&self, others: &[Self]) -> bool {
        others.iter().any(|other| self.0.starts_with(&other.0))
    }

    /// Returns the command-line flag that this field stands for, such as `--name`; `None` for any
    /// other field.
    pub(super) fn flag(&self) -> Option<&str> {
        self.last_segment().filter(|last| last.starts_with("--"))
    }

    fn is_list_of_flags(&self) -> bool {
        matches!(self.last_segment(), Some("command" | "args"))
    }
}

impl fmt::Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.flag() {
            Some(flag) => f.write_str(flag),
            None => f.write_str(&self.0.join(".")),
        }
    }
}

/// The values of a document as text. Empty maps, empty lists and nulls count as not set.
pub(super) type Fields = BTreeMap<FieldPath, String>;

/// Turns a YAML document into a flat map from the path of each value to its text.
pub(super) fn flatten(document: &Value) -> Fields {
    let mut fields = Fields::new();
    for (segments, values) in split_document(document) {
        // The path of an item already has its name.
        if matches!(&segments[..], [.., Segment::Item(_), Segment::Key(key)] if key == "name") {
            continue;
        }
        let names = segments
            .into_iter()
            .map(|(Segment::Key(name) | Segment::Item(name))| name);
        add_values(&mut fields, &FieldPath(names.collect()), &values);
    }
    fields
}

/// Returns the fields that are set in only one of two flattened documents, or have different values
/// in them.
pub(super) fn changed_fields(before: &Fields, after: &Fields) -> BTreeSet<FieldPath> {
    before
        .keys()
        .chain(after.keys())
        .filter(|path| before.get(path) != after.get(path))
        .cloned()
        .collect()
}

/// Splits `--flag=value` into `--flag` and `value`. The value is empty if there is no `=`. Returns
/// `None` if the word is not a flag.
pub(super) fn split_flag(word: &str) -> Option<(&str, &str)> {
    if !word.starts_with("--") {
        return None;
    }
    Some(word.split_once('=').unwrap_or((word, "")))
}

/// Gives each value a field of its own: a flag by its name, and any other but the first by its index.
fn add_values(fields: &mut Fields, path: &FieldPath, values: &[String]) {
    for (index, value) in values.iter().enumerate() {
        match split_flag(value) {
            Some((flag, value)) if path.is_list_of_flags() => {
                add_text(fields, path.join(flag), value);
            }
            _ if value == "{}" || value == "[]" => {}
            _ if index == 0 => add_text(fields, path.clone(), value),
            _ => add_text(fields, path.join(&index.to_string()), value),
        }
    }
}

/// Stores a value under `path`. If there is one already, as for a flag that is given several times,
/// the new one is appended after a space.
fn add_text(fields: &mut Fields, path: FieldPath, value: &str) {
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
            changed_fields(&flatten(&before), &flatten(&reordered)),
            BTreeSet::new()
        );

        let after = json!({"command": ["etcd", "--a=1", "--b", "--a=2"], "volumes": [{"name": "x", "path": "/x"}], "status": {}});
        let names: Vec<String> = changed_fields(&flatten(&before), &flatten(&after))
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(names, ["--a", "volumes.y.path"]);
    }
}
