//! Writes a key with its value, and changes only what version 2 would read differently.

use std::ops::Range;
use std::time::Duration;

use super::comments::column;
use super::layout::Field;
use super::quote::{escape_templates, quoted, quoted_in_flow};
use crate::kinder::language::task_timeout;
use crate::kinder::language::tree::scalar_text;
use crate::workflow::DurationSpec;
use crate::workflow::file::{
    PlainScalar, ScalarStyle, YamlNode, YamlScalar, YamlValue, classify_plain_scalar,
};

/// What a value is for.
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

/// The lines of a field under the name `key`, without indentation.
pub(super) fn write_field(field: &Field<'_>, key: &str, kind: ValueKind) -> String {
    let entry = field.entry;
    // blank lines at the end of a block scalar would be lost
    let ends_with_blank_line =
        matches!(&entry.node.value, YamlValue::Scalar(scalar) if scalar.text.ends_with("\n\n"));
    if !field.keeps_lines || ends_with_blank_line {
        return format!(
            "{}: {}\n",
            quoted(key),
            write_on_one_line(&entry.node, kind)
        );
    }

    let mut editor = Editor {
        source: field.source,
        kind,
        edits: Vec::new(),
    };
    let key_range = entry.key_position.start..entry.key_position.end;
    let written_key = field.source[key_range.clone()].trim_matches(['"', '\'']);
    if written_key != key {
        editor.replace(key_range, quoted(key));
    }
    editor.edit_value(&entry.node, entry.key_position.end);

    let edited = editor.apply(field.range.clone());
    dedent(&edited, column(field.source, field.range.start))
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

impl Editor<'_> {
    fn replace(&mut self, range: Range<usize>, replacement: String) {
        self.edits.push(Edit { range, replacement });
    }

    /// `key_end`: where the value's key ends, or where its list item begins.
    fn edit_value(&mut self, node: &YamlNode, key_end: usize) {
        match &node.value {
            YamlValue::Scalar(scalar) => self.edit_scalar(node, scalar, key_end),
            YamlValue::List(items) => {
                for item in items {
                    self.edit_value(item, item.position.start);
                }
            }
            YamlValue::Map(_) => {}
        }
    }

    fn edit_scalar(&mut self, node: &YamlNode, scalar: &YamlScalar, key_end: usize) {
        let start = node.position.start;
        let end = node.position.end;
        let written = &self.source[start..end];
        let is_alias = written.starts_with('*');
        if is_alias {
            return;
        }

        let is_plain = scalar.style == ScalarStyle::Plain;
        let is_omitted = is_plain
            && classify_plain_scalar(&scalar.text) == PlainScalar::Null
            && (scalar.text.is_empty() || !written.starts_with(&scalar.text));
        let differs = !means_the_same(node, scalar, self.kind);
        let converted = convert_scalar(node, scalar, self.kind);

        if is_omitted {
            let position = self.after_colon(key_end);
            self.replace(position..position, format!(" {converted}"));
        } else if is_plain && written.trim_end() == scalar.text {
            if differs {
                self.replace(start..start + scalar.text.len(), converted);
            }
        } else if let Some(before_tag) = self.source[..start].trim_end().strip_suffix("!!str") {
            self.replace(before_tag.len()..end, quoted(&scalar.text));
        } else if self.kind == ValueKind::Timeout && differs {
            self.replace(start..end, converted);
        } else if self.kind == ValueKind::Literal {
            self.escape_templates(start, scalar);
        }
    }

    /// The position after the colon that follows a key; `key_end` if none follows.
    fn after_colon(&self, key_end: usize) -> usize {
        match self.source[key_end..].trim_start().strip_prefix(':') {
            Some(rest) => self.source.len() - rest.len(),
            None => key_end,
        }
    }

    fn escape_templates(&mut self, start: usize, scalar: &YamlScalar) {
        let count = scalar.text.matches("{{").count();
        for (offset, braces) in self.source[start..].match_indices("{{").take(count) {
            self.replace(
                start + offset..start + offset + braces.len(),
                escape_templates(braces),
            );
        }
    }

    /// The text in `range`, with the changes that lie in it.
    fn apply(mut self, range: Range<usize>) -> String {
        self.edits.sort_by_key(|edit| edit.range.start);

        let mut text = String::new();
        let mut position = range.start;
        for edit in &self.edits {
            if edit.range.start >= position && edit.range.end <= range.end {
                text += &self.source[position..edit.range.start];
                text += &edit.replacement;
                position = edit.range.end;
            }
        }
        text + &self.source[position..range.end]
    }
}

/// Does version 2 read the scalar as version 1 does?
fn means_the_same(node: &YamlNode, scalar: &YamlScalar, kind: ValueKind) -> bool {
    match kind {
        ValueKind::Template => {
            scalar.style != ScalarStyle::Plain
                || (scalar_text(scalar) == scalar.text
                    && classify_plain_scalar(&scalar.text) != PlainScalar::Null)
        }
        ValueKind::Literal => {
            !scalar.text.contains("{{") && means_the_same(node, scalar, ValueKind::Template)
        }
        ValueKind::Boolean => matches!(
            scalar.text.as_str(),
            "true" | "True" | "TRUE" | "false" | "False" | "FALSE"
        ),
        ValueKind::Timeout => scalar
            .text
            .parse::<DurationSpec>()
            .is_ok_and(|span| span.0 == task_timeout(node)),
        ValueKind::Version => false,
    }
}

/// The scalar as version 2 writes it.
fn convert_scalar(node: &YamlNode, scalar: &YamlScalar, kind: ValueKind) -> String {
    match kind {
        ValueKind::Template => quoted(&scalar_text(scalar)),
        ValueKind::Literal => quoted(&escape_templates(&scalar_text(scalar))),
        ValueKind::Boolean => (scalar.style == ScalarStyle::Plain
            && classify_plain_scalar(&scalar.text) == PlainScalar::Bool(true))
        .to_string(),
        ValueKind::Timeout => write_duration(task_timeout(node)),
        ValueKind::Version => "2".into(),
    }
}

/// In the largest unit that needs no fraction.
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

/// Writes a value from the tree alone.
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
        YamlValue::Scalar(scalar) => quoted_in_flow(&scalar_text(scalar)),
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
