//! Makes a plan from the YAML tree of one case.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Language, Plan, Step, Task, client_load, etcd_only, known_bad, task_checker};
use crate::cluster::{PodRanges, PodSubnetError, Topology};
use crate::expect::KnownBad;
use crate::image::ImageError;
use crate::image::version::{Version, VersionRequest};
use crate::invariant::Invariants;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::workflow::file::{Problem, YamlNode, decode};
use crate::workflow::{ClusterSpec, Findings, KeyPath, Load, OrderedMap, Scalar};

/// A workflow of joinder: which cluster is created, what is done to it, and what is expected.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Workflow {
    /// The language's version: 2.
    pub version: u32,
    /// One line on what it shows.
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
    /// Versions that are known to fail, and how.
    #[serde(default)]
    pub known_bad: Vec<KnownBad>,
    /// What must hold at every sample. Default: all invariants.
    #[serde(default)]
    pub invariants: Invariants,
    /// What is done, in order.
    pub tasks: Vec<Task>,
}

impl Workflow {
    /// Makes a cluster with Kubernetes fast if the command line asks for it, and gives a fast cluster its lighter load.
    fn apply_fast_mode(&mut self, is_flag_set: bool) {
        let has_kubernetes = self.cluster.etcd.members.is_none();
        self.cluster.fast |= is_flag_set && has_kubernetes;

        if self.cluster.fast {
            self.load.lower_default_rate();
        }
    }
}

/// The name of a case, and inputs that are not in its YAML.
pub(super) struct CaseInputs<'a> {
    pub(super) file: &'a std::path::Path,
    pub(super) matrix_values: &'a [(String, String)],
    /// Replaces the name in the file.
    pub(super) cluster_name: Option<&'a str>,
    /// Whether the command line asks for a fast cluster.
    pub(super) fast: bool,
    /// The file's environment for `cmd` tasks.
    pub(super) env: Vec<(String, String)>,
    /// False if an error has removed something from the tree that the tasks could need.
    pub(super) is_tree_complete: bool,
}

impl CaseInputs<'_> {
    /// The file's name without extension, then the matrix values.
    fn case_name(&self) -> String {
        let stem = self.file.file_stem().unwrap_or_default();
        let mut words = vec![stem.to_string_lossy().into_owned()];
        for (axis, value) in self.matrix_values {
            words.push(format!("{axis}={value}"));
        }
        words.join(" ")
    }
}

/// Why a case has no plan. The errors behind it are among the problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NoPlan {
    /// The tree is not a workflow at all.
    Unreadable,
    /// Errors kept the tasks from being checked against each other.
    TasksUnchecked,
}

/// Makes the plan of one case from its YAML tree, in which templates are already evaluated. It decodes the tree, and checks first the
/// cluster and then the tasks.
///
/// All errors are added to `problems`. There can be some even if a plan is returned.
pub(super) fn plan_case(
    root: &YamlNode,
    inputs: CaseInputs<'_>,
    problems: &mut Vec<Problem>,
) -> Result<Plan, NoPlan> {
    let decoded = decode::<Workflow>(root, problems);
    let mut workflow = decoded.value.ok_or(NoPlan::Unreadable)?;
    let mut findings = Findings::new(root, problems);
    workflow.apply_fast_mode(inputs.fast);

    let topology = plan_topology(&workflow.cluster, inputs.cluster_name, &mut findings);
    check_cluster_texts(&workflow.cluster, &mut findings);
    etcd_only::check_ignored_settings(&workflow.cluster, &mut findings);
    client_load::check_load(&workflow.load, &mut findings);

    // If an error has caused a part of the file to be dropped, checking the tasks against each other would give false errors.
    if !inputs.is_tree_complete || !decoded.is_complete {
        return Err(NoPlan::TasksUnchecked);
    }

    number_all_tasks(&mut workflow.tasks, &mut findings);
    let Some(topology) = topology else {
        return Err(NoPlan::TasksUnchecked);
    };
    known_bad::check_entries(&workflow.known_bad, &workflow.tasks, &mut findings);
    task_checker::check_tasks(
        &workflow.tasks,
        &topology,
        &workflow.cluster,
        &workflow.load,
        &mut findings,
    );

    // The plan keeps the case as a workflow that can run by itself. Its templates are evaluated, so it has no use for their inputs.
    let omitted_keys = ["vars", "env"];
    let plan = Plan {
        workflow: root.to_json(&omitted_keys),
        language: Language::V2,
        file: inputs.file.display().to_string(),
        case: inputs.case_name(),
        matrix_values: inputs.matrix_values.to_vec(),
        summary: workflow.summary,
        env: inputs.env,
        cluster: workflow.cluster,
        topology,
        load: workflow.load,
        known_bad: workflow.known_bad,
        invariants: workflow.invariants,
        tasks: workflow.tasks,
        line_warnings: Vec::new(),
    };
    check_supported_by_kubernetes(&plan, &mut findings);
    Ok(plan)
}

