//! Edits the records of real failures: a finding is ruled on by its own time, and by the build that has shown it.

use std::collections::BTreeMap;
use std::fs;

use fastrand::Rng;
use serde_json::{Value, json};

use super::Replay;
use super::record_fixture::REPOSITORY;
use super::record_fixture::Record;
use joinder_model::event::{Finding, Judgement, Ruling, Verdict};

fn read_failure(name: &str) -> Record {
    Record::read_file(&format!("tests/data/accounts/{name}.jsonl.gz"))
}

fn list_failed_findings(record: Record) -> Vec<(Judgement, Finding)> {
    let (decision, published) = record.decide_with_verdicts();
    let verdicts = published.into_iter().chain(decision.case_verdicts);
    let failed = verdicts.filter(|it| it.ruling() == Some(&Ruling::Failed));
    failed
        .map(|it| (it.clone(), *it.finding.expect("a finding")))
        .collect()
}

/// Calls `check` with each finding that fails a record of a workflow. Each record has its own seed.
fn for_each_finding(check: impl Fn(&str, &Record, &Judgement, &Finding, &mut Rng)) {
    let files = fs::read_dir(format!("{REPOSITORY}/tests/data/accounts")).expect("the records");
    let mut paths: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();

    let mut count = 0;
    for (path, seed) in paths.iter().zip(0..) {
        let path = path.to_str().expect("UTF-8");
        let mut record = Record::read_file(path);
        let plan = &record.last("case-started")["plan"];
        if plan["has_intents"] != true || plan["workflow"].is_null() {
            continue;
        }
        // Usage says nothing about harm, and is most of the record.
        record.0.retain(|event| event["type"] != "used");
        for (judgement, finding) in list_failed_findings(record.clone()) {
            check(
                path,
                &record,
                &judgement,
                &finding,
                &mut Rng::with_seed(seed),
            );
            count += 1;
        }
    }
    assert!(count >= 10, "only {count} findings");
}

fn still_fails(record: Record, failure: &Judgement) -> bool {
    let findings = list_failed_findings(record);
    findings.iter().any(|(it, _)| it.name == failure.name)
}

impl Record {
    fn plan_mut(&mut self) -> &mut Value {
        let start = self.0.iter_mut().find(|it| it["type"] == "case-started");
        &mut start.expect("a case")["plan"]
    }

    /// Replaces `breaks` in the task of that name.
    fn declaring(mut self, name: &Value, breaks: Value) -> Self {
        let tasks = self.plan_mut()["workflow"]["tasks"].as_array_mut();
        let mut tasks = tasks.expect("tasks").iter_mut();
        tasks.find(|task| task["name"] == *name).expect("the task")["breaks"] = breaks;
        self
    }

    fn name_of_task(&self, index: usize) -> Value {
        let mut starts = self.0.iter().filter(|it| it["type"] == "task-started");
        starts.find(|it| it["index"] == index).expect("a start")["name"].clone()
    }
}

#[test]
fn a_signal_after_the_harm_removes_no_failure() {
    for_each_finding(|path, record, failure, finding, rng| {
        let first_wrong = json!(finding.first_wrong)["mono_ns"].as_u64();
        let end = record.0.iter().position(|it| it["type"] == "case-finished");
        let later =
            (0..=end.expect("an end")).filter(|at| record.0[*at]["mono_ns"].as_u64() > first_wrong);
        let at = rng
            .choice(later.collect::<Vec<_>>())
            .expect("a later event");

        let mut record = record.clone();
        let next = &record.0[at];
        let signal = json!({"type": "stop-requested", "seq": next["seq"], "mono_ns": next["mono_ns"], "wall": next["wall"]});
        record.0.insert(at, signal);

        assert!(
            still_fails(record, failure),
            "{path}: {}, with a signal at {at}",
            failure.name
        );
    });
}

#[test]
fn a_declaration_excuses_no_harm_that_begins_after_its_nodes_have_recovered() {
    for_each_finding(|path, record, failure, finding, rng| {
        // The task just before it may not have been followed by a right answer.
        let last_task = finding
            .tasks
            .first()
            .map_or(0, |first| first.saturating_sub(2));
        let (Some(harm), Some(index)) = (
            finding.harm,
            rng.choice((1..=last_task).collect::<Vec<_>>()),
        ) else {
            return;
        };

        let breaks = json!({"nodes": "all", "harm": [harm]});
        let record = record
            .clone()
            .declaring(&record.name_of_task(index), breaks);

        assert!(
            still_fails(record, failure),
            "{path}: {}, declared by task {index}",
            failure.name
        );
    });
}

