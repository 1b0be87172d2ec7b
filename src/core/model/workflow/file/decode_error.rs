//! Errors that serde finds in a tree, in plain words and with advice.

use std::fmt;

use serde::de::{self, Expected, Unexpected};
use thiserror::Error;

use super::{MapEntry, Position, Problem, YamlNode, closest_name};
use crate::event::Harm;
use crate::retired_keys::upgrade_step_for;

/// Keys that are often not indented far enough, with the keys that they belong to.
const PARENT_KEYS: [(&str, &str); 23] = [
    ("harm", "breaks"),
    ("nodes", "join, exec, wait, restart or reset"),
    ("order", "join or scale"),
    ("inFlight", "join"),
    ("jitter", "join"),
    ("command", "exec"),
    ("script", "exec"),
    ("output", "exec"),
    ("exitCode", "exec"),
    ("from", "copy"),
    ("to", "copy"),
    ("time", "wait"),
    ("until", "wait"),
    ("within", "wait"),
    ("tasks", "group"),
    ("keepGoing", "group"),
    ("controlPlanes", "cluster, or scale in a task"),
    ("workers", "cluster, or scale in a task"),
    ("members", "expect"),
    ("promotion", "expect"),
    ("voters", "members"),
    ("learners", "members"),
    ("ready", "nodes in expect"),
];

/// Keys that get a single value by mistake, each with the key below it that takes this value.
const INNER_KEYS: [(&str, &str); 16] = [
    ("moveLeader", "to"),
    ("lostWrites", "max"),
    ("staleReads", "max"),
    ("writeGap", "max"),
    ("promotion", "max"),
    ("failedCalls", "throughApi"),
    ("members", "voters"),
    ("nodes", "ready"),
    ("progress", "within"),
    ("wait", "time"),
    ("join", "nodes"),
    ("reset", "nodes"),
    ("restart", "nodes"),
    ("replace", "nodes"),
    ("upgrade", "to"),
    ("etcd", "version"),
];

/// Steps that people guess, each with what to write. A similar name would mislead: `delete` removes the whole cluster.
const GUESSED_STEPS: [(&str, &str); 5] = [
    ("drain", "reset: {nodes: cp2, only: [drain]}"),
    ("deleteNode", "reset: {nodes: cp2, only: [node-object]}"),
    ("moveLeader", "member: {moveLeader: {to: cp2}}"),
    ("removeMember", "member: {remove: {node: cp2}}"),
    ("kill", "fault: {do: {kill: {what: etcd, nodes: cp2}}}"),
];

/// Separates the help text in an error of a type, as in `no unit\nhelp: write it as in 20s`: serde only passes on one text.
const HELP_SEPARATOR: &str = "\nhelp: ";

#[derive(Debug, Error)]
#[error("{message}")]
pub(super) struct DecodeError {
    pub(super) message: String,
    help: Option<String>,
    /// Unset until the error passes the node that it is about.
    position: Option<Position>,
    /// The id of that node, which has to be removed so that the rest can be read.
    pub(super) node_id: Option<usize>,
    pub(super) missing_key: Option<&'static str>,
    is_reported: bool,
    expects_map: bool,
}

