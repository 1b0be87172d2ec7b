//! Turns YAML into JSON as Go programs do, and checks it against a [`Shape`] on the way.

use serde_json::{Map, Value};

use super::kubeadm_shapes::NAME_AND_VALUE;
use super::shape::Shape;
use crate::kubeadm::api_versions::{V1BETA3, V1BETA4};
use crate::workflow::closest_name;
use crate::workflow::file::{
    MapEntry, PlainScalar, Position, Problem, ScalarStyle, Sources, YamlNode, YamlScalar,
    YamlValue, classify_plain_scalar,
};

const MERGE_KEY: &str = "<<";

/// Collects what is wrong with a file while it is read.
#[derive(Default)]
pub(super) struct Reader {
    pub(super) sources: Sources,
    pub(super) errors: Vec<Problem>,
    /// What the file's own program would warn of too, and what joinder leaves out.
    pub(super) warnings: Vec<Problem>,
}

impl Reader {
    pub(super) fn warn(&mut self, position: Position, message: impl Into<String>) {
        self.warnings.push(Problem::at(position, message));
    }

    /// Parses the YAML in a text. After an error there are no documents.
    pub(super) fn parse_embedded(&mut self, node: &YamlNode) -> Vec<YamlNode> {
        let Some(scalar) = node.as_scalar() else {
            self.errors.push(
                Problem::at(node.position, "this must be a text with YAML in it")
                    .with_help("begin it with `|`"),
            );
            return Vec::new();
        };

        self.sources
            .parse_embedded(&scalar.text, node.position)
            .unwrap_or_else(|problem| {
                self.errors.push(problem);
                Vec::new()
            })
    }

    /// Converts a YAML value to JSON, and reports where it does not fit `shape`. A value with a mistake becomes `null`.
    ///
    /// `api_version` is that of kubeadm's document; without one, both versions are accepted.
    pub(super) fn read(
        &mut self,
        node: &YamlNode,
        shape: Shape,
        api_version: Option<&str>,
    ) -> Value {
        match (shape, &node.value) {
            (_, YamlValue::Scalar(scalar)) if scalar.is_null() => Value::Null,
            (Shape::OnlyIn(_, shape), _) => self.read(node, *shape, api_version),
            (Shape::Flags, _) => self.read_flags(node, api_version),
            (Shape::Any, YamlValue::List(_)) => {
                self.read(node, Shape::List(&Shape::Any), api_version)
            }
            (Shape::List(shape), YamlValue::List(items)) => {
                let values = items
                    .iter()
                    .map(|item| self.read(item, *shape, api_version));
                values.filter(|value| !value.is_null()).collect()
            }
            (Shape::Any | Shape::Map(_) | Shape::Fields(_), YamlValue::Map(entries)) => {
                self.read_map(entries, shape, api_version).into()
            }
            (_, YamlValue::Scalar(scalar)) => self.read_scalar(scalar, node.position, shape),
            _ => self.report_wrong_type(node.position, shape),
        }
    }

    fn read_scalar(&mut self, scalar: &YamlScalar, position: Position, shape: Shape) -> Value {
        let value = scalar_to_json(scalar);
        match (shape, &value) {
            (Shape::Any, _)
            | (Shape::Text, Value::String(_))
            | (Shape::Boolean, Value::Bool(_)) => value,
            (Shape::Number, _) if value.is_i64() => value,
            (Shape::Text, _) => {
                let problem = Problem::at(position, "this must be a text");
                self.errors
                    .push(problem.with_help(format!("put it into quotes: \"{}\"", scalar.text)));
                Value::Null
            }
            _ => self.report_wrong_type(position, shape),
        }
    }

    fn report_wrong_type(&mut self, position: Position, shape: Shape) -> Value {
        self.errors.push(Problem::at(
            position,
            format!("this must be {}", shape.describe()),
        ));
        Value::Null
    }

    fn read_flags(&mut self, node: &YamlNode, api_version: Option<&str>) -> Value {
        let help = match (&node.value, api_version) {
            (YamlValue::Map(_), Some(V1BETA3) | None) => {
                return self.read(node, Shape::Map(&Shape::Text), api_version);
            }
            (YamlValue::List(_), Some(V1BETA4) | None) => {
                return self.read(node, Shape::List(&NAME_AND_VALUE), api_version);
            }
            (_, Some(V1BETA3)) => "v1beta3 has a map: `NAME: \"VALUE\"`",
            _ => "v1beta4 has a list: `- {name: NAME, value: \"VALUE\"}`",
        };

        self.errors.push(
            Problem::at(node.position, "kubeadm cannot read flags in this form").with_help(help),
        );
        Value::Null
    }

