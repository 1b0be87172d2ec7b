//! Quoting for terminals.

/// Makes all characters in `text` visible that could control a terminal, hide or reverse text, or that XML 1.0 does not
/// allow. The text may come from files, nodes and programs. Line feeds are kept, tabs become spaces, and colours are left out.
pub fn plain(text: &str) -> String {
    let text = without_colours(text);
    let mut shown = String::with_capacity(text.len());

    for (index, c) in text.char_indices() {
        match c {
            '\t' => shown.push_str("    "),
            '\n' => shown.push(c),
            '\u{200c}' | '\u{200d}'
                if joins_symbols(&text[..index], &text[index + c.len_utf8()..]) =>
            {
                shown.push(c)
            }
            _ if is_invisible(c) => shown.extend(c.escape_default()),
            _ => shown.push(c),
        }
    }
    shown
}

/// Emoji and some scripts need a zero-width joiner or non-joiner between two of their characters.
fn joins_symbols(before: &str, after: &str) -> bool {
    let is_symbol = |c: char| !c.is_ascii() && !is_invisible(c);
    before.ends_with(is_symbol) && after.starts_with(is_symbol)
}

/// The text without the escape sequences that set colours.
pub(super) fn without_colours(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut all = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let codes = part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        match codes.strip_prefix('m') {
            Some(rest) => all.push_str(rest),
            None => all.extend(["\x1b[", part]),
        }
    }
    all
}

/// Control characters, zero-width and direction marks, and code points that are not characters.
pub(super) fn is_invisible(c: char) -> bool {
    let marks = matches!(c, '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}');
    let more = matches!(c, '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{fffe}' | '\u{ffff}');
    c.is_control() || marks || more
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::arbitrary::check_texts;

    #[test]
    fn what_commands_hides_or_is_no_character_becomes_visible() {
        for (text, want) in [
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
            assert_eq!(plain(text), want);
        }
    }

    #[test]
    fn no_text_controls_a_terminal() {
        check_texts(2_000, |text| {
            let shown = plain(text);
            assert!(
                !shown.contains(|c: char| c != '\n' && c.is_control() || c == '\u{202e}'),
                "{shown:?}"
            );
            assert_eq!(plain(&shown), shown, "a second pass changes nothing");
        });
    }
}
