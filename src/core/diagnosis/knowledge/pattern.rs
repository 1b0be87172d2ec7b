//! The patterns by which messages are recognised. `causes/README.md` has their syntax.
//!
//! Terminals wrap lines, JSON escapes quotes, and editors replace them. So only a text's visible ASCII characters are compared, without
//! quotes and backslashes: the *condensed* text.
//!
//! Patterns are not regular expressions. They are also the evidence and the page of errors, and must match text that was
//! wrapped in the middle of a word.

use std::ops::Range;

use memchr::memmem;
use serde::Deserialize;
use thiserror::Error;

use super::template::{MAX_VALUE_LENGTH, PlaceholderValues};

const GAP: char = '…';
const NOT_FOLLOWED_BY: &str = " !! ";

/// The most that `…` stands for, so that it does not connect two messages which only happen to follow each other.
const MAX_GAP_LENGTH: usize = 500;

#[derive(Debug, Error)]
#[error(
    "the pattern {0:?} must begin with text, and have text between any two of `…` and `{{name}}`"
)]
pub(crate) struct InvalidPattern(String);

/// Patterns of which any one is enough.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub(crate) struct Patterns {
    /// One for each choice.
    pub(crate) expanded: Vec<Pattern>,
}

pub(crate) static NO_PATTERNS: Patterns = Patterns {
    expanded: Vec::new(),
};

impl TryFrom<Vec<String>> for Patterns {
    type Error = InvalidPattern;

    fn try_from(written: Vec<String>) -> Result<Self, InvalidPattern> {
        let choices = written.iter().flat_map(|text| expand_choices(text));
        let expanded = choices.map(Pattern::parse).collect::<Result<_, _>>()?;

        Ok(Self { expanded })
    }
}

impl Patterns {
    pub(crate) fn is_empty(&self) -> bool {
        self.expanded.is_empty()
    }
}

/// `a <b|c>` gives `a b` and `a c`. Angle brackets without a `|` are text.
fn expand_choices(text: &str) -> Vec<String> {
    let first_group = text.match_indices('<').find_map(|(start, _)| {
        let (choices, after) = text[start + 1..].split_once('>')?;
        choices
            .contains('|')
            .then_some((&text[..start], choices, after))
    });
    let Some((before, choices, after)) = first_group else {
        return vec![text.to_owned()];
    };

    choices
        .split('|')
        .flat_map(|choice| expand_choices(&format!("{before}{choice}{after}")))
        .collect()
}

/// A pattern without choices.
#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    pub(crate) text: String,
    /// At least one.
    parts: Vec<Part>,
    /// Texts that must not follow it directly.
    not_followed_by: Vec<Vec<u8>>,
}

#[derive(Clone, Debug)]
struct Part {
    /// Condensed, as the messages are that it is compared with.
    literal: Vec<u8>,
    /// The name of the value that follows; `None` before a gap, and at the end.
    value_name: Option<String>,
}

impl Part {
    /// Returns how many bytes may lie between this part and the next part.
    fn max_distance_to_next(&self) -> usize {
        match self.value_name {
            Some(_) => MAX_VALUE_LENGTH,
            None => MAX_GAP_LENGTH,
        }
    }
}

/// Cuts a pattern at each wildcard (`{name}` or `…`) into its pieces of literal text: `member {id} not … found` has the
/// parts `member`, `not` and `found`. Returns `None` if a part would be empty.
fn parse_parts(pattern: &str) -> Option<Vec<Part>> {
    let mut parts = Vec::new();
    let mut rest = pattern;

    loop {
        let literal_end = rest.find([GAP, '{']).unwrap_or(rest.len());
        let (written_literal, from_wildcard) = rest.split_at(literal_end);
        let (value_name, after_wildcard) = split_off_value_or_gap(from_wildcard);

        let literal = condense(written_literal);
        if literal.is_empty() {
            return None;
        }
        parts.push(Part {
            literal,
            value_name: value_name.map(str::to_owned),
        });

        if after_wildcard.is_empty() {
            return Some(parts);
        }
        rest = after_wildcard;
    }
}

