//! Finds the damage of a case that its workflow has not asked for. No load or missing evidence excuses it, and a known bug only if it
//! names that damage.
//!
//! A failed `lostWrites`, `data-equal` or `one-cluster` proves damage by itself. This adds the damage that has no check of its own, or
//! whose check can be excused.

use super::case_facts::CaseFacts;
use super::decided_task::{DecidedTask, TaskFailure};
use joinder_model::event::{Damage, DamageKind, Judgement, Outcome, Verdict};
use joinder_model::workflow::Residue;
use joinder_system::clock::Stamp;
use joinder_tasks::expect::KnownBad;
use joinder_tasks::fault::Fault;
use joinder_tasks::plan::{Plan, Step, Task};

#[derive(Debug, Default)]
pub(super) struct DamageReview {
    /// It makes the case fail.
    pub(super) unexpected: Vec<Damage>,
    /// In a cluster that is only watched.
    pub(super) unenforced: Vec<Damage>,
    /// About entries of `knownBad` that have excused damage without naming it.
    pub(super) warnings: Vec<String>,
}

/// A known bug, and the task that has failed as it says.
struct ShownBug<'a> {
    entry: &'a KnownBad,
    task: &'a DecidedTask<'a, 'a>,
}

pub(super) fn review_damage(
    plan: &Plan,
    facts: &CaseFacts,
    tasks: &[DecidedTask<'_, '_>],
) -> DamageReview {
    let shown_bugs = find_shown_bugs(plan, tasks);
    let teardown = facts
        .time_of_teardown
        .and_then(|time| find_top_level_task_at(time, plan, tasks));

    let mut review = DamageReview::default();
    for damage in list_damage(facts, &shown_bugs) {
        if plan.invariants.accepts_damage(damage.kind) {
            continue;
        }
        let Some(task) = find_top_level_task_at(damage.since, plan, tasks) else {
            review.unexpected.push(damage);
            continue;
        };
        let is_part_of_teardown = damage.kind == DamageKind::LostMember
            && teardown.is_some_and(|teardown| teardown.includes(task));
        // The commands that create a cluster are what is tested. They may only delete nodes on purpose.
        let may_be_intended = plan.watch.is_none() || damage.kind == DamageKind::LostMember;
        if is_part_of_teardown
            || (may_be_intended && is_done_on_purpose(task, tasks))
            || is_left_by_interruption(&damage, task, facts)
            || shown_bugs
                .iter()
                .any(|bug| bug.excuses_by_name(&damage, task))
        {
            continue;
        }

        match shown_bugs
            .iter()
            .find(|bug| bug.excuses_without_name(&damage, task))
        {
            Some(bug) => review.warnings.push(bug.ask_to_name(&damage)),
            None => review.unexpected.push(damage),
        }
    }

    if plan.watch.as_ref().is_some_and(|watch| !watch.is_enforced) {
        review.unenforced = std::mem::take(&mut review.unexpected);
    }
    review
}

/// Whether a task has failed as a known bug says, and that bug names this kind of damage.
pub(super) fn is_named_by_shown_bug(
    kind: DamageKind,
    plan: &Plan,
    tasks: &[DecidedTask<'_, '_>],
) -> bool {
    let shown_bugs = find_shown_bugs(plan, tasks);
    shown_bugs.iter().any(|bug| bug.entry.names_damage(kind))
}

/// Whether the clients' writes are to be read back even if the task's step succeeds: it stops or adds members, and must lose nothing.
pub(super) fn must_keep_all_writes(task: &Task) -> bool {
    let changes_members = match &task.step {
        Step::Join(_)
        | Step::Install(_)
        | Step::Restart(_)
        | Step::Downgrade(_)
        | Step::Capi(_) => true,
        Step::Upgrade(upgrade) => upgrade.fails.is_none(),
        _ => false,
    };
    changes_members && !may_do_damage_on_purpose(task) && !deletes_cluster(task)
}

