//! Decides whether a case has passed, from the rulings on its failed checks.

use super::advice::add_advice;
use super::case_facts::{CaseFacts, PauseState};
use super::circumstances::Circumstances;
use super::cluster_verdict::ClusterVerdict;
use super::conclusion::Conclusion;
use super::decided_task::{DecidedTask, TaskFailure, any_inconclusive, decide_task};
use super::overload;
use super::ruling::{CaseReview, FailedCheck, is_listed_by};
use crate::expect::{KnownBad, TaskPass};
use crate::plan::{Plan, Task};
use joinder_model::event::{
    CheckId, Harm, IntentSource, Judgement, Outcome, Ruling, Substitution, Verdict,
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaseResult {
    /// The first task whose failure counts, a violated invariant, or a known failure that did not happen.
    pub first_failure: Option<String>,
    /// Was something judged inconclusive?
    pub inconclusive: bool,
    /// Could something not be removed?
    pub has_leftovers: bool,
    /// Did a signal stop it before anything had failed?
    pub stopped: bool,
}

impl CaseResult {
    /// Whether the case has failed, and all else that keeps it from being a plain pass.
    pub fn conclusions(&self) -> impl Iterator<Item = Conclusion> {
        let verdict = if self.first_failure.is_some() {
            Conclusion::Failed
        } else {
            Conclusion::Passed
        };
        [
            Some(verdict),
            self.stopped.then_some(Conclusion::Unfinished),
            self.inconclusive.then_some(Conclusion::Inconclusive),
            self.has_leftovers.then_some(Conclusion::Leftovers),
        ]
        .into_iter()
        .flatten()
    }
}

/// The result of a case, and the verdicts that can only be given at its end.
#[derive(Debug)]
pub struct Decision {
    pub result: CaseResult,
    /// On invariants, damage, overload and substitutions.
    pub case_verdicts: Vec<Judgement>,
    /// On the known bugs that did not show, each with its task.
    pub(super) absent_bugs: Vec<(Task, Judgement)>,
    /// The violations of invariants and the damage that fail the case.
    pub harm: Vec<ClusterVerdict>,
}

/// A case fails by the first of these: a failed task, a failed fault, a violated invariant, damage, or a task that passed although the
/// workflow lists it as a known bug. It is inconclusive instead if overload explains all of its failures, or if nothing has failed but a
/// task, a fault or a check is inconclusive.
pub(super) fn decide_case(mut verdicts: Vec<ClusterVerdict>, case: Circumstances<'_>) -> Decision {
    let Circumstances {
        plan, facts, state, ..
    } = case;
    let tasks = decide_tasks(plan, facts);
    let review = CaseReview {
        plan,
        tasks: &tasks,
    };
    verdicts.retain(|verdict| !is_left_by_interruption(verdict, case));

    let mut failures = list_failed_checks(plan, facts, &tasks, &verdicts);
    failures.retain(|check| review.rule_on(*check).may_fail_case());
    let is_overload = |check: &FailedCheck<'_>| review.rule_on(*check) == Ruling::Overload;
    // A case that has paused fails even on an overloaded machine, because the user may have repaired it.
    let has_only_timeouts = facts.pause == PauseState::NeverPaused
        && !failures.is_empty()
        && failures.iter().all(is_overload);
    let stopped =
        facts.first_signal.is_some() && failures.iter().all(|check| is_after_signal(*check));

    // Only a case that ran to its end without any failure shows that a known bug did not occur.
    let has_ended_well =
        failures.is_empty() && !stopped && !tasks.iter().any(DecidedTask::has_hit_known_bug);
    let absent_bugs = if has_ended_well {
        judge_absent_bugs(plan, &tasks, &verdicts)
    } else {
        Vec::new()
    };
    let first_failure = failures
        .iter()
        .find_map(|check| name_failure(*check, plan))
        .filter(|_| !has_only_timeouts)
        .or_else(|| name_unexpected_pass(&absent_bugs));

    let mut case_verdicts = conclude_verdicts(&verdicts, &review, case);
    if has_only_timeouts {
        case_verdicts.push(overload::inconclusive_verdict(state));
    }
    if first_failure.is_none() && !stopped {
        case_verdicts.extend(facts.substitutions.iter().map(judge_substitution));
    }

    let faults = facts.unhealed_faults.iter().map(|fault| &fault.judgement);
    let result = CaseResult {
        first_failure,
        inconclusive: tasks.iter().any(|task| task.decision.inconclusive)
            || any_inconclusive(faults.chain(&case_verdicts)),
        has_leftovers: facts.has_leftovers,
        stopped,
    };
    Decision {
        result,
        case_verdicts,
        absent_bugs,
        harm: failures
            .iter()
            .filter_map(|check| match check {
                FailedCheck::Cluster(violation) => Some((*violation).clone()),
                _ => None,
            })
            .collect(),
    }
}

/// The verdicts on violations that are published before the end of the case, with the rulings so far.
pub(super) fn rule_now(violations: &[ClusterVerdict], case: Circumstances<'_>) -> Vec<Judgement> {
    let review = CaseReview {
        plan: case.plan,
        tasks: &decide_tasks(case.plan, case.facts),
    };
    conclude_each(violations.iter(), &case.facts.violations, &review, case)
}

/// One verdict for each invariant, and one for each damage to a member that is no known bug.
fn conclude_each<'a>(
    pending: impl Iterator<Item = &'a ClusterVerdict>,
    all: &[ClusterVerdict],
    review: &CaseReview<'_>,
    case: Circumstances<'_>,
) -> Vec<Judgement> {
    let mut verdicts: Vec<Judgement> = Vec::new();
    for pending in pending {
        let judgement = conclude(pending, all, review, case);
        let is_member_damage = judgement.name != pending.verdict.invariant.check_id();
        match verdicts.iter_mut().find(|it| it.name == judgement.name) {
            _ if is_member_damage && judgement.verdict == Verdict::KnownFailure => {}
            Some(other) if !is_member_damage => keep_worse(other, judgement),
            _ => verdicts.push(judgement),
        }
    }
    verdicts
}

