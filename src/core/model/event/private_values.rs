//! What a case's workflow has from the user's environment and network, and what stands for it in `repro.yaml` and in an issue.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use regex::{Captures, Regex};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use joinder_system::secret::MASK;

/// A shorter value would also be found in ordinary text.
const MIN_HIDDEN_LENGTH: usize = 6;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrivateValues {
    /// The templates that replace texts of the workflow, by their JSON pointers. Some are below `/env`.
    pub templates: BTreeMap<String, String>,
    /// The templates of the vars that those use.
    pub vars: BTreeMap<String, String>,
    /// The variables of joinder's environment that all of them read. A value is empty unless the workflow contains it.
    pub env: BTreeMap<String, String>,
    /// The addresses and host names outside the test cluster, each with its replacement.
    pub hosts: BTreeMap<String, String>,
}

impl PrivateValues {
    pub fn is_empty(&self) -> bool {
        self.templates.is_empty()
    }

    /// Puts the templates and their vars into the case's workflow.
    pub fn insert_templates(&self, workflow: &mut Value) {
        for (pointer, template) in &self.templates {
            if let Some(value) = workflow.pointer_mut(pointer) {
                *value = json!(template);
            }
        }
        if !self.vars.is_empty() {
            workflow["vars"] = json!(self.vars);
        }
    }

    /// Replaces the values in a text for people, such as a command's output.
    pub fn hide_in(&self, text: &str) -> String {
        // A command is shown only up to its first line break.
        let mut values: Vec<(&str, &String)> = (self.env.iter())
            .flat_map(|(name, value)| value.lines().map(move |line| (line, name)))
            .filter(|(line, _name)| line.len() >= MIN_HIDDEN_LENGTH && *line != MASK)
            .collect();
        // One value may contain another.
        values.sort_by_key(|(line, _name)| Reverse(line.len()));

        let mut text = text.to_owned();
        for (line, name) in values {
            text = text.replace(line, &format!("{{{{ .env.{name} }}}}"));
        }
        self.replace_hosts_in(text)
    }

    /// In one pass, because the replacement of one host may be another.
    fn replace_hosts_in(&self, text: String) -> String {
        if self.hosts.is_empty() {
            return text;
        }
        let mut patterns: Vec<String> = self
            .hosts
            .keys()
            .map(|host| format!(r"\b{}\b", regex::escape(host)))
            .collect();
        patterns.sort_by_key(|pattern| Reverse(pattern.len()));

        Regex::new(&patterns.join("|")).map_or(MASK.to_owned(), |pattern| {
            let replace = |found: &Captures<'_>| self.hosts[&found[0]].clone();
            pattern.replace_all(&text, replace).into_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_value_is_hidden_too() {
        let value = "Zq02pw".repeat(70_000);
        let private = PrivateValues {
            env: [("BUNDLE".to_owned(), value.clone())].into(),
            ..PrivateValues::default()
        };

        assert!(private.hide_in(&value) == "{{ .env.BUNDLE }}");
    }
}
