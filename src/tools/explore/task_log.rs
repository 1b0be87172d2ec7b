//! What a search needs to know of a run, by task.

use std::collections::BTreeMap;
use std::time::Duration;

use super::explored_task::Subject;
use joinder_checks::invariant::{Invariant, OnViolation};
use joinder_checks::plan::Plan;
use joinder_model::event::upstream::kubeadm;
use joinder_model::event::{
    CheckId, ClusterFacts, Event, EventRecord, Evidence, Harm, Judgement, KubeadmCall, Outcome,
    Ruling, Verdict,
};
use joinder_model::state::STARVATION_CHECK;
use joinder_system::clock::Stamp;

const MAX_WARNINGS: usize = 50;

#[derive(Clone, Debug)]
pub(super) struct NodeCall {
    pub(super) node: String,
    pub(super) call: KubeadmCall,
}

#[derive(Clone, Debug)]
pub(super) struct PhaseEntry {
    pub(super) node: String,
    pub(super) phase: String,
    pub(super) time: Stamp,
}

/// The end of a kubeadm command.
#[derive(Clone, Debug)]
pub(super) struct CommandEnd {
    pub(super) node: String,
    pub(super) time: Stamp,
    pub(super) has_succeeded: bool,
    pub(super) error: Option<String>,
}

/// What has happened from the start of a task until the start of the next one. Nodes have their short names.
#[derive(Clone, Debug, Default)]
pub(super) struct TaskLog {
    /// `None` while it runs.
    pub(super) outcome: Option<Outcome>,
    pub(super) counts_as_failure: bool,
    pub(super) duration: Duration,
    pub(super) calls: Vec<NodeCall>,
    pub(super) phases: Vec<PhaseEntry>,
    pub(super) commands: Vec<CommandEnd>,
    pub(super) warnings: Vec<String>,
    /// The verdicts on its faults and expectations, and the violations of invariants.
    pub(super) judgements: Vec<Judgement>,
    pub(super) facts: Option<ClusterFacts>,
    /// The version of Kubernetes in the nodes afterwards.
    pub(super) kubernetes: Option<String>,
}

impl TaskLog {
    /// Whether it has run until its own end.
    pub(super) fn has_ended(&self) -> bool {
        !matches!(
            self.outcome,
            None | Some(Outcome::Stopped | Outcome::Skipped { .. })
        )
    }

    pub(super) fn has_step_passed(&self) -> bool {
        self.outcome.as_ref().is_some_and(Outcome::passed)
    }

    pub(super) fn with_verdict(&self, verdict: Verdict) -> impl Iterator<Item = &Judgement> {
        self.judgements
            .iter()
            .filter(move |judgement| judgement.verdict == verdict)
    }

    pub(super) fn has_fault(&self, fault_id: &str) -> bool {
        self.judgements
            .iter()
            .any(|judgement| matches!(&judgement.name, CheckId::Fault { id } if id == fault_id))
    }

    pub(super) fn has_proof_of_fault(&self, fault_id: &str) -> bool {
        self.with_verdict(Verdict::Pass)
            .any(|judgement| matches!(&judgement.name, CheckId::Fault { id } if id == fault_id))
    }

    /// For a task whose only fault is a kill: whether that has ended kubeadm before it had done its work.
    pub(super) fn was_killed(&self) -> bool {
        let mut passed = self.with_verdict(Verdict::Pass);
        !self.has_step_passed()
            && passed.any(|judgement| matches!(judgement.name, CheckId::Fault { .. }))
    }

    /// Whether the last call with a fault was not made again.
    pub(super) fn lacks_retry(&self) -> bool {
        let disturbed = self
            .calls
            .iter()
            .filter(|made| made.call.disturbance.is_some());
        let Some(last) = disturbed.max_by_key(|made| made.call.began) else {
            return false;
        };
        let mut later_calls = self
            .calls
            .iter()
            .filter(|made| made.node == last.node && made.call.began > last.call.began);
        later_calls.all(|made| made.call.method != last.call.method)
    }

    pub(super) fn violations(&self) -> impl Iterator<Item = &Judgement> {
        self.with_verdict(Verdict::Fail)
            .filter(|judgement| matches!(judgement.name, CheckId::Invariant { .. }))
    }

