//! Finds a known secret in base64, where it may be only a part of what was encoded, as in `echo "user:$TOKEN" | base64`.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::secret_formats::is_base64_char;

const BITS_PER_CHAR: usize = 6;
const BYTES_PER_GROUP: usize = 3;
const CHARS_PER_GROUP: usize = 4;
/// Fewer characters of a secret occur by chance.
const MIN_FRAGMENT_LENGTH: usize = 4;
/// Encoders wrap their lines after 60, 64 or 76 characters.
const MIN_WRAP_WIDTH: usize = 60;

/// The characters of base64 that depend only on the secret, for each offset that it can have within a group of bytes.
pub(super) fn encode_at_each_offset(secret: &str) -> Vec<String> {
    let mut forms = Vec::new();
    for offset in 0..BYTES_PER_GROUP {
        let bytes = [&vec![0; offset], secret.as_bytes()].concat();
        let start = (8 * offset).div_ceil(BITS_PER_CHAR);
        let end = 8 * bytes.len() / BITS_PER_CHAR;
        if end >= start + MIN_FRAGMENT_LENGTH {
            forms.push(STANDARD_NO_PAD.encode(bytes)[start..end].to_owned());
        }
    }
    forms
}

/// The words of base64 that have one of `forms`, or the part of one that a line break has left. A word counts as a whole, because the
/// characters next to a form have some bits of the secret.
pub(super) fn find_encoded_secrets<'a>(
    text: &str,
    forms: impl IntoIterator<Item = &'a String>,
) -> Vec<Range<usize>> {
    let mut forms = forms.into_iter().peekable();
    if forms.peek().is_none() {
        return Vec::new();
    }

    let edges = LineEdges::find(text);
    let mut words: Vec<Range<usize>> = Vec::new();
    for form in forms {
        let mut search_start = 0;
        while let Some(offset) = text[search_start..].find(form.as_str()) {
            let word = find_word_at(text, search_start + offset);
            search_start = word.end;
            words.push(word);
        }

        let cut_words = edges.last_words.iter();
        words.extend(
            cut_words
                .filter(|&word| ends_within(form, &text[word.clone()]))
                .cloned(),
        );
        let continuations = edges.first_words.iter();
        words.extend(
            continuations
                .filter(|&word| begins_within(form, &text[word.clone()]))
                .cloned(),
        );
    }
    words
}

/// The words that may be lines of wrapped base64. Output is masked line by line, so each must be recognised alone.
#[derive(Default)]
struct LineEdges {
    first_words: Vec<Range<usize>>,
    last_words: Vec<Range<usize>>,
}

impl LineEdges {
    fn find(text: &str) -> Self {
        let mut edges = Self::default();
        let mut line_start = 0;
        for line in text.split_inclusive('\n') {
            let first_word = find_word_at(text, line_start + line.len() - line.trim_start().len());
            if may_continue_base64(&text[first_word.clone()]) {
                edges.first_words.push(first_word);
            }

            let content = line.trim_end();
            let before_last_word = content.trim_end_matches(is_base64_char);
            if content.len() - before_last_word.len() >= MIN_WRAP_WIDTH {
                let last_word = line_start + before_last_word.len()..line_start + content.len();
                edges.last_words.push(last_word);
            }
            line_start += line.len();
        }
        edges
    }
}

fn may_continue_base64(word: &str) -> bool {
    let is_ordinary_word = word.bytes().all(|byte| byte.is_ascii_lowercase());
    word.len().is_multiple_of(CHARS_PER_GROUP) && !is_ordinary_word
}

/// The word of base64 around an offset. A `=` before it belongs to an assignment.
fn find_word_at(text: &str, offset: usize) -> Range<usize> {
    let before = text[..offset].trim_end_matches(|c| is_base64_char(c) && c != '=');
    let after = text[offset..].trim_start_matches(is_base64_char);
    before.len()..text.len() - after.len()
}

/// Whether a full line is cut off in the middle of `form`.
fn ends_within(form: &str, line: &str) -> bool {
    let mut prefix_lengths = MIN_FRAGMENT_LENGTH..form.len().min(line.len() + 1);
    form.contains(line) || prefix_lengths.any(|length| line.ends_with(&form[..length]))
}

/// Whether a line begins with the rest of `form`.
fn begins_within(form: &str, line: &str) -> bool {
    let mut suffix_lengths = MIN_FRAGMENT_LENGTH..form.len().min(line.len() + 1);
    suffix_lengths.any(|length| line.starts_with(&form[form.len() - length..]))
}
