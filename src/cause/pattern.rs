//! The patterns by which messages are recognised. `causes/README.md` has their syntax.
//!
//! Terminals wrap lines, JSON escapes quotes, and editors replace them. So only a text's visible ASCII characters are compared, without
//! quotes and backslashes: its *skeleton*.

use std::ops::Range;

use memchr::memmem;
use serde::Deserialize;
use thiserror::Error;

use super::template::{MAX_VALUE_LENGTH, Values};

const GAP: char = '…';
const NOT_FOLLOWED_BY: &str = " !! ";

/// The most that `…` stands for, so that it does not connect two messages which only happen to follow each other.
const MAX_GAP_LENGTH: usize = 500;

#[derive(Debug, Error)]
#[error(
    "the pattern {0:?} must begin with text, and have text between any two of `…` and `{{name}}`"
)]
pub(super) struct InvalidPattern(String);

/// Patterns of which any one is enough.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub(super) struct Patterns {
    /// As written, with their choices.
    pub(super) written: Vec<String>,
    /// One for each choice.
    pub(super) expanded: Vec<Pattern>,
}

pub(super) static NO_PATTERNS: Patterns = Patterns {
    written: Vec::new(),
    expanded: Vec::new(),
};

impl TryFrom<Vec<String>> for Patterns {
    type Error = InvalidPattern;

    fn try_from(written: Vec<String>) -> Result<Self, InvalidPattern> {
        let choices = written.iter().flat_map(|text| expand_choices(text));
        let expanded = choices.map(Pattern::parse).collect::<Result<_, _>>()?;

        Ok(Self { written, expanded })
    }
}

impl Patterns {
    /// Where a pattern stands among these, if it does.
    pub(super) fn position(&self, pattern: &Pattern) -> Option<usize> {
        self.expanded
            .iter()
            .position(|own| own.text == pattern.text)
    }

    pub(super) fn contains(&self, pattern: &Pattern) -> bool {
        self.position(pattern).is_some()
    }
}

/// `a <b|c>` gives `a b` and `a c`.
pub(super) fn expand_choices(text: &str) -> Vec<String> {
    let Some((before, from_choices)) = text.split_once('<') else {
        return vec![text.to_owned()];
    };
    let (choices, after) = from_choices.split_once('>').unwrap_or((from_choices, ""));

    choices
        .split('|')
        .flat_map(|choice| expand_choices(&format!("{before}{choice}{after}")))
        .collect()
}

/// A pattern without choices.
#[derive(Clone, Debug)]
pub(super) struct Pattern {
    pub(super) text: String,
    /// At least one.
    parts: Vec<Part>,
    /// Text that must not follow it directly.
    not_followed_by: Option<Vec<u8>>,
}

