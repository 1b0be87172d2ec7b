//! Replaces what differs between two runs of one build, or only names its version: keys, tokens, times and random names.
//!
//! A placeholder keeps what matters: which file has the key, and how far away a time is.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::Timestamp;
use semver::Version;

use super::kubeadm_output::TEMPORARY_DIRECTORY;
use super::observation::Subject;
use joinder_cluster::snapshot::credentials::{FINGERPRINT_PREFIX, OWN_KEY_FIELDS};
use joinder_model::event::snapshot::Fields;

/// The tokens and the certificate key that scenarios pass. All others are random, or the user's secret.
const GIVEN_SECRETS: [&str; 4] = [
    "abcdef",
    "second",
    "0123456789abcdef",
    "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff",
];
/// Names that end with a random part or a time.
const GENERATED_NAMES: [&str; 2] = ["bootstrap-token-", "upgrade-health-check-"];
/// Ends of the paths of fields whose value is random, unless it is given.
const RANDOM_FIELDS: [&str; 4] = [
    ".uid",
    ".token-id",
    ".token-secret",
    ".jws-kubeconfig-abcdef",
];
/// kubeadm lists the members in the order of their random IDs.
const INITIAL_CLUSTER_FLAG: &str = "--initial-cluster=";
const SHA256_DIGITS: usize = 64;
const SECONDS_PER_HOUR: i64 = 3600;

pub(super) struct Placeholders {
    now: Timestamp,
    /// Texts and their replacements.
    texts: Vec<(String, &'static str)>,
    /// By fingerprint.
    key_names: BTreeMap<String, String>,
}

impl Placeholders {
    pub(super) fn new(version: &Version, now: Timestamp) -> Self {
        let Version {
            major,
            minor,
            patch,
            ..
        } = version;
        let texts = vec![
            (format!("v{version}"), "$VERSION"),
            // The tag of a CI build's images.
            (format!("v{version}").replace('+', "_"), "$VERSION"),
            (format!("v{major}.{minor}.{patch}"), "$VERSION"),
            (
                format!("v{major}.{}.99", minor.saturating_sub(1)),
                "$PREVIOUS",
            ),
        ];
        Self {
            now,
            texts,
            key_names: BTreeMap::new(),
        }
    }

    /// Another version that is as little a change as the build's own.
    pub(super) fn learn_version(&mut self, version: &str) {
        self.learn_text(version, "$VERSION");
        // `v1.36.1` is also the start of `v1.36.12`.
        self.texts.sort_by_key(|(text, _)| Reverse(text.len()));
    }

    pub(super) fn learn_text(&mut self, text: &str, placeholder: &'static str) {
        self.texts.push((text.to_owned(), placeholder));
    }

    /// Names the key in a certificate or key file after that file, unless it has a name. `age` tells it from one that replaces it.
    pub(super) fn learn_key(&mut self, age: &str, path: &str, fields: &Fields) {
        let stem = path.rsplit_once('.').map_or(path, |(stem, _)| stem);
        for fingerprint in OWN_KEY_FIELDS
            .iter()
            .filter_map(|field| fields.get(*field))
            .flatten()
        {
            let digits = fingerprint
                .trim_start_matches(FINGERPRINT_PREFIX)
                .to_owned();
            self.key_names
                .entry(digits)
                .or_insert_with(|| format!("<{age} key of {}>", without_random_directory(stem)));
        }
    }

    pub(super) fn replace_in_subject(&self, subject: Subject) -> Subject {
        match subject {
            Subject::File(path) => Subject::File(without_random_directory(&path)),
            Subject::Object(name) => Subject::Object(self.replace_in_text(&name)),
            other => other,
        }
    }

    pub(super) fn replace_in_fields(&self, fields: Fields) -> Fields {
        let mut unnamed_keys = Vec::new();
        let mut replaced = Fields::new();
        for (mut path, mut values) in fields {
            for value in &mut values {
                *value = match value.strip_prefix(FINGERPRINT_PREFIX) {
                    Some(fingerprint) => self.name_key(fingerprint, &mut unnamed_keys),
                    None => self.replace_in_value(&path, value),
                };
            }
            let has_known_text = self.texts.iter().any(|(text, _)| path.contains(text));
            if has_known_text || GENERATED_NAMES.iter().any(|name| path.contains(name)) {
                path = self.replace_in_text(&path);
            }
            replaced.insert(path, values);
        }
        replaced
    }

