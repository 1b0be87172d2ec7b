//! `junit_runner.xml` of a case, in kinder's format: one `<testsuite>` as root, a testcase `task-NN-NAME` for each task, followed by
//! one for each of its expectations, `task-NN-NAME / members`.
//!
//! What is reported in which way, and why:
//!
//! - A task whose step succeeded passes, even if an expectation failed: that is a separate testcase, so each
//!   failure counts once.
//! - The first failure has the account of the case as its message. The others only say what has failed.
//! - Inconclusive is an `<error>`, JUnit's term for a test that could not run properly; `<failure>` means that something was
//!   wrong. Both make a job red.
//! - A known failure that occurred exactly as described is `<skipped>` with the issue.
//! - An ignored failure is a pass, as in kinder, and `<system-out>` says what was ignored.
//! - Invariants follow the tasks, as in `invariants / same-list`; one that does not apply is skipped.
//! - A task that is running when the file is written is an `<error>`: the file only stays in that state if joinder was killed or
//!   crashed, and that must not look like a pass. A task that has not started is skipped.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use super::test_result::{CANCELED, NOT_RUN, STILL_RUNNING, TestResult};
use super::xml_writer::{Dialect, TestSuite, Testcase};
use crate::account::{Failure, account_of, describe_briefly, describe_failed_check, list_failures};
use crate::case_queries::{
    expected_and_actual, explain_with_samples, is_ignored_failure, is_one_of_several_cases,
    was_interrupted,
};
use crate::causes::explain_kubeadm_failures;
use crate::kinder_format::{self, is_kinder_case};
use crate::task_names::{log_file_name, numbered_name};
use joinder_model::event::{Event, INVARIANTS_TASK, Outcome, Verdict};
use joinder_model::state::{Case, ExplainedVerdict, TaskRecord, TaskState};
use joinder_model::text::style::one_line;
use joinder_system::clock::Stamp;

pub(crate) const FILE_NAME: &str = "junit_runner.xml";

/// The class of testcases that belong to no case. A case's own class is its name, because many readers merge testcases
/// with the same class and name.
const RUN_CLASS: &str = "joinder";
/// kinder's class for all testcases.
const KINDER_CLASS: &str = "kinder.test.workflow";

/// Whether an event can change the JUnit file of a running case.
pub(crate) fn is_changed_by(event: &Event) -> bool {
    matches!(
        event,
        Event::CaseStarted { .. }
            | Event::TaskStarted { .. }
            | Event::TaskFinished { .. }
            | Event::Judged { .. }
    )
}

/// The file for a case as known at `now`. Damage to its record is a testcase with an `<error>`.
pub(crate) fn render_case(case: &Case, now: Stamp) -> io::Result<Vec<u8>> {
    let mut suite = if is_kinder_case(case) {
        kinder_suite(case, now)
    } else {
        joinder_suite(case, now)
    };
    if let Some(damage) = &case.record_damage {
        suite.testcases.push(Testcase {
            name: "the record is complete".into(),
            duration: Duration::ZERO,
            result: TestResult::Error(damage.clone()),
        });
    }
    suite.to_xml()
}

/// The file of a run that ended before its first case.
pub(crate) fn render_run_without_case(exit_code: u8, duration: Duration) -> io::Result<Vec<u8>> {
    let message = format!(
        "joinder ended with exit code {exit_code} before its first case started; see its standard error"
    );
    let testcase = Testcase {
        name: "joinder".into(),
        duration,
        result: TestResult::Error(message),
    };

    let suite = TestSuite {
        dialect: Dialect::Joinder,
        class_name: RUN_CLASS.into(),
        duration,
        properties: Vec::new(),
        testcases: vec![testcase],
    };
    suite.to_xml()
}

/// The test suite as kinder writes it, for a workflow in its language: one testcase for each task. Invariants follow if they
/// are violated or enforced.
fn kinder_suite(case: &Case, now: Stamp) -> TestSuite<'_> {
    // Many JUnit readers merge testcases of the same class and name, so several cases need
    // different classes.
    let class_name = if is_one_of_several_cases(case) {
        one_line(&case.name)
    } else {
        KINDER_CLASS.to_owned()
    };
    let mut testcases: Vec<Testcase> = case
        .tasks
        .iter()
        .map(|task| task_testcase(task, now, kinder_format::task_result(task)))
        .collect();
    let is_enforced = case.watch.iter().any(|watch| watch.plan.is_enforced);
    let messages = FailureMessages::new(case);
    for check in &case.invariants {
        if is_enforced || check.judgement.verdict == Verdict::Fail {
            testcases.push(invariant_testcase(check, &messages));
        }
    }

    TestSuite {
        dialect: Dialect::Kinder,
        class_name,
        duration: case_duration(case, now),
        properties: Vec::new(),
        testcases,
    }
}

