//! What a failed check means for its case. [`CaseReview::rule_on`] decides that for all of them.

use serde_json::json;

use super::case_facts::{CaseFacts, Finding};
use super::decided_task::{DecidedTask, TaskFailure};
use super::overload;
use joinder_model::event::{Declaration, Harm, Incident, Judgement};
use joinder_model::state::ClusterState;
use joinder_tasks::expect::{Affected, KnownBad};
use joinder_tasks::invariant::InvariantVerdict;
use joinder_tasks::plan::{Breaks, Language, Plan, Step, Task};
use joinder_tasks::step::Cmd;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ruling {
    /// The workflow has declared it for that node and time.
    Intended,
    /// A known bug has shown, and names it.
    Known,
    /// It is a timeout on an overloaded machine, or follows from one.
    Overload,
    Failed,
}

#[derive(Clone, Copy)]
pub(super) enum FailedCheck<'a> {
    /// The step of a task, or its expectations or faults.
    Task(&'a DecidedTask<'a>),
    /// A fault of this task that has outlived it.
    Fault(&'a Task),
    /// An invariant, or damage.
    Cluster(&'a Finding),
}

pub(super) struct CaseReview<'a> {
    pub(super) plan: &'a Plan,
    pub(super) tasks: &'a [DecidedTask<'a>],
}

