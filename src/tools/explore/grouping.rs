//! Decides which trials share a run of kubeadm, and in which order the runs take place.
//!
//! Most trials pass, so one run has one kind of fault at all of its points. Kills form a chain: kubeadm is killed at the first point,
//! started again, killed at the second point, and so on. A trial passes in a shared run if its fault took effect, kubeadm retried the
//! call, and the whole run passed; otherwise it is repeated, if necessary alone. After a failure the faults are bisected, and the cause
//! may be a combination.

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::fault_trials::{Disturbance, FaultKind, Trial};
use super::journal::Journal;
use super::options::Method;
use super::point::is_write;
use super::trial_group::TrialGroup;
use joinder_model::event::Server;

/// Only faults of one class share a run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FaultClass {
    FailedCall(FaultKind),
    /// kubeadm often checks such a write with a read, which a fault for the next read would hit by mistake.
    LostResponseToWrite,
    Kill,
}

/// How urgent a trial is, mostly as a result of earlier shared runs. Runs take place in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// It has its own run, which may explain why a shared run has failed.
    Suspected,
    /// It is in one half of the unexplained failure with this index.
    Halved {
        failure: usize,
        is_second: bool,
    },
    /// It makes an installer retry after etcd's membership has changed, which is when a retry can lose the quorum.
    DangerousRetry,
    /// No run that has failed has reached it.
    Fresh,
    /// Its run has failed because of another fault. It waits for the fresh trials, so that their failures do not cost
    /// its delay again.
    Cleared,
    OwnRun,
}

/// A group that more trials may join.
struct OpenGroup<'a> {
    /// `None` for a trial with its own run.
    class: Option<FaultClass>,
    stage: Stage,
    trials: Vec<&'a Trial>,
}

impl OpenGroup<'_> {
    fn accepts(&self, trial: &Trial, class: Option<FaultClass>, stage: Stage) -> bool {
        let mut members = self.trials.iter();
        class.is_some()
            && self.class == class
            && self.stage == stage
            && !members.any(|member| have_ambiguous_triggers(&member.fault, &trial.fault))
    }
}

pub(super) struct Grouping<'a> {
    pub(super) subject: &'a Subject,
    pub(super) baseline: &'a Baseline,
    pub(super) journal: &'a Journal,
    pub(super) method: Method,
}

impl Grouping<'_> {
    /// Groups those of the `pending` trials that belong to the subject.
    pub(super) fn group(&self, pending: &[Trial]) -> Vec<TrialGroup> {
        let unexplained = self.journal.unexplained_failure_indexes();
        let mut groups: Vec<OpenGroup<'_>> = Vec::new();
        for trial in pending
            .iter()
            .filter(|trial| trial.subject == self.subject.name)
        {
            let class = self.class_of(trial);
            let stage = self.stage_of(trial, class, &unexplained);
            match groups
                .iter_mut()
                .find(|group| group.accepts(trial, class, stage))
            {
                Some(group) => group.trials.push(trial),
                None => groups.push(OpenGroup {
                    class,
                    stage,
                    trials: vec![trial],
                }),
            }
        }

        // Refusals cover all calls and delay kubeadm least, so they give the first results soonest.
        let refusals = Some(FaultClass::FailedCall(FaultKind::Refused));
        groups.sort_by_key(|group| (group.stage, group.class != refusals));
        groups
            .into_iter()
            .filter_map(|group| TrialGroup::new(group.trials, self.baseline))
            .collect()
    }

    /// Returns `None` if the trial needs its own run.
    fn class_of(&self, trial: &Trial) -> Option<FaultClass> {
        // The effects of the task's own faults could not be distinguished from those of the trials.
        if self.method == Method::Single
            || self.subject.has_faults()
            || !trial.has_single_fault()
            || self.journal.isolated.contains(trial)
        {
            return None;
        }

        let Disturbance { point, kind } = &trial.fault;
        let is_at_write = point.as_call().is_some_and(|call| is_write(&call.name()));
        match kind {
            FaultKind::LostAnswer if is_at_write => Some(FaultClass::LostResponseToWrite),
            FaultKind::Refused
            | FaultKind::LostAnswer
            | FaultKind::BrokenConnection
            | FaultKind::Outage => Some(FaultClass::FailedCall(*kind)),
            // The points of several nodes have no fixed order that a chain could follow.
            FaultKind::KilledBefore | FaultKind::KilledAfter => {
                let can_chain =
                    !self.baseline.has_calls_from_several_nodes() && !self.subject.is_installer;
                can_chain.then_some(FaultClass::Kill)
            }
            // The kubelet waits longer before each restart of etcd, so these faults would add up.
            FaultKind::LeaderKilledBefore | FaultKind::LeaderKilledAfter | FaultKind::PowerOff => {
                None
            }
        }
    }

    fn stage_of(&self, trial: &Trial, class: Option<FaultClass>, unexplained: &[usize]) -> Stage {
        let failures = &self.journal.shared_failures;
        let last_failure = failures.iter().rposition(|failure| failure.includes(trial));
        match (class, last_failure) {
            (None, Some(failure)) if unexplained.contains(&failure) => Stage::Suspected,
            (None, _) if self.subject.is_installer && is_kill_after_etcd_write(&trial.fault) => {
                Stage::DangerousRetry
            }
            (None, _) => Stage::OwnRun,
            (Some(_), Some(failure)) if unexplained.contains(&failure) => Stage::Halved {
                failure,
                is_second: failures[failure].has_in_second_half(trial),
            },
            (Some(_), Some(_)) => Stage::Cleared,
            (Some(_), None) => Stage::Fresh,
        }
    }
}

fn is_kill_after_etcd_write(fault: &Disturbance) -> bool {
    let call = fault.point.as_call();
    fault.kind == FaultKind::KilledAfter
        && call.is_some_and(|call| call.name().server() == Server::Etcd)
}

/// Whether one trigger also counts the calls of the other under another name, as `get nodes` does for `get nodes/a`.
fn have_ambiguous_triggers(left: &Disturbance, right: &Disturbance) -> bool {
    let (Some(left), Some(right)) = (left.point.as_call(), right.point.as_call()) else {
        return false;
    };
    left.call != right.call && (left.counts(right) || right.counts(left))
}
