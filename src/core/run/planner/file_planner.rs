//! Makes one plan for each case of a file.

mod written_upgrade;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::case_planner::{CaseInputs, NoPlan, name_case, plan_case};
use super::cluster_planner::ClusterInputs;
use super::cluster_values::find_cluster_values;
use super::drills::add_drills;
use super::options::{ETCD_VERSION_VAR, PlanOptions, VERSION_VAR};
use super::private_values::find_private_values;
use super::unused_values::VariableUse;
use joinder_checks::plan::{Plan, Step};
use joinder_cluster::config_file::{Format, VersionSource};
use joinder_model::workflow::expand::{
    self, CaseFilter, Combination, Definitions, FlattenedFile, RawText, ResolveOptions,
    TemplateValues, UnknownNames,
};
use joinder_model::workflow::file::{
    self, Dialect, Position, Problem, Problems, SkippedChecksNote, Sources, YamlNode, YamlValue,
    should_stop_checking,
};
use joinder_model::workflow::limits::{
    MAX_PROBLEMS, OVERHEAD_BYTES_PER_VALUE, PLANNED_SIZE_LIMIT, PLANNED_TASKS_LIMIT,
};
use joinder_system::secret;
use joinder_system::shell::quoted;

const TOO_LARGE_HELP: &str = "split the file, or select fewer cases with --case or --var";

/// The result of planning a file.
#[derive(Clone, Debug, Default)]
pub struct PlannedFile {
    /// One plan for each case, in the order of the matrix.
    pub plans: Vec<Plan>,
    /// The names of the cases that have no plan because of `--skip`.
    pub skipped_cases: Vec<String>,
    /// Names that `--var` can set: the file's vars, imported vars, and the axes of the matrix.
    pub vars: BTreeSet<String>,
    /// If not, an error in the file or in an import may have kept a name out of `vars`.
    pub knows_all_vars: bool,
    /// Were tasks left out because of errors, so that the others could not be checked against each other?
    pub(crate) has_unchecked_tasks: bool,
    /// The file, and those that it imports.
    pub source_files: Vec<PathBuf>,
    /// The axes of the matrix with all their values, regardless of `--case`.
    pub axes: BTreeMap<String, BTreeSet<String>>,
}

impl PlannedFile {
    fn without_plans(vars: BTreeSet<String>, knows_all_vars: bool) -> Self {
        Self {
            vars,
            knows_all_vars,
            ..Self::default()
        }
    }

    fn add_axis_values(&mut self, matrix_values: &[(String, String)]) {
        for (axis, value) in matrix_values {
            let values_of_axis = self.axes.entry(axis.clone()).or_default();
            values_of_axis.insert(value.clone());
        }
    }

    fn add_case(&mut self, result: Result<Plan, NoPlan>) {
        match result {
            Ok(plan) => self.plans.push(plan),
            Err(NoPlan::TasksUnchecked) => self.has_unchecked_tasks = true,
            // The case's problems already say why it is unreadable.
            Err(NoPlan::Unreadable) => {}
        }
    }
}

/// A second language for workflows: kinder's.
#[derive(Clone, Copy)]
pub struct OtherLanguage {
    /// Is this file written in it?
    pub(crate) recognizes: fn(&YamlNode) -> bool,
    /// Plans a file; errors go to the problems.
    pub(crate) plan_tree:
        fn(&Path, YamlNode, &PlanOptions, &mut Sources, &mut Vec<Problem>) -> PlannedFile,
}

/// Reads a workflow file, and plans each of its cases. The file may be written in joinder's own language or in that of
/// kinder, kubeadm's test tool. `kinder_language` has the functions that recognize and plan kinder's files.
pub(crate) fn plan_file(
    path: &Path,
    options: &PlanOptions,
    kinder_language: OtherLanguage,
) -> Result<PlannedFile, Problems> {
    let text = file::read_workflow(path)?;
    plan_text(path, &text, options, Some(kinder_language)).map_err(|problems| {
        // If the file is a configuration of kubeadm or kind, saying so helps more than its errors as a workflow.
        match Format::detect_in_text(&text) {
            Some(config_format) => explain_config_file(path, config_format).into(),
            None if text.starts_with("#!") => explain_script(path).into(),
            None => problems,
        }
    })
}

