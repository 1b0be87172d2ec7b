//! Turns YAML into JSON as Go programs do, and checks it against a [`Shape`] on the way.

use serde_json::{Map, Value, json};

use super::kubeadm_shapes::NAME_AND_VALUE;
use super::shape::Shape;
use crate::Topology;
use crate::kubeadm::api_versions::{V1BETA3, V1BETA4};
use joinder_model::workflow::file::{
    MapEntry, PlainScalar, Position, Problem, ScalarStyle, SkippedChecksNote, Sources, YamlNode,
    YamlScalar, YamlValue, classify_plain_scalar,
};
use joinder_model::workflow::{Problems, SelectorTerm, closest_name};
use joinder_system::secret::remember_from;

const MERGE_KEY: &str = "<<";

/// Collects what is wrong with a file while it is read.
#[derive(Default)]
pub(super) struct Reader {
    pub(super) sources: Sources,
    pub(super) errors: Vec<Problem>,
    /// What the file's own program would warn of too, and what joinder leaves out.
    pub(super) warnings: Vec<Problem>,
    /// Those of the warnings that are about something that kubeadm refuses.
    pub(super) refusals: Vec<Problem>,
    pub(super) omissions: Omissions,
    /// The key that was probably meant to be `controlPlaneEndpoint`.
    pub(super) misspelt_endpoint: Option<Position>,
    /// Whether the documents are inside a workflow, so that the test cluster gets them as they are.
    pub(super) is_inline: bool,
}

/// The parts of a file that a test cluster cannot have. They are no mistakes of the file.
#[derive(Clone, Debug, Default)]
pub(super) struct Omissions {
    /// The names of the settings that a test cluster goes without.
    pub(super) settings: Vec<String>,
    pub(super) missing_mounts: Vec<MissingMount>,
    /// A test without these would be of a different configuration, so they keep a cluster from being planned.
    pub(super) unsupported: Vec<Problem>,
}

/// An item of kind's `extraMounts` whose `hostPath` does not exist.
#[derive(Clone, Debug)]
pub(super) struct MissingMount {
    pub(super) node: SelectorTerm,
    pub(super) host_path: String,
    pub(super) container_path: String,
}

impl Reader {
    pub(super) fn for_inline_documents() -> Self {
        Self {
            is_inline: true,
            ..Self::default()
        }
    }

    /// The end of a warning that says what the test cluster has in place of a wrong value. Empty if nothing is replaced.
    pub(super) fn replacement_note(&self, note: &str) -> String {
        if self.is_inline {
            String::new()
        } else {
            format!("; {note}")
        }
    }

    /// Warns that a test cluster goes without a `setting`, which the summary of a run then names.
    pub(super) fn leave_out(
        &mut self,
        setting: impl Into<String>,
        position: Position,
        message: impl Into<String>,
    ) {
        self.omissions.settings.push(setting.into());
        self.warn(position, message);
    }

    pub(super) fn report_unsupported(
        &mut self,
        position: Position,
        message: impl Into<String>,
        help: &str,
    ) {
        let problem = Problem::at(position, message).with_help(help);
        self.omissions.unsupported.push(problem);
    }

    /// Warns of a mistake that stops kubeadm on the user's machines. joinder can still use the file.
    pub(super) fn warn_of_refusal(&mut self, position: Position, message: impl Into<String>) {
        let problem = Problem::at(position, message);
        self.refusals.push(problem.clone());
        self.warnings.push(problem);
    }

    pub(super) fn check_node_count(&mut self, count: usize, position: Position) {
        let max = Topology::MAX_NODES;
        if count > usize::from(max) {
            self.error(
                position,
                format!("{count} nodes exceed the limit \"nodes\" of {max}"),
            );
        }
    }

    pub(super) fn warn(&mut self, position: Position, message: impl Into<String>) {
        self.warnings.push(Problem::at(position, message));
    }

    pub(super) fn error(&mut self, position: Position, message: impl Into<String>) {
        self.errors.push(Problem::at(position, message));
    }

    pub(super) fn error_with_help(
        &mut self,
        position: Position,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.errors
            .push(Problem::at(position, message).with_help(help));
    }

    pub(super) fn into_problems(self) -> Problems {
        Problems::new(self.sources, self.errors, SkippedChecksNote::Omit)
    }

    /// Parses the YAML in a text. After an error there are no documents.
    pub(super) fn parse_embedded(&mut self, node: &YamlNode) -> Vec<YamlNode> {
        let Some(scalar) = node.as_scalar() else {
            self.error_with_help(
                node.position,
                "this must be a text with YAML in it",
                "begin it with `|`",
            );
            return Vec::new();
        };

        match self.sources.parse_embedded(&scalar.text, node.position) {
            Ok(documents) => documents,
            Err(problem) => {
                self.errors.push(problem);
                Vec::new()
            }
        }
    }