#[test]
fn a_crash_at_the_start_begins_with_the_task_that_has_stopped_the_member() {
    let record = read_failure("emptied-log");

    let findings = list_failed_findings(record.clone());

    let mut crashes = findings
        .iter()
        .filter(|(it, _)| it.name.is_invariant("no-etcd-crash"));
    let (_, crash) = crashes.next().expect("a crash");
    assert_eq!(record.name_of_task(crash.tasks[0]), "free disk space");
    assert_eq!(crash.tasks.len(), 2);
}

#[test]
fn a_suggested_line_removes_its_failure_from_the_record() {
    for_each_finding(|path, record, failure, _, _| {
        let Some(declaration) = &failure.declaration else {
            return;
        };
        let (_, line) = declaration.advice.split_once("breaks: ").expect("a line");
        let breaks = serde_saphyr::from_str(line.trim_end_matches('`')).expect("YAML");

        let name = record.name_of_task(declaration.task_index);
        let record = record.clone().declaring(&name, breaks);

        assert!(
            !still_fails(record, failure),
            "{path}: {}",
            declaration.advice
        );
    });
}

fn declare_wrong_answers(task: &str) -> Record {
    let breaks = json!({"nodes": "control-planes", "harm": ["wrong-answers"]});
    read_failure("any-api-server").declaring(&json!(task), breaks)
}

#[test]
fn wrong_answers_are_only_excused_by_the_last_task_that_has_acted() {
    for (task, fails) in [("init", true), ("change the issuer", false)] {
        let result = declare_wrong_answers(task).judge();
        assert_eq!(result.first_failure.is_some(), fails, "{task}");
    }
}

#[test]
fn wrong_answers_that_any_of_several_tasks_can_have_caused_get_no_line() {
    let (judgement, finding) = list_failed_findings(read_failure("any-api-server")).remove(0);

    assert!(finding.tasks.len() > 1);
    assert_eq!(judgement.declaration, None);
    assert!(
        judgement
            .advice
            .concat()
            .contains("declare `wrong-answers`")
    );
}

#[test]
fn a_read_of_a_value_that_nobody_wrote_fails() {
    let mut record = declare_wrong_answers("change the issuer");
    for event in &mut record.0[1400..] {
        if let Some(call) = event.get_mut("call")
            && call["op"] == "read"
            && call["value"].is_u64()
        {
            call["value"] = json!(424_242);
        }
    }

    let failure = record.judge().first_failure.expect("a failure");
    assert!(failure.contains("fresh-reads"), "{failure}");
}

#[test]
fn a_bug_of_a_watch_is_known_in_a_release_and_never_in_an_own_build() {
    for (version, replaced, verdict) in [
        ("3.6.1", json!([]), Verdict::KnownFailure),
        ("3.6.2", json!([]), Verdict::Fail),
        ("3.6.1", json!(["etcd"]), Verdict::Fail),
    ] {
        let text = json!(declare_wrong_answers("change the issuer").0).to_string();
        let events = serde_json::from_str(&text.replace("3.6.16", version));
        let mut record = Record(events.expect("events"));
        record.plan_mut()["replaced"] = replaced;
        let reports = record.0[1400..]
            .iter_mut()
            .filter_map(|it| it.get_mut("report"));
        let mut steps = reports
            .filter(|it| it["server"] == "etcd")
            .filter_map(|it| it["steps"].as_array_mut());
        steps
            .find(|it| !it.is_empty())
            .expect("a step")
            .push(json!({"progress": 1}));

        let verdicts = record.decide().case_verdicts;
        let verdicts: BTreeMap<_, _> = verdicts
            .iter()
            .map(|it| (it.name.to_string(), it.verdict))
            .collect();
        assert_eq!(verdicts["complete-watches"], verdict, "{version}");
    }
}

#[test]
fn failed_calls_is_inconclusive_for_a_time_in_which_the_client_was_dead() {
    let mut replay = Replay::default();
    let events = Record::read_file("tests/data/dead-client.jsonl.gz")
        .0
        .into_iter();
    let differences: Vec<String> = events
        .flat_map(|event| replay.apply(&serde_json::from_value(event).expect("an event")))
        .collect();

    let expected = "failedCalls throughApi was Pass (none), and is now Inconclusive";
    assert!(
        differences.iter().any(|it| it.starts_with(expected)),
        "{differences:?}"
    );
}
