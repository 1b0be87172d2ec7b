//! Finds comments in the text of a file, because its tree has none. Positions are byte offsets.

use std::ops::Range;

/// The byte offset at which the line with this position begins.
pub(super) fn line_start(text: &str, position: usize) -> usize {
    text[..position]
        .rfind('\n')
        .map_or(0, |newline| newline + 1)
}

pub(super) fn column(text: &str, position: usize) -> usize {
    position - line_start(text, position)
}

/// Returns the lines that contain nothing but a comment, without their indentation.
pub(super) fn comment_lines<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    lines
        .map(str::trim)
        .filter(|line| line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

/// Returns the comment lines between the byte offset `start` and the line that contains the byte offset `position`.
pub(super) fn comments_above(text: &str, start: usize, position: usize) -> Vec<String> {
    let end = line_start(text, position);
    comment_lines(text[start.min(end)..end].lines())
}

/// Where a YAML key or list item ends, and which comment lines follow it.
pub(super) struct ValueEnd {
    pub(super) offset: usize,
    pub(super) comments_below: Vec<String>,
}

/// Splits the blank lines and comment lines off the end of a YAML key or list item, which is the `range` of `text`.
/// A comment that is indented by more than `max_indent` is part of the value, and stays.
pub(super) fn split_trailing_comments(
    text: &str,
    range: Range<usize>,
    max_indent: usize,
) -> ValueEnd {
    let mut end = range.end;
    // Go backwards, one line at a time. The first line always stays, because it has the key or the item itself.
    while end > range.start {
        let last_byte = end - 1;
        let last_line_start = line_start(text, last_byte);
        let last_line = &text[last_line_start..end];
        let is_first_line = last_line_start <= range.start;

        if is_first_line || !is_blank_or_outer_comment(last_line, max_indent) {
            break;
        }
        end = last_line_start;
    }

    ValueEnd {
        offset: end,
        comments_below: comment_lines(text[end..range.end].lines()),
    }
}

/// Whether a line is blank, or is a comment that is indented by at most `max_indent`.
fn is_blank_or_outer_comment(line: &str, max_indent: usize) -> bool {
    let content = line.trim_start();
    let indent = line.len() - content.len();
    content.is_empty() || (content.starts_with('#') && indent <= max_indent)
}
