//! `joinder report --issue`: a failed case as text for a GitHub issue, with the headings of Kubernetes' form. It can be understood without
//! joinder.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;
use std::path::Path;

use crate::event::{Entry, Event, FaultMoment, INVARIANTS, Moment, Verdict};
use crate::record::read::{RebuildError, events};
use crate::state::{Case, CaseEnd, State};
use crate::sys::clock::{Stamp, human};
use crate::sys::shell;
use crate::text::markdown::{code_block, code_cell, markdown};
use crate::text::style::unless_empty;

/// How many of kubeadm's last lines are shown.
const LINES: usize = 20;
/// Rows of the table of what happened; later ones are left out.
const ROWS: usize = 100;

/// What has happened in a case: time, node, and Markdown.
#[derive(Default)]
struct Course {
    rows: Vec<(Stamp, String, String)>,
    /// kubeadm's last lines by node.
    lines: BTreeMap<String, VecDeque<String>>,
    /// The first node on which kubeadm failed.
    failed: Option<String>,
}

/// The first failed case of the run in `dir` as Markdown, and problems with the events.
///
/// # Errors
/// If the events cannot be used, or contain no failure.
pub fn issue(dir: &Path) -> Result<(String, Vec<String>), RebuildError> {
    let (mut run, mut course, mut found) = (State::default(), Course::default(), None);
    let mut highest = 0;
    let doubts = events(dir, |entry| {
        // a repeated case would be counted twice
        if entry.seq <= highest {
            return;
        }
        highest = entry.seq;
        run.apply(entry);
        if let Event::CaseStarted { .. } = entry.event {
            course = Course::default();
        }
        course.add(entry);
        if let Some(case) = run
            .just_ended()
            .filter(|case| found.is_none() && case.end() == CaseEnd::Failed)
        {
            found = Some((case.clone(), std::mem::take(&mut course)));
        }
    })?;
    let (path, doubts) = (
        dir.join("events.jsonl"),
        doubts.words(run.finished.is_some()),
    );
    match found.or_else(|| Some((unfinished_failure(&run)?.clone(), course))) {
        Some((case, course)) => Ok((written(&run, &case, &course), doubts)),
        None if doubts.is_empty() => Err(RebuildError::NothingFailed(path)),
        None => Err(RebuildError::Doubtful(path, doubts)),
    }
}

/// The case that had failed but not ended when the run was killed.
fn unfinished_failure(run: &State) -> Option<&Case> {
    run.case
        .as_ref()
        .filter(|case| case.end() == CaseEnd::Failed)
}

impl Course {
    fn add(&mut self, entry: &Entry) {
        let (node, what) = match &entry.event {
            Event::KubeadmLine { node, line, .. } => {
                let lines = self.lines.entry(node.clone()).or_default();
                // with a high verbosity, kubeadm ends with a stack trace: a function, then its file
                if line.starts_with(char::is_whitespace) && line.contains(".go:") {
                    lines.pop_back();
                    return;
                }
                lines.push_back(line.clone());
                if lines.len() > LINES {
                    lines.pop_front();
                }
                return;
            }
            Event::KubeadmStarted { node, argv } => (node.clone(), code_cell(&shell::line(argv))),
            Event::KubeadmFinished {
                node,
                code,
                error,
                took,
                ..
            } => {
                let took = human(*took);
                let end = match (error, code) {
                    (None, Some(0)) => format!("kubeadm has finished after {took}"),
                    (None, Some(code)) => {
                        format!("**kubeadm fails** after {took} with exit code {code}")
                    }
                    (None, None) => format!(
                        "**kubeadm has not finished** after {took}: it is stopped, or its node is lost"
                    ),
                    (Some(error), _) => {
                        format!("**kubeadm fails** after {took}: {}", markdown(error))
                    }
                };
                if *code != Some(0) {
                    self.failed.get_or_insert_with(|| node.clone());
                }
                (node.clone(), end)
            }
            Event::Member {
                id, name, moment, ..
            } => {
                let what = match moment {
                    Moment::Announced => "is added as a learner",
                    Moment::Founded => "is a voter",
                    Moment::Started => "has started",
                    Moment::Promoted => "becomes a voter",
                    Moment::Removed => "is removed",
                    Moment::PeerActive | Moment::CaughtUp | Moment::GatePassed => return,
                };
                (name.clone(), format!("etcd: member {id} {what}"))
            }
            Event::Fault {
                node,
                what,
                moment: FaultMoment::Done { .. },
                ..
            } => (node.clone(), format!("fault: {}", markdown(what))),
            _ => return,
        };
        if self.rows.len() < ROWS {
            self.rows.push((entry.at, node, what));
        }
    }
}

