//! The accounts of recorded runs that have failed: what they say, and that every format says the same.

use std::cell::Cell;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Command;

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use joinder_model::text::Account;
use joinder_model::text::style::display_width;
use joinder_report::{read_account, rebuild_report, render_issue};

use crate::files::files_below;

/// `accounts` has all of `workflows/breaks`, and other failures. Those in `runs` are from earlier releases.
const DIRECTORIES: [&str; 2] = ["tests/data/accounts", "tests/data/runs"];

fn copy_to_run_directory(record: &Path) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    fs::copy(record, directory.path().join("events.jsonl.gz")).expect("copied");
    directory
}

fn assert_fits_on_a_screen(name: &str, account: &Account) {
    assert!(account.height() <= 18, "{name}");
    assert!(account.events.len() <= 8, "{name}");
    for line in account.lines().iter().filter(|line| !line.is_verbatim) {
        assert!(
            display_width(&line.text) + 13 <= 100,
            "{name}: {}",
            line.text
        );
    }
}

#[test]
fn each_failed_run_has_an_account_that_fits_on_a_screen() {
    for directory in DIRECTORIES {
        let records = files_below(Path::new(directory));

        let mut text = String::new();
        for record in records {
            let Some(account) = read_account(copy_to_run_directory(&record).path()) else {
                continue;
            };
            let name = record.file_name().expect("a name").to_string_lossy();
            assert_fits_on_a_screen(&name, &account);
            text += &["# ", &name, "\n", &account.to_text(), "\n\n"].concat();
        }
        insta::assert_snapshot!(directory.rsplit('/').next(), text);
    }
}

#[test]
fn every_format_begins_with_the_same_account() {
    for record in [
        "tests/data/accounts/rebuild.jsonl.gz",
        "tests/data/runs/failed-five.jsonl.gz",
    ] {
        let run = copy_to_run_directory(Path::new(record));
        let account = read_account(run.path()).expect("an account");

        let summary = rebuild_report(run.path()).expect("a report").summary;
        let issue = render_issue(run.path()).expect("an issue").markdown;
        let [page, junit] = ["report.html", "junit_runner.xml"]
            .map(|name| fs::read_to_string(run.path().join(name)).expect("written"));
        let (top_of_page, _) = page.split_once("</header>").expect("a header");

        for text in [&summary, &issue, top_of_page, &junit] {
            let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(text.contains(&account.title()), "{text}");
            assert!(
                account
                    .events
                    .iter()
                    .all(|event| text.contains(event.text.split(['"', '\'']).next().unwrap())),
                "{text}"
            );
            assert!(!text.contains("; saw "), "{text}");
        }
    }
}

#[test]
fn an_account_shows_its_evidence_and_guesses_no_cause() {
    for (record, evidence, cause) in [
        ("large-packets-dropped", "length gt 1400 drop", None),
        ("init-refuses-its-flags", "'all' is used", None),
        (
            "reserved-node-label",
            "[node-role.kubernetes.io/storage]",
            Some("The kubelet exits because of a flag"),
        ),
    ] {
        let path = format!("tests/data/accounts/{record}.jsonl.gz");
        let run = copy_to_run_directory(Path::new(&path));

        let account = read_account(run.path()).expect("an account");

        let text = account.to_text();
        assert!(text.contains(evidence), "{text}");
        assert!(!text.contains("is down"), "{text}");
        match cause {
            Some(cause) => assert!(account.cause[0].starts_with(cause), "{text}"),
            None => assert!(
                account.cause.is_empty() && account.next.is_empty(),
                "{text}"
            ),
        }
    }
}

#[test]
fn an_account_has_the_declarations_for_all_of_its_failures() {
    let text = account_after("loss-and-crash", |event| vec![event]);

    assert!(
        text.contains("\"write for a while\" or a later one"),
        "{text}"
    );
    assert!(text.contains("if task \"kill etcd\" does this"), "{text}");
}

#[test]
fn a_restart_of_a_worker_stops_no_etcd() {
    let text = account_after("worker-restart", |event| vec![event]);

    assert!(text.contains("kill and start worker1"), "{text}");
    assert!(!text.contains("etcd"), "{text}");
}

#[test]
fn the_output_of_a_script_has_the_checks_that_kubeadm_has_failed() {
    let text = account_after("script-fails-preflight", |event| vec![event]);

    assert!(text.contains("[ERROR CoreDNSUnsupportedPlugins]"), "{text}");
    assert!(!text.contains("stack trace"), "{text}");
}

#[test]
fn the_page_has_the_state_of_each_component() {
    let record = Path::new("tests/data/accounts/large-packets-dropped.jsonl.gz");
    let run = copy_to_run_directory(record);

    let report = rebuild_report(run.path()).expect("a report");

    let page = fs::read_to_string(report.page).expect("written");
    let (top_of_page, _) = page.split_once("</header>").expect("a header");
    assert!(top_of_page.contains("control-plane-2 has not started yet"));
}

