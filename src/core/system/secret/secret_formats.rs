//! Secrets that are recognised by their format alone: private keys, bootstrap tokens, JSON web tokens. Add a new format to
//! `find_secret_in_word`, and let the quick test in `mask_secret_words` pass it.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::replacement::{mask_ranges, shift_range};

pub(super) const PEM_DASHES: &str = "-----";
pub(super) const PEM_BEGIN: &str = "-----BEGIN ";
pub(super) const PEM_END: &str = "-----END ";
const PEM_BEGIN_IN_BASE64: &str = "LS0tLS1CRUdJTi";
/// How the first and the last line of a private key end.
const PRIVATE_KEY_LABEL_END: &str = "PRIVATE KEY-----";
/// Enough base64 for the label in the first line of a PEM block.
const PEM_LABEL_BASE64_LENGTH: usize = 48;

/// A bootstrap token is `[a-z0-9]{6}\.[a-z0-9]{16}`.
const BOOTSTRAP_TOKEN_LENGTH: usize = TOKEN_ID_LENGTH + 1 + TOKEN_SECRET_LENGTH;
const TOKEN_ID_LENGTH: usize = 6;
const TOKEN_SECRET_LENGTH: usize = 16;

/// `{"` in base64.
const WEB_TOKEN_PREFIX: &str = "eyJ";
const MIN_WEB_TOKEN_LENGTH: usize = 40;

/// Masks the bodies of the private keys in PEM that a text of one line or many contains. `None` if there is nothing to mask.
pub(super) fn mask_private_keys(text: &str) -> Option<String> {
    let bodies = find_private_keys(text);
    if bodies.is_empty() {
        return None;
    }

    let masked = mask_ranges(text, bodies);
    if masked == text { None } else { Some(masked) }
}

/// The positions of the bodies of the private keys in PEM.
pub(super) fn find_private_keys(text: &str) -> Vec<Range<usize>> {
    if !text.contains(PRIVATE_KEY_LABEL_END) {
        return Vec::new();
    }
    if text.contains(PEM_END) {
        return find_between_key_markers(text);
    }

    // There is no `-----END`, as when a message only quotes `-----BEGIN PRIVATE KEY-----`. Masking all that follows
    // would hide ordinary text, so each line is judged separately.
    let mut bodies = Vec::new();
    let mut line_start = 0;
    for line in text.split_inclusive('\n') {
        for body in find_in_line_of_unfinished_key(line) {
            bodies.push(shift_range(body, line_start));
        }
        line_start += line.len();
    }
    bodies
}

/// For one line of a text in which a private key begins but does not end. A line that is one long word of base64 is secret
/// entirely. In any other line, only what follows a key's `-----BEGIN` marker is.
fn find_in_line_of_unfinished_key(line: &str) -> Vec<Range<usize>> {
    let body = line.trim();
    let is_body = body.len() > BOOTSTRAP_TOKEN_LENGTH && body.chars().all(is_base64_char);
    if is_body {
        let indentation = line.len() - line.trim_start().len();
        vec![shift_range(0..body.len(), indentation)]
    } else {
        find_between_key_markers(line)
    }
}

/// Masks the words that have the format of a secret, such as bootstrap tokens. Returns `None` if there is nothing to
/// mask, which a quick test shows for most texts.
pub(super) fn mask_secret_words(text: &str) -> Option<String> {
    // A token always has a dot. The only other format is a PEM block in base64.
    let may_have_secret = text.len() >= BOOTSTRAP_TOKEN_LENGTH
        && (text.contains('.') || text.contains(PEM_BEGIN_IN_BASE64));
    if !may_have_secret {
        return None;
    }

    let masked = mask_each_secret_word(text);
    if masked == text { None } else { Some(masked) }
}

/// Masks what stands between the `-----BEGIN` and `-----END` markers of each private key in a text. If the end marker
/// is missing, the rest of the text is masked. Other PEM blocks, such as certificates, stay.
pub(super) fn mask_between_key_markers(text: &str) -> String {
    mask_ranges(text, find_between_key_markers(text))
}

fn find_between_key_markers(text: &str) -> Vec<Range<usize>> {
    let mut bodies = Vec::new();
    let mut search_start = 0;
    while let Some(body) = find_private_key_body(&text[search_start..]) {
        let body = shift_range(body, search_start);
        search_start = body.end;
        if !body.is_empty() {
            bodies.push(body);
        }
    }
    bodies
}

/// Finds what stands between the `-----BEGIN` and `-----END` markers of the first private key in a text. If the end
/// marker is missing, the body reaches up to the text's final line ending.
fn find_private_key_body(text: &str) -> Option<Range<usize>> {
    let start = find_start_of_private_key_body(text)?;
    let from_body = &text[start..];
    let length = match from_body.find(PEM_END) {
        Some(end_marker) => end_marker,
        None => from_body.trim_end_matches(['\n', '\r']).len(),
    };
    Some(start..start + length)
}

/// Returns the offset just after the first `-----BEGIN … PRIVATE KEY-----`. Other PEM blocks are skipped.
fn find_start_of_private_key_body(text: &str) -> Option<usize> {
    let mut offset = 0;
    loop {
        offset += find_pem_body(&text[offset..])?;
        if text[..offset].ends_with(PRIVATE_KEY_LABEL_END) {
            return Some(offset);
        }
    }
}

