//! Finds the value after the name of a secret in a text: `NAME=value`, `name: value`, `--name value`, a password in a URL. Add a new
//! syntax here.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::ordinary_values::{
    is_harmless_value, is_ordinary_in_text, is_placeholder, reads_like_a_flag, reads_like_a_message,
};
use super::replacement::{MASK, mask_ranges, shift_range};
use super::secret_names::{NAME_HINTS, is_flag, is_in_capitals, is_secret_name, takes_login};
use super::value_bounds::{QUOTING, find_leading_value, first_word};

const BLANKS: [char; 2] = [' ', '\t'];
/// The end of a value may be the next name, as in `A_PASS=one\nB_PASS: two`. So many bytes of it are searched too.
const SEARCHED_END_OF_VALUE: usize = 256;
/// So many letters and digits in a row are no word, if both occur.
const MIN_MIXED_RANDOM_LENGTH: usize = 8;
/// So many are no word in any case.
const MIN_RANDOM_LENGTH: usize = 16;

/// Masks the values that follow the name of a secret, and the passwords in URLs. Returns `None` if there is nothing to
/// mask.
pub(super) fn mask_named_values(text: &str) -> Option<String> {
    let secret_ranges = find_named_values(text);
    (!secret_ranges.is_empty()).then(|| mask_ranges(text, secret_ranges))
}

/// The positions of the values that follow the name of a secret, as in `TOKEN=x`, and of passwords in URLs. They are in order, but
/// may overlap.
pub(super) fn find_named_values(text: &str) -> Vec<Range<usize>> {
    if !may_have_named_value(text) {
        return Vec::new();
    }

    let mut secret_ranges = Vec::new();
    let mut search_start = 0;
    while let Some(word) = find_next_word(text, search_start) {
        search_start = word.end;
        if let Some(secret) = find_secret_after_word(text, &word) {
            let near_its_end = secret.end.saturating_sub(SEARCHED_END_OF_VALUE);
            search_start = search_start.max(text.floor_char_boundary(near_its_end));
            secret_ranges.push(secret);
        }
    }
    secret_ranges.sort_by_key(|secret| secret.start);
    secret_ranges
}

/// Finds the next run of letters, digits, `_` and `-` from `search_start` on.
fn find_next_word(text: &str, search_start: usize) -> Option<Range<usize>> {
    let start = search_start + text[search_start..].find(is_name_char)?;
    let after_word = text[start..].trim_start_matches(is_name_char);
    Some(start..text.len() - after_word.len())
}

/// Finds the secret that follows a word of `text`, if that word is the scheme of a URL with a password, or the name of
/// a secret.
fn find_secret_after_word(text: &str, word: &Range<usize>) -> Option<Range<usize>> {
    let after_word = &text[word.end..];
    let name = &text[word.clone()];
    let secret = find_url_password(after_word)
        .or_else(|| find_url_token(name, after_word))
        .or_else(|| find_secret_value(name, after_word))?;
    Some(shift_range(secret, word.end))
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '-'
}

/// A quick test for whether the text may contain a secret's name with a value, or a URL with a password. Most texts
/// fail it, and need no closer look.
fn may_have_named_value(text: &str) -> bool {
    let has_separator = text
        .bytes()
        .any(|byte| matches!(byte, b'=' | b':' | b',' | b' ' | b'\t'));
    if !has_separator {
        return false;
    }

    // A URL with a password looks like `https://user:password@host`.
    let may_have_url_password = text.contains('@');
    let lower_case = text.to_ascii_lowercase();
    may_have_url_password || NAME_HINTS.iter().any(|hint| lower_case.contains(hint))
}

/// Finds the position of the password in the part of a URL that follows its scheme: `://user:password@host`. People do not escape
/// their passwords, so it ends at the last `@` before a blank.
fn find_url_password(after_scheme: &str) -> Option<Range<usize>> {
    let after_slashes = after_scheme.strip_prefix("://")?;
    let (user, after_colon) = take_url_authority(after_slashes).split_once(':')?;
    let possible_port = after_colon.split([',', ';', ')', '?']).next()?;
    let is_host_with_port = user.starts_with('[') || possible_port.parse::<u16>().is_ok();
    if is_host_with_port && !after_colon.contains('@') {
        return None;
    }

    let start = "://".len() + user.len() + ":".len();
    let (password, _host) = first_word(&after_scheme[start..]).rsplit_once('@')?;
    let is_secret = !password.is_empty() && password != MASK && !is_placeholder(password);
    is_secret.then(|| start..start + password.len())
}

