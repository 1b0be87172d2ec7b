//! Finds comments in the text of a file, because its tree has none. Positions are byte offsets.

use std::ops::Range;

/// Where the line begins that has this position.
pub(super) fn line_start(text: &str, position: usize) -> usize {
    text[..position]
        .rfind('\n')
        .map_or(0, |newline| newline + 1)
}

pub(super) fn column(text: &str, position: usize) -> usize {
    position - line_start(text, position)
}

/// The lines that are only a comment, without their indentation.
pub(super) fn comment_lines<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    lines
        .map(str::trim)
        .filter(|line| line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

/// The comment lines after `start` and above the line that has `position`.
pub(super) fn comments_above(text: &str, start: usize, position: usize) -> Vec<String> {
    let end = line_start(text, position);
    comment_lines(text[start.min(end)..end].lines())
}

/// Splits off the comment lines at the end of a range that are not indented beyond `max_indent`: they belong to what follows.
/// Returns the new end of the range, and those comments.
pub(super) fn split_trailing_comments(
    text: &str,
    range: Range<usize>,
    max_indent: usize,
) -> (usize, Vec<String>) {
    let mut end = range.end;
    while end > range.start {
        let start = line_start(text, end - 1);
        let line = &text[start..end];
        let indent = line.len() - line.trim_start().len();
        let is_comment = line.trim_start().starts_with('#') && indent <= max_indent;

        if start <= range.start || !(is_comment || line.trim().is_empty()) {
            break;
        }
        end = start;
    }
    (end, comment_lines(text[end..range.end].lines()))
}
