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
        let mut replacements = BTreeMap::new();
        for (name, value) in &self.env {
            // A command is shown only up to its first line break.
            for line in value
                .lines()
                .filter(|line| line.len() >= MIN_HIDDEN_LENGTH && *line != MASK)
            {
                replacements.insert(line, format!("{{{{ .env.{name} }}}}"));
            }
        }
        let mut patterns: Vec<String> = replacements.keys().map(|it| regex::escape(it)).collect();

        for (host, replacement) in &self.hosts {
            replacements.insert(host, replacement.clone());
            patterns.push(format!(r"\b{}\b", regex::escape(host)));
        }

        // One value may begin with another.
        patterns.sort_by_key(|pattern| Reverse(pattern.len()));
        match Regex::new(&patterns.join("|")) {
            Ok(pattern) if !patterns.is_empty() => pattern
                .replace_all(text, |found: &Captures<'_>| replacements[&found[0]].clone())
                .into_owned(),
            _ => text.to_owned(),
        }
    }
}
