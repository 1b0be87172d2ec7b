//! Makes a plan from a file of version 1: imports are read, templates are expanded, and each task is one process.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use super::decode::{self, File};
use super::merge::merge;
use super::traps;
use crate::cluster::Topology;
use crate::invariant::Invariants;
use crate::plan;
use crate::plan::{Artifacts, Language, Loaded, Plan, Request, Step, Task};
use crate::step::Cmd;
use crate::workflow::expand::{Raw, Unknown, Values, resolve, write_out};
use crate::workflow::file::{Dialect, Node, Problem, Problems, Sources, Value, yaml11_key};
use crate::workflow::{ClusterSpec, Load, Span};

/// A timeout below this was surely meant to have a unit.
const UNLIKELY: Duration = Duration::from_millis(1);
/// The variable that names the artifacts folder for tasks.
const ARTIFACTS: &str = "ARTIFACTS";

const VERSION_1: plan::OtherLanguage = plan::OtherLanguage {
    is_in: is_it,
    plans: version_1,
};

/// The plans of a file's cases, in joinder's language or in kinder's.
///
/// # Errors
/// All errors in the file, in any of its cases.
pub fn plans(path: &Path, request: &Request) -> Result<Loaded, Problems> {
    plan::plans(path, request, VERSION_1)
}

/// The plans of a text, as if it were in the file `path`.
///
/// # Errors
/// As [`plans`].
pub fn plans_of_text(path: &Path, text: &str, request: &Request) -> Result<Loaded, Problems> {
    plan::plans_of_text(path, text, request, Some(VERSION_1))
}

/// Does a file say that its version is 1, also in quotes?
fn is_it(root: &Node) -> bool {
    decode::version(root).is_some_and(|node| {
        decode::is_one(node) || matches!(&node.value, Value::Scalar(text) if text.text == "1")
    })
}

