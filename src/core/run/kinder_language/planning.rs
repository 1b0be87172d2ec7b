//! Makes a plan from a file of version 1: imports are read, templates are expanded, and each task is one process.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use super::decode::{KinderFile, KinderTask, is_number_one};
use super::imports::decode_with_imports;
use super::tree::find_value;
use crate::planner;
use crate::planner::{ArtifactsLocation, PlanOptions, PlannedFile};
use joinder_checks::invariant::Invariants;
use joinder_checks::plan::{Language, Plan, Step, Task};
use joinder_cluster::Topology;
use joinder_model::event::JobKind;
use joinder_model::workflow::expand::{
    RawText, ResolveOptions, TemplateValues, UnknownNames, render_template, resolve_values,
};
use joinder_model::workflow::file::{Problem, Problems, Sources, YamlNode, YamlValue, yaml11_key};
use joinder_model::workflow::{ClusterSpec, DurationSpec};
use joinder_steps::step::Cmd;

/// A timeout below this was surely meant to have a unit.
const MIN_PLAUSIBLE_TIMEOUT: Duration = Duration::from_millis(1);
/// Names the artifacts folder for tasks.
const ARTIFACTS_VARIABLE: &str = "ARTIFACTS";

const VERSION_1: planner::OtherLanguage = planner::OtherLanguage {
    recognizes: is_version_1,
    plan_tree: load_version_1,
};

/// The plans of a file's cases, in joinder's language or in kinder's.
///
/// # Errors
/// All errors in the file, in any of its cases.
pub fn plan_workflow_file(path: &Path, options: &PlanOptions) -> Result<PlannedFile, Problems> {
    planner::plan_file(path, options, VERSION_1)
}

/// The plans of a text, as if it were in the file `path`.
pub fn plan_workflow_text(
    path: &Path,
    text: &str,
    options: &PlanOptions,
) -> Result<PlannedFile, Problems> {
    planner::plan_text(path, text, options, Some(VERSION_1))
}

/// Whether a file is in kinder's language: it has `version: 1`. A 1 in quotes counts too, so that the decoder can
/// explain that mistake.
fn is_version_1(root: &YamlNode) -> bool {
    let Some(version) = find_value(root, "version") else {
        return false;
    };
    is_number_one(version)
        || matches!(&version.value, YamlValue::Scalar(scalar) if scalar.text == "1")
}