/// The JUnit test suite for a case of one of joinder's own workflows. Its properties say which
/// versions ran, and how to run the case again.
fn joinder_suite(case: &Case, now: Stamp) -> TestSuite<'_> {
    let mut properties = vec![
        ("kubernetes", case.kubernetes.as_str()),
        ("etcd", &case.etcd),
        ("image", &case.image),
    ];
    if case.is_fast {
        properties.push(("fast", "true"));
    }
    if let Some(command) = case.repeat_command() {
        properties.push(("repeat", command));
    }

    let mut testcases = collect_testcases(case, now);
    make_names_unique(&mut testcases);

    TestSuite {
        dialect: Dialect::Joinder,
        class_name: one_line(&case.name),
        duration: case_duration(case, now),
        properties,
        testcases,
    }
}

fn case_duration(case: &Case, now: Stamp) -> Duration {
    case.duration.unwrap_or_else(|| now.since(case.began))
}

/// One testcase for each task, followed by one for each of its verdicts. Then one for each
/// invariant, and a last one if the cleanup has left something behind.
fn collect_testcases(case: &Case, now: Stamp) -> Vec<Testcase> {
    let mut testcases = Vec::new();
    let messages = FailureMessages::new(case);

    for task in &case.tasks {
        testcases.push(task_testcase(task, now, task_result(task, &messages)));
        for verdict in &task.verdicts {
            testcases.push(expectation_testcase(task, verdict, &messages));
        }
    }

    for verdict in case
        .invariants
        .iter()
        .filter(|check| !is_unenforced_damage(check))
    {
        testcases.push(invariant_testcase(verdict, &messages));
    }

    if case.has_timed_out_by_starvation() {
        for testcase in &mut testcases {
            if let TestResult::Failure(message) = &testcase.result {
                let reason = case.starvation.describe();
                testcase.result =
                    TestResult::Error(format!("inconclusive, because {reason}: {message}"));
            }
        }
    }
    if !case.leftovers.is_empty() {
        testcases.push(Testcase {
            name: "nothing is left".into(),
            duration: Duration::ZERO,
            result: TestResult::Error(format!("could not remove: {}", case.leftovers.join("; "))),
        });
    }
    testcases
}

/// In an old record, damage that was only a warning has no testcase.
fn is_unenforced_damage(check: &ExplainedVerdict) -> bool {
    let judgement = &check.judgement;
    let is_damage = judgement
        .damage()
        .is_some_and(|kind| kind.check_id() == judgement.name);
    is_damage && judgement.unenforced.is_some()
}

/// Appends `(2)`, `(3)` and so on to repeated names.
fn make_names_unique(testcases: &mut [Testcase]) {
    let mut counts = BTreeMap::new();
    for testcase in testcases {
        let count = counts.entry(testcase.name.clone()).or_insert(0);
        *count += 1;
        if *count > 1 {
            testcase.name = format!("{} ({count})", testcase.name);
        }
    }
}

/// The JUnit testcase for a task with this result. A task that still runs is timed up to `now`.
fn task_testcase(task: &TaskRecord, now: Stamp, result: TestResult) -> Testcase {
    let duration = match &task.state {
        TaskState::Waiting => Duration::ZERO,
        TaskState::Running { began } => now.since(*began),
        TaskState::Ended { duration, .. } => *duration,
    };
    Testcase {
        name: numbered_name(task.plan.index, &task.plan.name),
        duration,
        result,
    }
}

struct FailureMessages<'a> {
    case: &'a Case,
    first: Option<Failure<'a>>,
}

impl<'a> FailureMessages<'a> {
    fn new(case: &'a Case) -> Self {
        let first = list_failures(case).first().copied();
        Self { case, first }
    }

    fn describe(&self, failure: Failure<'a>) -> String {
        let is_first = self.first.is_some_and(|first| first.is_same_as(&failure));
        let account = is_first.then(|| account_of(self.case)).flatten();
        account
            .unwrap_or_else(|| describe_briefly(self.case, failure))
            .to_text()
    }
}