impl DecodeError {
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            help: None,
            position: None,
            node_id: None,
            missing_key: None,
            is_reported: false,
            expects_map: false,
        }
    }

    /// An error whose cause was reported before.
    pub(super) fn already_reported() -> Self {
        Self {
            is_reported: true,
            ..Self::new("")
        }
    }

    pub(super) fn for_missing_key(key: &'static str, message: String) -> Self {
        Self {
            missing_key: Some(key),
            ..Self::new(message)
        }
    }

    pub(super) fn for_unknown_key(key: &str, known: &[&'static str]) -> Self {
        if let Some(upgrade_step) = upgrade_step_for(key) {
            return Self::new(format!("the key `{key}` is retired")).with_help(upgrade_step);
        }
        Self::new(format!("unknown key `{key}`")).with_help(advise_on_unknown_key(key, known))
    }

    pub(super) fn with_help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// If the error is about the whole value of `entry`, and that is a common wrong guess, shows what to write.
    pub(super) fn with_correction_of(self, entry: &MapEntry) -> Self {
        if self.node_id != Some(entry.node.id) {
            return self;
        }
        let key = entry.key.as_str();
        let inner_key = INNER_KEYS.iter().find(|(outer, _)| *outer == key);

        let value = entry.node.as_scalar().map(|scalar| &*scalar.text);
        match (key, value, inner_key) {
            ("ready", Some("all"), _) => self.with_help("write the number of nodes, as in `ready: 3`"),
            ("kubeadm", None, _) if !entry.node.entries().is_empty() => self.with_help(
                "write `kubeadm: |`, and below it kubeadm's documents as text, each with its `kind`",
            ),
            ("wait", Some(state), _) if self.expects_map && state.starts_with(char::is_alphabetic) => {
                self.with_help(format!("write `wait: {{until: {state}}}`"))
            }
            (_, Some(value), Some((_, inner))) if self.expects_map && !value.is_empty() => {
                self.with_help(format!("write `{key}: {{{inner}: {value}}}`"))
            }
            _ => self,
        }
    }

    pub(super) fn at_node(self, node: &YamlNode) -> Self {
        self.locate(node, node.position)
    }

    pub(super) fn at_key(self, entry: &MapEntry) -> Self {
        self.locate(&entry.node, entry.key_position)
    }

    /// The error as it is shown to the user; `None` if its cause has been reported already.
    pub(super) fn into_problem(self) -> Option<Problem> {
        if self.is_reported {
            return None;
        }
        Some(Problem {
            position: self.position,
            help: self.help,
            ..Problem::without_position(self.message)
        })
    }

    /// Attributes the error to `node` at `position`, unless it already has a position. An error travels outwards
    /// through the tree, so the first node to claim it is the one that caused it.
    fn locate(mut self, node: &YamlNode, position: Position) -> Self {
        if self.position.is_none() {
            self.position = Some(position);
            self.node_id = Some(node.id);
        }
        self
    }

    fn mismatch(expected: &dyn Expected, found: &str) -> Self {
        let expected = expected.to_string();
        Self {
            expects_map: in_plain_words(&expected).starts_with("a map"),
            ..Self::new(format!(
                "expected {}, found {found}",
                in_plain_words(&expected)
            ))
        }
    }
}

impl de::Error for DecodeError {
    /// Converts the error with which a type has refused a value. serde passes it on as a single text, so any advice
    /// after [`HELP_SEPARATOR`] is split off again here.
    fn custom<T: fmt::Display>(error: T) -> Self {
        let text = error.to_string();
        match text.split_once(HELP_SEPARATOR) {
            Some((message, help)) => Self::new(message).with_help(help),
            None => Self::new(text),
        }
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let found = match found {
            Unexpected::Map => "a map",
            Unexpected::Seq => "a list",
            Unexpected::Str(text) => &format!("{text:?}"),
            Unexpected::Unit => "nothing",
            Unexpected::UnitVariant => "a single word",
            _ => "something else",
        };
        Self::mismatch(expected, found)
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let found = match found {
            Unexpected::Unsigned(number) => number.to_string(),
            other => other.to_string(),
        };
        Self::mismatch(expected, &found)
    }

    fn unknown_field(field: &str, known: &'static [&'static str]) -> Self {
        Self::for_unknown_key(field, known)
    }

    fn unknown_variant(variant: &str, known: &'static [&'static str]) -> Self {
        let help = advise_on_unknown_value(variant, known);
        Self::new(format!("{variant:?} is not a valid value")).with_help(help)
    }

    fn missing_field(field: &'static str) -> Self {
        let error = Self::for_missing_key(field, format!("the key `{field}` is missing"));
        match field {
            "version" => error.with_help("add `version: 2` at the top of a workflow"),
            _ => error,
        }
    }
}