fn explain_script(path: &Path) -> Problem {
    let path = path.display().to_string();
    let command = if path.contains('/') {
        path.clone()
    } else {
        format!("./{path}")
    };
    Problem::without_position(format!("{path} is a script, not a workflow")).with_help(format!(
        "to check etcd while it runs: joinder run -- {}",
        quoted(&command)
    ))
}

fn explain_config_file(path: &Path, format: Format) -> Problem {
    let path = path.display().to_string();
    Problem::without_position(format!("{path} is {}, not a workflow", format.describe())).with_help(
        format!(
            "test joins with it: joinder run join/untimed --config {}",
            quoted(&path)
        ),
    )
}

/// Plans each case of a workflow, whose text is treated as if it were in the file `path`. Any error makes the whole
/// file fail, and all errors are returned together.
///
/// If `kinder_language` is given, the text may also be a workflow of kinder, kubeadm's own test tool.
pub fn plan_text(
    path: &Path,
    text: &str,
    options: &PlanOptions,
    kinder_language: Option<OtherLanguage>,
) -> Result<PlannedFile, Problems> {
    let mut sources = Sources::default();
    let mut problems = Vec::new();
    let document = match sources.parse(path, text) {
        Ok(document) => document,
        Err(problem) => {
            return Err(Problems::new(
                sources,
                vec![problem],
                SkippedChecksNote::Omit,
            ));
        }
    };

    // kinder reads YAML 1.1, in which `yes` is a boolean, for example. joinder's own language is YAML 1.2.
    let planned = if let Some(kinder) = kinder_language
        && (kinder.recognizes)(&document.raw_root)
    {
        let root = document.into_tree(Dialect::Yaml11, text, &mut problems);
        (kinder.plan_tree)(path, root, options, &mut sources, &mut problems)
    } else {
        let root = document.into_tree(Dialect::Yaml12, text, &mut problems);
        plan_workflow(path, root, options, &mut sources, &mut problems)
    };

    // This also happens after errors, because their messages quote the file and must not show its secrets.
    for plan in &planned.plans {
        register_secrets_for_masking(plan);
    }

    // Such as an example whose matrix conflicts with `--kubernetes`. `--var` may still be meant for it.
    if !problems.is_empty() && options.skips(&path.to_string_lossy()) {
        return Ok(PlannedFile::without_plans(
            planned.vars,
            planned.knows_all_vars,
        ));
    }
    if !problems.is_empty() {
        // The note tells the user that some checks were skipped, so more errors may follow.
        let note = if planned.has_unchecked_tasks {
            SkippedChecksNote::Show
        } else {
            SkippedChecksNote::Omit
        };
        return Err(Problems::new(sources, problems, note));
    }
    Ok(PlannedFile {
        source_files: sources.paths(),
        ..planned
    })
}

/// Adds the secrets in a plan, such as the value after `--token`, to the process-wide list of known secrets. They are
/// then masked in all output, also where nothing next to them shows that they are secret.
fn register_secrets_for_masking(plan: &Plan) {
    secret::remember_from(&plan.workflow);
    for task in plan.all_tasks() {
        if let Some(cmd) = task.local_command() {
            secret::remember_from(&cmd.args);
        }
    }
}

