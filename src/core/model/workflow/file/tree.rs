//! YAML as a tree with positions.

use super::{Position, Problem};
use crate::workflow::limits::{EXPANDED_SIZE_LIMIT, VALUES_LIMIT};

/// The ID of all values that are in no file.
pub(super) const GENERATED_ID: usize = usize::MAX;

/// How YAML is read. YAML 1.1 and 1.2 differ in the types of unquoted scalars; in the tree, this only matters for keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// Version 2: one document, no tags, keys are used literally.
    Yaml12,
    /// kinder's: only the first document is read, unquoted keys have their YAML meaning (`yes` is `true`), and `!!str` makes a text.
    Yaml11,
}

/// A value with its position.
#[derive(Clone, Debug)]
pub struct YamlNode {
    /// Unique, except for copies made by aliases and imports, and for generated values.
    pub(crate) id: usize,
    /// For a map or a list, its first line.
    pub position: Position,
    pub value: YamlValue,
}

#[derive(Clone, Debug)]
pub enum YamlValue {
    Scalar(YamlScalar),
    List(Vec<YamlNode>),
    Map(Vec<MapEntry>),
}

/// A scalar. The reader decides its type.
#[derive(Clone, Debug)]
pub struct YamlScalar {
    pub text: String,
    pub style: ScalarStyle,
    pub(super) block: Option<BlockStyle>,
}

impl YamlScalar {
    pub fn is_null(&self) -> bool {
        self.style == ScalarStyle::Plain
            && matches!(self.text.as_str(), "" | "~" | "null" | "Null" | "NULL")
    }

    /// The scalar as JSON. Without quotes it becomes a boolean or a number, but only if that loses nothing; everything else is a string.
    fn to_json(&self) -> serde_json::Value {
        if self.is_null() {
            return serde_json::Value::Null;
        }

        if self.style == ScalarStyle::Quoted {
            return self.text.clone().into();
        }
        if let Some(boolean) = parse_bool(&self.text) {
            return boolean.into();
        }
        if let Some(number) = parse_number_without_loss(&self.text) {
            return number.into();
        }
        self.text.clone().into()
    }
}

/// Reads a whole number only if it is written the same way again: `10`, but not `010` or `+10`.
fn parse_number_without_loss(text: &str) -> Option<u64> {
    let number: u64 = text.parse().ok()?;
    (number.to_string() == text).then_some(number)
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
pub enum ScalarStyle {
    /// Unquoted: can also be a number, a boolean or null.
    Plain,
    /// Always a text.
    Quoted,
    /// The result of a template: any type except null.
    Rendered,
    /// A template whose error is reported already.
    FailedTemplate,
}

/// The style of a YAML block scalar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BlockStyle {
    /// `|` keeps its lines.
    Literal,
    /// `>` joins them.
    Folded,
}

#[derive(Clone, Debug)]
pub struct MapEntry {
    pub key: String,
    pub(super) is_key_plain: bool,
    pub key_position: Position,
    pub node: YamlNode,
}

