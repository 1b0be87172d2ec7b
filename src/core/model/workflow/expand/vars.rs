//! Resolves vars and environment: precedence, order of evaluation, and circular references.

use std::collections::BTreeMap;
use std::fmt;

use super::references::{Namespace, contains_template, find_references};
use super::{ReleaseLabels, TemplateValues, UnknownNames, render_template};
use crate::workflow::file::{Position, Problem, Sources, YamlNode, should_stop_checking};
use crate::workflow::limits::VAR_DEPTH_LIMIT;
use joinder_system::secret;

/// A text before its template is evaluated.
#[derive(Clone, Debug, Default)]
pub struct RawText {
    pub text: String,
    /// `None` for one from the command line, which is used literally.
    pub position: Option<Position>,
}

/// The entries of a map such as `vars` whose values are scalars, by name. Other entries are skipped here, and reported when the file is
/// decoded.
pub(super) fn collect_scalars(map: Option<&YamlNode>) -> BTreeMap<String, RawText> {
    let Some(map) = map else {
        return BTreeMap::new();
    };

    let mut scalars = BTreeMap::new();
    for entry in map.entries() {
        if let Some(scalar) = entry.node.as_scalar() {
            let raw = RawText {
                text: scalar.text.clone(),
                position: Some(entry.node.position),
            };
            scalars.insert(entry.key.clone(), raw);
        }
    }
    scalars
}

/// How the templates in vars are evaluated.
#[derive(Clone, Debug, Default)]
pub struct ResolveOptions {
    pub labels: ReleaseLabels,
    /// It also tells the language: only kinder's files have [`UnknownNames::RejectIfEvaluated`].
    pub unknown_names: UnknownNames,
}

/// Evaluates the templates in a workflow's `vars` and `env` (`file_env`), which may refer to each other in any order. In the result,
/// the file's environment overrides that of the process.
///
/// Errors are added to `problems`. Values whose names mark them as secret are remembered, so that they are masked in all output.
pub fn resolve_values(
    vars: &BTreeMap<String, RawText>,
    file_env: &BTreeMap<String, RawText>,
    process_env: &BTreeMap<String, String>,
    options: ResolveOptions,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> TemplateValues {
    // At first, the only known values are the variables of the process that the file does not override.
    let mut inherited_env = process_env.clone();
    inherited_env.retain(|name, _| !file_env.contains_key(name));
    let initial_values = TemplateValues {
        vars: BTreeMap::new(),
        env: inherited_env,
        cluster: None,
        labels: options.labels,
        unknown_names: options.unknown_names,
    };

    let mut resolver = Resolver {
        vars,
        file_env,
        process_env,
        sources,
        values: initial_values,
        in_progress: Vec::new(),
        problems,
    };
    for name in vars.keys() {
        resolver.resolve(&Variable::new(Namespace::Vars, name));
    }
    for name in file_env.keys() {
        resolver.resolve(&Variable::new(Namespace::Env, name));
    }

    remember_secrets(&resolver.values, file_env);
    resolver.values
}

/// Registers the values of a file's variables whose names mark them as secret, so that they are masked in all output.
/// An environment variable is only considered if the file defines it in `file_env`.
fn remember_secrets(values: &TemplateValues, file_env: &BTreeMap<String, RawText>) {
    for (name, value) in &values.vars {
        secret::remember_variable(name, value);
    }
    for (name, value) in &values.env {
        if file_env.contains_key(name) {
            secret::remember_variable(name, value);
        }
    }
}

#[derive(Clone, PartialEq, Eq)]
struct Variable {
    namespace: Namespace,
    name: String,
}

impl Variable {
    fn new(namespace: Namespace, name: &str) -> Self {
        Self {
            namespace,
            name: name.to_owned(),
        }
    }
}

impl fmt::Display for Variable {
    /// As in templates, but vars are shortened to their name.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespace {
            Namespace::Vars => f.write_str(&self.name),
            Namespace::Env => write!(f, ".env.{}", self.name),
        }
    }
}

