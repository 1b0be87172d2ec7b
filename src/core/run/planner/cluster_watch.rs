//! Plans the watch of a cluster that a workflow's commands create. Which cluster that is only shows while they run.

use super::PlanOptions;
use joinder_checks::plan::{Step, Task};
use joinder_cluster::{DEFAULT_CLUSTER_NAME, Topology};
use joinder_model::event::{ClusterWatch, JobKind};
use joinder_model::workflow::ClusterSpec;

/// `None` if the tasks create nodes themselves, or if there is neither a command nor the name of a cluster.
pub(crate) fn plan_cluster_watch(
    tasks: &[Task],
    name_in_file: Option<&String>,
    job: JobKind,
    options: &PlanOptions,
) -> Option<ClusterWatch> {
    let cluster = options.watch.cluster.as_ref().or(name_in_file);
    let all_tasks = || tasks.iter().flat_map(Task::with_group_tasks);
    let has_command = all_tasks().any(|task| matches!(task.step, Step::Cmd(_)));
    let expects_cluster =
        all_tasks().any(|task| task.breaks.is_some() || task.expect.by_key().next().is_some());

    let may_get_cluster = has_command || cluster.is_some();
    (may_get_cluster && !tasks.iter().any(Task::creates_nodes)).then(|| ClusterWatch {
        cluster: cluster.cloned(),
        is_enforced: options.watch.is_enforced,
        job: Some(job),
        expects_cluster,
    })
}

/// kind allows names that joinder's own nodes cannot have, such as `e2e-1.36`. No node of a watching plan is ever created, so these
/// options give them another name.
pub(crate) fn rename_unused_nodes(
    options: &PlanOptions,
    watch: Option<&ClusterWatch>,
) -> PlanOptions {
    let is_only_for_kind = |name: &str| {
        is_allowed_by_kind(name)
            && Topology::from_spec(&ClusterSpec::default(), Some(name)).is_err()
    };

    let mut options = options.clone();
    if watch
        .and_then(|watch| watch.cluster.as_deref())
        .is_some_and(is_only_for_kind)
    {
        options.cluster_name = Some(DEFAULT_CLUSTER_NAME.to_owned());
    }
    options
}

pub(super) fn is_allowed_by_kind(name: &str) -> bool {
    let is_allowed = |c: char| matches!(c, 'a'..='z' | '0'..='9' | '.' | '-');
    !name.is_empty() && name.chars().all(is_allowed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planner::plan_text;
    use joinder_model::workflow::Problems;

    fn plan_watch(workflow: &str, flag: Option<&str>) -> Result<Option<ClusterWatch>, Problems> {
        let mut options = PlanOptions::default();
        options.watch.cluster = flag.map(str::to_owned);
        options.cluster_name = flag.map(str::to_owned);
        let mut file = plan_text("w.yaml".as_ref(), workflow, &options, None)?;
        Ok(file.plans.remove(0).watch)
    }

    fn watched_name(workflow: &str, flag: Option<&str>) -> Option<String> {
        plan_watch(workflow, flag).unwrap().unwrap().cluster
    }

    #[test]
    fn the_text_of_a_command_names_no_cluster() {
        let workflow =
            "{version: 2, tasks: [{name: a, cmd: kind, args: [create, cluster, --name, a]}]}";
        assert_eq!(watched_name(workflow, None), None);
    }

    #[test]
    fn the_flag_wins_over_the_file_and_both_take_any_name_of_kind() {
        let workflow = "{version: 2, cluster: {name: e2e-1.36}, tasks: [{name: a, cmd: ./e2e.sh}]}";
        let long_name = "a".repeat(50);

        assert_eq!(watched_name(workflow, None).unwrap(), "e2e-1.36");
        for name in ["flag", "a.b", "a-", &long_name] {
            assert_eq!(watched_name(workflow, Some(name)).unwrap(), name);
        }
        assert!(plan_watch(workflow, Some("Upper")).is_err());
    }

    #[test]
    fn a_workflow_with_nodes_of_its_own_watches_no_others() {
        let workflow = "{version: 2, tasks: [{name: a, init: {}}, {name: b, cmd: kind, args: [create, cluster]}]}";
        assert_eq!(plan_watch(workflow, Some("flag")).unwrap(), None);
        assert!(plan_watch(workflow, Some("a.b")).is_err());
    }
}
