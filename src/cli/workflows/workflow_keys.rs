//! Looks up the documentation of a workflow's keys in the JSON Schema.

use std::collections::BTreeSet;
use std::fmt::Write;

use serde_json::Value;

use joinder_frontend::stdout::format_table;
use joinder_model::workflow::closest_name;

/// How deep a key is searched. The schema has no end, because a group of tasks contains tasks.
const MAX_SEARCH_DEPTH: usize = 5;
/// Many keys take selectors, but none has that name.
const NAMES_OF_SELECTORS: [&str; 2] = ["selector", "selectors"];

pub(crate) struct WorkflowKeys {
    pub(crate) schema: Value,
}

#[derive(Debug, thiserror::Error)]
#[error("unknown key {name:?}; {advice}")]
pub(crate) struct UnknownKey {
    name: String,
    advice: String,
}

struct Key<'a> {
    name: &'a str,
    /// From the top of the file, as in `.tasks.faults.do.kill`.
    path: String,
    schema: &'a Value,
}

impl WorkflowKeys {
    /// Describes the key at a path such as `faults.kill`, with the values or the keys that it takes.
    pub(crate) fn describe(&self, path: &str) -> Result<String, UnknownKey> {
        if NAMES_OF_SELECTORS.contains(&path) {
            let definition = &self.schema["$defs"]["Selector"];
            let values = self.description(definition);
            return Ok(format!("A selector chooses nodes.\n\nValues: {values}\n"));
        }

        let mut key = Key {
            name: "",
            path: String::new(),
            schema: &self.schema,
        };
        for name in path.trim_start_matches('.').split('.') {
            key = self.find_below(&key, name)?;
        }

        let mut text = format!("{}\n\n{}\n", key.path, self.description(key.schema));
        let values: Vec<&str> = self
            .forms(key.schema)
            .into_iter()
            .filter_map(|form| form["const"].as_str())
            .collect();
        if !values.is_empty() {
            let _ = writeln!(text, "\nValues: {}", values.join(", "));
        }

        let rows: Vec<[String; 2]> = self
            .children(&key)
            .iter()
            .map(|child| {
                [
                    child.name.to_owned(),
                    first_paragraph(self.description(child.schema)),
                ]
            })
            .collect();
        if !rows.is_empty() {
            let _ = write!(text, "\n{}", format_table(["KEY", "DESCRIPTION"], rows));
        } else if values.is_empty()
            && let Some(syntax) = self.describe_syntax(&key)
        {
            let _ = writeln!(text, "\nValues: {syntax}");
        }
        Ok(text)
    }

    /// What the type of a key says about its values, if the key has a description of its own.
    fn describe_syntax<'a>(&'a self, key: &Key<'a>) -> Option<&'a str> {
        self.descriptions(key.schema).nth(1)
    }

    /// The nearest key with this name below `parent`.
    fn find_below<'a>(&'a self, parent: &Key<'a>, name: &str) -> Result<Key<'a>, UnknownKey> {
        let mut other_names = BTreeSet::new();
        let mut level = self.children(parent);
        for _ in 0..MAX_SEARCH_DEPTH {
            if let Some(index) = level.iter().position(|key| key.name == name) {
                return Ok(level.swap_remove(index));
            }
            other_names.extend(level.iter().map(|key| key.name));
            level = level.iter().flat_map(|key| self.children(key)).collect();
        }

        let advice = match closest_name(name, other_names) {
            Some(similar) => format!("did you mean {similar:?}?"),
            None => "start with `joinder schema tasks` or `joinder schema cluster`".to_owned(),
        };
        Err(UnknownKey {
            name: name.to_owned(),
            advice,
        })
    }

    fn children<'a>(&'a self, parent: &Key<'a>) -> Vec<Key<'a>> {
        self.forms(parent.schema)
            .into_iter()
            .filter_map(|form| form["properties"].as_object())
            .flatten()
            .map(|(name, schema)| Key {
                name,
                path: format!("{}.{name}", parent.path),
                schema,
            })
            .collect()
    }

    fn description<'a>(&'a self, schema: &'a Value) -> &'a str {
        self.descriptions(schema).next().unwrap_or_default()
    }

    /// A template may stand in place of any value, so its description says nothing about a key.
    fn descriptions<'a>(&'a self, schema: &'a Value) -> impl Iterator<Item = &'a str> {
        self.forms(schema)
            .into_iter()
            .filter(|form| **form != self.schema["$defs"]["Template"])
            .filter_map(|form| form["description"].as_str())
    }

    /// A schema itself, then what it stands for: the definition that it refers to, its items and its alternatives.
    fn forms<'a>(&'a self, schema: &'a Value) -> Vec<&'a Value> {
        let definition = schema["$ref"]
            .as_str()
            .and_then(|reference| self.schema.pointer(reference.trim_start_matches('#')));
        let alternatives = schema["anyOf"].as_array().into_iter().flatten();

        let mut forms = vec![schema];
        for inner in definition
            .into_iter()
            .chain(schema.get("items"))
            .chain(alternatives)
        {
            forms.extend(self.forms(inner));
        }
        forms
    }
}

fn first_paragraph(text: &str) -> String {
    text.split("\n\n")
        .next()
        .unwrap_or_default()
        .replace('\n', " ")
}
