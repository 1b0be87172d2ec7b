//! Makes a plan from the YAML tree of one case.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::cluster_planner::{
    ClusterError, ClusterInputs, ClusterPlan, plan_cluster, set_pod_subnets,
};
use super::cluster_values::list_addresses;
use super::join_flags::check_join_flags;
use super::task_lines::find_task_lines;
use super::{
    client_load, cluster_checks, drills, external_etcd, faults, ignored_settings, installers,
    known_bad, kubeadm_documents, plan_cluster_watch, rename_unused_nodes, substitutions,
    task_checker, upgrades,
};
use joinder_checks::expect::KnownBad;
use joinder_checks::invariant::Invariants;
use joinder_checks::plan::{Language, Plan, Step, Task, UnsupportedPlan};
use joinder_cluster::Topology;
use joinder_cluster::kubeadm::version_rules::VersionError;
use joinder_containers::image::version::VersionRequest;
use joinder_model::event::{ClusterWatch, JobKind};
use joinder_model::workflow::expand::ClusterValues;
use joinder_model::workflow::file::{Problem, Sources, YamlNode, decode};
use joinder_model::workflow::{ClusterSpec, Findings, KeyPath, Load, OrderedMap, Scalar};
use joinder_steps::fault::Fault;
use joinder_steps::step::kubernetes_minor;

/// A workflow of joinder: which cluster is created, what is done to it, and what is expected.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Workflow {
    /// The language's version: 2.
    pub version: u32,
    /// A one-line description of the test.
    #[serde(default)]
    pub summary: String,
    /// Values for `{{ .vars.NAME }}`. `--var` and the matrix override them; they override those of imported files.
    #[serde(default)]
    pub vars: OrderedMap<Scalar>,
    /// Environment of `cmd` tasks, in addition to joinder's own; `{{ .env.NAME }}` reads it.
    #[serde(default)]
    pub env: OrderedMap<Scalar>,
    /// Each combination of its values is one case; `{{ .vars.NAME }}` reads the choice.
    #[serde(default)]
    pub matrix: OrderedMap<Vec<Scalar>>,
    /// The cluster.
    #[serde(default)]
    pub cluster: ClusterSpec,
    /// The load of joinder's own clients.
    #[serde(default)]
    pub load: Load,
    /// Known bugs: the versions that fail, and how.
    #[serde(default)]
    pub known_bad: Vec<KnownBad>,
    /// Which [invariants](invariants.md) are checked. Default: all invariants.
    #[serde(default)]
    pub invariants: Invariants,
    /// The tasks, which run in order.
    pub tasks: Vec<Task>,
}

/// The name of a case, and inputs that are not in its YAML.
pub(super) struct CaseInputs<'a> {
    pub(super) file: &'a Path,
    pub(super) sources: &'a Sources,
    pub(super) matrix_values: &'a [(String, String)],
    pub(super) cluster: ClusterInputs<'a>,
    /// The file's environment for `cmd` tasks.
    pub(super) env: Vec<(String, String)>,
    /// False if an error has removed something from the tree that the tasks could need.
    pub(super) is_tree_complete: bool,
}

/// The file's name without extension, then the matrix values.
pub(super) fn name_case(file: &Path, matrix_values: &[(String, String)]) -> String {
    let stem = file.file_stem().unwrap_or_default();
    let mut words = vec![stem.to_string_lossy().into_owned()];
    for (axis, value) in matrix_values {
        words.push(format!("{axis}={value}"));
    }
    words.join(" ")
}

/// Why a case has no plan. The errors behind it are among the problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NoPlan {
    /// The tree is not a workflow at all.
    Unreadable,
    /// Errors kept the tasks from being checked against each other.
    TasksUnchecked,
}