/// Gives all tasks of a workflow their indexes. Reports a workflow without tasks, and names of tasks that are invalid or repeated.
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
    /// Gives each task of a list the next index, and checks its name. The tasks of a group are numbered right after the group.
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

    /// Checks that a task's name is printable and unique, and remembers it. If a task from an imported file repeats a name, that is no
    /// error: the name is changed to one such as `join (2)`.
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

    /// Returns the first of `NAME (2)`, `NAME (3)`, … that no task has yet. The search continues where the previous one for this name
    /// has ended; the name without a number counts as the first.
    fn next_free_name(&mut self, name: &str) -> String {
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

/// Checks versions and kubeadm documents, whose format the types do not check.
fn check_cluster_texts(spec: &ClusterSpec, findings: &mut Findings<'_>) {
    let path = KeyPath::default().key("cluster");

    if let Some(version) = &spec.kubernetes
        && let Err(error) = VersionRequest::parse(version)
    {
        report_invalid_version(&error, &path.key("kubernetes"), findings);
    }
    if let Some(version) = &spec.etcd.version
        && let Err(error) = Version::parse_etcd(version)
    {
        report_invalid_version(&error, &path.key("etcd").key("version"), findings);
    }
    if let Err(error) = KubeadmOverrides::from_documents(spec.kubeadm.as_deref()) {
        findings.report(&path.key("kubeadm"), error.to_string());
    }
}

/// Reports the error from parsing a version, with its example as advice. Parsing gives no other kind of [`ImageError`].
fn report_invalid_version(error: &ImageError, path: &KeyPath, findings: &mut Findings<'_>) {
    if let ImageError::InvalidVersionOrName {
        subject,
        given,
        reason,
        example,
    } = error
    {
        findings.report_with_help(
            path,
            format!("{given:?} is not a valid {subject}: {reason}"),
            format!("write it as in {example}"),
        );
    }
}

/// If the file names a version of Kubernetes, checks that the oldest release that fits it can carry out the plan. The version of etcd is
/// not known before the image is.
fn check_supported_by_kubernetes(plan: &Plan, findings: &mut Findings<'_>) {
    if let Some(version) = &plan.cluster.kubernetes
        && let Ok(request) = VersionRequest::parse(version)
        && let Err(error) = plan.check_supported_by(&request.oldest_release(), None)
    {
        let path = KeyPath::default().key("cluster").key("kubernetes");
        findings.report(&path, error.to_string());
    }
}

/// Lays out the cluster's nodes, with their names and addresses. Errors are reported; after one in the nodes, the result is `None`.
fn plan_topology(
    spec: &ClusterSpec,
    cluster_name: Option<&str>,
    findings: &mut Findings<'_>,
) -> Option<Topology> {
    let mut topology = match Topology::from_spec(spec, cluster_name) {
        Ok(topology) => topology,
        Err(errors) => {
            for error in errors {
                findings.report(&error.path, error.to_string());
            }
            return None;
        }
    };

    if let Err(error) = set_pod_subnet(&mut topology, spec) {
        findings.report(
            &KeyPath::default().key("cluster").key("kubeadm"),
            error.to_string(),
        );
    }
    Some(topology)
}

/// Copies the pod subnet from the workflow's kubeadm configuration into the topology. If the subnet cannot be divided into a range for
/// each node, that is an error, and the topology stays as it is.
fn set_pod_subnet(topology: &mut Topology, spec: &ClusterSpec) -> Result<(), PodSubnetError> {
    // documents that cannot be read are reported by `check_cluster_texts`
    let overrides = KubeadmOverrides::from_documents(spec.kubeadm.as_deref()).unwrap_or_default();
    let settings = overrides.pod_settings()?;

    let candidate = Topology {
        pod_subnet: settings.subnet,
        ..topology.clone()
    };
    // The ranges are computed only to see that this is possible. They must avoid the network of the node containers.
    let node_network = candidate.subnet;
    let assigned_ranges = PodRanges::new();
    candidate.pod_ranges(node_network, &assigned_ranges)?;

    *topology = candidate;
    topology.warnings.extend(settings.warnings);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workflow::file::{Dialect, Sources};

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
            "expected a whole number, 0 or more, found \"two\"",
            "unknown key `clusters` | did you mean `cluster`?",
            "expected a whole number from 0 to 255, found \"-1\"",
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
