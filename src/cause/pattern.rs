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

impl Pattern {
    fn parse(text: String) -> Result<Self, InvalidPattern> {
        let mut parts = Vec::new();
        let (mut rest, not_followed_by) = match text.split_once(NOT_FOLLOWED_BY) {
            Some((wanted, unwanted)) => (wanted, Some(skeleton_of(unwanted))),
            None => (text.as_str(), None),
        };

        while !rest.is_empty() {
            let (literal, after) = rest.split_at(rest.find([GAP, '{']).unwrap_or(rest.len()));
            let value = after
                .strip_prefix('{')
                .and_then(|name| name.split_once('}'));

            let skeleton = skeleton_of(literal);
            if skeleton.is_empty() {
                return Err(InvalidPattern(text));
            }

            parts.push(Part {
                skeleton,
                value_name: value.map(|(name, _)| name.to_owned()),
            });
            rest = value.map_or(after.trim_start_matches(GAP), |(_, rest)| rest);
        }

        if parts.is_empty() {
            return Err(InvalidPattern(text));
        }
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

    /// Matches the pattern against a skeleton, and returns the range of each of its parts. Returns `None` if a part is
    /// missing, if two parts are too far apart, or if the text after `!!` follows the match.
    pub(super) fn find(&self, skeleton: &[u8]) -> Option<Vec<Range<usize>>> {
        let mut end = 0;
        for part in &self.parts {
            end += memmem::find(&skeleton[end..], &part.skeleton)? + part.skeleton.len();
        }

        if self
            .not_followed_by
            .as_ref()
            .is_some_and(|text| skeleton[end..].starts_with(text))
        {
            return None;
        }

        // The search above has found the earliest end of a match. Searching backwards from there keeps the gaps short,
        // so that a value does not reach back to an earlier occurrence of the part before it.
        let mut ranges: Vec<Range<usize>> = Vec::new();
        for part in self.parts.iter().rev() {
            let start = memmem::rfind(&skeleton[..end], &part.skeleton)?;
            let range = start..start + part.skeleton.len();

            let max_distance = match part.value_name {
                Some(_) => MAX_VALUE_LENGTH,
                None => MAX_GAP_LENGTH,
            };
            if end - range.end > max_distance {
                return None;
            }

            end = start;
            ranges.push(range);
        }

        ranges.reverse();
        Some(ranges)
    }

    /// Reads the value of each `{name}` from a matching `text`. `ranges` is what `find` has returned for `skeleton`.
    pub(super) fn read_values(
        &self,
        text: &str,
        skeleton: &[u8],
        ranges: &[Range<usize>],
    ) -> Values {
        let mut values = Values::default();

        for (index, part) in self.parts.iter().enumerate() {
            let Some(name) = &part.value_name else {
                continue;
            };
            let start = ranges[index].end;

            match ranges.get(index + 1) {
                Some(next) => {
                    values.add(name, &String::from_utf8_lossy(&skeleton[start..next.start]));
                }
                // No part marks the end of this value, and the skeleton has no spaces, so the text must show it.
                None => values.add(name, word_at(text, start)),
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

/// The word of `text` that begins at this position of its skeleton, without punctuation after it.
fn word_at(text: &str, position: usize) -> &str {
    let mut kept = text
        .bytes()
        .enumerate()
        .filter(|(_, byte)| is_in_skeleton(*byte));
    let Some((start, _)) = kept.nth(position) else {
        return "";
    };

    let length = text[start..]
        .bytes()
        .take_while(|byte| is_in_skeleton(*byte))
        .count();
    text[start..start + length].trim_end_matches([':', ',', '.', ')', '}', ']'])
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
