//! The rows in which all formats show an answer.

use std::fmt::Write as _;

use serde::Serialize;

use super::repairs::instruction::{Instruction, to_numbered_lines};
use joinder_model::text::style::display_width;

/// The longest label, `reproduce`, and a space.
const LABEL_WIDTH: usize = 10;
const SCREEN_WIDTH: usize = 80;

/// A label, and the lines next to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    pub(crate) label: &'static str,
    pub lines: Vec<String>,
    /// Whether the last line is only a command, as each indented line is. Commands within a sentence are in backticks.
    ends_with_command: bool,
}

impl Row {
    pub(super) fn new(label: &'static str, lines: impl IntoIterator<Item = String>) -> Self {
        Self {
            label,
            lines: lines.into_iter().collect(),
            ends_with_command: false,
        }
    }

    pub(super) fn ending_with_command(
        label: &'static str,
        lines: impl IntoIterator<Item = String>,
    ) -> Self {
        Self {
            ends_with_command: true,
            ..Self::new(label, lines)
        }
    }

    pub(super) fn with_steps(label: &'static str, steps: &[Instruction]) -> Self {
        Self::new(label, to_numbered_lines(steps))
    }

    /// How many rows of a narrow terminal it fills.
    pub(super) fn height(&self) -> usize {
        self.lines
            .iter()
            .map(|line| (LABEL_WIDTH + display_width(line)).div_ceil(SCREEN_WIDTH))
            .sum()
    }

    /// Pairs the first line with the row's label, and each further line with an empty label.
    pub fn labelled_lines(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let labels = std::iter::once(self.label).chain(std::iter::repeat(""));
        labels.zip(self.lines.iter().map(String::as_str))
    }

    /// Rows as plain text in two columns. Each line ends with a line feed.
    pub fn to_text(rows: &[Self]) -> String {
        let mut text = String::new();
        for (label, line) in rows.iter().flat_map(Self::labelled_lines) {
            let begins_further_cause = label == "cause" && !text.is_empty();
            if begins_further_cause {
                text.push('\n');
            }
            let _ = writeln!(text, "{label:LABEL_WIDTH$}{line}");
        }
        text
    }
}
