//! `junit_runner.xml` of a case, in kinder's format: one `<testsuite>` as root, a testcase `task-NN-NAME` for each task, followed by
//! one for each of its expectations, `task-NN-NAME / members`.
//!
//! What is reported in which way, and why:
//!
//! - A task whose step succeeded passes, even if an expectation failed: that is a separate testcase, so each
//!   failure counts once.
//! - Inconclusive is an `<error>`, JUnit's term for a test that could not run properly; `<failure>` means that something was
//!   wrong. Both make a job red.
//! - A known failure that occurred exactly as described is `<skipped>` with the issue.
//! - An ignored failure is a pass, as in kinder, and `<system-out>` says what was ignored.
//! - Invariants follow the tasks, as in `invariants / I2 same-list`; one that does not apply is skipped.
//! - A task that is running when the file is written is an `<error>`: the file only stays in that state if joinder was killed or
//!   crashed, and that must not look like a pass. A task that has not started is skipped.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event as Xml};

use crate::event::{Event, INVARIANTS, Outcome, Verdict};
use crate::report::task_names;
use crate::report::terminal::kinder_lines;
use crate::report::terminal::kinder_lines::{Ending, STILL_RUNNING};
use crate::state::{Case, Seen, Task, TaskState};
use crate::sys::clock::{Stamp, human};
use crate::text::style::{one_line, plain};

/// The file's name.
pub(crate) const FILE: &str = "junit_runner.xml";

/// The class of testcases that belong to no case. A case's own class is its name, because many readers merge testcases
/// with the same class and name.
const CLASS: &str = "joinder";

struct Testcase {
    name: String,
    took: Duration,
    ending: Ending,
}

/// Does this event change a case's file?
pub(crate) fn changes(event: &Event) -> bool {
    matches!(
        event,
        Event::CaseStarted { .. }
            | Event::TaskStarted { .. }
            | Event::TaskFinished { .. }
            | Event::Judged { .. }
    )
}

/// The file for a case as known at `now`.
///
/// # Errors
/// Never when writing to a vector; the writer's signature requires it.
pub(crate) fn xml(case: &Case, now: Stamp) -> io::Result<Vec<u8>> {
    let took = case.took.unwrap_or_else(|| now.since(case.began));
    if kinder_lines::is_it(case) {
        let class = if case.of > 1 {
            one_line(&case.name)
        } else {
            kinder_lines::CLASS.to_owned()
        };
        let testcase = |task: &Task| testcase(task, now, kinder_lines::ending(task));
        return write(
            &case.tasks.iter().map(testcase).collect::<Vec<_>>(),
            &class,
            took,
            None,
        );
    }
    let mut all: Vec<Testcase> = case
        .tasks
        .iter()
        .flat_map(|task| of_task(task, case, now))
        .collect();
    all.extend(
        case.invariants
            .iter()
            .map(|seen| of_verdict(INVARIANTS, seen, None, case)),
    );
    if !case.left.is_empty() {
        let text = format!("could not remove: {}", case.left.join("; "));
        all.push(Testcase {
            name: "nothing is left".into(),
            took: Duration::ZERO,
            ending: Some(("error", text)),
        });
    }
    let mut times = BTreeMap::new();
    for testcase in &mut all {
        let same = times.entry(testcase.name.clone()).or_insert(0);
        *same += 1;
        if *same > 1 {
            testcase.name = format!("{} ({same})", testcase.name);
        }
    }
    let mut properties = vec![
        ("kubernetes", case.kubernetes.as_str()),
        ("etcd", &case.etcd),
        ("image", &case.image),
    ];
    properties.extend(case.repeat().map(|command| ("repeat", command)));
    write(&all, &one_line(&case.name), took, Some(&properties))
}

/// The file of a run that ended before its first case.
///
/// # Errors
/// As [`xml`].
pub(crate) fn without_case(exit: u8, took: Duration) -> io::Result<Vec<u8>> {
    let text = format!(
        "joinder ended with exit code {exit} before its first case started; see its standard error"
    );
    write(
        &[Testcase {
            name: "joinder".into(),
            took,
            ending: Some(("error", text)),
        }],
        CLASS,
        took,
        Some(&[]),
    )
}

fn testcase(task: &Task, now: Stamp, ending: Ending) -> Testcase {
    let took = match &task.state {
        TaskState::Waiting => Duration::ZERO,
        TaskState::Running { began } => now.since(*began),
        TaskState::Ended { took, .. } => *took,
    };
    Testcase {
        name: task_names::task(task.plan.index, &task.plan.name),
        took,
        ending,
    }
}

