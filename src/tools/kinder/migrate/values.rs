//! Writes a key with its value, and changes only what version 2 would read differently.

use std::ops::Range;
use std::time::Duration;

use super::comments::column;
use super::fields::Field;
use super::quote::{quote_flow_item, quote_if_needed};
use joinder_model::workflow::DurationSpec;
use joinder_model::workflow::expand::escape_templates;
use joinder_model::workflow::file::{
    PlainScalar, ScalarStyle, YamlNode, YamlScalar, YamlValue, classify_plain_scalar,
};
use joinder_run::kinder_language::timeout_in_version_1;
use joinder_run::kinder_language::tree::scalar_text;

/// How a value is used, which decides how it must be written in version 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueKind {
    /// A text whose templates both versions expand.
    Template,
    /// A text whose templates only version 2 would expand.
    Literal,
    Boolean,
    Timeout,
    Version,
}

/// Writes a field of a kinder workflow as YAML for joinder's language, under the name `new_key` and without
/// indentation. If possible, the field keeps its original lines and comments.
pub(super) fn write_field(field: &Field<'_>, new_key: &str, kind: ValueKind) -> String {
    if can_keep_original_lines(field) {
        return edit_original_lines(field, new_key, kind);
    }

    let value = write_on_one_line(&field.entry.node, kind);
    format!("{}: {value}\n", quote_if_needed(new_key))
}

fn can_keep_original_lines(field: &Field<'_>) -> bool {
    // Keeping the lines would lose the blank lines at the end of a block scalar.
    let scalar = field.entry.node.as_scalar();
    let ends_with_blank_line = scalar.is_some_and(|scalar| scalar.text.ends_with("\n\n"));
    field.has_original_text && !ends_with_blank_line
}

/// Returns the lines of a YAML `key: value` as they are in the file, but without indentation, with the key renamed to
/// `new_key`, and with the value edited where version 2 would read it differently than version 1.
fn edit_original_lines(field: &Field<'_>, new_key: &str, kind: ValueKind) -> String {
    let mut editor = Editor {
        source: field.source,
        kind,
        edits: Vec::new(),
    };

    let key_range = field.entry.key_position.start..field.entry.key_position.end;
    let original_key = field.source[key_range.clone()].trim_matches(['"', '\'']);
    if original_key != new_key {
        editor.replace(key_range.clone(), quote_if_needed(new_key));
    }
    editor.edit_value(&field.entry.node, key_range.end);

    let edited_lines = editor.into_edited_text(field.range.clone());
    let indentation = column(field.source, field.range.start);
    dedent(&edited_lines, indentation)
}

/// Collects changes to the text of a file.
struct Editor<'a> {
    source: &'a str,
    kind: ValueKind,
    edits: Vec<Edit>,
}

struct Edit {
    range: Range<usize>,
    replacement: String,
}

impl Edit {
    fn is_within(&self, range: &Range<usize>) -> bool {
        range.start <= self.range.start && self.range.end <= range.end
    }
}

/// How a scalar is written in a file.
enum Notation {
    /// `key: *name`
    Alias,
    /// `key:`
    Omitted,
    /// `key: yes`
    UnquotedLine,
    /// `key: !!str 1.30`, with the byte offset of the tag.
    TaggedAsText {
        tag_start: usize,
    },
    QuotedOrMultiline,
}