#[test]
fn a_component_between_two_crashes_has_started() {
    let text = account_after("restarting-api-server", |event| vec![event]);

    assert!(
        text.contains("kube-apiserver on control-plane-1 are down"),
        "{text}"
    );
}

#[test]
fn a_long_script_is_shown_only_if_nothing_must_go_for_it() {
    let script = "echo this takes some room; ".repeat(20) + "the end";
    for (record, is_shown) in [
        ("large-packets-dropped", true),
        ("haproxy-no-backend", false),
    ] {
        let text = account_after(record, |mut event| {
            let tasks = event.get_mut("tasks").and_then(Value::as_array_mut);
            for task in tasks.into_iter().flatten() {
                if task["name"] == "prepare" || task["name"] == "balancer" {
                    task["script"] = json!(script);
                }
            }
            vec![event]
        });

        assert_eq!(text.contains("end`"), is_shown, "{text}");
    }
}

#[test]
fn kubeadms_error_is_said_once() {
    let run = copy_to_run_directory(Path::new("tests/data/runs/breaks-joins.jsonl.gz"));

    let summary = rebuild_report(run.path()).expect("a report").summary;

    assert_eq!(summary.matches("already exists").count(), 1, "{summary}");
}

#[test]
fn the_summary_says_whether_an_own_build_has_the_known_bug() {
    for (record, answer) in [
        ("with-bug", "this build has the bug"),
        ("fixed", "this build does not have it"),
    ] {
        let path = format!("tests/data/own-build/{record}.jsonl.gz");
        let run = copy_to_run_directory(Path::new(&path));

        let summary = rebuild_report(run.path()).expect("a report").summary;

        assert_eq!(summary.matches(answer).count(), 1, "{summary}");
    }
}

/// The account of a recorded run in which each event is replaced by what `change` makes of it.
fn account_after(record: &str, change: impl Fn(Value) -> Vec<Value>) -> String {
    let run = write_changed_run(record, change);
    read_account(run.path()).expect("an account").to_text()
}

fn write_changed_run(record: &str, change: impl Fn(Value) -> Vec<Value>) -> tempfile::TempDir {
    let file = fs::File::open(format!("tests/data/accounts/{record}.jsonl.gz")).expect("a record");
    let lines = BufReader::new(GzDecoder::new(file)).lines();
    let events =
        lines.flat_map(|line| change(serde_json::from_str(&line.expect("read")).expect("JSON")));

    let mut text = String::new();
    for (seq, mut event) in (1..).zip(events) {
        event["seq"] = json!(seq);
        text += &(event.to_string() + "\n");
    }
    let run = tempfile::tempdir().expect("a directory");
    fs::write(run.path().join("events.jsonl"), text).expect("written");
    run
}

#[test]
fn a_killed_run_gets_its_account_and_no_result() {
    for (record, lost_events, headline) in [
        ("rebuild", &["run-finished"][..], "517 of 592"),
        (
            "members",
            &["case-finished", "run-finished"],
            "etcd has 1 voter",
        ),
    ] {
        let run = write_changed_run(record, |event| {
            let is_lost = lost_events.iter().any(|kind| event["type"] == *kind);
            Vec::from_iter((!is_lost).then_some(event))
        });

        let summary = rebuild_report(run.path()).expect("a report").summary;

        assert!(summary.contains(headline), "{summary}");
        assert!(summary.contains("the record ends before"), "{summary}");
    }
}

#[test]
fn an_ignored_failure_of_kubeadm_is_no_cause_of_a_later_failure() {
    let run = write_changed_run("joins", |mut event| {
        if event["type"] == "task-finished" && event["index"] == 3 {
            event["counts"] = json!(false);
        } else if event["type"] == "task-finished" && event["index"] == 4 {
            event["counts"] = json!(true);
            event["outcome"] = json!({"is": "failed", "reason": "exit code 7"});
        }
        vec![event]
    });

    let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
        .arg("explain")
        .arg(run.path())
        .output()
        .expect("joinder starts");

    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(102), "{text}");
    assert!(text.contains("exit code 7"), "{text}");
    assert!(!text.contains("already has files"), "{text}");
}

#[test]
fn a_task_next_to_the_failed_one_is_among_the_events() {
    let text = read_account(Path::new("tests/data/failed"))
        .expect("an account")
        .to_text();

    assert!(text.contains("kill a joiner"), "{text}");
}

#[test]
fn the_node_of_another_machine_is_not_deleted() {
    let text = account_after("own-node-stays", |event| {
        let text = event.to_string().replace(
            r#"name \"joinder-worker-1"#,
            r#"name \"joinder-control-plane-1"#,
        );
        vec![serde_json::from_str(&text).expect("JSON")]
    });

    assert!(
        text.contains("exists already") && !text.contains("delete node"),
        "{text}"
    );
}

#[test]
fn a_script_that_goes_on_after_kubeadm_keeps_its_own_error() {
    let text = account_after("watched-unknown-flag", |mut event| {
        if event["outcome"]["is"] == "failed" {
            event["outcome"]["reason"] =
                json!("the script on joinder-control-plane-1: exit code 7");
        }
        vec![event]
    });

    assert!(text.contains("exit code 7"), "{text}");
}

