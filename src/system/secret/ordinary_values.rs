//! The values that are not masked although they have the name of a secret: short ones, common words, paths and placeholders. Add an exception here.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use super::replacement::MASK;

/// No shorter value is masked.
pub(super) const MIN_LENGTH: usize = 6;
/// The same for a value with only letters, or only digits.
const MIN_WORD_LENGTH: usize = 8;

/// Masking these, alone or joined with `-`, would hide ordinary text.
const COMMON_WORDS: &str = "true false none default enabled disabled required optional automatic token password secret file with without \
                            bootstrap discovery embedded external client certificate certificates certs serial parallel staged kubernetes \
                            kubeadm kubelet kubeconfig etcd joinder cluster control plane worker workers learner followers localhost \
                            postgres redacted";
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

/// Whether a value only stands in for a secret, such as `$TOKEN`, `{{ .env.TOKEN }}`, `<token>` or a mask. A password may begin with the
/// same symbols, but then has others too, or digits or capitals among small letters.
pub(super) fn is_placeholder(value: &str) -> bool {
    if ["{{", "${", "$("]
        .iter()
        .any(|start| value.starts_with(start))
    {
        return true;
    }
    let has_among_small_letters =
        |is_other: fn(char) -> bool| value.contains(is_other) && value.contains(char::is_lowercase);
    let is_name = value.starts_with(['$', '*']) && !has_among_small_letters(char::is_uppercase);

    (is_name || value.starts_with(['{', '<', '[']))
        && !has_among_small_letters(|c| c.is_ascii_digit())
        && !value.contains(['@', '#', '!', '%', '^', '&', '?', '+', '~'])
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

    is_absolute_path(value) || is_relative_path || has_file_extension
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