/// Plans a file in joinder's language: resolves its imports, and plans one case for each combination of the values in
/// its `matrix`. All errors are added to `problems`.
fn plan_workflow(
    path: &Path,
    root: YamlNode,
    options: &PlanOptions,
    sources: &mut Sources,
    problems: &mut Vec<Problem>,
) -> PlannedFile {
    let Some(mut workflow) = expand::resolve_imports(path, root, sources, problems) else {
        return PlannedFile::default();
    };

    if options.drill {
        add_drills(&mut workflow.root);
    }

    // Each key of the matrix is an axis with a list of values. `--var` can reduce an axis to one value.
    let matrix = remove_key(&mut workflow.root, "matrix");
    let var_names = settable_var_names(&workflow, matrix.as_ref());
    let knows_all_vars = workflow.is_complete;
    let var_overrides = select_var_overrides(options, &var_names);
    let variable_use = VariableUse::find(&workflow, matrix.as_ref());
    if options.cluster.kubernetes.is_some()
        && !(var_names.contains(VERSION_VAR) && variable_use.reads_version())
        && let Some(matrix) = &matrix
    {
        problems.extend(check_matrix_leaves_version_open(&workflow, matrix).err());
    }
    let axes = expand::read_axes(matrix.as_ref(), &var_overrides, problems);
    let combinations = expand::combine_axes(&axes, matrix.as_ref(), problems);
    if should_stop_checking(problems) {
        return PlannedFile::without_plans(var_names, knows_all_vars);
    }

    // Refuse a file that is too large before anything is planned.
    let case_size = CaseSize::measure(&workflow);
    if let Err(problem) = case_size.check_matrix(combinations.len(), &options.cases) {
        problems.push(problem);
        return PlannedFile::without_plans(var_names, knows_all_vars);
    }

    let planner = MatrixPlanner {
        warnings: variable_use.list_warnings(&workflow, matrix.as_ref(), sources),
        variable_use,
        path,
        workflow,
        options,
        sources,
        var_overrides,
        case_size,
    };
    let mut planned = planner.plan_combinations(&combinations, problems);
    planned.vars = var_names;
    planned.knows_all_vars = knows_all_vars;

    // A safety net: checks are only skipped after an error. Without any error, an incomplete plan would look valid.
    if problems.is_empty() && planned.has_unchecked_tasks {
        problems.push(Problem::without_position(format!(
            "{} could not be planned, but no error was reported; please report this bug",
            path.display()
        )));
    }
    planned
}

/// Fails if an axis of the matrix chooses the cluster's version. With `--kubernetes`, its cases would be named after versions that they
/// do not run.
fn check_matrix_leaves_version_open(
    workflow: &FlattenedFile,
    matrix: &YamlNode,
) -> Result<(), Problem> {
    for key in ["kubernetes", "image"] {
        let value = workflow
            .root
            .get("cluster")
            .and_then(|cluster| cluster.get(key));
        if let Some(value) = value
            && let Some(template) = value.as_scalar()
        {
            let names = workflow
                .names_used_by(vec![&template.text])
                .unwrap_or_default();
            let mut axes = matrix.entries().iter().map(|entry| &entry.key);
            if let Some(axis) = axes.find(|axis| names.contains(*axis)) {
                let message = format!(
                    "--kubernetes conflicts with the matrix, whose axis `{axis}` sets the version"
                );
                let help = format!("remove --kubernetes, and choose with --var {axis}=VALUE");
                return Err(Problem::at(value.position, message).with_help(help));
            }
        }
    }
    Ok(())
}

/// The names that `--var` can set in a file: its vars, and the axes of its matrix.
fn settable_var_names(workflow: &FlattenedFile, matrix: Option<&YamlNode>) -> BTreeSet<String> {
    let axes = matrix.into_iter().flat_map(YamlNode::entries);
    let axis_names = axes.map(|entry| entry.key.clone());
    workflow.vars.keys().cloned().chain(axis_names).collect()
}

/// The values of `--var` whose names are among this file's `var_names`. Others are no error, since they may be meant
/// for another file of the run.
fn select_var_overrides(
    options: &PlanOptions,
    var_names: &BTreeSet<String>,
) -> BTreeMap<String, RawText> {
    let mut overrides = BTreeMap::new();
    let version = options.cluster.kubernetes.clone();
    let version_variable = version.map(|version| (VERSION_VAR.to_owned(), version));
    let etcd_version = options.cluster.etcd_version.clone();
    let etcd_variable = etcd_version.map(|version| (ETCD_VERSION_VAR.to_owned(), version));
    for (name, text) in options
        .vars
        .iter()
        .chain(&version_variable)
        .chain(&etcd_variable)
    {
        if var_names.contains(name) {
            let value = RawText {
                text: text.clone(),
                position: None,
            };
            overrides.insert(name.clone(), value);
        }
    }
    overrides
}