/// The error for variables of which each refers to the next, and the last one to the first again.
fn circle_problem(circle: &[Variable], position: Position) -> Problem {
    let back_to_start = circle.first();
    let names: Vec<String> = circle
        .iter()
        .chain(back_to_start)
        .map(Variable::to_string)
        .collect();
    let message = format!(
        "values refer to each other in a circle: {}",
        names.join(" → ")
    );
    let problem = Problem::at(position, message);

    // In `PATH: "{{ .env.PATH }}:bin"`, the reference means the variable of joinder's own environment. So it only
    // forms a circle if that variable is not set.
    if let [variable] = circle
        && variable.namespace == Namespace::Env
    {
        let name = &variable.name;
        return problem.with_help(format!(
            "{name} refers to itself, but joinder's environment does not set it"
        ));
    }
    problem
}

/// What a map had for some names before they were overridden.
struct SavedEntries {
    /// `None` for a name that was not in the map.
    previous_values: BTreeMap<String, Option<String>>,
}

impl SavedEntries {
    fn override_in(
        map: &mut BTreeMap<String, String>,
        overrides: BTreeMap<String, String>,
    ) -> Self {
        let mut previous_values = BTreeMap::new();
        for (name, value) in overrides {
            let previous = map.insert(name.clone(), value);
            previous_values.insert(name, previous);
        }
        Self { previous_values }
    }

    fn restore_in(self, map: &mut BTreeMap<String, String>) {
        for (name, previous) in self.previous_values {
            match previous {
                Some(value) => map.insert(name, value),
                None => map.remove(&name),
            };
        }
    }
}

struct Resolver<'a> {
    vars: &'a BTreeMap<String, RawText>,
    file_env: &'a BTreeMap<String, RawText>,
    process_env: &'a BTreeMap<String, String>,
    sources: &'a Sources,
    /// What is resolved so far.
    values: TemplateValues,
    /// The variables being resolved: each refers to the next.
    in_progress: Vec<Variable>,
    problems: &'a mut Vec<Problem>,
}

