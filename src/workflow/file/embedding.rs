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
}

impl Embedding {
    /// Locates each line of the text `value` in `file_text`, starting at `value_position`.
    ///
    /// The parser has removed the value's indentation, so each line is searched for without its surrounding whitespace.
    /// Blank lines are skipped, and the search ends at the first line that the file does not contain literally.
    pub(super) fn find(value: &str, value_position: Position, file_text: &str) -> Self {
        let mut lines = Vec::new();
        let mut next_in_value = 0;
        let mut next_in_file = value_position.start;

        for line in value.split_inclusive('\n') {
            let indentation = line.len() - line.trim_start().len();
            let start_in_value = next_in_value + indentation;
            next_in_value += line.len();
            let content = line.trim();
            if content.is_empty() {
                continue;
            }

            let Some(distance) = file_text[next_in_file..].find(content) else {
                break;
            };
            lines.push(EmbeddedLine {
                start_in_value,
                start_in_file: next_in_file + distance,
                length: content.len(),
            });
            next_in_file += distance + content.len();
        }
        Self {
            value_position,
            lines,
        }
    }

    /// Converts a position in the embedded text into a position in the file. The result does not extend beyond the line
    /// in which it starts. If no line was located at or before `inner`, the position of the whole value is returned.
    pub(super) fn translate(&self, inner: Position) -> Position {
        // Find the last line that starts at or before the position.
        let begun_lines = self
            .lines
            .partition_point(|line| line.start_in_value <= inner.start);
        let Some(line) = self.lines[..begun_lines].last() else {
            return self.value_position;
        };

        let start = inner.start - line.start_in_value;
        let end = inner.end - line.start_in_value;
        Position {
            file: self.value_position.file,
            start: line.start_in_file + start.min(line.length),
            end: line.start_in_file + end.min(line.length),
        }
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
