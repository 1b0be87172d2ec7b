//! When a case has last shown that its cluster works. What came after that is the first place to look for the reason of a failure.

use super::{Case, KubeadmCommand, TaskRecord};
use crate::event::{ExpectationKey, Verdict};
use joinder_system::clock::Stamp;

impl Case {
    /// The end of the last task up to `time` that has shown a healthy cluster, or else the start of the case.
    pub fn last_healthy_before(&self, time: Stamp) -> Stamp {
        self.tasks
            .iter()
            .filter(|task| self.shows_healthy_cluster(task))
            .filter_map(|task| task.run_time?.end)
            .filter(|end| *end <= time)
            .max()
            .unwrap_or(self.began)
    }

    /// The end of the last successful `kubeadm init` up to `time`, or else the start of the case. Components log errors until then, in any
    /// cluster.
    pub fn end_of_start_before(&self, time: Stamp) -> Stamp {
        let commands = self.history.commands.iter();
        commands
            .filter(|command| {
                command.has_succeeded() && command.args().subcommand() == Some("init")
            })
            .filter_map(|command| Some(command.end.as_ref()?.time))
            .filter(|end| *end <= time)
            .max()
            .unwrap_or(self.began)
    }

    /// The start of the stage in which a drill has failed. The reboots before it have caused errors too, from which the cluster has
    /// recovered.
    pub fn start_of_failed_drill_stage(&self) -> Option<Stamp> {
        let mut nodes = self.drills.iter().flat_map(|drill| &drill.nodes);
        nodes.find_map(|node| node.failing_since)
    }

    /// An `init` does not: it also succeeds with an endpoint that leads nowhere.
    fn shows_healthy_cluster(&self, task: &TaskRecord) -> bool {
        let judgements = || task.verdicts.iter().map(|check| &check.judgement);
        if task.step_error().is_some()
            || judgements().any(|judgement| judgement.verdict > Verdict::Pass)
        {
            return false;
        }

        let has_met_expectation = judgements().any(|judgement| {
            let key = judgement.name.expectation_key();
            judgement.verdict == Verdict::Pass
                && matches!(key, Some(ExpectationKey::Nodes | ExpectationKey::Members))
        });
        let mut commands = self.history.commands.iter();
        has_met_expectation || commands.any(|command| is_successful_join_of(task, command))
    }
}

/// A script that has joined a node may have gone on to break something, so only a step's own command counts.
fn is_successful_join_of(task: &TaskRecord, command: &KubeadmCommand) -> bool {
    let is_in_task = task
        .run_time
        .is_some_and(|run_time| run_time.ending_by(command.began).contains(command.began));
    is_in_task
        && command.pid.is_none()
        && command.has_succeeded()
        && command.args().subcommand() == Some("join")
}
