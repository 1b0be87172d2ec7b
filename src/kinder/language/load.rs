//! Makes a plan from a file of version 1: imports are read, templates are expanded, and each task is one process.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use super::decode::{KinderFile, KinderTask, is_number_one};
use super::imports::decode_with_imports;
use super::tree::find_value;
use crate::cluster::Topology;
use crate::invariant::Invariants;
use crate::plan::{self, ArtifactsLocation, Language, Plan, PlanOptions, PlannedFile, Step, Task};
use crate::step::Cmd;
use crate::workflow::expand::{
    RawText, TemplateValues, UnknownNames, render_template, resolve_values,
};
use crate::workflow::file::{Problem, Problems, Sources, YamlNode, YamlValue, yaml11_key};
use crate::workflow::{ClusterSpec, DurationSpec, Load};

/// A timeout below this was surely meant to have a unit.
const MIN_PLAUSIBLE_TIMEOUT: Duration = Duration::from_millis(1);
/// Names the artifacts folder for tasks.
const ARTIFACTS_VARIABLE: &str = "ARTIFACTS";

const VERSION_1: plan::OtherLanguage = plan::OtherLanguage {
    recognizes: is_version_1,
    plan_tree: load_version_1,
};

/// The plans of a file's cases, in joinder's language or in kinder's.
///
/// # Errors
/// All errors in the file, in any of its cases.
pub fn plan_workflow_file(path: &Path, request: &PlanOptions) -> Result<PlannedFile, Problems> {
    plan::plan_file(path, request, VERSION_1)
}

/// The plans of a text, as if it were in the file `path`.
pub fn plan_workflow_text(
    path: &Path,
    text: &str,
    request: &PlanOptions,
) -> Result<PlannedFile, Problems> {
    plan::plan_text(path, text, request, Some(VERSION_1))
}

/// A 1 in quotes counts too, so that the decoder can explain that mistake.
fn is_version_1(root: &YamlNode) -> bool {
    let Some(version) = find_value(root, "version") else {
        return false;
    };
    is_number_one(version)
        || matches!(&version.value, YamlValue::Scalar(scalar) if scalar.text == "1")
}

