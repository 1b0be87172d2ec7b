//! Warns of values that kinder's YAML 1.1 reads as something else than what is written.

use crate::workflow::file::{Node, Sources, Style, Value, yaml11_text};

/// A warning for each value in `vars`, `env` and `args` whose text changes, such as `1.30`, which becomes `1.3`.
pub(super) fn changed_values(root: &Node, sources: &Sources) -> Vec<String> {
    let mut values = Vec::new();
    for key in ["vars", "env"] {
        values.extend(
            child(root, key)
                .into_iter()
                .flat_map(Node::entries)
                .map(|entry| &entry.node),
        );
    }
    for task in items(child(root, "tasks")) {
        values.extend(items(child(task, "args")));
    }

    values
        .into_iter()
        .filter_map(|node| warning(node, sources))
        .take(MAX_WARNINGS)
        .collect()
}

/// For one file; more would hide what else joinder prints.
const MAX_WARNINGS: usize = 10;

fn warning(node: &Node, sources: &Sources) -> Option<String> {
    let Value::Scalar(written) = &node.value else {
        return None;
    };
    if written.style != Style::Plain || written.is_null() {
        return None;
    }

    let meant = yaml11_text(&written.text);
    (meant != written.text).then(|| {
        format!(
            "{}: {} is read as {meant}, as kinder does; put it into quotes to keep it",
            sources.line_of(node.place),
            written.text
        )
    })
}

/// kinder ignores the letter case of keys.
fn child<'a>(map: &'a Node, key: &str) -> Option<&'a Node> {
    map.entries()
        .iter()
        .find(|entry| entry.key.eq_ignore_ascii_case(key))
        .map(|entry| &entry.node)
}

fn items(list: Option<&Node>) -> &[Node] {
    match list.map(|node| &node.value) {
        Some(Value::List(items)) => items,
        _ => &[],
    }
}
