//! Slow tasks, each reported once.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::case_queries::is_group;
use crate::optional_text::prefix_unless_empty;
use joinder_model::state::{
    Case, ClusterState, CurrentActivity, NodeState, RunState, TaskRecord, TaskState,
};
use joinder_system::clock::{Stamp, human_duration};

/// A task is slow after half of its timeout, and at the latest after this time.
const ALWAYS_SLOW_AFTER: Duration = Duration::from_mins(1);
const MAX_NAMED_NODES: usize = 5;

#[derive(Default)]
pub(crate) struct SlowTasks {
    reported: BTreeSet<TaskId>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TaskId {
    case_index: usize,
    task_index: usize,
}

impl SlowTasks {
    /// Returns a notice for each running task that has become slow, and remembers those tasks, so
    /// that each is reported only once.
    pub(crate) fn take_new_notices(&mut self, run: &RunState, now: Stamp) -> Vec<String> {
        let Some(case) = &run.current_case else {
            return Vec::new();
        };

        let mut notices = Vec::new();
        for task in &case.tasks {
            let TaskState::Running { began } = task.state else {
                continue;
            };
            let elapsed = now.since(began);
            // A group is only slow because of its tasks, which are reported themselves.
            if elapsed < slow_after(task) || is_group(case, task) {
                continue;
            }

            let is_first_notice = self.reported.insert(TaskId {
                case_index: case.index,
                task_index: task.plan.index,
            });
            if is_first_notice {
                let busy_nodes = describe_busy_nodes(&run.cluster, case, now);
                notices.push(describe_slow_task(task, elapsed, &busy_nodes));
            }
        }
        notices
    }
}

/// The time after which a running task counts as slow.
fn slow_after(task: &TaskRecord) -> Duration {
    (task.plan.timeout / 2).min(ALWAYS_SLOW_AFTER)
}

fn describe_slow_task(task: &TaskRecord, elapsed: Duration, busy_nodes: &str) -> String {
    format!(
        "slow: {} has been running for {} (limit {}){}",
        task.plan.name,
        human_duration(elapsed),
        human_duration(task.plan.timeout),
        prefix_unless_empty("; ", busy_nodes)
    )
}

/// Says what the first few busy nodes are doing and for how long, and counts the others.
fn describe_busy_nodes(cluster: &ClusterState, case: &Case, now: Stamp) -> String {
    let mut nodes = Vec::new();
    for (name, node) in cluster.sorted_nodes() {
        nodes.extend(describe_if_busy(case.short_node_name(name), node, now));
    }

    if nodes.len() > MAX_NAMED_NODES {
        let unnamed = nodes.len() - MAX_NAMED_NODES;
        nodes.truncate(MAX_NAMED_NODES);
        nodes.push(format!("and {unnamed} more"));
    }
    nodes.join(", ")
}

/// Says what a node is doing and for how long; `None` if it is idle or was removed.
fn describe_if_busy(name: &str, node: &NodeState, now: Stamp) -> Option<String> {
    let CurrentActivity { activity, since } = node.current_activity()?;
    if node.is_removed || !activity.is_busy() {
        return None;
    }
    Some(format!(
        "{name} in {activity} for {}",
        human_duration(now.since(since))
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::Outcome;
    use joinder_model::state::fixture::{RunFixture, final_state, fixture_time};

    #[test]
    fn a_slow_task_is_reported_once_at_half_its_limit_or_a_minute() {
        for (limit, slow_at) in [(20_u64, 10_u64), (300, 60)] {
            let mut fixture = RunFixture::new();
            fixture.start_case(&[("join", limit)]);
            let started = fixture.start_task(1, "join");
            fixture.start_kubeadm("joinder-control-plane-2", "join");
            let run = final_state(&fixture);
            let mut slow_tasks = SlowTasks::default();
            let [just_before, when_slow, just_after] = [slow_at - 1, slow_at, slow_at + 1]
                .map(|seconds| started.time.after(Duration::from_secs(seconds)));

            assert!(slow_tasks.take_new_notices(&run, just_before).is_empty());

            let notices = slow_tasks.take_new_notices(&run, when_slow);
            assert_eq!(notices.len(), 1);
            assert!(
                notices[0].contains("joinder-control-plane-2 in join begins"),
                "{notices:?}"
            );

            assert!(
                slow_tasks.take_new_notices(&run, just_after).is_empty(),
                "twice"
            );
        }
    }

    #[test]
    fn a_group_leaves_it_to_its_tasks_to_be_slow() {
        let mut fixture = RunFixture::grouped();
        fixture.finish_task(3, "exec in all", Outcome::Passed, false);
        let notices =
            SlowTasks::default().take_new_notices(&final_state(&fixture), fixture_time(120_000));
        assert_eq!(notices.len(), 1, "{notices:?}");
        assert!(
            notices[0].starts_with("slow: join others has been running for"),
            "{notices:?}"
        );
    }
}