/// What the combinations so far have yielded.
#[derive(Default)]
struct MatrixProgress {
    planned: PlannedFile,
    errors: ProblemTally,
    selected_count: usize,
}

/// What the cases of one file have in common.
struct MatrixPlanner<'a> {
    path: &'a Path,
    /// With its imports, and without its matrix.
    workflow: FlattenedFile,
    options: &'a PlanOptions,
    sources: &'a Sources,
    var_overrides: BTreeMap<String, RawText>,
    case_size: CaseSize,
    variable_use: VariableUse,
    /// Those that all cases have.
    warnings: Vec<String>,
}

impl MatrixPlanner<'_> {
    /// Plans the cases for these combinations of the matrix's values, and adds their errors to `problems`.
    fn plan_combinations(
        &self,
        combinations: &[Combination],
        problems: &mut Vec<Problem>,
    ) -> PlannedFile {
        let mut progress = MatrixProgress::default();
        for combination in combinations {
            if progress.errors.should_stop_checking() {
                break;
            }
            if let Err(too_large) = self.plan_combination(combination, &mut progress) {
                problems.push(too_large);
                break;
            }
        }

        // An error that several cases have is added only once.
        problems.extend(progress.errors.into_problems(progress.selected_count));
        progress.planned
    }

    /// Plans the case for one combination of the matrix's values, if `--case` and `--skip` allow it. The plan and any mistakes in
    /// the case are added to `progress`.
    ///
    /// # Errors
    /// Only if this case makes the file too large to plan.
    fn plan_combination(
        &self,
        combination: &Combination,
        progress: &mut MatrixProgress,
    ) -> Result<(), Problem> {
        // A value of the matrix may be a template, so the vars are evaluated even if the case is not selected.
        let mut case_problems = Vec::new();
        let vars = self.vars_of_case(combination, &self.var_overrides);
        let template_values = self.evaluate_vars(&vars, &mut case_problems);
        let matrix_values = evaluated_matrix_values(combination, &template_values);
        progress.planned.add_axis_values(&matrix_values);

        if self.is_selected(&matrix_values) {
            let name = name_case(self.path, &matrix_values);
            if self.options.skips(&name) || self.options.skips(&self.path.to_string_lossy()) {
                progress.planned.skipped_cases.push(name);
                return Ok(());
            }

            progress.selected_count += 1;
            self.case_size
                .check_limits_for_plans(progress.selected_count)?;
            let result = self.render_and_plan_case(
                &vars,
                &template_values,
                &matrix_values,
                &mut case_problems,
            );
            progress.planned.add_case(result.map(|plan| Plan {
                overridden_vars: self.var_overrides.keys().cloned().collect(),
                written_upgrade: self.find_written_upgrade(&plan, combination),
                ..plan
            }));
        }

        // A case is named like the argument of `--case` that selects it.
        let case_name = CaseFilter::from_pairs(&matrix_values);
        progress.errors.add(case_problems, &case_name);
        Ok(())
    }

    /// The vars for one combination of the matrix's values. `--var` overrides the matrix, and that overrides the file's vars.
    fn vars_of_case(
        &self,
        combination: &Combination,
        overrides: &BTreeMap<String, RawText>,
    ) -> BTreeMap<String, RawText> {
        let mut vars = self.workflow.vars.clone();
        vars.extend(combination.iter().cloned());
        vars.extend(overrides.clone());
        vars
    }

    /// Evaluates the vars and the environment of one case.
    fn evaluate_vars(
        &self,
        vars: &BTreeMap<String, RawText>,
        problems: &mut Vec<Problem>,
    ) -> TemplateValues {
        let resolve_options = ResolveOptions {
            // What release labels such as `ci/latest` stand for.
            labels: self.options.release_labels(),
            unknown_names: UnknownNames::RejectAlways,
        };
        // `options.env` is the environment of joinder's own process, to which the file's `env` is added.
        expand::resolve_values(
            vars,
            &self.workflow.env,
            &self.options.env,
            resolve_options,
            self.sources,
            problems,
        )
    }

    /// Whether `--case` selects the case with these values. Without that flag, all cases are selected.
    fn is_selected(&self, matrix_values: &[(String, String)]) -> bool {
        let filters = &self.options.cases;
        filters.is_empty() || filters.iter().any(|filter| filter.matches(matrix_values))
    }

    /// Evaluates the file's templates for one case, and plans the result. New errors are added to `case_problems`,
    /// which must not hold those of other cases.
    fn render_and_plan_case(
        &self,
        vars: &BTreeMap<String, RawText>,
        template_values: &TemplateValues,
        matrix_values: &[(String, String)],
        case_problems: &mut Vec<Problem>,
    ) -> Result<Plan, NoPlan> {
        let cluster = self.cluster_inputs(matrix_values);
        let mut root = self.render_case(template_values, &cluster, case_problems);
        let problem_count = case_problems.len();
        self.options.labels.replace_in(&mut root, case_problems);
        let has_unresolved_label = case_problems.len() > problem_count;
        if has_unresolved_label || should_stop_checking(case_problems) {
            return Err(NoPlan::TasksUnchecked);
        }

        // A value whose import or template has failed is missing from the tree.
        let is_tree_complete = self.workflow.is_complete && case_problems.is_empty();
        let inputs = CaseInputs {
            file: self.path,
            sources: self.sources,
            matrix_values,
            cluster,
            env: self.env_of_file(template_values),
            is_tree_complete,
        };
        let mut plan = plan_case(&root, inputs, case_problems)?;
        let definitions = Definitions {
            vars,
            file_env: &self.workflow.env,
            process_env: &self.options.env,
            values: template_values,
        };
        plan.private = find_private_values(&plan, &self.workflow.root, &root, &definitions);
        plan.line_warnings.extend_from_slice(&self.warnings);
        case_problems.extend(self.check_version_reaches_nodes(&plan));
        case_problems.extend(self.check_callers_kubeconfig_is_unused(&plan));
        Ok(plan)
    }

    fn cluster_inputs(&self, matrix_values: &[(String, String)]) -> ClusterInputs<'_> {
        ClusterInputs {
            options: self.options,
            folder: self.path.parent().unwrap_or(Path::new("")),
            version_source: self.version_source(matrix_values),
            has_version_variable: self.var_overrides.contains_key(VERSION_VAR)
                && self.variable_use.reads_version(),
            has_etcd_variable: self.var_overrides.contains_key(ETCD_VERSION_VAR),
            needs_addresses: expand::uses_cluster_values(&self.workflow.root),
        }
    }

    /// Templates are evaluated before the test cluster exists, so theirs is not the `KUBECONFIG` that commands get.
    fn check_callers_kubeconfig_is_unused(&self, plan: &Plan) -> Option<Problem> {
        const NAME: &str = "KUBECONFIG";
        if self.workflow.env.contains_key(NAME) || !plan.creates_nodes() {
            return None;
        }
        let mut texts = self
            .workflow
            .root
            .get("tasks")?
            .texts_with_positions()
            .into_iter();
        let (_, position) = texts.find(|(text, _)| expand::reads_env(text, NAME))?;

        let message = "`.env.KUBECONFIG` is your own kubeconfig, not that of the test cluster";
        Some(Problem::at(position, message).with_help(
            "leave it out, because commands get the test cluster's `KUBECONFIG`; for your own, define \
             `env: {OWN_KUBECONFIG: \"{{ .env.KUBECONFIG }}\"}` at the top of the file, and read `.env.OWN_KUBECONFIG` here",
        ))
    }

    /// A version from the command line or the matrix would be reported as tested.
    fn check_version_reaches_nodes(&self, plan: &Plan) -> Option<Problem> {
        let is_asked_for = self.var_overrides.contains_key(VERSION_VAR)
            || plan
                .matrix_values
                .iter()
                .any(|(axis, _)| axis == VERSION_VAR);
        let upgrades = plan
            .all_tasks()
            .any(|task| matches!(task.step, Step::Upgrade(_) | Step::Capi(_)));
        let is_ignored =
            self.variable_use.reads_version_only_in_tasks() && plan.creates_nodes() && !upgrades;

        (is_asked_for && is_ignored).then(|| {
            Problem::without_position(format!(
                "only tasks read the variable `{VERSION_VAR}`, so the nodes would not get that version"
            ))
            .with_help("use it in `cluster.kubernetes` too")
        })
    }

    /// Decides whether the version of Kubernetes comes from the workflow or from the file of `--config`. The file
    /// takes precedence, unless the version is set by a flag or is an axis of the matrix.
    fn version_source(&self, matrix_values: &[(String, String)]) -> VersionSource {
        let is_axis = matrix_values.iter().any(|(axis, _)| axis == VERSION_VAR);
        if is_axis
            || self.var_overrides.contains_key(VERSION_VAR)
            || self.options.cluster.kubernetes.is_some()
        {
            VersionSource::PreferWorkflow
        } else {
            VersionSource::PreferFile
        }
    }

    /// Evaluates the workflow's templates with the `values` of one case, and returns the resulting tree.
    ///
    /// Templates that use the cluster's addresses need several passes: the first, without the addresses, yields the
    /// `cluster` section from which they are planned.
    fn render_case(
        &self,
        values: &TemplateValues,
        cluster: &ClusterInputs<'_>,
        problems: &mut Vec<Problem>,
    ) -> YamlNode {
        let mut values = values.clone();
        if cluster.needs_addresses {
            values.cluster = Some(self.draft_cluster_values(&values, cluster));
            // If `cluster.kubeadm` has addresses as templates, its `controlPlaneEndpoint` can only be read now.
            values.cluster = Some(self.draft_cluster_values(&values, cluster));

            if values.cluster != Some(self.draft_cluster_values(&values, cluster)) {
                problems.push(
                    Problem::without_position("`controlPlaneEndpoint` is built from itself")
                        .with_help("build it from {{ .cluster.endpoint.address }}"),
                );
            }
        }
        expand::render_case(&self.workflow, &values, self.sources, problems)
    }

    /// Evaluates the templates as far as `values` allow, and returns the addresses of the resulting cluster.
    fn draft_cluster_values(
        &self,
        values: &TemplateValues,
        cluster: &ClusterInputs<'_>,
    ) -> expand::ClusterValues {
        // The last pass finds the same errors again.
        let mut ignored_problems = Vec::new();
        let draft =
            expand::render_case(&self.workflow, values, self.sources, &mut ignored_problems);
        find_cluster_values(&draft, cluster).unwrap_or_default()
    }

    /// The environment variables that the file defines, with their evaluated values. The others in `values` are
    /// inherited from joinder's own process.
    fn env_of_file(&self, values: &TemplateValues) -> Vec<(String, String)> {
        let mut env = Vec::new();
        for name in self.workflow.env.keys() {
            if let Some(value) = values.env.get(name) {
                env.push((name.clone(), value.clone()));
            }
        }
        env
    }
}

