//! Decodes a file of version 1 together with the files that it imports.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::decode::{KinderFile, KinderTask, decode_file};
use super::merge_keys::resolve_merge_keys;
use super::misread_values::misread_value_warnings;
use crate::workflow::expand::RawText;
use crate::workflow::file::{Dialect, Problem, Sources, YamlNode};

/// The file, with each task that imports replaced by the imported tasks.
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
    /// Decodes the tree of the file at `path`. Each task with the key `import` is replaced by the tasks of that file, whose
    /// variables and warnings are added too.
    fn decode(&mut self, mut root: YamlNode, path: &Path) -> KinderFile {
        resolve_merge_keys(&mut root, self.problems);
        let mut file = decode_file(&root, self.problems);
        file.warnings = misread_value_warnings(&root, self.sources);

        // While its imports are decoded, the file counts as open, so that a circle of imports is noticed.
        let canonical_path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        self.open_files.push(canonical_path);

        let written_tasks = std::mem::take(&mut file.tasks);
        for task in written_tasks {
            if !task.is_import() {
                file.tasks.push(task);
            } else if let Some(imported) = self.import(&task, path) {
                file.tasks.extend(imported.tasks);
                file.warnings.extend(imported.warnings);
                // The importing file's own variables win, and then those of earlier imports.
                add_missing(&mut file.vars, imported.vars);
                add_missing(&mut file.env, imported.env);
            }
        }

        self.open_files.pop();
        file
    }

    /// Reads and decodes the file that a task imports. `None` if it cannot be read or closes a circle of imports, which
    /// is reported as a problem.
    fn import(&mut self, task: &KinderTask, importing_file: &Path) -> Option<KinderFile> {
        let position = task.import.position.unwrap_or(task.position);
        let (path, root) = self.sources.import(
            &task.import.text,
            position,
            importing_file,
            &self.open_files,
            Dialect::Yaml11,
            self.problems,
        )?;
        Some(self.decode(root, &path))
    }
}

fn add_missing(values: &mut BTreeMap<String, RawText>, imported: BTreeMap<String, RawText>) {
    for (name, value) in imported {
        values.entry(name).or_insert(value);
    }
}
