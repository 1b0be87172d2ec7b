//! Quoting for terminals.

const ZERO_WIDTH_NON_JOINER: char = '\u{200c}';
const ZERO_WIDTH_JOINER: char = '\u{200d}';

/// Makes all characters in `text` visible that could control a terminal, hide or reverse text, or that XML 1.0 does not
/// allow. The text may come from files, nodes and programs. Line feeds are kept, tabs become spaces, and colours are left out.
pub fn make_printable(text: &str) -> String {
    let text = without_colours(text);
    let mut printable = String::with_capacity(text.len());

    for (index, c) in text.char_indices() {
        match c {
            '\t' => printable.push_str("    "),
            '\n' => printable.push(c),
            // Emoji and some scripts need their zero-width joiners.
            _ if is_invisible(c) && !is_joiner_between_symbols(&text, index) => {
                printable.extend(c.escape_default());
            }
            _ => printable.push(c),
        }
    }
    printable
}

/// Whether the character at `index` is a zero-width joiner or non-joiner between two symbols. Emoji and some scripts
/// need these.
fn is_joiner_between_symbols(text: &str, index: usize) -> bool {
    let (before, from_index) = text.split_at(index);
    let Some(after) = from_index.strip_prefix([ZERO_WIDTH_NON_JOINER, ZERO_WIDTH_JOINER]) else {
        return false;
    };
    before.ends_with(is_symbol) && after.starts_with(is_symbol)
}

fn is_symbol(c: char) -> bool {
    !c.is_ascii() && !is_invisible(c)
}

/// Removes the escape sequences that set colours, such as `ESC[31;1m`. Other escape sequences stay.
pub fn without_colours(text: &str) -> String {
    const SEQUENCE_START: &str = "\x1b[";

    let mut uncoloured = String::new();
    let mut rest = text;
    while let Some((before, sequence)) = rest.split_once(SEQUENCE_START) {
        uncoloured.push_str(before);
        if let Some(after_colour) = strip_colour_codes(sequence) {
            rest = after_colour;
        } else {
            uncoloured.push_str(SEQUENCE_START);
            rest = sequence;
        }
    }
    uncoloured + rest
}

/// Returns `text` for `31;1mtext`, and `None` if `sequence` does not begin with such colour codes.
fn strip_colour_codes(sequence: &str) -> Option<&str> {
    sequence
        .trim_start_matches(|c: char| c.is_ascii_digit() || c == ';')
        .strip_prefix('m')
}

/// Whether this is a control character, a zero-width or direction mark, or a code point that is no character.
pub fn is_invisible(c: char) -> bool {
    let is_format_character = matches!(
        c,
        '\u{ad}' // soft hyphen
            | '\u{61c}' // Arabic letter mark
            | '\u{180e}' // Mongolian vowel separator
            | '\u{200b}'..='\u{200f}' // zero-width space and joiners, direction marks
            | '\u{2028}'..='\u{202e}' // line and paragraph separators, direction overrides
            | '\u{2060}'..='\u{206f}' // word joiner, invisible operators, direction isolates
            | '\u{feff}' // byte order mark
            | '\u{fff9}'..='\u{fffb}' // annotation marks
    );
    // Unicode reserves these two, and XML does not allow them.
    let is_noncharacter = matches!(c, '\u{fffe}' | '\u{ffff}');

    c.is_control() || is_format_character || is_noncharacter
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arbitrary::check_texts;

    #[test]
    fn control_and_invisible_characters_become_visible() {
        for (text, expected) in [
            ("\x1b[2Jcleared", "\\u{1b}[2Jcleared"),
            ("a\rb\tc\0", "a\\rb    c\\u{0}"),
            (
                "\x1b[0;37mCGROUPS\x1b[0m: \x1b[32menabled",
                "CGROUPS: enabled",
            ),
            ("two\nlines", "two\nlines"),
            ("\u{202e}gpj.exe\u{200b}", "\\u{202e}gpj.exe\\u{200b}"),
            ("\u{fffe}\u{9b}31m", "\\u{fffe}\\u{9b}31m"),
            ("👩\u{200d}🎨 a\u{200d}b", "👩\u{200d}🎨 a\\u{200d}b"),
            ("Zürich 東京", "Zürich 東京"),
        ] {
            assert_eq!(make_printable(text), expected);
        }
    }

    #[test]
    fn no_text_controls_a_terminal() {
        check_texts(2_000, |text| {
            let printable = make_printable(text);
            assert!(
                !printable.contains(|c: char| c != '\n' && c.is_control() || c == '\u{202e}'),
                "{printable:?}"
            );
            assert_eq!(
                make_printable(&printable),
                printable,
                "a second pass changes nothing"
            );
        });
    }
}