fn of_task(task: &Task, case: &Case, now: Stamp) -> Vec<Testcase> {
    let known = task
        .verdicts
        .iter()
        .find(|seen| seen.judgement.verdict == Verdict::Known);
    let stopped = matches!(
        task.state,
        TaskState::Ended {
            outcome: Outcome::Stopped,
            ..
        }
    );
    let ending = match (ending(task, case), known) {
        (Some(("failure", _)), Some(known)) if task.forgiven() => Some(known_failure(known)),
        (Some(("failure", text)), None) if task.forgiven() && !stopped => Some(ignored(&text)),
        (ending, _) => ending,
    };
    let own = testcase(task, now, ending);
    let verdicts: Vec<Testcase> = task
        .verdicts
        .iter()
        .map(|seen| of_verdict(&own.name, seen, Some(task), case))
        .collect();
    std::iter::once(own).chain(verdicts).collect()
}

fn ending(task: &Task, case: &Case) -> Ending {
    let outcome = match &task.state {
        TaskState::Waiting => return Some(("skipped", "it did not run".into())),
        TaskState::Running { .. } => return Some(("error", STILL_RUNNING.into())),
        TaskState::Ended { outcome, .. } => outcome,
    };
    let text = match outcome {
        Outcome::Passed => return None,
        Outcome::Skipped { reason } => return Some(("skipped", reason.clone())),
        Outcome::Stopped => {
            let broken = case.invariants(Verdict::Fail).next();
            let why =
                broken.map(|broken| format!("stopped: {} does not hold", broken.judgement.name));
            return Some((
                "failure",
                why.unwrap_or_else(|| "task was canceled by the user".into()),
            ));
        }
        Outcome::Failed { reason } => reason.clone(),
        Outcome::NotStarted { reason } => format!("could not start: {reason}"),
        // kinder's text
        Outcome::TimedOut { limit } => format!(
            "timeout. The task did not complete in less than {} as expected",
            human(*limit)
        ),
    };
    let tail: String = task.tail.iter().flat_map(|line| ["\n", line]).collect();
    let title = if tail.is_empty() {
        String::new()
    } else {
        format!(
            "\n\nlast lines of {}:",
            task_names::log(task.plan.index, &task.plan.name)
        )
    };
    Some(("failure", text + &title + &tail))
}

/// A verdict on a task, or an invariant.
fn of_verdict(group: &str, seen: &Seen, task: Option<&Task>, case: &Case) -> Testcase {
    let j = &seen.judgement;
    let ending = match j.verdict {
        Verdict::Pass => None,
        Verdict::NotApplicable => Some(("skipped", format!("not applicable: {}", j.saw))),
        Verdict::Known => Some(known_failure(seen)),
        Verdict::Inconclusive => Some(("error", format!("inconclusive: {}", proof(seen)))),
        Verdict::Fail if task.is_some_and(Task::forgiven) => Some(ignored(&proof(seen))),
        Verdict::Fail => Some(("failure", proof(seen))),
    };
    Testcase {
        name: format!("{group} / {}", one_line(&case.without_cluster(&j.name))),
        took: Duration::ZERO,
        ending,
    }
}

/// What was wanted and seen, and the samples that show it.
pub(crate) fn proof(seen: &Seen) -> String {
    let j = &seen.judgement;
    std::iter::once(format!("wanted {}; saw {}", j.wanted, j.saw))
        .chain(seen.lines())
        .collect::<Vec<_>>()
        .join("\n")
}

fn ignored(text: &str) -> (&'static str, String) {
    ("system-out", format!("failed, but ignored: {text}"))
}

fn known_failure(seen: &Seen) -> (&'static str, String) {
    let j = &seen.judgement;
    (
        "skipped",
        format!(
            "known to fail: {}: wanted {}; saw {}",
            j.name, j.wanted, j.saw
        ),
    )
}

