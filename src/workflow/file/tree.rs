//! YAML as a tree with positions. YAML 1.1 and 1.2 differ in the types of unquoted scalars; here, this only matters for keys.

use std::collections::HashMap;
use std::ops::Range;

use granit_parser::{Event, Parser, ScalarStyle, Span};

use super::{Place, Problem, advice, yaml11};
use crate::workflow::limits::{DEPTH, EXPANDED_SIZE, MAX_PROBLEMS, VALUES};

/// How much a part of a file amounts to, with its aliases expanded.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Amount {
    pub(crate) values: usize,
    pub(crate) bytes: usize,
}

impl Amount {
    fn add(&mut self, other: Self) {
        self.values += other.values;
        self.bytes += other.bytes;
    }

    fn check(self, place: Place) -> Result<(), Problem> {
        VALUES.check(self.values, place)?;
        EXPANDED_SIZE.check(self.bytes, place)
    }

    pub(super) fn is_above_limits(self) -> bool {
        self.values > VALUES.max || self.bytes > EXPANDED_SIZE.max
    }
}

/// How YAML is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// Version 2: one document, no tags, keys are used literally.
    Yaml12,
    /// kinder's: only the first document is read, unquoted keys have their YAML meaning (`yes` is `true`), and `!!str` makes a text.
    Yaml11,
}

/// A value with its position.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    /// Unique, except for copies made by aliases and imports.
    pub(crate) id: usize,
    /// Its position; for a map or a list, its first line.
    pub(crate) place: Place,
    pub(crate) value: Value,
}

#[derive(Clone, Debug)]
pub(crate) enum Value {
    Scalar(Text),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

/// A scalar. The reader decides its type.
#[derive(Clone, Debug)]
pub(crate) struct Text {
    pub(crate) text: String,
    pub(crate) style: Style,
}

/// How a scalar was written, which limits the types it can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    /// Unquoted: can also be a number, a boolean or null.
    Plain,
    /// Quoted: always a text.
    Quoted,
    /// The result of a template: any type except null.
    Written,
    /// The result of a template that failed, which is reported already.
    Broken,
}

impl Text {
    /// Whether there is no value.
    pub(crate) fn is_null(&self) -> bool {
        self.style == Style::Plain
            && matches!(self.text.as_str(), "" | "~" | "null" | "Null" | "NULL")
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) key: String,
    /// Whether the key is unquoted.
    plain: bool,
    pub(crate) at: Place,
    pub(crate) node: Node,
}

/// One element of a [`Path`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seg {
    Key(&'static str),
    Index(usize),
}

/// The path from the root to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Path(pub(crate) Vec<Seg>);

impl Path {
    /// This path plus a key.
    pub(crate) fn key(&self, key: &'static str) -> Self {
        self.with(Seg::Key(key))
    }

    /// This path plus an index.
    pub(crate) fn index(&self, index: usize) -> Self {
        self.with(Seg::Index(index))
    }

    fn with(&self, seg: Seg) -> Self {
        Self(self.0.iter().copied().chain([seg]).collect())
    }
}

