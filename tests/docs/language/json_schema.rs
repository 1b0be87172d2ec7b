//! The JSON Schema of workflows, derived from the types and adjusted to how files are written.

use std::collections::BTreeSet;

use joinder_run::planner::Workflow;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// The key of an enum whose own keys stand in the surrounding map (`src/core/model/workflow/file/deserializer.rs`).
const ONE_OF: &str = "one of";

/// The schema as a file: JSON with a line feed at its end.
pub(crate) fn schema_text() -> String {
    format!("{:#}\n", schema())
}

/// The schema that editors use.
pub(crate) fn schema() -> Value {
    let mut schema = types();
    remove_unused_definitions(&mut schema);
    for part in ["properties", "$defs"] {
        if let Some(Value::Object(schemas)) = schema.get_mut(part) {
            schemas.values_mut().for_each(allow_templates);
        }
    }

    schema["title"] = json!("joinder workflow, version 2");
    schema["properties"]["version"] =
        json!({"description": "The language's version: 2.", "const": 2});
    schema["properties"]["tasks"]["minItems"] = json!(1);
    schema["$defs"]["Template"] = json!({"description": "Written out first, then read as what stands here", "type": "string", "pattern": "\\{\\{"});
    schema
}

/// The JSON Schema of the Rust types, without templates. Enums are rewritten to the maps that a file has in their place.
pub(crate) fn types() -> Value {
    let mut schema = SchemaSettings::draft2020_12()
        .into_generator()
        .into_root_schema_for::<Workflow>()
        .to_value();

    let defs = schema["$defs"].clone();
    for definition in schema["$defs"]
        .as_object_mut()
        .expect("definitions")
        .values_mut()
    {
        flatten_enum(definition, &defs);
        turn_enum_into_map(definition);
    }

    allow_tasks_without_step(&mut schema["$defs"]["Task"]);
    add_alias(&mut schema["$defs"]["Trigger"], "node", "nodes");
    schema
}

/// schemars leaves out serde's aliases.
fn add_alias(map: &mut Value, key: &str, alias: &str) {
    let mut property = map["properties"][key].clone();
    property["description"] = json!(format!("Another name for `{key}`."));
    map["properties"][alias] = property;
}

/// Adds the two kinds of task without a step: an `import`, which is replaced before tasks are read, and a task with only `expect`.
fn allow_tasks_without_step(task: &mut Value) {
    task["properties"]["import"] = json!({"type": "string", "description": "The tasks of this file, relative to the one that names it, in this one's place."});

    let alternatives = task["oneOf"].as_array_mut().expect("steps");
    alternatives.push(json!({"required": ["import"]}));
    let only_expect = json!({"required": ["expect"], "not": {"anyOf": alternatives.clone()}});
    alternatives.push(only_expect);

    task["anyOf"] = json!([{"required": ["name"]}, {"required": ["import"]}]);
}

/// Replaces the key [`ONE_OF`] of a map with the keys of its enum, of which exactly one is required.
fn flatten_enum(map: &mut Value, defs: &Value) {
    let properties = map.get_mut("properties").and_then(Value::as_object_mut);
    let Some(flattened) = properties.and_then(|properties| properties.remove(ONE_OF)) else {
        return;
    };

    let mut alternatives = Vec::new();
    for variant in resolve(&flattened, defs)["oneOf"]
        .as_array()
        .expect("an enum")
    {
        let (key, value) = first_property(variant).expect("a key");
        // If the variant's type has the variant's key itself, all its keys move up: `args` and `dir` stand next to `cmd`.
        if let Some(siblings) = resolve(value, defs)["properties"].as_object()
            && siblings.contains_key(key)
        {
            map["properties"]
                .as_object_mut()
                .expect("a map")
                .extend(siblings.clone());
        } else {
            map["properties"][key] = value.clone();
            if let Some(description) = variant.get("description") {
                map["properties"][key]["description"] = description.clone();
            }
        }
        alternatives.push(json!({"required": [key]}));
    }
    map["oneOf"] = Value::Array(alternatives);

    if let Some(Value::Array(required)) = map.get_mut("required") {
        required.retain(|key| key != ONE_OF);
        if required.is_empty() {
            map.as_object_mut().expect("a map").remove("required");
        }
    }
}

