//! The text on a page: the header, the verdicts with failures first, the tables.

use serde::Serialize;
use serde_json::{Value, json};

use super::highlights::sentences;
use super::plots::plots;
use super::scale::Scale;
use super::timeline::{bands, timeline};
use crate::event::{INVARIANTS, Outcome, Verdict};
use crate::report::terminal::event_text::names;
use crate::report::terminal::summary::figures;
use crate::state::{Calls, Case, CaseEnd, ClusterState, Seen, Shown, State, Task, TaskState};
use crate::sys::clock::{Stamp, human};
use crate::text::style;

/// The result of a case.
#[derive(Serialize)]
pub(super) struct Ending {
    pub(super) class: &'static str,
    pub(super) word: &'static str,
    pub(super) sentence: String,
}

/// All that the page of a case shows.
pub(super) fn view(run: &State, case: &Case) -> Value {
    view_with_scale(run, case, scale(run, case))
}

/// The time axis of a case.
pub(super) fn scale(run: &State, case: &Case) -> Scale {
    let last = case
        .took
        .map_or(run.cluster.now, |took| case.began.after(took));
    Scale::new(run.zero.unwrap_or(case.began), last)
}

/// As [`view`], on a given time axis.
pub(super) fn view_with_scale(run: &State, case: &Case, scale: Scale) -> Value {
    let mut findings: Vec<(u8, Value)> = Vec::new();
    let mut passed = Vec::new();
    for task in &case.tasks {
        // a group fails because of its tasks, which are listed themselves
        let steps = step(task, case, run, scale).filter(|_| !fails_inside(case, task));
        findings.extend(steps.map(|finding| (u8::from(!task.failed()) * 3, finding)));
        for seen in &task.verdicts {
            let finding = finding(task, seen, scale);
            let rank = match seen.judgement.verdict {
                Verdict::Pass | Verdict::NotApplicable => {
                    passed.push(finding);
                    continue;
                }
                Verdict::Fail if task.forgiven() => 3,
                Verdict::Fail => 0,
                Verdict::Inconclusive => 1,
                Verdict::Known => 2,
            };
            findings.push((rank, finding));
        }
    }
    findings.sort_by_key(|(rank, _)| *rank);
    let notes = |warnings: bool| {
        let of = run.notes.iter().filter(move |note| note.1 == warnings);
        of.map(|(at, _, text)| (scale.time(*at), text))
            .collect::<Vec<_>>()
    };
    json!({
        "title": case.name,
        "outcome": ending(case),
        "summary": case.summary,
        // the most important facts, before all tables
        "short": sentences(&run.cluster, case, scale),
        "facts": facts(run, case),
        "repeat": case.repeat(),
        // failed or inconclusive verdicts and failed steps, worst first
        "findings": findings.into_iter().map(|(_, finding)| finding).collect::<Value>(),
        "passed": passed,
        "invariants": invariants(case, scale),
        "invariants_sum": invariants_sum(case),
        // the table is folded unless one is broken or inconclusive
        "invariants_held": case.invariants.iter().all(|seen| seen.judgement.verdict < Verdict::Inconclusive),
        "timeline": timeline(run, case, scale),
        "calls": calls(&run.cluster, case),
        "plots": plots(&run.cluster, case, scale),
        "bands": bands(case, scale),
        "seconds": format!("{:.1}s", scale.seconds()),
        "figures": figures(run, case),
        "tasks": case.tasks.iter().map(row).collect::<Value>(),
        "warnings": notes(true),
        "notes": notes(false),
        "more_notes": run.more_notes,
        "left": case.left,
        "up": (case.of > 1).then_some("../index.html"),
    })
}

/// Is it a group with a failed task?
fn fails_inside(case: &Case, group: &Task) -> bool {
    case.tasks
        .iter()
        .any(|task| task.plan.group == Some(group.plan.index) && task.trouble().is_some())
}

/// The names of the first failed expectations.
fn failing(case: &Case) -> String {
    const MOST: usize = 3;
    let all = case.tasks.iter().flat_map(|task| {
        task.verdicts
            .iter()
            .map(move |seen| (task, &seen.judgement))
    });
    let failed = all.filter(|(_, judgement)| judgement.verdict == Verdict::Fail);
    let mut names: Vec<String> = failed
        .map(|(task, judgement)| format!("{} / {}", task.plan.name, judgement.name))
        .collect();
    let more = names.len().saturating_sub(MOST);
    names.truncate(MOST);
    names.extend((more > 0).then(|| format!("{more} more")));
    names.join(", ")
}

