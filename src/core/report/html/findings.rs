//! The verdicts and the failed steps of a case, each with what shows it.

use serde::Serialize;

use super::badge::{Badge, StatusClass};
use super::time_axis::Scale;
use crate::account::{Failure, list_failures};
use crate::case_queries::{
    has_failed_subtask, invariants_found, is_group, task_verdicts, was_running_at,
};
use crate::tolerated_failure::ToleratedFailure;
use joinder_model::event::{INVARIANTS_TASK, Verdict};
use joinder_model::state::{Case, ExplainedVerdict, KubeadmRun, RunState, TaskRecord, TaskState};
use joinder_system::clock::Stamp;

/// The name of the finding about a task's step. `page.html` has it too.
const STEP_FINDING: &str = "the step itself";

#[derive(Serialize)]
pub(super) struct FindingView {
    /// Empty for one that is only a row of a table.
    id: String,
    #[serde(flatten)]
    pub(super) badge: Badge,
    task: String,
    name: String,
    #[serde(rename = "wanted")]
    expected: String,
    #[serde(rename = "saw")]
    actual: String,
    evidence: Vec<Evidence>,
    tails: Vec<LogTail>,
    /// The timeline has a mark for each, to which `evidence` links.
    #[serde(skip)]
    pub(super) samples: Vec<Sample>,
}

/// A moment that a finding is based on.
pub(super) struct Sample {
    /// That of its mark in the timeline.
    pub(super) id: String,
    /// The number of its event, if it is one.
    pub(super) seq: Option<u64>,
    /// `None` if only the number is known.
    pub(super) time: Option<Stamp>,
    pub(super) text: String,
    /// It is no evidence itself, but the last sample before the verdict.
    is_last_seen: bool,
}

/// The samples that have the same text.
#[derive(Serialize)]
struct Evidence {
    id: String,
    seq: Option<u64>,
    time: Option<String>,
    text: String,
    #[serde(rename = "last")]
    is_last_seen: bool,
    /// How many there are after the first.
    repeats: usize,
    /// The ID and the time of the last of them.
    until: Option<(String, String)>,
}

#[derive(Serialize)]
struct LogTail {
    title: String,
    lines: Vec<String>,
}

struct Problem<'a> {
    severity: Severity,
    failure: Failure<'a>,
    finding: FindingView,
}

/// In the order in which problems are listed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Failed,
    /// A violation in a watched cluster that fails no case.
    NotEnforced,
    Inconclusive,
    Known,
    Tolerated,
}

/// Failed steps, and checks that did not pass.
#[derive(Default, Serialize)]
pub(super) struct Failures {
    /// That of the headline comes first.
    failed: Vec<FindingView>,
    inconclusive: Vec<FindingView>,
    /// Those that are expected or ignored.
    tolerated: Vec<FindingView>,
}

impl Failures {
    pub(super) fn all(&self) -> impl Iterator<Item = &FindingView> {
        [&self.failed, &self.inconclusive, &self.tolerated]
            .into_iter()
            .flatten()
    }
}

pub(super) fn failures(run: &RunState, case: &Case, scale: Scale) -> Failures {
    let mut problems = Vec::new();
    for task in &case.tasks {
        problems.extend(step_problem(run, case, task, scale));
        problems.extend(expectation_problems(task, scale));
    }
    problems.extend(invariant_problems(case, scale));

    let order_of_account = list_failures(case);
    problems.sort_by_key(|problem| {
        let rank = (order_of_account.iter()).position(|it| it.is_same_as(&problem.failure));
        (rank.unwrap_or(usize::MAX), problem.severity)
    });

    let mut failures = Failures::default();
    for (number, problem) in (1..).zip(problems) {
        let group = match problem.severity {
            Severity::Failed | Severity::NotEnforced => &mut failures.failed,
            Severity::Inconclusive => &mut failures.inconclusive,
            Severity::Known | Severity::Tolerated => &mut failures.tolerated,
        };
        group.push(problem.into_card(number, scale));
    }
    failures
}

