//! Secrets that are recognised without a name: private keys, bootstrap tokens, JSON web tokens.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::rules::MASK;

/// `-----BEGIN ` in base64.
const PEM_IN_BASE64: &str = "LS0tLS1CRUdJTi";
const BOOTSTRAP_TOKEN_LENGTH: usize = 23;

/// The text without the bodies of private keys, of one line or many; `None` if it has none.
pub(super) fn mask_private_keys(text: &str) -> Option<String> {
    if !text.contains("PRIVATE KEY-----") {
        return None;
    }

    // Without an end, the header is more likely mentioned than followed by a key, so later lines are kept unless they are base64.
    let masked = if text.contains("-----END ") {
        mask_keys_in_line(text)
    } else {
        text.split_inclusive('\n').map(mask_key_line).collect()
    };
    Some(masked).filter(|masked| masked != text)
}

fn mask_key_line(line: &str) -> String {
    let body = line.trim();
    let is_body = body.len() > BOOTSTRAP_TOKEN_LENGTH && body.chars().all(in_base64);
    if is_body {
        line.replace(body, MASK)
    } else {
        mask_keys_in_line(line)
    }
}

/// The text without words that are secrets; `None` if it has none.
pub(super) fn mask_secret_words(text: &str) -> Option<String> {
    if text.len() < BOOTSTRAP_TOKEN_LENGTH || !(text.contains('.') || text.contains(PEM_IN_BASE64))
    {
        return None;
    }
    Some(mask_words(text)).filter(|masked| masked != text)
}

/// Replaces keys inside one line, as in JSON and quoted strings. If the end of a key is missing, the rest of the line is replaced.
pub(crate) fn mask_keys_in_line(line: &str) -> String {
    let mut out = String::new();
    let mut rest = line;
    while let Some(begin) = rest.find("-----BEGIN ") {
        let Some(name) = rest[begin + 11..].find("-----") else {
            break;
        };
        let (head, body) = rest.split_at(begin + 11 + name + 5);
        out.push_str(head);
        rest = body;
        if head.ends_with("PRIVATE KEY-----") {
            let end = body
                .find("-----END ")
                .unwrap_or(body.trim_end_matches(['\n', '\r']).len());
            if end > 0 {
                out.push_str(MASK);
            }
            rest = &body[end..];
        }
    }
    out + rest
}

/// Replaces words that are secrets by themselves: bootstrap tokens, JSON web tokens, keys in base64.
pub(crate) fn mask_words(line: &str) -> String {
    let ends_word = |c: char| !in_base64(c) && !matches!(c, '.' | '_' | '-');
    let mut out = String::with_capacity(line.len());
    for piece in line.split_inclusive(ends_word) {
        let word = piece.trim_end_matches(ends_word);
        let is_web_token =
            |at: &usize| word[*at..].len() >= 40 && word[*at..].matches('.').count() >= 2;
        let key = word
            .find(PEM_IN_BASE64)
            .filter(|at| holds_key(&word[*at..]));
        let secret = if let Some(start) = key.or_else(|| word.find("eyJ").filter(is_web_token)) {
            Some(start..word.len())
        } else {
            // the letter of an escaped line feed or tab is not part of the word
            let skipped = usize::from(out.ends_with('\\') && word.starts_with(['n', 'r', 't']));
            let start = bootstrap_token(word)
                .or_else(|| Some(skipped + bootstrap_token(&word[skipped..])?));
            start.map(|start| start..start + BOOTSTRAP_TOKEN_LENGTH)
        };
        match secret {
            Some(secret) => out.extend([&piece[..secret.start], MASK, &piece[secret.end..]]),
            None => out.push_str(piece),
        }
    }
    out
}

/// The position of a bootstrap token, `[a-z0-9]{6}\.[a-z0-9]{16}`, in a word. It must not continue on either side.
fn bootstrap_token(word: &str) -> Option<usize> {
    let lower = |b: &u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    let bytes = word.as_bytes();
    let fits = |dot: usize| {
        let (id, secret) = (
            bytes.get(dot.checked_sub(6)?..dot)?,
            bytes.get(dot + 1..dot + 17)?,
        );
        let free = |b: Option<&u8>| b.is_none_or(|b| !lower(b));
        let alone =
            free(dot.checked_sub(7).and_then(|at| bytes.get(at))) && free(bytes.get(dot + 17));
        (alone && id.iter().all(lower) && secret.iter().all(lower)).then_some(dot - 6)
    };
    word.match_indices('.').find_map(|(dot, _)| fits(dot))
}

/// Whether a PEM block in base64 contains a private key, according to its first line.
fn holds_key(base64: &str) -> bool {
    let run = base64
        .chars()
        .take_while(|c| in_base64(*c))
        .take(48)
        .count();
    let start = STANDARD_NO_PAD
        .decode(&base64[..run / 4 * 4])
        .unwrap_or_default();
    let start = String::from_utf8_lossy(&start);
    // Certificates are harmless. If the first line is cut off too early to tell, it counts as a key.
    !start.contains("CERTIFICATE") && !start.contains("PUBLIC")
}

/// Whether base64 uses this character.
pub(crate) fn in_base64(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '=')
}