/// Returns the offset just after the first `-----BEGIN LABEL-----` in the text, where the body of that PEM block
/// starts.
fn find_pem_body(text: &str) -> Option<usize> {
    let label_start = text.find(PEM_BEGIN)? + PEM_BEGIN.len();
    let label_length = text[label_start..].find(PEM_DASHES)?;
    Some(label_start + label_length + PEM_DASHES.len())
}

/// Masks the words that are recognised as secrets by their format alone: bootstrap tokens, JSON web tokens, private keys in base64.
pub(super) fn mask_each_secret_word(line: &str) -> String {
    mask_ranges(line, find_secret_words(line))
}

pub(super) fn find_secret_words(text: &str) -> Vec<Range<usize>> {
    let mut secrets = Vec::new();
    let mut word_start = 0;
    for word_and_separator in text.split_inclusive(ends_word) {
        let word = word_and_separator.trim_end_matches(ends_word);
        // After a backslash, the word's first letter may belong to an escape such as `\n`.
        let follows_backslash = text[..word_start].ends_with('\\');

        if let Some(secret) = find_secret_in_word(word, follows_backslash) {
            secrets.push(shift_range(secret, word_start));
        }
        word_start += word_and_separator.len();
    }
    secrets
}

fn ends_word(c: char) -> bool {
    !is_base64_char(c) && !matches!(c, '.' | '_' | '-')
}

/// Finds a private key in base64, a JSON web token or a bootstrap token within a word, and returns its range.
///
/// If the word `follows_backslash`, its first letter may belong to an escape, like the `n` in
/// `\nabcdef.0123456789abcdef`.
fn find_secret_in_word(word: &str, follows_backslash: bool) -> Option<Range<usize>> {
    if let Some(start) = find_encoded_private_key(word) {
        return Some(start..word.len());
    }
    if let Some(start) = find_web_token(word) {
        return Some(start..word.len());
    }
    if let Some(start) = find_bootstrap_token(word) {
        return Some(start..start + BOOTSTRAP_TOKEN_LENGTH);
    }
    if follows_backslash && let Some(start) = find_bootstrap_token_after_escape(word) {
        return Some(start..start + BOOTSTRAP_TOKEN_LENGTH);
    }
    None
}

/// The position in a word at which a private key starts whose PEM block was encoded in base64 again.
fn find_encoded_private_key(word: &str) -> Option<usize> {
    let start = word.find(PEM_BEGIN_IN_BASE64)?;
    is_encoded_private_key(&word[start..]).then_some(start)
}

/// The position in a word at which a JSON web token starts: `HEADER.PAYLOAD.SIGNATURE`.
fn find_web_token(word: &str) -> Option<usize> {
    let start = word.find(WEB_TOKEN_PREFIX)?;
    let token = &word[start..];
    let has_three_parts = token.split('.').count() >= 3;
    (token.len() >= MIN_WEB_TOKEN_LENGTH && has_three_parts).then_some(start)
}

/// The position of a bootstrap token in a word that follows a backslash. In `\nabcdef.0123456789abcdef`, the `n`
/// belongs to the escape sequence, and would make the token's id seem too long.
fn find_bootstrap_token_after_escape(word: &str) -> Option<usize> {
    let after_escape = word.strip_prefix(['n', 'r', 't'])?;
    Some("n".len() + find_bootstrap_token(after_escape)?)
}

/// The position at which a bootstrap token, `ID.SECRET`, starts in a word. Both of its parts must have exactly the right length.
fn find_bootstrap_token(word: &str) -> Option<usize> {
    for (dot, _) in word.match_indices('.') {
        let id_length = count_token_chars(word[..dot].chars().rev());
        let secret_length = count_token_chars(word[dot + 1..].chars());
        if id_length == TOKEN_ID_LENGTH && secret_length == TOKEN_SECRET_LENGTH {
            return Some(dot - TOKEN_ID_LENGTH);
        }
    }
    None
}

/// The number of lower-case letters and digits at the beginning.
fn count_token_chars(chars: impl Iterator<Item = char>) -> usize {
    chars
        .take_while(|c| c.is_ascii_lowercase() || c.is_ascii_digit())
        .count()
}

/// Whether a PEM block that was encoded in base64 again, as in a kubeconfig, holds a private key. Only its first line is decoded.
fn is_encoded_private_key(base64: &str) -> bool {
    let first_line = decode_pem_label(base64);
    // A block that is cut off too early to tell its kind counts as a private key.
    let is_public = first_line.contains("CERTIFICATE") || first_line.contains("PUBLIC");
    !is_public
}

/// Decodes just enough of a PEM block in base64 to show its kind, as in `-----BEGIN CERTIFICATE`. The result is empty
/// if the base64 is invalid.
fn decode_pem_label(base64: &str) -> String {
    // base64 can only be decoded in whole groups of characters.
    const GROUP_LENGTH: usize = 4;

    let available_length = base64
        .chars()
        .take_while(|c| is_base64_char(*c))
        .take(PEM_LABEL_BASE64_LENGTH)
        .count();
    let whole_groups_length = available_length - available_length % GROUP_LENGTH;
    let decoded = STANDARD_NO_PAD
        .decode(&base64[..whole_groups_length])
        .unwrap_or_default();
    String::from_utf8_lossy(&decoded).into_owned()
}

pub(super) fn is_base64_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '=')
}