    /// Keys without a file are numbered within their document, which shows whether a key fits the certificate next to it.
    fn name_key(&self, fingerprint: &str, unnamed_keys: &mut Vec<String>) -> String {
        if let Some(name) = self.key_names.get(fingerprint) {
            return name.clone();
        }
        let index = unnamed_keys
            .iter()
            .position(|key| key == fingerprint)
            .unwrap_or_else(|| {
                unnamed_keys.push(fingerprint.to_owned());
                unnamed_keys.len() - 1
            });
        format!("<key {}>", index + 1)
    }

    fn replace_in_value(&self, path: &str, value: &str) -> String {
        if RANDOM_FIELDS.iter().any(|end| path.ends_with(end)) {
            return hide_unless_given(value);
        }
        if value.ends_with('Z')
            && let Ok(time) = value.parse::<Timestamp>()
        {
            return describe_time(time.as_second() - self.now.as_second());
        }
        if path.ends_with(".residualTime")
            && let Ok(seconds) = value.parse()
        {
            return describe_time(seconds);
        }
        if let Some(list) = value.strip_prefix(INITIAL_CLUSTER_FLAG) {
            let mut members: Vec<&str> = list.split(',').collect();
            members.sort_unstable();
            return self.replace_in_text(&format!("{INITIAL_CLUSTER_FLAG}{}", members.join(",")));
        }
        self.replace_in_text(value)
    }

    fn replace_in_text(&self, text: &str) -> String {
        let mut text = without_random_directory(text);
        for (known, placeholder) in &self.texts {
            if text.contains(known) {
                text = text.replace(known, placeholder);
            }
        }

        let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '.';
        let mut replaced = String::new();
        for piece in text.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            let placeholder = self.replace_word(word, &replaced);
            replaced += placeholder.as_deref().unwrap_or(word);
            replaced += &piece[word.len()..];
        }
        replaced
    }

    fn replace_word(&self, word: &str, text_before: &str) -> Option<String> {
        if word.len() == SHA256_DIGITS && word.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            // A fingerprint is the start of the hash by which a join pins the CA.
            let key = self
                .key_names
                .iter()
                .find(|(fingerprint, _)| word.starts_with(*fingerprint));
            return Some(key.map_or_else(|| hide_unless_given(word), |(_, name)| name.clone()));
        }
        if let Some((id, secret)) = split_token(word) {
            return Some(format!(
                "{}.{}",
                hide_unless_given(id),
                hide_unless_given(secret)
            ));
        }
        GENERATED_NAMES
            .iter()
            .any(|name| text_before.ends_with(name))
            .then(|| hide_unless_given(word))
    }
}

/// How many of the secrets that scenarios pass appear in a text.
pub(super) fn count_given_secrets(text: &str) -> usize {
    let [_, _, secrets @ ..] = GIVEN_SECRETS;
    secrets
        .iter()
        .filter(|secret| text.contains(**secret))
        .count()
}

fn split_token(word: &str) -> Option<(&str, &str)> {
    word.split_once('.')
        .filter(|(id, secret)| id.len() == 6 && secret.len() == 16 && !secret.contains('.'))
}

fn hide_unless_given(word: &str) -> String {
    if GIVEN_SECRETS.contains(&word) {
        word.to_owned()
    } else {
        format!("<{} characters>", word.len())
    }
}

/// Rounds up to hours: the time was calculated before now, perhaps by an earlier scenario.
fn describe_time(seconds_from_now: i64) -> String {
    // The clock of a file's time may be a little behind.
    let tolerance = 2;
    let hours = (seconds_from_now - tolerance).div_euclid(SECONDS_PER_HOUR) + 1;
    format!("<now {hours:+}h>")
}

fn without_random_directory(text: &str) -> String {
    let Some((before, rest)) = text.split_once(TEMPORARY_DIRECTORY) else {
        return text.to_owned();
    };
    let (directory, after) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let directory = directory.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
    format!(
        "{before}{TEMPORARY_DIRECTORY}{directory}{}",
        without_random_directory(after)
    )
}