/// Makes the plan of one case from its YAML tree, in which templates are already evaluated.
///
/// All errors are added to `problems`. There can be some even if a plan is returned.
pub(super) fn plan_case(
    root: &YamlNode,
    inputs: CaseInputs<'_>,
    problems: &mut Vec<Problem>,
) -> Result<Plan, NoPlan> {
    let decoded = decode::<Workflow>(root, problems);
    let mut workflow = decoded.value.ok_or(NoPlan::Unreadable)?;
    // `findings` adds errors to `problems`, each with its position in the file.
    let mut findings = Findings::new(root, inputs.sources, problems);

    equip_nodes_for_faults(&mut workflow);

    let name = workflow.cluster.name.as_ref();
    let watch = plan_cluster_watch(
        &workflow.tasks,
        name,
        JobKind::Workflow,
        inputs.cluster.options,
    );
    let cluster_inputs = ClusterInputs {
        options: &rename_unused_nodes(inputs.cluster.options, watch.as_ref()),
        ..inputs.cluster
    };
    let cluster_plan = plan_and_check_cluster(&workflow.cluster, &cluster_inputs, &mut findings);
    check_settings(&workflow, &mut findings);

    // If an error has removed a part of the file, checking the tasks against each other would give false errors.
    let is_whole_file_read = inputs.is_tree_complete && decoded.is_complete;
    if !is_whole_file_read {
        return Err(NoPlan::TasksUnchecked);
    }

    number_all_tasks(&mut workflow.tasks, &mut findings);
    faults::assign_default_ids(&mut workflow.tasks);
    installers::set_optional_roles(&mut workflow.tasks);
    // The remaining checks need the cluster's nodes.
    let Some(ClusterPlan {
        mut topology,
        config,
    }) = cluster_plan
    else {
        return Err(NoPlan::TasksUnchecked);
    };
    // With `--fast`, the test clients write less often by default.
    if topology.spec.fast {
        workflow.load.lower_default_rate();
    }
    if topology.spec.fast || inputs.cluster.options.fast_upgrades {
        upgrades::enable_shortcuts(&mut workflow.tasks);
    }
    let mut standalone = standalone_workflow(root, &workflow, &topology.spec);
    write_task_names(&mut standalone, &workflow.tasks);
    upgrades::extend_default_timeouts(&mut workflow.tasks, &standalone, &topology);
    let is_endpoint_of_config = config.is_some()
        && workflow.cluster.endpoint.is_none()
        && workflow.cluster.load_balancer.is_none()
        && inputs.cluster.options.cluster.endpoint.is_none();
    let requires_endpoint = is_endpoint_of_config && topology.endpoint_node().is_some();
    drills::set_defaults(&mut workflow.tasks, &mut standalone, requires_endpoint);
    if !inputs.cluster.options.is_recorded {
        let (spec, tasks) = (&workflow.cluster, &workflow.tasks);
        substitutions::check_cluster_is_created(spec, tasks, root, &mut findings);
        check_tasks_and_selectors(&workflow, &topology, watch.as_ref(), &mut findings);
        let flags = &inputs.cluster.options.cluster;
        let chosen_etcd = flags.external_etcd.or(spec.etcd.external);
        if chosen_etcd.is_none() && watch.is_none() {
            external_etcd::check_expected_voters(tasks, &topology, &mut findings);
        }
    }
    warn_of_other_version_in_image(&workflow.cluster, &topology.spec, &mut findings);
    warn_of_unexpanded_variables(&workflow.tasks, &KeyPath::default(), &mut findings);
    cluster_checks::warn_of_missing_mount_sources(&mut topology);
    cluster_checks::warn_of_shared_hostnames(&mut topology);

    let line_warnings = match &config {
        Some(report) => report.warnings.clone(),
        None => Vec::new(),
    };

    let chosen_addresses = match workflow.cluster.subnet {
        Some(_) => ClusterValues::new(),
        None => list_addresses(&topology),
    };

    let mut plan = Plan {
        chosen_addresses,
        task_lines: find_task_lines(&workflow.tasks, &KeyPath::default(), &findings),
        workflow: standalone,
        language: Language::V2,
        file: inputs.file.display().to_string(),
        case: name_case(inputs.file, inputs.matrix_values),
        matrix_values: inputs.matrix_values.to_vec(),
        summary: workflow.summary,
        env: inputs.env,
        cluster: topology.spec.clone(),
        topology,
        watch,
        load: workflow.load,
        known_bad: workflow.known_bad,
        invariants: workflow.invariants,
        tasks: workflow.tasks,
        line_warnings,
        config,
        ..Plan::default()
    };
    if plan.creates_nodes() {
        // This default is left out of `plan.workflow`, by which a stored search is found.
        plan.topology.spec.offline.get_or_insert(true);
        plan.cluster.offline = plan.topology.spec.offline;
    }
    let options = inputs.cluster.options;
    check_supported_by_kubernetes(&plan, options.is_recorded, &mut findings);
    // Documents with an error would only get it reported a second time.
    if options.checks_kubeadm_documents && !findings.has_errors() {
        kubeadm_documents::check_documents(&plan, &workflow.cluster, &mut findings);
    }
    plan.line_warnings.extend(findings.format_warnings());
    Ok(plan)
}

