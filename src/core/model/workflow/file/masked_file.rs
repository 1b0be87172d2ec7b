//! A file without its secrets, from which errors quote. One line alone would not do: the name of a secret may be on another.

use std::ops::Range;

use joinder_system::secret::{MASK, find_secrets};

use super::Position;
use super::yaml_secrets::find_yaml_secrets;

/// Shorter words of a message are rather its own, such as `in`.
const MIN_QUOTED_WORD_LENGTH: usize = 3;

pub(super) struct MaskedFile<'a> {
    original: &'a str,
    /// In order. Each lies within one line, so all lines keep their numbers.
    replacements: Vec<Replacement>,
    text: String,
}

struct Replacement {
    /// In the original.
    secret: Range<usize>,
    /// In the masked text.
    mask: Range<usize>,
}

impl<'a> MaskedFile<'a> {
    pub(super) fn new(original: &'a str) -> Self {
        let secrets = [find_secrets(original), find_yaml_secrets(original)].concat();

        let mut replacements = Vec::new();
        let mut text = String::new();
        let mut copied_up_to = 0;
        for secret in split_at_line_ends(original, merge_overlapping(secrets)) {
            text.push_str(&original[copied_up_to..secret.start]);
            let mask = text.len()..text.len() + MASK.len();
            text.push_str(MASK);
            copied_up_to = secret.end;
            replacements.push(Replacement { secret, mask });
        }
        text.push_str(&original[copied_up_to..]);

        Self {
            original,
            replacements,
            text,
        }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// Finds a position of the original in the masked text. One that reaches into a secret covers its whole mask.
    pub(super) fn translate(&self, position: Position) -> Position {
        Position {
            start: self.translate_offset(position.start, |mask| mask.start),
            end: self.translate_offset(position.end, |mask| mask.end),
            ..position
        }
    }

    fn translate_offset(&self, offset: usize, edge_of_mask: fn(&Range<usize>) -> usize) -> usize {
        let mut replacements = self.replacements.iter();
        let Some(last) = replacements.rfind(|earlier| earlier.secret.start < offset) else {
            return offset;
        };
        match offset.checked_sub(last.secret.end) {
            Some(distance) => last.mask.end + distance,
            None => edge_of_mask(&last.mask),
        }
    }

    /// Masks what a message about `position` quotes of the file's secrets. That may be a piece of one, as in an error of a template.
    pub(super) fn mask_message(&self, message: &str, position: Position) -> String {
        let mut masked = message.to_owned();
        for Replacement { secret, .. } in &self.replacements {
            let value = &self.original[secret.clone()];
            if secret.start <= position.end && position.start < secret.end {
                masked = mask_quoted_words(&masked.replace(value, MASK), value);
            }
        }
        masked
    }
}

fn merge_overlapping(mut ranges: Vec<Range<usize>>) -> Vec<Range<usize>> {
    ranges.sort_by_key(|range| range.start);

    let mut merged: Vec<Range<usize>> = Vec::new();
    for range in ranges {
        match merged.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            _ => merged.push(range),
        }
    }
    merged
}

/// Leaves out the line ends and the indentation.
fn split_at_line_ends(text: &str, ranges: Vec<Range<usize>>) -> Vec<Range<usize>> {
    let mut parts = Vec::new();
    for range in ranges {
        let mut line_start = range.start;
        for line in text[range].split_inclusive('\n') {
            let start = line_start + line.len() - line.trim_start().len();
            let end = line_start + line.trim_end().len();
            if start < end {
                parts.push(start..end);
            }
            line_start += line.len();
        }
    }
    parts
}

fn mask_quoted_words(message: &str, secret: &str) -> String {
    let mut masked = String::new();
    for word_and_separator in message.split_inclusive(ends_word) {
        let word = word_and_separator.trim_end_matches(ends_word);
        if is_piece_of(secret, word) {
            masked.push_str(MASK);
            masked.push_str(&word_and_separator[word.len()..]);
        } else {
            masked.push_str(word_and_separator);
        }
    }
    masked
}

/// Only the parser of templates cuts a value into plain words, and it reports the first characters of one that begins like a number.
fn is_piece_of(secret: &str, word: &str) -> bool {
    let word = word.trim_end_matches([',', ':', ';', '?']);
    let is_prose = word.chars().all(char::is_lowercase) && !secret.contains("{{");
    let is_distinctive = word.len() >= MIN_QUOTED_WORD_LENGTH || word.starts_with(char::is_numeric);
    is_distinctive && !is_prose && secret.contains(word)
}

fn ends_word(c: char) -> bool {
    c.is_whitespace() || matches!(c, '`' | '"' | '\'')
}
