//! Values that are one text in a file, such as `20s` or `300MiB`.

/// Implements serde's traits through `Display` and `FromStr`, and a schema with a pattern and a description.
///
/// The schema's name is part of the published schema. `as_text!(Type as "Name", …)` keeps it apart from the name in Rust.
#[macro_export]
macro_rules! as_text {
    ($type:ty, $pattern:literal, $description:literal) => {
        $crate::as_text!($type as stringify!($type), $pattern, $description);
    };
    ($type:ty as $schema_name:expr, $pattern:literal, $description:literal) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = <String as serde::Deserialize>::deserialize(deserializer)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }

        impl schemars::JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                $schema_name.into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!({
                    "type": "string",
                    "pattern": $pattern,
                    "description": $description,
                })
            }
        }
    };
}
pub use as_text;