#[test]
fn a_second_node_with_another_error_is_named() {
    let text = account_after("own-node-stays", |mut event| {
        if let Some(failure) = event.pointer_mut("/failures/0") {
            failure["places"] = json!(["joinder-worker-1", "joinder-worker-2"]);
        }
        let mut second = event.clone();
        if event["node"] != "joinder-worker-1"
            || !["kubeadm-started", "kubeadm-finished"]
                .iter()
                .any(|kind| event["type"] == *kind)
        {
            return vec![event];
        }
        second["node"] = json!("joinder-worker-2");
        if event["error"].is_string() {
            second["error"] = json!("[ERROR Swap]: swap is on");
        }
        vec![event, second]
    });

    assert!(text.contains("also     kubeadm join on worker-2"), "{text}");
}

#[test]
fn a_run_that_was_killed_within_its_failing_task_gets_an_account() {
    for (record, headline) in [
        ("joins", "kubeadm join failed on worker-1"),
        ("watched-unknown-flag", "failed on control-plane-1"),
    ] {
        let is_killed = Cell::new(false);
        let run = write_changed_run(record, |event| {
            let is_failure = event["type"] == "kubeadm-finished" && event["code"] != 0;
            let was_killed = is_killed.replace(is_killed.get() || is_failure);
            Vec::from_iter((!was_killed).then_some(event))
        });

        let report = rebuild_report(run.path()).expect("a report");

        let page = fs::read_to_string(report.page).expect("written");
        let (top_of_page, _) = page.split_once("</header>").expect("a header");
        assert!(top_of_page.contains(headline), "{top_of_page}");
        let summary = report.summary;
        assert!(summary.contains(headline), "{summary}");
        assert!(summary.contains("the record ends before"), "{summary}");
    }
}

#[test]
fn what_a_later_task_has_broken_explains_no_earlier_violation() {
    let text = account_after("no-alarm", |event| {
        if event["type"] != "components-unavailable" {
            return vec![event];
        }
        let later_task = json!({
            "type": "task-started", "index": 6, "name": "later",
            "mono_ns": event["mono_ns"].as_u64().expect("a time") - 1, "wall": event["wall"],
        });
        vec![later_task, event]
    });

    assert!(text.contains("raised an alarm"), "{text}");
    assert!(
        !text.contains("\ncause") && !text.contains("\nstatus"),
        "{text}"
    );
}

#[test]
fn a_component_that_is_down_is_no_cause_of_a_check_on_something_else() {
    for check in ["same-labels", "logs"] {
        let text = account_after("no-alarm", |mut event| {
            if event["judgement"]["name"] == "no-alarm" {
                event["judgement"]["name"] = json!(check);
            }
            vec![event]
        });

        assert!(!text.contains("\ncause"), "{text}");
    }
}

#[test]
fn a_script_keeps_the_full_names_of_containers() {
    let text = account_after("joins", |mut event| {
        if event["type"] == "case-started" {
            let cluster = event["plan"]["cluster"].as_str().expect("a name");
            let script = format!("docker kill {cluster}-etcd {cluster}-worker-1");
            event["tasks"][1]["script"] = json!(script);
        }
        vec![event]
    });

    assert!(
        text.contains("-etcd") && text.contains("-worker-1"),
        "{text}"
    );
}

#[test]
fn each_change_is_listed_or_counted() {
    const SCRIPT_COUNT: usize = 9;
    let text = account_after("joins", |mut event| {
        if event["type"] == "case-started" {
            let tasks = event["tasks"].as_array_mut().expect("tasks");
            for index in 10..10 + SCRIPT_COUNT {
                let mut task = tasks[1].clone();
                task["index"] = json!(index);
                task["name"] = json!(format!("edit {index}"));
                task["script"] = json!("sed -i s/a/b/ some-file; ".repeat(9));
                tasks.push(task);
            }
        }
        let is_of_script = event["index"] == 2
            && (event["type"] == "task-started" || event["type"] == "task-finished");
        if !is_of_script {
            return vec![event];
        }
        let copies = [2].into_iter().chain(10..10 + SCRIPT_COUNT).map(|index| {
            let mut copy = event.clone();
            copy["index"] = json!(index);
            copy
        });
        copies.collect()
    });

    let listed_count = text.matches("task \"").count();
    let rest = format!("{} more changes", 1 + SCRIPT_COUNT - listed_count);
    assert!(listed_count >= 3 && text.contains(&rest), "{text}");
}

#[test]
fn an_account_of_an_earlier_release_keeps_its_row_of_components() {
    let stored = json!({"headline": "it broke", "down": ["etcd on control-plane-1"]});

    let account: Account = serde_json::from_value(stored).expect("an account");

    assert!(
        account
            .to_text()
            .ends_with("down     etcd on control-plane-1")
    );
}
