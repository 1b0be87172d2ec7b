//! Finds the secrets in one complete text.

use std::borrow::Cow;
use std::ops::Range;

use super::known::replace_known;
use super::rules::{MASK, MIN_LENGTH, NAME_HINTS, is_in_capitals, is_ordinary, is_secret_name};
use super::shape::{mask_private_keys, mask_secret_words};
use crate::sys::terminal::without_colours;

const QUOTES: [char; 2] = ['"', '\''];
/// So many letters and digits in a row are no word, if both occur.
const RANDOM_MIXED_RUN: usize = 8;
/// So many are no word in any case.
const RANDOM_RUN: usize = 16;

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

    let (mut masked, mut position) = (String::new(), 0);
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

    let is_in_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    let mut position = 0;
    while let Some(offset) = text[position..].find(is_in_name) {
        let from_name = &text[position + offset..];
        let (name, rest) = from_name.split_at(
            from_name
                .find(|c| !is_in_name(c))
                .unwrap_or(from_name.len()),
        );
        position = text.len() - rest.len();

        if let Some(value) = find_url_password(rest).or_else(|| find_value(name, rest)) {
            values.push(position + value.start..position + value.end);
            position += value.end;
        }
    }
    values
}

/// A quick test that most texts fail.
fn may_have_named_value(text: &str) -> bool {
    if !text
        .bytes()
        .any(|byte| matches!(byte, b'=' | b':' | b' ' | b'\t'))
    {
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
    let (user, password) = authority.rsplit_once('@')?.0.split_once(':')?;

    let start = "://".len() + user.len() + 1;
    (!password.is_empty() && !is_placeholder(password)).then_some(start..start + password.len())
}

/// The secret value at the beginning of `rest`, which follows `name`.
fn find_value(name: &str, rest: &str) -> Option<Range<usize>> {
    if !is_secret_name(name) && !name.eq_ignore_ascii_case("bearer") {
        return None;
    }

    let after_name = rest.trim_start_matches(['"', '\'', '\\']);
    let from_value = match after_name.strip_prefix('=') {
        Some(assigned) => assigned,
        None => after_name
            .strip_prefix(':')
            .unwrap_or(after_name)
            .trim_start_matches([' ', '\t']),
    };
    let separator = after_name[..after_name.len() - from_value.len()]
        .chars()
        .next()?;

    let range = delimit_value(from_value)?;
    let value = &from_value[range.clone()];
    let is_secret = match separator {
        '=' => true,
        ':' => is_in_capitals(name) || rest.len() > after_name.len() || looks_random(value),
        _ if name.starts_with('-') => {
            looks_random(value) || !(value.starts_with('-') || is_lower_case_word(value))
        }
        // a sentence, or the words of a case's name
        _ => {
            value.len() >= RANDOM_RUN
                && looks_random(value)
                && !value.trim_end_matches('=').contains('=')
        }
    };

    let offset = rest.len() - from_value.len();
    (is_secret && !is_placeholder(value) && !is_ordinary(value))
        .then_some(offset + range.start..offset + range.end)
}

/// The value at the beginning of a text, without its quotes.
fn delimit_value(text: &str) -> Option<Range<usize>> {
    let unescaped = text.trim_start_matches('\\');
    let Some(quote) = unescaped.chars().next().filter(|c| QUOTES.contains(c)) else {
        let ends_value = |c: char| c.is_whitespace() || "\"'`,;&|\\})]".contains(c);
        return Some(0..text.find(ends_value).unwrap_or(text.len()));
    };

    let start = text.len() - unescaped.len() + 1;
    let value = text[start..]
        .split([quote, '\n'])
        .next()?
        .trim_end_matches('\\');
    // In `'TOKEN=' x`, the quote ends a word.
    (!value.starts_with(char::is_whitespace)).then_some(start..start + value.len())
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
    let is_mixed = |run: &str| {
        run.contains(|c: char| c.is_ascii_digit())
            && run.contains(|c: char| c.is_ascii_alphabetic())
    };
    let is_random =
        |run: &str| run.len() >= RANDOM_RUN || (run.len() >= RANDOM_MIXED_RUN && is_mixed(run));
    value
        .split(|c: char| !c.is_ascii_alphanumeric())
        .any(is_random)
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
