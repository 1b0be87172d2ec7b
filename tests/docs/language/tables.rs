//! Markdown for the reference pages, made from the descriptions in the schema.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::Value;

use super::json_schema::{referenced_name, resolve};

const TABLE_HEADER: &str = "\n| key | type | default | description |\n|---|---|---|---|\n";

/// What the reference calls a type, with the place that explains it.
const TYPE_NAMES: [(&str, &str); 18] = [
    ("Span", "duration"),
    ("Size", "size"),
    ("Selector", "[selector](../workflows.md#selectors)"),
    ("Scalar", "string or number"),
    ("Map_of_Scalar", "map of strings and numbers"),
    ("Task", "[task](../workflows.md#tasks)"),
    ("Expectations", "[expectations](expectations.md)"),
    ("Fault", "[fault](faults.md)"),
    ("Trigger", "[trigger](#triggers)"),
    ("Action", "map with one of the keys below"),
    ("Until", "duration, `step-end` or `run-end`"),
    ("Location", "path, or `NODES:/PATH`"),
    (
        "Compare_uint",
        "number or [bounds](../workflows.md#expectations)",
    ),
    (
        "Compare_Span",
        "duration or [bounds](../workflows.md#expectations)",
    ),
    ("Limit_Span", "duration, size or percentage"),
    ("Limit_Size", "duration, size or percentage"),
    ("When", "[versions](../workflows.md#tasks)"),
    ("Percent", "percentage"),
];

/// A section for each of these keys of a type: what it does, a table of its keys, and its examples.
///
/// `common_keys` mean the same in each of these tables, so a last section describes them once.
pub(crate) fn sections(types: &Value, parent: &str, keys: &[&str], common_keys: &[&str]) -> String {
    let defs = &types["$defs"];
    let properties = &defs[parent]["properties"];

    let mut common = CommonKeys {
        names: common_keys,
        rows: BTreeMap::new(),
    };
    let mut text = String::new();
    for key in keys {
        text.push_str(&section(key, &properties[*key], defs, &mut common));
    }

    text.push_str("\n## Common keys\n");
    text.push_str(TABLE_HEADER);
    text.extend(common.rows.into_values());
    text
}

/// The keys that are moved out of the sections of a page.
struct CommonKeys<'a> {
    names: &'a [&'a str],
    rows: BTreeMap<&'a str, String>,
}

impl CommonKeys<'_> {
    /// The table of the section `key` without the common keys, followed by links to those that it has.
    fn table_without_them(&mut self, key: &str, map: &Value, defs: &Value) -> String {
        let mut own = map.clone();
        let mut links = Vec::new();
        for &name in self.names {
            if map["properties"].get(name).is_none() {
                continue;
            }
            let key_row = row(map, name, defs);
            if let Some(earlier) = self.rows.insert(name, key_row.clone()) {
                assert_eq!(earlier, key_row, "`{name}` differs between sections");
            }

            let own_properties = own["properties"].as_object_mut().expect("keys");
            own_properties.remove(name);
            links.push(format!("[`{name}`](#common-keys)"));
        }

        let mut text = table(&own, defs);
        if !links.is_empty() {
            let _ = write!(text, "\n`{key}` also takes {}.\n", join_with_and(&links));
        }
        text
    }
}

/// `a`, `a and b`, or `a, b and c`.
fn join_with_and(words: &[String]) -> String {
    match words {
        [] | [_] => words.concat(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    }
}

/// The section on one key: the first paragraph of its description, its type or a table of its keys, and the other paragraphs.
fn section(key: &str, property: &Value, defs: &Value, common: &mut CommonKeys<'_>) -> String {
    let property = flattened_definition(key, defs).unwrap_or_else(|| without_null(property));
    let definition = resolve(property, defs);
    let description = property
        .get("description")
        .or(definition.get("description"))
        .and_then(Value::as_str)
        .expect("a description");
    let (summary, details) = description.split_once("\n\n").unwrap_or((description, ""));

    let mut text = format!("\n## `{key}`\n\n{summary}\n");
    if let Some(name) = known_type_name(property) {
        let _ = write!(text, "\n`{key}` is a {name}.\n");
    } else {
        let map = match definition.get("items") {
            Some(item) => resolve(item, defs),
            None => definition,
        };
        text.push_str(&common.table_without_them(key, map, defs));
    }
    if !details.is_empty() {
        let _ = write!(text, "\n{details}\n");
    }
    text
}

/// The type that is named like this key and also has it as a property, as `Cmd` has `cmd`, `args` and `dir`. `None` for other keys.
fn flattened_definition<'a>(key: &str, defs: &'a Value) -> Option<&'a Value> {
    let (_, definition) = defs
        .as_object()?
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(key))?;
    if definition["properties"].get(key).is_some() {
        Some(definition)
    } else {
        None
    }
}

/// A map inside another one, which gets a table of its own.
struct NestedMap<'a> {
    /// The keys whose types have this table.
    keys: Vec<&'a str>,
    table: String,
}

