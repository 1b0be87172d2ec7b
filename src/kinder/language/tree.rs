//! Reads a YAML tree as kinder does.

use crate::workflow::file::{Node, Style, Text, Value, yaml11_text};

/// kinder ignores the letter case of keys.
pub(in crate::kinder) fn find_value<'a>(map: &'a Node, key: &str) -> Option<&'a Node> {
    map.entries()
        .iter()
        .find(|entry| entry.key.eq_ignore_ascii_case(key))
        .map(|entry| &entry.node)
}

/// The items of a key's list; none if the key is missing or has another value.
pub(in crate::kinder) fn list_items<'a>(map: &'a Node, key: &str) -> &'a [Node] {
    match find_value(map, key).map(|node| &node.value) {
        Some(Value::List(items)) => items,
        _ => &[],
    }
}

/// The text that kinder reads: an unquoted `yes` is `true`.
pub(in crate::kinder) fn scalar_text(scalar: &Text) -> String {
    if scalar.style == Style::Plain {
        yaml11_text(&scalar.text)
    } else {
        scalar.text.clone()
    }
}