/// Gives the nodes the disks and permissions that the faults need, even if the workflow does not ask for that.
fn equip_nodes_for_faults(workflow: &mut Workflow) {
    let has_kubernetes = !workflow.cluster.is_etcd_only();
    if has_kubernetes
        && workflow
            .tasks
            .iter()
            .any(|task| task.has_fault(Fault::needs_disks))
    {
        workflow.cluster.disks = true;
    }
    workflow.cluster.shapes_traffic = workflow
        .tasks
        .iter()
        .any(|task| task.has_fault(Fault::shapes_traffic));
}

/// Checks the sections `cluster`, `invariants` and `load`, as far as that needs neither the tasks nor the nodes.
fn check_settings(workflow: &Workflow, findings: &mut Findings<'_>) {
    cluster_checks::check_settings(&workflow.cluster, findings);
    check_violated_are_judged(&workflow.invariants, findings);
    ignored_settings::check_ignored_settings(&workflow.cluster, findings);
    client_load::check_load(&workflow.load, findings);
}

fn check_tasks_and_selectors(
    workflow: &Workflow,
    topology: &Topology,
    watch: Option<&ClusterWatch>,
    findings: &mut Findings<'_>,
) {
    let tasks = &workflow.tasks;
    substitutions::check_conditions(&workflow.cluster, tasks, watch.is_some(), findings);
    cluster_checks::check_selected_nodes(&workflow.cluster, topology, tasks, findings);
    // A flag or a configuration file may have made etcd external.
    if workflow.cluster.etcd.external.is_none() {
        let path = KeyPath::default().key("cluster").key("kubeadm");
        external_etcd::check_settings(&topology.spec, &path, findings);
    }
    known_bad::check_entries(&workflow.known_bad, tasks, findings);
    check_join_flags(tasks, &workflow.known_bad, &KeyPath::default(), findings);
    task_checker::check_tasks(
        tasks,
        topology,
        &topology.spec,
        &workflow.load,
        watch,
        findings,
    );
}

/// Only the tag is known here. The run also compares the image's contents.
fn warn_of_other_version_in_image(
    written: &ClusterSpec,
    planned: &ClusterSpec,
    findings: &mut Findings<'_>,
) {
    if written.image == planned.image
        && let (Some(image), Some(version)) = (&planned.image, &planned.kubernetes)
        && let Some(tag) = image.split([':', '@']).find(|part| part.starts_with("v1."))
        && kubernetes_minor(tag) != kubernetes_minor(version)
    {
        let message = format!(
            "the image decides the version, and its tag says {tag}, not {version}; remove one of the two"
        );
        findings.warn(&KeyPath::default().key("cluster").key("image"), message);
    }
}