pub(super) fn ending(case: &Case) -> Ending {
    let failed = case.verdicts(Verdict::Fail);
    let inconclusive = case.verdicts(Verdict::Inconclusive);
    let known = case.verdicts(Verdict::Known);
    let all = failed + inconclusive + known + case.verdicts(Verdict::Pass);
    let (class, word, mut sentence) = match case.end() {
        CaseEnd::Failed => {
            let steps = names(case, |task| {
                task.failed() && task.trouble().is_some() && !fails_inside(case, task)
            });
            let stopped = names(case, |task| {
                matches!(
                    task.state,
                    TaskState::Ended {
                        outcome: Outcome::Stopped,
                        ..
                    }
                )
            });
            let steps = match (steps.is_empty(), stopped.is_empty()) {
                (false, _) => format!("What failed: {steps}"),
                (true, false) => format!("Stopped before it finished: {stopped}"),
                (true, true) => "All steps succeeded".to_owned(),
            };
            let verdicts = match (failed, all) {
                (_, 0) => String::new(),
                (0, _) => "; no expectation failed".to_owned(),
                (_, _) => format!("; {failed} of {all} expectations failed: {}", failing(case)),
            };
            let broken: Vec<&str> = case
                .invariants(Verdict::Fail)
                .map(|seen| seen.judgement.name.as_str())
                .collect();
            let broken = style::unless_empty(" Broken invariants: ", &broken.join(", "), ".");
            ("fail", "Failed", format!("{steps}{verdicts}.{broken}"))
        }
        CaseEnd::Stopped => {
            let undone = names(case, Task::stopped);
            (
                "inconclusive",
                "Stopped",
                format!("Stopped before the end of: {undone}. The rest of the run is unknown."),
            )
        }
        CaseEnd::Inconclusive => {
            let invariants: Vec<&str> = case
                .invariants(Verdict::Inconclusive)
                .map(|seen| seen.judgement.name.as_str())
                .collect();
            let sentence = if inconclusive == 0 && !invariants.is_empty() {
                format!(
                    "Nothing failed, but invariants are inconclusive: {}.",
                    invariants.join(", ")
                )
            } else {
                format!(
                    "Nothing failed, but {inconclusive} of {all} expectations are inconclusive."
                )
            };
            ("inconclusive", "Inconclusive", sentence)
        }
        CaseEnd::Left => (
            "fail",
            "Passed, not cleaned up",
            format!(
                "All {all} expectations passed; objects that could not be removed are listed below."
            ),
        ),
        CaseEnd::Passed if all == 0 => (
            "pass",
            "Passed",
            "All steps succeeded; there were no expectations.".to_owned(),
        ),
        CaseEnd::Passed => (
            "pass",
            "Passed",
            format!("{} of {all} expectations passed.", all - known),
        ),
    };
    if known > 0 {
        sentence = format!("{sentence} {known} failed as known.");
    }
    Ending {
        class,
        word,
        sentence,
    }
}

