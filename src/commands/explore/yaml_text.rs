//! Writes a workflow as people do: its keys in the usual order, and short values on one line. A YAML library would sort
//! them by the alphabet.

use std::fmt::Write as _;

use serde_json::{Map, Value};

/// These keys come first, in this order.
const FIRST_KEYS: [&str; 9] = [
    "version",
    "summary",
    "cluster",
    "name",
    "description",
    "timeout",
    "id",
    "on",
    "call",
];
const LAST_KEYS: [&str; 4] = ["watchCalls", "faults", "expect", "tasks"];
const MAX_LINE_LENGTH: usize = 140;
/// Without quotes, YAML would not read these as text.
const RESERVED_WORDS: [&str; 3] = ["true", "false", "null"];

pub(super) fn to_yaml(workflow: &Value) -> String {
    let mut text = String::new();
    if let Value::Object(keys) = workflow {
        write_indented_map(&mut text, keys, "");
    }
    text
}

fn write_indented_map(text: &mut String, map: &Map<String, Value>, indent: &str) {
    write_map(text, map, indent, indent);
}

/// Appends a map in YAML's block style. `first_prefix` begins the first line, so that it can have a list's dash, and
/// `indent` begins all others.
fn write_map(text: &mut String, map: &Map<String, Value>, first_prefix: &str, indent: &str) {
    for (position, (key, value)) in in_usual_order(map).into_iter().enumerate() {
        let prefix = if position == 0 { first_prefix } else { indent };
        write_entry(text, key, value, prefix, indent);
    }
}

/// Appends `key: value`. A long map or list goes on lines of its own below the key, and so do `tasks` and `faults`.
///
/// `prefix` begins the key's line, and `indent` is as many spaces. They only differ for the first key of a list item,
/// where they are `"- "` and `"  "`, for example.
fn write_entry(text: &mut String, key: &str, value: &Value, prefix: &str, indent: &str) {
    let key_line = format!("{prefix}{}:", quote(key));
    let single_line = format!("{key_line} {}", flow_style(value));
    let needs_block = single_line.len() > MAX_LINE_LENGTH || matches!(key, "tasks" | "faults");

    match value {
        Value::Object(map) if needs_block && !map.is_empty() => {
            let _ = writeln!(text, "{key_line}");
            write_indented_map(text, map, &format!("{indent}  "));
        }
        Value::Array(items) if needs_block && !items.is_empty() => {
            let _ = writeln!(text, "{key_line}");
            // The dashes of a list stand directly below its key.
            write_list(text, items, indent);
        }
        _ => {
            let _ = writeln!(text, "{single_line}");
        }
    }
}

fn write_list(text: &mut String, items: &[Value], indent: &str) {
    for item in items {
        match item {
            Value::Object(map) if !map.is_empty() => {
                let first_line_prefix = format!("{indent}- ");
                let other_lines_prefix = format!("{indent}  ");
                write_map(text, map, &first_line_prefix, &other_lines_prefix);
            }
            _ => {
                let _ = writeln!(text, "{indent}- {}", flow_style(item));
            }
        }
    }
}

/// Formats a value as YAML on one line, such as `{nodes: [cp2, cp3], force: true}`.
fn flow_style(value: &Value) -> String {
    match value {
        Value::String(text) => quote(&escape_templates(text)),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(flow_style).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Object(map) => {
            let entries: Vec<String> = in_usual_order(map)
                .into_iter()
                .map(|(key, value)| format!("{}: {}", quote(key), flow_style(value)))
                .collect();
            format!("{{{}}}", entries.join(", "))
        }
        other => other.to_string(),
    }
}

/// Escapes each `{{`, so that it is not taken for the start of a template when the written workflow is planned. The
/// workflow's own templates are already evaluated.
fn escape_templates(text: &str) -> String {
    text.replace("{{", r#"{{ "{{" }}"#)
}

fn in_usual_order(map: &Map<String, Value>) -> Vec<(&String, &Value)> {
    let mut entries: Vec<_> = map.iter().collect();
    entries.sort_by_key(|(key, _)| place_of_key(key));
    entries
}

/// Where a key stands in its map. The numbers are indexes into `FIRST_KEYS` and `LAST_KEYS`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum KeyPlace {
    First(usize),
    Middle,
    Last(usize),
}

fn place_of_key(key: &str) -> KeyPlace {
    if let Some(index) = FIRST_KEYS.iter().position(|first| *first == key) {
        return KeyPlace::First(index);
    }
    if let Some(index) = LAST_KEYS.iter().position(|last| *last == key) {
        return KeyPlace::Last(index);
    }
    KeyPlace::Middle
}

/// Returns the text as a YAML scalar: unchanged if it is simple enough, and otherwise as a JSON string, which is also
/// valid YAML.
fn quote(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && !text.ends_with(' ')
        && text.chars().all(is_plain_character)
        && !RESERVED_WORDS.contains(&text.to_ascii_lowercase().as_str());
    if is_plain {
        text.to_owned()
    } else {
        Value::from(text).to_string()
    }
}

fn is_plain_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || " -_./".contains(c)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use serde_json::json;

    use super::*;
    use crate::runner::list_examples;
    use joinder_tasks::plan::{PlanOptions, plan_text};

    fn plan_first_case(text: &str) -> Option<Value> {
        let file = plan_text(Path::new("a.yaml"), text, &PlanOptions::default(), None).ok()?;
        Some(file.plans[0].workflow.clone())
    }

    #[test]
    fn each_example_is_read_as_it_was_written() {
        let workflows: Vec<Value> = list_examples()
            .iter()
            .filter_map(|example| plan_first_case(&example.text))
            .collect();
        assert!(workflows.len() > 100);

        for workflow in workflows {
            let text = to_yaml(&workflow);
            assert_eq!(plan_first_case(&text), Some(workflow), "{text}");
        }
    }

    #[test]
    fn text_that_looks_like_a_template_or_a_number_stays_text() {
        let exec = json!({"nodes": "cp1", "command": ["echo", "{{ .a }}", "1e3", "True", "a: b #c", "ä\n"]});
        let workflow = json!({"version": 2, "tasks": [{"name": "a", "init": {}}, {"name": "b", "exec": exec}]});

        assert_eq!(plan_first_case(&to_yaml(&workflow)), Some(workflow));
    }
}
