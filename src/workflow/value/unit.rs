//! Values with units, and limits on values. Numbers without a unit are refused: `20` could mean anything.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, MapAccess, Visitor};
use serde::{Deserialize, Serialize};

use crate::sys::clock::human;

/// A duration with its unit: `500ms`, `20s`, `5m`, `1h30m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span(pub Duration);

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&human(self.0))
    }
}

impl FromStr for Span {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let example = "write it with its unit, as in 500ms, 20s, 5m or 1h30m";
        if text.parse::<f64>().is_ok_and(f64::is_finite) {
            return Err(format!(
                "the duration {text:?} has no unit\nhelp: {example}"
            ));
        }
        if may_group_digits(text) {
            return Err(format!(
                "the duration {text:?} has a comma, which can mean two things\nhelp: write it as in 1500ms or 1.5s"
            ));
        }
        let span: jiff::SignedDuration = text
            .parse()
            .map_err(|_| format!("{text:?} is not a duration\nhelp: {example}"))?;
        Duration::try_from(span)
            .map(Self)
            .map_err(|_| format!("the duration {text:?} is negative\nhelp: {example}"))
    }
}

/// Whether there is a comma between a digit and three more. It separates thousands in some languages, and decimals in others.
fn may_group_digits(text: &str) -> bool {
    text.as_bytes()
        .windows(5)
        .any(|part| part[1] == b',' && [0, 2, 3, 4].iter().all(|at| part[*at].is_ascii_digit()))
}

/// Reads and writes a type as text, with a pattern in the schema.
macro_rules! as_text {
    ($type:ty, $pattern:literal, $about:literal) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.collect_str(self)
            }
        }
        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                <String as serde::Deserialize>::deserialize(from)?.parse().map_err(serde::de::Error::custom)
            }
        }
        impl schemars::JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($type).into()
            }
            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!({"type": "string", "pattern": $pattern, "description": $about})
            }
        }
    };
}
pub(crate) use as_text;

as_text!(
    Span,
    r"^\s*([0-9.]+\s*[a-zµ]+\s*)+$",
    "A length of time with its unit: 500ms, 20s, 5m, 1h30m"
);

/// A percentage: `150%` is one and a half times as much.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Percent(pub u64);

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

impl FromStr for Percent {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let number = text
            .trim()
            .strip_suffix('%')
            .and_then(|number| number.trim().parse().ok());
        number
            .map(Self)
            .ok_or_else(|| format!("{text:?} is not a percentage\nhelp: write it as in 150%"))
    }
}

as_text!(Percent, r"^\s*[0-9]+\s*%$", "Parts of a hundred: 150%");

impl Comparable for Percent {
    const WANTED: &str = "a percentage such as 150%";
}

/// A value that can be limited.
pub trait Comparable: FromStr + PartialOrd + Copy {
    /// A description of the type.
    const WANTED: &str;
}

impl Comparable for usize {
    const WANTED: &str = "a whole number";
}

impl Comparable for Span {
    const WANTED: &str = "a duration such as 20s";
}

/// Limits on a value: `3` for exactly this value, or any of `equals`, `min` and `max`. `min` and `max` are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Compare<T> {
    /// Exactly this value.
    pub equals: Option<T>,
    /// Minimum.
    pub min: Option<T>,
    /// Maximum.
    pub max: Option<T>,
}

impl<T> Compare<T> {
    /// Exactly this value.
    pub fn just(value: T) -> Self {
        Self {
            equals: Some(value),
            min: None,
            max: None,
        }
    }
}

impl<T: Comparable> Compare<T> {
    /// Whether `value` is within the limits.
    pub fn holds(&self, value: T) -> bool {
        self.equals.is_none_or(|equals| value == equals)
            && self.min.is_none_or(|min| value >= min)
            && self.max.is_none_or(|max| value <= max)
    }

    /// Why these limits are invalid, if they are.
    pub fn wrong(&self) -> Option<&'static str> {
        match (self.equals, self.min, self.max) {
            (None, None, None) => Some("it sets no limit; add equals, min or max"),
            (Some(_), Some(_), _) | (Some(_), _, Some(_)) => {
                Some("equals cannot be combined with min or max")
            }
            (None, Some(min), Some(max)) if min > max => Some("min is larger than max"),
            _ => None,
        }
    }
}

