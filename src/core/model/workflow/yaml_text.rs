//! Writes a workflow as people do: its keys in the usual order, and short values on one line. A YAML library would sort
//! them by the alphabet.

use std::cmp::Reverse;
use std::fmt::Write as _;

use regex::Regex;
use serde_json::{Map, Value};

use super::expand::{ARTIFACTS_PLACEHOLDER, ClusterValues, escape_templates};
use crate::text::make_printable;
use joinder_system::terminal::is_invisible;

/// These keys come first, in this order.
const FIRST_KEYS: [&str; 12] = [
    "version",
    "summary",
    "vars",
    "env",
    "cluster",
    "name",
    "description",
    "timeout",
    "cmd",
    "id",
    "on",
    "call",
];
const LAST_KEYS: [&str; 4] = ["watchCalls", "faults", "expect", "tasks"];
const MAX_LINE_LENGTH: usize = 140;
/// Without quotes, YAML would not read these as text.
const RESERVED_WORDS: [&str; 3] = ["true", "false", "null"];

/// The text of a workflow whose templates are evaluated. Each of the `addresses` becomes a template again.
pub fn to_yaml(workflow: &Value, addresses: &ClusterValues) -> String {
    templates_to_yaml(&escape_workflow(workflow), addresses)
}

/// Turns each text of a workflow whose templates are evaluated into a template that gives this text.
pub fn escape_workflow(workflow: &Value) -> Value {
    let mut workflow = workflow.clone();
    rewrite_texts(&mut workflow, &escape_text);
    workflow
}

/// Returns a template that gives this text.
pub fn escape_text(text: &str) -> String {
    let mut parts = text.split(ARTIFACTS_PLACEHOLDER).map(escape_templates);
    let mut escaped = parts.next().unwrap_or_default();
    for part in parts {
        // This template is only evaluated when its task runs.
        append_template(&mut escaped, ARTIFACTS_PLACEHOLDER);
        escaped.push_str(&part);
    }
    escaped
}

/// A brace before the template would become a part of it.
fn append_template(text: &mut String, template: &str) {
    if text.ends_with('{') {
        text.pop();
        text.push_str("{{ `{` }}");
    }
    text.push_str(template);
}

/// The text of a workflow whose texts are templates. Each of the `addresses` becomes a template too.
pub fn templates_to_yaml(workflow: &Value, addresses: &ClusterValues) -> String {
    let pattern = match_any_value(addresses);
    let mut sections = workflow.as_object().cloned().unwrap_or_default();
    for (key, section) in &mut sections {
        // These are evaluated before the cluster has addresses.
        if key != "vars" && key != "env" {
            rewrite_texts(section, &|text| {
                insert_templates(text, pattern.as_ref(), addresses)
            });
        }
    }

    let mut text = String::new();
    write_indented_map(&mut text, &sections, "");
    text
}

/// JSON that is also YAML, which has no room for some characters that JSON leaves as they are, such as DEL.
pub fn to_yaml_compatible_json(value: &Value) -> String {
    let mut json = String::new();
    for character in value.to_string().chars() {
        if is_invisible(character) {
            let _ = write!(json, "\\u{:04x}", u32::from(character));
        } else {
            json.push(character);
        }
    }
    json
}

/// Prefers the longest, because the prefix of a subnet is among them.
fn match_any_value(addresses: &ClusterValues) -> Option<Regex> {
    let mut values: Vec<String> = addresses.values().map(|it| regex::escape(it)).collect();
    values.sort_by_key(|value| Reverse(value.len()));
    values.first()?;
    Regex::new(&format!(r"\b(?:{})\b", values.join("|"))).ok()
}

pub fn insert_address_templates(text: &str, addresses: &ClusterValues) -> String {
    insert_templates(text, match_any_value(addresses).as_ref(), addresses)
}

fn insert_templates(text: &str, pattern: Option<&Regex>, addresses: &ClusterValues) -> String {
    let Some(pattern) = pattern else {
        return text.to_owned();
    };

    let mut result = String::new();
    let mut copied_until = 0;
    for found in pattern.find_iter(text) {
        if let Some((name, _)) = addresses.iter().find(|(_, value)| *value == found.as_str()) {
            result.push_str(&text[copied_until..found.start()]);
            append_template(&mut result, &format!("{{{{ .cluster.{name} }}}}"));
            copied_until = found.end();
        }
    }
    result + &text[copied_until..]
}

fn rewrite_texts(value: &mut Value, rewrite: &impl Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = rewrite(text),
        Value::Array(items) => items.iter_mut().for_each(|it| rewrite_texts(it, rewrite)),
        Value::Object(map) => map.values_mut().for_each(|it| rewrite_texts(it, rewrite)),
        _ => {}
    }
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
    let needs_block = single_line.len() > MAX_LINE_LENGTH
        || matches!(key, "tasks" | "faults")
        || has_literal_text(value);

    match value {
        Value::String(lines) if is_literal_text(lines) => {
            write_literal(text, lines, &key_line, indent);
        }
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
            Value::String(lines) if is_literal_text(lines) => {
                write_literal(text, lines, &format!("{indent}-"), indent);
            }
            _ => {
                let _ = writeln!(text, "{indent}- {}", flow_style(item));
            }
        }
    }
}

/// Whether it has several lines, and YAML reads it back unchanged after a `|`.
fn is_literal_text(text: &str) -> bool {
    text.trim_end().contains('\n')
        && !text.starts_with(char::is_whitespace)
        && !text
            .strip_suffix('\n')
            .unwrap_or(text)
            .ends_with(char::is_whitespace)
        && make_printable(text) == text
}

fn has_literal_text(value: &Value) -> bool {
    match value {
        Value::String(text) => is_literal_text(text),
        Value::Array(items) => items.iter().any(has_literal_text),
        Value::Object(map) => map.values().any(has_literal_text),
        _ => false,
    }
}

/// Appends a script or a document line by line, after `first_line`, which has its key or its dash.
fn write_literal(text: &mut String, lines: &str, first_line: &str, indent: &str) {
    let indicator = if lines.ends_with('\n') { "|" } else { "|-" };
    let _ = writeln!(text, "{first_line} {indicator}");
    for line in lines.lines() {
        let indent = if line.is_empty() {
            String::new()
        } else {
            format!("{indent}  ")
        };
        let _ = writeln!(text, "{indent}{line}");
    }
}

/// Formats a value as YAML on one line, such as `{nodes: [cp2, cp3], force: true}`.
fn flow_style(value: &Value) -> String {
    match value {
        Value::String(text) => quote(text),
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
        to_yaml_compatible_json(&Value::from(text))
    }
}

fn is_plain_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || " -_./".contains(c)
}
