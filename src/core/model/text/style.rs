//! The colour of text, and how much of it fits.

use crate::event::Verdict;
pub use joinder_system::terminal::make_printable;

/// What the colour of a line says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    Plain,
    Good,
    Bad,
    Warning,
    Faint,
}

impl Tone {
    pub fn for_verdict(verdict: Verdict) -> Self {
        match verdict {
            Verdict::NotApplicable => Self::Faint,
            Verdict::Pass => Self::Good,
            Verdict::KnownFailure | Verdict::Inconclusive => Self::Warning,
            Verdict::Fail => Self::Bad,
        }
    }

    fn ansi_code(self) -> Option<&'static str> {
        match self {
            Self::Plain => None,
            Self::Good => Some("32"),
            Self::Bad => Some("31;1"),
            Self::Warning => Some("33"),
            Self::Faint => Some("2"),
        }
    }
}

/// A line for a terminal, before it is coloured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StyledLine {
    pub tone: Tone,
    pub text: String,
}

impl StyledLine {
    pub fn new(tone: Tone, text: impl Into<String>) -> Self {
        Self {
            tone,
            text: text.into(),
        }
    }

    pub fn plain(text: impl Into<String>) -> Self {
        Self::new(Tone::Plain, text)
    }

    pub fn good(text: impl Into<String>) -> Self {
        Self::new(Tone::Good, text)
    }

    pub fn bad(text: impl Into<String>) -> Self {
        Self::new(Tone::Bad, text)
    }

    pub fn warning(text: impl Into<String>) -> Self {
        Self::new(Tone::Warning, text)
    }

    pub fn faint(text: impl Into<String>) -> Self {
        Self::new(Tone::Faint, text)
    }
}

pub fn verdict_label(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::NotApplicable => "N/A",
        Verdict::Pass => "PASS",
        Verdict::KnownFailure => "KNOWN BUG",
        Verdict::Inconclusive => "INCONCLUSIVE",
        Verdict::Fail => "FAIL",
    }
}

/// Makes a text printable, and shows its line feeds as `\n`, so that it takes one line.
pub fn one_line(text: &str) -> String {
    make_printable(text).replace('\n', "\\n")
}

/// Puts `text` between a prefix and a suffix. Returns an empty string if `text` is empty.
pub fn surround_nonempty(prefix: &str, text: &str, suffix: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("{prefix}{text}{suffix}")
    }
}

/// Joins counts and their labels, as in `3 passed, 1 known`. Counts of zero are left out.
pub fn join_counts(counts: &[(usize, &str)]) -> String {
    let parts: Vec<String> = counts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, label)| format!("{count} {label}"))
        .collect();
    parts.join(", ")
}

/// `1 voter`, `2 voters`, `no voter`.
pub fn count_of(count: usize, noun: &str) -> String {
    match count {
        0 => format!("no {noun}"),
        1 => format!("1 {noun}"),
        _ => format!("{count} {noun}s"),
    }
}

/// Surrounds a text with the terminal's escape sequences for the colour of `tone`, if colours are used.
pub fn paint(tone: Tone, text: &str, use_colour: bool) -> String {
    match tone.ansi_code() {
        Some(code) if use_colour => format!("\x1b[{code}m{text}\x1b[0m"),
        _ => text.to_owned(),
    }
}

/// Joins lines into one text for the terminal, each made printable and in the colour of its tone. No line feed
/// follows the last line.
pub fn paint_lines(lines: &[StyledLine], use_colour: bool) -> String {
    let painted: Vec<String> = lines
        .iter()
        .map(|line| paint(line.tone, &make_printable(&line.text), use_colour))
        .collect();
    painted.join("\n")
}

/// Width of plain text in columns.
pub fn display_width(text: &str) -> usize {
    console::measure_text_width(text)
}

/// Shortens a plain text to at most `columns` terminal columns. If it is cut, it ends with `…`.
pub fn truncate_to_width(text: &str, columns: usize) -> String {
    let ellipsis = if columns == 0 { "" } else { "…" };
    console::truncate_str(text, columns, ellipsis).into_owned()
}

/// Breaks a text at its spaces. A word that is wider than `width` stays whole.
pub fn wrap_words(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if display_width(line) + display_width(word) < width => {
                line.extend([" ", word]);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Shortens a plain text, or pads it with spaces, so that it takes exactly `columns` terminal columns.
pub fn fit_to_width(text: &str, columns: usize) -> String {
    let text = truncate_to_width(text, columns);
    let padding = columns.saturating_sub(display_width(&text));
    text + &" ".repeat(padding)
}

/// Shortens a text to at most `max_chars` characters by replacing its middle with `…`. The end is kept because an error ends with
/// its cause, and a verdict with its caveats.
pub fn shorten_middle(text: &str, max_chars: usize) -> String {
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= max_chars {
        return text.to_owned();
    }

    let half = max_chars.saturating_sub(1) / 2;
    let start: String = chars[..half].iter().collect();
    let end: String = chars[chars.len() - half..].iter().collect();
    format!("{start}…{end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_feed_becomes_visible_on_one_line() {
        assert_eq!(one_line("a\nb"), "a\\nb");
    }

    #[test]
    fn text_is_cut_by_columns_not_characters() {
        for (text, columns, expected) in [
            ("abc", 3, "abc"),
            ("abcd", 3, "ab…"),
            ("東京都", 5, "東京…"),
            ("東京都", 4, "東…"),
            ("ab", 1, "…"),
            ("ab", 0, ""),
        ] {
            assert_eq!(
                truncate_to_width(text, columns),
                expected,
                "{text} in {columns}"
            );
        }
        assert_eq!(fit_to_width("東京都", 4), "東… ");
        assert_eq!(fit_to_width("a", 3), "a  ");
    }

    #[test]
    fn a_long_message_keeps_its_beginning_and_its_end() {
        for (text, max_chars, expected) in [
            ("abcde", 5, "abcde"),
            ("abcdef", 5, "ab…ef"),
            ("東京都庁舎前", 4, "東…前"),
            ("", 0, ""),
        ] {
            assert_eq!(
                shorten_middle(text, max_chars),
                expected,
                "{text} in {max_chars}"
            );
        }
    }
}