/// The JUnit result of a task. If it does not fail the case, its message begins with why kubeadm has failed during it.
fn task_result<'a>(task: &'a TaskRecord, messages: &FailureMessages<'a>) -> TestResult {
    match result_before_tolerance(task, messages) {
        TestResult::Failure(message) if task.ignores_failures() => {
            tolerated_failure_result(task, message)
                .with_preface(&explain_kubeadm_failures(messages.case, task))
        }
        failure @ TestResult::Failure(_) => failure,
        result => result.with_preface(&explain_kubeadm_failures(messages.case, task)),
    }
}

/// The JUnit result of a task whose step has failed with `message` without failing the case.
fn tolerated_failure_result(task: &TaskRecord, message: String) -> TestResult {
    let known_bug = task
        .verdicts
        .iter()
        .find(|check| check.judgement.verdict == Verdict::KnownFailure);
    if let Some(check) = known_bug {
        known_failure(check)
    } else if was_interrupted(task) {
        // A signal has stopped the task. That does not fail the case, but must not look like a pass either.
        TestResult::Failure(message)
    } else {
        ignored_failure(&message)
    }
}

/// The JUnit result of a task's step, regardless of whether its failure is known or ignored.
fn result_before_tolerance<'a>(task: &'a TaskRecord, messages: &FailureMessages<'a>) -> TestResult {
    let case = messages.case;
    let outcome = match &task.state {
        TaskState::Waiting => return TestResult::Skipped(NOT_RUN.into()),
        TaskState::Running { .. } => return TestResult::Error(STILL_RUNNING.into()),
        TaskState::Ended { outcome, .. } => outcome,
    };

    match outcome {
        Outcome::Passed => TestResult::Passed,
        Outcome::Skipped { reason } => TestResult::Skipped(reason.clone()),
        Outcome::Stopped => TestResult::Failure(stop_reason(case)),
        _ if task.ignores_failures() => {
            failure_with_output(task, &task.step_error().unwrap_or_default())
        }
        Outcome::Failed { .. } | Outcome::NotStarted { .. } | Outcome::TimedOut { .. } => {
            failure_with_output(task, &messages.describe(Failure::of_step(case, task)))
        }
    }
}

/// Why a task of this case was stopped: by a violated invariant if there is one, else by the user.
fn stop_reason(case: &Case) -> String {
    match case.invariants_with(Verdict::Fail).next() {
        Some(broken) => {
            let headline = describe_failed_check(&broken.judgement).headline;
            format!("stopped, because {}", case.strip_cluster_name(&headline))
        }
        None => CANCELED.into(),
    }
}

fn failure_with_output(task: &TaskRecord, reason: &str) -> TestResult {
    let mut lines = vec![reason.to_owned()];
    if !task.last_lines.is_empty() {
        let log = log_file_name(task.plan.index, &task.plan.name);
        lines.push(format!("\nlast lines of {log}:"));
        lines.extend(task.last_lines.iter().cloned());
    }
    TestResult::Failure(lines.join("\n"))
}

/// The testcase for one of a task's expectations, such as `task-02-join / members`.
fn expectation_testcase<'a>(
    task: &'a TaskRecord,
    verdict: &'a ExplainedVerdict,
    messages: &FailureMessages<'a>,
) -> Testcase {
    let task_name = numbered_name(task.plan.index, &task.plan.name);
    let result = if is_ignored_failure(task, verdict) {
        ignored_failure(&explain_with_samples(verdict))
    } else {
        verdict_result(verdict, || {
            messages.describe(Failure::of_expectation(task, verdict))
        })
    };

    Testcase {
        name: format!("{task_name} / {}", check_name(messages.case, verdict)),
        duration: Duration::ZERO,
        result,
    }
}

fn invariant_testcase<'a>(
    verdict: &'a ExplainedVerdict,
    messages: &FailureMessages<'a>,
) -> Testcase {
    Testcase {
        name: format!("{INVARIANTS_TASK} / {}", check_name(messages.case, verdict)),
        duration: Duration::ZERO,
        result: verdict_result(verdict, || {
            messages.describe(Failure::of_invariant(messages.case, verdict))
        }),
    }
}

fn check_name(case: &Case, verdict: &ExplainedVerdict) -> String {
    one_line(&case.strip_cluster_name(&verdict.judgement.name.to_string()))
}

