//! Finds variables and axes of the matrix that nothing reads. Setting one would only change the name of a case.

use std::collections::BTreeSet;

use super::options::VERSION_VAR;
use joinder_model::workflow::expand::FlattenedFile;
use joinder_model::workflow::file::{Sources, YamlNode};

const MAX_WARNINGS: usize = 20;

/// Which variables the parts of a workflow read.
pub(super) struct VariableUse {
    anywhere: UsedNames,
    for_version: UsedNames,
    in_tasks: UsedNames,
    /// Such an image decides the version, whatever `cluster.kubernetes` says.
    has_fixed_image: bool,
}

/// `None` if any name may be used.
struct UsedNames(Option<BTreeSet<String>>);

impl UsedNames {
    fn contains(&self, name: &str) -> bool {
        self.0.as_ref().is_none_or(|names| names.contains(name))
    }
}

impl VariableUse {
    /// `workflow` is without its `matrix`.
    pub(super) fn find(workflow: &FlattenedFile, matrix: Option<&YamlNode>) -> Self {
        let root = &workflow.root;
        let env: Vec<&str> = workflow
            .env
            .values()
            .map(|value| value.text.as_str())
            .collect();
        let axes = texts_of(matrix);
        let sections = root.entries().iter().filter(|entry| entry.key != "vars");
        let all_sections = texts_of(sections.map(|entry| &entry.node));
        let version_keys =
            ["kubernetes", "image", "versions"].map(|key| root.get("cluster")?.get(key));
        let versions = texts_of(version_keys.into_iter().flatten());
        let tasks = texts_of(root.get("tasks"));
        let image = texts_of(root.get("cluster").and_then(|cluster| cluster.get("image"))).concat();

        Self {
            anywhere: UsedNames(workflow.names_used_by([&all_sections[..], &env, &axes].concat())),
            for_version: UsedNames(workflow.names_used_by([versions, axes].concat())),
            in_tasks: UsedNames(workflow.names_used_by([tasks, env].concat())),
            has_fixed_image: !image.is_empty() && !image.contains("{{"),
        }
    }

    /// Whether a version in the variable [`VERSION_VAR`] has any effect on what runs.
    pub(super) fn reads_version(&self) -> bool {
        self.for_version.contains(VERSION_VAR) || self.in_tasks.contains(VERSION_VAR)
    }

    pub(super) fn reads_version_only_in_tasks(&self) -> bool {
        self.reads_version() && !self.for_version.contains(VERSION_VAR)
    }

    /// One warning for each of the file's own variables and axes that has no effect.
    pub(super) fn list_warnings(
        &self,
        workflow: &FlattenedFile,
        matrix: Option<&YamlNode>,
        sources: &Sources,
    ) -> Vec<String> {
        let mut warnings = Vec::new();
        for (kind, map) in [("variable", workflow.root.get("vars")), ("axis", matrix)] {
            for entry in map.into_iter().flat_map(YamlNode::entries) {
                if warnings.len() < MAX_WARNINGS
                    && let Some(message) = self.explain_if_unused(kind, &entry.key)
                {
                    warnings.push(format!(
                        "{}: {message}",
                        sources.format_line(entry.node.position)
                    ));
                }
            }
        }
        warnings
    }

    fn explain_if_unused(&self, kind: &str, name: &str) -> Option<String> {
        let template = if name.chars().all(|c| c.is_alphanumeric() || c == '_') {
            format!("\"{{{{ .vars.{name} }}}}\"")
        } else {
            format!("'{{{{ index .vars \"{name}\" }}}}'")
        };
        if name == VERSION_VAR && self.has_fixed_image && !self.in_tasks.contains(name) {
            return Some(format!(
                "the {kind} `{name}` does not set the version that is tested, because `image` does; use {template} in the image's name, or remove `image`"
            ));
        }
        if name == VERSION_VAR && !self.reads_version() {
            return Some(format!(
                "the {kind} `{name}` does not set the version that is tested; add `kubernetes: {template}` to `cluster`"
            ));
        }
        (!self.anywhere.contains(name)).then(|| {
            format!("nothing reads the {kind} `{name}`, so its value changes nothing; use it as {template}, or remove it")
        })
    }
}

fn texts_of<'a>(nodes: impl IntoIterator<Item = &'a YamlNode>) -> Vec<&'a str> {
    nodes.into_iter().flat_map(YamlNode::texts).collect()
}
