//! The colour of text, and how much of it fits.

use crate::event::Verdict;
pub use crate::sys::terminal::plain;

/// The style of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Plain,
    Good,
    Bad,
    Doubt,
    Faint,
}

/// The colour and word of a verdict.
pub(crate) fn verdict(verdict: Verdict) -> (Tone, &'static str) {
    match verdict {
        Verdict::NotApplicable => (Tone::Faint, "N/A"),
        Verdict::Pass => (Tone::Good, "PASS"),
        Verdict::Known => (Tone::Doubt, "KNOWN"),
        Verdict::Inconclusive => (Tone::Doubt, "INCONCLUSIVE"),
        Verdict::Fail => (Tone::Bad, "FAIL"),
    }
}

/// The CSS class of a verdict on the report page.
pub(crate) fn class(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "pass",
        Verdict::Known | Verdict::NotApplicable => "known",
        Verdict::Inconclusive => "inconclusive",
        Verdict::Fail => "fail",
    }
}

/// [`plain`] text on one line.
pub(crate) fn one_line(text: &str) -> String {
    plain(text).replace('\n', "\\n")
}

/// `text` with what belongs before and after it; nothing if it is empty.
pub(crate) fn unless_empty(before: &str, text: &str, after: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("{before}{text}{after}")
    }
}

/// `3 passed, 1 known`; zeros are left out.
pub(crate) fn counted(numbers: &[(usize, &str)]) -> String {
    let there = numbers
        .iter()
        .filter(|(n, _)| *n > 0)
        .map(|(n, word)| format!("{n} {word}"));
    there.collect::<Vec<_>>().join(", ")
}

/// Colours `text`.
pub(crate) fn paint(tone: Tone, text: &str, colour: bool) -> String {
    let code = match tone {
        Tone::Plain => return text.to_owned(),
        Tone::Good => "32",
        Tone::Bad => "31;1",
        Tone::Doubt => "33",
        Tone::Faint => "2",
    };
    if colour {
        format!("\x1b[{code}m{text}\x1b[0m")
    } else {
        text.to_owned()
    }
}

/// Coloured lines of plain text, without a line feed after the last one.
pub(crate) fn painted(lines: &[(Tone, String)], colour: bool) -> String {
    lines
        .iter()
        .map(|(tone, line)| paint(*tone, &plain(line), colour))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Width of plain text in columns.
pub(crate) fn width(text: &str) -> usize {
    console::measure_text_width(text)
}

/// Plain text, cut with `…` if it is wider than `columns`.
pub(crate) fn cut(text: &str, columns: usize) -> String {
    console::truncate_str(text, columns, if columns == 0 { "" } else { "…" }).into_owned()
}

/// At most this many characters of a message, without its middle: an error ends with its cause, and a verdict with its doubts.
pub(crate) fn shorten(text: &str, most: usize) -> String {
    let all: Vec<char> = text.chars().collect();
    if all.len() <= most {
        return text.to_owned();
    }
    let half = most.saturating_sub(1) / 2;
    all[..half]
        .iter()
        .chain(&['…'])
        .chain(&all[all.len() - half..])
        .collect()
}

/// Plain text in exactly this many columns.
pub(crate) fn fit(text: &str, columns: usize) -> String {
    let text = cut(text, columns);
    let missing = columns - width(&text).min(columns);
    text + &" ".repeat(missing)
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
        for (text, columns, want) in [
            ("abc", 3, "abc"),
            ("abcd", 3, "ab…"),
            ("東京都", 5, "東京…"),
            ("東京都", 4, "東…"),
            ("ab", 1, "…"),
            ("ab", 0, ""),
        ] {
            assert_eq!(cut(text, columns), want, "{text} in {columns}");
        }
        assert_eq!(fit("東京都", 4), "東… ");
        assert_eq!(fit("a", 3), "a  ");
    }

    #[test]
    fn a_long_message_keeps_its_beginning_and_its_end() {
        for (text, most, want) in [
            ("abcde", 5, "abcde"),
            ("abcdef", 5, "ab…ef"),
            ("東京都庁舎前", 4, "東…前"),
            ("", 0, ""),
        ] {
            assert_eq!(shorten(text, most), want, "{text} in {most}");
        }
    }
}
