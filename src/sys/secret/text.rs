//! Finds the secrets in one complete text.

use std::borrow::Cow;
use std::ops::Range;

use super::known::replace_known;
use super::rules::{MASK, MIN_LENGTH, NAME_HINTS, is_in_capitals, is_ordinary, is_secret_name};
use super::shape::{mask_private_keys, mask_secret_words};
use crate::sys::terminal::without_colours;

const QUOTES: [char; 2] = ['"', '\''];
/// So many letters and digits in a row are no word, if both occur.
const MIN_MIXED_RANDOM_LENGTH: usize = 8;
/// So many are no word in any case.
const MIN_RANDOM_LENGTH: usize = 16;

/// The text without secrets. It is borrowed if it has none.
pub fn mask(text: &str) -> Cow<'_, str> {
    if text.len() < MIN_LENGTH {
        return Cow::Borrowed(text);
    }
    let masked = mask_as_written(text);

    // Colours can hide a secret from the search, and are removed when the text is shown.
    if masked.contains('\x1b')
        && let Cow::Owned(uncoloured) = mask_as_written(&without_colours(&masked))
    {
        return Cow::Owned(uncoloured);
    }
    masked
}

fn mask_as_written(text: &str) -> Cow<'_, str> {
    let mut masked = replace_known(text);
    for step in [mask_private_keys, mask_secret_words, mask_named_values] {
        if let Some(changed) = step(&masked) {
            masked = Cow::Owned(changed);
        }
    }
    masked
}

fn mask_named_values(text: &str) -> Option<String> {
    let values = find_named_values(text);
    if values.is_empty() {
        return None;
    }

    let mut masked = String::new();
    let mut position = 0;
    for value in values {
        masked.extend([&text[position..value.start], MASK]);
        position = value.end;
    }
    Some(masked + &text[position..])
}

/// The values after names of secrets, and passwords in URLs; in order, and without overlaps.
pub(super) fn find_named_values(text: &str) -> Vec<Range<usize>> {
    let mut values = Vec::new();
    if !may_have_named_value(text) {
        return values;
    }

    let mut position = 0;
    while let Some(offset) = text[position..].find(is_name_char) {
        let name_start = position + offset;
        let rest = text[name_start..].trim_start_matches(is_name_char);
        position = text.len() - rest.len();
        let name = &text[name_start..position];

        if let Some(value) = find_url_password(rest).or_else(|| find_value(name, rest)) {
            values.push(position + value.start..position + value.end);
            position += value.end;
        }
    }
    values
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '-'
}

/// A quick test that most texts fail.
fn may_have_named_value(text: &str) -> bool {
    let has_separator = text
        .bytes()
        .any(|byte| matches!(byte, b'=' | b':' | b' ' | b'\t'));
    if !has_separator {
        return false;
    }

    let lower_case = text.to_ascii_lowercase();
    text.contains('@') || NAME_HINTS.iter().any(|hint| lower_case.contains(hint))
}

/// The password in `://user:password@host`.
fn find_url_password(rest: &str) -> Option<Range<usize>> {
    let authority = rest
        .strip_prefix("://")?
        .split(|c: char| c == '/' || c.is_whitespace() || QUOTES.contains(&c))
        .next()?;
    let (user_info, _host) = authority.rsplit_once('@')?;
    let (user, password) = user_info.split_once(':')?;
    if password.is_empty() || is_placeholder(password) {
        return None;
    }

    let start = "://".len() + user.len() + ":".len();
    Some(start..start + password.len())
}

/// The secret value at the beginning of `rest`, which follows `name`.
fn find_value(name: &str, rest: &str) -> Option<Range<usize>> {
    if !is_secret_name(name) && !name.eq_ignore_ascii_case("bearer") {
        return None;
    }

    let after_name = rest.trim_start_matches(['"', '\'', '\\']);
    let is_name_quoted = after_name.len() < rest.len();
    let (separator, from_value) = split_separator(after_name)?;
    let range = delimit_value(from_value)?;
    let value = &from_value[range.clone()];

    let is_secret = match separator {
        Separator::Equals => true,
        Separator::Colon => is_in_capitals(name) || is_name_quoted || looks_random(value),
        Separator::Blank if name.starts_with('-') => {
            looks_random(value) || !(value.starts_with('-') || is_lower_case_word(value))
        }
        // a sentence, or the words of a case's name
        Separator::Blank => {
            value.len() >= MIN_RANDOM_LENGTH
                && looks_random(value)
                && !value.trim_end_matches('=').contains('=')
        }
    };
    if !is_secret || is_placeholder(value) || is_ordinary(value) {
        return None;
    }

    let offset = rest.len() - from_value.len();
    Some(offset + range.start..offset + range.end)
}

/// What stands between a name and its value.
enum Separator {
    Equals,
    Colon,
    Blank,
}