impl Resolver<'_> {
    /// Evaluates a variable of the file and stores its value. Nothing happens if it has its value already, or if the
    /// file does not define it.
    fn resolve(&mut self, variable: &Variable) {
        let definitions = match variable.namespace {
            Namespace::Vars => self.vars,
            Namespace::Env => self.file_env,
        };
        let Some(raw) = definitions.get(&variable.name) else {
            return;
        };
        if self.is_resolved(variable) {
            return;
        }

        // A value without a position is from the command line, and is never a template.
        if let Some(position) = raw.position
            && contains_template(&raw.text)
        {
            self.resolve_template(variable, &raw.text, position);
        } else {
            self.set_value(variable, raw.text.clone());
        }
    }

    /// Evaluates the `template` that defines a variable, and stores the result. After an error the value is empty, so
    /// that the variables that refer to it are not reported too.
    fn resolve_template(&mut self, variable: &Variable, template: &str, position: Position) {
        if should_stop_checking(self.problems) {
            self.set_value(variable, String::new());
            return;
        }
        if let Err(problem) = self.check_for_circle_and_depth(variable, position) {
            self.problems.push(problem);
            self.set_value(variable, String::new());
            return;
        }

        self.in_progress.push(variable.clone());
        // This calls the present function again for each template that is referred to.
        let values_from_process = self.resolve_references(variable, template);
        self.in_progress.pop();

        // In a circle, an inner call has reached this variable again, reported that, and set its value.
        if self.is_resolved(variable) {
            return;
        }
        let value = self.render(template, position, values_from_process);
        self.set_value(variable, value);
    }

    /// Gets a value for each variable that `text`, the definition of `variable`, refers to.
    ///
    /// The file's own variables are evaluated and stored. Values that come from joinder's environment instead, such as
    /// the inner `PATH` of `PATH: "{{ .env.PATH }}:bin"`, only hold for this text, so they are returned.
    fn resolve_references(&mut self, variable: &Variable, text: &str) -> BTreeMap<String, String> {
        let mut values_from_process = BTreeMap::new();
        for reference in find_references(text) {
            // A name without `.vars` or `.env` is reported when the text is evaluated.
            let Some(namespace) = reference.namespace else {
                continue;
            };
            let referenced = Variable::new(namespace, &reference.name);

            if self.prefers_process_env(variable, &referenced)
                && let Some(value) = self.process_env.get(&referenced.name)
            {
                values_from_process.insert(referenced.name, value.clone());
            } else {
                self.resolve(&referenced);
            }
        }
        values_from_process
    }

    /// Whether `referenced`, where the definition of `referrer` uses it, means a variable of joinder's own environment
    /// rather than an entry of the file's `env`.
    fn prefers_process_env(&self, referrer: &Variable, referenced: &Variable) -> bool {
        if referenced.namespace != Namespace::Env {
            return false;
        }

        match referrer.namespace {
            // An entry that refers to itself, as in `PATH: "{{ .env.PATH }}:bin"`.
            Namespace::Env => referrer == referenced,
            // In a workflow for kinder, kubeadm's own test tool, vars cannot see the file's `env`.
            Namespace::Vars => self.is_kinder_file(),
        }
    }

    /// Returns whether the file is written in kinder's language. Only such files use
    /// [`UnknownNames::RejectIfEvaluated`], so that setting identifies them.
    fn is_kinder_file(&self) -> bool {
        self.values.unknown_names == UnknownNames::RejectIfEvaluated
    }

    /// Checks the chain of references that has led to `variable`: it must not contain that variable already, and must not be too long.
    /// The chain is `in_progress`, in which each variable refers to the next.
    fn check_for_circle_and_depth(
        &self,
        variable: &Variable,
        position: Position,
    ) -> Result<(), Problem> {
        if let Some(start) = self.in_progress.iter().position(|other| other == variable) {
            return Err(circle_problem(&self.in_progress[start..], position));
        }
        VAR_DEPTH_LIMIT.check(self.in_progress.len() + 1, position)
    }

    /// Evaluates a template with the values that are resolved so far. For this template only, `env_overrides` replace
    /// the environment variables of the same names. If the evaluation fails, the errors are reported and the result is
    /// empty.
    fn render(
        &mut self,
        text: &str,
        position: Position,
        env_overrides: BTreeMap<String, String>,
    ) -> String {
        // The environment is changed and restored, because copying it for each template would take quadratic time.
        let saved = SavedEntries::override_in(&mut self.values.env, env_overrides);
        let output = render_template(text, position, &self.values, self.sources, self.problems);
        saved.restore_in(&mut self.values.env);

        output.unwrap_or_default()
    }

    fn is_resolved(&self, variable: &Variable) -> bool {
        self.values
            .in_namespace(variable.namespace)
            .contains_key(&variable.name)
    }

    fn set_value(&mut self, variable: &Variable, value: String) {
        self.values
            .in_namespace_mut(variable.namespace)
            .insert(variable.name.clone(), value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values of the vars, and the messages of the problems.
    fn resolve_vars(definitions: &[(&str, &str)]) -> (BTreeMap<String, String>, Vec<String>) {
        let mut vars = BTreeMap::new();
        for &(name, text) in definitions {
            let raw = RawText {
                text: text.to_owned(),
                position: Some(Position::start_of_file(0)),
            };
            vars.insert(name.to_owned(), raw);
        }
        let process_env = [("HOME".to_owned(), "/h".to_owned())].into();

        let mut problems = Vec::new();
        let values = resolve_values(
            &vars,
            &BTreeMap::new(),
            &process_env,
            ResolveOptions::default(),
            &Sources::default(),
            &mut problems,
        );
        let messages = problems
            .into_iter()
            .map(|problem| problem.message)
            .collect();
        (values.vars, messages)
    }

    #[test]
    fn vars_may_refer_to_later_ones() {
        let (vars, problems) = resolve_vars(&[
            ("a", "{{ .vars.b }}{{ .vars.c }}"),
            ("b", "{{ .vars.c }}!"),
            ("c", "{{ .env.HOME }}"),
        ]);
        assert!(problems.is_empty(), "{problems:?}");
        assert_eq!((vars["a"].as_str(), vars["b"].as_str()), ("/h!/h", "/h!"));
    }

    #[test]
    fn a_circle_is_reported_once() {
        let (_, problems) = resolve_vars(&[
            ("a", "{{ .vars.b }}"),
            ("b", "{{ .vars.c }}"),
            ("c", "{{ .vars.a }}"),
            ("d", "{{ .vars.a }}"),
        ]);
        assert_eq!(
            problems,
            ["values refer to each other in a circle: a → b → c → a"]
        );
    }
}
