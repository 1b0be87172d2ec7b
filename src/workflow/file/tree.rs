//! YAML as a tree with positions.

use super::{Place, Problem};
use crate::workflow::limits::{EXPANDED_SIZE_LIMIT, VALUES_LIMIT};

/// How YAML is read. YAML 1.1 and 1.2 differ in the types of unquoted scalars; in the tree, this only matters for keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// Version 2: one document, no tags, keys are used literally.
    Yaml12,
    /// kinder's: only the first document is read, unquoted keys have their YAML meaning (`yes` is `true`), and `!!str` makes a text.
    Yaml11,
}

/// A value with its position.
#[derive(Clone, Debug)]
// RENAME: YamlNode
pub(crate) struct Node {
    /// Unique, except for copies made by aliases and imports.
    pub(crate) id: usize,
    /// For a map or a list, its first line.
    // RENAME: position
    pub(crate) place: Place,
    pub(crate) value: Value,
}

#[derive(Clone, Debug)]
// RENAME: YamlValue
pub(crate) enum Value {
    Scalar(Text),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

/// A scalar. The reader decides its type.
#[derive(Clone, Debug)]
// RENAME: YamlScalar
pub(crate) struct Text {
    pub(crate) text: String,
    pub(crate) style: Style,
}

impl Text {
    pub(crate) fn is_null(&self) -> bool {
        self.style == Style::Plain
            && matches!(self.text.as_str(), "" | "~" | "null" | "Null" | "NULL")
    }

    fn to_json(&self) -> serde_json::Value {
        if self.is_null() {
            return serde_json::Value::Null;
        }

        if self.style != Style::Quoted {
            if let Some(boolean) = parse_bool(&self.text) {
                return boolean.into();
            }
            // `010` and `1.30` must not change
            if let Ok(number) = self.text.parse::<u64>()
                && number.to_string() == self.text
            {
                return number.into();
            }
        }
        self.text.clone().into()
    }
}

/// A boolean of YAML 1.2.
pub(super) fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "true" | "True" | "TRUE" => Some(true),
        "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}

/// How a scalar was written, which limits the types it can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// RENAME: ScalarStyle
pub(crate) enum Style {
    /// Unquoted: can also be a number, a boolean or null.
    Plain,
    /// Always a text.
    Quoted,
    /// The result of a template: any type except null.
    Rendered,
    /// A template whose error is reported already.
    FailedTemplate,
}

#[derive(Clone, Debug)]
// RENAME: MapEntry
pub(crate) struct Entry {
    pub(crate) key: String,
    pub(super) is_key_plain: bool,
    // RENAME: key_position
    pub(crate) at: Place,
    pub(crate) node: Node,
}

impl Entry {
    /// Where to point for an error in its value: at a scalar itself, otherwise at the key.
    fn error_position(&self) -> Place {
        match self.node.as_scalar() {
            Some(scalar) if !scalar.is_null() => self.node.place,
            _ => self.at,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Segment {
    Key(&'static str),
    Index(usize),
}

/// The path from the root to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
// RENAME: KeyPath
pub(crate) struct Path(Vec<Segment>);

impl Path {
    /// This path plus a key.
    pub(crate) fn key(&self, key: &'static str) -> Self {
        self.join(Segment::Key(key))
    }

    /// This path plus an index.
    pub(crate) fn index(&self, index: usize) -> Self {
        self.join(Segment::Index(index))
    }

    fn join(&self, segment: Segment) -> Self {
        let mut path = self.clone();
        path.0.push(segment);
        path
    }
}

impl Node {
    /// The value of a key.
    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        self.entry(key).map(|entry| &entry.node)
    }

    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut Self> {
        let Value::Map(entries) = &mut self.value else {
            return None;
        };
        let entry = entries.iter_mut().find(|entry| entry.key == key)?;
        Some(&mut entry.node)
    }

    /// Empty if this is not a map.
    pub(crate) fn entries(&self) -> &[Entry] {
        match &self.value {
            Value::Map(entries) => entries,
            _ => &[],
        }
    }

    pub(crate) fn as_scalar(&self) -> Option<&Text> {
        match &self.value {
            Value::Scalar(scalar) => Some(scalar),
            _ => None,
        }
    }

    /// The value as JSON, without some keys at its top level. Read as YAML, it gives the same tree again.
    // RENAME: to_json
    pub(crate) fn json(&self, omitted_keys: &[&str]) -> serde_json::Value {
        match &self.value {
            Value::Scalar(scalar) => scalar.to_json(),
            Value::List(items) => items.iter().map(|item| item.json(&[])).collect(),
            Value::Map(entries) => entries
                .iter()
                .filter(|entry| !omitted_keys.contains(&entry.key.as_str()))
                .map(|entry| (entry.key.clone(), entry.node.json(&[])))
                .collect(),
        }
    }

    /// The position of the value at a path or, if it does not exist, of its closest existing parent.
    // RENAME: position_of
    pub(crate) fn find(&self, path: &Path) -> Place {
        let mut node = self;
        let mut position = self.place;
        for segment in &path.0 {
            match segment {
                Segment::Key(key) => {
                    let Some(entry) = node.entry(key) else { break };
                    node = &entry.node;
                    position = entry.error_position();
                }
                Segment::Index(index) => {
                    let Some(item) = node.item(*index) else { break };
                    node = item;
                    position = item.place;
                }
            }
        }
        position
    }

    /// The size of this node and those below it.
    // RENAME: size
    pub(crate) fn amount(&self) -> TreeSize {
        let mut total = TreeSize {
            values: 1,
            bytes: 0,
        };
        match &self.value {
            Value::Scalar(scalar) => total.bytes = scalar.text.len(),
            Value::List(items) => {
                for item in items {
                    total.add(item.amount());
                }
            }
            Value::Map(entries) => {
                for entry in entries {
                    total.add(TreeSize {
                        values: 1,
                        bytes: entry.key.len(),
                    });
                    total.add(entry.node.amount());
                }
            }
        }
        total
    }

    fn entry(&self, key: &str) -> Option<&Entry> {
        self.entries().iter().find(|entry| entry.key == key)
    }

    fn item(&self, index: usize) -> Option<&Self> {
        match &self.value {
            Value::List(items) => items.get(index),
            _ => None,
        }
    }
}

/// The size of a tree, with its aliases expanded.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TreeSize {
    pub(crate) values: usize,
    pub(crate) bytes: usize,
}

impl TreeSize {
    pub(super) fn add(&mut self, other: Self) {
        self.values += other.values;
        self.bytes += other.bytes;
    }

    pub(super) fn check_limits(self, position: Place) -> Result<(), Problem> {
        VALUES_LIMIT.check(self.values, position)?;
        EXPANDED_SIZE_LIMIT.check(self.bytes, position)
    }

    pub(super) fn is_above_limits(self) -> bool {
        self.values > VALUES_LIMIT.max || self.bytes > EXPANDED_SIZE_LIMIT.max
    }
}
