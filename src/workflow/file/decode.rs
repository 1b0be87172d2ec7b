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

    /// The scalar, or an error if this is something else.
    fn read_scalar(self, expected: &dyn Expected) -> Result<&'a YamlScalar, DecodeError> {
        let error = match &self.node.value {
            YamlValue::Scalar(scalar) if scalar.is_null() => {
                DecodeError::invalid_type(Unexpected::Unit, expected)
            }
            YamlValue::Scalar(scalar) if scalar.style == ScalarStyle::FailedTemplate => {
                DecodeError::already_reported()
            }
            YamlValue::Scalar(scalar) => return Ok(scalar),
            YamlValue::List(_) => DecodeError::invalid_type(Unexpected::Seq, expected),
            YamlValue::Map(_) => DecodeError::invalid_type(Unexpected::Map, expected),
        };
        Err(error.at_node(self.node))
    }

    /// A whole number without a sign that fits into `T`.
    fn read_number<T: std::str::FromStr>(self, expected: &'static str) -> Result<T, DecodeError> {
        let YamlScalar { text, style } = self.read_scalar(&expected)?;
        if *style == ScalarStyle::Quoted {
            let error = DecodeError::new(format!("expected {expected}, found the text {text:?}"));
            return Err(error.with_help("remove the quotes").at_node(self.node));
        }

        let has_only_digits = text.bytes().all(|byte| byte.is_ascii_digit());
        match text.parse() {
            Ok(number) if has_only_digits => Ok(number),
            _ => {
                Err(DecodeError::invalid_type(Unexpected::Str(text), &expected).at_node(self.node))
            }
        }
    }

    fn read_bool(self) -> Result<bool, DecodeError> {
        let YamlScalar { text, style } = self.read_scalar(&"true or false")?;
        let is_quoted = *style == ScalarStyle::Quoted;
        if !is_quoted && let Some(value) = parse_bool(text) {
            return Ok(value);
        }

        let mut error = DecodeError::new(format!("expected true or false, found {text:?}"));
        if is_quoted {
            error = error.with_help("remove the quotes");
        }
        Err(error.at_node(self.node))
    }

    /// The error for a value that is not a map, where `visitor` needs one with these fields.
    fn not_a_map<'de>(
        self,
        found: Unexpected<'_>,
        fields: &'static [&'static str],
        visitor: impl Visitor<'de>,
    ) -> DecodeError {
        let expected = if fields.is_empty() {
            "a map".to_owned()
        } else {
            format!("a map of {}", without_one_of(fields).join(", "))
        };
        let error = DecodeError::invalid_type(found, &expected.as_str());

        // reading an empty map is the only way to learn the keys of the enum in `ONE_OF`
        let empty_map = MapPart::new(self.node, &[]).into_reader(fields);
        match visitor.visit_map(empty_map) {
            Err(missing) if missing.missing_key == Some(ONE_OF) => error.with_help(missing.message),
            _ => error,
        }
    }

    /// Gives an error the position of this node, unless it has one.
    fn locate<T>(self, result: Result<T, DecodeError>) -> Result<T, DecodeError> {
        result.map_err(|error| error.at_node(self.node))
    }
}

impl<'de> de::Deserializer<'de> for NodeDeserializer<'_> {
    type Error = DecodeError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let result = match &self.node.value {
            YamlValue::Scalar(_) => {
                let scalar = self.read_scalar(&visitor)?;
                visitor.visit_str(&scalar.text)
            }
            YamlValue::List(items) => visitor.visit_seq(ListReader(items.iter())),
            YamlValue::Map(entries) => {
                visitor.visit_map(MapPart::new(self.node, entries).into_reader(&[]))
            }
        };
        self.locate(result)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_bool(self.read_bool()?)
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let number = self.read_number("a whole number from 0 to 255")?;
        self.locate(visitor.visit_u8(number))
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let number = self.read_number("a whole number, 0 or more")?;
        self.locate(visitor.visit_u32(number))
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        let number = self.read_number("a whole number, 0 or more")?;
        self.locate(visitor.visit_u64(number))
    }

    /// A key that exists has a value. If the value is missing, the expected type reports it.
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_some(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        let result = match &self.node.value {
            YamlValue::Map(entries) => {
                visitor.visit_map(MapPart::new(self.node, entries).into_reader(fields))
            }
            // `init:` means `init: {}`
            YamlValue::Scalar(scalar) if scalar.is_null() => {
                visitor.visit_map(MapPart::new(self.node, &[]).into_reader(fields))
            }
            YamlValue::Scalar(_) => {
                let scalar = self.read_scalar(&visitor)?;
                Err(self.not_a_map(Unexpected::Str(&scalar.text), fields, visitor))
            }
            YamlValue::List(_) => Err(self.not_a_map(Unexpected::Seq, fields, visitor)),
        };
        self.locate(result)
    }

    /// A single word, or a map with exactly one key.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        let result = if let YamlValue::Map(entries) = &self.node.value {
            MapPart::new(self.node, entries).deserialize_enum(name, variants, visitor)
        } else {
            let word = self.read_scalar(&"a word")?;
            visitor.visit_enum(StrDeserializer::<DecodeError>::new(&word.text))
        };
        self.locate(result)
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
        i8 i16 i32 i64 i128 u16 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq
        tuple tuple_struct identifier
    }
}

