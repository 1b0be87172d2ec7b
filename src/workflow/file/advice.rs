//! Advice for mistakes whose cause YAML's own messages do not name.

use super::{Place, Problem};
use crate::workflow::limits::DEPTH;

/// Characters that look like a space or like nothing, and that YAML takes for a part of a word. They come with text from web pages and chats.
const FALSE_SPACES: [(char, &str); 5] = [
    ('\u{a0}', "a no-break space"),
    ('\u{202f}', "a narrow no-break space"),
    ('\u{2003}', "an em space"),
    ('\u{3000}', "an ideographic space"),
    ('\u{200b}', "a zero-width space"),
];

/// The parser's error, with advice in plain words.
pub(super) fn syntax_error(message: &str, place: Place, text: &str) -> Problem {
    // the parser looks ahead, and may reach its own limit first
    if message.contains("recursion limit") {
        return Problem::at(place, DEPTH.exceeded());
    }

    let problem = Problem::at(place, message);
    let help = if text.trim_start().starts_with("```") || text[place.start..].starts_with("```") {
        "remove the lines with ```: they belong to the Markdown that this was copied from"
    } else if message.contains("tab") {
        "YAML is indented with spaces, never with tabs"
    } else if text[place.start..].starts_with(['@', '`']) {
        "a word that begins with this sign needs quotes, as in \"@cp*\""
    } else if message.contains("block scalar") && line_at(text, place.start).contains(['>', '|']) {
        "a text that begins with `>` or `|` needs quotes, as in \">=1.33\"; without them, the text begins in the next line"
    } else if message.contains("unknown anchor") {
        "in YAML, *NAME is an alias for a value marked with &NAME earlier; if this is a text, put it into quotes"
    } else if message.contains("mapping values are not allowed") {
        "a text that contains `: ` needs quotes; otherwise this line is indented too far, or the line above is incomplete"
    } else if message.contains("did not find expected") {
        "a text that contains `: `, `, ` or a bracket needs quotes here; otherwise a bracket is not closed, or the indentation is wrong"
    } else {
        return problem;
    };
    problem.help(help)
}

/// The first false space that stands where YAML needs a real one: in the indentation, or after the `-` or the `:` of an entry.
pub(super) fn false_space(file: usize, text: &str) -> Option<Problem> {
    let mut line_start = 0;
    for line in text.split_inclusive('\n') {
        if let Some((offset, character, name)) = false_space_in(line) {
            let start = line_start + offset;
            let place = Place {
                file,
                start,
                end: start + character.len_utf8(),
            };
            let problem = Problem::at(
                place,
                format!(
                    "this is {name} (U+{:04X}), which YAML does not take for a space",
                    u32::from(character)
                ),
            );
            return Some(problem.help("replace each of them with an ordinary space"));
        }
        line_start += line.len();
    }
    None
}

fn false_space_in(line: &str) -> Option<(usize, char, &'static str)> {
    let entry = line.trim_start_matches([' ', '-']);
    let value = entry
        .trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "-_.".contains(c))
        .strip_prefix(':');

    [Some(entry), value].into_iter().flatten().find_map(|rest| {
        let (character, name) = FALSE_SPACES
            .into_iter()
            .find(|(character, _)| rest.starts_with(*character))?;
        Some((line.len() - rest.len(), character, name))
    })
}

fn line_at(text: &str, offset: usize) -> &str {
    let start = text[..offset].rfind('\n').map_or(0, |at| at + 1);
    text[start..].lines().next().unwrap_or_default()
}
