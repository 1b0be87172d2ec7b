//! The secret values that this process knows. One list serves all writers, so that none can lack a value.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{LazyLock, Mutex};

use gtmpl_ng::{Func, Value, funcs};

use super::base64_forms::{encode_at_each_offset, find_encoded_secrets};
use super::ordinary_values::is_harmless_value;
use super::replacement::{MASK, mask_ranges};
use super::secret_formats::PEM_DASHES;
use super::secret_names::is_secret_variable;
use crate::{env, lock};

/// Shorter lines of a secret, such as the brackets of a JSON file, are not masked alone.
const MIN_LINE_LENGTH: usize = 12;

static KNOWN_SECRETS: LazyLock<Mutex<SecretValues>> =
    LazyLock::new(|| Mutex::new(secrets_in_environment()));

/// Secrets, in the forms in which they can appear in a text.
#[derive(Clone, Default)]
pub(super) struct SecretValues {
    /// The longest first, because one secret may contain another.
    spellings: BTreeSet<(Reverse<usize>, String)>,
    base64_forms: BTreeSet<String>,
}

impl SecretValues {
    /// Adds a value as it is, and in base64.
    pub(super) fn add(&mut self, value: &str) {
        self.add_spelling(value.to_owned());
        self.base64_forms.extend(encode_at_each_offset(value));
    }

    /// Also adds what escaping makes of a value. One that is too short or too common to be masked is ignored.
    fn add_in_each_spelling(&mut self, untrimmed: &str) {
        let value = untrimmed.trim();
        if is_harmless_value(value) {
            return;
        }

        self.add(value);
        for spelling in list_other_spellings(value) {
            self.add_spelling(spelling);
        }
    }

    fn add_spelling(&mut self, spelling: String) {
        self.spellings.insert((Reverse(spelling.len()), spelling));
    }

    /// The result is borrowed if the text has none of the values.
    pub(super) fn mask<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let mut masked = Cow::Borrowed(text);
        let encoded = find_encoded_secrets(text, &self.base64_forms);
        if !encoded.is_empty() {
            masked = Cow::Owned(mask_ranges(text, encoded));
        }

        for (_length, secret) in &self.spellings {
            if masked.contains(secret.as_str()) {
                masked = Cow::Owned(masked.replace(secret, MASK));
            }
        }
        masked
    }

    fn find(&self, text: &str) -> Vec<Range<usize>> {
        let mut secrets = find_encoded_secrets(text, &self.base64_forms);
        for (_length, secret) in &self.spellings {
            let matches = text.match_indices(secret.as_str());
            secrets.extend(matches.map(|(start, _)| start..start + secret.len()));
        }
        secrets
    }
}

fn secrets_in_environment() -> SecretValues {
    let mut secrets = SecretValues::default();
    for (name, value) in env::all_vars() {
        if is_secret_variable(&name) {
            secrets.add_in_each_spelling(&value);
        }
    }
    secrets
}

/// Masks the value of a variable from now on, if its name says that it is secret.
pub fn remember_variable(name: &str, value: &str) {
    if is_secret_variable(name) {
        remember(value);
    }
}

/// Masks a value everywhere from now on, unless it is too short or too common to be a secret.
pub fn remember(value: &str) {
    lock(&KNOWN_SECRETS).add_in_each_spelling(value);
}

fn list_other_spellings(value: &str) -> Vec<String> {
    let escaped_for_single_quotes = value.replace('\'', r"'\''");
    let mut forms = vec![escaped_for_single_quotes, escaped_for_double_quotes(value)];
    forms.extend(escaped_by_templates(value));

    // Of a secret with several lines, a single line may appear alone.
    for line in value.lines().map(str::trim) {
        if is_secret_line(line) {
            forms.push(line.to_owned());
        }
    }
    forms
}

/// The value as Rust's `{:?}` prints it, without the quotes around it.
fn escaped_for_double_quotes(value: &str) -> String {
    let quoted = format!("{value:?}");
    quoted[1..quoted.len() - 1].to_owned()
}

/// What the template functions `urlquery`, `html` and `js` make of a value.
fn escaped_by_templates(value: &str) -> Vec<String> {
    let functions: [Func; 3] = [funcs::urlquery, funcs::html, funcs::js];
    let args = [Value::String(value.to_owned())];

    let mut forms = Vec::new();
    for escape in functions {
        if let Ok(Value::String(form)) = escape(&args) {
            forms.push(form);
        }
    }
    forms
}

/// Whether one line of a secret is masked when it appears alone.
fn is_secret_line(line: &str) -> bool {
    // The first and last line of a PEM block must stay, so that other keys are still recognised.
    line.len() >= MIN_LINE_LENGTH && !line.starts_with(PEM_DASHES) && !is_harmless_value(line)
}

/// Masks each secret value that this process knows. The result is borrowed if the text has none.
pub(super) fn mask_known_secrets(text: &str) -> Cow<'_, str> {
    lock(&KNOWN_SECRETS).mask(text)
}

pub(super) fn find_known_secrets(text: &str) -> Vec<Range<usize>> {
    lock(&KNOWN_SECRETS).find(text)
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    #[test]
    fn a_value_is_masked_in_each_spelling() {
        let value = "it's \"known\" 4711\nand its second line 4712";
        remember_variable("MY_PASSWORD", value);
        remember_variable("GREETING", "no secret 4713");

        assert_eq!(
            mask_known_secrets(&format!("a {value} b")),
            "a [redacted] b"
        );
        assert_eq!(mask_known_secrets(&format!("{value:?}")), "\"[redacted]\"");
        assert_eq!(mask_known_secrets(&STANDARD.encode(value)), MASK);
        assert_eq!(
            mask_known_secrets("| and its second line 4712"),
            "| [redacted]"
        );
        assert_eq!(mask_known_secrets("no secret 4713"), "no secret 4713");
    }

    #[test]
    fn a_value_is_masked_after_a_template_has_escaped_it() {
        remember("left<4714 right");

        for escaped in [
            "left%3C4714+right",
            "left&lt;4714 right",
            r"left\u003C4714 right",
        ] {
            assert_eq!(mask_known_secrets(escaped), MASK);
        }
    }
}