/// Returns each key (axis) of the matrix with its value in one case, such as `("order", "parallel")`.
///
/// The values in `combination` may still be templates, so the evaluated ones are taken from `values.vars`.
fn evaluated_matrix_values(
    combination: &Combination,
    values: &TemplateValues,
) -> Vec<(String, String)> {
    let mut evaluated = Vec::new();
    for (axis, _) in combination {
        let value = values.vars.get(axis).cloned().unwrap_or_default();
        evaluated.push((axis.clone(), value));
    }
    evaluated
}

/// What one case costs.
struct CaseSize {
    position: Position,
    tasks: usize,
    /// Vars are evaluated for each combination of the matrix, also if it is not selected.
    var_bytes: usize,
    plan_bytes: usize,
}

impl CaseSize {
    /// Estimates how many tasks each case of a file will have, and how much memory its variables and its plan will
    /// take. Each value counts with the length of its text, plus a fixed overhead.
    fn measure(workflow: &FlattenedFile) -> Self {
        let tree_size = workflow.root.size();
        let plan_bytes = tree_size.bytes + tree_size.values * OVERHEAD_BYTES_PER_VALUE;

        let variables = workflow.vars.iter().chain(&workflow.env);
        let var_bytes = variables
            .map(|(name, value)| name.len() + value.text.len() + OVERHEAD_BYTES_PER_VALUE)
            .sum();

        Self {
            position: workflow.root.position,
            tasks: count_tasks(&workflow.root),
            var_bytes,
            plan_bytes,
        }
    }

