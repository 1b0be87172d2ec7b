//! The names of workflows in ledgers.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, absolute};

/// `join/parallel` for `workflows/join/parallel.yaml`, whatever the current folder was.
pub(super) fn short_name(file: &Path) -> String {
    let path = absolute(file).unwrap_or_else(|_| file.to_owned());
    let folder = path.parent().and_then(Path::file_name);

    let parts: Vec<_> = [folder, path.file_stem()]
        .into_iter()
        .flatten()
        .map(|part| part.to_string_lossy())
        .collect();
    parts.join("/")
}

/// The path without its extension. It is relative if the file is below the current folder, so that it is the same in each checkout.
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

/// The short names of workflows, such as `join/parallel`, that stand for more than one file in these rounds.
///
/// Two different paths in one run are always two files. In different runs they may be one file, named from different folders.
pub(super) fn ambiguous_names<'a>(
    rounds: impl Iterator<Item = WorkflowOfRound<'a>>,
) -> BTreeSet<String> {
    let mut paths_by_name: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let mut first_path_by_run_and_name = BTreeMap::new();
    let mut ambiguous = BTreeSet::new();

    for WorkflowOfRound {
        run,
        short_name,
        path_name,
    } in rounds
    {
        paths_by_name
            .entry(short_name)
            .or_default()
            .insert(path_name);

        let first_path = first_path_by_run_and_name
            .entry((run, short_name))
            .or_insert(path_name);
        if *first_path != path_name {
            ambiguous.insert(short_name.to_owned());
        }
    }

    for (name, paths) in paths_by_name {
        if !may_be_one_file(&paths) {
            ambiguous.insert(name.to_owned());
        }
    }
    ambiguous
}

/// Whether these paths can all name the same file from different current folders: each, without leading `../`, is an end of the longest.
fn may_be_one_file(files: &BTreeSet<&str>) -> bool {
    let longest = files
        .iter()
        .max_by_key(|file| file.len())
        .copied()
        .unwrap_or_default();
    files
        .iter()
        .all(|file| Path::new(longest).ends_with(file.trim_start_matches("../")))
}
