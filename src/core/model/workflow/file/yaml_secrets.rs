//! Finds the secrets that only the layout of YAML shows. The file may be broken, so no parser can help. Only an error's own line is
//! shown, so a doubtful value counts as a secret.

use std::ops::Range;

use joinder_system::secret::{
    find_leading_value, find_secret_argument, is_ordinary_in_text, is_secret_name,
};

use super::closest_name;

const QUOTES: [char; 2] = ['"', '\''];
/// kubeadm's certificate key has 64, unless some were lost when it was copied.
const MIN_HEX_KEY_LENGTH: usize = 56;

/// The positions are in no order, and may overlap.
pub(super) fn find_yaml_secrets(text: &str) -> Vec<Range<usize>> {
    let words = find_words(text);
    let keys: Vec<Key<'_>> = words
        .iter()
        .filter_map(|word| Key::read(text, word))
        .collect();

    let mut secrets = Vec::new();
    for item in keys.chunk_by(are_in_one_item) {
        // As in a container's `env`. Both `name` and `value` may be misspelt or repeated.
        let is_secret_variable = item.iter().any(Key::names_secret);
        for key in item {
            if is_secret_name(key.name) || (is_secret_variable && key.resembles("value")) {
                secrets.extend(key.find_secret_values());
            }
            if is_secret_variable && key.names_secret() {
                secrets.extend(key.find_next_line_without_key());
            }
        }
    }
    for word in words {
        secrets.extend(find_secret_next_item(text, &word));
        if is_certificate_key(text, &word) {
            secrets.push(word);
        }
    }
    secrets
}

fn find_words(text: &str) -> Vec<Range<usize>> {
    let mut words = Vec::new();
    let mut start = 0;
    for word_and_separator in text.split_inclusive(ends_word) {
        let word = word_and_separator.trim_end_matches(ends_word);
        if word.contains(char::is_alphanumeric) {
            words.push(start..start + word.len());
        }
        start += word_and_separator.len();
    }
    words
}

fn ends_word(c: char) -> bool {
    !c.is_ascii_alphanumeric() && c != '_' && c != '-'
}

/// kubeadm prints it on a line of its own, so it is often pasted without its name.
fn is_certificate_key(text: &str, word: &Range<usize>) -> bool {
    let digits = &text[word.clone()];
    let is_hex = digits.chars().all(|c| c.is_ascii_hexdigit()) && digits.contains(char::is_numeric);
    is_hex && word.len() >= MIN_HEX_KEY_LENGTH && !text[..word.start].ends_with("sha256:")
}

/// Finds the secret in the item of a list that follows a flag, as in `[--password, VALUE]`.
fn find_secret_next_item(text: &str, flag: &Range<usize>) -> Option<Range<usize>> {
    if !text[flag.clone()].starts_with('-') {
        return None;
    }

    let after_flag = text[flag.end..].trim_start_matches(QUOTES);
    let mut from_item = after_flag.trim_start_matches([' ', '\t', ',']);
    if from_item.starts_with("# ") {
        from_item = &from_item[from_item.find('\n')?..];
    }
    from_item = skip_dashes_of_lists(from_item);
    if from_item.len() == after_flag.len() || begins_with_key(from_item) {
        return None;
    }

    let secret = find_secret_argument(&text[flag.clone()], from_item)?;
    let item_start = text.len() - from_item.len();
    Some(item_start + secret.start..item_start + secret.end)
}

/// The `value` of a secret may have a dash by mistake.
fn are_in_one_item(key: &Key<'_>, next: &Key<'_>) -> bool {
    !next.begins_item || (next.resembles("value") && key.names_secret())
}

/// The key of a map, in either style.
struct Key<'a> {
    text: &'a str,
    name: &'a str,
    /// The offset after its colon, or after the blank that stands in place of that.
    value_start: usize,
    /// `None` for a key within braces.
    column: Option<usize>,
    /// Whether it is the first key of an item of a list.
    begins_item: bool,
}

impl<'a> Key<'a> {
    fn read(text: &'a str, word: &Range<usize>) -> Option<Self> {
        let before_name = text[..word.start].trim_end_matches(QUOTES);
        let before_blanks = before_name.trim_end_matches([' ', '\t', '\u{a0}']);
        let before_dashes = before_blanks.trim_end_matches([' ', '\t', '\u{a0}', '-']);
        let is_first_in_line = before_dashes.is_empty() || before_dashes.ends_with('\n');
        let name = &text[word.clone()];
        if name.starts_with("--") || !(is_first_in_line || before_blanks.ends_with(['{', ','])) {
            return None;
        }

        let after_name = text[word.end..].trim_start_matches(QUOTES);
        let after_blanks = after_name.trim_start_matches([' ', '\t']);
        let after_separator = match after_blanks.strip_prefix([':', '=']) {
            Some(after_colon) => after_colon,
            None if after_blanks.len() < after_name.len() => after_blanks,
            None => return None,
        };
        Some(Self {
            text,
            name: name.trim_start_matches('-'),
            value_start: text.len() - after_separator.len(),
            column: is_first_in_line.then(|| before_name.len() - before_dashes.len()),
            begins_item: before_blanks.ends_with(['-', '{']),
        })
    }

