//! Splits a document into fields, also the documents that are embedded in it. So formatting and the order of keys are no change.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use joinder_model::event::snapshot::Fields;
use serde_json::{Map, Value};

use super::credentials::{PEM_START, describe_pem};

/// What the API server maintains in an object.
const SERVER_KEYS: [&str; 4] = [
    "creationTimestamp",
    "generation",
    "managedFields",
    "resourceVersion",
];

/// One step on the way to a value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Segment {
    Key(String),
    /// An item of a list, by its name.
    Item(String),
}

/// Like [`Fields`], before the paths become text.
type FieldTree = BTreeMap<Vec<Segment>, Vec<String>>;

/// Parses each text only once: most are the same in hundreds of scenarios.
#[derive(Default)]
pub struct FieldCache(HashMap<String, Rc<Fields>>);

impl FieldCache {
    pub fn parse(&mut self, text: &str) -> Rc<Fields> {
        let fields = self
            .0
            .entry(text.to_owned())
            .or_insert_with(|| Rc::new(split_text(text)));
        Rc::clone(fields)
    }
}

pub(super) fn split_text(text: &str) -> Fields {
    let mut fields = FieldTree::new();
    add_text(&mut fields, &[], text);
    with_text_paths(fields)
}

pub(super) fn split_value(value: &Value) -> Fields {
    with_text_paths(split_document(value))
}

/// An empty text, list or map has the value `""`, `[]` or `{}`.
pub fn split_document(document: &Value) -> FieldTree {
    let mut fields = FieldTree::new();
    add_value(&mut fields, &[], document);
    fields
}

/// A path becomes `spec.containers[etcd].image`.
fn with_text_paths(tree: FieldTree) -> Fields {
    let mut fields = Fields::new();
    for (segments, values) in tree {
        let mut path = String::new();
        for segment in &segments {
            match segment {
                Segment::Key(key) if path.is_empty() => path.push_str(key),
                Segment::Key(key) => path.extend([".", key]),
                Segment::Item(name) => path.extend(["[", name, "]"]),
            }
        }
        fields.entry(path).or_default().extend(values);
    }
    fields
}

fn add_text(fields: &mut FieldTree, path: &[Segment], text: &str) {
    if let Some(documents) = parse_documents(text) {
        for (index, document) in documents.iter().enumerate() {
            match document["kind"].as_str() {
                Some(kind) if documents.len() > 1 => add_value(fields, &join(path, kind), document),
                _ if index > 0 => add_value(fields, &join_item(path, &index.to_string()), document),
                _ => add_value(fields, path, document),
            }
        }
    } else if let Some(flags) = kubelet_flags(text) {
        add_items(fields, path, flags.split(' '));
    } else {
        add_items(
            fields,
            path,
            text.lines().map(str::trim).filter(|line| !line.is_empty()),
        );
    }
}

/// The flags in `kubeadm-flags.env`.
fn kubelet_flags(text: &str) -> Option<&str> {
    text.trim_end()
        .strip_prefix("KUBELET_KUBEADM_ARGS=\"")?
        .strip_suffix('"')
}

fn parse_documents(text: &str) -> Option<Vec<Value>> {
    if text.lines().any(|line| line.starts_with(PEM_START)) {
        return Some(describe_pem(text));
    }
    let documents: Vec<Value> = if text.starts_with('{') {
        serde_json::Deserializer::from_str(text)
            .into_iter()
            .collect::<Result<_, _>>()
            .ok()?
    } else if text.contains("kind: ") {
        serde_saphyr::from_multiple(text).ok()?
    } else {
        return None;
    };
    documents.iter().all(Value::is_object).then_some(documents)
}

fn add_value(fields: &mut FieldTree, path: &[Segment], value: &Value) {
    match value {
        Value::Null => {}
        Value::Object(map) if !map.is_empty() => add_map(fields, path, map),
        Value::Array(items) if !items.is_empty() => add_list(fields, path, items),
        Value::String(text) if text.contains('\n') => add_text(fields, path, text),
        Value::String(text) if !text.is_empty() => add_items(fields, path, [text.as_str()]),
        other => add_items(fields, path, [other.to_string().as_str()]),
    }
}

fn add_map(fields: &mut FieldTree, path: &[Segment], map: &Map<String, Value>) {
    let is_secret = map.get("kind").is_some_and(|kind| kind == "Secret");
    for (key, value) in map {
        if SERVER_KEYS.contains(&key.as_str()) {
            continue;
        }
        if key.ends_with("-data") || (is_secret && key == "data") {
            add_value(fields, &join(path, key), &decode_base64(value));
        } else {
            add_value(fields, &join(path, key), value);
        }
    }
}

/// Objects are told apart by their name if they have one, so that one more does not move the others.
fn add_list(fields: &mut FieldTree, path: &[Segment], items: &[Value]) {
    for item in items {
        if let Some(name) = item["name"].as_str() {
            add_value(fields, &join_item(path, name), item);
        } else if item.is_object() {
            let pairs: Vec<String> = split_value(item)
                .iter()
                .map(|(key, values)| format!("{key}: {}", values.join(" ")))
                .collect();
            add_items(fields, path, [pairs.join(", ").as_str()]);
        } else {
            add_value(fields, path, item);
        }
    }
}

fn add_items<'a>(
    fields: &mut FieldTree,
    path: &[Segment],
    items: impl IntoIterator<Item = &'a str>,
) {
    fields
        .entry(path.to_owned())
        .or_default()
        .extend(items.into_iter().map(str::to_owned));
}

fn decode_base64(value: &Value) -> Value {
    match value {
        Value::Object(map) => map
            .iter()
            .map(|(key, value)| (key.clone(), decode_base64(value)))
            .collect(),
        Value::String(text) => match BASE64_STANDARD.decode(text) {
            Ok(bytes) => std::str::from_utf8(&bytes).unwrap_or("<binary>").into(),
            Err(_) => value.clone(),
        },
        other => other.clone(),
    }
}

fn join(path: &[Segment], key: &str) -> Vec<Segment> {
    [path, &[Segment::Key(key.to_owned())]].concat()
}

fn join_item(path: &[Segment], name: &str) -> Vec<Segment> {
    [path, &[Segment::Item(name.to_owned())]].concat()
}
