//! Builds the tree from the events of the YAML parser.

use std::collections::HashMap;
use std::ops::Range;

use granit_parser::{Event, Parser, ScanError, Span, Tag};

use super::syntax_advice::explain_syntax_error;
use super::tree::{BlockStyle, TreeSize};
use super::{
    Dialect, MapEntry, Position, Problem, ScalarStyle, YamlNode, YamlScalar, YamlValue, yaml11_key,
};
use crate::workflow::limits::{DEPTH_LIMIT, MAX_PROBLEMS};

/// The parser's anchor id for a value without an anchor.
const NO_ANCHOR: usize = 0;

/// A parsed document whose keys are not interpreted yet: the dialect may depend on its content.
pub struct Document {
    /// Its values, with literal keys.
    pub raw_root: YamlNode,
    problems: Vec<Problem>,
    /// Errors that only apply to YAML 1.2.
    yaml12_problems: Vec<Problem>,
}

impl Document {
    /// Finishes reading the document by the rules of a YAML dialect: spells its keys as that dialect reads them, and
    /// removes invalid and duplicate ones. All errors that apply in the dialect are added to `problems`. `text` is the
    /// text that was parsed.
    pub fn into_tree(self, dialect: Dialect, text: &str, problems: &mut Vec<Problem>) -> YamlNode {
        problems.extend(self.problems);
        if dialect == Dialect::Yaml12 {
            problems.extend(self.yaml12_problems);
        }

        let mut root = self.raw_root;
        KeyNormalizer {
            dialect,
            text,
            problems,
        }
        .visit(&mut root);
        root
    }
}

/// Gives keys the meaning that they have in a dialect, and removes invalid ones and duplicates.
struct KeyNormalizer<'a> {
    dialect: Dialect,
    text: &'a str,
    problems: &'a mut Vec<Problem>,
}

impl KeyNormalizer<'_> {
    fn visit(&mut self, node: &mut YamlNode) {
        match &mut node.value {
            YamlValue::Scalar(_) => {}
            YamlValue::List(items) => {
                for item in items {
                    self.visit(item);
                }
            }
            YamlValue::Map(entries) => self.visit_map(entries),
        }
    }

    /// Interprets the keys of a map and of all maps below it. Entries whose key is invalid or repeated are reported and dropped.
    fn visit_map(&mut self, entries: &mut Vec<MapEntry>) {
        let mut first_positions: HashMap<String, Position> = HashMap::new();
        for mut entry in std::mem::take(entries) {
            self.visit(&mut entry.node);

            if let Err(problem) = self.interpret_key(&mut entry) {
                self.problems.push(problem);
            } else if let Some(first) = first_positions.get(&entry.key) {
                self.report_duplicate(&entry, *first);
            } else {
                first_positions.insert(entry.key.clone(), entry.key_position);
                entries.push(entry);
            }
        }
    }

    /// Applies the dialect's rules to a key without quotes. YAML 1.1 rewrites it by its type, so that `yes` becomes `true`. In YAML 1.2 it
    /// stays as it is, and only the merge key `<<` is refused.
    fn interpret_key(&self, entry: &mut MapEntry) -> Result<(), Problem> {
        if !entry.is_key_plain {
            return Ok(());
        }

        match self.dialect {
            Dialect::Yaml12 => refuse_merge_key(entry),
            Dialect::Yaml11 => rewrite_as_yaml11_key(entry),
        }
    }

    /// Reports that the key of `entry` already occurs in the same map, at `first`.
    fn report_duplicate(&mut self, entry: &MapEntry, first: Position) {
        // further errors are not shown anyway, and finding the line number is slow in a large file
        if self.problems.len() >= MAX_PROBLEMS {
            return;
        }

        let message = format!(
            "the key `{}` already exists in line {}",
            entry.key,
            first.line_in(self.text)
        );
        self.problems
            .push(Problem::at(entry.key_position, message).with_help("remove one of them"));
    }
}

fn refuse_merge_key(entry: &MapEntry) -> Result<(), Problem> {
    if entry.key == "<<" {
        let problem = Problem::at(entry.key_position, "merge keys are not supported");
        return Err(
            problem.with_help("write the keys out, or let an alias stand for a whole value")
        );
    }
    Ok(())
}