impl Editor<'_> {
    fn replace(&mut self, range: Range<usize>, replacement: String) {
        self.edits.push(Edit { range, replacement });
    }

    /// Records the edits that a value needs in order to mean the same in version 2. If the value was left out, as in
    /// `key:`, an explicit one is inserted at the byte offset `insert_at`, or after the colon that follows it.
    fn edit_value(&mut self, node: &YamlNode, insert_at: usize) {
        match &node.value {
            YamlValue::Scalar(scalar) => self.edit_scalar(node, scalar, insert_at),
            YamlValue::List(items) => {
                for item in items {
                    self.edit_value(item, item.position.start);
                }
            }
            // The value of a variable, or of a task's key, is never a map.
            YamlValue::Map(_) => {}
        }
    }

    /// Records the edit, if any, that makes joinder (YAML 1.2) read a scalar as kinder (YAML 1.1) does. `insert_at` is
    /// the end of its key, or the start of its list item.
    fn edit_scalar(&mut self, node: &YamlNode, scalar: &YamlScalar, insert_at: usize) {
        let start = node.position.start;
        let end = node.position.end;
        let converted = convert_scalar(node, scalar, self.kind);
        let needs_conversion = !means_the_same(node, scalar, self.kind);

        match self.notation_of(node, scalar) {
            // `*name` only refers to a value that is written elsewhere.
            Notation::Alias => {}
            // `key:` gets an explicit value.
            Notation::Omitted => {
                let position = self.after_colon(insert_at);
                self.replace(position..position, format!(" {converted}"));
            }
            // `1.30` becomes `'1.3'`. The node's position may include white space after the text, which stays.
            Notation::UnquotedLine => {
                if needs_conversion {
                    self.replace(start..start + scalar.text.len(), converted);
                }
            }
            // `!!str 1.30` becomes `'1.30'`.
            Notation::TaggedAsText { tag_start } => {
                self.replace(tag_start..end, quote_if_needed(&scalar.text));
            }
            // Quotes mean the same in both versions. Only a timeout, and `{{` in a literal, can need a change.
            Notation::QuotedOrMultiline => match self.kind {
                ValueKind::Timeout if needs_conversion => self.replace(start..end, converted),
                ValueKind::Literal => self.escape_template_braces(start, scalar),
                _ => {}
            },
        }
    }

    /// Finds out from the file's text how a YAML scalar is written there.
    fn notation_of(&self, node: &YamlNode, scalar: &YamlScalar) -> Notation {
        let text_before = self.source[..node.position.start].trim_end();
        let written = &self.source[node.position.start..node.position.end];

        if written.starts_with('*') {
            Notation::Alias
        } else if is_omitted(scalar, written) {
            Notation::Omitted
        } else if scalar.style == ScalarStyle::Plain && written.trim_end() == scalar.text {
            // An unquoted text of several lines differs from its source, because its line breaks are folded.
            Notation::UnquotedLine
        } else if let Some(before_tag) = text_before.strip_suffix("!!str") {
            Notation::TaggedAsText {
                tag_start: before_tag.len(),
            }
        } else {
            Notation::QuotedOrMultiline
        }
    }

    /// Returns the byte offset just after the colon that follows a key. Returns `key_end` itself if no colon follows.
    fn after_colon(&self, key_end: usize) -> usize {
        match self.source[key_end..].trim_start().strip_prefix(':') {
            Some(rest) => self.source.len() - rest.len(),
            None => key_end,
        }
    }

    /// Escapes each `{{` in a scalar that begins at the byte offset `start`, so that version 2 sees no template in it.
    fn escape_template_braces(&mut self, start: usize, scalar: &YamlScalar) {
        let count_in_scalar = scalar.text.matches("{{").count();
        let matches_in_rest_of_file = self.source[start..].match_indices("{{");

        for (offset, braces) in matches_in_rest_of_file.take(count_in_scalar) {
            let position = start + offset;
            self.replace(position..position + braces.len(), escape_templates(braces));
        }
    }

    /// Returns the source text in `range`, with the recorded edits applied. An edit is skipped if it lies outside that
    /// range, or overlaps an earlier one.
    fn into_edited_text(mut self, range: Range<usize>) -> String {
        self.edits.sort_by_key(|edit| edit.range.start);

        let mut text = String::new();
        let mut copied_until = range.start;
        for edit in &self.edits {
            let remaining = copied_until..range.end;
            if edit.is_within(&remaining) {
                text += &self.source[copied_until..edit.range.start];
                text += &edit.replacement;
                copied_until = edit.range.end;
            }
        }
        text + &self.source[copied_until..range.end]
    }
}

/// Returns whether a scalar is a null because its value was left out, as in `key:`, rather than written as `null` or
/// `~`. `written` is the source text at the scalar's position.
fn is_omitted(scalar: &YamlScalar, written: &str) -> bool {
    let is_spelled_out = !scalar.text.is_empty() && written.starts_with(&scalar.text);
    is_unquoted_null(scalar) && !is_spelled_out
}

fn is_unquoted_null(scalar: &YamlScalar) -> bool {
    scalar.style == ScalarStyle::Plain && classify_plain_scalar(&scalar.text) == PlainScalar::Null
}

