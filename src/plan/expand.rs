//! Makes one plan for each case of a file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::Step;
use super::case::{self, Given};
use super::types::Plan;
use crate::sys::secret;
use crate::workflow::expand::{self, Choice, Complete, Labels, Raw, Unknown};
use crate::workflow::file::{self, Dialect, Node, Place, Problem, Problems, Sources, Value};
use crate::workflow::limits::{MAX_PROBLEMS, PLANNED_SIZE, PLANNED_TASKS};

/// What is given in addition to the file.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// Replaces the cluster's name.
    pub name: Option<String>,
    /// `--var`: these override the matrix and the file's vars.
    pub vars: Vec<(String, String)>,
    /// `--case`: plan only these; empty: all.
    pub cases: Vec<Choice>,
    /// joinder's own environment.
    pub env: BTreeMap<String, String>,
    /// Looks versions up for `resolve`.
    pub labels: Labels,
    /// Where artifacts go, for `.env.ARTIFACTS` in a file of version 1.
    pub artifacts: Artifacts,
}

/// Where artifacts go.
#[derive(Clone, Debug)]
pub enum Artifacts {
    /// To this folder, whatever the file says.
    Here(PathBuf),
    /// Where the environment or the file says; default: this folder.
    Else(PathBuf),
}

impl Default for Artifacts {
    fn default() -> Self {
        Self::Else("_artifacts".into())
    }
}

/// The result of planning a file.
#[derive(Clone, Debug, Default)]
pub struct Loaded {
    /// One plan for each case, in the order of the matrix.
    pub plans: Vec<Plan>,
    /// Names that `--var` can set: the file's vars, imported vars, and the axes of the matrix.
    pub vars: BTreeSet<String>,
    /// Were tasks left out because of errors, so that the others could not be checked against each other?
    pub(crate) partial: bool,
    /// The axes of the matrix with all their values, regardless of `--case`.
    pub axes: BTreeMap<String, BTreeSet<String>>,
}

/// A second language for workflows: kinder's.
#[derive(Clone, Copy)]
pub(crate) struct OtherLanguage {
    /// Is this file written in it?
    pub(crate) is_in: fn(&Node) -> bool,
    /// Plans a file; errors go to the problems.
    pub(crate) plans: fn(&Path, Node, &Request, &mut Sources, &mut Vec<Problem>) -> Loaded,
}

/// Reads a workflow file, and plans each of its cases. `other`: a language that is accepted in addition to joinder's.
pub(crate) fn plans(
    path: &Path,
    request: &Request,
    other: OtherLanguage,
) -> Result<Loaded, Problems> {
    let text = file::read(path)?;
    plans_of_text(path, &text, request, Some(other))
}

/// Plans a text as if it were in the file `path`.
pub(crate) fn plans_of_text(
    path: &Path,
    text: &str,
    request: &Request,
    other: Option<OtherLanguage>,
) -> Result<Loaded, Problems> {
    let (mut sources, mut problems) = (Sources::default(), Vec::new());
    let loaded = match sources.parse(path, text) {
        Ok(tree) => {
            if let Some(other) = other.filter(|other| (other.is_in)(&tree.raw)) {
                let root = tree.read_as(Dialect::Yaml11, text, &mut problems);
                (other.plans)(path, root, request, &mut sources, &mut problems)
            } else {
                let root = tree.read_as(Dialect::Yaml12, text, &mut problems);
                let whole = expand::load(path, root, &mut Vec::new(), &mut sources, &mut problems);
                whole
                    .map(|whole| of_cases(path, whole, request, &sources, &mut problems))
                    .unwrap_or_default()
            }
        }
        Err(problem) => {
            problems.push(problem);
            Loaded::default()
        }
    };
    loaded.plans.iter().for_each(remember_secrets);
    if problems.is_empty() {
        Ok(loaded)
    } else {
        Err(Problems::new(sources, problems, loaded.partial))
    }
}

/// What a plan names as secret is masked everywhere, also where the name is missing.
fn remember_secrets(plan: &Plan) {
    secret::remember_from(&plan.workflow);
    for task in plan.all_tasks() {
        if let Step::Cmd(cmd) = &task.step {
            secret::remember_from(&cmd.args);
        }
    }
}

