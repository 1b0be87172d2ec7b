//! What the releases stored: events, ledgers, the folder of `qualify`, a saved cluster.

use std::fs;
use std::path::Path;

use joinder_cluster::SavedCluster;
use joinder_model::event::EventRecord;
use joinder_model::ledger::LedgerEntry;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::support::{
    EIGHTH, FIFTH, FIRST, FOURTH, Folder, Release, SECOND, SEVENTH, SIXTH, THIRD, lost_fields,
    parse_json, read_text,
};

/// Runs in format 4: a join with a fault, etcd without Kubernetes, a failed join with the facts about its cause, two new clusters, three times a missed expectation,
/// a `knownBad` without `error`, and a task that was skipped because the version was unknown.
const RUNS: [(Release, &str); 10] = [
    (SECOND, "runs/etcd-killed.jsonl.gz"),
    (SECOND, "runs/etcd-grow.jsonl.gz"),
    (THIRD, "runs/list-answer-lost.jsonl.gz"),
    (FOURTH, "runs/create-cluster.jsonl.gz"),
    (FIFTH, "runs/demo.jsonl.gz"),
    (SIXTH, "runs/demo.jsonl.gz"),
    (SEVENTH, "runs/demo.jsonl.gz"),
    (EIGHTH, "runs/demo.jsonl.gz"),
    (EIGHTH, "runs/known-bad.jsonl.gz"),
    (EIGHTH, "runs/skipped.jsonl.gz"),
];
/// They have passed with a `knownBad` without `error`, and with a task that `when` has skipped.
const LENIENT_RUNS: [&str; 2] = ["known-bad", "skipped"];
const LEDGERS: [&str; 2] = [
    "docs/results/rounds/2026-12-21-parallel.jsonl",
    "docs/results/rounds/2026-12-25-late-machines.jsonl",
];

