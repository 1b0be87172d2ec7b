//! Makes the tree readable by serde: the types define what is valid, and errors have positions.

use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{self, DeserializeSeed, Error as _, Expected, Unexpected, Visitor};
use serde::forward_to_deserialize_any;

use super::decode_error::DecodeError;
use super::tree::parse_bool;
use super::{MapEntry, ScalarStyle, YamlNode, YamlScalar, YamlValue};

/// A field with this name is an enum whose variants are keys of the surrounding map, such as `command` or `script` in an `exec`.
/// (serde's own `flatten` would lose the positions.)
pub(super) const ONE_OF: &str = "one of";

#[derive(Clone, Copy)]
pub(super) struct NodeDeserializer<'a> {
    node: &'a YamlNode,
}

impl<'a> NodeDeserializer<'a> {
    pub(super) fn new(node: &'a YamlNode) -> Self {
        Self { node }
    }

    /// Returns this node as a scalar. Fails if it is null, a list, a map, or a template that could not be evaluated.
    /// `expected` describes the wanted type for the error message.
    fn read_scalar(self, expected: &dyn Expected) -> Result<&'a YamlScalar, DecodeError> {
        let scalar = match &self.node.value {
            YamlValue::Scalar(scalar) => scalar,
            YamlValue::List(_) => return Err(self.wrong_type(Unexpected::Seq, expected)),
            YamlValue::Map(_) => return Err(self.wrong_type(Unexpected::Map, expected)),
        };

        if scalar.is_null() {
            return Err(self.wrong_type(Unexpected::Unit, expected));
        }
        if scalar.style == ScalarStyle::FailedTemplate {
            return Err(DecodeError::already_reported().at_node(self.node));
        }
        Ok(scalar)
    }

    fn wrong_type(self, found: Unexpected<'_>, expected: &dyn Expected) -> DecodeError {
        DecodeError::invalid_type(found, expected).at_node(self.node)
    }

    /// Reads a whole number without a sign that fits into `T`. `expected` describes such a number for the error message.
    fn read_number<T: std::str::FromStr>(self, expected: &'static str) -> Result<T, DecodeError> {
        let text = &self.read_scalar(&expected)?.text;

        // `parse` alone would accept a `+`
        let has_only_digits = text.bytes().all(|byte| byte.is_ascii_digit());
        if has_only_digits && let Ok(number) = text.parse() {
            return Ok(number);
        }
        Err(self.wrong_type(Unexpected::Str(text), &expected))
    }

    /// Reads `true` or `false`. YAML 1.1's other words, such as `yes`, are refused.
    fn read_bool(self) -> Result<bool, DecodeError> {
        let text = &self.read_scalar(&"true or false")?.text;
        parse_bool(text).ok_or_else(|| self.not_a_bool(text))
    }

    fn not_a_bool(self, text: &str) -> DecodeError {
        DecodeError::new(format!("expected true or false, found {text:?}")).at_node(self.node)
    }

    /// Makes the error for a value that should be a map with these `fields`, but is something else (`found`).
    fn not_a_map<'de>(
        self,
        found: Unexpected<'_>,
        fields: &'static [&'static str],
        visitor: impl Visitor<'de>,
    ) -> DecodeError {
        let expected = if fields.is_empty() {
            "a map".to_owned()
        } else {
            format!("a map of {}", keys_in_file(fields).join(", "))
        };
        let error = DecodeError::invalid_type(found, &expected.as_str());

        // If the struct needs one of several keys, such as `command` or `script`, name them. Only its visitor knows
        // them.
        match self.describe_alternative_keys(fields, visitor) {
            Some(help) => error.with_help(help),
            None => error,
        }
    }

    /// For a struct that needs one of several keys, returns a text such as "one of these keys is required: command,
    /// script".
    ///
    /// serde does not reveal these keys, so they are taken from the error for an empty map.
    fn describe_alternative_keys<'de>(
        self,
        fields: &'static [&'static str],
        visitor: impl Visitor<'de>,
    ) -> Option<String> {
        let empty_map = MapEntries::new(self.node, &[]).into_struct_reader(fields);
        let error = visitor.visit_map(empty_map).err()?;
        (error.missing_key == Some(ONE_OF)).then_some(error.message)
    }

    /// Gives the error in `result`, if any, the position of this node. An error that already has a position keeps it.
    fn locate_error<T>(self, result: Result<T, DecodeError>) -> Result<T, DecodeError> {
        result.map_err(|error| error.at_node(self.node))
    }
}

