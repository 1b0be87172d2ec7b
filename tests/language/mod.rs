//! What the types of the workflow language say of themselves: the JSON Schema of workflows, and tables for the reference pages.
#![allow(dead_code, reason = "each test program uses its part")]

use std::collections::BTreeSet;
use std::fmt::Write;

use joinder::plan::Workflow;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// Stands for an enum whose keys are in the same map (`src/workflow/file/decode.rs`).
const ONE_OF: &str = "one of";

/// The schema as a file: JSON with a line feed at its end.
pub(crate) fn schema_text() -> String {
    format!("{:#}\n", schema())
}

/// The schema that editors use.
pub(crate) fn schema() -> Value {
    let mut schema = types();
    remove_unused(&mut schema);
    for part in ["properties", "$defs"] {
        if let Some(Value::Object(all)) = schema.get_mut(part) {
            all.values_mut().for_each(allow_templates);
        }
    }
    schema["title"] = json!("joinder workflow, version 2");
    schema["properties"]["version"] =
        json!({"description": "The language's version: 2.", "const": 2});
    schema["properties"]["tasks"]["minItems"] = json!(1);
    schema["$defs"]["Template"] = json!({"description": "Written out first, then read as what stands here", "type": "string", "pattern": "\\{\\{"});
    schema
}

/// The types as JSON Schema, in which the keys of [`ONE_OF`] are where they are in files.
pub(crate) fn types() -> Value {
    let mut schema = SchemaSettings::draft2020_12()
        .into_generator()
        .into_root_schema_for::<Workflow>()
        .to_value();
    let defs = schema["$defs"].clone();
    for of in schema["$defs"]
        .as_object_mut()
        .expect("definitions")
        .values_mut()
    {
        put_in_place(of, &defs);
        as_map(of);
    }
    let task = &mut schema["$defs"]["Task"];
    // an `import` is replaced before tasks are read
    task["properties"]["import"] = json!({"type": "string", "description": "The tasks of this file, relative to the one that names it, in this one's place."});
    let ways = task["oneOf"].as_array_mut().expect("steps");
    ways.push(json!({"required": ["import"]}));
    let alone = json!({"required": ["expect"], "not": {"anyOf": ways.clone()}});
    ways.push(alone);
    task["anyOf"] = json!([{"required": ["name"]}, {"required": ["import"]}]);
    schema
}

/// Puts the keys of an enum into the map in which they stand, of which there is exactly one.
fn put_in_place(map: &mut Value, defs: &Value) {
    let Some(one_of) = map
        .pointer_mut("/properties")
        .and_then(|all| all.as_object_mut()?.remove(ONE_OF))
    else {
        return;
    };
    let mut ways = Vec::new();
    for way in target(&one_of, defs)["oneOf"].as_array().expect("an enum") {
        let (key, value) = way["properties"]
            .as_object()
            .and_then(|all| all.iter().next())
            .expect("a key");
        // `args` and `dir` stand next to `cmd`
        if let Some(own) = target(value, defs)["properties"]
            .as_object()
            .filter(|own| own.contains_key(key))
        {
            map["properties"]
                .as_object_mut()
                .expect("a map")
                .extend(own.clone());
        } else {
            map["properties"][key] = value.clone();
            if let Some(description) = way.get("description") {
                map["properties"][key]["description"] = description.clone();
            }
        }
        ways.push(json!({"required": [key]}));
    }
    map["oneOf"] = Value::Array(ways);
    if let Some(Value::Array(required)) = map.get_mut("required") {
        required.retain(|key| key != ONE_OF);
        if required.is_empty() {
            map.as_object_mut().expect("a map").remove("required");
        }
    }
}

/// An enum whose variants are keys is a map with exactly one of them.
fn as_map(of: &mut Value) {
    let Some(ways) = of.get("oneOf").and_then(Value::as_array) else {
        return;
    };
    let key = |way: &Value| {
        way["properties"]
            .as_object()?
            .iter()
            .next()
            .map(|(key, value)| (key.clone(), value.clone()))
    };
    let Some(keys) = ways.iter().map(key).collect::<Option<Map<String, Value>>>() else {
        return;
    };
    of["oneOf"] = keys.keys().map(|key| json!({"required": [key]})).collect();
    (of["type"], of["properties"], of["additionalProperties"]) =
        (json!("object"), Value::Object(keys), json!(false));
}

/// The definition that a schema refers to, itself where it refers to none.
fn target<'a>(schema: &'a Value, defs: &'a Value) -> &'a Value {
    match schema
        .get("$ref")
        .and_then(Value::as_str)
        .and_then(|name| name.strip_prefix("#/$defs/"))
    {
        Some(name) => &defs[name],
        None => schema,
    }
}

