//! Checks single values of a document.

use serde_json::Value;

use super::document::Document;
use super::yaml_to_json::Reader;

/// What kubeadm requires of some values.
pub(super) struct ValueRule {
    /// JSON pointers, in which `*` stands for each item of a list.
    pub(super) settings: &'static [&'static str],
    pub(super) is_valid: fn(&str) -> bool,
    /// Completes "it is not …".
    pub(super) expected: &'static str,
}

impl ValueRule {
    /// Returns the JSON pointer and the text of each value in a document that this rule is about.
    pub(super) fn find_values(&self, document: &Document) -> Vec<(String, String)> {
        let mut values = Vec::new();
        for pointer in self
            .settings
            .iter()
            .flat_map(|setting| expand_wildcard(setting, document))
        {
            match document.value.pointer(&pointer) {
                Some(Value::String(text)) if !text.is_empty() => {
                    values.push((pointer, text.clone()));
                }
                Some(Value::Number(number)) => values.push((pointer, number.to_string())),
                _ => {}
            }
        }
        values
    }

    /// `consequence` says what a wrong value means for the test cluster.
    pub(super) fn check(&self, document: &Document, consequence: &str, reader: &mut Reader) {
        let note = reader.replacement_note(consequence);
        for (pointer, text) in self.find_values(document) {
            if (self.is_valid)(&text) {
                continue;
            }

            let position = document.position(&pointer);
            if is_placeholder(&text) {
                reader.warn(
                    position,
                    format!("kubeadm refuses this placeholder unless it is filled in{note}"),
                );
            } else {
                let expected = self.expected;
                reader.warn_of_refusal(
                    position,
                    format!("kubeadm refuses this, because it is not {expected}{note}"),
                );
            }
        }
    }
}

fn expand_wildcard(setting: &str, document: &Document) -> Vec<String> {
    let Some((list, below_item)) = setting.split_once("/*") else {
        return vec![setting.to_owned()];
    };
    (0..document.items(list).len())
        .flat_map(|index| expand_wildcard(&format!("{list}/{index}{below_item}"), document))
        .collect()
}

/// Whether a value was redacted or is yet to be filled in, as `<token>`, `$TOKEN`, `MY_TOKEN` or `10.x.x.x`.
pub(super) fn is_placeholder(text: &str) -> bool {
    const MARKS: [&str; 9] = ["<", "@@", "$", "{", "**", "...", "xxx", "x.x", "redacted"];

    let lower_case = text.to_lowercase();
    let is_variable_name = text.chars().all(|c| c.is_ascii_uppercase() || c == '_');
    is_variable_name || MARKS.iter().any(|mark| lower_case.contains(mark))
}