impl Node {
    /// The value of a key.
    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        self.entry(key).map(|entry| &entry.node)
    }

    /// The value of a key, to change it.
    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut Self> {
        let Value::Map(entries) = &mut self.value else {
            return None;
        };
        entries
            .iter_mut()
            .find(|entry| entry.key == key)
            .map(|entry| &mut entry.node)
    }

    /// The entries of a map.
    pub(crate) fn entries(&self) -> &[Entry] {
        if let Value::Map(entries) = &self.value {
            entries
        } else {
            &[]
        }
    }

    fn entry(&self, key: &str) -> Option<&Entry> {
        self.entries().iter().find(|entry| entry.key == key)
    }

    /// The value as JSON without some keys. Read as YAML, it gives the same tree again.
    pub(crate) fn json(&self, without: &[&str]) -> serde_json::Value {
        match &self.value {
            Value::List(items) => items.iter().map(|item| item.json(&[])).collect(),
            Value::Map(entries) => {
                let others = entries
                    .iter()
                    .filter(|entry| !without.contains(&entry.key.as_str()));
                others
                    .map(|entry| (entry.key.clone(), entry.node.json(&[])))
                    .collect()
            }
            Value::Scalar(text) if text.is_null() => serde_json::Value::Null,
            Value::Scalar(Text {
                text,
                style: Style::Quoted,
            }) => text.clone().into(),
            Value::Scalar(Text { text, .. }) => match text.as_str() {
                "true" | "True" | "TRUE" => true.into(),
                "false" | "False" | "FALSE" => false.into(),
                // `010` and `1.30` must not change
                number => number
                    .parse::<u64>()
                    .ok()
                    .filter(|n| n.to_string() == *number)
                    .map_or_else(|| text.clone().into(), Into::into),
            },
        }
    }

    /// The position of the value at a path or, if it does not exist, of its closest existing parent.
    pub(crate) fn find(&self, path: &Path) -> Place {
        let (mut node, mut place) = (self, self.place);
        for seg in &path.0 {
            let next = match (seg, &node.value) {
                (Seg::Key(key), Value::Map(_)) => {
                    node.entry(key).map(|entry| match &entry.node.value {
                        Value::Scalar(text) if !text.is_null() => (&entry.node, entry.node.place),
                        _ => (&entry.node, entry.at),
                    })
                }
                (Seg::Index(index), Value::List(items)) => {
                    items.get(*index).map(|item| (item, item.place))
                }
                (Seg::Key(_) | Seg::Index(_), _) => None,
            };
            match next {
                Some((found, at)) => (node, place) = (found, at),
                None => break,
            }
        }
        place
    }

    /// What this node and those below it amount to.
    pub(crate) fn amount(&self) -> Amount {
        let mut total = Amount {
            values: 1,
            bytes: 0,
        };
        match &self.value {
            Value::Scalar(text) => total.bytes = text.text.len(),
            Value::List(items) => items.iter().for_each(|item| total.add(item.amount())),
            Value::Map(entries) => {
                for entry in entries {
                    total.add(Amount {
                        values: 1,
                        bytes: entry.key.len(),
                    });
                    total.add(entry.node.amount());
                }
            }
        }
        total
    }
}

/// A parsed document whose keys are not interpreted yet: the dialect may depend on its content.
pub(crate) struct Tree {
    /// Its values, with literal keys.
    pub(crate) raw: Node,
    problems: Vec<Problem>,
    /// Errors that only apply to YAML 1.2.
    strict: Vec<Problem>,
}

impl Tree {
    /// The values in a dialect. Errors are added to `problems`. `text` is the parsed text.
    pub(crate) fn read_as(self, dialect: Dialect, text: &str, problems: &mut Vec<Problem>) -> Node {
        let mut root = self.raw;
        problems.extend(self.problems);
        if dialect == Dialect::Yaml12 {
            problems.extend(self.strict);
        }
        read_keys(&mut root, dialect, text, problems);
        root
    }
}