/// The separator at the beginning of a text, and the text after it.
fn split_separator(text: &str) -> Option<(Separator, &str)> {
    const BLANKS: [char; 2] = [' ', '\t'];

    if let Some(rest) = text.strip_prefix('=') {
        Some((Separator::Equals, rest))
    } else if let Some(rest) = text.strip_prefix(':') {
        Some((Separator::Colon, rest.trim_start_matches(BLANKS)))
    } else if text.starts_with(BLANKS) {
        Some((Separator::Blank, text.trim_start_matches(BLANKS)))
    } else {
        None
    }
}

/// The value at the beginning of a text, without its quotes.
fn delimit_value(text: &str) -> Option<Range<usize>> {
    let unescaped = text.trim_start_matches('\\');
    let Some(quote) = unescaped.chars().next().filter(|c| QUOTES.contains(c)) else {
        return Some(0..text.find(ends_unquoted_value).unwrap_or(text.len()));
    };

    let start = text.len() - unescaped.len() + quote.len_utf8();
    let value = text[start..]
        .split([quote, '\n'])
        .next()?
        .trim_end_matches('\\');
    // In `'TOKEN=' x`, the quote ends a word.
    if value.starts_with(char::is_whitespace) {
        return None;
    }
    Some(start..start + value.len())
}

fn ends_unquoted_value(c: char) -> bool {
    c.is_whitespace() || "\"'`,;&|\\})]".contains(c)
}

/// A placeholder for a secret: `$TOKEN`, `{{ .env.TOKEN }}`, `<token>`, a mask.
fn is_placeholder(value: &str) -> bool {
    value.starts_with(['$', '{', '<', '[', '*'])
}

fn is_lower_case_word(value: &str) -> bool {
    value
        .trim_end_matches(['.', ':'])
        .bytes()
        .all(|byte| byte.is_ascii_lowercase())
}

fn looks_random(value: &str) -> bool {
    value
        .split(|c: char| !c.is_ascii_alphanumeric())
        .any(is_random_run)
}

/// Whether these letters and digits in a row cannot be a word.
fn is_random_run(run: &str) -> bool {
    let has_digit = run.contains(|c: char| c.is_ascii_digit());
    let has_letter = run.contains(|c: char| c.is_ascii_alphabetic());
    let min_length = if has_digit && has_letter {
        MIN_MIXED_RANDOM_LENGTH
    } else {
        MIN_RANDOM_LENGTH
    };
    run.len() >= min_length
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::arbitrary::check_texts;

    const HEX: &str = "fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210";

    #[test]
    fn secrets_are_masked_by_shape_and_by_name() {
        for (template, secret) in [
            ("--var v=§ --seed 1", "shaped.0123456789abcdef"),
            (r"$'x\n§'", "shaped.0123456789abcdef"),
            ("kubeadm join --certificate-key § --v=1", HEX),
            ("certificateKey: \"§\"\nx: y", HEX),
            ("API_TOKEN=§; x", "by-name-1"),
            ("export MY_PASSWORD='§' x", "by name 2"),
            (r#"{\"password\":\"§\"}"#, "by-name-3"),
            ("login --password § x", "by-name-4"),
            ("Authorization: Bearer §", "byname5byname5byname5"),
            ("https://user:§@proxy.example:3128/", "by-name-6"),
            (
                "a: |\n  -----BEGIN PRIVATE KEY-----§-----END PRIVATE KEY-----\nb: c",
                "\n  AAAA\n  BBBB\n  ",
            ),
        ] {
            let masked = template.replace('§', MASK);
            assert_eq!(mask(&template.replace('§', secret)), masked);
            assert_eq!(mask(&masked), masked, "a second pass changes nothing");
        }
        assert_eq!(mask("\x1b[31mshaped.0123456789abcdef\x1b[0m"), MASK);
    }

    #[test]
    fn ordinary_text_stays() {
        for text in [
            HEX,
            &format!("--discovery-token-ca-cert-hash sha256:{HEX} container {HEX}"),
            "first discovery=token kubernetes=v1.36.3-beta20260101 --token-ttl 24h0m0s",
            "failed to get token: connection refused; secret \"bootstrap-token-abcdef\" not found",
            "--token requires a value, as in --token=$TOKEN or --token <value>",
            "ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key USE_TOKEN=true --var 'API_TOKEN=' --case 'a=b c'",
            "topologyKey=kubernetes.io/hostname https://10.213.0.11:2380 ssh://git@example.org",
        ] {
            assert!(matches!(mask(text), Cow::Borrowed(_)), "{}", mask(text));
        }
    }

    #[test]
    fn a_token_is_masked_whatever_surrounds_it() {
        check_texts(1_000, |text| {
            let surrounded = format!("password{text} shaped.0123456789abcdef {text}TOKEN={text}");
            assert!(!mask(&surrounded).contains("0123456789abcdef"));
        });
    }
}
