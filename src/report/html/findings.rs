//! The verdicts and the failed steps of a case, each with what shows it.

use serde::Serialize;

use super::badge::{Badge, StatusClass};
use super::time_axis::Scale;
use crate::case_queries::{has_failed_subtask, invariants_found, task_verdicts, was_running_at};
use crate::tolerated_failure::ToleratedFailure;
use joinder_model::event::{INVARIANTS_TASK, Verdict};
use joinder_model::state::{
    Case, EvidenceLine, ExplainedVerdict, KubeadmRun, RunState, TaskRecord,
};

/// The name of the finding about a task's step. `page.html` has it too.
const STEP_FINDING: &str = "the step itself";

#[derive(Serialize)]
pub(super) struct Finding {
    #[serde(flatten)]
    badge: Badge,
    task: String,
    name: String,
    #[serde(rename = "wanted")]
    expected: String,
    #[serde(rename = "saw")]
    actual: String,
    evidence: Vec<Evidence>,
    tails: Vec<LogTail>,
}

#[derive(Serialize)]
struct Evidence {
    seq: u64,
    /// `None` if only the number of the event is known.
    time: Option<String>,
    text: String,
    /// It is no evidence itself, but the last sample before the verdict.
    #[serde(rename = "last")]
    is_last_sample: bool,
    /// How many more events have the same text.
    repeats: usize,
    /// The time of the last of them.
    until: Option<String>,
}

#[derive(Serialize)]
struct LogTail {
    title: String,
    lines: Vec<String>,
}

struct Problem {
    severity: Severity,
    finding: Finding,
}

/// In the order in which problems are listed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Failed,
    Inconclusive,
    Known,
    Tolerated,
}

/// Failed steps, and checks that did not pass. The worst come first.
#[derive(Default, Serialize)]
pub(super) struct Failures {
    problems: Vec<Finding>,
    /// Those that are expected or ignored.
    tolerated: Vec<Finding>,
}

pub(super) fn failures(run: &RunState, case: &Case, scale: Scale) -> Failures {
    let mut problems = Vec::new();
    for task in &case.tasks {
        problems.extend(step_problem(run, case, task, scale));
        problems.extend(expectation_problems(task, scale));
    }

    for (verdict, severity) in [
        (Verdict::Fail, Severity::Failed),
        (Verdict::Inconclusive, Severity::Inconclusive),
    ] {
        for check in case.invariants_with(verdict) {
            let finding =
                Finding::for_check(Badge::for_verdict(verdict), INVARIANTS_TASK, check, scale);
            problems.push(Problem { severity, finding });
        }
    }

    for verdict in [Verdict::Fail, Verdict::Inconclusive] {
        let badge = Badge::new(StatusClass::Known, "WARNING");
        for check in case.unenforced_invariants_with(verdict) {
            problems.push(Problem {
                severity: Severity::Tolerated,
                finding: Finding::for_check(badge, INVARIANTS_TASK, check, scale),
            });
        }
    }

    problems.sort_by_key(|problem| problem.severity);
    let mut failures = Failures::default();
    for Problem { severity, finding } in problems {
        match severity {
            Severity::Failed | Severity::Inconclusive => failures.problems.push(finding),
            Severity::Known | Severity::Tolerated => failures.tolerated.push(finding),
        }
    }
    failures
}

/// The problem of a task whose step has failed, with the logs that may explain it; `None` if the
/// step did not fail.
fn step_problem(run: &RunState, case: &Case, task: &TaskRecord, scale: Scale) -> Option<Problem> {
    // A group fails because of its tasks, which are listed themselves.
    if has_failed_subtask(case, task) {
        return None;
    }
    let error = task.step_error()?;

    let (severity, badge) = match ToleratedFailure::of_step(task) {
        Some(tolerated) => (Severity::Tolerated, Badge::for_tolerated(tolerated)),
        None => (Severity::Failed, Badge::for_verdict(Verdict::Fail)),
    };
    let finding = Finding {
        badge,
        task: task.plan.name.clone(),
        name: STEP_FINDING.to_owned(),
        expected: task.plan.summary.clone(),
        actual: error,
        evidence: Vec::new(),
        tails: log_tails(run, case, task, scale),
    };
    Some(Problem { severity, finding })
}

/// The page's entries for those expectations of a task that have failed or are inconclusive.
fn expectation_problems(task: &TaskRecord, scale: Scale) -> Vec<Problem> {
    let mut problems = Vec::new();
    for expectation in &task.verdicts {
        if let Some(severity) = problem_severity(task, expectation) {
            let finding = Finding::for_expectation(task, expectation, scale);
            problems.push(Problem { severity, finding });
        }
    }
    problems
}

/// The expectations that have passed or do not apply.
pub(super) fn passed_expectations(case: &Case, scale: Scale) -> Vec<Finding> {
    task_verdicts(case)
        .filter(|(task, check)| problem_severity(task, check).is_none())
        .map(|(task, check)| Finding::for_expectation(task, check, scale))
        .collect()
}

/// The verdicts on the invariants that are not among the problems.
pub(super) fn invariants(case: &Case, scale: Scale) -> Vec<Finding> {
    let mut findings = Vec::new();
    for verdict in [Verdict::KnownFailure, Verdict::Pass, Verdict::NotApplicable] {
        let badge = match verdict {
            Verdict::NotApplicable => Badge::new(StatusClass::Known, "NOT APPLICABLE"),
            _ => Badge::for_verdict(verdict),
        };
        for check in invariants_found(case, verdict) {
            // Invariants belong to no task, so a fixed text stands in for the name of one.
            findings.push(Finding::for_check(badge, INVARIANTS_TASK, check, scale));
        }
    }
    findings
}

