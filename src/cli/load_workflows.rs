//! From files and folders on the command line to plans.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::args::{SelectArgs, VarArgs};
use super::{Exit, Failure};
use crate::image;
use crate::plan::{Loaded, Plan, Request};
use crate::sys::env;
use crate::workflow::{Labels, suggestion};

/// The result for each file.
pub(super) type Each = Vec<(PathBuf, Loaded)>;

/// The part of a request that is the same for all commands.
pub(super) fn request(vars: &VarArgs) -> Request {
    Request {
        vars: vars.vars.clone(),
        env: env::all(),
        labels: Labels::new(image::version_of_label),
        ..Request::default()
    }
}

/// Reads every file, or reports all mistakes in all of them.
pub(super) fn load(paths: &[PathBuf], request: &Request) -> Result<Each, Failure> {
    let mut problems = Vec::new();
    let mut each = Vec::new();
    let files: Vec<PathBuf> = paths
        .iter()
        .flat_map(|path| files(path, &mut problems))
        .collect();
    for file in files {
        match crate::kinder::plans(&file, request) {
            Ok(loaded) => each.push((file, loaded)),
            Err(all) => problems.push(all.to_string()),
        }
    }
    if !problems.is_empty() {
        return Err(Failure(Exit::BadFile, problems.join("\n\n")));
    }
    let known: BTreeSet<&str> = each
        .iter()
        .flat_map(|(_, loaded)| &loaded.vars)
        .map(String::as_str)
        .collect();
    match request
        .vars
        .iter()
        .find(|(name, _)| !known.contains(name.as_str()))
    {
        Some((name, _)) => {
            let why = format!(
                "error: --var {name}: no file has this variable{}",
                near(name, &known)
            );
            Err(Failure(Exit::BadCommandLine, why))
        }
        None => Ok(each),
    }
}

/// The selected cases of all files.
pub(super) fn plans(
    paths: &[PathBuf],
    request: &Request,
    select: &SelectArgs,
) -> Result<Vec<Plan>, Failure> {
    let each = load(paths, request)?;
    let wrong = |why: String| Failure(Exit::BadCommandLine, format!("error: {why}"));
    let known_pairs = matrix_values(&each);
    for (name, value) in select
        .cases
        .iter()
        .flat_map(|choice| choice.pairs(&known_pairs))
    {
        check_pair(name, value, &each).map_err(wrong)?;
    }
    let some: Vec<Plan> = each
        .into_iter()
        .flat_map(|(_, loaded)| loaded.plans)
        .collect();
    if some.is_empty() {
        let shown: Vec<String> = select.cases.iter().map(ToString::to_string).collect();
        return Err(wrong(format!(
            "no case matches --case '{}'",
            shown.join("' --case '")
        )));
    }
    Ok(match select.partition {
        None => some,
        Some(partition) => partition.of_all(some),
    })
}

/// Each axis of any file with each of its values.
fn matrix_values(each: &Each) -> Vec<(&str, &str)> {
    let axes = each.iter().flat_map(|(_, loaded)| &loaded.axes);
    axes.flat_map(|(axis, values)| {
        values
            .iter()
            .map(move |value| (axis.as_str(), value.as_str()))
    })
    .collect()
}

fn check_pair(name: &str, value: &str, each: &Each) -> Result<(), String> {
    let known: BTreeSet<&str> = each
        .iter()
        .filter_map(|(_, loaded)| loaded.axes.get(name))
        .flatten()
        .map(String::as_str)
        .collect();
    if known.is_empty() && value.is_empty() {
        return Err(format!(
            "--case: {name:?} is not AXIS=VALUE; for several values of one axis, repeat --case"
        ));
    }
    if known.is_empty() {
        let axes: BTreeSet<&str> = each
            .iter()
            .flat_map(|(_, loaded)| loaded.axes.keys())
            .map(String::as_str)
            .collect();
        return Err(format!(
            "--case {name}={value}: no matrix has the axis {name:?}{}",
            near(name, &axes)
        ));
    }
    if !known.contains(value) {
        return Err(format!(
            "--case {name}={value}: {name} can be {}",
            known.into_iter().collect::<Vec<_>>().join(", ")
        ));
    }
    Ok(())
}

fn near(word: &str, known: &BTreeSet<&str>) -> String {
    match suggestion(word, known.iter().copied()) {
        Some(meant) => format!("; did you mean {meant:?}?"),
        None if known.is_empty() => String::new(),
        None => format!(
            "; there are: {}",
            known.iter().copied().collect::<Vec<_>>().join(", ")
        ),
    }
}

/// A file itself; for a folder all `*.yaml` files below it, sorted, except in hidden folders such as `.github`.
fn files(path: &Path, problems: &mut Vec<String>) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    let mut found = Vec::new();
    let mut open = vec![path.to_owned()];
    while let Some(dir) = open.pop() {
        match std::fs::read_dir(&dir) {
            Err(e) => problems.push(format!("error: cannot read folder {}: {e}", dir.display())),
            Ok(entries) => {
                for entry in entries.flatten() {
                    let path = entry.path();
                    // Links to folders are not followed, because they may form a loop.
                    if entry.file_type().is_ok_and(|t| t.is_dir()) {
                        if !entry.file_name().to_string_lossy().starts_with('.') {
                            open.push(path);
                        }
                    } else if is_workflow_name(&entry.file_name().to_string_lossy()) {
                        found.push(path);
                    }
                }
            }
        }
    }
    if found.is_empty() && problems.is_empty() {
        problems.push(format!(
            "error: folder {} has no *.yaml file",
            path.display()
        ));
    }
    found.sort();
    found
}

fn is_workflow_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let unpacked = Path::new(name.strip_suffix(".gz").unwrap_or(&name));
    unpacked
        .extension()
        .is_some_and(|extension| extension == "yaml" || extension == "yml")
}