fn rewrite_as_yaml11_key(entry: &mut MapEntry) -> Result<(), Problem> {
    let Some(key) = yaml11_key(&entry.key) else {
        let problem = Problem::at(entry.key_position, "this cannot be a key");
        return Err(problem.with_help("put it into quotes if it is a name"));
    };
    entry.key = key;
    Ok(())
}

/// Parses the first YAML document of a text into a tree with positions. `file` is the index of the text among all files of the workflow.
/// The nodes get ids above `node_id_offset`, and their size is added to `total_size`, which is limited for all files together.
///
/// # Errors
/// A syntax error or an exceeded limit. Lesser errors are kept in the document.
pub(super) fn parse_document(
    file: usize,
    text: &str,
    node_id_offset: usize,
    total_size: &mut TreeSize,
) -> Result<Document, Problem> {
    let mut builder = TreeBuilder::new(file, text, node_id_offset, total_size);

    let mut document_count = 0;
    for parsed in Parser::new_from_str(text) {
        let (event, span) = parsed.map_err(|error| syntax_problem(&error, file, text))?;
        let position = builder.position_of(&span);

        if let Event::DocumentStart(..) = event {
            document_count += 1;
        }
        if document_count > 1 {
            builder.report_second_document(position);
            break;
        }
        builder.add_event(event, position)?;
    }

    builder.finish()
}

/// Parses each document of a text that is meant for another program, and leaves out empty ones. Keys stay as they are
/// written, also repeated ones, and tags are ignored. The documents' size is added to `total_size`.
///
/// # Errors
/// A syntax error or an exceeded limit.
pub(super) fn parse_all_documents(
    file_index: usize,
    text: &str,
    total_size: &mut TreeSize,
) -> Result<Vec<YamlNode>, Problem> {
    let node_id_offset = 0;
    let mut builder = TreeBuilder::new(file_index, text, node_id_offset, total_size);

    let mut documents = Vec::new();
    for parsed in Parser::new_from_str(text) {
        let (event, span) = parsed.map_err(|error| syntax_problem(&error, file_index, text))?;
        if let Event::DocumentEnd = event {
            // The earlier events have completed the tree of this document.
            documents.extend(builder.root.take());
        }
        let position = builder.position_of(&span);
        builder.add_event(event, position)?;
    }

    documents.retain(|root| !is_empty_document(root));
    Ok(documents)
}

fn is_empty_document(root: &YamlNode) -> bool {
    root.as_scalar().is_some_and(YamlScalar::is_null)
}

fn syntax_problem(error: &ScanError, file: usize, text: &str) -> Problem {
    let offset = error.marker().byte_offset().unwrap_or(0).min(text.len());
    explain_syntax_error(&error.info(), Position::at_offset(file, offset), text)
}

struct TreeBuilder<'a> {
    file: usize,
    text: &'a str,
    last_node_id: usize,
    /// Of this file and the earlier ones.
    total_size: &'a mut TreeSize,
    /// From a recent position to the end of its line. A file in JSON may be one long line.
    cached_line: Range<usize>,
    /// Each is inside the one before it.
    open_collections: Vec<OpenCollection>,
    anchors: HashMap<usize, YamlNode>,
    root: Option<YamlNode>,
    problems: Vec<Problem>,
    yaml12_problems: Vec<Problem>,
}

/// A list or map whose end has not been parsed yet.
struct OpenCollection {
    node: YamlNode,
    anchor: usize,
    /// In a map: the key whose value is parsed next.
    pending_key: Option<(YamlScalar, Position)>,
}

impl<'a> TreeBuilder<'a> {
    /// A builder for the tree of `text`, which is the file with the index `file`. Its nodes get ids above `node_id_offset`, and their
    /// size is added to `total_size`.
    fn new(
        file: usize,
        text: &'a str,
        node_id_offset: usize,
        total_size: &'a mut TreeSize,
    ) -> Self {
        Self {
            file,
            text,
            last_node_id: node_id_offset,
            total_size,
            cached_line: 0..0,
            open_collections: Vec::new(),
            anchors: HashMap::new(),
            root: None,
            problems: Vec::new(),
            yaml12_problems: Vec::new(),
        }
    }

