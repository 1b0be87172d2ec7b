//! Suggests the `breaks` line with which a workflow would intend the harm that was found.

use serde_json::json;

use super::circumstances::Circumstances;
use super::cluster_verdict::ClusterVerdict;
use crate::plan::{Breaks, Language, Plan, Task};
use joinder_model::event::{Declaration, Harm, Incident, Judgement};
use joinder_model::state::Intents;
use joinder_steps::step::Cmd;

/// Adds the line that would declare the harm of `violation`, and that of `all` others in the same task.
pub(super) fn add_advice(
    judgement: &mut Judgement,
    violation: &ClusterVerdict,
    all: &[ClusterVerdict],
    case: Circumstances<'_>,
) {
    let Some((task, incident)) = find_task_to_declare(violation, case) else {
        judgement.advice.extend(advise_without_line(violation));
        return;
    };
    if let Some(earlier) = find_early_declaration(&incident, task, case.plan) {
        judgement.advice.push(format!(
            "task {:?} declares such harm, but had ended before this began; if it is the cause, let its script wait for the effect",
            earlier.name
        ));
    }

    let in_same_task: Vec<Incident> = all
        .iter()
        .filter_map(|other| find_task_to_declare(other, case))
        .filter_map(|(other, incident)| (other.index == task.index).then_some(incident))
        .collect();
    let declaration = suggest_declaration(task, &in_same_task, case);
    judgement.advice.push(declaration.advice.clone());
    judgement.declaration = Some(declaration);
}

/// The task that has most likely done the harm, if a declaration there would excuse it.
fn find_task_to_declare<'a>(
    violation: &ClusterVerdict,
    case: Circumstances<'a>,
) -> Option<(&'a Task, Incident)> {
    let incident = violation
        .incident()
        .filter(|_| violation.excuse.is_none())?;
    let suspects = case.facts.list_suspects(incident.time, case.plan);
    let &(task, ran) = match incident.harm {
        // The first has stopped the member that then could not start.
        Harm::Crash => suspects.first()?,
        _ => suspects.last()?,
    };
    let would_help =
        Intents::would_cover(&incident, ran) && advise_without_line(violation).is_none();
    would_help.then_some((task, incident))
}

/// Advice for the violations for which a `breaks` line on the last task would be wrong.
fn advise_without_line(violation: &ClusterVerdict) -> Option<String> {
    let (verdict, finding) = (&violation.verdict, violation.verdict.finding()?);
    match finding.harm? {
        // It would be found again as soon as its task has ended.
        Harm::SecondCluster if verdict.judgement.name == verdict.invariant.check_id() => {
            Some(format!(
                "if the split is meant to last, add `invariants: {{off: [{}]}}` to the workflow; a task that replaces the cluster declares `second-cluster`",
                verdict.invariant.as_str()
            ))
        }
        // No probe ran between these tasks, so any of them can be the cause.
        Harm::WrongAnswers if finding.tasks.len() > 1 => Some(
            "if a task does this on purpose, declare `wrong-answers` in its `breaks`".to_owned(),
        ),
        _ => None,
    }
}

fn suggest_declaration(
    task: &Task,
    incidents: &[Incident],
    case: Circumstances<'_>,
) -> Declaration {
    let plan = case.plan;
    let line = Breaks::suggest(task.breaks.as_ref(), incidents, case.state);
    let condition = format!("if task {:?} does this on purpose", task.name);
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
pub fn write_job_file(command: &Cmd, cluster: Option<&str>, line: &str) -> String {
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
