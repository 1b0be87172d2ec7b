//! From files, folders and the names of examples to plans.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use super::examples::{examples_in_group, plan_file_or_example};
use crate::planner::{ClusterFlags, OFFLINE_VARIABLE, PlanOptions, PlannedFile, VERSION_VAR};
use joinder_checks::plan::Plan;
use joinder_cluster::config_file::Format;
use joinder_containers::image;
use joinder_model::workflow::{Problems, ReleaseLabels, closest_name};
use joinder_report::is_repro_in_artifacts;
use joinder_system::env;

#[derive(Debug)]
pub struct WorkflowFile {
    pub path: PathBuf,
    pub contents: PlannedFile,
}

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// Each problem is a complete message, with its own `error:`.
    #[error("{}", join_paragraphs(.0))]
    BadFiles(Vec<FileProblem>),
    #[error("--var {name}: no file has this variable{hint}")]
    UnknownVariable { name: String, hint: String },
}

#[derive(Debug, thiserror::Error)]
pub enum FileProblem {
    #[error("error: cannot read directory {}: {source}", folder.display())]
    UnreadableFolder { folder: PathBuf, source: io::Error },
    #[error("error: directory {} has no *.yaml file", .0.display())]
    EmptyFolder(PathBuf),
    #[error("{0}")]
    Mistakes(Problems),
}

impl From<Problems> for LoadError {
    fn from(mistakes: Problems) -> Self {
        Self::BadFiles(vec![FileProblem::Mistakes(mistakes)])
    }
}

fn join_paragraphs(problems: &[FileProblem]) -> String {
    let paragraphs: Vec<String> = problems.iter().map(ToString::to_string).collect();
    paragraphs.join("\n\n")
}

/// The options for planning that all commands share: these `--var` values, the environment, and the
/// lookup of release labels such as `stable`.
pub fn base_plan_options(vars: &[(String, String)]) -> PlanOptions {
    PlanOptions {
        vars: vars.to_vec(),
        cluster: ClusterFlags::from_env(),
        env: env::all_vars(),
        labels: ReleaseLabels::new(|label| Ok(image::resolve_release_label(label)?)),
        ..PlanOptions::default()
    }
}

/// Plans each file in `paths`, and each workflow file below the folders in it. If there are
/// mistakes, the error lists those of all files.
pub fn load_workflows(
    paths: &[PathBuf],
    options: &PlanOptions,
) -> Result<Vec<WorkflowFile>, LoadError> {
    let mut problems = Vec::new();
    let mut files = Vec::new();
    for path in expand_folders(paths, &mut problems) {
        // This plans files in joinder's own language as well as those in kinder's.
        match plan_file_or_example(&path, options) {
            Ok(contents) => files.push(WorkflowFile { path, contents }),
            // A skipped file need not even be YAML.
            Err(_) if options.skips(&path.to_string_lossy()) => {
                let contents = PlannedFile::default();
                files.push(WorkflowFile { path, contents });
            }
            Err(mistakes) => problems.push(FileProblem::Mistakes(mistakes)),
        }
    }
    if !problems.is_empty() {
        return Err(LoadError::BadFiles(problems));
    }

    check_variables(options, &files)?;
    for plan in files.iter_mut().flat_map(|file| &mut file.contents.plans) {
        pass_offline_to_commands(options, plan);
    }
    Ok(files)
}

/// Makes `--offline` or `--online` apply to the clusters that `cmd` tasks create with joinder, which is how kinder's workflows get theirs.
pub fn pass_offline_to_commands(options: &PlanOptions, plan: &mut Plan) {
    // If joinder's own environment has the variable, commands inherit it.
    if let Some(is_offline) = options.cluster.offline
        && is_offline != env::is_enabled(OFFLINE_VARIABLE)
    {
        let value = if is_offline { "1" } else { "0" };
        plan.env
            .push((OFFLINE_VARIABLE.to_owned(), value.to_owned()));
    }
}

/// Replaces each folder in `paths` by the workflow files below it, and each group of examples by their names.
fn expand_folders(paths: &[PathBuf], problems: &mut Vec<FileProblem>) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            files.extend(search_folder(path, problems));
            continue;
        }

        let examples = examples_in_group(path);
        if examples.is_empty() || path.exists() {
            files.push(path.clone());
        } else {
            files.extend(examples.into_iter().map(|example| example.name.into()));
        }
    }
    files
}