    pub(super) fn violates_invariant(&self) -> bool {
        self.violations().next().is_some()
    }

    pub(super) fn has_gone_wrong(&self) -> bool {
        self.counts_as_failure || self.violates_invariant()
    }

    /// The error of its step, or else its first failed verdict.
    pub(super) fn failure(&self) -> Option<String> {
        if let Some(step_error) = self.outcome.as_ref().and_then(Outcome::reason) {
            return Some(step_error);
        }
        let first_failed = self.with_verdict(Verdict::Fail).next()?;
        Some(describe_judgement(first_failed))
    }

    /// Adds an event to this task's log, or ignores it if it is not needed to judge the task. `subject` supplies the
    /// nodes' short names, such as `cp2`.
    fn apply(&mut self, entry: &EventRecord, subject: &Subject) {
        match &entry.event {
            Event::EtcdCallProxied { node, call } | Event::ApiCallProxied { node, call } => {
                self.calls.push(NodeCall {
                    node: subject.short_name(node),
                    call: call.clone(),
                });
            }
            Event::KubeadmPhase {
                node,
                observed_at,
                phase,
                ..
            } => self.phases.push(PhaseEntry {
                node: subject.short_name(node),
                phase: phase.clone(),
                time: *observed_at,
            }),
            Event::KubeadmFinished {
                node,
                exit_code,
                error,
                ..
            } => self.commands.push(CommandEnd {
                node: subject.short_name(node),
                time: entry.time,
                has_succeeded: *exit_code == Some(0),
                error: error.clone(),
            }),
            Event::KubeadmLine { line, .. } | Event::Output { line, .. } => {
                if let Some(warning) = kubeadm::parse_warning(line)
                    && self.warnings.len() < MAX_WARNINGS
                {
                    self.warnings.push(warning.to_owned());
                }
            }
            Event::Evidence { evidence, .. } => match evidence {
                Evidence::State { facts } => self.facts = Some(facts.clone()),
                Evidence::StepEnded { kubernetes, .. } => self.kubernetes.clone_from(kubernetes),
                _ => {}
            },
            Event::Judged { judgement, .. } if belongs_to_task(judgement) => {
                self.judgements.push(judgement.clone());
            }
            _ => {}
        }
    }
}

/// Whether a judgement is about the current task. An invariant is violated during a task, but it only passes or is
/// inconclusive for the run as a whole.
fn belongs_to_task(judgement: &Judgement) -> bool {
    match judgement.name {
        CheckId::Invariant { .. } => judgement.verdict == Verdict::Fail,
        _ => true,
    }
}

/// Damage, and violations that let the tasks finish, are only reported when their task has long ended.
fn reports_damage_of_run(judgement: &Judgement) -> bool {
    let mut invariants = Invariant::ALL.into_iter();
    let harm = judgement.finding.as_ref().and_then(|finding| finding.harm);
    // A trial judges the result of kubeadm itself.
    let is_late = harm.is_some_and(|harm| harm != Harm::FailedKubeadm)
        && invariants.any(|it| {
            it.check_id() == judgement.name && it.policy().on_violation == OnViolation::FinishTasks
        });
    judgement.ruling().is_some_and(Ruling::may_fail_case)
        && (judgement.damage().is_some() || is_late)
}

fn is_inconclusive_invariant(judgement: &Judgement) -> bool {
    matches!(judgement.name, CheckId::Invariant { .. })
        && judgement.verdict == Verdict::Inconclusive
}

pub(super) fn describe_judgement(judgement: &Judgement) -> String {
    format!("{}: {}", judgement.name, judgement.actual)
}

/// The logs of a run's tasks. A group has one log for all of its tasks.
pub(super) struct RunLog<'a> {
    subject: &'a Subject,
    tasks: BTreeMap<String, TaskLog>,
    /// The tasks that are not in a group, by their index.
    top_level_names: BTreeMap<usize, String>,
    current_task: String,
    /// The version of Kubernetes that the cluster was created with.
    pub(super) kubernetes: String,
    /// Those of joinder, not of kubeadm.
    pub(super) warnings: Vec<String>,
    /// Why kubeadm's calls to the API server were not recorded, if that is so.
    pub(super) why_api_calls_unwatched: Option<String>,
    /// An invariant that was inconclusive at the end of the run, as text.
    pub(super) inconclusive_invariant: Option<String>,
    /// Set if the run's failures are only timeouts on an overloaded machine.
    pub(super) starvation: Option<String>,
    /// The verdicts on the whole run that show damage.
    pub(super) damage: Vec<Judgement>,
}

