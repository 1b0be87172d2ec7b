//! The tree of one case, with all templates evaluated.

use super::references::contains_template;
use super::{FlattenedFile, TemplateValues, render_template};
use crate::workflow::file::{
    MapEntry, Position, Problem, ScalarStyle, Sources, YamlNode, YamlScalar, YamlValue,
};

/// Kept in `cmd` tasks for the folder of the case's artifacts, which only exists when they run.
pub const ARTIFACTS_PLACEHOLDER: &str = "{{ .env.ARTIFACTS }}";

/// Escapes each `{{`, so that the text stays as it is when it is expanded as a Go template.
pub fn escape_templates(text: &str) -> String {
    text.replace("{{", "{{ `{{` }}")
}

/// The keys of a file below which templates are evaluated for each case.
const KEYS_WITH_TEMPLATES: [&str; 6] = [
    "summary",
    "cluster",
    "load",
    "knownBad",
    "invariants",
    "tasks",
];
/// The keys of a task that starts a process.
const CMD_KEYS: [&str; 3] = ["cmd", "args", "dir"];

/// Returns a copy of a file's YAML tree in which the templates are evaluated with the `values` of one case. Errors are added to
/// `problems`.
///
/// Tasks with the step `cmd` can also use `{{ .env.ARTIFACTS }}`, the folder for the case's logs. That folder is only chosen when
/// the case runs. So unless the file sets this variable, it evaluates to a placeholder that is replaced later.
pub fn render_case(
    file: &FlattenedFile,
    values: &TemplateValues,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> YamlNode {
    let mut cmd_values = values.clone();
    if !file.env.contains_key("ARTIFACTS") {
        cmd_values
            .env
            .insert("ARTIFACTS".into(), ARTIFACTS_PLACEHOLDER.into());
    }

    // The renderer uses `cmd_values` instead of `values` for the command, arguments and folder of such a task.
    let mut renderer = TreeRenderer {
        cmd_values: &cmd_values,
        sources,
        problems,
    };
    let mut root = file.root.clone();
    for key in KEYS_WITH_TEMPLATES {
        if let Some(node) = root.get_mut(key) {
            renderer.render_node(node, values);
        }
    }
    // Other keys need a value, because their defaults would silently change the test.
    if let YamlValue::Map(entries) = &mut root.value {
        entries.retain(|it| {
            it.key != "summary" || !it.node.as_scalar().is_some_and(YamlScalar::is_null)
        });
    }
    if let Some(invariants) = root.get_mut("invariants") {
        drop_empty_entries(invariants);
    }
    root
}

/// Lets a template choose whether a list has an entry. Elsewhere an empty text can be meant, as in a command's arguments.
fn drop_empty_entries(node: &mut YamlNode) {
    match &mut node.value {
        YamlValue::List(items) => items.retain(|item| {
            !matches!(&item.value, YamlValue::Scalar(scalar)
                if scalar.style == ScalarStyle::Rendered && scalar.text.is_empty())
        }),
        YamlValue::Map(entries) => {
            for entry in entries {
                drop_empty_entries(&mut entry.node);
            }
        }
        YamlValue::Scalar(_) => {}
    }
}

struct TreeRenderer<'a> {
    /// The values for tasks that start a process, since only they can use the folder for artifacts.
    cmd_values: &'a TemplateValues,
    sources: &'a Sources,
    problems: &'a mut Vec<Problem>,
}

impl TreeRenderer<'_> {
    /// Evaluates the templates in a node and in all nodes below it, in place.
    fn render_node(&mut self, node: &mut YamlNode, values: &TemplateValues) {
        match &mut node.value {
            YamlValue::Scalar(scalar) => self.render_scalar(scalar, node.position, values),
            YamlValue::List(items) => {
                for item in items {
                    self.render_node(item, values);
                }
            }
            YamlValue::Map(entries) => self.render_map(entries, values),
        }
    }

    /// Evaluates the templates in the values of a map. The command, arguments and folder of a `cmd` task get
    /// `cmd_values`, which also have `.env.ARTIFACTS`.
    fn render_map(&mut self, entries: &mut [MapEntry], values: &TemplateValues) {
        let is_cmd_task = entries.iter().any(|entry| entry.key == "cmd");
        for entry in entries {
            if is_cmd_task && CMD_KEYS.contains(&entry.key.as_str()) {
                self.render_node(&mut entry.node, self.cmd_values);
            } else {
                self.render_node(&mut entry.node, values);
            }
        }
    }

    /// Replaces a scalar that contains a template with the result. It then no longer counts as quoted, so that `"{{ .vars.n }}"` can become
    /// a number in JSON. If the template fails, the scalar is marked, so that reading it causes no second error.
    fn render_scalar(
        &mut self,
        scalar: &mut YamlScalar,
        position: Position,
        values: &TemplateValues,
    ) {
        if !contains_template(&scalar.text) {
            return;
        }

        let rendered = render_template(&scalar.text, position, values, self.sources, self.problems);
        if let Some(output) = rendered {
            scalar.text = output;
            scalar.style = ScalarStyle::Rendered;
        } else {
            scalar.style = ScalarStyle::FailedTemplate;
        }
    }
}
