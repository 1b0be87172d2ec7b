//! The secret values that this process knows. One list serves all writers, so that none can lack a value.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::{LazyLock, Mutex};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::rules::{MASK, is_ordinary, is_secret_variable};
use super::shape::PEM_DASHES;
use crate::sys::{env, lock};

/// Shorter lines of a secret, such as the brackets of a JSON file, are not masked alone.
const MIN_LINE_LENGTH: usize = 12;

/// The longest first, because one secret may contain another.
type Spellings = BTreeSet<(Reverse<usize>, String)>;

static KNOWN_SECRETS: LazyLock<Mutex<Spellings>> = LazyLock::new(|| {
    let secrets = env::all_vars()
        .into_iter()
        .filter(|(name, _)| is_secret_variable(name));
    Mutex::new(secrets.flat_map(|(_, value)| spellings(&value)).collect())
});

/// Masks the value of a variable from now on, if its name says that it is secret.
pub fn remember_variable(name: &str, value: &str) {
    if is_secret_variable(name) {
        remember(value);
    }
}

/// Masks a value from now on, unless it is ordinary.
pub fn remember(value: &str) {
    let spellings = spellings(value);
    lock(&KNOWN_SECRETS).extend(spellings);
}

/// The ways in which a value gets into a text: as it is, in base64, within quotes, and line by line.
fn spellings(value: &str) -> Spellings {
    let value = value.trim();
    if is_ordinary(value) {
        return Spellings::new();
    }

    let in_double_quotes = format!("{value:?}");
    let mut spellings = vec![
        value.to_owned(),
        STANDARD.encode(value),
        value.replace('\'', r"'\''"),
        in_double_quotes[1..in_double_quotes.len() - 1].to_owned(),
    ];
    for line in value.lines().map(str::trim) {
        if is_secret_line(line) {
            spellings.push(line.to_owned());
        }
    }

    spellings
        .into_iter()
        .map(|spelling| (Reverse(spelling.len()), spelling))
        .collect()
}

/// Whether one line of a secret is masked when it appears alone.
fn is_secret_line(line: &str) -> bool {
    // The first and last line of a PEM block must stay, so that other keys are still recognised.
    line.len() >= MIN_LINE_LENGTH && !line.starts_with(PEM_DASHES) && !is_ordinary(line)
}

/// The text without known values.
pub(crate) fn replace_known(text: &str) -> Cow<'_, str> {
    let mut masked = Cow::Borrowed(text);
    for (_, secret) in lock(&KNOWN_SECRETS).iter() {
        if masked.contains(secret.as_str()) {
            masked = Cow::Owned(masked.replace(secret, MASK));
        }
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_masked_in_each_spelling() {
        let value = "it's \"known\" 4711\nand its second line 4712";
        remember_variable("MY_PASSWORD", value);
        remember_variable("GREETING", "no secret 4713");

        assert_eq!(replace_known(&format!("a {value} b")), "a [redacted] b");
        assert_eq!(replace_known(&format!("{value:?}")), "\"[redacted]\"");
        assert_eq!(replace_known(&STANDARD.encode(value)), MASK);
        assert_eq!(replace_known("| and its second line 4712"), "| [redacted]");
        assert_eq!(replace_known("no secret 4713"), "no secret 4713");
    }
}