impl CaseReview<'_> {
    pub(super) fn rule_on(&self, check: FailedCheck<'_>) -> Ruling {
        if Self::is_intended(check) {
            Ruling::Intended
        } else if self.is_known(check) {
            Ruling::Known
        } else if self.is_explained_by_overload(check) {
            Ruling::Overload
        } else {
            Ruling::Failed
        }
    }

    /// A task's own `ignoreError` and `joins` keep it from being a failed check at all.
    fn is_intended(check: FailedCheck<'_>) -> bool {
        matches!(check, FailedCheck::Cluster(finding) if finding.intended_by.is_some())
    }

    fn is_known(&self, check: FailedCheck<'_>) -> bool {
        match check {
            FailedCheck::Task(task) => task.has_hit_known_bug(),
            FailedCheck::Fault(_) => false,
            FailedCheck::Cluster(Finding { verdict, .. }) => {
                let has_join_failed = |node: &String| {
                    let mut tasks = self.tasks.iter();
                    tasks.any(|task| task.has_hit_known_bug_on(node))
                };
                let is_named = |incident| self.is_named_by_shown_bug(incident);
                (follows_from_failed_join(verdict) && verdict.node.iter().any(has_join_failed))
                    || verdict.incident.iter().any(is_named)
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
            FailedCheck::Cluster(finding) => {
                overload::explains_violation(&finding.verdict, has_step_timed_out)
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
    verdict.invariant.info().excused_by_known_join_failure && verdict.judgement.damage().is_none()
}

/// Whether its ruling has to wait until the case has shown its known bugs.
pub(super) fn may_be_known_bug(violation: &InvariantVerdict, plan: &Plan) -> bool {
    plan.known_bad.iter().any(|bug| {
        let is_named = |incident: &Incident| bug.names_damage(incident.harm);
        follows_from_failed_join(violation)
            || violation.incident.iter().any(is_named)
            || is_listed_by(bug, violation)
    })
}

pub(super) fn is_listed_by(bug: &KnownBad, violation: &InvariantVerdict) -> bool {
    let issue = violation.issue.as_deref();
    issue.is_some_and(|issue| bug.lists(issue, &violation.judgement.actual))
}

/// The verdict of a finding, with the line that would declare its harm and that of `all` others in the same task.
pub(super) fn add_advice(
    finding: &Finding,
    all: &[Finding],
    plan: &Plan,
    facts: &CaseFacts,
    state: &ClusterState,
) -> Judgement {
    let find_task = |incident: &Incident| facts.find_task_at(incident.time.end, plan);
    let mut judgement = finding.verdict.judgement.clone();
    let incident = finding.undeclared_harm();
    let Some(task) = incident.and_then(find_task) else {
        return judgement;
    };

    let in_same_task: Vec<&Incident> = all
        .iter()
        .filter_map(Finding::undeclared_harm)
        .filter(|other| find_task(other).is_some_and(|other| other.index == task.index))
        .collect();
    if let Some(earlier) = incident.and_then(|it| find_early_declaration(it, task, plan)) {
        judgement.advice.push(format!(
            "task {:?} declares such harm, but had ended before this began; if it is the cause, let its script wait for the effect",
            earlier.name
        ));
    }
    let latest_task = facts.find_task_at(state.now, plan);
    let is_latest_task = latest_task.is_some_and(|latest| latest.index == task.index);
    let declaration = suggest_declaration(task, is_latest_task, &in_same_task, plan, state);
    judgement.advice.push(declaration.advice.clone());
    judgement.declaration = Some(declaration);

    let invariant = finding.verdict.invariant;
    let may_outlast_task =
        incident.is_some_and(|it| matches!(it.harm, Harm::MembersDisagree | Harm::SecondCluster));
    if may_outlast_task && judgement.name == invariant.check_id() {
        judgement.advice.push(format!(
            "if it is meant to last, add `invariants: {{off: [{}]}}` to the workflow instead",
            invariant.as_str()
        ));
    }
    judgement
}

fn suggest_declaration(
    task: &Task,
    is_latest_task: bool,
    incidents: &[&Incident],
    plan: &Plan,
    state: &ClusterState,
) -> Declaration {
    // A probe cannot tell when a wrong answer began, and a read cannot tell how long after a write it was lost.
    let is_only = |harm| incidents.iter().all(|incident| incident.harm == harm);
    let or_other = if is_only(Harm::WrongAnswers) {
        " or an earlier one"
    } else if is_only(Harm::LostWrites) && !is_latest_task {
        " or a later one"
    } else {
        ""
    };

    let line = Breaks::suggest(task.breaks.as_ref(), incidents, state);
    let condition = format!("if task {:?}{or_other} does this on purpose", task.name);
    let advice = match (&plan.language, task.local_command()) {
        (Language::V1 { .. }, _) => {
            format!(
                "{condition}, convert the file with `joinder migrate`, and give the task `{line}`"
            )
        }
        (Language::V2, Some(command)) if plan.wraps_command() => format!(
            "if the command does this on purpose, save this as job.yaml, and use `joinder run job.yaml -v`:\n{}",
            write_job_file(
                &command,
                plan.watch.as_ref().and_then(|it| it.cluster.as_deref()),
                &line
            )
        ),
        (Language::V2, _) => format!("{condition}, give it `{line}`"),
    };
    Declaration {
        task_index: task.index,
        advice,
    }
}

/// A workflow that runs a wrapped command, and has a further `line` for its task. It is indented, so that reports do not wrap it.
fn write_job_file(command: &Cmd, cluster: Option<&str>, line: &str) -> String {
    let command = command.with_escaped_templates();
    let (program, args) = (json!(command.program), json!(command.args));
    let cluster = cluster.map(|name| format!("cluster: {{name: {}}}", json!(name)));
    let lines = [
        "version: 2",
        "tasks:",
        "- name: job",
        &format!("  cmd: {program}"),
        &format!("  args: {args}"),
        "  timeout: 24h",
        &format!("  {line}"),
    ];
    let lines = lines.into_iter().chain(cluster.as_deref());
    let indented: Vec<String> = lines.map(|line| format!("   {line}")).collect();
    indented.join("\n")
}

/// The task before `task`, if that declares the incident's kind of harm.
fn find_early_declaration<'a>(
    incident: &Incident,
    task: &Task,
    plan: &'a Plan,
) -> Option<&'a Task> {
    let earlier = plan.tasks.iter().rfind(|other| other.index < task.index)?;
    let mut declared = earlier.breaks.iter().flat_map(|breaks| &breaks.harm);
    declared
        .any(|harm| harm.includes(incident.harm))
        .then_some(earlier)
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_tasks::plan::{PlanOptions, plan_text};

    #[test]
    fn the_printed_file_runs_the_same_command() {
        let command = Cmd {
            program: "./my job".into(),
            args: ["{{.State}}", "a: \"b\"\n", "1"].map(str::to_owned).into(),
            ..Cmd::default()
        };

        let text = write_job_file(
            &command,
            Some("1.36"),
            "breaks: {nodes: cp2, harm: [crash]}",
        );

        let file = plan_text("job.yaml".as_ref(), &text, &PlanOptions::default(), None).unwrap();
        let task = &file.plans[0].tasks[0];
        assert_eq!(task.local_command(), Some(command));
        assert!(task.breaks.is_some());
        let watch = file.plans[0].watch.as_ref().unwrap();
        assert_eq!(watch.cluster.as_deref(), Some("1.36"));
    }
}