/// Errors in the file and in its imports go to `problems`.
fn load_version_1(
    path: &Path,
    root: YamlNode,
    request: &PlanOptions,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> PlannedFile {
    let mut file = decode_with_imports(root, path, sources, problems);
    for (name, value) in &request.vars {
        if let Some(var) = file.vars.get_mut(name) {
            *var = RawText {
                text: value.clone(),
                position: None,
            };
        }
    }

    let mut loaded = PlannedFile {
        vars: file.vars.keys().cloned().collect(),
        ..PlannedFile::default()
    };
    let plan = plan_file(path, file, request, sources, problems);
    // version 1 has no matrix, so `--case` selects nothing
    if let Some(plan) = plan
        && request.cases.is_empty()
    {
        loaded.plans.push(plan);
    }
    loaded
}

fn plan_file(
    path: &Path,
    file: KinderFile,
    request: &PlanOptions,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Option<Plan> {
    let first_new_problem = problems.len();
    let rules = (request.labels.clone(), UnknownNames::RejectIfEvaluated);
    let mut values = resolve_values(
        &file.vars,
        &file.env,
        &request.env,
        rules,
        sources,
        problems,
    );

    // set only now, as in kinder: templates of vars see the variable from the environment
    let artifacts = artifacts_folder(&request.artifacts, &values);
    values.env.insert(
        ARTIFACTS_VARIABLE.to_owned(),
        artifacts.display().to_string(),
    );
    let env = task_environment(&file, &values);

    let mut planner = TaskPlanner {
        values: &values,
        sources,
        problems,
    };
    let tasks: Vec<Task> = file
        .tasks
        .into_iter()
        .enumerate()
        .map(|(index, task)| planner.plan_task(index, task))
        .collect();
    for problem in &mut problems[first_new_problem..] {
        explain_changed_key(problem, &file.vars);
    }

    let mut topology =
        Topology::from_spec(&ClusterSpec::default(), request.cluster_name.as_deref()).ok()?;
    topology.warnings.extend(file.warnings);
    topology
        .warnings
        .extend(tasks.iter().filter_map(short_timeout_warning));

    Some(Plan {
        language: Language::V1 { artifacts },
        file: path.display().to_string(),
        case: path.file_stem().unwrap_or_default().display().to_string(),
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

fn artifacts_folder(requested: &ArtifactsLocation, values: &TemplateValues) -> PathBuf {
    let fallback = match requested {
        ArtifactsLocation::Fixed(dir) => return dir.clone(),
        ArtifactsLocation::Fallback(dir) => dir,
    };

    match values.env.get(ARTIFACTS_VARIABLE) {
        Some(dir) if !dir.is_empty() => absolute(dir).unwrap_or_else(|_| dir.into()),
        _ => fallback.clone(),
    }
}

/// What the file adds to the environment that its tasks inherit.
fn task_environment(file: &KinderFile, values: &TemplateValues) -> Vec<(String, String)> {
    values
        .env
        .clone()
        .into_iter()
        .filter(|(name, _)| file.env.contains_key(name) || name == ARTIFACTS_VARIABLE)
        .collect()
}

struct TaskPlanner<'a> {
    values: &'a TemplateValues,
    sources: &'a Sources,
    problems: &'a mut Vec<Problem>,
}

impl TaskPlanner<'_> {
    /// kinder counts tasks from 0.
    fn plan_task(&mut self, index: usize, task: KinderTask) -> Task {
        let command = self.plan_command(&task);
        let name = if task.name.text.is_empty() {
            format!("task-{index:02}")
        } else {
            task.name.text
        };

        Task {
            index,
            description: task.description,
            timeout: DurationSpec(task.timeout),
            force: task.force,
            ignore_error: task.ignore_error,
            ..Task::new(&name, Step::Cmd(command))
        }
    }

    fn plan_command(&mut self, task: &KinderTask) -> Cmd {
        let problems_before = self.problems.len();
        let program = self.expand(&task.cmd);
        let args = task.args.iter().map(|arg| self.expand(arg)).collect();

        let has_problems = self.problems.len() > problems_before;
        if program.is_empty() && !task.cmd.text.is_empty() && !has_problems {
            self.problems.push(Problem::at(
                task.cmd.position.unwrap_or(task.place),
                "`cmd` is empty after its templates are expanded",
            ));
        }

        let dir = match task.dir.as_str() {
            "" => None,
            dir => Some(dir.into()),
        };
        Cmd { program, args, dir }
    }

    /// Empty if the template is missing or has problems.
    fn expand(&mut self, template: &RawText) -> String {
        let Some(place) = template.position else {
            return String::new();
        };

        match render_template(&template.text, place, self.values, self.sources) {
            Ok(text) => text,
            Err(problems) => {
                self.problems.extend(problems);
                String::new()
            }
        }
    }
}

fn short_timeout_warning(task: &Task) -> Option<String> {
    let DurationSpec(timeout) = task.timeout;
    if timeout >= MIN_PLAUSIBLE_TIMEOUT {
        return None;
    }

    Some(format!(
        "task-{:02} has {} ns: a timeout without a unit is nanoseconds",
        task.index,
        timeout.as_nanos()
    ))
}

/// Explains why a var is missing if YAML 1.1 reads its key as another value.
fn explain_changed_key(problem: &mut Problem, vars: &BTreeMap<String, RawText>) {
    if let Some(name) = missing_var(problem)
        && let Some(key) = yaml11_key(name)
        && key != name
        && vars.contains_key(&key)
    {
        problem.help = Some(format!(
            "the key {name} without quotes is {key} in YAML 1.1: write \"{name}\" in `vars`"
        ));
    }
}

fn missing_var(problem: &Problem) -> Option<&str> {
    problem
        .message
        .strip_prefix("there is no var `")?
        .strip_suffix('`')
}