/// The plan of a file of version 1. Errors in it and in its imports go to `problems`.
fn version_1(
    path: &Path,
    root: Node,
    request: &Request,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> Loaded {
    let mut whole = whole(root, path, &mut Vec::new(), sources, problems);
    let mut loaded = Loaded {
        vars: whole.vars.keys().cloned().collect(),
        ..Loaded::default()
    };
    for (name, value) in request
        .vars
        .iter()
        .filter(|(name, _)| loaded.vars.contains(name))
    {
        whole.vars.insert(
            name.clone(),
            Raw {
                text: value.clone(),
                place: None,
            },
        );
    }
    let plan = plan(path, whole, request, sources, problems);
    // version 1 has no matrix, so `--case` selects nothing
    loaded
        .plans
        .extend(plan.filter(|_| request.cases.is_empty()));
    loaded
}

/// A file with its imports resolved.
fn whole(
    mut root: Node,
    path: &Path,
    above: &mut Vec<PathBuf>,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> File {
    merge(&mut root, problems);
    let mut file = decode::file(&root, problems);
    file.warnings = traps::changed_values(&root, sources);
    above.push(path.canonicalize().unwrap_or_else(|_| path.to_owned()));
    for task in std::mem::take(&mut file.tasks) {
        if task.import.text.is_empty() {
            file.tasks.push(task);
            continue;
        }
        let at = task.import.place.unwrap_or(task.place);
        let read = sources.import(
            &task.import.text,
            at,
            path,
            above,
            Dialect::Yaml11,
            problems,
        );
        let Some((target, root)) = read else { continue };
        let imported = whole(root, &target, above, sources, problems);
        file.tasks.extend(imported.tasks);
        file.warnings.extend(imported.warnings);
        // the importing file overrides its imports; of two imports, the first wins
        for (own, others) in [
            (&mut file.vars, imported.vars),
            (&mut file.env, imported.env),
        ] {
            for (name, raw) in others {
                own.entry(name).or_insert(raw);
            }
        }
    }
    above.pop();
    file
}

fn plan(
    path: &Path,
    file: File,
    request: &Request,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Option<Plan> {
    let rules = (request.labels.clone(), Unknown::WhereAsked);
    let first = problems.len();
    let mut values = resolve(
        &file.vars,
        &file.env,
        &request.env,
        rules,
        sources,
        problems,
    );
    let artifacts = artifacts(&request.artifacts, &values);
    // set only now, as in kinder: templates of vars see the variable from the environment
    values
        .env
        .insert(ARTIFACTS.to_owned(), artifacts.display().to_string());
    let env = values
        .env
        .clone()
        .into_iter()
        .filter(|(name, _)| file.env.contains_key(name) || name == ARTIFACTS)
        .collect();
    let expand = |word: &Raw, problems: &mut Vec<Problem>| match word.place {
        Some(place) => write_out(&word.text, place, &values, sources)
            .map_err(|all| problems.extend(all))
            .unwrap_or_default(),
        None => String::new(),
    };
    let mut tasks = Vec::new();
    for (at, task) in file.tasks.into_iter().enumerate() {
        let before = problems.len();
        let program = expand(&task.cmd, problems);
        let args = task.args.iter().map(|arg| expand(arg, problems)).collect();
        if program.is_empty() && problems.len() == before && !task.cmd.text.is_empty() {
            problems.push(Problem::at(
                task.cmd.place.unwrap_or(task.place),
                "`cmd` is empty after its templates are expanded",
            ));
        }
        let dir = (!task.dir.is_empty()).then(|| task.dir.into());
        // kinder counts from 0
        let name = if task.name.text.is_empty() {
            format!("task-{at:02}")
        } else {
            task.name.text
        };
        tasks.push(Task {
            index: at,
            description: task.description,
            timeout: Span(task.limit),
            force: task.force,
            ignore_error: task.ignore_error,
            ..Task::new(&name, Step::Cmd(Cmd { program, args, dir }))
        });
    }
    for problem in &mut problems[first..] {
        teach(problem, &file.vars);
    }
    let mut topology = Topology::of(&ClusterSpec::default(), request.name.as_deref()).ok()?;
    topology.warnings.extend(file.warnings);
    let short = tasks.iter().filter(|task| task.timeout.0 < UNLIKELY);
    topology.warnings.extend(short.map(|task| {
        format!(
            "task-{:02} has {} ns: a timeout without a unit is nanoseconds",
            task.index,
            task.timeout.0.as_nanos()
        )
    }));
    Some(Plan {
        language: Language::V1 { artifacts },
        file: path.display().to_string(),
        case: path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned(),
        summary: file.summary,
        env,
        topology,
        // joinder cannot see what kinder's tasks do: they are other processes
        load: Load {
            off: true,
            ..Load::default()
        },
        invariants: Invariants::none(),
        tasks,
        ..Plan::default()
    })
}

/// Explains why a var is missing if YAML 1.1 reads its key as another value.
fn teach(problem: &mut Problem, vars: &BTreeMap<String, Raw>) {
    let Some(name) = problem
        .what
        .strip_prefix("there is no var `")
        .and_then(|rest| rest.strip_suffix('`'))
    else {
        return;
    };
    let meant = yaml11_key(name).filter(|key| key != name && vars.contains_key(key));
    if let Some(key) = meant {
        problem.help = Some(format!(
            "the key {name} without quotes is {key} in YAML 1.1: write \"{name}\" in `vars`"
        ));
    }
}

fn artifacts(asked: &Artifacts, values: &Values) -> PathBuf {
    let said = || {
        values
            .env
            .get(ARTIFACTS)
            .filter(|dir| !dir.is_empty())
            .map(|dir| absolute(dir).unwrap_or_else(|_| dir.into()))
    };
    match asked {
        Artifacts::Here(dir) => dir.clone(),
        Artifacts::Else(dir) => said().unwrap_or_else(|| dir.clone()),
    }
}