/// Removes a leading `{name}` or `…`. Returns the name, if there is one, and the remaining text.
fn split_off_value_or_gap(text: &str) -> (Option<&str>, &str) {
    if let Some(after_brace) = text.strip_prefix('{')
        && let Some((name, rest)) = after_brace.split_once('}')
    {
        return (Some(name), rest);
    }
    (None, text.trim_start_matches(GAP))
}

impl Pattern {
    /// Parses a pattern. `a !! b !! c` matches `a`, unless `b` or `c` follows it directly.
    fn parse(text: String) -> Result<Self, InvalidPattern> {
        let mut pieces = text.split(NOT_FOLLOWED_BY);
        let wanted = pieces.next().unwrap_or_default();
        let not_followed_by = pieces.map(condense).collect();
        let Some(parts) = parse_parts(wanted) else {
            return Err(InvalidPattern(text));
        };

        Ok(Self {
            text,
            parts,
            not_followed_by,
        })
    }

    /// What a message that matches it says, with these values.
    pub(crate) fn quote(&self, values: &PlaceholderValues) -> String {
        let wanted = self.text.split(NOT_FOLLOWED_BY).next().unwrap_or_default();
        values.fill(wanted)
    }

    /// Its longest piece of text, without which a message cannot match.
    pub(crate) fn keyword(&self) -> &[u8] {
        let literals = self.parts.iter().map(|part| part.literal.as_slice());
        literals.max_by_key(|bytes| bytes.len()).unwrap_or_default()
    }

    /// Whether it is nothing but its keyword, so that a message with the keyword needs no further search.
    pub(crate) fn is_only_keyword(&self) -> bool {
        matches!(&self.parts[..], [part] if part.value_name.is_none())
            && self.not_followed_by.is_empty()
    }

    /// Searches a `condensed` message (one without spaces and quotes) for this pattern. Returns where each literal part
    /// of the pattern was found.
    pub(crate) fn find(&self, condensed: &[u8]) -> Option<Vec<Range<usize>>> {
        let end = self.find_earliest_end(condensed)?;
        let (up_to_end, after_match) = condensed.split_at(end);

        let mut unwanted = self.not_followed_by.iter();
        if unwanted.any(|text| after_match.starts_with(text)) {
            return None;
        }
        // Searching again from the end gives the tightest match.
        self.find_parts_backwards(up_to_end)
    }

    /// Finds the parts one after the other, and returns the position after the last part.
    fn find_earliest_end(&self, condensed: &[u8]) -> Option<usize> {
        let mut end = 0;
        for part in &self.parts {
            let start = end + memmem::find(&condensed[end..], &part.literal)?;
            end = start + part.literal.len();
        }
        Some(end)
    }

    /// Returns where each literal part of this pattern is in a `condensed` message that ends with the last part.
    /// Returns `None` if two parts are too far apart.
    ///
    /// Searching backwards keeps values short: `dial {host}: refused` finds `b` in `dial a: ok, dial b: refused`.
    fn find_parts_backwards(&self, condensed: &[u8]) -> Option<Vec<Range<usize>>> {
        let mut ranges = Vec::new();
        let mut next_part_start = condensed.len();

        for part in self.parts.iter().rev() {
            let start = memmem::rfind(&condensed[..next_part_start], &part.literal)?;
            let end = start + part.literal.len();
            if next_part_start - end > part.max_distance_to_next() {
                return None;
            }

            ranges.push(start..end);
            next_part_start = start;
        }

        ranges.reverse();
        Some(ranges)
    }

