//! The errors for names in templates that have no value.

use super::TemplateValues;
use super::references::{Namespace, Reference};
use crate::workflow::file::{Position, Problem, Sources, closest_name};
use crate::workflow::limits::MAX_PROBLEMS;

/// The advice on an unknown var only counts further vars.
const MAX_LISTED_VARS: usize = 20;
/// With quotes, escapes and indentation, a template is assumed to take at most this many times its length in the file, plus the margin.
const MAX_GROWTH_BY_QUOTING: usize = 2;
const SEARCH_MARGIN_BYTES: usize = 200;

/// A template, and where it is in its file.
#[derive(Clone, Copy)]
pub(super) struct TemplateSource<'a> {
    pub(super) text: &'a str,
    pub(super) position: Position,
    pub(super) sources: &'a Sources,
}

impl<'a> TemplateSource<'a> {
    /// Returns an error for each of the template's `references` that has no value, but at most [`MAX_PROBLEMS`].
    pub(super) fn find_unknown_names(
        self,
        references: &[Reference],
        values: &TemplateValues,
    ) -> Vec<Problem> {
        references
            .iter()
            .filter_map(|reference| self.check_reference(reference, values).err())
            .take(MAX_PROBLEMS)
            .collect()
    }

    /// Checks that a name that the template uses, such as `.vars.x`, has a value. The error points at the name, and has advice.
    fn check_reference(
        self,
        reference: &Reference,
        values: &TemplateValues,
    ) -> Result<(), Problem> {
        let name = &reference.name;
        // A name is only valid in one of the two namespaces, `.vars` and `.env`.
        let Some(namespace) = reference.namespace else {
            let problem = Problem::at(self.locate(reference), format!("there is no `.{name}`"));
            return Err(problem.with_help(advise_on_missing_namespace(name, values)));
        };
        if values.in_namespace(namespace).contains_key(name) {
            return Ok(());
        }

        let problem = unknown_name_problem(namespace, name, self.locate(reference));
        let help = if self.is_followed_by_dash(reference) {
            "a name ends at `-`: read this var with {{ index .vars \"NAME\" }}, or rename it"
                .to_owned()
        } else {
            advise_on_unknown_name(namespace, name, values)
        };
        Err(problem.with_help(help))
    }

    /// True for the reference in `.vars.my-name`, which Go reads as `.vars.my`.
    fn is_followed_by_dash(self, reference: &Reference) -> bool {
        let reference_end = reference.offset + reference.source_text().len();
        self.text[reference_end..].starts_with('-')
    }

    /// Finds where a name that the template uses, such as `.vars.x`, is written in the file. Falls back to the
    /// position of the whole template if the name cannot be found.
    pub(super) fn locate(self, reference: &Reference) -> Position {
        let name = reference.source_text();
        // YAML has removed quotes and indentation from the template, so offsets in it differ from those in the file.
        // So the nth occurrence of the name in the template is taken to be its nth in the file from there on.
        let earlier_occurrences = self.text[..reference.offset].matches(&name).count();
        let mut occurrences_in_file = self.text_in_file().match_indices(&name);
        let Some((distance_from_template_start, _)) = occurrences_in_file.nth(earlier_occurrences)
        else {
            return self.position;
        };

        let start = self.position.start + distance_from_template_start;
        Position {
            file: self.position.file,
            start,
            end: start + name.len(),
        }
    }

    /// The file's text from the start of the template on, as far as the template can reach.
    fn text_in_file(self) -> &'a str {
        let file_text = self.sources.text(self.position.file);
        let rest_of_file = file_text.get(self.position.start..).unwrap_or_default();

        let max_length = self.text.len() * MAX_GROWTH_BY_QUOTING + SEARCH_MARGIN_BYTES;
        &rest_of_file[..rest_of_file.ceil_char_boundary(max_length)]
    }
}

fn unknown_name_problem(namespace: Namespace, name: &str, position: Position) -> Problem {
    match namespace {
        Namespace::Vars => Problem {
            missing_var: Some(name.to_owned()),
            ..Problem::at(position, format!("there is no var `{name}`"))
        },
        Namespace::Env => Problem::at(
            position,
            format!("there is no environment variable `{name}`"),
        ),
    }
}

/// Advice for a template that uses `.NAME` without `.vars` or `.env` before it.
fn advise_on_missing_namespace(name: &str, values: &TemplateValues) -> String {
    if values.vars.contains_key(name) {
        format!("write `.vars.{name}`")
    } else if name == "cluster" {
        // `.cluster` exists in tasks, so this template must be in one of these sections.
        "`vars`, `env` and `matrix` cannot use it: the cluster depends on them".into()
    } else {
        "use `.vars.NAME` or `.env.NAME`; put braces that are meant for another program \
         into backquotes: {{ `{{ .items }}` }}"
            .into()
    }
}

/// Advice for a template that uses a var or an environment variable that does not exist: a similar name, or else how to define it.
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
        Namespace::Vars => describe_known_vars(&known),
        Namespace::Env if name == "ARTIFACTS" => "only `cmd`, `args` and `dir` can use it: \
             the directory for artifacts is chosen when the run begins"
            .into(),
        Namespace::Env if name == "KUBECONFIG" => "if the workflow creates nodes, leave it out, because \
             commands get the test cluster's `KUBECONFIG`; for another cluster, export it, or write the path under `env:`"
            .into(),
        Namespace::Env => "set it, or give it a value under `env:`".into(),
    }
}

fn describe_known_vars(names: &[&str]) -> String {
    if names.is_empty() {
        return "the file has no vars: add `vars: {NAME: VALUE}`, or a matrix".into();
    }
    if names.len() <= MAX_LISTED_VARS {
        return format!("vars are: {}", names.join(", "));
    }

    let (listed, others) = names.split_at(MAX_LISTED_VARS);
    format!("vars are: {} and {} more", listed.join(", "), others.len())
}