/// How bad the verdict on one of a task's expectations is; `None` if it has passed or does not
/// apply.
fn problem_severity(task: &TaskRecord, check: &ExplainedVerdict) -> Option<Severity> {
    match check.judgement.verdict {
        Verdict::Pass | Verdict::NotApplicable => None,
        Verdict::Fail if task.ignores_failures() => Some(Severity::Tolerated),
        Verdict::Fail => Some(Severity::Failed),
        Verdict::Inconclusive => Some(Severity::Inconclusive),
        Verdict::KnownFailure => Some(Severity::Known),
    }
}

impl Finding {
    fn for_expectation(task: &TaskRecord, check: &ExplainedVerdict, scale: Scale) -> Self {
        let verdict = check.judgement.verdict;
        let badge = match ToleratedFailure::of_expectation(task, verdict) {
            Some(tolerated) => Badge::for_tolerated(tolerated),
            None => Badge::for_verdict(verdict),
        };
        Self::for_check(badge, &task.plan.name, check, scale)
    }

    /// The page's entry for one check (an expectation or an invariant), with the events that are the evidence for its
    /// result.
    fn for_check(badge: Badge, task_name: &str, check: &ExplainedVerdict, scale: Scale) -> Self {
        Self {
            badge,
            task: task_name.to_owned(),
            name: check.judgement.name.to_string(),
            expected: check.judgement.expected.clone(),
            actual: check.judgement.actual.clone(),
            evidence: fold_evidence(&check.evidence, scale),
            tails: Vec::new(),
        }
    }
}

/// Events with the same text become one line with a count.
fn fold_evidence(lines: &[EvidenceLine], scale: Scale) -> Vec<Evidence> {
    let mut by_time = Vec::from_iter(lines);
    by_time.sort_by_key(|line| line.description.as_ref().map(|(time, _)| *time));

    let mut folded: Vec<Evidence> = Vec::new();
    for line in by_time {
        let evidence = Evidence::new(line, scale);
        let is_same = |first: &&mut Evidence| first.time.is_some() && first.text == evidence.text;
        match folded.iter_mut().find(is_same) {
            Some(first) => {
                first.repeats += 1;
                first.until = evidence.time;
            }
            None => folded.push(evidence),
        }
    }
    folded
}

impl Evidence {
    /// Prepares an event that a verdict is based on for the page. If the event has no description, the page only shows
    /// its sequence number.
    fn new(line: &EvidenceLine, scale: Scale) -> Self {
        let (time, text) = match &line.description {
            Some((time, text)) => (Some(scale.format_time(*time)), text.to_string()),
            None => (None, String::new()),
        };
        Self {
            seq: line.seq,
            time,
            text,
            // If a check of the members cites no events, the last sampled member list is shown instead.
            is_last_sample: line.is_last_seen_list,
            repeats: 0,
            until: None,
        }
    }
}

/// Collects the ends of the logs that may explain why a task's step failed: the task's own output,
/// the warnings during it, and the output of each kubeadm command in it that did not succeed.
fn log_tails(run: &RunState, case: &Case, task: &TaskRecord, scale: Scale) -> Vec<LogTail> {
    let mut tails = Vec::new();
    if !task.last_lines.is_empty() {
        tails.push(LogTail {
            title: "last lines of its output".to_owned(),
            lines: task.last_lines.clone().into(),
        });
    }

    let warnings = warnings_during(run, task, scale);
    if !warnings.is_empty() {
        tails.push(LogTail {
            title: "warnings during this step".to_owned(),
            lines: warnings,
        });
    }

    tails.extend(failed_kubeadm_tails(run, case, task, scale));
    tails
}

/// The last lines of each kubeadm command that started during the task and did not succeed.
fn failed_kubeadm_tails(
    run: &RunState,
    case: &Case,
    task: &TaskRecord,
    scale: Scale,
) -> Vec<LogTail> {
    let mut tails = Vec::new();
    for (name, node) in run.cluster.sorted_nodes() {
        for kubeadm in &node.kubeadm_runs {
            if !kubeadm.passed() && was_running_at(task, kubeadm.began) {
                tails.push(kubeadm_tail(kubeadm, case.short_node_name(name), scale));
            }
        }
    }
    tails
}

fn warnings_during(run: &RunState, task: &TaskRecord, scale: Scale) -> Vec<String> {
    run.notes
        .iter()
        .filter(|note| note.is_warning && was_running_at(task, note.time))
        .map(|note| format!("{} {}", scale.format_time(note.time), note.text))
        .collect()
}

/// The last lines of a kubeadm command, under a title that says when and in which phase it ended.
fn kubeadm_tail(kubeadm: &KubeadmRun, node: &str, scale: Scale) -> LogTail {
    let command = &kubeadm.command;
    let phase = kubeadm.phase().unwrap_or("no phase");
    let end = match kubeadm.ended {
        Some(time) => format!("ended at {}", scale.format_time(time)),
        None => "never ended".to_owned(),
    };

    LogTail {
        title: format!("kubeadm {command} on {node} {end}, in phase {phase}; its last lines"),
        lines: kubeadm.last_lines.to_texts(),
    }
}
