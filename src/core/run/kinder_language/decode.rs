//! Decodes a file's tree as kinder's strict decoder does: keys in any case, numbers accepted as text, no unknown keys.

use std::collections::BTreeMap;
use std::time::Duration;

use thiserror::Error;

use super::tree::scalar_text;
use joinder_model::workflow::expand::RawText;
use joinder_model::workflow::file::{
    MapEntry, PlainScalar, Position, Problem, ScalarStyle, YamlNode, YamlValue,
    classify_plain_scalar, closest_name,
};
use joinder_steps::step::{DurationError, parse_go_duration};

const DEFAULT_TASK_TIMEOUT: Duration = Duration::from_mins(5);
const TIMEOUT_HELP: &str =
    "write it with its unit, as in 30s, 5m or 1h30m; a number alone is nanoseconds";
/// An error message quotes no more of a text, because a file that is not YAML is one long text.
const MAX_QUOTED_CHARS: usize = 60;

const FILE_KEYS: [&str; 5] = ["version", "summary", "vars", "env", "tasks"];
const TASK_KEYS: [&str; 9] = [
    "name",
    "description",
    "dir",
    "cmd",
    "args",
    "import",
    "force",
    "ignoreError",
    "timeout",
];
const KEYS_REFUSED_WITH_IMPORT: [&str; 6] =
    ["dir", "cmd", "args", "force", "timeout", "ignoreError"];

pub(super) struct KinderFile {
    pub(super) summary: String,
    pub(super) vars: BTreeMap<String, RawText>,
    pub(super) env: BTreeMap<String, RawText>,
    pub(super) tasks: Vec<KinderTask>,
    pub(super) warnings: Vec<String>,
}

/// One task as it is written. A missing key is an empty text without a position.
#[derive(Clone, Debug)]
pub(super) struct KinderTask {
    pub(super) position: Position,
    pub(super) name: RawText,
    pub(super) description: String,
    pub(super) dir: String,
    pub(super) cmd: RawText,
    pub(super) args: Vec<RawText>,
    pub(super) import: RawText,
    pub(super) force: bool,
    pub(super) ignore_error: bool,
    pub(super) timeout: Duration,
}

impl KinderTask {
    pub(super) fn is_import(&self) -> bool {
        !self.import.text.is_empty()
    }
}

/// Decodes the tree of one of kinder's workflow files, without its imports. Each mistake is added to `problems`, and a
/// default takes the place of the wrong value, so that decoding goes on.
pub(super) fn decode_file(root: &YamlNode, problems: &mut Vec<Problem>) -> KinderFile {
    let mut decoder = Decoder { problems };
    let fields = decoder.decode_fields(root, &FILE_KEYS);
    decoder.check_version(root, fields.get("version"));
    let tasks = decoder.decode_tasks(root, fields.get("tasks"));

    KinderFile {
        summary: decoder.decode_text(fields.get("summary")).text,
        vars: decoder.decode_text_map(fields.get("vars")),
        env: decoder.decode_text_map(fields.get("env")),
        tasks,
        warnings: Vec::new(),
    }
}

/// Decodes `node`, the value of a task's key `timeout`. An invalid value gives the default timeout, and is not
/// reported.
pub fn timeout_in_version_1(node: &YamlNode) -> Duration {
    let mut decoder = Decoder {
        problems: &mut Vec::new(),
    };
    decoder.decode_timeout(Some(node))
}

/// The entries of a map, by the spelling of their keys in [`FILE_KEYS`] or [`TASK_KEYS`].
struct Fields<'a> {
    entries: BTreeMap<&'static str, &'a MapEntry>,
}

impl<'a> Fields<'a> {
    fn get(&self, key: &str) -> Option<&'a YamlNode> {
        self.entries.get(key).map(|entry| &entry.node)
    }
}

/// Decodes values, and collects what is wrong with them. Its methods take `None` for a key that is missing.
struct Decoder<'a> {
    problems: &'a mut Vec<Problem>,
}

