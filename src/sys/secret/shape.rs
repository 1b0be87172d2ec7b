//! Secrets that are recognised without a name: private keys, bootstrap tokens, JSON web tokens.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::rules::MASK;

pub(crate) const PEM_DASHES: &str = "-----";
pub(crate) const PEM_BEGIN: &str = "-----BEGIN ";
pub(crate) const PEM_END: &str = "-----END ";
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

/// The text without the bodies of private keys, of one line or many; `None` if it has none.
pub(super) fn mask_private_keys(text: &str) -> Option<String> {
    if !text.contains(PRIVATE_KEY_LABEL_END) {
        return None;
    }

    // Without an end, the header is more likely mentioned than followed by a key, so later lines are kept unless they are base64.
    let masked = if text.contains(PEM_END) {
        mask_keys_in_line(text)
    } else {
        text.split_inclusive('\n').map(mask_key_line).collect()
    };
    (masked != text).then_some(masked)
}

fn mask_key_line(line: &str) -> String {
    let body = line.trim();
    let is_body = body.len() > BOOTSTRAP_TOKEN_LENGTH && body.chars().all(is_base64_char);
    if is_body {
        line.replace(body, MASK)
    } else {
        mask_keys_in_line(line)
    }
}

/// The text without words that are secrets; `None` if it has none.
pub(super) fn mask_secret_words(text: &str) -> Option<String> {
    let may_have_secret = text.len() >= BOOTSTRAP_TOKEN_LENGTH
        && (text.contains('.') || text.contains(PEM_BEGIN_IN_BASE64));
    if !may_have_secret {
        return None;
    }

    let masked = mask_words(text);
    (masked != text).then_some(masked)
}

/// Replaces keys inside one line, as in JSON and quoted strings. If the end of a key is missing, the rest of the line is replaced.
pub(crate) fn mask_keys_in_line(line: &str) -> String {
    let mut masked = String::new();
    let mut rest = line;

    while let Some(body_start) = find_pem_body(rest) {
        let (before_body, body) = rest.split_at(body_start);
        masked.push_str(before_body);
        rest = body;

        if before_body.ends_with(PRIVATE_KEY_LABEL_END) {
            let line_end = body.trim_end_matches(['\n', '\r']).len();
            let body_end = body.find(PEM_END).unwrap_or(line_end);
            if body_end > 0 {
                masked.push_str(MASK);
            }
            rest = &body[body_end..];
        }
    }
    masked + rest
}

/// The position after the first `-----BEGIN LABEL-----`.
fn find_pem_body(text: &str) -> Option<usize> {
    let label_start = text.find(PEM_BEGIN)? + PEM_BEGIN.len();
    let label_length = text[label_start..].find(PEM_DASHES)?;
    Some(label_start + label_length + PEM_DASHES.len())
}

/// Replaces words that are secrets by themselves: bootstrap tokens, JSON web tokens, keys in base64.
pub(crate) fn mask_words(line: &str) -> String {
    let mut masked = String::with_capacity(line.len());
    for piece in line.split_inclusive(ends_word) {
        let word = piece.trim_end_matches(ends_word);
        let follows_backslash = masked.ends_with('\\');

        match find_secret_in_word(word, follows_backslash) {
            Some(secret) => masked.extend([&piece[..secret.start], MASK, &piece[secret.end..]]),
            None => masked.push_str(piece),
        }
    }
    masked
}

fn ends_word(c: char) -> bool {
    !is_base64_char(c) && !matches!(c, '.' | '_' | '-')
}

fn find_secret_in_word(word: &str, follows_backslash: bool) -> Option<Range<usize>> {
    if let Some(start) = word.find(PEM_BEGIN_IN_BASE64)
        && is_encoded_private_key(&word[start..])
    {
        return Some(start..word.len());
    }
    if let Some(start) = word.find(WEB_TOKEN_PREFIX)
        && is_web_token(&word[start..])
    {
        return Some(start..word.len());
    }

    let start = match find_bootstrap_token(word) {
        Some(start) => start,
        // the letter of an escaped line feed or tab is not part of the word
        None if follows_backslash && word.starts_with(['n', 'r', 't']) => {
            1 + find_bootstrap_token(&word[1..])?
        }
        None => return None,
    };
    Some(start..start + BOOTSTRAP_TOKEN_LENGTH)
}

fn is_web_token(text: &str) -> bool {
    text.len() >= MIN_WEB_TOKEN_LENGTH && text.matches('.').count() >= 2
}

/// Where a bootstrap token starts in a word. It must not continue on either side.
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

/// Whether a PEM block in base64 contains a private key, according to its first line.
fn is_encoded_private_key(base64: &str) -> bool {
    let length = base64
        .chars()
        .take_while(|c| is_base64_char(*c))
        .take(PEM_LABEL_BASE64_LENGTH)
        .count();
    // base64 is decoded in groups of four characters
    let decoded = STANDARD_NO_PAD
        .decode(&base64[..length / 4 * 4])
        .unwrap_or_default();
    let first_line = String::from_utf8_lossy(&decoded);

    // Certificates are harmless. If the first line is cut off too early to tell, it counts as a key.
    !first_line.contains("CERTIFICATE") && !first_line.contains("PUBLIC")
}

pub(crate) fn is_base64_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '=')
}