fn conclude(
    violation: &ClusterVerdict,
    all: &[ClusterVerdict],
    review: &CaseReview<'_>,
    case: Circumstances<'_>,
) -> Judgement {
    if violation.verdict.judgement.verdict != Verdict::Fail {
        return violation.verdict.judgement.clone();
    }
    let ruling = review.rule_on(FailedCheck::Cluster(violation));
    let may_fail_case = ruling.may_fail_case();
    let mut judgement = violation.to_judgement(ruling);
    if may_fail_case {
        add_advice(&mut judgement, violation, all, case);
    }
    judgement
}

fn decide_tasks<'a>(plan: &'a Plan, case: &'a CaseFacts) -> Vec<DecidedTask<'a>> {
    let decided = case.tasks.iter().filter_map(|facts| {
        let planned = plan.find_task(facts.index)?;
        Some(DecidedTask {
            planned,
            facts,
            decision: decide_task(planned, facts, plan),
        })
    });
    decided.collect()
}

fn list_failed_checks<'a>(
    plan: &'a Plan,
    facts: &CaseFacts,
    tasks: &'a [DecidedTask<'a>],
    verdicts: &'a [ClusterVerdict],
) -> Vec<FailedCheck<'a>> {
    // A task of a group only counts if the group fails for it.
    let has_failed = |task: &&DecidedTask<'_>| task.decision.failure != TaskFailure::None;
    let counts = |task: &&DecidedTask<'_>| {
        let mut failed = tasks.iter().filter(has_failed);
        failed.any(|outer| {
            let mut parts = outer.planned.with_group_tasks();
            outer.is_top_level(plan) && parts.any(|part| part.index == task.planned.index)
        })
    };
    let failed_tasks = tasks.iter().filter(has_failed).filter(counts);

    let failed_faults = facts
        .unhealed_faults
        .iter()
        .filter(|fault| fault.judgement.verdict == Verdict::Fail)
        .filter_map(|fault| plan.find_task(fault.task_index));

    let violations = verdicts.iter().filter(|verdict| verdict.is_failure());
    failed_tasks
        .map(FailedCheck::Task)
        .chain(failed_faults.map(FailedCheck::Fault))
        .chain(violations.map(FailedCheck::Cluster))
        .collect()
}

fn is_after_signal(check: FailedCheck<'_>) -> bool {
    matches!(check, FailedCheck::Task(task) if task.facts.began_after_signal)
}

/// `None` for a task of a group, which its group stands for.
fn name_failure(check: FailedCheck<'_>, plan: &Plan) -> Option<String> {
    match check {
        FailedCheck::Task(task) => task.is_top_level(plan).then(|| task.planned.name.clone()),
        FailedCheck::Fault(task) => Some(task.name.clone()),
        FailedCheck::Cluster(violation) => Some(violation.verdict.judgement.name.stored_name()),
    }
}

/// Whether it is damage to a member that its task might still have started or removed, had joinder not stopped that half-way.
fn is_left_by_interruption(verdict: &ClusterVerdict, case: Circumstances<'_>) -> bool {
    let Circumstances {
        plan, facts, state, ..
    } = case;
    let (Some(damage), Some(incident)) = (verdict.verdict.judgement.damage(), verdict.incident())
    else {
        return false;
    };
    let was_stopped = facts
        .find_task_at(incident.time.start, plan)
        .is_some_and(|task| {
            let mut ended = facts.tasks.iter();
            ended.any(|ended| ended.index == task.index && ended.step.outcome == Outcome::Stopped)
        });
    let has_join_exited = incident.nodes.iter().any(|node| {
        let mut runs = state
            .nodes
            .get(node)
            .into_iter()
            .flat_map(|node| &node.kubeadm_runs);
        let last_join = runs.rfind(|run| run.command == "join");
        last_join.is_some_and(|run| run.exit_code.is_some())
    });

    let is_certain = damage == Harm::UnstartedVoter && has_join_exited;
    was_stopped && !damage.is_loss_of_data() && !is_certain
}