impl Problem<'_> {
    /// Each card leads into the timeline: one without a sample, to the moment of its result.
    fn into_card(self, number: usize, scale: Scale) -> FindingView {
        let mut finding = self.finding;
        finding.id = format!("finding-{number}");
        if finding.samples.iter().any(|sample| sample.time.is_some()) {
            return finding;
        }

        let run_time = self.failure.task.and_then(|task| task.run_time);
        let (time, text) = match self.failure.check {
            Some(check) => (check.time, format!("{} was judged", finding.name)),
            None => (
                run_time.and_then(|time| time.end).unwrap_or(scale.end()),
                format!("the end of task {}", finding.task),
            ),
        };
        finding.samples.push(Sample {
            id: format!("result-{number}"),
            seq: None,
            time: Some(time),
            text,
            is_last_seen: false,
        });
        finding.evidence = fold_evidence(&finding.samples, scale);
        finding
    }
}

/// The problem of a task whose step has failed or was cut off, with the logs that may explain it.
fn step_problem<'a>(
    run: &RunState,
    case: &Case,
    task: &'a TaskRecord,
    scale: Scale,
) -> Option<Problem<'a>> {
    // A group fails because of its tasks, which are listed themselves.
    if has_failed_subtask(case, task) {
        return None;
    }
    let is_cut_off = matches!(task.state, TaskState::Running { .. }) && !is_group(case, task);
    let (severity, badge, actual) = match (task.step_error(), ToleratedFailure::of_step(task)) {
        (Some(error), Some(why)) => (Severity::Tolerated, Badge::for_tolerated(why), error),
        (Some(error), None) => (Severity::Failed, Badge::for_verdict(Verdict::Fail), error),
        (None, _) if is_cut_off => (
            Severity::Inconclusive,
            Badge::new(StatusClass::Inconclusive, "STOPPED"),
            "the record ends while it runs".to_owned(),
        ),
        (None, _) => return None,
    };

    let commands = list_failed_kubeadms(run, case, task);
    let samples: Vec<Sample> = commands
        .iter()
        .filter_map(FailedKubeadm::to_sample)
        .collect();
    let finding = FindingView {
        id: String::new(),
        badge,
        task: task.plan.name.clone(),
        name: STEP_FINDING.to_owned(),
        expected: task.plan.summary.clone(),
        actual,
        evidence: fold_evidence(&samples, scale),
        tails: log_tails(run, task, &commands, scale),
        samples,
    };
    Some(Problem {
        severity,
        failure: Failure::of_step(case, task),
        finding,
    })
}

/// The page's entries for those expectations of a task that have failed or are inconclusive.
fn expectation_problems(task: &TaskRecord, scale: Scale) -> impl Iterator<Item = Problem<'_>> {
    task.verdicts.iter().filter_map(move |check| {
        Some(Problem {
            severity: problem_severity(task, check)?,
            failure: Failure::of_expectation(task, check),
            finding: FindingView::for_expectation(task, check, scale),
        })
    })
}

fn invariant_problems(case: &Case, scale: Scale) -> impl Iterator<Item = Problem<'_>> {
    case.invariants.iter().filter_map(move |check| {
        let verdict = check.judgement.verdict;
        let (severity, badge) = match (verdict, check.judgement.unenforced) {
            (_, Some(Verdict::Fail)) => (
                Severity::NotEnforced,
                Badge::new(StatusClass::Inconclusive, "NOT ENFORCED"),
            ),
            (Verdict::Fail, _) => (Severity::Failed, Badge::for_verdict(verdict)),
            (Verdict::Inconclusive, _) => (Severity::Inconclusive, Badge::for_verdict(verdict)),
            _ => return None,
        };
        Some(Problem {
            severity,
            failure: Failure::of_invariant(case, check),
            finding: FindingView::for_check(badge, INVARIANTS_TASK, check, scale),
        })
    })
}

/// The expectations that have passed or do not apply.
pub(super) fn passed_expectations(case: &Case, scale: Scale) -> Vec<FindingView> {
    task_verdicts(case)
        .filter(|(task, check)| problem_severity(task, check).is_none())
        .map(|(task, check)| FindingView::for_expectation(task, check, scale))
        .collect()
}