impl MapEntry {
    /// Returns the position to show for an error in this entry's value. That is the value itself if it is a scalar, and
    /// the key if the value is null, a list, a map or a block of text.
    pub fn error_position(&self) -> Position {
        match self.node.as_scalar() {
            Some(scalar) if !scalar.is_null() && scalar.block.is_none() => self.node.position,
            _ => self.key_position,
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
pub struct KeyPath(Vec<Segment>);

impl KeyPath {
    /// This path plus a key.
    pub fn key(&self, key: &'static str) -> Self {
        self.join(Segment::Key(key))
    }

    /// This path plus an index.
    pub fn index(&self, index: usize) -> Self {
        self.join(Segment::Index(index))
    }

    fn join(&self, segment: Segment) -> Self {
        let mut path = self.clone();
        path.0.push(segment);
        path
    }
}

impl YamlNode {
    /// A map that joinder adds to the tree of a file. It is written nowhere, so it has an empty position at the start.
    pub fn generated_map(entries: Vec<(&str, Self)>) -> Self {
        let entries = entries.into_iter().map(|(key, node)| MapEntry {
            key: key.to_owned(),
            is_key_plain: true,
            key_position: node.position,
            node,
        });
        Self::generated(YamlValue::Map(entries.collect()))
    }

    /// The same for a text.
    pub fn generated_text(text: &str) -> Self {
        Self::generated(YamlValue::Scalar(YamlScalar {
            text: text.to_owned(),
            style: ScalarStyle::Quoted,
            block: None,
        }))
    }

    fn generated(value: YamlValue) -> Self {
        Self {
            id: GENERATED_ID,
            position: Position::start_of_file(0),
            value,
        }
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&Self> {
        self.entry(key).map(|entry| &entry.node)
    }

    pub fn get_mut(&mut self, key: &str) -> Option<&mut Self> {
        let YamlValue::Map(entries) = &mut self.value else {
            return None;
        };
        let entry = entries.iter_mut().find(|entry| entry.key == key)?;
        Some(&mut entry.node)
    }

    /// Returns the entries of this map, or an empty slice if this node is not a map.
    pub fn entries(&self) -> &[MapEntry] {
        match &self.value {
            YamlValue::Map(entries) => entries,
            _ => &[],
        }
    }

    /// The texts of all scalars in this value, at any depth.
    pub fn texts(&self) -> Vec<&str> {
        let texts = self.texts_with_positions().into_iter();
        texts.map(|(text, _)| text).collect()
    }

    pub fn texts_with_positions(&self) -> Vec<(&str, Position)> {
        match &self.value {
            YamlValue::Scalar(scalar) => vec![(&scalar.text, self.position)],
            YamlValue::List(items) => items.iter().flat_map(Self::texts_with_positions).collect(),
            YamlValue::Map(entries) => entries
                .iter()
                .flat_map(|entry| entry.node.texts_with_positions())
                .collect(),
        }
    }

    pub fn as_scalar(&self) -> Option<&YamlScalar> {
        match &self.value {
            YamlValue::Scalar(scalar) => Some(scalar),
            _ => None,
        }
    }

    /// The value as JSON, without some keys at its top level. Read as YAML, it gives the same tree again.
    pub fn to_json(&self, omitted_keys: &[&str]) -> serde_json::Value {
        match &self.value {
            YamlValue::Scalar(scalar) => scalar.to_json(),
            YamlValue::List(items) => items.iter().map(Self::to_complete_json).collect(),
            YamlValue::Map(entries) => entries
                .iter()
                .filter(|entry| !omitted_keys.contains(&entry.key.as_str()))
                .map(|entry| (entry.key.clone(), entry.node.to_complete_json()))
                .collect(),
        }
    }

    /// The value as JSON, with all its keys.
    fn to_complete_json(&self) -> serde_json::Value {
        let no_omitted_keys = &[];
        self.to_json(no_omitted_keys)
    }

    /// The position of the value at a path or, if it does not exist, of its closest existing parent.
    pub(crate) fn position_of(&self, path: &KeyPath) -> Position {
        let mut node = self;
        let mut position = self.position;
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
                    position = item.position;
                }
            }
        }
        position
    }

    pub(super) fn node_at(&self, path: &KeyPath) -> Option<&Self> {
        path.0.iter().try_fold(self, |node, segment| match segment {
            Segment::Key(key) => node.get(key),
            Segment::Index(index) => node.item(*index),
        })
    }

    /// Measures this node and everything below it: the number of values, including keys, and the bytes of their texts.
    pub fn size(&self) -> TreeSize {
        match &self.value {
            YamlValue::Scalar(scalar) => TreeSize::of_text(&scalar.text),
            YamlValue::List(items) => {
                let mut total = TreeSize::EMPTY_COLLECTION;
                for item in items {
                    total.add(item.size());
                }
                total
            }
            YamlValue::Map(entries) => {
                let mut total = TreeSize::EMPTY_COLLECTION;
                for entry in entries {
                    total.add(TreeSize::of_text(&entry.key));
                    total.add(entry.node.size());
                }
                total
            }
        }
    }

    pub fn entry(&self, key: &str) -> Option<&MapEntry> {
        self.entries().iter().find(|entry| entry.key == key)
    }

    fn item(&self, index: usize) -> Option<&Self> {
        match &self.value {
            YamlValue::List(items) => items.get(index),
            _ => None,
        }
    }
}

/// The size of a tree, with its aliases expanded.
#[derive(Clone, Copy, Debug, Default)]
pub struct TreeSize {
    pub values: usize,
    pub bytes: usize,
}

impl TreeSize {
    const EMPTY_COLLECTION: Self = Self {
        values: 1,
        bytes: 0,
    };

    fn of_text(text: &str) -> Self {
        Self {
            values: 1,
            bytes: text.len(),
        }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.values += other.values;
        self.bytes += other.bytes;
    }

    pub(super) fn check_limits(self, position: Position) -> Result<(), Problem> {
        VALUES_LIMIT.check(self.values, position)?;
        EXPANDED_SIZE_LIMIT.check(self.bytes, position)
    }

    pub(super) fn is_above_limits(self) -> bool {
        self.values > VALUES_LIMIT.max || self.bytes > EXPANDED_SIZE_LIMIT.max
    }
}