    /// Converts the entries of a map to JSON. The map's own keys override those that it merges in with `<<`.
    ///
    /// Keys without a value are left out: in a patch, `null` would remove joinder's own setting.
    fn read_map(
        &mut self,
        entries: &[MapEntry],
        shape: Shape,
        api_version: Option<&str>,
    ) -> Map<String, Value> {
        let mut own = Map::new();
        let mut merged = Map::new();
        for entry in entries {
            if entry.key == MERGE_KEY {
                merged.extend(self.read_merged_maps(&entry.node, shape, api_version));
                continue;
            }

            let Some(value_shape) = self.shape_of_entry(entry, shape, api_version) else {
                continue;
            };
            let value = self.read(&entry.node, value_shape, api_version);
            if own.insert(entry.key.clone(), value).is_some() {
                self.warn(
                    entry.key_position,
                    format!("`{}` is repeated, and only this one counts", entry.key),
                );
            }
        }

        merged.extend(own);
        merged.retain(|_, value| !value.is_null());
        merged
    }

    /// Converts the value of a merge key to JSON: one map, or a list of maps in which the earlier ones win.
    fn read_merged_maps(
        &mut self,
        node: &YamlNode,
        shape: Shape,
        api_version: Option<&str>,
    ) -> Map<String, Value> {
        let maps = match &node.value {
            YamlValue::List(items) => items.as_slice(),
            _ => std::slice::from_ref(node),
        };

        let mut merged = Map::new();
        for map in maps.iter().rev() {
            if !matches!(map.value, YamlValue::Map(_)) {
                let message = "`<<` takes a map, or a list of maps";
                self.errors.push(Problem::at(map.position, message));
            }
            merged.extend(self.read_map(map.entries(), shape, api_version));
        }
        merged
    }

    /// Returns the shape that the schema expects for the value of `entry`, which is part of a map with the shape `map`.
    /// If the schema has no such key in this `api_version`, adds a warning and returns `None`.
    fn shape_of_entry(
        &mut self,
        entry: &MapEntry,
        map: Shape,
        api_version: Option<&str>,
    ) -> Option<Shape> {
        let fields = match map {
            Shape::Fields(fields) => fields,
            Shape::Map(values) => return Some(*values),
            _ => return Some(Shape::Any),
        };

        let key = &entry.key;
        let help = match fields.iter().find(|(name, _)| name == key) {
            Some((_, Shape::OnlyIn(version, _)))
                if api_version.is_some_and(|given| given != *version) =>
            {
                Some(format!("only {version} has it"))
            }
            Some((_, shape)) => return Some(*shape),
            None => closest_name(key, fields.iter().map(|(name, _)| *name))
                .map(|meant| format!("did you mean `{meant}`?")),
        };

        self.warnings.push(Problem {
            help,
            ..Problem::at(
                entry.key_position,
                format!("`{key}` is no key here, and is ignored"),
            )
        });
        None
    }
}

/// By the rules of YAML 1.1, in which `yes` is a boolean.
fn scalar_to_json(scalar: &YamlScalar) -> Value {
    if scalar.style != ScalarStyle::Plain {
        return scalar.text.as_str().into();
    }

    match classify_plain_scalar(&scalar.text) {
        PlainScalar::Null => Value::Null,
        PlainScalar::Bool(boolean) => boolean.into(),
        PlainScalar::Int(number) => {
            i64::try_from(number).map_or_else(|_| scalar.text.as_str().into(), Value::from)
        }
        PlainScalar::Float(number) => number.into(),
        PlainScalar::Text => scalar.text.as_str().into(),
    }
}

/// The text of a key in a map.
pub(super) fn text_of<'a>(map: &'a YamlNode, key: &str) -> Option<&'a str> {
    let scalar = map.get(key)?.as_scalar()?;
    (!scalar.is_null()).then_some(scalar.text.as_str())
}

/// The items of a list in a map; none if there is no such list.
pub(super) fn items_of<'a>(map: &'a YamlNode, key: &str) -> &'a [YamlNode] {
    match map.get(key).map(|node| &node.value) {
        Some(YamlValue::List(items)) => items,
        _ => &[],
    }
}

/// The position of the value at a JSON pointer or, if it does not exist, of its closest parent.
pub(super) fn position_at(root: &YamlNode, pointer: &str) -> Position {
    let mut node = root;
    for key in pointer.split('/').skip(1) {
        match node.get(key) {
            Some(child) => node = child,
            None => break,
        }
    }
    node.position
}