impl Decoder<'_> {
    fn report(&mut self, position: Position, message: impl Into<String>, help: &str) {
        self.problems
            .push(Problem::at(position, message).with_help(help));
    }

    /// Matches the entries of a map with the `known_keys`, ignoring letter case as Go's decoder does. Unknown and repeated
    /// keys are reported and left out.
    fn decode_fields<'n>(&mut self, map: &'n YamlNode, known_keys: &[&'static str]) -> Fields<'n> {
        if !is_map_or_null(map) {
            let expected = format!("a map of {}", known_keys.join(", "));
            self.problems.push(wrong_type(map, &expected));
        }

        let mut entries_by_key: BTreeMap<&'static str, &MapEntry> = BTreeMap::new();
        for entry in map.entries() {
            let known_key = known_keys
                .iter()
                .find(|key| key.eq_ignore_ascii_case(&entry.key));
            let Some(key) = known_key else {
                self.report_unknown_key(entry, known_keys);
                continue;
            };

            if let Some(earlier) = entries_by_key.get(key) {
                self.report_repeated_key(key, earlier, entry);
            } else {
                entries_by_key.insert(key, entry);
            }
        }
        Fields {
            entries: entries_by_key,
        }
    }

    fn report_repeated_key(&mut self, key: &str, earlier: &MapEntry, repeated: &MapEntry) {
        let message = format!(
            "the key `{key}` already exists, as `{}`: case is ignored",
            earlier.key
        );
        self.report(repeated.key_position, message, "remove one of them");
    }

    fn report_unknown_key(&mut self, entry: &MapEntry, keys: &[&'static str]) {
        let help = match closest_name(&entry.key, keys.iter().copied()) {
            Some(similar) => format!("did you mean `{similar}`?"),
            None => format!("keys here are: {}", keys.join(", ")),
        };
        self.report(
            entry.key_position,
            format!("unknown key `{}`", entry.key),
            &help,
        );
    }

    /// Reports a problem unless the value of the key `version` is the number 1.
    fn check_version(&mut self, root: &YamlNode, version: Option<&YamlNode>) {
        let Some(version) = version else {
            self.report(
                root.position,
                "the key `version` is missing",
                "write `version: 1`",
            );
            return;
        };
        if is_number_one(version) {
            return;
        }

        match quoted_text(version) {
            Some(text) => {
                let message = format!("this is the text {text:?}, expected the number 1");
                self.report(version.position, message, "remove the quotes");
            }
            None => self.problems.push(wrong_type(version, "the number 1")),
        }
    }

    /// Decodes the value of the key `tasks`, which must be a list with at least one task.
    fn decode_tasks(&mut self, root: &YamlNode, list: Option<&YamlNode>) -> Vec<KinderTask> {
        let problems_before = self.problems.len();
        let task_nodes = self.decode_list(list);

        // If the value is not a list, `decode_list` has just reported that, and one message is enough.
        let is_already_reported = self.problems.len() > problems_before;
        if task_nodes.is_empty() && !is_already_reported {
            let position = list.unwrap_or(root).position;
            self.problems.push(Problem::at(
                position,
                "the workflow has no tasks; add at least one",
            ));
        }

        task_nodes
            .iter()
            .filter_map(|node| self.decode_task(node))
            .collect()
    }

    /// Decodes one task, which must have either `cmd` or `import`. Invalid values are reported and replaced by
    /// defaults. Returns `None` only if the node is not a map.
    fn decode_task(&mut self, node: &YamlNode) -> Option<KinderTask> {
        let problems_before = self.problems.len();
        let fields = self.decode_fields(node, &TASK_KEYS);
        let task = self.decode_task_values(node.position, &fields);

        // A missing `cmd` is only reported if the task has no other problem. Another problem, such as a misspelled
        // key, may be the reason why it is missing.
        let has_problems = self.problems.len() > problems_before;
        if task.is_import() {
            self.check_keys_of_import(&fields);
        } else if task.cmd.text.is_empty() && !has_problems {
            self.report(
                task.cmd.position.unwrap_or(node.position),
                "this task has neither `cmd` nor `import`",
                "set the command to run, or the file to import tasks from",
            );
        }

        // A node that is not a map has no fields, so it has been reported above: for its type, or for a missing `cmd`.
        match node.value {
            YamlValue::Map(_) => Some(task),
            YamlValue::Scalar(_) | YamlValue::List(_) => None,
        }
    }

    /// Decodes the value of each key of the task at `position`. A key that is missing or wrong gets its default.
    fn decode_task_values(&mut self, position: Position, fields: &Fields<'_>) -> KinderTask {
        KinderTask {
            position,
            args: self.decode_text_list(fields.get("args")),
            name: self.decode_text(fields.get("name")),
            description: self.decode_text(fields.get("description")).text,
            dir: self.decode_text(fields.get("dir")).text,
            cmd: self.decode_text(fields.get("cmd")),
            import: self.decode_text(fields.get("import")),
            force: self.decode_bool(fields.get("force")),
            ignore_error: self.decode_bool(fields.get("ignoreError")),
            timeout: self.decode_timeout(fields.get("timeout")),
        }
    }

    /// Reports the keys that a task with `import` must not have. As in kinder, a key with an empty, false or zero value
    /// counts as missing.
    fn check_keys_of_import(&mut self, fields: &Fields<'_>) {
        for key in KEYS_REFUSED_WITH_IMPORT {
            if let Some(entry) = fields.entries.get(key)
                && !is_go_zero_value(&entry.node)
            {
                let message = format!("a task with `import` cannot have `{key}`");
                self.report(
                    entry.key_position,
                    message,
                    "set it in the tasks of the imported file",
                );
            }
        }
    }

    /// Decodes a value as text; a number, a boolean or null is converted. A missing key gives an empty text without a
    /// position.
    fn decode_text(&mut self, node: Option<&YamlNode>) -> RawText {
        let Some(node) = node else {
            return RawText::default();
        };

        let text = match &node.value {
            YamlValue::Scalar(scalar) => scalar_text(scalar),
            YamlValue::List(_) | YamlValue::Map(_) => {
                self.problems.push(wrong_type(node, "a string"));
                String::new()
            }
        };
        RawText {
            text,
            position: Some(node.position),
        }
    }

    /// Decodes a map whose values are texts. A missing key and null are an empty map.
    fn decode_text_map(&mut self, node: Option<&YamlNode>) -> BTreeMap<String, RawText> {
        let Some(node) = node else {
            return BTreeMap::new();
        };
        if !is_map_or_null(node) {
            self.problems.push(wrong_type(node, "a map of texts"));
            return BTreeMap::new();
        }

        node.entries()
            .iter()
            .map(|entry| (entry.key.clone(), self.decode_text(Some(&entry.node))))
            .collect()
    }

    fn decode_text_list(&mut self, node: Option<&YamlNode>) -> Vec<RawText> {
        self.decode_list(node)
            .iter()
            .map(|item| self.decode_text(Some(item)))
            .collect()
    }

    /// The items of a list. A missing key and null are an empty list; any other value is reported.
    fn decode_list<'n>(&mut self, node: Option<&'n YamlNode>) -> &'n [YamlNode] {
        let Some(node) = node else { return &[] };

        match &node.value {
            YamlValue::List(items) => items,
            _ if is_null(node) => &[],
            _ => {
                self.problems.push(wrong_type(node, "a list"));
                &[]
            }
        }
    }

    /// Decodes a boolean. A missing key or null gives `false`. A value of any other type is reported, and also gives
    /// `false`.
    fn decode_bool(&mut self, node: Option<&YamlNode>) -> bool {
        let Some(node) = node else { return false };

        match typed_value(node) {
            PlainScalar::Bool(value) => value,
            PlainScalar::Null => false,
            _ => {
                let mut problem = wrong_type(node, "true or false");
                if quoted_text(node).is_some() {
                    problem = problem.with_help("remove the quotes");
                }
                self.problems.push(problem);
                false
            }
        }
    }

    /// Decodes a task's timeout. A missing key gives the default. An invalid value is reported, and also gives the
    /// default.
    fn decode_timeout(&mut self, node: Option<&YamlNode>) -> Duration {
        let Some(node) = node else {
            return DEFAULT_TASK_TIMEOUT;
        };

        let YamlValue::Scalar(scalar) = &node.value else {
            let problem = wrong_type(node, "a duration");
            self.problems.push(problem.with_help(TIMEOUT_HELP));
            return DEFAULT_TASK_TIMEOUT;
        };

        match parse_timeout(node, &scalar.text) {
            Ok(timeout) => timeout,
            Err(error) => {
                self.report(node.position, error.to_string(), TIMEOUT_HELP);
                DEFAULT_TASK_TIMEOUT
            }
        }
    }
}