/// Finds the position of the user in `://user@host` or `://user:@host`. Without a password, that is usually a token.
fn find_url_token(scheme: &str, after_scheme: &str) -> Option<Range<usize>> {
    let after_slashes = after_scheme.strip_prefix("://")?;
    let (login, host) = take_url_authority(after_slashes).split_once('@')?;
    let user = login.trim_end_matches(':');

    let is_one_word = user.chars().all(|c| is_name_char(c) || ".~%+=".contains(c));
    // SSH never takes a token there, and `docker://NAME@sha256:…` is an image.
    let is_name = scheme == "ssh" || host.starts_with("sha256:");
    let start = "://".len();
    (is_one_word && !is_name && !is_harmless_value(user)).then(|| start..start + user.len())
}

/// Returns `user:password@host` of `user:password@host/path`.
fn take_url_authority(after_slashes: &str) -> &str {
    let mut parts = after_slashes.split(|c: char| c.is_whitespace() || "/\"'".contains(c));
    parts.next().unwrap_or_default()
}

/// If `name` is the name of a secret, returns the position of that secret in `after_name`, the text that follows the
/// name. For `TOKEN` and `=s3cr3t and more`, that is the position of `s3cr3t`.
fn find_secret_value(name: &str, after_name: &str) -> Option<Range<usize>> {
    if name.to_ascii_lowercase().ends_with("authorization") {
        return find_http_credentials(after_name);
    }
    // A token follows `Bearer`, and `auth` is a login in the configuration of Docker or containerd.
    let is_common_word = name.eq_ignore_ascii_case("bearer") || name == "auth";
    if !is_secret_name(name) && !takes_login(name) && !is_common_word {
        return None;
    }

    let pair = NameValuePair::parse(name, after_name)?;
    if takes_login(name) {
        return Some(shift_range(
            find_login_password(pair.value)?,
            pair.value_range.start,
        ));
    }
    let is_ordinary = is_ordinary_in_text(pair.value)
        || pair.has_object_or_list()
        || (name == "auth" && !is_encoded_login(pair.value));
    (pair.is_assignment() && !is_ordinary).then_some(pair.value_range)
}

/// Finds the secret with which `from_argument` begins, if that is known to be the argument after `flag`.
pub fn find_secret_argument(flag: &str, from_argument: &str) -> Option<Range<usize>> {
    if !is_flag(flag) || !(is_secret_name(flag) || takes_login(flag)) {
        return None;
    }

    let range = find_leading_value(from_argument)?;
    let argument = &from_argument[range.clone()];
    if takes_login(flag) {
        return Some(shift_range(find_login_password(argument)?, range.start));
    }
    (!is_ordinary_in_text(argument) && !reads_like_a_flag(argument)).then_some(range)
}

/// The position of `VALUE` in `: Basic VALUE`, which follows the name of the header.
fn find_http_credentials(after_name: &str) -> Option<Range<usize>> {
    let from_scheme = after_name.trim_start_matches(|c| ":=[ ".contains(c) || QUOTING.contains(&c));
    let (scheme, from_value) = from_scheme.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") && !scheme.eq_ignore_ascii_case("bearer") {
        return None;
    }

    let range = find_leading_value(from_value)?;
    let value = &from_value[range.clone()];
    let is_ordinary = is_ordinary_in_text(value) || is_lower_case_word(value);
    (!is_ordinary).then(|| shift_range(range, after_name.len() - from_value.len()))
}

fn is_encoded_login(value: &str) -> bool {
    looks_random(value)
        || STANDARD
            .decode(value)
            .is_ok_and(|login| login.contains(&b':'))
}

/// The position of the password in `USER:PASSWORD`. Kubernetes' user names and Docker's `USER:GROUP` have the same form.
pub(super) fn find_login_password(login: &str) -> Option<Range<usize>> {
    let (user, password) = login.split_once(':')?;
    let is_other_pair = matches!(user, "system" | "kubeadm") || user == password;
    let is_ordinary = is_other_pair || is_ordinary_in_text(password);
    (!is_ordinary).then(|| login.len() - password.len()..login.len())
}

/// The end of a line from its last word on, if that names a secret whose value may be on the next line.
pub(super) fn find_trailing_name(line: &str) -> Option<&str> {
    let up_to_name = line
        .trim_end()
        .trim_end_matches(|c| c == ',' || QUOTING.contains(&c));
    let start = up_to_name.trim_end_matches(is_name_char).len();
    let name = &up_to_name[start..];
    (is_secret_name(name) || takes_login(name)).then(|| line[start..].trim_end())
}

/// A name and the value that follows it in a text: `NAME=value`, `"name": "value"` or `--name value`.
struct NameValuePair<'a> {
    name: &'a str,
    is_name_quoted: bool,
    is_value_quoted: bool,
    separator: Separator,
    value: &'a str,
    /// The position of the value in the text that follows the name.
    value_range: Range<usize>,
}