/// The JUnit result for the verdict on an expectation or invariant.
fn verdict_result(
    check: &ExplainedVerdict,
    describe_failure: impl FnOnce() -> String,
) -> TestResult {
    let judgement = &check.judgement;
    match judgement.verdict {
        Verdict::Pass => TestResult::Passed,
        Verdict::NotApplicable if judgement.unenforced.is_some() => {
            TestResult::Skipped(format!("not enforced: {}", judgement.actual))
        }
        Verdict::NotApplicable if judgement.lacks_evidence => {
            TestResult::Skipped(format!("not judged: {}", judgement.actual))
        }
        Verdict::NotApplicable => {
            TestResult::Skipped(format!("not applicable: {}", judgement.actual))
        }
        Verdict::KnownFailure => known_failure(check),
        Verdict::Inconclusive => {
            TestResult::Error(format!("inconclusive: {}", explain_with_samples(check)))
        }
        Verdict::Fail => TestResult::Failure(describe_failure()),
    }
}

fn ignored_failure(message: &str) -> TestResult {
    TestResult::PassedWithNote(format!("failed, but ignored: {message}"))
}

fn known_failure(verdict: &ExplainedVerdict) -> TestResult {
    TestResult::Skipped(format!(
        "known to fail: {}: {}",
        verdict.judgement.name,
        expected_and_actual(verdict)
    ))
}

#[cfg(test)]
mod tests {
    use quick_xml::Reader;
    use quick_xml::events::{BytesStart, Event as Xml};

    use super::*;
    use joinder_model::state::RunState;
    use joinder_model::state::fixture::{RunFixture, final_state, make_judgement};

    fn xml_of(fixture: &RunFixture) -> String {
        let run = final_state(fixture);
        let case = run.cases().next().expect("a case");
        String::from_utf8(render_case(case, fixture.now()).expect("written")).expect("UTF-8")
    }

    fn is_legal_in_xml(c: char) -> bool {
        c == '\n' || (c >= ' ' && !matches!(c, '\u{7f}'..='\u{9f}' | '\u{fffe}' | '\u{ffff}'))
    }

    fn name_attribute(tag: &BytesStart<'_>) -> String {
        let name = tag
            .try_get_attribute("name")
            .expect("attributes")
            .expect("a name");
        quick_xml::escape::unescape(&name.value)
            .expect("escaped")
            .into_owned()
    }

    /// The names and results of the testcases. Checks that the file is well formed and contains only legal characters.
    fn parse_results(xml: &str) -> Vec<(String, String)> {
        assert!(xml.chars().all(is_legal_in_xml), "{xml:?}");

        let mut reader = Reader::from_str(xml);
        let mut results: Vec<(String, String)> = Vec::new();
        loop {
            let tag = match reader.read_event().expect("well formed") {
                Xml::Start(tag) | Xml::Empty(tag) => tag,
                Xml::Eof => return results,
                _ => continue,
            };
            match tag.name().as_ref() {
                "testcase" => results.push((name_attribute(&tag), "passed".into())),
                element @ ("failure" | "error" | "skipped" | "system-out") => {
                    let (_, result) = results.last_mut().expect("inside a testcase");
                    *result = element.to_owned();
                }
                _ => {}
            }
        }
    }

    fn results(fixture: &RunFixture) -> Vec<(String, String)> {
        parse_results(&xml_of(fixture))
    }

    fn result(name: &str, result: &str) -> (String, String) {
        (name.to_owned(), result.to_owned())
    }

    fn failed(reason: &str) -> Outcome {
        Outcome::Failed {
            reason: reason.into(),
        }
    }

    #[test]
    fn each_way_to_end_has_its_element() {
        let failing = xml_of(&RunFixture::failing());
        insta::assert_snapshot!("junit_failing", failing);
        parse_results(&failing);

        insta::assert_snapshot!("junit_passing", xml_of(&RunFixture::passing()));
        assert_eq!(
            results(&RunFixture::with_leftovers()).last(),
            Some(&result("nothing is left", "error"))
        );
        assert!(results(&RunFixture::stopped()).contains(&result("task-02-join", "failure")));
    }

    #[test]
    fn invariants_are_testcases_and_an_inconclusive_one_is_an_error() {
        insta::assert_snapshot!("junit_broken", xml_of(&RunFixture::with_broken_invariant()));
    }

    #[test]
    fn hostile_names_and_texts_stay_text() {
        let xml = xml_of(&RunFixture::hostile());
        insta::assert_snapshot!("junit_hostile", xml);

        let results = parse_results(&xml);
        assert_eq!(
            results[0].0,
            "task-01-a/../b \\u{1b}[2J]]><x>&\\u{0}\\n::set-output name=x::y"
        );
        assert_eq!(results.len(), 3);
    }

