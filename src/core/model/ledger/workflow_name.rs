//! The names of workflows in ledgers.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, absolute};

/// A workflow's name in a ledger: the folder that contains its file, and the file's name without extension. For
/// `workflows/join/parallel.yaml` it is `join/parallel`, whatever the current folder is.
pub fn short_name(file: &Path) -> String {
    let path = absolute(file).unwrap_or_else(|_| file.to_owned());

    let mut parts = Vec::new();
    if let Some(folder) = path.parent().and_then(Path::file_name) {
        parts.push(folder.to_string_lossy());
    }
    if let Some(stem) = path.file_stem() {
        parts.push(stem.to_string_lossy());
    }
    parts.join("/")
}

/// The path without its extension. It is relative if the file is below the current folder, so that it is the same in
/// each checkout.
pub(super) fn path_name(file: &Path) -> String {
    let path = absolute(file).unwrap_or_else(|_| file.to_owned());
    let current_dir = absolute(".").unwrap_or_default();

    let relative = path.strip_prefix(current_dir).unwrap_or(&path);
    relative.with_extension("").display().to_string()
}

/// The workflow of one round.
pub(super) struct WorkflowOfRound<'a> {
    pub(super) run: &'a str,
    pub(super) short_name: &'a str,
    pub(super) path_name: &'a str,
}

/// Finds the short names of workflows that stand for more than one file. For example, `join/parallel` is the short name
/// of both `ours/join/parallel` and `theirs/join/parallel`.
pub(super) fn ambiguous_names(workflows: Vec<WorkflowOfRound<'_>>) -> BTreeSet<String> {
    let mut uses_by_name: BTreeMap<&str, Vec<WorkflowOfRound<'_>>> = BTreeMap::new();
    for workflow in workflows {
        uses_by_name
            .entry(workflow.short_name)
            .or_default()
            .push(workflow);
    }

    let mut ambiguous = BTreeSet::new();
    for (name, uses) in uses_by_name {
        if are_several_files(&uses) {
            ambiguous.insert(name.to_owned());
        }
    }
    ambiguous
}

/// Different runs may reach one file by different paths, but a single run cannot.
fn are_several_files(workflows: &[WorkflowOfRound<'_>]) -> bool {
    let paths = workflows
        .iter()
        .map(|workflow| workflow.path_name)
        .collect();
    has_run_with_several_paths(workflows) || !may_be_one_file(&paths)
}

/// Whether two of these workflows belong to the same run, but have different paths.
fn has_run_with_several_paths(workflows: &[WorkflowOfRound<'_>]) -> bool {
    let mut paths_by_run: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for workflow in workflows {
        paths_by_run
            .entry(workflow.run)
            .or_default()
            .insert(workflow.path_name);
    }
    paths_by_run.values().any(|paths| paths.len() > 1)
}

/// Whether these paths could all be the same file, seen from different current folders, as `workflows/join/parallel`
/// and `../join/parallel` could. That is assumed if the longest path ends with each of the others, apart from leading
/// `../`.
fn may_be_one_file(paths: &BTreeSet<&str>) -> bool {
    let Some(longest) = paths.iter().max_by_key(|path| path.len()) else {
        return true;
    };
    paths
        .iter()
        .all(|path| Path::new(longest).ends_with(path.trim_start_matches("../")))
}
