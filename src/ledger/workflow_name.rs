//! The names of workflows in ledgers.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf, absolute};

/// `join/parallel` for `workflows/join/parallel.yaml`, whatever the current folder was.
pub(crate) fn short_name(file: &Path) -> String {
    let full = absolute(file).unwrap_or_else(|_| file.to_owned());
    let parts = [full.parent().and_then(Path::file_name), full.file_stem()];
    parts
        .into_iter()
        .flatten()
        .map(|part| part.to_string_lossy())
        .collect::<Vec<_>>()
        .join("/")
}

/// The path without its extension. It is relative if the file is below the current folder, so that it is the same in each checkout.
pub(crate) fn path_name(file: &Path) -> String {
    let full = absolute(file).unwrap_or_else(|_| file.to_owned());
    let current = absolute(".").unwrap_or_else(|_| PathBuf::new());
    full.strip_prefix(current)
        .unwrap_or(&full)
        .with_extension("")
        .display()
        .to_string()
}

/// The workflow of one round.
pub(crate) struct RoundsWorkflow<'a> {
    pub(crate) run: &'a str,
    pub(crate) short_name: &'a str,
    pub(crate) path_name: &'a str,
}

/// The short names that stand for more than one file.
pub(crate) fn ambiguous_names<'a>(
    rounds: impl Iterator<Item = RoundsWorkflow<'a>>,
) -> BTreeSet<String> {
    let mut paths_by_name: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let mut path_in_run = BTreeMap::new();
    let mut ambiguous = BTreeSet::new();

    for RoundsWorkflow {
        run,
        short_name,
        path_name,
    } in rounds
    {
        paths_by_name
            .entry(short_name)
            .or_default()
            .insert(path_name);
        if *path_in_run.entry((run, short_name)).or_insert(path_name) != path_name {
            ambiguous.insert(short_name.to_owned());
        }
    }

    ambiguous.extend(
        paths_by_name
            .iter()
            .filter(|(_, paths)| !may_be_one_file(paths))
            .map(|(name, _)| (*name).to_owned()),
    );
    ambiguous
}

/// Runs from different folders name one file by paths that are ends of each other.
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
