//! Writes values as YAML 1.2.

use joinder_model::workflow::file::{PlainScalar, classify_plain_scalar};

/// Writes a text as a YAML scalar, with quotes if any reader of YAML could take it for something else.
pub(super) fn quote_if_needed(text: &str) -> String {
    if needs_no_quotes(text) {
        text.to_owned()
    } else if text.chars().any(char::is_control) {
        // Control characters need escapes, and a JSON string is also a valid YAML string.
        serde_json::Value::from(text).to_string()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}

/// Whether a text is safe as an unquoted YAML scalar: it has only harmless characters, nothing that separates keys or
/// items, and does not look like a number, a boolean or null.
fn needs_no_quotes(text: &str) -> bool {
    // Characters such as `-` and `@` have a meaning in YAML only at the start of a value.
    let begins_plainly = text.starts_with(|c: char| c.is_ascii_alphanumeric() || "./_".contains(c));
    let has_plain_characters = text
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "./_-+@:=, ".contains(c));
    let has_separator = text.ends_with([' ', ':']) || text.contains(": ") || text.contains(", ");
    // The second test also catches other spellings of numbers, such as `inf`.
    let is_read_as_text =
        classify_plain_scalar(text) == PlainScalar::Text && text.parse::<f64>().is_err();

    begins_plainly && has_plain_characters && !has_separator && is_read_as_text
}

/// Writes a text as a YAML scalar for use inside `[…]` or `{…}`. This is like [`quote_if_needed`], but it also quotes
/// texts with a comma or a colon, which are separators there.
pub(super) fn quote_flow_item(text: &str) -> String {
    if needs_no_quotes(text) && text.contains([',', ':']) {
        format!("'{text}'")
    } else {
        quote_if_needed(text)
    }
}

/// Writes a text as a YAML scalar. A short whole number such as `3` stays unquoted, so that it is read as a number. Anything
/// else is quoted if necessary.
pub(super) fn number_or_text(text: &str) -> String {
    // Any number of this length fits into 32 bits.
    const MAX_DIGITS: usize = 9;

    let is_number =
        (1..=MAX_DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number {
        text.to_owned()
    } else {
        quote_if_needed(text)
    }
}

/// A list of texts on one line.
pub(super) fn bracketed_list(items: &[String]) -> String {
    let items: Vec<String> = items.iter().map(|item| quote_flow_item(item)).collect();
    format!("[{}]", items.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_be_read_as_something_else_is_quoted() {
        for (text, expected) in [
            ("docker", "docker"),
            ("/bin/bash", "/bin/bash"),
            ("kindest/node:test", "kindest/node:test"),
            ("yes", "'yes'"),
            ("1.3", "'1.3'"),
            ("", "''"),
            ("@cp*", "'@cp*'"),
            ("a: b", "'a: b'"),
            ("it's", "'it''s'"),
            ("two\nlines", "\"two\\nlines\""),
            ("{{ .vars.x }}", "'{{ .vars.x }}'"),
            ("# no comment", "'# no comment'"),
            ("null", "'null'"),
        ] {
            assert_eq!(quote_if_needed(text), expected);
        }
        assert_eq!(
            [number_or_text("3"), number_or_text("{{ .n }}")],
            ["3", "'{{ .n }}'"]
        );
        assert_eq!(bracketed_list(&["a".into(), "b,c".into()]), "[a, 'b,c']");
    }
}
