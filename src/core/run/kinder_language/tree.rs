//! Reads a YAML tree as kinder does.

use joinder_model::workflow::file::{ScalarStyle, YamlNode, YamlScalar, YamlValue, yaml11_text};

/// The value of a key in a map. As in kinder, the letter case of the key is ignored.
pub fn find_value<'a>(map: &'a YamlNode, key: &str) -> Option<&'a YamlNode> {
    map.entries()
        .iter()
        .find(|entry| entry.key.eq_ignore_ascii_case(key))
        .map(|entry| &entry.node)
}

/// The items of the list under a key. There are no items if the key is missing, or if its value is not a list.
pub fn list_items<'a>(map: &'a YamlNode, key: &str) -> &'a [YamlNode] {
    match find_value(map, key).map(|node| &node.value) {
        Some(YamlValue::List(items)) => items,
        _ => &[],
    }
}

/// Returns the text that kinder reads from a scalar. An unquoted scalar is interpreted as YAML 1.1, so that `yes`
/// becomes `true`, for example.
pub fn scalar_text(scalar: &YamlScalar) -> String {
    if scalar.style == ScalarStyle::Plain {
        yaml11_text(&scalar.text)
    } else {
        scalar.text.clone()
    }
}