#[derive(Debug, Error)]
enum TimeoutError {
    #[error(transparent)]
    Syntax(#[from] DurationError),
    #[error("{0} is not a duration")]
    OutOfRange(i128),
    #[error("{text:?} is negative; a timeout must be positive")]
    Negative { text: String },
}

/// Parses a timeout as kinder does. Zero and null mean the default. `text` is the node's text as it is written.
fn parse_timeout(node: &YamlNode, text: &str) -> Result<Duration, TimeoutError> {
    let nanoseconds = parse_nanoseconds(node, text)?;

    match u64::try_from(nanoseconds) {
        Ok(0) => Ok(DEFAULT_TASK_TIMEOUT),
        Ok(nanoseconds) => Ok(Duration::from_nanos(nanoseconds)),
        Err(_) => Err(TimeoutError::Negative {
            text: text.to_owned(),
        }),
    }
}

/// Reads a number as nanoseconds, and a text as one of Go's durations, such as `5m`.
fn parse_nanoseconds(node: &YamlNode, text: &str) -> Result<i64, TimeoutError> {
    match typed_value(node) {
        PlainScalar::Null => Ok(0),
        PlainScalar::Int(number) => {
            i64::try_from(number).map_err(|_| TimeoutError::OutOfRange(number))
        }
        #[expect(clippy::cast_possible_truncation, reason = "Go does the same")]
        PlainScalar::Float(number) if number.is_finite() => Ok(number as i64),
        PlainScalar::Float(_) | PlainScalar::Bool(_) => Err(DurationError::invalid(text).into()),
        PlainScalar::Text => Ok(parse_go_duration(text)?),
    }
}

/// Returns what YAML 1.1 reads an unquoted scalar as: null, a boolean, a number or text. Quoted scalars, lists and
/// maps are all reported as text.
fn typed_value(node: &YamlNode) -> PlainScalar {
    match &node.value {
        YamlValue::Scalar(scalar) if scalar.style == ScalarStyle::Plain => {
            classify_plain_scalar(&scalar.text)
        }
        _ => PlainScalar::Text,
    }
}

fn quoted_text(node: &YamlNode) -> Option<&str> {
    match &node.value {
        YamlValue::Scalar(scalar) if scalar.style != ScalarStyle::Plain => Some(&scalar.text),
        _ => None,
    }
}

pub(super) fn is_number_one(node: &YamlNode) -> bool {
    [PlainScalar::Int(1), PlainScalar::Float(1.0)].contains(&typed_value(node))
}

fn is_null(node: &YamlNode) -> bool {
    typed_value(node) == PlainScalar::Null
}

fn is_map_or_null(node: &YamlNode) -> bool {
    matches!(node.value, YamlValue::Map(_)) || is_null(node)
}

/// Whether a value is empty, `false`, 0 or null. Go decodes these to its zero value, which kinder cannot tell from a
/// missing key.
fn is_go_zero_value(node: &YamlNode) -> bool {
    match &node.value {
        // No key of a task takes a map, so even `{}` is not a zero value.
        YamlValue::Map(_) => false,
        YamlValue::List(items) => items.is_empty(),
        YamlValue::Scalar(scalar) => {
            scalar.text.is_empty()
                || matches!(
                    typed_value(node),
                    PlainScalar::Null | PlainScalar::Bool(false) | PlainScalar::Int(0)
                )
        }
    }
}

/// Returns the problem for a node that has the wrong type. `expected` describes the right type, such as "a list".
fn wrong_type(node: &YamlNode, expected: &str) -> Problem {
    let actual = match &node.value {
        YamlValue::Map(_) => "a map".into(),
        YamlValue::List(_) => "a list".into(),
        _ if is_null(node) => "nothing".into(),
        YamlValue::Scalar(scalar) => format!("{:?}", truncate_for_message(&scalar.text)),
    };
    Problem::at(
        node.position,
        format!("this is {actual}, expected {expected}"),
    )
}

fn truncate_for_message(text: &str) -> String {
    let start: String = text.chars().take(MAX_QUOTED_CHARS).collect();
    if start.len() < text.len() {
        start + "…"
    } else {
        start
    }
}
