//! Decodes a file of version 1 together with the files that it imports.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::decode::{KinderFile, KinderTask, decode_file};
use super::merge_keys::resolve_merge_keys;
use super::misread_values::misread_value_warnings;
use joinder_model::workflow::expand::RawText;
use joinder_model::workflow::file::{Dialect, Problem, Sources, YamlNode};

/// Decodes `root`, the YAML tree of the kinder workflow at `path`. Each task with the key `import` is replaced by the tasks
/// of the file that it names.
///
/// The texts of the imported files are added to `sources`, so that messages can quote them, and mistakes are added to
/// `problems`.
pub(super) fn decode_with_imports(
    root: YamlNode,
    path: &Path,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> KinderFile {
    let mut importer = Importer {
        sources,
        problems,
        open_files: Vec::new(),
    };
    importer.decode(root, path)
}

struct Importer<'a> {
    sources: &'a mut Sources,
    problems: &'a mut Vec<Problem>,
    /// The files that are being decoded, outermost first. Importing one of them again is a circle.
    open_files: Vec<PathBuf>,
}

impl Importer<'_> {
    /// Decodes the tree of the file at `path`. Each task with the key `import` is replaced by the file that it names.
    fn decode(&mut self, mut root: YamlNode, path: &Path) -> KinderFile {
        // kinder reads YAML 1.1, in which `<<` merges maps, and an unquoted `1.30` is misread as `1.3`.
        resolve_merge_keys(&mut root, self.problems);
        let mut file = decode_file(&root, self.problems);
        file.warnings = misread_value_warnings(&root, self.sources);

        // While its imports are decoded, the file counts as open, so that a circle of imports is noticed.
        let canonical_path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        self.open_files.push(canonical_path);

        let tasks_before_imports = std::mem::take(&mut file.tasks);
        for task in tasks_before_imports {
            if !task.is_import() {
                file.tasks.push(task);
            } else if let Some(imported) = self.decode_imported_file(&task, path) {
                append_import(&mut file, imported);
            }
        }

        self.open_files.pop();
        file
    }

    /// Reads and decodes the file that `task` imports. `importing_file` is the file that contains the task.
    ///
    /// Reports a problem and returns `None` if the file cannot be read, or if it is already being decoded, which
    /// means that the imports form a cycle.
    fn decode_imported_file(
        &mut self,
        task: &KinderTask,
        importing_file: &Path,
    ) -> Option<KinderFile> {
        let written_path = &task.import.text;
        let position_for_errors = task.import.position.unwrap_or(task.position);

        // kinder reads all its files as YAML 1.1.
        let (path, yaml_tree) = self.sources.import(
            written_path,
            position_for_errors,
            importing_file,
            &self.open_files,
            Dialect::Yaml11,
            self.problems,
        )?;
        Some(self.decode(yaml_tree, &path))
    }
}

/// Adds the contents of an `imported` file to `file`. A variable that `file` already has keeps its value.
fn append_import(file: &mut KinderFile, imported: KinderFile) {
    file.tasks.extend(imported.tasks);
    file.warnings.extend(imported.warnings);
    add_missing(&mut file.vars, imported.vars);
    add_missing(&mut file.env, imported.env);
}

fn add_missing(values: &mut BTreeMap<String, RawText>, imported: BTreeMap<String, RawText>) {
    for (name, value) in imported {
        values.entry(name).or_insert(value);
    }
}
