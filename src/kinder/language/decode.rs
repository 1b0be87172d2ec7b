//! Decodes a file's tree as kinder's strict decoder does: keys in any case, numbers accepted as text, no unknown keys.

use std::collections::BTreeMap;
use std::time::Duration;

use super::duration;
use crate::workflow::expand::Raw;
use crate::workflow::file::{
    Entry, Node, Place, Plain, Problem, Style, Value, plain, suggestion, yaml11_text,
};

/// The timeout of a task that sets none.
const TASK_LIMIT: Duration = Duration::from_mins(5);

const TOP: [&str; 5] = ["version", "summary", "vars", "env", "tasks"];
const TASK: [&str; 9] = [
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

/// One file.
pub(super) struct File {
    pub(super) summary: String,
    pub(super) vars: BTreeMap<String, Raw>,
    pub(super) env: BTreeMap<String, Raw>,
    pub(super) tasks: Vec<Task>,
    pub(super) warnings: Vec<String>,
}

/// One task as it is written. A missing key is an empty text without a place.
#[derive(Clone, Debug)]
pub(super) struct Task {
    pub(super) place: Place,
    pub(super) name: Raw,
    pub(super) description: String,
    pub(super) dir: String,
    pub(super) cmd: Raw,
    pub(super) args: Vec<Raw>,
    pub(super) import: Raw,
    pub(super) force: bool,
    pub(super) ignore_error: bool,
    pub(super) limit: Duration,
}

/// The value of the key `version`, in upper or lower case.
pub(super) fn version(root: &Node) -> Option<&Node> {
    match &root.value {
        Value::Map(entries) => entries
            .iter()
            .find(|entry| entry.key.eq_ignore_ascii_case("version"))
            .map(|entry| &entry.node),
        _ => None,
    }
}

/// Decodes a file's tree; errors go to `problems`.
pub(super) fn file(root: &Node, problems: &mut Vec<Problem>) -> File {
    let mut read = Reader { problems };
    let entries = read.map(root, &TOP);
    let get = |key: &str| entries.get(key).map(|entry| &entry.node);
    read.version(root, get("version"));
    let before = read.problems.len();
    let tasks = read.list(get("tasks"));
    if tasks.is_empty() && read.problems.len() == before {
        let place = get("tasks").map_or(root.place, |node| node.place);
        read.problems.push(Problem::at(
            place,
            "the workflow has no tasks; add at least one",
        ));
    }
    let tasks = tasks.iter().filter_map(|task| read.task(task)).collect();
    File {
        summary: read.text(get("summary")).text,
        vars: read.texts(get("vars")),
        env: read.texts(get("env")),
        tasks,
        warnings: Vec::new(),
    }
}

struct Reader<'a> {
    problems: &'a mut Vec<Problem>,
}

