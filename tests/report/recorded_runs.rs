//! Recorded runs, from a join to a run that was stopped: `joinder report` reads each without a warning, and from its events alone the same
//! verdicts follow, word for word, as live.

use std::fs;
use std::io::read_to_string;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use joinder_model::event::{Event, EventRecord};
use joinder_report::rebuild_report;
use joinder_run::replay::Replay;

/// In the record `inconclusive`, the only write ends after a step has begun to stop etcd, so its time is not counted.
const REWORDED: &str = "write-gap was Pass (1 writes, at most 20ms between two), and is now Pass (1 writes, at most 0ms between two)";

fn read_gzipped(path: &Path) -> String {
    let file = fs::File::open(path).expect("opened");
    read_to_string(GzDecoder::new(file))
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The JUnit files in a run's folder and in the folders of its cases, as one text.
fn read_junit_files(run_dir: &Path) -> String {
    let mut dirs = vec![run_dir.to_owned()];
    for entry in fs::read_dir(run_dir).expect("listed") {
        dirs.push(entry.expect("an entry").path());
    }
    dirs.sort();

    dirs.iter()
        .filter_map(|dir| fs::read_to_string(dir.join("junit_runner.xml")).ok())
        .collect()
}

/// How many test cases passed and were skipped, and a line for each that has a failure or an error.
fn summarize_junit(xml: &str) -> String {
    let mut passed = 0;
    let mut skipped = 0;
    let mut problems = Vec::new();
    for case in xml.split("<testcase ").skip(1) {
        let (_, from_name) = case.split_once(" name=\"").expect("a name");
        let (name, _) = from_name.split_once('"').expect("a closing quote");

        if case.contains("<failure>") {
            problems.push(format!("  failure: {name}\n"));
        } else if case.contains("<error>") {
            problems.push(format!("  error: {name}\n"));
        } else if case.contains("<skipped>") {
            skipped += 1;
        } else {
            passed += 1;
        }
    }
    format!("{passed} passed, {skipped} skipped\n{}", problems.concat())
}

/// Asserts that a record gives a report without warnings, and that judging it again gives the recorded verdicts.
/// Returns a summary of the run for the snapshot.
fn replay(path: &Path) -> String {
    let name = path
        .file_name()
        .expect("a name")
        .to_string_lossy()
        .replace(".jsonl.gz", "");
    let events = read_gzipped(path);
    let dir = tempfile::tempdir().expect("a folder");
    fs::write(dir.path().join("events.jsonl"), &events).expect("written");

    let report = rebuild_report(dir.path()).unwrap_or_else(|error| panic!("{name}: {error}"));
    assert_eq!(report.warnings, [""; 0], "{name}");

    let mut replay = Replay::comparing_wording();
    let mut differences = Vec::new();
    let mut recorded_exit_code = 0;
    for line in events.lines() {
        let record: EventRecord = serde_json::from_str(line).expect("an event");
        differences.extend(replay.apply(&record));
        if let Event::RunFinished { exit_code, .. } = record.event {
            recorded_exit_code = exit_code;
        }
    }
    differences.retain(|difference| difference != REWORDED);
    assert!(
        differences.is_empty(),
        "{name}:\n{}",
        differences.join("\n")
    );

    let junit = summarize_junit(&read_junit_files(dir.path()));
    format!("{name}: exit code {recorded_exit_code}, {junit}")
}

/// `scripts/support/record-runs` makes them.
#[test]
fn recorded_runs_are_read_without_a_warning_and_judged_again_as_they_were() {
    let mut paths: Vec<PathBuf> = fs::read_dir("tests/data/runs")
        .expect("listed")
        .map(|entry| entry.expect("an entry").path())
        .collect();
    paths.sort();
    let all: Vec<String> = std::thread::scope(|threads| {
        let replays: Vec<_> = paths
            .iter()
            .map(|path| threads.spawn(|| replay(path)))
            .collect();
        replays
            .into_iter()
            .map(|replay| replay.join().expect("replayed"))
            .collect()
    });

    insta::assert_snapshot!(all.concat());
}

#[test]
fn the_replay_decides_the_case_by_itself() {
    let text = read_gzipped(Path::new("tests/data/runs/breaks-time.jsonl.gz"));

    let mut replay = Replay::default();
    let mut differences = Vec::new();
    for line in text.lines() {
        let mut record: EventRecord = serde_json::from_str(line).expect("an event");

        // The record now claims that the case has passed, although a verdict in it has failed.
        if let Event::CaseFinished { failed_task, .. } = &mut record.event {
            *failed_task = None;
        }
        differences.extend(replay.apply(&record));
    }

    assert!(
        matches!(&differences[..], [difference] if difference.contains("was passed, and is now failed")),
        "{differences:?}"
    );
}

/// The summary, and the text of the first page.
fn report_on(record: &str) -> (String, String) {
    let run = tempfile::tempdir().expect("a directory");
    let source = format!("tests/data/runs/{record}.jsonl.gz");
    fs::copy(source, run.path().join("events.jsonl.gz")).expect("copied");

    let report = rebuild_report(run.path()).expect("a report");
    (
        report.summary,
        fs::read_to_string(report.page).expect("written"),
    )
}

#[test]
fn a_matrix_has_tables_and_plots_of_what_its_new_members_have_cost() {
    let (summary, index) = report_on("etcd-two-cases");

    let tables: Vec<&str> = summary
        .lines()
        .filter(|line| line.starts_with('|'))
        .collect();
    insta::assert_snapshot!(tables.join("\n"));
    assert!(index.contains("<figcaption>longest write gap</figcaption>"));
    assert!(index.contains(r#"class="median" style="width: 100%""#));
}

#[test]
fn a_pause_and_each_attempt_are_in_the_report() {
    let (summary, page) = report_on("paused-and-retried");

    for text in [&summary, &page] {
        assert!(text.contains("then: try the task again, which has passed"));
    }
    assert!(page.contains("join (attempt 2)"));
}

#[test]
fn the_timeline_names_a_pause_and_a_kubeadm_that_was_stopped() {
    let (_, paused) = report_on("paused-and-retried");
    let (_, stopped) = report_on("stopped");

    assert!(paused.contains(">paused</a>"));
    assert!(stopped.contains(">kubeadm stopped<"));
    assert!(!stopped.contains(">kubeadm failed<"));
}

#[test]
fn the_samples_of_lost_writes_are_called_lost() {
    let (_, page) = report_on("breaks-lost-writes");

    assert!(page.contains("a write is acknowledged, and later lost"));
}

#[test]
fn a_refusal_by_etcd_is_no_failure_and_the_summary_says_what_it_has_cost() {
    let path = Path::new("tests/data/etcd-authentication.jsonl.gz");
    let mut replay = Replay::default();
    for line in read_gzipped(path).lines() {
        let differences = replay.apply(&serde_json::from_str(line).expect("an event"));
        assert_eq!(differences, [""; 0]);
    }

    let dir = tempfile::tempdir().expect("a folder");
    fs::write(dir.path().join("events.jsonl"), read_gzipped(path)).expect("written");
    let summary = rebuild_report(dir.path()).expect("a report").summary;

    let summary = summary.split_whitespace().collect::<Vec<_>>().join(" ");
    for text in [
        "refused by etcd since 51.9s",
        "permission denied (for the user joinder); 202 writes could not be read back",
        "grant that user `readwrite` for the prefix joinder/",
        "damage-lost-writes (etcd has refused joinder's clients since 51.9s)",
    ] {
        assert!(summary.contains(text), "{summary}");
    }
}
