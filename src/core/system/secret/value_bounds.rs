//! Where a value begins and ends in a text. A password may have any symbol, so only a blank or its closing quote ends it. That may
//! mask more than the value, which does less harm than showing a part of it.

use std::ops::Range;

use super::replacement::MASK;

/// Quotes, also escaped ones.
pub(super) const QUOTING: [char; 3] = ['"', '\'', '\\'];
/// At the end of a word, these rather belong to the list, string or command around it.
const CLOSING_PUNCTUATION: [char; 9] = [',', ';', ')', ']', '}', '"', '\'', '`', '\\'];
const MAX_POSSIBLE_VALUES: usize = 8;

/// Finds the position of the value with which `text` begins, without its quotes: that of `abc` in `abc, def`, in `"abc"`
/// and in `\"abc\"`. Returns `None` if a blank follows the opening quote.
pub fn find_leading_value(text: &str) -> Option<Range<usize>> {
    let Some(after_quote) = text.trim_start_matches('\\').strip_prefix(['"', '\'']) else {
        return Some(0..measure_unquoted_value(text));
    };
    // A quote before a blank is a closing one. In `echo 'TOKEN=' x`, the text ` x` is not the value of `TOKEN`.
    if after_quote.starts_with(char::is_whitespace) {
        return None;
    }

    let quote = &text[..text.len() - after_quote.len()];
    Some(quote.len()..quote.len() + measure_quoted_value(after_quote, quote))
}

pub(super) fn first_word(text: &str) -> &str {
    text.split(char::is_whitespace).next().unwrap_or_default()
}

fn measure_unquoted_value(text: &str) -> usize {
    let word = first_word(text);
    // The mask itself ends with a bracket.
    let end_of_mask = word.rfind(MASK).map_or(0, |start| start + MASK.len());
    let without_punctuation = word.trim_end_matches(CLOSING_PUNCTUATION);
    without_punctuation.len().max(end_of_mask)
}

/// The length up to the closing `quote`, or else to the end of the line. Each way to escape a quote puts a backslash or another quote
/// before it, or repeats it: `\"`, `''`, `'\''` and `'"'"'`.
fn measure_quoted_value(after_quote: &str, quote: &str) -> usize {
    let line = after_quote.lines().next().unwrap_or_default();
    for (index, _) in line.match_indices(quote) {
        if line[..index].ends_with(QUOTING) {
            continue;
        }
        let rest = &line[index + quote.len()..];
        let further_quoting = &rest[..rest.len() - rest.trim_start_matches(QUOTING).len()];
        if !further_quoting.contains(quote) {
            return index;
        }
    }
    line.len()
}

/// What a program may take for the value, the shortest first: a shell reads `abc;make` as `abc`.
pub(super) fn list_possible_values(value: &str) -> impl Iterator<Item = &str> {
    let separators = value.match_indices(|c| CLOSING_PUNCTUATION.contains(&c) || "&|".contains(c));
    separators
        .map(|(index, _)| &value[..index])
        .take(MAX_POSSIBLE_VALUES)
        .chain([value])
}