    /// Extracts the value of each `{name}` from a matching `text`, such as the port in `port {port} is in use`.
    ///
    /// `condensed` is `text` without spaces and quotes, and `part_ranges` says where the pattern's literal parts are in
    /// it.
    pub(crate) fn read_values(
        &self,
        text: &str,
        condensed: &[u8],
        part_ranges: &[Range<usize>],
    ) -> PlaceholderValues {
        let mut values = PlaceholderValues::default();

        for (index, part) in self.parts.iter().enumerate() {
            let Some(name) = &part.value_name else {
                continue;
            };
            // A value lies between its part and the next part.
            let value_start = part_ranges[index].end;

            if let Some(next_part) = part_ranges.get(index + 1) {
                let value = &condensed[value_start..next_part.start];
                values.add(name, &String::from_utf8_lossy(value));
            } else if let Some(start_in_text) = position_in_text(text, value_start) {
                // A value at the end of the pattern is one word. Only `text` has the spaces that show its end.
                values.add(name, first_word(&text[start_in_text..]));
            }
        }

        values
    }
}

pub(crate) fn condense(text: &str) -> Vec<u8> {
    let mut condensed = Vec::new();
    condense_into(text, &mut condensed);
    condensed
}

/// Replaces the contents of `condensed` with the significant bytes of `text`.
pub(crate) fn condense_into(text: &str, condensed: &mut Vec<u8>) {
    condensed.clear();
    condensed.extend_from_slice(text.as_bytes());
    condensed.retain(|byte| is_significant(*byte));
}

/// Returns whether a byte is visible ASCII other than a double quote, a single quote, a backtick or a backslash.
fn is_significant(byte: u8) -> bool {
    matches!(byte, b'!' | b'#'..=b'&' | b'('..=b'[' | b']'..=b'_' | b'a'..=b'~')
}

/// Returns `text` up to its first space or quote, without trailing punctuation: `--x, sorry` gives `--x`.
fn first_word(text: &str) -> &str {
    let word_length = text
        .bytes()
        .take_while(|byte| is_significant(*byte))
        .count();
    text[..word_length].trim_end_matches([':', ',', '.', ')', '}', ']'])
}

/// Converts a position in the condensed form of `text`, which has no spaces and quotes, to one in `text` itself.
fn position_in_text(text: &str, condensed_position: usize) -> Option<usize> {
    let bytes = text.as_bytes();
    (0..bytes.len())
        .filter(|&index| is_significant(bytes[index]))
        .nth(condensed_position)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pattern that matches, with its values.
    fn quote(pattern: &str, text: &str) -> Option<String> {
        let patterns = Patterns::try_from(vec![pattern.to_owned()]).unwrap();
        let condensed = condense(text);

        patterns.expanded.iter().find_map(|pattern| {
            let ranges = pattern.find(&condensed)?;
            Some(pattern.quote(&pattern.read_values(text, &condensed, &ranges)))
        })
    }

    #[test]
    fn wrapping_and_quoting_do_not_matter() {
        for text in [
            r#"Secret "kubeadm-certs" was not found"#,
            r#"Secret \\\"kubeadm-certs\\\" was not found"#,
            "Secret “kubeadm-\ncerts” was\n   not\u{a0}found",
        ] {
            assert!(
                quote(r#"Secret "kubeadm-certs" was not found"#, text).is_some(),
                "{text}"
            );
        }
    }

    #[test]
    fn a_value_is_taken_from_the_closest_match() {
        let text = "dial tcp a:1: timeout; dial tcp b:2: refused; unknown flag: --x, sorry";

        assert_eq!(
            quote("dial tcp {host}: <reset|refused> … flag: {flag}", text).unwrap(),
            "dial tcp b:2: refused … flag: --x"
        );
    }

    #[test]
    fn a_gap_has_a_limit() {
        let text = format!("begin {} end", "x".repeat(MAX_GAP_LENGTH + 1));

        assert_eq!(quote("begin … end", &text), None);
    }

    #[test]
    fn a_pattern_needs_text_around_its_gaps() {
        for pattern in ["", "… a", "{a} b", "a … {b}", "a {b"] {
            assert!(
                Patterns::try_from(vec![pattern.to_owned()]).is_err(),
                "{pattern}"
            );
        }
    }
}
