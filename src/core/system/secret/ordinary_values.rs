//! The values that are not masked although they have the name of a secret: short ones, common words, paths and placeholders. Add an exception here.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use super::replacement::MASK;
use super::value_bounds::list_possible_values;

/// No shorter value is masked.
pub(super) const MIN_LENGTH: usize = 6;
/// The same for a value with only letters, or only digits.
const MIN_WORD_LENGTH: usize = 8;

/// Masking these, alone or joined with `-`, would hide ordinary text.
const COMMON_WORDS: &str = "true false none default enabled disabled required optional automatic token password secret file with without \
                            bootstrap discovery embedded external client certificate certificates certs serial parallel staged kubernetes \
                            kubeadm kubelet kubeconfig etcd joinder cluster control plane worker workers learner followers localhost \
                            postgres redacted";
/// Go and JSON print these without a blank before the next field.
const KEYWORDS: [&str; 5] = ["nil", "<nil>", "null", "true", "false"];
const FILE_EXTENSIONS: [&str; 7] = [".key", ".pem", ".crt", ".conf", ".json", ".yaml", ".txt"];

/// Whether a value is not masked although it follows the name of a secret: it is short, consists of common words, is a path or a
/// digest, or is masked already.
pub(super) fn is_harmless_value(value: &str) -> bool {
    is_too_short(value)
        || value.split('-').all(is_common_word)
        || is_path(value)
        || value.starts_with("sha256:")
        || value.contains(MASK)
}

/// Like `is_harmless_value`, for a value whose end is uncertain, as that of `nil` in `Secret:nil,NFS:nil`.
pub fn is_ordinary_in_text(value: &str) -> bool {
    // Another rule may have masked only a part of it.
    if value.contains(MASK) {
        return value.trim_end_matches(['.', ':']) == MASK;
    }

    let shortest = list_possible_values(value).next().unwrap_or(value);
    let begins_with_reference =
        shortest.len() >= MIN_LENGTH && (is_variable(shortest) || is_path(shortest));
    is_harmless_value(value)
        || is_placeholder(value)
        || KEYWORDS.contains(&shortest)
        || begins_with_reference
}

/// Whether a value only stands in for a secret, such as `$TOKEN`, `{{ .env.TOKEN }}` or `<token>`. A password may begin with the
/// same symbols, but then has others too, or digits.
pub(super) fn is_placeholder(value: &str) -> bool {
    if ["{{", "${", "$("]
        .iter()
        .any(|start| value.starts_with(start))
    {
        return true;
    }

    let is_alias_or_stars = value.starts_with('*')
        && is_made_of_words(value, "*_-")
        && !value.contains(char::is_uppercase);
    let is_in_brackets =
        value.starts_with(['{', '<', '[']) && is_made_of_words(value, "{}<>[]_-.: ");
    is_variable(value) || is_alias_or_stars || is_in_brackets
}

/// `$TOKEN_2` and `$token` are variables; `$ecret123` and `$uperSecret` are not.
fn is_variable(value: &str) -> bool {
    let Some(name) = value.strip_prefix('$') else {
        return false;
    };
    let has_small_letters = name.contains(char::is_lowercase);
    let has_capitals_or_digits = name.contains(|c: char| c.is_uppercase() || c.is_ascii_digit());
    has_only_symbols(name, "_") && !(has_small_letters && has_capitals_or_digits)
}

fn is_made_of_words(value: &str, separators: &str) -> bool {
    value.split(|c| separators.contains(c)).all(is_plain_word)
}

/// Whether what follows a flag is the next flag. A password may begin with a dash too.
pub(super) fn reads_like_a_flag(value: &str) -> bool {
    let name = value.split('=').next().unwrap_or(value);
    name.starts_with("--") && has_only_symbols(name, "-_.")
}

fn has_only_symbols(value: &str, symbols: &str) -> bool {
    value
        .chars()
        .all(|c| c.is_alphanumeric() || symbols.contains(c))
}

/// Whether a value is how an error message goes on after `cannot read token:`, which is with a plain word, the name of a Go package
/// such as `crypto/rand:`, an address or a URL.
pub(super) fn reads_like_a_message(value: &str) -> bool {
    if let Some(package) = value.strip_suffix(':')
        && package.split(['/', '.', '-']).all(is_plain_word)
    {
        return true;
    }

    let value = value.trim_end_matches(['.', ':']);
    let is_address = value.parse::<IpAddr>().is_ok() || value.parse::<SocketAddr>().is_ok();
    let is_url = value.starts_with("https://") || value.starts_with("http://");
    value.split('\'').all(is_plain_word) || is_address || is_url
}

/// `expired`, `Unauthorized`, `NotFound` and `EOF` are plain words; `xKqPzWmB` is not.
fn is_plain_word(word: &str) -> bool {
    const MIN_LETTERS_AFTER_CAPITAL: usize = 2;

    let mut after_capitals = word.split(char::is_uppercase).skip(1);
    let has_only_capitals = !word.contains(char::is_lowercase);
    word.chars().all(char::is_alphabetic)
        && (has_only_capitals || after_capitals.all(|rest| rest.len() >= MIN_LETTERS_AFTER_CAPITAL))
}

fn is_too_short(value: &str) -> bool {
    let has_only_letters = value.bytes().all(|byte| byte.is_ascii_alphabetic());
    let has_only_digits = value.bytes().all(|byte| byte.is_ascii_digit());
    if has_only_letters || has_only_digits {
        value.len() < MIN_WORD_LENGTH
    } else {
        value.len() < MIN_LENGTH
    }
}

/// Whether this is a small number, or one of [`COMMON_WORDS`].
fn is_common_word(word: &str) -> bool {
    word.parse::<u8>().is_ok()
        || COMMON_WORDS
            .split(' ')
            .any(|common| common.eq_ignore_ascii_case(word))
}

/// Whether a value looks like the path of a file.
fn is_path(value: &str) -> bool {
    let is_relative_path = ["./", "../", "~/"]
        .iter()
        .any(|start| value.starts_with(start));
    let has_file_extension = FILE_EXTENSIONS
        .iter()
        .any(|extension| value.ends_with(extension));

    (is_absolute_path(value) || is_relative_path || has_file_extension)
        && has_only_symbols(value, "/._-~:${} ")
}

/// Whether a value is an absolute path, and not a secret in base64 that happens to begin with a slash. Such a secret has
/// capitals, so a value with capitals only counts as a path if the file exists.
fn is_absolute_path(value: &str) -> bool {
    if !value.starts_with('/') {
        return false;
    }
    let may_be_base64 = value.contains(char::is_uppercase);
    !may_be_base64 || Path::new(value).exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_and_common_values_and_paths_are_ordinary() {
        for value in [
            "",
            "1",
            "true",
            "token",
            "file-with-token",
            "control-plane-2",
            "Password",
            "/run/token",
            "ca.key",
            "sha256:0123abcd",
        ] {
            assert!(is_harmless_value(value), "{value}");
        }
        for value in [
            "hunter2",
            "supersecret",
            "madeup-0123456789abcdef",
            "/wJalrXUtnFEMI/K7MDENG",
            "two words",
            "12345678",
        ] {
            assert!(!is_harmless_value(value), "{value}");
        }
    }
}