fn remove_unused(schema: &mut Value) {
    loop {
        let mut used = BTreeSet::new();
        refs(schema, &mut used);
        let defs = schema["$defs"].as_object_mut().expect("definitions");
        let before = defs.len();
        defs.retain(|name, _| used.contains(name));
        if defs.len() == before {
            return;
        }
    }
}

fn refs(schema: &Value, found: &mut BTreeSet<String>) {
    match schema {
        Value::Object(map) => {
            found.extend(
                map.get("$ref")
                    .and_then(Value::as_str)
                    .and_then(|name| name.strip_prefix("#/$defs/"))
                    .map(str::to_owned),
            );
            map.values().for_each(|value| refs(value, found));
        }
        Value::Array(list) => list.iter().for_each(|value| refs(value, found)),
        _ => {}
    }
}

/// Wherever a value is typed, a text with a template may stand.
fn allow_templates(schema: &mut Value) {
    match schema {
        Value::Object(object) => {
            // a template would be valid as each of an enum's words
            if !object.contains_key("properties")
                && let Some(ways) = object.remove("oneOf")
            {
                object.insert("anyOf".into(), ways);
            }
            no_null(object);
            object.values_mut().for_each(allow_templates);
            if is_typed(object) {
                let description = object.remove("description");
                let default = object.remove("default");
                let typed = Value::Object(std::mem::take(object));
                object.insert("anyOf".into(), json!([typed, {"$ref": "#/$defs/Template"}]));
                object.extend(description.map(|d| ("description".to_owned(), d)));
                object.extend(default.map(|d| ("default".to_owned(), d)));
            }
        }
        Value::Array(list) => list.iter_mut().for_each(allow_templates),
        _ => {}
    }
}

/// A key that may be left out is no key that may be null.
fn no_null(object: &mut Map<String, Value>) {
    let null = json!("null");
    if let Some(Value::Array(kinds)) = object.get_mut("type") {
        kinds.retain(|kind| *kind != null);
        if let [kind] = &kinds[..] {
            let kind = kind.clone();
            object.insert("type".into(), kind);
        }
    }
    if let Some(Value::Array(ways)) = object.get_mut("anyOf") {
        ways.retain(|way| way.get("type") != Some(&null));
    }
    if object.get("default") == Some(&Value::Null) {
        object.remove("default");
    }
}

fn is_typed(schema: &Map<String, Value>) -> bool {
    let kinds: Vec<&str> = match schema.get("type") {
        Some(Value::String(kind)) => vec![kind],
        Some(Value::Array(kinds)) => kinds.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    };
    let number = kinds
        .iter()
        .any(|kind| matches!(*kind, "integer" | "boolean"));
    let word = kinds.contains(&"string")
        && ["enum", "pattern", "const"]
            .iter()
            .any(|key| schema.contains_key(*key));
    // a Scalar takes every text
    let scalar = kinds.contains(&"string") && number;
    (number || word) && !scalar
}

// Below: the reference pages.

/// What the reference calls a type, with the place that explains it.
const TYPES: [(&str, &str); 18] = [
    ("Span", "duration"),
    ("Size", "size"),
    ("Selector", "[selector](../workflows.md#selectors)"),
    ("Scalar", "text or number"),
    ("Map_of_Scalar", "map of texts and numbers"),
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
    ("Limit_Span", "duration or percentage"),
    ("Limit_Size", "size or percentage"),
    ("When", "[versions](../workflows.md#tasks)"),
    ("Percent", "percentage"),
];

/// A section for each of these keys of a type: what it does, a table of its keys, and its examples, all from the comments in the sources.
pub(crate) fn sections(types: &Value, of: &str, keys: &[&str]) -> String {
    let defs = &types["$defs"];
    let mut text = String::new();
    for key in keys {
        let property = &defs[of]["properties"][*key];
        let own = defs
            .as_object()
            .into_iter()
            .flatten()
            .find(|(name, _)| name.eq_ignore_ascii_case(key))
            .map(|(_, own)| own);
        // `args` and `dir` stand next to `cmd`, and are described with it
        let next_to_it = own.filter(|own| own["properties"].get(key).is_some());
        let property = not_null(property);
        let value = next_to_it.unwrap_or_else(|| target(property, defs));
        let property = next_to_it.unwrap_or(property);
        let description = property
            .get("description")
            .or(value.get("description"))
            .and_then(Value::as_str)
            .expect("a description");
        let (first, rest) = description.split_once("\n\n").unwrap_or((description, ""));
        let _ = write!(text, "\n## `{key}`\n\n{first}\n");
        if let Some(known) = known_type(property) {
            let _ = write!(text, "\n`{key}` is a {known}.\n");
        } else {
            // of a list the keys of its items
            text.push_str(&table(
                value.get("items").map_or(value, |item| target(item, defs)),
                defs,
            ));
        }
        if !rest.is_empty() {
            let _ = write!(text, "\n{rest}\n");
        }
    }
    text
}

