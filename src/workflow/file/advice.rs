//! Advice for mistakes whose cause YAML's own messages do not name.

use super::{Position, Problem};
use crate::workflow::limits::DEPTH_LIMIT;

/// Characters that look like a space or like nothing, and that YAML takes for a part of a word. They come with text from web pages and chats.
const FALSE_SPACES: [(char, &str); 5] = [
    ('\u{a0}', "a no-break space"),
    ('\u{202f}', "a narrow no-break space"),
    ('\u{2003}', "an em space"),
    ('\u{3000}', "an ideographic space"),
    ('\u{200b}', "a zero-width space"),
];

/// The parser's error, with advice in plain words.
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

/// The first false space that stands where YAML needs a real one.
pub(super) fn find_false_space(file: usize, text: &str) -> Option<Problem> {
    let mut line_end = 0;
    for line in text.split_inclusive('\n') {
        line_end += line.len();
        for rest in rests_that_need_a_space(line) {
            if let Some(problem) = check_for_false_space(rest, file, line_end - rest.len()) {
                return Some(problem);
            }
        }
    }
    None
}

/// The rest of a line after its indentation and any `-`, and after the `:` of its key if it has one.
fn rests_that_need_a_space(line: &str) -> Vec<&str> {
    let entry = line.trim_start_matches([' ', '-']);
    let after_key =
        entry.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "-_.".contains(c));
    match after_key.strip_prefix(':') {
        Some(value) => vec![entry, value],
        None => vec![entry],
    }
}

/// A problem if `rest`, which is at the offset `start` of the file, begins with a false space.
fn check_for_false_space(rest: &str, file: usize, start: usize) -> Option<Problem> {
    let (character, name) = FALSE_SPACES
        .into_iter()
        .find(|(character, _)| rest.starts_with(*character))?;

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
