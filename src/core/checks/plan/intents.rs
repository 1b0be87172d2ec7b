//! What a task intends as a whole. Steps that stop etcd for a while, and faults, publish that themselves.

use super::task::{Step, Task};
use crate::expect::Joins;
use joinder_cluster::selects_by_events;
use joinder_model::event::{Harm, IntentSource};
use joinder_model::state::ClusterState;
use joinder_model::workflow::{Residue, Selector, SelectorTerm};

const HARM_OF_FAILED_JOIN: [Harm; 2] = [Harm::FailedKubeadm, Harm::UnstartedLearner];
const HARM_OF_DELETION: [Harm; 4] = [
    Harm::Outage,
    Harm::Crash,
    Harm::LostMember,
    Harm::LostWrites,
];

/// Harm that is intended from the start of a task until its end.
#[derive(Clone, Debug)]
pub struct PlannedIntent {
    pub source: IntentSource,
    /// `None` for every node, also those of an external etcd.
    nodes: Option<Selector>,
    pub harm: Vec<Harm>,
}

impl PlannedIntent {
    pub fn select_nodes(&self, state: &ClusterState) -> Vec<String> {
        let mut names: Vec<String> = state.nodes.keys().cloned().collect();
        if let Some(selector) = &self.nodes {
            names.retain(|name| selects_by_events(selector, name, state));
        }
        names
    }
}

impl Task {
    pub fn planned_intents(&self) -> Vec<PlannedIntent> {
        let index = self.index;
        let of_task = |nodes: Option<&Selector>, harm: &[Harm]| PlannedIntent {
            source: IntentSource::Task { index },
            nodes: nodes.cloned(),
            harm: harm.to_vec(),
        };
        let allowed = |nodes: Option<&SelectorTerm>, harm: &[Harm]| PlannedIntent {
            source: IntentSource::Expectation { index },
            nodes: nodes.map(|node| Selector(vec![node.clone()])),
            harm: harm.to_vec(),
        };

        let mut intents = Vec::new();
        if let Some(breaks) = &self.breaks {
            intents.push(of_task(Some(&breaks.nodes), &breaks.harm));
        }
        match &self.step {
            Step::Member(member) if member.added_voter().is_some() => {
                intents.push(of_task(member.added_voter(), &[Harm::UnstartedVoter]));
            }
            Step::Capi(capi) if capi.delete => intents.push(of_task(None, &HARM_OF_DELETION)),
            _ => {}
        }

        match &self.expect.joins {
            Some(Joins::Oracle) => intents.push(allowed(None, &HARM_OF_FAILED_JOIN)),
            Some(Joins::Failing(failures)) => {
                for (node, failure) in failures {
                    intents.push(allowed(Some(node), &HARM_OF_FAILED_JOIN));
                    if failure.residue == Some(Residue::Voter) {
                        intents.push(allowed(Some(node), &[Harm::UnstartedVoter]));
                    }
                }
            }
            Some(Joins::Ok) | None => {}
        }
        // The expectation limits the loss, but only if it is judged and counts.
        let mut allowed_loss = self.expect.lost_writes.iter();
        if !self.ignore_error && allowed_loss.any(|lost| lost.max > 0 && lost.when.is_none()) {
            intents.push(allowed(None, &[Harm::LostWrites]));
        }
        intents
    }

    /// Whether it, or its group, is about to discard acknowledged writes on purpose, so that they must be read back first.
    pub fn discards_writes(&self, state: &ClusterState) -> bool {
        let is_left_alone = |voter: &String| {
            let is_reset_now = self.with_group_tasks().any(|task| match &task.step {
                Step::Reset(reset) => {
                    reset.runs_kubeadm() && selects_by_events(&reset.nodes, voter, state)
                }
                _ => false,
            });
            !is_reset_now && !state.is_reset(voter)
        };
        let resets_all = !state.voter_nodes().iter().any(is_left_alone);

        self.with_group_tasks().any(|task| {
            let mut intents = task.planned_intents().into_iter();
            intents.any(|intent| intent.harm.contains(&Harm::LostWrites))
                || matches!(task.step, Step::Restore(_))
                || (resets_all && matches!(task.step, Step::Reset(_)))
        })
    }

    /// Whether it, or its group, stops a member, has a fault or declares harm, after which etcd may never respond again.
    pub fn may_cause_outage(&self) -> bool {
        self.with_group_tasks().any(|task| {
            let by_step = match &task.step {
                Step::Member(member) => member.stops_etcd(),
                step => matches!(step, Step::Fault(_) | Step::Drill(_)),
            };
            by_step || task.breaks.is_some() || !task.faults.is_empty()
        })
    }

    /// Whether it, or its group, adds, replaces or restarts members.
    pub fn changes_members(&self) -> bool {
        self.with_group_tasks().any(|task| {
            task.watches_kubeadm()
                || matches!(
                    task.step,
                    Step::Join(_)
                        | Step::Scale(_)
                        | Step::Replace(_)
                        | Step::Restart(_)
                        | Step::Drill(_)
                        | Step::Upgrade(_)
                        | Step::Downgrade(_)
                        | Step::Capi(_)
                )
        })
    }
}
