//! Where the lines of a YAML text are in the file that has the text as a value.

use super::{Position, YamlNode, YamlValue};

/// Maps positions in a YAML text that is embedded as a value in a file, such as the data of a `ConfigMap`, to positions
/// in that file.
pub(super) struct Embedding {
    /// That of the whole value. It stands for each line that the file does not have literally, as in a quoted text.
    value_position: Position,
    /// The lines that are not blank, in order.
    lines: Vec<EmbeddedLine>,
}

struct EmbeddedLine {
    start_in_value: usize,
    start_in_file: usize,
    length: usize,
    /// Whether the file has a template here, so that offsets within the line mean nothing.
    is_template: bool,
}

impl EmbeddedLine {
    /// Converts an offset in the embedded text. An offset after this line becomes the line's end.
    fn clamped_offset_in_file(&self, offset_in_value: usize) -> usize {
        let offset_in_line = offset_in_value - self.start_in_value;
        self.start_in_file + offset_in_line.min(self.length)
    }
}

/// A line without the whitespace around it.
struct TrimmedLine<'a> {
    /// The offset of `content` in the whole text.
    start: usize,
    content: &'a str,
}

fn non_blank_lines(text: &str) -> Vec<TrimmedLine<'_>> {
    let mut lines = Vec::new();
    let mut line_start = 0;
    for line in text.split_inclusive('\n') {
        let content = line.trim();
        if !content.is_empty() {
            let indentation = line.len() - line.trim_start().len();
            lines.push(TrimmedLine {
                start: line_start + indentation,
                content,
            });
        }
        line_start += line.len();
    }
    lines
}

/// Returns the first line of `rest` if it has a template, and so differs from the `content` that the value has there.
fn template_in_place_of<'a>(content: &str, rest: &'a str) -> Option<&'a str> {
    let rest = rest.trim_start();
    if rest.starts_with(content) {
        return None;
    }
    let line = rest.lines().next()?.trim_end();
    (line.contains("{{") && !line.contains(content)).then_some(line)
}

impl Embedding {
    /// Locates each line of the text `value` in `file_text`, starting at `value_position`.
    ///
    /// The parser has removed the value's indentation, so each line is searched for without its surrounding whitespace.
    /// Blank lines are skipped, and the search ends at the first line that the file has neither literally nor as a template.
    pub(super) fn find(value: &str, value_position: Position, file_text: &str) -> Self {
        let mut lines = Vec::new();
        let mut search_from = value_position.start;

        for TrimmedLine { start, content } in non_blank_lines(value) {
            let rest = &file_text[search_from..];
            let template = template_in_place_of(content, rest);
            let written = template.unwrap_or(content);
            let Some(distance) = rest.find(written) else {
                break;
            };
            let start_in_file = search_from + distance;
            lines.push(EmbeddedLine {
                start_in_value: start,
                start_in_file,
                length: written.len(),
                is_template: template.is_some(),
            });
            search_from = start_in_file + written.len();
        }
        Self {
            value_position,
            lines,
        }
    }

    /// Converts a position in the embedded text into a position in the file, cut off at the end of its first line.
    /// Falls back to the position of the whole value if it is not known where that line is in the file.
    pub(super) fn translate(&self, inner: Position) -> Position {
        let Some(line) = self.last_line_up_to(inner.start) else {
            return self.value_position;
        };
        if line.is_template {
            return Position {
                file: self.value_position.file,
                start: line.start_in_file,
                end: line.start_in_file + line.length,
            };
        }
        Position {
            file: self.value_position.file,
            start: line.clamped_offset_in_file(inner.start),
            end: line.clamped_offset_in_file(inner.end),
        }
    }

    /// The last line that starts at or before this offset in the embedded text.
    fn last_line_up_to(&self, offset: usize) -> Option<&EmbeddedLine> {
        let line_count = self
            .lines
            .partition_point(|line| line.start_in_value <= offset);
        self.lines[..line_count].last()
    }

    /// Converts all positions in a tree that was parsed from the embedded text into positions in the file.
    pub(super) fn translate_tree(&self, node: &mut YamlNode) {
        node.position = self.translate(node.position);
        match &mut node.value {
            YamlValue::Scalar(_) => {}
            YamlValue::List(items) => {
                for item in items {
                    self.translate_tree(item);
                }
            }
            YamlValue::Map(entries) => {
                for entry in entries {
                    entry.key_position = self.translate(entry.key_position);
                    self.translate_tree(&mut entry.node);
                }
            }
        }
    }
}