fn list_damage(facts: &CaseFacts, shown_bugs: &[ShownBug<'_>]) -> Vec<Damage> {
    let mut damage: Vec<Damage> = facts
        .tasks
        .iter()
        .filter_map(|task| task.assessment.as_ref()?.lost_writes.clone())
        .collect();
    damage.extend(shown_bugs.iter().find_map(ShownBug::damage_in_verdicts));
    damage.extend(facts.member_damage.iter().cloned());
    damage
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

/// Whether the workflow answers for any damage during this top-level task.
fn is_done_on_purpose(task: &DecidedTask<'_, '_>, all_tasks: &[DecidedTask<'_, '_>]) -> bool {
    if task.planned.ignore_error || deletes_cluster(task.planned) {
        return true;
    }

    let has_gone_as_planned =
        task.decision.failure == TaskFailure::None && task.facts.step.outcome != Outcome::Stopped;
    has_gone_as_planned
        && all_tasks.iter().any(|part| {
            task.includes(part)
                && part.decision.failure == TaskFailure::None
                && may_do_damage_on_purpose(part.planned)
        })
}

/// Whether joinder has stopped the task half-way, as after a violated invariant. The task might still have started or removed the member.
fn is_left_by_interruption(damage: &Damage, task: &DecidedTask<'_, '_>, facts: &CaseFacts) -> bool {
    if task.facts.step.outcome != Outcome::Stopped {
        return false;
    }
    match (damage.kind, &damage.node) {
        (DamageKind::UnstartedVoter, Some(node)) => !facts.nodes_with_ended_join.contains(node),
        (kind, _) => !kind.is_loss_of_data(),
    }
}

fn deletes_cluster(task: &Task) -> bool {
    matches!(&task.step, Step::Capi(capi) if capi.delete)
}

/// What a join, an installer or Cluster API leaves behind is not the workflow's doing, unless that has faults or expects failures.
fn may_do_damage_on_purpose(task: &Task) -> bool {
    let acts_on_members = matches!(
        task.step,
        Step::Member(_) | Step::Replace(_) | Step::Restore(_) | Step::Scale(_) | Step::Fault(_)
    );
    let has_faults_in_cluster = !task.faults.iter().all(Fault::is_in_management_cluster);
    acts_on_members
        || checks_its_own_result(task)
        || task.ignore_error
        || task.expects_failed_joins()
        || (has_faults_in_cluster && !task.watches_kubeadm())
}

/// The error of such a step, if it is not kubeadm's, says what the step has found.
fn checks_its_own_result(task: &Task) -> bool {
    matches!(task.step, Step::Exec(_) | Step::Cmd(_) | Step::Reset(_))
}

fn find_shown_bugs<'a>(plan: &'a Plan, tasks: &'a [DecidedTask<'a, 'a>]) -> Vec<ShownBug<'a>> {
    let mut shown_bugs = Vec::new();
    for task in tasks {
        for entry in &plan.known_bad {
            let mut verdicts = task.decision.known_bug_verdicts.iter();
            if entry.fails.step == task.planned.name
                && verdicts.any(|verdict| confirms(verdict, entry))
            {
                shown_bugs.push(ShownBug { entry, task });
            }
        }
    }
    shown_bugs
}

fn confirms(verdict: &Judgement, bug: &KnownBad) -> bool {
    verdict.shows_known_bug && verdict.name.known_bad_issue() == Some(bug.issue.as_str())
}

impl ShownBug<'_> {
    /// The damage that a failed expectation of its task proves.
    fn damage_in_verdicts(&self) -> Option<Damage> {
        let facts = self.task.facts;
        let mut failed = facts
            .judgements()
            .filter(|judgement| judgement.verdict == Verdict::Fail);
        failed.find_map(|judgement| {
            Some(Damage {
                kind: judgement.damage()?,
                since: facts.began,
                node: None,
                description: judgement.actual.clone(),
                summary: judgement.sentence.clone(),
                evidence: judgement.evidence.clone(),
            })
        })
    }

    /// A bug often shows in a later task than the `damaging_task`. If it fails joins, it only covers their members.
    fn excuses_by_name(&self, damage: &Damage, damaging_task: &DecidedTask<'_, '_>) -> bool {
        let failed_joins = self.nodes_with_failed_join();
        let is_about_other_node = damage
            .node
            .as_ref()
            .is_some_and(|node| !failed_joins.is_empty() && !failed_joins.contains(&node));

        self.entry.names_damage(damage.kind)
            && damaging_task.facts.began <= self.task.facts.began
            && !is_about_other_node
    }

    /// Whether an entry without `damage` excuses it, as it has in the releases that lacked that key.
    fn excuses_without_name(&self, damage: &Damage, damaging_task: &DecidedTask<'_, '_>) -> bool {
        if self.entry.fails.damage.is_some() || !damaging_task.includes(self.task) {
            return false;
        }
        if damage.kind.is_loss_of_data() {
            return self.damage_in_verdicts().as_ref() == Some(damage);
        }

        let failures = &self.task.facts.step.failures;
        let has_kubeadm_failed = failures.iter().any(|failure| failure.node.is_some());
        let is_found_by_step = checks_its_own_result(self.task.planned) && !has_kubeadm_failed;

        let failed_joins = self.nodes_with_failed_join();
        let is_residue = self.entry.fails.residue == Some(Residue::Voter)
            && damage.node.iter().any(|node| failed_joins.contains(&node));
        is_found_by_step || is_residue
    }

    fn nodes_with_failed_join(&self) -> Vec<&String> {
        let assessment = self.task.facts.assessment.iter();
        assessment
            .flat_map(|assessment| assessment.residues.keys())
            .collect()
    }

    fn ask_to_name(&self, damage: &Damage) -> String {
        format!(
            "the known bug {} excuses damage that it does not name: {}. If that belongs to the bug, add `damage: [{}]` to its `fails`; otherwise add `damage: []`",
            self.entry.issue,
            damage.description,
            damage.kind.as_str()
        )
    }
}
