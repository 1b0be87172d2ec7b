//! Imports: the imported file's tasks replace the importing task, and its vars are defaults for the importing file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::references::{find_indexed_names, find_references, uses_all_vars};
use super::vars::{RawText, collect_scalars};
use crate::workflow::file::{Dialect, MapEntry, Problem, Sources, YamlNode, YamlValue, decode};
use crate::workflow::{OrderedMap, Scalar};

/// A file with all imports resolved.
pub struct FlattenedFile {
    /// `tasks` includes those of the imported files.
    pub root: YamlNode,
    pub vars: BTreeMap<String, RawText>,
    pub env: BTreeMap<String, RawText>,
    /// False if something is missing that later checks would report as an error of its own.
    pub is_complete: bool,
}

impl FlattenedFile {
    /// The names that these templates use, directly or through the file's vars and environment. `None` if they may use any.
    pub fn names_used_by<'a>(&'a self, templates: Vec<&'a str>) -> Option<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        let mut pending = templates;
        while let Some(text) = pending.pop() {
            if uses_all_vars(text) {
                return None;
            }
            let referenced = find_references(text)
                .into_iter()
                .map(|reference| reference.name);
            for name in referenced.chain(find_indexed_names(text).map(str::to_owned)) {
                let definition = self.vars.get(&name).or(self.env.get(&name));
                if names.insert(name)
                    && let Some(definition) = definition
                {
                    pending.push(&definition.text);
                }
            }
        }
        Some(names)
    }

    /// Adds the vars and environment variables of an imported file as defaults. A name that is already defined, by this
    /// file or by an earlier import, keeps its value.
    fn add_defaults(&mut self, imported: Self) {
        for (name, value) in imported.vars {
            self.vars.entry(name).or_insert(value);
        }
        for (name, value) in imported.env {
            self.env.entry(name).or_insert(value);
        }
    }

    /// Removes the tasks from the file and returns them. A file without a list of tasks gives an empty list.
    fn take_tasks(&mut self) -> Vec<YamlNode> {
        self.tasks_mut().map(std::mem::take).unwrap_or_default()
    }

    fn tasks_mut(&mut self) -> Option<&mut Vec<YamlNode>> {
        match &mut self.root.get_mut("tasks")?.value {
            YamlValue::List(tasks) => Some(tasks),
            _ => None,
        }
    }
}

/// The keys allowed in an import.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "read only to find errors")]
struct ImportTask {
    import: String,
    name: Option<String>,
    description: Option<String>,
}

/// Replaces each `import` task of the file at `path`, whose tree is `root`, with the tasks of the file that it names. Errors are added
/// to `problems`. Returns `None` if the file is in another version of the language.
pub fn resolve_imports(
    path: &Path,
    root: YamlNode,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> Option<FlattenedFile> {
    Importer {
        import_chain: Vec::new(),
        sources,
        problems,
    }
    .flatten(path, root)
}

struct Importer<'a> {
    /// The files whose imports are being resolved; each imports the next.
    import_chain: Vec<PathBuf>,
    sources: &'a mut Sources,
    problems: &'a mut Vec<Problem>,
}