fn without_one_of(keys: &[&'static str]) -> Vec<&'static str> {
    keys.iter().copied().filter(|key| *key != ONE_OF).collect()
}

/// Entries of a map that are read as one type: all of them, or those of the enum in [`ONE_OF`].
struct MapPart<'a> {
    map: &'a YamlNode,
    entries: Vec<&'a MapEntry>,
    /// The keys that the rest of the map may have.
    sibling_keys: &'static [&'static str],
}

impl<'a> MapPart<'a> {
    fn new(map: &'a YamlNode, entries: &'a [MapEntry]) -> Self {
        Self {
            map,
            entries: entries.iter().collect(),
            sibling_keys: &[],
        }
    }

    /// Reads it as a type with these fields. If one of them is [`ONE_OF`], it comes last, with the entries that no other field takes.
    fn into_reader(self, fields: &'static [&'static str]) -> MapReader<'a> {
        if !fields.contains(&ONE_OF) {
            return MapReader::new(self.entries, None);
        }

        let (field_entries, other_entries) = self
            .entries
            .into_iter()
            .partition(|entry| fields.contains(&entry.key.as_str()));
        let part = MapPart {
            map: self.map,
            entries: other_entries,
            sibling_keys: fields,
        };
        MapReader::new(field_entries, Some(NestedPart { key: ONE_OF, part }))
    }

    /// The one entry whose key is the variant of an enum.
    fn find_variant_entry(
        &self,
        variants: &'static [&'static str],
    ) -> Result<&'a MapEntry, DecodeError> {
        let mut candidates = self.entries.clone();
        // `args` and `dir` stand next to `cmd`, and belong to it
        if candidates.iter().any(|entry| entry.key == "cmd") {
            candidates.retain(|entry| entry.key != "args" && entry.key != "dir");
        }

        if let Some(unknown) = candidates
            .iter()
            .find(|entry| !variants.contains(&entry.key.as_str()))
        {
            let mut known = without_one_of(self.sibling_keys);
            known.extend(variants);
            return Err(DecodeError::for_unknown_key(&unknown.key, &known).at_key(unknown));
        }

        match candidates[..] {
            [entry] => Ok(entry),
            [] => {
                let message = format!("one of these keys is required: {}", variants.join(", "));
                Err(DecodeError::for_missing_key(ONE_OF, message).at_node(self.map))
            }
            [first, second, ..] => {
                let message = format!("`{}` and `{}` cannot be combined", first.key, second.key);
                Err(DecodeError::new(message)
                    .with_help("keep one of them, and make another task for the other")
                    .at_key(second))
            }
        }
    }
}

impl<'de> de::Deserializer<'de> for MapPart<'_> {
    type Error = DecodeError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_map(self.into_reader(&[]))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        if self.entries.is_empty() {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        let entry = self.find_variant_entry(variants)?;
        let reader = if entry.key == "cmd" {
            // its value is the map of `cmd`, `args` and `dir`
            MapReader::new(
                Vec::new(),
                Some(NestedPart {
                    key: "cmd",
                    part: self,
                }),
            )
        } else {
            MapReader::new(vec![entry], None)
        };
        visitor.visit_enum(MapAccessDeserializer::new(reader))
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

/// Entries that are given to serde as the value of one key, although they stand next to the others in the file.
struct NestedPart<'a> {
    key: &'static str,
    part: MapPart<'a>,
}

struct MapReader<'a> {
    remaining: std::vec::IntoIter<&'a MapEntry>,
    /// The entry whose key was read, and whose value is next.
    current: Option<&'a MapEntry>,
    /// Comes after all other entries.
    nested: Option<NestedPart<'a>>,
}

impl<'a> MapReader<'a> {
    fn new(entries: Vec<&'a MapEntry>, nested: Option<NestedPart<'a>>) -> Self {
        Self {
            remaining: entries.into_iter(),
            current: None,
            nested,
        }
    }
}

impl<'de> de::MapAccess<'de> for MapReader<'_> {
    type Error = DecodeError;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, DecodeError> {
        self.current = self.remaining.next();

        if let Some(entry) = self.current {
            let key = seed.deserialize(StrDeserializer::<DecodeError>::new(&entry.key));
            key.map(Some).map_err(|error| error.at_key(entry))
        } else if let Some(nested) = &self.nested {
            seed.deserialize(StrDeserializer::new(nested.key)).map(Some)
        } else {
            Ok(None)
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(
        &mut self,
        seed: V,
    ) -> Result<V::Value, DecodeError> {
        if let Some(entry) = self.current.take() {
            return deserialize_node(seed, &entry.node);
        }
        let Some(NestedPart { part, .. }) = self.nested.take() else {
            return Err(DecodeError::new("a value without a key"));
        };

        let map = part.map;
        seed.deserialize(part).map_err(|error| error.at_node(map))
    }
}

/// A value that is refused after it was read, such as a duration without unit, gets its position here.
fn deserialize_node<'de, T: DeserializeSeed<'de>>(
    seed: T,
    node: &YamlNode,
) -> Result<T::Value, DecodeError> {
    seed.deserialize(NodeDeserializer::new(node))
        .map_err(|error| error.at_node(node))
}
