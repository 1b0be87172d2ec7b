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
    // The parser has its own limit on nesting, which it may reach before joinder checks `DEPTH_LIMIT`. Give the same
    // message for both.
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

    if text.trim_start().starts_with("```") || from_error.starts_with("```") {
        return Some(
            "remove the lines with ```: they belong to the Markdown that this was copied from",
        );
    }
    if message.contains("tab") {
        return Some("YAML is indented with spaces, never with tabs");
    }
    if from_error.starts_with(['@', '`']) {
        return Some("a word that begins with this sign needs quotes, as in \"@cp*\"");
    }
    if message.contains("block scalar") && line_at(text, offset).contains(['>', '|']) {
        return Some(
            "a string that begins with `>` or `|` needs quotes, as in \">=1.33\"; without them, the text begins in the next line",
        );
    }
    advise_on_parser_message(message)
}

/// Advice for the mistakes that the parser's message alone reveals.
fn advise_on_parser_message(message: &str) -> Option<&'static str> {
    if message.contains("unknown anchor") {
        return Some(
            "in YAML, *NAME is an alias for a value marked with &NAME earlier; if this is a string, put it into quotes",
        );
    }
    if message.contains("mapping values are not allowed") {
        return Some(
            "a string that contains `: ` needs quotes; otherwise this line is indented too far, or the line above is incomplete",
        );
    }
    if message.contains("did not find expected") {
        return Some(
            "a string that contains `: `, `, ` or a bracket needs quotes here; otherwise a bracket is not closed, or the indentation is wrong",
        );
    }
    None
}

/// Reports the first character that only looks like a space, such as a no-break space, in a place where YAML needs a real one.
/// `file` is the index of the file whose `text` this is.
pub(super) fn find_unicode_space(file: usize, text: &str) -> Option<Problem> {
    let mut line_start = 0;
    for line in text.split_inclusive('\n') {
        for offset in offsets_where_spaces_matter(line) {
            if let Some(problem) = unicode_space_at(file, text, line_start + offset) {
                return Some(problem);
            }
        }
        line_start += line.len();
    }
    None
}

/// The offsets in a line at which a look-alike of a space, such as a no-break space, would change the meaning: right
/// after the indentation, which includes the `-` of a list, and right after the colon of a key. In `- name: x`, these
/// are the offsets of the `n` and of the last space.
fn offsets_where_spaces_matter(line: &str) -> Vec<usize> {
    let after_indentation = line.trim_start_matches([' ', '-']);
    let mut offsets = vec![line.len() - after_indentation.len()];

    let after_key = after_indentation.trim_start_matches(is_key_character);
    if let Some(after_colon) = after_key.strip_prefix(':') {
        offsets.push(line.len() - after_colon.len());
    }
    offsets
}

fn is_key_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "-_.".contains(character)
}

/// Returns a problem if the character at the offset `start` of a file's `text` only looks like a space.
fn unicode_space_at(file: usize, text: &str, start: usize) -> Option<Problem> {
    let (character, name) = UNICODE_SPACES
        .into_iter()
        .find(|(character, _)| text[start..].starts_with(*character))?;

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
