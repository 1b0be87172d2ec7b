//! Which names announce a secret, and which values are too ordinary to be one.

use std::path::Path;

/// Replaces a secret.
pub const MASK: &str = "[redacted]";

/// No shorter value is masked.
pub(super) const MIN_LENGTH: usize = 6;
/// The same for a value with only letters, or only digits.
const MIN_WORD_LENGTH: usize = 8;

/// A word with one of these endings names a secret: `API_TOKEN`, `PGPASSWORD`.
const SECRET_ENDINGS: [&str; 8] = [
    "token",
    "password",
    "passwd",
    "passphrase",
    "secret",
    "apikey",
    "credential",
    "credentials",
];
/// These do so only at the end of a longer name of a variable: `MYSQL_PWD`, but not `PWD`.
const SECRET_SUFFIXES: [&str; 5] = ["key", "pass", "pwd", "pat", "auth"];
/// Keys that are secret wherever they are named: `certificateKey`, but not `topologyKey`.
const SECRET_KEY_KINDS: [&str; 9] = [
    "api",
    "access",
    "secret",
    "private",
    "certificate",
    "client",
    "signing",
    "encryption",
    "ssh",
];
/// A name that ends with one of these only describes a secret: `TOKEN_FILE`.
const DESCRIPTIONS: [&str; 12] = [
    "file", "path", "dir", "url", "name", "id", "ttl", "type", "mode", "hash", "digest", "sha256",
];
/// Each name of a secret contains one of these in lower case.
pub(super) const NAME_HINTS: [&str; 9] = [
    "token",
    "pass",
    "secret",
    "key",
    "credential",
    "pwd",
    "_pat",
    "auth",
    "bearer",
];

/// Masking these, alone or joined with `-`, would hide ordinary text.
const COMMON_WORDS: &str = "true false none default enabled disabled required optional automatic token password secret file with without \
                            bootstrap discovery embedded external client certificate certificates serial parallel staged kubernetes \
                            kubeadm kubelet kubeconfig etcd joinder cluster control plane worker workers learner followers localhost \
                            postgres redacted";
const FILE_EXTENSIONS: [&str; 7] = [".key", ".pem", ".crt", ".conf", ".json", ".yaml", ".txt"];

/// Whether the name of a variable says that its value is secret.
pub(super) fn is_secret_variable(name: &str) -> bool {
    let words = split_name(name);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words[..] {
        [.., last] if DESCRIPTIONS.contains(&last) => false,
        [.., "public" | "pub" | "cache", "key"] => false,
        [.., _, last] if SECRET_SUFFIXES.contains(&last) => true,
        _ => words.iter().any(|word| has_secret_ending(word)) || ends_with_secret(&words),
    }
}

/// Whether a flag, a key or a word in a text is the name of a secret. In capitals, it is taken for a variable.
pub(super) fn is_secret_name(name: &str) -> bool {
    if is_in_capitals(name) {
        return is_secret_variable(name);
    }

    let words = split_name(name);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    ends_with_secret(&words)
}

pub(super) fn is_in_capitals(name: &str) -> bool {
    !name.contains(char::is_lowercase)
}

fn ends_with_secret(words: &[&str]) -> bool {
    match words {
        [rest @ .., "data" | "value"] => ends_with_secret(rest),
        [.., kind, "key"] => SECRET_KEY_KINDS.contains(kind),
        [.., last] => has_secret_ending(last),
        [] => false,
    }
}

fn has_secret_ending(word: &str) -> bool {
    let word = word.trim_end_matches(|c: char| c.is_ascii_digit());
    SECRET_ENDINGS.iter().any(|ending| word.ends_with(ending))
}

/// The last words of `API_TOKEN`, `--api-token` or `apiToken`, in lower case.
fn split_name(name: &str) -> Vec<String> {
    const MAX_WORDS: usize = 16;

    let mut spaced = String::new();
    let mut follows_lower_case = false;
    for c in name.chars() {
        if c.is_ascii_uppercase() && follows_lower_case {
            spaced.push(' ');
        }
        follows_lower_case = c.is_ascii_lowercase();
        spaced.push(if c.is_ascii_alphanumeric() {
            c.to_ascii_lowercase()
        } else {
            ' '
        });
    }

    let mut words: Vec<String> = spaced
        .split_whitespace()
        .rev()
        .take(MAX_WORDS)
        .map(str::to_owned)
        .collect();
    words.reverse();
    words
}

/// Whether a value is left as it is, although it has the name of a secret.
pub(super) fn is_ordinary(value: &str) -> bool {
    let is_word = value.bytes().all(|byte| byte.is_ascii_alphabetic())
        || value.bytes().all(|byte| byte.is_ascii_digit());
    let min_length = if is_word { MIN_WORD_LENGTH } else { MIN_LENGTH };

    value.len() < min_length
        || value.split('-').all(is_common_word)
        || is_path(value)
        || value.starts_with("sha256:")
        || value.contains(MASK)
}

fn is_common_word(word: &str) -> bool {
    word.parse::<u8>().is_ok()
        || COMMON_WORDS
            .split(' ')
            .any(|common| common.eq_ignore_ascii_case(word))
}

fn is_path(value: &str) -> bool {
    // a secret in base64 may begin with a slash too
    let is_absolute = value.starts_with('/')
        && (!value.contains(char::is_uppercase) || Path::new(value).exists());
    let is_relative = ["./", "../", "~/"]
        .iter()
        .any(|start| value.starts_with(start));

    is_absolute
        || is_relative
        || FILE_EXTENSIONS
            .iter()
            .any(|extension| value.ends_with(extension))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_is_secret_by_its_name() {
        let secret = "API_TOKEN GITHUB_TOKEN MY_PASSWORD PGPASSWORD AWS_SECRET_ACCESS_KEY SECRET_KEY_BASE DB_PASS token certificateKey token2";
        for name in secret.split(' ') {
            assert!(is_secret_variable(name), "{name}");
        }
        for name in "PWD PATH SSH_AUTH_SOCK TOKEN_FILE tokenTTL MAX_TOKENS PUBLIC_KEY CACHE_KEY key discovery monkey".split(' ') {
            assert!(!is_secret_variable(name), "{name}");
        }
    }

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
            assert!(is_ordinary(value), "{value}");
        }
        for value in [
            "hunter2",
            "supersecret",
            "madeup-0123456789abcdef",
            "/wJalrXUtnFEMI/K7MDENG",
            "two words",
            "12345678",
        ] {
            assert!(!is_ordinary(value), "{value}");
        }
    }
}