fn warn_of_unexpanded_variables(tasks: &[Task], parent: &KeyPath, findings: &mut Findings<'_>) {
    for (index, task) in tasks.iter().enumerate() {
        let path = parent.key("tasks").index(index);
        if let Step::Cmd(cmd) = &task.step {
            cmd.warn_of_unexpanded_variables(&path.key("args"), findings);
        }
        warn_of_unexpanded_variables(task.group_tasks(), &path.key("group"), findings);
    }
}

/// Converts the case's YAML tree into a workflow that needs no other files, and no flags except `--fast`. `vars` and
/// `env` are left out, because the templates are already evaluated.
///
/// `planned` is the `cluster` section after flags and a configuration file were applied. If it differs from that in
/// the file, the result has the planned one.
fn standalone_workflow(root: &YamlNode, decoded: &Workflow, planned: &ClusterSpec) -> Value {
    let mut workflow = root.to_json(&["vars", "env"]);
    let written = &decoded.cluster;

    let planned_without_fast_flag = if decoded.tasks.iter().any(Task::creates_nodes) {
        // The record of a run stores `--fast` separately.
        ClusterSpec {
            fast: written.fast,
            ..planned.clone()
        }
    } else {
        substitutions::settings_without_nodes(planned)
    };
    if planned_without_fast_flag != *written {
        workflow["cluster"] = without_nulls(json!(planned_without_fast_flag));
    }
    workflow
}

/// The tasks of a file that is imported twice have got numbers, without which their names would clash in one file.
fn write_task_names(parent: &mut Value, tasks: &[Task]) {
    let written = parent.get_mut("tasks").and_then(Value::as_array_mut);
    for (written, task) in written.into_iter().flatten().zip(tasks) {
        if let Some(Value::String(name)) = written.get_mut("name") {
            name.clone_from(&task.name);
        }
        if let Some(group) = written.get_mut("group") {
            write_task_names(group, task.group_tasks());
        }
    }
}

/// Removes the entries whose value is null from all objects in a JSON value, at any depth.
fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(entries) => {
            let mut kept = Map::new();
            for (key, value) in entries {
                if !value.is_null() {
                    kept.insert(key, without_nulls(value));
                }
            }
            Value::Object(kept)
        }
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        scalar => scalar,
    }
}

/// Reports each invariant that the workflow expects to be `violated`, but also switches `off`, so that it is never
/// checked.
fn check_violated_are_judged(invariants: &Invariants, findings: &mut Findings<'_>) {
    let path = KeyPath::default().key("invariants").key("violated");
    for (index, invariant) in invariants.violated.iter().enumerate() {
        if invariants.off.contains(invariant) {
            findings.report_with_help(
                &path.index(index),
                "this invariant is not judged",
                "remove it from `off`",
            );
        }
    }
}

/// Gives all tasks of a workflow their indexes. Reports a workflow without tasks, and names of tasks that are invalid
/// or repeated.
fn number_all_tasks(tasks: &mut [Task], findings: &mut Findings<'_>) {
    let tasks_path = KeyPath::default().key("tasks");
    if tasks.is_empty() {
        findings.report(&tasks_path, "the workflow has no tasks");
    }
    TaskNumbering::default().number_tasks(tasks, &tasks_path, findings);
}

/// Gives tasks their indexes and unique names.
#[derive(Default)]
struct TaskNumbering {
    last_index: usize,
    used_names: BTreeSet<String>,
    /// For each name that was repeated, the last number that was appended to it.
    last_suffixes: BTreeMap<String, usize>,
}

impl TaskNumbering {
    /// Gives each task of a list the next index, and checks its name. The tasks of a group are numbered right after the
    /// group.
    fn number_tasks(
        &mut self,
        tasks: &mut [Task],
        list_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        for (position, task) in tasks.iter_mut().enumerate() {
            let path = list_path.index(position);
            self.last_index += 1;
            task.index = self.last_index;
            self.register_name(&mut task.name, &path, findings);

            if let Step::Group(group) = &mut task.step {
                self.number_tasks(&mut group.tasks, &path.key("group").key("tasks"), findings);
            }
        }
    }