    /// Checks, before any case is planned, that a matrix with this many combinations does not make the file too large
    /// to plan. `case_filters` are the arguments of `--case`.
    fn check_matrix(
        &self,
        combination_count: usize,
        case_filters: &[CaseFilter],
    ) -> Result<(), Problem> {
        // It is not known yet how many cases the filters select, so one is assumed.
        let case_count = if case_filters.is_empty() {
            combination_count
        } else {
            1
        };
        self.check_limits_for_plans(case_count)?;

        // The vars are evaluated for every combination, selected or not.
        PLANNED_SIZE_LIMIT
            .check(combination_count * self.var_bytes, self.position)
            .map_err(|problem| problem.with_help(TOO_LARGE_HELP))
    }

    /// Checks that the plans of this many cases together do not have too many tasks, or take too much memory.
    fn check_limits_for_plans(&self, case_count: usize) -> Result<(), Problem> {
        let tasks = case_count * self.tasks;
        let bytes = case_count * self.plan_bytes;

        PLANNED_TASKS_LIMIT
            .check(tasks, self.position)
            .and_then(|()| PLANNED_SIZE_LIMIT.check(bytes, self.position))
            .map_err(|problem| problem.with_help(TOO_LARGE_HELP))
    }
}

/// Counts the tasks of a file or a group, including the tasks inside its groups.
fn count_tasks(parent: &YamlNode) -> usize {
    let Some(YamlValue::List(tasks)) = parent.get("tasks").map(|node| &node.value) else {
        return 0;
    };
    let groups = tasks.iter().filter_map(|task| task.get("group"));
    let tasks_in_groups: usize = groups.map(count_tasks).sum();
    tasks.len() + tasks_in_groups
}