/// Asserts that a JSON record still has all its keys after it is read as `T` and written again.
fn assert_no_key_is_lost<T: Serialize + DeserializeOwned>(record: &str) {
    let read: T = serde_json::from_str(record).unwrap_or_else(|error| panic!("{error}: {record}"));
    let written = serde_json::to_value(read).expect("JSON");

    // format 4 has another name for this key of format 3
    let renamed = record.replace(r#""undecided":"#, r#""inconclusive":"#);
    let lost = lost_fields(&parse_json(&renamed), &written);
    assert!(lost.is_empty(), "{lost:?} of {record}");
}

fn warnings(stderr: &str) -> Vec<&str> {
    stderr
        .lines()
        .filter(|line| line.starts_with("warning:"))
        .collect()
}

#[test]
fn events_of_format_3_give_a_report() {
    let folder = FIRST.unpack();
    for (run, result, missing) in [
        ("joined", "exit code 0", 855),
        ("failed", "exit code 100", 755),
    ] {
        let output = folder.joinder(&format!("report tests/data/{run}"), 0);

        assert!(output.stderr.contains(result), "{output:?}");
        // most samples were taken out of these records
        assert_eq!(
            warnings(&output.stderr),
            [format!(
                "warning: {missing} events are missing; the report is incomplete"
            )]
        );
        for file in ["report.html", "trace.json", "junit_runner.xml"] {
            assert!(
                folder.path(&format!("tests/data/{run}/{file}")).is_file(),
                "{run}: {file}"
            );
        }
    }
}

#[test]
fn events_of_format_3_lose_no_key() {
    /// Larger runs have only more of the same events.
    const MAX_BYTES: u64 = 130_000;

    let folder = FIRST.unpack();
    let mut files = ["joined", "failed", "invariants"]
        .map(|run| folder.path(&format!("tests/data/{run}/events.jsonl")))
        .to_vec();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/runs"))
        .expect("a folder")
        .flatten()
    {
        if entry.metadata().expect("a file").len() < MAX_BYTES {
            files.push(entry.path());
        }
    }

    for file in files {
        read_text(&file)
            .lines()
            .for_each(assert_no_key_is_lost::<EventRecord>);
    }
}

#[test]
fn events_of_format_4_give_a_report_and_the_same_verdicts() {
    for ((release, run), result) in RUNS.into_iter().zip([
        "tasks 3 passed; checks 18 passed",
        "tasks 9 passed; checks 21 passed",
        "tasks 2 passed, 1 failed; checks 13 passed, 2 failed",
        "exit code 0",
        "exit code 0",
        "exit code 100",
        "exit code 100",
        "exit code 100",
        "KNOWN BUG",
        "tasks 1 passed, 1 skipped",
    ]) {
        let folder = Folder::new();
        folder.write("run/events.jsonl", &release.read(run));

        let output = folder.joinder("report run", 0);

        assert_eq!(warnings(&output.stderr), [""; 0], "{run}");
        assert!(output.stderr.contains(result), "{run}: {output:?}");
        assert_eq!(output.stdout, "run/report.html\n");
    }
}

#[test]
fn a_verdict_whose_reason_had_other_words_gives_no_warning() {
    let (release, run) = RUNS[1];
    let mut events = String::new();
    for line in release.read(run).lines() {
        let mut event = parse_json(line);
        if let Some(reason) = event.pointer_mut("/judgement/saw") {
            *reason = "as an older version said it".into();
        }
        events.extend([event.to_string(), "\n".into()]);
    }
    let folder = Folder::new();
    folder.write("run/events.jsonl", &events);

    let output = folder.joinder("report run -v", 0);

    assert!(
        output.stderr.contains("as an older version said it"),
        "{output:?}"
    );
    assert_eq!(warnings(&output.stderr), [""; 0]);
}

#[test]
fn events_of_format_4_lose_no_key() {
    for (release, run) in RUNS {
        let events = release.read(run);
        assert_eq!(
            parse_json(events.lines().next().expect("an event"))["format"],
            4
        );
        events
            .lines()
            .for_each(assert_no_key_is_lost::<EventRecord>);
    }
}

#[test]
fn ledgers_lose_no_key() {
    let folder = SECOND.unpack();
    for ledger in LEDGERS
        .map(|name| folder.read(name))
        .into_iter()
        .chain([SECOND, THIRD].map(|release| release.read("qualify/rounds.jsonl.gz")))
        .chain([FIFTH, SIXTH, SEVENTH, EIGHTH].map(|release| release.read("rounds.jsonl")))
        .chain(LENIENT_RUNS.map(|run| EIGHTH.read(&format!("runs/{run}-rounds.jsonl"))))
    {
        ledger
            .lines()
            .for_each(assert_no_key_is_lost::<LedgerEntry>);
    }
}

#[test]
fn ledgers_are_counted_also_after_todays_program_has_appended_to_them() {
    let folder = SECOND.unpack();
    folder.write("new/passes.yaml", "version: 1\ntasks: [{cmd: 'true'}]");
    folder.joinder(&format!("run new/passes.yaml --ledger {}", LEDGERS[0]), 0);

    let output = folder.joinder(&format!("report --rounds {}", LEDGERS.join(" ")), 100);

    assert_eq!(output.stderr, "");
    assert!(
        output
            .stdout
            .contains("| join/parallel | v1.36.3 | 3.6.16 | 15 | 1 |"),
        "{output:?}"
    );
    assert!(output.stdout.contains("| new/passes |"), "{output:?}");
    assert_eq!(output.stdout.matches("| join/late-machines ").count(), 12);
}

#[test]
fn a_failed_round_of_a_release_keeps_its_reason() {
    for release in [SIXTH, SEVENTH, EIGHTH] {
        let folder = Folder::new();
        folder.write("rounds.jsonl", &release.read("rounds.jsonl"));

        let output = folder.joinder("report --rounds rounds.jsonl", 100);

        assert_eq!(output.stderr, "");
        assert!(output.stdout.contains("check / leader"), "{output:?}");
    }
}

#[test]
fn a_run_that_has_passed_by_the_rules_of_its_release_stays_passed() {
    for run in LENIENT_RUNS {
        let folder = Folder::new();
        let read = |suffix: &str| EIGHTH.read(&format!("runs/{run}{suffix}"));
        folder.write("run/events.jsonl", &read(".jsonl.gz"));
        folder.write("rounds.jsonl", &read("-rounds.jsonl"));

        let record = folder.joinder("report run", 0);
        let rounds = folder.joinder("report --rounds rounds.jsonl", 0);

        assert!(record.stderr.contains("exit code 0"), "{record:?}");
        assert_eq!(rounds.stderr, "");
        assert!(rounds.stdout.contains(run), "{rounds:?}");
    }
}

#[test]
fn a_qualify_folder_gives_the_same_findings() {
    let folder = Folder::new();
    folder.write(
        "qualify/rounds.jsonl",
        &SECOND.read("qualify/rounds.jsonl.gz"),
    );

    let output = folder.joinder(
        "qualify v1.37.3 --against v1.36.3 --merge qualify/rounds.jsonl",
        100,
    );

    assert_eq!(warnings(&output.stderr), [""; 0]);
    let released_page = SECOND.read("qualify/qualify.md.gz");
    for (heading, count) in [("New problems", 2), ("Fixed", 2), ("As expected", 33)] {
        let released = tests_below(&released_page, heading);
        assert_eq!(released.len(), count, "{heading}");
        assert_eq!(tests_below(&output.stdout, heading), released, "{heading}");
    }
}

#[test]
fn a_qualify_folder_continues_with_its_etcd_and_its_results() {
    let folder = Folder::new();
    folder.write(
        "qualify/rounds.jsonl",
        &SECOND.read("qualify/rounds.jsonl.gz"),
    );

    let output = folder.joinder(
        "qualify v1.37.3 --against v1.36.3 --artifacts qualify --dry-run",
        0,
    );

    assert_eq!(warnings(&output.stderr), [""; 0]);
    assert_eq!(
        output
            .stdout
            .matches("with etcd 3.6.16, as in the results file")
            .count(),
        2,
        "{output:?}"
    );
    // Cells are separated by two or more spaces, and the second one is the result with the new version.
    let finished_tests = output
        .stdout
        .lines()
        .filter_map(|line| line.split("  ").filter(|cell| !cell.is_empty()).nth(1))
        .filter(|result| result.contains("passed") || result.contains("failed"));
    assert_eq!(finished_tests.count(), 37, "{output:?}");
}

#[test]
fn an_unfinished_qualify_folder_of_a_custom_image_keeps_its_result() {
    const COMMAND: &str = "qualify v1.36.3 --image my/node:released --against v1.36.3 --against-image joinder/node:v1.36.3-etcd3.6.16";
    let folder = Folder::new();
    folder.write(
        "qualify/rounds.jsonl",
        &THIRD.read("qualify/rounds.jsonl.gz"),
    );

    for (flags, exit_code) in [
        ("--artifacts qualify --dry-run", 0),
        ("--merge qualify/rounds.jsonl", 102),
    ] {
        let output = folder.joinder(&format!("{COMMAND} {flags}"), exit_code);

        assert_eq!(warnings(&output.stderr), [""; 0]);
        let row = output
            .stdout
            .lines()
            .find(|line| line.contains("bugs/list-answer-lost"))
            .expect("a row");
        assert!(row.contains("failed") && row.contains("not run"), "{row}");
    }
}

/// The workflows in a section of the page of `qualify`, one for each case.
fn tests_below<'a>(page: &'a str, heading: &str) -> Vec<&'a str> {
    let section = page
        .split("\n## ")
        .find(|section| section.starts_with(heading))
        .unwrap_or_default();
    let commands = section.split("`joinder run ").skip(1);

    let mut workflows: Vec<&str> = commands
        .filter_map(|command| command.split_whitespace().next())
        .collect();
    workflows.sort_unstable();
    workflows
}