/// Checks that each `--var` of the command line is declared by at least one of the files.
fn check_variables(options: &PlanOptions, files: &[WorkflowFile]) -> Result<(), LoadError> {
    // Any `--var` may be meant for a skipped file that cannot be read.
    if files.iter().any(|file| !file.contents.knows_all_vars) {
        return Ok(());
    }

    let declared: BTreeSet<&str> = files
        .iter()
        .flat_map(|file| &file.contents.vars)
        .map(String::as_str)
        .collect();

    for (name, _value) in &options.vars {
        if !declared.contains(name.as_str()) {
            let hint = if name == VERSION_VAR {
                "; `joinder run --kubernetes VERSION` sets the version of any workflow".to_owned()
            } else {
                suggest_name(name, &declared)
            };
            return Err(LoadError::UnknownVariable {
                name: name.clone(),
                hint,
            });
        }
    }
    Ok(())
}

/// A hint to append to a message about an unknown name: the name that was probably meant, or else
/// all known names. Empty if no name is known.
pub fn suggest_name(unknown: &str, known: &BTreeSet<&str>) -> String {
    if let Some(similar) = closest_name(unknown, known.iter().copied()) {
        return format!("; did you mean {similar:?}?");
    }
    if known.is_empty() {
        return String::new();
    }

    let names: Vec<&str> = known.iter().copied().collect();
    format!("; there are: {}", names.join(", "))
}

/// Finds all workflow files below `root`, sorted. An unreadable folder, or a `root` without any
/// workflow, is added to `problems`.
fn search_folder(root: &Path, problems: &mut Vec<FileProblem>) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut is_all_readable = true;
    let mut pending_folders = vec![root.to_owned()];
    while let Some(folder) = pending_folders.pop() {
        match list_folder(&folder) {
            Ok(listing) => {
                files.extend(listing.workflow_files);
                pending_folders.extend(listing.subfolders);
            }
            Err(source) => {
                is_all_readable = false;
                problems.push(FileProblem::UnreadableFolder { folder, source });
            }
        }
    }

    if files.is_empty() && is_all_readable {
        problems.push(FileProblem::EmptyFolder(root.to_owned()));
    }
    files.sort();
    files
}

#[derive(Default)]
struct FolderListing {
    workflow_files: Vec<PathBuf>,
    subfolders: Vec<PathBuf>,
}

/// Lists the workflow files and the subfolders in `folder`, except hidden subfolders such as `.github`.
fn list_folder(folder: &Path) -> io::Result<FolderListing> {
    let mut listing = FolderListing::default();
    for entry in std::fs::read_dir(folder)?.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = entry.path();
        // Links to folders are not followed, because they may form a loop.
        let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());

        if is_folder {
            if !name.starts_with('.') {
                listing.subfolders.push(path);
            }
        } else if is_workflow_name(&name)
            && !is_kubeadm_or_kind_config(&path)
            && !is_repro_in_artifacts(&path)
        {
            listing.workflow_files.push(path);
        }
    }
    Ok(listing)
}

fn is_kubeadm_or_kind_config(file: &Path) -> bool {
    Format::detect_in_file(file).is_some()
}

/// Whether a file's name ends in `.yaml` or `.yml`, in any case, perhaps followed by `.gz`.
fn is_workflow_name(name: &str) -> bool {
    // In archives and on foreign disks, macOS keeps the attributes of `a.yaml` in `._a.yaml`.
    if name.starts_with("._") {
        return false;
    }

    let name = name.to_ascii_lowercase();
    let unpacked = Path::new(name.strip_suffix(".gz").unwrap_or(&name));
    unpacked
        .extension()
        .is_some_and(|extension| extension == "yaml" || extension == "yml")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_attribute_files_of_macos_are_not_workflows() {
        assert!(is_workflow_name("a.YAML.gz"));
        assert!(!is_workflow_name("._a.yaml"));
    }

    #[test]
    fn each_empty_folder_is_reported() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut problems = Vec::new();

        search_folder(folder.path(), &mut problems);
        search_folder(folder.path(), &mut problems);

        assert_eq!(problems.len(), 2);
    }
}
