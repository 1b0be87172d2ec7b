//! Makes a plan from the YAML tree of one case.

use std::collections::BTreeMap;
use std::path::Path as File;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Language, Plan, Step, Task, check, client_load, etcd_only};
use crate::cluster::{PodRanges, PodSubnetError, Topology, TopologyError};
use crate::expect::KnownBad;
use crate::image::ImageError;
use crate::image::version::{Version, VersionRequest};
use crate::invariant::Invariants;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::workflow::file::{Node, Problem, decode};
use crate::workflow::{ClusterSpec, Findings, Load, Named, Path, Scalar};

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
    pub vars: Named<Scalar>,
    /// Environment of `cmd` tasks, in addition to joinder's own; `{{ .env.NAME }}` reads it.
    #[serde(default)]
    pub env: Named<Scalar>,
    /// Each combination of its values is one case; `{{ .vars.NAME }}` reads the choice.
    #[serde(default)]
    pub matrix: Named<Vec<Scalar>>,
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

/// The name of a case, and inputs that are not in its YAML.
pub(super) struct Given<'a> {
    /// The file.
    pub(super) file: &'a File,
    /// The case's matrix values.
    pub(super) choice: &'a [(String, String)],
    /// Replaces the cluster's name.
    pub(super) name: Option<&'a str>,
    /// The file's environment for `cmd` tasks.
    pub(super) env: Vec<(String, String)>,
}

/// Plans one case; errors go to `problems`. `whole`: nothing that the tasks could need is missing from the tree because of an error.
/// Returns the plan, if it could be made, and whether the tasks were not checked against each other because some have errors.
pub(super) fn plan(
    root: &Node,
    whole: bool,
    given: Given<'_>,
    problems: &mut Vec<Problem>,
) -> (Option<Plan>, bool) {
    let read = decode::<Workflow>(root, problems);
    let Some(mut case) = read.value else {
        return (None, false);
    };
    let mut findings = Findings::new(root, problems);
    let topology = topology(&case.cluster, given.name, &mut findings);
    texts(&case.cluster, &mut findings);
    etcd_only::ignored_settings(&case.cluster, &mut findings);
    client_load::check(&case.load, &mut findings);
    // what a task seems to lack may have been left out because of an error
    if !whole || !read.whole {
        return (None, true);
    }
    let path = Path::default().key("tasks");
    if case.tasks.is_empty() {
        findings.wrong(&path, "the workflow has no tasks");
    }
    number(
        &mut case.tasks,
        &path,
        &mut 0,
        &mut BTreeMap::new(),
        &mut findings,
    );
    let Some(topology) = topology else {
        return (None, true);
    };
    check::known_bad(&case.known_bad, &case.tasks, &mut findings);
    check::tasks(
        &case.tasks,
        &topology,
        &case.cluster,
        &case.load,
        &mut findings,
    );
    let stem = given.file.file_stem().unwrap_or_default().to_string_lossy();
    let choice = given
        .choice
        .iter()
        .fold(String::new(), |text, (name, value)| {
            format!("{text} {name}={value}")
        });
    let plan = Plan {
        workflow: root.json(&["vars", "env"]),
        language: Language::V2,
        file: given.file.display().to_string(),
        case: format!("{stem}{choice}"),
        choice: given.choice.to_vec(),
        summary: case.summary,
        env: given.env,
        cluster: case.cluster,
        topology,
        load: case.load,
        known_bad: case.known_bad,
        invariants: case.invariants,
        tasks: case.tasks,
    };
    if let Some(Ok(version)) = plan
        .cluster
        .kubernetes
        .as_deref()
        .map(VersionRequest::parse)
        && let Err(why) = plan.supported_by(&version.oldest(), None)
    {
        findings.wrong(&Path::default().key("cluster").key("kubernetes"), why);
    }
    (Some(plan), false)
}

/// Numbers the tasks (those of a group after it) and checks their names. A name that an imported file repeats gets a number.
fn number(
    tasks: &mut [Task],
    list: &Path,
    last: &mut usize,
    names: &mut BTreeMap<String, usize>,
    findings: &mut Findings<'_>,
) {
    for (at, task) in tasks.iter_mut().enumerate() {
        let path = list.index(at);
        *last += 1;
        task.index = *last;
        if task.name.trim().is_empty() {
            findings.wrong_with(
                &path,
                "this task has no name",
                "add `name: …`, which logs and reports show",
            );
        } else if task.name.contains(char::is_control) {
            findings.wrong(
                &path.key("name"),
                format!(
                    "the name {:?} contains a character that would break log lines",
                    task.name
                ),
            );
        } else if names.contains_key(&task.name) && !findings.is_imported(&path.key("name")) {
            findings.wrong(
                &path.key("name"),
                format!("an earlier task is already named {:?}", task.name),
            );
        } else if names.contains_key(&task.name) {
            task.name = numbered_name(&task.name, names);
        }
        names.entry(task.name.clone()).or_insert(1);
        if let Step::Group(group) = &mut task.step {
            number(
                &mut group.tasks,
                &path.key("group").key("tasks"),
                last,
                names,
                findings,
            );
        }
    }
}