impl<'a> RunLog<'a> {
    pub(super) fn new(subject: &'a Subject, plan: &Plan) -> Self {
        Self {
            subject,
            tasks: BTreeMap::new(),
            top_level_names: plan
                .tasks
                .iter()
                .map(|task| (task.index, task.name.clone()))
                .collect(),
            current_task: String::new(),
            kubernetes: String::new(),
            warnings: Vec::new(),
            why_api_calls_unwatched: None,
            inconclusive_invariant: None,
            starvation: None,
            damage: Vec::new(),
        }
    }

    /// Records an event of the run. If the event ends a top-level task, returns the name of that task.
    pub(super) fn apply(&mut self, entry: &EventRecord) -> Option<String> {
        if let Event::Judged { judgement, .. } = &entry.event
            && reports_damage_of_run(judgement)
        {
            self.damage.push(judgement.clone());
        }

        match &entry.event {
            Event::CaseStarted { kubernetes, .. } => self.kubernetes.clone_from(kubernetes),
            Event::Warning { text } if self.warnings.len() < MAX_WARNINGS => {
                self.warnings.push(text.clone());
            }
            Event::ApiCallsUnwatched { reason } => {
                self.why_api_calls_unwatched = Some(reason.clone());
            }
            Event::Judged { judgement, .. } if judgement.name.is_invariant(STARVATION_CHECK) => {
                self.starvation = Some(describe_judgement(judgement));
            }
            Event::Judged { judgement, .. } if is_inconclusive_invariant(judgement) => {
                self.inconclusive_invariant = Some(describe_judgement(judgement));
            }
            Event::TaskStarted { index, name } if self.top_level_names.contains_key(index) => {
                self.current_task.clone_from(name);
            }
            Event::TaskFinished {
                index,
                outcome,
                counts_as_failure,
                duration,
                ..
            } => {
                // The end of a task inside a group is ignored, because the whole group has one log.
                let name = self.top_level_names.get(index)?;
                let log = self.tasks.entry(name.clone()).or_default();
                log.outcome = Some(outcome.clone());
                log.counts_as_failure = *counts_as_failure;
                log.duration = *duration;
                return Some(name.clone());
            }
            _ => {
                let log = self.tasks.entry(self.current_task.clone()).or_default();
                log.apply(entry, self.subject);
            }
        }
        None
    }

    /// Judges a task as if it had no `ignoreError`.
    pub(super) fn count_ignored_failure(&mut self, name: &str) {
        if let Some(log) = self.tasks.get_mut(name) {
            log.counts_as_failure |= log.has_ended() && log.failure().is_some();
        }
    }

    /// Keeps a failure that has been judged from counting against later tasks.
    pub(super) fn settle_failure(&mut self, name: &str) {
        if let Some(log) = self.tasks.get_mut(name) {
            log.counts_as_failure = false;
        }
    }

    pub(super) fn has_proof_of_fault(&self, fault_id: &str) -> bool {
        self.tasks
            .values()
            .any(|log| log.has_proof_of_fault(fault_id))
    }

    /// Returns the log of the named task, or `None` if the task has not ended, or was stopped or skipped.
    pub(super) fn ended(&self, name: &str) -> Option<&TaskLog> {
        self.tasks.get(name).filter(|log| log.has_ended())
    }

    /// Returns the logs of those named tasks that have ended.
    pub(super) fn ended_among<'n>(
        &self,
        names: impl IntoIterator<Item = &'n String>,
    ) -> Vec<&TaskLog> {
        names
            .into_iter()
            .filter_map(|name| self.ended(name))
            .collect()
    }

    /// What has gone wrong in any task, if anything.
    pub(super) fn any_failure(&self) -> Option<String> {
        let mut in_order = self
            .top_level_names
            .values()
            .filter_map(|name| self.tasks.get(name));
        let first_failed = in_order.find(|log| log.has_gone_wrong())?;
        first_failed.failure()
    }
}
