//! The errors for names in templates that have no value.

use super::TemplateValues;
use super::references::{Namespace, Reference};
use crate::workflow::file::{Position, Problem, Sources, closest_name};

/// A template, and where it is in its file.
#[derive(Clone, Copy)]
pub(super) struct TemplateSource<'a> {
    pub(super) text: &'a str,
    pub(super) position: Position,
    pub(super) sources: &'a Sources,
}

impl TemplateSource<'_> {
    /// A problem for each of its references that has no value.
    pub(super) fn find_unknown_names(
        self,
        references: &[Reference],
        values: &TemplateValues,
    ) -> Vec<Problem> {
        references
            .iter()
            .filter_map(|reference| self.check_reference(reference, values).err())
            .collect()
    }

    fn check_reference(
        self,
        reference: &Reference,
        values: &TemplateValues,
    ) -> Result<(), Problem> {
        let name = &reference.name;
        let Some(namespace) = reference.namespace else {
            let problem = Problem::at(self.locate(reference), format!("there is no `.{name}`"));
            return Err(problem.with_help(advise_on_missing_namespace(name, values)));
        };
        if values.in_namespace(namespace).contains_key(name) {
            return Ok(());
        }

        let message = match namespace {
            Namespace::Vars => format!("there is no var `{name}`"),
            Namespace::Env => format!("there is no environment variable `{name}`"),
        };
        let end = reference.offset + reference.source_text().len();
        let help = if self.text[end..].starts_with('-') {
            "a name ends at `-`: read this var with {{ index .vars \"NAME\" }}, or rename it"
                .to_owned()
        } else {
            advise_on_unknown_name(namespace, name, values)
        };
        Err(Problem::at(self.locate(reference), message).with_help(help))
    }

    /// The position of a reference if the file contains it literally, or else that of the template.
    fn locate(self, reference: &Reference) -> Position {
        let file_text = self.sources.text(self.position.file);
        let Some(from_template) = file_text.get(self.position.start..) else {
            return self.position;
        };
        // quotes, escapes and indentation make the template longer in the file
        let search_end = from_template.ceil_char_boundary(self.text.len() * 2 + 200);

        // the nth occurrence in the text is also the nth in the file, unless there are escapes between
        let needle = reference.source_text();
        let earlier_occurrences = self.text[..reference.offset].matches(&needle).count();
        let Some((offset, _)) = from_template[..search_end]
            .match_indices(&needle)
            .nth(earlier_occurrences)
        else {
            return self.position;
        };

        let start = self.position.start + offset;
        Position {
            file: self.position.file,
            start,
            end: start + needle.len(),
        }
    }
}

fn advise_on_missing_namespace(name: &str, values: &TemplateValues) -> String {
    if values.vars.contains_key(name) {
        format!("write `.vars.{name}`")
    } else {
        "use `.vars.NAME` or `.env.NAME`; put braces that are meant for another program \
         into backquotes: {{ `{{ .items }}` }}"
            .into()
    }
}

fn advise_on_unknown_name(namespace: Namespace, name: &str, values: &TemplateValues) -> String {
    let known: Vec<&str> = values
        .in_namespace(namespace)
        .keys()
        .map(String::as_str)
        .collect();
    if let Some(meant) = closest_name(name, known.iter().copied()) {
        return format!("did you mean `{meant}`?");
    }

    match namespace {
        Namespace::Vars if known.is_empty() => {
            "the file has no vars: add `vars: {NAME: VALUE}`, or a matrix".into()
        }
        Namespace::Vars => format!("vars are: {}", known.join(", ")),
        Namespace::Env if name == "ARTIFACTS" => "only `cmd`, `args` and `dir` can use it: \
             the folder for artifacts is chosen when the run begins"
            .into(),
        Namespace::Env => "set it, or give it a value under `env:`".into(),
    }
}