    /// Checks that a task's name is printable and unique, and remembers it. If a task from an imported file repeats a
    /// name, that is no error: the name is changed to one such as `join (2)`.
    fn register_name(
        &mut self,
        name: &mut String,
        task_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let name_path = task_path.key("name");
        if name.trim().is_empty() {
            findings.report_with_help(
                task_path,
                "this task has no name",
                "add `name: …`, which logs and reports show",
            );
        } else if name.contains(char::is_control) {
            findings.report(
                &name_path,
                format!("the name {name:?} contains a character that would break log lines"),
            );
        } else if self.used_names.contains(name) {
            if findings.is_imported(&name_path) {
                *name = self.next_free_name(name);
            } else {
                findings.report(
                    &name_path,
                    format!("an earlier task is already named {name:?}"),
                );
            }
        }

        self.used_names.insert(name.clone());
    }

    /// Returns the first of `NAME (2)`, `NAME (3)`, … that no task has yet.
    fn next_free_name(&mut self, name: &str) -> String {
        // The name without a number counts as number 1.
        let suffix = self.last_suffixes.entry(name.to_owned()).or_insert(1);
        loop {
            *suffix += 1;
            let numbered = format!("{name} ({suffix})");
            if !self.used_names.contains(&numbered) {
                return numbered;
            }
        }
    }
}

/// If the file names a version of Kubernetes, checks that the oldest release that fits it can carry out the plan.
fn check_supported_by_kubernetes(plan: &Plan, is_recorded: bool, findings: &mut Findings<'_>) {
    let Some(version) = &plan.cluster.kubernetes else {
        return;
    };
    let Ok(request) = VersionRequest::parse(version) else {
        return;
    };

    // The version of etcd is not known before the image is.
    let etcd = None;
    match plan.check_supported_by(&request.oldest_release(), etcd) {
        Ok(()) => {}
        // Later patches have the command. The plan is checked again when the image's version is known.
        Err(UnsupportedPlan::StagedJoin {
            cause: VersionError::HiddenEtcdJoinPhase(_),
            ..
        }) if matches!(request, VersionRequest::Minor(_)) => {}
        // The record of such a run has the failure of its step.
        Err(UnsupportedPlan::ClusterApi(_)) if is_recorded => {}
        Err(error) => findings.report(&locate_unsupported(&error, plan), error.to_string()),
    }
}

/// The key that asks for what this version of Kubernetes lacks.
fn locate_unsupported(error: &UnsupportedPlan, plan: &Plan) -> KeyPath {
    let cluster = KeyPath::default().key("cluster");
    match error {
        UnsupportedPlan::Version(VersionError::NoTimeouts(_)) => cluster.key("timeouts"),
        UnsupportedPlan::Version(
            VersionError::V1beta3Removed(_)
            | VersionError::V1beta4Unknown(_)
            | VersionError::UnknownConfigApi(_),
        )
        | UnsupportedPlan::KubeadmDocuments(_)
        | UnsupportedPlan::Setting(_) => cluster.key("kubeadm"),
        UnsupportedPlan::StagedJoin { task_name, .. } => {
            match plan.tasks.iter().position(|task| task.name == *task_name) {
                Some(index) => KeyPath::default()
                    .key("tasks")
                    .index(index)
                    .key(plan.tasks[index].step.key())
                    .key("order"),
                None => cluster.key("kubernetes"),
            }
        }
        UnsupportedPlan::Version(_) | UnsupportedPlan::ClusterApi(_) => cluster.key("kubernetes"),
    }
}

