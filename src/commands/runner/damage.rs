//! Finds the damage of a case that its workflow has not asked for. With such damage, no load, known bug or missing evidence excuses it.
//!
//! A failed `lostWrites`, `data-equal` or `one-cluster` proves damage by itself, and no excuse covers those. This adds the damage that
//! has no check of its own, or whose check can be excused.

use super::case_facts::CaseFacts;
use super::decided_task::{DecidedTask, TaskFailure};
use joinder_model::event::{Damage, DamageKind, Judgement, Outcome, Verdict};
use joinder_model::workflow::Residue;
use joinder_system::clock::Stamp;
use joinder_tasks::expect::KnownBad;
use joinder_tasks::invariant::{Invariant, Invariants};
use joinder_tasks::plan::{Plan, Step, Task};

pub(super) fn find_unexpected_damage(
    plan: &Plan,
    facts: &CaseFacts,
    tasks: &[DecidedTask<'_, '_>],
) -> Vec<Damage> {
    let lost_writes = facts
        .tasks
        .iter()
        .filter_map(|task| task.assessment.as_ref()?.lost_writes.as_ref());

    lost_writes
        .chain(&facts.member_damage)
        .filter(|damage| !is_accepted(damage.kind, &plan.invariants))
        .filter(|damage| !is_expected_of_its_task(damage, plan, tasks))
        .cloned()
        .collect()
}

/// Whether `off` or `violated` has each invariant that would report this damage.
fn is_accepted(kind: DamageKind, invariants: &Invariants) -> bool {
    let reporters: &[Invariant] = match kind {
        // With two clusters, the writes may be read from the wrong one.
        DamageKind::LostWrites | DamageKind::SecondCluster => &[Invariant::OneCluster],
        DamageKind::MembersDisagree => &[Invariant::SameList],
        DamageKind::UnstartedVoter => &[Invariant::Started, Invariant::Truthful],
        DamageKind::LostMember => &[Invariant::AliveAtEnd],
    };
    reporters
        .iter()
        .all(|invariant| invariants.accepts_violation_of(*invariant))
}

fn is_expected_of_its_task(damage: &Damage, plan: &Plan, tasks: &[DecidedTask<'_, '_>]) -> bool {
    let Some(task) = find_top_level_task_at(damage.since, plan, tasks) else {
        return false;
    };
    if task.planned.ignore_error {
        return true;
    }

    let has_gone_as_planned =
        task.decision.failure == TaskFailure::None && task.decision.outcome != Outcome::Stopped;
    let is_part_of_task = |inner: &&DecidedTask<'_, '_>| {
        let mut parts = task.planned.with_group_tasks();
        parts.any(|part| part.index == inner.planned.index)
    };
    tasks.iter().filter(is_part_of_task).any(|part| {
        let is_on_purpose = has_gone_as_planned
            && part.decision.failure == TaskFailure::None
            && may_do_damage_on_purpose(part.planned);
        is_on_purpose || shows_known_bug_with(damage, part, &plan.known_bad)
    })
}

fn find_top_level_task_at<'a, 'plan, 'facts>(
    time: Stamp,
    plan: &Plan,
    tasks: &'a [DecidedTask<'plan, 'facts>],
) -> Option<&'a DecidedTask<'plan, 'facts>> {
    tasks.iter().rfind(|task| {
        let has_run = !matches!(task.decision.outcome, Outcome::Skipped { .. });
        has_run && task.is_top_level(plan) && task.facts.began <= time
    })
}

/// What a join, an installer or Cluster API leaves behind is not the workflow's doing, unless that has faults or expects failures.
fn may_do_damage_on_purpose(task: &Task) -> bool {
    let acts_on_members = matches!(
        task.step,
        Step::Member(_) | Step::Replace(_) | Step::Restore(_) | Step::Scale(_) | Step::Fault(_)
    );
    acts_on_members
        || checks_its_own_result(task)
        || task.ignore_error
        || task.expects_failed_joins()
        || (!task.faults.is_empty() && !task.watches_kubeadm())
}

/// The error of such a step, if it is not kubeadm's, says what the step has found.
fn checks_its_own_result(task: &Task) -> bool {
    matches!(task.step, Step::Exec(_) | Step::Cmd(_) | Step::Reset(_))
}

/// Whether the task has failed as a known bug says, and that bug names this very damage.
fn shows_known_bug_with(
    damage: &Damage,
    task: &DecidedTask<'_, '_>,
    known_bad: &[KnownBad],
) -> bool {
    let mut shown_bugs = known_bad.iter().filter(|bug| {
        let mut verdicts = task.decision.known_bug_verdicts.iter();
        bug.fails.step == task.planned.name && verdicts.any(|verdict| confirms(verdict, bug))
    });
    let has_kubeadm_failed = task
        .facts
        .step
        .failures
        .iter()
        .any(|failure| failure.node.is_some());

    shown_bugs.any(|bug| {
        let is_named_by_error = checks_its_own_result(task.planned)
            && !has_kubeadm_failed
            && !damage.kind.is_loss_of_data();
        is_named_by_error
            || (bug.fails.residue == Some(Residue::Voter) && is_left_by_failed_join(damage, task))
    })
}

fn confirms(verdict: &Judgement, bug: &KnownBad) -> bool {
    let has_shown = verdict.verdict == Verdict::KnownFailure
        || KnownBad::is_shown_by_custom_build(&verdict.actual);
    has_shown && verdict.name.known_bad_issue() == Some(bug.issue.as_str())
}

fn is_left_by_failed_join(damage: &Damage, task: &DecidedTask<'_, '_>) -> bool {
    let failed_joins = task
        .facts
        .assessment
        .as_ref()
        .map(|assessment| &assessment.residues);
    damage
        .node
        .as_ref()
        .zip(failed_joins)
        .is_some_and(|(node, failed_joins)| failed_joins.contains_key(node))
}