/// Rewrites an enum whose variants each have one key into a map that takes exactly one of those keys. Leaves other types alone.
fn turn_enum_into_map(definition: &mut Value) {
    let Some(variants) = definition.get("oneOf").and_then(Value::as_array) else {
        return;
    };
    let mut properties = Map::new();
    for variant in variants {
        let Some((key, value)) = first_property(variant) else {
            return;
        };
        properties.insert(key.clone(), value.clone());
    }

    definition["oneOf"] = properties
        .keys()
        .map(|key| json!({"required": [key]}))
        .collect();
    definition["type"] = json!("object");
    definition["properties"] = Value::Object(properties);
    definition["additionalProperties"] = json!(false);
}

fn first_property(schema: &Value) -> Option<(&String, &Value)> {
    schema["properties"].as_object()?.iter().next()
}

/// The name of the definition that a schema refers to.
pub(super) fn referenced_name(schema: &Value) -> Option<&str> {
    schema.get("$ref")?.as_str()?.strip_prefix("#/$defs/")
}

/// The definition that a schema refers to, or the schema itself if it refers to none.
pub(super) fn resolve<'a>(schema: &'a Value, defs: &'a Value) -> &'a Value {
    match referenced_name(schema) {
        Some(name) => &defs[name],
        None => schema,
    }
}

/// Removes the definitions that nothing refers to, and repeats that, because a removal can leave others unused.
fn remove_unused_definitions(schema: &mut Value) {
    loop {
        let mut used = BTreeSet::new();
        collect_references(schema, &mut used);

        let defs = schema["$defs"].as_object_mut().expect("definitions");
        let count_before = defs.len();
        defs.retain(|name, _| used.contains(name));
        if defs.len() == count_before {
            return;
        }
    }
}

fn collect_references(schema: &Value, names: &mut BTreeSet<String>) {
    if let Some(name) = referenced_name(schema) {
        names.insert(name.to_owned());
    }
    match schema {
        Value::Object(map) => {
            for value in map.values() {
                collect_references(value, names);
            }
        }
        Value::Array(list) => {
            for value in list {
                collect_references(value, names);
            }
        }
        _ => {}
    }
}

/// Lets a text with a template, `{{ … }}`, stand wherever the schema takes a number, a boolean or only certain texts.
fn allow_templates(schema: &mut Value) {
    match schema {
        Value::Object(object) => {
            // A template matches every alternative of an enum, which `oneOf` would refuse.
            if !object.contains_key("properties")
                && let Some(alternatives) = object.remove("oneOf")
            {
                object.insert("anyOf".into(), alternatives);
            }
            forbid_null(object);
            object.values_mut().for_each(allow_templates);
            if is_typed(object) {
                add_template_alternative(object);
            }
        }
        Value::Array(list) => list.iter_mut().for_each(allow_templates),
        _ => {}
    }
}

/// Turns a schema into "this or a template". Description and default stay outside of the alternatives, where editors find them.
fn add_template_alternative(object: &mut Map<String, Value>) {
    let description = object.remove("description");
    let default = object.remove("default");

    let typed = Value::Object(std::mem::take(object));
    object.insert("anyOf".into(), json!([typed, {"$ref": "#/$defs/Template"}]));
    if let Some(description) = description {
        object.insert("description".into(), description);
    }
    if let Some(default) = default {
        object.insert("default".into(), default);
    }
}

/// Removes `null` from what a schema takes. schemars allows it for each `Option`, but a file must leave such a key out.
fn forbid_null(object: &mut Map<String, Value>) {
    let null = json!("null");
    if let Some(Value::Array(kinds)) = object.get_mut("type") {
        kinds.retain(|kind| *kind != null);
        if let [kind] = &kinds[..] {
            let kind = kind.clone();
            object.insert("type".into(), kind);
        }
    }
    if let Some(Value::Array(alternatives)) = object.get_mut("anyOf") {
        alternatives.retain(|alternative| alternative.get("type") != Some(&null));
    }
    if object.get("default") == Some(&Value::Null) {
        object.remove("default");
    }
}

/// Whether the schema takes a number, a boolean or only certain texts.
fn is_typed(schema: &Map<String, Value>) -> bool {
    let kinds: Vec<&str> = match schema.get("type") {
        Some(Value::String(kind)) => vec![kind],
        Some(Value::Array(kinds)) => kinds.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    };
    let takes_number_or_boolean = kinds.contains(&"integer") || kinds.contains(&"boolean");
    if !kinds.contains(&"string") {
        return takes_number_or_boolean;
    }

    // A type that takes both numbers and texts is a `Scalar`, which takes templates already.
    let restricts_text = ["enum", "pattern", "const"]
        .iter()
        .any(|key| schema.contains_key(*key));
    restricts_text && !takes_number_or_boolean
}
