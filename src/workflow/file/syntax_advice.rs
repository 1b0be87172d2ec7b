//! Advice for mistakes whose cause YAML's own messages do not name.

use super::{Position, Problem};
use crate::workflow::limits::DEPTH_LIMIT;

/// Characters that look like a space or like nothing, and that YAML takes for a part of a word. They come with text from web pages and chats.
const UNICODE_SPACES: [(char, &str); 5] = [
    ('\u{a0}', "a no-break space"),
    ('\u{202f}', "a narrow no-break space"),
    ('\u{2003}', "an em space"),
    ('\u{3000}', "an ideographic space"),
    ('\u{200b}', "a zero-width space"),
];

/// Turns the YAML parser's error `message` into a problem at `position`, and adds advice if it is a common mistake.
pub(super) fn explain_syntax_error(message: &str, position: Position, text: &str) -> Problem {
    // the parser looks ahead, and may reach its own limit first
    if message.contains("recursion limit") {
        return Problem::at(position, DEPTH_LIMIT.exceeded_message());
    }

    let problem = Problem::at(position, message);
    match advise_on_syntax_error(message, text, position.start) {
        Some(help) => problem.with_help(help),
        None => problem,
    }
}

/// Guesses the cause of a YAML syntax error from the parser's `message` and from the file's `text` at the error's `offset`. Returns
/// advice for it, or `None` if it is not one of the common mistakes.
fn advise_on_syntax_error(message: &str, text: &str, offset: usize) -> Option<&'static str> {
    let from_error = &text[offset..];

    let help = if text.trim_start().starts_with("```") || from_error.starts_with("```") {
        "remove the lines with ```: they belong to the Markdown that this was copied from"
    } else if message.contains("tab") {
        "YAML is indented with spaces, never with tabs"
    } else if from_error.starts_with(['@', '`']) {
        "a word that begins with this sign needs quotes, as in \"@cp*\""
    } else if message.contains("block scalar") && line_at(text, offset).contains(['>', '|']) {
        "a text that begins with `>` or `|` needs quotes, as in \">=1.33\"; without them, the text begins in the next line"
    } else if message.contains("unknown anchor") {
        "in YAML, *NAME is an alias for a value marked with &NAME earlier; if this is a text, put it into quotes"
    } else if message.contains("mapping values are not allowed") {
        "a text that contains `: ` needs quotes; otherwise this line is indented too far, or the line above is incomplete"
    } else if message.contains("did not find expected") {
        "a text that contains `: `, `, ` or a bracket needs quotes here; otherwise a bracket is not closed, or the indentation is wrong"
    } else {
        return None;
    };
    Some(help)
}

/// Reports the first character that only looks like a space, such as a no-break space, in a place where YAML needs a real one.
/// `file` is the index of the file whose `text` this is.
pub(super) fn find_unicode_space(file: usize, text: &str) -> Option<Problem> {
    let mut line_end = 0;
    for line in text.split_inclusive('\n') {
        line_end += line.len();
        for suffix in suffixes_where_spaces_matter(line) {
            let suffix_start = line_end - suffix.len();
            if let Some(problem) = check_leading_unicode_space(suffix, file, suffix_start) {
                return Some(problem);
            }
        }
    }
    None
}

/// Finds the places in a line at which YAML needs a real space, and returns the rest of the line from each of them.
///
/// One place is the end of the indentation, including the `-` of a list. If a key follows, the other is right after its colon. For
/// `  - name: x`, the result is `["name: x", " x"]`.
fn suffixes_where_spaces_matter(line: &str) -> Vec<&str> {
    let after_indentation = line.trim_start_matches([' ', '-']);
    let after_key = after_indentation
        .trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "-_.".contains(c));

    match after_key.strip_prefix(':') {
        Some(after_colon) => vec![after_indentation, after_colon],
        None => vec![after_indentation],
    }
}

/// Returns a problem if `text` begins with a character that only looks like a space. `start` is the offset of `text` in
/// its file.
fn check_leading_unicode_space(text: &str, file: usize, start: usize) -> Option<Problem> {
    let (character, name) = UNICODE_SPACES
        .into_iter()
        .find(|(character, _)| text.starts_with(*character))?;

    let position = Position {
        file,
        start,
        end: start + character.len_utf8(),
    };
    let message = format!(
        "this is {name} (U+{:04X}), which YAML does not take for a space",
        u32::from(character)
    );
    Some(Problem::at(position, message).with_help("replace each of them with an ordinary space"))
}

fn line_at(text: &str, offset: usize) -> &str {
    let start = text[..offset].rfind('\n').map_or(0, |newline| newline + 1);
    text[start..].lines().next().unwrap_or_default()
}
