//! Plans and tasks that many tests run.

use std::time::Duration;

use joinder_checks::plan::{Plan, Step, Task};
use joinder_model::workflow::{DurationSpec, Selector};
use joinder_run::kinder_language;
use joinder_run::planner::PlanOptions;
use joinder_steps::step::{Wait, WaitFor};

/// Plans the first case of a workflow. The load is off unless the text has a `load:` key.
pub(crate) fn plan(text: &str) -> Plan {
    let mut planned =
        kinder_language::plan_workflow_text("test.yaml".as_ref(), text, &PlanOptions::default())
            .unwrap_or_else(|problems| panic!("{problems}"));
    let mut plan = planned.plans.remove(0);

    // A load would fill hours of virtual time with calls.
    if !text.contains("load:") {
        plan.load.off = true;
    }
    plan
}

/// The tasks `create`, `init`, `join` and `delete`, with expectations, for three control planes and a worker.
pub(crate) fn standard_plan(cluster_name: &str, join_order: &str) -> Plan {
    plan(&format!(
        "{{version: 2, cluster: {{name: {cluster_name}, controlPlanes: 3, workers: 1}}, tasks: [
           {{name: create, timeout: 5m, create: {{}}}},
           {{name: init, timeout: 5m, init: {{}}, expect: {{members: {{voters: 1}}}}}},
           {{name: join, timeout: 5m, join: {{order: {join_order}}},
             expect: {{members: {{voters: 3, learners: 0}}, promotion: {{max: 30s}}, nodes: {{ready: 4, within: 10s}}}}}},
           {{name: delete, force: true, delete: {{}}}}]}}"
    ))
}

/// A task with a timeout of five minutes. It gets its index when it is put into a plan, by [`numbered`].
pub(crate) fn task(name: &str, step: Step) -> Task {
    Task {
        timeout: DurationSpec(Duration::from_mins(5)),
        ..Task::new(name, step)
    }
}

/// Parses selectors of nodes, such as `cp2` or `workers`.
pub(crate) fn selector(words: &[&str]) -> Selector {
    Selector(
        words
            .iter()
            .map(|word| word.parse().expect("a selector"))
            .collect(),
    )
}

pub(crate) fn wait_for_time(time: Duration) -> Step {
    Step::Wait(Wait {
        what: WaitFor::Time(DurationSpec(time)),
        nodes: None,
        within: None,
        allow_empty: false,
    })
}

/// The tasks `init` and `join` for a cluster `one` of three control planes and a worker, and then these tasks.
pub(crate) fn plan_after_join(tasks: Vec<Task>) -> Plan {
    plan_after_join_of_size(3, 1, tasks)
}

/// Like [`plan_after_join`], for a cluster of another size. A cluster of one node has no task `join`.
pub(crate) fn plan_after_join_of_size(control_planes: u8, workers: u8, tasks: Vec<Task>) -> Plan {
    let join = if control_planes + workers > 1 {
        ", {name: join, join: {}}"
    } else {
        ""
    };
    let mut plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: {control_planes}, workers: {workers}, loadBalancer: true}},
          tasks: [{{name: init, init: {{}}}}{join}]}}"
    ));

    plan.tasks.extend(tasks);
    numbered(plan)
}

/// A plan of only these tasks, for steps that need no cluster.
pub(crate) fn plan_without_cluster(tasks: Vec<Task>) -> Plan {
    let mut plan = plan_after_join_of_size(1, 0, Vec::new());
    plan.tasks = tasks;
    numbered(plan)
}

/// Gives the tasks their indexes as the planner does: from 1, with the tasks of a group right after the group.
pub(crate) fn numbered(mut plan: Plan) -> Plan {
    let mut index = 0;
    for task in &mut plan.tasks {
        index += 1;
        task.index = index;
        if let Step::Group(group) = &mut task.step {
            for inner in &mut group.tasks {
                index += 1;
                inner.index = index;
            }
        }
    }
    plan
}