#[test]
fn a_saved_cluster_is_read_and_loses_no_key() {
    for (release, name, format) in [
        (SECOND, "saved", 1),
        (THIRD, "saved", 1),
        (THIRD, "saved-format-2", 2),
        (FOURTH, "saved", 1),
        (FIFTH, "saved", 1),
        (SIXTH, "saved", 1),
        (SEVENTH, "saved", 1),
        (SEVENTH, "saved-format-2", 2),
        (EIGHTH, "saved", 2),
        (EIGHTH, "saved-format-2", 2),
    ] {
        let description = release.read(&format!("{name}/cluster.json"));
        assert_eq!(parse_json(&description)["format"], format);
        assert_no_key_is_lost::<SavedCluster>(&description);

        // only the size of a node's file is checked before the node starts
        let folder = Folder::new();
        let size = parse_json(&description)["nodes"][0]["bytes"]
            .as_u64()
            .expect("a size");
        folder.write("saved/cluster.json", &description);
        fs::File::create(folder.path("saved/node-1.tar"))
            .and_then(|file| file.set_len(size))
            .expect("created");

        let output = folder.joinder("fork saved", 4);
        assert!(
            output.stderr.contains("cannot reach the container engine"),
            "{output:?}"
        );
    }
}

#[test]
fn a_file_of_explain_save_gives_the_same_result() {
    for (release, name) in [
        (FOURTH, "facts"),
        (FIFTH, "facts-with-etcd"),
        (SIXTH, "facts-with-etcd"),
        (SEVENTH, "facts-with-etcd"),
        (EIGHTH, "facts-with-etcd"),
    ] {
        let folder = Folder::new();
        folder.write("facts.json", &release.read(&format!("explain/{name}.json")));
        let released = parse_json(&release.read(&format!("json/explain-{name}.json")));

        let output = folder.joinder("explain facts.json -o json", 102);

        let printed = parse_json(&output.stdout);
        assert!(output.stdout.contains("demo-control-plane-1"), "{output:?}");
        assert_eq!(warnings(&output.stderr), [""; 0], "{release:?}");
        assert_eq!(lost_fields(&released, &printed), [""; 0], "{release:?}");
        assert_eq!(
            printed["diagnoses"][0]["result"], released["diagnoses"][0]["result"],
            "{release:?}"
        );
    }
}
