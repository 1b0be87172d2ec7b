//! The names of variables, flags and fields whose values are secret. Add a new name here.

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
const METADATA_WORDS: [&str; 12] = [
    "file", "path", "dir", "url", "name", "id", "ttl", "type", "mode", "hash", "digest", "sha256",
];
/// A quick test skips texts that contain none of these in lower case. A new name in the lists above must contain one too.
pub(super) const NAME_HINTS: [&str; 11] = [
    "token",
    "pass",
    "secret",
    "key",
    "credential",
    "pwd",
    "_pat",
    "auth",
    "bearer",
    "user",
    "-u",
];
/// In the output of programs, the values of these fields are secret.
/// They are spelled as in kubeconfigs, kubeadm's configuration, command lines and Secret objects.
pub(super) const SECRET_FIELDS: &[&str] = &[
    "client-key-data",
    "certificate-key",
    "certificateKey",
    "tlsBootstrapToken",
    "tls-bootstrap-token",
    "discovery-token",
    "token-secret",
    "refresh-token",
    "access-token",
    "id-token",
    "token",
    "password",
    "Bearer",
    "bearer",
];

/// Whether the name of an environment variable says that its value is secret: `API_TOKEN` and `DB_PASS` do; `TOKEN_FILE`,
/// `PUBLIC_KEY` and `PWD` do not.
pub(super) fn is_secret_variable(name: &str) -> bool {
    let words = split_name(name);
    if names_metadata_or_harmless_key(&words) {
        return false;
    }

    words.iter().any(|word| is_secret_word(word)) // `PGPASSWORD`, `TOKEN_FOR_CI`
        || has_suffix_like_pass_or_key(&words) // `DB_PASS`, `MYSQL_PWD`
        || last_words_name_secret(&words) // `CLIENT_KEY_DATA`
}

/// Whether a name only describes a secret, as `TOKEN_FILE` does, or denotes a key that is no secret, as `PUBLIC_KEY`.
fn names_metadata_or_harmless_key(words: &[String]) -> bool {
    match words {
        [.., kind, last] if last == "key" => matches!(kind.as_str(), "public" | "pub" | "cache"),
        [.., last] => METADATA_WORDS.contains(&last.as_str()),
        [] => false,
    }
}

/// Whether a name of at least two words ends with one of [`SECRET_SUFFIXES`]: `MYSQL_PWD`, but not `PWD`.
fn has_suffix_like_pass_or_key(words: &[String]) -> bool {
    match words {
        [.., _previous, last] => SECRET_SUFFIXES.contains(&last.as_str()),
        _ => false,
    }
}

/// Returns whether a flag, a key or a word in a text is the name of a secret. A name in capitals is judged by the rules
/// for environment variables.
pub fn is_secret_name(name: &str) -> bool {
    if is_in_capitals(name) {
        is_secret_variable(name)
    } else {
        last_words_name_secret(&split_name(name))
    }
}

/// Whether the value of this flag or variable may be `USER:PASSWORD`, as for etcdctl and curl.
pub(super) fn takes_login(name: &str) -> bool {
    matches!(name, "--user" | "-u" | "--proxy-user" | "ETCDCTL_USER")
}

pub(super) fn is_flag(word: &str) -> bool {
    word.starts_with('-')
}

pub(super) fn is_in_capitals(name: &str) -> bool {
    !name.contains(char::is_lowercase)
}

/// Whether the last words of a name denote a secret, as in `api token`, `certificate key` or `client key data`.
fn last_words_name_secret(words: &[String]) -> bool {
    let Some((last_word, earlier_words)) = words.split_last() else {
        return false;
    };

    match last_word.as_str() {
        // These say nothing themselves, so the words before them decide.
        "data" | "value" => last_words_name_secret(earlier_words),
        "key" => earlier_words
            .last()
            .is_some_and(|kind| SECRET_KEY_KINDS.contains(&kind.as_str())),
        "pass" | "pwd" => !earlier_words.is_empty(),
        word => is_secret_word(word),
    }
}

/// Whether one word of a name denotes a secret: `token`, `pgpassword`, `secret2`.
fn is_secret_word(word: &str) -> bool {
    let word = word.trim_end_matches(|c: char| c.is_ascii_digit());
    SECRET_ENDINGS.iter().any(|ending| word.ends_with(ending))
}

/// Splits a name such as `API_TOKEN`, `--api-token` or `apiToken` into its words, in lower case. Of a very long name, only the last
/// words are returned.
fn split_name(name: &str) -> Vec<String> {
    const MAX_WORDS: usize = 16;

    let separated = separate_camel_case(name);
    let words: Vec<&str> = separated
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();

    let last_words = &words[words.len().saturating_sub(MAX_WORDS)..];
    last_words
        .iter()
        .map(|word| word.to_ascii_lowercase())
        .collect()
}

/// Turns `apiToken` into `api Token`.
fn separate_camel_case(name: &str) -> String {
    let mut separated = String::new();
    for c in name.chars() {
        let follows_lower_case = separated.ends_with(|last: char| last.is_ascii_lowercase());
        if c.is_ascii_uppercase() && follows_lower_case {
            separated.push(' ');
        }
        separated.push(c);
    }
    separated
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
}
