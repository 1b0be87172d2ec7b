//! The example workflows in `workflows/`, which are part of the program, so that `joinder run join/parallel` works in any folder.

use std::path::Path;

use crate::kinder_language::{plan_workflow_file, plan_workflow_text};
use crate::planner::{PlanOptions, PlannedFile};
use joinder_model::workflow::file::read_workflow;
use joinder_model::workflow::{Problems, closest_name};
use joinder_system::packed::PackedFile;
use joinder_system::{input, packed};

/// There is no example with the requested name. It is displayed as advice on what to do instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownExample {
    #[error("did you mean the example {0}?")]
    DidYouMean(String),
    #[error("did you mean {0}, a group of examples?")]
    Group(String),
    #[error("`joinder get workflows` lists the examples that need no file")]
    NoneSimilar,
}

/// All example workflows that are built into the program, sorted by name.
pub fn list_examples() -> Vec<PackedFile> {
    packed!("examples").files()
}

/// The examples that `join/` or a pattern such as `bugs/reset-*` stands for; empty for any other path.
pub fn examples_in_group(path: &Path) -> Vec<PackedFile> {
    let requested = path.to_string_lossy();
    if !requested.ends_with(['/', '*']) || !requested.contains('/') {
        return Vec::new();
    }

    let prefix = requested.trim_end_matches('*');
    let mut examples = list_examples();
    examples.retain(|example| example.name.starts_with(prefix));
    examples
}

/// The text of the built-in example workflow whose name is `path`, such as `join/parallel`.
pub fn find_example(path: &Path) -> Result<String, UnknownExample> {
    let requested = path.to_string_lossy();
    let examples = list_examples();
    if let Some(example) = examples.iter().find(|example| example.name == requested) {
        return Ok(example.text.clone());
    }

    let group = format!("{requested}/");
    if examples
        .iter()
        .any(|example| example.name.starts_with(&group))
    {
        return Err(UnknownExample::Group(group));
    }

    let pattern = format!("{requested}*");
    if examples_in_group(Path::new(&pattern)).len() > 1 && !requested.ends_with('/') {
        return Err(UnknownExample::Group(pattern));
    }

    let names = examples.iter().map(|example| example.name.as_str());
    if requested.ends_with('/') {
        let groups = names.filter_map(|name| name.split_inclusive('/').next());
        return match closest_name(&requested, groups) {
            Some(similar) if similar != requested => Err(UnknownExample::Group(similar.to_owned())),
            _ => Err(UnknownExample::NoneSimilar),
        };
    }

    match closest_name(&requested, names) {
        Some(name) => Err(UnknownExample::DidYouMean(name.to_owned())),
        None => Err(UnknownExample::NoneSimilar),
    }
}

/// Plans the file at `path`, or the example of that name if there is no such file.
pub(super) fn plan_file_or_example(
    path: &Path,
    options: &PlanOptions,
) -> Result<PlannedFile, Problems> {
    match example_unless_file_exists(path)? {
        Some(text) => plan_workflow_text(path, &text, options),
        None => plan_workflow_file(path, options),
    }
}

/// The text of the example that `path` stands for. Fails if `path` names neither a file nor an example.
pub fn example_unless_file_exists(path: &Path) -> Result<Option<String>, Problems> {
    if input::is_pipe(path) || path.try_exists().unwrap_or(true) {
        return Ok(None);
    }
    let text = find_example(path).or_else(|advice| {
        read_workflow(path).map_err(|problem| problem.with_help(advice.to_string()))
    })?;
    Ok(Some(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_example_is_found_by_its_name_and_a_typo_gets_the_right_one() {
        let text = find_example(Path::new("join/parallel")).expect("there");
        assert!(
            include_str!("../../../../workflows/join/parallel.yaml").ends_with(&text)
                && text.contains("\nversion: 2\n"),
            "{text}"
        );
        // a file that is missing must not be replaced silently
        assert_eq!(
            advice_for("join/parallel.yaml"),
            "did you mean the example join/parallel?"
        );
        assert_eq!(
            advice_for("join/paralel"),
            "did you mean the example join/parallel?"
        );
        assert!(advice_for("my.yaml").contains("get workflows"));
    }

    fn advice_for(name: &str) -> String {
        find_example(Path::new(name)).expect_err("none").to_string()
    }
}