impl Reader<'_> {
    fn wrong(&mut self, place: Place, what: impl Into<String>, help: &str) {
        let problem = Problem::at(place, what);
        self.problems.push(if help.is_empty() {
            problem
        } else {
            problem.help(help)
        });
    }

    fn unexpected(&mut self, node: &Node, expected: &str, help: &str) {
        self.wrong(
            node.place,
            format!("this is {}, expected {expected}", what(node)),
            help,
        );
    }

    /// The entries of a map, by the known names; others are reported.
    fn map<'n>(
        &mut self,
        node: &'n Node,
        known: &'static [&'static str],
    ) -> BTreeMap<&'static str, &'n Entry> {
        let entries = match &node.value {
            Value::Map(entries) => entries.as_slice(),
            _ if is_null(node) => &[],
            _ => {
                self.unexpected(node, &format!("a map of {}", known.join(", ")), "");
                &[]
            }
        };
        let mut found: BTreeMap<&'static str, &Entry> = BTreeMap::new();
        for entry in entries {
            // as Go's decoder does
            let Some(name) = known
                .iter()
                .find(|name| name.eq_ignore_ascii_case(&entry.key))
            else {
                let help = match suggestion(&entry.key, known.iter().copied()) {
                    Some(meant) => format!("did you mean `{meant}`?"),
                    None => format!("keys here are: {}", known.join(", ")),
                };
                self.wrong(entry.at, format!("unknown key `{}`", entry.key), &help);
                continue;
            };
            match found.get(name) {
                Some(first) => {
                    let what = format!(
                        "the key `{name}` already exists, as `{}`: case is ignored",
                        first.key
                    );
                    self.wrong(entry.at, what, "remove one of them");
                }
                None => drop(found.insert(name, entry)),
            }
        }
        found
    }

    fn version(&mut self, root: &Node, node: Option<&Node>) {
        let Some(node) = node else {
            self.wrong(
                root.place,
                "the key `version` is missing",
                "write `version: 1`",
            );
            return;
        };
        match &node.value {
            _ if is_one(node) => {}
            Value::Scalar(text) if text.style != Style::Plain => {
                self.wrong(
                    node.place,
                    format!("this is the text {:?}, expected the number 1", text.text),
                    "remove the quotes",
                );
            }
            _ => self.unexpected(node, "the number 1", ""),
        }
    }

    /// A text; numbers, booleans and null are converted.
    fn text(&mut self, node: Option<&Node>) -> Raw {
        let Some(node) = node else {
            return Raw::default();
        };
        let text = match &node.value {
            Value::Scalar(text) if text.style == Style::Plain => yaml11_text(&text.text),
            Value::Scalar(text) => text.text.clone(),
            Value::List(_) | Value::Map(_) => {
                self.unexpected(node, "a text", "");
                String::new()
            }
        };
        Raw {
            text,
            place: Some(node.place),
        }
    }

    /// A map of texts.
    fn texts(&mut self, node: Option<&Node>) -> BTreeMap<String, Raw> {
        let Some(node) = node else {
            return BTreeMap::new();
        };
        match &node.value {
            Value::Map(entries) => entries
                .iter()
                .map(|entry| (entry.key.clone(), self.text(Some(&entry.node))))
                .collect(),
            _ if is_null(node) => BTreeMap::new(),
            _ => {
                self.unexpected(node, "a map of texts", "");
                BTreeMap::new()
            }
        }
    }

    fn list<'n>(&mut self, node: Option<&'n Node>) -> &'n [Node] {
        let Some(node) = node else { return &[] };
        match &node.value {
            Value::List(items) => items,
            _ if is_null(node) => &[],
            _ => {
                self.unexpected(node, "a list", "");
                &[]
            }
        }
    }

    fn boolean(&mut self, node: Option<&Node>) -> bool {
        let Some(node) = node else { return false };
        match unquoted(node) {
            Plain::Bool(value) => value,
            Plain::Null => false,
            _ => {
                let is_quoted =
                    matches!(&node.value, Value::Scalar(text) if text.style != Style::Plain);
                self.unexpected(
                    node,
                    "true or false",
                    if is_quoted { "remove the quotes" } else { "" },
                );
                false
            }
        }
    }

    fn limit(&mut self, node: Option<&Node>) -> Duration {
        let Some(node) = node else { return TASK_LIMIT };
        let example =
            "write it with its unit, as in 30s, 5m or 1h30m; a number alone is nanoseconds";
        let Value::Scalar(text) = &node.value else {
            self.unexpected(node, "a duration", example);
            return TASK_LIMIT;
        };
        limit(node, &text.text).unwrap_or_else(|why| {
            self.wrong(node.place, why, example);
            TASK_LIMIT
        })
    }

    fn task(&mut self, node: &Node) -> Option<Task> {
        let before = self.problems.len();
        let entries = self.map(node, &TASK);
        let is_map = matches!(node.value, Value::Map(_));
        let get = |key: &str| entries.get(key).map(|entry| &entry.node);
        let args = self
            .list(get("args"))
            .iter()
            .map(|arg| self.text(Some(arg)))
            .collect();
        let task = Task {
            place: node.place,
            name: self.text(get("name")),
            description: self.text(get("description")).text,
            dir: self.text(get("dir")).text,
            cmd: self.text(get("cmd")),
            args,
            import: self.text(get("import")),
            force: self.boolean(get("force")),
            ignore_error: self.boolean(get("ignoreError")),
            limit: self.limit(get("timeout")),
        };
        if task.import.text.is_empty() {
            // what a task with errors seems to lack may be in the part that has the error
            if task.cmd.text.is_empty() && self.problems.len() == before {
                let place = task.cmd.place.unwrap_or(node.place);
                self.wrong(
                    place,
                    "this task has neither `cmd` nor `import`",
                    "say which program it runs, or which file's tasks take its place",
                );
            }
            return is_map.then_some(task);
        }
        for key in ["dir", "cmd", "args", "force", "timeout", "ignoreError"] {
            if let Some(entry) = entries.get(key).filter(|entry| is_set(&entry.node)) {
                self.wrong(
                    entry.at,
                    format!("a task with `import` cannot have `{key}`"),
                    "set it in the tasks of the imported file",
                );
            }
        }
        Some(task)
    }
}