impl<T: fmt::Display> fmt::Display for Compare<T> {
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

impl<'de, T: Comparable + Deserialize<'de>> Deserialize<'de> for Compare<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Either<T>(std::marker::PhantomData<T>);
        impl<'de, T: Comparable + Deserialize<'de>> Visitor<'de> for Either<T> {
            type Value = Compare<T>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a value, or a map of equals, min and max")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
                let wanted = || E::custom(format!("expected {}, found {text:?}", T::WANTED));
                let equals = text.parse().map_err(|_| wanted())?;
                Ok(Compare::just(equals))
            }
            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                let Limits { equals, min, max } =
                    Limits::deserialize(MapAccessDeserializer::new(map))?;
                Ok(Compare { equals, min, max })
            }
        }
        from.deserialize_any(Either(std::marker::PhantomData))
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Limits<T> {
    equals: Option<T>,
    min: Option<T>,
    max: Option<T>,
}

impl<T: JsonSchema> JsonSchema for Compare<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("Compare_{}", T::schema_name()).into()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let value = generator.subschema_for::<T>();
        json_schema!({
            "description": "A value, or any of equals, min and max, all included",
            "anyOf": [
                value,
                {"type": "object", "additionalProperties": false, "minProperties": 1,
                 "properties": {"equals": value, "min": value, "max": value}},
            ],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_demanded() {
        for (text, ms) in [
            ("500ms", 500),
            ("20s", 20_000),
            ("5m", 300_000),
            ("1h30m", 5_400_000),
            ("1m30s", 90_000),
        ] {
            assert_eq!(text.parse(), Ok(Span(Duration::from_millis(ms))), "{text}");
        }
        for text in ["20", "1.5", "", "soon", "-5s"] {
            assert!(text.parse::<Span>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_comma_before_three_digits_may_separate_thousands() {
        for text in ["1,500ms", "1,000s", "1m 12,345ms"] {
            let error = text.parse::<Span>().expect_err(text);
            assert!(error.contains("comma"), "{error}");
        }
        for (text, ms) in [("1,5s", 1_500), ("1m, 500ms", 60_500)] {
            assert_eq!(text.parse(), Ok(Span(Duration::from_millis(ms))), "{text}");
        }
    }

    #[test]
    fn bounds_are_included_and_nonsense_is_named() {
        let of = |equals, min, max| Compare::<usize> { equals, min, max };
        assert!(
            of(None, Some(1), Some(3)).holds(1)
                && of(None, Some(1), Some(3)).holds(3)
                && !of(None, Some(1), Some(3)).holds(4)
        );
        assert!(of(Some(2), None, None).holds(2) && !of(Some(2), None, None).holds(3));
        assert!(of(None, None, None).wrong().is_some());
        assert!(
            of(Some(1), Some(1), None).wrong().is_some()
                && of(None, Some(4), Some(3)).wrong().is_some()
        );
        assert!(of(None, Some(3), Some(3)).wrong().is_none());
    }

    proptest::proptest! {
        #![proptest_config(crate::sys::arbitrary::seeded())]

        #[test]
        fn a_duration_is_the_sum_of_its_parts(hours in 0..99_u64, minutes in 0..99_u64, millis in 0..99_999_u64) {
            let expected = Duration::from_hours(hours) + Duration::from_mins(minutes) + Duration::from_millis(millis);
            assert_eq!(format!("{hours}h{minutes}m{millis}ms").parse(), Ok(Span(expected)));
            assert_eq!(format!("{hours}h {minutes}m {}.{:03}s", millis / 1000, millis % 1000).parse(), Ok(Span(expected)));
        }

        #[test]
        fn a_duration_that_is_shown_reads_as_less_than_a_second_from_it(millis in 0..10_000_000_u64) {
            let duration = Duration::from_millis(millis);
            let read: Span = Span(duration).to_string().parse().expect("a duration");
            assert!(read.0.abs_diff(duration) < Duration::from_secs(1));
        }

        #[test]
        fn a_duration_with_grouped_digits_or_without_a_unit_is_refused(text in "[0-9]{1,3}(,[0-9]{3})+(ms|s|m)|[0-9]{1,9}(\\.[0-9]+)?") {
            assert!(text.parse::<Span>().is_err());
        }
    }
}