/// Plans a workflow in kinder's language (version 1) from its YAML tree. The result has at most one plan, and the
/// names of the file's variables. Errors in the file and in its imports are added to `problems`.
fn load_version_1(
    path: &Path,
    root: YamlNode,
    options: &PlanOptions,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> PlannedFile {
    let mut file = decode_with_imports(root, path, sources, problems);
    let knows_all_vars = problems.is_empty();
    override_vars(&mut file, options);
    let var_names = file.vars.keys().cloned().collect();

    let plan = plan_decoded_file(path, file, options, sources, problems);
    // `--case` filters by the values of a matrix. kinder's files have no matrix, so no filter matches them.
    let has_case_filter = !options.cases.is_empty();
    let plans = if has_case_filter {
        Vec::new()
    } else {
        Vec::from_iter(plan)
    };

    PlannedFile {
        plans,
        vars: var_names,
        knows_all_vars,
        ..PlannedFile::default()
    }
}

/// Gives the file's variables the values of `--var`. Names that the file does not define are ignored.
fn override_vars(file: &mut KinderFile, options: &PlanOptions) {
    for (name, value) in &options.vars {
        if let Some(var) = file.vars.get_mut(name) {
            *var = RawText {
                text: value.clone(),
                position: None,
            };
        }
    }
}

/// Makes a plan for a workflow of kubeadm's test tool kinder (`version: 1`), in which each task runs one process.
/// Errors are added to `problems`. Returns `None` if the cluster name in the `options` is invalid.
fn plan_decoded_file(
    path: &Path,
    file: KinderFile,
    options: &PlanOptions,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Option<Plan> {
    let earlier_problem_count = problems.len();
    let mut values = expand_vars_and_env(&file, options, sources, problems);
    // As in kinder, `ARTIFACTS` is set only after `vars` and `env` are expanded, so that they see its inherited value.
    let artifacts = set_artifacts_variable(&mut values, &options.artifacts);
    let env = task_environment(&file, &values);

    let mut planner = TaskPlanner {
        values: &values,
        sources,
        problems,
    };
    let tasks = planner.plan_tasks(file.tasks);

    // A variable can seem undefined because YAML 1.1 has changed its name, as from `y` to `true`.
    let template_problems = &mut problems[earlier_problem_count..];
    for problem in template_problems {
        explain_misread_var_name(problem, &file.vars);
    }

    let watch = planner::plan_cluster_watch(&tasks, None, JobKind::KinderWorkflow, options);
    let mut plan = empty_plan(
        path,
        &planner::rename_unused_nodes(options, watch.as_ref()),
        problems,
    )?;
    let timeout_warnings = tasks.iter().filter_map(short_timeout_warning);
    plan.topology.warnings.extend(timeout_warnings);

    Some(Plan {
        language: Language::V1 { artifacts },
        summary: file.summary,
        env,
        tasks,
        watch,
        line_warnings: file.warnings,
        ..plan
    })
}

/// Sets the variable `ARTIFACTS` to the folder for the run's artifacts, and returns that folder.
fn set_artifacts_variable(values: &mut TemplateValues, location: &ArtifactsLocation) -> PathBuf {
    let folder = artifacts_folder(location, values);
    values
        .env
        .insert(ARTIFACTS_VARIABLE.to_owned(), folder.display().to_string());
    folder
}

/// Expands the Go templates in the file's `vars` and `env`. The results are the values that the templates of tasks can use.
fn expand_vars_and_env(
    file: &KinderFile,
    options: &PlanOptions,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> TemplateValues {
    let resolve_options = ResolveOptions {
        // What release labels such as `ci/latest` stand for.
        labels: options.release_labels(),
        // As in Go, an unknown name is no error in a branch that is not taken.
        unknown_names: UnknownNames::RejectIfEvaluated,
    };
    resolve_values(
        &file.vars,
        &file.env,
        &options.env,
        resolve_options,
        sources,
        problems,
    )
}

/// Returns the plan for the kinder workflow at `path`, still without its tasks. If the cluster name in the `options`
/// is invalid, this adds that to `problems` and returns `None`.
fn empty_plan(path: &Path, options: &PlanOptions, problems: &mut Vec<Problem>) -> Option<Plan> {
    let cluster_name = options.cluster_name.as_deref();
    let topology = match Topology::from_spec(&ClusterSpec::default(), cluster_name) {
        Ok(topology) => topology,
        Err(errors) => {
            for error in &errors {
                problems.push(Problem::without_position(error.to_string()));
            }
            return None;
        }
    };

    Some(Plan {
        file: path.display().to_string(),
        case: path.file_stem().unwrap_or_default().display().to_string(),
        topology,
        invariants: Invariants::of_kinder_workflow(),
        ..Plan::default()
    })
}

/// Returns the folder for a run's artifacts. A fixed location is always used. A fallback location is only used if the
/// variable `ARTIFACTS` does not name a folder.
fn artifacts_folder(location: &ArtifactsLocation, values: &TemplateValues) -> PathBuf {
    let fallback = match location {
        ArtifactsLocation::Fixed(dir) => return dir.clone(),
        ArtifactsLocation::Fallback(dir) => dir,
    };

    match values.env.get(ARTIFACTS_VARIABLE) {
        Some(dir) if !dir.is_empty() => absolute(dir).unwrap_or_else(|_| dir.into()),
        _ => fallback.clone(),
    }
}

/// Returns the variables that tasks get in addition to the inherited environment: the file's `env`, and `ARTIFACTS`.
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
    fn plan_tasks(&mut self, tasks: Vec<KinderTask>) -> Vec<Task> {
        tasks
            .into_iter()
            .enumerate()
            .map(|(index, task)| self.plan_task(index, task))
            .collect()
    }

    /// Turns one of kinder's tasks into a task that runs its command. A task without a name is named after its
    /// `index`, as in kinder.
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

    /// Expands the Go templates in a task's command and arguments. If a template has an error, which is reported, the program or the
    /// list of arguments is left empty.
    fn plan_command(&mut self, task: &KinderTask) -> Cmd {
        let program = self.expand(&task.cmd);
        let args = self.expand_all(&task.args);

        // If a template has an error, one message for this task is enough.
        if let Some(program) = &program
            && args.is_some()
        {
            self.report_if_expanded_to_nothing(task, program);
        }

        let dir = match task.dir.as_str() {
            "" => None,
            dir => Some(dir.into()),
        };
        Cmd {
            program: program.unwrap_or_default(),
            args: args.unwrap_or_default(),
            dir,
            is_wrapped: false,
        }
    }

    /// Reports a `cmd` whose templates give an empty `program`. A missing `cmd` is a matter for the decoder.
    fn report_if_expanded_to_nothing(&mut self, task: &KinderTask, program: &str) {
        if program.is_empty() && !task.cmd.text.is_empty() {
            self.problems.push(Problem::at(
                task.cmd.position.unwrap_or(task.position),
                "`cmd` is empty after its templates are expanded",
            ));
        }
    }

    /// Expands the Go templates in each of the texts. Returns `None` if any of them has an error. All texts are
    /// expanded even then, so that every error is reported.
    fn expand_all(&mut self, templates: &[RawText]) -> Option<Vec<String>> {
        let results: Vec<Option<String>> = templates.iter().map(|text| self.expand(text)).collect();
        results.into_iter().collect()
    }

    /// Expands the Go templates in the value of a task's key. A key that the task does not have gives an empty text.
    ///
    /// Returns `None` if a template has an error, which is reported, or if earlier problems have ended the checking.
    fn expand(&mut self, template: &RawText) -> Option<String> {
        let Some(position) = template.position else {
            // Only a missing key has no position in the file.
            return Some(String::new());
        };
        render_template(
            &template.text,
            position,
            self.values,
            self.sources,
            self.problems,
        )
    }
}

/// A warning if a task's timeout is so short that its unit was surely forgotten. The task is named by its index, as kinder
/// does: `task-03`.
fn short_timeout_warning(task: &Task) -> Option<String> {
    let timeout = task.timeout.duration();
    if timeout >= MIN_PLAUSIBLE_TIMEOUT {
        return None;
    }

    Some(format!(
        "task-{:02} has {} ns: a timeout without a unit is nanoseconds",
        task.index,
        timeout.as_nanos()
    ))
}

/// Adds help to a problem about an undefined variable, if the variable is defined but YAML 1.1 has changed its name.
/// For example, the unquoted key `y` is read as a boolean, and so defines a variable called `true`.
fn explain_misread_var_name(problem: &mut Problem, vars: &BTreeMap<String, RawText>) {
    let Some(name) = &problem.missing_var else {
        return;
    };
    let Some(read_as) = yaml11_key(name) else {
        return;
    };

    let is_defined_under_other_name = read_as != *name && vars.contains_key(&read_as);
    if is_defined_under_other_name {
        problem.help = Some(format!(
            "the key {name} without quotes is {read_as} in YAML 1.1: write \"{name}\" in `vars`"
        ));
    }
}