    /// Does the same as `read`, for a value that is not part of a document of kubeadm.
    pub(super) fn read_unversioned(&mut self, node: &YamlNode, shape: Shape) -> Value {
        self.read(node, shape, None)
    }

    /// Converts a YAML value to JSON, whatever its keys and types are.
    pub(super) fn read_unchecked(&mut self, node: &YamlNode) -> Value {
        self.read_unversioned(node, Shape::Any)
    }

    /// Converts a YAML value to JSON, and reports where it does not fit `shape`. A value with a mistake becomes `null`.
    ///
    /// `api_version` is that of kubeadm's document; without one, the keys of v1beta3 and of v1beta4 are accepted.
    pub(super) fn read(
        &mut self,
        node: &YamlNode,
        shape: Shape,
        api_version: Option<&str>,
    ) -> Value {
        if node.as_scalar().is_some_and(YamlScalar::is_null) {
            return Value::Null;
        }
        match shape {
            // `shape_of_entry` has already checked the version.
            Shape::OnlyIn(_version, inner) => return self.read(node, *inner, api_version),
            Shape::Flags => return self.read_flags(node, api_version),
            _ => {}
        }

        match &node.value {
            YamlValue::Scalar(scalar) => self.read_scalar(scalar, node.position, shape),
            YamlValue::List(items) => match shape {
                Shape::Any => self.read_list(items, Shape::Any, api_version),
                Shape::List(item_shape) => self.read_list(items, *item_shape, api_version),
                _ => self.report_wrong_type(node.position, shape),
            },
            YamlValue::Map(entries) => match shape {
                Shape::Any | Shape::Map(_) | Shape::Fields(_) | Shape::OpenFields(_) => {
                    self.read_map(entries, shape, api_version).into()
                }
                _ => self.report_wrong_type(node.position, shape),
            },
        }
    }

    /// Converts the items of a list to JSON. Items that are null, or that have a mistake, are left out.
    fn read_list(
        &mut self,
        items: &[YamlNode],
        item_shape: Shape,
        api_version: Option<&str>,
    ) -> Value {
        items
            .iter()
            .map(|item| self.read(item, item_shape, api_version))
            .filter(|value| !value.is_null())
            .collect()
    }

    fn read_scalar(&mut self, scalar: &YamlScalar, position: Position, shape: Shape) -> Value {
        let value = scalar_to_json(scalar);
        match shape {
            Shape::Any => value,
            Shape::Text if value.is_string() => value,
            Shape::Boolean if value.is_boolean() => value,
            Shape::Number if value.is_i64() => value,
            Shape::Number => match whole_float(&value) {
                Some(number) => number.into(),
                None => self.report_wrong_type(position, shape),
            },
            Shape::Text => {
                let help = format!("put it into quotes: \"{}\"", scalar.text);
                self.error_with_help(position, "this must be a text", help);
                Value::Null
            }
            _ => self.report_wrong_type(position, shape),
        }
    }

    fn report_wrong_type(&mut self, position: Position, shape: Shape) -> Value {
        self.error(position, format!("this must be {}", shape.describe()));
        Value::Null
    }

    /// Converts `extraArgs` to JSON. They are a map in v1beta3 and a list in v1beta4. Without a version, both will do.
    fn read_flags(&mut self, node: &YamlNode, api_version: Option<&str>) -> Value {
        match (&node.value, api_version) {
            (YamlValue::Map(_), Some(V1BETA3) | None) => {
                self.read(node, Shape::Map(&Shape::Text), api_version)
            }
            (YamlValue::List(_), Some(V1BETA4) | None) => {
                self.read(node, Shape::List(&NAME_AND_VALUE), api_version)
            }
            _ => self.report_wrong_form_of_flags(node.position, api_version),
        }
    }

    fn report_wrong_form_of_flags(
        &mut self,
        position: Position,
        api_version: Option<&str>,
    ) -> Value {
        let help = match api_version {
            Some(V1BETA3) => "v1beta3 has a map: `NAME: \"VALUE\"`",
            _ => "v1beta4 has a list: `- {name: NAME, value: \"VALUE\"}`",
        };
        self.error_with_help(position, "kubeadm cannot read flags in this form", help);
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
                // The key is unknown, and has got a warning.
                continue;
            };
            let value = self.read(&entry.node, value_shape, api_version);
            let earlier_value = own.insert(entry.key.clone(), value);
            if earlier_value.is_some() {
                let message = format!("`{}` is repeated, and only this one counts", entry.key);
                self.warn(entry.key_position, message);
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
        // `extend` overwrites keys, so the map that must win is read last.
        for map in maps.iter().rev() {
            if !matches!(map.value, YamlValue::Map(_)) {
                self.error(map.position, "`<<` takes a map, or a list of maps");
                continue;
            }
            merged.extend(self.read_map(map.entries(), shape, api_version));
        }
        merged
    }

