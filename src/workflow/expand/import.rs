//! Imports: the imported file's tasks replace the importing task, and its vars are defaults for the importing file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::vars::{self, Raw};
use crate::workflow::file::{Dialect, Node, Problem, Sources, Value, decode};
use crate::workflow::{Named, Scalar};

/// A file with all imports resolved.
pub(crate) struct Complete {
    /// The tree; `tasks` includes those of the imported files.
    pub(crate) root: Node,
    pub(crate) vars: BTreeMap<String, Raw>,
    pub(crate) env: BTreeMap<String, Raw>,
    /// False if something is missing that later checks would report as an error of its own.
    pub(crate) whole: bool,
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

/// Resolves all imports of a file. `above`: the files that import it.
pub(crate) fn load(
    path: &Path,
    root: Node,
    above: &mut Vec<PathBuf>,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> Option<Complete> {
    // Checked first: a file of another version would cause errors everywhere.
    if let Some(problem) = other_version(&root, path) {
        problems.push(problem);
        return None;
    }
    let fits = above.is_empty() || fits_into_another(&root, problems);
    let mut whole = Complete {
        vars: vars::scalars(root.get("vars")),
        env: vars::scalars(root.get("env")),
        whole: fits,
        root,
    };
    above.push(path.canonicalize().unwrap_or_else(|_| path.to_owned()));
    import_tasks(&mut whole, path, above, sources, problems);
    above.pop();
    Some(whole)
}

/// Checks that an imported file only has tasks, and vars and environment for them. The tasks are checked with the case.
fn fits_into_another(root: &Node, problems: &mut Vec<Problem>) -> bool {
    let before = problems.len();
    for key in ["version", "tasks"]
        .into_iter()
        .filter(|key| root.get(key).is_none())
    {
        problems.push(Problem::at(
            root.place,
            format!("the key `{key}` is missing"),
        ));
    }
    for entry in root.entries() {
        match entry.key.as_str() {
            "version" | "summary" | "tasks" => {}
            "vars" | "env" => drop(decode::<Named<Scalar>>(&entry.node, problems)),
            key => {
                let problem =
                    Problem::at(entry.at, format!("an imported file cannot have `{key}`"));
                problems.push(problem.help("it has version, summary, vars, env and tasks; move the rest to the file that imports it"));
            }
        }
    }
    problems.len() == before
}

fn other_version(root: &Node, path: &Path) -> Option<Problem> {
    let node = root.get("version")?;
    let Value::Scalar(text) = &node.value else {
        return None;
    };
    match text.text.as_str() {
        "1" => {
            let what = format!(
                "{} is a workflow of version 1 (kinder's), which a file of version 2 cannot import",
                path.display()
            );
            Some(
                Problem::at(node.place, what)
                    .help(format!("run it on its own: joinder run {}", path.display())),
            )
        }
        "2" => None,
        other if other.parse::<u32>().is_ok() => Some(
            Problem::at(
                node.place,
                format!("version {other} of the workflow language is not supported"),
            )
            .help("write `version: 2`"),
        ),
        _ => None,
    }
}

fn import_tasks(
    whole: &mut Complete,
    path: &Path,
    above: &mut Vec<PathBuf>,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) {
    let Some(Node {
        value: Value::List(items),
        ..
    }) = whole.root.get_mut("tasks")
    else {
        return;
    };
    let mut flat = Vec::new();
    for task in std::mem::take(items) {
        let Some(named) = task.get("import") else {
            flat.push(task);
            continue;
        };
        whole.whole &= decode::<ImportTask>(&task, problems).whole;
        let read = match &named.value {
            Value::Scalar(text) if !text.text.is_empty() => sources.import(
                &text.text,
                named.place,
                path,
                above,
                Dialect::Yaml12,
                problems,
            ),
            Value::Scalar(text) if !text.is_null() => {
                problems.push(Problem::at(named.place, "the import names no file"));
                None
            }
            // a value of the wrong type, which is reported already
            _ => None,
        };
        let imported = read.and_then(|(path, root)| load(&path, root, above, sources, problems));
        let Some(imported) = imported else {
            whole.whole = false;
            continue;
        };
        whole.whole &= imported.whole;
        if let Some(Value::List(tasks)) = imported.root.get("tasks").map(|node| node.value.clone())
        {
            flat.extend(tasks);
        }
        // the importing file wins, and of two imports the first
        for (name, raw) in imported.vars {
            whole.vars.entry(name).or_insert(raw);
        }
        for (name, raw) in imported.env {
            whole.env.entry(name).or_insert(raw);
        }
    }
    *items = flat;
}
