//! Finds the known messages that contain a few words, as people remember or search for them.

use memchr::memmem;

use super::catalog::{CATALOG, Sign};
use super::pattern::{Patterns, condense};
use super::template::PlaceholderValues;

/// Shorter texts are in too many messages.
const MIN_LETTERS: usize = 6;
const MAX_MESSAGES: usize = 5;

/// A line for each symptom and cause with such a message.
pub fn describe_messages_containing(text: &str) -> Vec<String> {
    let lines = describe_messages_with(text);
    if !lines.is_empty() {
        return lines;
    }

    // Known messages have placeholders where the text has a number or a path.
    let words: Vec<&str> = text.split_whitespace().collect();
    let runs = words.split(|word| word.contains(|c: char| c.is_ascii_digit() || c == '/'));
    let longest = runs.max_by_key(|run| run.len()).filter(|run| run.len() > 1);
    longest
        .map(|run| describe_messages_with(&run.join(" ")))
        .unwrap_or_default()
}

pub(crate) fn has_message_containing(messages: &Patterns, text: &str) -> bool {
    condense_part(text).is_some_and(|part| find_message([messages], &part).is_some())
}

/// `None` if the text is too short.
fn condense_part(text: &str) -> Option<Vec<u8>> {
    let part = condense(&text.trim().trim_end_matches('.').to_lowercase());
    (part.len() >= MIN_LETTERS).then_some(part)
}

fn describe_messages_with(text: &str) -> Vec<String> {
    let Some(part) = condense_part(text) else {
        return Vec::new();
    };

    let mut lines = Vec::new();
    for symptom in &CATALOG.symptoms {
        if let Some(message) =
            find_message([&symptom.kubeadm_patterns, &symptom.log_patterns], &part)
        {
            lines.push(format!(
                "`{message}`: {}",
                PlaceholderValues::default().fill(&symptom.meaning)
            ));
        }
    }
    for cause in &CATALOG.causes {
        let patterns = cause
            .signs
            .iter()
            .flat_map(Sign::required_messages)
            .map(|(_, patterns)| patterns);
        if let Some(message) = find_message(patterns, &part) {
            lines.push(format!(
                "`{message}`: {} (`joinder explain {}`)",
                cause.title, cause.id
            ));
        }
    }
    lines.truncate(MAX_MESSAGES);
    lines
}

/// The shortest one.
fn find_message<'a>(lists: impl IntoIterator<Item = &'a Patterns>, part: &[u8]) -> Option<String> {
    lists
        .into_iter()
        .flat_map(|list| &list.expanded)
        .map(|pattern| pattern.quote(&PlaceholderValues::default()))
        .filter(|message| memmem::find(&condense(&message.to_lowercase()), part).is_some())
        .min_by_key(String::len)
}