/// Interprets all keys, and removes duplicates.
fn read_keys(node: &mut Node, dialect: Dialect, text: &str, problems: &mut Vec<Problem>) {
    let entries = match &mut node.value {
        Value::Scalar(_) => return,
        Value::List(items) => {
            return items
                .iter_mut()
                .for_each(|item| read_keys(item, dialect, text, problems));
        }
        Value::Map(entries) => entries,
    };
    let mut first_places: HashMap<String, Place> = HashMap::new();
    for mut entry in std::mem::take(entries) {
        read_keys(&mut entry.node, dialect, text, problems);
        if dialect == Dialect::Yaml12 && entry.plain && entry.key == "<<" {
            let problem = Problem::at(entry.at, "merge keys are not supported");
            problems
                .push(problem.help("write the keys out, or let an alias stand for a whole value"));
            continue;
        }
        if dialect == Dialect::Yaml11 && entry.plain {
            let Some(key) = yaml11::key(&entry.key) else {
                problems.push(
                    Problem::at(entry.at, "this cannot be a key")
                        .help("put it into quotes if it is a name"),
                );
                continue;
            };
            entry.key = key;
        }
        let Some(first) = first_places.get(&entry.key) else {
            first_places.insert(entry.key.clone(), entry.at);
            entries.push(entry);
            continue;
        };
        if problems.len() >= MAX_PROBLEMS {
            continue;
        }
        let line = 1 + text[..first.start].matches('\n').count();
        let problem = Problem::at(
            entry.at,
            format!("the key `{}` already exists in line {line}", entry.key),
        );
        problems.push(problem.help("remove one of them"));
    }
}

/// Parses one document, and adds what it amounts to.
///
/// # Errors
/// Errors that prevent reading the text.
pub(super) fn parse(
    file: usize,
    text: &str,
    first_id: usize,
    amount: &mut Amount,
) -> Result<Tree, Problem> {
    let mut builder = Builder {
        file,
        text,
        next_id: first_id,
        amount,
        line: 0..0,
        open: Vec::new(),
        anchors: HashMap::new(),
        root: None,
        problems: Vec::new(),
        strict: Vec::new(),
    };
    let mut documents = 0;
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|e| {
            let at = e.marker().byte_offset().unwrap_or(0).min(text.len());
            advice::syntax_error(
                &e.info(),
                Place {
                    file,
                    start: at,
                    end: at,
                },
                text,
            )
        })?;
        if let Event::DocumentStart(..) = event {
            documents += 1;
            if documents == 2 {
                let place = builder.place(&span);
                if has_content(&text[place.start..]) {
                    let problem = Problem::at(place, "a second document begins here");
                    builder.strict.push(problem.help(
                        "a workflow file has one document; move the other one to its own file",
                    ));
                }
                break;
            }
        }
        builder.event(event, &span)?;
    }
    let raw = builder.root.ok_or_else(|| {
        Problem::at(
            Place {
                file,
                start: 0,
                end: 0,
            },
            "the file has no content",
        )
    })?;
    Ok(Tree {
        raw,
        problems: builder.problems,
        strict: builder.strict,
    })
}

/// Whether a text has more than markers of documents and comments.
fn has_content(text: &str) -> bool {
    text.lines().any(|line| {
        !matches!(
            line.split('#').next().unwrap_or_default().trim(),
            "" | "---" | "..."
        )
    })
}

struct Builder<'a> {
    file: usize,
    text: &'a str,
    next_id: usize,
    /// Of this file and the earlier ones.
    amount: &'a mut Amount,
    /// From a recent position to the end of its line. A file in JSON may be one long line.
    line: Range<usize>,
    open: Vec<Open>,
    anchors: HashMap<usize, Node>,
    root: Option<Node>,
    problems: Vec<Problem>,
    strict: Vec<Problem>,
}

/// A list or map whose end has not been parsed yet.
struct Open {
    node: Node,
    anchor: usize,
    /// In a map: the key whose value is parsed next.
    key: Option<(Text, Place)>,
}