impl<'de> de::Deserializer<'de> for NodeDeserializer<'_> {
    type Error = DecodeError;

    /// Gives every scalar to the visitor as text: the type that is being read decides what it means, not YAML's rules.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let result = match &self.node.value {
            YamlValue::Scalar(_) => {
                // The visitor describes the expected type, for an error message.
                let scalar = self.read_scalar(&visitor)?;
                visitor.visit_str(&scalar.text)
            }
            YamlValue::List(items) => visitor.visit_seq(ListReader(items.iter())),
            YamlValue::Map(entries) => {
                visitor.visit_map(MapEntries::new(self.node, entries).into_reader_as_written())
            }
        };
        self.locate_error(result)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_bool(self.read_bool()?)
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let number = self.read_number("an integer from 0 to 255")?;
        self.locate_error(visitor.visit_u8(number))
    }

    fn deserialize_u16<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let number = self.read_number("an integer up to 65535")?;
        self.locate_error(visitor.visit_u16(number))
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let number = self.read_number("an integer, 0 or more")?;
        self.locate_error(visitor.visit_u32(number))
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let number = self.read_number("an integer, 0 or more")?;
        self.locate_error(visitor.visit_u64(number))
    }

    /// A key that is in the file always counts as `Some`. If it has no value, the inner type reports that.
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_some(self)
    }

    /// Reads a struct from a map. A key without a value counts as an empty map, so that `init:` means `init: {}`.
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        let result = match &self.node.value {
            YamlValue::Map(entries) => {
                visitor.visit_map(MapEntries::new(self.node, entries).into_struct_reader(fields))
            }
            YamlValue::Scalar(scalar) if scalar.is_null() => {
                visitor.visit_map(MapEntries::new(self.node, &[]).into_struct_reader(fields))
            }
            YamlValue::Scalar(_) => {
                // If the scalar is a template that has failed, this returns early, since that was reported already.
                let scalar = self.read_scalar(&visitor)?;
                Err(self.not_a_map(Unexpected::Str(&scalar.text), fields, visitor))
            }
            YamlValue::List(_) => Err(self.not_a_map(Unexpected::Seq, fields, visitor)),
        };
        self.locate_error(result)
    }

    /// Reads an enum from a single word, which names a variant without data, or from a map whose one key names the variant.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        let result = if let YamlValue::Map(entries) = &self.node.value {
            MapEntries::new(self.node, entries).deserialize_enum(name, variants, visitor)
        } else {
            let word = self.read_scalar(&"a word")?;
            visitor.visit_enum(StrDeserializer::<DecodeError>::new(&word.text))
        };
        self.locate_error(result)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        self.deserialize_struct("", &[], visitor)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_unit()
    }

    // usize is read as u64; no type of a workflow needs the others
    forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq
        tuple tuple_struct identifier
    }
}

/// Returns the keys that a struct with these fields has in a file. [`ONE_OF`] is left out, because it is not a real
/// key, but stands for the variants of an enum.
fn keys_in_file(keys: &[&'static str]) -> Vec<&'static str> {
    keys.iter().copied().filter(|key| *key != ONE_OF).collect()
}

/// Entries of a map that are read as one type: all of them, or those that are left for the enum in a [`ONE_OF`] field.
struct MapEntries<'a> {
    /// The map that has these entries, for the position of an error.
    surrounding_map: &'a YamlNode,
    entries: Vec<&'a MapEntry>,
    /// The keys that the rest of the map may have.
    sibling_keys: &'static [&'static str],
}

impl<'a> MapEntries<'a> {
    fn new(map: &'a YamlNode, entries: &'a [MapEntry]) -> Self {
        Self {
            surrounding_map: map,
            entries: entries.iter().collect(),
            sibling_keys: &[],
        }
    }

    /// A reader that presents the entries to serde as they are.
    fn into_reader_as_written(self) -> MapReader<'a> {
        MapReader::new(self.entries.into_iter().map(MapItem::Entry).collect())
    }

    /// A reader that presents the entries to serde as a struct with these `fields`.
    ///
    /// The special field [`ONE_OF`] collects all entries that belong to no other field. With the fields `node` and
    /// `ONE_OF`, `{node: cp1, script: x}` is presented as `{node: cp1, ONE_OF: {script: x}}`.
    fn into_struct_reader(self, fields: &'static [&'static str]) -> MapReader<'a> {
        if !fields.contains(&ONE_OF) {
            return self.into_reader_as_written();
        }

        let (field_entries, other_entries): (Vec<_>, Vec<_>) = self
            .entries
            .into_iter()
            .partition(|entry| fields.contains(&entry.key.as_str()));

        let mut items: Vec<MapItem<'a>> = field_entries.into_iter().map(MapItem::Entry).collect();
        items.push(MapItem::Flattened {
            key: ONE_OF,
            entries: MapEntries {
                surrounding_map: self.surrounding_map,
                entries: other_entries,
                sibling_keys: fields,
            },
        });
        MapReader::new(items)
    }

    /// Finds the one entry whose key names a variant of an enum, as `script` does in `{nodes: all, script: …}`.
    fn find_variant_entry(
        &self,
        variants: &'static [&'static str],
    ) -> Result<&'a MapEntry, DecodeError> {
        let candidates = self.entries_that_may_name_variant();
        for entry in &candidates {
            self.check_key_is_variant(entry, variants)?;
        }

        match candidates.as_slice() {
            [entry] => Ok(entry),
            [] => {
                let message = format!("one of these keys is required: {}", variants.join(", "));
                Err(DecodeError::for_missing_key(ONE_OF, message).at_node(self.surrounding_map))
            }
            [first, second, ..] => {
                let message = format!("`{}` and `{}` cannot be combined", first.key, second.key);
                let help = if first.key == "fault" || second.key == "fault" {
                    "to inject a fault while the step runs, list it under `faults`; `fault` is a step of its own"
                } else {
                    "keep one of them, and make another task for the other"
                };
                Err(DecodeError::new(message).with_help(help).at_key(second))
            }
        }
    }

    /// All entries, except for the options `args` and `dir` of the step `cmd`, which stand next to its key.
    fn entries_that_may_name_variant(&self) -> Vec<&'a MapEntry> {
        let mut entries = self.entries.clone();
        let has_cmd = entries.iter().any(|entry| entry.key == "cmd");
        if has_cmd {
            entries.retain(|entry| entry.key != "args" && entry.key != "dir");
        }
        entries
    }

    /// Fails unless the entry's key is one of the enum's `variants`. The error's advice also considers the other keys
    /// that the map may have.
    fn check_key_is_variant(
        &self,
        entry: &MapEntry,
        variants: &[&'static str],
    ) -> Result<(), DecodeError> {
        if variants.contains(&entry.key.as_str()) {
            return Ok(());
        }
        let mut valid_keys = keys_in_file(self.sibling_keys);
        valid_keys.extend(variants);
        Err(DecodeError::for_unknown_key(&entry.key, &valid_keys).at_key(entry))
    }
}

