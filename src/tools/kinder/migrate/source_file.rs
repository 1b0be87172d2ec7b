//! A workflow of version 1 with the files that it imports, each as text and as a tree.

use std::path::{Path, PathBuf};

use joinder_model::workflow::file::{
    Dialect, Problem, Problems, SkippedChecksNote, Sources, YamlNode, YamlValue, read_workflow,
};
use joinder_run::kinder_language::tree::{find_value, list_items, scalar_text};

pub(super) struct SourceFile {
    path: PathBuf,
    pub(super) text: String,
    pub(super) root: YamlNode,
    /// For each task, the file that it imports.
    pub(super) imports: Vec<Option<SourceFile>>,
}

/// The command of a task, with its templates unexpanded.
#[derive(Clone, Debug)]
pub(super) struct Command {
    pub(super) program: String,
    pub(super) args: Vec<String>,
    /// Does it run in a folder of its own?
    pub(super) has_working_dir: bool,
}

/// Parses the `text` of the workflow at `path`, and the files that it imports. Any problem in them is an error.
///
/// The caller must have checked that the files do not import each other in a circle, which planning the workflow does.
pub(super) fn load_with_imports(path: &Path, text: String) -> Result<SourceFile, Problems> {
    let mut sources = Sources::default();
    let mut problems = Vec::new();

    match SourceFile::parse(path, text, &mut sources, &mut problems) {
        Ok(file) => {
            if problems.is_empty() {
                return Ok(file);
            }
        }
        Err(fatal_problem) => problems.push(fatal_problem),
    }

    // The error quotes lines from `sources`. No check has been skipped, so it needs no note about that.
    Err(Problems::new(sources, problems, SkippedChecksNote::Omit))
}

impl SourceFile {
    /// Parses a file and, recursively, the files that its tasks import. Fails if a file cannot be read or is not
    /// YAML. Other problems are added to `problems`, and parsing continues.
    fn parse(
        path: &Path,
        text: String,
        sources: &mut Sources,
        problems: &mut Vec<Problem>,
    ) -> Result<Self, Problem> {
        let root = sources
            .parse(path, &text)?
            .into_tree(Dialect::Yaml11, &text, problems);
        refuse_merge_keys(&root, problems);

        let mut imports = Vec::new();
        for task in list_items(&root, "tasks") {
            let imported_file = match imported_path(task, path) {
                Some(target) => {
                    let target_text = read_workflow(&target)?;
                    Some(Self::parse(&target, target_text, sources, problems)?)
                }
                None => None,
            };
            imports.push(imported_file);
        }

        Ok(Self {
            path: path.to_owned(),
            text,
            root,
            imports,
        })
    }

    pub(super) fn name(&self) -> String {
        self.path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// The commands of all tasks, also of imported ones, in the order in which they run.
    pub(super) fn commands(&self) -> Vec<Command> {
        let mut commands = Vec::new();
        for (task, import) in list_items(&self.root, "tasks").iter().zip(&self.imports) {
            match import {
                Some(file) => commands.extend(file.commands()),
                None => commands.push(Command::from_task(task)),
            }
        }
        commands
    }
}

impl Command {
    fn from_task(task: &YamlNode) -> Self {
        let args = list_items(task, "args").iter().map(node_text).collect();
        Self {
            program: text_value(task, "cmd"),
            args,
            has_working_dir: !text_value(task, "dir").is_empty(),
        }
    }

    pub(super) fn is_kinder(&self) -> bool {
        self.program.rsplit('/').next() == Some("kinder")
    }
}

/// Returns the path of the file that a `task` of `importing_file` imports, if it imports one.
fn imported_path(task: &YamlNode, importing_file: &Path) -> Option<PathBuf> {
    let written_path = text_value(task, "import");
    if written_path.is_empty() {
        return None;
    }

    let folder = importing_file.parent().unwrap_or(Path::new(""));
    Some(folder.join(written_path))
}

/// Reports each merge key of YAML 1.1 (`<<`) anywhere in a tree, because version 2 of the workflow language does not
/// support them.
fn refuse_merge_keys(node: &YamlNode, problems: &mut Vec<Problem>) {
    if let YamlValue::List(items) = &node.value {
        for item in items {
            refuse_merge_keys(item, problems);
        }
    }
    for entry in node.entries() {
        if entry.key == "<<" {
            let problem = Problem::at(entry.key_position, "version 2 has no merge keys");
            problems.push(
                problem.with_help("write out the keys that it brings in, then migrate the file"),
            );
        }
        refuse_merge_keys(&entry.node, problems);
    }
}

/// Returns the value of `key` in a map as text. The result is empty if the key is missing or its value is not a
/// scalar.
pub(super) fn text_value(map: &YamlNode, key: &str) -> String {
    find_value(map, key).map(node_text).unwrap_or_default()
}

fn node_text(node: &YamlNode) -> String {
    match &node.value {
        YamlValue::Scalar(scalar) => scalar_text(scalar),
        YamlValue::List(_) | YamlValue::Map(_) => String::new(),
    }
}