impl Importer<'_> {
    /// Resolves the imports of one file, and recursively those of the files that it imports. Returns `None` if the file is in another
    /// version of the language, which is reported.
    fn flatten(&mut self, path: &Path, root: YamlNode) -> Option<FlattenedFile> {
        // checked first: a file of another version would cause errors everywhere
        if let Err(problem) = check_version(&root, path) {
            self.problems.push(problem);
            return None;
        }

        // The keys of the main file are checked later, when it is decoded.
        let is_main_file = self.import_chain.is_empty();
        let is_valid = is_main_file || check_imported_file(&root, self.problems);
        let mut file = FlattenedFile {
            vars: collect_scalars(root.get("vars")),
            env: collect_scalars(root.get("env")),
            is_complete: is_valid,
            root,
        };

        let canonical_path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        self.import_chain.push(canonical_path);
        self.replace_imports(&mut file, path);
        self.import_chain.pop();
        Some(file)
    }

    /// Replaces each task of `file` that is an import with the tasks of the file that it names. `path` is where `file` was read from.
    fn replace_imports(&mut self, file: &mut FlattenedFile, path: &Path) {
        // Take the tasks out, because each import changes `file`.
        let original_tasks = file.take_tasks();

        let mut flat_tasks = Vec::new();
        for task in original_tasks {
            match task.get("import") {
                Some(file_name) => {
                    flat_tasks.extend(self.import_tasks(&task, file_name, file, path));
                }
                None => flat_tasks.push(task),
            }
        }

        if let Some(tasks) = file.tasks_mut() {
            *tasks = flat_tasks;
        }
    }

    /// Carries out a `task` that is `import: FILE_NAME`, and returns the tasks of that file. Its vars become defaults
    /// in `importer`.
    ///
    /// After an error, `importer` is marked as incomplete, so that the missing tasks and vars cause no further errors.
    fn import_tasks(
        &mut self,
        task: &YamlNode,
        file_name: &YamlNode,
        importer: &mut FlattenedFile,
        importer_path: &Path,
    ) -> Vec<YamlNode> {
        // The task is only decoded to report its mistakes.
        let has_valid_keys = decode::<ImportTask>(task, self.problems).is_complete;
        let Some(mut imported) = self.read_imported_file(file_name, importer_path) else {
            importer.is_complete = false;
            return Vec::new();
        };
        if !has_valid_keys || !imported.is_complete {
            importer.is_complete = false;
        }

        let tasks = imported.take_tasks();
        importer.add_defaults(imported);
        tasks
    }

    /// Reads an imported file, and resolves its imports too. Returns `None` after an error, which is reported.
    fn read_imported_file(
        &mut self,
        file_name: &YamlNode,
        importing_file: &Path,
    ) -> Option<FlattenedFile> {
        // A name that is a list, a map or null was reported when the task was decoded.
        let name = file_name.as_scalar()?;
        if name.is_null() {
            return None;
        }
        if name.text.is_empty() {
            self.problems
                .push(Problem::at(file_name.position, "the import names no file"));
            return None;
        }

        let (path, root) = self.sources.import(
            &name.text,
            file_name.position,
            importing_file,
            &self.import_chain,
            Dialect::Yaml12,
            self.problems,
        )?;
        self.flatten(&path, root)
    }
}

/// Checks the top-level keys of an imported file, which may only contribute tasks, and vars and environment for them. Returns true if it
/// found no error. The tasks themselves are checked later, with those of the importing file.
fn check_imported_file(root: &YamlNode, problems: &mut Vec<Problem>) -> bool {
    let earlier_problem_count = problems.len();

    for key in ["version", "tasks"] {
        if root.get(key).is_none() {
            problems.push(Problem::at(
                root.position,
                format!("the key `{key}` is missing"),
            ));
        }
    }
    for entry in root.entries() {
        check_imported_entry(entry, problems);
    }

    problems.len() == earlier_problem_count
}

/// Reports a top-level key that an imported file cannot have, and `vars` or `env` that are not maps of scalars.
fn check_imported_entry(entry: &MapEntry, problems: &mut Vec<Problem>) {
    match entry.key.as_str() {
        "version" | "summary" | "tasks" => {}
        "vars" | "env" => {
            decode::<OrderedMap<Scalar>>(&entry.node, problems);
        }
        key => {
            let message = format!("an imported file cannot have `{key}`");
            let help = "it has version, summary, vars, env and tasks; \
                        move the rest to the file that imports it";
            problems.push(Problem::at(entry.key_position, message).with_help(help));
        }
    }
}

/// Refuses a file whose `version` is a number other than 2, which is the version of joinder's own language. A version
/// that is missing or not a number is accepted here, and is reported later together with the other type errors.
fn check_version(root: &YamlNode, path: &Path) -> Result<(), Problem> {
    let Some(node) = root.get("version") else {
        return Ok(());
    };
    let Some(version) = node.as_scalar() else {
        return Ok(());
    };

    let path = path.display();
    match version.text.as_str() {
        "2" => Ok(()),
        "1" => {
            let message = format!(
                "{path} is a workflow of version 1 (kinder's), which a file of version 2 cannot import"
            );
            Err(Problem::at(node.position, message)
                .with_help(format!("run it on its own: joinder run {path}")))
        }
        other if other.parse::<u32>().is_ok() => {
            let message = format!("version {other} of the workflow language is not supported");
            Err(Problem::at(node.position, message).with_help("write `version: 2`"))
        }
        _ => Ok(()),
    }
}