impl<'de> de::Deserializer<'de> for MapEntries<'_> {
    type Error = DecodeError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_map(self.into_reader_as_written())
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        if self.entries.is_empty() {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    /// Reads an enum from the one entry whose key names a variant. That entry's value is the variant's data.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        let entry = self.find_variant_entry(variants)?;
        let variant = if entry.key == "cmd" {
            // as in kinder's files, `args` and `dir` stand next to `cmd`, so this variant is read from all entries
            MapItem::Flattened {
                key: "cmd",
                entries: self,
            }
        } else {
            MapItem::Entry(entry)
        };
        // serde can read an enum from a map with one key, `variant: data`, so present the variant as such a map.
        visitor.visit_enum(MapAccessDeserializer::new(MapReader::new(vec![variant])))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

struct ListReader<'a>(std::slice::Iter<'a, YamlNode>);

impl<'de> de::SeqAccess<'de> for ListReader<'_> {
    type Error = DecodeError;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, DecodeError> {
        match self.0.next() {
            Some(item) => deserialize_node(seed, item).map(Some),
            None => Ok(None),
        }
    }
}

/// A key and its value, as they are presented to serde.
enum MapItem<'a> {
    /// An entry as it stands in the file.
    Entry(&'a MapEntry),
    /// Entries that are presented as the value of `key`, although in the file they stand next to the other keys of the map.
    Flattened {
        key: &'static str,
        entries: MapEntries<'a>,
    },
}

struct MapReader<'a> {
    remaining: std::vec::IntoIter<MapItem<'a>>,
    /// The item whose key was read, and whose value is next.
    current: Option<MapItem<'a>>,
}

impl<'a> MapReader<'a> {
    fn new(items: Vec<MapItem<'a>>) -> Self {
        Self {
            remaining: items.into_iter(),
            current: None,
        }
    }
}

impl<'de> de::MapAccess<'de> for MapReader<'_> {
    type Error = DecodeError;

    /// Goes to the next item of the map and reads its key. The item is kept, since serde asks for its value in a separate call.
    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, DecodeError> {
        self.current = self.remaining.next();

        let key = match &self.current {
            Some(MapItem::Entry(entry)) => seed
                .deserialize(StrDeserializer::<DecodeError>::new(&entry.key))
                .map_err(|error| error.at_key(entry))?,
            // This key was made up to group several entries, so an error about it has no position in the file.
            Some(MapItem::Flattened { key, .. }) => {
                seed.deserialize(StrDeserializer::<DecodeError>::new(key))?
            }
            None => return Ok(None),
        };
        Ok(Some(key))
    }

    /// Reads the value of the item whose key `next_key_seed` has just returned. That is either one node of the file, or, as with
    /// serde's `flatten`, several entries of the surrounding map.
    fn next_value_seed<V: DeserializeSeed<'de>>(
        &mut self,
        seed: V,
    ) -> Result<V::Value, DecodeError> {
        match self.current.take() {
            Some(MapItem::Entry(entry)) => {
                deserialize_node(seed, &entry.node).map_err(|error| error.with_correction_of(entry))
            }
            Some(MapItem::Flattened { entries, .. }) => {
                let surrounding_map = entries.surrounding_map;
                seed.deserialize(entries)
                    .map_err(|error| error.at_node(surrounding_map))
            }
            None => Err(DecodeError::new("a value without a key")),
        }
    }
}

/// Reads a value from a node, and gives the node's position to an error that has none yet. That is the case if a type refuses a text
/// after it has read it, such as a duration without a unit.
fn deserialize_node<'de, T: DeserializeSeed<'de>>(
    seed: T,
    node: &YamlNode,
) -> Result<T::Value, DecodeError> {
    seed.deserialize(NodeDeserializer::new(node))
        .map_err(|error| error.at_node(node))
}