    #[test]
    fn after_every_event_the_file_shows_what_is_known() {
        let fixture = RunFixture::failing();
        let final_names: Vec<String> = results(&fixture)
            .into_iter()
            .map(|(name, _)| name)
            .collect();

        let mut run = RunState::default();
        for entry in &fixture.entries {
            run.apply(entry);
            let Some(case) = run.cases().next() else {
                continue;
            };
            let xml =
                String::from_utf8(render_case(case, entry.time).expect("written")).expect("UTF-8");

            let mut results = parse_results(&xml);
            assert!(
                results.iter().all(|(name, _)| final_names.contains(name)),
                "{results:?}"
            );

            results.retain(|(name, _)| !name.contains(" / "));
            let task_names: Vec<&str> = results.iter().map(|(name, _)| name.as_str()).collect();
            assert_eq!(
                task_names,
                ["task-01-init", "task-02-join", "task-03-delete"],
                "after event {}",
                entry.seq
            );

            let running = case
                .tasks
                .iter()
                .filter(|task| matches!(task.state, TaskState::Running { .. }))
                .count();
            let errors = results
                .iter()
                .filter(|(_, result)| result == "error")
                .count();
            assert_eq!(errors, running, "what runs is no pass");
        }
    }

    fn passing_in_cluster(cluster: &str) -> RunFixture {
        let mut fixture = RunFixture::passing();
        let json = serde_json::to_string(&fixture.entries)
            .expect("json")
            .replace("joinder-control", &format!("{cluster}-control"))
            .replace("\"on\":\"joinder\"", &format!("\"on\":\"{cluster}\""));
        fixture.entries = serde_json::from_str(&json).expect("events");
        fixture
    }

    #[test]
    fn names_do_not_depend_on_the_clusters_name() {
        let default = results(&passing_in_cluster("joinder"));

        assert!(
            default.contains(&result(
                "task-02-join / promotion control-plane-2",
                "passed"
            )),
            "{default:?}"
        );
        assert_eq!(default, results(&passing_in_cluster("ci-4711")));
    }

    #[test]
    fn what_is_ignored_passes_with_a_note_and_what_is_known_is_skipped() {
        let mut fixture = RunFixture::new();
        fixture.start_case(&[("a", 60), ("b", 60)]);

        fixture.start_task(1, "a");
        fixture.publish_judgement(
            1,
            "a",
            make_judgement("members", Verdict::Fail, "voters 2", &[]),
        );
        fixture.finish_task(1, "a", failed("exit code 3"), false);

        let known = make_judgement(
            "known kubernetes/kubeadm#3317",
            Verdict::KnownFailure,
            "residue: voter",
            &[],
        );
        fixture.start_task(2, "b");
        fixture.publish_judgement(2, "b", known);
        fixture.publish_judgement(2, "b", make_judgement("members", Verdict::Pass, "x", &[]));
        fixture.publish_judgement(2, "b", make_judgement("members", Verdict::Pass, "y", &[]));
        fixture.finish_task(2, "b", failed("can only promote"), false);

        assert_eq!(
            results(&fixture),
            [
                result("task-01-a", "system-out"),
                result("task-01-a / members", "system-out"),
                result("task-02-b", "skipped"),
                result("task-02-b / known kubernetes/kubeadm#3317", "skipped"),
                result("task-02-b / members", "passed"),
                result("task-02-b / members (2)", "passed")
            ]
        );
        assert!(xml_of(&fixture).contains("kubernetes/kubeadm#3317"));
    }

    #[test]
    fn a_verdict_after_its_tasks_end_counts() {
        let mut fixture = RunFixture::new();
        fixture.start_case(&[("dead", 60)]);
        fixture.start_task(1, "dead");
        fixture.finish_task(1, "dead", Outcome::Passed, false);
        fixture.publish_judgement(
            1,
            "dead",
            make_judgement("fault dead", Verdict::Fail, "it could not be undone", &[]),
        );

        let results = results(&fixture);

        assert!(
            results.contains(&result("task-01-dead / fault dead", "failure")),
            "{results:?}"
        );
    }

    #[test]
    fn a_run_without_a_case_has_a_file_too() {
        let bytes = render_run_without_case(4, Duration::from_secs(1)).expect("written");
        let xml = String::from_utf8(bytes).expect("UTF-8");
        assert_eq!(parse_results(&xml), [result("joinder", "error")]);
    }
}