/// Each kind of harm whose invariant has a name that is easily taken for it.
const HARM_AND_INVARIANT: [(Harm, &str); 7] = [
    (Harm::LostWrites, "damage-lost-writes"),
    (Harm::SecondCluster, "one-cluster"),
    (Harm::Crash, "no-etcd-crash"),
    (Harm::Alarm, "no-alarm"),
    (Harm::StaleReads, "fresh-reads"),
    (Harm::BrokenWatch, "complete-watches"),
    (Harm::WrongAnswers, "any-api-server"),
];

fn advise_on_unknown_value(value: &str, known: &[&'static str]) -> String {
    for (harm, invariant) in HARM_AND_INVARIANT {
        let harm = harm.as_str();
        if value == invariant && known.contains(&harm) {
            return format!("that is an invariant; the harm that it reports is {harm:?}");
        }
        if value == harm && known.contains(&invariant) {
            return format!(
                "that is a kind of harm, for a task's `breaks`; the invariant that reports it is {invariant:?}"
            );
        }
    }

    // Verdicts have these names, but most of them are no invariant.
    let mut kinds_of_damage = Harm::DAMAGE.into_iter();
    if let Some(damage) = kinds_of_damage.find(|it| it.check_id().is_invariant(value)) {
        return format!(
            "give the task that does this `breaks` with `harm: [{}]`",
            damage.as_str()
        );
    }

    let valid_values = format!("valid values: {}", known.join(", "));
    match closest_name(value, known.iter().copied()) {
        Some(meant) => format!("did you mean {meant:?}? {valid_values}"),
        None => valid_values,
    }
}

/// Returns the most specific advice for a key that is not among the `known` keys of its map. If the key is neither a
/// common mistake nor a typo, the advice lists the known keys.
fn advise_on_unknown_key(key: &str, known: &[&'static str]) -> String {
    if matches!(key, "args" | "dir") && known.contains(&"cmd") {
        return format!("`{key}` belongs to `cmd`");
    }
    let is_fault_or_partition = known.contains(&"do") || known.contains(&"oneWay");
    if matches!(key, "for" | "duration") && is_fault_or_partition {
        return "to say how long a fault lasts, write `until: 30s` next to `do`".into();
    }
    if key == "import" {
        return "import tasks in the file's own list, not in a group".into();
    }
    if key == "breaks" {
        return "write it next to the `name` of the task that does the harm".into();
    }
    if key.contains("{{") {
        return "a key cannot be a template, only a value can".into();
    }
    if known.contains(&"reset")
        && let Some((_, step)) = GUESSED_STEPS.iter().find(|(guess, _)| *guess == key)
    {
        return format!("write it as in `{step}`");
    }
    if let Some(meant) = closest_name(key, known.iter().copied()) {
        return format!("did you mean `{meant}`?");
    }
    if let Some(parents) = usual_parents_of(key)
        && parents
            .split([' ', ','])
            .any(|parent| known.contains(&parent))
    {
        return format!("`{key}` is a key of {parents}: indent it below that");
    }
    if known.is_empty() {
        return "this takes no keys: write `{}`".into();
    }
    format!("valid keys: {}", known.join(", "))
}

/// The keys below which this key usually stands, in words: `join or scale` for `order`.
fn usual_parents_of(key: &str) -> Option<&'static str> {
    let (_, parents) = PARENT_KEYS.into_iter().find(|(child, _)| *child == key)?;
    Some(parents)
}

/// Translates serde's terms for what it expects.
fn in_plain_words(expected: &str) -> &str {
    match expected {
        "a sequence" => "a list",
        // An enum variant with data, which a file writes as `variant: data`.
        "newtype variant" => "a map with this key",
        _ if expected.starts_with("struct ") => "a map",
        // "a nonzero u32", "a nonzero usize" and so on.
        _ if expected.starts_with("a nonzero u") => "an integer, 1 or more",
        _ => expected,
    }
}
