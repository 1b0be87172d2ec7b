//! Finds what a template reads, directly or through the file's `vars` and `env`.

use std::collections::{BTreeMap, BTreeSet};

use super::references::{Namespace, find_names, uses_all_vars, uses_whole_env};
use super::{RawText, TemplateValues};

/// Where the values of one case come from.
pub struct Definitions<'a> {
    pub vars: &'a BTreeMap<String, RawText>,
    pub file_env: &'a BTreeMap<String, RawText>,
    pub process_env: &'a BTreeMap<String, String>,
    /// All of them, evaluated.
    pub values: &'a TemplateValues,
}

#[derive(Default)]
pub struct TemplateInputs {
    pub vars: BTreeSet<String>,
    /// The variables of joinder's own environment that it names, and that are set.
    pub process_env: BTreeSet<String>,
    file_env: BTreeSet<String>,
    uses_whole_env: bool,
}

impl TemplateInputs {
    pub fn has_process_env(&self) -> bool {
        self.uses_whole_env || !self.process_env.is_empty()
    }
}

impl Definitions<'_> {
    /// `defined_env` is the entry of the file's `env` whose value this template is, if any.
    pub fn find_inputs(&self, template: &str, defined_env: Option<&str>) -> TemplateInputs {
        let mut inputs = TemplateInputs::default();
        self.add_inputs(template, defined_env, &mut inputs);
        inputs
    }

    /// A value from the command line is never a template.
    pub fn template_of_var(&self, name: &str) -> Option<&str> {
        let raw = self.vars.get(name)?;
        raw.position.map(|_| raw.text.as_str())
    }

    fn add_inputs(&self, template: &str, defined_env: Option<&str>, inputs: &mut TemplateInputs) {
        inputs.uses_whole_env |= uses_whole_env(template);

        let mut var_names = find_names(template, Namespace::Vars);
        if uses_all_vars(template) {
            var_names.extend(self.vars.keys().cloned());
        }
        for name in var_names {
            if inputs.vars.insert(name.clone())
                && let Some(definition) = self.template_of_var(&name)
            {
                self.add_inputs(definition, None, inputs);
            }
        }

        for name in find_names(template, Namespace::Env) {
            // In `PATH: "{{ .env.PATH }}:bin"`, the inner name is that of joinder's environment.
            let definition = self
                .file_env
                .get(&name)
                .filter(|_| defined_env != Some(&name));
            if let Some(definition) = definition {
                if inputs.file_env.insert(name.clone()) {
                    self.add_inputs(&definition.text, Some(&name), inputs);
                }
            } else if self.process_env.contains_key(&name) && name != "ARTIFACTS" {
                // Each run sets `ARTIFACTS` itself.
                inputs.process_env.insert(name);
            }
        }
    }
}