/// Whether version 2 of the workflow language (YAML 1.2) gives a scalar the meaning that version 1 (kinder's, YAML 1.1)
/// does, so that it can stay as it is written.
fn means_the_same(node: &YamlNode, scalar: &YamlScalar, kind: ValueKind) -> bool {
    // Version 1 reads `yes` as `true`, `1.30` as `1.3`, and null as an empty text.
    let text_in_version_1 = scalar_text(scalar);
    let is_same_text = text_in_version_1 == scalar.text && !is_unquoted_null(scalar);

    match kind {
        ValueKind::Template => is_same_text,
        // Only version 2 would expand a template here.
        ValueKind::Literal => is_same_text && !scalar.text.contains("{{"),
        ValueKind::Boolean => matches!(
            scalar.text.as_str(),
            "true" | "True" | "TRUE" | "false" | "False" | "FALSE"
        ),
        ValueKind::Timeout => match scalar.text.parse::<DurationSpec>() {
            Ok(DurationSpec(in_version_2)) => in_version_2 == timeout_in_version_1(node),
            Err(_) => false,
        },
        // The number of the version always changes.
        ValueKind::Version => false,
    }
}

/// Writes a scalar so that version 2 of the workflow language gives it the meaning that it has in version 1.
fn convert_scalar(node: &YamlNode, scalar: &YamlScalar, kind: ValueKind) -> String {
    match kind {
        ValueKind::Template => quote_if_needed(&scalar_text(scalar)),
        ValueKind::Literal => quote_if_needed(&escape_templates(&scalar_text(scalar))),
        ValueKind::Boolean => {
            // Version 1 only accepts an unquoted boolean, such as `yes`, or null, which means false.
            let is_true = scalar.style == ScalarStyle::Plain
                && classify_plain_scalar(&scalar.text) == PlainScalar::Bool(true);
            is_true.to_string()
        }
        ValueKind::Timeout => write_duration(timeout_in_version_1(node)),
        ValueKind::Version => "2".into(),
    }
}

/// Writes a duration in the largest unit that needs no fraction, such as `90s`.
fn write_duration(duration: Duration) -> String {
    const UNITS: [(&str, u128); 5] = [
        ("h", 3_600_000_000_000),
        ("m", 60_000_000_000),
        ("s", 1_000_000_000),
        ("ms", 1_000_000),
        ("us", 1_000),
    ];

    let nanoseconds = duration.as_nanos();
    let (unit, factor) = UNITS
        .into_iter()
        .find(|(_, factor)| nanoseconds.is_multiple_of(*factor))
        .unwrap_or(("ns", 1));
    format!("{}{unit}", nanoseconds / factor)
}

/// Writes a value for version 2 on one line, from the parsed tree rather than from its original text.
///
/// An unquoted scalar that means the same in both versions is written unchanged. A map is written as `{}`, because
/// kinder's values are never maps.
fn write_on_one_line(node: &YamlNode, kind: ValueKind) -> String {
    match &node.value {
        YamlValue::Scalar(scalar)
            if scalar.style == ScalarStyle::Plain && means_the_same(node, scalar, kind) =>
        {
            scalar.text.clone()
        }
        YamlValue::Scalar(scalar) => convert_scalar(node, scalar, kind),
        YamlValue::List(items) => {
            let items: Vec<String> = items
                .iter()
                .map(|item| write_list_item(item, kind))
                .collect();
            format!("[{}]", items.join(", "))
        }
        YamlValue::Map(_) => "{}".into(),
    }
}

fn write_list_item(node: &YamlNode, kind: ValueKind) -> String {
    match &node.value {
        YamlValue::Scalar(scalar) => quote_flow_item(&scalar_text(scalar)),
        YamlValue::List(_) | YamlValue::Map(_) => write_on_one_line(node, kind),
    }
}

/// Removes up to `width` spaces from the start of each line.
fn dedent(text: &str, width: usize) -> String {
    let mut dedented = String::new();
    for line in text.trim_end().lines() {
        let indent = line.len() - line.trim_start_matches(' ').len();
        dedented += &line[indent.min(width)..];
        dedented.push('\n');
    }
    dedented
}
