//! What a workflow names, and no run of it could test, whatever the flags are.

use serde_json::json;

use joinder_checks::plan::Task;
use joinder_model::event::{Product, Substitution};
use joinder_model::workflow::file::{Problem, YamlNode};
use joinder_model::workflow::{ClusterSpec, Findings, KeyPath};

/// The part of `cluster` that also applies to a cluster that commands create.
pub(super) fn settings_without_nodes(spec: &ClusterSpec) -> ClusterSpec {
    ClusterSpec {
        name: spec.name.clone(),
        offline: spec.offline,
        ..ClusterSpec::default()
    }
}

/// Reports the first key that describes nodes, if no task creates any. `root` is the tree of the workflow.
pub(super) fn check_cluster_is_created(
    spec: &ClusterSpec,
    tasks: &[Task],
    root: &YamlNode,
    findings: &mut Findings<'_>,
) {
    if tasks.iter().any(Task::creates_nodes) {
        return;
    }
    let written = json!(spec);
    let used = json!(settings_without_nodes(spec));

    let mut entries = root.get("cluster").into_iter().flat_map(YamlNode::entries);
    if let Some(entry) = entries.find(|entry| written[&entry.key] != used[&entry.key]) {
        let substitution = Substitution::UnusedCluster {
            key: entry.key.clone(),
        };
        let problem = Problem::at(entry.key_position, substitution.to_string());
        findings.add_errors(vec![problem.with_help(substitution.remedy())]);
    }
}

/// Reports each `when` whose version cannot be known at its time.
pub(super) fn check_conditions(
    spec: &ClusterSpec,
    tasks: &[Task],
    is_watched: bool,
    findings: &mut Findings<'_>,
) {
    let creates_nodes = tasks.iter().any(Task::creates_nodes);
    let never_known: &[Product] = if spec.is_etcd_only() {
        &[Product::Kubernetes]
    } else {
        &[]
    };

    for (index, task) in tasks.iter().enumerate() {
        let has_versions = creates_nodes || (is_watched && index > 0);
        let unknown = UnknownVersions {
            before_step: if has_versions {
                never_known
            } else {
                Product::VARIANTS
            },
            after_step: never_known,
        };
        unknown.check_task(
            task,
            &KeyPath::default().key("tasks").index(index),
            findings,
        );
    }
}

/// A task's own command may create the cluster, so its expectations can know more than its `when`.
struct UnknownVersions<'a> {
    before_step: &'a [Product],
    after_step: &'a [Product],
}

impl UnknownVersions<'_> {
    fn check_task(&self, task: &Task, path: &KeyPath, findings: &mut Findings<'_>) {
        let mut conditions = vec![(task.when.as_ref(), path.clone(), self.before_step)];
        for (key, expectation) in task.expect.by_key() {
            let path = path.key("expect").key(key.as_str());
            conditions.push((expectation.when(), path, self.after_step));
        }

        for (condition, path, unknown) in conditions {
            let is_needed =
                |product: &&Product| condition.is_some_and(|it| it.constraint(**product).is_some());
            if let Some(&product) = unknown.iter().find(is_needed) {
                let subject = format!("task {:?}", task.name);
                let substitution = Substitution::UnknownVersion { subject, product };
                findings.report_with_help(
                    &path.key("when"),
                    substitution.to_string(),
                    substitution.remedy(),
                );
            }
        }

        for (index, inner) in task.group_tasks().iter().enumerate() {
            self.check_task(
                inner,
                &path.key("group").key("tasks").index(index),
                findings,
            );
        }
    }
}