/// The keys of a map, and below them those of the maps in it.
pub(crate) fn table(map: &Value, defs: &Value) -> String {
    let Some(properties) = map["properties"].as_object().filter(|all| !all.is_empty()) else {
        return String::new();
    };
    let has = |list: &Value, key: &str| {
        list.as_array()
            .is_some_and(|all| all.iter().any(|other| other == key))
    };
    let one_of = |key: &str| {
        map["oneOf"]
            .as_array()
            .is_some_and(|ways| ways.iter().any(|way| has(&way["required"], key)))
    };
    let mut keys: Vec<&String> = properties.keys().collect();
    keys.sort_by_key(|key| (!has(&map["required"], key), !one_of(key)));
    let mut text = "\n| key | type | default | what it does |\n|---|---|---|---|\n".to_owned();
    let mut inner: Vec<(Vec<&str>, &Value)> = Vec::new();
    for key in keys {
        let property = &properties[key];
        let words = property["description"]
            .as_str()
            .unwrap_or_default()
            .replace('\n', " ");
        let (mut words, said) = match words.rsplit_once(" Default: ") {
            Some((words, default)) => (words.to_owned(), default.trim_end_matches('.').to_owned()),
            None => (words, String::new()),
        };
        let default = match property.get("default") {
            _ if has(&map["required"], key) => "required".to_owned(),
            _ if one_of(key) => "one of these is required".to_owned(),
            Some(Value::String(word)) if word.is_empty() => String::new(),
            Some(Value::String(word)) => format!("`{word}`"),
            Some(Value::Array(_) | Value::Object(_)) => "none".to_owned(),
            Some(value) if !value.is_null() => format!("`{value}`"),
            _ => said,
        };
        let value = not_null(property);
        let of = target(value, defs);
        for word in of["oneOf"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|word| word.get("const").is_some())
        {
            let about = word["description"]
                .as_str()
                .unwrap_or_default()
                .replace('\n', " ");
            let _ = write!(
                words,
                "<br>`{}`: {about}",
                word["const"].as_str().unwrap_or_default()
            );
        }
        // of a list the keys of its items
        let (value_in, map) = of
            .get("items")
            .map_or((value, of), |item| (item, target(item, defs)));
        if known_type(value_in).is_none() && map.get("properties").is_some() {
            match inner.iter_mut().find(|(_, other)| *other == map) {
                Some((keys, _)) => keys.push(key),
                None => inner.push((vec![key], map)),
            }
        }
        let _ = writeln!(
            text,
            "| `{key}` | {} | {default} | {words} |",
            type_name(value, defs)
        );
    }
    for (keys, map) in inner {
        let keys: Vec<String> = keys.iter().map(|key| format!("`{key}`")).collect();
        let _ = write!(
            text,
            "\nKeys of {}:\n{}",
            keys.join(" and "),
            table(map, defs)
        );
    }
    text
}

/// Without the null of a key that may be left out.
fn not_null(schema: &Value) -> &Value {
    let ways = schema["anyOf"].as_array().map_or(&[][..], Vec::as_slice);
    if let [way, null] = ways
        && null["type"] == "null"
    {
        way
    } else {
        schema
    }
}

fn known_type(schema: &Value) -> Option<&'static str> {
    let name = schema["$ref"].as_str()?.strip_prefix("#/$defs/")?;
    TYPES
        .iter()
        .find(|(known, _)| *known == name)
        .map(|(_, words)| *words)
}

fn type_name(schema: &Value, defs: &Value) -> String {
    if let Some(known) = known_type(schema) {
        return known.to_owned();
    }
    let schema = target(schema, defs);
    let kind = schema["type"]
        .as_array()
        .and_then(|kinds| kinds.first())
        .unwrap_or(&schema["type"]);
    match kind.as_str() {
        Some("string") => "text".into(),
        Some("boolean") => "boolean".into(),
        Some("integer") => "number".into(),
        Some("array") => format!("list: {}", type_name(&schema["items"], defs)),
        Some("object") => "map".into(),
        _ if schema.get("oneOf").is_some() => "word".into(),
        _ => "text".into(),
    }
}