/// The verdicts that are not published yet.
fn conclude_verdicts(
    all: &[ClusterVerdict],
    review: &CaseReview<'_>,
    case: Circumstances<'_>,
) -> Vec<Judgement> {
    let pending = all
        .iter()
        .filter(|it| !it.is_published && !it.is_intended());
    let mut verdicts = conclude_each(pending, all, review, case);

    // An invariant that was checked again in a retry has its verdict from the first attempt.
    let violations = case.facts.list_violations();
    verdicts.retain(|it| it.verdict == Verdict::Fail || !violations.contains(&it.name.to_string()));

    for violation in all.iter().rev() {
        mention_intended_harm(&mut verdicts, violation);
    }
    verdicts
}

fn keep_worse(kept: &mut Judgement, other: Judgement) {
    // One cluster's pass must not hide another one's gap.
    let rank = |judgement: &Judgement| {
        let is_gap = judgement.lacks_evidence;
        let verdict = if is_gap {
            Verdict::Pass
        } else {
            judgement.verdict
        };
        (verdict, is_gap, judgement.ruling() == Some(&Ruling::Failed))
    };
    if rank(&other) > rank(kept) {
        *kept = other;
    } else if kept.ruling().is_some() && kept.ruling() == other.ruling() {
        add_later_violation(kept, other);
    }
}

/// The first violation stands for all, so it names their nodes, and has the lines that declare them.
fn add_later_violation(first: &mut Judgement, later: Judgement) {
    fn extend(list: &mut Vec<String>, items: impl IntoIterator<Item = String>) {
        for item in items {
            if !list.contains(&item) {
                list.push(item);
            }
        }
    }

    extend(&mut first.nodes, later.nodes);
    extend(&mut first.advice, later.declaration.map(|it| it.advice));
}

/// A rule does not know that a violation was intended, so its own words might deny that there was one.
fn mention_intended_harm(verdicts: &mut [Judgement], violation: &ClusterVerdict) {
    let Some(ruling @ Ruling::Intended { source }) = &violation.excuse else {
        return;
    };
    let excuse = match source {
        IntentSource::Pause => "during the pause",
        _ => "as intended",
    };

    let violation = violation.to_judgement(ruling.clone());
    for verdict in verdicts {
        if verdict.name == violation.name && verdict.verdict == Verdict::Pass {
            verdict.actual = format!("{excuse}, {}", violation.actual);
            verdict.finding.clone_from(&violation.finding);
            verdict.shows_intended_harm = true;
        }
    }
}

/// A case that went without something that the user has named has not shown that this works.
fn judge_substitution(substitution: &Substitution) -> Judgement {
    let (name, expected) = match substitution {
        Substitution::MissingFile(_) => (
            "config-complete",
            "the nodes have each file that the configuration names",
        ),
        _ => (
            "tested-as-asked",
            "nothing that was asked for is replaced or skipped",
        ),
    };
    let name = CheckId::invariant(None, name);
    Judgement::new(
        name,
        Verdict::Inconclusive,
        expected,
        substitution.describe(),
    )
}

/// A bug whose task was skipped, or that does not affect the running versions, gets no verdict.
fn judge_absent_bugs(
    plan: &Plan,
    tasks: &[DecidedTask<'_>],
    verdicts: &[ClusterVerdict],
) -> Vec<(Task, Judgement)> {
    let is_absent = |bug: &&KnownBad| !verdicts.iter().any(|it| is_listed_by(bug, &it.verdict));
    let verdicts = plan.known_bad.iter().filter(is_absent).filter_map(|bug| {
        let task = tasks
            .iter()
            .find(|task| task.planned.name == bug.fails.step)?;
        let how_it_passed = if task.decision.inconclusive {
            TaskPass::Inconclusive
        } else {
            TaskPass::Conclusive
        };
        let judgement = bug.judge_pass(&task.facts.running_versions, how_it_passed)?;
        Some((task.planned.clone(), judgement))
    });
    verdicts.collect()
}

/// The first task that passed although a known bug should have made it fail.
fn name_unexpected_pass(absent_bugs: &[(Task, Judgement)]) -> Option<String> {
    let mut bugs = absent_bugs.iter();
    let (task, _) = bugs.find(|(_, judgement)| judgement.verdict == Verdict::Fail)?;
    Some(task.name.clone())
}