    /// Converts a span of the YAML parser into the range of bytes that an error message underlines. The range never goes beyond the
    /// span's first line.
    fn position_of(&mut self, span: &Span) -> Position {
        let start = span.start.byte_offset().unwrap_or(0).min(self.text.len());
        let line_end = self.line_end_after(start);

        let mut end = span.end.byte_offset().unwrap_or(0).clamp(start, line_end);
        // The parser gives an empty span for the start of a list or map. Then the rest of the line is underlined.
        if end == start {
            end = start + self.text[start..line_end].trim_end().len();
        }
        Position {
            file: self.file,
            start,
            end,
        }
    }

    /// The offset of the end of the line that `offset` is in. The last result is cached, since a file in JSON may be one very long line.
    fn line_end_after(&mut self, offset: usize) -> usize {
        if !self.cached_line.contains(&offset) {
            let rest = &self.text[offset..];
            let length = rest.find('\n').unwrap_or(rest.len());
            self.cached_line = offset..offset + length;
        }
        self.cached_line.end
    }

    /// Adds an event of the YAML parser to the tree. A scalar or an alias is a complete value. A list or map stays open from its start event
    /// to its end event, and takes the values in between.
    fn add_event(&mut self, event: Event<'_>, position: Position) -> Result<(), Problem> {
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                if let Some(tag) = &tag {
                    self.report_tag(tag, position);
                }
                let scalar = YamlScalar {
                    text: text.into_owned(),
                    style: scalar_style(style, tag.as_deref()),
                    block: block_style(style),
                };
                let node = self.new_node(position, YamlValue::Scalar(scalar))?;
                self.attach(node, anchor)
            }
            Event::Alias(anchor) => self.add_alias(anchor, position),
            Event::SequenceStart(_, anchor, _) => {
                self.open_collection(position, YamlValue::List(Vec::new()), anchor)
            }
            Event::MappingStart(_, anchor, _) => {
                self.open_collection(position, YamlValue::Map(Vec::new()), anchor)
            }
            Event::SequenceEnd | Event::MappingEnd => self.close_collection(position),
            // The other events, such as the start of a document, add nothing to the tree.
            _ => Ok(()),
        }
    }

    /// Reports a YAML tag, which workflows do not support. `!!str` is only an error in YAML 1.2, because kinder's files (YAML 1.1) may have it.
    fn report_tag(&mut self, tag: &Tag, position: Position) {
        let problem = Problem::at(position, "tags are not supported")
            .with_help("remove the !tag: the type of a value follows from its key");
        if is_str_tag(tag) {
            self.yaml12_problems.push(problem);
        } else {
            self.problems.push(problem);
        }
    }

    /// Reports a further document in the file, unless it is empty. That is only an error in YAML 1.2: kinder ignores such a document.
    fn report_second_document(&mut self, position: Position) {
        if has_content(&self.text[position.start..]) {
            let problem = Problem::at(position, "a second document begins here")
                .with_help("a workflow file has one document; move the other one to its own file");
            self.yaml12_problems.push(problem);
        }
    }

    /// Adds a copy of the value that has this anchor. The copy counts for the size limits before it is made, so that nested aliases cannot
    /// exhaust the memory.
    fn add_alias(&mut self, anchor: usize, position: Position) -> Result<(), Problem> {
        // an anchor is only registered when its value is complete
        let Some(original) = self.anchors.get(&anchor) else {
            return Err(Problem::at(
                position,
                "an alias cannot be used inside the value that it refers to",
            ));
        };
        self.total_size.add(original.size());
        self.total_size.check_limits(position)?;

        let copy = YamlNode {
            position,
            ..original.clone()
        };
        self.attach(copy, NO_ANCHOR)
    }

    /// Starts a list or a map, which takes the following values until its end. `value` is the empty collection.
    fn open_collection(
        &mut self,
        position: Position,
        value: YamlValue,
        anchor: usize,
    ) -> Result<(), Problem> {
        DEPTH_LIMIT.check(self.open_collections.len() + 1, position)?;
        let node = self.new_node(position, value)?;
        self.open_collections.push(OpenCollection {
            node,
            anchor,
            pending_key: None,
        });
        Ok(())
    }

    fn close_collection(&mut self, position: Position) -> Result<(), Problem> {
        let Some(collection) = self.open_collections.pop() else {
            return Err(Problem::at(position, "an end without a beginning"));
        };
        self.attach(collection.node, collection.anchor)
    }

    /// Makes a node with the next id, and counts it for the limit on the size of all files.
    fn new_node(&mut self, position: Position, value: YamlValue) -> Result<YamlNode, Problem> {
        self.last_node_id += 1;
        self.total_size.values += 1;
        self.total_size.check_limits(position)?;
        Ok(YamlNode {
            id: self.last_node_id,
            position,
            value,
        })
    }

    /// Adds a complete value to the innermost list or map that is still open, or makes it the root. If the value has an anchor, a copy is kept
    /// for later aliases, and counts for the size limits.
    fn attach(&mut self, node: YamlNode, anchor: usize) -> Result<(), Problem> {
        if anchor != NO_ANCHOR {
            self.total_size.add(node.size());
            self.total_size.check_limits(node.position)?;
            self.anchors.insert(anchor, node.clone());
        }

        let Some(parent) = self.open_collections.last_mut() else {
            self.root = Some(node);
            return Ok(());
        };
        parent.push(node, self.text)
    }

    fn finish(self) -> Result<Document, Problem> {
        let Some(root) = self.root else {
            return Err(Problem::at(
                Position::start_of_file(self.file),
                "the file has no content",
            ));
        };
        Ok(Document {
            raw_root: root,
            problems: self.problems,
            yaml12_problems: self.yaml12_problems,
        })
    }
}