/// A free name such as `join (2)`. `names` has the last number that each name has got.
fn numbered_name(name: &str, names: &mut BTreeMap<String, usize>) -> String {
    loop {
        let number = names.entry(name.to_owned()).or_insert(1);
        *number += 1;
        let numbered = format!("{name} ({number})");
        if !names.contains_key(&numbered) {
            return numbered;
        }
    }
}

/// Checks versions and kubeadm documents, whose format the types do not check.
fn texts(spec: &ClusterSpec, findings: &mut Findings<'_>) {
    let at = Path::default().key("cluster");
    let kubernetes = spec
        .kubernetes
        .as_deref()
        .and_then(|version| VersionRequest::parse(version).err());
    let etcd = spec
        .etcd
        .version
        .as_deref()
        .and_then(|version| Version::etcd(version).err());
    for (at, error) in [
        (at.key("kubernetes"), kubernetes),
        (at.key("etcd").key("version"), etcd),
    ] {
        if let Some(ImageError::Version {
            what,
            given,
            why,
            like,
        }) = error
        {
            findings.wrong_with(
                &at,
                format!("{given:?} is not a {what}: {why}"),
                format!("write it as in {like}"),
            );
        }
    }
    if let Err(why) = KubeadmOverrides::of(spec.kubeadm.as_deref()) {
        findings.wrong(&at.key("kubeadm"), why);
    }
}

fn topology(
    spec: &ClusterSpec,
    name: Option<&str>,
    findings: &mut Findings<'_>,
) -> Option<Topology> {
    let tell = |all: Vec<TopologyError>| {
        all.iter()
            .for_each(|error| findings.wrong(&error.at, error.to_string()))
    };
    let mut topology = Topology::of(spec, name).map_err(tell).ok()?;

    if let Err(error) = set_pod_subnet(&mut topology, spec) {
        findings.wrong(
            &Path::default().key("cluster").key("kubeadm"),
            error.to_string(),
        );
    }
    Some(topology)
}

/// Takes the pods' subnet from kubeadm's documents, if it has a range for each node. [`texts`] reports documents that cannot be read.
fn set_pod_subnet(topology: &mut Topology, spec: &ClusterSpec) -> Result<(), PodSubnetError> {
    let settings = KubeadmOverrides::of(spec.kubeadm.as_deref())
        .unwrap_or_default()
        .pod_settings()?;
    let wanted = Topology {
        pod_subnet: settings.subnet,
        ..topology.clone()
    };
    wanted.pod_ranges(wanted.subnet, &PodRanges::new())?;

    *topology = wanted;
    topology.warnings.extend(settings.warnings);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workflow::file::{Dialect, Sources};

    fn problems(text: &str) -> Vec<String> {
        let (mut sources, mut problems) = (Sources::default(), Vec::new());
        match sources.parse("x.yaml".as_ref(), text) {
            Ok(tree) => drop(decode::<Workflow>(
                &tree.read_as(Dialect::Yaml12, text, &mut problems),
                &mut problems,
            )),
            Err(problem) => problems.push(problem),
        }
        problems
            .into_iter()
            .map(|p| format!("{} | {}", p.what, p.help.unwrap_or_default()))
            .collect()
    }

    #[test]
    fn every_misfit_is_found_and_what_follows_from_one_is_not() {
        let text = "version: two\nclusters: {}\ncluster: {workers: -1, discovery: fil}\ntasks:\n- name: a\n  init: {}\n  force: yes\n- nam: b\n  timeout: 20\n  exec: {command: [x]}\n- name: c\n  wait: {until: redy}\n- name: d\n  copy: [a, b]\n";
        let found = problems(text);
        let wanted = [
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
        assert_eq!(found.len(), wanted.len(), "{found:#?}");
        for wanted in wanted {
            assert!(
                found.iter().any(|f| f.contains(wanted)),
                "{wanted}: {found:#?}"
            );
        }
    }

    #[test]
    fn bombs_and_depths_are_refused() {
        let bomb: String = (1..8).fold("a0: &a0 [x,x,x,x,x,x,x,x,x]\n".to_owned(), |text, n| {
            let aliases = vec![format!("*a{}", n - 1); 9].join(",");
            text + &format!("a{n}: &a{n} [{aliases}]\n")
        });
        assert!(
            problems(&bomb)[0].contains("values with aliases and imports"),
            "{:?}",
            problems(&bomb)
        );
        let deep = "[".repeat(100) + &"]".repeat(100);
        assert!(
            problems(&deep)[0].contains("depth of lists and maps"),
            "{:?}",
            problems(&deep)
        );
        assert!(
            problems("a: &a [*a]\n")[0].contains("alias"),
            "{:?}",
            problems("a: &a [*a]\n")
        );
    }
}