impl<'a> NameValuePair<'a> {
    /// Reads a separator and a value from `after_name`, the text that follows the name: `=abc`, `": "abc"` or ` abc`.
    fn parse(name: &'a str, after_name: &'a str) -> Option<Self> {
        // Skip the closing quote of a name in JSON, which may be escaped.
        let after_quote = after_name.trim_start_matches(QUOTING);
        let (separator, after_separator) = split_separator(after_quote)?;
        let is_value_quoted = after_separator.starts_with(QUOTING);
        let range_after_separator = find_leading_value(after_separator)?;

        // The range is relative to the end of the separator, and must be relative to the start of `after_name`.
        let separator_end = after_name.len() - after_separator.len();
        let value_range = shift_range(range_after_separator, separator_end);
        Some(Self {
            name,
            is_name_quoted: after_quote.len() < after_name.len(),
            is_value_quoted,
            separator,
            value: &after_name[value_range.clone()],
            value_range,
        })
    }

    /// Whether this really gives the name a value. A colon or a blank also occurs in ordinary sentences, such as
    /// `invalid token: expired`, so these need more evidence than `=`.
    fn is_assignment(&self) -> bool {
        match self.separator {
            Separator::Equals | Separator::ValueKey => true,
            Separator::SpacedEquals => {
                self.is_value_quoted || is_in_capitals(self.name) || !self.is_value_prose()
            }
            Separator::NextItem => is_flag(self.name) && !reads_like_a_flag(self.value),
            Separator::Colon => {
                is_in_capitals(self.name) || self.is_name_quoted || !self.is_value_prose()
            }
            Separator::Blank if is_flag(self.name) => is_secret_after_flag(self.value),
            Separator::Blank => is_secret_in_sentence(self.value),
        }
    }

    /// As in `"secret":{"name":"abc"}`.
    fn has_object_or_list(&self) -> bool {
        self.is_name_quoted && !self.is_value_quoted && self.value.starts_with(['{', '['])
    }

    fn is_value_prose(&self) -> bool {
        reads_like_a_message(self.value) && !looks_random(self.value)
    }
}

/// Whether the word after a flag such as `--token` is its value, and not another flag or the next word of a sentence.
fn is_secret_after_flag(word: &str) -> bool {
    let is_flag_or_prose = reads_like_a_flag(word) || is_lower_case_word(word);
    looks_random(word) || !is_flag_or_prose
}

/// Whether the word after a plain name such as `token` or `Bearer` is a secret. It must be long and look random.
fn is_secret_in_sentence(word: &str) -> bool {
    // A word such as `version=v1.35` is part of the name of a test case. In base64, `=` only stands at the end.
    let is_assignment = word.trim_end_matches('=').contains('=');
    word.len() >= MIN_RANDOM_LENGTH && looks_random(word) && !is_assignment
}

/// What stands between a name and its value.
enum Separator {
    Equals,
    /// As in TOML.
    SpacedEquals,
    Colon,
    Blank,
    /// The key `value`, as in a container's `env` or kubeadm's `extraArgs`.
    ValueKey,
    /// Both are items of a list in JSON or YAML.
    NextItem,
}

/// Splits off the separator at the beginning of a text, and returns its kind and the text after it.
fn split_separator(text: &str) -> Option<(Separator, &str)> {
    let after_blanks = text.trim_start_matches(BLANKS);
    let next_entry = text.trim_start_matches(',').trim_start();

    if let Some(rest) = text.strip_prefix('=') {
        Some((Separator::Equals, rest))
    } else if let Some(rest) = after_blanks.strip_prefix('=') {
        Some((Separator::SpacedEquals, rest.trim_start_matches(BLANKS)))
    } else if let Some(rest) = text.strip_prefix(':') {
        Some((Separator::Colon, rest.trim_start_matches(BLANKS)))
    } else if let Some(rest) = strip_value_key(next_entry) {
        Some((Separator::ValueKey, rest))
    } else if text.starts_with(',') && next_entry.starts_with(QUOTING) {
        Some((Separator::NextItem, next_entry))
    } else if text.starts_with(['\r', '\n']) {
        Some((Separator::NextItem, next_entry.strip_prefix("- ")?))
    } else {
        text.starts_with(BLANKS)
            .then_some((Separator::Blank, after_blanks))
    }
}

/// What follows `value:` or `"value":`.
fn strip_value_key(text: &str) -> Option<&str> {
    let after_key = text.trim_start_matches(QUOTING).strip_prefix("value")?;
    let after_colon = after_key.trim_start_matches(QUOTING).strip_prefix(':')?;
    Some(after_colon.trim_start_matches(BLANKS))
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

/// Returns whether a run of letters and digits is too long to be an ordinary word. If it mixes letters and digits, a
/// shorter run is enough.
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