/// Plans the cluster's nodes, addresses and pod subnets, and reports errors to `findings`. Returns `None` if the
/// nodes cannot be planned. After an error in the pod subnets, the cluster is still returned.
fn plan_and_check_cluster(
    spec: &ClusterSpec,
    inputs: &ClusterInputs<'_>,
    findings: &mut Findings<'_>,
) -> Option<ClusterPlan> {
    let kubeadm_path = KeyPath::default().key("cluster").key("kubeadm");
    match plan_cluster(spec.clone(), inputs) {
        Ok(mut cluster) => {
            if let Err(error) = set_pod_subnets(&mut cluster.topology) {
                findings.report(&kubeadm_path, error.to_string());
            }
            Some(cluster)
        }
        Err(ClusterError::Topology(errors)) => {
            for error in errors {
                findings.report(&error.path, error.to_string());
            }
            None
        }
        Err(ClusterError::ConfigFile(problems)) => {
            findings.report_named_file(&kubeadm_path, &problems);
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::workflow::file::Dialect;

    /// Each problem as `MESSAGE | HELP`.
    fn decoding_problems(text: &str) -> Vec<String> {
        let mut problems = Vec::new();
        match Sources::default().parse("x.yaml".as_ref(), text) {
            Ok(tree) => {
                let root = tree.into_tree(Dialect::Yaml12, text, &mut problems);
                decode::<Workflow>(&root, &mut problems);
            }
            Err(problem) => problems.push(problem),
        }

        problems
            .into_iter()
            .map(|problem| format!("{} | {}", problem.message, problem.help.unwrap_or_default()))
            .collect()
    }

    fn assert_first_problem_contains(text: &str, expected: &str) {
        let problems = decoding_problems(text);
        assert!(problems[0].contains(expected), "{problems:?}");
    }

    #[test]
    fn every_invalid_value_is_reported_without_follow_up_errors() {
        let text = "version: two\nclusters: {}\ncluster: {workers: -1, discovery: fil}\ntasks:\n- name: a\n  init: {}\n  force: yes\n- nam: b\n  timeout: 20\n  exec: {command: [x]}\n- name: c\n  wait: {until: redy}\n- name: d\n  copy: [a, b]\n";
        let expected = [
            "expected an integer, 0 or more, found \"two\"",
            "unknown key `clusters` | did you mean `cluster`?",
            "expected an integer from 0 to 255, found \"-1\"",
            "\"fil\" is not a valid value",
            "expected true or false, found \"yes\"",
            "unknown key `nam` | did you mean `name`?",
            "the duration \"20\" has no unit",
            "the key `nodes` is missing",
            "did you mean \"ready\"?",
            "expected a map of from, to, allowEmpty, found a list",
        ];

        let problems = decoding_problems(text);

        assert_eq!(problems.len(), expected.len(), "{problems:#?}");
        for message in expected {
            assert!(
                problems.iter().any(|problem| problem.contains(message)),
                "{message}: {problems:#?}"
            );
        }
    }

    #[test]
    fn a_mistaken_declaration_of_harm_is_led_to_breaks() {
        let task = "version: 2\ntasks:\n- name: a\n  exec: {nodes: cp1, script: x}\n";
        let next_to_name = "next to the `name` of the task";
        for (text, help) in [
            (format!("{task}breaks: {{}}\n"), next_to_name),
            (task.replace("x}", "x, breaks: {}}"), next_to_name),
            (
                format!("{task}  harm: [crash]\n"),
                "`harm` is a key of breaks",
            ),
            (
                format!("{task}invariants: {{off: [damage-lost-member]}}\n"),
                "`breaks` with `harm: [lost-member]`",
            ),
        ] {
            assert_first_problem_contains(&text, help);
        }
    }

    #[test]
    fn alias_bombs_deep_nesting_and_cycles_are_refused() {
        let mut bomb = vec!["a0: &a0 [x,x,x,x,x,x,x,x,x]\n".to_owned()];
        for level in 1..8 {
            let aliases = vec![format!("*a{}", level - 1); 9].join(",");
            bomb.push(format!("a{level}: &a{level} [{aliases}]\n"));
        }
        assert_first_problem_contains(&bomb.concat(), "values with aliases and imports");

        let deep = "[".repeat(100) + &"]".repeat(100);
        assert_first_problem_contains(&deep, "depth of lists and maps");

        assert_first_problem_contains("a: &a [*a]\n", "alias");
    }
}