/// The verdicts on the invariants that are not among the problems.
pub(super) fn invariants(case: &Case, scale: Scale) -> Vec<FindingView> {
    let mut findings = Vec::new();
    for verdict in [
        Verdict::Inconclusive,
        Verdict::KnownFailure,
        Verdict::Pass,
        Verdict::NotApplicable,
    ] {
        let badge = match verdict {
            Verdict::NotApplicable => Badge::new(StatusClass::Known, "NOT APPLICABLE"),
            _ => Badge::for_verdict(verdict),
        };
        for check in invariants_found(case, verdict) {
            // Missing evidence is only a problem where it counts.
            if check.judgement.verdict == Verdict::Inconclusive {
                continue;
            }
            // Invariants belong to no task, so a fixed text stands in for the name of one.
            findings.push(FindingView::for_check(badge, INVARIANTS_TASK, check, scale));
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

impl FindingView {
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
        let mut samples = Vec::new();
        for line in &check.evidence {
            let (time, text) = line.description.clone().unzip();
            samples.push(Sample {
                is_last_seen: line.is_last_seen_list,
                ..Sample::of_event(line.seq, time, text.as_deref().unwrap_or_default())
            });
        }
        Self {
            id: String::new(),
            badge,
            task: task_name.to_owned(),
            name: check.judgement.name.to_string(),
            expected: check.judgement.expected.clone(),
            actual: check.judgement.actual.clone(),
            evidence: fold_evidence(&samples, scale),
            tails: Vec::new(),
            samples,
        }
    }
}

impl Sample {
    fn of_event(seq: u64, time: Option<Stamp>, text: &str) -> Self {
        Self {
            id: format!("e{seq}"),
            seq: Some(seq),
            time,
            text: text.to_owned(),
            is_last_seen: false,
        }
    }
}

/// Samples with the same text become one line with a count.
fn fold_evidence(samples: &[Sample], scale: Scale) -> Vec<Evidence> {
    let mut by_time = Vec::from_iter(samples);
    by_time.sort_by_key(|sample| sample.time);

    let mut folded: Vec<Evidence> = Vec::new();
    for sample in by_time {
        let time = sample.time.map(|time| scale.format_time(time));
        let is_same = |first: &&mut Evidence| first.time.is_some() && first.text == sample.text;
        match folded.iter_mut().find(is_same) {
            Some(first) => {
                first.repeats += 1;
                first.until = time.map(|time| (sample.id.clone(), time));
            }
            None => folded.push(Evidence {
                id: sample.id.clone(),
                seq: sample.seq,
                time,
                text: sample.text.clone(),
                is_last_seen: sample.is_last_seen,
                repeats: 0,
                until: None,
            }),
        }
    }
    folded
}

/// Collects the ends of the logs that may explain why a task's step failed: the task's own output,
/// the warnings during it, and the output of its `commands`.
fn log_tails(
    run: &RunState,
    task: &TaskRecord,
    commands: &[FailedKubeadm<'_>],
    scale: Scale,
) -> Vec<LogTail> {
    let mut tails = vec![
        LogTail {
            title: "last lines of its output".to_owned(),
            lines: task.last_lines.clone().into(),
        },
        LogTail {
            title: "warnings during this step".to_owned(),
            lines: warnings_during(run, task, scale),
        },
    ];
    for FailedKubeadm { node, run } in commands {
        tails.push(LogTail {
            title: format!("last lines of kubeadm {} on {node}", run.command),
            lines: run.last_lines.to_texts(),
        });
    }
    tails.retain(|tail| !tail.lines.is_empty());
    tails
}

fn warnings_during(run: &RunState, task: &TaskRecord, scale: Scale) -> Vec<String> {
    run.notes
        .iter()
        .filter(|note| note.is_warning && was_running_at(task, note.time))
        .map(|note| format!("{} {}", scale.format_time(note.time), note.text))
        .collect()
}

struct FailedKubeadm<'a> {
    node: &'a str,
    run: &'a KubeadmRun,
}

impl FailedKubeadm<'_> {
    /// `None` if it has not ended.
    fn to_sample(&self) -> Option<Sample> {
        let Self { node, run } = self;
        let phase = run.phase().map(|phase| format!(" in phase {phase}"));
        let text = format!(
            "kubeadm {} on {node} ended{}",
            run.command,
            phase.unwrap_or_default()
        );
        Some(Sample::of_event(run.end_seq, Some(run.ended?), &text))
    }
}

/// The kubeadm commands that started during the task and did not succeed.
fn list_failed_kubeadms<'a>(
    run: &'a RunState,
    case: &Case,
    task: &TaskRecord,
) -> Vec<FailedKubeadm<'a>> {
    let mut commands = Vec::new();
    for (name, node) in run.clusters().flat_map(|cluster| cluster.sorted_nodes()) {
        for run in &node.kubeadm_runs {
            if !run.passed() && was_running_at(task, run.began) {
                let node = case.short_node_name(name);
                commands.push(FailedKubeadm { node, run });
            }
        }
    }
    commands
}