fn written(run: &State, case: &Case, course: &Course) -> String {
    let mut text = "#### What happened?\n\n".to_owned();
    let short = |words: &str| markdown(&case.without_cluster(words));
    for (task, trouble) in case
        .tasks
        .iter()
        .filter(|task| task.failed())
        .filter_map(|task| Some((task, task.trouble()?)))
    {
        let _ = writeln!(text, "- {}: {}", short(&task.plan.name), short(&trouble));
    }
    let tasks = case.tasks.iter().filter(|task| !task.forgiven());
    let verdicts = tasks.flat_map(|task| {
        task.verdicts
            .iter()
            .map(|seen| (task.plan.name.as_str(), &seen.judgement))
    });
    let verdicts = verdicts.chain(
        case.invariants
            .iter()
            .map(|seen| (INVARIANTS, &seen.judgement)),
    );
    let failed: Vec<_> = verdicts
        .filter(|(_, judgement)| judgement.verdict == Verdict::Fail)
        .collect();
    for (of, judgement) in &failed {
        let _ = writeln!(
            text,
            "- {} / {}: wanted {}; saw {}",
            short(of),
            short(&judgement.name),
            short(&judgement.wanted),
            short(&judgement.saw)
        );
    }
    text += "\n#### What did you expect to happen?\n\n";
    if failed.is_empty() || course.failed.is_some() {
        text += "- every command succeeds\n";
    }
    for (_, judgement) in failed {
        let _ = writeln!(text, "- {}", short(&judgement.wanted));
    }
    text += "\n#### How can we reproduce it (as minimally and precisely as possible)?\n\n| time | node | |\n|---|---|---|\n";
    for (at, node, what) in &course.rows {
        let _ = writeln!(
            text,
            "| {} | {} | {} |",
            human(at.since(case.began)),
            short(node),
            without_cluster(case, what)
        );
    }
    if let Some(command) = case.repeat() {
        let _ = write!(
            text,
            "\n[joinder]({}) repeats it:\n\n{}",
            env!("CARGO_PKG_REPOSITORY"),
            code_block(command)
        );
    }
    let rounds = run.done.iter().chain(unfinished_failure(run));
    let rounds = rounds.filter(|round| {
        round.base() == case.base() && matches!(round.end(), CaseEnd::Failed | CaseEnd::Passed)
    });
    let (all, failed) = (
        rounds.clone().count(),
        rounds
            .filter(|round| round.end() == CaseEnd::Failed)
            .count(),
    );
    let _ = writeln!(
        text,
        "\n#### Anything else we need to know?\n\nIt failed in {failed} of {all} runs."
    );
    if let Some((node, lines)) = course
        .failed
        .as_ref()
        .and_then(|node| course.lines.get_key_value(node))
    {
        let _ = writeln!(text, "\nThe last lines of kubeadm on {}:\n", short(node));
        text += &code_block(&Vec::from(lines.clone()).join("\n"));
        text.push('\n');
    }
    let _ = writeln!(
        text,
        "#### Kubernetes version\n\n{}",
        markdown(&describe_versions(run, case))
    );
    text
}

/// Shortens the names of nodes in Markdown. A cluster's name with other characters is from an edited record, and could match markup.
fn without_cluster(case: &Case, quoted: &str) -> String {
    let shortened = case.without_cluster(quoted);
    let markup =
        |text: &str| text.replace(|c: char| c.is_ascii_alphanumeric() || "-.".contains(c), "");
    if markup(&shortened) == markup(quoted) {
        shortened
    } else {
        quoted.to_owned()
    }
}