/// The timeout that this value gives a task; the default if it is not valid.
pub(in crate::kinder) fn task_limit(node: &Node) -> Duration {
    Reader {
        problems: &mut Vec::new(),
    }
    .limit(Some(node))
}

/// A task's timeout; 0 means the default.
///
/// # Errors
/// Why it is not a duration.
fn limit(node: &Node, text: &str) -> Result<Duration, String> {
    let nanoseconds = match unquoted(node) {
        Plain::Null => 0,
        Plain::Int(n) => i64::try_from(n).map_err(|_| format!("{n} is not a duration"))?,
        #[expect(clippy::cast_possible_truncation, reason = "Go does the same")]
        Plain::Float(n) if n.is_finite() => n as i64,
        Plain::Float(_) | Plain::Bool(_) => return Err(format!("{text:?} is not a duration")),
        Plain::Text => duration::parse(text)?,
    };
    match u64::try_from(nanoseconds) {
        Ok(0) => Ok(TASK_LIMIT),
        Ok(n) => Ok(Duration::from_nanos(n)),
        Err(_) => Err(format!("{text:?} is negative; a timeout must be positive")),
    }
}

/// Does it differ from Go's zero value?
fn is_set(node: &Node) -> bool {
    match &node.value {
        Value::Map(_) => true,
        Value::List(items) => !items.is_empty(),
        Value::Scalar(text) => {
            !text.text.is_empty()
                && !matches!(
                    unquoted(node),
                    Plain::Null | Plain::Bool(false) | Plain::Int(0)
                )
        }
    }
}

/// The value of an unquoted scalar; everything else counts as text.
fn unquoted(node: &Node) -> Plain {
    match &node.value {
        Value::Scalar(text) if text.style == Style::Plain => plain(&text.text),
        _ => Plain::Text,
    }
}

/// Is it the number 1?
pub(super) fn is_one(node: &Node) -> bool {
    [Plain::Int(1), Plain::Float(1.0)].contains(&unquoted(node))
}

fn is_null(node: &Node) -> bool {
    unquoted(node) == Plain::Null
}

/// A value, described for an error message.
fn what(node: &Node) -> String {
    match &node.value {
        Value::Map(_) => "a map".into(),
        Value::List(_) => "a list".into(),
        _ if is_null(node) => "nothing".into(),
        Value::Scalar(text) => format!("{:?}", start(&text.text)),
    }
}

/// The start of a text, for an error message: a file that is not YAML is one long text.
fn start(text: &str) -> String {
    let start: String = text.chars().take(60).collect();
    if start.len() < text.len() {
        start + "…"
    } else {
        start
    }
}