#[derive(Clone, Debug)]
struct Part {
    skeleton: Vec<u8>,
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

/// Cuts a pattern into its pieces of literal text, at each `{name}` and `…`. For example, `dial {host}: … refused` has
/// the parts `dial` (followed by the value `host`), `:` and `refused`. Returns `None` if a part would be empty.
fn parse_parts(pattern: &str) -> Option<Vec<Part>> {
    let mut parts = Vec::new();
    let mut rest = pattern;

    loop {
        let literal_end = rest.find([GAP, '{']).unwrap_or(rest.len());
        let (literal, after_literal) = rest.split_at(literal_end);
        let (value_name, after_part) = split_off_value_or_gap(after_literal);

        let skeleton = skeleton_of(literal);
        if skeleton.is_empty() {
            return None;
        }
        parts.push(Part {
            skeleton,
            value_name: value_name.map(str::to_owned),
        });

        if after_part.is_empty() {
            return Some(parts);
        }
        rest = after_part;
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
    /// Parses `WANTED`, or `WANTED !! UNWANTED`.
    fn parse(text: String) -> Result<Self, InvalidPattern> {
        let (wanted, not_followed_by) = match text.split_once(NOT_FOLLOWED_BY) {
            Some((wanted, unwanted)) => (wanted, Some(skeleton_of(unwanted))),
            None => (text.as_str(), None),
        };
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
    pub(super) fn quote(&self, values: &Values) -> String {
        let wanted = self.text.split(NOT_FOLLOWED_BY).next().unwrap_or_default();
        values.fill(wanted)
    }

    /// Its longest piece of text, without which a skeleton cannot match.
    pub(super) fn keyword(&self) -> &[u8] {
        let skeletons = self.parts.iter().map(|part| part.skeleton.as_slice());
        skeletons
            .max_by_key(|bytes| bytes.len())
            .unwrap_or_default()
    }

    /// Searches a message's `skeleton` (its text without spaces and quotes) for this pattern. Returns where each
    /// literal part of the pattern was found.
    pub(super) fn find(&self, skeleton: &[u8]) -> Option<Vec<Range<usize>>> {
        let end = self.find_earliest_end(skeleton)?;
        let (up_to_end, after_match) = skeleton.split_at(end);

        if let Some(unwanted) = &self.not_followed_by
            && after_match.starts_with(unwanted)
        {
            return None;
        }
        self.find_parts_backwards(up_to_end)
    }

    /// Finds the parts one after the other, and returns the position after the last part.
    fn find_earliest_end(&self, skeleton: &[u8]) -> Option<usize> {
        let mut end = 0;
        for part in &self.parts {
            let start = end + memmem::find(&skeleton[end..], &part.skeleton)?;
            end = start + part.skeleton.len();
        }
        Some(end)
    }

    /// Returns the range of each part in a skeleton that ends with the last part, unless two parts are too far apart.
    ///
    /// Searching backwards keeps values short: `dial {host}: refused` finds `b` in `dial a: ok, dial b: refused`.
    fn find_parts_backwards(&self, skeleton: &[u8]) -> Option<Vec<Range<usize>>> {
        let mut ranges = Vec::new();
        let mut next_part_start = skeleton.len();

        for part in self.parts.iter().rev() {
            let start = memmem::rfind(&skeleton[..next_part_start], &part.skeleton)?;
            let end = start + part.skeleton.len();
            if next_part_start - end > part.max_distance_to_next() {
                return None;
            }

            ranges.push(start..end);
            next_part_start = start;
        }

        ranges.reverse();
        Some(ranges)
    }

    /// Extracts the value of each `{name}` in the pattern from a `text` that matches it.
    ///
    /// `skeleton` is `text` without spaces and quotes, and `part_ranges` says where the pattern's literal parts are in
    /// it.
    pub(super) fn read_values(
        &self,
        text: &str,
        skeleton: &[u8],
        part_ranges: &[Range<usize>],
    ) -> Values {
        let mut values = Values::default();

        for (index, part) in self.parts.iter().enumerate() {
            let Some(name) = &part.value_name else {
                continue;
            };
            let value_start = part_ranges[index].end;

            if let Some(next_part) = part_ranges.get(index + 1) {
                let value = &skeleton[value_start..next_part.start];
                values.add(name, &String::from_utf8_lossy(value));
            } else {
                // The last value ends with its word, which only the text shows: a skeleton has no spaces.
                values.add(name, word_at(text, value_start));
            }
        }

        values
    }
}

fn skeleton_of(text: &str) -> Vec<u8> {
    let mut skeleton = Vec::new();
    write_skeleton(text, &mut skeleton);
    skeleton
}

/// Replaces the contents of `skeleton` with that of `text`.
pub(super) fn write_skeleton(text: &str, skeleton: &mut Vec<u8>) {
    skeleton.clear();
    skeleton.extend_from_slice(text.as_bytes());
    skeleton.retain(|byte| is_in_skeleton(*byte));
}

/// Returns whether a byte is visible ASCII other than a double quote, a single quote, a backtick or a backslash.
fn is_in_skeleton(byte: u8) -> bool {
    matches!(byte, b'!' | b'#'..=b'&' | b'('..=b'[' | b']'..=b'_' | b'a'..=b'~')
}

/// Returns the word of `text` that begins at `skeleton_position`, without the punctuation after it. The position counts
/// only the bytes of the skeleton, which leaves out spaces and quotes.
fn word_at(text: &str, skeleton_position: usize) -> &str {
    let Some(start) = position_in_text(text, skeleton_position) else {
        return "";
    };

    let rest = &text[start..];
    let word_length = rest
        .bytes()
        .take_while(|byte| is_in_skeleton(*byte))
        .count();
    rest[..word_length].trim_end_matches([':', ',', '.', ')', '}', ']'])
}

fn position_in_text(text: &str, skeleton_position: usize) -> Option<usize> {
    let bytes = text.as_bytes();
    (0..bytes.len())
        .filter(|&index| is_in_skeleton(bytes[index]))
        .nth(skeleton_position)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pattern that matches, with its values.
    fn quote(pattern: &str, text: &str) -> Option<String> {
        let patterns = Patterns::try_from(vec![pattern.to_owned()]).unwrap();
        let skeleton = skeleton_of(text);

        patterns.expanded.iter().find_map(|pattern| {
            let ranges = pattern.find(&skeleton)?;
            Some(pattern.quote(&pattern.read_values(text, &skeleton, &ranges)))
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