fn describe_versions(run: &State, case: &Case) -> String {
    if case.kubernetes.is_empty() && case.etcd.is_empty() {
        return "Not recorded: the workflow only runs commands.".to_owned();
    }

    let engine = run
        .about
        .as_ref()
        .map(|(.., engine)| engine.as_str())
        .unwrap_or_default();
    let custom = unless_empty(", with a custom ", &case.custom.join(" and "), "");
    let etcd = unless_empty(
        if case.kubernetes.is_empty() {
            "etcd "
        } else {
            ", etcd "
        },
        &case.etcd,
        "",
    );
    format!(
        "{}{etcd}{custom}. Each node is a container in {engine}.",
        case.kubernetes
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::Script;

    fn issue_of(events: &[Entry]) -> Result<(String, Vec<String>), RebuildError> {
        let dir = tempfile::tempdir().expect("a folder");
        let lines: Vec<String> = events
            .iter()
            .map(|entry| serde_json::to_string(entry).expect("JSON"))
            .collect();
        std::fs::write(dir.path().join("events.jsonl"), lines.join("\n") + "\n").expect("written");
        issue(dir.path())
    }

    #[test]
    fn a_failed_run_becomes_an_issue() {
        let (text, doubts) = issue_of(&Script::failing().entries).expect("made");
        insta::assert_snapshot!("issue", text);
        assert_eq!(doubts, [""; 0]);
    }

    #[test]
    fn nothing_is_reported_of_a_run_without_a_failure() {
        let why = issue_of(&Script::passing().entries)
            .expect_err("nothing failed")
            .to_string();
        assert!(
            why.ends_with("contains no failed case, so there is nothing to report"),
            "{why}"
        );
    }

    #[test]
    fn missing_events_are_reported() {
        let events = Script::failing().entries;
        let why = issue_of(&events[events.len() / 2..])
            .expect_err("its start is missing")
            .to_string();
        assert!(why.contains("is incomplete"), "{why}");
        let (text, doubts) = issue_of(&[&events[..], &events[..]].concat()).expect("made");
        assert!(
            doubts[0].contains("repeated or out of order") && text.contains("in 1 of 1 runs"),
            "{doubts:?}\n{text}"
        );
    }

    #[test]
    fn a_run_that_was_killed_after_its_failure_becomes_an_issue() {
        let events = Script::failing().entries;
        let end = events
            .iter()
            .position(|entry| {
                matches!(
                    entry.event,
                    Event::CaseFinished { .. } | Event::RunFinished { .. }
                )
            })
            .expect("an end");
        let (text, doubts) = issue_of(&events[..end]).expect("made");
        assert!(
            doubts[0].contains("it was killed") && text.contains("in 1 of 1 runs"),
            "{doubts:?}\n{text}"
        );
    }

    #[test]
    fn a_kubeadm_that_printed_no_error_has_not_always_succeeded() {
        for (code, wanted) in [
            (None, "**kubeadm has not finished**"),
            (Some(2), "with exit code 2"),
        ] {
            let mut events = Script::failing().entries;
            for entry in &mut events {
                if let Event::KubeadmFinished {
                    code: old @ Some(1),
                    error,
                    ..
                } = &mut entry.event
                {
                    (*old, *error) = (code, None);
                }
            }
            let text = issue_of(&events).expect("made").0;
            assert!(
                text.contains(wanted) && text.contains("The last lines of kubeadm"),
                "{text}"
            );
        }
    }

    #[test]
    fn versions_and_arguments_of_a_record_stay_text() {
        let mut events = Script::failing().entries;
        for entry in &mut events {
            match &mut entry.event {
                Event::CaseStarted {
                    kubernetes, etcd, ..
                } => (*kubernetes, *etcd) = ("<b>1".into(), "\x1b[2J".into()),
                Event::KubeadmStarted { argv, .. } => argv.push("a|`b".into()),
                _ => {}
            }
        }

        let text = issue_of(&events).expect("made").0;

        assert!(!text.contains("<b>") && !text.contains('\x1b'), "{text}");
        assert!(
            text.contains(r"| ``kubeadm init --config /kind/kubeadm.conf 'a\|`b'`` |"),
            "{text}"
        );
    }
}
