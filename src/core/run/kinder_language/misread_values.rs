//! Warns of values that kinder's YAML 1.1 reads as something else than what is written.

use super::tree::{find_value, list_items};
use joinder_model::workflow::file::{ScalarStyle, Sources, YamlNode, YamlValue, yaml11_text};

/// For one file; more would hide what else joinder prints.
const MAX_WARNINGS: usize = 10;

/// Returns a warning for each value in `vars`, `env` and `args` that YAML 1.1 does not read as it is written. For
/// example, an unquoted `1.30` is a number, and becomes the text `1.3`.
pub(super) fn misread_value_warnings(root: &YamlNode, sources: &Sources) -> Vec<String> {
    variables_and_arguments(root)
        .into_iter()
        .filter_map(|node| warning_if_misread(node, sources))
        .take(MAX_WARNINGS)
        .collect()
}

fn variables_and_arguments(root: &YamlNode) -> Vec<&YamlNode> {
    let mut values = Vec::new();
    for key in ["vars", "env"] {
        if let Some(map) = find_value(root, key) {
            values.extend(map.entries().iter().map(|entry| &entry.node));
        }
    }
    for task in list_items(root, "tasks") {
        values.extend(list_items(task, "args"));
    }
    values
}

/// A warning if the node is an unquoted scalar that YAML 1.1 reads as another text than what is written, such as `yes`
/// as `true`.
fn warning_if_misread(node: &YamlNode, sources: &Sources) -> Option<String> {
    let YamlValue::Scalar(written) = &node.value else {
        return None;
    };
    if written.style != ScalarStyle::Plain || written.is_null() {
        return None;
    }

    let read_as = yaml11_text(&written.text);
    if read_as == written.text {
        return None;
    }
    Some(format!(
        "{}: {} is read as {read_as}, as kinder does; put it into quotes to keep it",
        sources.format_line(node.position),
        written.text
    ))
}