    fn resembles(&self, name: &str) -> bool {
        closest_name(self.name, [name]).is_some()
    }

    /// As in `name: API_TOKEN`.
    fn names_secret(&self) -> bool {
        let from_value = self.text[self.value_start..].trim_start();
        let mut words = from_value.trim_start_matches(QUOTES).split(ends_word);
        self.resembles("name") && words.next().is_some_and(is_secret_name)
    }

    /// The lines of its value, unless they are harmless.
    fn find_secret_values(&self) -> Vec<Range<usize>> {
        let mut values = match self.column {
            Some(column) => self.find_lines_of_value(column),
            None => Vec::from_iter(self.find_value_in_braces()),
        };
        values.retain(|value| may_be_secret(&self.text[value.clone()]));
        values
    }

    /// The line after its value, if that has no key: the writer may have forgotten `value:`.
    fn find_next_line_without_key(&self) -> Option<Range<usize>> {
        let from_value = self.text[self.value_start..].trim_start();
        let (_value, rest) = from_value.split_once('\n')?;

        let mut line_start = self.text.len() - rest.len();
        for line in rest.split_inclusive('\n') {
            if without_comment(line.trim_start()).contains(char::is_alphanumeric) {
                let scalar = find_scalar(line, line_start);
                let is_secret = !begins_with_key(line) && may_be_secret(&self.text[scalar.clone()]);
                return is_secret.then_some(scalar);
            }
            line_start += line.len();
        }
        None
    }

    fn find_value_in_braces(&self) -> Option<Range<usize>> {
        let from_value = self.text[self.value_start..].trim_start();
        if is_collection(from_value) {
            return None;
        }

        let start = self.text.len() - from_value.len();
        let value = find_leading_value(from_value)?;
        Some(start + value.start..start + value.end)
    }

    fn find_lines_of_value(&self, key_column: usize) -> Vec<Range<usize>> {
        let mut lines = self.text[self.value_start..].split_inclusive('\n');
        let first_line = lines.next().unwrap_or_default();
        let content = without_comment(first_line).trim();
        if is_collection(content) {
            return Vec::new();
        }

        let is_block = is_block_indicator(content);
        let mut values = Vec::new();
        if !is_block && !content.is_empty() {
            values.push(find_scalar(first_line, self.value_start));
        }

        let mut line_start = self.value_start + first_line.len();
        for line in lines {
            let is_indented = line.len() - line.trim_start().len() > key_column;
            let is_in_block = is_block && is_indented;
            let is_blank = without_comment(line).trim().is_empty() && !is_in_block;
            if !is_blank && !line.trim().is_empty() {
                // A value that begins on the next line may lack its indentation.
                let may_belong_to_key = is_indented || values.is_empty();
                if !is_in_block && (!may_belong_to_key || begins_with_key(line)) {
                    break;
                }
                values.push(find_scalar(line, line_start));
            }
            line_start += line.len();
        }
        values
    }
}

/// The position of the text in a line that starts at `line_start`, without quotes.
fn find_scalar(line: &str, line_start: usize) -> Range<usize> {
    let from_scalar = skip_dashes_of_lists(line);
    let start = line_start + line.len() - from_scalar.len();

    let Some(after_quote) = from_scalar.strip_prefix(QUOTES) else {
        return start..start + without_comment(from_scalar).trim_end().len();
    };
    let quoted = after_quote.trim_end().trim_end_matches(',');
    start + 1..start + 1 + quoted.trim_end_matches(QUOTES).len()
}

/// A password that begins with braces makes an error of a template.
fn may_be_secret(value: &str) -> bool {
    let is_no_template = value
        .strip_prefix("{{")
        .is_some_and(|rest| !rest.contains([' ', '.']));
    is_no_template || !is_ordinary_in_text(value)
}

fn skip_dashes_of_lists(text: &str) -> &str {
    text.trim_start().trim_start_matches("- ").trim_start()
}

/// A password may begin with `#`, which makes it a comment by mistake. So only one with a blank counts.
fn without_comment(line: &str) -> &str {
    if line.starts_with("# ") {
        return "";
    }
    line.split(" # ").next().unwrap_or_default()
}

/// A word with a digit may rather be a password that has a colon.
fn begins_with_key(text: &str) -> bool {
    let first_word = skip_dashes_of_lists(text).split_whitespace().next();
    first_word.is_some_and(|word| word.ends_with(':') && !word.contains(char::is_numeric))
}

fn is_collection(value: &str) -> bool {
    value.starts_with(['{', '[']) && !value.starts_with("{{")
}

/// As in `|` or `>-`.
fn is_block_indicator(value: &str) -> bool {
    let modifiers = value.strip_prefix(['|', '>']);
    modifiers.is_some_and(|modifiers| modifiers.chars().all(|c| "+-123456789".contains(c)))
}