/// The problems of all cases, each once.
#[derive(Default)]
struct ProblemTally {
    entries: Vec<CountedProblem>,
}

struct CountedProblem {
    problem: Problem,
    count: usize,
    first_case: CaseFilter,
}

impl ProblemTally {
    /// Whether the remaining cases are left unchecked: there are too many errors, or a limit is exceeded.
    fn should_stop_checking(&self) -> bool {
        let exceeds_limit = self.entries.iter().any(|entry| entry.problem.exceeds_limit);
        exceeds_limit || self.entries.len() >= MAX_PROBLEMS
    }

    /// Counts the errors of one case. For an error that no earlier case had, this `case` is remembered as the first.
    fn add(&mut self, problems: Vec<Problem>, case: &CaseFilter) {
        for problem in problems.into_iter().take(MAX_PROBLEMS) {
            let known = self
                .entries
                .iter_mut()
                .find(|entry| entry.problem == problem);
            match known {
                Some(entry) => entry.count += 1,
                None => self.entries.push(CountedProblem {
                    problem,
                    count: 1,
                    first_case: case.clone(),
                }),
            }
        }
    }

    /// Returns each distinct error once. If only some of the `case_count` cases have an error, its message is
    /// extended to say how many do, and to name the first of them.
    fn into_problems(self, case_count: usize) -> Vec<Problem> {
        let mut problems = Vec::new();
        for entry in self.entries {
            let mut problem = entry.problem;
            if entry.count < case_count {
                problem.message = format!(
                    "{} (in {} of {case_count} cases, first in {})",
                    problem.message, entry.count, entry.first_case
                );
            }
            problems.push(problem);
        }
        problems
    }
}

fn remove_key(map: &mut YamlNode, key: &str) -> Option<YamlNode> {
    let YamlValue::Map(entries) = &mut map.value else {
        return None;
    };
    let index = entries.iter().position(|entry| entry.key == key)?;
    Some(entries.remove(index).node)
}