/// A Markdown table of a map's keys, with the required ones first, followed by a table for each map inside it.
pub(crate) fn table(map: &Value, defs: &Value) -> String {
    let Some(properties) = map["properties"]
        .as_object()
        .filter(|properties| !properties.is_empty())
    else {
        return String::new();
    };
    let mut keys: Vec<&str> = properties.keys().map(String::as_str).collect();
    keys.sort_by_key(|key| (!is_required(map, key), !is_alternative(map, key)));

    let mut text = TABLE_HEADER.to_owned();
    let mut nested_maps: Vec<NestedMap<'_>> = Vec::new();
    for key in keys {
        text.push_str(&row(map, key, defs));
        let Some(schema) = nested_map(&properties[key], defs) else {
            continue;
        };
        let nested_table = table(schema, defs);
        match nested_maps
            .iter_mut()
            .find(|nested| nested.table == nested_table)
        {
            Some(nested) => nested.keys.push(key),
            None => nested_maps.push(NestedMap {
                keys: vec![key],
                table: nested_table,
            }),
        }
    }

    for nested in nested_maps {
        let keys: Vec<String> = nested.keys.iter().map(|key| format!("`{key}`")).collect();
        let _ = write!(
            text,
            "\nKeys of {}:\n{}",
            join_with_and(&keys),
            nested.table
        );
    }
    text
}

/// The row of one key. If the schema has no default, the description may end with one, as in `… Default: the first node.`
fn row(map: &Value, key: &str, defs: &Value) -> String {
    let property = &map["properties"][key];
    let full_description = description_as_line(property);
    let (description, described_default) = full_description
        .rsplit_once(" Default: ")
        .unwrap_or((full_description.as_str(), ""));

    let default = match property.get("default") {
        _ if is_required(map, key) => "required".to_owned(),
        _ if is_alternative(map, key) => "one of these is required".to_owned(),
        Some(Value::String(word)) if !word.is_empty() => format!("`{word}`"),
        Some(Value::Array(_) | Value::Object(_)) if described_default.is_empty() => {
            "none".to_owned()
        }
        Some(value @ (Value::Bool(_) | Value::Number(_))) => format!("`{value}`"),
        _ => described_default.trim_end_matches('.').to_owned(),
    };

    let schema = without_null(property);
    let name = type_name(schema, defs);
    let variants = describe_variants(resolve(schema, defs));
    format!("| `{key}` | {name} | {default} | {description}{variants} |\n")
}

/// A line for each word of an enum.
fn describe_variants(definition: &Value) -> String {
    let mut text = String::new();
    for variant in elements(&definition["oneOf"]) {
        if let Some(word) = variant.get("const") {
            let word = word.as_str().unwrap_or_default();
            let _ = write!(text, "<br>`{word}`: {}", description_as_line(variant));
        }
    }
    text
}

/// The map that a property is, or is a list of, unless another page explains it.
fn nested_map<'a>(property: &'a Value, defs: &'a Value) -> Option<&'a Value> {
    let schema = without_null(property);
    let item = resolve(schema, defs).get("items").unwrap_or(schema);
    let map = resolve(item, defs);
    let needs_table = known_type_name(item).is_none() && map.get("properties").is_some();
    needs_table.then_some(map)
}

fn description_as_line(schema: &Value) -> String {
    schema["description"]
        .as_str()
        .unwrap_or_default()
        .replace('\n', " ")
}

fn is_required(map: &Value, key: &str) -> bool {
    elements(&map["required"])
        .iter()
        .any(|required| required == key)
}

/// Whether the key is among those of which exactly one is required.
fn is_alternative(map: &Value, key: &str) -> bool {
    elements(&map["oneOf"])
        .iter()
        .any(|alternative| is_required(alternative, key))
}

/// Empty if the value is no array.
fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[][..], Vec::as_slice)
}

/// The schema of `T` for that of an `Option<T>`; any other schema as it is.
fn without_null(schema: &Value) -> &Value {
    match elements(&schema["anyOf"]) {
        [inner, null] if null["type"] == "null" => inner,
        _ => schema,
    }
}

fn known_type_name(schema: &Value) -> Option<&'static str> {
    let definition = referenced_name(schema)?;
    TYPE_NAMES
        .iter()
        .find(|(known, _)| *known == definition)
        .map(|(_, name)| *name)
}

/// What the reference calls the type of this schema, such as `text` or `list: duration`.
fn type_name(schema: &Value, defs: &Value) -> String {
    if let Some(known) = known_type_name(schema) {
        return known.to_owned();
    }
    let schema = resolve(schema, defs);
    let kind = schema["type"]
        .as_array()
        .and_then(|kinds| kinds.first())
        .unwrap_or(&schema["type"]);
    match kind.as_str() {
        Some("string") => "string".into(),
        Some("boolean") => "boolean".into(),
        Some("integer") => "number".into(),
        Some("array") => format!("list: {}", type_name(&schema["items"], defs)),
        Some("object") => "map".into(),
        _ if schema.get("oneOf").is_some() => "enum".into(),
        _ => "string".into(),
    }
}
