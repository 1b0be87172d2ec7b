//! Limits on a value.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, MapAccess, Visitor};
use serde::{Deserialize, Serialize};

/// A value that can be limited.
pub trait Comparable: FromStr + PartialOrd + Copy {
    /// What follows "expected" in the error for a text that is no such value.
    const DESCRIPTION: &str;
}

impl Comparable for usize {
    const DESCRIPTION: &str = "an integer";
}

/// Limits on a value: `3` for exactly this value, or any of `equals`, `min` and `max`. `min` and `max` are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Bounds<T> {
    pub equals: Option<T>,
    pub min: Option<T>,
    pub max: Option<T>,
}

impl<T> Bounds<T> {
    pub fn exactly(value: T) -> Self {
        Self {
            equals: Some(value),
            min: None,
            max: None,
        }
    }
}

impl<T: Comparable> Bounds<T> {
    pub fn contains(&self, value: T) -> bool {
        self.equals.is_none_or(|equals| value == equals)
            && self.min.is_none_or(|min| value >= min)
            && self.max.is_none_or(|max| value <= max)
    }

    pub fn is_too_low(&self, value: T) -> bool {
        self.equals.or(self.min).is_some_and(|min| value < min)
    }

    pub fn is_too_high(&self, value: T) -> bool {
        self.equals.or(self.max).is_some_and(|max| value > max)
    }

    /// Why these limits are invalid, if they are.
    pub fn invalid_reason(&self) -> Option<&'static str> {
        let has_range = self.min.is_some() || self.max.is_some();
        if self.equals.is_none() && !has_range {
            return Some("it sets no limit; add equals, min or max");
        }
        if self.equals.is_some() && has_range {
            return Some("equals cannot be combined with min or max");
        }
        if let Some(min) = self.min
            && let Some(max) = self.max
            && min > max
        {
            return Some("min is larger than max");
        }
        None
    }
}

impl<T: fmt::Display> fmt::Display for Bounds<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.equals, &self.min, &self.max) {
            (Some(equals), ..) => write!(f, "{equals}"),
            (None, Some(min), Some(max)) => write!(f, "{min} to {max}"),
            (None, Some(min), None) => write!(f, "at least {min}"),
            (None, None, Some(max)) => write!(f, "at most {max}"),
            (None, None, None) => f.write_str("anything"),
        }
    }
}

impl<'de, T: Comparable + Deserialize<'de>> Deserialize<'de> for Bounds<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(BoundsVisitor(PhantomData))
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BoundsMap<T> {
    equals: Option<T>,
    min: Option<T>,
    max: Option<T>,
}

/// Accepts a single value or a map.
struct BoundsVisitor<T>(PhantomData<T>);

impl<'de, T: Comparable + Deserialize<'de>> Visitor<'de> for BoundsVisitor<T> {
    type Value = Bounds<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value, or a map of equals, min and max")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
        match text.parse() {
            Ok(value) => Ok(Bounds::exactly(value)),
            Err(_) => Err(E::custom(format!(
                "expected {}, found {text:?}",
                T::DESCRIPTION
            ))),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        let BoundsMap { equals, min, max } =
            BoundsMap::deserialize(MapAccessDeserializer::new(map))?;
        Ok(Bounds { equals, min, max })
    }
}

impl<T: JsonSchema> JsonSchema for Bounds<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("Compare_{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let value = generator.subschema_for::<T>();
        json_schema!({
            "description": "A value, or any of equals, min and max, all included",
            "anyOf": [
                value,
                {
                    "type": "object",
                    "additionalProperties": false,
                    "minProperties": 1,
                    "properties": {"equals": value, "min": value, "max": value},
                },
            ],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bounds(equals: Option<usize>, min: Option<usize>, max: Option<usize>) -> Bounds<usize> {
        Bounds { equals, min, max }
    }

    #[test]
    fn bounds_are_inclusive() {
        let range = bounds(None, Some(1), Some(3));
        assert!(range.contains(1));
        assert!(range.contains(3));
        assert!(!range.contains(4));

        let exact = bounds(Some(2), None, None);
        assert!(exact.contains(2));
        assert!(!exact.contains(3));
    }

    #[test]
    fn empty_and_contradictory_bounds_are_invalid() {
        assert!(bounds(None, None, None).invalid_reason().is_some());
        assert!(bounds(Some(1), Some(1), None).invalid_reason().is_some());
        assert!(bounds(None, Some(4), Some(3)).invalid_reason().is_some());
        assert!(bounds(None, Some(3), Some(3)).invalid_reason().is_none());
    }
}