fn facts(run: &State, case: &Case) -> Vec<(&'static str, String)> {
    let (id, joinder, engine) = run.about.clone().unwrap_or_default();
    let choice: Vec<String> = case
        .choice
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    let wall = format!("{:.0}", case.began.wall)
        .replace('T', " ")
        .replace('Z', " UTC");
    let exit = run
        .finished
        .filter(|_| case.of == 1)
        .map(|(exit, _)| exit.to_string())
        .unwrap_or_default();
    let of = if case.of > 1 {
        format!("{} of {}", case.index, case.of)
    } else {
        String::new()
    };
    let mut facts = vec![
        ("workflow", case.file.clone()),
        ("case", of),
        ("matrix", choice.join(", ")),
        ("Kubernetes", case.kubernetes.clone()),
        ("etcd", case.etcd.clone()),
        ("node image", case.image.clone()),
        ("engine", engine),
        ("joinder", joinder),
        ("run", id),
        ("seed", case.seed.to_string()),
        ("began", wall),
        ("took", case.took.map(human).unwrap_or_default()),
        ("exit code", exit),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    facts
}

/// Why a step failed, with the last lines of its output.
fn step(task: &Task, case: &Case, run: &State, scale: Scale) -> Option<Value> {
    let saw = task.trouble()?;
    let mut tails = Vec::new();
    if !task.tail.is_empty() {
        tails.push(json!({"title": "last lines of its output", "lines": task.tail}));
    }
    let during = |at: Stamp| {
        task.ran
            .is_some_and(|(from, to)| from <= at && to.is_none_or(|to| at <= to))
    };
    let warnings = run
        .notes
        .iter()
        .filter(|(at, warning, _)| *warning && during(*at));
    let warnings: Vec<String> = warnings
        .map(|(at, _, text)| format!("{} {text}", scale.time(*at)))
        .collect();
    if !warnings.is_empty() {
        tails.push(json!({"title": "warnings during this step", "lines": warnings}));
    }
    for (node, state) in run.cluster.sorted() {
        for run in state.kubeadm.iter().filter(|run| !run.passed()) {
            if during(run.began) {
                let how = run.ended.map_or_else(
                    || "never ended".to_owned(),
                    |at| format!("ended at {}", scale.time(at)),
                );
                let phase = run.phase().unwrap_or("no phase");
                let title = format!(
                    "kubeadm {} on {} {how}, in phase {phase}; its last lines",
                    run.command,
                    case.short(node)
                );
                tails.push(json!({"title": title, "lines": run.tail}));
            }
        }
    }
    let (class, word) = if task.failed() {
        ("fail", "FAIL")
    } else {
        ("known", "IGNORED")
    };
    let (task, wanted) = (&task.plan.name, &task.plan.what);
    let name = "the step itself";
    Some(
        json!({"class": class, "word": word, "task": task, "name": name, "wanted": wanted, "saw": saw, "evidence": [], "tails": tails}),
    )
}

/// kubeadm's calls to etcd: a header, then a row per node and method; empty if no proxy recorded any.
fn calls(cluster: &ClusterState, case: &Case) -> Vec<Vec<String>> {
    let head = [
        "node",
        "call",
        "times",
        "ok",
        "refused by etcd",
        "no answer",
        "hit by a fault",
        "longest",
    ];
    let row = |((node, method), calls): (&(String, String), &Calls)| {
        let refused: Vec<String> = calls
            .refused
            .iter()
            .map(|(code, times)| format!("{times} with code {code}"))
            .collect();
        let dash = |n: u64| {
            if n == 0 {
                "–".to_owned()
            } else {
                n.to_string()
            }
        };
        vec![
            case.short(node).to_owned(),
            method.clone(),
            calls.all.to_string(),
            dash(calls.ok),
            if refused.is_empty() {
                "–".to_owned()
            } else {
                refused.join(", ")
            },
            dash(calls.silent),
            dash(calls.disturbed),
            human(calls.longest),
        ]
    };
    let head = (!cluster.faults.calls.is_empty()).then(|| head.map(str::to_owned).to_vec());
    head.into_iter()
        .chain(cluster.faults.calls.iter().map(row))
        .collect()
}

fn finding(task: &Task, seen: &Seen, scale: Scale) -> Value {
    let verdict = seen.judgement.verdict;
    let known = ("known", "IGNORED");
    let words = if verdict == Verdict::Fail && task.forgiven() {
        known
    } else {
        (style::class(verdict), style::verdict(verdict).1)
    };
    shown(&task.plan.name, seen, words, scale)
}

/// `12 held, 1 broken, 2 inconclusive, 1 not applicable`.
fn invariants_sum(case: &Case) -> String {
    let words = [
        (Verdict::Pass, "held"),
        (Verdict::Fail, "broken"),
        (Verdict::Known, "known"),
        (Verdict::Inconclusive, "inconclusive"),
        (Verdict::NotApplicable, "not applicable"),
    ];
    style::counted(&words.map(|(verdict, word)| (case.invariants(verdict).count(), word)))
}

/// Invariants, worst first.
fn invariants(case: &Case, scale: Scale) -> Vec<Value> {
    let words = |verdict| match verdict {
        Verdict::NotApplicable => ("known", "NOT APPLICABLE"),
        _ => (style::class(verdict), style::verdict(verdict).1),
    };
    let order = [
        Verdict::Fail,
        Verdict::Inconclusive,
        Verdict::Known,
        Verdict::Pass,
        Verdict::NotApplicable,
    ];
    let sorted = order
        .into_iter()
        .flat_map(|verdict| case.invariants(verdict));
    sorted
        .map(|seen| shown(INVARIANTS, seen, words(seen.judgement.verdict), scale))
        .collect()
}

fn shown(task: &str, seen: &Seen, (class, word): (&str, &str), scale: Scale) -> Value {
    let j = &seen.judgement;
    let evidence = |shown: &Shown| {
        let (time, text) = shown
            .sample
            .as_ref()
            .map(|(at, text)| (scale.time(*at), text.to_string()))
            .unzip();
        json!({"seq": shown.seq, "time": time, "text": text.unwrap_or_default(), "last": shown.last})
    };
    json!({
        "class": class,
        "word": word,
        "task": task,
        "name": j.name,
        "wanted": j.wanted,
        "saw": j.saw,
        "evidence": seen.shown.iter().map(evidence).collect::<Value>(),
        "tails": [],
    })
}

fn row(task: &Task) -> Value {
    let (class, outcome, took) = match &task.state {
        TaskState::Waiting => ("inconclusive", "did not run".to_owned(), String::new()),
        TaskState::Running { .. } => (
            "inconclusive",
            "was running when this page was written".to_owned(),
            String::new(),
        ),
        TaskState::Ended {
            outcome,
            counts,
            took,
        } => {
            let word = match outcome {
                Outcome::Passed if *counts => "an expectation failed",
                Outcome::Passed => "passed",
                Outcome::Failed { .. } => "failed",
                Outcome::NotStarted { .. } => "not started",
                Outcome::TimedOut { .. } => "timed out",
                Outcome::Stopped => "stopped",
                Outcome::Skipped { reason } => &format!("skipped: {reason}"),
            };
            let class = match outcome {
                _ if *counts => "fail",
                Outcome::Passed => "pass",
                _ => "inconclusive",
            };
            (class, word.to_owned(), human(*took))
        }
    };
    let plan = &task.plan;
    let limit = if plan.limit == std::time::Duration::MAX {
        String::new()
    } else {
        human(plan.limit)
    };
    json!({
        "index": plan.index,
        // does it belong to a group?
        "inside": plan.group.is_some(),
        "name": plan.name,
        "what": plan.what,
        "limit": limit,
        "class": class,
        "outcome": outcome,
        "took": took,
    })
}
