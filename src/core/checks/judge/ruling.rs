//! What a failed check means for its case. [`CaseReview::rule_on`] decides that for all of them.

use super::cluster_verdict::ClusterVerdict;
use super::decided_task::{DecidedTask, TaskFailure};
use super::overload;
use crate::expect::{Affected, KnownBad};
use crate::invariant::InvariantVerdict;
use crate::plan::{Plan, Step, Task};
use joinder_model::event::{Incident, Ruling};

#[derive(Clone, Copy)]
pub(super) enum FailedCheck<'a> {
    /// The step of a task, or its expectations or faults.
    Task(&'a DecidedTask<'a>),
    /// A fault of this task that has outlived it.
    Fault(&'a Task),
    /// An invariant, or damage.
    Cluster(&'a ClusterVerdict),
}

pub(super) struct CaseReview<'a> {
    pub plan: &'a Plan,
    pub tasks: &'a [DecidedTask<'a>],
}

impl CaseReview<'_> {
    /// A task's own `ignoreError` and `joins` keep it from being a failed check at all.
    pub(super) fn rule_on(&self, check: FailedCheck<'_>) -> Ruling {
        if let FailedCheck::Cluster(violation) = check
            && let Some(excuse) = &violation.excuse
        {
            excuse.clone()
        } else if self.is_known(check) {
            Ruling::Known
        } else if self.is_explained_by_overload(check) {
            Ruling::Overload
        } else {
            Ruling::Failed
        }
    }

    fn is_known(&self, check: FailedCheck<'_>) -> bool {
        match check {
            FailedCheck::Task(task) => task.has_hit_known_bug(),
            FailedCheck::Fault(_) => false,
            FailedCheck::Cluster(violation) => {
                let verdict = &violation.verdict;
                let has_join_failed = |node: &String| {
                    let mut tasks = self.tasks.iter();
                    tasks.any(|task| task.has_hit_known_bug_on(node))
                };
                (follows_from_failed_join(verdict) && verdict.node.iter().any(has_join_failed))
                    || violation
                        .incident()
                        .is_some_and(|it| self.is_named_by_shown_bug(&it))
                    || self
                        .plan
                        .known_bad
                        .iter()
                        .any(|bug| self.accepts(bug, verdict))
            }
        }
    }

    /// Whether the entry lists the bug that a check has recognised, for the versions that ran.
    fn accepts(&self, bug: &KnownBad, violation: &InvariantVerdict) -> bool {
        let mut tasks = self.tasks.iter();
        is_listed_by(bug, violation)
            && tasks.any(|task| {
                task.planned.name == bug.fails.step
                    && bug.affects(&task.facts.running_versions) == Affected::Yes
            })
    }

    fn is_named_by_shown_bug(&self, incident: &Incident) -> bool {
        let naming_bugs = self.plan.known_bad.iter();
        naming_bugs
            .filter(|bug| bug.names_damage(incident.harm))
            .any(|bug| {
                let mut tasks = self.tasks.iter();
                tasks.any(|task| has_shown(bug, task) && self.may_have_caused(task, incident))
            })
    }

    /// A bug often shows in a later task than its harm, but never in an earlier one. If it fails joins, it only harms their members.
    fn may_have_caused(&self, task: &DecidedTask<'_>, incident: &Incident) -> bool {
        let is_in_later_task = self.tasks.iter().any(|later| {
            later.is_top_level(self.plan)
                && !matches!(later.planned.step, Step::Delete(_) | Step::Export(_))
                && task.facts.began < later.facts.began
                && later.facts.began < incident.time.start
        });

        let assessment = task.facts.assessment.as_ref();
        let failed_joins = assessment.map(|assessment| &assessment.residues);
        let is_on_other_node = failed_joins.is_some_and(|joins| {
            let is_other = |node: &String| !joins.is_empty() && !joins.contains_key(node);
            !incident.harm.is_loss_of_data() && incident.nodes.iter().any(is_other)
        });
        !is_in_later_task && !is_on_other_node
    }

    fn is_explained_by_overload(&self, check: FailedCheck<'_>) -> bool {
        // By default, a job's own failure keeps its exit code.
        if self.plan.watch.iter().any(|watch| !watch.is_enforced) {
            return false;
        }
        let has_step_timed_out = self.tasks.iter().any(|task| {
            task.decision.failure == TaskFailure::FailsCase
                && task.facts.step.has_failed()
                && overload::explains_task(task)
        });
        match check {
            FailedCheck::Task(task) => overload::explains_task(task),
            FailedCheck::Fault(_) => has_step_timed_out,
            FailedCheck::Cluster(violation) => {
                overload::explains_violation(&violation.verdict, has_step_timed_out)
            }
        }
    }
}

fn has_shown(bug: &KnownBad, task: &DecidedTask<'_>) -> bool {
    bug.fails.step == task.planned.name
        && task.decision.known_bug_verdicts.iter().any(|verdict| {
            verdict.shows_known_bug && verdict.name.known_bad_issue() == Some(bug.issue.as_str())
        })
}

fn follows_from_failed_join(verdict: &InvariantVerdict) -> bool {
    verdict.invariant.policy().follows_failed_join && verdict.judgement.damage().is_none()
}

/// Whether its ruling has to wait until the case has shown its known bugs.
pub(super) fn may_be_known_bug(violation: &ClusterVerdict, plan: &Plan) -> bool {
    plan.known_bad.iter().any(|bug| {
        follows_from_failed_join(&violation.verdict)
            || violation
                .incident()
                .is_some_and(|it| bug.names_damage(it.harm))
            || is_listed_by(bug, &violation.verdict)
    })
}

pub(super) fn is_listed_by(bug: &KnownBad, violation: &InvariantVerdict) -> bool {
    let issue = violation.issue.as_deref();
    issue.is_some_and(|issue| bug.lists(issue, &violation.judgement.actual))
}