impl Builder<'_> {
    fn place(&mut self, span: &Span) -> Place {
        let [start, mut end] = [span.start, span.end]
            .map(|marker| marker.byte_offset().unwrap_or(0).min(self.text.len()));
        if !self.line.contains(&start) {
            self.line = start
                ..self.text[start..]
                    .find('\n')
                    .map_or(self.text.len(), |at| start + at);
        }

        // A collection's own span may be empty or very long: use its first line.
        let line_end = self.line.end;
        end = end.clamp(start, line_end);
        if end == start {
            end = start + self.text[start..line_end].trim_end().len();
        }
        Place {
            file: self.file,
            start,
            end,
        }
    }

    fn event(&mut self, event: Event<'_>, span: &Span) -> Result<(), Problem> {
        let place = self.place(span);
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                let is_text = tag.as_ref().is_some_and(|tag| tag.suffix() == "str");
                if tag.is_some() {
                    let problems = if is_text {
                        &mut self.strict
                    } else {
                        &mut self.problems
                    };
                    problems.push(
                        Problem::at(place, "tags are not supported")
                            .help("remove the !tag: the type of a value follows from its key"),
                    );
                }
                let value = Value::Scalar(Text {
                    text: text.into_owned(),
                    style: if style == ScalarStyle::Plain && !is_text {
                        Style::Plain
                    } else {
                        Style::Quoted
                    },
                });
                let node = self.node(place, value)?;
                self.value(node, anchor, place)
            }
            Event::Alias(id) => match self.anchors.get(&id) {
                Some(anchored) => {
                    self.amount.add(anchored.amount());
                    self.amount.check(place)?;
                    let copy = Node {
                        place,
                        ..anchored.clone()
                    };
                    self.value(copy, 0, place)
                }
                None => Err(Problem::at(
                    place,
                    "an alias cannot be used inside the value that it refers to",
                )),
            },
            Event::SequenceStart(_, anchor, _) => {
                self.begin(place, Value::List(Vec::new()), anchor)
            }
            Event::MappingStart(_, anchor, _) => self.begin(place, Value::Map(Vec::new()), anchor),
            Event::SequenceEnd | Event::MappingEnd => {
                let open = self
                    .open
                    .pop()
                    .ok_or_else(|| Problem::at(place, "an end without a beginning"))?;
                let at = open.node.place;
                self.value(open.node, open.anchor, at)
            }
            // Stream markers; comments, anchors and aliases without a value are not requested from the parser.
            Event::StreamStart
            | Event::StreamEnd
            | Event::DocumentStart(..)
            | Event::DocumentEnd
            | _ => Ok(()),
        }
    }

    fn node(&mut self, place: Place, value: Value) -> Result<Node, Problem> {
        self.next_id += 1;
        self.amount.values += 1;
        self.amount.check(place)?;
        Ok(Node {
            id: self.next_id,
            place,
            value,
        })
    }

    fn begin(&mut self, place: Place, value: Value, anchor: usize) -> Result<(), Problem> {
        DEPTH.check(self.open.len() + 1, place)?;
        let node = self.node(place, value)?;
        self.open.push(Open {
            node,
            anchor,
            key: None,
        });
        Ok(())
    }

    /// Adds a complete value to the open list or map, as a key or as a value.
    fn value(&mut self, node: Node, anchor: usize, place: Place) -> Result<(), Problem> {
        if anchor != 0 {
            self.amount.add(node.amount());
            self.amount.check(place)?;
            self.anchors.insert(anchor, node.clone());
        }
        let Some(open) = self.open.last_mut() else {
            self.root = Some(node);
            return Ok(());
        };
        match &mut open.node.value {
            Value::List(items) => items.push(node),
            Value::Map(entries) => match open.key.take() {
                Some((key, at)) => entries.push(Entry {
                    key: key.text,
                    plain: key.style == Style::Plain,
                    at,
                    node,
                }),
                None => match node.value {
                    Value::Scalar(text) => open.key = Some((text, place)),
                    Value::List(_) | Value::Map(_)
                        if self.text[..place.start].ends_with('{')
                            || self.text[place.start..].starts_with("{{") =>
                    {
                        let problem = Problem::at(place, "this reads as a map in a map");
                        return Err(problem.help("a template needs quotes: \"{{ .vars.NAME }}\""));
                    }
                    _ => {
                        return Err(Problem::at(
                            place,
                            "a key must be a word, this is a list or a map",
                        ));
                    }
                },
            },
            Value::Scalar(_) => {}
        }
        Ok(())
    }
}