/// kinder's format has no `properties`, and fewer attributes.
fn write(
    all: &[Testcase],
    class: &str,
    took: Duration,
    properties: Option<&[(&str, &str)]>,
) -> io::Result<Vec<u8>> {
    let count = |tag: &str| {
        all.iter()
            .filter(|one| one.ending.as_ref().is_some_and(|(own, _)| *own == tag))
            .count()
            .to_string()
    };
    let seconds = |took: Duration| format!("{:.3}", took.as_secs_f64());
    let mut attributes = vec![("failures", count("failure"))];
    if properties.is_some() {
        attributes.extend([("errors", count("error")), ("skipped", count("skipped"))]);
    }
    attributes.extend([("tests", all.len().to_string()), ("time", seconds(took))]);
    let mut writer = Writer::new_with_indent(Vec::new(), b' ', 2);
    writer.write_event(Xml::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    let suite = writer.create_element("testsuite").with_attributes(
        attributes
            .iter()
            .map(|(name, value)| (*name, value.as_str())),
    );
    suite.write_inner_content(|writer| {
        if let Some(properties @ [_, ..]) = properties {
            writer
                .create_element("properties")
                .write_inner_content(|writer| {
                    for (name, value) in properties {
                        let element = writer
                            .create_element("property")
                            .with_attribute(("name", *name));
                        element
                            .with_attribute(("value", one_line(value).as_str()))
                            .write_empty()?;
                    }
                    Ok(())
                })?;
        }
        for Testcase { name, took, ending } in all {
            let attributes = [
                ("classname", class),
                ("name", name),
                ("time", &seconds(*took)),
            ];
            let element = writer
                .create_element("testcase")
                .with_attributes(attributes);
            let Some((tag, text)) = ending else {
                element.write_empty()?;
                continue;
            };
            element.write_inner_content(|writer| {
                writer
                    .create_element(*tag)
                    .write_text_content(BytesText::new(&plain(text)))?;
                Ok(())
            })?;
        }
        Ok(())
    })?;
    let mut bytes = writer.into_inner();
    bytes.push(b'\n');
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use quick_xml::Reader;

    use super::*;
    use crate::state::fixture::{Script, judged, run_of};

    fn text(script: &Script) -> String {
        let run = run_of(script);
        let case = run.cases().next().expect("a case");
        String::from_utf8(xml(case, script.now()).expect("written")).expect("UTF-8")
    }

    /// Reads the file back: names and results, and checks that it is well formed and contains only legal characters.
    fn read(text: &str) -> Vec<(String, String)> {
        let legal = |c: char| {
            c == '\n' || (c >= ' ' && !matches!(c, '\u{7f}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}'))
        };
        assert!(text.chars().all(legal), "{text:?}");
        let mut reader = Reader::from_str(text);
        let mut found: Vec<(String, String)> = Vec::new();
        loop {
            match reader.read_event().expect("well formed") {
                Xml::Start(tag) | Xml::Empty(tag) => match tag.name().as_ref() {
                    "testcase" => {
                        let name = tag
                            .try_get_attribute("name")
                            .expect("attributes")
                            .expect("a name");
                        let name = quick_xml::escape::unescape(&name.value)
                            .expect("escaped")
                            .into_owned();
                        found.push((name, "passed".into()));
                    }
                    result @ ("failure" | "error" | "skipped" | "system-out") => {
                        found.last_mut().expect("inside one").1 = result.to_owned();
                    }
                    _ => {}
                },
                Xml::Eof => return found,
                Xml::End(_)
                | Xml::Text(_)
                | Xml::CData(_)
                | Xml::Comment(_)
                | Xml::Decl(_)
                | Xml::PI(_)
                | Xml::DocType(_)
                | Xml::GeneralRef(_) => {}
            }
        }
    }

    fn results(script: &Script) -> Vec<(String, String)> {
        read(&text(script))
    }

    #[test]
    fn each_way_to_end_has_its_element() {
        let text = text(&Script::failing());
        insta::assert_snapshot!("junit_failing", text);
        read(&text);
        insta::assert_snapshot!("junit_passing", self::text(&Script::passing()));
        let left = results(&Script::left());
        assert_eq!(
            left.last(),
            Some(&("nothing is left".to_owned(), "error".to_owned()))
        );
        assert!(
            results(&Script::stopped())
                .contains(&("task-02-join".to_owned(), "failure".to_owned()))
        );
    }

    #[test]
    fn invariants_are_testcases_and_an_inconclusive_one_is_an_error() {
        insta::assert_snapshot!("junit_broken", text(&Script::broken()));
    }

    #[test]
    fn hostile_names_and_texts_stay_text() {
        let text = text(&Script::hostile());
        insta::assert_snapshot!("junit_hostile", text);
        let found = read(&text);
        assert_eq!(
            found[0].0,
            "task-01-a/../b \\u{1b}[2J]]><x>&\\u{0}\\n::set-output name=x::y"
        );
        assert_eq!(found.len(), 3);
    }

    #[test]
    fn after_every_event_the_file_tells_what_is_known() {
        let whole = Script::failing();
        let names = results(&whole);
        let mut script = Script::failing();
        script.entries.clear();
        for told in &whole.entries {
            script.entries.push(told.clone());
            let run = run_of(&script);
            let Some(case) = run.cases().next() else {
                continue;
            };
            let found =
                read(&String::from_utf8(xml(case, told.at).expect("written")).expect("UTF-8"));
            let tasks: Vec<&str> = found
                .iter()
                .map(|(name, _)| name.as_str())
                .filter(|name| !name.contains(" / "))
                .collect();
            assert_eq!(
                tasks,
                ["task-01-init", "task-02-join", "task-03-delete"],
                "after event {}",
                told.seq
            );
            assert!(
                found
                    .iter()
                    .all(|(name, _)| names.iter().any(|(known, _)| known == name)),
                "{found:?}"
            );
            let running = case
                .tasks
                .iter()
                .filter(|task| matches!(task.state, TaskState::Running { .. }))
                .count();
            let undone = found
                .iter()
                .filter(|(name, result)| !name.contains(" / ") && result == "error")
                .count();
            assert_eq!(undone, running, "what runs is no pass");
        }
    }

    #[test]
    fn names_hold_nothing_that_another_run_has_otherwise() {
        let names = |cluster: &str| {
            let mut script = Script::passing();
            let json = serde_json::to_string(&script.entries)
                .expect("json")
                .replace("joinder-control", &format!("{cluster}-control"));
            script.entries = serde_json::from_str(
                &json.replace("\"on\":\"joinder\"", &format!("\"on\":\"{cluster}\"")),
            )
            .expect("events");
            results(&script)
        };
        let here = names("joinder");
        assert!(
            here.contains(&(
                "task-02-join / promotion control-plane-2".into(),
                "passed".into()
            )),
            "{here:?}"
        );
        assert_eq!(here, names("ci-4711"));
    }

    #[test]
    fn what_is_ignored_passes_with_a_note_and_what_is_known_is_skipped() {
        let mut script = Script::new();
        script.start_case(&[("a", 60), ("b", 60)]);
        script.starts(1, "a");
        script.judges(1, "a", judged("members", Verdict::Fail, "voters 2", &[]));
        script.ends(
            1,
            "a",
            Outcome::Failed {
                reason: "exit code 3".into(),
            },
            false,
        );
        script.starts(2, "b");
        script.judges(
            2,
            "b",
            judged(
                "known kubernetes/kubeadm#3317",
                Verdict::Known,
                "residue: voter",
                &[],
            ),
        );
        script.judges(2, "b", judged("members", Verdict::Pass, "x", &[]));
        script.judges(2, "b", judged("members", Verdict::Pass, "y", &[]));
        script.ends(
            2,
            "b",
            Outcome::Failed {
                reason: "can only promote".into(),
            },
            false,
        );
        let pairs = [
            ("task-01-a", "system-out"),
            ("task-01-a / members", "system-out"),
            ("task-02-b", "skipped"),
            ("task-02-b / known kubernetes/kubeadm#3317", "skipped"),
            ("task-02-b / members", "passed"),
            ("task-02-b / members (2)", "passed"),
        ];
        assert_eq!(
            results(&script),
            pairs.map(|(name, result)| (name.to_owned(), result.to_owned()))
        );
        assert!(text(&script).contains("kubernetes/kubeadm#3317"));
    }

    #[test]
    fn what_is_judged_behind_its_tasks_end_counts() {
        let mut script = Script::new();
        script.start_case(&[("dead", 60)]);
        script.starts(1, "dead");
        script.ends(1, "dead", Outcome::Passed, false);
        script.judges(
            1,
            "dead",
            judged("fault dead", Verdict::Fail, "it could not be undone", &[]),
        );
        assert!(
            results(&script)
                .contains(&("task-01-dead / fault dead".to_owned(), "failure".to_owned())),
            "{:?}",
            results(&script)
        );
    }

    #[test]
    fn a_run_without_a_case_has_a_file_too() {
        let text = String::from_utf8(without_case(4, Duration::from_secs(1)).expect("written"))
            .expect("UTF-8");
        assert_eq!(read(&text), [("joinder".to_owned(), "error".to_owned())]);
    }
}
