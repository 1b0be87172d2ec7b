//! Slow tasks, each reported once.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::state::{State, TaskState};
use crate::sys::clock::{Stamp, human};
use crate::text::style::unless_empty;

/// A task is slow after this time, whatever its limit.
const SLOW: Duration = Duration::from_mins(1);
/// Maximum number of nodes to name.
const MOST_NODES: usize = 5;

/// What was reported: indexes of cases and tasks.
#[derive(Default)]
pub(crate) struct Slow(BTreeSet<(usize, usize)>);

impl Slow {
    /// Tasks that have become slow, with the current work of the nodes.
    pub(crate) fn notices(&mut self, run: &State, now: Stamp) -> Vec<String> {
        let Some(case) = &run.case else {
            return Vec::new();
        };
        let mut notices = Vec::new();
        for task in &case.tasks {
            // a group is only slow because of its tasks, which are reported themselves
            let is_group = case
                .tasks
                .iter()
                .any(|other| other.plan.group == Some(task.plan.index));
            let TaskState::Running { began } = task.state else {
                continue;
            };
            if !is_group
                && now.since(began) >= (task.plan.limit / 2).min(SLOW)
                && self.0.insert((case.index, task.plan.index))
            {
                let (took, limit) = (human(now.since(began)), human(task.plan.limit));
                notices.push(format!(
                    "slow: {} has been running for {took} (limit {limit}){}",
                    task.plan.name,
                    doing(run, now)
                ));
            }
        }
        notices
    }
}

fn doing(run: &State, now: Stamp) -> String {
    let short = |name| run.case.as_ref().map_or(name, |case| case.short(name));
    let busy = run
        .cluster
        .sorted()
        .into_iter()
        .filter(|(_, node)| !node.gone)
        .filter_map(|(name, node)| {
            let (activity, since) = node.activity()?;
            activity.is_busy().then(|| {
                format!(
                    "{} in {activity} for {}",
                    short(name),
                    human(now.since(since))
                )
            })
        });
    let mut nodes: Vec<String> = busy.collect();
    if nodes.len() > MOST_NODES {
        let more = nodes.split_off(MOST_NODES).len();
        nodes.push(format!("and {more} more"));
    }
    unless_empty("; ", &nodes.join(", "), "")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Outcome;
    use crate::state::fixture::{Script, run_of, stamp};

    #[test]
    fn a_slow_task_is_reported_once_at_half_its_limit_or_a_minute() {
        for (limit, slow_at) in [(20_u64, 10_u64), (300, 60)] {
            let mut script = Script::new();
            script.start_case(&[("join", limit)]);
            let started = script.starts(1, "join");
            script.kubeadm("joinder-control-plane-2", "join");
            let (run, mut slow) = (run_of(&script), Slow::default());
            let after = |s: u64| Stamp {
                mono: started.at.mono + s * 1_000_000_000,
                ..started.at
            };
            assert!(slow.notices(&run, after(slow_at - 1)).is_empty());
            let notices = slow.notices(&run, after(slow_at));
            assert_eq!(notices.len(), 1);
            assert!(
                notices[0].contains("joinder-control-plane-2 in join begins"),
                "{notices:?}"
            );
            assert!(slow.notices(&run, after(slow_at + 1)).is_empty(), "twice");
        }
    }

    #[test]
    fn a_group_leaves_it_to_its_tasks_to_be_slow() {
        let mut script = Script::grouped();
        script.ends(3, "exec in all", Outcome::Passed, false);
        let notices = Slow::default().notices(&run_of(&script), stamp(120_000));
        assert_eq!(notices.len(), 1, "{notices:?}");
        assert!(
            notices[0].starts_with("slow: join others has been running for"),
            "{notices:?}"
        );
    }
}