fn of_cases(
    path: &Path,
    mut whole: Complete,
    request: &Request,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Loaded {
    let matrix = take(&mut whole.root, "matrix");
    let matrix = matrix.as_ref();
    let axis_names = matrix
        .into_iter()
        .flat_map(Node::entries)
        .map(|entry| entry.key.clone());
    let vars: BTreeSet<String> = whole.vars.keys().cloned().chain(axis_names).collect();
    // a var that this file lacks may belong to another file of the run
    let set: BTreeMap<String, Raw> = request
        .vars
        .iter()
        .filter(|(name, _)| vars.contains(name))
        .map(|(name, text)| {
            (
                name.clone(),
                Raw {
                    text: text.clone(),
                    place: None,
                },
            )
        })
        .collect();
    let axes = expand::axes(matrix, &set, problems);
    let combinations = expand::combinations(&axes, matrix, problems);
    let size = CaseSize::of(&whole);
    let mut found = Found::default();
    let mut plans = Vec::new();
    let mut axes: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let (mut cases, mut partial) = (0, false);
    // with `--case`, it is only known afterwards how many are planned
    let planned = if request.cases.is_empty() {
        combinations.len()
    } else {
        1
    };
    if let Err(problem) = size.check(combinations.len(), planned) {
        problems.push(problem);
        return Loaded::default();
    }

    for combination in combinations {
        if found.0.len() >= MAX_PROBLEMS {
            break;
        }
        let mut raw = whole.vars.clone();
        raw.extend(combination.iter().cloned());
        raw.extend(set.clone());
        let mut own = Vec::new();
        let values = expand::resolve(
            &raw,
            &whole.env,
            &request.env,
            (request.labels.clone(), Unknown::Everywhere),
            sources,
            &mut own,
        );
        let choice: Vec<(String, String)> = combination
            .iter()
            .map(|(name, _)| {
                (
                    name.clone(),
                    values.vars.get(name).cloned().unwrap_or_default(),
                )
            })
            .collect();
        for (name, value) in &choice {
            axes.entry(name.clone()).or_default().insert(value.clone());
        }
        // errors in matrix values are always reported, errors in a case only if the case was requested
        if !request.cases.is_empty() && !request.cases.iter().any(|wanted| wanted.holds(&choice)) {
            found.apply(own, &Choice::of(&choice));
            continue;
        }
        cases += 1;
        if let Err(problem) = size.check(0, cases) {
            problems.push(problem);
            break;
        }
        let root = expand::written_out(&whole, &values, sources, &mut own);
        let env = whole
            .env
            .keys()
            .filter_map(|name| Some((name.clone(), values.env.get(name)?.clone())))
            .collect();
        let given = Given {
            file: path,
            choice: &choice,
            name: request.name.as_deref(),
            env,
        };
        let (plan, unchecked) = case::plan(&root, whole.whole && own.is_empty(), given, &mut own);
        partial |= unchecked;
        found.apply(own, &Choice::of(&choice));
        plans.extend(plan);
    }
    problems.extend(found.reported(cases));
    if problems.is_empty() && partial {
        // whatever left something out should have reported why; an incomplete plan must never look valid
        problems.push(Problem::of(format!(
            "{} could not be planned, but no error was reported; please report this bug",
            path.display()
        )));
    }
    Loaded {
        plans,
        vars,
        partial,
        axes,
    }
}

/// What one case costs.
struct CaseSize {
    place: Place,
    tasks: usize,
    /// Vars are evaluated for each combination of the matrix, also if it is not selected.
    var_bytes: usize,
    plan_bytes: usize,
}

impl CaseSize {
    /// The memory of a value, in addition to its text.
    const BYTES_PER_VALUE: usize = 64;

    fn of(file: &Complete) -> Self {
        let amount = file.root.amount();
        let vars = file.vars.iter().chain(&file.env);
        Self {
            place: file.root.place,
            tasks: count_tasks(&file.root),
            var_bytes: vars
                .map(|(name, raw)| name.len() + raw.text.len() + Self::BYTES_PER_VALUE)
                .sum(),
            plan_bytes: amount.bytes + amount.values * Self::BYTES_PER_VALUE,
        }
    }

    fn check(&self, evaluated: usize, planned: usize) -> Result<(), Problem> {
        let checked = PLANNED_TASKS
            .check(planned * self.tasks, self.place)
            .and_then(|()| {
                PLANNED_SIZE.check(
                    (planned * self.plan_bytes).max(evaluated * self.var_bytes),
                    self.place,
                )
            });
        checked.map_err(|problem| problem.help("split the file, or select fewer cases with --var"))
    }
}

/// The tasks of a file or a group, with those in its groups.
fn count_tasks(parent: &Node) -> usize {
    let Some(Value::List(tasks)) = parent.get("tasks").map(|node| &node.value) else {
        return 0;
    };
    tasks
        .iter()
        .map(|task| 1 + task.get("group").map_or(0, count_tasks))
        .sum()
}

/// Problems of all cases, each once.
#[derive(Default)]
struct Found(Vec<(Problem, usize, Choice)>);

impl Found {
    fn apply(&mut self, problems: Vec<Problem>, case: &Choice) {
        for problem in problems.into_iter().take(MAX_PROBLEMS) {
            match self.0.iter_mut().find(|(known, ..)| *known == problem) {
                Some((_, count, _)) => *count += 1,
                None => self.0.push((problem, 1, case.clone())),
            }
        }
    }

    /// A problem that only some cases have names the first of them.
    fn reported(self, cases: usize) -> impl Iterator<Item = Problem> {
        self.0.into_iter().map(move |(mut problem, count, first)| {
            if count < cases {
                problem.what = format!(
                    "{} (in {count} of {cases} cases, first in {first})",
                    problem.what
                );
            }
            problem
        })
    }
}

fn take(root: &mut Node, key: &str) -> Option<Node> {
    let Value::Map(entries) = &mut root.value else {
        return None;
    };
    let at = entries.iter().position(|entry| entry.key == key)?;
    Some(entries.remove(at).node)
}