impl OpenCollection {
    /// Adds the next node that the parser has delivered. A list takes it as an item. A map gets its keys and values alternately, so
    /// a key is kept until its value comes. `text` is that of the file, for an error message.
    fn push(&mut self, child: YamlNode, text: &str) -> Result<(), Problem> {
        match &mut self.node.value {
            YamlValue::List(items) => items.push(child),
            YamlValue::Map(entries) => {
                if let Some((key, key_position)) = self.pending_key.take() {
                    entries.push(MapEntry {
                        key: key.text,
                        is_key_plain: key.style == ScalarStyle::Plain,
                        key_position,
                        node: child,
                    });
                } else if let YamlValue::Scalar(key) = child.value {
                    self.pending_key = Some((key, child.position));
                } else {
                    return Err(collection_as_key(child.position, text));
                }
            }
            // only lists and maps are ever open
            YamlValue::Scalar(_) => {}
        }
        Ok(())
    }
}

/// Converts the parser's style of a scalar. The tag `!!str` makes the scalar a text, as quotes do.
fn scalar_style(parsed_style: granit_parser::ScalarStyle, tag: Option<&Tag>) -> ScalarStyle {
    if parsed_style != granit_parser::ScalarStyle::Plain || tag.is_some_and(is_str_tag) {
        ScalarStyle::Quoted
    } else {
        ScalarStyle::Plain
    }
}

fn block_style(parsed_style: granit_parser::ScalarStyle) -> Option<BlockStyle> {
    match parsed_style {
        granit_parser::ScalarStyle::Literal => Some(BlockStyle::Literal),
        granit_parser::ScalarStyle::Folded => Some(BlockStyle::Folded),
        _ => None,
    }
}

fn is_str_tag(tag: &Tag) -> bool {
    tag.suffix() == "str"
}

/// Returns the error for a key that is a list or a map. YAML reads a template without quotes, `{{ … }}`, as such a key,
/// so that case gets its own advice.
fn collection_as_key(position: Position, text: &str) -> Problem {
    let (before, rest) = text.split_at(position.start);
    if before.ends_with('{') || rest.starts_with("{{") {
        Problem::at(position, "this reads as a map in a map")
            .with_help("a template needs quotes: \"{{ .vars.NAME }}\"")
    } else {
        Problem::at(position, "a key must be a word, this is a list or a map")
    }
}

/// Returns whether a YAML text contains anything besides blank lines, comments and the document markers `---` and
/// `...`.
fn has_content(text: &str) -> bool {
    text.lines().any(|line| {
        let without_comment = line.split('#').next().unwrap_or_default();
        !matches!(without_comment.trim(), "" | "---" | "...")
    })
}
