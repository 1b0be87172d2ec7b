//! What only `lint` looks for: mistakes in a workflow's configuration for kubeadm. A run leaves them to kubeadm itself.

use joinder_checks::plan::{Plan, Step, Task};
use joinder_cluster::config_file::{self, InlineMistakes};
use joinder_model::workflow::{ClusterSpec, Findings, KeyPath};

/// Reports what kubeadm would refuse, and warns of other mistakes. `written` is the `cluster` section as the file has it.
pub(super) fn check_documents(plan: &Plan, written: &ClusterSpec, findings: &mut Findings<'_>) {
    let is_failure_expected = expects_kubeadm_to_fail(plan);

    if let Some(errors) = plan
        .config
        .as_ref()
        .and_then(config_file::ConfigReport::refusals_as_errors)
        && !is_failure_expected
    {
        findings.report_named_file(&KeyPath::default().key("cluster").key("kubeadm"), &errors);
    }

    for path in paths_of_documents(written, &plan.tasks) {
        let documents = findings.parse_embedded_yaml(&path);
        let InlineMistakes {
            refusals,
            hazards,
            warnings,
        } = config_file::check_inline_documents(documents, &plan.cluster);

        findings.add_warnings(warnings);
        if !is_failure_expected {
            findings.add_warnings(hazards);
            findings.add_errors(refusals);
        }
    }
}

/// Whether a mistake in the configuration may be the point of the workflow.
fn expects_kubeadm_to_fail(plan: &Plan) -> bool {
    !plan.known_bad.is_empty()
        || !plan.invariants.violated.is_empty()
        || plan.all_tasks().any(|task| {
            task.expects_failed_joins() || (task.ignore_error && may_read_documents(task))
        })
}

/// A clean-up command whose error is ignored says nothing about kubeadm.
fn may_read_documents(task: &Task) -> bool {
    let runs_kubeadm = matches!(
        task.step,
        Step::Init(_)
            | Step::Join(_)
            | Step::Scale(_)
            | Step::Replace(_)
            | Step::Upgrade(_)
            | Step::Capi(_)
            | Step::Install(_)
    );
    runs_kubeadm || task.group_tasks().iter().any(may_read_documents)
}

/// The keys `kubeadm` of the cluster, of its nodes, and of the steps.
fn paths_of_documents(cluster: &ClusterSpec, tasks: &[Task]) -> Vec<KeyPath> {
    let root = KeyPath::default();
    let cluster_path = root.key("cluster");

    let mut paths = vec![cluster_path.key("kubeadm")];
    for index in 0..cluster.nodes.len() {
        paths.push(cluster_path.key("nodes").index(index).key("kubeadm"));
    }
    add_paths_in_tasks(tasks, &root, &mut paths);
    paths
}

/// `parent` is the path of the workflow or the group that has these tasks.
fn add_paths_in_tasks(tasks: &[Task], parent: &KeyPath, paths: &mut Vec<KeyPath>) {
    for (index, task) in tasks.iter().enumerate() {
        let path = parent.key("tasks").index(index);
        if matches!(task.step, Step::Join(_)) {
            paths.push(path.key("join").key("kubeadm"));
        }
        add_paths_in_tasks(task.group_tasks(), &path.key("group"), paths);
    }
}