    /// Returns the shape that the value of `entry` must have, given the shape of its map. Warns and returns `None` if
    /// the key is unknown, or belongs to another `api_version`. An unknown key of `OpenFields` only gets the warning.
    fn shape_of_entry(
        &mut self,
        entry: &MapEntry,
        map_shape: Shape,
        api_version: Option<&str>,
    ) -> Option<Shape> {
        let fields = match map_shape {
            Shape::Fields(fields) | Shape::OpenFields(fields) => fields,
            Shape::Map(value_shape) => return Some(*value_shape),
            _ => return Some(Shape::Any),
        };

        let Some(&(_, shape)) = fields.iter().find(|(name, _)| *name == entry.key) else {
            let meant = closest_name(&entry.key, fields.iter().map(|(name, _)| *name));
            // The warning quotes the line, and masking would not recognize a secret by a misspelt name.
            if let (Some(name), Some(value)) = (meant, entry.node.as_scalar()) {
                remember_from(&json!({name: value.text}));
            }

            if meant == Some("controlPlaneEndpoint") {
                self.misspelt_endpoint = Some(entry.key_position);
            }

            let help = meant.map(|name| format!("did you mean `{name}`?"));
            if matches!(map_shape, Shape::OpenFields(_)) {
                self.warn_of_possibly_newer_key(entry, help);
                return Some(Shape::Any);
            }
            self.warn_of_unknown_key(entry, help);
            return None;
        };

        if let Shape::OnlyIn(required_version, _value_shape) = shape
            && api_version.is_some_and(|version| version != required_version)
        {
            self.warn_of_unknown_key(entry, Some(format!("only {required_version} has it")));
            return None;
        }
        Some(shape)
    }

    fn warn_of_possibly_newer_key(&mut self, entry: &MapEntry, help: Option<String>) {
        let message = format!(
            "`{}` is not a known key; kubeadm ignores it unless its version has it",
            entry.key
        );
        self.warnings.push(Problem {
            help,
            ..Problem::at(entry.key_position, message)
        });
    }

    pub(super) fn warn_of_unknown_key(&mut self, entry: &MapEntry, help: Option<String>) {
        let message = format!("`{}` is no key here, and is ignored", entry.key);
        self.warnings.push(Problem {
            help,
            ..Problem::at(entry.key_position, message)
        });
    }
}

/// kubeadm accepts `110.0` as a whole number.
fn whole_float(value: &Value) -> Option<i64> {
    value.as_f64()?.to_string().parse().ok()
}

/// By the rules of YAML 1.1, in which `yes` is a boolean.
pub(super) fn scalar_to_json(scalar: &YamlScalar) -> Value {
    if scalar.style != ScalarStyle::Plain {
        return scalar.text.as_str().into();
    }

    match classify_plain_scalar(&scalar.text) {
        PlainScalar::Null => Value::Null,
        PlainScalar::Bool(boolean) => boolean.into(),
        PlainScalar::Int(number) => match i64::try_from(number) {
            Ok(number) => number.into(),
            Err(_) => scalar.text.as_str().into(),
        },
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

/// The position of the value at a JSON pointer or, if it does not exist, of its closest parent. For a list or a map it is that
/// of its key, because its first line may have nothing to do with the mistake.
pub(super) fn position_at(root: &YamlNode, pointer: &str) -> Position {
    let mut node = root;
    let mut position = root.position;
    for key in pointer.split('/').skip(1) {
        let child = match &node.value {
            YamlValue::List(items) => key.parse().ok().and_then(|index: usize| items.get(index)),
            _ => node.get(key),
        };
        let Some(child) = child else { break };
        position = node
            .entry(key)
            .map_or(child.position, MapEntry::error_position);
        node = child;
    }
    position
}

/// The value at the end of a path of keys.
pub(super) fn node_at<'a>(root: &'a YamlNode, keys: &[&str]) -> Option<&'a YamlNode> {
    keys.iter().try_fold(root, |node, key| node.get(key))
}

/// A document and, if it is a `List` as kubectl prints it, its objects.
pub(super) fn objects_in(root: &YamlNode) -> impl Iterator<Item = &YamlNode> {
    std::iter::once(root).chain(items_of(root, "items"))
}

/// Whether a text has a variable that a tool such as envsubst, Ansible or cloud-init is meant to fill in.
pub(super) fn has_template(text: &str) -> bool {
    ["${", "{{", "{%"].iter().any(|start| text.contains(start))
}
